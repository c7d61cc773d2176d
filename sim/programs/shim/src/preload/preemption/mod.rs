//! Preempts threads for some virtual time, to expose races.
//!
//! A *site* is a place in the program at which a thread can be preempted. A site is *armed* while a
//! thread that passes it must enter the shim, which then decides whether to preempt the thread. A
//! new site is armed until its first pass, which yields code coverage. Afterward it is armed only
//! while the seed has selected it (`random.rs`) or a scripted preemption waits for it, so most
//! sites cost nothing or one memory read.
//!
//! | Sites | Module | An armed site has |
//! | --- | --- | --- |
//! | System calls | `calls.rs` | Nothing, because every call enters the shim |
//! | Locks and atomics in machine code | `breakpoints.rs` | A breakpoint |
//! | Synchronization and fields in Java | `jvm` | A flag (`agent.rs`), which inserted code reads |
//! | Calls in Python | `python.rs` | A flag, which a profile function reads |
//!
//! The sites belong to the host, but breakpoints and flags are in the memory of each process. A
//! process updates them from `Sites::changes` whenever one of its threads leaves the shim.

mod agent;
mod breakpoints;
mod calls;
mod deadlock;
pub mod jvm;
mod op;
mod python;
mod random;
mod sites;
mod spin_loops;

pub use agent::is_agent_call;
pub use jvm::jvm_exports;

use crate::preload::kernel::link::Hold;
use crate::preload::kernel::preemption::instrumentation::{Instrumentation, Runtime};
use crate::preload::kernel::preemption::sites::SiteIndex;
use crate::preload::prelude::*;
use crate::preload::task::scheduler::CLOCK_COST;
use crate::protocol::{Preemption, ScriptedPreemption};

fn starts_with_any(name: &[u8], starts: &[&str]) -> bool {
    starts.iter().any(|it| name.starts_with(it.as_bytes()))
}

/// Whether Linux's `name` for a thread stands for `wanted`. A name has at most 15 bytes, so
/// programs truncate longer ones. Recent JVMs replace the middle with two dots instead.
fn is_thread_named(name: &[u8], wanted: &[u8]) -> bool {
    match name {
        _ if name.len() < 15 => name == wanted,
        _ if wanted.starts_with(name) => true,
        _ => &name[7..9] == b".." && wanted.starts_with(&name[..7]) && wanted.ends_with(&name[9..]),
    }
}

impl Task {
    fn instrumentation(&mut self) -> &mut Instrumentation {
        &mut self.process().image.instrumentation
    }

    /// Adds a scripted preemption.
    pub fn script_preemption(&mut self, script: ScriptedPreemption) {
        self.preemptions.scripted.push(script);
        self.preemptions.round += 1;
        self.rearm_sites();
    }

    /// Cancels all future preemptions, and resumes the preempted threads.
    pub fn end_preemptions(&mut self) {
        self.preemptions.scripted.clear();
        self.set_preemption_budget(0);
        self.wake_all(Wait::Preempted);
    }

    /// Brings the running process's breakpoints and flags up to date. Call it before a thread
    /// returns to the program.
    pub fn update_instrumentation(&mut self) {
        if !self.setup.instruments || self.scheduler.frozen {
            return;
        }
        let (round, changes) = (self.preemptions.round, self.preemptions.sites.changes.len());
        let state = self.instrumentation();
        let applied = std::mem::replace(&mut state.applied_changes, changes);
        let is_new_round = std::mem::replace(&mut state.round, round) != round;
        self.finish_breakpoint_pass();
        for change in applied..changes {
            let index = self.preemptions.sites.changes[change];
            let is_armed = self.preemptions.sites[index].is_armed;
            self.set_flag(index, is_armed);
            self.set_breakpoints(index, is_armed);
        }
        if is_new_round && self.preemptions.are_active() && self.thread_ids().len() > 1 {
            if python::is_present(self.reentry()) {
                self.instrumentation().runtime = Runtime::Python;
            }
            match self.instrumentation().runtime {
                Runtime::Native => self.instrument_new_code(),
                Runtime::Python => self.hook_python(),
                Runtime::Jvm => {}
            }
        }
    }

    /// Handles the running thread's pass of an armed site.
    fn pass_site(&mut self, index: SiteIndex) {
        if let Some(duration_ns) = self.decide_preemption(index) {
            self.preempt(duration_ns);
        }
    }

