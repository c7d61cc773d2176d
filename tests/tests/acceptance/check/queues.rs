//! Tests queues and sets: long histories, additions of unknown outcome, and drains.
//!
//! A *drain* is one operation that dequeues many elements. `zabsim check` exits with 0 for a legal
//! history, 1 for an illegal one and 2 for invalid input.

use crate::check::{Entry, assert_output, check, json_lines};
use serde_json::Value;

/// Pairs of concurrent enqueues are dequeued much later, in either order. The dequeues determine
/// the order of the enqueues, so a small effort limit suffices.
#[test]
fn a_long_queue_is_decided_by_its_dequeues() {
    const PAIRS: usize = 100;
    let numbers: Vec<String> = (0..2 * PAIRS).map(|number| number.to_string()).collect();
    let check_dequeue_order = |order: &[usize]| {
        let mut entries: Vec<Entry> = Vec::new();
        for pair in numbers.chunks(2) {
            let [first, second] = [0, 1].map(|at| (at as i64, "enqueue", pair[at].as_str()));
            for kind in ["invoke", "ok"] {
                entries
                    .extend([first, second].map(|(process, f, value)| (process, kind, f, value)));
            }
        }
        for at in order {
            entries.push((2, "invoke", "dequeue", "null"));
            entries.push((2, "ok", "dequeue", &numbers[*at]));
        }
        check(json_lines(&entries), &["--effort", "20000"])
    };
    // Dequeue each pair in reverse: 1, 0, 3, 2 and so on.
    let mut order: Vec<usize> = (0..2 * PAIRS).map(|at| at ^ 1).collect();
    assert_output(&check_dequeue_order(&order), 0, &["linearizable"]);
    order.swap(150, 152);
    assert_output(&check_dequeue_order(&order), 1, &["process 2: dequeue"]);
    // One element is lost, and a later one is dequeued.
    order.swap(150, 152);
    order.remove(7);
    assert_output(&check_dequeue_order(&order), 1, &["process 2: dequeue"]);
    order.truncate(7);
    assert_output(&check_dequeue_order(&order), 0, &[]);
}

/// Jepsen's set test: many additions, some of unknown outcome, and one final read.
#[test]
fn the_final_read_of_a_set_resolves_unknown_additions() {
    const ADDED: i64 = 80;
    let numbers: Vec<String> = (0..ADDED).map(|number| number.to_string()).collect();
    let check_final_read = |held: &dyn Fn(i64) -> bool| {
        let mut entries: Vec<Entry> = Vec::new();
        for (process, number) in (0..).zip(&numbers) {
            let kind = if process % 4 == 0 { "ok" } else { "info" };
            entries.push((process, "invoke", "add", number));
            entries.push((process, kind, "add", number));
        }
        let held: Vec<String> = (0..ADDED)
            .filter(|at| held(*at))
            .map(|at| at.to_string())
            .collect();
        let held = format!("[{}]", held.join(","));
        entries.push((ADDED, "invoke", "read", "null"));
        entries.push((ADDED, "ok", "read", &held));
        check(json_lines(&entries), &["--effort", "20000"])
    };
    assert_output(
        &check_final_read(&|at| at % 4 < 2),
        0,
        &["21 ok, 0 failed", "linearizable"],
    );
    assert_output(&check_final_read(&|_| true), 0, &[]);
    assert_output(&check_final_read(&|at| at % 4 == 0), 0, &[]);
    assert_output(
        &check_final_read(&|at| at % 4 < 2 && at != 40),
        1,
        &["process 40: add 40"],
    );
}

/// A drain is a sequence of dequeues in the order of its list. A crashed drain may have taken any
/// number of elements.
#[test]
fn a_drain_dequeues_its_listed_elements() {
    let check_after_enqueues = |rest: &[Entry]| {
        let mut entries = vec![
            (0, "invoke", "enqueue", "1"),
            (0, "ok", "enqueue", "1"),
            (0, "invoke", "enqueue", "2"),
            (0, "ok", "enqueue", "2"),
            (0, "invoke", "enqueue", "3"),
            (0, "ok", "enqueue", "3"),
        ];
        entries.extend_from_slice(rest);
        check(json_lines(&entries), &[])
    };
    let drained = |list| [(1, "invoke", "drain", "null"), (1, "ok", "drain", list)];
    assert_output(
        &check_after_enqueues(&drained("[1, 2, 3]")),
        0,
        &["checked as a FIFO queue"],
    );
    assert_output(&check_after_enqueues(&drained("[1]")), 1, &["LOST"]);
    assert_output(&check_after_enqueues(&drained("[]")), 1, &["LOST"]);
    assert_output(
        &check_after_enqueues(&drained("[2, 1]")),
        1,
        &["process 1: drain → [2,1]"],
    );
    assert_output(&check_after_enqueues(&drained("[1, 3]")), 1, &[]);
    let codes_with_dequeue = |list, next: &'static str| {
        let [invocation, completion] = drained(list);
        let dequeue = [(2, "invoke", "dequeue", "null"), (2, "ok", "dequeue", next)];
        let after = check_after_enqueues(&[invocation, completion, dequeue[0], dequeue[1]]);
        let within = check_after_enqueues(&[invocation, dequeue[0], dequeue[1], completion]);
        (after.code, within.code)
    };
    assert_eq!(codes_with_dequeue("[1, 2]", "3"), (0, 0));
    assert_eq!(
        codes_with_dequeue("[1, 3]", "2"),
        (1, 0),
        "2 must be dequeued during the drain"
    );
    assert_eq!(
        codes_with_dequeue("[2, 3]", "1"),
        (1, 0),
        "1 must be dequeued before the drain's elements"
    );
    let code_after_unfinished_drain = |kind, next: &'static str| {
        check_after_enqueues(&[
            (1, "invoke", "drain", "null"),
            (1, kind, "drain", "null"),
            (2, "invoke", "dequeue", "null"),
            (2, "ok", "dequeue", next),
        ])
        .code
    };
    assert_eq!(
        ["1", "2", "3", "null"].map(|next| code_after_unfinished_drain("info", next)),
        [0; 4]
    );
    assert_eq!(
        ["1", "3"].map(|next| code_after_unfinished_drain("fail", next)),
        [0, 1]
    );
    let ran = check_after_enqueues(&drained("7"));
    assert_eq!(ran.code, 2);
    assert!(
        ran.err
            .contains("must return the list of dequeued elements; found `7`"),
        "{}",
        ran.err
    );
}

