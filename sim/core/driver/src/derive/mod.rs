//! Performs the moves of a guided search that follow an earlier run, the *parent*, and then differ.
//! A move adds only faults that the ensemble can survive.

mod branch;
mod durations;
mod interruption;
mod requests;

pub use branch::Derivable;
pub use durations::logarithmic_us;

use branch::Branch;
use zabsim_engine::guide::{StepFault, replace_goals};
use zabsim_engine::spec::FaultGoal;
use zabsim_engine::spec::limits::Landmark;
use zabsim_random::Stream;

/// The maximum number of times that a move samples a branch to get a valid one.
const ATTEMPTS: u32 = 4;

/// Adds the faults of a move to a branch.
type AddFaults<'a, S> = dyn Fn(&mut Branch<S>, &mut Stream) -> Option<()> + 'a;

/// Derives one run. Each move returns `None` if it does not apply or finds no valid result.
pub struct Moves<'a, S> {
    /// The scenario that the user asked to search.
    pub subject: &'a S,
    /// The seed of the derived run.
    pub seed: u64,
    /// The source of the move's choices.
    pub stream: &'a mut Stream,
}

impl<S: Derivable> Moves<'_, S> {
    /// Follows `parent` up to `landmark`, and continues with a new seed and new random faults.
    pub fn branch(&mut self, parent: &S, landmark: &Landmark) -> Option<S> {
        let profile = self.subject.profile()?;
        self.continue_from(parent, landmark, &|branch, stream| {
            branch.add_random_faults(profile, stream);
            Some(())
        })
    }

    /// Follows `parent` up to the time of the first of `goals`, and continues with those goals and a
    /// new seed.
    pub fn steer(&mut self, parent: &S, goals: Vec<FaultGoal>) -> Option<S> {
        let at_us = goals.first()?.after_us;
        let mut branch = Branch::new(self.subject, parent, at_us, self.stream)?;
        replace_goals(branch.scenario.goals_mut(), at_us, goals);
        branch.scenario.finish(self.seed)
    }

    /// Follows `parent` up to `landmark`, and injects a few faults there.
    pub fn interrupt(&mut self, parent: &S, landmark: &Landmark) -> Option<S> {
        self.continue_from(parent, landmark, &|branch, stream| {
            interruption::add_any(branch, landmark, stream)
        })
    }

    /// Follows `parent` up to the disk step `landmark`, and injects `fault` there.
    pub fn disturb_step(&mut self, parent: &S, landmark: &Landmark, fault: StepFault) -> Option<S> {
        self.continue_from(parent, landmark, &|branch, stream| {
            interruption::add_step_fault(branch, landmark, fault, stream)
        })
    }

    /// Branches from `parent` at `landmark`, and lets `add_faults` shape the continuation.
    fn continue_from(
        &mut self,
        parent: &S,
        landmark: &Landmark,
        add_faults: &AddFaults<'_, S>,
    ) -> Option<S> {
        (0..ATTEMPTS).find_map(|_| {
            let mut branch = Branch::new(self.subject, parent, landmark.at_us, self.stream)?;
            add_faults(&mut branch, self.stream)?;
            branch.scenario.finish(self.seed)
        })
    }
}