    /// Records the running thread's pass of a site. If the thread must be preempted, reports that
    /// and returns the duration.
    fn decide_preemption(&mut self, index: SiteIndex) -> Option<u64> {
        if self.scheduler.frozen {
            return None;
        }
        if self.queues_held_request(index) {
            return Some(Hold::NS);
        }
        let tid = self.tid;
        if self.preemptions.sites.reach(index, tid) {
            self.select_new_site(index);
        }
        let preemption = (self.scripted_at(index)).or_else(|| self.random_at(index));
        self.update_arming(index);
        let mut preemption = preemption?;
        let name = self.site_name(index);
        (preemption.script.site, preemption.location) = (Some(name.name), name.location);
        preemption.thread = self.thread_label(tid);
        let duration_ns = preemption.script.duration_ns;
        self.queue_event(Event::Preempted { preemption });
        Some(duration_ns)
    }

    /// Counts a pass for each scripted preemption that matches, and takes the first that is due.
    fn scripted_at(&mut self, index: SiteIndex) -> Option<Preemption> {
        let (mut due, mut is_other_thread) = (None, false);
        for number in 0..self.preemptions.scripted.len() {
            let thread = self.preemptions.scripted[number].thread.as_deref();
            let name = &self.threads[&self.tid].name;
            let is_thread = thread.is_none_or(|wanted| is_thread_named(name, wanted.as_bytes()));
            if !self.waits_for_site(number, index) {
                continue;
            }
            match &mut self.preemptions.scripted[number].skip {
                _ if !is_thread => is_other_thread = true,
                skip @ 1.. => *skip -= 1,
                0 => due = due.or(Some(number)),
            }
        }
        if is_other_thread && due.is_none() && !self.preemptions.sites[index].is_call() {
            // The site stays armed, so let time advance if the thread spins on it.
            self.charge(1, CLOCK_COST);
        }
        Some(Preemption {
            script: self.preemptions.scripted.remove(due?),
            is_random: false,
            armed_for_ns: 0,
            thread: String::new(),
            location: String::new(),
        })
    }

    /// Whether the scripted preemption at position `number` can happen at the site. Without a
    /// `site`, it happens at a system call.
    fn waits_for_site(&mut self, number: usize, index: SiteIndex) -> bool {
        match self.preemptions.scripted[number].site.is_some() {
            true => {
                self.resolve_site_name(index);
                let wanted = self.preemptions.scripted[number].site.as_deref();
                self.preemptions.sites[index].has_name(wanted.unwrap_or_default())
            }
            false => self.preemptions.sites[index].is_call(),
        }
    }

    /// Arms or disarms a site as its state requires.
    pub fn update_arming(&mut self, index: SiteIndex) {
        let site = &self.preemptions.sites[index];
        let is_armed = !site.is_reached
            || site.choice.is_some()
            || self.may_hold_at(index)
            || self.preemptions.has_stopped_thread
                && self.preemptions.sites.spinning.contains(&index)
            || (0..self.preemptions.scripted.len()).any(|it| self.waits_for_site(it, index));
        self.preemptions.sites.set_armed(index, is_armed);
    }

    fn rearm_sites(&mut self) {
        (0..self.preemptions.sites.len()).for_each(|index| self.update_arming(index));
    }

    /// Stops the running thread. Signals wait until it continues, as they do on Linux.
    fn preempt(&mut self, duration_ns: u64) {
        self.arm_spin_loops(true);
        self.block(Wait::Preempted, Some(self.after(duration_ns)));
        self.arm_spin_loops(self.preempted_until() > 0);
        self.thread().yields_on_wake = true;
    }

    /// Returns the time at which the last current preemption ends, or 0 if there is none.
    pub fn preempted_until(&self) -> u64 {
        let preempted = self
            .threads
            .values()
            .filter(|it| it.wait == Wait::Preempted);
        let ends = preempted.map(|thread| self.virtual_time_of(thread.deadline));
        ends.max().unwrap_or(0)
    }

    /// Returns a thread's name, or its ID if it still has the name of its executable.
    fn thread_label(&self, tid: Pid) -> String {
        let thread = &self.threads[&tid];
        match thread.is_named {
            true => {
                let name = String::from_utf8_lossy(&thread.name);
                // Linux cuts a name such as Python's "Thread-1 (worker)" after 15 bytes.
                let cut = name
                    .rsplit_once(" (")
                    .filter(|(_, rest)| !rest.contains(')'));
                cut.map_or(&*name, |(start, _)| start).into()
            }
            false => tid.to_string(),
        }
    }
}
