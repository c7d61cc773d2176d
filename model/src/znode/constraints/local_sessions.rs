//! Determines which sessions are in the log when the servers use local sessions
//! (`localSessionsEnabled`). A local session is known only to the server that created it.
//!
//! A local session is absent from the log until it first creates an ephemeral node. The server then
//! *upgrades* the session with a createSession transaction before that create. Closing a session
//! that was never upgraded is not a transaction.

use std::collections::BTreeMap;
use zabsim_collections::{Lookup, LookupSet};
use zabsim_guarantees::history::{Call, History};
use zabsim_guarantees::makes_ephemeral;
use zabsim_types::{Op, SessionId, Zxid};

/// The bounds on a session's lifetime that follow from the history.
#[derive(Clone, Copy, Debug)]
pub(crate) struct SessionLifetime {
    pub session: SessionId,
    /// An inclusive upper bound on the zxid that created the session, or `NO_STATE` if there is no
    /// bound.
    pub created_by: Zxid,
    /// The highest zxid in a response to the session.
    pub last_response_zxid: Zxid,
    /// The highest zxid in the session's watch events. The session ends at that zxid or later.
    pub last_event_zxid: Zxid,
    /// Whether the client was notified that the session expired.
    pub expired: bool,
    /// Whether the client closed the session and received a reply.
    pub closed: bool,
    /// The history position of the session's first connection, or `None` if it has none. This
    /// breaks ties in the order of creation.
    pub first_connected_at: Option<u32>,
    /// The negotiated timeout, or 0 if it is unknown.
    pub timeout_ms: u32,
}

impl SessionLifetime {
    /// The lifetime of a session about which the history has shown nothing yet.
    pub fn unconstrained(session: SessionId) -> SessionLifetime {
        SessionLifetime {
            session,
            created_by: Zxid::NO_STATE,
            last_response_zxid: Zxid::ZERO,
            last_event_zxid: Zxid::ZERO,
            expired: false,
            closed: false,
            first_connected_at: None,
            timeout_ms: 0,
        }
    }
}

/// The latest possible zxid of each session's upgrade, for the sessions that tried to create an
/// ephemeral node. The deadline is the zxid before the first such create that got a reply. If no
/// such create got a reply, the deadline is `NO_STATE`, because the session may still be local.
fn upgrade_deadlines(history: &History<'_>) -> BTreeMap<SessionId, Zxid> {
    let mut upgrades = BTreeMap::new();
    for call in history.calls.iter().filter(|call| requires_upgrade(call)) {
        let deadline = match call.is_definite() {
            true => Zxid(call.zxid.0.saturating_sub(1)),
            false => Zxid::NO_STATE,
        };
        let first = upgrades.entry(call.session).or_insert(deadline);
        *first = deadline.min(*first);
    }
    upgrades
}

fn requires_upgrade(call: &Call<'_>) -> bool {
    makes_ephemeral(call.op()) && call.session != SessionId::NONE
}

/// Marks the session closes that were not transactions, because their session was still local. A
/// local close repeats the server's current zxid instead of taking a new one. The history may not
/// show whether a session was upgraded. In that case, the session's close counts as a transaction
/// only if no other response has the same zxid.
pub(crate) fn mark_closes(history: &mut History<'_>) {
    let upgrades = upgrade_deadlines(history);
    let answered = history
        .answered
        .iter()
        .map(|at| &history.calls[*at as usize]);
    let mut response_counts: Lookup<Zxid, u32> = Lookup::new();
    let mut close_zxids: Lookup<SessionId, Zxid> = Lookup::new();
    for call in answered {
        *response_counts.entry(call.zxid).or_default() += 1;
        if *call.op() == Op::CloseSession {
            close_zxids.insert(call.session, call.zxid);
        }
    }
    let logged: LookupSet<SessionId> = upgrades
        .into_iter()
        .filter(|(session, deadline)| {
            let has_unique_zxid = close_zxids
                .get(session)
                .is_some_and(|zxid| response_counts[zxid] == 1);
            *deadline != Zxid::NO_STATE || has_unique_zxid
        })
        .map(|(session, _)| session)
        .collect();
    history.mark_closes(|session| logged.contains(&session));
}

