//! The releases of Apache ZooKeeper: the requests that each one implements, and the behavior that
//! came with each one since 3.9.5.
//!
//! To support a new release, add it to `NEWEST`, add its differences to [`Change`], and record a
//! conformance case for each.
//!
//! Source: `ZooDefs.OpCode` in the releases, and the source code of 3.8.6 to 3.10.0.

use crate::{Op, OpKind, WatcherType};
use serde::{Deserialize, Serialize};
use std::fmt;

/// A release of Apache ZooKeeper, as its major, minor and patch numbers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Serialize, Deserialize)]
#[serde(into = "String", try_from = "String")]
pub struct Release([u32; 3]);

/// The newest known release of each maintained series.
const NEWEST: [[u32; 3]; 3] = [[3, 8, 8], [3, 9, 7], [3, 10, 0]];

/// A behavior that clients can observe, and that ZooKeeper 3.9.5 lacks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Change {
    /// `setWatches` reports no missed change of a node that the client may not read, except for its
    /// deletion.
    HidesUnreadableCatchUp,
    /// A client that sends `deleteContainer` is disconnected without a reply.
    RejectsDeleteContainer,
    /// A `multiRead` fails with `BadArguments` if it exceeds [`MULTI_READ_OPS_MAX`] or
    /// [`MULTI_READ_BYTES_MAX`].
    LimitsMultiRead,
    /// A write of malformed limits or counts of a quota fails with `BadArguments`.
    ValidatesQuotas,
    /// A write is checked against the ACL of an earlier `setACL` that is still in flight.
    ChecksPendingAcl,
    /// By default, a container that never had a child is removed after five minutes
    /// (ZOOKEEPER-4915).
    RemovesUnusedContainers,
    /// A version that wraps around skips −1, which means any version (ZOOKEEPER-4743).
    SkipsAnyVersion,
}

impl Change {
    /// The first release of each series that has the change, oldest first. All later series have it.
    const fn first_releases(self) -> &'static [[u32; 3]] {
        use Change::*;
        match self {
            HidesUnreadableCatchUp | RejectsDeleteContainer => &[[3, 8, 7], [3, 9, 6]],
            LimitsMultiRead | ValidatesQuotas | ChecksPendingAcl => &[[3, 8, 8], [3, 9, 7]],
            RemovesUnusedContainers | SkipsAnyVersion => &[[3, 10, 0]],
        }
    }
}

/// The maximum number of reads in a `multiRead` (`zookeeper.multiRead.maxOps`).
pub const MULTI_READ_OPS_MAX: usize = 1_000;

/// The maximum size of the data and the children's names that a `multiRead` returns
/// (`zookeeper.multiRead.maxResponseBytes`). A name counts as 4 plus its UTF-16 length.
pub const MULTI_READ_BYTES_MAX: usize = 64 << 20;

impl fmt::Display for Release {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let [major, minor, patch] = self.0;
        write!(f, "{major}.{minor}.{patch}")
    }
}

impl From<Release> for String {
    fn from(release: Release) -> String {
        release.to_string()
    }
}

impl TryFrom<String> for Release {
    type Error = String;

    fn try_from(version: String) -> Result<Release, String> {
        Release::parse(&version).ok_or_else(|| format!("invalid ZooKeeper release {version:?}"))
    }
}

impl Release {
    /// The release that the built-in servers and the reference model follow by default.
    pub const LATEST: Release = Release(NEWEST[NEWEST.len() - 1]);

    /// The last release without any [`Change`]. Stored files that name no release follow it.
    pub const BASELINE: Release = Release([3, 9, 5]);

    /// Parses a version such as `3.9.5` or `3.5.4-beta`.
    pub fn parse(version: &str) -> Option<Release> {
        let mut numbers = version.split(['.', '-']).map(|part| part.parse().ok());
        Some(Release([
            numbers.next()??,
            numbers.next()??,
            numbers.next()??,
        ]))
    }

    /// Returns the release whose main JAR has this file name, or `None` for any other file.
    pub fn of_jar(name: &str) -> Option<Release> {
        Release::parse(name.strip_prefix("zookeeper-")?.strip_suffix(".jar")?)
    }

    /// Whether the release behaves as `change` describes.
    pub fn has(self, change: Change) -> bool {
        let firsts = change.first_releases();
        let is_backported = |first: &[u32; 3]| self.0[..2] == first[..2] && self.0 >= *first;
        self.0 >= firsts[firsts.len() - 1] || firsts.iter().any(is_backported)
    }

    /// Whether the release came out after the last update of [`Change`].
    pub fn is_newer_than_known(self) -> bool {
        let is_later_patch = |newest: &[u32; 3]| self.0[..2] == newest[..2] && self.0 > *newest;
        self > Release::LATEST || NEWEST.iter().any(is_later_patch)
    }

    /// Returns a warning if the release [is newer than the known ones](Self::is_newer_than_known).
    pub fn warning(self) -> Option<String> {
        self.is_newer_than_known().then(|| {
            format!(
                "ZooKeeper {self} is newer than the releases that zabsim knows, so an intended \
                 change can be reported as a violation\nhint: upgrade zabsim"
            )
        })
    }

