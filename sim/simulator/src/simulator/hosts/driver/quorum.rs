//! Infers roles, commits and data loss from the packets between real servers. A built-in server
//! reports these facts as named events, called *notes*. This module produces the equivalent for
//! real servers. `server` is a zero-based index.

use crate::environment::server_process::NO_ROLE;
use crate::faults::View;
use crate::faults::{CONFIGURATION_ACTIVE, CONFIGURATION_PENDING, EventKind};
use crate::record::trace::{Actor, Entry};
use crate::simulator::hosts::zookeeper::{LogFiles, configuration_of};
use crate::simulator::{Finding, Simulator};
use std::io;
use zab::{Epoch, Note, PeerId, PeerState, Phase, Role};
use zabsim_model::CommittedTxn;
use zabsim_server::Effect;
use zabsim_types::diagnosis;
use zabsim_types::internal::run::{CheckReport, Topic, Violation};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{ConnectReply, ServerId, Zxid};
use zabsim_wire::{QuorumPacket, QuorumPacketKind as Kind, Txn};

/// The name of the check that each new leader has all committed transactions.
const DURABILITY_CHECK: &str = "committed-durability";

impl Simulator {
    /// Records a real server's inferred role as if a built-in server had reported it.
    pub(super) fn observe_role(&mut self, server: usize, role: Role) {
        // Skip a standalone server, because it opens its port before it has written the initial
        // files that `observe_serving` makes durable. For such a server, `read_standalone_log`
        // calls `observe_serving` at the first transaction.
        if role.phase == Phase::Broadcast && self.servers.len() > 1 {
            self.observe_serving(server);
        }
        let actor = Actor::Server(self.servers[server].id.0);
        let effect = Effect::Zab(zab::Effect::RoleChanged(role));
        self.record(actor, &Entry::ServerEffect(&effect));
        self.role_changed(server, role);
    }

    /// Marks a server as serving if zabsim does not decode its peer protocol. Call this when the
    /// server listens for clients, which is all that the simulator can observe.
    pub(super) fn assume_serving(&mut self, server: usize) {
        let role = Role {
            state: PeerState::Following,
            phase: Phase::Broadcast,
            ..NO_ROLE
        };
        self.servers.assume_role(server, role);
    }

    /// Records that a server has won an election and is trying to establish its epoch.
    pub(super) fn observe_candidate(&mut self, server: usize) {
        self.hosts().ensemble.candidate_histories.remove(&server);
        let role = Role {
            state: PeerState::Leading,
            phase: Phase::Discovery,
            epoch: Epoch(0),
            leader: Some(PeerId(server as u8 + 1)),
        };
        self.observe_role(server, role);
    }

    /// Records that a server has left its role and is looking for a leader.
    pub(super) fn observe_election(&mut self, server: usize) {
        let role = Role {
            phase: Phase::Election,
            ..NO_ROLE
        };
        if self.servers[server].role.state != PeerState::Looking {
            self.observe_role(server, role);
        }
    }

    /// Records that a real server has become the established leader of `epoch`.
    pub(super) fn observe_established(&mut self, server: usize, epoch: Epoch) {
        let role = Role {
            state: PeerState::Leading,
            phase: Phase::Broadcast,
            epoch,
            leader: Some(PeerId(server as u8 + 1)),
        };
        self.observe_role(server, role);
        self.servers.establish(server, epoch);
        self.recorder.count_election();
        let id = self.servers[server].id;
        self.log_event(
            Topic::Leader,
            id,
            &TimelineEvent::LeaderEstablished { epoch: epoch.0 },
        );
        self.fire_note_triggers(server, None, "established");
        let observer = &mut self.hosts.as_mut().expect("the run has hosts").ensemble;
        let history = observer
            .candidate_histories
            .remove(&server)
            .unwrap_or_default();
        let committed = observer.log.last();
        let kept = observer.log.end_as_of(committed.epoch(), history);
        if kept < committed && observer.lost.is_none() {
            let found = diagnosis!(
                "leader-lacks-committed",
                "{id} leads epoch {epoch} with a history up to {kept}, although {committed} \
                 was committed"
            )
            .about((id, kept, committed))
            .about_missing_write(id, kept, committed);
            let violation = Violation {
                check: DURABILITY_CHECK.to_string(),
                at_ms: self.now.as_ms(),
                message: found.message,
            };
            observer.lost = Some((violation, found.cause));
        }
        self.read_logged_proposals(server, history);
        for txn in self.hosts().ensemble.log.establish(epoch.0, history) {
            self.append_committed(server, txn);
        }
        let zxid = zab::Zxid::new(epoch, 0);
        self.observe_membership(server, &Note::Committed { zxid });
        self.observe_applied(server, history);
    }

