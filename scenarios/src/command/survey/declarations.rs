//! Reads what a deployment's scenario already declares, and extends its text.

use std::collections::BTreeSet;
use zabsim_format::format::{Expect, Scenario};
use zabsim_simulator::ProgramSpec;
use zabsim_simulator::spec::{Action, ProgramKind, Readiness};
use zabsim_types::Error;

/// Whether the program's output or history is checked.
pub(super) fn has_property(program: &ProgramSpec) -> bool {
    let host = &program.host;
    !program.claims.is_empty()
        || !host.expectations.is_empty()
        || host.history.is_some()
        || host.ready == Some(Readiness::Sdk)
}

/// Whether the scenario has its own property or workload. A job that others wait for is a setup.
pub(super) fn declares_property(scenario: &Scenario) -> bool {
    let awaited = BTreeSet::from_iter(
        scenario
            .programs
            .iter()
            .flat_map(|program| &program.host.after),
    );
    let is_test = |program: &ProgramSpec| match program.host.kind {
        None | Some(ProgramKind::Service) => has_property(program),
        Some(ProgramKind::Job) => has_property(program) || !awaited.contains(&program.name),
        Some(_) => true,
    };
    let is_lasting = |program: &&ProgramSpec| !program.host.layers.common.is_scaled();
    scenario.programs.iter().filter(is_lasting).any(is_test)
        || scenario.plan.clients > 0
        || scenario.expect != Expect::default()
}

/// Whether the faults may wait for more programs. Scripted faults keep their times, except for the
/// rollouts of an upgrade.
pub(super) fn may_delay_faults(scenario: &Scenario) -> bool {
    let mut faults = scenario.plan.faults.iter();
    faults.all(|fault| matches!(fault.action, Action::Rollout { .. }))
}

/// Returns the scenario with the further tables in `text`.
pub(super) fn append(scenario: &Scenario, text: &str) -> Result<Scenario, Error> {
    let whole = scenario.to_toml() + text;
    Scenario::parse(&scenario.plan.name, &whole).map_err(|error| error.message)
}
