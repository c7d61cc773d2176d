//! Tests that failed operations have no effect, for every model and every way of recording a
//! failure.
//!
//! `zabsim check` exits with 0 for a legal history, 1 for an illegal one and 2 for invalid input.

use super::{assert_output, assert_rejected, check};

/// An update, and a later operation that observes whether the update took effect. Arguments and
/// results are in JSON.
struct Update {
    operation: &'static str,
    argument: &'static str,
    /// The name of the observing operation.
    observer: &'static str,
    /// The observer's result if the update failed.
    result_if_failed: &'static str,
    /// The observer's result if the update took effect.
    result_if_applied: &'static str,
}

const UPDATES: [Update; 8] = [
    Update {
        operation: "write",
        argument: "9",
        observer: "read",
        result_if_failed: "null",
        result_if_applied: "9",
    },
    Update {
        operation: "cas",
        argument: "[5,9]",
        observer: "read",
        result_if_failed: "null",
        result_if_applied: "9",
    },
    Update {
        operation: "put",
        argument: "9",
        observer: "get",
        result_if_failed: "null",
        result_if_applied: "9",
    },
    Update {
        operation: "append",
        argument: "9",
        observer: "get",
        result_if_failed: "null",
        result_if_applied: "9",
    },
    Update {
        operation: "inc",
        argument: "9",
        observer: "read",
        result_if_failed: "0",
        result_if_applied: "9",
    },
    Update {
        operation: "offer",
        argument: "9",
        observer: "poll",
        result_if_failed: "null",
        result_if_applied: "9",
    },
    Update {
        operation: "txn",
        argument: "[[\"w\",1,9]]",
        observer: "txn",
        result_if_failed: "[[\"r\",1,null]]",
        result_if_applied: "[[\"r\",1,9]]",
    },
    Update {
        operation: "txn",
        argument: "[[\"append\",1,9]]",
        observer: "txn",
        result_if_failed: "[[\"r\",1,[]]]",
        result_if_applied: "[[\"r\",1,[9]]]",
    },
];

/// A field of a history entry: its name, and its value in JSON.
type Field = (&'static str, &'static str);

/// The ways to record a failure.
const FAILURES: [Field; 8] = [
    ("ok", "false"),
    ("Success", "0"),
    ("ok", "\"FALSE\""),
    ("status", "\"aborted\""),
    ("result", "false"),
    ("result", "\"False\""),
    ("ret", "false"),
    ("result", "{\"ok\":false}"),
];

/// A completed operation.
struct Call {
    operation: &'static str,
    /// The argument in JSON.
    argument: &'static str,
    /// The field that records how the operation ended.
    outcome: Field,
}

/// Formats two sequential calls in four ways. The format is JSON or CSV, and each call is either an
/// invoke/ok pair or a single entry.
fn in_every_format(calls: [Call; 2]) -> [String; 4] {
    let (mut pairs, mut intervals) = (Vec::new(), Vec::new());
    for (at, call) in calls.into_iter().enumerate() {
        let (f, argument, (name, value)) = (call.operation, call.argument, call.outcome);
        let entry = |more: &[(&str, &str)]| {
            let (process, f) = (at.to_string(), format!("\"{f}\""));
            let fields = [
                ("process", &*process),
                ("f", &f),
                ("key", "1"),
                ("arg", argument),
            ];
            let fields = fields.iter().chain(more);
            fields
                .map(|(name, value)| ((*name).to_owned(), (*value).to_owned()))
                .collect::<Vec<_>>()
        };
        let [start, end] = [2 * at, 2 * at + 1].map(|time| time.to_string());
        pairs.push(entry(&[("type", "\"invoke\"")]));
        pairs.push(entry(&[("type", "\"ok\""), (name, value)]));
        intervals.push(entry(&[("start", &start), ("end", &end), (name, value)]));
    }
    let json = |entries: &[Vec<(String, String)>]| -> String {
        let line = |fields: &Vec<(String, String)>| {
            let fields = fields
                .iter()
                .map(|(name, value)| format!("\"{name}\":{value}"));
            format!("{{{}}}\n", fields.collect::<Vec<_>>().join(","))
        };
        entries.iter().map(line).collect()
    };
    let csv = |entries: &[Vec<(String, String)>]| -> String {
        let mut columns: Vec<&str> = entries.iter().flatten().map(|(name, _)| &**name).collect();
        columns.sort_unstable();
        columns.dedup();
        let row = |fields: &Vec<(String, String)>| {
            let cell = |column: &&str| {
                let found = fields.iter().find(|(name, _)| name == column);
                found.map_or("", |(_, value)| value.trim_matches('"'))
            };
            columns.iter().map(cell).collect::<Vec<_>>().join(";") + "\n"
        };
        columns.join(";") + "\n" + &entries.iter().map(row).collect::<String>()
    };
    [json(&pairs), json(&intervals), csv(&pairs), csv(&intervals)]
}

