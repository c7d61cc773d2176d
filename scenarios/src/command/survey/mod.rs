//! Completes a scenario that was translated from a deployment's own files, which say neither when a
//! service is up nor how to use it.
//!
//! A fault-free *trial* run shows which processes listen and how they are configured, which
//! containers finish, and which workloads can start. It is repeated if it contradicts what the files
//! suggested. The result is an ordinary scenario with explicit keys, so a saved run or a campaign's
//! worker needs no trial.

mod candidate;
mod declarations;
mod defaults;
mod losses;
mod recognize;
mod system;
mod trial;
mod trial_run;
mod warnings;
mod workloads;

use super::Output;
use candidate::Candidate;
use std::ffi::OsStr;
use trial::Trial;
use zabsim_format::format::{RunningServers, Scenario};
use zabsim_format::library;
use zabsim_types::Error;

/// A completed scenario.
pub(super) struct Survey {
    pub(super) scenario: Scenario,
    /// The scenario text of the workloads that were added.
    pub(super) workloads: String,
    /// The scenario text of the recognized systems' workloads that could not start.
    pub(super) idle_workloads: String,
}

/// Loads a library scenario or a file, and completes it if it is a deployment.
pub(super) fn load(name: &OsStr, output: &mut Output<'_>) -> Result<Scenario, Error> {
    Ok(survey(name, &mut |note| output.note(note))?.scenario)
}

/// Loads a library scenario or a file, and completes it if it is a deployment. Passes progress to
/// `note`, and adds warnings to the scenario.
pub(super) fn survey(name: &OsStr, note: &mut dyn FnMut(&str)) -> Result<Survey, Error> {
    let (file, source) = library::text(name).map_err(|error| error.to_string())?;
    let parse = |servers: &RunningServers| {
        Scenario::parse_observed(&file, &source, servers).map_err(Error::from)
    };
    let mut scenario = parse(&RunningServers::new())?;
    let (mut text, mut idle_workloads) = (String::new(), String::new());
    let has_servers = scenario.plan.ensemble.real_servers.is_some();
    if scenario.is_translated.0 && (has_servers || !scenario.programs.is_empty()) {
        warnings::check_runnable(&scenario)?;
        let mut needs_workloads =
            !scenario.programs.is_empty() && !declarations::declares_property(&scenario);
        let (mut candidates, mut warnings) = (Vec::new(), Vec::new());
        if needs_workloads || has_servers || defaults::has_open_settings(&scenario) {
            note("running once without faults, to see how the services start");
            let trial = observe(&mut scenario, parse, needs_workloads, &mut candidates)?;
            // The trial may have shown that all programs are ZooKeeper servers.
            needs_workloads &= !scenario.programs.is_empty();
            warnings = warnings::of_trial(&scenario, &trial);
            if trial.is_complete {
                defaults::apply(&mut scenario, &trial, note);
                text = workloads::select(&scenario, &mut candidates, &trial, &mut warnings);
            }
        }
        if needs_workloads {
            text += &workloads::keep_zookeepers(&mut scenario);
        }
        for candidate in &candidates {
            if candidate.has_started {
                note(&candidate.description());
            } else if !candidate.is_http() {
                idle_workloads += &candidate.text(&scenario);
            }
        }
        warnings.splice(..0, std::mem::take(&mut scenario.warnings.0));
        scenario = declarations::append(&scenario, &text)?;
        scenario.warnings.0 = warnings;
    }
    Ok(Survey {
        scenario,
        workloads: text,
        idle_workloads,
    })
}

/// Runs trials until the scenario and the candidates agree with the last one, and returns that.
/// `parse` translates the scenario again.
fn observe(
    scenario: &mut Scenario,
    parse: impl Fn(&RunningServers) -> Result<Scenario, Error>,
    needs_workloads: bool,
    candidates: &mut Vec<Candidate>,
) -> Result<Trial, Error> {
    let find = |scenario: &Scenario, trial: Option<&Trial>| match needs_workloads {
        true => Candidate::find(scenario, trial),
        false => Ok(Vec::new()),
    };
    *candidates = find(scenario, None)?;
    let mut trial = trial_run::run(scenario, candidates)?;
    let observed = parse(&trial.zookeeper_servers(scenario))?;
    let reaches_servers = |scenario: &Scenario| {
        let (plan, servers) = (&scenario.plan, scenario.plan.ensemble.real_servers.as_ref());
        let quorum = servers.map(|servers| (servers.quorum_ports.clone(), servers.speaks_zab));
        (
            plan.ensemble.servers(),
            plan.deployment.client_ports.clone(),
            quorum,
        )
    };
    let is_outdated = reaches_servers(&observed) != reaches_servers(scenario);
    let had_programs = !scenario.programs.is_empty();
    *scenario = observed;
    if is_outdated && (had_programs || !scenario.programs.is_empty()) {
        *candidates = find(scenario, None)?;
        trial = trial_run::run(scenario, candidates)?;
    }
    if trial.is_complete && replace(candidates, find(scenario, Some(&trial))?) {
        trial = trial_run::run(scenario, candidates)?;
    }
    if trial.is_complete && replace(candidates, Candidate::by_cluster(candidates, &trial)) {
        trial = trial_run::run(scenario, candidates)?;
    }
    Ok(trial)
}

/// Replaces `candidates` if the `observed` ones have other servers, and returns whether they do.
fn replace(candidates: &mut Vec<Candidate>, observed: Vec<Candidate>) -> bool {
    let servers = |all: &[Candidate]| {
        Vec::from_iter(all.iter().map(|own| (own.writer(), own.servers.clone())))
    };
    let differs = servers(candidates) != servers(&observed);
    if differs {
        *candidates = observed;
    }
    differs
}

/// Returns the workloads of the recognized services without a trial, for a deployment that cannot
/// run here.
pub(super) fn untried_workloads(scenario: &Scenario) -> Result<String, Error> {
    let candidates = Candidate::find(scenario, None)?.into_iter();
    let recognized = candidates.filter(|candidate| !candidate.is_http());
    let text = String::from_iter(recognized.map(|candidate| candidate.text(scenario)));
    Ok(text + &workloads::keep_zookeepers(&mut scenario.clone()))
}
