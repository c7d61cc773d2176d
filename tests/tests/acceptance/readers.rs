//! Property tests that every parser terminates without panicking on random bytes and on corrupted
//! valid input. The fuzzer (`tests/.fuzz`) drives the same functions for longer.

use proptest::prelude::*;
use std::fs;
use std::path::Path;
use zabsim_scenarios::library::LIBRARY;
use zabsim_server::{ConnId, Txn, TxnBody};
use zabsim_tests::readers::{self, ALL};
use zabsim_tests::{wire, zabsim};
use zabsim_types::{SessionId, Xid};

/// Returns one valid input per parser, in the order of `ALL`.
fn valid_inputs() -> Vec<Vec<u8>> {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let out = dir.path().join("out");
    let out = out.to_str().expect("a UTF-8 path");
    let ran = zabsim(["run", "zookeeper-2845", "--seed", "1", "--out", out]);
    assert_eq!(ran.code, 0, "{ran:?}");
    let saved = |name: &str| fs::read(Path::new(out).join(name)).expect("the run was saved");
    let data = Path::new(env!("CARGO_MANIFEST_DIR")).join("data");
    let fixture = |name: &str| fs::read_to_string(data.join(name)).expect("the fixture exists");
    let cases = fixture("conformance/cases.jsonl");
    let some: Vec<&str> = cases.lines().step_by(40).collect();
    let scenario = LIBRARY.iter().find(|entry| entry.name == "leader-crash");
    let txn = Txn {
        session: SessionId(7),
        conn: ConnId::NONE,
        cxid: Xid(3),
        time_ms: 12,
        body: TxnBody::CloseSession {
            ephemerals: vec!["/a".into(), "/b/c".into()],
        },
        counts: Vec::new(),
    };
    vec![
        scenario.expect("a library scenario").text.into(),
        saved("run.json"),
        saved("history.jsonl"),
        EDN.into(),
        some.join("\n").into(),
        txn.encode().to_vec(),
        fixture("campaigns/two-runs.jsonl").into(),
        wire::good_requests(),
        wire::good_replies(),
        ASSERTION.into(),
        EDN.into(),
        fs::read(data.join("datadirs/3.8.0-plain/version-2/snapshot.0")).expect("a snapshot"),
        fs::read(data.join("datadirs/3.8.0-plain/version-2/log.1")).expect("a log"),
        "tickTime=2000\nserver.1=a:2888:3888\n".into(),
        r#"Server { DigestLoginModule required user_a="b"; };"#.into(),
    ]
}

/// An assertion record in the format of the Antithesis SDK.
const ASSERTION: &str = concat!(
    r#"{"antithesis_assert": {"assert_type": "always", "message": "m", "hit": true, "#,
    r#""must_hit": true, "condition": false, "location": {"file": "f", "begin_line": 1}}}"#
);

/// A register history in Jepsen's EDN format.
const EDN: &str = "\
{:process 0, :type :invoke, :f :write, :value 1}
{:process 1, :type :invoke, :f :read, :value nil}
{:process 1, :type :ok, :f :read, :value 1}
{:process 0, :type :ok, :f :write, :value 1}
{:process 2, :type :invoke, :f :write, :value 2}
{:process 2, :type :info, :f :write, :value 2, :error :timeout}
";

#[test]
fn each_parser_accepts_only_its_own_format() {
    let valid = valid_inputs();
    for (at, (name, read)) in ALL.iter().enumerate() {
        for (other, bytes) in valid.iter().enumerate() {
            assert_eq!(read(bytes), *bytes == valid[at], "{name}, {}", ALL[other].0);
        }
    }
}

/// A corruption: its position in 65,536ths of the input, its kind and its bytes. The kind, modulo
/// 4, selects insertion, replacement, deletion or duplication.
type Corruption = (u16, u8, Vec<u8>);

fn corrupt(valid: &[u8], changes: &[Corruption]) -> Vec<u8> {
    let mut bytes = valid.to_vec();
    for (place, what, with) in changes {
        let at = bytes.len() * usize::from(*place) / 65_536;
        let end = (at + with.len()).min(bytes.len());
        match what % 4 {
            0 => drop(bytes.splice(at..at, with.iter().copied())),
            1 => drop(bytes.splice(at..end, with.iter().copied())),
            2 => drop(bytes.drain(at..end)),
            _ => {
                let again: Vec<u8> = bytes[at..end].to_vec();
                drop(bytes.splice(at..at, again));
            }
        }
    }
    bytes
}

proptest! {
    #[test]
    fn any_bytes_are_read_or_refused(bytes in prop::collection::vec(any::<u8>(), 0..512)) {
        for (_, read) in ALL {
            read(&bytes);
        }
    }
}

#[test]
fn corrupted_files_are_parsed_or_rejected() {
    let valid = valid_inputs();
    let change = (
        any::<u16>(),
        any::<u8>(),
        prop::collection::vec(any::<u8>(), 0..24),
    );
    let changes = prop::collection::vec(change, 1..5);
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    for ((_, read), valid) in ALL.iter().zip(&valid) {
        let read_corrupted = |changes: Vec<Corruption>| {
            read(&corrupt(valid, &changes));
            Ok(())
        };
        runner
            .run(&changes, read_corrupted)
            .expect("nothing panics");
    }
}

/// A payload whose length fields exceed its size is rejected, instead of causing a huge allocation.
#[test]
fn a_payload_with_false_lengths_is_rejected() {
    for first in 0..=255 {
        let mut bytes = vec![0xff; 64];
        bytes[0] = first;
        assert!(!readers::payload(&bytes), "{first}");
    }
}
