//! Replays conformance cases against a simulated three-server ensemble or against external servers.
//! A *case* is a sequence of steps with the responses that a real ZooKeeper server gave. A *step*
//! is an action such as a request, a connection attempt or a sleep.
//!
//! Every reply and notification is compared with the recording, including their order. Zxids are
//! compared by their relative order rather than their values, and times are ignored.
//!
//! Between steps, every commit has time to reach every server, so it does not matter where a client
//! is attached.
//!
//! [`run_steps`] interprets the steps, as it does for the reference model. This module provides two
//! backends for it. `client_replay` uses the client library, to test its session handling too.
//! `frame_replay` handles the cases that a client library cannot reproduce, and all cases over TCP.

mod client_replay;
mod frame_replay;
mod real_servers;
mod replay_mode;
mod tcp;
mod transport;

pub use real_servers::{OnServers, RealServers, first_node};

use crate::serve::served::serve_in_steps;
use client_replay::ClientBackend;
use frame_replay::FrameBackend;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use zabsim_model::conformance::{
    Action, Case, Connect, Difference, Mismatch, Outcome, block_on, run_steps,
};
use zabsim_model::{Settings, recorded_configuration};
use zabsim_simulator::spec::{Environment, Plan};
use zabsim_simulator::{DirectedTest, Rules, RunOptions, run_test};
use zabsim_types::ServerId;
use zabsim_types::access::AccessControl;
use zabsim_types::run::{RunReport, Verdict};

/// The servers' tick. A server grants no session timeout below two ticks, so the tick must not
/// exceed half of the shortest timeout that a case requests (500 ms).
const TICK: Duration = Duration::from_millis(200);
/// The pause after each step, long enough for a few round trips and fsyncs to reach every server.
const SETTLE: Duration = Duration::from_millis(50);
/// The interval between the leader's sweeps, which delete empty containers and expired TTL nodes.
/// It is long enough for a case to read a node before the node is swept. It is also at least a tick
/// shorter than the sleeps in which cases wait for a sweep.
const SWEEP_INTERVAL: Duration = Duration::from_millis(600);
/// The session timeout of a case that resumes an expired session.
const RESUMED_TIMEOUT_MS: i64 = 3_000;
/// How long a client waits before it resumes an expired session.
///
/// The recording shows the server rejecting the session, so the wait must be long enough for the
/// server to expire it: the timeout plus a tick and a ping interval. The wait must also be shorter
/// than 4/3 of the timeout, at which point the client gives up by itself.
const RESUMED_SLEEP: Duration = Duration::from_millis(3_500);
/// The maximum number of attempts to reproduce the recorded outcome of a race.
const RACES_MAX: u32 = 64;
/// The amount by which the pause between racing requests grows with each attempt.
const RACE_PAUSE_STEP: Duration = Duration::from_millis(2);
/// The number of distinct pauses that attempts cycle through. The longest pause exceeds the time
/// that a commit takes.
const RACE_PAUSE_COUNT: u32 = 8;
/// A duration longer than any case.
const FOREVER: Duration = Duration::from_secs(3_600);

/// Which servers the clients of a case connect to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Placement {
    /// All clients connect to the first server.
    Together,
    /// Clients are distributed over the servers round-robin.
    Apart,
}

impl Placement {
    /// The server for the connection with this 0-based index.
    fn server(self, index: usize) -> ServerId {
        match self {
            Placement::Together => ServerId(1),
            Placement::Apart => ServerId(index as u8 % 3 + 1),
        }
    }
}

/// The result of replaying a case on a simulated ensemble.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum OnEnsemble {
    /// The case was replayed, with this outcome.
    Played(Outcome),
    /// The case was skipped because an ensemble legitimately differs from a standalone server.
    StandaloneOnly,
    /// The case needs an unknown server setting, which the message names.
    Unplayable(String),
}

