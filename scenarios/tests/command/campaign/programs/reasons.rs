//! Tests that a failure leads with the program's own reason, and that `logs` shows the rest.

use crate::campaign::TestDir;

/// Returns a `[[program]]` that runs `script`, with further `keys`.
fn program(name: &str, script: &str, keys: &str) -> String {
    format!("[[program]]\nname = '{name}'\nrun = ['sh', '-c', {script:?}]\n{keys}\n")
}

fn with_scenario(tables: &str) -> TestDir {
    let test_dir = TestDir::new();
    test_dir.write_file(
        "app.toml",
        &format!("name = 'app'\nduration = '20s'\n{tables}"),
    );
    test_dir
}

#[test]
fn the_violation_quotes_the_reason_from_either_stream() {
    let script = "echo banner >&2; sleep 10; echo FATAL: the reason; exit 1";
    let text = with_scenario(&program("app", script, "")).printed(5, "run app.toml");
    assert!(
        text.contains("app failed with exit code 1: FATAL: the reason\n"),
        "{text}"
    );
}

#[test]
fn a_check_command_reports_one_failed_property_however_much_is_lost() {
    let script = "echo lost $(seq -s ', ' $(shuf -i 1-12 -n 1)); exit 1";
    let test_dir = with_scenario(&program("audit", script, "kind = 'check'"));
    assert!(
        test_dir
            .printed(5, "run app.toml")
            .contains("FAIL: a check command failed")
    );
    assert!(
        test_dir
            .printed(5, "campaign app.toml --seeds 1..6 --no-shrink")
            .contains("One failure")
    );
}

#[test]
fn a_check_command_that_keeps_waiting_reports_its_last_line() {
    let script = "while sleep 5; do echo no leader for shard2; done";
    let text =
        with_scenario(&program("audit", script, "kind = 'check'")).printed(3, "run app.toml");
    assert!(
        text.contains("at the end, and last printed: no leader for shard2"),
        "{text}"
    );
}

#[test]
fn a_stall_names_the_last_progress_even_if_a_later_fault_excused_it() {
    let expect = "expect = [{ prints = 'tick', every = '5s' }]";
    let pause = "[[fault]]\nat = '4s'\ndo = { pause = 'app' }\nfor = '6s'";
    let tables = program("app", "sleep 2; echo tick; sleep 999", expect) + pause;
    let text = with_scenario(&tables).printed(1, "run app.toml");
    assert!(text.contains("; the last one was at 2."), "{text}");
}

#[test]
fn a_crash_loop_precedes_the_check_that_it_breaks() {
    let script = "mkdir lock 2>&- || { echo FATAL: stale lock; exit 1; }; \
                  bash -c ': </dev/tcp/s1/2181'; sleep 999";
    let tables = program("db", script, "kind = 'service'\nrestart = '2s'")
        + &program("audit", "exit 1", "kind = 'check'")
        + "[[fault]]\nat = '5s'\ndo = { crash = 'db', unsynced = 'kept' }";
    let text = with_scenario(&tables).printed(5, "run app.toml");
    assert!(
        text.contains("times in a row), and is not running at the end: FATAL: stale"),
        "{text}"
    );
}

#[test]
fn the_phase_of_the_ensemble_does_not_split_a_failure() {
    let crash = program("app", "sleep 5; echo no owner; exit 1", "");
    let test_dir = with_scenario(&crash);
    let outage = "[[fault]]\nat = '2s'\ndo = { crash = ['s1', 's2', 's3'] }\nfor = '9s'";
    test_dir.write_file("outage.toml", &format!("name = 'outage'\n{crash}{outage}"));
    let text = test_dir.printed(5, "campaign app.toml outage.toml --seeds 1..1 --no-shrink");
    assert!(
        text.contains("One failure") && !text.contains("phase"),
        "{text}"
    );
}

/// The released campaign missed the reason of a Go test, and recorded ZooKeeper's phase.
#[test]
fn a_released_campaign_knows_only_the_go_test_that_failed_in_it() {
    let test_dir = TestDir::new();
    let released = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../tests/data/released-0efd9edc/go-test"
    );
    std::os::unix::fs::symlink(released, test_dir.path("old")).expect("the link is created");
    let known = std::fs::read_to_string(format!("{released}.toml")).expect("the sample exists");
    for (text, is_known) in [
        (known.clone(), true),
        (known.replace("duplicate item", "negative"), false),
    ] {
        test_dir.write_file("ids.toml", &text);
        let text = test_dir.printed(5, "campaign ids.toml --seeds 1..1 --no-shrink --after old");
        assert_eq!(text.contains("It is not new"), is_known, "{text}");
    }
}

#[test]
fn explain_lists_only_the_faults_that_reached_the_failed_host() {
    let pause =
        |(at, host)| format!("[[fault]]\nat = '{at}s'\ndo = {{ pause = '{host}' }}\nfor = '1s'\n");
    let tables = program("app", "sleep 15; exit 1", "")
        + &program("other", "sleep 99", "")
        + &[(2, "app"), (8, "other"), (10, "other"), (12, "other")]
            .map(pause)
            .concat();
    let test_dir = with_scenario(&tables);
    test_dir.assert_exit(5, "run app.toml --out saved");
    let text = test_dir.printed(0, "explain saved");
    assert!(
        text.contains("Faults that reached app:\n  2.000s") && !text.contains("pauses other"),
        "{text}"
    );
}

