//! Reports the preconditions of the timed progress checks: the state of paths, disks and clocks,
//! and the connection attempts of built-in clients. The checks schedule no events, so they cannot
//! change a run.

use crate::environment::network::Node;
use crate::environment::server_process::ServerProcess;
use crate::simulator::Simulator;
use zab::PeerId;
use zabsim_client::Effect;
use zabsim_invariants::{Conditions, ProgressEvent, Search};
use zabsim_types::{ServerId, SessionChange, Time};

impl Simulator {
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
        self.checks.next_sample_at = self.now.plus(self.half_tick_us());
        if self.faults.are_healed() {
            return;
        }
        let config = self.servers.memberships().active();
        let is_reconfiguring = self.servers.memberships().present().count() > 1;
        let is_intact = |process: &&ServerProcess| {
            let peer = self.built_in_server(process.id).map(|server| server.peer());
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

    /// Reports disk or pipeline work that ends at `until`. The routine work of a serving server
    /// delays no election or synchronization unless it is slow. `may_synchronize` marks a read or a
    /// snapshot, which may be for a learner.
    #[inline]
    pub(in crate::simulator) fn check_work(
        &mut self,
        server: usize,
        until: Time,
        may_synchronize: bool,
    ) {
        let process = &self.servers[server];
        if may_synchronize || !process.serves() || until.since(self.now) > self.half_tick_us() {
            self.check_progress(ProgressEvent::Works(process.id, until));
        }
    }

    /// Reports an effect of a built-in client's session if it concerns the search for a server.
    #[inline]
    pub(in crate::simulator) fn check_client_effect(&mut self, client: usize, effect: &Effect) {
        let process = &self.clients[client];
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
            self.check_progress(ProgressEvent::Client(process.id, step));
        }
    }

    /// Reports that a client crashes, is paused or is told to move.
    pub(in crate::simulator) fn end_client_search(&mut self, client: usize) {
        self.check_progress(ProgressEvent::Client(self.clients[client].id, Search::Ends));
    }

    /// Passes an event to the timed checks.
    #[inline]
    pub(in crate::simulator) fn check_progress(&mut self, event: ProgressEvent<'_>) {
        self.checks.observe_progress(self.now, event);
    }

    fn half_tick_us(&self) -> u64 {
        u64::from(self.plan.ensemble.tick_ms) * 500
    }
}
