//! Verifies the fix of a failed scenario. The simulator's `verification` module has the method.

pub use verification::Situation;

use super::checkpoints::execute_on;
use super::run::{Finished, RunSettings, run_as};
use zabsim_driver::{self as driver, Job, RunResult, Worker, run_new_seeds, run_variations};
use zabsim_format::format::Scenario;
use zabsim_reports::reason;
use zabsim_simulator::verification::{
    self, Background, Condition, ObservedRun, Original, Outcome, Relation, Variation, Verifier,
};
use zabsim_simulator::{ExtraRuns, ProgramSpec, RecordedInputs};
use zabsim_store::fingerprint::with_current_error;
use zabsim_store::header::{BEHAVIOR_REMARK, CAUSE_REMARK, SITUATION_REMARK, remark};
use zabsim_types::cause::Cause;
use zabsim_types::circumstances::Circumstances;
use zabsim_types::run::Verdict;
use zabsim_types::visible::visible_json;
use zabsim_types::{Error, error};

/// The results of a scenario's variations.
pub type Verification = verification::Verification<FailedScenario>;

/// A variation that violated a check.
pub struct FailedScenario {
    /// The variation, with its seed.
    pub scenario: Scenario,
    /// The violation in one line.
    pub reason: String,
}

/// A failure to verify.
pub struct KnownFailure {
    /// The scenario that failed, with its seed.
    pub scenario: Scenario,
    /// The cause of the violation. With `None`, any violation counts as this failure.
    cause: Option<Cause>,
    /// The conditions under which the failure occurred.
    pub situation: Situation,
    /// Whether variations may make faults last longer.
    pub may_stretch: bool,
    /// The scenario whose seeds found the failure, if it is known and worth running again.
    pub original: Option<Scenario>,
    /// The failure's rate and the other bugs of its campaign, as far as they are known.
    pub background: Background,
    /// The text of the behavior that identifies the bug, if there is one.
    pub behavior: Option<String>,
    /// The decisive circumstance of the violation, if it has one. It counts only without a behavior.
    pub decisive: Option<String>,
    extra_runs: ExtraRuns,
}

impl KnownFailure {
    /// Describes the failure of a run.
    pub fn of_run(finished: &Finished) -> KnownFailure {
        KnownFailure {
            scenario: finished.generated.with_listed_aims(observed(finished).aims),
            cause: finished.report.cause().map(with_current_error),
            behavior: finished.report.bug().map(String::from),
            situation: situation_of_failure(finished),
            may_stretch: true,
            original: None,
            background: Background::default(),
            decisive: None,
            extra_runs: ExtraRuns::default(),
        }
    }

    /// Describes the failure of a scenario file with this `text`. If its leading comments have no
    /// situation, each of its faults must fire.
    pub fn of_file(scenario: Scenario, text: &str) -> Result<KnownFailure, Error> {
        let situation = match remark(text, SITUATION_REMARK) {
            Some(json) => serde_json::from_str(json).map_err(|error| {
                error!("invalid `Situation` comment: {error}").hint("delete that line")
            })?,
            None => scenario
                .plan
                .faults
                .iter()
                .map(Condition::of_fault)
                .collect(),
        };
        let cause = remark(text, CAUSE_REMARK)
            .and_then(Cause::parse)
            .map(with_current_error);
        Ok(KnownFailure {
            scenario,
            cause,
            behavior: remark(text, BEHAVIOR_REMARK).map(String::from),
            situation,
            may_stretch: true,
            original: None,
            background: Background::default(),
            decisive: None,
            extra_runs: ExtraRuns::default(),
        })
    }

    fn verifier(&self) -> Verifier {
        let scenario = &self.scenario;
        let run = Variation {
            plan: scenario.plan.clone(),
            seed: scenario.seed.unwrap_or(1),
            aimed: None,
        };
        Verifier {
            original: Original {
                run,
                programs: ProgramSpec::outlines(&scenario.programs),
                keeps_scripted_faults: !(scenario.plan.ops.is_empty() && scenario.holds.is_empty()),
                may_stretch: self.may_stretch,
            },
            cause: self.cause.clone(),
            behavior: self.behavior.clone(),
            situation: self.situation.clone(),
            background: self.background.clone(),
        }
    }

