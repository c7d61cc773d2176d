//! The released form of the engine's verification, whose runs name their programs' whole settings.

pub use engine::{
    Condition, DEFAULT_RUNS, FailedVariation, Outcome, Situation, Variation, Verification,
};

use crate::spec::programs::ProgramSpec;
use zabsim_engine::internal::spec::{Aim, Plan};
use zabsim_engine::internal::verification as engine;
use zabsim_types::HistoryEvent;
use zabsim_types::cause::Cause;
use zabsim_types::internal::run::RunReport;

/// A finished run.
pub struct ObservedRun<'a> {
    /// Its plan.
    pub plan: &'a Plan,
    /// The faults that it aimed, unless the plan lists them.
    pub aims: Vec<&'a Aim>,
    /// Its programs.
    pub programs: &'a [ProgramSpec],
    /// Its verdict and timeline.
    pub report: &'a RunReport,
    /// The history of its clients.
    pub history: &'a [HistoryEvent],
}

impl ObservedRun<'_> {
    /// Returns the label of a planned fault that fired, but that the plan no longer has.
    pub fn missing_fault(&self) -> Option<String> {
        self.to_engine().missing_fault()
    }

    fn to_engine(&self) -> engine::ObservedRun<'_> {
        engine::ObservedRun {
            plan: self.plan,
            aims: self.aims.clone(),
            programs: ProgramSpec::outlines(self.programs),
            report: self.report,
            history: self.history,
        }
    }
}

/// Returns the last faults before a run's violation, and the expiries that followed them.
pub fn situation_of_failure(run: &ObservedRun<'_>) -> Situation {
    engine::situation_of_failure(&run.to_engine())
}

/// A failed run, and the limits on its variations.
pub struct Original {
    /// The run itself.
    pub run: Variation,
    /// Its programs, with their current settings.
    pub programs: Vec<ProgramSpec>,
    /// Whether scripted faults must stay as they are, because expected results depend on them.
    pub keeps_scripted_faults: bool,
    /// Whether faults may last longer.
    pub may_stretch: bool,
}

/// A failure to verify.
pub struct Verifier {
    /// The run that failed.
    pub original: Original,
    /// The cause of the violation. With `None`, any violation counts as this failure.
    pub cause: Option<Cause>,
    /// The conditions under which the failure occurred.
    pub situation: Situation,
}

/// Executes a batch of variations, given the results so far.
type RunBatch<'a, T> = dyn FnMut(&Verification<T>, &[Variation]) -> Vec<Outcome<T>> + 'a;

impl Verifier {
    /// Runs variations until `wanted` have reached the situation or the failure recurs.
    pub fn verify<T>(&self, wanted: u64, run_batch: &mut RunBatch<'_, T>) -> Verification<T> {
        self.to_engine().verify(wanted, run_batch)
    }

    /// Evaluates the run of a variation. Calls `describe` if it failed.
    pub fn evaluate<T>(&self, run: &ObservedRun<'_>, describe: impl FnOnce() -> T) -> Outcome<T> {
        self.to_engine().evaluate(&run.to_engine(), describe)
    }

    fn to_engine(&self) -> engine::Verifier {
        engine::Verifier {
            behavior: None,
            original: engine::Original {
                run: self.original.run.clone(),
                programs: ProgramSpec::outlines(&self.original.programs),
                keeps_scripted_faults: self.original.keeps_scripted_faults,
                may_stretch: self.original.may_stretch,
            },
            cause: self.cause.clone(),
            situation: self.situation.clone(),
        }
    }
}
