//! Starts the built-in servers from an existing tree instead of an empty one.

use std::sync::Arc;
use zabsim_guarantees::{InitialNode, InitialTree, Life};
use zabsim_server::{InitialState, Owner};
use zabsim_types::{SessionId, Stat};

/// Upper bound for the clock reading at which a run starts, in milliseconds since the Unix epoch
/// (the year 2200).
const CLOCK_MS_MAX: i64 = 7_258_118_400_000;

/// A data tree from which any number of runs can start. Clones share the nodes.
///
/// The first leader's epoch follows the tree's last epoch. The tree's sessions expire after their
/// timeouts, because their clients are gone.
#[derive(Clone)]
pub struct StartingTree {
    tree: Arc<InitialTree>,
    /// The same tree in the built-in server's representation.
    pub(crate) state: Arc<InitialState>,
    /// The latest `mtime` in the tree, in microseconds since the Unix epoch.
    pub(crate) modified_us: u64,
}

impl std::fmt::Debug for StartingTree {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "StartingTree({} nodes)", self.tree.nodes().len())
    }
}

impl StartingTree {
    /// Converts `tree` for use by the built-in servers.
    ///
    /// # Panics
    /// Panics if the tree contains `/zookeeper/config`, which the servers write themselves.
    pub fn new(tree: InitialTree) -> StartingTree {
        let mut state = InitialState::new(tree.sessions().clone(), tree.nodes().len());
        for node in tree.nodes() {
            let stat = Stat {
                czxid: node.czxid,
                mzxid: node.mzxid,
                pzxid: node.pzxid,
                ctime: node.ctime,
                mtime: node.mtime,
                version: node.version,
                aversion: node.aversion,
                ..Stat::default()
            };
            let content = (node.data.clone(), node.acl.clone());
            state.add(&node.path, content, &stat, node.next_sequence, owner(node));
        }
        let modified_ms = tree.nodes().iter().map(|node| node.mtime).max();
        StartingTree {
            modified_us: modified_ms.unwrap_or(0).clamp(0, CLOCK_MS_MAX) as u64 * 1_000,
            tree: Arc::new(tree),
            state: Arc::new(state),
        }
    }

    /// The nodes and sessions.
    pub fn tree(&self) -> &Arc<InitialTree> {
        &self.tree
    }
}

/// Returns what bounds the lifetime of `node`: a session, the container rule, a TTL or nothing.
fn owner(node: &InitialNode) -> Owner {
    match (node.owner, node.life) {
        (SessionId::NONE, Life::Unbound) => Owner::Nobody,
        (SessionId::NONE, Life::Container) => Owner::Container,
        (SessionId::NONE, Life::Ttl(ttl_ms)) => Owner::Ttl { ttl_ms },
        (session, _) => Owner::Session(session),
    }
}