    /// Returns the releases whose behavior is legal for `servers`, in ascending order. `None` is a
    /// server of an unknown release, which may or may not have each [`Change`].
    pub fn candidates(servers: impl IntoIterator<Item = Option<Release>>) -> Vec<Release> {
        let mut releases = Vec::new();
        for server in servers {
            let own = server.unwrap_or(Release::BASELINE);
            // A later patch may backport any change.
            let is_uncertain = server.is_none_or(Release::is_newer_than_known);
            for release in [own, if is_uncertain { Release::LATEST } else { own }] {
                if let Err(at) = releases.binary_search(&release) {
                    releases.insert(at, release);
                }
            }
        }
        releases
    }

    /// The default of `znode.container.maxNeverUsedIntervalMs`, where 0 means never.
    pub fn unused_container_ms(self) -> u32 {
        match self.has(Change::RemovesUnusedContainers) {
            true => 300_000,
            false => 0,
        }
    }

    /// Whether the release implements at least some requests of this kind as the model does.
    pub fn supports_kind(self, kind: OpKind) -> bool {
        use OpKind::*;
        let first = match kind {
            Create | Delete | SetData | GetData | Exists | GetChildren | Sync | Check | Multi
            | CloseSession | SetAcl | AddAuth => [3, 4, 0],
            // Earlier releases return any ACL to any client (ZOOKEEPER-1392).
            GetAcl if self.0 < [3, 5, 0] => [3, 4, 14],
            GetAcl => [3, 5, 5],
            RemoveWatches | CheckWatches | Reconfig => [3, 5, 0],
            DeleteContainer => [3, 5, 1],
            AddWatch | MultiRead | GetEphemerals | GetAllChildrenNumber => [3, 6, 0],
            WhoAmI => [3, 7, 0],
        };
        self.0 >= first
    }

    /// Whether the release knows the opcodes of `op` and its parts. It may still reject the
    /// arguments.
    pub fn supports(self, op: &Op) -> bool {
        match op {
            Op::Create { mode, .. } if mode.is_container() => self.0 >= [3, 5, 1],
            Op::Create { mode, .. } if mode.ttl_ms().is_some() => self.0 >= [3, 5, 3],
            Op::Create { with_stat, .. } if *with_stat => self.0 >= [3, 5, 0],
            Op::Multi { ops } => ops.iter().all(|part| match part {
                Op::GetData { .. } | Op::GetChildren { .. } => {
                    self.supports_kind(OpKind::MultiRead)
                }
                // Earlier releases omit the `Stat` of a part.
                Op::Create {
                    mode, with_stat, ..
                } if *with_stat || mode.replies_with_stat() => self.0 >= [3, 7, 0],
                part => self.supports(part),
            }),
            // ZOOKEEPER-4472 added these types.
            Op::RemoveWatches { kind, .. } | Op::CheckWatches { kind, .. }
                if matches!(
                    kind,
                    WatcherType::Persistent | WatcherType::PersistentRecursive
                ) =>
            {
                self.0 >= [3, 9, 0]
            }
            op => self.supports_kind(op.kind()),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn release(version: &str) -> Release {
        Release::parse(version).expect(version)
    }

    #[test]
    fn a_backport_does_not_reach_earlier_patches_of_a_later_series() {
        let has = |version| release(version).has(Change::LimitsMultiRead);
        assert_eq!(["3.8.8", "3.9.7", "3.10.0", "4.0.0"].map(has), [true; 4]);
        assert_eq!(["3.7.9", "3.8.7", "3.9.0", "3.9.6"].map(has), [false; 4]);
    }

    #[test]
    fn an_unknown_or_newer_release_may_have_every_change() {
        let of = |version| Release::candidates([Release::parse(version)]);
        assert_eq!(of("3.9.7"), [release("3.9.7")]);
        assert_eq!(of("3.9.99"), [release("3.9.99"), Release::LATEST]);
        assert_eq!(of("unknown"), [Release::BASELINE, Release::LATEST]);
        let warns = |version| release(version).warning().is_some();
        assert_eq!(["3.8.99", "3.10.99", "4.0.0"].map(warns), [true; 3]);
        assert_eq!(["3.4.14", "3.9.7", "3.10.0"].map(warns), [false; 3]);
    }

    #[test]
    fn a_multi_gets_the_stat_of_a_create_later_than_a_single_request() {
        let create = Op::Create {
            path: "/a".into(),
            data: None,
            mode: crate::CreateMode::Persistent,
            with_stat: true,
            acl: crate::Acl::OPEN,
        };
        let ops = vec![create.clone()];
        let first_minor = |op: &Op| (4..10).find(|minor| Release([3, *minor, 9]).supports(op));
        assert_eq!(first_minor(&create), Some(5));
        assert_eq!(first_minor(&Op::Multi { ops }), Some(7));
    }

    #[test]
    fn a_persistent_watch_can_be_removed_by_its_type_from_3_9() {
        let first_minor = |kind| {
            let path = "/a".into();
            let op = Op::RemoveWatches { path, kind };
            (4..10).find(|minor| Release([3, *minor, 9]).supports(&op))
        };
        assert_eq!(first_minor(WatcherType::Any), Some(5));
        assert_eq!(first_minor(WatcherType::Persistent), Some(9));
    }

    #[test]
    fn only_the_main_jar_names_a_release() {
        for (name, expected) in [
            ("zookeeper-3.4.13.jar", Some([3, 4, 13])),
            ("zookeeper-3.5.4-beta.jar", Some([3, 5, 4])),
            ("zookeeper-jute-3.9.5.jar", None),
            ("zookeeper-3.4.13.jar.sha1", None),
            ("zookeeper.jar", None),
        ] {
            assert_eq!(Release::of_jar(name), expected.map(Release), "{name}");
        }
    }
}
