//! One entry point per parser of untrusted input, shared by the fuzzer (`tests/.fuzz`) and the
//! property tests. Each must return without panicking for any bytes.

use crate::wire::{replies, requests};
use std::io::{Read, Write};
use zabsim_campaign::merge_campaigns;
use zabsim_format::format::Scenario;
use zabsim_model::conformance;
use zabsim_model::intake::bind::{Object, bind};
use zabsim_model::intake::calls::Calls;
use zabsim_model::intake::entries::Entries;
use zabsim_model::intake::source::Source;
use zabsim_model::intake::verdict::decide;
use zabsim_model::linear::Effort;
use zabsim_model::znode::{self, Settings};
use zabsim_properties::history::Model;
use zabsim_properties::{Evaluation, HistorySpec, Instance, Observed};
use zabsim_types::Time;
use zabsim_types::run::RunReport;

/// A parser's name and entry point.
pub type Reader = (&'static str, fn(&[u8]) -> bool);

/// All entry points. Each returns whether it accepted the input.
pub const ALL: [Reader; 15] = [
    ("scenario", scenario),
    ("saved_run", saved_run),
    ("znodes", znodes),
    ("operations", operations),
    ("conformance", conformance),
    ("payload", payload),
    ("journal", journal),
    ("requests", requests),
    ("replies", replies),
    ("assertions", assertions),
    ("program_history", program_history),
    ("snapshot", snapshot),
    ("txn_log", txn_log),
    ("zoo_cfg", zoo_cfg),
    ("credentials", crate::security::credentials),
];

/// Recovers and inspects a data directory that consists of one file.
fn data_file(name: &str, bytes: &[u8]) -> bool {
    let dir = tempfile::tempdir().expect("a temporary directory");
    std::fs::write(dir.path().join(name), bytes).expect("a writable directory");
    let directory = zabsim_datadir::Directory::open(dir.path()).expect("the name is valid");
    let is_recovered = zabsim_datadir::recover(&directory).is_ok();
    let report = zabsim_datadir::inspect::inspect(&[directory.clone(), directory], None);
    report.is_ok() && is_recovered
}

/// Parses a plain or compressed ZooKeeper snapshot.
pub fn snapshot(bytes: &[u8]) -> bool {
    data_file("snapshot.0", bytes)
}

/// Parses and replays a ZooKeeper transaction log.
pub fn txn_log(bytes: &[u8]) -> bool {
    data_file("log.1", bytes)
}

/// Parses a `zoo.cfg`.
pub fn zoo_cfg(bytes: &[u8]) -> bool {
    let text = std::str::from_utf8(bytes);
    text.is_ok_and(|text| zabsim_format::format::parse_zoo_cfg(text).is_ok())
}

/// Parses a scenario file.
pub fn scenario(bytes: &[u8]) -> bool {
    let text = std::str::from_utf8(bytes);
    text.is_ok_and(|text| Scenario::parse("fuzzed.toml", text).is_ok())
}

/// Parses a `run.json`.
pub fn saved_run(bytes: &[u8]) -> bool {
    serde_json::from_slice::<RunReport>(bytes).is_ok()
}

/// Parses a plain or gzipped znode history and checks it with a small effort limit.
pub fn znodes(bytes: &[u8]) -> bool {
    let settings = Settings {
        effort: 1_000,
        ..Settings::default()
    };
    znode::check(bytes, &settings, &mut |_| {}).is_ok()
}

/// Parses a plain or gzipped operation history (EDN, JSON or log lines) and checks it with a small
/// effort limit.
pub fn operations(bytes: &[u8]) -> bool {
    let read = |input: &mut dyn Read| {
        let mut source = Source::new(input).ok()?;
        let mut entries = Entries::new(&mut source).ok()?;
        let mut calls = Calls::default();
        while let Some(entry) = entries.read_next().ok()? {
            calls.push(entry).ok()?;
        }
        Some(calls)
    };
    // Reject input without operations, which is not a history.
    let Some(calls) = read(&mut &*bytes).filter(|calls| !calls.calls.is_empty()) else {
        return false;
    };
    let Some(object) = Object::guess(&calls) else {
        return false;
    };
    match bind(&calls, object, None) {
        Ok(bound) => {
            decide(&calls, bound, Effort(10_000));
            true
        }
        Err(_) => false,
    }
}

/// Parses recorded conformance cases.
pub fn conformance(bytes: &[u8]) -> bool {
    let text = std::str::from_utf8(bytes);
    text.is_ok_and(|text| conformance::parse(text).is_ok())
}

/// Decodes a payload that servers log or exchange: a transaction, a forwarded request or a service
/// message.
pub fn payload(bytes: &[u8]) -> bool {
    let description = zabsim_server::describe(bytes);
    !["unknown", "empty", "unreadable"]
        .iter()
        .any(|word| description.starts_with(word))
}

/// Parses a campaign journal and computes its summary.
pub fn journal(bytes: &[u8]) -> bool {
    let mut file = tempfile::NamedTempFile::new().expect("a temporary file");
    file.write_all(bytes).expect("a writable file");
    let merged = merge_campaigns(&[file.path().to_path_buf()], None);
    merged.is_ok_and(|(merged, _)| merged.summary.runs > 0)
}

/// Returns the observations of a run in which one program wrote `bytes`, both as its assertions and
/// as its history.
fn run_that_wrote(bytes: &[u8]) -> Observed<'static> {
    let mut run = Observed::default();
    run.instances
        .push(Instance::new("app".into(), "app".into()));
    for (at, line) in (0..).zip(String::from_utf8_lossy(bytes).split_inclusive('\n')) {
        run.operations.push(run.line(Time(at), 0, line.into()));
    }
    // Mark the program as still running, so that the checks tolerate an unfinished last entry.
    run.instances[0].running_since = Some(Time::ZERO);
    run.assertions.clone_from(&run.operations);
    run
}

/// Whether the check examined some input and could parse all of it.
fn was_read(result: &Evaluation) -> bool {
    let mut codes = result
        .failures
        .iter()
        .map(|failure| &failure.diagnosis.cause.code);
    result.examined > 0 && codes.all(|code| code.name() != "unreadable")
}

/// Parses and checks the output of an assertion SDK.
pub fn assertions(bytes: &[u8]) -> bool {
    was_read(&zabsim_properties::assertions::check(&run_that_wrote(bytes)).0)
}

/// Parses a history that a program wrote, and checks it against several models.
pub fn program_history(bytes: &[u8]) -> bool {
    let run = run_that_wrote(bytes);
    let results = ["cas", "set", "queue", "bank", "multi-register", "etcd"].map(|name| {
        let model = Model::new(&HistorySpec::new(name)).expect("the model exists");
        model.check(&run, &["app"])
    });
    results.iter().any(was_read)
}
