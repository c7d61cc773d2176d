//! Finds violations that the responses prove by themselves, without a transaction log.
//!
//! Each reply to an update carries its zxid, and transactions are ordered by zxid. Therefore:
//!
//! - No two updates share a zxid ([`ConflictContext::find_shared_zxid`]).
//! - An update that completed before another was invoked has the smaller zxid
//!   ([`ConflictContext::find_real_time_violation`]).
//! - On one connection, a watch event precedes every reply at its zxid or later, and events arrive
//!   in zxid order. No event is repeated unless the client uses persistent watches
//!   ([`ConflictContext::find_misordered_event`]).
//! - A client that resumes a session receives that session ([`ConflictContext::wrong_session`]).
//!
//! These checks need no search and no assumptions about unknown outcomes.

use super::conflict::{Conflict, ConflictContext, DiagnosedConflict};
use zabsim_collections::{CompactSort, Lookup, LookupSet};
use zabsim_guarantees::history::Step;
use zabsim_types::cause::{Cause, Code, Diagnosis};
use zabsim_types::{
    HistoryKind, Op, ProcessId, SessionChange, SessionId, WatchEvent, Zxid, diagnosis,
};

impl ConflictContext<'_, '_> {
    /// Finds a violation that holds regardless of the log, if there is one.
    pub fn find_conflict_without_log(self) -> Option<DiagnosedConflict> {
        let updates = self.updates();
        self.wrong_session()
            .or_else(|| self.find_shared_zxid(&updates))
            .or_else(|| self.find_real_time_violation(&updates))
            .or_else(|| self.find_misordered_event())
    }

    /// Finds a request to resume a session for which the server returned a different session.
    ///
    /// A history does not record which session a client requested, so this looks for two symptoms:
    /// a client's session changed on reconnecting, or a client resumed a session that was never
    /// opened. A history includes all clients, and its initial tree lists all earlier sessions, so
    /// a session that appears in neither cannot legally be resumed.
    pub fn wrong_session(self) -> Option<DiagnosedConflict> {
        let history = self.history;
        let initial = history
            .initial
            .iter()
            .flat_map(|tree| tree.sessions().keys());
        let mut opened: LookupSet<SessionId> = initial.copied().collect();
        // Each client's session, and the event at which it last connected.
        let mut current: Lookup<ProcessId, (SessionId, u32)> = Lookup::new();
        for (at, event) in (0u32..).zip(history.events) {
            let HistoryKind::Session {
                change: SessionChange::Connected { reattached, .. },
            } = event.kind
            else {
                continue;
            };
            let (client, session) = (event.process.0, event.session);
            let previous = current.insert(event.process, (session, at));
            let is_new = opened.insert(session);
            let sentence = match previous {
                _ if !reattached => continue,
                Some((requested, _)) if requested != session => format!(
                    "client {client} asked to resume session {requested}, but the server gave it session {session}"
                ),
                None if is_new => format!(
                    "client {client} asked to resume a session, but the server gave it session {session}, which no client had opened"
                ),
                _ => continue,
            };
            let events = previous.map(|(_, at)| at).into_iter().chain([at]);
            let answered = history.answered.iter();
            let before = answered.filter(|call| history.calls[**call as usize].done < at);
            let conflict = Conflict {
                check: "sessions".to_owned(),
                sentence,
                parts: self.in_order(events.filter_map(|at| self.event(at)).collect()),
                culprit: None,
                differences: Vec::new(),
                prefix: before.count() as u64,
            };
            return Some(
                conflict.with_cause(Cause::new(Code::ResumedOtherSession).about((
                    event.process,
                    previous.map(|(requested, _)| requested),
                    session,
                ))),
            );
        }
        None
    }

    /// The zxid and call index of each update with a reply, in zxid order.
    fn updates(self) -> Vec<(Zxid, u32)> {
        let answered = self.history.answered.iter();
        let updates = answered.filter(|at| self.history.calls[**at as usize].is_update());
        let mut zxids: Vec<(Zxid, u32)> = updates
            .map(|at| (self.history.calls[*at as usize].zxid, *at))
            .collect();
        zxids.compact_sort();
        zxids
    }

    fn find_shared_zxid(self, updates: &[(Zxid, u32)]) -> Option<DiagnosedConflict> {
        let pair = updates.windows(2).find(|pair| pair[0].0 == pair[1].0)?;
        let zxid = pair[0].0;
        let sentence = format!("two updates both returned zxid {zxid}");
        let conflict = self.describe_update_pair([pair[0].1, pair[1].1], sentence, zxid);
        Some(conflict.with_cause(Cause::new(Code::RepliesShareZxid).about(zxid)))
    }

