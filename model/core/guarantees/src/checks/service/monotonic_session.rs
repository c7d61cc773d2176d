//! Monotonic session: a session never sees an older state than before, even after moving to another
//! server.
//!
//! The zxid of each reply must be at least that of every earlier reply and watch event in the
//! session. There are three special cases:
//!
//! - The reply to `SetWatches` counts like any other reply.
//! - An external client uses its own client library. Its watch events count only until it
//!   reconnects.
//! - A session created in read-only mode ends with its connection. The client's next session
//!   continues from the same zxid.
//!
//! Differs from ZooKeeper: ZooKeeper's client tracks only the zxids of replies. It can therefore
//! receive an event, reconnect to a lagging server and read the state from before that event.
//! zabsim's built-in client also tracks the zxids of events.
//!
//! Source: ZooKeeper's guarantee of a single system image; `ZooKeeperServer.processConnectRequest`,
//! which refuses a client that is ahead of the server; `ClientCnxn.readResponse`.

use crate::checks::replay::history::{BySession, Step};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::{HistoryKind, ProcessId, SessionChange, SessionId, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "monotonic-session",
    about: "A session never observes an older state than it has already observed, on any server.",
    run,
};

/// The highest zxids that a session has seen. A field is `None` until the session sees one.
#[derive(Clone, Copy, Default)]
struct Seen {
    /// The highest zxid in a reply or watch event.
    newest: Option<Zxid>,
    /// The highest zxid in a reply.
    newest_reply: Option<Zxid>,
}

impl Seen {
    fn record_reply(&mut self, zxid: Zxid) {
        self.newest_reply = Some(zxid).max(self.newest_reply);
        self.newest = self.newest_reply.max(self.newest);
    }
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let mut finding = evidence.finding();
    let mut seen_by_session: BySession<Seen> = BySession::new(history);
    // Each client's current session, if that session was created in read-only mode. The client's
    // next session inherits the newest zxid that the read-only session has seen.
    let mut read_only_sessions: Lookup<ProcessId, SessionId> = Lookup::new();
    for (at, step) in history.steps() {
        let (reply_kind, action, seen, zxid) = match step {
            Step::Done(call) => {
                let call = &history.calls[call as usize];
                // Skip responses that reflect no state of the tree, such as the response to
                // `addAuth`.
                let is_stateless = call.zxid == Zxid::ZERO && !call.has_state_zxid();
                if !call.is_definite() || call.is_add_auth() || is_stateless {
                    continue;
                }
                (
                    "reply",
                    "received a response",
                    seen_by_session.of_call(call),
                    call.zxid,
                )
            }
            Step::Event(event) => match &event.kind {
                HistoryKind::Session {
                    change: SessionChange::WatchesSet { zxid, .. },
                } => (
                    "set-watches",
                    "restored its watches",
                    seen_by_session.of(history, event.session),
                    *zxid,
                ),
                HistoryKind::Session {
                    change:
                        SessionChange::Connected {
                            reattached: false,
                            read_only,
                            ..
                        },
                } => {
                    let former = read_only_sessions.remove(&event.process);
                    if let Some(zxid) =
                        former.and_then(|session| seen_by_session.of(history, session).newest)
                    {
                        seen_by_session
                            .of(history, event.session)
                            .record_reply(zxid);
                    }
                    if *read_only {
                        read_only_sessions.insert(event.process, event.session);
                    }
                    continue;
                }
                HistoryKind::Session {
                    change:
                        SessionChange::Expired | SessionChange::Closed | SessionChange::AuthFailed,
                } => {
                    read_only_sessions.remove(&event.process);
                    continue;
                }
                HistoryKind::Session {
                    change: SessionChange::WatchesNamed(_),
                } => {
                    // An external client has reconnected, so forget its watch events.
                    let seen = seen_by_session.of(history, event.session);
                    seen.newest = seen.newest_reply;
                    continue;
                }
                HistoryKind::Watch {
                    zxid: Some(zxid), ..
                } => {
                    // Only record the event's zxid. The `watches` check reports events that arrive
                    // late.
                    let seen = seen_by_session.of(history, event.session);
                    seen.newest = Some(*zxid).max(seen.newest);
                    continue;
                }
                _ => continue,
            },
        };
        finding.examined += 1;
        if let Some(newest) = seen.newest.filter(|newest| zxid < *newest) {
            finding.fail_with_events(history.time(at), &[at], || {
                let client = history.events[at as usize].process.0;
                diagnosis!(
                    StateWentBack,
                    "client {client} {action} at zxid {zxid} after it had observed {newest}"
                )
                .about((ProcessId(client), zxid, newest))
                .with("source", reply_kind)
            });
            // Discard the earlier zxids, so that later responses do not repeat this violation.
            *seen = Seen::default();
        }
        seen.record_reply(zxid);
    }
    Ok(finding.with_detail(format!(
        "responses in {} sessions",
        seen_by_session
            .values()
            .filter_map(|seen| seen.newest)
            .count()
    )))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{Run, TestEnsemble, create, get, report, set, watch};

