//! Tests the history checker on recordings of real servers. The checker must accept the recordings,
//! reconstruct the servers' own logs, and reject corrupted copies.

use super::recorded::{NAMES, file, recording};
use super::*;
use crate::intake::source::Source;
use serde_json::Value;
use zabsim_guarantees::TxnKind;
use zabsim_types::{ErrorCode, HistoryEvent, Op, Reply, Zxid};

fn check_history(recording: &Recording) -> CheckedHistory {
    check_recording(recording, &Settings::default()).expect("completions match invocations")
}

#[test]
fn recorded_histories_are_accepted() {
    // Four counts for each history: operations, updates with an unknown outcome, how many of those
    // updates took effect, and transactions without a reply.
    let expected = [
        (3_376, 0, 0, 2),
        (5_758, 0, 0, 6),
        (7_737, 0, 0, 15),
        (8_041, 14, 1, 15),
        (7_900, 2, 1, 15),
        (5_744, 3, 0, 7),
    ];
    for (name, expected) in NAMES.into_iter().zip(expected) {
        let checked = check_history(&recording(name));
        assert_eq!(checked.conflict, None, "{name}");
        assert_eq!(
            checked.verdict(),
            Verdict::Pass,
            "{name}: {:?}",
            checked.filled.fill
        );
        let filled = &checked.filled;
        let found = (
            checked.understood.operations,
            filled.unknown,
            filled.happened,
            filled.gaps,
        );
        assert_eq!(found, expected, "{name}");
        // A check that examined nothing proves nothing.
        let idle = |report: &&Report| report.examined == 0;
        let idle: Vec<&str> = checked
            .reports
            .iter()
            .filter(idle)
            .map(|report| report.name)
            .collect();
        let all_answered = filled.unknown == 0;
        // `timeliness` and all later checks need options or recipe steps, which these recordings
        // lack.
        let all = crate::checks::all(crate::applications::CHECKS).map(|check| check.name);
        let inapplicable_checks: Vec<&str> = all.skip_while(|name| *name != "timeliness").collect();
        for name in idle {
            assert!(
                inapplicable_checks.contains(&name) || all_answered && name == "unknown-outcomes",
                "{name}"
            );
        }
    }
}

