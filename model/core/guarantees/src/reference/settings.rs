//! The server settings that affect responses.

use serde::{Deserialize, Serialize};
use std::sync::Arc;
use zabsim_types::release::{Change, Release};

/// The settings of the reference model. When deserializing, missing fields take their defaults,
/// except that the release is then ZooKeeper 3.9.5.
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
    /// `DELETE` on the parent. ZooKeeper 3.9.5 lets any client remove any childless, non-ephemeral
    /// node this way. It has no effect on a release that rejects the request.
    pub guard_delete_container: bool,
    /// The initial value of each node's sequence counter. ZooKeeper always uses 0.
    pub first_sequence: i32,
    /// The version of a node's data or ACL after its first change. ZooKeeper always uses 1.
    #[serde(skip_serializing_if = "is_one")]
    pub first_version: i32,
    /// Age in milliseconds at which a container that never had a child may be removed, or 0 for
    /// never (`znode.container.maxNeverUsedIntervalMs`).
    #[serde(default)]
    pub unused_container_ms: u32,
    /// The releases whose behavior is legal, in ascending order. There are several during an
    /// upgrade, or if the release is unknown.
    #[serde(default = "baseline")]
    pub releases: Vec<Release>,
}

fn baseline() -> Vec<Release> {
    vec![Release::BASELINE]
}

fn is_one(version: &i32) -> bool {
    *version == 1
}

impl Settings {
    /// The default of `jute.maxbuffer`, in bytes.
    pub const MAX_FRAME: usize = 0xf_ffff;

    /// Settings that match these releases of Apache ZooKeeper, including their defects.
    pub fn of_releases(releases: Vec<Release>) -> Settings {
        let ages_ms = releases.iter().map(|release| release.unused_container_ms());
        Settings {
            guard_delete_container: false,
            unused_container_ms: ages_ms.max().unwrap_or(0),
            releases,
            ..Settings::default()
        }
    }

    /// Whether at least one of the releases has `change`.
    pub(crate) fn may_have(&self, change: Change) -> bool {
        self.releases.iter().any(|release| release.has(change))
    }

    /// Whether at least one of the releases lacks `change`.
    pub(crate) fn may_lack(&self, change: Change) -> bool {
        self.releases.iter().any(|release| !release.has(change))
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
            unused_container_ms: Release::LATEST.unused_container_ms(),
            releases: vec![Release::LATEST],
        }
    }
}
