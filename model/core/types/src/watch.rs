//! The modes and types of watches (`org.apache.zookeeper.AddWatchMode`, `Watcher.WatcherType`).

use serde::{Deserialize, Serialize};

/// The mode of a persistent watch, which remains set after it fires.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum AddWatchMode {
    /// Watches one node's data and children, until the connection ends (wire value 0).
    Persistent,
    /// Watches a node and all of its descendants (wire value 1). It reports no
    /// `NodeChildrenChanged` events, because it reports each child's creation and deletion
    /// directly.
    PersistentRecursive,
}

/// The watches that `removeWatches` and `checkWatches` refer to.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum WatcherType {
    /// One-shot child watches, set by `getChildren` (wire value 1).
    Children,
    /// One-shot data watches, set by `getData` and `exists` (wire value 2).
    Data,
    /// Watches of any type (wire value 3).
    Any,
    /// Persistent, non-recursive watches (wire value 4).
    Persistent,
    /// Persistent recursive watches (wire value 5).
    PersistentRecursive,
}
