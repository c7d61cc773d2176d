//! The rules that infer the roles and histories of real servers from their traffic. `server` is a
//! zero-based index, and `role` is that server's current role.

use super::Observer;
use zab::{Epoch, PeerId, PeerState, Phase, Role};
use zabsim_engine::environment::server_process::NO_ROLE;
use zabsim_types::run::{CheckReport, Class, Finding};
use zabsim_types::{ConnectReply, ServerId, Time, Zxid, diagnosis};
use zabsim_wire::{QuorumPacket, QuorumPacketKind as Kind};

/// The name of the check that each new leader has all committed transactions.
const DURABILITY_CHECK: &str = "committed-durability";

/// The role of a server that listens for clients, if zabsim does not decode its peer protocol.
pub(crate) const ASSUMED_ROLE: Role = Role {
    state: PeerState::Following,
    phase: Phase::Broadcast,
    ..NO_ROLE
};

/// Returns the role of `server` as a leader.
pub(crate) fn leading(server: usize, phase: Phase, epoch: Epoch) -> Role {
    Role {
        state: PeerState::Leading,
        phase,
        epoch,
        leader: Some(PeerId(server as u8 + 1)),
    }
}

/// Returns the role of a server that leaves `role` to look for a leader, unless it is looking.
pub(crate) fn electing(role: Role) -> Option<Role> {
    (role.state != PeerState::Looking).then_some(Role {
        phase: Phase::Election,
        ..NO_ROLE
    })
}

/// Whether a server has won an election, but is not established yet.
pub(crate) fn is_candidate(role: Role) -> bool {
    (role.state, role.phase) == (PeerState::Leading, Phase::Discovery)
}

/// Whether `packet` shows that a candidate is established. The followers' acknowledgments
/// of NEWLEADER are not enough, because the leader belongs to the quorum and may crash before
/// it has written its own `currentEpoch`. Its history is then not committed.
pub(crate) fn begins_broadcast(role: Role, packet: &QuorumPacket) -> bool {
    let serves = match packet.kind {
        Kind::UpToDate => true,
        Kind::Proposal => packet.zxid.epoch() == role.epoch.0,
        _ => false,
    };
    serves && is_candidate(role)
}

impl Observer {
    /// Records that a server has won an election, and returns its new role.
    pub(crate) fn elect(&mut self, server: usize) -> Role {
        self.candidate_histories.remove(&server);
        leading(server, Phase::Discovery, Epoch(0))
    }

    /// Whether `reply` shows that a candidate is established. A leader can accept a session without
    /// broadcasting, if its followers have disconnected since they acknowledged NEWLEADER.
    pub(crate) fn is_established_by(
        &self,
        server: usize,
        role: Role,
        reply: &ConnectReply,
    ) -> bool {
        let is_accepted = reply.timeout_ms > 0 && !reply.read_only;
        // The epoch and history of a sole voter are unknown until it synchronizes an observer.
        let is_history_known = self.candidate_histories.contains_key(&server);
        is_accepted && is_history_known && is_candidate(role)
    }

    /// Records that a candidate's history reaches at least `zxid`. Does nothing for other servers.
    pub(crate) fn extend_candidate_history(&mut self, server: usize, role: Role, zxid: Zxid) {
        if is_candidate(role) {
            let last = self.candidate_histories.entry(server).or_default();
            *last = zxid.max(*last);
            self.log.synchronize(role.epoch.0, *last);
        }
    }

    /// Checks that the new leader of `epoch` has all committed transactions. Returns its last zxid.
    pub(crate) fn check_new_leader(&mut self, now: Time, server: usize, epoch: Epoch) -> Zxid {
        let id = ServerId(server as u8 + 1);
        let history = self.candidate_histories.remove(&server).unwrap_or_default();
        let committed = self.log.last();
        let kept = self.log.end_as_of(committed.epoch(), history);
        if kept < committed && self.lost.is_none() {
            let found = diagnosis!(
                LeaderLacksCommitted,
                "{id} leads epoch {epoch} with a history up to {kept}, although {committed} \
                 was committed"
            )
            .about((id, kept, committed))
            .about_missing_write(id, kept, committed);
            self.lost = Some(Finding::new(DURABILITY_CHECK, Class::Safety, now, found));
        }
        history
    }

    /// Returns the result of the durability check, and its violation if there is one.
    pub(crate) fn durability(&self, elections: u64) -> (CheckReport, Option<Finding>) {
        let lost = self.lost.clone();
        let items = "each new leader had all committed transactions";
        let report = CheckReport::of(DURABILITY_CHECK, elections, items, lost.as_ref());
        (report, lost)
    }
}
