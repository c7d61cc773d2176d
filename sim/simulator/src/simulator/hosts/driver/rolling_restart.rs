//! Rolling restarts of programs. Each injection of a `restart` fault has its own queue of hosts,
//! and each host runs one copy of a program. The next host gets SIGTERM when the previous one is
//! ready again.

use super::STOP_TIMEOUT_US;
use crate::simulator::Simulator;
use crate::simulator::hosts::programs::{Phase, RollingRestart};
use zabsim_machine::internal::HostId;

impl Simulator {
    /// Adds `host` to the queue of the fault injection with the ID `injection`.
    pub(super) fn queue_restart(&mut self, injection: u32, host: HostId, upgrades: Option<bool>) {
        let restarts = &mut self.hosts().programs.rolling_restarts;
        let restart = restarts.entry(injection).or_default();
        restart.queue.push_back(host);
        restart.upgrades = upgrades;
    }

    /// Advances every rolling restart, and removes those that have finished.
    pub(super) fn continue_rolling_restarts(&mut self) {
        let mut restarts = std::mem::take(&mut self.hosts().programs.rolling_restarts);
        restarts.retain(|_, restart| self.continue_rolling_restart(restart));
        self.hosts().programs.rolling_restarts = restarts;
    }

    /// Stops the next host if the current one has restarted. Returns `false` once the rolling
    /// restart has finished.
    fn continue_rolling_restart(&mut self, restart: &mut RollingRestart) -> bool {
        while !self.faults.are_healed()
            && restart.current.is_none_or(|host| self.has_restarted(host))
        {
            restart.current = restart.queue.pop_front();
            match restart.current {
                Some(host) => {
                    if let Some(upgrades) = restart.upgrades {
                        self.host(host).wants_upgrade = upgrades;
                    }
                    self.terminate(host)
                }
                None => return false,
            }
        }
        true
    }

    /// Whether the rolling restart can continue past `host`, because its program is ready or has
    /// exited permanently.
    fn has_restarted(&mut self, host: HostId) -> bool {
        let unit = self.unit(host);
        unit.is_ready || unit.phase == Phase::Exited
    }

    /// Sends SIGTERM to the host's program if it is running. A program in any other phase is
    /// already restarting or has ended.
    fn terminate(&mut self, host: HostId) {
        let now = self.now;
        let unit = self.unit(host);
        if unit.phase == Phase::Running {
            let timeout_us = unit.options.stop_timeout_us.unwrap_or(STOP_TIMEOUT_US);
            (unit.phase, unit.is_ready) = (Phase::Stopping(now.plus(timeout_us)), false);
            let event = self.host(host).terminate();
            self.report(host, event);
            self.schedule_host(host);
        }
    }

    /// Warns about the hosts that a scripted fault still has queued at the end of the run.
    pub(super) fn abandon_rolling_restarts(&mut self) {
        let mut restarts = std::mem::take(&mut self.hosts().programs.rolling_restarts);
        restarts
            .retain(|injection, _| !self.plan.faults[self.faults.fault_of(*injection)].generated);
        for host in restarts.into_values().flat_map(|restart| restart.queue) {
            let warning = "not restarted, because faults ended before its turn";
            self.warn(host, warning.into());
        }
    }
}
