//! Records the history and the statistics of a load test's clients.

use super::Statistics;
use std::collections::BTreeMap;
use std::io;
use std::sync::{Arc, LazyLock, Mutex, MutexGuard, PoisonError};
use std::time::Instant;
use zabsim_client::{Command, Effect, Outcome};
use zabsim_support::clock;
use zabsim_support::servers::History;
use zabsim_tokio::Observer;
use zabsim_types::{
    CallId, ClaimEnd, ClaimEvent, HistoryEvent, HistoryKind, Op, ProcessId, SessionChange,
    SessionId, SyncMode, Time,
};

/// The number of low bits in a history call ID that hold the client's local call ID. The high bits
/// hold the client number.
const CALLS_BITS: u32 = 40;

/// Returns the time since the first call.
pub(super) fn now() -> Time {
    static START: LazyLock<Instant> = LazyLock::new(clock::now);
    Time(Time::micros(START.elapsed()))
}

/// The results of all clients.
#[derive(Default)]
pub(super) struct Results {
    /// The writer of the history, or `None` if no history is recorded.
    pub(super) history: Option<History>,
    /// The first error from writing the history, if any.
    pub(super) write_error: Option<io::Error>,
    pub(super) statistics: Statistics,
}

pub(super) fn lock(results: &Mutex<Results>) -> MutexGuard<'_, Results> {
    results.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Adds the events of one client to the results.
pub(super) struct Recorder {
    process: ProcessId,
    results: Arc<Mutex<Results>>,
    /// The start time of each pending request.
    started: BTreeMap<CallId, Time>,
}

impl Recorder {
    pub(super) fn new(process: ProcessId, results: Arc<Mutex<Results>>) -> Recorder {
        Recorder {
            process,
            results,
            started: BTreeMap::new(),
        }
    }

    /// Converts a local call ID to one that is unique across clients.
    fn history_id(&self, call: CallId) -> CallId {
        CallId(u64::from(self.process.0) << CALLS_BITS | call.0)
    }

    fn record(&self, session: SessionId, kind: HistoryKind) {
        let results = &mut *lock(&self.results);
        if let Some(history) = &mut results.history {
            let event = HistoryEvent {
                time: now(),
                process: self.process,
                session,
                kind,
            };
            results.write_error = results.write_error.take().or(history.event(&event).err());
        }
    }

    /// Adds the outcome of a request to the statistics, and returns its event.
    fn complete(&mut self, call: CallId, outcome: Outcome) -> HistoryKind {
        let (id, started) = (self.history_id(call), self.started.remove(&call));
        let statistics = &mut lock(&self.results).statistics;
        match outcome {
            Outcome::Replied {
                xid,
                conn,
                zxid,
                mut result,
            } => {
                let latency_us = started.map_or(0, |started| now().since(started));
                statistics
                    .latencies_us
                    .push(u32::try_from(latency_us).unwrap_or(u32::MAX));
                zabsim_simulator::put_in_order(&mut result);
                match result {
                    Ok(_) => statistics.ok += 1,
                    Err(_) => statistics.failed += 1,
                }
                HistoryKind::answered(id, (xid, conn, zxid), result)
            }
            Outcome::Lost { error, sent, xid } => {
                statistics.lost += 1;
                HistoryKind::Info {
                    id,
                    error,
                    sent,
                    xid,
                }
            }
        }
    }
}

impl Observer for Recorder {
    fn command(&mut self, session: SessionId, command: &mut Command) {
        let kind = match command {
            Command::Submit { call, op } => {
                // The client would send a multi for these, and the history must show each transaction.
                match op {
                    Op::Sync { mode, .. } => *mode = SyncMode::Leader,
                    Op::Check { .. } => {
                        *op = Op::Multi {
                            ops: vec![op.clone()],
                        }
                    }
                    _ => {}
                }
                self.started.insert(*call, now());
                HistoryKind::Invoke {
                    id: self.history_id(*call),
                    request: op.clone(),
                }
            }
            Command::Record(event) => HistoryKind::Recipe(event.clone()),
            Command::Claim { what, end } => HistoryKind::Claim(ClaimEvent {
                what: what.clone(),
                who: format!("client {}", self.process.0).into(),
                held: end.is_some(),
                lasts_us: match end {
                    Some(ClaimEnd::After(us)) => Some(*us),
                    _ => None,
                },
                grace_us: None,
                line: None,
            }),
            _ => return,
        };
        self.record(session, kind);
    }

    fn effect(&mut self, session: SessionId, effect: &Effect) {
        match effect {
            Effect::Complete { call, outcome } => {
                let kind = self.complete(*call, outcome.clone());
                self.record(session, kind);
            }
            Effect::Event { zxid, conn, event } if !event.kind.is_local() => {
                self.record(
                    session,
                    HistoryKind::Watch {
                        zxid: *zxid,
                        conn: *conn,
                        event: event.clone(),
                    },
                );
            }
            Effect::Changed { session, change } => {
                match change {
                    SessionChange::Disconnected => lock(&self.results).statistics.disconnected += 1,
                    SessionChange::Expired => lock(&self.results).statistics.expired += 1,
                    _ => {}
                }
                self.record(
                    *session,
                    HistoryKind::Session {
                        change: change.clone(),
                    },
                );
            }
            _ => {}
        }
    }
}
