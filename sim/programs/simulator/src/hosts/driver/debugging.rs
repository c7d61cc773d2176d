//! Implements a debugger's view of a stopped run.

use super::Driver;
use crate::debugger::{HostState, StoppedRun};
use crate::hosts::Hosts;
use zabsim_engine::environment::external::ExternalInput;
use zabsim_programs::Program;
use zabsim_types::Time;

impl StoppedRun for Driver<'_> {
    fn now(&self) -> Time {
        self.simulator.now
    }

    fn next_event_at(&self) -> Option<Time> {
        self.simulator.queue.next_at()
    }

    fn trace_hash(&self) -> u64 {
        self.simulator.recorder.trace().hash_so_far()
    }

    fn inputs(&self) -> &[(Time, ExternalInput)] {
        self.simulator.clients.inputs()
    }

    fn hosts(&self) -> Vec<(String, HostState)> {
        let hosts = Hosts::of(self.simulator.hosts.as_deref()).into_iter();
        let hosts = hosts.flat_map(|hosts| hosts.names.iter().zip(&hosts.machines));
        let states = hosts.filter_map(|(name, host)| Some((name.clone(), host.as_ref()?.state())));
        states.collect()
    }

    fn program(&mut self, name: &str) -> Option<&mut Program> {
        let host = Hosts::of(self.simulator.hosts.as_deref())?.host_named(name)?;
        self.host(host).idle_program()
    }

    fn wake(&mut self, name: &str) {
        if let Some(host) =
            Hosts::of(self.simulator.hosts.as_deref()).and_then(|hosts| hosts.host_named(name))
        {
            self.host(host).wake();
            self.schedule_host(host);
        }
    }

    fn advance(&mut self, until: Time) {
        self.simulator.advance(until);
    }
}
