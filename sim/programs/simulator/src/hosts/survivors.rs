//! Keeps the processes of a finished run, so that its caller can dump their stacks if it has
//! failed.

use super::Hosts;
use super::directory::RunDirectory;
use crate::debugger::HostState;
use std::sync::{Arc, Mutex, PoisonError};
use zabsim_engine::spec::limits::host_directories::{HostStacks, Remains};
use zabsim_machine::HostId;
use zabsim_programs::Program;
use zabsim_types::Time;

/// A host at the end of a run, with its processes if it has any.
pub(super) type Survivor = (HostStacks, Option<Program>);

/// The processes and files of a finished run.
#[derive(Debug)]
pub(super) struct Survivors {
    pub(super) hosts: Mutex<Vec<Survivor>>,
    /// It is the last field, so that the directory is removed after the processes are killed.
    pub(super) _directory: Arc<RunDirectory>,
}

impl Remains for Survivors {
    fn stacks(&self) -> Vec<HostStacks> {
        let mut hosts = self.hosts.lock().unwrap_or_else(PoisonError::into_inner);
        let dump = |(host, program): &mut Survivor| {
            if let Some(mut program) = program.take().filter(|_| host.text.is_none()) {
                host.text = zabsim_programs::debug::stacks(&mut program).ok();
            }
            host.clone()
        };
        hosts.iter_mut().map(dump).collect()
    }
}

impl Hosts {
    /// Takes the processes of `host` out of the simulation, and keeps them. `text` has their
    /// stacks if those have been dumped already.
    pub(super) fn keep_survivor(&mut self, host: HostId, at: Time, text: Option<String>) {
        if let Some(machine) = &mut self.machines[host] {
            if machine.image.is_some() {
                super::launch::image::remove_inline_files(&machine.launch.folder);
            }
            let (name, is_paused) = (
                self.names[host].clone(),
                machine.state() == HostState::Paused,
            );
            let stacks = HostStacks {
                name,
                at,
                is_paused,
                text,
            };
            self.survivors.push((stacks, machine.guest.take_program()));
        }
    }
}