#[test]
fn a_rejected_update_is_never_visible() {
    for update in UPDATES {
        for failure in FAILURES {
            for (result, code) in [(update.result_if_failed, 0), (update.result_if_applied, 1)] {
                let observer_argument = if update.observer == "txn" {
                    "[[\"r\",1,null]]"
                } else {
                    "null"
                };
                for text in in_every_format([
                    Call {
                        operation: update.operation,
                        argument: update.argument,
                        outcome: failure,
                    },
                    Call {
                        operation: update.observer,
                        argument: observer_argument,
                        outcome: ("result", result),
                    },
                ]) {
                    let ran = check(&text, &[]);
                    assert_eq!(ran.code, code, "{text}{ran:?}");
                }
            }
        }
    }
}

#[test]
fn a_try_lock_that_fails_holds_nothing() {
    let acquired = ("result", "true");
    for (try_lock_outcome, code) in FAILURES
        .map(|failure| (failure, 0))
        .into_iter()
        .chain([(("result", "\"f\""), 0), (acquired, 1)])
    {
        for text in in_every_format([
            Call {
                operation: "lock",
                argument: "null",
                outcome: acquired,
            },
            Call {
                operation: "try-lock",
                argument: "null",
                outcome: try_lock_outcome,
            },
        ]) {
            for model in ["mutex", "ownerless-mutex", "reentrant-mutex"] {
                let ran = check(&text, &["--model", model]);
                assert_eq!(ran.code, code, "{text}{ran:?}");
            }
        }
    }
}

/// A sequential EDN history from lines of `f | argument | type | result`.
fn edn(operations: &[&str]) -> String {
    let entries = |operation: &&str| {
        let [f, argument, kind, result] = operation.split(" | ").collect::<Vec<_>>()[..] else {
            panic!("`{operation}` does not have four parts");
        };
        format!("[0 :invoke :{f} {argument}]\n[0 :{kind} :{f} {result}]\n")
    };
    operations.iter().map(entries).collect()
}

#[test]
fn the_model_determines_whether_false_is_a_value_or_a_failure() {
    for (operations, code) in [
        (
            &["write | false | ok | false", "read | nil | ok | false"][..],
            0,
        ),
        (&["write | false | ok | false", "read | nil | ok | nil"], 1),
        (
            &[
                "enqueue | false | ok | false",
                "dequeue | nil | ok | false",
                "dequeue | nil | ok | nil",
            ],
            0,
        ),
        (
            &[
                "enqueue | 1 | ok | 1",
                "dequeue | nil | ok | 1",
                "dequeue | nil | ok | false",
            ],
            0,
        ),
        (&["add | 1 | ok | true", "add | 1 | ok | false"], 0),
        (&["add | 1 | ok | false"], 1),
        (
            &[
                "acquire | [1 nil] | ok | [1 true]",
                "acquire | [1 nil] | ok | [1 false]",
            ],
            0,
        ),
        (
            &[
                "write | [7 1] | ok | [7 1]",
                "cas | [7 [2 3]] | ok | [7 false]",
                "read | [7 nil] | ok | [7 1]",
            ],
            0,
        ),
    ] {
        let ran = check(edn(operations), &[]);
        assert_eq!(ran.code, code, "{operations:?}: {ran:?}");
    }
}

#[test]
fn a_cas_that_returns_false_did_not_find_the_expected_value() {
    let history = |kind: &str| {
        edn(&[
            "write | 1 | ok | 1",
            &format!("cas | [1 2] | {kind} | false"),
        ])
    };
    let explanation = "returned false, but the register held the expected value 1";
    assert_output(&check(history("ok"), &[]), 1, &[explanation]);
    assert_output(&check(history("fail"), &[]), 6, &["no read succeeded"]);
}

