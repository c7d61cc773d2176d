//! Applies warm-ups and branch points to the hosts, which are the simulated machines of programs
//! and real servers. This module starts the clients that warm up real servers, prepares restart
//! images, and reseeds the processes. `spec/branching.rs` defines the terms.

use crate::simulator::Simulator;
use crate::simulator::hosts::Host;
use crate::simulator::hosts::launch::HOST_DIRECTORY;
use crate::simulator::hosts::zookeeper::{tune_compiler, warm_up_requests};
use crate::spec::streams;
use zabsim_machine::internal::Stream;
use zabsim_types::{ServerId, Time};

impl Simulator {
    /// If the servers are real, starts one client for each voter. The clients send requests until
    /// `end`.
    pub(in crate::simulator) fn start_warm_up_clients(&mut self, end: Time) {
        if self.plan.ensemble.real_servers.is_none() {
            return;
        }
        for id in (1..=self.plan.ensemble.voters).map(ServerId) {
            let client = self.new_client_of(vec![id]);
            self.start_program(client, warm_up_requests(id, end));
        }
    }

    /// Returns the hosts of Apache ZooKeeper servers. It is empty for other real servers, whose
    /// options and data directory zabsim does not know.
    fn apache_servers(&mut self) -> impl Iterator<Item = &mut Host> {
        let settings = self.plan.ensemble.real_servers.as_ref();
        let machines = self.hosts.iter_mut().flat_map(|hosts| &mut hosts.machines);
        let servers = (1..=self.plan.ensemble.servers()).zip(machines);
        servers.filter_map(move |(id, machine)| {
            let is_apache = settings?
                .versions(id)
                .iter()
                .all(|it| it.zookeeper.is_some());
            machine.as_mut().filter(|_| is_apache)
        })
    }

    /// Makes the servers' JVMs compile early, if clients will warm them up. Call it before they
    /// start.
    pub(super) fn prepare_servers_for_warm_up(&mut self) {
        if self.clients_start() > Time::ZERO {
            (self.apache_servers()).for_each(|it| tune_compiler(&mut it.launch.command, true));
        }
    }

    /// Makes later starts of JVMs skip the work that is always the same, as
    /// `hosts/restart_image.rs` describes. Also restores the servers' usual compiler setting.
    pub(in crate::simulator) fn use_restart_images(&mut self) {
        if self.hosts.is_none() {
            return;
        }
        for server in self.apache_servers() {
            tune_compiler(&mut server.launch.command, false);
            server.options.pause_before = Some(format!("{HOST_DIRECTORY}/data/version-2").into());
        }
        self.hosts().preload_classes();
    }

    /// Derives the thread schedules and random bytes of all real processes from `seed`.
    pub(in crate::simulator) fn reseed_hosts(&mut self, seed: u64) {
        let machines = self.hosts.iter_mut().flat_map(|hosts| &mut hosts.machines);
        for (host, machine) in machines.enumerate() {
            if let Some(machine) = machine {
                machine.reseed(Stream::new(seed, streams::BRANCH_HOST, host as u64).next_u64());
            }
        }
        self.update_random_preemptions();
    }
}
