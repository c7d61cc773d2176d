//! Lists the threads of the programs.
//!
//! The shim knows the native threads, and listing them does not change a run. Only Go's runtime
//! knows the goroutines, and it exits after printing them, so they are listed when the run ends.

use super::thread_states::{GoStacks, Thread};
use super::{Host, Hosts};
use crate::debugger::HostState;
use std::sync::mpsc;
use zabsim_machine::HostId;
use zabsim_programs::Program;
use zabsim_programs::debug::{Inspector, Language, ThreadState, stacks};

impl Hosts {
    /// Returns the threads of each copy of a program, or `None` for a copy that is not running.
    pub(crate) fn threads(&mut self) -> Vec<Option<Vec<Thread>>> {
        let hosts = self.program_hosts();
        hosts
            .map(|host| self.machines[host].as_mut()?.threads())
            .collect()
    }

    /// Returns a channel that receives the stacks of the Go programs when the run ends.
    pub(crate) fn request_go_stacks(&mut self) -> GoStacks {
        let (sender, receiver) = mpsc::channel();
        self.go_stacks = Some(sender);
        receiver
    }

    /// Sends the stacks of `host` if they were requested, and returns them. That kills its program.
    pub(super) fn send_go_stacks(&mut self, host: HostId) -> Option<String> {
        let (sender, guest) = (
            self.go_stacks.as_ref()?,
            &mut self.machines[host].as_mut()?.guest,
        );
        guest.finish_step();
        let program = guest.program()?;
        go_processes(program).first()?;
        let text = stacks(program).ok()?;
        _ = sender.send((host - self.servers, text.clone()));
        Some(text)
    }
}

impl Host {
    fn threads(&mut self) -> Option<Vec<Thread>> {
        matches!(self.state(), HostState::Running | HostState::Stepping).then_some(())?;
        self.guest.inspect("threads", |program| {
            let (states, go) = (Inspector(program).threads().ok()?, go_processes(program));
            let count = |pid| states.iter().filter(|state| state.pid == pid).count();
            let thread = |state: &ThreadState| Thread {
                name: state.name.clone(),
                age_us: state.age_ns / 1_000,
                wait_us: state.wait_ns / 1_000,
                longest_wait_us: state.longest_wait_ns / 1_000,
                is_alone: count(state.pid) == 1,
            };
            let native = states.iter().filter(|state| !go.contains(&state.pid));
            Some(native.map(thread).collect())
        })
    }
}

/// Returns the IDs of the processes that run Go.
fn go_processes(program: &mut Program) -> Vec<i32> {
    let processes = Inspector(program).processes().into_iter().flatten();
    let go = processes.filter(|process| process.language == Language::Go);
    go.map(|process| process.pid).collect()
}
