//! Tests the explanation of each kind of linearizability violation with a minimal history.

use crate::intake::bind::{Object, bind};
use crate::intake::calls::Calls;
use crate::intake::doubtful_initial_values;
use crate::intake::entries::Entries;
use crate::intake::locks::{CountingLock, bind_lock};
use crate::intake::source::Source;
use crate::linear::Effort;
use crate::verdict::{Verdict, decide, decide_lock};

fn parse_calls(text: &str) -> Calls {
    let mut source = Source::new(text.as_bytes()).expect("the input is text");
    let mut entries = Entries::new(&mut source).expect("the format is recognized");
    let mut calls = Calls::default();
    while let Some(entry) = entries.read_next().expect("the input has a valid entry") {
        calls.push(entry).expect("completions match invocations");
    }
    calls.finish().expect("the entries have one form");
    calls
}

fn verdict(object: Object, calls: &Calls) -> Verdict {
    let bound = bind(calls, object, None).expect("the model supports the operations");
    decide(calls, bound, Effort::default())
}

/// The explanation for a non-linearizable history.
fn reason(object: Object, text: &str) -> String {
    match verdict(object, &parse_calls(text)) {
        Verdict::Illegal(why) if why.steps.is_empty() => why.reason,
        Verdict::Illegal(why) => format!("{}: {}", why.reason, why.steps.join("; ")),
        other => panic!("{text}{other:?}"),
    }
}

/// The reads alternate between two values more often than the writes can explain.
#[test]
fn impossible_changes_are_explained() {
    let written = "9 :invoke :write 2\n7 :invoke :write 2\n8 :invoke :write 4\n6 :invoke :write 4\n0 :invoke :write 4\n0 :ok :write 4\n";
    let reads =
        [4, 2, 4, 2, 4, 2].map(|value| format!("1 :invoke :read nil\n1 :ok :read {value}\n"));
    let why = reason(Object::Register, &format!("{written}{}", reads.concat()));
    assert!(
        why.ends_with(
            "it changed to 2 three times, but only 2 operations could have written it in that interval: process 9 (line 1) and process 7 (line 2)"
        ),
        "{why}"
    );
    let found = "0 :invoke :write 4\n0 :ok :write 4\n9 :invoke :cas [1 2]\n1 :invoke :read nil\n1 :ok :read 2\n";
    let why = reason(Object::Cas, found);
    assert_eq!(
        why,
        "process 1 observed 2, which no process could have written"
    );
}

#[test]
fn a_lost_append_is_explained() {
    let keyed = |rest: &str| format!("{{:process 0, :type {rest}, :key \"k\"}}\n");
    let text = [
        keyed(":invoke, :f :append, :value \"a\""),
        keyed(":ok, :f :append, :value \"a\""),
        keyed(":invoke, :f :get, :value nil"),
        keyed(":ok, :f :get, :value \"\""),
    ]
    .concat();
    let why = reason(Object::Kv, &text);
    assert!(why.contains("already appended \"a\""), "{why}");
}

/// Expands a compact history into Jepsen entries. Entries are separated by semicolons, and each
/// starts with a process number.
///
/// `3 release` is an invocation, `3. release` is its completion and `3x release` is its failure.
/// `3! release` is an invocation with its completion, and `3? write 1` never completes. In
/// `3! read nil -> 5`, the arrow separates the argument from the result.
fn expand_shorthand(text: &str) -> String {
    let each = text.split(';').map(|entry| {
        let words: Vec<&str> = entry.split_whitespace().collect();
        let (process, rest) = words
            .split_first()
            .expect("the operation starts with a process");
        let value = rest[1..].join(" ");
        let (argument, returned) = value.split_once("-> ").unwrap_or((&value, &value));
        let [argument, returned] =
            [argument, returned].map(|value| if value.is_empty() { "nil" } else { value });
        let line = |process: &str, kind: &str, value: &str| {
            format!("{process} :{kind} :{} {value}\n", rest[0])
        };
        if let Some(process) = process.strip_suffix('!') {
            line(process, "invoke", argument) + &line(process, "ok", returned)
        } else if let Some(process) = process.strip_suffix('?') {
            line(process, "invoke", argument)
        } else {
            let end = process.trim_start_matches(|digit: char| digit.is_ascii_digit());
            let kind = match end {
                "." => "ok",
                "x" => "fail",
                _ => "invoke",
            };
            line(process.trim_end_matches(end), kind, returned)
        }
    });
    each.collect()
}

