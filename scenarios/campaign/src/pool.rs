//! The process pool, which executes the runs of campaigns, hunts and the shrinker.
//!
//! Each worker has a supervisor thread. A run that exceeds its wall-clock limit is `hung`, and a
//! run whose worker exits is `crashed`, or `undecided` at the memory limit, which only Linux has.
//! These are recorded like any other result, and a new worker takes over. A worker exits when its
//! supervisor does. A run that the machine disturbs is repeated instead, and never recorded.

use super::files::is_saved;
use super::record::{FailureRecord, RunRecord};
use super::seeds::Item;
use super::stop::Stop;
use super::worker::{Executed, Job, Request, Response};
use super::worker_process::{
    Outcome, POLL_INTERVAL, Worker, WorkerConfig, WorkerFailure, timeout_failure,
};
use crate::spec::parse_scenario;
use std::path::Path;
use std::sync::mpsc::{self, RecvTimeoutError};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::thread;
use std::time::{Duration, Instant};
use zabsim_driver::Deadline;
use zabsim_format::format::Scenario;
use zabsim_simulator::recovery::Basis;
use zabsim_support::clock;
use zabsim_types::{Error, error};

/// A message from a supervisor thread to [`Pool::run_all`].
enum SupervisorEvent {
    /// A run has finished.
    Run(Box<Executed>),
    /// No worker could execute a run, or a worker violated the protocol.
    Fatal(String),
}

/// A fixed number of worker processes, which start on demand and exit when the pool is dropped.
pub(super) struct Pool<'a> {
    pub(super) config: WorkerConfig,
    pub(super) stop: &'a Stop,
    /// One slot per parallel run. A slot is `None` until its worker starts, and after the worker
    /// fails.
    slots: Vec<Mutex<Option<Worker>>>,
}

impl<'a> Pool<'a> {
    pub(super) fn new(config: WorkerConfig, stop: &'a Stop) -> Pool<'a> {
        let slots = (0..config.jobs.max(1)).map(|_| Mutex::default()).collect();
        Pool {
            config,
            stop,
            slots,
        }
    }

    /// Returns the number of slots.
    pub(super) fn size(&self) -> usize {
        self.slots.len()
    }

    /// Lets `call` make a request to the worker in `slot`. See [`Worker::call_until_undisturbed`].
    pub(super) fn call(
        &self,
        slot: usize,
        call: impl Fn(&mut Worker) -> Outcome,
    ) -> Result<Outcome, Error> {
        Worker::call_until_undisturbed(&mut self.lock(slot), &self.config, self.stop, call)
    }

    fn lock(&self, slot: usize) -> MutexGuard<'_, Option<Worker>> {
        self.slots[slot % self.size()]
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }

    /// Executes runs until `next` returns `None` or `stop` is set.
    ///
    /// `consume` receives each result in any order, and `None` as a periodic tick. If `consume` fails,
    /// no new run starts.
    ///
    /// `observe` receives each result before the same worker takes another job from `next`, so it can
    /// influence that job.
    pub(super) fn run_all(
        &self,
        next: impl FnMut() -> Option<Job> + Send,
        observe: impl Fn(&mut Executed) + Sync,
        mut consume: impl FnMut(Option<Executed>) -> Result<(), Error>,
    ) -> Result<(), Error> {
        let next = Mutex::new(next);
        let failed = Stop::default();
        let (report, receiver) = mpsc::channel();
        thread::scope(|scope| {
            for slot in 0..self.config.jobs {
                let (next, failed, report, observe) = (&next, &failed, report.clone(), &observe);
                scope.spawn(move || {
                    let report_run = |mut result: Executed| {
                        observe(&mut result);
                        let event = SupervisorEvent::Run(Box::new(result));
                        report.send(event).is_ok()
                    };
                    let next = || match self.stop.is_set() || failed.is_set() {
                        true => None,
                        false => (next.lock().unwrap_or_else(PoisonError::into_inner))(),
                    };
                    if let Err(reason) = self.supervise(slot, next, report_run) {
                        let _ = report.send(SupervisorEvent::Fatal(reason.to_string()));
                    }
                    // Free the memory of an idle worker's checkpoints.
                    *self.lock(slot) = None;
                });
            }
            drop(report);
            let mut result = Ok(());
            loop {
                let event_result = match receiver.recv_timeout(POLL_INTERVAL) {
                    Ok(SupervisorEvent::Run(run)) => consume(Some(*run)),
                    Ok(SupervisorEvent::Fatal(reason)) => Err(Error::from(reason)),
                    Err(RecvTimeoutError::Timeout) => consume(None),
                    Err(RecvTimeoutError::Disconnected) => return result,
                };
                if result.is_ok() && event_result.is_err() {
                    failed.set();
                    result = event_result;
                }
            }
        })
    }

