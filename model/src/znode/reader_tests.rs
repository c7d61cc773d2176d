//! Tests the history reader. The reader must reject invalid input with its line number and the
//! actual and expected values, and must never panic.

use super::*;
use crate::checks::Staleness;
use crate::reference::digest;
use proptest::prelude::*;
use zabsim_guarantees::{CommittedLog, CommittedTxn, TxnKind};
use zabsim_types::{HistoryEvent, Xid, Zxid};

/// A small, legal history in the recorded format, which the tests modify.
const VALID_LINES: &[&str] = &[
    r#"{"i":0,"type":"meta","nodes":1,"server":"3.9.5","time_ns":1000}"#,
    r#"{"i":1,"type":"session","event":"connected","process":0,"session":"0x7","server":"127.0.0.1:2181","conn":1,"rseq":1,"time_ns":2000}"#,
    r#"{"i":2,"type":"invoke","process":0,"session":"0x7","id":1,"op":"create2","path":"/a","data":"x","mode":"persistent","acl":[[31,"world","anyone"]],"time_ns":3000}"#,
    r#"{"i":3,"type":"ok","process":0,"session":"0x7","id":1,"op":"create2","result":{"path":"/a","stat":{"czxid":2,"mzxid":2,"ctime":5,"mtime":5,"version":0,"cversion":0,"aversion":0,"ephemeralOwner":0,"dataLength":1,"numChildren":0,"pzxid":2}},"zxid":2,"xid":1,"conn":1,"rseq":2,"time_ns":4000}"#,
    r#"{"i":4,"type":"nemesis","process":-1,"op":"meteor","time_ns":5000}"#,
    r#"{"i":5,"type":"invoke","process":0,"session":"0x7","id":2,"op":"multi","ops":[{"op":"check","path":"/a","version":3},{"op":"delete","path":"/a","version":-1}],"time_ns":6000}"#,
    r#"{"i":6,"type":"fail","process":0,"session":"0x7","id":2,"result":{"results":[{"err":-103},{"err":-2}]},"zxid":3,"xid":2,"conn":1,"rseq":3,"time_ns":7000}"#,
    r#"{"i":7,"type":"invoke","process":0,"session":"0x7","id":3,"op":"delete","path":"/a","version":0,"time_ns":8000}"#,
    r#"{"i":8,"type":"info","process":0,"session":"0x7","id":3,"error":"ConnectionLoss","sent":true,"xid":3,"conn":1,"time_ns":9000}"#,
    r#"{"i":9,"type":"session","event":"disconnected","process":0,"session":"0x7","conn":1,"time_ns":9500}"#,
    r#"{"i":10,"type":"meta","event":"end","time_ns":10000}"#,
];

fn lines() -> Vec<String> {
    VALID_LINES.iter().map(|line| (*line).to_owned()).collect()
}

fn read_lines(lines: &[String]) -> Result<Recording, InputError> {
    read(lines.join("\n").as_bytes(), &mut |_| {})
}

#[test]
fn a_small_history_is_parsed_and_summarized() {
    let recording = read_lines(&lines()).expect("the history is valid");
    let checked =
        check_recording(&recording, &Settings::default()).expect("completions match invocations");
    assert!(checked.is_legal(), "{:?}", checked.conflict);
    let text = checked.understood.to_string();
    assert!(
        text.contains("3 operations of 1 clients in 1 sessions"),
        "{text}"
    );
    assert!(
        text.contains("2 completed, 1 updates of unknown outcome"),
        "{text}"
    );
    assert!(text.ends_with("faults: 1 × meteor"), "{text}");
}