/// Asserts that `history`, in the syntax of `expand_shorthand`, is explained by `sentence`.
#[track_caller]
fn assert_explains(object: Object, history: &str, sentence: &str) {
    assert_eq!(
        reason(object, &expand_shorthand(history)),
        sentence,
        "{history}"
    );
}

#[test]
fn unwritten_values_are_reported() {
    let assert_explains =
        |history: &str, sentence| assert_explains(Object::MultiRegister, history, sentence);
    let appended = "0! txn [[:append :x 1] [:append :x 2]]";
    for (read, sentence) in [
        ("[1 3]", "process 1 read 3 in x, which no process appended"),
        (
            "[1 2 2]",
            "process 1 read 2 twice in x, but it was appended once",
        ),
        (
            "[1]",
            "process 1 read [1] in x, but process 0 had already appended 2",
        ),
        (
            "nil",
            "process 1 read nil in x, but process 0 had already appended 1",
        ),
    ] {
        let history = format!("{appended}; 1! txn [[:r :x nil]] -> [[:r :x {read}]]");
        assert_explains(&history, sentence);
    }
    assert_explains(
        "0! txn [[:w :x 1] [:w :x 2]]; 1! txn [[:r :x nil]] -> [[:r :x 7]]",
        "process 1 read 7 in x, which no process wrote",
    );
    assert_explains(
        "0! txn [[:w :x 1] [:w :x 2]]; 1! txn [[:r :x nil]] -> [[:r :x 1]]",
        "intermediate read: process 1 read 1 in x, which process 0 overwrote in the transaction that wrote it",
    );
}

#[test]
fn atomicity_and_isolation_anomalies_are_explained() {
    let assert_explains =
        |history: &str, sentence| assert_explains(Object::MultiRegister, history, sentence);
    assert_explains(
        "0! txn [[:append :x 1]]; 0! txn [[:append :x 2]]; 1! txn [[:r :x nil]] -> [[:r :x [2 1]]]",
        "process 1 read 2 before 1 in x, but process 0 finished appending 1 before the append of 2 was invoked",
    );
    assert_explains(
        "0! txn [[:w :x 1] [:r :x nil]] -> [[:w :x 1] [:r :x nil]]",
        "process 0 read nil in x, but it had written 1 earlier in the same transaction",
    );
    let both = "0 txn [[:append :x 1] [:append :y 2]]; 1! txn [[:r :x nil] [:r :y nil]] -> [[:r :x [1]] [:r :y nil]]; \
        0. txn [[:append :x 1] [:append :y 2]]";
    assert_explains(
        both,
        "fractured read: process 1 observed the update of process 0 to x, but not its update to y in the same transaction",
    );
    let lost = "0! txn [[:w :x 1]]; 1 txn [[:r :x nil] [:w :x 2]]; 2 txn [[:r :x nil] [:w :x 3]]; \
        1. txn [[:r :x 1] [:w :x 2]]; 2. txn [[:r :x 1] [:w :x 3]]";
    assert_explains(
        lost,
        "lost update: process 2 and process 1 both read 1 in x and then modified it",
    );
}