#[test]
fn aborted_and_intermediate_reads_are_violations() {
    let aborted = "txn | [[:w :x 9] [:append :y 8]] | fail | nil";
    let read = |register: &str, value: &str| {
        format!("txn | [[:r :{register} nil]] | ok | [[:r :{register} {value}]]")
    };
    let overwritten = "txn | [[:w :x 9] [:w :x 7]] | info | nil";
    for (writer, reader, explanation) in [
        (
            aborted,
            read("x", "9"),
            "read 9 in x, which only a failed transaction wrote (process 0, line 1)",
        ),
        (
            aborted,
            read("y", "[8]"),
            "read 8 in y, which only a failed transaction appended",
        ),
        (
            overwritten,
            read("x", "9"),
            "in the transaction that wrote it",
        ),
        (
            "txn | [[:append :y 1] [:append :y 2]] | info | nil",
            read("y", "[1]"),
            "NOT LINEARIZABLE",
        ),
        (
            "add | 9 | fail | 9",
            "read | nil | ok | [9]".to_owned(),
            "NOT LINEARIZABLE",
        ),
    ] {
        assert_output(
            &check(edn(&[writer, &reader, &reader]), &[]),
            1,
            &[explanation],
        );
    }
    // Reading the aborted value 9 is legal if 9 may also be the register's initial value.
    let (reader, note) = (read("x", "9"), "assumed to be initial values (\"x\" = 9)");
    assert_output(
        &check(edn(&[aborted, &reader]), &["--initial", "{:x 9}"]),
        0,
        &[],
    );
    assert_output(&check(edn(&[&reader, aborted, &reader]), &[]), 0, &[note]);
}

#[test]
fn an_error_leaves_the_outcome_unknown_unless_it_is_a_rejection() {
    let history = |outcome: &str| {
        format!(
            "{{\"process\":0,\"f\":\"write\",\"value\":9,\"start\":1,\"end\":2,{outcome}}}\n\
             {{\"process\":1,\"f\":\"read\",\"value\":9,\"start\":3,\"end\":4}}\n"
        )
    };
    for outcome in [r#""ok":false,"error":"timeout""#, r#""status":"TIMED_OUT""#] {
        assert_output(
            &check(history(outcome), &[]),
            0,
            &["1 with unknown outcome"],
        );
    }
    assert_output(
        &check(history(r#""ok":false,"error":"conflict""#), &[]),
        1,
        &[],
    );
    assert_output(
        &check(history(r#""ok":true,"error":false"#), &[]),
        0,
        &["2 ok"],
    );
    assert_rejected(
        history(r#""status":"maybe""#),
        &["history:1: ", "unrecognized `status`"],
    );
}

#[test]
fn transactions_need_no_operation_name() {
    for text in [
        "{:process 0 :type :invoke :value [[:w 1 9]]} {:process 0 :type :fail}
         {:process 0 :type :invoke :f nil :value [[:r 1 nil]]} {:process 0 :type :ok :value [[:r 1 9]]}",
        "process,type,value\n0,invoke,[[:w 1 9]]\n0,fail,\n0,invoke,[[:r 1 nil]]\n0,ok,[[:r 1 9]]\n",
        r#"{"process":0,"value":[["w",1,9]],"start":1,"end":2,"ok":false}
           {"process":0,"value":[["r",1,9]],"start":3,"end":4}"#,
    ] {
        assert_output(&check(text, &[]), 1, &["aborted read"]);
    }
    assert_rejected(
        "{:process 0 :type :invoke :value 3}",
        &["history:1: ", "`f`"],
    );
}

#[test]
fn a_history_that_verifies_nothing_is_undecided() {
    let no_success = "no operation succeeded";
    let znodes = "{\"type\":\"meta\",\"nodes\":1,\"time_ns\":1}\n{\"type\":\"meta\",\"event\":\"end\",\"time_ns\":5}\n";
    for (text, warning) in [
        (
            edn(&["write | 1 | info | 1", "read | nil | fail | nil"]),
            no_success,
        ),
        (edn(&["acquire | nil | ok | false"]), no_success),
        (znodes.to_owned(), no_success),
        (
            edn(&["write | 1 | ok | 1", "read | nil | info | nil"]),
            "no read succeeded",
        ),
    ] {
        assert_output(&check(&text, &[]), 6, &[&format!("  UNDECIDED: {warning}")]);
        assert_output(&check(&text, &["--json"]), 6, &["\"undecided\"", warning]);
    }
    for text in [
        edn(&["read | nil | ok | nil"]),
        edn(&["acquire | nil | ok | nil"]),
    ] {
        assert!(!check(text, &[]).out.contains("warning"));
    }
}
