//! A *case* is one run of a test's code: its seed, and the faults that the test does not declare.

use super::programs::{ProgramsRun, TestPrograms};
use super::script::Script;
use crate::derive::Derivable;
use crate::edit::faults_of_seed;
use crate::shrink::FailingRun;
use crate::subject::Subject;
use std::sync::Arc;
use zabsim_engine::faults::{fault_free_start_us, validate};
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::limits::Capture;
use zabsim_engine::spec::{
    AIMED_PROFILE, Aim, Fault, FaultGoal, FaultSelection, Plan, ProgramOutline, RequiredHolder,
    aims_faults,
};
use zabsim_engine::verification::{ObservedRun, Variation};
use zabsim_types::{Error, error};

/// Executes a run once, on any thread. The flag asks for a recording.
pub type Execution<'a> = Box<dyn FnOnce(Option<Capture>, bool) -> RunOutcome + Send + 'a>;

/// Prepares a run of the test's code, on the test's thread.
pub type Code<'a> = &'a dyn Fn(Variation) -> Execution<'a>;

/// The parts of a test that all its cases share.
struct Declared {
    /// The plan, without any faults.
    plan: Plan,
    faults: Vec<Fault>,
    /// `None` if the test's code is a closure.
    programs: Option<Arc<dyn TestPrograms>>,
    held: Vec<RequiredHolder>,
    profile: String,
}

/// One run of a test.
#[derive(Clone)]
pub struct Case {
    declared: Arc<Declared>,
    /// Whether the plan lists all faults, so that the profile adds none.
    is_listed: bool,
    /// Whether the test's code is known to replace its generated faults with aimed ones. Only a
    /// run shows that, by starting a process.
    has_processes: bool,
    /// The plan, without the declared faults.
    pub plan: Plan,
    /// The seed of the run.
    pub seed: u64,
    /// The goals of the aimed faults.
    pub goals: Vec<FaultGoal>,
}

impl Case {
    /// Describes a test, from which the other methods create its cases.
    pub fn of_test(
        mut plan: Plan,
        profile: &str,
        programs: Option<Arc<dyn TestPrograms>>,
        held: &[RequiredHolder],
    ) -> Case {
        plan.has_test_clients = programs.is_none();
        let declared = Arc::new(Declared {
            faults: std::mem::take(&mut plan.faults),
            plan: plan.clone(),
            programs,
            held: held.into(),
            profile: profile.into(),
        });
        Case {
            declared,
            is_listed: false,
            has_processes: false,
            plan,
            seed: 1,
            goals: Vec::new(),
        }
    }

    /// Returns the test's case for `seed`.
    pub fn generate(&self, seed: u64) -> Case {
        let mut case = Case {
            seed,
            ..self.clone()
        };
        if let Some(profile) = self
            .profile()
            .filter(|profile| !aims_faults(profile, &self.programs()))
        {
            case.plan.faults = faults_of_seed(self, profile, seed);
        }
        case
    }

    /// Returns the same case for code that starts processes, so that its aimed faults can be
    /// guided.
    pub fn with_processes(&self) -> Case {
        Case {
            has_processes: self.test_programs().is_none(),
            ..self.clone()
        }
    }

    /// Returns the test as it was declared, or `None` if it has no random faults.
    pub(super) fn random_test(&self) -> Option<Case> {
        let test = Case {
            is_listed: false,
            plan: self.declared.plan.clone(),
            goals: Vec::new(),
            ..self.clone()
        };
        test.profile().is_some().then_some(test)
    }

    /// Returns the test's case for `script`, or the reason why the script does not fit the test.
    pub fn with_script(&self, script: &Script) -> Result<Case, Error> {
        let mut case = self.with_aims(&[]);
        case.seed = script.seed.unwrap_or(self.seed);
        let plan = &mut case.plan;
        let starts = script
            .faults
            .iter()
            .filter_map(|it| it.trigger.start_time());
        plan.safety_us = script
            .duration_us
            .unwrap_or(starts.fold(plan.safety_us, |end, it| end.max(it.0)));
        plan.faults.clone_from(&script.faults);
        plan.branching.points.clone_from(&script.points);
        plan.has_random_preemptions &= script.allows_preemptions;
        case.validate().map(|()| case)
    }

    /// Returns the same run with the faults that it has aimed, instead of its profile.
    pub fn with_aims(&self, aims: &[&Aim]) -> Case {
        let mut case = Case {
            is_listed: true,
            ..self.clone()
        };
        aims.iter().for_each(|aim| aim.add_to(&mut case.plan));
        case
    }

    /// Returns the same run without its generated faults, if aimed ones have `replaced` them.
    pub fn without_replaced(&self, replaced: bool) -> Case {
        let mut case = self.clone();
        case.plan
            .faults
            .retain(|fault| !(replaced && fault.generated));
        case
    }

    /// Returns the case that lists the faults which this case had in `outcome`.
    pub fn listed(&self, outcome: &RunOutcome) -> Case {
        (self.without_replaced(outcome.test.has_replaced_faults)).with_aims(&Case::aims(outcome))
    }

