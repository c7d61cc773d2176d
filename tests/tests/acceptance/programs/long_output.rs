//! Tests programs that print more than a run keeps.

use super::cluster::{Outcome, shell};
use zabsim_tests::Ran;

/// A command that prints 8 MiB, which fills the part of the output that is kept in full.
pub(super) const FLOOD: &str = "yes $(printf %065536d 0) | head -n 128";

/// Returns a program that runs `script` after [`FLOOD`]. `keys` is additional TOML.
fn verbose(name: &str, keys: &str, script: &str) -> String {
    shell(name, keys, &format!("{FLOOD}; {script}"))
}

/// Runs `programs`, and asserts the exit code and a part of the output.
#[track_caller]
fn assert_run(programs: &str, exit_code: u8, text: &str) {
    let temp = tempfile::tempdir().unwrap();
    let Ran { code, out, .. } = super::run(temp.path(), &format!("servers = 0\n{programs}"), &[]);
    assert!(code == exit_code && out.contains(text), "{code}: {out}");
}

const NEVER: &str = "expect = { never_prints = '^secret$' }";

#[test]
fn the_last_lines_and_those_for_pytest_are_kept() {
    let script = "{ seq 999; echo 'zabsim: created claim it'; seq 300000; echo bye; } | cat";
    let claim = "claims = [{ what = 'it', from = '^held$', framework = true }]";
    let program = verbose("app", &format!("{NEVER}\n{claim}"), script);
    let outcome = Outcome::passing(&format!("servers = 0\n{program}"));
    let mut timeline = outcome.report.timeline.iter();
    assert!(timeline.any(|entry| entry.text().contains("app printed 300800 more lines")));
    let printed = outcome.printed("app");
    assert!(printed.contains("|zabsim: created claim it|299802|"));
    assert!(printed.ends_with("|299999|300000|bye"));
    assert_eq!(printed.split('|').count(), 128 + 1 + 200);
}

#[test]
fn an_omitted_part_cannot_hide_a_forbidden_line() {
    for secret in [
        r"printf 'a\nsecret\nb\n'",
        r"printf 'a\n\e[1msec\e[0mret\r\nb\n'",
        "printf sec; sleep 1; echo ret",
    ] {
        let script = format!("{{ seq 999; {secret}; seq 9999; }} | cat");
        assert_run(&verbose("app", NEVER, &script), 1, "printed \"secret\"");
    }
}

#[test]
fn a_line_without_an_end_is_matched_in_pieces() {
    let half = r"head -c 5000000 /dev/zero | tr '\0' x";
    let script = format!("{half}; printf secret; {half}");
    let keys = "expect = { never_prints = 'secret' }";
    assert_run(&verbose("app", keys, &script), 1, "never-prints");
}

#[test]
fn a_recurring_line_is_checked_although_most_of_its_matches_are_omitted() {
    let keys = "expect = { prints = '^tick', every = '2s' }";
    for (pause, code, text) in [(1, 0, "pass"), (3, 1, "printed no line")] {
        let ticks = format!("while :; do yes tick | head -n 15000; sleep {pause}; done");
        assert_run(&verbose("app", keys, &ticks), code, text);
    }
}

#[test]
fn items_readiness_and_claims_see_late_lines() {
    let items = "expect = { submitted = 'put (?<item>.)', processed = 'got (?<item>.)', \
                 processed_by = 'worker' }";
    let producer = verbose("app", items, "seq -f 'put %g' 3; seq 999");
    for (count, code, text) in [(3, 0, "pass"), (2, 1, "item \"3\"")] {
        let worker = verbose("worker", "", &format!("seq -f 'got %g' {count}; seq 999"));
        assert_run(&format!("{producer}{worker}"), code, text);
    }
    let keys = "copies = 2\nready = { line = '^up' }\nclaims = { what = 'it', from = '^mine' }";
    let script = r"printf 'a\nup\nmine\nb\n' | cat; sleep 99";
    assert_run(&verbose("app", keys, script), 1, "one-holder");
}

#[test]
fn the_last_view_counts() {
    let keys = "expect = { view = 'sees (?<view>.*)', children_of = '/' }";
    for (last, code, text) in [("zookeeper", 0, "pass"), ("stale", 1, "last view")] {
        let views = format!(r"printf 'sees %s\n' zookeeper other other {last} | cat");
        let app = verbose("app", keys, &format!("{views}; seq 999; sleep 999"));
        let temp = tempfile::tempdir().unwrap();
        let ran = super::run(temp.path(), &app, &[]);
        assert!(ran.code == code && ran.out.contains(text), "{ran:?}");
    }
}

#[test]
fn a_crash_after_much_output_shows_its_error() {
    let script = "seq 999; echo 'fatal: no disk' >&2; seq 999; exit 3";
    assert_run(&verbose("app", "", script), 5, "stderr: fatal: no disk");
}

#[test]
fn a_log_file_may_be_long() {
    let keys = "logs = ['log']\nexpect = { prints = '^done' }";
    let script = format!("for _ in $(seq 9); do {FLOOD}; done >log; echo done >>log");
    assert_run(&shell("app", keys, &script), 0, "pass");
}

#[test]
fn more_relevant_output_than_a_run_can_keep_is_a_limitation() {
    let assertions = "printf %070000000d 0 >$ANTITHESIS_SDK_LOCAL_OUTPUT";
    assert_run(&shell("app", "", assertions), 6, "assertions, history");
    let items = "expect = { submitted = '^(?<item>0)', processed = '^(?<item>1)' }";
    let endless = "yes $(printf %065536d 0)";
    assert_run(&shell("app", items, endless), 6, "expectations match more");
}
