//! Tests histories of several objects that are distinguished by key.
//!
//! `zabsim check` exits with 0 for a legal history, 1 for an illegal one and 2 for invalid input.

use crate::check::{assert_output, assert_rejected, check, json_lines};

#[test]
fn each_key_is_an_independent_object() {
    let kv = "\
{:process 0, :type :invoke, :f :append, :key \"x\", :value \"a\"}
{:process 1, :type :invoke, :f :append, :key \"y\", :value \"b\"}
{:process 0, :type :ok, :f :append, :key \"x\", :value \"a\"}
{:process 1, :type :ok, :f :append, :key \"y\", :value \"b\"}
{:process 0, :type :invoke, :f :get, :key \"y\", :value nil}
{:process 0, :type :ok, :f :get, :key \"y\", :value \"VALUE\"}
";
    let legal = kv.replace("VALUE", "b");
    assert_output(
        &check(legal, &[]),
        0,
        &["checked as a key-value store", "for each of 2 keys"],
    );
    let mixed = kv.replace("VALUE", "ab");
    assert_output(&check(mixed, &[]), 1, &["NOT LINEARIZABLE (key \"y\")"]);

    // Jepsen's independent keys use `[key value]` pairs.
    let pairs = "\
{:process 0, :type :invoke, :f :write, :value [1 5]}
{:process 0, :type :ok, :f :write, :value [1 5]}
{:process 0, :type :invoke, :f :read, :value [2 nil]}
{:process 0, :type :ok, :f :read, :value [2 nil]}
";
    assert_output(&check(pairs, &[]), 0, &["for each of 2 keys"]);
    let wrong = pairs.replace(
        ":ok, :f :read, :value [2 nil]",
        ":ok, :f :read, :value [2 5]",
    );
    assert_output(&check(wrong, &[]), 1, &["(key 2)"]);
}

/// For every model, operations on one key do not affect another key.
#[test]
fn every_object_is_split_by_key() {
    /// A call: its process, operation name, key and value.
    type Keyed = (i64, &'static str, u8, &'static str);
    // Each case has a model, calls on two keys, and a legal and an illegal result for the last
    // call. An empty value in a call stands for that result. The illegal result "X" marks the case
    // of a lock without fencing tokens.
    let cases: [(&str, &[Keyed], [&str; 2]); 6] = [
        (
            "counter",
            &[(0, "add", 1, "1"), (0, "read", 2, "")],
            ["0", "1"],
        ),
        (
            "set",
            &[(0, "add", 1, "5"), (0, "add", 2, "6"), (0, "read", 2, "")],
            ["[6]", "[5, 6]"],
        ),
        (
            "queue",
            &[
                (0, "enqueue", 1, "5"),
                (0, "enqueue", 2, "6"),
                (0, "dequeue", 2, ""),
            ],
            ["6", "5"],
        ),
        (
            "queue",
            &[
                (0, "enqueue", 1, "5"),
                (0, "enqueue", 2, "6"),
                (0, "drain", 2, ""),
            ],
            ["[6]", "[5, 6]"],
        ),
        (
            "mutex",
            &[
                (0, "acquire", 1, "3"),
                (1, "acquire", 2, "3"),
                (1, "release", 2, "null"),
                (2, "acquire", 2, ""),
            ],
            ["4", "3"],
        ),
        (
            "mutex",
            &[(0, "acquire", 1, "null"), (0, "acquire", 2, "")],
            ["null", "X"],
        ),
    ];
    for (model, calls, results) in cases {
        for (result, code) in results.into_iter().zip([0, 1]) {
            let is_tokenless_lock = results[1] == "X";
            let (mut by_field, mut paired) = (String::new(), String::new());
            for (process, f, key, value) in calls {
                // For the lock without tokens, the illegal variant acquires the first key again.
                let key = if is_tokenless_lock && value.is_empty() && code == 1 {
                    &1
                } else {
                    key
                };
                let adds = matches!(*f, "add" | "enqueue");
                let value = match *value {
                    "" if result == "X" => "null",
                    "" => result,
                    value => value,
                };
                let argument = if adds { value } else { "null" };
                for (kind, value) in [("invoke", argument), ("ok", value)] {
                    let entry =
                        format!("{{\"process\":{process},\"type\":\"{kind}\",\"f\":\"{f}\"");
                    by_field.push_str(&format!("{entry},\"key\":\"k{key}\",\"value\":{value}}}\n"));
                    paired.push_str(&format!("{entry},\"value\":[{key},{value}]}}\n"));
                }
            }
            for (written, part) in [(by_field, "\"k"), (paired, "")] {
                let ran = check(&written, &["--model", model]);
                let place = match (code, is_tokenless_lock) {
                    (0, _) => "for each of 2 keys".to_owned(),
                    (_, true) => format!("(key {part}1"),
                    (_, false) => format!("(key {part}2"),
                };
                assert_output(&ran, code, &[&place]);
            }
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
    let entries = |result, next| {
        json_lines(&[
            (0, "invoke", "read", "[1, null]"),
            (0, "ok", "read", result),
            (0, "invoke", "write", next),
            (0, "ok", "write", next),
        ])
    };
    assert_rejected(
        entries("[2, null]", "[1, 3]"),
        &["history:1: ", "found `[2,null]`"],
    );
    assert_rejected(
        entries("[1, null]", "3"),
        &["history:3: ", "must have a [key value] pair", "found `3`"],
    );
}
