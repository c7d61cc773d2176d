//! Tests faults that name built-in clients as `c1` or `holder:PATH`.

use std::fs;
use zabsim_tests::{Ran, zabsim};

/// Runs a script in which c1 holds `/l` until 3 s and c2 holds it afterward, with `action` at 5 s.
fn run(action: &str, keys: &str) -> Ran {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let file = directory.path().join("targets.toml");
    let text = format!(
        r#"name = "targets"
        duration = "12s"
        hold = [
            {{ client = 1, at = "1s", lock = "/l", for = "2s" }},
            {{ client = 2, at = "2s", lock = "/l", for = "6s" }},
        ]
        fault = [{{ at = "5s", do = {{ {action} }} }}]
        {keys}"#
    );
    fs::write(&file, text).expect("the directory is writable");
    zabsim(["run".into(), file, "--seed=1".into(), "-v".into()])
}

#[test]
fn a_name_and_a_holder_select_the_same_client() {
    for (action, description) in [
        ("pause = 'WHO'", "pauses c2"),
        ("crash = 'WHO'", "kills c2"),
        ("client_pause = 'WHO'", "pauses c2"),
        ("client_cut = ['WHO']", "cuts off c2"),
        ("client_expire = 'WHO'", "expires the session of c2"),
        ("client_move = 'WHO'", "moves c2"),
        (
            "partition = [['WHO', 's1'], ['rest']]",
            "s1 c2 | s2 s3 c1 c3",
        ),
        ("one_way = { from = 'all', to = 'WHO' }", "s1 s2 s3 → c2"),
        ("reset = { between = 'WHO' }", "resets 1 link c2"),
        ("stall = { between = 'WHO', and = 'servers' }", "stalls c2"),
    ] {
        for who in ["c2", "holder:/l"] {
            let ran = run(&action.replace("WHO", who), "");
            assert_eq!(ran.code, 0, "{action}: {ran:?}");
            assert!(ran.out.contains(description), "{action}: {}", ran.out);
        }
    }
}

#[test]
fn a_client_in_the_minority_cannot_write() {
    let ops = r#"op = [
        { client = 1, at = "10s", do = { create = "/majority" }, expect = "ok" },
        { client = 3, at = "10s", do = { create = "/minority" } },
        { client = 1, at = "11s", do = { exists = "/minority" }, expect = "NoNode" },
    ]"#;
    let ran = run("partition = [['c3', 's1'], ['rest']]", ops);
    assert_eq!(ran.code, 0, "{ran:?}");
}

#[test]
fn a_missing_client_or_an_unfit_fault_is_an_error() {
    for (action, message) in [
        ("pause = 'c4'", "client 4 does not exist"),
        ("client_pause = 'c4'", "client 4 does not exist"),
        ("wipe = 'c1'", "does not apply to the built-in client c1"),
        ("wipe = 'holder:/l'", "no program claims"),
    ] {
        let ran = run(action, "");
        assert_eq!(ran.code, 2, "{action}: {ran:?}");
        assert!(ran.err.contains(message), "{action}: {}", ran.err);
    }
}
