//! The faults that replace the built-in ensemble with a new one: a rebuild, and the restoration of a
//! backup. `servers/data_loss.rs` forms the new ensemble.

use super::{FaultContext, NextStep, Order, Undo};
use crate::environment::starting_tree::StartingTree;
use crate::simulator::Injector;
use zabsim_guarantees::{InitialNode, InitialTree, Life};
use zabsim_server::Owner;
use zabsim_types::recording::Lane;
use zabsim_types::{CONFIG_NODE, SessionId};

/// A new ensemble.
pub(super) struct Replacement {
    /// The nodes that it has, or `None` for those with which the run began.
    pub(super) backup: Option<StartingTree>,
    /// The time until it starts in microseconds, or `None` for an ordinary restart delay.
    pub(super) downtime_us: Option<u64>,
}

impl Injector<'_> {
    pub(super) fn rebuild(&mut self, context: FaultContext) -> Option<String> {
        self.faults
            .add_targets(context, self.servers.ids().into_iter().map(Lane::Server));
        let replacement = Replacement {
            backup: None,
            downtime_us: self.plan.faults[context.fault].lasts_us,
        };
        self.replace_ensemble(context.injection, replacement);
        Some("rebuilds the ensemble, which loses its data".into())
    }

    /// Copies the leader's nodes, apart from the ephemeral ones, as a backup tool does.
    pub(super) fn take_backup(&mut self, context: FaultContext) -> Option<String> {
        let id = self.servers.established_leader()?;
        let nodes = self.servers.built_in_server(id)?.nodes();
        let nodes = nodes
            .filter(|it| it.stat.ephemeral_owner == SessionId::NONE && &*it.path != CONFIG_NODE);
        let nodes = nodes.map(|it| {
            let mut node = InitialNode::new(it.path, it.data, it.acl, &it.stat);
            node.next_sequence = it.next_sequence;
            node.life = match it.owner {
                Owner::Container => Life::Container,
                Owner::Ttl { ttl_ms } => Life::Ttl(ttl_ms),
                Owner::Nobody | Owner::Session(_) => Life::Unbound,
            };
            node
        });
        let zxid = self.servers[usize::from(id.0) - 1].applied;
        let tree = InitialTree::new(zxid, Default::default(), nodes.collect()).ok()?;
        (self.faults.backups).insert(context.injection, StartingTree::new(tree));
        self.faults.undo_later(context, Undo::RestoreBackup);
        self.faults
            .add_targets(context, self.servers.ids().into_iter().map(Lane::Server));
        Some("takes the backup that an operator later restores".into())
    }

    pub(super) fn restore_backup(&mut self, injection: usize) {
        let replacement = Replacement {
            backup: self.faults.backups.remove(&injection),
            downtime_us: None,
        };
        self.replace_ensemble(injection, replacement);
    }

    /// Stops all servers, and gives them new disks. Waits for the end of a server's step first.
    pub(super) fn replace_ensemble(&mut self, injection: usize, replacement: Replacement) {
        if (0..self.servers.len()).any(|it| self.servers.is_stepping(it)) {
            return self.continue_after(injection, NextStep::Replacement(replacement), 0);
        }
        self.orders.push(Order::ReplaceEnsemble(replacement));
    }
}
