//! Whether it is quiet: then a server that leaves its role, or closes a connection, has no reason for that. And whether the
//! ensemble is idle: then nothing comes of waiting for an answer.

use super::World;
use crate::environment::event_queue::Event;
use crate::environment::network::Node;
use crate::environment::server_process::ServerProcess;
use zab::{PeerState, StepDownReason};
use zabsim_types::{ServerId, Time};

impl World {
    /// Something happens that more may follow from: a fault or its end, a process that dies, starts or stops for a while, another role
    /// or configuration.
    pub(super) fn disturbed(&mut self) {
        self.disturbed_at = self.now;
    }

    /// A server gives up its role. The protocol itself wants that where the numbers of an epoch are used up, or another configuration
    /// gives the server another place.
    pub(super) fn steps_down(&mut self, reason: &StepDownReason) {
        use StepDownReason::{CounterUsedUp, HandedOver, NewRole, NoVoter};
        if matches!(reason, CounterUsedUp | HandedOver | NewRole | NoVoter) {
            self.disturbed();
        }
    }

    /// Whether all servers serve, no fault is at work, and nothing has happened for longer than it takes a server to notice: syncLimit
    /// ticks of silence, of which each looks once a tick.
    pub(super) fn is_quiet(&self) -> bool {
        let ensemble = &self.plan.ensemble;
        let notices_us =
            u64::from(ensemble.sync_limit + NOTICES_TICKS) * u64::from(ensemble.tick_ms) * 1_000;
        let quiet_from: Time = self.disturbed_at.plus(notices_us);
        self.now > quiet_from
            && !self.is_fault_active()
            && self.servers.iter().all(|server| server.serves())
    }

    /// Whether all servers serve under one leader, it and each other voter as a voter, and only a timer or a client can make any of them do anything.
    pub(super) fn is_idle(&self) -> bool {
        let is_work = |event: &Event| matches!(event, Event::Stage { .. } | Event::Disk { .. });
        let rests = |server: &ServerProcess| {
            server.serves()
                && server.paused == 0
                && server.inbox.is_empty()
                && self
                    .net
                    .is_still_between_servers(Node::from(server.id.0 - 1))
        };
        let leads = |server: &&ServerProcess| server.role.state == PeerState::Leading;
        let votes = |id: &ServerId| {
            let server = self.servers.get(usize::from(id.0) - 1);
            server.is_some_and(|server| server.role.state != PeerState::Observing)
        };
        let mut leaders = self.servers.iter().filter(leads);
        self.servers.iter().all(rests)
            && self.voters.iter().all(votes)
            && matches!((leaders.next(), leaders.next()), (Some(one), None) if self.voters.contains(&one.id))
            && !self.queue.events().any(is_work)
    }
}

/// Ticks beyond syncLimit: one to look, one for what is on its way, and one to spare.
const NOTICES_TICKS: u32 = 3;
