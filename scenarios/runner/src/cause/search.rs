//! Selects the moments at which to branch, and interprets the outcomes. The parent module defines
//! moments and branches. The search has three stages:
//!
//! 1. It samples a *grid* of evenly spaced moments.
//! 2. It fits a step function to the share of failing branches over time. A *step* is an interval
//!    in which that function increases. The search bisects the highest steps. It splits at the
//!    times of faults first, because a fault is the most common reason for a step.
//! 3. It *tests* each remaining step for significance, with new branches at both ends. The earlier
//!    branches selected the step, so a test that reused them would mistake noise for a rise.
//!
//! The search depends only on its arguments and on the outcomes, and never exceeds its budget.

use super::statistics::{Counts, Fit, Moment, Step, total};

/// The maximum number of intervals in the grid.
const GRID_INTERVALS_MAX: u64 = 8;

/// The budget is divided into about this number of batches. A *batch* is the branches that the
/// first two stages run at one moment.
const BATCHES: u64 = 40;

/// The minimum number of branches in a batch.
const BATCH_MIN: u64 = 4;

/// The share of the budget that is reserved for the tests, in percent.
const TESTS_PERCENT: u64 = 30;

/// The maximum number of steps that are refined and tested.
const STEPS_MAX: usize = 3;

/// Limits bisection. An interval without faults is split only while it is longer than the searched
/// period divided by this number.
const RESOLUTION: u64 = 500;

/// The number of branches that a test needs at each end of a step of height 1. A step's *height* is
/// the increase in the share of failing branches. A step of height h needs `TEST_RUNS / h²`.
const TEST_RUNS: f64 = 10.0;

/// The number of branches that a test may use at each end, even if that leaves no budget for the
/// lower steps.
const TEST_RUNS_ASSURED: u64 = 8;

/// The minimum number of branches at each end of a test. With fewer, no outcome is significant.
const TEST_RUNS_MIN: u64 = 5;

/// The part of a run to search. All times are in milliseconds since the faults began.
pub(super) struct Period {
    /// The last moment before the violation.
    pub(super) last_ms: u64,
    /// The end of the run, or `None` if the run ended at the violation.
    pub(super) end_ms: Option<u64>,
    /// For each fault, the first moment whose branches include it.
    pub(super) faults_ms: Vec<u64>,
}

/// A function that takes the times of some moments and a number of branches. It runs that many new
/// branches at each moment, and returns each moment's outcomes, or `None` if it was interrupted.
pub(super) type Sample<'a> = &'a mut dyn FnMut(&[u64], u64) -> Option<Vec<Counts>>;

/// An interval in which the failure appears to become more likely, and the result of its test.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Rise {
    /// The interval's start, with the outcomes of only the test's branches.
    pub from: Moment,
    /// The interval's end, with the outcomes of only the test's branches.
    pub to: Moment,
}

impl Rise {
    /// Whether the test found more failures at the end than sampling noise explains.
    pub fn is_confirmed(&self) -> bool {
        self.to.counts.exceeds(self.from.counts)
    }
}

/// The overall conclusion from the outcomes.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Trend {
    /// At least one [`Rise`] is confirmed.
    Rises,
    /// No [`Rise`] is confirmed, but later branches fail more often than earlier ones.
    Gradual {
        /// The outcomes in the first half of the time until the violation.
        early: Counts,
        /// The outcomes after that.
        late: Counts,
    },
    /// Most branches fail, even the earliest.
    LikelyFromStart,
    /// Few branches fail, even the latest.
    StaysUnlikely,
    /// Sampling noise can explain the differences between the moments.
    Unclear,
}

/// The result of a search.
#[derive(Clone, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct Curve {
    /// The outcomes of all branches, in order of time. It is never empty.
    pub moments: Vec<Moment>,
    /// The tested intervals, the largest step first. They do not overlap.
    pub rises: Vec<Rise>,
    /// The overall conclusion.
    pub trend: Trend,
    /// Whether the search was interrupted.
    pub is_partial: bool,
}

