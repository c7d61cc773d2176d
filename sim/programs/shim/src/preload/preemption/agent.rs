//! The interface between the shim's kernel and its *agents*, the parts that a JVM or CPython calls.
//!
//! An agent runs on the program's stack like the program's own code, so it must not allocate or
//! access the shim's heap. It reads one *flag* for each site, which is 0 while the site is armed,
//! and makes pseudo system calls for everything else.

use super::op::{self, FLAGS_MAX};
use crate::preload::kernel::preemption::sites::SiteIndex;
use crate::preload::prelude::*;

/// The virtual time that [`op::COMPUTE`] takes, in nanoseconds.
const COMPUTE_NS: u64 = MILLISECOND;
/// The time between two returns of [`op::WAIT`], in nanoseconds.
const WAIT_NS: u64 = SECOND;

pub fn is_agent_call(call: usize) -> bool {
    (op::FLAGS..=op::CLOCK_MS).contains(&call)
}

impl Task {
    /// Handles a pseudo system call of an agent.
    pub fn agent_call(&mut self, call: usize, [first, second, ..]: [usize; 6]) -> SysResult {
        self.publish_progress();
        match call {
            op::FLAGS => return self.map_flags(),
            op::PASS if first < self.preemptions.sites.len() => {
                return Ok(self.decide_preemption(first).unwrap_or(0) as usize);
            }
            op::PREEMPT => self.preempt(first as u64),
            op::COMPUTE => self.advance(COMPUTE_NS),
            op::APPEND => self.thread().agent_buffer.extend(user::string(first)?),
            op::TAKE => return user::write_slice(first, &self.take_agent_buffer()),
            op::INSTRUMENT_CLASS => {
                let bytes = user::read_slice(first, second)?;
                let class = super::jvm::instrument_class(&mut self.preemptions.sites, &bytes);
                self.thread().agent_buffer = class.unwrap_or_default();
                return Ok(self.thread().agent_buffer.len());
            }
            op::SITES_CLASS => {
                let class = super::jvm::sites_class(self.map_flags()?);
                self.thread().agent_buffer = class;
                return Ok(self.thread().agent_buffer.len());
            }
            op::JVM_STARTED if first == 1 => self.report_instrumentation("JVM agent 1"),
            op::JVM_STARTED if self.is_standby() => self.abandon_standby(),
            op::JVM_STARTED => self.warn_of_missing_sites("the agent needs HotSpot 9 or newer"),
            op::WAIT => {
                self.block(Wait::Agent, Some(self.after(WAIT_NS)));
                return Ok(match self.instrumentation().pending_stall {
                    Some((tid, Output::Busy { .. })) => {
                        self.read_clock(Clock::ThreadCpu(tid)).max(1) as usize
                    }
                    Some(_) => 1,
                    None => 0,
                });
            }
            op::WAKE => _ = self.wake_agent(),
            op::DEADLOCK if self.thread().agent_buffer.is_empty() => self.retract_deadlock(),
            op::DEADLOCK => {
                // The JVM prefixes a frame with the name of the application's class loader.
                let cycle = String::from_utf8_lossy(&self.take_agent_buffer()).replace("app//", "");
                self.report_deadlock(cycle, true);
            }
            op::STALLED => {
                let stack = String::from_utf8_lossy(&self.take_agent_buffer()).replace("app//", "");
                let (_, reason) = self.instrumentation().pending_stall.take().ok_or(EINVAL)?;
                self.queue_output(reason);
                self.flush_report();
                self.finish(Output::Stack { stack })
            }
            op::CLASS_LOADED => self.observe_class(&user::string(first)?, second as u32),
            op::NEXT_CLASS => return self.write_next_class(first, second),
            op::PRELOADED if self.is_standby() => {
                self.await_takeover();
                return Ok(1);
            }
            op::PRELOADED => {}
            op::CLOCK_MS => {
                let clock = if first == 1 {
                    Clock::Monotonic
                } else {
                    Clock::Wall
                };
                return Ok((self.read_clock(clock) / MILLISECOND) as usize);
            }
            op::PYTHON_SITE => return Ok(self.python_site(&user::string(first)?, second)),
            _ => return Err(EINVAL),
        }
        Ok(0)
    }

    fn take_agent_buffer(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.thread().agent_buffer)
    }

    fn map_flags(&mut self) -> SysResult {
        if let Some(address) = self.instrumentation().flags {
            return Ok(address);
        }
        let address = self.map_anonymous(FLAGS_MAX, PROT_READ | PROT_WRITE, 0)?;
        let state = self.instrumentation();
        (state.flags, state.applied_changes) = (Some(address), 0);
        Ok(address)
    }

    pub(super) fn set_flag(&mut self, index: SiteIndex, is_armed: bool) {
        if let Some(flags) = self.instrumentation().flags.filter(|_| index < FLAGS_MAX) {
            let _ = user::write(flags + index, u8::from(!is_armed));
        }
    }

    /// Wakes the thread of the running process's agent. Returns `false` if none is waiting.
    fn wake_agent(&mut self) -> bool {
        let pid = self.pid;
        let mut threads = self.threads.values_mut();
        let agent = threads.find(|it| it.pid == pid && it.wait == Wait::Agent);
        agent.map(|agent| agent.wake(Woken::Event)).is_some()
    }

    /// Asks the JVM's agent to end the program with `reason` and a Java stack. The stalled thread
    /// must continue, because the JVM reads a stack only at a safepoint. Returns `false` if there
    /// is no such agent, or if it has already been asked.
    pub fn request_java_stack(&mut self, reason: &Output) -> bool {
        if !self.wake_agent() {
            return false;
        }
        self.instrumentation().pending_stall = Some((self.tid, reason.clone()));
        self.scheduler.restart_busy_period();
        self.publish_progress();
        // The JVM's own threads need this time to request the safepoint.
        self.block(Wait::Sleep, Some(self.after(MILLISECOND)));
        true
    }

    /// Reports how the running process's code is instrumented.
    pub(super) fn report_instrumentation(&mut self, method: &str) {
        let method = method.into();
        self.queue_event_once(Event::Instrumented { method });
    }

    /// Warns that the running process's code has no sites, because of `reason`.
    pub fn warn_of_missing_sites(&mut self, reason: &str) {
        let message = format!("threads are preempted only at system calls, because {reason}");
        self.queue_event_once(Event::Warning { message });
    }
}