    fn run(
        &self,
        verifier: &Verifier,
        variation: &Variation,
        worker: &Worker,
    ) -> Outcome<FailedScenario> {
        let mut scenario = self.scenario.clone();
        (scenario.plan, scenario.seed) = (variation.plan.clone(), Some(variation.seed));
        if let Some(aimed) = &variation.aimed {
            (scenario.random, scenario.fault_selection) = (Some("standard".into()), aimed.clone());
        }
        self.execute(verifier, scenario, variation.seed, worker).0
    }

    /// Runs the original scenario with a seed that is unrelated to the failure's.
    fn run_new_seed(
        &self,
        verifier: &Verifier,
        (original, seed): (&Scenario, u64),
        worker: &Worker,
    ) -> Outcome<FailedScenario> {
        let (mut outcome, circumstances) = self.execute(verifier, original.clone(), seed, worker);
        if let Outcome::Failed(failed) = &mut outcome {
            // The property may also fail for a cause that the fix was never about.
            if self.behavior.is_none() && circumstances.decisive() != self.decisive.as_deref() {
                failed.relation = failed.relation.max(Relation::NewWay);
            }
            failed.is_stretched = false;
        }
        outcome
    }

    fn execute(
        &self,
        verifier: &Verifier,
        mut scenario: Scenario,
        seed: u64,
        worker: &Worker,
    ) -> (Outcome<FailedScenario>, Circumstances) {
        scenario.expect.verdict = Verdict::Pass;
        let mut finished = execute_on(worker, |mut context| {
            context.extra_runs = self.extra_runs.clone();
            let settings = RunSettings {
                context,
                ..RunSettings::default()
            };
            run_as(&scenario, &scenario.plan.name, seed, settings)
        });
        // A host that skips its test or exits early shows nothing about the fix.
        let result = RunResult::of(seed, &finished.report, finished.inputs.as_ref(), false);
        if finished.report.as_expected() && !matches!(result.outcome, driver::Outcome::Passed) {
            finished
                .report
                .add_unmet("the test did not complete".into());
        }
        let run = observed(&finished);
        let outcome = verifier.evaluate(&run, || FailedScenario {
            scenario: Scenario {
                seed: Some(seed),
                ..scenario
                    .generate(seed)
                    .with_listed_aims(run.aims.iter().copied())
            },
            reason: reason(&finished.report),
        });
        (outcome, finished.report.circumstances.clone())
    }
}

pub(crate) fn observed(finished: &Finished) -> ObservedRun<'_> {
    let aims = finished.inputs.iter().flat_map(RecordedInputs::aims);
    ObservedRun {
        plan: &finished.generated.plan,
        aims: aims.map(|(_, aim)| aim).collect(),
        programs: ProgramSpec::outlines(&finished.generated.programs),
        report: &finished.report,
        history: &finished.history,
    }
}

/// Returns the last faults before a run's violation, and the expiries that followed them.
pub fn situation_of_failure(finished: &Finished) -> Situation {
    verification::situation_of_failure(&observed(finished))
}

/// Formats a situation as a leading comment of a scenario file.
pub fn situation_comment(situation: &Situation) -> String {
    match serde_json::to_string(situation) {
        Ok(json) if !situation.is_empty() => {
            format!("# {SITUATION_REMARK}{}.\n", visible_json(&json))
        }
        _ => String::new(),
    }
}

/// Runs variations until `wanted` have reached the situation or the failure recurs, and calls
/// `on_progress` between batches. Then runs the original scenario with new seeds, because a fix may
/// cover only the faults of one run. A rare bug gets more of those than `wanted`.
pub fn verify(
    failure: &KnownFailure,
    wanted: u64,
    threads: usize,
    on_progress: &mut dyn FnMut(&Verification),
) -> Verification {
    let verifier = &failure.verifier();
    let prepare = |variation| -> Job<'_, _> {
        Box::new(move |worker| failure.run(verifier, &variation, worker))
    };
    // Other random faults can last longer than those of the failure.
    let original = (failure.original.as_ref())
        .filter(|original| failure.may_stretch || !original.has_random_faults());
    let runs = (wanted, original.is_some());
    let mut result = run_variations(verifier, runs, threads, &prepare, on_progress);
    if let Some(original) = original {
        let prepare = |seed| -> Job<'_, _> {
            Box::new(move |worker| failure.run_new_seed(verifier, (original, seed), worker))
        };
        let seed = verifier.original.run.seed;
        run_new_seeds(&mut result, seed, threads, &prepare, on_progress);
    }
    result
}
