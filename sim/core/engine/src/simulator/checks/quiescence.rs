//! Two predicates that the invariant checks rely on. In a *quiet* ensemble, no server has a reason
//! to leave its role or close a connection. In an *idle* quorum, no work is in progress, so no
//! request to one of its servers should be pending.

use crate::environment::event_queue::Event;
use crate::environment::membership::peers;
use crate::environment::network::Node;
use crate::environment::server_process::ServerProcess;
use crate::faults::View;
use crate::simulator::Checker;
use crate::simulator::checks::StepChecks;
use crate::simulator::faults::Faults;
use crate::simulator::servers::Servers;
use crate::spec::Plan;
use zab::{PeerId, PeerSet, PeerState, StepDownReason};
use zabsim_types::{ServerId, Time};

impl StepChecks {
    /// Counts a step-down as a disturbance if the protocol requires it, because the epoch's counter
    /// is exhausted or a reconfiguration changed the server's role.
    pub(in crate::simulator) fn record_step_down(&mut self, now: Time, reason: &StepDownReason) {
        use StepDownReason::{CounterUsedUp, HandedOver, NewRole, NoVoter};
        if matches!(reason, CounterUsedUp | HandedOver | NewRole | NoVoter) {
            self.record_disturbance(now);
        }
    }

    /// Whether the ensemble is quiet: all servers serve, no fault is active, and the last
    /// disturbance is older than the time that servers need to detect a failure (syncLimit plus a
    /// few ticks). The backlog of a slow disk is a disturbance too.
    pub(in crate::simulator) fn is_quiet(
        &self,
        now: Time,
        plan: &Plan,
        servers: &Servers,
        faults: &Faults,
    ) -> bool {
        let ensemble = &plan.ensemble;
        let detection_us =
            u64::from(ensemble.sync_limit + DETECTION_TICKS) * u64::from(ensemble.tick_ms) * 1_000;
        let quiet_from: Time = self.disturbed_at.plus(detection_us);
        now > quiet_from
            && !faults.any_active()
            && servers
                .iter()
                .all(|server| server.serves() && now > server.disk.backlog_end().plus(detection_us))
    }
}

impl Checker<'_> {
    /// Whether all servers and voters are in an idle quorum.
    pub(in crate::simulator) fn is_idle(&self) -> bool {
        let exists = |id: &ServerId| usize::from(id.0) <= self.servers.len();
        let busy = self.outside_idle_quorum(&self.servers[0]);
        busy.is_some_and(PeerSet::is_empty) && self.servers.voters().iter().all(exists)
    }

    /// If `member` is in an idle quorum, returns the servers that are not. An idle quorum consists
    /// of a leader that is a voter and its learners for which only a timer, a client or another
    /// server can cause further work.
    pub(super) fn outside_idle_quorum(&self, member: &ServerProcess) -> Option<PeerSet> {
        let leader = member.role.leader.filter(|_| member.serves())?;
        let (leader_id, voters) = (ServerId(leader.0), self.servers.voters());
        // A pending configuration does not keep a leader that the active one has removed.
        let is_retired = !(self.servers.memberships().active().quorum()).is_voter(leader);
        if self.servers.established_leader() != Some(leader_id) || is_retired {
            return None;
        }
        let may_be_idle = |server: &ServerProcess| {
            let has_idle_link = || self.net.are_zab_links_idle(Node::from(server.id.0 - 1));
            server.serves()
                && server.role.leader == Some(leader)
                && server.pause_count == 0
                && server.inbox.is_empty()
                && !(server.role.state == PeerState::Observing && voters.contains(&server.id))
                && (server.id == leader_id || has_idle_link())
        };
        let busy = self.servers.iter().filter(|server| !may_be_idle(server));
        let mut busy = peers(busy.map(|server| server.id));
        let has_quorum = |busy: PeerSet| {
            let is_idle = |id: &ServerId| !busy.contains(PeerId(id.0));
            let idle = self.servers.iter().map(|server| server.id).filter(is_idle);
            is_idle(&leader_id) && is_idle(&member.id) && self.servers.memberships().is_quorum(idle)
        };
        // Scanning the event queue is expensive, so avoid it if possible.
        if !has_quorum(busy) {
            return None;
        }
        for event in self.queue.events() {
            if let Event::RunStage { server, .. } | Event::DiskCompletion { server, .. } = event {
                busy.insert(PeerId(server + 1));
            }
        }
        has_quorum(busy).then_some(busy)
    }
}

/// The ticks beyond syncLimit that a server may need to detect a failure: one for its periodic
/// check, one for in-flight messages, and one of slack.
const DETECTION_TICKS: u32 = 3;
