//! **Sweeps**: a leader removes a TTL node only after it has expired, and removes every empty
//! container and expired TTL node within one sweep interval. A *sweep* is the leader's periodic
//! search for such nodes.
//!
//! A TTL counts from the node's last change, on the leader's clock. A removal is checked at its
//! position in the committed sequence, so the TTL also restarts at a client's update that commits
//! just before the removal. The history checks verify that a removed node is a childless container
//! or TTL node.
//!
//! Slow disks and links can delay a removal without limit, so the check for a missing removal runs
//! only while the ensemble is *idle*, with no work in flight. The check records the nodes that are
//! due for removal. Once the leader's timer has fired a full interval later, each of those nodes
//! must be gone or have changed.
//!
//! Source: ZooKeeper's container and TTL nodes; `ContainerManager`.

use super::CheckId::Sweeps as ID;
use super::ServiceFacts;
use super::check_log::CheckLog;
use super::idle_leader::IdleTick;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_server::{InitialState, Owner, Txn, TxnBody};
use zabsim_types::{SessionId, ZPath, diagnosis, parent_of};

pub(super) const NAME: &str = "sweeps";
pub(super) const ABOUT: &str = "a leader removes every empty container and expired TTL node within \
     its sweep interval, and no TTL node early.";

/// A container or TTL node.
#[derive(Clone)]
struct Candidate {
    /// The node's TTL in milliseconds, or `None` for a container.
    ttl_ms: Option<i64>,
    /// The leader's clock at the node's creation or last setData, in milliseconds.
    mtime_ms: i64,
    children: usize,
    /// Whether the node is known to have had a child.
    is_used: bool,
}

impl Candidate {
    /// Returns a new, childless node, or `None` if the leader never removes a node of this `owner`.
    fn new(owner: Owner, mtime_ms: i64) -> Option<Candidate> {
        let ttl_ms = match owner {
            Owner::Container => None,
            Owner::Ttl { ttl_ms } => Some(ttl_ms),
            Owner::Nobody | Owner::Session(_) => return None,
        };
        Some(Candidate {
            ttl_ms,
            mtime_ms,
            children: 0,
            is_used: false,
        })
    }

    /// Whether the leader must remove the node at `now_ms` on its clock.
    fn is_due(&self, now_ms: i64, facts: &ServiceFacts) -> bool {
        let idle_ms = now_ms.saturating_sub(self.mtime_ms);
        let unused_ms = i64::from(facts.unused_container_ms);
        self.children == 0
            && match self.ttl_ms {
                Some(ttl_ms) => idle_ms > ttl_ms,
                None => self.is_used || unused_ms > 0 && idle_ms > unused_ms,
            }
    }
}

/// The containers and TTL nodes that exist after all committed transactions.
#[derive(Clone, Default)]
pub(super) struct Sweeps {
    nodes: BTreeMap<ZPath, Candidate>,
    /// The nodes that were due at `due_since`, and have not changed since.
    due: BTreeSet<ZPath>,
    /// The leader's clock when `due` was computed.
    due_since: zab::Time,
}

impl Sweeps {
    /// Adds the containers and TTL nodes of an initial tree.
    pub(super) fn add_initial(&mut self, initial: &InitialState) {
        for (path, owner, stat, creates) in initial.sweep_candidates() {
            if let Some(mut node) = Candidate::new(owner, stat.mtime) {
                (node.children, node.is_used) = (stat.num_children as usize, creates != 0);
                self.nodes.insert(path.clone(), node);
            }
        }
    }

