//! Lets a state-space explorer recognize equivalent states of the checks.
//!
//! The checks remember earlier events, so two executions can have identical server states and still
//! differ in which later events violate a check. An explorer must therefore hash the checks too.
//! This module covers only the checks of ZAB. It is not valid if the servers have clients, or if
//! their transactions are those of the ZooKeeper service.

use super::Checks;
use std::hash::{Hash, Hasher};
use zabsim_types::ServerId;

impl Checks {
    /// Discards state that would distinguish equivalent executions:
    ///
    /// - The details of each synchronization that has finished, or whose link is closed at both
    ///   ends.
    /// - The offsets up to which log files were compared.
    ///
    /// `are_connected` returns whether either of two servers has an open link to the other.
    pub fn prune(&mut self, are_connected: impl Fn(ServerId, ServerId) -> bool) {
        self.ensemble.prune_learners(are_connected);
        self.disk_only_recovery = Default::default();
    }

    /// Hashes the state that determines whether later ZAB events violate a check. Omits statistics
    /// and the details of messages. Call [`Checks::prune`] first.
    pub fn hash_zab_state(&self, state: &mut impl Hasher) {
        let Checks {
            ensemble,
            leadership,
            epoch_promised_once,
            local_primary_order,
            primary_integrity,
            initial_history_integrity,
            // Results, caches and buffers.
            check_log: _,
            disk_only_recovery: _,
            records: _,
            // The checks of the service.
            ephemeral_owners: _,
            decoded: _,
            listings: _,
            connections: _,
            session_timeout: _,
            readers_served: _,
            service: _,
            idle_leader: _,
            session_expiry: _,
            session_admission: _,
            session_upgrades: _,
            sweeps: _,
            client_limits: _,
            progress: _,
        } = self;
        ensemble.servers().for_each(|server| server.hash(state));
        ensemble.transactions.hash(state);
        leadership.hash_state(ensemble, state);
        epoch_promised_once.hash_state(ensemble, state);
        local_primary_order.hash(state);
        primary_integrity.hash(state);
        initial_history_integrity.hash(state);
    }
}