    /// Adds the uncommitted records in an elected leader's log files as proposals, because no
    /// packet may have shown them. Does nothing if the leader's last zxid, `history`, is committed.
    fn read_logged_proposals(&mut self, server: usize, history: Zxid) {
        let hosts = self.hosts();
        if let Some(host) = hosts.machines[server].as_mut()
            && history > hosts.ensemble.log.last()
        {
            let logged = host.read_files("log", |it| LogFiles::new(it).read_remaining());
            hosts.ensemble.log.add_logged_proposals(logged);
        }
    }

    /// Reports holes (missing committed transactions) in a restarting server's log. No packet
    /// reveals a hole, and clients may notice it much later or never.
    pub(super) fn report_log_holes(&mut self, server: usize) {
        let committed = self
            .servers
            .log()
            .committed_so_far()
            .txns
            .iter()
            .map(|txn| txn.zxid);
        let committed: Vec<_> = committed.collect();
        let holes = |directory: &_| LogFiles::new(directory).holes(committed.into_iter());
        let missing = match self.host(server).read_files("holes", holes)[..] {
            [] => return,
            [one] => format!("{one}, which was committed"),
            ref all @ [first, .., last] => {
                format!(
                    "{} committed transactions, from {first} to {last}",
                    all.len()
                )
            }
        };
        let what = format!("starts with a hole in its log: it lacks {missing}");
        self.log_text(Topic::Process, self.servers[server].id, what);
    }

    /// Returns the result of the durability check, and its violation if there is one.
    pub(super) fn observed_durability(&self) -> (CheckReport, Option<Finding>) {
        let lost = self.observer().lost.clone();
        let report = CheckReport {
            name: DURABILITY_CHECK.to_string(),
            ok: lost.is_none(),
            examined: u64::from(self.recorder.records().elections),
            detail: match &lost {
                Some((lost, _)) => lost.message.clone(),
                None => "each new leader had all committed transactions".to_string(),
            },
            cause: None,
        };
        (report, lost)
    }

    /// Updates the inferred state from a packet that the leader `server` sends to the learner
    /// `peer`.
    pub(super) fn observe_leader_send(&mut self, server: usize, peer: usize, packet: QuorumPacket) {
        let is_established = self.servers[server].established.is_some();
        let learner = self.servers[peer].id;
        match packet.kind {
            Kind::LeaderInfo => self.servers.set_epoch(server, Epoch(packet.zxid.epoch())),
            Kind::Diff | Kind::Trunc | Kind::Snap => {
                self.extend_candidate_history(server, packet.zxid);
                // The learner may lead later, with these transactions only in its snapshot.
                if packet.kind == Kind::Snap && self.is_candidate(server) {
                    self.read_logged_proposals(server, packet.zxid);
                }
                let (mark, sync_mode) = match packet.kind {
                    Kind::Diff => ("sync-diff", "diff"),
                    Kind::Trunc => ("sync-trunc", "trunc"),
                    _ => ("sync-snap", "snap"),
                };
                self.recorder.count_mark(mark);
                self.servers.begin_sync(server, learner);
                let what = format!("synchronizes with {}: {sync_mode}", self.servers[server].id);
                self.log_text(Topic::Recovery, learner, what);
                self.fire_note_triggers(server, Some(learner), mark);
                self.fire_note_triggers(server, Some(learner), "sync-chosen");
            }
            Kind::Proposal => {
                self.extend_candidate_history(server, packet.zxid);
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
                self.servers.end_sync(server, learner);
                self.fire_note_triggers(server, Some(learner), "learner-up-to-date");
            }
            _ => {}
        }
    }

    /// Marks a leader as established when it starts to broadcast. The followers' acknowledgments
    /// of NEWLEADER are not enough, because the leader belongs to the quorum and may crash before
    /// it has written its own `currentEpoch`. Its history is then not committed.
    pub(super) fn observe_broadcast(&mut self, server: usize, packet: &QuorumPacket) {
        let epoch = self.servers[server].role.epoch;
        let serves = match packet.kind {
            Kind::UpToDate => true,
            Kind::Proposal => packet.zxid.epoch() == epoch.0,
            _ => false,
        };
        if serves && self.is_candidate(server) {
            self.observe_established(server, epoch);
        }
    }

    /// Marks a leader as established when it accepts a session. It can do so without broadcasting,
    /// if its followers have disconnected since they acknowledged NEWLEADER.
    pub(super) fn observe_connect_reply(&mut self, server: usize, reply: &ConnectReply) {
        let is_accepted = reply.timeout_ms > 0 && !reply.read_only;
        // The epoch and history of a sole voter are unknown until it synchronizes an observer.
        let is_history_known = self.observer().candidate_histories.contains_key(&server);
        if is_accepted && is_history_known && self.is_candidate(server) {
            self.observe_established(server, self.servers[server].role.epoch);
        }
    }

    /// Whether a server has won an election, but is not established yet.
    fn is_candidate(&self, server: usize) -> bool {
        let role = self.servers[server].role;
        (role.state, role.phase) == (PeerState::Leading, Phase::Discovery)
    }

