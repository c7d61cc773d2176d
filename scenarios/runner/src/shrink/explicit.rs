//! Replaces workloads with explicit operations, which the shrinker can remove one by one.
//!
//! The explicit operations send the same requests at the same times. They omit everything else that
//! a workload does, such as holding a lock, writing to a guarded resource or recording recipe
//! events. The checks of recipes need those events, so they cannot fail with explicit operations
//! alone. The shrinker therefore gets up to three candidate scenarios. The first has only explicit
//! operations. The second turns the lock and election workloads into [`Hold`]s. The third keeps the
//! recipe workloads.
//!
//! A *recipe* is a coordination algorithm on top of ZooKeeper, such as a lock. A *hold* is one
//! scripted use of a lock or an election.

use std::collections::{BTreeMap, BTreeSet};
use zabsim_format::format::{self, Scenario};
use zabsim_simulator::spec::{ScriptedOp, Trigger};
use zabsim_types::{HistoryEvent, HistoryKind, Op, RecipeEvent, RecipeStep, Time};
use zabsim_workloads::{self as workload, Hold, Recipe, WorkloadKind};

/// The workloads that can be converted to holds.
const CONVERTIBLE_TO_HOLDS: [WorkloadKind; 2] = [WorkloadKind::Lock, WorkloadKind::Election];

/// Whether the workload adds history events that explicit operations cannot reproduce.
fn records_events(kind: WorkloadKind) -> bool {
    kind.root().is_some()
}

/// Returns up to three candidates that issue the requests in `history`: one with only operations,
/// one with operations and holds, and one that keeps the recipe workloads.
pub(super) fn explicit_candidates(scenario: &Scenario, history: &[HistoryEvent]) -> Vec<Scenario> {
    if scenario.workloads.is_empty() {
        return Vec::new();
    }
    let mut all = vec![with_explicit_ops(scenario, history, &[], false)];
    let kinds = || scenario.workloads.iter().map(|workload| workload.kind);
    if kinds().any(|kind| CONVERTIBLE_TO_HOLDS.contains(&kind)) {
        all.push(with_explicit_ops(scenario, history, &[], true));
    }
    let recording: Vec<WorkloadKind> = kinds().filter(|kind| records_events(*kind)).collect();
    if !recording.is_empty() && recording.len() < kinds().count() {
        all.push(with_explicit_ops(scenario, history, &recording, false));
    }
    all
}

/// Converts all workloads except `kept` to explicit operations. If `use_holds` is set, lock and
/// election workloads become holds instead.
fn with_explicit_ops(
    scenario: &Scenario,
    history: &[HistoryEvent],
    kept: &[WorkloadKind],
    use_holds: bool,
) -> Scenario {
    let mut out = scenario.clone();
    // The operations need the same permissions as the workloads that they replace.
    out.plan = workload::with_operator(&scenario.workloads, out.plan);
    if use_holds {
        out.holds.extend(holds_from_history(scenario, history));
    }
    out.workloads
        .retain(|workload| kept.contains(&workload.kind));
    let plan = &scenario.plan;
    let scripted: BTreeSet<_> = (0..plan.ops.len()).map(|op| plan.op_call(op)).collect();
    let not_converted = match use_holds {
        true => &CONVERTIBLE_TO_HOLDS[..],
        false => kept,
    };
    let unconverted_roots: Vec<&str> = not_converted
        .iter()
        .map(|kind| kind.root().unwrap_or("/"))
        .collect();
    for event in history {
        let HistoryKind::Invoke { id, request } = &event.kind else {
            continue;
        };
        let is_unconverted = basic_op_path(request)
            .is_some_and(|path| unconverted_roots.iter().any(|r| path.starts_with(r)));
        // Do not convert requests from user programs (which still run), requests after the fault
        // period, or requests that the scenario format cannot express.
        let is_from_program = event.process.0 > plan.clients;
        if scripted.contains(id)
            || is_unconverted
            || is_from_program
            || event.time.0 > plan.safety_us
        {
            continue;
        }
        if format::is_expressible(request) {
            out.plan.ops.push(ScriptedOp {
                client: event.process.0,
                at: Trigger::At(Time(event.time.0)),
                op: request.clone(),
            });
        }
    }
    out.expect.outcomes.resize(out.plan.ops.len(), Vec::new());
    out
}

/// The duration of a hold whose end is not in the history, in microseconds.
const DEFAULT_HOLD_US: u64 = 50_000;

/// Derives a hold from each lock request and election entry in the history, except for paths on
/// which the scenario already has holds.
fn holds_from_history(scenario: &Scenario, history: &[HistoryEvent]) -> Vec<Hold> {
    let mut holds: Vec<Hold> = Vec::new();
    // For each client and path: the index of its latest hold, and when that was granted.
    let mut last: BTreeMap<(u32, &str), (usize, u64)> = BTreeMap::new();
    for event in history {
        let HistoryKind::Recipe(RecipeEvent { object, step }) = &event.kind else {
            continue;
        };
        let (client, now_us) = (event.process.0, event.time.0);
        let key = (client, object.as_ref());
        let recipe = match step {
            RecipeStep::LockWanted => Some(Recipe::Lock),
            RecipeStep::ElectionEntered => Some(Recipe::Election),
            _ => None,
        };
        match (step, recipe) {
            (_, Some(recipe)) if now_us <= scenario.plan.safety_us => {
                last.insert(key, (holds.len(), now_us));
                holds.push(Hold {
                    client,
                    at_us: now_us,
                    recipe,
                    path: object.to_string(),
                    for_us: DEFAULT_HOLD_US,
                });
            }
            (RecipeStep::LockAcquired { .. } | RecipeStep::LeaderElected { .. }, _) => {
                if let Some((_, since_us)) = last.get_mut(&key) {
                    *since_us = now_us;
                }
            }
            (
                RecipeStep::LockReleased { .. }
                | RecipeStep::LockLost { .. }
                | RecipeStep::LeaderResigned { .. },
                _,
            ) => {
                if let Some((hold, since_us)) = last.remove(&key) {
                    holds[hold].for_us = now_us - since_us;
                }
            }
            _ => {}
        }
    }
    holds.retain(|hold| !scenario.holds.iter().any(|named| named.path == hold.path));
    holds
}

/// Returns the path of a basic read, write or sync, or `None` for any other operation.
fn basic_op_path(op: &Op) -> Option<&str> {
    match op {
        Op::Create { path, .. }
        | Op::Delete { path, .. }
        | Op::SetData { path, .. }
        | Op::GetData { path, .. }
        | Op::Exists { path, .. }
        | Op::GetChildren { path, .. }
        | Op::Sync { path, .. } => Some(path),
        _ => None,
    }
}
