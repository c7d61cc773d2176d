//! Tests the reentrant mutex and semaphore models, and the hints that suggest them.
//!
//! `zabsim check` exits with 0 for a legal history, 1 for an illegal one and 2 for invalid input.

use self::Expected::{Illegal, Legal};
use super::{assert_output, check};

/// A sequential history. `0+` is an acquire by process 0 and `0-` a release. A trailing number, as
/// in `0+5`, is the operation's value. A trailing `?` makes the outcome unknown.
fn history(operations: &str) -> String {
    let entries = |operation: &str| {
        let (process, rest) = operation.split_at(1);
        let f = if rest.starts_with('+') {
            "acquire"
        } else {
            "release"
        };
        let (end, value) = match &rest[1..] {
            "?" => ("info", "nil"),
            "" => ("ok", "nil"),
            value => ("ok", value),
        };
        format!("[{process} :invoke :{f} {value}]\n[{process} :{end} :{f} {value}]\n")
    };
    operations.split(' ').map(entries).collect()
}

/// The result that a test expects from `zabsim check`.
enum Expected {
    Legal,
    /// The history is illegal, and the explanation contains this text.
    Illegal(&'static str),
}

/// Runs `zabsim check` with `arguments` on each history. The histories use the syntax of
/// [`history`].
#[track_caller]
fn assert_verdicts(arguments: &str, cases: &[(&str, Expected)]) {
    let arguments: Vec<&str> = arguments.split(' ').collect();
    for (operations, expected) in cases {
        let ran = check(history(operations), &arguments);
        match *expected {
            Legal => assert_output(&ran, 0, &[]),
            Illegal(explanation) => assert_output(&ran, 1, &[explanation]),
        }
    }
}

#[test]
fn a_reentrant_mutex_is_free_after_as_many_releases_as_acquires() {
    assert_verdicts(
        "--model reentrant-mutex",
        &[
            ("0+ 0+ 0- 0- 1+", Legal),
            ("0+ 0+ 0- 0-? 1+", Legal),
            ("0+ 0+? 0- 1+", Legal),
            ("0+5 0+5 0- 0- 1+6", Legal),
            (
                "0+ 0+ 0+ 0- 1+",
                Illegal("process 1 acquired it while process 0 had a hold count of 2"),
            ),
            (
                "0+ 0+ 0- 0- 0-",
                Illegal("process 0 released the lock three times, but acquired it at most twice"),
            ),
            (
                "0+ 1-",
                Illegal("process 1 released the lock without acquiring it"),
            ),
            (
                "0+5 0- 1+5",
                Illegal("process 1 received fencing token 5, but process 0 had already received 5"),
            ),
            ("0+5 0+4", Illegal("received fencing token 4")),
            ("0+5 0- 0+5", Illegal("NOT LINEARIZABLE")),
        ],
    );
}

#[test]
fn a_semaphore_never_exceeds_its_permits() {
    let exceeded = "at least 3 permits were held once the acquire of process 2 returned, but the semaphore has only 2";
    let common = [
        ("0+ 1+ 0- 2+", Legal),
        ("0+ 0+ 0-2 1+2", Legal),
        ("0+ 1+ 0-? 2+", Legal),
        ("0+ 1+? 2+", Legal),
        ("0+ 1+ 2+", Illegal(exceeded)),
        ("0+2 2+", Illegal(exceeded)),
    ];
    let (owned, ownerless) = (
        "--model semaphore --permits 2",
        "--model ownerless-semaphore --permits 2",
    );
    assert_verdicts(owned, &common);
    assert_verdicts(ownerless, &common);
    assert_verdicts(
        owned,
        &[
            (
                "0+ 1-",
                Illegal("process 1 released 1 permit, but acquired at most 0"),
            ),
            (
                "0+ 1-",
                Illegal("pass --model ownerless-semaphore --permits 2"),
            ),
        ],
    );
    assert_verdicts(
        ownerless,
        &[
            ("0+ 1-", Legal),
            (
                "0+ 1- 2-",
                Illegal("total released to 2 permits, but at most 1 had been acquired"),
            ),
        ],
    );
}

#[test]
fn a_history_rejected_as_a_mutex_gets_a_hint_for_an_accepting_model() {
    assert_verdicts(
        "--model mutex",
        &[
            ("0+ 0+ 0- 0- 1+", Illegal("pass --model reentrant-mutex")),
            (
                "0+ 1+ 2+ 0- 3+",
                Illegal("pass --model semaphore --permits 3"),
            ),
            (
                "0+ 1+ 2- 2-",
                Illegal("pass --model ownerless-semaphore --permits 2"),
            ),
        ],
    );
    for operations in ["0+ 0- 0-", "0+5 0- 1+4", "0+005 0- 1+004"] {
        let ran = check(history(operations), &[]);
        assert!(ran.code == 1 && !ran.out.contains("hint:"), "{ran:?}");
    }
}

#[test]
fn permits_and_semaphores_require_each_other() {
    for arguments in [
        &["--model", "semaphore"][..],
        &["--permits", "2"],
        &["--model", "semaphore", "--permits", "0"],
    ] {
        let ran = check(history("0+"), arguments);
        assert!(ran.code == 2 && ran.err.contains("--permits"), "{ran:?}");
    }
}

#[test]
fn a_try_lock_in_one_entry_acquires_only_if_its_value_is_true() {
    for (is_acquired, code) in [(false, 0), (true, 1)] {
        let history = format!(
            r#"{{"process":1,"f":"acquire","value":true,"start":1,"end":2}}
            {{"process":2,"f":"acquire","value":{is_acquired},"start":3,"end":4}}
            {{"process":1,"f":"release","start":5,"end":6}}"#
        );
        assert_output(&check(history, &[]), code, &[]);
    }
}
