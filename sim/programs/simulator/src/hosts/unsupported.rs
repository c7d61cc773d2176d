//! Stubs that replace the `hosts` module on platforms that cannot run programs or real servers.
//! Adding programs fails with an error, and every other method does nothing.

#[path = "resources.rs"]
mod resources;
#[path = "thread_states.rs"]
mod thread_states;

pub(crate) use resources::HostResources;
pub(crate) use thread_states::{GoStacks, Thread};

use crate::debugger::{HostState, StoppedRun};
use crate::spec::programs::ProgramSpec;
use std::collections::BTreeMap;
use std::sync::Arc;
use zabsim_engine::environment::external::ExternalInput;
use zabsim_engine::environment::program::Program;
use zabsim_engine::simulator::Simulator;
use zabsim_engine::simulator::host_interface::HostSet;
use zabsim_engine::spec::limits::Capture;
use zabsim_engine::spec::{FaultSelection, Plan};
use zabsim_machine::supervisor::{self, Supervisor};
use zabsim_types::{Error, Time};

/// Uninhabited, because hosts cannot exist on this platform.
pub(crate) enum Hosts {}

/// Uninhabited, like [`Hosts`].
pub(crate) enum HostsCheckpoint {}

#[derive(Clone, Default)]
pub(crate) struct Preloads;

#[derive(Clone, Default)]
pub(crate) struct StartImages;

impl StartImages {
    pub(crate) fn clear(&self) {}
}

#[derive(Clone, Default)]
pub(crate) enum CheckpointUse {
    #[default]
    None,
    Take(Option<Arc<HostsCheckpoint>>),
    Restore(Vec<Arc<HostsCheckpoint>>),
}

pub(crate) fn checkpoint_budget_bytes() -> u64 {
    0
}

impl HostsCheckpoint {
    pub(crate) fn memory_bytes(&self) -> u64 {
        match *self {}
    }
}

impl Hosts {
    pub(crate) fn of(_: Option<&dyn HostSet>) -> Option<&Hosts> {
        None
    }
    pub(crate) fn of_mut(_: &mut Option<Box<dyn HostSet>>) -> Option<&mut Hosts> {
        None
    }
    pub(crate) fn downcast(_: &mut dyn HostSet) -> &mut Hosts {
        unreachable!("no run has hosts")
    }
    pub(crate) fn freeze(&mut self) -> Result<HostsCheckpoint, Error> {
        match *self {}
    }
    pub(crate) fn restore(&mut self, _: &HostsCheckpoint) -> Result<(), Error> {
        match *self {}
    }
    pub(crate) fn may_freeze(&mut self) -> bool {
        match *self {}
    }
    pub(crate) fn may_reach(&mut self, _: &HostsCheckpoint) -> bool {
        match *self {}
    }
    pub(crate) fn has_reached(&mut self, _: &HostsCheckpoint) -> bool {
        match *self {}
    }
    pub(crate) fn supervisor(&self) -> &Supervisor {
        match *self {}
    }
    pub(crate) fn listening_ports(&mut self) -> Vec<Vec<u16>> {
        match *self {}
    }
    pub(crate) fn threads(&mut self) -> Vec<Option<Vec<Thread>>> {
        match *self {}
    }
    pub(crate) fn request_go_stacks(&mut self) -> GoStacks {
        match *self {}
    }
    pub(crate) fn take_server_logs(&mut self) -> BTreeMap<String, Vec<u8>> {
        match *self {}
    }
    pub(crate) fn finish(&mut self, _: Time, _: &Capture) -> Vec<String> {
        match *self {}
    }
    pub(crate) fn capture_fault_coverage(&mut self, _: u64, _: &Capture) {}
    pub(crate) fn protect_outside_files(&mut self) {}
    pub(crate) fn take_preloads(&mut self) -> Preloads {
        Preloads
    }
    pub(crate) fn discard_tapes(&mut self) {}
}

pub(crate) struct Driver<'a>(&'a mut Simulator);

impl Driver<'_> {
    pub(crate) fn new(simulator: &mut Simulator) -> Driver<'_> {
        Driver(simulator)
    }
    pub(crate) fn add_programs(
        &mut self,
        _: Vec<ProgramSpec>,
        _: Option<&Preloads>,
        _: HostResources,
    ) -> Result<(), Error> {
        Err(
            "cannot be started: programs require x86-64 Linux with glibc; use `zabsim serve`"
                .into(),
        )
    }
    pub(crate) fn add_real_servers(&mut self, _: &HostResources, _: fn(&Plan, Program)) {}
    pub(crate) fn start_aiming(&mut self, _: FaultSelection) {}
    pub(crate) fn aim_timed_fault(&mut self) -> Option<Time> {
        None
    }
    pub(crate) fn supervise(&mut self, _: supervisor::Input) {}
    pub(crate) fn set_unstartable(&mut self, _: std::collections::BTreeSet<usize>) {}
    pub(crate) fn finish_programs(&mut self, _: bool) {}
}

impl StoppedRun for Driver<'_> {
    fn now(&self) -> Time {
        self.0.now
    }
    fn next_event_at(&self) -> Option<Time> {
        self.0.queue.next_at()
    }
    fn trace_hash(&self) -> u64 {
        self.0.recorder.trace().hash_so_far()
    }
    fn inputs(&self) -> &[(Time, ExternalInput)] {
        self.0.clients.inputs()
    }
    fn hosts(&self) -> Vec<(String, HostState)> {
        Vec::new()
    }
    fn wake(&mut self, _: &str) {}
    fn advance(&mut self, until: Time) {
        self.0.advance(until);
    }
}