impl Curve {
    /// The outcomes of all branches together.
    pub fn total(&self) -> Counts {
        total(&self.moments)
    }
}

/// Searches `period` with at most `budget` branches. Returns `None` if `sample` was interrupted
/// before the grid was complete, or if the budget does not suffice for a grid.
pub(super) fn search(period: &Period, budget: u64, sample: Sample<'_>) -> Option<Curve> {
    let batch = budget.div_ceil(BATCHES).max(BATCH_MIN);
    // The grid takes about a third of a small budget.
    let intervals = (budget / (3 * batch)).clamp(1, GRID_INTERVALS_MAX);
    let mut grid: Vec<u64> = (0..=intervals)
        .map(|index| period.last_ms * index / intervals)
        .collect();
    grid.dedup();
    let mut search = Search {
        period,
        sample,
        batch,
        runs_left: budget,
        moments: Vec::new(),
        rises: Vec::new(),
    };
    search.run(&grid, batch)?;
    let refined = search.refine(&grid, budget * TESTS_PERCENT / 100);
    let is_partial = refined.and_then(|()| search.test_steps()).is_none();
    Some(Curve {
        trend: search.trend(),
        moments: search.moments,
        rises: search.rises,
        is_partial,
    })
}

/// A search in progress. The methods that run branches return `None` if they were interrupted.
struct Search<'a, 'b> {
    period: &'a Period,
    sample: Sample<'b>,
    /// The number of branches in a batch.
    batch: u64,
    /// The unspent part of the budget.
    runs_left: u64,
    /// The outcomes so far, in order of time.
    moments: Vec<Moment>,
    /// The steps that have been tested.
    rises: Vec<Rise>,
}

impl Search<'_, '_> {
    /// Runs `runs` new branches at each of `times_ms`. Records and returns their outcomes.
    fn run(&mut self, times_ms: &[u64], runs: u64) -> Option<Vec<Moment>> {
        self.runs_left = self.runs_left.checked_sub(times_ms.len() as u64 * runs)?;
        let outcomes = (self.sample)(times_ms, runs)?;
        let mut sampled = Vec::new();
        for (&at_ms, counts) in times_ms.iter().zip(outcomes) {
            let moment = Moment { at_ms, counts };
            match self.moments.binary_search_by_key(&at_ms, |it| it.at_ms) {
                Ok(index) => self.moments[index].counts = self.moments[index].counts + counts,
                Err(index) => self.moments.insert(index, moment),
            }
            sampled.push(moment);
        }
        Some(sampled)
    }

    /// The second stage. Runs batches until more would add little information, or until only
    /// `reserve` runs are left.
    fn refine(&mut self, grid: &[u64], reserve: u64) -> Option<()> {
        // A history check may report the time of an operation that only later events contradict. If
        // the failure is still unlikely at the last moment, sample just after the violation's
        // millisecond (`last_ms + 2`), and then the end of the run.
        if let Some(end_ms) = self.period.end_ms {
            for at_ms in [end_ms.min(self.period.last_ms + 2), end_ms] {
                if self.moments.last().is_some_and(|it| !it.counts.is_likely()) {
                    self.run(&[at_ms], self.batch)?;
                }
            }
        }
        loop {
            let mut times_ms = self.next_times(grid);
            times_ms.truncate((self.runs_left.saturating_sub(reserve) / self.batch) as usize);
            if times_ms.is_empty() {
                return Some(());
            }
            self.run(&times_ms, self.batch)?;
        }
    }

    /// Returns the moments for the next batches, the most useful first.
    fn next_times(&self, grid: &[u64]) -> Vec<u64> {
        let fit = Fit::of(&self.moments);
        let steps = largest(fit.steps());
        let splits: Vec<u64> = steps.iter().filter_map(|step| self.split(step)).collect();
        if !splits.is_empty() || fit.is_unanimous() {
            return splits;
        }
        // Noise may hide a further step, so sample the grid again.
        let mut moments = self.moments.clone();
        moments.retain(|moment| grid.contains(&moment.at_ms));
        moments.sort_by_key(|moment| moment.counts.runs);
        moments.iter().map(|moment| moment.at_ms).collect()
    }

