//! Metrics how many seeds of a scenario it takes to detect an injected bug.
//!
//! A hunt splits the seeds into nine consecutive ranges. A *catch* is the first run in a range that
//! detects the bug. The hunt succeeds if five ranges have a catch. Each range needs some number of
//! seeds to reach its catch, and the hunt reports the median of those numbers. A range without a
//! catch ranks last.
//!
//! The ranges advance in lockstep, so catches occur in order of the number of seeds that they
//! needed. The fifth catch of nine is therefore the median, and the hunt can stop there.
//!
//! Wherever possible, a hunt uses the ordinary `swarm` scenario, which is not tuned for the bug.
//! Runs execute in campaign workers. Scheduling does not affect the result, because catches are
//! ranked in a fixed order.

use super::pool::Pool;
use super::record::RunRecord;
use super::seeds::Item;
use super::spec::CampaignScenario;
use super::stop::Stop;
use super::worker::{Executed, Job};
use super::worker_process::WorkerConfig;
use std::collections::BTreeMap;
use std::sync::{Mutex, PoisonError};
use std::time::{Duration, Instant};
use zabsim_support::clock;
use zabsim_types::Error;
use zabsim_types::run::Verdict;

/// The number of seed ranges.
pub const RANGES: u64 = 9;

/// The number of ranges that must detect a bug.
pub const MAJORITY: usize = 5;

/// The interval between progress reports.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(10);

/// The verdicts that count as a detection. `hung` does not, because a faster machine might have
/// finished the run.
const DETECTING_VERDICTS: [&str; 3] = [
    Verdict::Fail.word(),
    Verdict::Stuck.word(),
    Verdict::Crashed.word(),
];

/// The configuration of a hunt for one bug.
#[derive(Clone, Debug)]
pub struct Hunt {
    /// The scenario, with the bug injected.
    pub subject: CampaignScenario,
    /// The first seed of the first range.
    pub from: u64,
    /// The number of seeds in each range.
    pub seeds: u64,
    /// The number of catches that ends the hunt: [`MAJORITY`] to measure the median, or 1.
    pub enough: usize,
    /// The number of worker processes.
    pub jobs: usize,
    /// The address space limit of each worker, in MiB.
    pub memory_mib: u64,
    /// The wall-clock limit of one run.
    pub watchdog: Duration,
}

/// The first run in a range that detected the bug.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Catch {
    /// The seed of the run.
    pub seed: u64,
    /// The 1-based position of the seed in its range.
    pub after: u64,
    /// The check that failed.
    pub check: String,
    /// The verdict of the run.
    pub verdict: String,
    /// The number of events in the run.
    pub events: u64,
}

/// The progress of a hunt.
struct State {
    /// The number of the next run.
    next_run: u64,
    /// The first catch of each range that has one, keyed by the range's index.
    caught: BTreeMap<u64, Catch>,
}

impl Hunt {
    /// Maps a run number to its range and seed, in round-robin order over the ranges. `None` past
    /// the last seed.
    fn range_and_seed(&self, number: u64) -> Option<(u64, u64)> {
        let (range, offset) = (number % RANGES, number / RANGES);
        (offset < self.seeds).then(|| (range, self.from + range * self.seeds + offset))
    }

    /// Runs the hunt. Returns at most `enough` catches, fastest first, or `None` if `stop` was set.
    ///
    /// `on_progress` periodically receives the number of seeds tried per range and the number of
    /// ranges with a catch.
    pub fn run(
        &self,
        stop: &Stop,
        on_progress: &mut dyn FnMut(u64, usize),
    ) -> Result<Option<Vec<Catch>>, Error> {
        let state = Mutex::new(State {
            next_run: 0,
            caught: BTreeMap::new(),
        });
        let locked = || state.lock().unwrap_or_else(PoisonError::into_inner);
        let next = || {
            let mut state = locked();
            let seed = state.next_seed(self)?;
            let item = Item { scenario: 0, seed };
            Some(Job {
                item,
                recheck: false,
                guidance: None,
                confirmed_bugs: Default::default(),
            })
        };
        let observe = |run: &mut Executed| locked().record_run(self, &run.record);
        let config = WorkerConfig {
            has_checkpoints: true,
            hosts_report_progress: false,
            scenarios: vec![self.subject.clone()],
            corpus: None,
            jobs: self.jobs,
            watchdog: self.watchdog,
            memory_mib: self.memory_mib,
            test_failures: Vec::new(),
        };
        let mut reported_at: Instant = clock::now();
        Pool::new(config, stop).run_all(next, observe, |_| {
            if reported_at.elapsed() >= PROGRESS_INTERVAL {
                reported_at = clock::now();
                let state = locked();
                on_progress(state.next_run / RANGES, state.caught.len());
            }
            Ok(())
        })?;
        if stop.is_set() {
            return Ok(None);
        }
        let state = state.into_inner().unwrap_or_else(PoisonError::into_inner);
        Ok(Some(state.first_catches(self.enough)))
    }
}

impl State {
    /// Returns the next seed to try, or `None` if the hunt is complete.
    fn next_seed(&mut self, hunt: &Hunt) -> Option<u64> {
        while self.caught.len() < hunt.enough {
            let (range, seed) = hunt.range_and_seed(self.next_run)?;
            self.next_run += 1;
            if !self.caught.contains_key(&range) {
                return Some(seed);
            }
        }
        None
    }

