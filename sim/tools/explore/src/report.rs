//! The result of a search, and its text.

use crate::bounds::Bounds;
use crate::counterexample::{Counterexample, write_setup};
use std::fmt;
use zab::InjectedBugs;
use zabsim_types::run;

/// How a search ended.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub enum Verdict {
    /// The search visited every state within the bounds, and found no violation.
    Complete,
    /// The search stopped at its first violation.
    Violated(Counterexample),
    /// The search stopped at the state limit. The remaining states may contain a violation.
    StateLimit,
}

/// The verdict and the size of a search. `Display` formats the output of `zabsim explore`.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Report {
    /// The limits of each execution.
    pub bounds: Bounds,
    /// The bugs that were injected.
    pub bugs: InjectedBugs,
    /// How the search ended.
    pub verdict: Verdict,
    /// The number of distinct states visited.
    pub states: u64,
    /// The number of steps taken, including those that led to a visited state.
    pub transitions: u64,
    /// The number of steps on the longest path by which the search reached a new state.
    pub depth: usize,
    /// The highest currentEpoch in any state. Zero means that no leader finished discovery.
    pub highest_epoch: u32,
}

impl Report {
    /// Returns the exit code of `zabsim explore`: 0 if complete, 1 for a violation, 5 for a panic
    /// and 6 at the state limit.
    pub fn exit_code(&self) -> u8 {
        match &self.verdict {
            Verdict::Complete => run::Verdict::Pass.exit_code(),
            Verdict::Violated(counterexample) => counterexample.violation().exit_code(),
            Verdict::StateLimit => run::Verdict::Undecided.exit_code(),
        }
    }

    /// Returns the report of a search that has not visited any state.
    pub(crate) fn new(bounds: Bounds, bugs: InjectedBugs) -> Report {
        Report {
            bounds,
            bugs,
            verdict: Verdict::StateLimit,
            states: 0,
            transitions: 0,
            depth: 0,
            highest_epoch: 0,
        }
    }
}

impl fmt::Display for Report {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write_setup(f, &self.bounds, self.bugs)?;
        writeln!(
            f,
            "states: {}, transitions: {}, depth: {}, highest epoch: {}",
            self.states, self.transitions, self.depth, self.highest_epoch
        )?;
        if self.verdict == Verdict::Complete && self.highest_epoch == 0 {
            writeln!(
                f,
                "warning: no leader finished discovery, so little was checked"
            )?;
        }
        match &self.verdict {
            Verdict::Complete => writeln!(f, "complete: no violation within the bounds"),
            Verdict::Violated(counterexample) => write!(f, "{counterexample}"),
            Verdict::StateLimit => writeln!(
                f,
                "undecided: stopped at the state limit, with no violation so far\n\
                 hint: lower the bounds, or raise --max-states (up to 60 bytes per state)"
            ),
        }
    }
}
