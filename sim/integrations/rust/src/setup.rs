//! Verifies the test's workspace, because a wrong setup would run on real sockets or real time.

use std::path::Path;
use std::sync::OnceLock;

/// The releases of `zookeeper-client` that reach the outside only through the replaced crates.
const SUPPORTED: &str = "0.11.";

#[cfg(not(all(madsim, tokio_unstable)))]
compile_error!(
    "zabsim-bridge needs two flags\n\
     hint: set `rustflags = [\"--cfg\", \"madsim\", \"--cfg\", \"tokio_unstable\"]` under `[build]` in \
     the .cargo/config.toml of the tests' workspace; a RUSTFLAGS variable overrides that file"
);

/// The value of a crate that has not been replaced, because it has no such constant.
mod original {
    #[allow(dead_code, reason = "only a wrong setup reads it")]
    pub(super) const IS_REPLACED: bool = false;
}

#[allow(
    unused_imports,
    reason = "the inner import shadows the outer one only in a correct setup"
)]
const _: () = {
    use original::*;
    let hashes = {
        use ahash::*;
        IS_REPLACED
    };
    let timers = {
        use async_io::*;
        IS_REPLACED
    };
    let sockets = {
        use async_net::*;
        IS_REPLACED
    };
    let select = {
        use async_select::*;
        IS_REPLACED
    };
    assert!(
        hashes && timers && sockets && select,
        "zabsim-bridge needs its replacements of ahash, async-io, async-net and async-select\n\
         hint: copy the `[patch.crates-io]` section of zabsim's docs/guides/zookeeper-client.md into \
         the root Cargo.toml of the tests' workspace, and delete its Cargo.lock"
    );
};

/// Panics if the workspace's lock file has a release of the client that is not supported.
#[track_caller]
pub(crate) fn require_supported_client() {
    static UNSUPPORTED: OnceLock<Option<String>> = OnceLock::new();
    if let Some(version) = UNSUPPORTED.get_or_init(unsupported_version) {
        panic!(
            "zabsim-bridge does not support zookeeper-client {version}\n\
             hint: depend on {SUPPORTED}x, or test the service as a program with `programs()`"
        );
    }
}

fn unsupported_version() -> Option<String> {
    let package = std::env::var_os("CARGO_MANIFEST_DIR")?;
    let mut directories = Path::new(&package).ancestors();
    let lock = directories
        .find_map(|directory| std::fs::read_to_string(directory.join("Cargo.lock")).ok())?;
    let lock: toml::Table = lock.parse().ok()?;
    lock.get("package")?.as_array()?.iter().find_map(|package| {
        let (name, version) = (
            package.get("name")?.as_str()?,
            package.get("version")?.as_str()?,
        );
        (name == "zookeeper-client" && !version.starts_with(SUPPORTED)).then(|| version.into())
    })
}
