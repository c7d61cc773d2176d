//! The settings of Kubernetes pods and Services. A pod's containers are programs that share a host,
//! or one real server.

use super::Target;
use super::process::ProcessSettings;
use serde::{Deserialize, Serialize};
use std::net::Ipv4Addr;

/// The namespace of a host that names none.
pub const DEFAULT_NAMESPACE: &str = "default";

/// The settings of one container in a pod.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PodSettings {
    /// The namespace. `None` means [`DEFAULT_NAMESPACE`].
    pub namespace: Option<String>,
    /// The name of the headless Service under which the pod's hostname resolves.
    pub subdomain: Option<String>,
    /// The hostname of the previous pod of a StatefulSet. This pod is created only when that one
    /// and its own predecessors are ready.
    pub after: Option<String>,
    /// The containers that must succeed in order, each time that the pod is created.
    pub init: Vec<ProcessSettings>,
    /// The probe that delays the other two.
    pub startup: Option<PodProbe>,
    /// The probe that decides whether Services use the pod.
    pub readiness: Option<PodProbe>,
    /// The probe whose failure restarts the container.
    pub liveness: Option<PodProbe>,
    /// The command that precedes the stop signal.
    pub pre_stop: Vec<String>,
    /// The pause before the stop signal, in microseconds.
    pub pre_stop_us: u64,
    /// The time from the beginning of a stop to SIGKILL, in microseconds.
    pub grace_us: u64,
    /// The number of replicas that an eviction may leave unready, or `None` without a budget.
    pub max_unavailable: Option<u32>,
}

/// A periodic test of a container. It runs `run`, or else connects to `port`.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
pub struct PodProbe {
    /// The command.
    pub run: Vec<String>,
    /// The TCP port.
    pub port: u16,
    /// The path of an HTTP request, or `None` if a connection suffices.
    pub path: Option<String>,
    /// The further header lines of that request.
    pub headers: Vec<String>,
    /// The time from the container's start to the first attempt, in microseconds.
    pub delay_us: u64,
    /// The time between two attempts, in microseconds.
    pub every_us: u64,
    /// The time limit of an attempt, in microseconds.
    pub timeout_us: u64,
    /// The number of consecutive failures that count.
    pub failures: u32,
    /// The number of consecutive successes that count.
    pub successes: u32,
}

impl PodSettings {
    /// Returns the namespace.
    pub fn namespace(&self) -> &str {
        self.namespace.as_deref().unwrap_or(DEFAULT_NAMESPACE)
    }

    /// Iterates over the probes.
    pub fn probes_mut(&mut self) -> impl Iterator<Item = &mut PodProbe> {
        [&mut self.startup, &mut self.readiness, &mut self.liveness]
            .into_iter()
            .flatten()
    }
}

/// A name for some pods.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct KubernetesService {
    /// The name.
    pub name: String,
    /// The namespace.
    pub namespace: String,
    /// The virtual address. With `None`, the Service is headless, and resolves to its pods.
    pub address: Option<Ipv4Addr>,
    /// The pods, or `None` if its selector matches none.
    pub hosts: Option<Target>,
    /// Whether it also uses the pods that are not ready.
    pub publishes_unready: bool,
    /// The TCP ports.
    pub ports: Vec<ServicePort>,
}

/// A port of a Service.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ServicePort {
    /// The name in SRV records, if any.
    pub name: Option<String>,
    /// The port of the virtual address.
    pub port: u16,
    /// The port of the pods.
    pub target: u16,
}

/// Returns the DNS name of the Service `name`.
pub(crate) fn service_name(name: &str, namespace: &str) -> String {
    format!("{name}.{namespace}.svc.cluster.local")
}

impl super::Ensemble {
    /// Whether the servers are real, and run in pods.
    pub(crate) fn has_pods(&self) -> bool {
        self.real_servers
            .as_ref()
            .is_some_and(|it| it.layers.has_pod())
    }
}
