//! The settings of the ZooKeeper service that the checks depend on.

/// The settings that the checks `sweeps`, `session-upgrades` and `client-limits` need.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
#[non_exhaustive]
pub struct ServiceFacts {
    /// The interval at which a leader removes containers and TTL nodes, in milliseconds.
    pub sweep_interval_ms: u32,
    /// The age in milliseconds at which a container that never had a child is removed, or 0 for
    /// never.
    pub unused_container_ms: u32,
    /// Whether new sessions are local to their server.
    pub local_sessions: bool,
    /// Whether a local session becomes global when it creates an ephemeral node.
    pub upgrade_local_sessions: bool,
    /// The maximum number of client connections per server, or 0 for no limit.
    pub connections_max: u32,
    /// The shortest and the longest session timeout in milliseconds, or `None` if they are unknown.
    pub session_timeouts_ms: Option<(u32, u32)>,
}

impl ServiceFacts {
    /// The timeout that a client must be granted, or `None` if the bounds are unknown.
    pub(crate) fn clamped_timeout_ms(&self, requested_ms: u32) -> Option<u32> {
        let (min, max) = self.session_timeouts_ms?;
        Some(requested_ms.min(max).max(min))
    }
}

/// ZooKeeper's defaults, except that local sessions may be upgraded once they are enabled.
impl Default for ServiceFacts {
    fn default() -> ServiceFacts {
        ServiceFacts {
            sweep_interval_ms: 60_000,
            unused_container_ms: 0,
            local_sessions: false,
            upgrade_local_sessions: true,
            connections_max: 0,
            session_timeouts_ms: None,
        }
    }
}
