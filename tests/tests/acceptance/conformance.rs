//! Tests that the reference model and the simulated ensemble respond as a real ZooKeeper server did
//! (`zabsim conform`). A *case* is a recorded sequence of requests with the real server's
//! responses.

use std::fs;
use std::io::Write;
use tempfile::TempDir;
use zabsim_model::conformance::{Case, parse};
use zabsim_scenarios::conform::{OnEnsemble, Placement, run_on_ensemble, run_over_tcp};
use zabsim_tests::{Ran, spread, zabsim};

/// The path of the main file of recorded cases.
const FILE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/conformance/cases.jsonl");
/// The content of `FILE`.
const CASES: &str = include_str!("../../data/conformance/cases.jsonl");
/// Randomly generated cases, and small cases for behavior that the other files do not cover.
const EXTRA_CASES: [&str; 2] = [
    include_str!("../../data/conformance/random.jsonl"),
    include_str!("../../data/conformance/gaps.jsonl"),
];

/// The number of cases that need a standalone server.
const STANDALONE_ONLY: usize = 15;

#[test]
fn the_model_agrees_on_every_case() {
    let ran = zabsim(["conform", FILE]);
    let counted = "183 cases, 1852 steps: 183 agree, 0 differ\n";
    assert_eq!((ran.code, &*ran.out, &*ran.err), (0, counted, ""));
}

/// Replays each case with several client placements and seeds, whereas `zabsim conform` replays it
/// only once.
#[test]
fn an_ensemble_agrees_on_every_supported_case() {
    assert_agrees_on_every_case(run_on_ensemble);
}

/// Uses the wire protocol over TCP, as clients of `zabsim serve` do.
#[test]
fn an_ensemble_agrees_on_the_same_cases_over_tcp() {
    assert_agrees_on_every_case(run_over_tcp);
}

/// Replays every case with `run` twice: with all clients on one server, and with the clients on
/// different servers.
fn assert_agrees_on_every_case(run: fn(&Case, Placement, u64) -> OnEnsemble) {
    let files = EXTRA_CASES.iter().chain([&CASES]);
    let cases: Vec<Case> = files
        .flat_map(|file| parse(file).expect("the recorded cases"))
        .collect();
    let played = spread(&cases, 2, |case| {
        let places = [(Placement::Together, 1), (Placement::Apart, 2)];
        places.map(|(placement, seed)| run(case, placement, seed))
    });
    let (mut standalone_only, mut wrong) = (0, Vec::new());
    for (case, [together, apart]) in cases.iter().zip(played) {
        match together {
            OnEnsemble::StandaloneOnly => standalone_only += 1,
            OnEnsemble::Unplayable(reason) => panic!("{}: {reason}", case.id),
            OnEnsemble::Played(_) => {
                for outcome in [&together, &apart] {
                    let OnEnsemble::Played(outcome) = outcome else {
                        panic!(
                            "{}: replayed with only one of the client placements",
                            case.id
                        );
                    };
                    let differences = outcome.differences.iter();
                    wrong
                        .extend(differences.map(|difference| format!("{}: {difference}", case.id)));
                }
            }
        }
    }
    assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    assert_eq!(standalone_only, STANDALONE_ONLY);
}

/// Writes the case `id` to its own file with `from` replaced by `to`.
fn write_modified_case(id: &str, from: &str, to: &str) -> (TempDir, String) {
    let name = format!("\"id\":\"{id}\"");
    let line = CASES.lines().find(|line| line.contains(&name)).expect(id);
    let changed = line.replacen(from, to, 1);
    assert_ne!(changed, line, "{id} has no {from}");
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("changed.jsonl");
    fs::write(&file, changed).expect("the file is written");
    let file = file.to_str().expect("a UTF-8 path").to_owned();
    (dir, file)
}

