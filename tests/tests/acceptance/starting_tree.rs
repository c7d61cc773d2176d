//! Tests that expectations see the tree that the servers start with.

use std::fs;
use zabsim_tests::{Ran, zabsim};

const TREE: &str = "\"/settings\" = \"blue\"\n\"/jobs/a\" = \"\"\n\"/jobs/b\" = \"\"\n";

/// Runs a scenario with these keys that starts from [`TREE`], and verifies that it replays.
fn run(keys: &str) -> Ran {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [tree, scenario, out] = ["nodes.toml", "tree.toml", "out"].map(|it| dir.path().join(it));
    fs::write(&tree, TREE).expect("the directory is writable");
    let text = format!("name = \"tree\"\nduration = \"3s\"\ntree = {tree:?}\n{keys}");
    fs::write(&scenario, text).expect("the directory is writable");
    let ran = zabsim(["run".into(), scenario, "--out".into(), out.clone()]);
    let replay = zabsim(["replay".into(), out]);
    assert_eq!(replay.code, 0, "{ran:?}\n{replay:?}");
    ran
}

#[test]
fn the_final_tree_includes_the_starting_tree() {
    for (op, expected, code) in [
        (
            r#"get = "/settings""#,
            r#""/settings" = "blue", "/jobs" = true"#,
            0,
        ),
        (r#"get = "/settings""#, r#""/settings" = false"#, 1),
        (
            r#"set = "/settings", data = "red""#,
            r#""/settings" = "red""#,
            0,
        ),
        (
            r#"set = "/settings", data = "red""#,
            r#""/settings" = "blue""#,
            1,
        ),
        (
            r#"delete = "/jobs/a""#,
            r#""/jobs/a" = false, "/jobs/b" = true"#,
            0,
        ),
        (r#"delete = "/jobs/a""#, r#""/jobs/a" = true"#, 1),
        (
            r#"create = "/jobs/c", mode = "persistent_sequential""#,
            r#""/jobs/c0000000002" = true"#,
            0,
        ),
    ] {
        let ran = run(&format!(
            "[[op]]\nclient = 1\nat = \"1s\"\ndo = {{ {op} }}\nexpect = \"ok\"\n\
             [expect]\ntree = {{ {expected} }}\n"
        ));
        let is_unmet = ran.out.contains("in the final tree");
        assert_eq!(
            (ran.code, is_unmet),
            (code, code == 1),
            "{op}; {expected}: {ran:?}"
        );
    }
}

#[test]
#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
fn the_expectations_of_a_program_see_the_starting_tree() {
    for children in [2, 0] {
        let ran = run(&format!(
            "[[program]]\nname = \"app\"\nrun = [\"sleep\", \"1000\"]\n\
             expect = [{{ znode = \"/jobs\", children = {children}, within = \"1s\" }}]\n"
        ));
        let is_unmet = ran.out.contains("is 2 instead of");
        assert_eq!(
            (ran.code == 0, is_unmet),
            (children == 2, children != 2),
            "{ran:?}"
        );
    }
}