#[test]
fn logs_merges_whole_lines_in_virtual_time_and_renders_them_safely() {
    let script =
        r"printf '\033[32mINFO\033[0m\tup\007 ##[error]\n'; sleep 2; printf '%0500d\n' 7 >&2";
    let test_dir = with_scenario(
        &(program("app", script, "")
            + &program("db", "sleep 1; echo ready", "copies = 2")
            + "[names]\nmain_db = 'db-2'\n"),
    );
    test_dir.assert_exit(0, "run app.toml --out saved");
    let lines = |hosts: &str| {
        let text = test_dir.printed(0, &format!("logs saved {hosts}"));
        let lines = text.lines().filter(|line| !line.contains(" * "));
        Vec::from_iter(lines.map(|line| line.split_once("s  ").expect("a time").1.to_string()))
    };
    assert_eq!(
        lines("db-2 app"),
        [
            "app  | INFO    up␇ ⌗⌗[error]",
            "db-2 | ready",
            &format!("app  ! {:0500}", 7)
        ]
    );
    assert_eq!([lines("").len(), lines("db").len()], [4, 2]);
    assert_eq!(lines("main_db"), ["db-2 | ready"]);
    test_dir.assert_rejected("logs saved web", "hint: use app, db-1, db-2");
}

#[test]
fn logs_prints_an_exit_before_the_restart_at_the_same_time() {
    let script = "trap 'echo bye; exit 1' TERM; echo up; sleep 99 & wait";
    let fault = "[[fault]]\nat = '2s'\ndo = { restart = 'app' }\n";
    let test_dir = with_scenario(&(program("app", script, "restart = '1s'") + fault));
    test_dir.assert_exit(0, "run app.toml --out saved");
    let text = test_dir.printed(0, "logs saved");
    let lines = text.lines().filter_map(|it| it.split_once("2.000s  app "));
    assert_eq!(
        Vec::from_iter(lines.map(|it| it.1)),
        [
            "| bye",
            "* failed with exit code 1 and will restart",
            "* starts",
            "| up"
        ]
    );
}

#[test]
fn a_campaign_reports_a_check_command_as_a_failed_property() {
    let test_dir = with_scenario(&program("audit", "echo lost; exit 1", "kind = 'check'"));
    for command in [
        "campaign app.toml --seeds 1..2 --no-shrink --out night",
        "merge night",
        "run app.toml --seeds 1..2",
    ] {
        let text = test_dir.printed(5, command);
        assert!(text.contains("check:audit"), "{text}");
        assert!(
            command.starts_with("run") || !text.contains("crashed"),
            "{text}"
        );
    }
}

#[test]
fn no_kind_of_known_failure_hides_the_crash_of_another_program() {
    let claims = "copies = 2\nclaims = { what = 'lock', from = '^own' }";
    for (script, keys, code) in [
        (
            "echo up; sleep 3; exit 1",
            "kind = 'service'\nrestart = '1s'\nexpect = [{ prints = 'up' }]",
            5,
        ),
        ("echo own; sleep 99", claims, 1),
        ("echo bad", "expect = [{ never_prints = 'bad' }]", 1),
    ] {
        let test_dir =
            with_scenario(&(program("app", script, keys) + &program("db", ". {here}/db.sh", "")));
        let campaign = "campaign app.toml --seeds 1..1 --no-shrink --out";
        test_dir.write_file("db.sh", "");
        test_dir.assert_exit(code, &format!("{campaign} old"));
        test_dir.write_file("db.sh", "sleep 9; echo FATAL: stale; exit 2");
        let text = test_dir.printed(code, &format!("{campaign} new --after old --allow-known"));
        assert!(
            text.contains("a new one: \"db failed with exit code 2: FATAL: stale"),
            "{text}"
        );
        let junit = std::fs::read_to_string(test_dir.path("new/junit.xml"));
        assert!(junit.expect("a report").contains("FATAL: stale"));
        std::fs::copy(
            test_dir.path("new/summary.json"),
            test_dir.path("last.json"),
        )
        .expect("a summary");
        test_dir.assert_exit(0, "merge new --after last.json --allow-known");
    }
}

#[test]
fn a_campaign_is_not_fixed_while_another_failure_of_its_runs_remains() {
    let tables = program("app", ". {here}/app.sh", "")
        + &program("db", ". {here}/db.sh; sleep 99", "")
        + "[[fault]]\nat = '3s'\ndo = { crash = 'db', unsynced = 'kept' }\nfor = '1s'";
    let test_dir = with_scenario(&tables);
    test_dir.write_file("app.sh", "exit 1");
    test_dir.write_file("db.sh", "mkdir lock || exit 2");
    test_dir.assert_exit(5, "campaign app.toml --seeds 1..1 --out night");
    test_dir.write_file("app.sh", "sleep 99");
    let text = test_dir.printed(6, "verify night --runs 2");
    assert!(text.contains("db failed with exit code 2"), "{text}");
    test_dir.write_file("db.sh", "");
    test_dir.assert_exit(0, "verify night --runs 2");
}
