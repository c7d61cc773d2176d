//! The releases of Apache ZooKeeper, and the requests that each one implements.
//!
//! Source: `ZooDefs.OpCode` in the releases.

use zabsim_types::{Op, OpKind, WatcherType};

/// A release of Apache ZooKeeper, as its major, minor and patch numbers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct Release([u32; 3]);

impl Release {
    /// Returns the release whose main JAR has this file name, or `None` for any other file.
    pub fn of_jar(name: &str) -> Option<Release> {
        let version = name.strip_prefix("zookeeper-")?.strip_suffix(".jar")?;
        let mut numbers = version.split(['.', '-']).map(|part| part.parse().ok());
        Some(Release([
            numbers.next()??,
            numbers.next()??,
            numbers.next()??,
        ]))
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

    #[test]
    fn a_multi_gets_the_stat_of_a_create_later_than_a_single_request() {
        let create = Op::Create {
            path: "/a".into(),
            data: None,
            mode: zabsim_types::CreateMode::Persistent,
            with_stat: true,
            acl: zabsim_types::Acl::OPEN,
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
