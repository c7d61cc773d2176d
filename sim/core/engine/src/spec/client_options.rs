//! The options of a plan's built-in clients.

use serde::{Deserialize, Serialize};

/// Options that apply to all built-in clients. Each is off by default.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[non_exhaustive]
pub struct ClientOptions {
    /// Whether the frames between built-in clients and built-in servers are encoded in ZooKeeper's
    /// wire protocol and decoded again. Connections to real servers always use that protocol.
    pub wire: bool,
    /// Whether workloads vary at random how they call the client API and how they react to a
    /// failure, within the documented usage. Otherwise each workload always uses the same calls.
    pub varied: bool,
}
