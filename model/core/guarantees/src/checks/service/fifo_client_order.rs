//! FIFO client order: a session's requests take effect in the order in which its client made them.
//!
//! - On each connection, responses arrive in xid order, which is also invocation order. After
//!   `i32::MAX`, xids wrap around to 1.
//! - An update's zxid is greater than every zxid that the session has seen.
//! - A read's zxid is at least that of the session's last update.
//!
//! Source: ZooKeeper's guarantee of sequential consistency; "FIFO client order" and
//! A-linearizability in Hunt et al., "ZooKeeper: Wait-free coordination" (ATC'10).

use super::linearizable_writes::describe_call;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_types::{Xid, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "fifo-client-order",
    about: "A session's requests take effect and complete in the order in which they were sent.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let mut finding = evidence.finding();
    for session in &history.sessions {
        // The highest zxids in the responses so far.
        let (mut newest_response, mut newest_update) = (Zxid::ZERO, Zxid::ZERO);
        // The client index and call index of each client's last response. Order is checked per
        // client, because a session can move to another client, and connection numbers of different
        // clients are not comparable.
        let mut last_responses: Vec<(u32, u32)> = Vec::new();
        for at in &session.answered {
            let call = &history.calls[*at as usize];
            finding.examined += 1;
            if let Some((_, before)) = last_responses
                .iter_mut()
                .find(|(client, _)| *client == call.client)
            {
                let other = &history.calls[*before as usize];
                *before = *at;
                let xids_out_of_order = (other.conn, other.xid) >= (call.conn, call.xid)
                    && !(other.conn == call.conn && xid_wrapped(other.xid, call.xid));
                if xids_out_of_order || other.invoked > call.invoked {
                    let about = [other.done, call.done];
                    finding.fail_with_events(history.time(call.done), &about, || {
                        diagnosis!(
                            RepliesOutOfOrder,
                            "{} (xid {} on connection {}) returned after {} (xid {} on connection \
                             {})",
                            describe_call(call),
                            call.xid.0,
                            call.conn,
                            describe_call(other),
                            other.xid.0,
                            other.conn
                        )
                        .about((call, other))
                    });
                }
            } else {
                last_responses.push((call.client, *at));
            }
            let floor = if call.is_update() {
                newest_response
            } else {
                newest_update
            };
            if (call.is_update() && call.zxid <= floor) || call.zxid < floor {
                finding.fail_with_events(history.time(call.done), &[call.done], || {
                    diagnosis!(
                        AppliedOutOfOrder,
                        "{} took effect at {}, but its session had already observed {floor}",
                        describe_call(call),
                        call.zxid
                    )
                    .about((call, call.zxid, floor))
                });
                // Discard the earlier zxids, so that a single zxid that is too high does not make
                // every later response a violation.
                (newest_response, newest_update) = (Zxid::ZERO, Zxid::ZERO);
            }
            newest_response = newest_response.max(call.zxid);
            if call.is_update() {
                newest_update = newest_update.max(call.zxid);
            }
        }
    }
    Ok(finding.with_detail(format!("responses in {} sessions", history.sessions.len())))
}

/// Whether the xid wrapped around between two requests (ZOOKEEPER-3253).
fn xid_wrapped(before: Xid, after: Xid) -> bool {
    after.0 > 0 && before.0.saturating_sub(after.0) > i32::MAX / 2
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, create, get, report, set};
    use zabsim_types::{HistoryKind, Zxid};

    const NAME: &str = "fifo-client-order";

    #[test]
    fn replies_come_in_the_order_of_the_requests() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/a"));
        ensemble.invoke(1, set("/a", "x"));
        ensemble.invoke(1, get("/a"));
        ensemble.settle();
        let mut run = ensemble.finish();
        assert!(report(&run, NAME).ok());
        let last = run.history.len() - 1;
        run.swap(last, last - 1);
        assert!(report(&run, NAME).detail.contains("returned after"));
    }

    #[test]
    fn a_read_older_than_the_sessions_write_is_found() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, get("/a"));
        let mut run = ensemble.finish();
        let Some(HistoryKind::Ok { zxid, .. }) =
            run.history.last_mut().map(|event| &mut event.kind)
        else {
            panic!("a reply");
        };
        *zxid = Zxid(zxid.0 - 1);
        assert!(report(&run, NAME).detail.contains("had already observed"));
    }
}