/// Less common operations are parsed, and their results are compared with the model.
#[test]
fn uncommon_operations_are_parsed_and_checked() {
    // The two lines of a call. `asked` holds the request's fields, and `kind` is the type of the
    // completion.
    let call = |id: u64, asked: &str, kind: &str, result: &str, zxid: u64| {
        [
            format!(
                r#"{{"type":"invoke","process":0,"session":"0x7","id":{id},{asked},"time_ns":{}}}"#,
                id * 10_000
            ),
            format!(
                r#"{{"type":"{kind}","process":0,"session":"0x7","id":{id},"result":{result},"zxid":{zxid},"xid":{id},"conn":1,"time_ns":{}}}"#,
                id * 10_000 + 1
            ),
        ]
    };
    let stat = r#"{"czxid":2,"mzxid":2,"ctime":5,"mtime":5,"version":0,"cversion":0,"aversion":0,"ephemeralOwner":0,"dataLength":1,"numChildren":0,"pzxid":2}"#;
    let history = |data: &str| {
        let mut lines = lines();
        lines.truncate(4);
        let read = format!(
            r#"{{"results":[{{"err":0,"data":"{data}","stat":{stat}}},{{"children":[]}},{{"err":-101}}]}}"#
        );
        lines.extend(call(
            10,
            r#""op":"auth","scheme":"digest","auth":"me:secret""#,
            "ok",
            "{}",
            0,
        ));
        lines.extend(call(
            11,
            r#""op":"whoAmI""#,
            "ok",
            r#"{"clientInfo":[["ip","127.0.0.1"],["digest","me"]]}"#,
            2,
        ));
        lines.extend(call(
            12,
            r#""op":"multiRead","ops":[{"op":"getData","path":"/a"},{"op":"getChildren","path":"/a"},{"op":"getData","path":"/no"}]"#,
            "ok",
            &read,
            2,
        ));
        lines.extend(call(
            13,
            r#""op":"getEphemerals","path":"/""#,
            "ok",
            r#"{"ephemerals":[]}"#,
            2,
        ));
        lines.extend(call(
            14,
            r#""op":"getAllChildrenNumber","path":"/a""#,
            "ok",
            r#"{"totalNumber":0}"#,
            2,
        ));
        lines.extend(call(
            15,
            r#""op":"reconfig","joining":"server.2=x","configId":0"#,
            "fail",
            r#"{"error":"ReconfigDisabled"}"#,
            3,
        ));
        lines.push(
            VALID_LINES[10]
                .replace("10000", "900000")
                .replace("\"i\":10,", ""),
        );
        lines
    };
    let check_history = |data: &str| {
        let recording = read_lines(&history(data)).expect("the history is valid");
        check_recording(&recording, &Settings::default()).expect("completions match invocations")
    };
    let right = check_history("x");
    assert!(right.is_legal(), "{:?}", right.conflict);
    assert_eq!(right.understood.operations, 7);
    let wrong = check_history("y");
    let conflict = wrong.conflict.expect("the data differs");
    assert_eq!(conflict.check, "snapshot-reads");
    let culprit = conflict.culprit.expect("the conflict identifies the read");
    assert_eq!(conflict.parts[culprit].line, 9);
}