/// A drain that stops early is linearizable, but the output notes the elements that it left.
#[test]
fn elements_left_by_a_drain_are_noted() {
    let enqueue = |element| {
        [
            (0, "invoke", "enqueue", element),
            (0, "ok", "enqueue", element),
        ]
    };
    let drained = |list| [(1, "invoke", "drain", "null"), (1, "ok", "drain", list)];
    let dequeue = |kind, element| {
        [
            (2, "invoke", "dequeue", "null"),
            (2, kind, "dequeue", element),
        ]
    };
    let run = |steps: &[[Entry<'static>; 2]], options: &[&str]| {
        check(json_lines(&steps.concat()), options)
    };
    let note = |steps: &[[Entry<'static>; 2]]| {
        let ran = run(steps, &[]);
        let loss = ran
            .out
            .lines()
            .find_map(|line| line.strip_prefix("  LOST: "));
        assert_eq!(ran.code, u8::from(loss.is_some()), "{}", ran.out);
        loss.map(|loss| loss.rsplit_once(" (").expect("a time").0.to_owned())
    };
    let enqueues = [enqueue("1"), enqueue("2"), enqueue("3")];
    let after_enqueues = |rest: &[[Entry<'static>; 2]]| [&enqueues[..], rest].concat();
    assert_eq!(note(&after_enqueues(&[drained("[1, 2, 3]")])), None);
    assert_eq!(
        note(&after_enqueues(&[drained("[1]")])).as_deref(),
        Some(
            "2 acknowledged elements were never dequeued (2, 3), although [process 1: drain → [1] (line 7)] was invoked later and completed"
        )
    );
    let empty_drain_note =
        note(&after_enqueues(&[drained("[]")])).expect("a note lists all three elements");
    assert!(
        empty_drain_note.starts_with("3 acknowledged elements were never dequeued (1, 2, 3), "),
        "{empty_drain_note}"
    );
    // Another process may dequeue the remaining elements before or after the drain. Elements
    // enqueued after the drain are not counted.
    assert_eq!(
        note(&after_enqueues(&[
            dequeue("ok", "1"),
            drained("[2]"),
            dequeue("ok", "3")
        ])),
        None
    );
    assert_eq!(
        note(&after_enqueues(&[drained("[1, 2, 3]"), enqueue("4")])),
        None
    );
    // An unacknowledged element is not reported as missing.
    let unknown = [
        (3, "invoke", "enqueue", "4"),
        (3, "info", "enqueue", "null"),
    ];
    assert_eq!(
        note(&after_enqueues(&[unknown, drained("[1, 2, 3]")])),
        None
    );
    // A dequeue of unknown outcome may have taken the element.
    let explained = [dequeue("info", "null"), drained("[1, 2]")];
    assert_eq!(note(&after_enqueues(&explained)), None);
    let unexplained = note(&after_enqueues(&[dequeue("info", "null"), drained("[1]")]));
    assert!(
        unexplained
            .expect("one element is lost")
            .ends_with("can explain only 1")
    );
    // An element that is enqueued twice and dequeued once counts as one missing element. Without a
    // completed drain there is no note.
    let twice =
        note(&[enqueue("5"), enqueue("5"), drained("[5]")]).expect("a note reports one element");
    assert!(twice.starts_with("1 acknowledged element was"), "{twice}");
    let crashed = [(1, "invoke", "drain", "null"), (1, "info", "drain", "null")];
    assert_eq!(note(&after_enqueues(&[dequeue("ok", "1"), crashed])), None);
    assert_eq!(note(&after_enqueues(&[dequeue("ok", "1")])), None);

    let json = run(&after_enqueues(&[drained("[1]")]), &["--json"]);
    let json: Value = serde_json::from_str(&json.out).expect("the text is valid JSON");
    let left = &json["files"][0]["never_dequeued"];
    assert_eq!(left[0]["elements"], serde_json::json!([2, 3]));
    assert_eq!(left[0]["drain"]["line"], 7);
    // Each queue gets its own note.
    let keyed = "\
{:process 0, :type :invoke, :f :enqueue, :key :a, :value 1}
{:process 0, :type :ok, :f :enqueue, :key :a, :value 1}
{:process 0, :type :invoke, :f :enqueue, :key :b, :value 2}
{:process 0, :type :ok, :f :enqueue, :key :b, :value 2}
{:process 0, :type :invoke, :f :drain, :key :a}
{:process 0, :type :ok, :f :drain, :key :a, :value [1]}
{:process 0, :type :invoke, :f :drain, :key :b}
{:process 0, :type :ok, :f :drain, :key :b, :value []}
";
    let ran = check(keyed, &[]);
    assert_output(
        &ran,
        1,
        &["  LOST (key \"b\"): 1 acknowledged element was never dequeued (2), "],
    );
    assert_eq!(ran.out.matches("  LOST").count(), 1, "{}", ran.out);
}