    fn find_real_time_violation(self, updates: &[(Zxid, u32)]) -> Option<DiagnosedConflict> {
        let calls = &self.history.calls;
        // The zxid and call index of the update that was invoked last, among those scanned so far.
        let mut latest: Option<(Zxid, u32)> = None;
        for (zxid, at) in updates.iter().copied() {
            let call = &calls[at as usize];
            match latest {
                Some((before, other)) if call.done < calls[other as usize].invoked => {
                    let sentence = format!(
                        "an update returned before another was invoked, but its transaction \
                         {zxid} is ordered after {before}"
                    );
                    let conflict = self.describe_update_pair([at, other], sentence, before);
                    return Some(conflict.with_cause(
                        Cause::new(Code::RepliesAgainstRealTime).about((zxid, before)),
                    ));
                }
                Some((_, other)) if call.invoked <= calls[other as usize].invoked => {}
                _ => latest = Some((zxid, at)),
            }
        }
        None
    }

    /// Builds a conflict between the two updates whose call indexes are in `pair`. `zxid` is where
    /// the violation occurs.
    fn describe_update_pair(self, pair: [u32; 2], sentence: String, zxid: Zxid) -> Conflict {
        Conflict {
            check: "linearizable-writes".to_owned(),
            sentence,
            parts: self.in_order(pair.map(|at| self.call(at)).into()),
            culprit: None,
            differences: Vec::new(),
            prefix: self.answered_before(zxid),
        }
    }

    fn find_misordered_event(self) -> Option<DiagnosedConflict> {
        let history = self.history;
        let mut clients = vec![Observed::default(); history.clients().len()];
        for call in &history.calls {
            clients[call.client as usize].has_persistent_watch |=
                matches!(call.op(), Op::AddWatch { .. });
        }
        for (now, step) in history.steps() {
            let event = match step {
                Step::Done(at) => {
                    let call = &history.calls[at as usize];
                    let observed = &mut clients[call.client as usize];
                    if call.is_definite() && call.has_state_zxid() && call.zxid > observed.reply.0 {
                        observed.reply = (call.zxid, now);
                    }
                    continue;
                }
                Step::Event(event) => event,
            };
            let observed = &mut clients[history.client(event.process)];
            let (zxid, notification) = match &event.kind {
                HistoryKind::Session {
                    change: SessionChange::Connected { .. },
                } => {
                    observed.reset();
                    continue;
                }
                HistoryKind::Watch {
                    zxid: Some(zxid),
                    event,
                    ..
                } => (*zxid, event),
                _ => continue,
            };
            let Some((place, found)) = observed.find_conflicting_message(zxid, notification) else {
                observed.record_notification(zxid, notification, now);
                continue;
            };
            let parts = [place, now].into_iter().filter_map(|at| self.event(at));
            let what = &found.message;
            let conflict = Conflict {
                check: "watches".to_owned(),
                sentence: format!(
                    "client {} received {} for {} at zxid {zxid} {what}, on one connection",
                    event.process.0, notification.kind, notification.path
                ),
                parts: self.in_order(parts.collect()),
                culprit: None,
                differences: Vec::new(),
                prefix: self.answered_before(zxid),
            };
            let found = found.about_first((event.process, &notification.path, zxid));
            return Some(conflict.with_cause(found.cause.with("event", notification.kind)));
        }
        None
    }
}

/// The newest reply and watch events that a client has received on its current connection.
#[derive(Clone, Default)]
struct Observed<'a> {
    /// The highest zxid in a reply, and that reply's position in the history.
    reply: (Zxid, u32),
    /// The highest zxid in a watch event. `events` holds the events with that zxid.
    latest: Zxid,
    /// The events whose zxid is `latest`, each with its history position.
    events: Vec<(&'a WatchEvent, u32)>,
    /// Whether the client uses persistent watches, which may fire several times for one
    /// transaction.
    has_persistent_watch: bool,
}

impl<'a> Observed<'a> {
    /// Resets the state for a new connection.
    fn reset(&mut self) {
        let has_persistent_watch = self.has_persistent_watch;
        *self = Observed {
            has_persistent_watch,
            ..Observed::default()
        };
    }

    fn record_notification(&mut self, zxid: Zxid, event: &'a WatchEvent, now: u32) {
        if zxid > self.latest {
            self.latest = zxid;
            self.events.clear();
        }
        self.events.push((event, now));
    }