/// Write skew: each transaction misses the other's update, so neither can be ordered first.
#[test]
fn mutually_missed_updates_are_explained() {
    let crossed = |did: &str, read: &str| {
        let [one, two] = [("x", "y", 1), ("y", "x", 2)].map(|(seen, changed, value)| {
            format!("txn [[:r :{seen} {read}] [:{did} :{changed} {value}]]")
        });
        format!("1 {one}; 2 {two}; 1. {one}; 2. {two}")
    };
    for did in ["w", "append"] {
        assert_explains(
            Object::MultiRegister,
            &crossed(did, "nil"),
            "write skew: process 2 read y without the update of process 1, and process 1 read x without the update of process 2",
        );
    }
    assert_explains(
        Object::Bank,
        "0! read -> {0 5, 1 5}; 0? transfer {:from 0, :to 1, :amount 2}; 3? transfer {:from 1, :to 0, :amount 1}; \
            1 read; 2 read; 1. read {0 3, 1 7}; 2. read {0 6, 1 4}",
        "process 1 read {\"0\":3,\"1\":7} and process 2 read {\"0\":6,\"1\":4}, but no order of the transfers explains both",
    );
}

#[test]
fn overlapping_elements_rule_out_an_empty_result() {
    assert_explains(
        Object::Queue,
        "0! enqueue 1; 1 dequeue; 0! enqueue 2; 2! dequeue -> 1; 1. dequeue nil; 2! dequeue -> 2",
        "process 1 found the queue empty, but it contained an element throughout the operation: 1, then 2",
    );
}

/// The drain returns 1 and 2 in the correct order, so the explanation must not cite them.
#[test]
fn a_reordered_drain_is_explained_by_its_swapped_elements() {
    assert_explains(
        Object::Queue,
        "0! enqueue 1; 0! enqueue 2; 0! enqueue 3; 0! enqueue 4; 1! drain nil -> [1 2 4 3]",
        "FIFO order violated: 4 was dequeued, but 3 was enqueued earlier and was dequeued later",
    );
}

/// In both histories, the call with index 3 is the first that cannot be linearized.
#[test]
fn a_drain_counts_as_one_call_in_the_linearizable_prefix() {
    for history in [
        "0! enqueue 1; 0! enqueue 2; 1! drain nil -> [1 2]; 1! dequeue -> 1",
        "0! enqueue 1; 0! enqueue 2; 0! enqueue 3; 1! drain nil -> [1 3 2]",
    ] {
        let calls = parse_calls(&expand_shorthand(history));
        let Verdict::Illegal(counterexample) = verdict(Object::Queue, &calls) else {
            panic!("{history} must not be linearizable");
        };
        let prefix = counterexample.prefix;
        assert_eq!(prefix.returned, 3, "{history}");
        assert_eq!((prefix.last, prefix.next), (Some(2), 3), "{history}");
        assert_eq!(prefix.order, [0, 1, 2], "{history}");
    }
}

/// The counterexample may need every operation, but the explanation names only the last holders.
#[test]
fn an_ownerless_lock_cites_its_last_holders() {
    let assert_explains =
        |history: &str, sentence| assert_explains(Object::OwnerlessMutex, history, sentence);
    let turns = "0! acquire; 1! release; ".repeat(5);
    assert_explains(
        &format!("{turns}0! acquire; 1! acquire"),
        "the lock was acquired twice, by process 0 and by process 1, without being released in between",
    );
    assert_explains(
        &format!("{turns}1! release"),
        "the lock was released twice, both times by process 1, without being acquired in between",
    );
    // An acquire is in flight at all times, so the counterexample cannot be reduced to a few calls.
    let mut queue = "0 acquire; 0. acquire; 1 acquire; 2 acquire; ".to_owned();
    for turn in 0..6 {
        let (holder, next) = (turn % 3, (turn + 1) % 3);
        queue +=
            &format!("{holder} release; {holder}. release; {next}. acquire; {holder} acquire; ");
    }
    assert_explains(
        &format!("{queue}2. acquire"),
        "process 0 and process 2 both hold the lock: it was acquired 8 times but released at most 6 times in between",
    );
}