#[test]
fn errors_report_their_line() {
    let replaced = |line: usize, from: &str, to: &str| {
        let mut lines = lines();
        assert!(lines[line - 1].contains(from), "{from}");
        lines[line - 1] = lines[line - 1].replace(from, to);
        lines
    };
    let without = |line: usize| {
        let mut lines = lines();
        lines.remove(line - 1);
        lines
    };
    let cases = [
        (without(11), 11, "has no end marker"),
        (without(1), 1, "expected `meta`"),
        (without(3), 3, "call 1 completes, but was never invoked"),
        (
            replaced(6, "\"id\":2", "\"id\":1"),
            6,
            "call 1 is invoked a second time; the first invocation is on line 3",
        ),
        (
            replaced(7, "\"id\":2", "\"id\":1"),
            7,
            "call 1 (line 3) completes a second time",
        ),
        (
            replaced(7, "\"process\":0", "\"process\":4"),
            7,
            "call 2 of process 0 (line 6) is completed by process 4",
        ),
        (replaced(6, "\"i\":5", "\"i\":4"), 6, "follows index 4"),
        (
            replaced(4, "4000", "99000000000000"),
            6,
            "the clock goes back",
        ),
        (replaced(6, "time_ns", "time_us"), 6, "mixed clocks"),
        (
            replaced(4, "\"op\":\"create2\"", "\"op\":\"delete\""),
            4,
            "call 1 completes as `delete`, but line 3 invokes it as `create2`",
        ),
        (
            replaced(7, "\"rseq\":3", "\"rseq\":2"),
            7,
            "process 0 has a duplicate `rseq` 2; the first is on line 4",
        ),
        (
            replaced(
                9,
                "\"type\":\"info\"",
                "\"zxid\":3,\"result\":{\"error\":\"NoNode\",\"code\":-102},\"type\":\"fail\"",
            ),
            9,
            "`code` is -102; expected -101, the code of NoNode",
        ),
        (
            replaced(
                5,
                "\"type\":\"nemesis\",\"process\":-1,\"op\":\"meteor\"",
                "\"type\":\"watch\",\"process\":0,\"session\":\"0x8\",\"event\":\"NodeCreated\",\"path\":\"/a\",\"zxid\":2,\"conn\":1",
            ),
            5,
            "which process 0 never had",
        ),
        (
            replaced(6, "\"op\":\"multi\"", "\"op\":\"flutter\""),
            6,
            "unknown operation `flutter`; expected one of create,",
        ),
        (
            replaced(6, "\"op\":\"check\"", "\"op\":\"chek\""),
            6,
            "unknown operation `chek`",
        ),
        (
            replaced(3, "\"mode\":\"persistent\"", "\"mode\":\"eternal\""),
            3,
            "unknown mode `eternal` for create2",
        ),
        (
            replaced(3, "\"path\":\"/a\",", ""),
            3,
            "`path` is missing; expected a string",
        ),
        (
            replaced(3, "[31,", "[\"all\","),
            3,
            "expected [permissions, \"scheme\", \"id\"]",
        ),
        (
            replaced(4, "\"czxid\":2", "\"czxid\":-2"),
            4,
            "`czxid` is -2; expected a non-negative integer",
        ),
        (
            replaced(4, "\"zxid\":2,\"xid\"", "\"xid\""),
            4,
            "`zxid` is missing",
        ),
        (
            replaced(7, "-103", "-999"),
            7,
            "unknown ZooKeeper error code -999",
        ),
        (
            replaced(2, "\"connected\"", "\"conected\""),
            2,
            "unknown session event `conected`",
        ),
        (replaced(2, "0x7", "seven"), 2, "a hexadecimal number"),
        (
            replaced(8, "\"invoke\"", "\"invok\""),
            8,
            "unknown line type `invok`; expected one of meta, invoke,",
        ),
        (
            vec!["PK\u{3}\u{4} garbage".to_owned()],
            0,
            "this is a zip archive\nhint: extract it first",
        ),
        (vec![], 0, "the file is empty"),
    ];
    for (lines, line, what) in cases {
        let input_error = read_lines(&lines).expect_err(what);
        assert!(
            input_error.what.to_string().contains(what),
            "{input_error} does not contain: {what}"
        );
        assert_eq!(input_error.line, line, "{input_error}");
    }
    let cut = VALID_LINES.join("\n");
    let input_error = read(&cut.as_bytes()[..cut.len() - 9], &mut |_| {})
        .expect_err("a truncated file is rejected");
    assert_eq!(
        (
            input_error.line,
            input_error
                .what
                .to_string()
                .contains("incomplete JSON object")
        ),
        (11, true),
        "{input_error}"
    );
}

