//! Runs a deployment once without faults, together with its candidate workloads.

use super::candidate::Candidate;
use super::declarations::append;
use super::trial::Trial;
use zabsim_format::format::Scenario;
use zabsim_simulator::ProgramSpec;
use zabsim_simulator::spec::ProgramKind;
use zabsim_types::Error;
use zabsim_types::run::Verdict;

/// The shortest duration of a trial with workloads, in microseconds. The recovery period follows
/// it.
const WORKLOAD_START_US: u64 = 60_000_000;

/// The longest duration of a trial that has only ZooKeeper servers, in microseconds.
const SERVER_START_US: u64 = 30_000_000;

/// Runs the trial. Marks the candidates whose commands cannot start.
pub(super) fn run(scenario: &Scenario, candidates: &mut [Candidate]) -> Result<Trial, Error> {
    loop {
        let trial = Trial::execute(&without_faults(scenario, candidates)?)?;
        // A command that cannot start ends the run if the faults wait for a health check.
        let mut is_to_blame = false;
        for candidate in candidates.iter_mut().filter(|own| own.problem.is_none()) {
            if let Some(reason) = trial.start_failure(&candidate.writer()) {
                candidate.problem = Some(format!("it {reason}"));
                is_to_blame = true;
            }
        }
        if trial.is_complete || !is_to_blame {
            return Ok(trial);
        }
    }
}

/// Returns the scenario of the trial. A candidate's writer delays nothing, and its reader is
/// replaced by the script that finds its clusters and documented losses.
fn without_faults(scenario: &Scenario, candidates: &mut [Candidate]) -> Result<Scenario, Error> {
    let mut trial = scenario.clone();
    if !std::mem::take(&mut trial.plan.faults).is_empty() {
        // These can refer to the faults.
        trial.retain_ops(|_, _| false);
        trial.retain_holds(|_, _| false);
    }
    if scenario.programs.is_empty() {
        trial.plan.safety_us = trial.plan.safety_us.min(SERVER_START_US);
    } else if !candidates.is_empty() {
        trial.plan.safety_us = trial.plan.safety_us.max(WORKLOAD_START_US);
    }
    (trial.random, trial.fault_selection) = Default::default();
    (trial.plan.branching, trial.expect) = Default::default();
    for candidate in candidates.iter_mut().filter(|own| own.problem.is_none()) {
        let extended = append(&trial, &candidate.text(scenario)).and_then(|mut extended| {
            let added = &mut extended.programs[trial.programs.len()..];
            added
                .iter_mut()
                .for_each(|program| candidate.adapt_to_trial(program));
            extended.check_resolved(|resolved| ProgramSpec::check_all(&resolved.programs))?;
            Ok(extended)
        });
        match extended {
            Ok(extended) => trial = extended,
            Err(error) => candidate.problem = error.to_string().lines().next().map(String::from),
        }
    }
    // The deployment's own check commands would only cost time.
    let is_needed = |program: &ProgramSpec| program.host.kind != Some(ProgramKind::Check);
    if candidates.is_empty() && scenario.programs.iter().any(is_needed) {
        let checks = trial
            .programs
            .iter_mut()
            .filter(|program| !is_needed(program));
        checks.for_each(|check| check.host.start_timeout_us = Some(1_000));
    }
    // A run that expects a failure does not end at the first one.
    trial.expect.verdict = Verdict::Fail;
    Ok(trial)
}
