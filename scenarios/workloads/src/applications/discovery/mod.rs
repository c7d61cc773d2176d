//! Service discovery as in a container platform. Instances come and go, report their health and
//! receive calls from every process, while a controller rolls out releases.
//!
//! Each client is one *process*. A process consists of several concurrent *parts*, which share its
//! session:
//!
//! - The caller sends calls to instances. It keeps a cached list of them, called its *view*.
//! - The monitor publishes the process's metrics.
//! - The controller publishes releases while it is the elected leader.
//! - The installer installs each new release.
//! - The instance serves calls if the installed release selects this process.
//! - The shutdown part ends the process after the last release.
//!
//! | node | purpose |
//! | --- | --- |
//! | `/discovery/instances` | the registry: the group of instances, each with its readiness |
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
use crate::{Actor, SessionOver, boxed_part, unless_session_over};
use metrics::Metrics;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;
use zab::InjectedBugs;
use zabsim_client::recipes::group::GroupMembership;
use zabsim_client::recipes::node_cache;
use zabsim_client::{Client, ClientError, Either, join_all, select};
use zabsim_simulator::{Stopping, Stream};
use zabsim_support::streams;
use zabsim_types::discovery::READY;
use zabsim_types::{RecipeEvent, RecipeStep, Time, Zxid};

/// The path of the registry.
const INSTANCES_PATH: &str = "/discovery/instances";

/// The age at which a view becomes stale. It must be shorter than a session timeout. With a server
/// tick of 500 ms, the shortest session timeout is one second.
const VIEW_AGE_MAX: Duration = Duration::from_millis(500);

/// How often a part checks a condition that it is waiting for.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// How often a process publishes its metrics.
const METRICS_INTERVAL: Duration = Duration::from_secs(5);

/// The number of distinct routing keys. Each call has a random key, which selects its instance.
const ROUTING_KEY_COUNT: u64 = 64;

/// Runs a process for one session, or until it has installed the last release.
pub(crate) async fn discovery(actor: &mut Actor) -> Result<(), SessionOver> {
    let mut new_part = || ProcessPart::for_actor(actor);
    let (mut shutdown, mut caller, mut monitor) = (new_part(), new_part(), new_part());
    let (mut controller, mut installer, mut instance) = (new_part(), new_part(), new_part());
    let parts = [
        boxed_part(call_instances(&mut caller)),
        boxed_part(publish_metrics(&mut monitor)),
        boxed_part(release::publish_releases(&mut controller)),
        boxed_part(release::install_releases(&mut installer)),
        boxed_part(instance::run(&mut instance)),
    ];
    match select(
        release::wait_for_last_release(&mut shutdown),
        join_all(parts),
    )
    .await
    {
        Either::First(outcome) => outcome,
        Either::Second(_) => Err(SessionOver),
    }
}

/// One part of a process, such as its controller or its installer.
struct ProcessPart {
    client: Client,
    /// The source of this part's random choices.
    stream: Stream,
    /// The stop signal.
    stopping: Stopping,
    /// The 1-based number of the process, which equals its client number.
    process_number: u32,
    /// The pause between two steps, as a range in microseconds.
    think_us: (u64, u64),
    /// The duration of an installation or of draining, as a range in microseconds.
    work_us: (u64, u64),
    shared_state: SharedProcessState,
    bugs: InjectedBugs,
}

/// A handle to the [`ProcessState`]. Each part has a clone.
#[derive(Clone, Debug, Default)]
pub(crate) struct SharedProcessState(Arc<Mutex<ProcessState>>);

/// The state that all parts of a process share. It is kept when a session ends.
#[derive(Debug, Default)]
struct ProcessState {
    /// The zxid that published the installed release. It is zero before the first installation.
    installed_zxid: Zxid,
    /// The number of instances that the installed release requires.
    instance_count: u32,
    /// Whether the installed release sends each call to a second instance too.
    is_hedged: bool,
    metrics: Metrics,
}

impl ProcessPart {
    /// Creates one part of the process that `actor` runs, with its own random stream.
    fn for_actor(actor: &mut Actor) -> ProcessPart {
        ProcessPart {
            client: actor.client.clone(),
            stream: Stream::new(actor.stream.next_u64(), streams::DISCOVERY, 0),
            stopping: actor.stopping.clone(),
            process_number: actor.client_number,
            think_us: actor.workload.think_us,
            work_us: actor.workload.hold_us,
            shared_state: actor.caches.discovery.clone(),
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

    fn process_state(&self) -> MutexGuard<'_, ProcessState> {
        self.shared_state
            .0
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
    }
}

/// Repeatedly calls instances that are registered and ready.
async fn call_instances(part: &mut ProcessPart) -> Result<(), SessionOver> {
    let mut instances = GroupMembership::new(&part.client, INSTANCES_PATH).members();
    // The start time of the last successful refresh. The view includes all earlier changes.
    let mut refreshed_at: Option<Time> = None;
    loop {
        let now = part.client.now();
        let is_view_fresh = refreshed_at.is_some_and(|refreshed_at| {
            now < refreshed_at.plus(Time::micros(VIEW_AGE_MAX))
                || !part.bugs.calls_only_recently_seen()
        });
        if !is_view_fresh {
            let refresh = unless_session_over(instances.refresh().await)?;
            // A pause during the refresh can make its result older than the guarantee allows.
            let age = Duration::from_micros(part.client.now().since(now));
            let is_in_time = Some(age) < part.client.session_timeout();
            refreshed_at = refresh.filter(|()| is_in_time).map(|()| now);
            if refreshed_at.is_none() {
                part.think().await;
                continue;
            }
        }
        let key = part.stream.below(ROUTING_KEY_COUNT);
        let ignores_readiness = !part.bugs.calls_only_ready();
        let is_callable = |status: &zabsim_types::Data| {
            ignores_readiness || status.as_deref() == Some(READY.as_bytes())
        };
        // A hedged call is also sent with a second key, which may route to another instance.
        let hedge_key = part
            .process_state()
            .is_hedged
            .then_some(key + ROUTING_KEY_COUNT);
        for key in [Some(key), hedge_key].into_iter().flatten() {
            let instance = instances.route_among(key, is_callable).cloned();
            part.process_state().metrics.count_call(instance.is_some());
            if let Some(object) = instance {
                let step = RecipeStep::Called;
                part.client.record(RecipeEvent { object, step });
            }
        }
        let pause = Duration::from_micros(part.stream.range(part.think_us));
        listen(&part.client, &mut instances, pause).await?;
    }
}

/// Publishes the metrics periodically.
async fn publish_metrics(part: &mut ProcessPart) -> Result<(), SessionOver> {
    loop {
        unless_session_over(write_metrics(part).await)?;
        part.client.sleep(METRICS_INTERVAL).await;
    }
}

/// Writes the current metrics to this process's metrics node.
async fn write_metrics(part: &ProcessPart) -> Result<(), ClientError> {
    let (path, text) = (
        format!("/discovery/metrics/{}", part.process_number),
        part.process_state().metrics.to_string(),
    );
    node_cache::set(&part.client, path, text).await
}
