//! Stubs that replace the `hosts` module on platforms that cannot run programs or real servers.
//! Adding programs fails with an error, and every other method does nothing.

use super::Simulator;
use crate::environment::host_event::{CloudFault, HostOrder, Impairment};
use crate::environment::network::{Arrival, Node};
use crate::environment::program::Program;
use crate::spec::Plan;
use crate::spec::programs::ProgramSpec;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Uninhabited, because hosts cannot exist on this platform.
pub(crate) enum Hosts {}

/// Uninhabited, like [`Hosts`].
pub(crate) enum HostsCheckpoint {}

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
    pub(crate) fn discard_tapes(&mut self) {}
}

pub(super) fn accepts_client(_: Option<&Hosts>, _: Node, _: u32) -> bool {
    true
}

impl Simulator {
    pub(crate) fn mark_overdue_services(&mut self) -> zabsim_types::Time {
        self.now
    }
    pub(crate) fn start_checks(&mut self) -> zabsim_types::Time {
        self.now
    }

    pub(crate) fn has_running_checks(&self) -> bool {
        false
    }

    pub(crate) fn is_aiming(&self) -> bool {
        false
    }

    pub(crate) fn excuse_failures_for(&mut self, _: u64) {}

    pub(crate) fn probation_end(&self) -> Option<zabsim_types::Time> {
        None
    }
    pub(crate) fn has_restarting_services(&self) -> bool {
        false
    }
    pub(crate) fn add_programs(&mut self, _: Vec<ProgramSpec>) -> Result<(), String> {
        Err(
            "cannot be started: programs require x86-64 Linux with glibc; use `zabsim serve`"
                .into(),
        )
    }
    pub(crate) fn has_live_programs(&self) -> bool {
        false
    }
    pub(super) fn run_to_stops(&mut self, _: zabsim_types::Time) -> bool {
        false
    }
    pub(super) fn is_session_closer(&self, _: u32) -> bool {
        false
    }

    pub(super) fn host_due(&mut self, _: usize) -> bool {
        false
    }
    pub(crate) fn take_server_logs(&mut self) -> BTreeMap<String, Vec<u8>> {
        BTreeMap::new()
    }
    pub(super) fn reset_host_connections(&mut self, _: usize, _: usize, _: bool) -> usize {
        0
    }
    pub(crate) fn add_real_servers(&mut self, _: fn(&Plan, Program)) {}
    pub(crate) fn start_unblocked_programs(&mut self) {}
    pub(crate) fn finish_hosts(&mut self) {}
    pub(crate) fn start_aiming(&mut self, _: crate::spec::FaultSelection) {}
    pub(crate) fn aim_timed_fault(&mut self) -> Option<zabsim_types::Time> {
        None
    }
    pub(crate) fn capture_fault_coverage(&mut self) {}
    pub(crate) fn finish_programs(&mut self, _: bool) {}
    pub(crate) fn has_crash_loop(&self) -> bool {
        false
    }
    pub(super) fn arrive_at_session_closer(&mut self, _: Arrival) {}
    pub(super) fn schedule_hosts(&mut self) {}
    pub(super) fn set_server_power(&mut self, _: usize, _: bool) {}
    pub(super) fn program_delivery_due(&mut self) {}
    pub(super) fn order_host(&mut self, _: usize, _: HostOrder) {}
    pub(super) fn move_host(&mut self, _: usize) {}
    pub(super) fn impair_host_path(&mut self, _: u32, _: (usize, usize), _: Impairment) {}
    pub(super) fn disturb_host_datagrams(&mut self, _: u32, _: u32, _: u32) {}
    pub(super) fn start_cloud_fault(&mut self, _: u32, _: &[usize], _: CloudFault) {}
    pub(super) fn restore_host_paths(&mut self, _: u32) {}
    pub(super) fn update_random_preemptions(&mut self) {}
    pub(super) fn script_preemption(&mut self, _: usize, _: usize) {}
    pub(super) fn end_preemptions(&mut self) -> Vec<(usize, usize)> {
        Vec::new()
    }
    pub(super) fn heal_hosts(&mut self) {}
    pub(super) fn start_warm_up_clients(&mut self, _: zabsim_types::Time) {}
    pub(super) fn use_restart_images(&mut self) {}
    pub(super) fn reseed_hosts(&mut self, _: u64) {}
}
