//! Tests compatibility with earlier releases. The files in `tests/data/released` come from commit
//! 2759423, and those in `tests/data/released-COMMIT` from later releases. Never change these
//! files. If a test fails, add an alias for the old name or format.

mod fields;
mod names;
mod readme;
mod samples;
mod saved;
mod saved_0efd9edc;
mod saved_4983420;

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
#[expect(unused_imports, reason = "the test is that the imports compile")]
mod paths_0efd9edc {
    include!("../../../data/released-0efd9edc/paths.rs");
}