    /// Records the run as its range's catch if it detected the bug with the lowest seed so far.
    fn record_run(&mut self, hunt: &Hunt, line: &RunRecord) {
        let Some(failure) = &line.failure else { return };
        if !DETECTING_VERDICTS.contains(&line.verdict.as_str()) {
            return;
        }
        let index = line.seed - hunt.from;
        let (range, offset) = (index / hunt.seeds, index % hunt.seeds);
        let catch = Catch {
            seed: line.seed,
            after: offset + 1,
            check: failure.check.to_string(),
            verdict: line.verdict.clone(),
            events: line.events,
        };
        // Several runs of one range may be in flight, and they can finish in any order.
        let first = self.caught.entry(range).or_insert_with(|| catch.clone());
        if catch.after < first.after {
            *first = catch;
        }
    }

    /// Returns the `enough` catches that needed the fewest seeds. Any other catch comes from a run
    /// that happened to be in flight when the hunt ended. Such catches are dropped, because they
    /// depend on scheduling.
    fn first_catches(self, enough: usize) -> Vec<Catch> {
        let mut catches: Vec<Catch> = self.caught.into_values().collect();
        catches.sort_by_key(|catch| (catch.after, catch.seed));
        catches.truncate(enough);
        catches
    }
}

#[cfg(test)]
mod tests {
    use super::super::journal::tests::passed;
    use super::super::record::FailureRecord;
    use super::*;

    fn hunt(seeds: u64) -> Hunt {
        Hunt {
            subject: CampaignScenario::new("swarm".to_string(), String::new()),
            from: 1,
            seeds,
            enough: MAJORITY,
            jobs: 1,
            memory_mib: 512,
            watchdog: Duration::from_secs(1),
        }
    }

    fn line(seed: u64, verdict: &str) -> RunRecord {
        let failure = FailureRecord {
            check: format!("check-{}", seed % 2).into(),
            ..FailureRecord::default()
        };
        RunRecord {
            verdict: verdict.to_string(),
            failure: Some(failure),
            ..passed(seed)
        }
    }

    /// Simulates a hunt in which the seeds in `detecting` detect the bug and runs finish in reverse
    /// order. Returns the catches and the number of runs.
    fn simulate_hunt(seeds: u64, workers: usize, detecting: &[u64]) -> (Vec<Catch>, u64) {
        let hunt = hunt(seeds);
        let mut state = State {
            next_run: 0,
            caught: BTreeMap::new(),
        };
        let mut in_flight: Vec<u64> = Vec::new();
        let mut runs = 0;
        loop {
            while in_flight.len() < workers
                && let Some(seed) = state.next_seed(&hunt)
            {
                in_flight.push(seed);
                runs += 1;
            }
            // The run that started last finishes first.
            let Some(seed) = in_flight.pop() else { break };
            if detecting.contains(&seed) {
                state.record_run(&hunt, &line(seed, "fail"));
            }
        }
        (state.first_catches(hunt.enough), runs)
    }

    #[test]
    fn the_median_is_independent_of_the_number_of_workers() {
        // Ranges have 10 seeds. The third has two catches, the sixth catches with its first seed,
        // and the second and eighth have none.
        let detecting = [4, 22, 23, 33, 49, 51, 69, 90];
        for workers in [1, 2, 3, 7, 40] {
            let (catches, _) = simulate_hunt(10, workers, &detecting);
            let found: Vec<_> = catches.iter().map(|c| (c.seed, c.after)).collect();
            assert_eq!(
                found,
                [(51, 1), (22, 2), (33, 3), (4, 4), (49, 9)],
                "{workers}"
            );
        }
        // No run starts after the fifth catch.
        let (_, runs) = simulate_hunt(10, 1, &detecting);
        assert!(runs < 90 - 8, "{runs}");
    }

    #[test]
    fn four_detections_do_not_end_a_hunt() {
        let (catches, runs) = simulate_hunt(10, 1, &[1, 11, 21, 31]);
        assert_eq!(catches.len(), 4);
        assert_eq!(runs, 4 + 5 * 10);
    }

    #[test]
    fn ranges_start_at_the_given_seed() {
        let hunt = Hunt {
            from: 501,
            ..hunt(10)
        };
        let mut state = State {
            next_run: 0,
            caught: BTreeMap::new(),
        };
        assert_eq!(
            [state.next_seed(&hunt), state.next_seed(&hunt)],
            [501, 511].map(Some)
        );
        state.record_run(&hunt, &line(513, "fail"));
        assert_eq!(state.caught[&1].after, 3);
    }

    #[test]
    fn a_hung_run_is_not_a_detection() {
        let hunt = hunt(10);
        let mut state = State {
            next_run: 0,
            caught: BTreeMap::new(),
        };
        for verdict in ["hung", "undecided", "diverged", "pass"] {
            state.record_run(&hunt, &line(1, verdict));
        }
        state.record_run(&hunt, &passed(2));
        assert!(state.caught.is_empty());
        for (seed, verdict) in [(1, "fail"), (11, "stuck"), (21, "crashed")] {
            state.record_run(&hunt, &line(seed, verdict));
        }
        assert_eq!(state.caught.len(), 3);
    }
}
