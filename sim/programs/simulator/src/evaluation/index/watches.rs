//! Decodes how the events of a history set and end watches.

use super::activity::Activity;
use zabsim_types::WatcherType::{self, Children, Data, Persistent};
use zabsim_types::{ErrorCode, HistoryKind, Op, SessionChange, WatchKind};

/// Every kind of watch that a session can have on a path.
pub(crate) const ALL_KINDS: &[WatcherType] = &[Data, Children, Persistent];

/// Something that a session did or learned about one path.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum WatchChange {
    /// A request set a watch.
    Set(WatcherType),
    /// The client listed the watch on a new connection.
    Listed(WatcherType),
    /// A request read the path, and set no watch.
    Read,
    /// A request tried to create the node.
    Created,
    /// A notification ended these watches.
    Fired(&'static [WatcherType]),
    /// A request removed all watches.
    Removed,
    /// The Java client sends only `checkWatches` to remove a single watcher locally.
    Checked,
}

impl<'a> Activity<'a> {
    /// Calls `visit` with each path that `event` concerns.
    pub(crate) fn watch_changes(
        &self,
        event: &'a HistoryKind,
        mut visit: impl FnMut(&'a str, WatchChange),
    ) {
        match event {
            HistoryKind::Ok { id, .. }
            | HistoryKind::Fail {
                id,
                error: ErrorCode::NoNode,
                ..
            } => {
                let exists = matches!(event, HistoryKind::Ok { .. });
                let ops = self.call(*id).into_iter().flat_map(|call| call.ops());
                for (path, change) in ops.filter_map(|op| change_of(op, exists)) {
                    visit(path, change);
                }
            }
            HistoryKind::Watch { event, .. } => {
                let fired: &[_] = match event.kind {
                    WatchKind::NodeChildrenChanged => &[Children],
                    WatchKind::NodeDeleted => &[Data, Children],
                    _ => &[Data],
                };
                visit(&event.path, WatchChange::Fired(fired));
            }
            HistoryKind::Session {
                change: SessionChange::WatchesNamed(named),
            } => {
                for (paths, kind) in [
                    (&named.data, Data),
                    (&named.exists, Data),
                    (&named.child, Children),
                    (&named.persistent, Persistent),
                    (&named.recursive, Persistent),
                ] {
                    (paths.iter()).for_each(|path| visit(path, WatchChange::Listed(kind)));
                }
            }
            _ => {}
        }
    }
}

/// Returns the effect of a completed `op`. `exists` is false if the result was `NoNode`.
fn change_of(op: &Op, exists: bool) -> Option<(&str, WatchChange)> {
    let change = match op {
        Op::Exists { watch: true, .. } => WatchChange::Set(Data),
        Op::GetData { watch: true, .. } if exists => WatchChange::Set(Data),
        Op::GetChildren { watch: true, .. } if exists => WatchChange::Set(Children),
        Op::AddWatch { .. } => WatchChange::Set(Persistent),
        Op::Exists { .. } | Op::GetData { .. } | Op::GetChildren { .. } => WatchChange::Read,
        Op::Create { .. } => WatchChange::Created,
        Op::RemoveWatches { .. } => WatchChange::Removed,
        Op::CheckWatches { .. } => WatchChange::Checked,
        _ => return None,
    };
    Some((op.path()?, change))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_exists_watches_a_missing_node() {
        let (path, watch) = (zabsim_types::ZPath::from("/a"), true);
        let read = Op::GetData {
            path: path.clone(),
            watch,
        };
        let set = Some(("/a", WatchChange::Set(Data)));
        assert_eq!(change_of(&read, true), set);
        assert_eq!(change_of(&read, false), Some(("/a", WatchChange::Read)));
        assert_eq!(change_of(&Op::Exists { path, watch }, false), set);
    }
}
