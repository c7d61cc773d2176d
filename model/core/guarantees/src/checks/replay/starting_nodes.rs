//! The nodes that exist before the first transaction of the replayed log. They come from the
//! servers' initial tree or, if the history is checked incrementally, from an earlier *piece* of
//! the history (see `pieces.rs`). A check that derives a node's state from the log must start from
//! these nodes.
//!
//! An ephemeral node among them belongs to a session of the initial tree, because a piece ends only
//! when all other sessions have ended.

use crate::reference::Model;
use zabsim_types::{Data, SessionId, ZPath, Zxid};

/// A node as it was before the first transaction of the log.
#[derive(Debug)]
pub struct StartingNode {
    /// The node's path.
    pub path: ZPath,
    /// The node's data.
    pub data: Data,
    /// The transaction that created the node.
    pub czxid: Zxid,
    /// The transaction that last set the data.
    pub mzxid: Zxid,
    /// The session that owns an ephemeral node, or `SessionId::NONE`.
    pub owner: SessionId,
}

/// The nodes before the first transaction of the log, except those that an empty database has too.
#[derive(Debug)]
pub struct StartingNodes {
    /// The nodes. They are unsorted, because a tree can have millions of nodes and most checks need
    /// few or none.
    nodes: Vec<StartingNode>,
    /// The highest `mzxid` of the nodes, or zero if there are none. Every state that a client can
    /// observe includes this transaction.
    pub newest_zxid: Zxid,
}

impl StartingNodes {
    /// Lists the current nodes of `tree`.
    pub fn of(tree: &Model) -> StartingNodes {
        let nodes: Vec<StartingNode> = tree
            .created_nodes()
            .map(|(path, node)| StartingNode {
                path: path.clone(),
                data: node.data.clone(),
                czxid: node.czxid,
                mzxid: node.mzxid,
                owner: node.owner,
            })
            .collect();
        let newest_zxid = nodes.iter().map(|node| node.mzxid).max();
        StartingNodes {
            nodes,
            newest_zxid: newest_zxid.unwrap_or(Zxid::ZERO),
        }
    }

    /// Whether a node with the creation zxid `created` existed before the log.
    pub fn precedes_log(&self, created: Zxid) -> bool {
        created <= self.newest_zxid
    }

    /// All nodes, in no particular order.
    pub fn in_any_order(&self) -> &[StartingNode] {
        &self.nodes
    }

    /// The nodes whose path `selects` accepts, in creation order. Scans all nodes.
    pub fn select(&self, selects: &dyn Fn(&str) -> bool) -> Vec<&StartingNode> {
        let all = self.nodes.iter();
        let mut nodes: Vec<&StartingNode> = all.filter(|node| selects(&node.path)).collect();
        nodes
            .sort_unstable_by(|one, other| (one.czxid, &one.path).cmp(&(other.czxid, &other.path)));
        nodes
    }
}
