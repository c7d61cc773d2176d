//! Stops the event loop for a [`Debugger`](crate::debugger::Debugger), and implements the
//! debugger's view of the run.

use crate::debugger::{HostState, StoppedRun};
use crate::environment::external::ExternalInput;
use crate::simulator::Simulator;
use zabsim_programs::Program;
use zabsim_types::Time;

impl Simulator {
    /// Runs to each of the debugger's stops at or before `until`. Returns `true` if the run ended
    /// on the way, in which case the caller must handle no further event.
    #[cold]
    pub(in crate::simulator) fn run_to_stops(&mut self, until: Time) -> bool {
        while let Some(debugger) = self.control.debugger()
            && debugger.stop_at <= until
            && !debugger.is_stopping
        {
            debugger.is_stopping = true;
            let stop_at = debugger.stop_at;
            self.advance(stop_at);
            if self.is_over() {
                return true;
            }
            let debugger = self
                .control
                .debugger()
                .expect("the debugger stays attached");
            // Move the callback out temporarily, because it needs the whole simulator.
            let mut on_stop = std::mem::replace(&mut debugger.on_stop, Box::new(|_| None));
            let next = on_stop(self);
            let debugger = self
                .control
                .debugger()
                .expect("the debugger stays attached");
            (debugger.on_stop, debugger.is_stopping) = (on_stop, false);
            match next {
                Some(next) if next > stop_at => debugger.stop_at = next,
                _ => self
                    .control
                    .halt_at_limitation("the run", "the debugger has ended it"),
            }
            if self.is_over() {
                return true;
            }
        }
        false
    }
}

impl StoppedRun for Simulator {
    fn now(&self) -> Time {
        self.now
    }

    fn next_event_at(&self) -> Option<Time> {
        self.queue.next_at()
    }

    fn trace_hash(&self) -> u64 {
        self.recorder.trace().hash_so_far()
    }

    fn inputs(&self) -> &[(Time, ExternalInput)] {
        self.clients.inputs()
    }

    fn hosts(&self) -> Vec<(String, HostState)> {
        let hosts = self.hosts.iter();
        let hosts = hosts.flat_map(|hosts| hosts.names.iter().zip(&hosts.machines));
        let states = hosts.filter_map(|(name, host)| Some((name.clone(), host.as_ref()?.state())));
        states.collect()
    }

    fn program(&mut self, name: &str) -> Option<&mut Program> {
        let host = self.hosts.as_ref()?.host_named(name)?;
        self.host(host).idle_program()
    }

    fn wake(&mut self, name: &str) {
        if let Some(host) = self.hosts.as_ref().and_then(|it| it.host_named(name)) {
            self.host(host).wake();
            self.schedule_host(host);
        }
    }

    fn advance(&mut self, until: Time) {
        match self.clients.accept_external() {
            true => self.run_with_external(until),
            false => self.run_until(until),
        }
    }
}