/// Asserts that the output reports a difference in `field` of the case `id`.
#[track_caller]
fn assert_differs(ran: &Ran, id: &str, field: &str) {
    assert_eq!(ran.code, 1, "{id}: {ran:?}");
    assert!(ran.out.starts_with(&format!("{id}: ")), "{}", ran.out);
    let reported =
        ran.out.contains(field) && ran.out.contains("expected") && ran.out.contains("got");
    assert!(reported, "{field} is not in: {}", ran.out);
    assert!(ran.out.contains(": 0 agree, 1 differ"), "{}", ran.out);
}

/// Both the model and the ensemble detect a single change in a recorded response, and name its
/// location.
#[test]
fn a_changed_response_is_detected() {
    for (id, from, to, field) in [
        (
            "seq-basic",
            "\"cversion\":4",
            "\"cversion\":5",
            "stat.cversion",
        ),
        (
            "watch-own-write",
            "NodeDataChanged",
            "NodeDeleted",
            "event.type",
        ),
        (
            "watch-child-create",
            "\"kind\":\"event\"",
            "\"kind\":\"closed\"",
            "closed",
        ),
        (
            "multi-fail-middle",
            "\"err\":-2",
            "\"err\":-3",
            "results[2].err",
        ),
        (
            "eph-expired-resume",
            "\"sessionId\":0",
            "\"sessionId\":1",
            "sessionId",
        ),
        (
            "eph-delete-in-flight",
            "\"path\":\"/g\"}",
            "\"path\":\"/h\"}",
            "path",
        ),
    ] {
        let (_dir, file) = write_modified_case(id, from, to);
        assert_differs(&zabsim(["conform", &file]), id, field);
        assert_differs(&zabsim(["conform", "--on", "ensemble", &file]), id, field);
    }
}

#[test]
fn a_changed_response_is_detected_over_tcp() {
    for (id, from, to) in [
        ("seq-basic", "\"cversion\":4", "\"cversion\":5"),
        ("watch-own-write", "NodeDataChanged", "NodeDeleted"),
        (
            "watch-child-create",
            "\"kind\":\"event\"",
            "\"kind\":\"closed\"",
        ),
    ] {
        let (_dir, file) = write_modified_case(id, from, to);
        let text = fs::read_to_string(file).expect("the output exists");
        for case in parse(&text).expect(id) {
            match run_over_tcp(&case, Placement::Apart, 1) {
                OnEnsemble::Played(outcome) => assert_ne!(outcome.differences, [], "{id}"),
                other => panic!("{id}: {other:?}"),
            }
        }
    }
}

/// The model must detect every changed response. The ensemble must too, except in the `model_only`
/// cases. Those either need a standalone server, or change a zxid that only the model compares.
#[test]
fn a_changed_response_of_the_newer_operations_is_detected() {
    for (id, from, to, field) in [
        ("acl-roundtrip", "\"me:x\"", "\"me:y\"", "acl"),
        ("acl-perm-bits", "\"err\":-102", "\"err\":0", "err"),
        (
            "stat-setacl",
            "\"aversion\":1",
            "\"aversion\":2",
            "stat.aversion",
        ),
        ("auth-nocolon", "justuser\"]", "other\"]", "clientInfo"),
        (
            "auth-bad-scheme",
            "\"kind\":\"closed\"",
            "\"kind\":\"x\"",
            "closed",
        ),
        ("ttl-args", "\"err\":-8", "\"err\":-6", "err"),
        (
            "container-basic",
            "NodeDeleted",
            "NodeCreated",
            "event.type",
        ),
        ("watch-container-ttl", "\"zxid\":7", "\"zxid\":8", "zxid"),
        ("pw-recursive", "NodeCreated", "NodeDeleted", "event.type"),
        ("pw-remove", "\"err\":-121", "\"err\":0", "err"),
        ("sw-exist", "\"zxid\":-1", "\"zxid\":3", "event.zxid"),
        ("multiread", "\"err\":-101", "\"err\":-102", "err"),
        (
            "op-allchildren",
            "\"totalNumber\":7",
            "\"totalNumber\":8",
            "totalNumber",
        ),
        ("quota-soft", "count=2,bytes=3", "count=2,bytes=4", "data"),
        ("quota-hard-count", "\"err\":-125", "\"err\":0", "err"),
        (
            "data-size-1048575",
            "\"closed\":true",
            "\"err\":0",
            "closed",
        ),
        (
            "sess-connect",
            "\"timeout\":5000,\"sessionId\"",
            "\"timeout\":4999,\"sessionId\"",
            "timeout",
        ),
        ("sys-reconfig", "\"err\":-123", "\"err\":-6", "err"),
        ("check-standalone", "\"zxid\":-1", "\"zxid\":2", "zxid"),
        ("pipe-ping", "\"xid\":-2", "\"xid\":3", "xid"),
    ] {
        let (_dir, file) = write_modified_case(id, from, to);
        assert_differs(&zabsim(["conform", &file]), id, field);
        let model_only = [
            "watch-container-ttl",
            "sess-connect",
            "sys-reconfig",
            "check-standalone",
        ];
        if !model_only.contains(&id) {
            assert_differs(&zabsim(["conform", "--on", "ensemble", &file]), id, field);
        }
    }
}