/// Keeps the sessions in `all` that were or may have been upgraded, and sets their `created_by` to
/// the latest possible zxid of the upgrade.
pub(crate) fn lifetimes(history: &History<'_>, all: Vec<SessionLifetime>) -> Vec<SessionLifetime> {
    let upgrades = upgrade_deadlines(history);
    let upgraded = |lifetime: SessionLifetime| {
        let created_by = *upgrades.get(&lifetime.session)?;
        Some(SessionLifetime {
            created_by,
            ..lifetime
        })
    };
    all.into_iter().filter_map(upgraded).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::znode::{CheckedHistory, SearchResult, Settings, check, write};
    use zabsim_guarantees::TxnKind;
    use zabsim_types::run::Verdict;

    /// One session is upgraded by an ephemeral create, and the other stays local.
    const EVENTS: &str = r#"
{"time_us":1,"process":1,"session":7,"type":"session","change":{"change":"connected","server":1,"conn":1,"timeout_ms":6000,"reattached":false}}
{"time_us":1,"process":2,"session":8,"type":"session","change":{"change":"connected","server":1,"conn":1,"timeout_ms":6000,"reattached":false}}
{"time_us":2,"process":1,"session":7,"type":"invoke","id":1,"request":{"op":"create","path":"/a","data":[],"mode":"persistent","with_stat":false}}
{"time_us":3,"process":1,"session":7,"type":"ok","id":1,"zxid":1,"xid":1,"conn":1,"result":{"reply":"created","path":"/a","stat":null}}
{"time_us":4,"process":1,"session":7,"type":"invoke","id":2,"request":{"op":"create","path":"/a/e","data":[],"mode":"ephemeral","with_stat":false}}
{"time_us":5,"process":1,"session":7,"type":"ok","id":2,"zxid":3,"xid":2,"conn":1,"result":{"reply":"created","path":"/a/e","stat":null}}
{"time_us":6,"process":2,"session":8,"type":"invoke","id":3,"request":{"op":"create","path":"/b","data":[],"mode":"persistent","with_stat":false}}
{"time_us":7,"process":2,"session":8,"type":"ok","id":3,"zxid":4,"xid":1,"conn":1,"result":{"reply":"created","path":"/b","stat":null}}
{"time_us":8,"process":2,"session":8,"type":"invoke","id":4,"request":{"op":"closeSession"}}
{"time_us":9,"process":2,"session":8,"type":"ok","id":4,"zxid":4,"xid":2,"conn":1,"result":{"reply":"closed"}}
{"time_us":10,"process":1,"session":7,"type":"invoke","id":5,"request":{"op":"closeSession"}}
{"time_us":11,"process":1,"session":7,"type":"ok","id":5,"zxid":5,"xid":3,"conn":1,"result":{"reply":"closed"}}
{"time_us":11,"type":"end","events":12}
"#;

    fn check_history(local_sessions: bool) -> CheckedHistory {
        let configured = crate::reference::Settings {
            local_sessions,
            ..Default::default()
        };
        let options = crate::Options {
            settings: configured,
            ..Default::default()
        };
        let mut file = Vec::new();
        write(&mut file, &options, &[], None).expect("writing to memory succeeds");
        let file = String::from_utf8(file).expect("the text is valid UTF-8");
        let first = file
            .lines()
            .next()
            .expect("the file starts with the settings");
        let text = first.to_owned() + EVENTS;
        check(text.as_bytes(), &Settings::default(), &mut |_| {}).expect("the history is valid")
    }

    #[test]
    fn a_local_session_enters_the_log_with_its_first_ephemeral() {
        let checked = check_history(true);
        assert_eq!(checked.conflict, None);
        assert_eq!(checked.filled.fill, SearchResult::Whole);
        let txns = checked.filled.witness.txns.iter();
        let of_sessions: Vec<(u64, SessionId, bool)> = txns
            .filter_map(|txn| match txn.what {
                TxnKind::CreateSession { .. } => Some((txn.zxid.0, txn.session, true)),
                TxnKind::CloseSession => Some((txn.zxid.0, txn.session, false)),
                _ => None,
            })
            .collect();
        let seven = SessionId(7);
        assert_eq!(of_sessions, [(2, seven, true), (5, seven, false)]);
    }

    #[test]
    fn the_history_is_illegal_if_local_sessions_are_disabled() {
        assert_eq!(check_history(false).verdict(), Verdict::Fail);
    }
}
