//! Tests `zabsim explain --cause` from the command line to its output.

use crate::command::{Output, run_with};
use std::ffi::OsString;

/// With seed 7, a random fault crashes s3, which the injected bug needs. Seed 1 passes.
const SCENARIO: &str = include_str!("../../../../../tests/data/restart.toml");

#[test]
fn the_output_names_the_decisive_fault_and_a_branch_that_fails() {
    let directory = tempfile::tempdir().expect("a temporary directory");
    let root = directory.path().to_str().expect("a UTF-8 path");
    std::fs::write(directory.path().join("restart.toml"), SCENARIO).expect("a writable file");
    // Runs `line` with `DIR` as the directory. Returns the exit code, and stdout followed by
    // stderr.
    let zabsim = |line: &str| {
        let words = line.split(' ').map(|word| word.replace("DIR", root));
        let (mut out, mut err): (Vec<u8>, Vec<u8>) = (Vec::new(), Vec::new());
        let code = run_with(
            words.map(OsString::from),
            &mut Output::new(&mut out, &mut err),
        );
        (
            code,
            String::from_utf8([out, err].concat()).expect("valid UTF-8"),
        )
    };
    assert_eq!(
        zabsim("zabsim run DIR/restart.toml --seed 7 --out DIR/failed").0,
        1
    );
    let (code, text) = zabsim("zabsim explain DIR/failed --cause --budget 100");
    assert_eq!(code, 0, "{text}");
    for expected in [
        "  0.000s to 3.636s  |                    |   0 of 34\n",
        "\nThe failure became likely between 3.636s and 3.637s.\n",
        "fault  crashes s3\n",
        "branches at 3.637s and has the same failure\n",
    ] {
        assert!(
            text.contains(expected),
            "{expected:?} is missing from:\n{text}"
        );
    }
    assert_eq!(zabsim("zabsim run DIR/failed/branch.toml").0, 1);

    assert_eq!(
        zabsim("zabsim run DIR/restart.toml --seed 1 --out DIR/passed").0,
        0
    );
    let (code, text) = zabsim("zabsim explain DIR/passed --cause");
    assert!(code == 2 && text.contains("violates no check"), "{text}");
    assert_eq!(zabsim("zabsim explain DIR/failed --budget 100").0, 2);
}