    use zabsim_types::{HistoryKind, Op, Zxid};

    const NAME: &str = "monotonic-session";

    /// A client moves to a server that has not yet applied a transaction that the client has seen.
    #[test]
    fn moving_to_a_lagging_server_is_a_violation() {
        let mut ensemble = TestEnsemble::new(1, 2);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, set("/a", "x"));
        ensemble.disconnect(1);
        let mut legal = ensemble.clone();
        legal.catch_up(1);
        legal.reconnect(1, 1);
        legal.execute(1, get("/a"));
        assert!(report(&legal.finish(), NAME).ok());
        // The same, but the lagging server does not refuse the client.
        ensemble.reconnect_unchecked(1, 1);
        ensemble.read_without_catch_up(1, get("/a"));
        let report = report(&ensemble.finish(), NAME);
        assert!(
            report.detail.contains("after it had observed"),
            "{}",
            report.detail
        );
    }

    #[test]
    fn the_zxid_of_an_auth_reply_is_ignored() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/a"));
        let (scheme, auth) = ("digest".into(), "me:secret".into());
        ensemble.execute(1, Op::AddAuth { scheme, auth });
        ensemble.execute(1, get("/a"));
        let clear_reply_zxid = |run: &mut Run, nth: usize| {
            let mut zxids = run
                .history
                .iter_mut()
                .filter_map(|event| match &mut event.kind {
                    HistoryKind::Ok { zxid, .. } => Some(zxid),
                    _ => None,
                });
            *zxids.nth(nth).expect("enough calls have responses") = Zxid::ZERO;
        };
        let mut run = ensemble.finish();
        clear_reply_zxid(&mut run, 1);
        assert!(report(&run, NAME).ok());
        clear_reply_zxid(&mut run, 2);
        assert!(!report(&run, NAME).ok());
    }

    /// A client receives an event, and then reads the earlier state from a lagging server. Real
    /// ZooKeeper would allow that connection.
    #[test]
    fn reading_a_state_older_than_a_watch_event_is_a_violation() {
        let mut ensemble = TestEnsemble::new(2, 2);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, watch("/a"));
        ensemble.catch_up(1);
        ensemble.invoke(2, set("/a", "x"));
        ensemble.propose(2);
        ensemble.catch_up(0);
        ensemble.deliver_all(1);
        ensemble.disconnect(1);
        assert!(!ensemble.clone().reconnect(1, 1), "the server is lagging");
        ensemble.reconnect_unchecked(1, 1);
        ensemble.read_without_catch_up(1, get("/a"));
        let report = report(&ensemble.finish(), NAME);
        assert!(
            report.detail.contains("received a response"),
            "{}",
            report.detail
        );
    }
}
