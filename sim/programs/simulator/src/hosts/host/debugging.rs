//! A debugger's access to a host's processes.

use super::{Effect, Host};
use crate::debugger::HostState;
use zabsim_programs::Program;

impl Host {
    /// Returns the state of the processes, without waiting for a step that is in progress.
    pub(crate) fn state(&self) -> HostState {
        let is_exit = |effect: &Effect| matches!(effect, Effect::Exit(_) | Effect::Limitation(_));
        match &self.processes {
            Some(_) if self.pause_count > 0 => HostState::Paused,
            Some(processes) if processes.step_started_at.is_some() => HostState::Stepping,
            Some(_) => HostState::Running,
            None if self.effects.iter().any(|(_, effect)| is_exit(effect)) => HostState::Exiting,
            None => HostState::Down,
        }
    }

    /// Waits for the current step, and returns the processes unless they have ended.
    pub(crate) fn idle_program(&mut self) -> Option<&mut Program> {
        self.collect_step();
        self.guest.program()
    }

    /// Makes the host runnable, because a debugger has unblocked one of its threads.
    pub(crate) fn wake(&mut self) {
        self.request_step();
    }
}
