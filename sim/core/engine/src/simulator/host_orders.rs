//! Passes faults and timers from the other subsystems to the hosts. A run without real processes
//! has no hosts, and ignores them.

use super::Simulator;
use super::host_interface::HostDriver;
use crate::environment::host_event::HostOrder;
use crate::environment::host_event::NetworkOrder;
use crate::simulator::ServerContext;
use crate::spec::limits::PREEMPTION_BUDGET_US_MAX;
use zabsim_types::seed_cycles;

/// The preemptions of each second total at most a tick divided by this number. A client gives up on
/// its connection a third of its session timeout early, and that timeout is at least two ticks.
const TICK_DIVISOR: u64 = 5;

impl Simulator {
    /// Returns the handlers of the hosts' events, or `None` if the run has no hosts.
    pub(super) fn host_driver(&self) -> Option<&'static dyn HostDriver> {
        self.hosts.as_ref().map(|hosts| hosts.driver())
    }

    /// Turns the random preemptions on or off, as the phase of the run and its seed require.
    pub fn update_random_preemptions(&mut self) {
        let are_on = self.plan.has_random_preemptions
            && self.faults.origin().is_some()
            && !self.faults.are_healed()
            && seed_cycles::preempts(self.branches.seed);
        let tick_us = u64::from(self.plan.ensemble.tick_ms) * 1_000;
        let budget_us = (tick_us / TICK_DIVISOR).min(PREEMPTION_BUDGET_US_MAX);
        if let Some(hosts) = &mut self.hosts {
            hosts.set_preemption_budget(if are_on { budget_us * 1_000 } else { 0 });
        }
    }
}

impl ServerContext<'_> {
    /// Schedules the hosts whose network state has changed, and any delivery to the programs.
    #[inline(always)]
    pub fn schedule_hosts(&mut self) {
        if let Some(hosts) = self.hosts {
            hosts.schedule_changed(self.queue, self.now, self.clients.have_pending_output());
        }
    }

    /// Applies a pause, a clock fault or a disk fault.
    pub fn order_host(&mut self, host: usize, order: HostOrder) {
        if let Some(hosts) = self.hosts {
            hosts.order_host(self.queue, self.now, host, order);
        }
    }

    /// Tells the hosts' network whether a built-in server's machine has power.
    pub(super) fn set_power(&mut self, server: usize, is_on: bool) {
        if let Some(hosts) = self.hosts
            && (hosts.order_network(self.now, NetworkOrder::Power(server, is_on), self.servers))
                .is_some()
        {
            self.schedule_hosts();
        }
    }
}
