//! Tests that built-in servers and the checks follow the selected ZooKeeper release.

use std::fs;
use std::path::Path;
use zabsim_tests::{Ran, zabsim};

/// Runs a scenario with one server and these keys, and saves the run in `directory`.
fn run(directory: &Path, keys: &str) -> Ran {
    let file = directory.join("release.toml");
    let text = format!("name = 'release'\nservers = 1\nclients = 2\n{keys}");
    fs::write(&file, text).expect("the directory is writable");
    let out = directory.join("saved");
    zabsim(["run".into(), file, "--seed=1".into(), "--out".into(), out])
}

/// Client 1 misses a change of a watched node, and may not read the node when it reconnects.
const UNREADABLE: &str = r#"
    duration = "8s"
    op = [
        { client = 1, at = "1s", do = { create = "/w" } },
        { client = 1, at = "1200ms", do = { get = "/w", watch = true } },
        { client = 2, at = "3s", do = { set = "/w", data = "secret" } },
        { client = 2, at = "3200ms", do = { set_acl = "/w", acl = ["world:anyone:a"] } },
    ]
    fault = [{ at = "2s", do = { client_cut = [1] }, for = "3600ms" }]
"#;

#[test]
fn each_release_has_its_own_results() {
    let reads = vec!["{ get = '/' }"; 1_001].join(", ");
    let long_read = format!("{{ multi_read = [{reads}] }}");
    let bad_quota = "{ create = '/zookeeper/quota/zookeeper_limits' }";
    for (release, expect) in [("3.9.6", "ok"), ("3.9.7", "BadArguments")] {
        for op in [&long_read, bad_quota] {
            let directory = tempfile::tempdir().expect("a temporary directory");
            let keys = format!(
                "release = '{release}'\nduration = '2s'\n\
                 [[op]]\nclient = 1\nat = '1s'\ndo = {op}\nexpect = '{expect}'"
            );
            let ran = run(directory.path(), &keys);
            assert_eq!(ran.code, 0, "{release}: {ran:?}");
        }
    }
}

#[test]
fn an_unused_container_is_removed_by_default() {
    for (key, expect) in [
        ("", "NoNode"),
        ("release = '3.9.7'", "ok"),
        ("unused_container = '0s'", "ok"),
    ] {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let keys = format!(
            r#"{key}
            duration = "7m"
            op = [
                {{ client = 1, at = "1s", do = {{ create = "/c", mode = "container" }} }},
                {{ client = 1, at = "299s", do = {{ exists = "/c" }}, expect = "ok" }},
                {{ client = 1, at = "400s", do = {{ exists = "/c" }}, expect = "{expect}" }},
            ]"#
        );
        let ran = run(directory.path(), &keys);
        assert_eq!(ran.code, 0, "{key}: {ran:?}");
    }
}

/// The history of each release is legal only if its header lists that release.
#[test]
fn a_history_is_checked_against_its_own_releases() {
    for (own, other) in [("3.9.5", "3.10.0"), ("3.10.0", "3.9.5")] {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let ran = run(directory.path(), &format!("release = '{own}'{UNREADABLE}"));
        assert_eq!(ran.code, 0, "{own}: {ran:?}");
        let file = directory.path().join("saved/history.jsonl");
        let history = fs::read_to_string(&file).expect("a history");
        for (releases, code) in [(vec![other], 1), (vec!["3.9.5", "3.10.0"], 0)] {
            let edited = history.replace(&format!("[{own:?}]"), &format!("{releases:?}"));
            fs::write(&file, edited).expect("the file is writable");
            let ran = zabsim(["check".into(), file.clone()]);
            assert_eq!(ran.code, code, "{own} as {releases:?}: {ran:?}");
        }
    }
}

#[test]
fn a_run_that_names_no_release_replays_as_3_9_5() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let ran = run(directory.path(), &format!("release = '3.9.5'{UNREADABLE}"));
    assert_eq!(ran.code, 0, "{ran:?}");
    let file = directory.path().join("saved/run.json");
    let saved = fs::read_to_string(&file).expect("a report");
    let unnamed = saved.replace(r#"release = \"3.9.5\""#, "");
    let earlier = unnamed.replace(
        r#""latest_zookeeper": "3.10.0""#,
        r#""latest_zookeeper": null"#,
    );
    for (text, reproduces) in [(unnamed, false), (earlier, true)] {
        fs::write(&file, text).expect("the file is writable");
        let ran = zabsim(["replay".into(), file.clone()]);
        assert_eq!(ran.code == 0, reproduces, "{ran:?}");
    }
}
