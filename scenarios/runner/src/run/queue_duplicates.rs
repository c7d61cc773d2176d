//! Counts the queue elements that were processed twice. An at-least-once queue allows duplicates,
//! so they are not a violation. A run still reports them, because consumers must tolerate them.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;
use zabsim_model::{CommittedLog, TxnKind};
use zabsim_types::{
    HistoryEvent, HistoryKind, ProcessId, RecipeStep, SessionChange, Time, ZPath, Zxid,
};

/// How the queue elements of a run were processed.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub(crate) struct Processed {
    /// The number of elements that any client processed.
    pub(crate) elements: usize,
    /// A description of each element that a second client took although the first had neither
    /// finished nor returned it.
    pub(crate) twice: Vec<String>,
}

/// One period during which a client processed an element.
struct WorkPeriod {
    client: ProcessId,
    /// The zxid that created the client's claim node, with which the client reserved the element.
    token: Zxid,
    from: Time,
    /// `None` if the client was still processing the element at the end of the run.
    until: Option<Time>,
    /// Whether the period ended because the client was disconnected.
    ended_by_disconnect: bool,
}

/// Finds the queue elements that clients processed. Locks and semaphores record the same history
/// events, so an event counts only if its token is the zxid that created a claim node in `log`.
pub(crate) fn processed(history: &[HistoryEvent], log: &CommittedLog) -> Processed {
    let is_held = |event: &HistoryEvent| matches!(&event.kind, HistoryKind::Recipe(recipe) if matches!(recipe.step, RecipeStep::ShareHeld { .. }));
    if !history.iter().any(is_held) {
        return Processed::default();
    }
    let claims = log.txns.iter().filter(
        |txn| matches!(&txn.what, TxnKind::Create { path, .. } if path.contains(CLAIM_MARKER)),
    );
    let claims: BTreeSet<Zxid> = claims.map(|txn| txn.zxid).collect();
    let mut periods: BTreeMap<&ZPath, Vec<WorkPeriod>> = BTreeMap::new();
    let mut connected: BTreeSet<ProcessId> = BTreeSet::new();
    // For each duplicate, the indices of its two periods in `periods`.
    let mut twice: BTreeMap<&ZPath, (usize, usize)> = BTreeMap::new();
    for event in history {
        match &event.kind {
            HistoryKind::Session { change } => match change {
                SessionChange::Connected { .. } => {
                    connected.insert(event.process);
                }
                SessionChange::WatchesSet { .. } | SessionChange::WatchesNamed(_) => {}
                _ => {
                    connected.remove(&event.process);
                }
            },
            HistoryKind::Recipe(recipe) => match recipe.step {
                RecipeStep::ShareHeld { token, .. } if claims.contains(&token) => {
                    let element = periods.entry(&recipe.object).or_default();
                    if element.iter().any(|work| work.token == token) {
                        continue;
                    }
                    let is_unfinished =
                        |work: &WorkPeriod| work.until.is_none() || work.ended_by_disconnect;
                    if let Some(before) = element.iter().rposition(is_unfinished) {
                        let indices = (before, element.len());
                        twice.entry(&recipe.object).or_insert(indices);
                    }
                    element.push(WorkPeriod {
                        client: event.process,
                        token,
                        from: event.time,
                        until: None,
                        ended_by_disconnect: false,
                    });
                }
                RecipeStep::ShareEnded { token } => {
                    let element = periods.get_mut(&recipe.object).into_iter().flatten();
                    for work in element.filter(|work| work.token == token) {
                        work.until = Some(event.time);
                        work.ended_by_disconnect = !connected.contains(&event.process);
                    }
                }
                _ => {}
            },
            _ => {}
        }
    }
    let descriptions = twice.iter().map(|(element, (first, second))| {
        let [first, second] = [first, second].map(|index| periods[*element][*index].to_string());
        format!("{element} {first} and {second}")
    });
    Processed {
        elements: periods.len(),
        twice: descriptions.collect(),
    }
}

impl fmt::Display for WorkPeriod {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "by client {} from {}", self.client.0, self.from)?;
        match self.until {
            Some(until) => write!(f, " to {until}"),
            None => write!(f, " onward"),
        }
    }
}

/// The substring that identifies a node that claims an element.
const CLAIM_MARKER: &str = "-claim-";
