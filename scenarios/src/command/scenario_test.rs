//! A scenario as a test of the driver: executes its seeds.

use super::saved_run::excerpt;
use zabsim_driver::{Job, Options, Purpose, RunResult, Test};
use zabsim_format::corpus::Corpus;
use zabsim_format::format::Scenario;
use zabsim_runner::checkpoints::execute_on;
use zabsim_runner::run::checklist::Checklist;
use zabsim_runner::run::leak_confirmation::confirmed_leaks;
use zabsim_runner::run::{Finished, RunSettings, run_as};
use zabsim_runner::saving;
use zabsim_simulator::{ExtraRuns, RunContext, on_one_cpu};
use zabsim_types::Time;

/// A scenario and the settings of its runs.
#[derive(Clone)]
pub(super) struct ScenarioTest {
    pub(super) scenario: Scenario,
    /// The library name or path that the user gave.
    pub(super) name: String,
    pub(super) checklist: Checklist,
    pub(super) extra_runs: ExtraRuns,
    pub(super) corpus: Option<Corpus>,
    /// The maximum number of concurrent runs.
    pub(super) threads: usize,
    pub(super) keeps_trace: bool,
    /// Whether every run has a recording, for a verbose timeline.
    pub(super) always_records: bool,
    /// See [`RunResult::of`].
    pub(super) hosts_report_progress: bool,
}

impl ScenarioTest {
    pub(super) fn new(scenario: Scenario, name: String, threads: usize) -> ScenarioTest {
        ScenarioTest {
            checklist: Checklist::of(&scenario),
            extra_runs: ExtraRuns::default(),
            scenario,
            name,
            corpus: None,
            threads,
            keeps_trace: false,
            always_records: false,
            hosts_report_progress: false,
        }
    }

    /// Returns the options of a set that runs all of its seeds and saves nothing.
    pub(super) fn options(&self) -> Options {
        Options {
            threads: self.threads,
            keeps_going: true,
            saves_failures: false,
            is_strict: self.scenario.is_strict(),
        }
    }

    /// Executes one seed without a checkpoint.
    pub(super) fn run_cold(&self, seed: u64, purpose: Purpose) -> Finished {
        // The verbose timeline needs only the servers' roles and states from the recording, and none
        // of their individual steps. Keep one step, which is the minimum.
        let capture = excerpt::trace_file().steps(1, Time::ZERO);
        if purpose == Purpose::Search {
            return self.run(seed, false, RunContext::default().capturing(capture));
        }
        saving::record(&self.scenario, capture, |record, context| {
            self.run(seed, record, context)
        })
    }

    fn run(&self, seed: u64, record: bool, mut context: RunContext) -> Finished {
        context.extra_runs = self.extra_runs.clone();
        let settings = RunSettings {
            context,
            keep_trace: self.keeps_trace,
            record: record || self.always_records,
            corpus: self.corpus.as_ref(),
            ..RunSettings::default()
        };
        run_as(&self.scenario, &self.name, seed, settings)
    }
}

impl Test for ScenarioTest {
    type Run = Finished;

    fn prepare(&self, seed: u64, purpose: Purpose) -> Job<'_, (RunResult, Finished)> {
        // One CPU is cheaper, but a cold run ends sooner if its hosts start in parallel.
        let prefers_one_cpu = self.scenario.has_processes()
            && (self.threads > 1 || !self.scenario.plan.branching.is_empty());
        Box::new(move |worker| {
            let search = || execute_on(worker, |context| self.run(seed, false, context));
            let finished = match purpose {
                Purpose::Report => self.run_cold(seed, purpose),
                Purpose::Search if prefers_one_cpu => on_one_cpu(search),
                Purpose::Search => search(),
            };
            let mut result = self
                .checklist
                .result(seed, &finished, self.hosts_report_progress);
            result
                .warnings
                .extend(confirmed_leaks(&self.extra_runs, &self.scenario, &finished));
            (result, finished)
        })
    }
}
