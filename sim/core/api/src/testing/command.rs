//! Builds the Cargo command that runs exactly the current test.

use super::call::env_var;
use std::path::Path;
use zabsim_driver::cargo::TestCall;

/// Returns the command for `test`, with the flags without which Cargo would skip it.
pub(super) fn of(test: &TestCall) -> String {
    // Without its flag, a test of madsim is not even compiled.
    let flags = env_var("RUSTFLAGS").filter(|flags| flags.contains("madsim"));
    let cargo = flags.map_or("cargo".into(), |flags| format!("RUSTFLAGS={flags:?} cargo"));
    let is_root = env_var("CARGO_MANIFEST_DIR")
        .is_none_or(|package| Path::new(&package).join("Cargo.lock").exists());
    let includes_ignored =
        std::env::args_os().any(|flag| flag == "--ignored" || flag == "--include-ignored");
    format!("{cargo} test{}", arguments(test, is_root, includes_ignored))
}

/// `is_root` is whether the test's package is the root of its workspace.
fn arguments(test: &TestCall, is_root: bool, includes_ignored: bool) -> String {
    if test.name.is_empty() {
        return String::new();
    }
    let mut arguments = format!(" {}", test.name);
    if !is_root {
        arguments += &format!(" -p {}", test.package);
    }
    let features = test.features.iter().flatten().map(String::as_str);
    let features = Vec::from_iter(features.filter(|name| *name != "default"));
    if !features.is_empty() {
        arguments += &format!(" --features {}", features.join(","));
    }
    arguments
        + if includes_ignored {
            " -- --exact --include-ignored"
        } else {
            " -- --exact"
        }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_selects_an_ignored_or_gated_test_of_a_member() {
        let test = |features: &[&str]| TestCall {
            name: "locks::long".into(),
            package: "member".into(),
            features: Some(features.iter().map(ToString::to_string).collect()),
            ..super::super::call::identify()
        };
        assert_eq!(
            arguments(&test(&["default"]), true, false),
            " locks::long -- --exact"
        );
        assert_eq!(
            arguments(&test(&["default", "slow"]), false, true),
            " locks::long -p member --features slow -- --exact --include-ignored"
        );
    }
}
