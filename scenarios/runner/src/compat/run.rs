//! Runs one scenario with one seed: generates the plan, builds the client programs, runs the
//! simulator and evaluates the scenario's expectations.

pub mod commands;
pub mod inputs;
pub mod subjects;
pub mod warnings;

pub use crate::engine::run::{display_seed, fingerprint, reproduce, shell_word};

/// Reconstructs the history of each znode from the committed log.
pub mod znodes {
    pub use crate::engine::run::znodes::znodes;
}

use crate::engine::run as engine;
use std::collections::BTreeMap;
use std::path::Path;
use zabsim_format::corpus::Corpus;
use zabsim_format::format::Scenario;
use zabsim_model::{CommittedLog, Options};
use zabsim_reports::SaveError;
use zabsim_simulator::internal::ambient;
use zabsim_simulator::plan::Plan;
use zabsim_simulator::{ExternalSettings, Live, Program, RecordedInputs, Trace};
use zabsim_types::HistoryEvent;
use zabsim_types::internal::released::{Released, expect_exactly};
use zabsim_types::recording::Recording;
use zabsim_types::run::RunReport;

/// The results of a completed run.
pub struct Finished {
    /// The verdict, timeline and statistics, as saved in `run.json`.
    pub report: RunReport,
    /// The client history.
    pub history: Vec<HistoryEvent>,
    /// The facts about the servers and the end of the run that were passed to the history checks.
    pub options: Options,
    /// The committed transactions. `None` if the servers' log is not available.
    pub log: Option<CommittedLog>,
    /// Every simulator event. `None` unless [`RunSettings::keep_trace`] was set.
    pub trace: Option<Trace>,
    /// The recording for diagrams and reports. `None` unless [`RunSettings::draw`] was set.
    pub picture: Option<Recording>,
    /// The output files of programs and the logs of real servers, by file name.
    pub left: BTreeMap<String, Vec<u8>>,
    /// The recorded input from external clients or programs. `None` if the run had neither.
    pub inputs: Option<RecordedInputs>,
    /// The concrete scenario generated for this seed.
    pub drawn: Scenario,
}

/// Also passes the captured data to the enclosing `Capture::during`.
impl From<engine::Finished> for Finished {
    fn from(mut finished: engine::Finished) -> Finished {
        ambient::deliver(finished.captured);
        if finished.generated.tree.is_some() {
            // The released scenario stores the tree's path in this field. A run derives it again.
            finished.generated.plan.ensemble.rules.first_configuration = None;
        }
        Finished {
            report: Released::from_engine(&finished.report),
            history: finished.history,
            options: finished.options,
            log: finished.log,
            trace: finished.trace,
            picture: finished.recording,
            left: finished.files,
            inputs: Released::from_engine(&finished.inputs),
            drawn: expect_exactly(&finished.generated),
        }
    }
}

impl From<&Finished> for engine::Finished {
    fn from(finished: &Finished) -> engine::Finished {
        engine::Finished {
            report: finished.report.to_engine(),
            history: finished.history.clone(),
            options: finished.options.clone(),
            log: finished.log.clone(),
            trace: finished.trace.clone(),
            recording: finished.picture.clone(),
            files: finished.left.clone(),
            inputs: finished.inputs.to_engine(),
            generated: finished.drawn.to_engine(),
            captured: Default::default(),
            circumstances: Default::default(),
            extra_runs: Default::default(),
            redaction: Default::default(),
        }
    }
}

impl Finished {
    /// Saves the run to `dir`, including its trace if one was kept.
    pub fn save(&self, dir: &Path) -> Result<(), SaveError> {
        engine::Finished::from(self).save(dir)
    }
}

/// Runs `scenario` with `seed`. `named` is the name or path that the user gave, which appears in
/// the command that reproduces the run. `keep_trace` keeps every simulator event in
/// [`Finished::trace`].
pub fn run_scenario(scenario: &Scenario, named: &str, seed: u64, keep_trace: bool) -> Finished {
    let options = RunSettings {
        keep_trace,
        ..RunSettings::default()
    };
    run_as(scenario, named, seed, options)
}

/// Builds the client programs of a generated scenario, in client order. `plan` must be the result
/// of [`allowed`](zabsim_workloads::allowed) for the scenario's workloads and plan.
///
/// Also returns a guard. Keep the guard alive until the run ends, because dropping it releases the
/// resources that the clients still claim to hold.
pub fn programs_of(generated: &Scenario, plan: &Plan) -> (Vec<Program>, impl Sized + use<>) {
    engine::programs_of(&generated.to_engine(), &plan.to_engine())
}

/// The source of a run's external input, which is any input that the seed does not generate.
pub enum InputSource {
    /// Execute the scenario's programs. This is also the default.
    Programs,
    /// Replay the input recorded in an earlier run.
    Recorded(RecordedInputs),
    /// Let the function supply external clients while the run is in progress.
    Live(ExternalSettings, Drive),
}

/// Feeds external clients into a live run. The run ends when the function returns.
pub(crate) type Drive = Box<dyn FnOnce(&mut Live<'_>) + Send>;

/// Options for [`run_as`].
#[derive(Default)]
pub struct RunSettings<'a> {
    /// Whether to keep every simulator event in [`Finished::trace`].
    pub keep_trace: bool,
    /// Whether to record [`Finished::picture`] for diagrams and reports.
    pub draw: bool,
    /// Stored scenarios that reached new coverage. The seed may select one of them to mutate.
    /// `None` generates the scenario from the seed alone.
    pub corpus: Option<&'a Corpus>,
    /// Programs that replace the workloads of the first clients, one per client.
    pub instead: Vec<Program>,
    /// The source of external input. `None` executes the scenario's programs, if it has any.
    pub outside: Option<InputSource>,
}

/// Like [`run_scenario`], with options.
///
/// # Panics
/// Panics if [`Scenario::load_tree`] fails.
pub fn run_as(
    scenario: &Scenario,
    named: &str,
    seed: u64,
    run_options: RunSettings<'_>,
) -> Finished {
    let input = run_options.outside.map(|source| match source {
        InputSource::Programs => engine::InputSource::Programs,
        InputSource::Recorded(inputs) => engine::InputSource::Recorded(inputs.to_engine()),
        InputSource::Live(settings, drive) => {
            engine::InputSource::Live(settings, Box::new(|live| drive(&mut live.into())))
        }
    });
    let settings = engine::RunSettings {
        keep_trace: run_options.keep_trace,
        record: run_options.draw,
        corpus: run_options.corpus,
        replacements: run_options.instead,
        input,
        context: ambient::context(),
        ..Default::default()
    };
    engine::run_as(&scenario.to_engine(), named, seed, settings).into()
}

/// Returns the `--bug`, `--zookeeper` and `--warm-up` options that reproduce `plan`, each with a
/// leading space. They are needed because these settings may have come from the command line rather
/// than from the scenario file.
pub fn added_to(plan: &Plan) -> String {
    engine::added_to(&plan.to_engine())
}
