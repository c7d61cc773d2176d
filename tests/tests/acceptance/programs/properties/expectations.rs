//! Tests `[[program.expect]]`, `logs` and check commands.
//!
//! An expected `Ok(count)` means that the check passes after examining `count` items. `Err(code)`
//! means that it fails with this violation code.

use super::support::{Outcome, assert_check, fault, run_without_servers, shell};

/// Returns a `[[program]]` table named `app`. `expectation` is the content of its `expect` table,
/// and `keys` is additional TOML.
fn app(expectation: &str, keys: &str, script: &str) -> String {
    shell(
        "app",
        &format!("{keys}\nexpect = {{ {expectation} }}"),
        script,
    )
}

#[test]
fn required_and_forbidden_lines_match_output_and_logs() {
    for (expectation, check, expected) in [
        ("prints = '^app-2$'", "prints:app", Ok(1)),
        ("prints = '^app-3$'", "prints:app", Err("missing-line")),
        ("prints = '^app', each = true", "prints:app", Ok(2)),
        (
            "prints = '^app-2$', each = true",
            "prints:app",
            Err("missing-line"),
        ),
        ("never_prints = 'secret'", "never-prints:app", Ok(6)),
        (
            "never_prints = '^rotated$'",
            "never-prints:app",
            Err("forbidden-line"),
        ),
    ] {
        let script = "echo {name} >&2; echo secret >other; echo first >{name}.log; mv *.log old
                      printf rot >{name}.log; echo ated >>{name}.log";
        assert_check(
            &run_without_servers(&app(
                expectation,
                "copies = 2\nlogs = ['./{name}.log']",
                script,
            )),
            check,
            expected,
        );
    }
}

#[test]
fn a_full_disk_does_not_hide_a_logged_line() {
    let script = "sleep 2; echo corrupt >>log; sleep 99";
    let program = app("never_prints = '^corrupt'", "logs = ['log']", script);
    let outcome = run_without_servers(&(program + &fault("1s", "disk_full = 'app'", Some("5s"))));
    assert_check(&outcome, "never-prints:app", Err("forbidden-line"));
}

#[test]
fn a_line_must_recur_only_without_faults() {
    let ticker = |script| app("prints = 'tick', every = '5s'", "", script);
    let steady = ticker("while sleep 4; do echo tick; done");
    assert_eq!(
        run_without_servers(&(steady + &fault("1s", "pause = 'app'", Some("8s")))).code,
        0
    );
    for script in ["while sleep 6; do echo tick; done", "sleep 1; echo tick"] {
        assert_check(
            &run_without_servers(&ticker(script)),
            "prints:app",
            Err("no-progress"),
        );
    }
}

#[test]
fn items_are_processed_at_least_or_exactly_once() {
    for (done, exactly_once, expected) in [
        ("a b", true, Ok(2)),
        ("a b a", false, Ok(2)),
        ("a b a", true, Err("processed-twice")),
        ("a", false, Err("never-processed")),
    ] {
        let expectation = format!(
            "submitted = 'put (?<item>.+)', processed = 'did (?<item>.+)', \
             processed_by = 'worker', exactly_once = {exactly_once}"
        );
        let programs = app(
            &expectation,
            "",
            "echo put a; echo put b; sleep 35; echo put late; sleep 99",
        ) + &shell("worker", "", &format!("sleep 1; printf 'did %s\\n' {done}"));
        assert_check(&run_without_servers(&programs), "items:app", expected);
    }
}

