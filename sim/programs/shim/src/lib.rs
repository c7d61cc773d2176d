//! The shim: a shared library that zabsim preloads into a program to intercept its system calls.
//!
//! This crate is an implementation detail of `zabsim-programs`. It is compiled twice:
//!
//! - Cargo builds an ordinary library. It exports the [`protocol`] between the simulator and the
//!   shim, and the shared library itself through [`library`]. It omits the `preload` module, except
//!   for tests and fuzzing.
//! - The build script builds the shared library from the same source, with `--cfg preloaded`. That
//!   build has no dependencies and includes the global allocator and the ELF constructor.

#[cfg(all(supported, any(preloaded, test, fuzzing)))]
mod abi {
    //! Linux constants from `linux-raw-sys`, listed in `build/constants.rs`.
    include!(concat!(env!("OUT_DIR"), "/abi.rs"));
}

#[cfg(supported)]
mod call_names {
    //! The names of the system calls that `build/constants.rs` lists.
    include!(concat!(env!("OUT_DIR"), "/call_names.rs"));
}

#[cfg(all(supported, any(test, fuzzing)))]
pub mod fuzzing;
#[cfg(all(supported, any(preloaded, test, fuzzing)))]
mod preload;
pub mod protocol;

/// Returns the name of a system call, or `None` if the shim does not know its number.
#[cfg(not(preloaded))]
#[cfg_attr(not(supported), allow(unused_variables, reason = "there is no table"))]
pub fn call_name(number: u32) -> Option<&'static str> {
    #[cfg(supported)]
    let name = call_names::call_name(number as usize);
    #[cfg(not(supported))]
    let name = None;
    name
}

/// Returns the contents of the shared library.
///
/// Returns `None` unless the crate was built for x86-64 Linux with glibc, on an x86-64 host.
#[cfg(not(preloaded))]
pub const fn library() -> Option<&'static [u8]> {
    #[cfg(supported)]
    let bytes = Some(include_bytes!(concat!(env!("OUT_DIR"), "/shim.so")).as_slice());
    #[cfg(not(supported))]
    let bytes = None;
    bytes
}