    /// Finds an earlier reply or event on this connection that `event`, at `zxid`, must not follow.
    /// Returns that message's history position and a description of the conflict.
    fn find_conflicting_message(&self, zxid: Zxid, event: &WatchEvent) -> Option<(u32, Diagnosis)> {
        let (state, place) = self.reply;
        if state >= zxid {
            return Some((
                place,
                diagnosis!(EventAfterReply, "after a reply with zxid {state}").about(state),
            ));
        }
        let (last, place) = self.events.last()?;
        if self.latest > zxid {
            let (kind, path, latest) = (last.kind, &last.path, self.latest);
            let what = diagnosis!(EventsOutOfOrder, "after {kind} for {path} at zxid {latest}")
                .about((path, latest))
                .with("earlier", kind);
            return Some((*place, what));
        }
        let same = |(other, _): &&(&WatchEvent, u32)| *other == event;
        let again = self.events.iter().find(same)?;
        (self.latest == zxid && !self.has_persistent_watch)
            .then(|| (again.1, diagnosis!(EventRepeated, "twice")))
    }
}

#[cfg(test)]
mod tests {
    use crate::znode::{CheckedHistory, Settings, check};
    use zabsim_types::run::Verdict;

    /// The start of a history in which two clients connect.
    const BEGIN: &str = r#"{"time_us":1,"process":1,"session":7,"type":"session","change":{"change":"connected","server":1,"conn":1,"timeout_ms":6000,"reattached":false}}
{"time_us":1,"process":2,"session":8,"type":"session","change":{"change":"connected","server":1,"conn":1,"timeout_ms":6000,"reattached":false}}
"#;

    /// Checks the history that consists of `BEGIN` and `lines`, with timestamps added.
    fn check_history(lines: &[&str]) -> CheckedHistory {
        let mut text = BEGIN.to_owned();
        for (at, line) in lines.iter().enumerate() {
            text += &line.replacen('{', &format!("{{\"time_us\":{},", at + 2), 1);
            text.push('\n');
        }
        let events = lines.len() + 2;
        text += &format!("{{\"time_us\":99,\"type\":\"end\",\"events\":{events}}}\n");
        check(text.as_bytes(), &Settings::default(), &mut |_| {}).expect("the history is valid")
    }

    /// Asserts that `lines` are legal. Then moves the line at index `moved.0` to index `moved.1`,
    /// and returns the message of the resulting violation.
    fn violation_after_move(lines: &[&str], moved: (usize, usize)) -> String {
        let right = check_history(lines);
        assert_eq!(right.verdict(), Verdict::Pass, "{:?}", right.conflict);
        let mut lines = lines.to_vec();
        let line = lines.remove(moved.0);
        lines.insert(moved.1, line);
        violation_message(&lines)
    }

    fn violation_message(lines: &[&str]) -> String {
        let wrong = check_history(lines);
        assert_eq!(wrong.verdict(), Verdict::Fail);
        // The conflict is a pair of operations, found without a search.
        let conflict = wrong.conflict.expect("a failure has a conflict");
        assert_eq!(conflict.parts.len(), 2, "{conflict:?}");
        conflict.sentence
    }

    const INVOKE_A: &str = r#"{"process":1,"session":7,"type":"invoke","id":1,"request":{"op":"create","path":"/a","data":[],"mode":"persistent","with_stat":false}}"#;
    const GOT_A: &str = r#"{"process":1,"session":7,"type":"ok","id":1,"zxid":4,"xid":1,"conn":1,"result":{"reply":"created","path":"/a","stat":null}}"#;
    const INVOKE_B: &str = r#"{"process":2,"session":8,"type":"invoke","id":2,"request":{"op":"create","path":"/b","data":[],"mode":"persistent","with_stat":false}}"#;
    const GOT_B: &str = r#"{"process":2,"session":8,"type":"ok","id":2,"zxid":3,"xid":1,"conn":1,"result":{"reply":"created","path":"/b","stat":null}}"#;

    #[test]
    fn updates_respect_real_time_order() {
        let sentence = violation_after_move(&[INVOKE_A, INVOKE_B, GOT_A, GOT_B], (1, 2));
        assert!(
            sentence.contains("returned before another was invoked"),
            "{sentence}"
        );
    }

    #[test]
    fn two_updates_cannot_share_a_zxid() {
        let again = GOT_B.replace("\"zxid\":3", "\"zxid\":4");
        let sentence = violation_message(&[INVOKE_A, INVOKE_B, GOT_A, &again]);
        assert!(sentence.contains("both returned zxid"), "{sentence}");
    }

