//! Decides whether the threads of a host are deadlocked. A program can still end a cycle, for
//! example by interrupting a thread, so a deadlock counts only if it lasts until the program ends.

use crate::environment::host_event::HostEvent;
use crate::simulator::Simulator;
use crate::spec::ProgramKind;
use zabsim_machine::internal::HostId;
use zabsim_programs::Event;
use zabsim_types::diagnosis;

/// The time for which a program's deadlock must have lasted, in microseconds.
const DEADLOCK_US_MIN: u64 = 5_000_000;

impl Simulator {
    /// Tracks a host's event if it concerns a deadlock.
    pub(super) fn observe_deadlock(&mut self, host: HostId, event: &Event) {
        match (event, self.is_server(host)) {
            (Event::Deadlock { threads, is_cycle }, true) if *is_cycle => {
                let (id, threads) = (self.servers[host].id, on_one_line(threads));
                let failure = diagnosis!("server-deadlock", "{id} is deadlocked: {threads}");
                self.control.halt_at_panic(failure);
            }
            (Event::Deadlock { threads, is_cycle }, false) => {
                let (now, unit) = (self.now, self.unit(host));
                // A service may wait for a signal, but a job must finish without one.
                if *is_cycle
                    || matches!(
                        unit.options.kind,
                        Some(ProgramKind::Job | ProgramKind::Check)
                    )
                {
                    unit.deadlock.get_or_insert((now, on_one_line(threads)));
                }
            }
            (Event::DeadlockEnded {}, false) => self.unit(host).deadlock = None,
            _ => {}
        }
    }

    /// Reports a program's deadlock if it has one. Call it when the program fails or is killed.
    pub(super) fn confirm_deadlock(&mut self, host: HostId) {
        if let Some((since, threads)) = self.unit(host).deadlock.take()
            && self.now.since(since) >= DEADLOCK_US_MIN
        {
            self.report(host, HostEvent::Deadlocked { since, threads });
        }
    }
}

/// Replaces the control characters that the names of threads can contain.
fn on_one_line(text: &str) -> String {
    text.replace(char::is_control, " ")
}
