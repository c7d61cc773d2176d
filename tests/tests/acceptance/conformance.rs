//! Tests `zabsim conform`, which compares zabsim's responses with those of a real ZooKeeper server.
//!
//! A *case* is a recorded sequence of requests with the real server's responses. A case can be
//! replayed on the reference model or on a simulated ensemble.

use std::fs;
use std::io::Write;
use zabsim_live::conformance::{OnEnsemble, Placement, run_on_ensemble, run_over_tcp};
use zabsim_model::conformance::{Case, parse};
use zabsim_tests::{Ran, spread, zabsim};

/// The path of the main file of recorded cases.
const CASES_PATH: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/data/conformance/cases.jsonl");
/// The content of `CASES_PATH`.
const CASES: &str = include_str!("../../data/conformance/cases.jsonl");
/// Randomly generated cases, and small cases for behavior that the other files do not cover.
const EXTRA_CASES: [&str; 2] = [
    include_str!("../../data/conformance/random.jsonl"),
    include_str!("../../data/conformance/gaps.jsonl"),
];

/// The number of cases that need a standalone server.
const STANDALONE_ONLY_COUNT: usize = 15;

#[test]
fn the_model_agrees_on_every_case() {
    let ran = zabsim(["conform", CASES_PATH]);
    let summary = "183 cases, 1852 steps: 183 agree, 0 differ\n";
    assert_eq!((ran.code, &*ran.out, &*ran.err), (0, summary, ""));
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
    let results = spread(&cases, 2, |case| {
        let placements = [(Placement::Together, 1), (Placement::Apart, 2)];
        placements.map(|(placement, seed)| run(case, placement, seed))
    });
    let (mut standalone_only, mut mismatches) = (0, Vec::new());
    for (case, [together, apart]) in cases.iter().zip(results) {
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
                    mismatches
                        .extend(differences.map(|difference| format!("{}: {difference}", case.id)));
                }
            }
        }
    }
    assert!(mismatches.is_empty(), "{}", mismatches.join("\n"));
    assert_eq!(standalone_only, STANDALONE_ONLY_COUNT);
}

/// A change to one recorded response, which a replay must report as a difference.
struct Edit {
    case_id: &'static str,
    /// The text to replace. Only its first occurrence in the case changes.
    from: &'static str,
    to: &'static str,
    /// The response field that the reported difference must name.
    field: &'static str,
}

fn edit(case_id: &'static str, from: &'static str, to: &'static str, field: &'static str) -> Edit {
    Edit {
        case_id,
        from,
        to,
        field,
    }
}

impl Edit {
    /// Returns the edited case as one line of JSON.
    fn apply(&self) -> String {
        let id = self.case_id;
        let id_field = format!("\"id\":\"{id}\"");
        let line = CASES.lines().find(|line| line.contains(&id_field));
        let line = line.expect(id);
        let edited = line.replacen(self.from, self.to, 1);
        assert_ne!(edited, line, "{id} has no {}", self.from);
        edited
    }

    /// Asserts that `zabsim conform` with `options` reports the edit as a difference.
    #[track_caller]
    fn assert_detected(&self, options: &[&str]) {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let file = dir.path().join("changed.jsonl");
        fs::write(&file, self.apply()).expect("the file is written");
        let file = file.to_str().expect("a UTF-8 path");
        let ran = zabsim([&["conform", file], options].concat());
        assert_differs(&ran, self.case_id, self.field);
    }
}

/// The options of `zabsim conform` that select the reference model, which is the default.
const ON_MODEL: &[&str] = &[];
/// The options of `zabsim conform` that select a simulated ensemble.
const ON_ENSEMBLE: &[&str] = &["--on", "ensemble"];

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