#[test]
fn nodes_and_views_are_compared_with_the_tree() {
    let ops = [
        "create = '/a', data = 'old'",
        "create = '/a/app'",
        "create = '/a/b'",
        "create = '/a/c'",
        "delete = '/a/c'",
        "set = '/a', data = 'new'",
    ];
    let ops = ops
        .map(|op| format!("[[op]]\nclient = 1\nat = '2s'\ndo = {{ {op} }}\n"))
        .concat();
    let data = "view = '^is (?<view>.*)', data_of = '/a'";
    let children = "view = '^is (?<view>.*)', children_of = '/a'";
    for (expectation, line, expected) in [
        ("znode = '/a/{name}'", "", Ok(1)),
        ("znode = '/a/c'", "", Err("missing-znode")),
        ("znode = '/a', children = 2", "", Ok(1)),
        ("znode = '/a', children = 3", "", Err("too-few-children")),
        (data, "is old; echo is new", Ok(1)),
        (data, "is new; echo is old", Err("stale-view")),
        (data, "", Err("no-view")),
        (children, "is [b, app]", Ok(1)),
        (children, "is app b c", Err("stale-view")),
    ] {
        let program = app(expectation, "", &format!("echo {line}; sleep 99"));
        let outcome = Outcome::of(&format!("servers = 1\nclients = 1\n{ops}{program}"));
        let kind = expectation.split(' ').next().unwrap();
        assert_check(&outcome, &format!("{kind}:app"), expected);
    }
}

#[test]
fn a_check_command_sees_the_final_state() {
    let app = shell(
        "app",
        "volumes = ['v']",
        "sleep 35; echo done >v/state; sleep 999",
    );
    let check = |script| {
        run_without_servers(
            &(app.clone() + &shell("audit", "kind = 'check'\nvolumes = ['v']", script)),
        )
    };
    assert_check(&check("grep done v/state"), "check:audit", Ok(1));
    assert_check(&check("grep other v/state"), "check:audit", Err("exited"));
    assert_check(&check("sleep 999"), "check:audit", Err("not-finished"));
}

#[test]
fn an_unfinished_line_matches_unless_the_match_depends_on_a_crash() {
    let crash = fault("2s", "crash = 'app'", Some("1s"));
    let restart = fault("2s", "restart = 'app'", None);
    let forbidden = Err("forbidden-line");
    for (pattern, print, faults, expected) in [
        ("^FATAL$", "printf FATAL; exit", "", forbidden),
        ("^FATAL$", "printf FATAL", "", forbidden),
        ("^FATAL$", r"printf '\xef\xbb\xbfFATAL' >log", "", forbidden),
        ("FATAL", "printf FATAL >&2", &crash, forbidden),
        ("^count 1$", "printf 'count 1'", &crash, Ok(1)),
        ("^count 1$", "printf 'count 1'", &restart, Ok(1)),
    ] {
        let script = format!("[ -e ran ] && exit; : >ran; sync; {print}; sleep 99");
        let program = app(
            &format!("never_prints = '{pattern}'"),
            "logs = ['log']",
            &script,
        );
        let outcome = run_without_servers(&(program + faults));
        assert_check(&outcome, "never-prints:app", expected);
        assert_eq!(
            outcome.stdout.contains("wrote nothing to its log"),
            !print.ends_with(">log")
        );
    }
}

#[test]
fn a_copy_that_has_finished_need_not_keep_printing() {
    let stalled = Err("no-progress");
    for (keys, script, expected) in [
        (
            "",
            "echo tick; [ {host.index} = 1 ] || while sleep 3; do echo tick; done",
            Ok(15),
        ),
        ("", "echo tick; [ {host.index} = 1 ] || sleep 99", stalled),
        (
            "",
            "[ {host.index} = 1 ] || while sleep 3; do echo tick; done",
            Err("missing-line"),
        ),
        ("", "echo tick", stalled),
        ("kind = 'job'", "echo tick", Ok(2)),
    ] {
        let program = app(
            "prints = 'tick', every = '5s', each = true",
            &format!("copies = 2\n{keys}"),
            script,
        );
        assert_check(&run_without_servers(&program), "prints:app", expected);
    }
}

#[test]
fn a_silent_program_gets_a_warning_only_if_its_output_may_be_buffered() {
    for (script, is_warned) in [("sleep 99", true), ("true", false)] {
        let outcome = run_without_servers(&app("never_prints = 'a'", "", script));
        assert_check(&outcome, "never-prints:app", Ok(0));
        assert_eq!(outcome.stdout.contains("not flushed"), is_warned);
    }
}
