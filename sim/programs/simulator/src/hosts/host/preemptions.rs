//! Passes preemptions to a host's processes. They stay in effect when the processes restart.
//!
//! These controls request no step, because no thread can reach a site before the next one.

use super::Host;
use zabsim_programs::{Control, ScriptedPreemption};
use zabsim_types::Time;
use zabsim_types::timeline::{Preemption, PreemptionScript};

/// The preemptions that apply to a host.
#[derive(Default)]
pub(super) struct Preemptions {
    /// The maximum total duration of the random preemptions in each second, or 0 for none.
    budget_ns: u64,
    is_exempt: bool,
    /// The scripted preemptions that have not happened yet.
    scripted: Vec<ScriptedPreemption>,
    /// The steps that began before their time, as (time of the step, time of its beginning).
    early_steps: Vec<(Time, Time)>,
}

impl Host {
    /// Turns off random preemptions. A JVM keeps its agent, which handles deadlocks and spin loops.
    pub(crate) fn exempt_from_preemptions(&mut self) {
        self.preemptions.is_exempt = true;
    }

    /// Passes the current preemptions to processes that have just started.
    pub(super) fn send_preemptions(&mut self) {
        if let budget_ns @ 1.. = self.preemptions.budget_ns {
            self.send_to_processes(Control::RandomPreemptions { budget_ns });
        }
        for script in self.preemptions.scripted.clone() {
            self.send_to_processes(Control::Preempt { script });
        }
    }

    pub(super) fn send_to_processes(&mut self, control: Control) {
        if self.processes.is_some() {
            self.guest.control(control);
        }
    }

    pub(super) fn record_early_step(&mut self, now: Time, at: Time) {
        if self.preemptions.budget_ns > 0 {
            self.preemptions.early_steps.push((at, now));
        }
    }

    /// Returns the latest time at which a control still reaches the step at about `at`.
    fn last_chance_before(&self, at: Time) -> Time {
        /// Conversions between the clocks round by this many microseconds.
        const ROUNDING_US: u64 = 2;
        let mut steps = self.preemptions.early_steps.iter().rev();
        let early = steps.find(|(step, _)| step.0.abs_diff(at.0) <= ROUNDING_US);
        early.map_or(at, |(_, begun)| *begun)
    }

    /// Limits the total duration of the random preemptions in each second. 0 turns them off.
    pub(crate) fn set_preemption_budget(&mut self, budget_ns: u64) {
        if self.options.instruments
            && !self.preemptions.is_exempt
            && std::mem::replace(&mut self.preemptions.budget_ns, budget_ns) != budget_ns
        {
            self.send_to_processes(Control::RandomPreemptions { budget_ns });
        }
    }

    pub(crate) fn script_preemption(&mut self, script: ScriptedPreemption) {
        self.preemptions.scripted.push(script.clone());
        self.send_to_processes(Control::Preempt { script });
    }

    /// Describes a preemption that happens at `now`, and forgets it if it was scripted. The faults
    /// began at `origin`.
    pub(crate) fn complete_preemption(
        &mut self,
        now: Time,
        origin: Time,
        reported: &zabsim_programs::Preemption,
    ) -> Preemption {
        let (mut preemption, script) = (Preemption::default(), &reported.script);
        preemption.thread.clone_from(&reported.thread);
        preemption.site = script.site.clone().unwrap_or_default();
        preemption.location.clone_from(&reported.location);
        preemption.duration_us = script.duration_ns / 1_000;
        if reported.is_random {
            let armed_at = Time(now.0.saturating_sub(reported.armed_for_ns.div_ceil(1_000)));
            let repeat = preemption.random.insert(PreemptionScript::default());
            repeat.at_us = self.last_chance_before(armed_at).since(origin);
            (repeat.thread, repeat.skip) = (script.thread.clone(), script.skip);
        } else {
            self.preemptions.scripted.retain(|it| it.id != script.id);
        }
        preemption
    }

    /// Ends all preemptions, and returns the IDs of the scripted ones that never happened.
    /// `has_scripted` specifies whether a thread may be stopped for long.
    pub(crate) fn end_preemptions(&mut self, has_scripted: bool) -> Vec<u32> {
        let ended = std::mem::take(&mut self.preemptions);
        if has_scripted || ended.budget_ns > 0 {
            self.send_to_processes(Control::EndPreemptions {});
        }
        if has_scripted {
            self.request_step();
        }
        ended.scripted.iter().map(|script| script.id).collect()
    }
}