    /// Returns a moment that divides `step`, or `None` if the step is narrow enough.
    fn split(&self, step: &Step) -> Option<u64> {
        let faults_ms = self.period.faults_ms.iter();
        let mut cuts: Vec<u64> = faults_ms
            .flat_map(|at_ms| [at_ms.saturating_sub(1), *at_ms])
            .filter(|at_ms| step.from_ms < *at_ms && *at_ms < step.to_ms)
            .collect();
        cuts.sort_unstable();
        cuts.dedup();
        let width_ms = step.to_ms - step.from_ms;
        let middle = (width_ms > self.resolution_ms()).then_some(step.from_ms + width_ms / 2);
        cuts.get(cuts.len() / 2).copied().or(middle)
    }

    /// The width at which bisection of an interval without faults stops.
    fn resolution_ms(&self) -> u64 {
        (self.period.last_ms / RESOLUTION).max(1)
    }

    /// Tests the largest steps with the remaining budget.
    fn test_steps(&mut self) -> Option<()> {
        // Merge adjacent steps. The user sees them as one event, and the higher combined step is
        // easier to confirm.
        let mut merged: Vec<Step> = Vec::new();
        let mut steps = Fit::of(&self.moments).steps();
        steps.sort_by_key(|step| step.from_ms);
        for step in steps {
            match merged.last_mut() {
                Some(last) if step.from_ms <= last.to_ms + self.resolution_ms() => {
                    last.to_ms = last.to_ms.max(step.to_ms);
                    last.height = (last.height + step.height).min(1.0);
                }
                _ => merged.push(step),
            }
        }
        let steps = largest(merged);
        for (index, step) in steps.iter().enumerate() {
            let wanted = (TEST_RUNS / (step.height * step.height)).ceil() as u64;
            let available = self.runs_left / 2;
            let fair_share = available / (steps.len() - index) as u64;
            let runs = wanted.min(fair_share.max(TEST_RUNS_ASSURED)).min(available);
            if runs < TEST_RUNS_MIN {
                break;
            }
            let ends = self.run(&[step.from_ms, step.to_ms], runs)?;
            self.rises.push(Rise {
                from: ends[0],
                to: ends[1],
            });
        }
        Some(())
    }

    /// Returns the overall conclusion from the outcomes so far.
    fn trend(&self) -> Trend {
        let moments = &self.moments;
        let half = moments.partition_point(|it| it.at_ms <= self.period.last_ms / 2);
        let (early, late) = (total(&moments[..half]), total(&moments[half..]));
        let share = (early + late).share();
        let is_likely = |moment: Option<&Moment>| moment.is_some_and(|it| it.counts.is_likely());
        if self.rises.iter().any(Rise::is_confirmed) {
            Trend::Rises
        } else if share >= 0.75 && is_likely(moments.first()) {
            Trend::LikelyFromStart
        } else if late.exceeds(early) {
            Trend::Gradual { early, late }
        } else if share <= 0.25 && !is_likely(moments.last()) {
            Trend::StaysUnlikely
        } else {
            Trend::Unclear
        }
    }
}

