//! The traits through which *hosts* attach to a run. A host is the simulated machine of an
//! unmodified program or a real server. The engine has no implementation of them, and a run without
//! hosts calls none of their methods.
//!
//! [`HostSet`] and [`Pods`] change only the hosts' own state. [`HostDriver`] has the handlers that
//! reenter the simulator. A `host` is an index that numbers the servers first, then the programs.

use super::Simulator;
use crate::environment::event_queue::Queue;
use crate::environment::host_event::{HostOrder, NetworkOrder};
use crate::environment::network::Item;
use crate::environment::server_process::ServerProcess;
use crate::spec::{Plan, PodSettings};
use std::any::Any;
use zabsim_types::Time;
use zabsim_types::cause::Diagnosis;
use zabsim_types::release::Release;

/// The state of a run's hosts. The simulator owns it, and its driver recovers the concrete type.
pub trait HostSet: Any + Pods {
    /// Returns the handlers of the hosts' events.
    fn driver(&self) -> &'static dyn HostDriver;

    /// Queues the events of the hosts whose state has changed. `has_output` is whether the
    /// simulator has frames or orders for the programs.
    fn schedule_changed(&mut self, queue: &mut Queue, now: Time, has_output: bool);

    /// Ends the warm-up.
    fn end_warm_up(&mut self, plan: &Plan);

    /// Continues with another seed.
    fn reseed(&mut self, seed: u64);

    // Faults.

    /// Applies a pause, a clock fault or a disk fault.
    fn order_host(&mut self, queue: &mut Queue, now: Time, host: usize, order: HostOrder);

    /// Applies a network fault. Returns the number of connections that it has reset, or `None` if
    /// it concerns no packet, so that the hosts need no scheduling.
    fn order_network(
        &mut self,
        now: Time,
        order: NetworkOrder<'_>,
        servers: &[ServerProcess],
    ) -> Option<usize>;

    /// Limits the total duration of each host's random preemptions in a second. 0 turns them off.
    fn set_preemption_budget(&mut self, budget_ns: u64);

    /// Passes the `preempt` fault with this index in the plan to a host.
    fn script_preemption(&mut self, plan: &Plan, host: usize, fault: usize);

    /// Resumes all preempted threads.
    fn end_preemptions(&mut self, queue: &mut Queue, now: Time, plan: &Plan);

    /// Whether the run aims random faults at its programs.
    fn is_aiming(&self) -> bool;

    // Real servers.

    /// Returns the release of each version that a real server runs. `None` is an unknown one.
    fn server_releases(&self) -> &[Option<Release>];

    /// Whether a server that is up receives what arrives on the client link `link`.
    fn accepts_client(&self, server: usize, link: u32) -> bool;

    /// Returns the server that a built-in client reaches when it connects to `server`. That differs
    /// behind a Kubernetes Service. Returns `None` if the Service has no endpoint.
    fn route_client(&self, now: Time, server: usize) -> Option<usize>;

    /// Whether the purpose of `link` is to close a session on a real server.
    fn is_session_closer(&self, link: u32) -> bool;

    /// Returns the response of such a link to `item`, or `None` if the caller must close the link.
    fn step_session_closer(&mut self, link: u32, item: Item) -> Option<Item>;
}

/// The hosts' pods, as a rollout or an eviction sees them.
pub trait Pods {
    /// Returns the settings of the host's pod, or `None` if it is not in one.
    fn pod_settings(&self, host: usize) -> Option<&PodSettings>;

    /// Returns the hostname of the host's pod, or `None` if it is not in one.
    fn pod_hostname(&self, host: usize) -> Option<&str>;

    /// Whether all containers of the host's pod are ready.
    fn is_pod_ready(&self, host: usize) -> bool;

    /// Removes the host's container permanently.
    fn remove_container(&mut self, now: Time, host: usize);

    /// Returns the fault injection of each program that waits for its turn to restart.
    fn queued_restarts(&self) -> Vec<u32>;

    /// Keeps a violation of the deployment for the final checks, unless there is an earlier one.
    fn record_violation(&mut self, now: Time, found: Diagnosis);
}

/// The handlers of the hosts' events. They keep their state in the simulator, because any of them
/// can trigger a fault that calls the hosts again.
pub trait HostDriver: Sync {
    /// Handles a host's event. Returns whether the event also occurs in a replay, which is true
    /// only for a real server.
    fn advance_host(&self, simulator: &mut Simulator, host: usize) -> bool;

    /// Passes the pending frames and orders to the programs.
    fn deliver_to_programs(&self, simulator: &mut Simulator);

    /// Starts the clients that warm up real servers until `end`.
    fn start_warm_up_clients(&self, simulator: &mut Simulator, end: Time);

    /// Ends the faults that have no duration, such as half-open connections.
    fn heal(&self, simulator: &mut Simulator);
}
