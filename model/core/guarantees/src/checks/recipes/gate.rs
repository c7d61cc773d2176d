//! Gate: a client finds a gate open or closed only if the gate was in that state at some point
//! during the client's visit.
//!
//! A gate is a node that blocks waiting clients while its data is [`GATE_CLOSED`]. A *visit* lasts
//! from a client's arrival until the client reports the gate's state. The visit covers a range of
//! zxids: from the newest that any client had seen at the arrival, to the newest that any client
//! had seen at the report.
//!
//! Source: the barrier in ZooKeeper's recipes; Curator's `DistributedBarrier`.

use crate::checks::replay::history::At;
use crate::checks::replay::node_lifetimes::lifetimes_of;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::{Data, GATE_CLOSED, ProcessId, RecipeStep, Zxid, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "gate",
    about: "A client finds a gate open or closed only if it was in that state at some time since \
            the client arrived.",
    run,
};

/// The start of a visit.
struct Arrival {
    position: At,
    /// The newest zxid that any client had seen at the arrival. If the servers started from an
    /// existing tree, this is at least the highest `mzxid` in that tree.
    newest_seen: Zxid,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let history = &evidence.history;
    let mut finding = evidence.finding();
    // The arrivals that have no report yet, by client index and visit number.
    let mut arrivals: Lookup<(u32, u64), Arrival> = Lookup::new();
    let mut changes_by_path = None;
    for (record, newest_seen) in history.records() {
        match record.step {
            RecipeStep::GateReached { visit } => {
                arrivals.insert(
                    (record.client, visit),
                    Arrival {
                        position: record.at,
                        newest_seen: newest_seen.max(replay.starting.newest_zxid),
                    },
                );
            }
            RecipeStep::GateFound { visit, closed } => {
                let Some(arrival) = arrivals.remove(&(record.client, visit)) else {
                    continue;
                };
                finding.examined += 1;
                let object = history.objects[record.object as usize];
                let changes_by_path = changes_by_path.get_or_insert_with(|| lifetimes_of(replay));
                let changes = changes_by_path.get(object).map_or(&[][..], Vec::as_slice);
                let applied_count =
                    changes.partition_point(|change| change.zxid <= arrival.newest_seen);
                let (before_arrival, after_arrival) = changes.split_at(applied_count);
                let at_arrival = before_arrival.last().copied().unwrap_or_default();
                let (last_change, node_data) = (at_arrival.zxid, at_arrival.data);
                let mut meanwhile = after_arrival
                    .iter()
                    .take_while(|change| change.zxid <= newest_seen);
                let matches_report = |node_data: Option<&Data>| is_closed(node_data) == closed;
                if !matches_report(node_data)
                    && !meanwhile.any(|change| matches_report(change.data))
                {
                    let author_position =
                        replay.author(history, last_change).map(|call| call.invoked);
                    let cited_events: Vec<At> = author_position
                        .into_iter()
                        .chain([arrival.position, record.at])
                        .collect();
                    finding.fail_with_events(history.time(record.at), &cited_events, || {
                        let client = history.clients()[record.client as usize].0;
                        let (reported, actual) = match closed {
                            true => ("closed", "open"),
                            false => ("open", "closed"),
                        };
                        diagnosis!(
                            StaleGateState,
                            "client {client} found {object} {reported}, but it had been {actual} \
                             since {last_change}, before the client arrived"
                        )
                        .about((ProcessId(client), object, last_change))
                        .with("found", if closed { "closed" } else { "open" })
                    });
                }
            }
            _ => {}
        }
    }
    Ok(finding.with_detail("observations of a gate".into()))
}

/// Whether a gate with this `node_data` is closed. `None` is a missing node, which counts as open.
pub(crate) fn is_closed(node_data: Option<&Data>) -> bool {
    let data = node_data.and_then(|data| data.as_deref());
    data == Some(GATE_CLOSED.as_bytes())
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, create, delete, list, report, set};
    use zabsim_types::RecipeStep;

    /// Checks a visit that starts at a closed gate, runs `meanwhile` and reports the gate open.
    /// Returns whether the check passes, how much it examined and the report's detail.
    fn visit(meanwhile: impl FnOnce(&mut TestEnsemble)) -> (bool, u64, String) {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/gate"));
        ensemble.execute(1, set("/gate", "closed"));
        ensemble.step(2, "/gate", RecipeStep::GateReached { visit: 1 });
        meanwhile(&mut ensemble);
        ensemble.execute(2, list("/gate"));
        let (visit, closed) = (1, false);
        ensemble.step(2, "/gate", RecipeStep::GateFound { visit, closed });
        let report = report(&ensemble.finish(), "gate");
        (report.ok(), report.examined, report.detail)
    }

    #[test]
    fn passing_a_closed_gate_is_found() {
        let (ok, examined, detail) = visit(|_| {});
        assert!(!ok && examined == 1);
        assert!(detail.contains("client 2 found /gate open"), "{detail}");
    }

    #[test]
    fn a_waiter_may_pass_a_briefly_open_gate() {
        let (ok, ..) = visit(|ensemble| {
            ensemble.execute(1, set("/gate", "open"));
            ensemble.execute(1, set("/gate", "closed"));
        });
        assert!(ok);
        let (ok, ..) = visit(|ensemble| {
            ensemble.execute(1, delete("/gate"));
        });
        assert!(ok, "a missing gate is open");
    }

    #[test]
    fn a_gate_is_initially_open() {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.step(1, "/gate", RecipeStep::GateReached { visit: 7 });
        for closed in [false, true] {
            let mut ensemble = ensemble.clone();
            ensemble.step(1, "/gate", RecipeStep::GateFound { visit: 7, closed });
            let report = report(&ensemble.finish(), "gate");
            assert!(
                report.ok() != closed && report.examined == 1,
                "{}",
                report.detail
            );
        }
    }
}
