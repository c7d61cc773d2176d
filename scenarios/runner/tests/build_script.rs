//! Runs the unit tests of the build script, which Cargo does not test by itself.

#[allow(dead_code, reason = "the tests do not call the script's `main`")]
#[path = "../build.rs"]
mod script;