#[test]
fn a_process_that_released_in_time_is_not_a_holder() {
    let assert_explains =
        |history: &str, sentence| assert_explains(Object::Mutex, history, sentence);
    // The second holder may have released the lock before the last acquire took effect.
    assert_explains(
        "3! acquire -> 1; 3! release; 2 acquire; 1 acquire; 2. acquire 2; 2 release; 1. acquire 1; 2. release",
        "process 1 received fencing token 1, but process 3 had already received 1",
    );
    assert_explains(
        "1! acquire; 2 acquire; 1 release; 1x release; 2. acquire",
        "two processes hold the lock: the release of process 1 failed",
    );
}

#[test]
fn two_cas_operations_cannot_replace_one_write() {
    assert_explains(
        Object::Cas,
        "0! write 0; 1 cas [0 3]; 2 cas [0 4]; 1. cas [0 3]; 2. cas [0 4]",
        "process 1 and process 2 each replaced 0, but the register held that value only once",
    );
}

#[test]
fn missing_elements_and_amounts_are_reported() {
    for (object, history, sentence) in [
        (
            Object::Set,
            "0! add 1; 1! read nil -> [1]; 2! read nil -> []",
            "process 2 did not observe 1, but process 1 had already observed it",
        ),
        (
            Object::Set,
            "0! add 1; 0! remove 1; 2! read nil -> [1]",
            "process 2 observed 1, but process 0 had already removed it, and it was not added again",
        ),
        (
            Object::Counter,
            "0! add 5; 0! dec 2; 1! read nil -> 4",
            "process 1 read 4, but the updates so far sum to at most 3",
        ),
        (
            Object::Counter,
            "0! add 5; 9? add 5; 1! read nil -> 7",
            "process 1 read 7, but the updates so far allow only 5 or 10",
        ),
        (
            Object::Counter,
            "0! add 1; 9? add 4; 1! read nil -> 5; 8? add 2; 7? add 3; 1! read nil -> 6",
            "process 1 read 6, but process 1 had already read 5, and the updates since then allow nothing between 5 and 7",
        ),
        // A transfer overlaps the first read, so there are two candidates for the initial balances.
        // Neither candidate has the last read's total of 23.
        (
            Object::Bank,
            "3 read; 4! transfer {:from 2, :to 1, :amount 3}; 4 read; 3. read {0 10, 1 12, 2 8}; 4. read {0 10, 1 12, 2 8}; \
             3! read nil -> {0 9, 1 13, 2 1}",
            "process 3 read balances that total 23, but it read a total of 30 earlier, and transfers preserve the total",
        ),
        // The dequeue with unknown outcome may have removed either element, but not both.
        (
            Object::Queue,
            "0! enqueue 1; 0! enqueue 2; 5? dequeue; 1! dequeue nil -> nil",
            "process 1 found the queue empty, but no successful dequeue removed 1 or 2, and only one dequeue had an unknown outcome",
        ),
        (
            Object::Bank,
            "0! read nil -> {0 5, 1 5}; 0! transfer {:from 0, :to 1, :amount 2}; 1! read nil -> {0 4, 1 6}",
            "process 1 read {\"0\":4,\"1\":6}, but the balances were {\"0\":3,\"1\":7}",
        ),
    ] {
        assert_explains(object, history, sentence);
    }
}

