//! Records what application properties need from the hosts, and starts check commands.

use crate::environment::external::ProgramEnd;
use crate::environment::host_event::HostEvent;
use crate::hosts::FLOODED;
use crate::hosts::network::HostId;
use crate::hosts::programs::{Phase, START_TIMEOUT_US, Tap, Unit};
use crate::plan::{ProgramKind, Readiness};
use crate::simulator::Simulator;
use zabsim_properties::assertions::is_setup_complete;
use zabsim_types::Time;

/// Maximum number of lines of assertions, operations and poll results of one copy.
const TAPPED_LINES_MAX: u32 = 500_000;

fn is_check(unit: &Unit) -> bool {
    unit.options.kind == Some(ProgramKind::Check)
}

impl Simulator {
    pub(super) fn program_writes(&mut self, host: HostId, tap: Tap, bytes: &[u8]) {
        let unit = self.unit(host);
        unit.tapped_lines += 1;
        if unit.tapped_lines > TAPPED_LINES_MAX {
            return self.program_exited(host, ProgramEnd::Failed(FLOODED.to_string()));
        }
        let line = String::from_utf8_lossy(bytes)
            .trim_end_matches(['\n', '\r'])
            .to_string();
        match tap {
            Tap::Assertions => {
                let is_awaited =
                    unit.phase == Phase::Running && unit.options.ready == Some(Readiness::Sdk);
                let is_ready = is_awaited && !unit.is_ready && is_setup_complete(&line);
                self.report(host, HostEvent::Assertion(line));
                if is_ready {
                    self.on_program_ready(host);
                }
            }
            Tap::History => self.report(host, HostEvent::Operation(line)),
            Tap::Poll(claim) => {
                for event in unit.claims.read_polled(claim, &line) {
                    self.report(host, event);
                }
            }
        }
    }

    /// Starts the check commands, and returns the time by which all of them must have finished.
    pub(crate) fn start_checks(&mut self) -> Time {
        let (now, mut timeout_us) = (self.now, 0);
        if self.has_running_checks() {
            for host in self.program_hosts() {
                let unit = self.unit(host);
                if is_check(unit) {
                    unit.phase = Phase::Backoff(now);
                    timeout_us =
                        timeout_us.max(unit.options.start_timeout_us.unwrap_or(START_TIMEOUT_US));
                    self.schedule_host(host);
                }
            }
        }
        now.plus(timeout_us)
    }

    /// Whether a check command is running or will run.
    pub(crate) fn has_running_checks(&self) -> bool {
        let mut units = self.hosts.iter().flat_map(|hosts| &hosts.programs.units);
        self.has_live_programs() && units.any(|unit| is_check(unit) && unit.phase != Phase::Exited)
    }
}
