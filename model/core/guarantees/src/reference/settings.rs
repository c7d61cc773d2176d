//! The server settings that affect responses.

use serde::{Deserialize, Serialize};
use std::sync::Arc;

/// The settings of the reference model. When deserializing, missing fields take their defaults.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Settings {
    /// Whether TTL nodes are enabled (`zookeeper.extendedTypesEnabled`). Containers are always
    /// enabled.
    pub extended_types: bool,
    /// Whether hard quota limits are enforced (`enforceQuota`).
    pub enforce_quota: bool,
    /// Whether reconfiguration is allowed (`reconfigEnabled`).
    pub reconfig_enabled: bool,
    /// The initial content of `/zookeeper/config`, or `None` for a standalone server.
    pub first_configuration: Option<Arc<str>>,
    /// Whether new sessions are local to their server and need no transactions
    /// (`localSessionsEnabled`).
    pub local_sessions: bool,
    /// Whether a local session becomes global when it creates an ephemeral node
    /// (`localSessionsUpgradingEnabled`). If false, the create fails.
    pub upgrade_local_sessions: bool,
    /// The super user's digest, `user:base64(SHA1(user:password))`, or `None` for no super user
    /// (`zookeeper.DigestAuthenticationProvider.superDigest`).
    pub super_digest: Option<Arc<str>>,
    /// Maximum size of a request frame, in bytes (`jute.maxbuffer`). A larger one closes the
    /// connection.
    pub max_frame: usize,
    /// Whether a client's `deleteContainer` is limited to containers and TTL nodes and requires
    /// `DELETE` on the parent. Disable it only to compare with ZooKeeper 3.9.5, which lets any
    /// client remove any childless, non-ephemeral node this way.
    pub guard_delete_container: bool,
    /// The initial value of each node's sequence counter. ZooKeeper always uses 0.
    pub first_sequence: i32,
    /// The version of a node's data or ACL after its first change. ZooKeeper always uses 1.
    #[serde(skip_serializing_if = "is_one")]
    pub first_version: i32,
    /// Age in milliseconds at which a container that never had a child may be removed, or 0 for
    /// never (`znode.container.maxNeverUsedIntervalMs`).
    pub unused_container_ms: u32,
}

fn is_one(version: &i32) -> bool {
    *version == 1
}

impl Settings {
    /// The default of `jute.maxbuffer`, in bytes.
    pub const MAX_FRAME: usize = 0xf_ffff;

    /// The data or ACL version after one change to a node that has `version`.
    pub(crate) fn version_after(&self, version: i32) -> i32 {
        match version {
            0 => self.first_version,
            _ => version.wrapping_add(1),
        }
    }

    /// Settings that match Apache ZooKeeper 3.9.5, including its defects.
    pub fn zookeeper_3_9_5() -> Settings {
        Settings {
            guard_delete_container: false,
            ..Settings::default()
        }
    }
}

impl Default for Settings {
    fn default() -> Settings {
        Settings {
            extended_types: true,
            enforce_quota: false,
            reconfig_enabled: false,
            first_configuration: None,
            local_sessions: false,
            upgrade_local_sessions: true,
            super_digest: None,
            max_frame: Settings::MAX_FRAME,
            guard_delete_container: true,
            first_sequence: 0,
            first_version: 1,
            unused_container_ms: 0,
        }
    }
}
