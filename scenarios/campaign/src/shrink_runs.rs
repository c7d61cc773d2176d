//! Executes the shrinker's runs in worker processes. The shrinker tries *candidates*, which are
//! smaller variants of a failing scenario. A candidate may hang or abort its process, and such a
//! failure can be shrunk like any other.

use super::pool::Pool;
use super::stop::Stop;
use super::worker::{Request, Response};
use super::worker_process::{Outcome, Worker, WorkerConfig, WorkerFailure, timeout_failure};
use std::sync::{Mutex, MutexGuard, OnceLock, PoisonError};
use std::time::Duration;
use zabsim_driver::Deadline;
use zabsim_format::format::Scenario;
use zabsim_runner::run::fingerprint::Fingerprint;
use zabsim_runner::shrink::{Attempt, FailingRun, Runner};
use zabsim_types::run::Violation;

/// The longest wall-clock limit of a candidate that starts no process. Such a candidate typically
/// takes tens of milliseconds.
const BUILT_IN_WATCHDOG: Duration = Duration::from_secs(10);

/// Replaces [`BUILT_IN_WATCHDOG`] when the failure being shrunk is a hang. The limit is short
/// because every candidate that still hangs runs until the limit.
const HANG_WATCHDOG: Duration = Duration::from_secs(2);

/// The default wall-clock limit of a candidate with programs or real servers. A run of a large
/// system can take minutes if its processes restart often.
const PROCESS_WATCHDOG: Duration = Duration::from_secs(10 * 60);

/// A [`Runner`] that uses worker processes.
pub struct ShrinkRuns<'a> {
    pool: Pool<'a>,
    deadline: Deadline,
    /// The reason why no worker could execute a run, if there is one.
    worker_error: OnceLock<String>,
    /// The bug that a candidate need not confirm, if any.
    presumed_bug: Mutex<Option<String>>,
}

impl<'a> ShrinkRuns<'a> {
    /// Creates a runner that stops when `stop` is set or `deadline` passes.
    pub(super) fn new(config: &WorkerConfig, stop: &'a Stop, deadline: Deadline) -> ShrinkRuns<'a> {
        let config = WorkerConfig {
            scenarios: Vec::new(),
            corpus: None,
            ..config.clone()
        };
        ShrinkRuns {
            pool: Pool::new(config, stop),
            deadline,
            worker_error: OnceLock::new(),
            presumed_bug: Mutex::default(),
        }
    }

    /// Creates a runner with `jobs` workers of `memory_mib` MiB each, which stops when `stop` is
    /// set.
    pub fn with_workers(jobs: usize, memory_mib: u64, stop: &'a Stop) -> ShrinkRuns<'a> {
        let config = WorkerConfig {
            scenarios: Vec::new(),
            corpus: None,
            jobs,
            watchdog: PROCESS_WATCHDOG,
            memory_mib,
            test_failures: Vec::new(),
            has_checkpoints: true,
            hosts_report_progress: false,
        };
        ShrinkRuns::new(&config, stop, Deadline::default())
    }

    /// Sets the wall-clock limit of a run with programs or real servers. Other runs get at most
    /// this limit.
    pub fn with_watchdog(mut self, watchdog: Duration) -> ShrinkRuns<'a> {
        self.pool.config.watchdog = watchdog;
        self
    }

    /// Makes every run start its processes, instead of continuing from a checkpoint.
    pub fn without_checkpoints(mut self) -> ShrinkRuns<'a> {
        self.pool.config.has_checkpoints = false;
        self
    }

    /// Returns the error if no worker could execute a run.
    pub fn broken(&self) -> Option<&str> {
        self.worker_error.get().map(String::as_str)
    }

