//! A `select!` that polls its branches in order. The original chooses the first one from a memory
//! address.

#[doc(hidden)]
pub use async_select_proc_macros::select_biased;

#[cfg(not(madsim))]
compile_error!(
    "zabsim's replacement of `async-select` works only in a simulation\n\
     hint: keep the `[patch]` section in a separate workspace for the tests, and set \
     `rustflags = [\"--cfg\", \"madsim\", \"--cfg\", \"tokio_unstable\"]` under `[build]` in its \
     .cargo/config.toml"
);

/// Lets `zabsim-bridge` verify that this crate is in use.
pub const IS_REPLACED: bool = true;

/// Waits for the first branch that is ready.
#[macro_export]
macro_rules! select {
    (biased; $($branches:tt)*) => { $crate::select_biased! { $($branches)* } };
    ($($branches:tt)*) => { $crate::select_biased! { $($branches)* } };
}
