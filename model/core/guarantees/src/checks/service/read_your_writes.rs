//! Read your writes: a session's reads reflect its earlier writes, even those that got no response.
//!
//! The `fifo-client-order` check covers completed writes. This check covers *lost* writes, which
//! took effect but whose connection broke before the response. After the connection loss, every
//! response in the session must carry at least the lost write's zxid. A client that reads after
//! reconnecting thus learns the write's final outcome.
//!
//! Two kinds of responses are exempt, because their server cannot know of the write. If a response
//! has an earlier epoch than the write, its server is a deposed leader or one of that leader's
//! followers. A response from a read-only server comes from a server without a leader.
//!
//! Differs from ZooKeeper: ZooKeeper orders a lost write only before the session's next *write*, so
//! a read in between may miss the lost write. zabsim's built-in servers delay a session's reconnect
//! until they have applied the leader's earlier proposals. The check runs only if
//! [`Options::own_writes_first`](crate::checks::Options) is set.
//!
//! Source: "read your writes" in Terry et al., "Session guarantees for weakly consistent replicated
//! data" (PDIS'94).

use super::linearizable_writes::describe_call;
use crate::checks::replay::history::{At, NEVER};
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::{CompactSort, SortedMap};
use zabsim_types::{Xid, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "read-your-writes",
    about: "A session's reads reflect its earlier writes, including those whose response was lost.",
    run,
};

/// A write that took effect, but whose connection broke before the response.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct LostWrite {
    /// The history position of the connection loss.
    lost_at: At,
    zxid: Zxid,
    /// The write's call index.
    call: u32,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    if !evidence.options.own_writes_first {
        return Err(Skipped::LostWritesMayLag);
    }
    let replay = evidence.completed_replay()?;
    let history = &evidence.history;
    let mut finding = evidence.finding();
    let read_only = history.read_only_connections();
    // The current session's lost writes.
    let mut lost_writes: Vec<LostWrite> = Vec::new();
    for session in &history.sessions {
        lost_writes.clear();
        for at in &session.invoked_calls {
            let call = &history.calls[*at as usize];
            // Consider only writes with a known xid. Without one, the replay may have matched the
            // write to the transaction of an identical request.
            let is_certain = call.is_unknown() && call.done != NEVER && call.xid != Xid(0);
            if let Some(position) = replay.txn_of[*at as usize].filter(|_| is_certain) {
                lost_writes.push(LostWrite {
                    lost_at: call.done,
                    zxid: replay.witness.txns[position as usize].zxid,
                    call: *at,
                });
            }
        }
        if lost_writes.is_empty() {
            continue;
        }
        lost_writes.compact_sort();
        let mut pending_losses = lost_writes.iter().peekable();
        // The zxid and call index of the newest lost write in each epoch.
        let mut newest_by_epoch: SortedMap<u32, (Zxid, u32)> = SortedMap::new();
        for at in &session.answered {
            let call = &history.calls[*at as usize];
            while let Some(write) = pending_losses.next_if(|write| write.lost_at < call.done) {
                let of_epoch = newest_by_epoch.entry(write.zxid.epoch()).or_default();
                *of_epoch = (*of_epoch).max((write.zxid, write.call));
            }
            let required = newest_by_epoch.range(..=call.zxid.epoch()).next_back();
            let Some((_, &(written, write))) = required else {
                continue;
            };
            if !call.has_state_zxid() || read_only.contains(&(call.process(), call.conn)) {
                continue;
            }
            finding.examined += 1;
            if call.zxid < written {
                let write = &history.calls[write as usize];
                let about = [write.invoked, call.done];
                finding.fail_with_events(history.time(call.done), &about, || {
                    diagnosis!(
                        OwnWriteMissing,
                        "{} returned at zxid {} and missed a write that its session sent before a \
                         connection loss: {}, which took effect at {written}",
                        describe_call(call),
                        call.zxid,
                        describe_call(write)
                    )
                    .about((call, call.zxid, write, written))
                });
            }
        }
    }
    Ok(finding.with_detail("responses after a write whose response was lost".to_owned()))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{Run, TestEnsemble, create, get, report, set};
    use zabsim_types::{HistoryKind, Xid};

    const NAME: &str = "read-your-writes";

    /// A run in which a session loses a write's response, moves to the second replica and reads.
    /// `applied` is whether that replica has applied the write.
    fn run_with_moved_session(applied: bool) -> Run {
        let mut ensemble = TestEnsemble::new(1, 2);
        ensemble.execute(1, create("/a"));
        ensemble.catch_up(1);
        ensemble.invoke(1, set("/a", "new"));
        ensemble.propose(1);
        ensemble.disconnect(1);
        if applied {
            ensemble.catch_up(1);
        }
        assert!(ensemble.reconnect(1, 1));
        ensemble.read_without_catch_up(1, get("/a"));
        let mut run = ensemble.finish();
        for event in &mut run.history {
            if let HistoryKind::Info { xid, .. } = &mut event.kind {
                *xid = Some(Xid(2));
            }
        }
        run
    }

    #[test]
    fn a_read_that_misses_an_unanswered_write_is_found() {
        let mut run = run_with_moved_session(false);
        assert_eq!(
            report(&run, NAME).examined,
            0,
            "ZooKeeper does not guarantee this"
        );
        run.options.own_writes_first = true;
        let report = report(&run, NAME);
        assert!(
            report.detail.contains("which took effect at"),
            "{}",
            report.detail
        );
    }

    #[test]
    fn a_read_that_reflects_an_unanswered_write_is_legal() {
        let mut run = run_with_moved_session(true);
        run.options.own_writes_first = true;
        let report = report(&run, NAME);
        assert!(report.ok(), "{}", report.detail);
        assert_eq!(report.examined, 1);
    }
}