/// If no pair of transactions conflicts, the explanation is a dependency cycle.
#[test]
fn dependency_cycles_are_explained_edge_by_edge() {
    let assert_explains =
        |history: &str, sentence| assert_explains(Object::MultiRegister, history, sentence);
    // Two concurrent writes are observed in different orders.
    let both = "0 txn [[:w :x 1]]; 1 txn [[:w :x 2]]; 0. txn [[:w :x 1]]; 1. txn [[:w :x 2]]";
    assert_explains(
        &format!(
            "{both}; 2! txn [[:r :x nil]] -> [[:r :x 1]]; 3! txn [[:r :x nil]] -> [[:r :x 2]]; 2! txn [[:r :x nil]] -> [[:r :x 1]]"
        ),
        "stale read: process 3 read 2 in x, but process 2 had already read 1 and 2 was not written again",
    );
    assert_explains(
        "0! txn [[:w :x 1]]; 1 txn [[:w :x 2] [:w :y 2]]; 2! txn [[:r :x nil]] -> [[:r :x 2]]; \
            3! txn [[:r :y nil]] -> [[:r :y nil]]; 1. txn [[:w :x 2] [:w :y 2]]",
        "dependency cycle: each operation must precede the next, and the last must precede the first: process 1 (line 3) precedes process 2 (line 4): line 4 read its 2 in x; process 2 (line 4) precedes process 3 (line 6): it completed before line 6 was invoked; process 3 (line 6) precedes process 1 (line 3): it read nil in y, not the 2 written by line 3",
    );
    assert_explains(
        "0 txn [[:append :x 1] [:r :y nil]]; 1 txn [[:append :x 2] [:append :y 3]]; 0. txn [[:append :x 1] [:r :y nil]]; \
            1. txn [[:append :x 2] [:append :y 3]]; 3! txn [[:r :x nil]] -> [[:r :x [2 1]]]",
        "dependency cycle: process 1 (line 2) must both precede and follow process 0 (line 1): process 1 (line 2) precedes process 0 (line 1): process 3 (line 5) read x with its element before the one appended by line 1; process 0 (line 1) precedes process 1 (line 2): it read y without the 3 appended by line 2",
    );
}

/// A write with unknown outcome is observed and then overwritten.
#[test]
fn an_observed_and_overwritten_value_cannot_return() {
    assert_explains(
        Object::MultiRegister,
        "9? txn [[:w :x 1]]; 1! txn [[:r :x nil] [:w :x 2]] -> [[:r :x 1] [:w :x 2]]; 2! txn [[:r :x nil]] -> [[:r :x 1]]",
        "stale read: process 2 read 1 in x, but process 1 had already written 2 and 1 was not written again",
    );
    assert_explains(
        Object::Cas,
        "0! write 3; 5 cas [3 2]; 0! write 4; 5. cas [3 2]; 1! read nil -> 2",
        "process 5 atomically replaced 3 with 2, but the value was 4 in between",
    );
}

#[test]
fn possible_results_are_listed() {
    assert_explains(
        Object::Counter,
        "0! add 4; 9? add 2; 1! read nil -> 6; 0! add 1; 2! read nil -> 9",
        "process 2 read 9, but at most 7 had been added",
    );
    assert_explains(
        Object::Queue,
        "0! enqueue 1; 0! enqueue 2; 0! enqueue 3; 9? dequeue; 1! dequeue -> 3",
        "process 1 dequeued 3, but only 1 or 2 could have been at the head of the queue",
    );
}

/// In a history with `[key value]` pairs, a call is displayed with its key before the operation.
#[test]
fn keys_are_distinguished_from_values() {
    let mut calls = parse_calls(&expand_shorthand(
        "0! write [7 1]; 1! read [7 nil] -> [7 2]; 1! cas [7 [1 2]]",
    ));
    crate::intake::part_keys(&mut calls, Object::Cas).expect("every call has a key");
    let words: Vec<String> = calls.calls.iter().map(|call| call.words()).collect();
    assert_eq!(
        words,
        ["key 7: write 1", "key 7: read → 2", "key 7: cas [1,2]"]
    );
    assert!(matches!(verdict(Object::Cas, &calls), Verdict::Illegal(_)));
}

