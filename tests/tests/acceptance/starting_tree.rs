//! Tests that expectations and workloads see the tree that the servers start with.

use serde_json::json;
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
fn servers_that_lose_all_data_start_from_the_tree_again() {
    let ran = run(r#"
        servers = 1
        op = [{ client = 1, at = "1s", do = { delete = "/settings" }, expect = "ok" }]
        fault = [{ at = "2s", do = { wipe = "all" }, for = "100ms" }]
        expect = { data_loss = true, tree = { "/settings" = "blue" } }
    "#);
    assert_eq!(ran.code, 0, "{ran:?}");
}

/// Runs the workload `kind` on a tree of these nodes, each of which has the ACL `acl`.
fn run_workload(kind: &str, paths: &[&str], acl: &str, keys: &str) -> Ran {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [tree, scenario] = ["tree.jsonl", "tree.toml"].map(|it| dir.path().join(it));
    let mut lines = vec![
        json!({ "time_us": 0, "type": "settings", "settings": {} }),
        json!({ "time_us": 0, "type": "tree", "zxid": 9, "sessions": [], "nodes": paths.len() }),
    ];
    lines.extend((1..).zip(paths).map(|(zxid, path)| {
        json!({
            "node": path, "data": "anVuaw==", "zxids": [zxid, zxid, zxid], "times": [1, 1],
            "counters": [0, 0, 1],
            "acl": [[31, acl, if acl == "world" { "anyone" } else { "a:b" }]],
        })
    }));
    lines.push(json!({ "time_us": 0, "type": "end", "events": 0 }));
    let lines = Vec::from_iter(lines.iter().map(|line| format!("{line}\n")));
    fs::write(&tree, lines.concat()).expect("the directory is writable");
    let text = format!(
        "name = 'tree'\nduration = '2s'\ntree = {tree:?}\n{keys}\n[[workload]]\nkind = '{kind}'"
    );
    fs::write(&scenario, text).expect("the directory is writable");
    zabsim(["run".into(), scenario])
}

#[test]
fn a_workload_that_cannot_use_the_tree_is_rejected() {
    let transaction = ["/transactions", "/transactions/t0"];
    for (kind, paths, acl, keys, error) in [
        (
            "commitment",
            &transaction[..],
            "world",
            "",
            "needs an empty",
        ),
        ("commitment", &transaction[..1], "world", "", ""),
        ("lock", &["/locks", "/locks/l0"], "world", "", ""),
        ("lock", &["/locks"], "digest", "", "an ACL on /locks"),
        ("lock", &["/locks"], "digest", "skip_acl = true", ""),
        (
            "registers",
            &["/registers"],
            "digest",
            "",
            "an ACL on /registers",
        ),
        ("registers", &["/locks"], "digest", "", ""),
    ] {
        let ran = run_workload(kind, paths, acl, keys);
        let code = if error.is_empty() { 0 } else { 2 };
        assert!(
            ran.code == code && ran.err.contains(error),
            "{kind}: {ran:?}"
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

/// All nodes of a tree file have the same creation zxid.
#[test]
fn a_queue_may_start_with_several_items() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let (tree, file) = (temp.path().join("tree.toml"), temp.path().join("q.toml"));
    let items = "'/queues/q0/a-item-0000000000' = 'a'\n'/queues/q0/b-item-0000000001' = 'b'\n";
    fs::write(&tree, items).expect("the file is writable");
    let scenario = format!(
        r#"
        name = "queue"
        duration = "2s"
        tree = {tree:?}

        [[workload]]
        kind = "queue"
        keys = 1

        [expect]
        examine = ["queue-order"]
        tree = {{ "/queues/q0/b-item-0000000001" = false }}
        "#
    );
    fs::write(&file, scenario).expect("the file is writable");
    let ran = zabsim(["run", &file.to_string_lossy(), "--seeds", "1..2"]);
    assert_eq!(ran.code, 0, "{ran:?}");
}
