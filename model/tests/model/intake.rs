//! Property tests of the history readers. Every history round-trips in every format, and a
//! corrupted file yields either a history or an error with a valid line number.

use flate2::Compression;
use flate2::write::GzEncoder;
use proptest::prelude::*;
use proptest::sample::Index;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use serde_json::{Value, json};
use std::cell::Cell;
use std::fs::File;
use std::io::{BufRead, BufReader, Write};
use std::path::Path;
use zabsim_model::conformance;
use zabsim_model::intake::InputError;
use zabsim_model::intake::bind::{Object, bind};
use zabsim_model::intake::calls::{CallOutcome, Calls};
use zabsim_model::intake::entries::Entries;
use zabsim_model::intake::source::Source;
use zabsim_model::intake::verdict::decide;
use zabsim_model::linear::{Effort, NEVER};
use zabsim_model::znode::{self, Settings};
use zabsim_model::{CommittedLog, TxnKind};
use zabsim_types::SessionId;

/// A deterministic runner, so that failures reproduce everywhere.
fn runner(cases: u32) -> TestRunner {
    let rng = TestRng::deterministic_rng(RngAlgorithm::ChaCha);
    TestRunner::new_with_rng(Config::with_cases(cases), rng)
}

/// One step of a generated history: the process invokes an operation, or completes its pending
/// operation if it has one.
#[derive(Clone, Debug)]
struct ProcessStep {
    process: i64,
    /// The operation's name, as in Jepsen's `:f`.
    f: &'static str,
    value: Value,
    /// The entry type if this step completes an operation: `ok`, `fail` or `info`.
    end: &'static str,
}

/// A history entry, independent of the file format.
#[derive(Clone, Debug)]
struct Line {
    process: i64,
    /// The entry type: `invoke`, `ok`, `fail` or `info`.
    kind: &'static str,
    f: &'static str,
    value: Value,
}

fn any_value() -> impl Strategy<Value = Value> {
    let leaf = prop_oneof![
        Just(Value::Null),
        any::<bool>().prop_map(Value::from),
        (-3i64..4).prop_map(Value::from),
        any::<i64>().prop_map(Value::from),
        "[ -~é\u{1f600}\n\t\"\\\\]{0,5}".prop_map(Value::from),
    ];
    leaf.prop_recursive(2, 6, 3, |inner| {
        prop::collection::vec(inner, 0..3).prop_map(Value::from)
    })
}

fn any_step(operations: &'static [&'static str]) -> impl Strategy<Value = ProcessStep> {
    let f = prop::sample::select(operations);
    let end = prop::sample::select(&["ok", "ok", "ok", "fail", "info"][..]);
    (0i64..4, f, any_value(), end).prop_map(|(process, f, value, end)| ProcessStep {
        process,
        f,
        value,
        end,
    })
}

fn any_steps() -> impl Strategy<Value = Vec<ProcessStep>> {
    let objects = prop::sample::select(&Object::ALL[..]);
    objects.prop_flat_map(|object| prop::collection::vec(any_step(object.operations()), 1..14))
}

