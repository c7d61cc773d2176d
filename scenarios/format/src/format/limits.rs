//! Refuses scenarios that are valid but too expensive to run.

use super::reader::{FormatError, Value};
use super::source_locations::SourceLocations;
use super::{Scenario, duration_text};
use std::collections::BTreeMap;
use zabsim_simulator::spec::Action;
use zabsim_simulator::spec::limits::RANDOM_FAULT_TICKS_MAX;
use zabsim_types::error;

/// The maximum number of workloads per client. Their cost is quadratic, because a client polls all
/// of its tasks whenever one of them wakes.
const WORKLOADS_PER_CLIENT_MAX: usize = 100;
/// The maximum number of holds per client, and also of operations with claim keys. Each runs as a
/// task of that client.
const TASKS_PER_CLIENT_MAX: usize = 2_000;

/// The maximum number of faults that add delays, or name programs in a `client_*` key. Overlapping
/// slowdowns add up, so each one adds work to every message or disk operation.
const SLOWDOWNS_MAX: usize = 10_000;

/// Fails if the scenario exceeds any limit of this module.
pub(super) fn validate(
    scenario: &Scenario,
    locations: &SourceLocations<'_>,
) -> Result<(), FormatError> {
    check_random_fault_duration(scenario, locations)?;
    check_slowdown_limit(scenario, locations)?;
    let all_clients: Vec<u32> = (1..=scenario.plan.clients).collect();
    let workloads = scenario.workloads.iter().zip(&locations.workloads);
    let workloads = workloads.flat_map(|(workload, location)| {
        let clients = match workload.clients.is_empty() {
            true => &all_clients,
            false => &workload.clients,
        };
        clients.iter().map(move |client| (*client, location))
    });
    check_per_client_limit(workloads, WORKLOADS_PER_CLIENT_MAX, "workloads")?;
    let holds = scenario.holds.iter().map(|hold| hold.client);
    check_per_client_limit(holds.zip(&locations.holds), TASKS_PER_CLIENT_MAX, "holds")?;
    let ops = scenario.op_claims.keys();
    let ops = ops.map(|op| (scenario.plan.ops[*op].client, &locations.ops[*op]));
    let what = "operations with `claims`, `releases` or `as_holder_of`";
    check_per_client_limit(ops, TASKS_PER_CLIENT_MAX, what)
}

/// Fails if a client has more than `max` entries. Each entry is a client number and a source
/// location, and `what` names the entries in the error.
fn check_per_client_limit<'a>(
    entries: impl Iterator<Item = (u32, &'a Value<'a>)>,
    max: usize,
    what: &str,
) -> Result<(), FormatError> {
    let mut counts: BTreeMap<u32, usize> = BTreeMap::new();
    for (client, location) in entries {
        let count = counts.entry(client).or_default();
        *count += 1;
        if *count > max {
            return Err(location.error(
                error!("client {client} exceeds the limit of {max} {what} per client").hint(
                    "spread them over \
                 more clients",
                ),
            ));
        }
    }
    Ok(())
}

fn check_slowdown_limit(
    scenario: &Scenario,
    locations: &SourceLocations<'_>,
) -> Result<(), FormatError> {
    let faults = scenario.plan.faults.iter().zip(&locations.faults);
    let mut slowdowns = faults.filter(|(fault, _)| {
        matches!(
            fault.action,
            Action::Delay { .. }
                | Action::ClientDelay { .. }
                | Action::Bandwidth { .. }
                | Action::SlowDisk { .. }
                | Action::SlowStage { .. }
                | Action::Program { .. }
        )
    });
    match slowdowns.nth(SLOWDOWNS_MAX) {
        None => Ok(()),
        Some((_, location)) => Err(location.error(
            error!(
                "the scenario exceeds the limit of {SLOWDOWNS_MAX} faults that add delays, or name \
             programs in a `client_*` key"
            )
            .hint("use fewer, longer faults"),
        )),
    }
}

/// Fails if a scenario with random faults lasts longer than [`RANDOM_FAULT_TICKS_MAX`] ticks. The
/// profile `calm` generates no faults, so it has no limit.
fn check_random_fault_duration(
    scenario: &Scenario,
    locations: &SourceLocations<'_>,
) -> Result<(), FormatError> {
    let plan = &scenario.plan;
    let max_us = RANDOM_FAULT_TICKS_MAX * u64::from(plan.ensemble.tick_ms) * 1_000;
    let has_faults = scenario
        .random
        .as_deref()
        .is_some_and(|name| name != "calm");
    if !has_faults || plan.safety_us <= max_us {
        return Ok(());
    }
    let message = error!(
        "`duration` is {}, and the limit with random faults is {RANDOM_FAULT_TICKS_MAX} ticks \
         ({})",
        duration_text(plan.safety_us),
        duration_text(max_us)
    )
    .hint("run more seeds with a shorter duration");
    Err(locations.error(None, message.to_string().into()))
}
