//! Finds the part of the initial tree that the history can observe. The *initial tree* consists of
//! the nodes and sessions that exist before the history starts. The search that reconstructs the
//! transaction log ignores the unobservable part.
//!
//! Any zxid that no reply explains could be the end of an initial session or the removal of an
//! initial container. A production tree has thousands of both, and the search would have to try
//! each, although most are unrelated to the history.

use super::{Constraints, SessionLifetime};
use crate::reference::Life;
use std::collections::BTreeSet;
use zabsim_collections::LookupSet;
use zabsim_guarantees::history::History;
use zabsim_types::{Op, SessionId, ZPath, parent_of};

/// The set of nodes whose removal could affect a response or a watch event in the history.
#[derive(Default)]
pub(crate) struct Reach {
    /// The paths in requests. A request can observe the node at its path and that node's children.
    requested: LookupSet<ZPath>,
    /// The ancestors of the paths in `requested`. A create fails if an ancestor is removed.
    ancestors: LookupSet<ZPath>,
    /// The paths of requests that may observe all descendants: `addWatch` and
    /// `getAllChildrenNumber`.
    subtrees: LookupSet<ZPath>,
    /// The root's initial children that are containers or TTL nodes. The leader removes such a node
    /// once its descendants are gone.
    removable_top_nodes: LookupSet<ZPath>,
}

impl Reach {
    /// Collects the paths of all requests. The result is empty if the history has no initial tree.
    pub fn of(history: &History<'_>) -> Reach {
        let mut reach = Reach::default();
        let Some(tree) = history.initial else {
            return reach;
        };
        history.calls.iter().for_each(|call| reach.add(call.op()));
        for node in tree.nodes() {
            if node.life != Life::Unbound && parent_of(&node.path) == Some("/") {
                reach.removable_top_nodes.insert(node.path.clone());
            }
        }
        reach
    }

    fn add(&mut self, op: &Op) {
        if let Op::Multi { ops } | Op::MultiRead { ops } = op {
            ops.iter().for_each(|op| self.add(op));
        }
        let Some(path) = op.path() else { return };
        if matches!(op, Op::AddWatch { .. } | Op::GetAllChildrenNumber { .. }) {
            self.subtrees.insert(path.clone());
        }
        if self.requested.insert(path.clone()) {
            for ancestor in ancestors(path) {
                if self.ancestors.contains(ancestor) {
                    break;
                }
                self.ancestors.insert(ancestor.into());
            }
        }
    }

    /// Whether a client could observe the removal of `path`.
    ///
    /// Removing a node may empty a container above it, which the leader then removes too. A removal
    /// therefore counts as observable if a request uses any of the node's ancestors. The root is
    /// the exception, because it cannot be removed. A request on the root observes only the root's
    /// children. If such a child is a container or TTL node, the request also observes the child's
    /// descendants.
    pub fn contains(&self, path: &str) -> bool {
        let is_used = |path: &str| self.requested.contains(path) || self.ancestors.contains(path);
        let affects_root = || {
            parent_of(path) == Some("/")
                || ancestors(path).any(|ancestor| self.removable_top_nodes.contains(ancestor))
        };
        is_used(path)
            || self.subtrees.contains("/")
            || self.requested.contains("/") && affects_root()
            || ancestors(path).any(|ancestor| ancestor != "/" && is_used(ancestor))
    }
}

fn ancestors(path: &str) -> impl Iterator<Item = &str> {
    std::iter::successors(parent_of(path), |path| parent_of(path))
}

/// Puts the relevant sessions of the initial tree at the start of `lifetimes`. A session is
/// relevant if a client resumes it, or if it owns an observable ephemeral node.
pub(super) fn add_sessions(constraints: &mut Constraints, history: &History<'_>) {
    let Some(tree) = history.initial else { return };
    let is_initial = |lifetime: &SessionLifetime| tree.sessions().contains_key(&lifetime.session);
    let lifetimes = std::mem::take(&mut constraints.lifetimes).into_iter();
    let (mut initial, created): (Vec<_>, Vec<_>) = lifetimes.partition(is_initial);
    let mut owners = BTreeSet::new();
    for node in tree.nodes() {
        if node.owner != SessionId::NONE && constraints.reach.contains(&node.path) {
            owners.insert(node.owner);
        }
    }
    for resumed in &initial {
        owners.remove(&resumed.session);
    }
    initial.extend(owners.into_iter().map(|session| SessionLifetime {
        created_by: tree.zxid(),
        ..SessionLifetime::unconstrained(session)
    }));
    constraints.initial_sessions = initial.len();
    initial.extend(created);
    constraints.lifetimes = initial;
}