    const WATCH_A: [&str; 2] = [
        r#"{"process":2,"session":8,"type":"invoke","id":1,"request":{"op":"exists","path":"/a","watch":true}}"#,
        r#"{"process":2,"session":8,"type":"fail","id":1,"zxid":2,"xid":1,"conn":1,"error":"NoNode"}"#,
    ];
    const WATCH_B: [&str; 2] = [
        r#"{"process":2,"session":8,"type":"invoke","id":2,"request":{"op":"exists","path":"/b","watch":true}}"#,
        r#"{"process":2,"session":8,"type":"fail","id":2,"zxid":2,"xid":2,"conn":1,"error":"NoNode"}"#,
    ];
    const CREATE_A_AND_B: [&str; 4] = [
        r#"{"process":1,"session":7,"type":"invoke","id":3,"request":{"op":"create","path":"/a","data":[],"mode":"persistent","with_stat":false}}"#,
        r#"{"process":1,"session":7,"type":"ok","id":3,"zxid":3,"xid":1,"conn":1,"result":{"reply":"created","path":"/a","stat":null}}"#,
        r#"{"process":1,"session":7,"type":"invoke","id":4,"request":{"op":"create","path":"/b","data":[],"mode":"persistent","with_stat":false}}"#,
        r#"{"process":1,"session":7,"type":"ok","id":4,"zxid":4,"xid":2,"conn":1,"result":{"reply":"created","path":"/b","stat":null}}"#,
    ];
    const EVENT_A: &str = r#"{"process":2,"session":8,"type":"watch","zxid":3,"conn":1,"event":{"kind":"NodeCreated","path":"/a"}}"#;
    const EVENT_B: &str = r#"{"process":2,"session":8,"type":"watch","zxid":4,"conn":1,"event":{"kind":"NodeCreated","path":"/b"}}"#;
    const SYNC: [&str; 2] = [
        r#"{"process":2,"session":8,"type":"invoke","id":5,"request":{"op":"sync","path":"/","mode":"leader"}}"#,
        r#"{"process":2,"session":8,"type":"ok","id":5,"zxid":3,"xid":3,"conn":1,"result":{"reply":"synced","path":"/"}}"#,
    ];

    #[test]
    fn an_event_precedes_replies_at_its_zxid() {
        let lines = [&WATCH_A[..], &CREATE_A_AND_B[..2], &[EVENT_A], &SYNC].concat();
        let sentence = violation_after_move(&lines, (4, 6));
        assert!(
            sentence.contains("after a reply with zxid ⟨0,3⟩"),
            "{sentence}"
        );
    }

    #[test]
    fn events_come_in_the_order_of_their_transactions() {
        let lines = [&WATCH_A[..], &WATCH_B, &CREATE_A_AND_B, &[EVENT_A, EVENT_B]].concat();
        let sentence = violation_after_move(&lines, (8, 9));
        assert!(
            sentence.contains("after NodeCreated for /b at zxid ⟨0,4⟩"),
            "{sentence}"
        );
    }

    #[test]
    fn an_event_comes_once() {
        let lines = [&WATCH_A[..], &CREATE_A_AND_B[..2], &[EVENT_A, EVENT_A]].concat();
        let sentence = violation_message(&lines);
        assert!(sentence.ends_with("twice, on one connection"), "{sentence}");
    }

    /// A persistent watch fires twice for two changes in one transaction.
    #[test]
    fn a_persistent_watch_may_repeat_an_event() {
        let watch = [
            r#"{"process":2,"session":8,"type":"invoke","id":1,"request":{"op":"addWatch","path":"/a","mode":"persistent"}}"#,
            r#"{"process":2,"session":8,"type":"ok","id":1,"zxid":3,"xid":1,"conn":1,"result":{"reply":"watchAdded"}}"#,
        ];
        let set = [
            r#"{"process":1,"session":7,"type":"invoke","id":4,"request":{"op":"multi","ops":[{"op":"setData","path":"/a","data":[1],"version":-1},{"op":"setData","path":"/a","data":[2],"version":-1}]}}"#,
            r#"{"process":1,"session":7,"type":"info","id":4,"error":"ConnectionLoss","sent":true,"xid":2}"#,
        ];
        let notification = EVENT_A
            .replace("Created", "DataChanged")
            .replace(":3", ":4");
        let lines = [
            &CREATE_A_AND_B[..2],
            &watch,
            &set,
            &[&notification, &notification],
        ]
        .concat();
        let checked = check_history(&lines);
        assert_eq!(checked.verdict(), Verdict::Pass, "{:?}", checked.conflict);
    }
}