#[test]
fn a_missing_update_is_reported_despite_earlier_reads() {
    for (object, history, sentence) in [
        (
            Object::Set,
            "0! add 1; 1 read; 2! read nil -> [1]; 1. read []",
            "process 1 did not observe 1, but process 0 had already added it",
        ),
        (
            Object::Bank,
            "0! read nil -> {0 5, 1 5}; 0! transfer {:from 0, :to 1, :amount 2}; 2? transfer {:from 1, :to 0, :amount 1}; \
                0! transfer {:from 0, :to 1, :amount 3}; 1! read nil -> {0 3, 1 7}",
            "process 1 read {\"0\":3,\"1\":7}, which omits the completed transfer by process 0 of 2 from 0 to 1",
        ),
    ] {
        assert_explains(object, history, sentence);
    }
}

/// A list without appends may be read as `[]` or nil. After a write of `[]`, nil is stale.
#[test]
fn a_list_without_appends_is_empty() {
    for seen in ["[]", "nil"] {
        let history = format!("0! txn [[:append :y 1]]; 0! txn [[:r :x nil]] -> [[:r :x {seen}]]");
        let found = verdict(
            Object::MultiRegister,
            &parse_calls(&expand_shorthand(&history)),
        );
        assert!(matches!(found, Verdict::Legal { .. }), "{found:?}");
    }
    assert_explains(
        Object::MultiRegister,
        "0! txn [[:w :x []]]; 0! txn [[:r :x nil]] -> [[:r :x nil]]",
        "stale read: process 0 read nil in x, but process 0 had already written [] and nil was not written again",
    );
}

/// A value that is read before its first write is assumed to be the initial value, and
/// `doubtful_initial_values` reports that assumption.
#[test]
fn assumed_initial_values_are_reported() {
    let read_first = "3! txn [[:r :x nil]] -> [[:r :x 7]]; 4! txn [[:w :x 7]]";
    let calls = parse_calls(&expand_shorthand(read_first));
    assert!(matches!(
        verdict(Object::MultiRegister, &calls),
        Verdict::Legal { .. }
    ));
    assert_eq!(
        doubtful_initial_values(&calls),
        [("\"x\"".to_owned(), 7.into())]
    );
    let calls = parse_calls(&expand_shorthand(
        "4! txn [[:w :x 7]]; 3! txn [[:r :x nil]] -> [[:r :x 7]]",
    ));
    assert_eq!(doubtful_initial_values(&calls), []);
}

/// The displayed calls are those that the explanation mentions, even if the search found a
/// different set of conflicting calls.
#[test]
fn the_calls_in_the_explanation_are_displayed() {
    for (object, history, sentence, shown) in [
        (
            Object::MultiRegister,
            "0! txn [[:append :x 1]]; 1! txn [[:append :y 2]]; 2! txn [[:r :x nil] [:r :y nil]] -> [[:r :x []] [:r :y []]]",
            "process 2 read [] in x, but process 0 had already appended 1",
            &[0, 2][..],
        ),
        (
            Object::Mutex,
            "0! acquire; 0! release; 0! acquire; 1! acquire; 0! release",
            "two processes hold the lock: process 0 released it only after process 1 had acquired it",
            &[2, 3, 4],
        ),
        (
            Object::Queue,
            "1? dequeue; 0! enqueue 1; 0 dequeue; 4! enqueue 3; 0. dequeue 3; 0! dequeue -> 1",
            "FIFO order violated: 3 was dequeued, but 1 was enqueued earlier and was dequeued later",
            &[1, 2, 3, 4],
        ),
        (
            Object::Set,
            "4 add 4; 1 read; 4. add 4; 4 add 8; 1. read [8]; 4. add 8",
            "process 1 observed 8 without 4, but process 4 finished adding 4 before the add of 8 was invoked",
            &[0, 1, 2],
        ),
    ] {
        assert_explains(object, history, sentence);
        let Verdict::Illegal(why) = verdict(object, &parse_calls(&expand_shorthand(history)))
        else {
            panic!("{history} must not be linearizable");
        };
        let mut all = [why.shown, why.named].concat();
        all.sort_unstable();
        assert_eq!(all, shown, "{history}");
    }
}

