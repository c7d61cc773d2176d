//! Tests `zabsim init`, which writes a starter scenario for a given command.

use super::path_str;
use std::fs;
use zabsim_tests::zabsim;

#[test]
fn the_starter_scenario_runs_and_is_not_overwritten() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let file = temp.path().join("starter.toml");
    let script = "echo became $ROLE; sleep 999";
    let init = [
        "init",
        "--out",
        path_str(&file),
        "--env",
        "ROLE=leader",
        "--",
        "sh",
        "-c",
        script,
    ];
    assert_eq!(zabsim(init).code, 0);
    let starter = fs::read_to_string(&file).expect("init wrote the scenario");
    assert!(
        starter.contains("\nservers = 0\n") && starter.contains("\nkind = \"service\"\n"),
        "{starter}"
    );
    assert_eq!(zabsim(["run", path_str(&file)]).code, 0);

    let edited = starter
        .replace("# copies", "copies")
        .replace("# claims", "claims");
    fs::write(&file, edited).expect("the directory is writable");
    assert_eq!(zabsim(init).code, 2);
    let ran = zabsim(["run", path_str(&file)]);
    assert!(ran.out.contains("Violation  one-holder"), "{ran:?}");
}

#[test]
fn a_failure_is_reported_and_its_output_stays_in_comments() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let file = temp.path().join("starter.toml");
    let script = r"printf 'no config\r\033[2Jservers = x\n'; exit 3";
    let ran = zabsim(["init", "--out", path_str(&file), "--", "sh", "-c", script]);
    assert!(
        ran.code == 5 && ran.out.contains("printed: no config"),
        "{ran:?}"
    );
    assert!(!ran.out.contains(['\r', '\x1b']));
    assert_eq!(zabsim(["run", path_str(&file)]).code, 5);
}

#[test]
fn quotes_and_braces_reach_the_program_unchanged() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let file = temp.path().join("starter.toml");
    let arguments = ["{print}", "/{id}/${id}/{x}", r#"{"it's":1}"#, "{name}"];
    let init = zabsim(
        [
            &["init", "--out", path_str(&file), "--", "echo"],
            &arguments[..],
        ]
        .concat(),
    );
    assert_eq!(init.code, 0, "{init:?}");
    let ran = zabsim(["run", path_str(&file), "-v"]);
    let line = r#"prints: {print} /{id}/${id}/{x} {"it's":1} echo"#;
    assert!(ran.code == 0 && ran.out.contains(line), "{ran:?}");
}

#[test]
fn an_invalid_command_writes_no_file() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let file = temp.path().join("starter.toml");
    for (executable, argument, error) in [
        ("", "", "the command is empty"),
        ("no-such-program", "", "not found on PATH"),
        ("echo", "{server}", "unknown placeholder {server}"),
    ] {
        let ran = zabsim(["init", "--out", path_str(&file), "--", executable, argument]);
        assert!(ran.code == 2 && ran.err.contains(error), "{ran:?}");
        assert!(!file.exists());
    }
}

#[test]
fn a_correct_job_of_any_length_passes_its_starter_scenario() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    for (seconds, must_finish) in [("0", true), ("20", true), ("33", false), ("50", false)] {
        let file = temp.path().join(format!("{seconds}.toml"));
        let init = zabsim(["init", "--out", path_str(&file), "--", "sleep", seconds]);
        assert_eq!(init.code, 0, "{init:?}");
        let starter = fs::read_to_string(&file).expect("init wrote the scenario");
        assert_eq!(
            starter.contains("\nkind = \"job\""),
            must_finish,
            "{starter}"
        );
        let ran = zabsim(["run", path_str(&file), "--seeds", "1..20"]);
        assert_eq!(ran.code, 0, "{ran:?}");
    }
}

#[test]
fn a_job_that_fails_under_faults_is_not_retried() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let file = temp.path().join("starter.toml");
    let script = "start=$(date +%s); for i in 1 2 3 4 5 6 7 8; do sleep 1; done; \
                  test $(($(date +%s) - start)) -le 9";
    let init = zabsim(["init", "--out", path_str(&file), "--", "sh", "-c", script]);
    assert_eq!(init.code, 0, "{init:?}");
    let ran = zabsim(["run", path_str(&file), "--seeds", "1..20"]);
    assert_eq!(ran.code, 5, "{ran:?}");
    assert!(
        ran.out.contains(" pass") && !ran.out.contains("restarted"),
        "{ran:?}"
    );
}

#[test]
fn a_correct_program_passes_its_scenario_with_few_seeds() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let file = temp.path().join("starter.toml");
    let wait = "until : <>/dev/tcp/s1/2181; do sleep 1; done; : {servers}";
    let connect = format!("{wait}; {}", super::untested::CONNECT);
    for script in [
        "sleep 0.1".to_string(),
        "sleep 2".to_string(),
        "sleep 999".to_string(),
        format!("{connect}; sleep 1"),
        format!("{connect}; sleep 999"),
    ] {
        let out = ["init", "--force", "--out", path_str(&file)];
        let init = zabsim([&out[..], &["--", "bash", "-c", &script]].concat());
        assert_eq!(init.code, 0, "{init:?}");
        for seeds in ["1..2", "3..4"] {
            let ran = zabsim(["run", path_str(&file), "--seeds", seeds]);
            assert_eq!((ran.code, ran.err.as_str()), (0, ""), "{script}: {ran:?}");
        }
    }
}
