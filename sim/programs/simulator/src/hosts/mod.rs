//! Hosts: the simulated machines on which real processes run.
//!
//! Every copy of a `[[program]]` and every real `[server]` in a scenario is a [`Host`] on one
//! [`Network`]. The `programs` module adds provisioning and supervision, and the `zookeeper` module
//! interprets the traffic on ZooKeeper's ports. The `driver` module connects the hosts to the rest
//! of the simulator, and is the only one that can reach it. The other modules borrow at most the
//! subsystems that they need, and return what the driver must do.

mod activity;
mod aiming;
mod checkpoint;
pub(crate) mod directory;
mod driver;
mod exit;
mod faults;
mod guest;
mod host;
mod identity;
pub(crate) mod launch;
mod life_cycle;
mod loaded_classes;
mod name_server;
mod names;
mod pods;
mod preloading;
pub(crate) mod programs;
mod resources;
mod schedule;
mod services;
pub(crate) mod shared_files;
mod start_cache;
mod start_image;
mod step_report;
mod survivors;
mod tape;
mod text_volume;
mod thread_listing;
mod thread_states;
mod unread;
mod warm_up;
pub(crate) mod zookeeper;

pub(crate) use checkpoint::{CheckpointUse, HostsCheckpoint};
pub(crate) use driver::Driver;
pub(crate) use host::{Effect, Host};
pub(crate) use preloading::Preloads;
pub(crate) use resources::HostResources;
pub(crate) use start_cache::StartImages;
pub(crate) use thread_states::{GoStacks, Thread};
pub(crate) use zabsim_programs::checkpoint_budget::memory_bytes as checkpoint_budget_bytes;

use crate::debugger::{Hold, HostVariable};
use directory::{RunDirectory, VOLUMES, scratch_name};
use name_server::{NameServer, Records};
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::net::{Ipv4Addr, SocketAddrV4};
use std::sync::Arc;
use survivors::{Survivor, Survivors};
use zabsim_collections::Lookup;
use zabsim_engine::faults::SERVERS_MAX;
use zabsim_engine::faults::aimed::Aimer;
use zabsim_engine::simulator::host_interface::HostSet;
use zabsim_engine::spec::limits::{HostDirectories, PROCESSES_MAX};
use zabsim_engine::spec::{Deployment, Plan};
use zabsim_machine::supervisor::Supervisor;
use zabsim_machine::{HOSTS_MAX, HostId, Network, supervisor};
use zabsim_types::{ConnectRequest, Error, ProgramId, Time};

const _: () = assert!(PROCESSES_MAX + SERVERS_MAX as usize <= HOSTS_MAX);

/// The hosts of a run.
pub(crate) struct Hosts {
    /// The machines by host ID. The entry of a built-in server is `None`, because it has an address
    /// but no machine.
    machines: Vec<Option<Host>>,
    /// The hostnames, by host ID.
    names: Vec<String>,
    /// For each host, the time of its event in the simulator's queue, or `None` if it has none.
    scheduled: Vec<Option<Time>>,
    /// The number of servers, which have the lowest IDs.
    servers: usize,
    deployment: Deployment,
    /// The shortest time in which a packet can reach a host, in microseconds.
    min_latency_us: u64,
    /// Whether all faults have ended.
    are_healed: bool,
    network: Network,
    name_server: NameServer,
    /// The ordered pairs of hosts that share no network.
    separated: BTreeSet<(HostId, HostId)>,
    /// The records that each running host's embedded DNS server last received.
    known_records: Lookup<HostId, Records>,
    /// The targets of the Services' virtual addresses that each running host last received.
    known_forwards: Lookup<HostId, Vec<(SocketAddrV4, SocketAddrV4)>>,
    /// The hosts that are containers of pods.
    pods: BTreeMap<HostId, pods::Container>,
    programs: programs::Programs,
    /// Chooses the random faults of programs. `None` if the run aims no faults.
    aimer: Option<Aimer>,
    /// The observed state of the real servers. It is empty in a run with built-in servers.
    ensemble: zookeeper::Observer,
    /// The connections that the simulator opened to close a session on a real server, by link
    /// number. Each has its `Connect` request.
    session_closers: Lookup<u32, ConnectRequest>,
    /// The processes that have left the simulation at its end.
    survivors: Vec<Survivor>,
    /// Receives the stacks of the Go programs at the end, if they were requested.
    go_stacks: Option<std::sync::mpsc::Sender<(usize, String)>>,
    /// The cache that speeds up starts, or `None` in a cold run.
    start_images: Option<StartImages>,
    /// A debugger's additional environment variable for one host, if any.
    variable: Option<HostVariable>,
    /// The line or request at which a debugger stops a thread, if any.
    hold: Option<Hold>,
    /// The parent of the hosts' directories. It is the last field, so that it is removed after the
    /// processes are killed.
    directory: Arc<RunDirectory>,
}

