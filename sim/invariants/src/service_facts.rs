//! The settings that govern what the servers do on their own initiative.

/// The service's settings that the checks `sweeps` and `session-upgrades` need.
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
}

/// ZooKeeper's defaults, except that local sessions may be upgraded once they are enabled.
impl Default for ServiceFacts {
    fn default() -> ServiceFacts {
        ServiceFacts {
            sweep_interval_ms: 60_000,
            unused_container_ms: 0,
            local_sessions: false,
            upgrade_local_sessions: true,
        }
    }
}
