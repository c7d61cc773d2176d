//! Divides a search's runs among its strategies, in proportion to what each has recently found.
//!
//! A strategy's *yield* is its new states per simulator event. Cost is measured in events instead
//! of CPU time, so that the choices do not depend on the machine. Each strategy keeps a minimum
//! share, because its yield may recover when another strategy reaches new states.

use serde::Serialize;
use zabsim_simulator::Stream;

/// The exponential decay of a strategy's totals. Each of its runs first multiplies them by this
/// number divided by 1,000.
const DECAY_PER_MILLE: u64 = 970;

/// Each available strategy gets at least the highest weight divided by this number.
const WEIGHT_RATIO_MAX: u64 = 4;

/// The factor by which the totals are scaled, so that integer arithmetic keeps their precision.
const SCALE: u64 = 1 << 10;

/// A way to obtain the scenario of a run.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize)]
#[serde(into = "&'static str")]
#[non_exhaustive]
pub enum Strategy {
    /// Generate it from the seed, as a campaign does.
    Generate,
    /// Continue from a rare state with a new seed and new random faults.
    Branch,
    /// Inject faults exactly at a rare state.
    Interrupt,
    /// Crash a process at a disk operation. Each kind of operation gets each kind of crash in turn.
    Crash,
    /// Change the faults or settings of a scenario that reached a rare state.
    Mutate,
    /// Combine one such scenario's settings with another's faults.
    Cross,
}

impl Strategy {
    /// All strategies, in the order of their declaration.
    pub(super) const ALL: [Strategy; 6] = [
        Self::Generate,
        Self::Branch,
        Self::Interrupt,
        Self::Crash,
        Self::Mutate,
        Self::Cross,
    ];

    /// The strategies that leave a scenario's settings unchanged.
    pub(super) const KEEPING_SETTINGS: [Strategy; 4] =
        [Self::Generate, Self::Branch, Self::Interrupt, Self::Crash];

    /// Returns the name in summaries, as text and as JSON.
    pub(super) fn name(self) -> &'static str {
        match self {
            Self::Generate => "generate",
            Self::Branch => "branch",
            Self::Interrupt => "interrupt",
            Self::Crash => "crash",
            Self::Mutate => "mutate",
            Self::Cross => "cross",
        }
    }
}

impl From<Strategy> for &'static str {
    fn from(strategy: Strategy) -> &'static str {
        strategy.name()
    }
}

/// The scaled and decaying totals of one strategy's runs.
#[derive(Clone, Copy, Default)]
struct RecentRuns {
    new_states: u64,
    events: u64,
}

/// The recent yields of all strategies.
#[derive(Default)]
pub(super) struct Yields([RecentRuns; Strategy::ALL.len()]);

impl Yields {
    /// Counts a run of `strategy`.
    pub(super) fn record(&mut self, strategy: Strategy, new_states: u64, events: u64) {
        let recent = &mut self.0[strategy as usize];
        recent.new_states = recent.new_states * DECAY_PER_MILLE / 1_000 + new_states * SCALE;
        recent.events = recent.events * DECAY_PER_MILLE / 1_000 + events.max(1) * SCALE;
    }

    /// Samples one of `available`, which must not be empty. A strategy without runs has the highest
    /// weight.
    pub(super) fn choose(&self, available: &[Strategy], stream: &mut Stream) -> Strategy {
        // The yield is a fixed-point number with 32 fractional bits, or `None` without runs.
        let yield_of = |strategy: &Strategy| {
            let RecentRuns { new_states, events } = self.0[*strategy as usize];
            (u128::from(new_states) << 32).checked_div(u128::from(events))
        };
        let highest = available.iter().filter_map(yield_of).max().unwrap_or(0) as u64;
        let weight = |strategy: &Strategy| {
            let own = yield_of(strategy).map_or(highest, |own| own as u64);
            own.max(highest / WEIGHT_RATIO_MAX).max(1)
        };
        let choices: Vec<_> = available.iter().map(|it| (weight(it), *it)).collect();
        stream.pick_weighted(&choices)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many of 1,000 choices between `Branch` and `Generate` select `Branch`.
    fn share_of_branch(yields: &Yields) -> usize {
        let mut stream = Stream::new(1, "test", 0);
        let available = [Strategy::Generate, Strategy::Branch];
        let choices = (0..1_000).map(|_| yields.choose(&available, &mut stream));
        choices.filter(|it| *it == Strategy::Branch).count()
    }

    #[test]
    fn runs_follow_the_recent_yield_and_no_strategy_starves() {
        let mut yields = Yields::default();
        yields.record(Strategy::Generate, 10, 1_000);
        assert!((450..550).contains(&share_of_branch(&yields)), "untried");
        yields.record(Strategy::Branch, 10, 500);
        assert!((620..720).contains(&share_of_branch(&yields)), "cheaper");
        (0..300).for_each(|_| yields.record(Strategy::Branch, 0, 500));
        assert!((150..250).contains(&share_of_branch(&yields)), "exhausted");
    }
}
