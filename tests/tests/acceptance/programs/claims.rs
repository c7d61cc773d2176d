//! Tests how the claims of programs end, and claims that are never made. A program makes a claim by
//! printing a line that shows that it holds a resource.

use super::{path_str, run, test_command};
use zabsim_tests::{Ran, zabsim};

/// Runs two programs that claim the same resource. The first claims it immediately, with the
/// additional TOML keys in `claim_options`. The second claims it after `seconds`. If the run
/// passes, also asserts that the saved run can be replayed and explained.
fn run_takeover(seconds: u32, claim_options: &str) -> Ran {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let command = test_command("client::silent_leader");
    let programs = format!(
        r#"
        [[program]]
        name = "first"
        run = {command:?}
        environment = {{ SERVERS = "{{servers}}" }}
        claims = {{ what = "office", from = 'I lead$', {claim_options} }}

        [[program]]
        name = "second"
        run = ["sh", "-c", "sleep {seconds}; echo I lead; sleep 1"]
        claims = {{ what = "office", from = 'I lead$' }}
        "#
    );
    let saved = temp.path().join("saved");
    let ran = run(temp.path(), &programs, &["--out", path_str(&saved)]);
    for command in ["replay", "explain"].into_iter().filter(|_| ran.code == 0) {
        let again = zabsim([command, path_str(&saved)]);
        assert_eq!((again.code, again.err.as_str()), (0, ""), "{again:?}");
    }
    ran
}

#[test]
fn a_claim_ends_with_its_lease_or_its_session_and_no_sooner() {
    // The first program's session expires after 6 s. The exit code is 0 if its claim has ended in
    // time, 1 if the two claims overlap, and 2 if the options are invalid.
    for (seconds, claim_options, code) in [
        (9, "with_session = false", 1),
        (9, "with_session = true", 0),
        (4, "with_session = true", 1),
        (4, "for = '3s'", 0),
        (2, "for = '3s'", 1),
        (4, "for = '0s'", 2),
        (4, "for = '3s', with_session = true", 2),
    ] {
        let ran = run_takeover(seconds, claim_options);
        assert_eq!(ran.code, code, "{seconds} s, {claim_options}: {ran:?}");
    }
}

#[test]
fn the_claim_of_a_program_without_a_session_follows_its_output() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    let programs = "[[program]]\nname = 'leader'\ncopies = 2\nrun = ['sh', '-c', 'sleep $(echo {name} | cut -d- -f2); echo I lead; sleep 5']\n\
        claims = { what = 'office', from = 'lead', with_session = true }\n";
    let ran = run(temp.path(), programs, &[]);
    assert_eq!(ran.code, 1, "{ran:?}");
}

#[test]
fn seeds_in_which_a_pattern_never_matches_do_not_pass() {
    let temp = tempfile::tempdir().expect("a temporary directory");
    for (from, code) in [("lead", 0), ("leed", 6)] {
        let programs = format!(
            "[[program]]\nname = 'leader'\nrun = ['echo', 'I lead']\nclaims = {{ what = 'office', from = '{from}' }}\n"
        );
        let ran = run(temp.path(), &programs, &["--seeds", "1..2"]);
        assert_eq!(
            (ran.code, ran.err.contains("was not checked")),
            (code, code == 6),
            "{ran:?}"
        );
    }
}
