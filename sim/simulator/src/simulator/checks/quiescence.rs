//! Two predicates that the invariant checks rely on. In a *quiet* ensemble, no server has a reason
//! to leave its role or close a connection. In an *idle* ensemble, no work is in progress, so a
//! request that is still pending will never get a response.

use crate::environment::event_queue::Event;
use crate::environment::network::Node;
use crate::environment::server_process::ServerProcess;
use crate::faults::View;
use crate::simulator::Simulator;
use zab::{PeerState, StepDownReason};
use zabsim_types::{ServerId, Time};

impl Simulator {
    /// Counts a step-down as a disturbance if the protocol requires it, because the epoch's counter
    /// is exhausted or a reconfiguration changed the server's role.
    pub(in crate::simulator) fn record_step_down(&mut self, reason: &StepDownReason) {
        use StepDownReason::{CounterUsedUp, HandedOver, NewRole, NoVoter};
        if matches!(reason, CounterUsedUp | HandedOver | NewRole | NoVoter) {
            self.checks.record_disturbance(self.now);
        }
    }

    /// Whether the ensemble is quiet: all servers serve, no fault is active, and the last
    /// disturbance is older than the time that servers need to detect a failure (syncLimit plus a
    /// few ticks). The backlog of a slow disk is a disturbance too.
    pub(in crate::simulator) fn is_quiet(&self) -> bool {
        let ensemble = &self.plan.ensemble;
        let detection_us =
            u64::from(ensemble.sync_limit + DETECTION_TICKS) * u64::from(ensemble.tick_ms) * 1_000;
        let quiet_from: Time = self.checks.disturbed_at.plus(detection_us);
        self.now > quiet_from
            && !self.faults.any_active()
            && self.servers.iter().all(|server| {
                server.serves() && self.now > server.disk.backlog_end().plus(detection_us)
            })
    }

    /// Whether the ensemble is idle: all servers serve under one leader, no voter still acts as an
    /// observer, and only a timer or a client can cause further work.
    pub(in crate::simulator) fn is_idle(&self) -> bool {
        let is_work =
            |event: &Event| matches!(event, Event::RunStage { .. } | Event::DiskCompletion { .. });
        let has_no_pending_work = |server: &ServerProcess| {
            server.serves()
                && server.pause_count == 0
                && server.inbox.is_empty()
                && self.net.are_zab_links_idle(Node::from(server.id.0 - 1))
        };
        let leads = |server: &&ServerProcess| server.role.state == PeerState::Leading;
        let is_not_observing = |id: &ServerId| {
            let server = self.servers.get(usize::from(id.0) - 1);
            server.is_some_and(|server| server.role.state != PeerState::Observing)
        };
        let mut leaders = self.servers.iter().filter(leads);
        self.servers.iter().all(has_no_pending_work)
            && self.servers.voters().iter().all(is_not_observing)
            && matches!((leaders.next(), leaders.next()), (Some(one), None) if self.servers.voters().contains(&one.id))
            && !self.queue.events().any(is_work)
    }
}

/// The ticks beyond syncLimit that a server may need to detect a failure: one for its periodic
/// check, one for in-flight messages, and one of slack.
const DETECTION_TICKS: u32 = 3;