/// A client lists only the root, and sees the container `/c` disappear. The checker must infer two
/// transactions: the session that owns `/c/x` expired, and then the server removed the empty `/c`.
#[test]
fn a_request_on_the_root_observes_removals_below_an_initial_container() {
    let verdict = |text: &str| {
        let recording = read(text.as_bytes(), &mut |_| {}).expect("the history is valid");
        check_history(&recording).verdict()
    };
    let history = include_str!("../../tests/data/initial-container.jsonl");
    assert_eq!(verdict(history), Verdict::Pass);
    let persistent = history.replace(r#","life":"container""#, "");
    assert_eq!(verdict(&persistent), Verdict::Fail);
}

#[test]
fn an_unused_container_may_disappear_only_if_the_release_removes_it() {
    let history = include_str!("../../tests/data/initial-container.jsonl");
    let lines = history.lines().filter(|line| !line.contains("/c/x"));
    let unused = (Vec::from_iter(lines).join("\n"))
        .replace(
            r#""sessions":[[7,6000]],"nodes":2"#,
            r#""sessions":[],"nodes":1"#,
        )
        .replace("[0,0,1]", "[0,0,0]")
        .replace("4294967302", "4294967301");
    for (age_ms, verdict) in [(300_000, Verdict::Pass), (0, Verdict::Fail)] {
        let setting = format!(r#""unused_container_ms":{age_ms}"#);
        let text = unused.replace(r#""unused_container_ms":0"#, &setting);
        let recording = read(text.as_bytes(), &mut |_| {}).expect("the history is valid");
        assert_eq!(check_history(&recording).verdict(), verdict, "{age_ms}");
    }
}

/// Quorum loss and session expiry leave many updates with unknown outcomes. Later responses must
/// guide the search to a log without enumerating all candidates. The third history comes from
/// ZooKeeper 3.8.0, whose events have no zxid and whose multi replies report a create2 as a create.
#[test]
fn many_lost_responses_need_no_exhaustive_search() {
    for (name, effort) in [
        ("r10-expiry-10c-3n", 10_000),
        ("r11-writeheavy-6c-3n-pipelined", 30_000),
        ("r13-v380-killleader-10c-3n", 5_000),
    ] {
        let judged = check_history(&recording(name));
        assert_eq!(judged.verdict(), Verdict::Pass, "{name}: {judged:?}");
        assert!(
            judged.filled.effort < effort,
            "{name}: {}",
            judged.filled.effort
        );
    }
}

/// Describes a transaction in the format of the servers' log.
fn describe(what: &TxnKind) -> String {
    match what {
        TxnKind::CreateSession { .. } => "createSession".into(),
        TxnKind::CloseSession => "closeSession".into(),
        TxnKind::Create { path, .. } => format!("create {path}"),
        TxnKind::Delete { path } => format!("delete {path}"),
        TxnKind::SetData { path, .. } => format!("setData {path}"),
        TxnKind::SetAcl { path, .. } => format!("setACL {path}"),
        TxnKind::Check { path } => format!("check {path}"),
        TxnKind::Multi { .. } => "multi".into(),
        TxnKind::Error { .. } => "error".into(),
    }
}

/// The reconstructed log equals the servers' log, except for transactions at the end of an epoch
/// that no client observed.
#[test]
fn the_reconstructed_log_matches_the_servers_log() {
    for name in NAMES {
        let filled = check_history(&recording(name)).filled;
        let mut source =
            Source::new(file(&format!("{name}.txnlog.jsonl.gz"))).expect("the file is valid gzip");
        let mut compared = 0;
        let mut unseen = 0;
        let mut actual = filled.witness.txns.iter().peekable();
        let mut last = Zxid::ZERO;
        while let Some(line) = source.take_line().expect("the file is valid UTF-8") {
            let txn: Value = serde_json::from_str(&line).expect("the line is valid JSON");
            let zxid = Zxid(txn["zxid"].as_u64().expect("the transaction has a zxid"));
            if txn["discarded"].as_bool() == Some(true) {
                continue;
            }
            let Some(own) = actual.next_if(|own| own.zxid == zxid) else {
                // No client observed this or any later transaction of the epoch.
                assert!(
                    actual
                        .peek()
                        .is_none_or(|own| own.zxid.epoch() > zxid.epoch()),
                    "{name}: {zxid} is missing"
                );
                unseen += 1;
                continue;
            };
            assert!(last < zxid);
            last = zxid;
            let kind = txn["type"].as_str().expect("the transaction has a type");
            let failed = kind == "error" || txn["failed"].as_bool() == Some(true);
            let path = txn["path"].as_str().unwrap_or_default();
            let expected = match kind {
                _ if failed => "error".to_owned(),
                "create" | "create2" | "createContainer" => format!("create {path}"),
                "delete" | "deleteContainer" => format!("delete {path}"),
                "setData" | "setACL" => format!("{kind} {path}"),
                "createSession" | "closeSession" | "multi" => kind.to_owned(),
                other => panic!("{name}: {other} at {zxid}"),
            };
            assert_eq!(describe(&own.what), expected, "{name} at {zxid}");
            compared += 1;
            if kind == "createSession" {
                // Do not compare the session ID, because clients cannot observe the order in which
                // sessions were created.
                continue;
            }
            let session = txn["session"]
                .as_str()
                .expect("a session is recorded")
                .trim_start_matches("0x");
            let session =
                u64::from_str_radix(session, 16).expect("the session ID is hexadecimal") as i64;
            if failed && own.session.0 != session {
                // If several lost requests would all have failed, the search cannot know which
                // session's request caused this error.
                unseen += 1;
                continue;
            }
            assert_eq!(own.session.0, session, "{name} at {zxid}: {expected}");
        }
        assert!(
            actual.next().is_none(),
            "{name}: the log has more transactions than the servers' log"
        );
        assert!(
            compared > 1_300 && unseen <= 1,
            "{name}: {compared}, {unseen}"
        );
    }
}

/// Turns the replies of about `wanted` updates into connection losses. The updates are evenly
/// spaced, and `seed` selects the first.
fn remove_replies(recording: &Recording, wanted: usize, seed: usize) -> Recording {
    let mut without_replies = recording.clone();
    let mut updates = BTreeMap::new();
    let mut answers = Vec::new();
    for (at, event) in recording.events.iter().enumerate() {
        match &event.kind {
            HistoryKind::Invoke { id, request } => {
                updates.insert(*id, request.is_update() && *request != Op::CloseSession);
            }
            HistoryKind::Ok { id, xid, .. } | HistoryKind::Fail { id, xid, .. } if updates[id] => {
                answers.push((at, *id, *xid));
            }
            _ => {}
        }
    }
    let stride = answers.len() / wanted;
    for (at, id, xid) in answers.iter().skip(seed % stride).step_by(stride) {
        without_replies.events[*at].kind = HistoryKind::Info {
            id: *id,
            error: ErrorCode::ConnectionLoss,
            sent: true,
            xid: Some(*xid),
        };
    }
    without_replies
}

/// Removed replies leave gaps in the log. The search identifies each gap's request by its effects.
#[test]
fn updates_without_replies_are_recovered() {
    for (name, wanted, seed) in [
        (NAMES[1], 10, 1),
        (NAMES[1], 60, 7),
        (NAMES[2], 40, 3),
        (NAMES[5], 40, 5),
    ] {
        let recording = recording(name);
        let whole = check_history(&recording).filled;
        let without_replies = check_history(&remove_replies(&recording, wanted, seed));
        assert_eq!(without_replies.conflict, None, "{name}, {wanted}");
        assert_eq!(
            without_replies.filled.fill,
            SearchResult::Whole,
            "{name}, {wanted}"
        );
        assert!(
            without_replies.filled.happened >= wanted as u64
                && without_replies.filled.gaps >= wanted as u64
        );
        let effects = |filled: &ReconstructedLog| -> Vec<(Zxid, String)> {
            let txns = filled.witness.txns.iter();
            txns.map(|txn| (txn.zxid, describe(&txn.what))).collect()
        };
        let (actual, expected) = (effects(&without_replies.filled), effects(&whole));
        let differ = actual
            .iter()
            .zip(&expected)
            .filter(|(one, other)| one != other)
            .count();
        assert_eq!(
            (actual.len(), differ),
            (expected.len(), 0),
            "{name}, {wanted}"
        );
    }
}

/// A search that reaches its effort limit yields "undecided", never a wrong verdict. The default
/// limit decides both the legal and the corrupted history.
#[test]
fn an_exhausted_budget_is_undecided() {
    let recording = recording(NAMES[1]);
    let right = remove_replies(&recording, 60, 2);
    let mut wrong = right.clone();
    let read = |(_, event): &(usize, &mut HistoryEvent)| {
        matches!(
            event.kind,
            HistoryKind::Ok {
                result: Reply::Data { .. },
                ..
            }
        )
    };
    let events = wrong.events.iter_mut().enumerate();
    let (at, last) = events
        .rev()
        .find(read)
        .expect("the history has a matching read");
    let HistoryKind::Ok {
        result: Reply::Data { stat, .. },
        ..
    } = &mut last.kind
    else {
        unreachable!("the search matched this variant");
    };
    stat.version += 7;

    for effort in [0, 20, 1_000, Settings::default().effort] {
        let settings = Settings {
            effort,
            ..Settings::default()
        };
        let right = check_recording(&right, &settings).expect("completions match invocations");
        let wrong = check_recording(&wrong, &settings).expect("completions match invocations");
        assert_ne!(right.verdict(), Verdict::Fail, "{effort}");
        assert_ne!(wrong.verdict(), Verdict::Pass, "{effort}");
        if effort == 0 {
            assert_eq!(wrong.verdict(), Verdict::Undecided);
            let doubt = wrong.doubt.as_ref().expect("a failure has an explanation");
            assert!(!doubt.message.is_empty());
        }
        if effort == Settings::default().effort {
            assert_eq!(right.verdict(), Verdict::Pass);
            assert_eq!(wrong.verdict(), Verdict::Fail);
            let conflict = wrong.conflict.expect("a failure has a conflict");
            let culprit = conflict.culprit.map(|at| conflict.parts[at].answer_line);
            assert_eq!(culprit, Some(recording.line_of_event[at]), "{conflict:?}");
        }
    }
}

/// Two setData requests lose their responses, and exactly one takes effect. A client watches the
/// first one's node and receives no event, so the search must choose the second.
#[test]
fn the_search_avoids_logs_that_lose_a_watch_event() {
    let event = |process: u32, kind: &str| {
        let session = process + 6;
        format!(r#"{{"time_us":5,"process":{process},"session":{session},{kind}}}"#)
    };
    let connected = r#""type":"session","change":{"change":"connected","server":1,"conn":1,"timeout_ms":6000,"reattached":false}"#;
    let invoke =
        |id: u32, request: &str| format!(r#""type":"invoke","id":{id},"request":{request}"#);
    let ok = |id: u32, zxid: u64, xid: u32, result: &str| {
        format!(r#""type":"ok","id":{id},"zxid":{zxid},"xid":{xid},"conn":1,"result":{result}"#)
    };
    let lost = |id: u32| {
        format!(r#""type":"info","id":{id},"error":"ConnectionLoss","sent":true,"xid":1"#)
    };
    let create = |path: &str| {
        format!(
            r#"{{"op":"create","path":"{path}","data":[],"mode":"persistent","with_stat":false}}"#
        )
    };
    let set = |path: &str| format!(r#"{{"op":"setData","path":"{path}","data":[1],"version":-1}}"#);
    let created = |path: &str| format!(r#"{{"reply":"created","path":"{path}","stat":null}}"#);
    let read = |version: u32, mzxid: u64| {
        format!(
            r#"{{"reply":"data","data":[],"stat":{{"czxid":4,"mzxid":{mzxid},"ctime":0,"mtime":0,"version":{version},"cversion":0,"aversion":0,"ephemeralOwner":0,"dataLength":0,"numChildren":0,"pzxid":4}}}}"#
        )
    };
    let get = r#"{"op":"getData","path":"/a","watch":true}"#;
    let mut events = vec![
        event(1, connected),
        event(2, connected),
        event(3, connected),
        event(1, &invoke(1, &create("/a"))),
        event(1, &ok(1, 4, 1, &created("/a"))),
        event(1, &invoke(2, &create("/b"))),
        event(1, &ok(2, 5, 2, &created("/b"))),
        event(1, &invoke(3, get)),
        event(1, &ok(3, 5, 3, &read(0, 4))),
        event(2, &invoke(4, &set("/a"))),
        event(3, &invoke(5, &set("/b"))),
        event(2, &lost(4)),
        event(3, &lost(5)),
        event(1, &invoke(6, &create("/c"))),
        event(1, &ok(6, 7, 4, &created("/c"))),
    ];
    let check_history = |events: &[String]| {
        let end = format!(r#"{{"time_us":99,"type":"end","events":{}}}"#, events.len());
        let lines = events.join("\n") + "\n" + &end;
        check(lines.as_bytes(), &Settings::default(), &mut |_| {}).expect("the history is valid")
    };
    let guessed = check_history(&events);
    assert_eq!(guessed.conflict, None);
    assert_eq!(guessed.filled.fill, SearchResult::Whole);
    let sixth = |checked: &CheckedHistory| {
        let mut txns = checked.filled.witness.txns.iter();
        let txn = txns.find(|txn| txn.zxid == Zxid(6));
        describe(&txn.expect("the update took effect").what)
    };
    assert_eq!(sixth(&guessed), "setData /b");

    // If a read shows that the watched node changed, the checker reports a lost watch event.
    let again = r#"{"op":"exists","path":"/a","watch":false}"#;
    let stat = r#"{"reply":"exists","stat":{"czxid":4,"mzxid":6,"ctime":0,"mtime":0,"version":1,"cversion":0,"aversion":0,"ephemeralOwner":0,"dataLength":1,"numChildren":0,"pzxid":4}}"#;
    events.push(event(1, &invoke(7, again)));
    events.push(event(1, &ok(7, 7, 5, stat)));
    let lost = check_history(&events);
    assert_eq!(lost.filled.fill, SearchResult::Torn { zxid: Zxid(6) });
    assert_eq!(lost.conflict.expect("a watch was lost").check, "watches");
}

/// A change that a watch event reported precedes any request that is invoked afterward.
#[test]
fn a_notified_change_precedes_later_requests() {
    let lines = r#"{"time_us":1,"process":1,"session":7,"type":"watch","zxid":6,"conn":1,"event":{"kind":"NodeDataChanged","path":"/a"}}
{"time_us":2,"process":2,"session":8,"type":"invoke","id":1,"request":{"op":"setData","path":"/b","data":[],"version":-1}}
{"time_us":2,"type":"end","events":2}"#;
    let recording = read(lines.as_bytes(), &mut |_| {}).expect("the history is valid");
    let history =
        History::new(&recording.events, &[], None).expect("completions match invocations");
    let known = super::constraints::Constraints::new(&history, &Default::default(), true);
    let lower_bounds: Vec<Zxid> = known
        .unanswered
        .iter()
        .map(|unanswered| unanswered.after_zxid)
        .collect();
    assert_eq!(lower_bounds, [Zxid(6)]);
}

/// After an expiry, a client asks for a new session. The servers may create that session even if
/// the history ends before the client learns of it.
#[test]
fn a_client_that_never_reconnects_is_sessionless_until_the_end() {
    let lines = r#"{"time_us":1,"process":1,"session":7,"type":"session","change":{"change":"connected","server":1,"conn":1,"timeout_ms":6000,"reattached":false}}
{"time_us":2,"process":1,"session":7,"type":"session","change":{"change":"expired"}}
{"time_us":2,"type":"end","events":2}"#;
    let recording = read(lines.as_bytes(), &mut |_| {}).expect("the history is valid");
    let history =
        History::new(&recording.events, &[], None).expect("completions match invocations");
    let constraints = super::constraints::Constraints::new(&history, &Default::default(), false);
    let intervals = constraints.sessionless_intervals;
    assert_eq!(intervals.len(), 1, "{intervals:?}");
    assert_eq!(intervals[0], 1..=u32::MAX);
}
