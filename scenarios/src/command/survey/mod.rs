//! Completes a scenario that was translated from a deployment's own files, which say neither when a
//! service is up nor how to use it.
//!
//! One fault-free *trial* run shows which ports listen, which containers finish, and which
//! workloads can start. The result is an ordinary scenario with explicit keys, so a saved run or a
//! campaign's worker needs no trial.

mod defaults;
mod recognize;
mod system;
mod trial;
mod workloads;

use super::Output;
use std::ffi::OsStr;
use trial::Trial;
use workloads::Candidate;
use zabsim_format::internal::format::Scenario;
use zabsim_format::internal::library;
use zabsim_simulator::internal::ProgramSpec;

/// A completed scenario.
pub(super) struct Survey {
    pub(super) scenario: Scenario,
    /// The scenario text of the workloads that were added.
    pub(super) workloads: String,
    /// The scenario text of the recognized systems' workloads that could not start.
    pub(super) idle_workloads: String,
}

/// Loads a library scenario or a file, and completes it if it is a deployment.
pub(super) fn load(name: &OsStr, output: &mut Output<'_>) -> Result<Scenario, String> {
    let scenario = library::find_named(name).map_err(|error| error.to_string())?;
    Ok(survey(scenario, &mut |it| output.note(it))?.scenario)
}

/// Completes `scenario` if it is a deployment. Passes progress to `note`, and adds warnings to the
/// scenario.
pub(super) fn survey(mut scenario: Scenario, note: &mut dyn FnMut(&str)) -> Result<Survey, String> {
    let (mut text, mut idle_workloads) = (String::new(), String::new());
    if scenario.is_translated.0 && !scenario.programs.is_empty() {
        scenario.check_resolved(|it| ProgramSpec::check_all(&it.programs))?;
        let mut warnings = std::mem::take(&mut scenario.warnings);
        let has_property = workloads::declares_property(&scenario);
        let mut candidates = match has_property {
            true => Vec::new(),
            false => Candidate::find(&scenario)?,
        };
        if !candidates.is_empty() || defaults::has_open_settings(&scenario) {
            note("running once without faults, to see how the services start");
            if let Some(trial) = Trial::run(&scenario, &mut candidates)? {
                defaults::apply(&mut scenario, &trial, note);
                let output_of = |name: &str| trial.lines(name);
                text = workloads::select(&scenario, &mut candidates, output_of, &mut warnings.0);
            }
        }
        if !has_property {
            text += &workloads::keep_zookeepers(&mut scenario);
        }
        for candidate in &candidates {
            if candidate.has_started {
                note(&candidate.description());
            } else if !candidate.is_http() {
                idle_workloads += &candidate.text(&scenario);
            }
        }
        scenario = workloads::append(&scenario, &text)?;
        scenario.warnings = warnings;
    }
    Ok(Survey {
        scenario,
        workloads: text,
        idle_workloads,
    })
}

/// Returns the workloads of the recognized services without a trial, for a deployment that cannot
/// run here.
pub(super) fn untried_workloads(scenario: &Scenario) -> Result<String, String> {
    let candidates = Candidate::find(scenario)?.into_iter();
    let recognized = candidates.filter(|it| !it.is_http());
    let text = String::from_iter(recognized.map(|it| it.text(scenario)));
    Ok(text + &workloads::keep_zookeepers(&mut scenario.clone()))
}
