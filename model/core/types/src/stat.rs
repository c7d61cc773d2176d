//! The metadata of a znode.

use crate::{SessionId, Zxid};
use serde::{Deserialize, Serialize};

/// A znode's metadata as clients see it (`org.apache.zookeeper.data.Stat`).
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Stat {
    /// The transaction that created the node.
    pub czxid: Zxid,
    /// The transaction that last set its data.
    pub mzxid: Zxid,
    /// The creation time, in milliseconds on the leader's clock.
    pub ctime: i64,
    /// The time of the last data change, in milliseconds on the leader's clock.
    pub mtime: i64,
    /// The number of data changes, wrapping on overflow.
    pub version: i32,
    /// The number of creations and deletions of children. Servers count only the creations, and
    /// compute this field as `2 × creates − numChildren`.
    pub cversion: i32,
    /// The number of ACL changes.
    pub aversion: i32,
    /// The session that owns an ephemeral node. Zero for all other nodes, including container and
    /// TTL nodes.
    pub ephemeral_owner: SessionId,
    /// The length of the data, in bytes.
    pub data_length: i32,
    /// Number of children.
    pub num_children: i32,
    /// The transaction that last created or deleted a child. It is initially `czxid`.
    pub pzxid: Zxid,
}
