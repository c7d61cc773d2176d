//! Computes the metrics in a run's journal line: completed operations, periods without a leader,
//! and write recovery times after faults. All times are virtual, so they do not depend on the
//! machine.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_runner::run::Finished;
use zabsim_types::run::{FaultRecord, TimelineEntry, Topic};
use zabsim_types::{HistoryEvent, HistoryKind, Time};

/// The metrics of one run.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Metrics {
    /// The number of operations that received a response.
    pub ops: u64,
    /// The length of each period without a leader, in milliseconds. Excludes a period that lasts
    /// until the end of the run.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub election_ms: Vec<u64>,
    /// For each fault, grouped by kind: the milliseconds until a write issued after the fault was
    /// first acknowledged.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub recovery_ms: BTreeMap<String, Vec<u64>>,
    /// How often each assertion in the programs was hit, by the name of its coverage mark. These
    /// marks are stored by name instead of by index in the journal's header, because the names are
    /// unknown until the programs run.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub assertions: BTreeMap<String, u64>,
}

/// Computes the metrics of a finished run.
pub fn measure(finished: &Finished) -> Metrics {
    let report = &finished.report;
    Metrics {
        ops: report.client_ops.ok + report.client_ops.failed,
        election_ms: leaderless_periods_ms(&report.timeline),
        recovery_ms: recovery_times_ms(&report.faults, &finished.history),
        assertions: BTreeMap::new(),
    }
}

/// Computes [`Metrics::election_ms`].
fn leaderless_periods_ms(timeline: &[TimelineEntry]) -> Vec<u64> {
    let (mut leading, mut since) = (BTreeSet::new(), Some(Time(0)));
    let mut gaps = Vec::new();
    for line in timeline {
        match line.topic {
            Topic::Leader => {
                leading.insert(&line.who);
                gaps.extend(since.take().map(|since| line.at.since(since) / 1_000));
            }
            // A leader stops leading when it changes its role or crashes.
            Topic::Role | Topic::Death if leading.remove(&line.who) && leading.is_empty() => {
                since = Some(line.at);
            }
            _ => {}
        }
    }
    gaps
}

/// Computes [`Metrics::recovery_ms`].
fn recovery_times_ms(
    faults: &[FaultRecord],
    history: &[HistoryEvent],
) -> BTreeMap<String, Vec<u64>> {
    let mut recoveries: BTreeMap<String, Vec<u64>> = BTreeMap::new();
    let writes = first_acknowledged(history);
    for fault in faults {
        // Skip writes that were invoked in the fault's millisecond. Fault times have only
        // millisecond resolution, so such a write may have preceded the fault.
        let next = writes.partition_point(|(invoked_ms, _)| *invoked_ms <= fault.at_ms);
        if let Some((_, acknowledged_ms)) = writes.get(next) {
            let kind = recoveries.entry(fault.kind.clone()).or_default();
            kind.push(acknowledged_ms - fault.at_ms);
        }
    }
    recoveries
}

/// Returns a pair of times in milliseconds for each acknowledged write, in order of invocation. The
/// first is when the write was invoked. The second is the earliest acknowledgment of that write or
/// any later one.
fn first_acknowledged(history: &[HistoryEvent]) -> Vec<(u64, u64)> {
    let mut invoked = BTreeMap::new();
    let mut writes = Vec::new();
    for event in history {
        match &event.kind {
            HistoryKind::Invoke { id, request } if request.is_update() => {
                invoked.insert(*id, event.time.as_ms());
            }
            HistoryKind::Ok { id, .. } => {
                let write = invoked.remove(id);
                writes.extend(write.map(|invoked_ms| (invoked_ms, event.time.as_ms())));
            }
            _ => {}
        }
    }
    writes.sort_unstable();
    let mut first_ms = u64::MAX;
    for (_, acknowledged_ms) in writes.iter_mut().rev() {
        first_ms = first_ms.min(*acknowledged_ms);
        *acknowledged_ms = first_ms;
    }
    writes
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_format::library;
    use zabsim_runner::run::run_scenario;

    fn line(ms: u64, who: &str, topic: Topic) -> TimelineEntry {
        TimelineEntry::from_stored_text(Time::from_ms(ms), who.to_string(), topic, String::new())
    }

    #[test]
    fn a_leaderless_period_starts_when_the_last_leader_stops() {
        let timeline = [
            line(10, "s1", Topic::Role),
            line(30, "s1", Topic::Leader),
            // s1 already leads, so a reconfiguration does not count as an election.
            line(40, "s1", Topic::Leader),
            line(50, "s2", Topic::Death),
            // s1 is a stale leader that does not know about s3 yet.
            line(60, "s3", Topic::Leader),
            line(70, "s1", Topic::Role),
            line(80, "s3", Topic::Death),
            line(95, "s2", Topic::Leader),
            line(99, "s2", Topic::Death),
        ];
        assert_eq!(leaderless_periods_ms(&timeline), [30, 15]);
    }

    /// Compares the metrics of a library scenario with its report.
    #[test]
    fn writes_wait_for_the_failover_after_a_leader_crash() {
        let scenario = library::find("leader-crash").expect("the scenario is in the library");
        let finished = run_scenario(&scenario, "leader-crash", 3, false);
        let measures = measure(&finished);
        let ops = finished.report.client_ops;
        assert_eq!(measures.ops, ops.ok + ops.failed);
        let [first, second, ..] = measures.election_ms[..] else {
            panic!("expected two elections: {measures:?}");
        };
        assert!(first > 0 && second > 0, "{measures:?}");
        let crash = measures.recovery_ms["crash"][0];
        assert!(crash >= second, "no write without a leader: {measures:?}");
    }
}
