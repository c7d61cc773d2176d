//! Runs the linearizability search of `zabsim-histories` on a test's calls.

use zabsim_linearizability as linear;
use zabsim_linearizability::{Call, Core, Effort, History, Outcome, Position, Spec};

/// The number of search steps for the verdict, which take a few seconds in the worst case.
const VERDICT_EFFORT: Effort = Effort(5_000_000);

/// The number of search steps for a small contradiction. Each failing run of a shrink spends them.
const CORE_EFFORT: Effort = Effort(200_000);

/// One call with its place in the order of all invocations and completions.
pub struct Recorded<Op, Output> {
    pub(super) op: Op,
    pub(super) invoked: Position,
    /// The place of the completion, and the result. `None` if the outcome is unknown.
    pub(super) completed: Option<(Position, Output)>,
}

impl<Op, Output> Recorded<Op, Output> {
    pub(super) fn output(&self) -> Option<&Output> {
        self.completed.as_ref().map(|(_, output)| output)
    }

    /// Returns the call for the search, which knows it as `action`.
    pub(super) fn with_action<A>(&self, action: A) -> Call<A> {
        Call {
            call: self.invoked,
            ret: self
                .completed
                .as_ref()
                .map_or(linear::NEVER, |(position, _)| *position),
            known: self.completed.is_some(),
            action,
        }
    }
}

/// Whether some calls are linearizable.
pub enum Decision {
    Legal,
    /// The calls of this core contradict each other.
    Illegal(Core),
    /// The search has reached its limit.
    Unknown,
}

/// Decides whether `calls`, which are in order of invocation, are linearizable.
pub(super) fn decide<S: Spec>(mut spec: S, calls: Vec<Call<S::Action>>) -> Decision {
    let history = History::new(calls);
    match linear::check(&mut spec, &history, VERDICT_EFFORT) {
        Outcome::Legal(_) => Decision::Legal,
        Outcome::Illegal(proof) => {
            Decision::Illegal(linear::core(&mut spec, &history, &proof, CORE_EFFORT))
        }
        Outcome::Unknown { .. } => Decision::Unknown,
    }
}

/// A model whose states and calls are numbers. The first state is 0.
pub(super) trait Numbered {
    /// Implements [`Spec::step`] for the call with this index.
    fn step(&mut self, state: u32, call: u32, is_known: bool) -> Option<u32>;

    fn is_read(&self, call: u32) -> bool;

    /// Estimates the memory of the states, in bytes.
    fn bytes(&self) -> usize;
}

/// Like [`decide`]. It is not generic, so that the search is compiled with this crate's
/// optimization and not with that of the test.
pub(super) fn decide_numbered(model: &mut dyn Numbered, calls: Vec<Call<u32>>) -> Decision {
    decide(NumberedSpec(model), calls)
}

struct NumberedSpec<'a>(&'a mut dyn Numbered);

impl Spec for NumberedSpec<'_> {
    type State = u32;
    type Action = u32;

    fn initial(&mut self) -> u32 {
        0
    }

    fn step(&mut self, state: u32, call: &u32, known: bool) -> Option<u32> {
        self.0.step(state, *call, known)
    }

    fn is_pure(&self, call: &u32, _: bool) -> bool {
        self.0.is_read(*call)
    }

    fn bytes(&self) -> usize {
        self.0.bytes()
    }
}