    /// Records that a candidate's history reaches at least `zxid`. Does nothing for other servers.
    fn extend_candidate_history(&mut self, server: usize, zxid: Zxid) {
        if self.is_candidate(server) {
            let epoch = self.servers[server].role.epoch;
            let observer = &mut self.hosts().ensemble;
            let last = observer.candidate_histories.entry(server).or_default();
            *last = zxid.max(*last);
            observer.log.synchronize(epoch.0, *last);
        }
    }

    /// Records that a real server has applied `zxid`.
    fn observe_applied(&mut self, server: usize, zxid: Zxid) {
        let applied = zxid.max(self.servers[server].applied);
        self.servers.set_applied(server, applied);
        let reached = (applied, self.servers[server].role.epoch.0);
        self.observed_server(server).reached = reached;
    }

    /// Fires the faults that wait for `note`, which a built-in server would emit at this point.
    fn fire_note_triggers(&mut self, server: usize, peer: Option<ServerId>, note: &'static str) {
        if self.observes_events() {
            self.fire_triggers(server, peer, EventKind::Note(note));
        }
    }

    /// Adds a serialized proposal to the observed log, and tracks it if it is a reconfiguration. An
    /// unreadable proposal halts the run.
    fn observe_proposal(&mut self, server: usize, data: &[u8]) {
        let observer = &mut self.hosts.as_mut().expect("the run has hosts").ensemble;
        match Txn::read(data).map(|txn| observer.log.propose(txn).and_then(configuration_of)) {
            Ok(Some(next)) => {
                self.observe_membership(server, &Note::ConfigurationPending(next.into()));
            }
            Ok(None) => {}
            Err(error) => {
                let id = self.servers[server].id;
                self.control.halt_at_panic(
                    diagnosis!(
                        "unreadable-proposal",
                        "{id} proposes a transaction that cannot be read: {error}"
                    )
                    .with_error(&error),
                );
            }
        }
    }

    fn observe_commit(&mut self, server: usize, zxid: Zxid) {
        let observer = &mut self.hosts.as_mut().expect("the run has hosts").ensemble;
        if let Some(txn) = observer.log.commit(zxid) {
            self.append_committed(server, txn);
        }
        self.observe_applied(server, zxid);
    }

    /// Records as committed the transactions that `read` finds in a standalone server's log. Does
    /// nothing for an ensemble.
    pub(super) fn read_standalone_log(
        &mut self,
        read: impl FnOnce(&mut LogFiles) -> io::Result<Vec<CommittedTxn>>,
    ) {
        let Some(mut log) = self.hosts().ensemble.standalone_log.clone() else {
            return;
        };
        let read = || (read(&mut log).map_err(|error| error.to_string()), log);
        let Some((result, log)) = self.host(0).guest.tape.exchange("standalone log", read) else {
            return;
        };
        self.hosts().ensemble.standalone_log = Some(log);
        match result {
            Ok(txns) => {
                for txn in txns {
                    self.observe_serving(0);
                    self.observe_applied(0, txn.zxid);
                    self.servers.commit(txn);
                }
            }
            Err(error) => {
                let failure = diagnosis!("unreadable-log", "the log of s1 cannot be read: {error}")
                    .with_error(&error);
                self.control.halt_at_panic(failure);
            }
        }
    }

    /// Appends a transaction to the committed log, and activates its configuration if it is a
    /// reconfiguration.
    fn append_committed(&mut self, server: usize, txn: CommittedTxn) {
        if let Some(configuration) = configuration_of(&txn) {
            self.observe_membership(server, &Note::ConfigurationActive(configuration.into()));
        }
        self.servers.commit(txn);
    }

    /// Updates the membership from a note that a built-in server would emit at this point, and
    /// fires the faults that wait for that note.
    fn observe_membership(&mut self, server: usize, note: &Note) {
        if self.update_membership(self.servers[server].id, note) {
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
                let is_voter = self.servers.voters().contains(&self.servers[server].id);
                let state = match is_voter {
                    true => PeerState::Following,
                    false => PeerState::Observing,
                };
                let role = Role {
                    state,
                    phase: Phase::Broadcast,
                    epoch: self.servers[leader].role.epoch,
                    leader: Some(PeerId(leader as u8 + 1)),
                };
                self.observe_role(server, role);
                self.observe_applied(server, self.servers[leader].applied);
            }
            Kind::Commit | Kind::Inform => self.observe_applied(server, packet.zxid),
            Kind::CommitAndActivate | Kind::InformAndActivate => {
                self.observe_applied(server, packet.zxid);
                self.fire_note_triggers(server, None, CONFIGURATION_ACTIVE);
            }
            Kind::Proposal => {
                // `present` yields the active configuration and then the pending one.
                let pending = self.servers.memberships().present().nth(1);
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
