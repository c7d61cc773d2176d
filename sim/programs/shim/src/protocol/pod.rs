//! The settings of a container in a Kubernetes pod: its resolver, its probes and its stop hook.

use super::codec::{Field, encode_struct};

/// The value of `Event::Probed::probe` for a startup probe.
pub const STARTUP: u32 = 0;
/// The value of `Event::Probed::probe` for a readiness probe.
pub const READINESS: u32 = 1;
/// The value of `Event::Probed::probe` for a liveness probe.
pub const LIVENESS: u32 = 2;

/// The part of the kubelet that runs inside the container.
#[derive(Clone, Debug, Default)]
pub struct Kubelet {
    /// Delays the other probes until it succeeds.
    pub startup: Option<PodProbe>,
    /// With `None`, the container is ready once it has started.
    pub readiness: Option<PodProbe>,
    /// Reports when the container must be restarted.
    pub liveness: Option<PodProbe>,
    /// The command that precedes the stop signal, or an empty list.
    pub pre_stop: Vec<Vec<u8>>,
    /// The pause before the stop signal.
    pub pre_stop_ns: u64,
}
encode_struct!(Kubelet { startup readiness liveness pre_stop pre_stop_ns });

/// A periodic test of a container.
#[derive(Clone, Debug)]
pub struct PodProbe {
    /// The command, or an empty list if the probe connects to `port`.
    pub command: Vec<Vec<u8>>,
    /// The TCP port on the pod's own address.
    pub port: u16,
    /// The HTTP request to send, or nothing if a connection suffices.
    pub request: Vec<u8>,
    /// The time from the container's start to the first attempt.
    pub delay_ns: u64,
    /// The time between the starts of two attempts.
    pub every_ns: u64,
    /// The time limit of an attempt.
    pub timeout_ns: u64,
    /// The number of consecutive failures that count.
    pub failures: u32,
    /// The number of consecutive successes that count.
    pub successes: u32,
}
encode_struct!(PodProbe { command port request delay_ns every_ns timeout_ns failures successes });
