//! Divides a campaign's CPU time among its strategies, by what each has recently found.
//!
//! A *state* is the search's unit of coverage: a kind of event together with its context, such as
//! the roles of the other servers. A strategy's *yield* is the number of new states that its runs
//! reach per simulator event. Cost is measured in events instead of CPU time, so that the choices
//! do not depend on the machine. Each strategy keeps a minimum share, because its yield may recover
//! when another strategy reaches new states.

use super::strategy::Strategy;
use zabsim_random::Stream;

/// The exponential decay of a strategy's totals. Before a run is added, each total is reduced to
/// this many thousandths of its value.
const DECAY_PER_MILLE: u64 = 970;

/// The maximum ratio between the largest and the smallest share of CPU time among the available
/// strategies.
const SHARE_RATIO_MAX: u128 = 4;

/// The cost of deriving, starting and checking a run, expressed in simulator events.
const RUN_OVERHEAD_EVENTS: u64 = 2_000;

/// The factor by which the totals are scaled, so that integer arithmetic keeps their precision.
const SCALE: u64 = 1 << 10;

/// The scaled and decaying totals of one strategy's runs.
#[derive(Clone, Copy, Default)]
struct RecentRuns {
    runs: u64,
    new_states: u64,
    events: u64,
}

impl RecentRuns {
    /// Returns the new states per event, as a fixed-point number with 32 fractional bits. It is
    /// `None` without runs.
    fn yield_rate(self) -> Option<u128> {
        (u128::from(self.new_states) << 32).checked_div(self.events.into())
    }

    /// Returns the mean events of a run, or `None` without runs.
    fn mean_cost(self) -> Option<u128> {
        u128::from(self.events).checked_div(self.runs.into())
    }
}

/// The recent yields of all strategies.
#[derive(Default)]
pub(super) struct Yields {
    recent: [RecentRuns; Strategy::Burst as usize + 1],
}

impl Yields {
    /// Counts a run of `strategy`.
    pub(super) fn record(&mut self, strategy: Strategy, new_states: u64, events: u64) {
        let recent = &mut self.recent[strategy as usize];
        let add = |total: &mut u64, value: u64| {
            *total = *total * DECAY_PER_MILLE / 1_000 + value * SCALE;
        };
        add(&mut recent.runs, 1);
        add(&mut recent.new_states, new_states);
        add(&mut recent.events, events + RUN_OVERHEAD_EVENTS);
    }

    /// Samples one of `available`, which must not be empty. A strategy without runs is assumed to
    /// be the best and cheapest. `has_untried_steps` specifies whether `Crash` has new faults left.
    pub(super) fn choose(
        &self,
        available: &[Strategy],
        has_untried_steps: bool,
        stream: &mut Stream,
    ) -> Strategy {
        let recent = || available.iter().map(|it| (*it, self.recent[*it as usize]));
        let best_yield = recent().filter_map(|(_, it)| it.yield_rate()).max();
        let best_yield = best_yield.unwrap_or(0).max(1);
        let lowest_cost = recent().filter_map(|(_, it)| it.mean_cost()).min();
        let weigh = |(strategy, runs): (Strategy, RecentRuns)| {
            // New states understate the value of these strategies, so they count as the best. They
            // mostly try other faults and requests in known states.
            let is_favored = matches!(
                strategy,
                Strategy::Generate | Strategy::Focus | Strategy::Burst | Strategy::Enumerate
            ) || (strategy == Strategy::Crash && has_untried_steps);
            let own_yield = runs.yield_rate().filter(|_| !is_favored);
            let share = own_yield
                .unwrap_or(best_yield)
                .max(best_yield.div_ceil(SHARE_RATIO_MAX));
            let cost = runs.mean_cost().or(lowest_cost).unwrap_or(1);
            let runs_per_time = (share << 48) / best_yield / cost;
            ((runs_per_time as u64).max(1), strategy)
        };
        stream.pick_weighted(&recent().map(weigh).collect::<Vec<_>>())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns how many of 1,000 choices between `Branch` and `Crash` select `Branch`.
    fn share_of_branch(yields: &Yields) -> usize {
        let mut stream = Stream::new(1, "test", 0);
        let available = [Strategy::Crash, Strategy::Branch];
        let choices = (0..1_000).map(|_| yields.choose(&available, false, &mut stream));
        choices.filter(|it| *it == Strategy::Branch).count()
    }

    #[test]
    fn runs_follow_the_recent_yield_and_no_strategy_starves() {
        let mut yields = Yields::default();
        yields.record(Strategy::Crash, 10, 1_000);
        assert!((450..550).contains(&share_of_branch(&yields)), "untried");
        yields.record(Strategy::Branch, 20, 1_000);
        assert!((620..720).contains(&share_of_branch(&yields)), "better");
        (0..300).for_each(|_| yields.record(Strategy::Branch, 0, 1_000));
        assert!((150..250).contains(&share_of_branch(&yields)), "exhausted");
    }

    #[test]
    fn strategies_with_equal_yields_get_equal_cpu_time() {
        let mut yields = Yields::default();
        yields.record(Strategy::Crash, 90, 90_000 - RUN_OVERHEAD_EVENTS);
        yields.record(Strategy::Branch, 10, 10_000 - RUN_OVERHEAD_EVENTS);
        assert!((870..930).contains(&share_of_branch(&yields)));
    }
}
