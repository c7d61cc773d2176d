//! Tests the check of client histories: file formats, truncated and malformed input, and lost queue
//! elements.

use super::Model;
use crate::tests::{failure_code, one_program};
use crate::{HistorySpec, Observed};
use serde_json::json;
use zabsim_types::Time;

/// The failure code that a stale read causes.
const STALE: Option<&str> = Some("not-linearizable");
/// The failure code of a malformed history.
const UNREADABLE: Option<&str> = Some("unreadable");

/// Returns a run of two program copies that have exited. `writes` holds the index of the writing
/// copy and the text of each write. The writes are ten seconds apart.
fn run_with_writes(writes: &[(usize, &str)]) -> Observed<'static> {
    let mut run = one_program();
    run.wall_clock_start_us = 1_700_000_000_000_000;
    run.instances[0].running_since = None;
    run.instances.push(run.instances[0].clone());
    for (number, (copy, text)) in (1..).zip(writes) {
        run.operations
            .push(run.line(Time(number * 10_000_000), *copy, text.to_string()));
    }
    run
}

fn crash_first_copy(mut run: Observed<'_>) -> Observed<'_> {
    run.instances[0].interrupted_starts.insert(0);
    run
}

/// Asserts that checking `run` against `model` fails with the code `expected`, or passes if that is
/// `None`.
#[track_caller]
fn assert_failure(model: &str, run: &Observed<'_>, expected: Option<&str>) {
    let result = Model::new(&HistorySpec::new(model))
        .unwrap()
        .check(run, &["app"]);
    assert_eq!(
        failure_code(&result),
        expected,
        "{result:?}\n{:?}",
        run.operations
    );
}

fn edn_operation(f: &str, argument: &str, outcome: &str, result: &str) -> String {
    let entry = |kind, value| format!("{{:process 0 :type :{kind} :f :{f} :value {value}}}\n");
    entry("invoke", argument) + &entry(outcome, result)
}

/// Returns one history in each supported file format. The history writes 12 and then reads the
/// value `read`.
fn history_in_each_format(read: u32) -> Vec<String> {
    let rows = [
        ("invoke", "write", 12),
        ("ok", "write", 12),
        ("invoke", "read", 0),
        ("ok", "read", read),
    ];
    let maps = rows.map(|(kind, f, value)| {
        json!({ "process": 0, "type": kind, "f": f, "value": value, "note": "}]\"" })
    });
    let lines = |template: &str| {
        rows.map(|(kind, f, value)| {
            template
                .replace("KIND", kind)
                .replace("OP", f)
                .replace("VALUE", &value.to_string())
        })
        .concat()
    };
    vec![
        maps.iter().map(|map| format!("{map}\r\n\r\n")).collect(),
        format!("\u{feff}{}", json!(maps)),
        format!("{:#}", json!({ "history": maps })),
        lines("{:process 0, :type :KIND, :f :OP, :value VALUE}\n"),
        lines("[0 :KIND :OP VALUE]\n"),
        lines("INFO jepsen.util - 0\t:KIND\t:OP\tVALUE\n"),
        format!(
            "\u{feff}process,type,f,value\r\n{}",
            lines("0,KIND,OP,VALUE\r\n")
        ),
    ]
}

#[test]
fn a_crash_at_any_byte_neither_causes_nor_hides_a_failure() {
    for text in history_in_each_format(12) {
        for (cut, _) in text.char_indices() {
            assert_failure(
                "register",
                &crash_first_copy(run_with_writes(&[(0, &text[..cut])])),
                None,
            );
        }
    }
    for text in history_in_each_format(1) {
        assert_failure("register", &run_with_writes(&[(0, text.trim_end())]), STALE);
        assert_failure(
            "register",
            &crash_first_copy(run_with_writes(&[(0, &text)])),
            STALE,
        );
    }
}

#[test]
fn malformed_text_is_not_mistaken_for_a_header_or_a_cut_entry() {
    let valid = edn_operation("read", "nil", "ok", "nil");
    for text in [
        "garbage\n".to_string(),
        "[{\"who\": 1}".to_string(),
        format!("{valid}garbage\n"),
        format!("{valid}{{:process 0 :value [\n{valid}"),
        format!("[{valid}{{:who 1}}{valid}").replace('\n', " "),
        valid.replace('0', ":alice"),
    ] {
        let run = run_with_writes(&[(0, &text), (1, &valid)]);
        assert_failure("register", &run, UNREADABLE);
        assert_failure("register", &crash_first_copy(run), UNREADABLE);
    }
}

#[test]
fn an_entry_has_the_time_of_its_own_write() {
    let read = edn_operation("read", "nil", "ok", "nil");
    let [invoke, ok] = [(0, "[[0 :invoke :write 1]"), (0, " [0 :ok :write 1]")];
    assert_failure(
        "register",
        &run_with_writes(&[invoke, (1, &read), ok]),
        None,
    );
    assert_failure(
        "register",
        &run_with_writes(&[invoke, ok, (1, &read), (0, "]\n")]),
        STALE,
    );
}

#[test]
fn single_entry_operations_are_ordered_by_their_own_times() {
    let write = "{:process 0 :f :write :value 1 :start 1700000001 :end 1700000002.5}\n";
    let run = |start_ms: u64| {
        let read = format!(
            "process,f,value,start,end\n0,read,,{start_ms},{}\n",
            start_ms + 1
        );
        run_with_writes(&[(0, write), (1, &read)])
    };
    let (during_write, after_write) = (1_700_000_002_499, 1_700_000_002_501);
    assert_failure("register", &run(during_write), None);
    assert_failure("register", &run(after_write), STALE);
    assert_failure("register", &run(5), UNREADABLE);
    assert_failure(
        "register",
        &crash_first_copy(run(after_write)),
        Some("incomplete-history"),
    );
}

#[test]
fn an_indeterminate_dequeue_explains_one_lost_element() {
    let enqueues = ["1", "2"]
        .map(|value| edn_operation("enqueue", value, "ok", value))
        .concat();
    let dequeue = edn_operation("dequeue", "nil", "info", "nil");
    let drain = edn_operation("drain", "nil", "ok", "[]");
    let lost = Some("lost-elements");
    for (before, after, expected) in [(2, 0, None), (1, 0, lost), (1, 1, lost)] {
        let text = format!(
            "{enqueues}{}{drain}{}",
            dequeue.repeat(before),
            dequeue.repeat(after)
        );
        for model in ["queue", "unordered-queue"] {
            assert_failure(model, &run_with_writes(&[(0, &text)]), expected);
        }
    }
}