    /// Executes jobs in one worker, replacing it whenever it fails. Returns when there are no more jobs
    /// or `report` returns false.
    fn supervise(
        &self,
        slot: usize,
        mut next: impl FnMut() -> Option<Job>,
        report: impl Fn(Executed) -> bool,
    ) -> Result<(), Error> {
        let (config, stop) = (&self.config, self.stop);
        // A run with a warm-up or branch points gets twice the time limit, because the worker may
        // execute it twice. That happens if the run cannot use its checkpoint, or if it fails.
        let has_branching = |it: Scenario| it.has_processes() && !it.plan.branching.is_empty();
        let may_be_repeated = config
            .scenarios
            .iter()
            .map(|it| parse_scenario(it).is_ok_and(has_branching));
        let may_be_repeated: Vec<bool> = may_be_repeated.collect();
        while let Some(job) = next() {
            let started = clock::now();
            let (scenario, seed) = (job.item.scenario, job.item.seed);
            let is_repeated = job.recheck || may_be_repeated[scenario];
            let request = Request::Run {
                scenario,
                seed,
                recheck: job.recheck,
                may_use_checkpoint: config.has_checkpoints,
                guidance: job.guidance,
                confirmed_bugs: job.confirmed_bugs,
            };
            let limit = config.watchdog * if is_repeated { 2 } else { 1 };
            let call = |it: &mut Worker| it.call(&request, limit, Some(stop));
            let outcome = self.call(slot, call);
            let name = &config.scenarios[scenario].name;
            let result = match outcome.map_err(|error| error!("{name}, seed {seed}: {error}"))? {
                Outcome::Response(Response::Run(result)) => *result,
                Outcome::Response(other) => {
                    return Err(error!("unexpected response from a worker: {other:?}"));
                }
                Outcome::TimedOut => {
                    line_without_report(job.item, started, timeout_failure(config.watchdog)).into()
                }
                Outcome::Exited(exit) => line_without_report(job.item, started, exit).into(),
                // The run is not journaled, so a resumed campaign executes it again.
                Outcome::Stopped => return Ok(()),
            };
            if !report(result) {
                return Ok(());
            }
        }
        Ok(())
    }
}

/// Executes a run of the first scenario again, and saves it to `dir` before the deadline `until`.
/// Uses a worker because the run may hang or abort. Returns the reason if the run is not saved.
pub(super) fn save(
    pool: &Pool<'_>,
    (seed, basis): (u64, Basis),
    dir: &Path,
    until: Deadline,
) -> Result<Option<String>, Error> {
    // Saving may execute the run twice, the second time to collect its stacks.
    let run_limit = pool.config.watchdog.saturating_mul(2);
    let limit = (until.left().unwrap_or(Duration::MAX)).min(run_limit);
    let late = match limit < run_limit {
        true => error!("the shutdown time limit passed").hint("save it with --resume"),
        false => error!("the run timed out").hint("save it with --resume"),
    };
    if limit.is_zero() {
        return Ok(Some(late.to_string()));
    }
    let request = Request::Save {
        scenario: 0,
        seed,
        basis,
        dir: dir.into(),
    };
    let call = |it: &mut Worker| it.call(&request, limit, None);
    match pool.call(0, call)? {
        Outcome::Response(Response::Saved(error)) => Ok(error),
        Outcome::Response(other) => Err(error!("unexpected response from a worker: {other:?}")),
        Outcome::Exited(exit) => Ok(Some(exit.message)),
        Outcome::TimedOut | Outcome::Stopped => {
            // The run's files are written before its stacks are collected.
            let reason = if is_saved(dir) {
                "only its stacks are missing".into()
            } else {
                late
            };
            Ok(Some(reason.to_string()))
        }
    }
}

/// Builds the journal line of a run that produced no report, because it hung or its worker exited.
fn line_without_report(item: Item, started: Instant, failure: WorkerFailure) -> RunRecord {
    RunRecord {
        scenario: item.scenario,
        seed: item.seed,
        verdict: failure.verdict.to_string(),
        wall_ms: started.elapsed().as_millis() as u64,
        failure: Some(FailureRecord::new(failure.fingerprint, failure.message)),
        ..RunRecord::default()
    }
}