/// Converts steps to entries, so that each process alternates between invocations and completions.
fn to_lines(steps: &[ProcessStep]) -> Vec<Line> {
    let mut open: [Option<&'static str>; 4] = [None; 4];
    let line = |step: &ProcessStep| {
        let open = &mut open[step.process as usize];
        let (kind, f) = match open.take() {
            Some(f) => (step.end, f),
            None => ("invoke", *open.insert(step.f)),
        };
        Line {
            process: step.process,
            kind,
            f,
            value: step.value.clone(),
        }
    };
    steps.iter().map(line).collect()
}

/// A file format for histories.
#[derive(Clone, Copy, PartialEq, Debug)]
enum Format {
    /// One EDN map per line.
    Edn,
    EdnVector,
    /// One JSON object per line.
    Json,
    JsonArray,
    /// The text of a Jepsen log.
    Log,
    /// Like `Edn`, compressed with gzip.
    Gzip,
}

const FORMATS: [Format; 6] = [
    Format::Edn,
    Format::EdnVector,
    Format::Json,
    Format::JsonArray,
    Format::Log,
    Format::Gzip,
];

/// Formats a value as EDN.
fn edn(value: &Value) -> String {
    match value {
        Value::Null => "nil".to_owned(),
        Value::Array(items) => {
            let items: Vec<String> = items.iter().map(edn).collect();
            format!("[{}]", items.join(" "))
        }
        other => other.to_string(),
    }
}

fn serialize(lines: &[Line], format: Format) -> Vec<u8> {
    let each = lines.iter().enumerate().map(|(index, line)| {
        let Line {
            process,
            kind,
            f,
            value,
        } = line;
        match format {
            Format::Log => format!("INFO  jepsen.util - {process}\t:{kind}\t:{f}\t{}", edn(value)),
            Format::Json | Format::JsonArray => json!({
                "process": process, "type": kind, "f": f, "value": value, "index": index, "time": index * 7,
            })
            .to_string(),
            _ => format!(
                "{{:process {process}, :type :{kind}, :f :{f}, :value {}, :time {index}}}",
                edn(value)
            ),
        }
    });
    let each: Vec<String> = each.collect();
    let text = match format {
        Format::EdnVector => format!("[{}]", each.join("\n")),
        Format::JsonArray => format!("[{}]", each.join(",\n")),
        _ => each.join("\n") + "\n",
    };
    match format {
        Format::Gzip => {
            let mut encoder = GzEncoder::new(Vec::new(), Compression::fast());
            encoder
                .write_all(text.as_bytes())
                .expect("writing to memory succeeds");
            encoder.finish().expect("writing to memory succeeds")
        }
        _ => text.into_bytes(),
    }
}

fn read(bytes: &[u8]) -> Result<Calls, InputError> {
    let mut source = Source::new(bytes)?;
    let mut entries = Entries::new(&mut source)?;
    let mut calls = Calls::default();
    while let Some(entry) = entries.read_next()? {
        calls.push(entry)?;
    }
    Ok(calls)
}

/// The parts of a call that the checks use: process, function, argument, outcome, result, and start
/// and end positions.
type CallSummary = (i64, String, Value, CallOutcome, Value, u32, u32);

fn summarize(calls: &Calls) -> Vec<CallSummary> {
    let each = calls.calls.iter().map(|call| {
        let (argument, result) = (call.argument.clone(), call.result.clone());
        let f = call.f.clone();
        (
            call.process,
            f,
            argument,
            call.fate,
            result,
            call.call,
            call.ret,
        )
    });
    each.collect()
}

/// The expected calls, computed directly from the entries.
fn expected_calls(lines: &[Line]) -> Vec<CallSummary> {
    let mut calls: Vec<CallSummary> = Vec::new();
    let mut open = [None; 4];
    for (at, line) in (1u32..).zip(lines) {
        let slot = &mut open[line.process as usize];
        match slot.take() {
            None => {
                *slot = Some(calls.len());
                let (f, argument) = (line.f.to_owned(), line.value.clone());
                let unknown = (CallOutcome::Unknown, Value::Null, at, NEVER);
                calls.push((
                    line.process,
                    f,
                    argument,
                    unknown.0,
                    unknown.1,
                    unknown.2,
                    unknown.3,
                ));
            }
            Some(call) => {
                let call = &mut calls[call];
                call.4 = line.value.clone();
                call.3 = match line.kind {
                    "ok" => CallOutcome::Ok,
                    "fail" => CallOutcome::Refused,
                    _ => CallOutcome::Unknown,
                };
                if call.3 != CallOutcome::Unknown {
                    call.6 = at;
                }
            }
        }
    }
    calls
}

#[test]
fn a_history_is_read_as_it_was_written() {
    let formats = prop::sample::select(&FORMATS[..]);
    let histories = (any_steps(), formats);
    let same = |(steps, format): (Vec<ProcessStep>, Format)| {
        let lines = to_lines(&steps);
        let bytes = serialize(&lines, format);
        let calls =
            read(&bytes).map_err(|input_error| TestCaseError::fail(input_error.to_string()))?;
        prop_assert_eq!(
            summarize(&calls),
            expected_calls(&lines),
            "{}",
            String::from_utf8_lossy(&bytes)
        );
        Ok(())
    };
    runner(20_000)
        .run(&histories, same)
        .expect("the histories are equal");
}

/// One corruption of a file, applied at a random byte.
#[derive(Clone, Copy, Debug)]
enum Damage {
    Truncate,
    /// XORs the byte with this mask.
    Flip(u8),
    Insert(u8),
    RemoveLine,
    RepeatLine,
    /// Swaps the byte with the first byte of its line.
    Swap,
}

fn any_damage() -> impl Strategy<Value = (Damage, Index)> {
    let damage = prop_oneof![
        Just(Damage::Truncate),
        any::<u8>().prop_map(Damage::Flip),
        prop::sample::select(&b"{}[]\"\\:,;# \n0-9nx"[..]).prop_map(Damage::Insert),
        Just(Damage::RemoveLine),
        Just(Damage::RepeatLine),
        Just(Damage::Swap),
    ];
    (damage, any::<Index>())
}

/// Applies each corruption at the byte that its `Index` selects.
fn damaged(mut bytes: Vec<u8>, damages: &[(Damage, Index)]) -> Vec<u8> {
    for (damage, index) in damages {
        if bytes.is_empty() {
            break;
        }
        let at = index.index(bytes.len());
        let from = bytes[..at].iter().rposition(|byte| *byte == b'\n');
        let from = from.map_or(0, |end| end + 1);
        let to = bytes[at..].iter().position(|byte| *byte == b'\n');
        let to = to.map_or(bytes.len(), |end| at + end + 1);
        match damage {
            Damage::Truncate => bytes.truncate(at),
            Damage::Flip(byte) => bytes[at] ^= byte,
            Damage::Insert(byte) => bytes.insert(at, *byte),
            Damage::RemoveLine => drop(bytes.drain(from..to)),
            Damage::RepeatLine => {
                let line = bytes[from..to].to_vec();
                drop(bytes.splice(from..from, line));
            }
            Damage::Swap => bytes.swap(at, from),
        }
    }
    bytes
}

/// Checks that an error's line is in the file or just after its end, or that the error concerns the
/// whole file.
fn check_error_location(input_error: &InputError, bytes: &[u8]) -> Result<(), TestCaseError> {
    prop_assert!(!input_error.what.message.is_empty());
    // Skip gzip files, whose lines cannot be counted from the compressed bytes.
    if bytes.starts_with(&[0x1f, 0x8b]) {
        return Ok(());
    }
    let lines = bytes.iter().filter(|byte| **byte == b'\n').count() as u64 + 1;
    prop_assert!(
        input_error.line <= lines + 1,
        "{input_error}, of {lines} lines"
    );
    let whole_file_keywords = ["empty", "neither", "no case", "this is "];
    let concerns_whole_file = whole_file_keywords
        .iter()
        .any(|word| input_error.what.to_string().contains(word));
    prop_assert!(input_error.line > 0 || concerns_whole_file, "{input_error}");
    Ok(())
}

#[test]
fn damaged_histories_are_read_or_refused_with_their_line() {
    let damages = prop::collection::vec(any_damage(), 1..4);
    let histories = (any_steps(), prop::sample::select(&FORMATS[..]), damages);
    let mut refused = 0;
    let read_damaged = |(steps, format, damages): (Vec<ProcessStep>, Format, Vec<_>)| {
        let bytes = damaged(serialize(&to_lines(&steps), format), &damages);
        let calls = match read(&bytes) {
            Ok(calls) => calls,
            Err(input_error) => return check_error_location(&input_error, &bytes),
        };
        for object in Object::ALL {
            match bind(&calls, object, None) {
                Ok(bound) => drop(decide(&calls, bound, Effort(500))),
                Err(input_error) => check_error_location(&input_error, &bytes)?,
            }
        }
        Ok(())
    };
    runner(30_000)
        .run(&histories, read_damaged)
        .expect("nothing panics, and errors have lines");
    let mut count = |(steps, damages): (Vec<ProcessStep>, Vec<(Damage, Index)>)| {
        let bytes = damaged(serialize(&to_lines(&steps), Format::JsonArray), &damages);
        refused += u32::from(read(&bytes).is_err());
    };
    let mut runner = runner(1);
    let some = (any_steps(), prop::collection::vec(any_damage(), 1..4));
    for _ in 0..1_000 {
        let tree = some.new_tree(&mut runner).expect("nothing is filtered");
        count(proptest::strategy::ValueTree::current(&tree));
    }
    assert!((300..1_000).contains(&refused), "{refused} were rejected");
}

/// The first 200 lines of a history recorded from real servers.
fn recorded_lines() -> Vec<String> {
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/data/histories");
    let file =
        File::open(data.join("r12-restart-5c-1n.jsonl.gz")).expect("the test data is readable");
    let lines = BufReader::new(flate2::read::GzDecoder::new(file)).lines();
    lines
        .take(200)
        .collect::<Result<_, _>>()
        .expect("the file is valid UTF-8")
}

/// The end marker of a recorded history. Its timestamp is later than any in the recording.
const END: &str = r#"{"type":"meta","event":"end","time_ns":9000000000000000}"#;

/// The first `count` lines, followed by the recorder's end marker.
fn prefix_with_end_marker(lines: &[String], count: usize) -> Vec<u8> {
    (lines[..count].join("\n") + "\n" + END + "\n").into_bytes()
}

/// Converts a recorded history to zabsim's own format.
fn to_native_format(bytes: &[u8]) -> Vec<u8> {
    let recording = znode::read(bytes, &mut |_| {}).expect("the history is valid");
    let mut file = Vec::new();
    let options = Default::default();
    znode::write(&mut file, &options, &recording.events, None).expect("writing to memory succeeds");
    file
}

/// Every prefix of a recording round-trips through zabsim's own format.
#[test]
fn native_histories_round_trip() {
    let lines = recorded_lines();
    for count in 1..=lines.len() {
        let bytes = prefix_with_end_marker(&lines, count);
        let first = znode::read(&bytes[..], &mut |_| {}).expect("the history is valid");
        let again =
            znode::read(&to_native_format(&bytes)[..], &mut |_| {}).expect("the history is valid");
        assert_eq!(first.events, again.events, "{count} lines");
    }
}

#[test]
fn damaged_histories_of_znodes_are_read_or_refused_with_their_line() {
    let lines = recorded_lines();
    let damages = prop::collection::vec(any_damage(), 1..4);
    let cases = (1..120usize, any::<bool>(), damages);
    let settings = Settings {
        effort: 200,
        ..Settings::default()
    };
    let read_damaged = |(count, is_native, damages): (usize, bool, Vec<_>)| {
        let mut bytes = prefix_with_end_marker(&lines, count);
        if is_native {
            bytes = to_native_format(&bytes);
        }
        let bytes = damaged(bytes, &damages);
        match znode::check(&bytes[..], &settings, &mut |_| {}) {
            Ok(_) => Ok(()),
            Err(input_error) => check_error_location(&input_error, &bytes),
        }
    };
    runner(6_000)
        .run(&cases, read_damaged)
        .expect("nothing panics, and errors have lines");
}

/// One corruption of a committed log, applied to a random transaction.
#[derive(Clone, Debug)]
enum LogCorruption {
    Remove,
    /// Gives the transaction the effect of another one.
    Swap(Index),
    /// Replaces the transaction's path. A transaction without a path becomes a delete.
    Path(&'static str),
    /// Replaces the transaction's session ID.
    Session(i64),
    /// Replaces the transaction's timestamp.
    Time(i64),
    /// Adds this amount to the zxid of the transaction and all later ones.
    Zxid(u64),
    WrapInMulti,
}

/// Paths for corrupted transactions, some of them invalid.
const PATHS: &[&str] = &[
    "",
    "/",
    "a",
    "/a//b",
    "/a/",
    "/zookeeper",
    "/no/such/node",
    "/q/s-2147483647",
];

fn any_log_corruption() -> impl Strategy<Value = (LogCorruption, Index)> {
    let corruption = prop_oneof![
        Just(LogCorruption::Remove),
        any::<Index>().prop_map(LogCorruption::Swap),
        prop::sample::select(PATHS).prop_map(LogCorruption::Path),
        prop::sample::select(&[0, -1, i64::MIN, 7][..]).prop_map(LogCorruption::Session),
        prop::sample::select(&[0, i64::MIN, i64::MAX][..]).prop_map(LogCorruption::Time),
        prop::sample::select(&[1, 1 << 32, u64::MAX - 9_000][..]).prop_map(LogCorruption::Zxid),
        Just(LogCorruption::WrapInMulti),
    ];
    (corruption, any::<Index>())
}

/// Applies `corruption` to the transaction that `index` selects.
fn corrupt_log(log: &mut CommittedLog, (corruption, index): &(LogCorruption, Index)) {
    if log.txns.is_empty() {
        return;
    }
    let at = index.index(log.txns.len());
    match corruption {
        LogCorruption::Remove => drop(log.txns.remove(at)),
        LogCorruption::Swap(other) => {
            let other = other.get(&log.txns).what.clone();
            log.txns[at].what = other;
        }
        LogCorruption::Path(to) => match &mut log.txns[at].what {
            TxnKind::Create { path, .. }
            | TxnKind::Delete { path }
            | TxnKind::SetData { path, .. }
            | TxnKind::SetAcl { path, .. }
            | TxnKind::Check { path } => *path = (*to).into(),
            other => *other = TxnKind::Delete { path: (*to).into() },
        },
        LogCorruption::Session(session) => log.txns[at].session = SessionId(*session),
        LogCorruption::Time(time_ms) => log.txns[at].time_ms = *time_ms,
        LogCorruption::Zxid(more) => {
            for txn in &mut log.txns[at..] {
                txn.zxid.0 = txn.zxid.0.saturating_add(*more);
            }
            log.txns.dedup_by_key(|txn| txn.zxid);
        }
        LogCorruption::WrapInMulti => {
            let parts = vec![log.txns[at].what.clone()];
            log.txns[at].what = TxnKind::Multi { parts };
        }
    }
}

/// Replaying an arbitrary log yields a verdict, never a panic.
#[test]
fn corrupted_logs_always_yield_a_verdict() {
    let lines = recorded_lines();
    let settings = Settings {
        effort: 200,
        ..Settings::default()
    };
    let explained: Vec<(znode::Recording, CommittedLog)> = [15, 40, 119]
        .into_iter()
        .map(|count| {
            let recording = znode::read(&prefix_with_end_marker(&lines, count)[..], &mut |_| {});
            let recording = recording.expect("the history is valid");
            let checked = znode::check_recording(&recording, &Settings::default())
                .expect("the history matches the model");
            assert!(checked.is_legal());
            (recording, checked.filled.witness)
        })
        .collect();
    let corruptions = prop::collection::vec(any_log_corruption(), 0..4);
    // The numbers of illegal and of legal histories.
    let verdicts = [Cell::new(0), Cell::new(0)];
    let check_corrupted = |(which, corruptions): (Index, Vec<_>)| {
        let (recording, log) = which.get(&explained);
        let mut log = log.clone();
        corruptions
            .iter()
            .for_each(|one| corrupt_log(&mut log, one));
        let mut file = Vec::new();
        let options = Default::default();
        znode::write(&mut file, &options, &recording.events, Some(&log))
            .expect("writing to memory succeeds");
        let checked = znode::check(&file[..], &settings, &mut |_| {});
        let checked =
            checked.map_err(|input_error| TestCaseError::fail(input_error.to_string()))?;
        prop_assert!(!corruptions.is_empty() || checked.is_legal());
        prop_assert!(checked.doubt.is_none(), "nothing is guessed");
        let count = &verdicts[usize::from(checked.is_legal())];
        count.set(count.get() + 1);
        Ok(())
    };
    let cases = (any::<Index>(), corruptions);
    runner(3_000)
        .run(&cases, check_corrupted)
        .expect("every history is decided without a panic");
    let [refused, explained] = verdicts.map(Cell::into_inner);
    assert!(refused > 1_000 && explained > 500, "{refused}, {explained}");
}

#[test]
fn damaged_cases_are_read_or_refused_with_their_line() {
    let file = Path::new(env!("CARGO_MANIFEST_DIR")).join("../tests/data/conformance/cases.jsonl");
    let text = std::fs::read_to_string(file).expect("the test data is readable");
    let short: Vec<&str> = text.lines().filter(|line| line.len() < 1_500).collect();
    let damages = prop::collection::vec(any_damage(), 1..4);
    let cases = (any::<Index>(), any::<Index>(), damages);
    let read_damaged = |(one, other, damages): (Index, Index, Vec<_>)| {
        let two = [*one.get(&short), *other.get(&short)].join("\n");
        let bytes = damaged(two.into_bytes(), &damages);
        let Ok(text) = std::str::from_utf8(&bytes) else {
            return Ok(());
        };
        match conformance::parse(text) {
            Ok(_) => Ok(()),
            Err(input_error) => check_error_location(&input_error, &bytes),
        }
    };
    runner(10_000)
        .run(&cases, read_damaged)
        .expect("nothing panics, and errors have lines");
}
