//! Reports the preconditions of the timed progress checks: the state of paths, disks and clocks,
//! and the connection attempts of built-in clients. The checks schedule no events, so they cannot
//! change a run.

use crate::environment::network::Node;
use crate::environment::server_process::ServerProcess;
use crate::simulator::Checker;
use crate::simulator::checks::StepChecks;
use crate::simulator::clients::Clients;
use crate::simulator::servers::Servers;
use crate::spec::Plan;
use zab::PeerId;
use zabsim_client::Effect;
use zabsim_invariants::{Conditions, ProgressEvent, Search};
use zabsim_types::{ServerId, SessionChange, Time};

impl StepChecks {
    /// Reports disk or pipeline work that ends at `until`. The routine work of a serving server
    /// delays no election or synchronization unless it is slow. `may_synchronize` marks a read or a
    /// snapshot, which may be for a learner.
    #[inline]
    pub(in crate::simulator) fn check_work(
        &mut self,
        now: Time,
        plan: &Plan,
        servers: &Servers,
        server: usize,
        until: Time,
        may_synchronize: bool,
    ) {
        let process = &servers[server];
        if may_synchronize || !process.serves() || until.since(now) > self.half_tick_us(plan) {
            self.check_progress(now, ProgressEvent::Works(process.id, until));
        }
    }

    /// Reports an effect of a built-in client's session if it concerns the search for a server.
    #[inline]
    pub(in crate::simulator) fn check_client_effect(
        &mut self,
        now: Time,
        clients: &Clients,
        client: usize,
        effect: &Effect,
    ) {
        let process = &clients[client];
        let step = match effect {
            Effect::Connect { server } => Search::Tries(*server, process.session.timeout_ms()),
            // A test's client does not reconnect if it has lost the reply to its close.
            Effect::Changed {
                change: SessionChange::Disconnected,
                ..
            } if !process.is_test_client => Search::Begins,
            Effect::Changed { .. } => Search::Ends,
            _ => return,
        };
        // An earlier effect of the same step may have triggered a fault.
        if process.alive && process.pause_count == 0 {
            self.check_progress(now, ProgressEvent::Client(process.id, step));
        }
    }

    /// Reports that a client crashes, is paused or is told to move.
    pub(in crate::simulator) fn end_client_search(
        &mut self,
        now: Time,
        clients: &Clients,
        client: usize,
    ) {
        self.check_progress(now, ProgressEvent::Client(clients[client].id, Search::Ends));
    }

    /// Passes an event to the timed checks.
    #[inline]
    pub(in crate::simulator) fn check_progress(&mut self, now: Time, event: ProgressEvent<'_>) {
        self.observe_progress(now, event);
    }

    fn half_tick_us(&self, plan: &Plan) -> u64 {
        u64::from(plan.ensemble.tick_ms) * 500
    }
}

impl Checker<'_> {
    /// Looks for overdue waits, at most once per half tick. After the heal, the `liveness` check
    /// takes over.
    #[inline]
    pub(in crate::simulator) fn check_waits(&mut self) {
        if self.now >= self.checks.next_sample_at {
            self.sample_conditions();
        }
    }

    #[inline(never)]
    fn sample_conditions(&mut self) {
        self.checks.next_sample_at = self.now.plus(self.checks.half_tick_us(self.plan));
        if self.faults.are_healed() {
            return;
        }
        let config = self.servers.memberships().active();
        let is_reconfiguring = self.servers.memberships().present().count() > 1;
        let is_intact = |process: &&ServerProcess| {
            let peer = self
                .servers
                .built_in_server(process.id)
                .map(|server| server.peer());
            let has_config = peer.is_some_and(|peer| {
                let own = peer.membership();
                let is_current = own.active().version() == config.version();
                is_current && own.pending().is_none() && !peer.is_blank()
            });
            has_config && !is_reconfiguring && !process.damaged && !process.clock.drifts()
        };
        let intact = self.servers.iter().filter(is_intact);
        let node = |id: ServerId| Node::from(id.0 - 1);
        let conditions = Conditions {
            config,
            intact: intact.map(|process| PeerId(process.id.0)).collect(),
            clear_since: &|from, to| self.net.clear_since(node(from), node(to)),
        };
        (self.checks).observe_progress(self.now, ProgressEvent::Sample(conditions));
    }
}