/// Replays `case` on a simulated ensemble of three and compares every response.
///
/// If the recorded outcome depends on a race, the ensemble must be able to produce it, so the case
/// is retried with other seeds and pauses. Every attempt must pass the simulator's checks.
pub fn run_on_ensemble(case: &Case, placement: Placement, seed: u64) -> OnEnsemble {
    run_attempts(case, placement, seed, run_once)
}

/// Like [`run_on_ensemble`], but speaks ZooKeeper's wire protocol over TCP to an in-process `zabsim
/// serve`.
pub fn run_over_tcp(case: &Case, placement: Placement, seed: u64) -> OnEnsemble {
    run_attempts(case, placement, seed, run_once_over_tcp)
}

/// Calls `run_once` until an attempt matches the recording or fails one of the simulator's checks,
/// and reports that attempt. If no attempt does either, reports the first. Only a case with a race
/// gets more than one attempt.
fn run_attempts(
    case: &Case,
    placement: Placement,
    seed: u64,
    run_once: fn(&Case, &Configuration, Attempt) -> AttemptResult,
) -> OnEnsemble {
    if case.standalone_only {
        return OnEnsemble::StandaloneOnly;
    }
    let configuration = match recorded_configuration(case) {
        Ok((settings, access)) => Configuration {
            rules: rules(settings),
            access,
        },
        Err(unknown) => return OnEnsemble::Unplayable(unknown.to_string()),
    };
    let mut attempts = (0..if case.racy { RACES_MAX } else { 1 })
        .map(|number| run_once(case, &configuration, Attempt::new(placement, seed, number)));
    let first = attempts.next().expect("there is at least one attempt");
    let is_conclusive = |run: &AttemptResult| !run.passed_checks || run.differences.is_empty();
    let conclusive = match is_conclusive(&first) {
        true => None,
        false => attempts.find(is_conclusive),
    };
    OnEnsemble::Played(Outcome {
        steps: case.steps.len(),
        differences: conclusive.unwrap_or(first).differences,
    })
}

/// The settings of the recorded server.
struct Configuration {
    rules: Rules,
    access: AccessControl,
}

impl Configuration {
    fn apply(&self, plan: &mut Plan) {
        plan.ensemble.rules = self.rules.clone();
        plan.ensemble.skip_acl = self.access.skip_acl;
        plan.ensemble.set_providers(self.access);
    }
}

/// The parameters of one attempt to replay a case.
#[derive(Clone, Copy)]
struct Attempt {
    placement: Placement,
    seed: u64,
    /// The pause between the requests of two racing connections.
    pause: Duration,
}

impl Attempt {
    /// Varies the seed and the pause by the attempt's 0-based `number`.
    fn new(placement: Placement, seed: u64, number: u32) -> Attempt {
        Attempt {
            placement,
            seed: seed + u64::from(number),
            pause: RACE_PAUSE_STEP * (number % RACE_PAUSE_COUNT),
        }
    }
}

/// The result of one attempt.
struct AttemptResult {
    differences: Vec<Difference>,
    /// Whether the run passed the simulator's checks.
    passed_checks: bool,
}

/// Makes one attempt in the simulator, with the client library if that can replay the case.
fn run_once(case: &Case, configuration: &Configuration, attempt: Attempt) -> AttemptResult {
    let use_frames = replay_mode::needs_frames(case);
    let found: Arc<Mutex<Vec<Difference>>> = Arc::default();
    let (differences, replayed) = (found.clone(), Arc::new(case.clone()));
    let mut plan = Plan::for_test(3);
    plan.ensemble.tick_ms = if use_frames { frame_replay::TICK } else { TICK }.as_millis() as u32;
    plan.ensemble.sweep_interval_ms = SWEEP_INTERVAL.as_millis() as u32;
    configuration.apply(&mut plan);
    plan.session_timeout_ms = u32::try_from(timeout_ms(case)).unwrap_or(u32::MAX);
    let test = DirectedTest::by(move |sim| async move {
        let report = move |difference: Difference| {
            let mut differences = differences.lock().unwrap_or_else(PoisonError::into_inner);
            differences.push(difference);
        };
        if use_frames {
            let mut backend = FrameBackend::new(sim, attempt);
            run_steps(&mut backend, &replayed, report).await;
        } else {
            let mut backend = ClientBackend::new(sim, attempt, resumes_session(&replayed));
            run_steps(&mut backend, &replayed, report).await;
        }
    });
    let outcome = run_test(test, &plan, attempt.seed, RunOptions::default());
    let differences = found.lock().unwrap_or_else(PoisonError::into_inner).clone();
    with_verdict(case, differences, &outcome.report)
}

