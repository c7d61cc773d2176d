//! Tests programs that print more than a run keeps.

use super::cluster::{Outcome, shell};

/// A command that fills the part of the output that is kept in full.
const FLOOD: &str = "seq 100000";

/// Runs `script` after [`FLOOD`], with `expect` as its expectation.
fn verbose(expect: &str, script: &str) -> Outcome {
    let app = shell("app", expect, &format!("{FLOOD}; {script}"));
    Outcome::of(&format!("servers = 0\n{app}"))
}

#[test]
fn every_line_is_matched_and_the_last_ones_are_kept() {
    let never = "expect = { never_prints = '^secret$' }";
    let clean = verbose(never, "seq 300000; echo bye");
    assert_eq!(clean.code, 0, "{}", clean.stdout);
    let check = (clean.report.checks.iter()).find(|it| it.name == "never-prints:app");
    assert_eq!(check.map(|check| check.examined), Some(400_001));
    let printed = clean.printed("app");
    assert!(printed.ends_with("|299999|300000|bye"));
    assert_eq!(printed.split('|').count(), 100_050);
    for secret in [
        r"printf 'a\nsecret\nb\n'",
        r"printf 'a\n\e[1msec\e[0mret\r\nb\n'",
        "printf sec; sleep 1; echo ret",
    ] {
        let outcome = verbose(never, &format!("{{ seq 999; {secret}; seq 9999; }} | cat"));
        assert!(outcome.stdout.contains("printed \"secret\""), "{secret}");
        assert_eq!(outcome.code, 1);
    }
}

#[test]
fn a_line_without_an_end_is_matched_in_pieces() {
    let half = r"head -c 9000000 /dev/zero | tr '\0' x";
    let script = format!("{half}; printf secret; {half}");
    let outcome = verbose("expect = { never_prints = 'secret' }", &script);
    assert_eq!(outcome.code, 1);
}

#[test]
fn a_recurring_line_is_checked_although_most_of_its_matches_are_omitted() {
    let keys = "expect = { prints = '^tick', every = '2s' }";
    for (pause, code) in [(1, 0), (3, 1)] {
        let ticks = format!("while :; do seq -f tick%g 30000; sleep {pause}; done");
        assert_eq!(verbose(keys, &ticks).code, code);
    }
}

#[test]
fn items_readiness_and_claims_see_late_lines() {
    let items = "expect = { submitted = 'put (?<item>.)', processed = 'got (?<item>.)', \
                 processed_by = 'worker' }";
    let producer = shell("app", items, &format!("{FLOOD}; seq -f 'put %g' 3; seq 99"));
    for (count, code) in [(3, 0), (2, 1)] {
        let script = format!("{FLOOD}; seq -f 'got %g' {count}; seq 99");
        let worker = shell("worker", "", &script);
        let outcome = Outcome::of(&format!("servers = 0\n{producer}{worker}"));
        assert_eq!(outcome.code, code);
    }
    let keys = "copies = 2\nready = { line = '^up' }\nclaims = { what = 'it', from = '^mine' }";
    let outcome = verbose(keys, r"printf 'a\nup\nmine\nb\n' | cat; sleep 99");
    assert_eq!(outcome.report.violation.unwrap().check, "one-holder");
}

#[test]
fn a_crash_after_much_output_shows_its_error() {
    let outcome = verbose("", "seq 999; echo 'fatal: no disk' >&2; seq 999; exit 3");
    assert_eq!(outcome.code, 5);
    assert!(outcome.stdout.contains("stderr: fatal: no disk"));
}

#[test]
fn a_log_file_may_be_long() {
    let keys = "logs = ['log']\nexpect = { prints = '^done' }";
    let script = "seq 100000 >log
        yes $(seq -s x 99) | head -c 70000000 >>log; printf '\\ndone\\n' >>log";
    let outcome = Outcome::of(&format!("servers = 0\n{}", shell("app", keys, script)));
    assert_eq!(outcome.code, 0);
}

#[test]
fn too_many_assertions_are_a_limitation() {
    let script = "yes '' | head -n 500001 >$ANTITHESIS_SDK_LOCAL_OUTPUT";
    let temp = tempfile::tempdir().unwrap();
    let ran = super::run(temp.path(), &shell("app", "", script), &[]);
    assert!(ran.code == 6 && ran.out.contains("500000 lines"), "{ran:?}");
}
