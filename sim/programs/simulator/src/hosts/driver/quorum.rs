//! Infers roles, commits and data loss from the packets between real servers. A built-in server
//! reports these facts as named events, called *notes*. This module produces the equivalent for
//! real servers. `server` is a zero-based index.

use super::{Driver, present};
use crate::hosts::zookeeper::inference::{is_candidate, leading};
use crate::hosts::zookeeper::{LogFiles, configuration_of};
use std::io;
use zab::{Epoch, Note, PeerId, PeerState, Phase, Role};
use zabsim_engine::faults::{CONFIGURATION_ACTIVE, CONFIGURATION_PENDING, EventKind, View};
use zabsim_engine::record::trace::{Actor, Entry};
use zabsim_model::CommittedTxn;
use zabsim_server::Effect;
use zabsim_types::run::Topic;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{ServerId, Zxid, diagnosis};
use zabsim_wire::{QuorumPacket, QuorumPacketKind as Kind, Txn};

impl Driver<'_> {
    /// Records a real server's inferred role as if a built-in server had reported it.
    pub(super) fn observe_role(&mut self, server: usize, role: Role) {
        // Skip a standalone server, because it opens its port before it has written the initial
        // files that `observe_serving` makes durable. For such a server, `read_standalone_log`
        // calls `observe_serving` at the first transaction.
        if role.phase == Phase::Broadcast && self.simulator.servers.len() > 1 {
            self.hosts().observe_serving(server);
        }
        let actor = Actor::Server(self.simulator.servers[server].id.0);
        let effect = Effect::Zab(zab::Effect::RoleChanged(role));
        self.simulator
            .observer()
            .record(actor, &Entry::ServerEffect(&effect));
        self.simulator.servers.role_changed(
            self.simulator.now,
            &mut self.simulator.checks,
            &mut self.simulator.recorder,
            server,
            role,
        );
    }

    /// Records that a real server has become the established leader of `epoch`.
    pub(super) fn observe_established(&mut self, server: usize, epoch: Epoch) {
        self.check_single_leader(server, epoch);
        self.observe_role(server, leading(server, Phase::Broadcast, epoch));
        self.simulator.servers.establish(server, epoch);
        self.simulator.recorder.count_election();
        let id = self.simulator.servers[server].id;
        self.simulator.recorder.log_event(
            self.simulator.now,
            Topic::Leader,
            id,
            &TimelineEvent::LeaderEstablished { epoch: epoch.0 },
        );
        self.fire_note_triggers(server, None, "established");
        let observer = &mut present(&mut self.simulator.hosts).ensemble;
        let history = observer.check_new_leader(self.simulator.now, server, epoch);
        self.hosts().read_logged_proposals(server, history);
        for txn in self.hosts().ensemble.log.establish(epoch.0, history) {
            self.append_committed(server, txn);
        }
        let zxid = zab::Zxid::new(epoch, 0);
        self.observe_membership(server, &Note::Committed { zxid });
        present(&mut self.simulator.hosts).observe_applied(
            &mut self.simulator.servers,
            server,
            history,
        );
    }

    /// Updates the inferred state from a packet that the leader `server` sends to the learner
    /// `peer`.
    pub(super) fn observe_leader_send(&mut self, server: usize, peer: usize, packet: QuorumPacket) {
        let is_established = self.simulator.servers[server].established.is_some();
        let (learner, role) = (
            self.simulator.servers[peer].id,
            self.simulator.servers[server].role,
        );
        match packet.kind {
            Kind::LeaderInfo => self
                .simulator
                .servers
                .set_epoch(server, Epoch(packet.zxid.epoch())),
            Kind::Diff | Kind::Trunc | Kind::Snap => {
                self.hosts()
                    .ensemble
                    .extend_candidate_history(server, role, packet.zxid);
                // The learner may lead later, with these transactions only in its snapshot.
                if packet.kind == Kind::Snap && is_candidate(role) {
                    self.hosts().read_logged_proposals(server, packet.zxid);
                }
                let (mark, sync_mode) = match packet.kind {
                    Kind::Diff => ("sync-diff", "diff"),
                    Kind::Trunc => ("sync-trunc", "trunc"),
                    _ => ("sync-snap", "snap"),
                };
                self.simulator.recorder.count_mark(mark);
                self.simulator.servers.begin_sync(server, learner);
                let what = format!(
                    "synchronizes with {}: {sync_mode}",
                    self.simulator.servers[server].id
                );
                self.simulator.recorder.log_text(
                    self.simulator.now,
                    Topic::Recovery,
                    learner,
                    what,
                );
                self.fire_note_triggers(server, Some(learner), mark);
                self.fire_note_triggers(server, Some(learner), "sync-chosen");
            }
            Kind::Proposal => {
                self.hosts()
                    .ensemble
                    .extend_candidate_history(server, role, packet.zxid);
                self.observe_proposal(server, &packet.data);
            }
            Kind::Inform | Kind::InformAndActivate if is_established => {
                // INFORMANDACTIVATE starts with the 8-byte ID of the suggested leader.
                let from = if packet.kind == Kind::Inform { 0 } else { 8 };
                self.observe_proposal(server, packet.data.get(from..).unwrap_or_default());
                self.observe_commit(server, packet.zxid);
            }
            Kind::Commit | Kind::CommitAndActivate if is_established => {
                self.observe_commit(server, packet.zxid);
            }
            Kind::UpToDate => {
                self.simulator.servers.end_sync(server, learner);
                self.fire_note_triggers(server, Some(learner), "learner-up-to-date");
            }
            _ => {}
        }
    }

    /// Fires the faults that wait for `note`, which a built-in server would emit at this point.
    fn fire_note_triggers(&mut self, server: usize, peer: Option<ServerId>, note: &'static str) {
        if self
            .simulator
            .faults
            .observes_events(&self.simulator.recorder)
        {
            self.simulator
                .fire_triggers(server, peer, EventKind::Note(note));
        }
    }

    /// Adds a serialized proposal to the observed log, and tracks it if it is a reconfiguration. An
    /// unreadable proposal halts the run.
    fn observe_proposal(&mut self, server: usize, data: &[u8]) {
        let observer = &mut present(&mut self.simulator.hosts).ensemble;
        match Txn::read(data).map(|txn| observer.log.propose(txn).and_then(configuration_of)) {
            Ok(Some(next)) => {
                self.observe_membership(server, &Note::ConfigurationPending(next.into()));
            }
            Ok(None) => {}
            Err(error) => {
                let id = self.simulator.servers[server].id;
                self.simulator.control.halt_at_panic(
                    diagnosis!(
                        UnreadableProposal,
                        "{id} proposes a transaction that cannot be read: {error}"
                    )
                    .with_error(&error),
                );
            }
        }
    }

    fn observe_commit(&mut self, server: usize, zxid: Zxid) {
        let observer = &mut present(&mut self.simulator.hosts).ensemble;
        if let Some(txn) = observer.log.commit(zxid) {
            self.append_committed(server, txn);
        }
        present(&mut self.simulator.hosts).observe_applied(
            &mut self.simulator.servers,
            server,
            zxid,
        );
    }

    /// Records as committed the transactions that `read` finds in a standalone server's log. Does
    /// nothing for an ensemble.
    pub(super) fn read_standalone_log(
        &mut self,
        read: impl FnOnce(&mut LogFiles) -> io::Result<Vec<CommittedTxn>>,
    ) {
        match self.hosts().read_standalone_log(read) {
            None => {}
            Some(Ok(txns)) => {
                for txn in txns {
                    self.hosts().observe_serving(0);
                    present(&mut self.simulator.hosts).observe_applied(
                        &mut self.simulator.servers,
                        0,
                        txn.zxid,
                    );
                    self.simulator.servers.commit(txn);
                }
            }
            Some(Err(error)) => {
                let failure = diagnosis!(UnreadableLog, "the log of s1 cannot be read: {error}")
                    .with_error(&error);
                self.simulator.control.halt_at_panic(failure);
            }
        }
    }

    /// Appends a transaction to the committed log, and activates its configuration if it is a
    /// reconfiguration.
    fn append_committed(&mut self, server: usize, txn: CommittedTxn) {
        if let Some(configuration) = configuration_of(&txn) {
            self.observe_membership(server, &Note::ConfigurationActive(configuration.into()));
        }
        self.simulator.servers.commit(txn);
    }

    /// Updates the membership from a note that a built-in server would emit at this point, and
    /// fires the faults that wait for that note.
    fn observe_membership(&mut self, server: usize, note: &Note) {
        if self.simulator.servers.update_membership(
            self.simulator.now,
            &mut self.simulator.checks,
            &mut self.simulator.recorder,
            self.simulator.servers[server].id,
            note,
        ) {
            match note {
                Note::ConfigurationPending(_) => {
                    self.fire_note_triggers(server, None, CONFIGURATION_PENDING)
                }
                Note::ConfigurationActive(_) => {
                    self.fire_note_triggers(server, None, CONFIGURATION_ACTIVE)
                }
                _ => {}
            }
        }
    }

    /// Updates the inferred state from a packet that the learner `server` receives from its leader.
    pub(super) fn observe_learner_receive(
        &mut self,
        server: usize,
        leader: usize,
        packet: &QuorumPacket,
    ) {
        match packet.kind {
            Kind::UpToDate => {
                let is_voter = self
                    .simulator
                    .servers
                    .voters()
                    .contains(&self.simulator.servers[server].id);
                let state = match is_voter {
                    true => PeerState::Following,
                    false => PeerState::Observing,
                };
                let role = Role {
                    state,
                    phase: Phase::Broadcast,
                    epoch: self.simulator.servers[leader].role.epoch,
                    leader: Some(PeerId(leader as u8 + 1)),
                };
                self.observe_role(server, role);
                let applied = self.simulator.servers[leader].applied;
                present(&mut self.simulator.hosts).observe_applied(
                    &mut self.simulator.servers,
                    server,
                    applied,
                );
            }
            Kind::Commit | Kind::Inform => present(&mut self.simulator.hosts).observe_applied(
                &mut self.simulator.servers,
                server,
                packet.zxid,
            ),
            Kind::CommitAndActivate | Kind::InformAndActivate => {
                present(&mut self.simulator.hosts).observe_applied(
                    &mut self.simulator.servers,
                    server,
                    packet.zxid,
                );
                self.fire_note_triggers(server, None, CONFIGURATION_ACTIVE);
            }
            Kind::Proposal => {
                // `present` yields the active configuration and then the pending one.
                let pending = self.simulator.servers.memberships().present().nth(1);
                if pending.is_some_and(|next| next.version().0 == packet.zxid.0) {
                    self.fire_note_triggers(server, None, CONFIGURATION_PENDING);
                }
            }
            _ => {}
        }
    }
}

/// Returns a packet's name in fault triggers, which depends on whether a leader sent it.
pub(super) fn packet_name(packet: &QuorumPacket, by_leader: bool) -> &'static str {
    match (packet.kind, by_leader) {
        (Kind::Ack, false) if packet.zxid.counter() == 0 => "ACKNEWLEADER",
        (Kind::Ping, false) => "PONG",
        (Kind::Sync, true) => "SYNCED",
        (Kind::Revalidate, _) => "APP",
        (kind, _) => kind.name(),
    }
}
