//! Collects what the programs of one run did: their connections, the faults that hit them, and the
//! items that their properties examined.

use crate::evaluation::checks::is_property;
use crate::evaluation::index::programs::ProgramEvents;
use crate::spec::programs::ProgramSpec;
use std::collections::BTreeMap;
use std::collections::BTreeSet;
use zabsim_engine::account::Activity;
use zabsim_engine::environment::external::ProgramEvent;
use zabsim_engine::spec::InferredProperty;
use zabsim_types::run::RunReport;
use zabsim_types::{ErrorCode, Op};
use zabsim_types::{HistoryEvent, HistoryKind, Time};

/// Examines a run. `is_tested` selects the programs for which faults count.
pub(super) fn activity_of(
    events: &ProgramEvents<'_>,
    is_tested: impl Fn(&ProgramSpec) -> bool,
    (report, history): (&RunReport, &[HistoryEvent]),
) -> Activity {
    let (mut activity, inputs) = (Activity::default(), events.inputs);
    // The first start and the final exit of each tested copy, by its index.
    let mut lifetimes: BTreeMap<usize, (Time, Time)> = BTreeMap::new();
    let zookeeper_clients = events.zookeeper_clients();
    for copy in events.of_copies() {
        match copy.event {
            None if !zookeeper_clients.contains(&copy.index) => {}
            _ if copy.is_connection() => _ = activity.connected.insert(copy.name.into()),
            Some(ProgramEvent::Starts(_)) if is_tested(copy.program) => {
                lifetimes.entry(copy.index).or_insert((copy.at, inputs.end));
            }
            Some(ProgramEvent::Ends(_)) => {
                if let Some((_, end)) = lifetimes.get_mut(&copy.index) {
                    (*end, activity.has_finished) = (copy.at, true);
                }
            }
            _ => {}
        }
    }
    for period in &events.faults {
        let mut lifetimes = lifetimes.values();
        if lifetimes.any(|(start, end)| period.start <= *end && *start <= period.end) {
            let kind = period.fault.kind().to_string();
            *activity.faults.entry(kind).or_default() += 1;
        }
    }
    activity.has_operations = report.client_ops.answered() > 0;
    activity.has_only_rejected_writes = has_only_rejected_writes(history);
    let inferred = inputs.inference().into_iter().flat_map(|it| &it.properties);
    activity.inferred = inferred.map(InferredProperty::name).collect();
    for check in report
        .checks
        .iter()
        .filter(|check| is_property(&check.name))
    {
        activity
            .examined
            .insert(check.name.to_string(), check.examined);
    }
    let is_claim = |event: &&HistoryEvent| match &event.kind {
        HistoryKind::Claim(claim) => claim.held,
        _ => false,
    };
    if let claims @ 1.. = history.iter().filter(is_claim).count() {
        activity.examined.insert("claims".into(), claims as u64);
    }
    activity
}

/// A node that exists already does not count, because its creation has had the intended result.
fn has_only_rejected_writes(history: &[HistoryEvent]) -> bool {
    let (mut writes, mut has_rejection) = (BTreeSet::new(), false);
    for event in history {
        match &event.kind {
            HistoryKind::Invoke { id, request }
                if request.is_update() && *request != Op::CloseSession =>
            {
                _ = writes.insert(id)
            }
            HistoryKind::Ok { id, .. }
            | HistoryKind::Fail {
                id,
                error: ErrorCode::NodeExists,
                ..
            } if writes.contains(id) => return false,
            HistoryKind::Fail { id, .. } => has_rejection |= writes.contains(id),
            _ => {}
        }
    }
    has_rejection
}
