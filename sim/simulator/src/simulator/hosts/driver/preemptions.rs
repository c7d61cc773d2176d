//! Starts and ends the preemptions of programs and real servers, and reports those that happen. The
//! shim chooses the random ones. Like other faults, they occur only between the end of startup and
//! the heal.

use crate::environment::host_event::HostEvent;
use crate::simulator::Simulator;
use crate::spec::Action;
use crate::spec::limits::PREEMPTION_BUDGET_US_MAX;
use zabsim_machine::internal::HostId;
use zabsim_programs::{Event, ScriptedPreemption};
use zabsim_types::Time;
use zabsim_types::internal::run::Topic;
use zabsim_types::timeline::{Preemption, PreemptionScript, TimelineEvent};

/// A seed has no random preemptions if dividing it by this number leaves 1. The default seed
/// therefore shows a program undisturbed.
const SEEDS_PER_UNDISTURBED_RUN: u64 = 4;

/// The preemptions of each second total at most a tick divided by this number. A client gives up on
/// its connection a third of its session timeout early, and that timeout is at least two ticks.
const TICK_DIVISOR: u64 = 5;

impl Simulator {
    /// Turns the random preemptions on or off, as the phase of the run and its seed require.
    pub(in crate::simulator) fn update_random_preemptions(&mut self) {
        let are_on = self.plan.has_random_preemptions
            && self.faults.origin().is_some()
            && !self.faults.are_healed()
            && self.branches.seed % SEEDS_PER_UNDISTURBED_RUN != 1;
        let tick_us = u64::from(self.plan.ensemble.tick_ms) * 1_000;
        let budget_us = (tick_us / TICK_DIVISOR).min(PREEMPTION_BUDGET_US_MAX);
        let machines = self.hosts.iter_mut().flat_map(|hosts| &mut hosts.machines);
        for machine in machines.flatten() {
            machine.set_preemption_budget(if are_on { budget_us * 1_000 } else { 0 });
        }
    }

    /// Passes the `preempt` fault with this index in the plan to a host.
    pub(in crate::simulator) fn script_preemption(&mut self, host: HostId, fault: usize) {
        if let Action::Preempt {
            by_us,
            site,
            thread,
            skip,
            ..
        } = &self.plan.faults[fault].action
            && self.has_machine(host)
        {
            let script = ScriptedPreemption {
                id: fault as u32,
                site: site.as_deref().map(String::from),
                thread: thread.as_deref().map(String::from),
                skip: *skip,
                duration_ns: by_us.saturating_mul(1_000),
            };
            self.host(host).script_preemption(script);
        }
    }

    /// Ends the preemptions of all hosts. Returns each `preempt` fault that never stopped a thread.
    pub(in crate::simulator) fn end_preemptions(&mut self) -> Vec<(HostId, usize)> {
        let mut faults = self.plan.faults.iter();
        let has_scripted = faults.any(|fault| matches!(fault.action, Action::Preempt { .. }));
        let mut missed = Vec::new();
        for host in 0..self.hosts.as_ref().map_or(0, |hosts| hosts.machines.len()) {
            if self.has_machine(host) {
                let ids = self.host(host).end_preemptions(has_scripted);
                missed.extend(ids.into_iter().map(|id| (host, id as usize)));
                self.schedule_host(host);
            }
        }
        missed
    }

    /// Ends all preemptions for good, and warns about the listed ones that never happened. After a
    /// rebuild, a shrunk race could otherwise pass only because its site has moved.
    pub(super) fn heal_preemptions(&mut self) {
        for (host, fault) in self.end_preemptions() {
            let fault = &self.plan.faults[fault];
            let summary = format!(
                "{} stopped no thread, because none reached its site; check `site` and `thread`",
                fault.label
            );
            match self.is_server(host) {
                true => self.log_server_warning(host, summary),
                false => self.unit(host).late_warnings.push(summary),
            }
        }
    }

    fn log_server_warning(&mut self, server: HostId, summary: String) {
        let warning = TimelineEvent::Warning { summary };
        self.log_event(Topic::Process, self.servers[server].id, &warning);
    }

    /// Reports a host's event if it concerns threads.
    pub(super) fn observe_threads(&mut self, host: HostId, event: &Event) {
        let is_server = self.is_server(host);
        match event {
            Event::Preempted { preemption } => {
                let preemption = self.describe_preemption(host, preemption);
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
            _ => self.observe_deadlock(host, event),
        }
    }

    fn describe_preemption(
        &mut self,
        host: HostId,
        reported: &zabsim_programs::Preemption,
    ) -> Preemption {
        let (mut preemption, script) = (Preemption::default(), &reported.script);
        preemption.thread.clone_from(&reported.thread);
        preemption.site = script.site.clone().unwrap_or_default();
        preemption.location.clone_from(&reported.location);
        preemption.duration_us = script.duration_ns / 1_000;
        if reported.is_random {
            let origin = self.faults.origin().unwrap_or_default();
            let armed_at = Time(
                self.now
                    .0
                    .saturating_sub(reported.armed_for_ns.div_ceil(1_000)),
            );
            let repeat = preemption.random.insert(PreemptionScript::default());
            repeat.at_us = self.host(host).last_chance_before(armed_at).since(origin);
            (repeat.thread, repeat.skip) = (script.thread.clone(), script.skip);
        } else {
            self.host(host).complete_preemption(script.id);
        }
        preemption
    }
}
