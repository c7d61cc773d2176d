//! Tests `zabsim init`.

use super::text;
use std::fs;
use zabsim_tests::zabsim;

#[test]
fn the_starter_scenario_runs_and_is_not_overwritten() {
    let temp = tempfile::tempdir().expect("a directory");
    let file = temp.path().join("starter.toml");
    let script = "echo became $ROLE; sleep 999";
    let init = [
        "init",
        "--out",
        text(&file),
        "--env",
        "ROLE=leader",
        "--",
        "sh",
        "-c",
        script,
    ];
    assert_eq!(zabsim(init).code, 0);
    let starter = fs::read_to_string(&file).expect("it was written");
    assert!(
        starter.contains("\nservers = 0\n") && starter.contains("\nkind = \"service\"\n"),
        "{starter}"
    );
    assert_eq!(zabsim(["run", text(&file)]).code, 0);

    let edited = starter
        .replace("# copies", "copies")
        .replace("# claims", "claims");
    fs::write(&file, edited).expect("the directory is writable");
    assert_eq!(zabsim(init).code, 2);
    let ran = zabsim(["run", text(&file)]);
    assert!(ran.out.contains("Violation  one-holder"), "{ran:?}");
}

#[test]
fn a_failure_is_reported_and_its_output_stays_in_comments() {
    let temp = tempfile::tempdir().expect("a directory");
    let file = temp.path().join("starter.toml");
    let script = r"printf 'no config\r\033[2Jservers = x\n'; exit 3";
    let ran = zabsim(["init", "--out", text(&file), "--", "sh", "-c", script]);
    assert!(
        ran.code == 5 && ran.out.contains("printed: no config"),
        "{ran:?}"
    );
    assert!(!ran.out.contains(['\r', '\x1b']));
    assert_eq!(zabsim(["run", text(&file)]).code, 5);
}