impl Hosts {
    /// Creates the state with an address for each of the plan's servers, but no machines yet. Fails
    /// if no working directory is available.
    pub(crate) fn new(plan: &Plan, seed: u64, resources: &HostResources) -> Result<Hosts, Error> {
        let directory = resources
            .checkpoint_use
            .directory(resources.start_images.as_ref())?;
        let mut hosts = Hosts {
            machines: Vec::new(),
            names: Vec::new(),
            scheduled: Vec::new(),
            servers: plan.ensemble.servers() as usize,
            deployment: plan.deployment.clone(),
            min_latency_us: launch::min_latency_us(plan),
            are_healed: false,
            network: Network::new(seed, plan.environment.link_us),
            name_server: NameServer::new(seed),
            separated: BTreeSet::new(),
            known_records: Lookup::new(),
            known_forwards: Lookup::new(),
            pods: BTreeMap::new(),
            session_closers: Lookup::new(),
            programs: programs::Programs::default(),
            aimer: None,
            ensemble: zookeeper::Observer::default(),
            survivors: Vec::new(),
            go_stacks: None,
            start_images: resources.start_images.clone(),
            variable: resources.variable.clone(),
            hold: resources.hold.clone(),
            directory,
        };
        for id in 1..=plan.ensemble.servers() {
            hosts.add(format!("s{id}"), Ipv4Addr::new(10, 0, 0, id as u8), None);
        }
        Ok(hosts)
    }

    /// Returns the hosts of a run, or `None` if it has no real processes.
    pub(crate) fn of(hosts: Option<&dyn HostSet>) -> Option<&Hosts> {
        (hosts? as &dyn Any).downcast_ref()
    }

    /// Like [`Hosts::of`], for changing them.
    pub(crate) fn of_mut(hosts: &mut Option<Box<dyn HostSet>>) -> Option<&mut Hosts> {
        hosts.as_deref_mut().map(Hosts::downcast)
    }

    /// Recovers the hosts from the simulator's view of them.
    pub(crate) fn downcast(hosts: &mut dyn HostSet) -> &mut Hosts {
        (hosts as &mut dyn Any)
            .downcast_mut()
            .expect("only this crate attaches hosts")
    }

    /// Iterates over the hosts that have real processes.
    fn machines_mut(&mut self) -> impl Iterator<Item = &mut Host> {
        self.machines.iter_mut().flatten()
    }

    /// Returns the ID of the host `name`, or `None` unless it runs real processes.
    fn host_named(&self, name: &str) -> Option<HostId> {
        let mut names = self.names.iter();
        let host = names.position(|known| known == name)?;
        self.has_machine(host).then_some(host)
    }

    fn machine(&mut self, host: HostId) -> &mut Host {
        self.machines[host]
            .as_mut()
            .expect("the host has a machine")
    }

    /// Whether `host` runs real processes. Built-in servers and replayed programs do not.
    fn has_machine(&self, host: HostId) -> bool {
        matches!(self.machines.get(host), Some(Some(_)))
    }

    fn is_server(&self, host: HostId) -> bool {
        host < self.servers
    }

    fn is_real_server(&self, host: HostId) -> bool {
        self.is_server(host) && self.has_machine(host)
    }

    /// Returns the IDs of the hosts that run programs.
    fn program_hosts(&self) -> std::ops::Range<HostId> {
        self.servers..self.servers + self.programs.instances.len()
    }

    fn program_id(&self, host: HostId) -> ProgramId {
        ProgramId((host - self.servers) as u32 + 1)
    }

    /// Returns the copy of a program that runs on `host`.
    fn instance(&mut self, host: HostId) -> &mut programs::Instance {
        &mut self.programs.instances[host - self.servers]
    }

    pub(crate) fn supervisor(&self) -> &Supervisor {
        &self.programs.supervisor
    }

    /// Returns the supervisor's state for the program on `host`.
    fn supervised(&self, host: HostId) -> &supervisor::Unit {
        &self.supervisor().units()[host - self.servers]
    }

    /// Adds a host, which gets the next ID.
    pub(crate) fn add(&mut self, name: String, address: Ipv4Addr, machine: Option<Host>) {
        self.network.add_host(address);
        self.names.push(name);
        self.scheduled.push(None);
        self.machines.push(None);
        if let Some(machine) = machine {
            self.install(self.machines.len() - 1, machine);
        }
    }

    /// Gives `host` real processes, which start from the worker's images.
    fn install(&mut self, host: HostId, mut machine: Host) {
        let images = self.start_images.clone();
        machine.guest.image_cache = images.map(|cache| (cache, Arc::clone(&self.directory)));
        self.machines[host] = Some(machine);
    }

    /// Returns a handle that keeps the survivors, and the directories of the hosts and volumes,
    /// after the run ends.
    pub(crate) fn share_directories(&mut self) -> HostDirectories {
        let root = self.directory.path();
        let mut names = vec![VOLUMES.to_string()];
        for name in &self.names {
            names.extend([
                name.clone(),
                scratch_name(name),
                directory::changes_name(name),
            ]);
        }
        // A built-in server has no directory, and a run may have no volumes.
        names.retain(|name| root.join(name).is_dir());
        let survivors = Survivors {
            hosts: std::mem::take(&mut self.survivors).into(),
            _directory: Arc::clone(&self.directory),
        };
        HostDirectories::new(root.to_path_buf(), names, Arc::new(survivors))
    }
}
