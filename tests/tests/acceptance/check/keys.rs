//! Tests histories of several objects that are distinguished by key.
//!
//! `zabsim check` exits with 0 for a legal history, 1 for an illegal one and 2 for invalid input.

use crate::check::{assert_output, assert_rejected, check, json_lines};

#[test]
fn each_key_is_an_independent_object() {
    let template = "\
{:process 0, :type :invoke, :f :append, :key \"x\", :value \"a\"}
{:process 1, :type :invoke, :f :append, :key \"y\", :value \"b\"}
{:process 0, :type :ok, :f :append, :key \"x\", :value \"a\"}
{:process 1, :type :ok, :f :append, :key \"y\", :value \"b\"}
{:process 0, :type :invoke, :f :get, :key \"y\", :value nil}
{:process 0, :type :ok, :f :get, :key \"y\", :value \"VALUE\"}
";
    let legal = template.replace("VALUE", "b");
    assert_output(
        &check(legal, &[]),
        0,
        &["checked as a key-value store", "for each of 2 keys"],
    );
    let keys_mixed_up = template.replace("VALUE", "ab");
    assert_output(
        &check(keys_mixed_up, &[]),
        1,
        &["NOT LINEARIZABLE (key \"y\")"],
    );

    // Jepsen's independent keys use `[key value]` pairs.
    let pairs = "\
{:process 0, :type :invoke, :f :write, :value [1 5]}
{:process 0, :type :ok, :f :write, :value [1 5]}
{:process 0, :type :invoke, :f :read, :value [2 nil]}
{:process 0, :type :ok, :f :read, :value [2 nil]}
";
    assert_output(&check(pairs, &[]), 0, &["for each of 2 keys"]);
    let read_from_other_key = pairs.replace(
        ":ok, :f :read, :value [2 nil]",
        ":ok, :f :read, :value [2 5]",
    );
    assert_output(&check(read_from_other_key, &[]), 1, &["(key 2)"]);
}

/// An operation that completes before the next one starts.
#[derive(Clone, Copy)]
struct Call {
    process: u8,
    operation: &'static str,
    key: u8,
    /// In JSON, the argument of an `add` or `enqueue`, or the result of any other operation.
    value: &'static str,
}

fn call(process: u8, operation: &'static str, key: u8, value: &'static str) -> Call {
    Call {
        process,
        operation,
        key,
        value,
    }
}

/// How a history entry identifies its key.
#[derive(Clone, Copy)]
enum KeyStyle {
    /// The entry has a field of its own for the key, as in `"key":"k1","value":5`.
    Field,
    /// The entry's value is a `[key, value]` pair, as in `"value":[1,5]`.
    Pair,
}

/// Formats `calls` as JSON Lines, with an invocation and a completion for each call.
fn format_history(calls: &[Call], style: KeyStyle) -> String {
    let mut history = String::new();
    for call in calls {
        let (process, operation, key) = (call.process, call.operation, call.key);
        let argument = match operation {
            "add" | "enqueue" => call.value,
            _ => "null",
        };
        for (kind, value) in [("invoke", argument), ("ok", call.value)] {
            let key_and_value = match style {
                KeyStyle::Field => format!(r#""key":"k{key}","value":{value}"#),
                KeyStyle::Pair => format!(r#""value":[{key},{value}]"#),
            };
            history += &format!(
                r#"{{"process":{process},"type":"{kind}","f":"{operation}",{key_and_value}}}"#
            );
            history.push('\n');
        }
    }
    history
}

/// Two histories on keys 1 and 2 that differ only in their last call.
struct Case {
    /// The value of `--model`.
    model: &'static str,
    /// The calls with which both histories start.
    setup: Vec<Call>,
    legal_ending: Call,
    illegal_ending: Call,
}

#[test]
fn every_model_checks_each_key_separately() {
    let cases = [
        Case {
            model: "counter",
            setup: vec![call(0, "add", 1, "1")],
            legal_ending: call(0, "read", 2, "0"),
            illegal_ending: call(0, "read", 2, "1"),
        },
        Case {
            model: "set",
            setup: vec![call(0, "add", 1, "5"), call(0, "add", 2, "6")],
            legal_ending: call(0, "read", 2, "[6]"),
            illegal_ending: call(0, "read", 2, "[5, 6]"),
        },
        Case {
            model: "queue",
            setup: vec![call(0, "enqueue", 1, "5"), call(0, "enqueue", 2, "6")],
            legal_ending: call(0, "dequeue", 2, "6"),
            illegal_ending: call(0, "dequeue", 2, "5"),
        },
        Case {
            model: "queue",
            setup: vec![call(0, "enqueue", 1, "5"), call(0, "enqueue", 2, "6")],
            legal_ending: call(0, "drain", 2, "[6]"),
            illegal_ending: call(0, "drain", 2, "[5, 6]"),
        },
        // Each `acquire` returns a fencing token. The tokens of one key must increase.
        Case {
            model: "mutex",
            setup: vec![
                call(0, "acquire", 1, "3"),
                call(1, "acquire", 2, "3"),
                call(1, "release", 2, "null"),
            ],
            legal_ending: call(2, "acquire", 2, "4"),
            illegal_ending: call(2, "acquire", 2, "3"),
        },
        // A process may hold two different locks, but may not acquire the same lock twice.
        Case {
            model: "mutex",
            setup: vec![call(0, "acquire", 1, "null")],
            legal_ending: call(0, "acquire", 2, "null"),
            illegal_ending: call(0, "acquire", 1, "null"),
        },
    ];
    for case in cases {
        for style in [KeyStyle::Field, KeyStyle::Pair] {
            let check_with = |ending: Call| {
                let mut calls = case.setup.clone();
                calls.push(ending);
                check(format_history(&calls, style), &["--model", case.model])
            };
            assert_output(&check_with(case.legal_ending), 0, &["for each of 2 keys"]);

            let key = case.illegal_ending.key;
            let reported_key = match style {
                KeyStyle::Field => format!("(key \"k{key}"),
                KeyStyle::Pair => format!("(key {key}"),
            };
            assert_output(&check_with(case.illegal_ending), 1, &[&reported_key]);
        }
    }
}

/// Model inference must look at the value in each `[key, value]` pair. The whole pair is a list,
/// which would suggest a set.
#[test]
fn a_keyed_counter_is_not_mistaken_for_a_set() {
    let entries = [
        (0, "invoke", "add", "[7, 2]"),
        (0, "ok", "add", "[7, 2]"),
        (0, "invoke", "read", "[7, null]"),
        (0, "ok", "read", "[7, 2]"),
    ];
    assert_output(
        &check(json_lines(&entries), &[]),
        0,
        &["checked as a counter"],
    );
}

#[test]
fn a_response_for_another_key_is_rejected() {
    let read_then_write = |read_result, written| {
        json_lines(&[
            (0, "invoke", "read", "[1, null]"),
            (0, "ok", "read", read_result),
            (0, "invoke", "write", written),
            (0, "ok", "write", written),
        ])
    };
    assert_rejected(
        read_then_write("[2, null]", "[1, 3]"),
        &["history:1: ", "found `[2,null]`"],
    );
    assert_rejected(
        read_then_write("[1, null]", "3"),
        &["history:3: ", "must have a [key value] pair", "found `3`"],
    );
}
