//! Property tests that every parser terminates without panicking on random bytes and on corrupted
//! valid input. The fuzzer (`tests/.fuzz`) drives the same functions for longer.

use proptest::prelude::*;
use std::fs;
use std::path::Path;
use zabsim_format::library::LIBRARY;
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
    let sampled_cases: Vec<&str> = cases.lines().step_by(40).collect();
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
        sampled_cases.join("\n").into(),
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

/// One edit of a valid input.
#[derive(Debug)]
struct Corruption {
    /// Where the edit starts, in 65,536ths of the input's length.
    position: u16,
    kind: CorruptionKind,
    /// The bytes to insert or to overwrite with. A deletion or duplication uses only their number.
    bytes: Vec<u8>,
}

#[derive(Debug)]
enum CorruptionKind {
    Insert,
    Overwrite,
    Delete,
    Duplicate,
}

fn any_corruption() -> impl Strategy<Value = Corruption> {
    let kind = any::<u8>().prop_map(|number| match number % 4 {
        0 => CorruptionKind::Insert,
        1 => CorruptionKind::Overwrite,
        2 => CorruptionKind::Delete,
        _ => CorruptionKind::Duplicate,
    });
    let bytes = prop::collection::vec(any::<u8>(), 0..24);
    (any::<u16>(), kind, bytes).prop_map(|(position, kind, bytes)| Corruption {
        position,
        kind,
        bytes,
    })
}

fn corrupt(valid: &[u8], corruptions: &[Corruption]) -> Vec<u8> {
    let mut input = valid.to_vec();
    for Corruption {
        position,
        kind,
        bytes,
    } in corruptions
    {
        let start = input.len() * usize::from(*position) / 65_536;
        let end = (start + bytes.len()).min(input.len());
        match kind {
            CorruptionKind::Insert => drop(input.splice(start..start, bytes.iter().copied())),
            CorruptionKind::Overwrite => drop(input.splice(start..end, bytes.iter().copied())),
            CorruptionKind::Delete => drop(input.drain(start..end)),
            CorruptionKind::Duplicate => {
                let duplicate: Vec<u8> = input[start..end].to_vec();
                drop(input.splice(start..start, duplicate));
            }
        }
    }
    input
}

proptest! {
    #[test]
    fn random_bytes_are_parsed_or_rejected(bytes in prop::collection::vec(any::<u8>(), 0..512)) {
        for (_, read) in ALL {
            read(&bytes);
        }
    }
}

#[test]
fn corrupted_files_are_parsed_or_rejected() {
    let valid = valid_inputs();
    let corruptions = prop::collection::vec(any_corruption(), 1..5);
    let mut runner = proptest::test_runner::TestRunner::deterministic();
    for ((_, read), valid) in ALL.iter().zip(&valid) {
        let read_corrupted = |corruptions: Vec<Corruption>| {
            read(&corrupt(valid, &corruptions));
            Ok(())
        };
        runner
            .run(&corruptions, read_corrupted)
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
