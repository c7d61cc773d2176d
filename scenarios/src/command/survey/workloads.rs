//! Chooses the workloads for a deployment that declares no property, and writes their scenario
//! text.

use super::candidate::{Candidate, Server};
use super::losses;
use super::trial::Trial;
use regex::Regex;
use std::collections::BTreeSet;
use zabsim_format::internal::format::{Expect, Scenario, zookeeper_workload};
use zabsim_simulator::internal::ProgramSpec;
use zabsim_simulator::internal::spec::{Action, Plan, ProgramKind, Readiness};
use zabsim_types::text::{quoted, short};

/// The maximum length of a quoted error, in characters.
const ERROR_CHARS_MAX: usize = 200;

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
    let awaited = BTreeSet::from_iter(scenario.programs.iter().flat_map(|it| &it.host.after));
    let is_test = |program: &ProgramSpec| match program.host.kind {
        None | Some(ProgramKind::Service) => has_property(program),
        Some(ProgramKind::Job) => has_property(program) || !awaited.contains(&program.name),
        Some(_) => true,
    };
    let is_lasting = |it: &&ProgramSpec| !it.host.layers.common.is_scaled();
    scenario.programs.iter().filter(is_lasting).any(is_test)
        || scenario.plan.clients > 0
        || scenario.expect != Expect::default()
}

/// Whether the faults may wait for more programs. Scripted faults keep their times, except for the
/// rollouts of an upgrade.
pub(super) fn may_delay_faults(scenario: &Scenario) -> bool {
    let mut faults = scenario.plan.faults.iter();
    faults.all(|it| matches!(it.action, Action::Rollout { .. }))
}

/// Returns the text of the candidates that got a response in the trial, and warns about the
/// services that remain idle.
pub(super) fn select(
    scenario: &Scenario,
    candidates: &mut [Candidate],
    trial: &Trial,
    warnings: &mut Vec<String>,
) -> String {
    let mut text = String::new();
    for candidate in candidates {
        let lines = trial.lines(&candidate.writer());
        let pattern = Regex::new(&candidate.system.acknowledgment).expect("the pattern is valid");
        let responses = Vec::from_iter(lines.iter().filter(|line| pattern.is_match(line)));
        let all = candidate.programs().join(", ");
        if candidate.is_http() {
            let has_responded = |it: &Server| {
                responses
                    .iter()
                    .any(|line| line.ends_with(&format!(" {}", it.address())))
            };
            candidate.servers.retain(has_responded);
            let checked = match candidate.servers.is_empty() {
                true => "its process is",
                false => "its process and its responses to plain HTTP requests are",
            };
            warnings.push(format!(
                "no client of yours uses {all}, so only {checked} checked\n\
                 hint: add your own workload (docs/guides/compose.md)"
            ));
        } else if responses.is_empty() {
            let last = lines
                .last()
                .map(|it| quoted(&short(it.clone(), ERROR_CHARS_MAX)));
            let printed = last.map(|it| format!("it printed {it}"));
            let reason = candidate.problem.clone().or(printed);
            warnings.push(format!(
                "the {} workload cannot start, so these services stay idle: {all}; {}\n\
                 hint: write it out with `zabsim init`, and add credentials or other settings",
                candidate.system.name,
                reason.unwrap_or("it got no response".into())
            ));
        }
        candidate.has_started = !responses.is_empty();
        if candidate.has_started {
            text += &candidate.text(scenario);
            text += &losses::accepted(candidate, trial.lines(&candidate.reader()));
        }
    }
    text
}

/// Gives the scenario built-in clients if it has ZooKeeper servers, and returns their workload.
pub(super) fn keep_zookeepers(scenario: &mut Scenario) -> String {
    let has_servers = scenario.plan.ensemble.servers() > 0;
    if has_servers {
        scenario.plan.clients = Plan::of(3, 3).clients;
    }
    String::from_iter(has_servers.then(zookeeper_workload))
}

/// Returns the scenario with the further tables in `text`.
pub(super) fn append(scenario: &Scenario, text: &str) -> Result<Scenario, String> {
    let whole = scenario.to_toml() + text;
    Scenario::parse(&scenario.plan.name, &whole).map_err(|error| error.message)
}
