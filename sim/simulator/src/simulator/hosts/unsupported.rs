//! Stubs that replace the `hosts` module on platforms that cannot run programs or real servers.
//! Adding programs fails with an error, and every other method does nothing.

use super::Simulator;
use crate::environment::event_queue::Queue;
use crate::environment::host_event::{HostOrder, NetworkOrder};
use crate::environment::network::Item;
use crate::environment::program::Program;
use crate::environment::server_process::ServerProcess;
use crate::spec::limits::Capture;
use crate::spec::programs::ProgramSpec;
use crate::spec::{FaultSelection, Plan};
use std::collections::BTreeMap;
use std::sync::Arc;
use zabsim_machine::internal::supervisor;
use zabsim_machine::internal::supervisor::Supervisor;
use zabsim_types::Time;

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

#[derive(Default)]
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
    pub(crate) fn freeze(&mut self) -> Result<HostsCheckpoint, String> {
        match *self {}
    }
    pub(crate) fn restore(&mut self, _: &HostsCheckpoint) -> Result<(), String> {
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
    pub(crate) fn pod_settings(&self, _: usize) -> Option<&crate::spec::PodSettings> {
        None
    }
    pub(crate) fn remove_container(&mut self, _: zabsim_types::Time, _: usize) {}
    pub(crate) fn is_pod_ready(&self, _: usize) -> bool {
        true
    }
    pub(crate) fn is_aiming(&self) -> bool {
        match *self {}
    }
    pub(crate) fn accepts_client(&self, _: usize, _: u32) -> bool {
        match *self {}
    }
    pub(crate) fn is_session_closer(&self, _: u32) -> bool {
        match *self {}
    }
    pub(crate) fn step_session_closer(&mut self, _: u32, _: Item) -> Option<Item> {
        match *self {}
    }
    pub(crate) fn take_server_logs(&mut self) -> BTreeMap<String, Vec<u8>> {
        match *self {}
    }
    pub(crate) fn finish(&mut self, _: Time, _: &Capture) -> Vec<String> {
        match *self {}
    }
    pub(crate) fn order_network(
        &mut self,
        _: Time,
        _: NetworkOrder<'_>,
        _: &[ServerProcess],
    ) -> Option<usize> {
        match *self {}
    }
    pub(crate) fn order_host(&mut self, _: &mut Queue, _: Time, _: usize, _: HostOrder) {}
    pub(crate) fn schedule_changed(&mut self, _: &mut Queue, _: Time, _: bool) {}
    pub(crate) fn start_aiming(&mut self, _: &Plan, _: u64, _: FaultSelection) {}
    pub(crate) fn capture_fault_coverage(&mut self, _: u64, _: &Capture) {}
    pub(crate) fn set_preemption_budget(&mut self, _: u64) {}
    pub(crate) fn script_preemption(&mut self, _: &Plan, _: usize, _: usize) {}
    pub(crate) fn end_preemptions(&mut self, _: &mut Queue, _: Time, _: &Plan) {}
    pub(crate) fn use_jvm_images(&mut self, _: &Plan) {}
    pub(crate) fn reseed(&mut self, _: u64) {}
    pub(crate) fn protect_outside_files(&mut self) {}
    pub(crate) fn take_preloads(&mut self) -> Preloads {
        Preloads
    }
    pub(crate) fn discard_tapes(&mut self) {}
}

impl Simulator {
    pub(crate) fn add_programs(
        &mut self,
        _: Vec<ProgramSpec>,
        _: Option<&Preloads>,
    ) -> Result<(), String> {
        Err(
            "cannot be started: programs require x86-64 Linux with glibc; use `zabsim serve`"
                .into(),
        )
    }
    pub(super) fn run_to_stops(&mut self, _: Time) -> bool {
        false
    }

    pub(super) fn host_due(&mut self, _: usize) -> bool {
        false
    }
    pub(crate) fn add_real_servers(&mut self, _: fn(&Plan, Program)) {}
    pub(crate) fn aim_timed_fault(&mut self) -> Option<Time> {
        None
    }
    pub(crate) fn supervise(&mut self, _: supervisor::Input) {}
    pub(super) fn pod_name(&self, _: usize) -> String {
        String::new()
    }
    pub(super) fn report_pod_violation(&mut self, _: zabsim_types::cause::Diagnosis) {}
    pub(crate) fn finish_programs(&mut self, _: bool) {}
    pub(super) fn program_delivery_due(&mut self) {}
    pub(super) fn heal_hosts(&mut self) {}
    pub(super) fn start_warm_up_clients(&mut self, _: Time) {}
}