/// Makes one attempt over TCP, against an in-process `zabsim serve`.
fn run_once_over_tcp(
    case: &Case,
    configuration: &Configuration,
    attempt: Attempt,
) -> AttemptResult {
    let change = |plan: &mut Plan| {
        plan.ensemble.tick_ms = frame_replay::TICK.as_millis() as u32;
        plan.ensemble.sweep_interval_ms = SWEEP_INTERVAL.as_millis() as u32;
        plan.ensemble.read_only_mode = false;
        configuration.apply(plan);
        // The requests of a race can overlap only if the simulation has delays, which
        // `zabsim serve` disables by default. Enable delays in every other attempt.
        if case.racy && attempt.seed.is_multiple_of(2) {
            plan.environment = Environment::default();
        }
    };
    let replayed = serve_in_steps(change, attempt.seed, |served| {
        let mut backend = FrameBackend::new(served, attempt);
        let mut differences: Vec<Difference> = Vec::new();
        block_on(run_steps(&mut backend, case, |found| {
            differences.push(found)
        }));
        differences
    });
    let (differences, finished) = replayed.expect("loopback sockets are available");
    with_verdict(case, differences, &finished.report)
}

/// Builds the result of an attempt, counting any verdict other than `pass` as a difference.
fn with_verdict(
    case: &Case,
    mut differences: Vec<Difference>,
    report: &RunReport,
) -> AttemptResult {
    let passed_checks = report.verdict == Verdict::Pass;
    if !passed_checks {
        let actual = match &report.violation {
            Some(violation) => format!("{}: {}", violation.check, violation.message),
            None => report.verdict.word().to_owned(),
        };
        differences.push(Difference {
            step: case.steps.len(),
            what: "the whole run".into(),
            mismatch: Mismatch::new("verdict", "pass", actual),
        });
    }
    AttemptResult {
        differences,
        passed_checks,
    }
}

/// Converts the recorded server's settings to the simulator's rules.
fn rules(settings: Settings) -> Rules {
    Rules {
        extended_types: settings.extended_types,
        enforce_quota: settings.enforce_quota,
        first_configuration: settings.first_configuration,
        super_digest: settings.super_digest,
        guard_delete_container: settings.guard_delete_container,
        frame_bytes_max: settings.max_frame,
        first_sequence: settings.first_sequence,
        first_version: settings.first_version,
        unused_container_ms: Some(settings.unused_container_ms),
        release: settings.releases[0],
        ..Rules::default()
    }
}

fn resumes_session(case: &Case) -> bool {
    let mut steps = case.steps.iter();
    steps.any(|step| matches!(&step.action, Action::Connect(connect) if connect.resume.is_some()))
}

/// Returns the session timeout for a case, in milliseconds. All clients of a run share one timeout,
/// so this is the shortest that the case requests.
fn timeout_ms(case: &Case) -> i64 {
    if resumes_session(case) {
        return RESUMED_TIMEOUT_MS;
    }
    let requested = case.steps.iter().filter_map(|step| match &step.action {
        Action::Connect(connect) => connect.timeout_ms,
        _ => None,
    });
    requested.min().unwrap_or(Connect::DEFAULT_TIMEOUT_MS)
}
