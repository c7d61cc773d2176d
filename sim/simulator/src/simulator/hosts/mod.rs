//! Hosts: the simulated machines on which real processes run.
//!
//! Every copy of a `[[program]]` and every real `[server]` in a scenario is a [`Host`] on one
//! [`Network`]. The `programs` module adds provisioning and supervision, and the `zookeeper` module
//! interprets the traffic on ZooKeeper's ports. The `driver` module connects the hosts to the rest
//! of the simulator, and is the only one that can reach it.

mod activity;
mod checkpoint;
pub(crate) mod directory;
mod driver;
mod exit;
mod guest;
mod host;
mod identity;
pub(crate) mod launch;
mod name_server;
mod preloading;
pub(crate) mod programs;
mod restart_image;
pub(crate) mod shared_files;
mod step_report;
mod survivors;
mod tape;
mod text_volume;
mod unread;
pub(crate) mod zookeeper;

pub(crate) use checkpoint::{CheckpointUse, HostsCheckpoint};
pub(super) use driver::accepts_client;
pub(crate) use host::{Effect, Host};
pub(crate) use zabsim_programs::checkpoint_budget::memory_bytes as checkpoint_budget_bytes;

use crate::faults::SERVERS_MAX;
use crate::faults::aimed::Aimer;
use crate::spec::Plan;
use crate::spec::limits::{HostDirectories, PROCESSES_MAX};
use directory::{RunDirectory, VOLUMES, scratch_name};
use name_server::NameServer;
use std::net::Ipv4Addr;
use std::sync::Arc;
use survivors::{Survivor, Survivors};
use zabsim_collections::Lookup;
use zabsim_machine::internal::{HOSTS_MAX, Network};
use zabsim_types::{ConnectRequest, Time};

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
    network: Network,
    name_server: NameServer,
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
    /// The parent of the hosts' directories. It is the last field, so that it is removed after the
    /// processes are killed.
    directory: Arc<RunDirectory>,
}

impl Hosts {
    /// Creates the state with an address for each of the plan's servers, but no machines yet. Fails
    /// if no working directory is available.
    pub(crate) fn new(
        plan: &Plan,
        seed: u64,
        checkpoint_use: &CheckpointUse,
    ) -> Result<Hosts, String> {
        let directory = checkpoint_use.directory()?;
        let mut hosts = Hosts {
            machines: Vec::new(),
            names: Vec::new(),
            scheduled: Vec::new(),
            network: Network::new(seed, plan.environment.link_us),
            name_server: NameServer::new(seed),
            session_closers: Lookup::new(),
            programs: programs::Programs::default(),
            aimer: None,
            ensemble: zookeeper::Observer::default(),
            survivors: Vec::new(),
            directory,
        };
        for id in 1..=plan.ensemble.servers() {
            hosts.add(format!("s{id}"), Ipv4Addr::new(10, 0, 0, id as u8), None);
        }
        Ok(hosts)
    }

    /// Adds a host, which gets the next ID.
    pub(crate) fn add(&mut self, name: String, address: Ipv4Addr, machine: Option<Host>) {
        self.network.add_host(address);
        self.names.push(name);
        self.scheduled.push(None);
        self.machines.push(machine);
    }

    /// Returns a handle that keeps the survivors, and the directories of the hosts and volumes,
    /// after the run ends.
    pub(crate) fn share_directories(&mut self) -> HostDirectories {
        let root = self.directory.path();
        let mut names = vec![VOLUMES.to_string()];
        for name in &self.names {
            names.extend([name.clone(), scratch_name(name)]);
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