    /// Checks and applies `body`, which is the newly committed transaction `txn` or a part of it.
    pub(super) fn on_commit(&mut self, check_log: &mut CheckLog, txn: &Txn, body: &TxnBody) {
        match body {
            TxnBody::Create {
                path,
                owner,
                parent_creates,
                ..
            } => {
                if let Some(parent) = parent_of(path).and_then(|parent| self.change(parent)) {
                    parent.children += 1;
                    parent.is_used = *parent_creates != 0;
                }
                if let Some(node) = Candidate::new(*owner, txn.time_ms) {
                    self.nodes.insert(path.clone(), node);
                }
            }
            TxnBody::Delete { path } => {
                // A delete without a session is the leader's own removal.
                if txn.session == SessionId::NONE {
                    self.check_removal(check_log, path, txn.time_ms);
                }
                self.remove(path);
            }
            TxnBody::CloseSession { ephemerals } => {
                ephemerals.iter().for_each(|path| self.remove(path));
            }
            TxnBody::SetData { path, .. } => {
                if let Some(node) = self.change(path) {
                    node.mtime_ms = txn.time_ms;
                }
            }
            // The control API's `reset` rewinds a node by setting an ACL with the scheme
            // `zabsim-rewind`. The node then counts as never having had a child.
            TxnBody::SetAcl { path, acl, .. } => {
                let mut entries = acl.entries().iter();
                if entries.any(|entry| &*entry.id.scheme == "zabsim-rewind")
                    && let Some(node) = self.change(path)
                {
                    node.is_used = false;
                }
            }
            TxnBody::Multi(parts) => {
                for part in parts {
                    self.on_commit(check_log, txn, part);
                }
            }
            TxnBody::CreateSession { .. }
            | TxnBody::Reconfig { .. }
            | TxnBody::Check { .. }
            | TxnBody::Error(_) => {}
        }
    }

    /// Checks that the nodes that were due a full interval ago are gone, and records those that are
    /// due now.
    pub(super) fn on_idle_tick(
        &mut self,
        check_log: &mut CheckLog,
        facts: &ServiceFacts,
        tick: IdleTick,
    ) {
        if let Some(last_timer) = tick.last_timer {
            let waited_ms = last_timer.0.saturating_sub(self.due_since.0) / 1_000;
            if waited_ms < u64::from(facts.sweep_interval_ms) {
                return;
            }
            for path in &self.due {
                let (kind, name) = match self.nodes[path].ttl_ms {
                    Some(_) => ("ttl", "expired TTL node"),
                    None => ("container", "empty container"),
                };
                check_log.violate(ID, || {
                    diagnosis!(
                        NeverRemoved,
                        "{} has not removed the {name} {path} after {waited_ms} ms; its sweep \
                         interval is {} ms",
                        tick.leader,
                        facts.sweep_interval_ms
                    )
                    .about(tick.leader)
                    .about_path(path)
                    .with("node", kind)
                });
            }
        }
        let now_ms = (tick.clock.0 / 1_000) as i64;
        let nodes = self.nodes.iter();
        let due = nodes.filter(|(_, node)| node.is_due(now_ms, facts));
        self.due = due.map(|(path, _)| path.clone()).collect();
        self.due_since = tick.clock;
    }

    /// Checks that the leader may remove `path` at `now_ms` on its clock.
    fn check_removal(&self, check_log: &mut CheckLog, path: &ZPath, now_ms: i64) {
        let Some(node) = self.nodes.get(path) else {
            return;
        };
        let idle_ms = now_ms.saturating_sub(node.mtime_ms);
        check_log.require(ID, node.ttl_ms.is_none_or(|ttl| idle_ms > ttl), || {
            diagnosis!(
                RemovedEarly,
                "the leader removes {path} {idle_ms} ms after its last change; its TTL is {} ms",
                node.ttl_ms.unwrap_or_default()
            )
            .about_path(path)
        });
    }

    /// Returns the container or TTL node `path` for a change, if there is one. The change means
    /// that the node no longer counts as due.
    fn change(&mut self, path: &str) -> Option<&mut Candidate> {
        let node = self.nodes.get_mut(path)?;
        self.due.remove(path);
        Some(node)
    }

    /// Applies the deletion of any node, which may be a candidate or the child of one.
    fn remove(&mut self, path: &str) {
        self.nodes.remove(path);
        self.due.remove(path);
        if let Some(parent) = parent_of(path).and_then(|parent| self.change(parent)) {
            parent.children = parent.children.saturating_sub(1);
        }
    }
}