/// A multi result's header, error code and error name must agree. A sync must return the requested
/// path. A notification's state must be `SyncConnected`.
#[test]
fn inconsistent_fields_are_rejected() {
    let invocation = r#"{"i":5,"type":"invoke","process":0,"session":"0x7","id":2,"op":"multi","ops":[{"op":"create2","path":"/b","data":"y"},{"op":"delete","path":"/a","version":0}],"time_ns":6000}"#;
    let multi = |results: &str, invocation: Option<&str>| {
        let mut lines = lines();
        if let Some(invocation) = invocation {
            lines[5] = invocation.to_owned();
        }
        let two = r#"[{"err":-103},{"err":-2}]"#;
        lines[6] = lines[6].replace(two, &format!("[{results}]"));
        read_lines(&lines).map(drop)
    };
    let stat = r#""stat":{"czxid":3,"mzxid":3,"ctime":5,"mtime":5,"version":0,"cversion":0,"aversion":0,"ephemeralOwner":0,"dataLength":1,"numChildren":0,"pzxid":3}"#;
    let with_create_fields = |part: &str| {
        let results =
            format!("{{\"path\":\"/b\",{stat}{part}}},{{\"type\":\"delete\",\"hdr_err\":0}}");
        multi(&results, Some(invocation))
    };
    let error = |more: &str| multi(&format!("{{\"err\":-103{more}}},{{\"err\":-2}}"), None);
    let valid = [
        error(r#","type":"error","hdr_err":-103,"name":"BadVersion""#),
        multi(
            r#"{"type":"error","hdr_err":0,"err":0,"name":"OK"},{"err":-101,"name":"NoNode"}"#,
            None,
        ),
        with_create_fields(r#","type":"create2","hdr_err":0"#),
        with_create_fields(r#","type":"createContainer""#),
    ];
    for read in valid {
        assert_eq!(read, Ok(()));
    }
    let replaced = |line: usize, by: &str| {
        let mut lines = lines();
        lines[line - 1] = by.to_owned();
        read_lines(&lines).map(drop)
    };
    let notified = |state: &str| {
        let line = r#"{"i":4,"type":"watch","process":0,"session":"0x7","event":"NodeCreated","state":"STATE","path":"/a","zxid":2,"conn":1,"time_ns":5000}"#;
        replaced(5, &line.replace("STATE", state))
    };
    let synced = |path: &str| {
        let mut lines = lines();
        lines[5] = r#"{"i":5,"type":"invoke","process":0,"session":"0x7","id":2,"op":"sync","path":"/a","time_ns":6000}"#.to_owned();
        lines[6] = format!(
            r#"{{"i":6,"type":"ok","process":0,"session":"0x7","id":2,"result":{{"path":"{path}"}},"zxid":3,"xid":2,"conn":1,"time_ns":7000}}"#
        );
        read_lines(&lines).map(drop)
    };
    assert_eq!((notified("SyncConnected"), synced("/a")), (Ok(()), Ok(())));
    let invalid = [
        (
            error(r#","hdr_err":-101"#),
            7,
            "has the error -101 in its header (`hdr_err`), but its `err` is -103",
        ),
        (error(r#","hdr_err":0"#), 7, "its `err` is -103"),
        (
            with_create_fields(r#","hdr_err":-110"#),
            7,
            "has the error -110 in its header (`hdr_err`), but it has no `err`",
        ),
        (
            error(r#","name":"NoNode""#),
            7,
            "has the error name NoNode, but code -103 is BadVersion",
        ),
        (
            error(r#","type":"check""#),
            7,
            "has `type` check; expected error, because the operation failed with BadVersion",
        ),
        (
            with_create_fields(r#","type":"delete""#),
            7,
            "has `type` delete; expected create2, because the operation succeeded",
        ),
        (
            with_create_fields(r#","type":"error""#),
            7,
            "has `type` error; expected",
        ),
        (
            with_create_fields(r#","type":"create""#),
            7,
            "has `type` create; expected",
        ),
        (
            notified("Disconnected"),
            5,
            "has `state` Disconnected; expected SyncConnected",
        ),
        (
            synced("/b"),
            7,
            "a sync of /a returned the `path` /b; expected the requested path",
        ),
    ];
    for (read, line, what) in invalid {
        let input_error = read.expect_err(what);
        assert!(
            input_error.what.to_string().contains(what),
            "{input_error} does not contain: {what}"
        );
        assert_eq!(input_error.line, line, "{input_error}");
    }
}

#[test]
fn a_truncated_gzip_file_is_rejected() {
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/tests/data/histories/r12-restart-5c-1n.jsonl.gz"
    );
    let bytes = std::fs::read(path).expect("the test data is readable");
    let input_error =
        read(&bytes[..bytes.len() / 2], &mut |_| {}).expect_err("a truncated file is rejected");
    assert!(
        input_error.line > 100 && input_error.what.to_string().contains("cannot read further"),
        "{input_error}"
    );
}

/// Serializes events as a zabsim run does, but omits the settings line.
fn in_native_format(events: &[HistoryEvent]) -> Vec<String> {
    let mut file = Vec::new();
    write(&mut file, &Options::default(), events, None).expect("writing to memory succeeds");
    let text = String::from_utf8(file).expect("the text is valid UTF-8");
    text.lines().skip(1).map(str::to_owned).collect()
}

/// Truncating a file removes its end marker, and removing an event line contradicts the marker's
/// count.
#[test]
fn a_truncated_native_history_is_rejected() {
    let own = in_native_format(&read_lines(&lines()).expect("the history is valid").events);
    let count = own.len() - 1;
    for kept in 1..own.len() {
        let input_error =
            read_lines(&own[..kept]).expect_err("a file truncated at a line break is rejected");
        let what =
            "the file is truncated: it has no end marker (type `end`, with the number of events)";
        assert!(
            input_error.what.to_string().starts_with(what),
            "{input_error}"
        );
        assert_eq!(input_error.line, kept as u64 + 1);
    }
    for left_out in 0..count {
        let mut lines = own.clone();
        lines.remove(left_out);
        let input_error = read_lines(&lines).expect_err("a file with a missing line is rejected");
        let counted = format!(
            "the end marker counts {count} events, but the file has {}",
            count - 1
        );
        let pairs = ["was never invoked", &counted];
        assert!(
            pairs
                .iter()
                .any(|what| input_error.what.to_string().contains(what)),
            "{input_error}"
        );
    }
    let mut more = own.clone();
    more.push(own[0].clone());
    let input_error = read_lines(&more).expect_err("a line after the end marker is rejected");
    assert_eq!(
        input_error.to_string(),
        format!(
            "line {}: unexpected line after the end marker (type `end`)",
            count + 2
        )
    );
}

/// In both formats, the reader counts nemesis (fault) lines, but does not validate their content or
/// timestamps.
#[test]
fn nemesis_lines_are_never_errors() {
    let recorded = lines();
    let own = in_native_format(&read_lines(&recorded).expect("the history is valid").events);
    let notes = [
        r#"{"type":"nemesis","op":"meteor"}"#,
        r#"{"type":"nemesis","process":-1,"op":"meteor","time_ns":7}"#,
        r#"{"type":"nemesis","f":"meteor","time_us":7}"#,
        r#"{"type":"impact","process":"nemesis","kind":"meteor","value":{"of":[1,2]}}"#,
        r#"{"type":"info","process":-1,"op":"meteor"}"#,
    ];
    for (lines, before) in [(recorded, 1), (own, 0)] {
        for note in notes {
            for at in 1..lines.len() {
                let mut lines = lines.clone();
                lines.insert(at, note.to_owned());
                let recording = read_lines(&lines)
                    .unwrap_or_else(|input_error| panic!("{note}: {input_error}"));
                assert_eq!(recording.notes["meteor"], before + 1, "{note}");
            }
        }
        let mut lines = lines.clone();
        lines.insert(1, notes[0].replace("nemesis", "meteor"));
        assert!(
            read_lines(&lines).is_err(),
            "the line is not marked as a nemesis event"
        );
    }
}

/// An incomplete multi result parses, but is not a legal response.
#[test]
fn a_partial_multi_result_is_illegal() {
    let two = r#""results":[{"err":-103},{"err":-2}]"#;
    let invocation = r#"{"i":5,"type":"invoke","process":0,"session":"0x7","id":2,"op":"multi","ops":[{"op":"create","path":"/b","data":"y"},{"op":"delete","path":"/a","version":0}],"time_ns":6000}"#;
    let check_history = |invocation: Option<&str>, results: &str| {
        let mut lines = lines();
        if let Some(invocation) = invocation {
            lines[5] = invocation.to_owned();
        }
        lines[6] = lines[6].replace(two, results);
        let recording =
            read_lines(&lines).unwrap_or_else(|input_error| panic!("{results}: {input_error}"));
        check_recording(&recording, &Settings::default()).expect("completions match invocations")
    };
    let whole = r#""results":[{"path":"/b"},{}]"#;
    assert!(check_history(Some(invocation), whole).is_legal());
    assert!(check_history(None, two).is_legal());
    let partial_results = [
        (None, r#""results":[{"err":-103}]"#),
        (None, r#""results":[{"err":-103},{"err":-2},{"err":-2}]"#),
        (None, r#""results":[]"#),
        (None, r#""results":[{"err":-103},null]"#),
        (Some(invocation), r#""results":[{"path":"/b"}]"#),
        (Some(invocation), r#""results":[{"path":"/b"},null]"#),
        (Some(invocation), r#""results":[{},{}]"#),
        (
            Some(invocation),
            r#""results":[{"path":"/b"},{},{"path":"/c"}]"#,
        ),
        (
            Some(invocation),
            r#""results":[{"path":"/b"},{"err":-103}]"#,
        ),
    ];
    for (invocation, results) in partial_results {
        let checked = check_history(invocation, results);
        assert_eq!(checked.verdict(), Verdict::Fail, "{results}");
        let conflict = checked.conflict.expect("a failure has a conflict");
        let lines: Vec<(u64, u64)> = (conflict.parts.iter())
            .map(|part| (part.line, part.answer_line))
            .collect();
        assert!(lines.contains(&(6, 7)), "{results}: {conflict:?}");
    }
}

/// An `addAuth` without a response may apply to later requests.
#[test]
fn an_auth_without_a_response_may_apply() {
    let list = format!(
        r#"[[1,"world","anyone"],[31,"digest","{}"]]"#,
        digest("me:secret")
    );
    let add_auth = r#"{"type":"invoke","process":0,"session":"0x7","id":20,"op":"auth","scheme":"digest","auth":"me:secret","time_ns":4100}"#;
    let set = r#"{"type":"invoke","process":0,"session":"0x7","id":21,"op":"setData","path":"/a","data":"new","version":-1,"time_ns":4200}"#;
    let lost = r#"{"type":"session","event":"disconnected","process":0,"session":"0x7","conn":1,"time_ns":5200}"#;
    let other = r#"{"type":"session","event":"connected","process":1,"session":"0x8","server":"127.0.0.1:2181","conn":1,"rseq":1,"time_ns":6000}"#;
    let exists_request = r#"{"type":"invoke","process":1,"session":"0x8","id":30,"op":"exists","path":"/a","time_ns":6100}"#;
    let exists_reply = r#"{"type":"ok","process":1,"session":"0x8","id":30,"result":{"stat":{"czxid":2,"mzxid":3,"ctime":5,"mtime":6,"version":1,"cversion":0,"aversion":0,"ephemeralOwner":0,"dataLength":3,"numChildren":0,"pzxid":2}},"zxid":4,"xid":1,"conn":1,"rseq":2,"time_ns":6200}"#;
    let check_history = |more: &[&str]| {
        let mut all = lines();
        all.truncate(4);
        all[2] = all[2].replace(r#"[[31,"world","anyone"]]"#, &list);
        all.extend(more.iter().map(|line| (*line).to_owned()));
        all.push(r#"{"type":"meta","event":"end","time_ns":10000}"#.to_owned());
        let recording = read_lines(&all).unwrap_or_else(|input_error| panic!("{input_error}"));
        check_recording(&recording, &Settings::default()).expect("completions match invocations")
    };
    let proven = check_history(&[add_auth, set, lost, other, exists_request, exists_reply]);
    assert!(proven.is_legal(), "{:?}", proven.conflict);
    let unproven = check_history(&[set, lost, other, exists_request, exists_reply]);
    assert_eq!(unproven.verdict(), Verdict::Fail);
    let too_late = check_history(&[set, add_auth, lost, other, exists_request, exists_reply]);
    assert_eq!(too_late.verdict(), Verdict::Fail);
}

/// `read` also parses the format in which zabsim saves histories.
#[test]
fn native_histories_are_parsed() {
    let recording = read_lines(&lines()).expect("the history is valid");
    let own = in_native_format(&recording.events);
    let again = read_lines(&own).expect("the native history is valid");
    assert_eq!(
        (again.format, &again.events),
        (Format::Own, &recording.events)
    );
    let checked =
        check_recording(&again, &Settings::default()).expect("completions match invocations");
    assert!(checked.is_legal(), "{:?}", checked.conflict);
    let mut twice = own.clone();
    twice.insert(2, own[1].clone());
    let input_error = read_lines(&twice).expect_err("a second invocation is rejected");
    assert_eq!(
        input_error.to_string(),
        "line 3: call 1 is invoked a second time; the first invocation is on line 2"
    );
}

/// A notification that was written after a later reply moves to the position that its receive
/// sequence number (`rseq`) specifies.
#[test]
fn notifications_are_reordered_by_rseq() {
    let mut lines = lines();
    let watch = r#"{"type":"watch","process":0,"session":"0x7","event":"NodeCreated","path":"/a","zxid":2,"conn":1,"rseq":2,"time_ns":4500}"#;
    lines.insert(4, watch.to_owned());
    lines[3] = lines[3].replace("\"rseq\":2", "\"rseq\":3");
    lines[7] = lines[7].replace("\"rseq\":3", "\"rseq\":4");
    let events = read_lines(&lines).expect("the history is valid").events;
    let place = events
        .iter()
        .position(|event| matches!(event.kind, HistoryKind::Watch { .. }));
    assert_eq!(place, Some(2), "before the reply that came after it");
}

proptest! {
    /// Corrupted lines yield an error or a history, never a panic.
    #[test]
    fn mangled_lines_never_panic(edits in prop::collection::vec((0..11usize, any::<prop::sample::Index>(), any::<u8>(), 0..5u8), 1..4)) {
        let mut lines: Vec<Vec<u8>> = VALID_LINES.iter().map(|line| line.as_bytes().to_vec()).collect();
        for (line, at, byte, edit_kind) in edits {
            let other = lines[(line * 7 + 3) % 11].clone();
            let text = &mut lines[line];
            let place = at.index(text.len().max(1)).min(text.len());
            match edit_kind {
                0 => text.truncate(place),
                1 => text.insert(place, byte),
                2 if place < text.len() => text[place] = byte,
                // Replacing a digit with another keeps the JSON valid.
                3 => {
                    if let Some(digit) = text.iter_mut().skip(place).find(|b| b.is_ascii_digit()) {
                        *digit = b'0' + byte % 10;
                    }
                }
                _ => *text = other,
            }
        }
        if let Ok(recording) = read(&lines.join(&b'\n')[..], &mut |_| {}) {
            let settings = Settings { effort: 10_000, ..Settings::default() };
            let _ = check_recording(&recording, &settings);
        }
    }
}

/// The server settings must appear once, on the first line, with known keys.
#[test]
fn server_settings_are_validated() {
    let event = r#"{"time_us":5,"process":1,"session":7,"type":"session","change":{"change":"disconnected"}}"#;
    let configured = crate::reference::Settings {
        local_sessions: true,
        first_configuration: Some("version=0".into()),
        ..Default::default()
    };
    let options = Options {
        settings: configured.clone(),
        quiet_end: true,
        staleness: Some(Staleness {
            bound_ms: 70,
            unrest: vec![(Time(1), Time(2))],
        }),
        identities: vec![Id::new("ip", "127.0.0.1")],
        // The reader infers this option from the watch events, and the history has none.
        events_name_changes: false,
        applications: crate::applications::CHECKS,
        ..Options::default()
    };
    let mut file = Vec::new();
    write(&mut file, &options, &[], None).expect("writing to memory succeeds");
    let text = String::from_utf8(file).expect("the text is valid UTF-8");
    let (line, empty_end) = text
        .trim_end()
        .split_once('\n')
        .expect("the file has two lines");
    let lines = |lines: &[&str]| {
        let lines: Vec<String> = lines.iter().map(|line| (*line).to_owned()).collect();
        read_lines(&lines)
    };
    let end = r#"{"time_us":5,"type":"end","events":1}"#;
    let recording = lines(&[line, event, end]).expect("the history is valid");
    assert_eq!(recording.events.len(), 1);
    assert_eq!(options_for(&recording), options);
    let old_format = lines(&[
        r#"{"time_us":0,"type":"settings","settings":SETTINGS}"#
            .replace(
                "SETTINGS",
                &serde_json::to_string(&configured).expect("JSON conversion succeeds"),
            )
            .as_str(),
        empty_end,
    ]);
    let old_format = options_for(&old_format.expect("the history is valid"));
    assert_eq!(
        (old_format.settings, old_format.quiet_end),
        (configured, false)
    );
    let without = lines(&[event, end]).expect("the history is valid");
    assert_eq!(options_for(&without).settings, Default::default());

    let refused = |text: &[&str]| {
        lines(text)
            .expect_err("the history is rejected")
            .to_string()
    };
    let twice = refused(&[line, event, line]);
    assert!(
        twice.starts_with("line 3: duplicate `settings` line"),
        "{twice}"
    );
    let late = refused(&[event, line]);
    assert!(
        late.starts_with("line 2: misplaced `settings` line"),
        "{late}"
    );
    let unknown = line.replace("local_sessions", "lokal_sessions");
    let unknown = refused(&[&unknown, event]);
    assert!(
        unknown.starts_with("line 1: invalid server settings: unknown field `lokal_sessions`"),
        "{unknown}"
    );
    let extra_field = line.replacen("\"time_us\"", "\"servers\":3,\"time_us\"", 1);
    let extra_field = refused(&[&extra_field, event]);
    assert!(
        extra_field.contains("unknown field `servers`"),
        "{extra_field}"
    );
}

/// A saved log must follow the events, be in zxid order and match the end marker's count.
#[test]
fn the_log_follows_the_events_in_zxid_order() {
    let txn = |zxid: u64| CommittedTxn {
        zxid: Zxid(zxid),
        session: SessionId(7),
        cxid: Xid(1),
        time_ms: 5,
        what: TxnKind::Delete { path: "/a".into() },
    };
    let log = CommittedLog {
        txns: vec![txn(3), txn(4)],
    };
    let event: HistoryEvent = serde_json::from_str(
        r#"{"time_us":5,"process":1,"session":7,"type":"session","change":{"change":"disconnected"}}"#,
    )
    .expect("the event is valid");
    let written = |log| {
        let mut file = Vec::new();
        let events = std::slice::from_ref(&event);
        write(&mut file, &Options::default(), events, log).expect("writing to memory succeeds");
        let text = String::from_utf8(file).expect("the text is valid UTF-8");
        text.lines().map(str::to_owned).collect::<Vec<String>>()
    };
    let good = written(Some(&log));
    let recording = read_lines(&good).expect("the history is valid");
    assert_eq!(recording.log.as_ref(), Some(&log));
    assert_eq!(recording.events.len(), 1);
    assert_eq!(
        read_lines(&written(None))
            .expect("the history is valid")
            .log,
        None
    );

    let refused = |order: &[usize]| {
        let lines: Vec<String> = order.iter().map(|at| good[*at].clone()).collect();
        read_lines(&lines)
            .expect_err("the history is rejected")
            .to_string()
    };
    // The lines are the settings, the event, both transactions and the end marker.
    let swapped = refused(&[0, 1, 3, 2, 4]);
    assert!(
        swapped.starts_with("line 4: transaction ⟨0,3⟩ follows ⟨0,4⟩"),
        "{swapped}"
    );
    let twice = refused(&[0, 1, 2, 2, 4]);
    assert!(twice.starts_with("line 4: transaction ⟨0,3⟩"), "{twice}");
    let late = refused(&[0, 2, 1, 3, 4]);
    assert!(
        late.starts_with("line 3: unexpected event after the log"),
        "{late}"
    );
    let few = refused(&[0, 1, 2, 4]);
    assert!(
        few.starts_with("line 4: the end marker counts 2 transactions, but the file has 1"),
        "{few}"
    );
    let mut odd = good.clone();
    odd[2] = odd[2].replace("delete", "forget");
    let odd = read_lines(&odd)
        .expect_err("the history is rejected")
        .to_string();
    assert!(
        odd.starts_with("line 3: invalid log transaction: unknown variant `forget`"),
        "{odd}"
    );
}
