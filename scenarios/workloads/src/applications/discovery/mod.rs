//! Service discovery as in a container platform. Instances come and go, report their health and
//! receive calls from every process, while a controller rolls out releases.
//!
//! | node | purpose |
//! | --- | --- |
//! | `/discovery/instances` | the group of instances, each with its readiness |
//! | `/discovery/controller` | the election of the controller that publishes releases |
//! | `/discovery/release` | the release number, its instance count and a feature flag |
//! | `/discovery/metrics/1`, … | each process's metrics in the Prometheus format |
//!
//! # Guarantees
//!
//! Each guarantee is followed by the name of the check that verifies it.
//!
//! - **Calls to a departed or unready instance stop within a session timeout**: `live-traffic`. A
//!   process refreshes its view of the instances twice a second, and makes no calls while the view
//!   is stale. An instance announces its shutdown and waits before it leaves.
//! - **Every view of the registry converges to the registry**: `convergence`.
//! - **A process installs releases in order, and eventually the last one**: `rollout`.

mod instance;
mod metrics;
mod release;

use crate::applications::bugs::BreakableRules;
use crate::cache_listener::listen;
use crate::{Actor, SessionOver, boxed, unless_session_over};
use metrics::Metrics;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use zab::InjectedBugs;
use zabsim_client::recipes::config;
use zabsim_client::recipes::group::Group;
use zabsim_client::{Client, ClientError, Either, join_all, select};
use zabsim_simulator::{Stopping, Stream};
use zabsim_support::streams;
use zabsim_types::discovery::READY;
use zabsim_types::{RecipeEvent, RecipeStep, Time, Zxid};

const INSTANCES: &str = "/discovery/instances";

/// The maximum age of a process's view (its cached list) of the instances. This age is shorter than
/// a session timeout, which is at least a second if the tick is 500 ms.
const VIEW_AGE_MAX: Duration = Duration::from_millis(500);

/// How often a process polls its local state.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How often a process publishes its metrics.
const METRICS_INTERVAL: Duration = Duration::from_secs(5);

/// The number of distinct routing keys.
const KEYS: u64 = 64;

/// Runs a process for one session, or until it has installed the last release.
pub(crate) async fn discovery(actor: &mut Actor) -> Result<(), SessionOver> {
    let mut part = || Process::for_actor(actor);
    let (mut end, mut caller, mut monitor) = (part(), part(), part());
    let (mut controller, mut installer, mut instance) = (part(), part(), part());
    let parts = [
        boxed(async {
            // Ignore the error. It means that the session has ended, which the process's other
            // concurrent parts detect too.
            let _: Result<(), SessionOver> = call_instances(&mut caller).await;
        }),
        boxed(async {
            let _: Result<(), SessionOver> = publish_metrics(&mut monitor).await;
        }),
        boxed(async {
            let _: Result<(), SessionOver> = release::publish_releases(&mut controller).await;
        }),
        boxed(async {
            let _: Result<(), SessionOver> = release::install(&mut installer).await;
        }),
        boxed(async {
            let _: Result<(), SessionOver> = instance::run(&mut instance).await;
        }),
    ];
    match select(release::wait_for_last_release(&mut end), join_all(parts)).await {
        Either::First(outcome) => outcome,
        Either::Second(_) => Err(SessionOver),
    }
}

/// The state of one concurrent part of a process, such as its controller or its installer.
struct Process {
    client: Client,
    stream: Stream,
    stopping: Stopping,
    /// The 1-based client number.
    number: u32,
    /// The pause between two steps, as a range in microseconds.
    think_us: (u64, u64),
    /// The duration of an installation or of draining, as a range in microseconds.
    work_us: (u64, u64),
    memory: Memory,
    bugs: InjectedBugs,
}

/// The state of a process that outlives its sessions. Clones share it.
#[derive(Clone, Debug, Default)]
pub(crate) struct Memory(Arc<Mutex<ProcessState>>);

#[derive(Debug, Default)]
struct ProcessState {
    /// The transaction that wrote the installed release.
    installed: Zxid,
    /// The number of instances that the installed release requires.
    instances: u32,
    /// Whether the installed release sends each call to a second instance too.
    is_hedged: bool,
    metrics: Metrics,
}

impl Process {
    /// Creates the state for one part of the process that `actor` runs, with its own random stream.
    fn for_actor(actor: &mut Actor) -> Process {
        Process {
            client: actor.client.clone(),
            stream: Stream::new(actor.stream.next_u64(), streams::DISCOVERY, 0),
            stopping: actor.stopping.clone(),
            number: actor.process,
            think_us: actor.workload.think_us,
            work_us: actor.workload.hold_us,
            memory: actor.caches.services.clone(),
            bugs: actor.bugs,
        }
    }

    /// Sleeps for the workload's random pause between two steps.
    async fn think(&mut self) {
        let micros = self.stream.range(self.think_us);
        self.client.sleep(Duration::from_micros(micros)).await;
    }

    /// Sleeps for a random time in `work_us`.
    async fn work(&mut self) {
        let micros = self.stream.range(self.work_us);
        self.client.sleep(Duration::from_micros(micros)).await;
    }

    fn state(&self) -> MutexGuard<'_, ProcessState> {
        self.memory.0.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Repeatedly calls instances that are registered and ready.
async fn call_instances(process: &mut Process) -> Result<(), SessionOver> {
    let mut instances = Group::new(&process.client, INSTANCES).members();
    // The start time of the last successful refresh. The view includes every change before then.
    let mut refreshed_at: Option<Time> = None;
    loop {
        let now = process.client.now();
        let is_view_fresh = refreshed_at.is_some_and(|refreshed_at| {
            now < refreshed_at.plus(VIEW_AGE_MAX.as_micros() as u64)
                || !process.bugs.calls_only_recently_seen()
        });
        if !is_view_fresh {
            refreshed_at = unless_session_over(instances.refresh().await)?.map(|()| now);
            if refreshed_at.is_none() {
                process.think().await;
                continue;
            }
        }
        let key = process.stream.below(KEYS);
        let ignores_readiness = !process.bugs.calls_only_ready();
        let is_callable = |status: &zabsim_types::Data| {
            ignores_readiness || status.as_deref() == Some(READY.as_bytes())
        };
        // A hedged call is also sent with a second key, which may route to another instance.
        let other = process.state().is_hedged.then_some(key + KEYS);
        for key in [Some(key), other].into_iter().flatten() {
            let instance = instances.route_among(key, is_callable).cloned();
            process.state().metrics.count_call(instance.is_some());
            if let Some(object) = instance {
                let step = RecipeStep::Called;
                process.client.record(RecipeEvent { object, step });
            }
        }
        let pause = Duration::from_micros(process.stream.range(process.think_us));
        listen(&process.client, &mut instances, pause).await?;
    }
}

/// Publishes the metrics periodically.
async fn publish_metrics(process: &mut Process) -> Result<(), SessionOver> {
    loop {
        unless_session_over(publish(process).await)?;
        process.client.sleep(METRICS_INTERVAL).await;
    }
}

/// Writes the current metrics to this process's metrics node.
async fn publish(process: &Process) -> Result<(), ClientError> {
    let (path, text) = (
        format!("/discovery/metrics/{}", process.number),
        process.state().metrics.to_string(),
    );
    config::set(&process.client, path, text).await
}