#[test]
fn a_read_of_the_transactions_own_later_update_is_explained() {
    for (update, read, verb) in [("w", "7", "wrote"), ("append", "[7]", "appended")] {
        let txn = |read| format!("[[:r :k {read}] [:{update} :k 7]]");
        assert_explains(
            Object::MultiRegister,
            &format!("0! txn {} -> {}", txn("nil"), txn(read)),
            &format!("process 0 read 7 in k, which it {verb} only later in the same transaction"),
        );
    }
}

/// Decides `before` and `after` with little effort. Between them are 40 concurrent transactions
/// that share the register `noise` with the others, and whose orders no search can enumerate.
fn verdict_amid_noise(before: &str, after: &str) -> Verdict {
    let noise = |end: &str| {
        let each = (100..140).map(|at| format!("{at}{end} txn [[:append :noise {at}]]; "));
        each.collect::<String>()
    };
    let history = format!("{before}; {}{}{after}", noise(""), noise("."));
    let history = history.replace("NOISE", "[:append :noise 0]");
    let calls = parse_calls(&expand_shorthand(&history));
    let bound = bind(&calls, Object::MultiRegister, None).expect("the calls are transactions");
    decide(&calls, bound, Effort(100_000))
}

#[test]
fn anomalies_of_transactions_are_explained_without_a_search() {
    let concurrent = |txns: &[String]| {
        let all =
            |end| (txns.iter().enumerate()).map(move |(at, it)| format!("{at}{end} txn {it}"));
        Vec::from_iter(all("").chain(all("."))).join("; ")
    };
    let ring = (0..8).map(|at| format!("[[:r {at} nil] [:w {} 1] NOISE]", (at + 1) % 8));
    let pair = |one: &str, two: &str| concurrent(&[one.to_owned(), two.to_owned()]);
    for (before, after, reason, calls) in [
        (
            "0! txn [[:append :x 1] NOISE]",
            "1! txn [[:r :x []]]".to_owned(),
            "process 1 read [] in x, but process 0 had already appended 1",
            2,
        ),
        (
            "0! txn [[:w :x 1] NOISE]; 0! txn [[:w :x 1]]; 0! txn [[:w :x 2]]",
            "1! txn [[:r :x 1]]".to_owned(),
            "stale read: process 1 read 1 in x",
            2,
        ),
        (
            "0! txn [[:w :x 1] NOISE]",
            pair("[[:r :x 1] [:w :x 2]]", "[[:r :x 1] [:w :x 3]]"),
            "lost update",
            2,
        ),
        (
            "9? txn [[:w :x 1] [:w :y 1] NOISE]",
            "1! txn [[:r :x 1]]; 2! txn [[:r :y nil]]".to_owned(),
            "dependency cycle",
            2,
        ),
        (
            "9! txn [NOISE]",
            concurrent(&Vec::from_iter(ring)),
            "dependency cycle",
            8,
        ),
    ] {
        let Verdict::Illegal(why) = verdict_amid_noise(before, &after) else {
            panic!("{after} must not be linearizable");
        };
        assert!(why.reason.starts_with(reason), "{why:?}");
        assert_eq!(why.calls.len(), calls, "{why:?}");
    }
}

#[test]
fn a_read_of_a_list_guides_the_search_through_concurrent_appends() {
    let elements = Vec::from_iter((100..140).rev().map(|at| at.to_string())).join(" ");
    let read = format!("1! txn [[:r :noise [0 {elements}]]]");
    let verdict = verdict_amid_noise("0! txn [NOISE]", &read);
    assert_eq!(verdict, Verdict::Legal { parts: 1 });
}

