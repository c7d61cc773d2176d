//! Well-formedness of the history itself, on which all other checks depend.
//!
//! Every completion matches one invocation by the same client, and time never decreases. A client's
//! connection numbers increase, and the client receives replies and watch events only on its
//! current, open connection.
//!
//! Source: the definition of a history in Herlihy and Wing, "Linearizability" (TOPLAS 1990).

use crate::checks::replay::history::Step;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_types::{HistoryKind, ProcessId, SessionChange, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "well-formed",
    about: "The history is well formed: completions match invocations, and time never decreases.",
    run,
};

/// A client's most recent connection.
#[derive(Clone, Copy, Default)]
struct LatestConnection {
    /// The connection's number, or 0 before the client's first connection.
    number: u32,
    open: bool,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let history = &evidence.history;
    let mut finding = Finding {
        examined: history.events.len() as u64,
        ..evidence.finding()
    };
    for pair in history.times().windows(2) {
        if pair[1] < pair[0] {
            finding.fail(pair[1], || {
                diagnosis!(
                    TimeWentBack,
                    "an event at {} follows an event at {}",
                    pair[1],
                    pair[0]
                )
            });
        }
    }
    // Indexed by client.
    let mut conns = vec![LatestConnection::default(); history.clients().len()];
    for (at, step) in history.steps() {
        let (client, used_conn) = match step {
            Step::Done(call) => {
                let call = &history.calls[call as usize];
                if !call.is_reply() {
                    continue;
                }
                (call.client as usize, call.conn)
            }
            Step::Event(event) => match &event.kind {
                HistoryKind::Watch { conn, .. }
                | HistoryKind::Session {
                    change: SessionChange::WatchesSet { conn, .. },
                } => (history.client(event.process), *conn),
                HistoryKind::Session {
                    change: SessionChange::Connected { conn, .. },
                } => {
                    let LatestConnection { number: last, open } =
                        &mut conns[history.client(event.process)];
                    if conn <= last {
                        finding.fail(event.time, || {
                            let client = event.process.0;
                            diagnosis!(
                                ConnectionsOutOfOrder,
                                "client {client} opened connection {conn} after connection {last}"
                            )
                            .about(ProcessId(client))
                        });
                    }
                    (*last, *open) = (*conn, true);
                    continue;
                }
                HistoryKind::Session {
                    change: SessionChange::WatchesNamed(_),
                } => continue,
                HistoryKind::Session { .. } => {
                    conns[history.client(event.process)].open = false;
                    continue;
                }
                _ => continue,
            },
        };
        let LatestConnection { number: last, open } = conns[client];
        if !open || used_conn != last {
            finding.fail(history.time(at), || {
                let client = history.events[at as usize].process.0;
                let state = if open { "open" } else { "closed" };
                diagnosis!(
                    WrongConnection,
                    "client {client} received a message on connection {used_conn}, but its latest \
                     connection is {last}, which is {state}"
                )
                .about(ProcessId(client))
                .with("last", if open { "open" } else { "closed" })
            });
        }
    }
    Ok(finding.with_detail("events".into()))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{TestEnsemble, report};
    use zabsim_types::{HistoryKind, SessionChange, Time};

    #[test]
    fn time_does_not_go_back() {
        let mut run = TestEnsemble::sample_run();
        assert!(report(&run, "well-formed").ok());
        let last = run.history.len() - 1;
        run.history[last].time = Time::ZERO;
        assert!(!report(&run, "well-formed").ok());
    }

    #[test]
    fn an_unmatched_completion_skips_all_other_checks() {
        let mut run = TestEnsemble::sample_run();
        let invoke = |kind: &HistoryKind| matches!(kind, HistoryKind::Invoke { .. });
        let at = run.history.iter().position(|event| invoke(&event.kind));
        run.history
            .remove(at.expect("the history has an invocation"));
        assert!(!report(&run, "well-formed").ok());
        assert_eq!(run.reports().len(), 1);
    }

    #[test]
    fn a_frame_on_a_closed_connection_is_found() {
        let mut run = TestEnsemble::sample_run();
        let lost = run.history.iter().position(|event| {
            matches!(
                event.kind,
                HistoryKind::Session {
                    change: SessionChange::Disconnected
                }
            )
        });
        let lost = lost.expect("the history has a connection loss");
        let again = run.history[lost..].iter().position(|event| {
            event.process == run.history[lost].process
                && matches!(event.kind, HistoryKind::Ok { .. })
        });
        let again = lost + again.expect("the next connection has a reply");
        let HistoryKind::Ok { conn, .. } = &mut run.history[again].kind else {
            panic!("a reply");
        };
        *conn -= 1;
        assert!(
            report(&run, "well-formed")
                .detail
                .contains("its latest connection is")
        );
    }
}