#[test]
fn the_model_and_an_ensemble_detect_a_changed_response() {
    let edits = [
        edit(
            "seq-basic",
            "\"cversion\":4",
            "\"cversion\":5",
            "stat.cversion",
        ),
        edit(
            "watch-own-write",
            "NodeDataChanged",
            "NodeDeleted",
            "event.type",
        ),
        edit(
            "watch-child-create",
            "\"kind\":\"event\"",
            "\"kind\":\"closed\"",
            "closed",
        ),
        edit(
            "multi-fail-middle",
            "\"err\":-2",
            "\"err\":-3",
            "results[2].err",
        ),
        edit(
            "eph-expired-resume",
            "\"sessionId\":0",
            "\"sessionId\":1",
            "sessionId",
        ),
        edit(
            "eph-delete-in-flight",
            "\"path\":\"/g\"}",
            "\"path\":\"/h\"}",
            "path",
        ),
        edit("acl-roundtrip", "\"me:x\"", "\"me:y\"", "acl"),
        edit("acl-perm-bits", "\"err\":-102", "\"err\":0", "err"),
        edit(
            "stat-setacl",
            "\"aversion\":1",
            "\"aversion\":2",
            "stat.aversion",
        ),
        edit("auth-nocolon", "justuser\"]", "other\"]", "clientInfo"),
        edit(
            "auth-bad-scheme",
            "\"kind\":\"closed\"",
            "\"kind\":\"x\"",
            "closed",
        ),
        edit("ttl-args", "\"err\":-8", "\"err\":-6", "err"),
        edit(
            "container-basic",
            "NodeDeleted",
            "NodeCreated",
            "event.type",
        ),
        edit("pw-recursive", "NodeCreated", "NodeDeleted", "event.type"),
        edit("pw-remove", "\"err\":-121", "\"err\":0", "err"),
        edit("sw-exist", "\"zxid\":-1", "\"zxid\":3", "event.zxid"),
        edit("multiread", "\"err\":-101", "\"err\":-102", "err"),
        edit(
            "op-allchildren",
            "\"totalNumber\":7",
            "\"totalNumber\":8",
            "totalNumber",
        ),
        edit("quota-soft", "count=2,bytes=3", "count=2,bytes=4", "data"),
        edit("quota-hard-count", "\"err\":-125", "\"err\":0", "err"),
        edit(
            "data-size-1048575",
            "\"closed\":true",
            "\"err\":0",
            "closed",
        ),
        edit("pipe-ping", "\"xid\":-2", "\"xid\":3", "xid"),
    ];
    for edit in edits {
        edit.assert_detected(ON_MODEL);
        edit.assert_detected(ON_ENSEMBLE);
    }
}

/// An ensemble cannot detect these edits. Either the case needs a standalone server, or the edit
/// changes a zxid that only the model compares.
#[test]
fn the_model_detects_changes_that_an_ensemble_cannot() {
    let edits = [
        edit("watch-container-ttl", "\"zxid\":7", "\"zxid\":8", "zxid"),
        edit(
            "sess-connect",
            "\"timeout\":5000,\"sessionId\"",
            "\"timeout\":4999,\"sessionId\"",
            "timeout",
        ),
        edit("sys-reconfig", "\"err\":-123", "\"err\":-6", "err"),
        edit("check-standalone", "\"zxid\":-1", "\"zxid\":2", "zxid"),
    ];
    for edit in edits {
        edit.assert_detected(ON_MODEL);
    }
}

#[test]
fn a_changed_response_is_detected_over_tcp() {
    let edits = [
        edit(
            "seq-basic",
            "\"cversion\":4",
            "\"cversion\":5",
            "stat.cversion",
        ),
        edit(
            "watch-own-write",
            "NodeDataChanged",
            "NodeDeleted",
            "event.type",
        ),
        edit(
            "watch-child-create",
            "\"kind\":\"event\"",
            "\"kind\":\"closed\"",
            "closed",
        ),
    ];
    for edit in edits {
        let id = edit.case_id;
        for case in parse(&edit.apply()).expect(id) {
            match run_over_tcp(&case, Placement::Apart, 1) {
                OnEnsemble::Played(outcome) => assert_ne!(outcome.differences, [], "{id}"),
                other => panic!("{id}: {other:?}"),
            }
        }
    }
}

/// A case with a race accepts only the outcomes that its title lists.
#[test]
fn a_race_rejects_an_unlisted_outcome() {
    let unlisted_outcome = Edit {
        case_id: "pipe-setacl-stale-parent",
        from: "\"err\":0,\"name\":\"OK\",\"zxid\":6",
        to: "\"err\":0,\"name\":\"OK\",\"zxid\":7",
        field: "zxid",
    };
    unlisted_outcome.assert_detected(ON_MODEL);
}

#[test]
fn invalid_input_exits_with_2() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let file = dir.path().join("bad.jsonl");
    let name = file.to_str().expect("a UTF-8 path");
    for (text, expected_error) in [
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
            ran.err.contains(expected_error) && ran.err.contains("bad.jsonl"),
            "{}",
            ran.err
        );
    }
    assert_eq!(zabsim(["conform", "/nowhere/cases.jsonl"]).code, 2);
    assert_eq!(zabsim(["conform"]).code, 2);
    assert_eq!(zabsim(["conform", CASES_PATH, "--on", "moon"]).code, 2);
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
    assert_eq!(from_gzip, zabsim(["conform", CASES_PATH]));
    assert_eq!(from_gzip.code, 0);
}