/// Returns the highest steps, the highest first.
fn largest(mut steps: Vec<Step>) -> Vec<Step> {
    steps.sort_by(|one, other| other.height.total_cmp(&one.height));
    steps.truncate(STEPS_MAX);
    steps
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_simulator::Stream;

    /// The time of one of the faults in [`minute`].
    const FAULT_MS: u64 = 22_200;

    /// A minute with a fault every 2.3 s.
    fn minute() -> Period {
        Period {
            last_ms: 60_000,
            end_ms: None,
            faults_ms: (1_500..60_000).step_by(2_300).collect(),
        }
    }

    /// Searches a run whose branches fail with the probability `per_mille(at_ms)`.
    fn curve(period: &Period, budget: u64, seed: u64, per_mille: fn(u64) -> u32) -> Curve {
        let mut stream = Stream::new(seed, "outcomes", 0);
        let mut sample = |times_ms: &[u64], runs: u64| -> Option<Vec<Counts>> {
            let counts = |at_ms: &u64| {
                let failed = (0..runs).filter(|_| stream.per_mille(per_mille(*at_ms)));
                Counts::new(runs, failed.count() as u64, 0)
            };
            Some(times_ms.iter().map(counts).collect())
        };
        let curve = search(period, budget, &mut sample).expect("the grid is complete");
        assert!(curve.total().runs <= budget && !curve.is_partial);
        curve
    }

    /// The start and end of each confirmed rise, in milliseconds.
    fn confirmed(curve: &Curve) -> Vec<(u64, u64)> {
        let rises = curve.rises.iter().filter(|rise| rise.is_confirmed());
        rises.map(|rise| (rise.from.at_ms, rise.to.at_ms)).collect()
    }

    #[test]
    fn a_noiseless_step_is_narrowed_to_its_fault_without_spending_the_budget() {
        let step = |at_ms: u64| 1_000 * u32::from(at_ms >= FAULT_MS);
        let found = curve(&minute(), 400, 1, step);
        assert_eq!(confirmed(&found), [(FAULT_MS - 1, FAULT_MS)]);
        assert!(found.total().runs < 200);
        // The smallest budget gives a wider interval.
        let found = confirmed(&curve(&minute(), 39, 1, step));
        assert!(matches!(found[..], [(from, to)] if from < FAULT_MS && FAULT_MS <= to));
    }

    #[test]
    fn two_noisy_steps_are_both_found() {
        let steps = |at_ms: u64| 500 * (u32::from(at_ms >= FAULT_MS) + u32::from(at_ms >= 41_234));
        let finds_both = |seed: &u64| {
            let found = confirmed(&curve(&minute(), 400, *seed, steps));
            let covers = |at: u64| found.iter().any(|(from, to)| *from < at && at <= *to);
            found.len() == 2 && covers(FAULT_MS) && covers(41_234)
        };
        assert!((1..=20).filter(finds_both).count() >= 15);
    }

    #[test]
    fn noise_is_rarely_reported_as_a_rise() {
        let curves: Vec<Curve> = (1..=200)
            .map(|seed| curve(&minute(), 120, seed, |_| 500))
            .collect();
        let tested = curves.iter().filter(|it| !it.rises.is_empty()).count();
        let claimed = curves.iter().filter(|it| it.trend == Trend::Rises).count();
        assert!(tested >= 10 && claimed <= 2, "{claimed} of {tested}");
    }

    #[test]
    fn flat_curves_end_after_the_grid() {
        let always = curve(&minute(), 400, 1, |_| 1_000);
        assert_eq!(
            (always.trend, always.total().runs),
            (Trend::LikelyFromStart, 90)
        );
        let never = curve(&minute(), 400, 1, |_| 0);
        assert_eq!(
            (never.trend, never.total().runs),
            (Trend::StaysUnlikely, 90)
        );
    }

    #[test]
    fn the_search_continues_after_a_violation_that_later_events_decide() {
        let period = Period {
            last_ms: 10_000,
            end_ms: Some(60_000),
            ..minute()
        };
        let found = curve(&period, 400, 1, |at_ms| {
            1_000 * u32::from(at_ms >= FAULT_MS)
        });
        assert_eq!(confirmed(&found), [(FAULT_MS - 1, FAULT_MS)]);
    }

    #[test]
    fn an_interrupted_search_keeps_the_grid_and_confirms_nothing() {
        let mut calls = 0;
        let mut sample = |times_ms: &[u64], runs: u64| -> Option<Vec<Counts>> {
            calls += 1;
            let counts = |at_ms: &u64| Counts::new(runs, runs * u64::from(*at_ms >= FAULT_MS), 0);
            (calls == 1).then(|| times_ms.iter().map(counts).collect())
        };
        let found = search(&minute(), 400, &mut sample).expect("the grid is complete");
        assert!(found.is_partial && found.rises.is_empty());
        assert!(matches!(found.trend, Trend::Gradual { .. }));
    }
}