/// Whether each lock model accepts consecutive operations that are one entry each, in JSON, EDN and
/// CSV. An operation consists of a process, a name and a value in JSON.
fn accepts_single_entries(operations: [(u32, &str, &str); 3]) -> bool {
    let [mut json, mut edn] = [String::new(), String::new()];
    let mut csv = "process,f,value,start,end\n".to_owned();
    for (start, (process, f, value)) in (1..).step_by(2).zip(operations) {
        let end = start + 1;
        json += &format!(
            r#"{{"process":{process},"f":"{f}","value":{value},"start":{start},"end":{end}}}"#
        );
        let in_edn = value.replace(':', " ");
        edn += &format!("{{:process {process} :f :{f} :value {in_edn} :start {start} :end {end}}}");
        let cell = value.trim_matches('"').replace('"', "\"\"");
        csv += &format!("{process},{f},\"{cell}\",{start},{end}\n");
    }
    let mut answers = Vec::new();
    for calls in [json, edn, csv].map(|text| parse_calls(&text)) {
        let mutexes = [Object::Mutex, Object::OwnerlessMutex].map(|it| verdict(it, &calls));
        let others = CountingLock::all(1).map(|lock| {
            let bound = bind_lock(&calls, lock).expect("the calls are lock operations");
            decide_lock(&calls, bound, Effort::default())
        });
        let verdicts = mutexes.into_iter().chain(others);
        answers.extend(verdicts.map(|verdict| matches!(verdict, Verdict::Legal { .. })));
    }
    let agree = answers.iter().all(|answer| *answer == answers[0]);
    assert!(agree, "{operations:?}: {answers:?}");
    answers[0]
}

#[test]
fn a_failed_try_lock_in_a_single_entry_acquires_nothing() {
    for (granted, denied, released) in [
        ("true", "false", "null"),
        ("true", r#""False""#, "true"),
        ("null", r#""busy""#, "null"),
        ("1", r#""timeout""#, "null"),
        (r#""t""#, r#""f""#, r#""t""#),
        (r#"{"acquired":true}"#, r#"{"acquired":false}"#, "null"),
        ("[3,true]", "[3,false]", "[3,null]"),
    ] {
        let first = (1, "acquire", granted);
        let history = |value| [first, (2, "try-lock", value), (1, "release", released)];
        assert!(accepts_single_entries(history(denied)), "{denied}");
        assert!(!accepts_single_entries(history(granted)), "{granted}");
    }
    let failed_release = [
        (1, "acquire", "true"),
        (1, "release", "false"),
        (2, "acquire", "true"),
    ];
    assert!(!accepts_single_entries(failed_release));
    // A word that the releases repeat is the name of the lock.
    let named = [(1, "acquire"), (2, "acquire"), (1, "release")];
    assert!(!accepts_single_entries(named.map(|(process, f)| (
        process,
        f,
        r#""full""#
    ))));
}

#[test]
fn a_failed_poll_in_a_single_entry_dequeues_nothing() {
    let calls = parse_calls(r#"{"process":1,"f":"poll","value":false,"start":1,"end":2}"#);
    assert!(matches!(
        verdict(Object::Queue, &calls),
        Verdict::Legal { .. }
    ));
}

/// The transfers with unknown outcome can produce a million different balances.
#[test]
fn a_bank_read_is_explained_despite_many_unknown_outcomes() {
    let entry = |process: u32, kind: &str, f: &str, value: &str| {
        format!("{{:process {process}, :type :{kind}, :f :{f}, :value {value}}}\n")
    };
    let read = |balances| entry(0, "invoke", "read", "nil") + &entry(0, "ok", "read", balances);
    let mut text = read("{0 0, 1 0, 2 0}");
    for process in 1..=20 {
        let transfer = format!("{{:from 1, :to 2, :amount {}}}", 1 << process);
        text += &entry(process, "invoke", "transfer", &transfer);
    }
    for kind in ["invoke", "ok"] {
        text += &entry(0, kind, "transfer", "{:from 0, :to 1, :amount 5}");
    }
    text += &read("{0 0, 1 -2, 2 2}");
    let why = reason(Object::Bank, &text);
    let expected = "omits the completed transfer by process 0 of 5 from 0 to 1";
    assert!(why.ends_with(expected), "{why}");
}
