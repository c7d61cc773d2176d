//! Reports the preemptions and deadlocks of the threads of programs and real servers.

use super::present;
use crate::environment::host_event::HostEvent;
use crate::simulator::Simulator;
use crate::spec::Action;
use zabsim_machine::internal::HostId;
use zabsim_programs::Event;
use zabsim_types::diagnosis;
use zabsim_types::internal::run::Topic;
use zabsim_types::timeline::TimelineEvent;

impl Simulator {
    /// Ends all preemptions for good, and warns about the listed ones that never happened. After a
    /// rebuild, a shrunk race could otherwise pass only because its site has moved.
    pub(super) fn heal_preemptions(&mut self) {
        let hosts = present(&mut self.hosts);
        for (host, fault) in hosts.end_preemptions(&mut self.queue, self.now, &self.plan) {
            let fault = &self.plan.faults[fault];
            if matches!(fault.action, Action::Preempt { is_optional, .. } if is_optional) {
                continue;
            }
            let summary = format!(
                "{} stopped no thread, because none reached its site; check `site` and `thread`",
                fault.label
            );
            match self.hosts().is_server(host) {
                true => {
                    let warning = TimelineEvent::Warning { summary };
                    self.log_event(Topic::Process, self.servers[host].id, &warning);
                }
                false => self.instance(host).late_warnings.push(summary),
            }
        }
    }

    /// Reports a host's event if it concerns threads.
    pub(super) fn observe_threads(&mut self, host: HostId, event: &Event) {
        let (now, is_server) = (self.now, self.hosts().is_server(host));
        match event {
            Event::Preempted { preemption } => {
                let origin = self.faults.origin().unwrap_or_default();
                let preemption = self.host(host).complete_preemption(now, origin, preemption);
                match is_server {
                    true => {
                        self.log_preemption(self.servers[host].id.to_string().into(), preemption)
                    }
                    false => self.report(host, HostEvent::Preempted(preemption)),
                }
            }
            Event::Instrumented { method } if is_server => {
                let method = method.clone();
                let event = TimelineEvent::Instrumented { method };
                self.log_event(Topic::Process, self.servers[host].id, &event);
            }
            Event::Instrumented { method } => {
                self.report(host, HostEvent::Instrumented(method.clone()));
            }
            Event::Deadlock { threads, is_cycle } => {
                // The names of threads can contain control characters.
                let threads = threads.replace(char::is_control, " ");
                if !is_server {
                    self.instance(host)
                        .observe_deadlock(now, threads, *is_cycle);
                } else if *is_cycle {
                    let id = self.servers[host].id;
                    let failure = diagnosis!("server-deadlock", "{id} is deadlocked: {threads}");
                    self.control.halt_at_panic(failure);
                }
            }
            Event::DeadlockEnded {} if !is_server => self.instance(host).end_deadlock(),
            _ => {}
        }
    }
}