    fn presumed_bug(&self) -> MutexGuard<'_, Option<String>> {
        self.presumed_bug
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Runs `candidate` with `seed` in the slot with the index `worker`. `target` is the
    /// fingerprint to look for, and `None` accepts any failure.
    fn execute(
        &self,
        worker: usize,
        candidate: &Scenario,
        seed: u64,
        target: Option<&Fingerprint>,
        may_use_checkpoint: bool,
    ) -> Attempt {
        let text = candidate.to_toml();
        let limit = time_limit(candidate, target, self.pool.config.watchdog);
        let request = Request::Try {
            seed,
            wanted: target.cloned(),
            may_use_checkpoint,
            presumed_bug: self.presumed_bug().clone(),
        };
        let allowed = limit.min(self.deadline.left().unwrap_or(limit));
        let call = |worker: &mut Worker| {
            if worker.candidate != text {
                worker.send(&Request::Candidate(text.clone()));
                worker.candidate.clone_from(&text);
            }
            worker.call(&request, allowed, Some(self.pool.stop))
        };
        match self.pool.call(worker, call) {
            Ok(Outcome::Response(Response::Tried(tried))) => tried,
            Ok(Outcome::TimedOut) if allowed == limit => {
                to_attempt(candidate, timeout_failure(limit), target)
            }
            Ok(Outcome::Exited(exit)) => to_attempt(candidate, exit, target),
            // The shrinker's deadline, a stop request or an unexpected response gives no result for
            // the candidate.
            Ok(_) => Attempt::NoRun,
            Err(reason) => {
                let _ = self.worker_error.set(reason.to_string());
                Attempt::NoRun
            }
        }
    }
}

impl Runner for ShrinkRuns<'_> {
    fn count(&self) -> usize {
        self.pool.size()
    }

    fn attempt(
        &self,
        worker: usize,
        candidate: &Scenario,
        seed: u64,
        target: Option<&Fingerprint>,
    ) -> Attempt {
        self.execute(
            worker,
            candidate,
            seed,
            target,
            self.pool.config.has_checkpoints,
        )
    }

    fn attempt_without_checkpoint(
        &self,
        candidate: &Scenario,
        seed: u64,
        target: &Fingerprint,
    ) -> Attempt {
        self.execute(0, candidate, seed, Some(target), false)
    }

    fn presume(&self, bug: Option<&str>) {
        *self.presumed_bug() = bug.map(String::from);
    }

    fn has_checkpoints(&self) -> bool {
        self.pool.config.has_checkpoints
    }

    fn is_over(&self) -> bool {
        self.deadline.has_passed() || self.pool.stop.is_set() || self.worker_error.get().is_some()
    }
}

/// Returns the wall-clock limit of one run of `candidate`. `target` is the fingerprint that the
/// shrinker looks for, and `watchdog` is the limit that applied to the original run.
fn time_limit(candidate: &Scenario, target: Option<&Fingerprint>, watchdog: Duration) -> Duration {
    if candidate.has_processes() {
        watchdog
    } else if target == Some(&timeout_failure(watchdog).fingerprint) {
        watchdog.min(HANG_WATCHDOG)
    } else {
        watchdog.min(BUILT_IN_WATCHDOG)
    }
}

/// Converts a hang or abort to an attempt. `target` is the fingerprint that the shrinker looks for,
/// and `None` accepts any failure. A run that hung or aborted reports neither a history nor a
/// failure time. The attempt therefore gets an empty history, and uses the end of the fault period
/// as the time of the violation.
fn to_attempt(
    candidate: &Scenario,
    failure: WorkerFailure,
    target: Option<&Fingerprint>,
) -> Attempt {
    let WorkerFailure {
        fingerprint,
        message,
        ..
    } = failure;
    if target.is_some_and(|target| *target != fingerprint) {
        return Attempt::Otherwise(None);
    }
    Attempt::Shows(Box::new(FailingRun {
        is_suspected: false,
        preemptions: Vec::new(),
        aims: Vec::new(),
        situation: Default::default(),
        bug: None,
        violation: Violation {
            check: fingerprint.check.clone().into(),
            at_ms: candidate.plan.safety_us / 1_000,
            message,
        },
        fingerprint,
        history: Vec::new(),
    }))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_candidates_without_processes_get_a_shorter_limit_than_the_original_run() {
        let parse = |text: &str| Scenario::parse("test", text).expect("the scenario is valid");
        let built_in = parse("name = 'a'\nservers = 3");
        let programs = parse("name = 'a'\n[[program]]\nname = 'app'\nrun = ['true']");
        let watchdog = Duration::from_secs(240);
        let hang = timeout_failure(watchdog).fingerprint;
        let seconds = |candidate, target| time_limit(candidate, target, watchdog).as_secs();
        assert_eq!(seconds(&built_in, None), 10);
        assert_eq!(seconds(&built_in, Some(&hang)), 2);
        assert_eq!(seconds(&programs, None), 240);
        assert_eq!(seconds(&programs, Some(&hang)), 240);
    }
}
