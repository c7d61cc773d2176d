//! Reports the preemptions and deadlocks of the threads of programs and real servers.

use super::{Driver, present};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::spec::Action;
use zabsim_machine::HostId;
use zabsim_programs::Event;
use zabsim_types::diagnosis;
use zabsim_types::run::Topic;
use zabsim_types::timeline::TimelineEvent;

impl Driver<'_> {
    /// Ends all preemptions for good, and warns about the listed ones that never happened. After a
    /// rebuild, a shrunk race could otherwise pass only because its site has moved.
    pub(super) fn heal_preemptions(&mut self) {
        let hosts = present(&mut self.simulator.hosts);
        for (host, fault) in hosts.end_preemptions(
            &mut self.simulator.queue,
            self.simulator.now,
            &self.simulator.plan,
        ) {
            let fault = &self.simulator.plan.faults[fault];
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
                    self.simulator.recorder.log_event(
                        self.simulator.now,
                        Topic::Process,
                        self.simulator.servers[host].id,
                        &warning,
                    );
                }
                false => self.instance(host).late_warnings.push(summary),
            }
        }
    }

    /// Reports a host's event if it concerns threads.
    pub(super) fn observe_threads(&mut self, host: HostId, event: &Event) {
        let (now, is_server) = (self.simulator.now, self.hosts().is_server(host));
        match event {
            Event::Preempted { preemption } => {
                let origin = self.simulator.faults.origin().unwrap_or_default();
                let preemption = self.host(host).complete_preemption(now, origin, preemption);
                match is_server {
                    true => {
                        let name = self.simulator.servers[host].id.to_string().into();
                        self.simulator
                            .client_context()
                            .log_preemption(name, preemption);
                    }
                    false => self.report(host, HostEvent::Preempted(preemption)),
                }
            }
            Event::Instrumented { method } if is_server => {
                let method = method.clone();
                let event = TimelineEvent::Instrumented { method };
                self.simulator.recorder.log_event(
                    self.simulator.now,
                    Topic::Process,
                    self.simulator.servers[host].id,
                    &event,
                );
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
                    let id = self.simulator.servers[host].id;
                    let failure = diagnosis!(ServerDeadlock, "{id} is deadlocked: {threads}");
                    self.simulator.control.halt_at_panic(failure);
                }
            }
            Event::Crashed { stack } if !is_server => {
                self.report(host, HostEvent::Crashed(stack.clone()))
            }
            Event::DeadlockEnded {} if !is_server => self.instance(host).end_deadlock(),
            _ => {}
        }
    }
}