    /// Returns the case of a variation of [`Self::variation`].
    pub(super) fn with_variation(&self, variation: &Variation) -> Case {
        let mut case = self.clone();
        (case.plan, case.seed) = (variation.plan.clone(), variation.seed);
        case.plan.faults.drain(..self.declared.faults.len());
        case
    }

    /// Returns the script of a case that aims no faults.
    pub fn script(&self) -> Script {
        Script {
            seed: Some(self.seed),
            duration_us: Some(self.plan.safety_us),
            faults: self.plan.faults.clone(),
            points: self.plan.branching.points.clone(),
            allows_preemptions: self.plan.has_random_preemptions,
        }
    }

    /// Returns the run with all its faults.
    pub fn variation(&self) -> Variation {
        let mut plan = self.plan.clone();
        plan.faults = [&self.declared.faults[..], &plan.faults].concat();
        let may_start_processes = self.test_programs().is_none() && self.profile().is_some();
        let aimed = (self.is_aimed() || may_start_processes).then(|| FaultSelection {
            goals: self.goals.clone(),
            ..FaultSelection::default()
        });
        Variation {
            plan,
            seed: self.seed,
            aimed,
        }
    }

    /// Describes the failure in this case's `outcome`, if a check failed.
    pub fn failure(&self, outcome: &RunOutcome) -> Option<FailingRun> {
        let mut failure = FailingRun::of(
            &self.observed(&self.variation().plan, outcome),
            outcome.inputs.as_ref(),
        )?;
        failure.aims.extend_from_slice(&outcome.test.aims);
        Some(failure)
    }

    pub(super) fn observed<'a>(
        &'a self,
        plan: &'a Plan,
        outcome: &'a RunOutcome,
    ) -> ObservedRun<'a> {
        ObservedRun {
            plan,
            aims: Case::aims(outcome),
            programs: self.programs(),
            report: &outcome.report,
            history: &outcome.history,
        }
    }

    /// Returns the faults that a run aimed.
    pub fn aims(outcome: &RunOutcome) -> Vec<&Aim> {
        outcome
            .inputs
            .iter()
            .flat_map(|it| it.aims())
            .map(|(_, aim)| aim)
            .chain(outcome.test.aims.iter().map(|(_, aim)| aim))
            .collect()
    }

    pub(super) fn validate(&self) -> Result<(), Error> {
        // The names of a closure's processes are known only after a run.
        if let Some(programs) = self.test_programs() {
            for fault in &self.plan.faults {
                programs
                    .validate_fault(fault)
                    .map_err(|error| error!("fault `{}`: {error}", fault.label))?;
            }
        }
        validate(&self.variation().plan)
    }

    /// Returns the unmodified programs, or `None` if the test's code is a closure.
    pub fn test_programs(&self) -> Option<&dyn TestPrograms> {
        self.declared.programs.as_deref()
    }

    /// Describes a run of this case, or of a variation of it with `plan`.
    pub(super) fn programs_run<'a>(
        &self,
        plan: &'a Plan,
        outcome: &'a RunOutcome,
    ) -> ProgramsRun<'a> {
        ProgramsRun {
            plan,
            outcome,
            is_calm: self.profile().is_none()
                && self.declared.faults.is_empty()
                && self.plan.faults.is_empty(),
            has_requirements: !self.held().is_empty(),
        }
    }

    pub(super) fn held(&self) -> &[RequiredHolder] {
        &self.declared.held
    }

    /// Returns the time before which the profile has no faults, in microseconds.
    pub(super) fn fault_free_us(&self) -> u64 {
        fault_free_start_us(&self.declared.profile, &self.plan)
    }

    /// Returns the time before which no fault may be moved, in microseconds. A test's code often
    /// unwraps its first results, because no random fault is that early.
    pub(super) fn earliest_us(&self) -> u64 {
        let first = self
            .plan
            .faults
            .iter()
            .filter(|it| it.trigger.predecessor().is_none());
        let limit_us = if self.test_programs().is_none() {
            self.fault_free_us()
        } else {
            0
        };
        first
            .filter_map(|it| it.trigger.start_time())
            .fold(limit_us, |min, it| min.min(it.0))
    }
}

impl Subject for Case {
    fn plan(&self) -> &Plan {
        &self.plan
    }

    fn plan_mut(&mut self) -> &mut Plan {
        &mut self.plan
    }

    fn programs(&self) -> Vec<ProgramOutline> {
        self.test_programs()
            .map_or_else(Vec::new, TestPrograms::outlines)
    }
}

impl Derivable for Case {
    fn seed(&self) -> Option<u64> {
        Some(self.seed)
    }

    fn profile(&self) -> Option<&str> {
        Some(&*self.declared.profile).filter(|it| !self.is_listed && *it != "calm")
    }

    fn is_aimed(&self) -> bool {
        self.profile().is_some_and(|profile| {
            aims_faults(profile, &self.programs()) || self.has_processes && profile == AIMED_PROFILE
        })
    }

    fn goals_mut(&mut self) -> &mut Vec<FaultGoal> {
        &mut self.goals
    }

    fn may_shorten(&self, _: &Case) -> bool {
        false
    }

    fn finish(self, seed: u64) -> Option<Case> {
        self.validate().ok().map(|()| Case { seed, ..self })
    }
}
