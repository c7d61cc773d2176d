//! Fills in the settings that a deployment leaves open, from what its trial run did.

use super::declarations::{has_property, may_delay_faults};
use super::recognize::may_be_service;
use super::trial::Trial;
use zabsim_format::format::Scenario;
use zabsim_simulator::ProgramSpec;
use zabsim_simulator::spec::{ProgramKind, Readiness, RestartPolicy};

/// The first delay before a service without a restart policy is started again, in microseconds.
const RESTART_US: u64 = 1_000_000;

/// Whether the faults could wait for the program.
fn lacks_readiness(program: &ProgramSpec, scenario: &Scenario) -> bool {
    may_delay_faults(scenario) && program.host.ready.is_none() && may_be_service(program)
}

fn has_faults(scenario: &Scenario) -> bool {
    scenario.has_random_faults() || !scenario.plan.faults.is_empty()
}

fn lacks_restart(program: &ProgramSpec, scenario: &Scenario) -> bool {
    let is_container = program.host.layers.has_image() && may_be_service(program);
    has_faults(scenario)
        && scenario.strict != Some(true)
        && program.restart_us.is_none()
        && is_container
}

/// Whether the program could be a one-time setup, if it finishes.
fn may_be_setup(program: &ProgramSpec, scenario: &Scenario) -> bool {
    lacks_readiness(program, scenario)
        && scenario.has_random_faults()
        && program.host.kind.is_none()
        && program.host.ports.is_empty()
        && !has_property(program)
}

/// Whether the program is a Job whose failure the faults could excuse.
fn may_be_excused(program: &ProgramSpec, scenario: &Scenario) -> bool {
    let pod = program.host.layers.common.pod.as_ref();
    has_faults(scenario) && pod.is_some_and(|pod| pod.attempts.is_some())
}

/// Whether a trial run could change the scenario.
pub(super) fn has_open_settings(scenario: &Scenario) -> bool {
    scenario.programs.iter().any(|program| {
        lacks_readiness(program, scenario) && !program.host.ports.is_empty()
            || lacks_restart(program, scenario)
            || may_be_setup(program, scenario)
            || may_be_excused(program, scenario)
    })
}

pub(super) fn apply(scenario: &mut Scenario, trial: &Trial, note: &mut dyn FnMut(&str)) {
    let mut programs = scenario.programs.clone();
    // If everything finishes, nothing would be left for the faults to hit.
    let has_service = programs.iter().any(|it| trial.keeps_running(it));
    for program in &mut programs {
        if trial.keeps_running(program) {
            if lacks_readiness(program, scenario) {
                program.host.ready = trial.last_published_port(program).map(Readiness::Port);
            }
            if lacks_restart(program, scenario) {
                program.restart_us = Some(RESTART_US);
                program.host.restart_on = RestartPolicy::Fault;
            }
        } else if trial.fails(program) && may_be_excused(program, scenario) {
            (program.restart_us, program.host.kind) = (None, Some(ProgramKind::Job));
            if let Some(pod) = &mut program.host.layers.common.pod {
                pod.attempts = None;
            }
            note(&format!(
                "{} gets no retries, because it fails every attempt without faults",
                program.name
            ));
        } else if has_service && trial.succeeds(program) && may_be_setup(program, scenario) {
            program.host.ready = Some(Readiness::Exit);
            let place = match program.host.layers.has_pod() {
                true => "`kind = \"job\"` in a scenario that extends the manifests",
                false => "`kind: job` under `x-zabsim`",
            };
            note(&format!(
                "faults wait for {}, because it finishes like a one-time setup\n\
                 hint: if it is a test, give it {place}",
                program.name
            ));
        }
    }
    scenario.programs = programs;
}
