//! **Readers served**: with read-only mode enabled, a server accepts connections once it has been
//! without a leader for the grace period. This applies only if it has delivered a transaction since
//! it started, because otherwise it cannot know what is committed.
//!
//! No other check detects a server that refuses all clients, because the clients' requests still
//! complete when the quorum returns.
//!
//! Source: ZooKeeper's `QuorumPeer.run`, which starts a `ReadOnlyZooKeeperServer` after a grace
//! period.

use super::CheckId::ReadersServed as ID;
use super::check_log::CheckLog;
use super::observed_ensemble::ObservedEnsemble;
use zab::{Phase, Role};
use zabsim_collections::Lookup;
use zabsim_types::{ServerId, diagnosis};

pub(super) const NAME: &str = "readers-served";
pub(super) const ABOUT: &str =
    "in read-only mode, a server without a leader accepts connections after a grace period.";

/// Tracks which servers must be in read-only mode.
#[derive(Clone, Default)]
pub(super) struct ReadersServed {
    /// The servers that must accept readers. Each value is the number of the last step in which the
    /// server had a valid reason to close a connection, or `None` if it has had none.
    must_serve: Lookup<ServerId, Option<u64>>,
}

impl ReadersServed {
    /// Records that a server's grace period without a leader has ended.
    pub(super) fn on_grace_over(
        &mut self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        id: ServerId,
    ) {
        let server = ensemble.server(id);
        if server.phase() == Some(Phase::Election) && server.has_delivered {
            check_log.count_evaluation(ID);
            self.must_serve.insert(id, None);
        }
    }

    /// Stops requiring read-only service from a server that has left the election phase.
    pub(super) fn on_role(&mut self, server: ServerId, role: &Role) {
        if role.phase != Phase::Election {
            self.must_serve.remove(&server);
        }
    }

    pub(super) fn on_crash(&mut self, server: ServerId) {
        self.must_serve.remove(&server);
    }

    /// Allows `server` to close a connection in this step if `mark` gives a valid reason. `mark` is
    /// a coverage mark, the name of a rare code path that the server has just taken.
    pub(super) fn on_mark(&mut self, ensemble: &ObservedEnsemble, server: ServerId, mark: &str) {
        if let Some(exempt_step) = self.must_serve.get_mut(&server)
            && matches!(mark, "too-many-connections" | "client-out-of-turn")
        {
            *exempt_step = Some(ensemble.server(server).steps);
        }
    }

    /// Checks a server that closes a connection before receiving its connect request.
    pub(super) fn on_client_rejected(
        &self,
        ensemble: &ObservedEnsemble,
        check_log: &mut CheckLog,
        server: ServerId,
    ) {
        if let Some(exempt_step) = self.must_serve.get(&server) {
            check_log.require(
                ID,
                *exempt_step == Some(ensemble.server(server).steps),
                || {
                    diagnosis!(
                        ReaderRefused,
                        "{server} rejects a client before the handshake, \
                     although it has had no leader for long enough to enter read-only mode"
                    )
                    .about(server)
                },
            );
        }
    }
}
