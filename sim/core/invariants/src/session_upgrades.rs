//! **Session upgrades**: a local session becomes global if and only if upgrades are enabled and its
//! client creates an ephemeral node.
//!
//! A *local* session is known to only one server, and an *upgrade* commits a createSession for it.
//! The history checks replay whichever upgrades the committed log contains. They therefore cannot
//! detect a needless upgrade, or a create that fails because the server omitted the upgrade.
//!
//! Source: ZooKeeper's `QuorumZooKeeperServer.checkUpgradeSession`.

use super::CheckId::SessionUpgrades as ID;
use super::ServiceFacts;
use super::check_log::{CheckLog, ZabFacts};
use zab::Zxid;
use zabsim_collections::LookupSet;
use zabsim_server::{Txn, TxnBody};
use zabsim_types::{ErrorCode, Op, SessionId, diagnosis};

pub(super) const NAME: &str = "session-upgrades";
pub(super) const ABOUT: &str = "a local session becomes global if and only if upgrades are enabled \
     and it creates an ephemeral node.";

/// The local sessions that have a reason to become global.
#[derive(Clone, Default)]
pub(super) struct SessionUpgrades {
    /// The sessions whose clients have requested an ephemeral node while upgrades are enabled.
    upgradable: LookupSet<SessionId>,
}

impl SessionUpgrades {
    /// Records a request that reaches a server.
    #[inline]
    pub(super) fn on_request(&mut self, facts: &ServiceFacts, session: SessionId, op: &Op) {
        if facts.local_sessions && facts.upgrade_local_sessions && creates_ephemeral(op) {
            self.upgradable.insert(session);
        }
    }

    /// Checks a newly committed transaction.
    pub(super) fn on_commit(
        &self,
        check_log: &mut CheckLog,
        facts: &ServiceFacts,
        zxid: Zxid,
        txn: &Txn,
    ) {
        if !facts.local_sessions {
            return;
        }
        let session = txn.session;
        if let TxnBody::CreateSession { .. } = txn.body {
            check_log.require(ID, self.upgradable.contains(&session), || {
                let (code, reason) = match facts.upgrade_local_sessions {
                    true => ("no-ephemeral", "its client requested no ephemeral node"),
                    false => ("disabled", "upgrades are disabled"),
                };
                diagnosis!(
                    NeedlessUpgrade,
                    "{zxid} makes the local session {session} global, although {reason}"
                )
                .about(session)
                .about_zxids([zxid])
                .with("reason", code)
            });
        } else if is_refused_as_local(&txn.body) {
            check_log.require(ID, !facts.upgrade_local_sessions, || {
                diagnosis!(
                    UpgradeMissing,
                    "{zxid} rejects an ephemeral node of the local session {session}, although \
                     upgrades are enabled"
                )
                .about(session)
                .about_zxids([zxid])
            });
        }
    }
}

fn creates_ephemeral(op: &Op) -> bool {
    match op {
        Op::Create { mode, .. } => mode.is_ephemeral(),
        Op::Multi { ops } => ops.iter().any(creates_ephemeral),
        _ => false,
    }
}

/// Whether a request, or a part of a multi, failed because its session is local.
fn is_refused_as_local(body: &TxnBody) -> bool {
    match body {
        TxnBody::Multi(parts) => parts.iter().any(is_refused_as_local),
        body => *body == TxnBody::Error(ErrorCode::EphemeralOnLocalSession),
    }
}
