//! The part of `ahash` 0.7 that `hashbrown` uses, with fixed keys.
//!
//! `zookeeper-client` registers its watches in the order of a hash map. The original derives its keys
//! from memory addresses, so that order would differ between two executions of a seed.

use std::hash::{BuildHasherDefault, DefaultHasher};

#[cfg(not(madsim))]
compile_error!(
    "zabsim's replacement of `ahash` works only in a simulation\n\
     hint: keep the `[patch]` section in a separate workspace for the tests, and set \
     `rustflags = [\"--cfg\", \"madsim\", \"--cfg\", \"tokio_unstable\"]` under `[build]` in its \
     .cargo/config.toml"
);

/// Lets `zabsim-bridge` verify that this crate is in use.
pub const IS_REPLACED: bool = true;

/// A hasher with fixed keys.
pub type AHasher = DefaultHasher;

/// Creates an [`AHasher`].
pub type RandomState = BuildHasherDefault<AHasher>;