/// A case with a race accepts only the outcomes that its title lists.
#[test]
fn a_race_rejects_an_unlisted_outcome() {
    let id = "pipe-setacl-stale-parent";
    let (_dir, file) = write_modified_case(
        id,
        "\"err\":0,\"name\":\"OK\",\"zxid\":6",
        "\"err\":0,\"name\":\"OK\",\"zxid\":7",
    );
    assert_differs(&zabsim(["conform", &file]), id, "zxid");
}

#[test]
fn bad_input_is_refused() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("bad.jsonl");
    let name = file.to_str().expect("a UTF-8 path");
    for (text, printed) in [
        ("", "the file contains no cases"),
        (
            "{\"id\":1}\n",
            "bad.jsonl:1: invalid case: `id` must be a string",
        ),
        (
            "\n{",
            "bad.jsonl:2: invalid case: expected one JSON object per line (",
        ),
        (
            "{\"id\":\"x\",\"title\":\"t\",\"steps\":[{\"op\":\"fly\"}]}",
            "operation `fly`",
        ),
    ] {
        fs::write(&file, text).expect("the file is written");
        let ran = zabsim(["conform", name]);
        assert_eq!((ran.code, &*ran.out), (2, ""), "{ran:?}");
        assert!(
            ran.err.contains(printed) && ran.err.contains("bad.jsonl"),
            "{}",
            ran.err
        );
    }
    assert_eq!(zabsim(["conform", "/nowhere/cases.jsonl"]).code, 2);
    assert_eq!(zabsim(["conform"]).code, 2);
    assert_eq!(zabsim(["conform", FILE, "--on", "moon"]).code, 2);
}

/// An invalid case does not prevent the others from being replayed.
#[test]
fn valid_cases_are_replayed_despite_an_invalid_one() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("mixed.jsonl");
    let first = CASES.lines().next().expect("there are cases");
    let bad = "{\"id\":\"x\",\"title\":\"t\",\"steps\":[{\"op\":\"fly\"}]}";
    fs::write(&file, format!("{bad}\n{first}\n")).expect("the file is written");
    let ran = zabsim(["conform", file.to_str().expect("a UTF-8 path")]);
    assert_eq!(ran.code, 2, "{ran:?}");
    assert!(ran.out.contains(": 1 agree, 0 differ"), "{}", ran.out);
    let printed = ["mixed.jsonl:1: case x, step 1", "skipped a case"];
    assert!(
        printed.iter().all(|printed| ran.err.contains(printed)),
        "{}",
        ran.err
    );
}

/// Gzipped cases give the same result as plain ones.
#[test]
fn gzipped_cases_are_read() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("cases.jsonl.gz");
    let mut encoder = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    encoder
        .write_all(CASES.as_bytes())
        .expect("writing to a Vec cannot fail");
    fs::write(
        &path,
        encoder.finish().expect("writing to a Vec cannot fail"),
    )
    .expect("the file is writable");
    let from_gzip = zabsim(["conform", path.to_str().expect("a UTF-8 path")]);
    assert_eq!(from_gzip, zabsim(["conform", FILE]));
    assert_eq!(from_gzip.code, 0);
}
