//! Applies warm-ups and branch points to the hosts. `spec/branching.rs` defines both.

use super::launch::HOST_DIRECTORY;
use super::zookeeper::tune_compiler;
use super::{Host, Hosts};
use zabsim_engine::spec::{Plan, streams};
use zabsim_machine::Stream;

impl Hosts {
    /// Returns the hosts of Apache ZooKeeper servers. It is empty for other real servers, whose
    /// options and data directory zabsim does not know.
    fn apache_servers(&mut self, plan: &Plan) -> impl Iterator<Item = &mut Host> {
        let settings = plan.ensemble.real_servers.as_ref();
        let servers = (1..=plan.ensemble.servers()).zip(&mut self.machines);
        servers.filter_map(move |(id, machine)| {
            let is_apache = settings?
                .versions(id)
                .iter()
                .all(|it| it.zookeeper.is_some());
            machine.as_mut().filter(|_| is_apache)
        })
    }

    /// Makes the servers' JVMs compile early. Call it before they start, if clients warm them up.
    pub(super) fn prepare_servers_for_warm_up(&mut self, plan: &Plan) {
        for server in self.apache_servers(plan) {
            tune_compiler(&mut server.launch.command, true);
        }
    }

    /// Makes later starts of JVMs skip the work that is always the same, as
    /// `hosts/start_image.rs` describes. Also restores the servers' usual compiler setting.
    pub(crate) fn use_jvm_images(&mut self, plan: &Plan) {
        for server in self.apache_servers(plan) {
            tune_compiler(&mut server.launch.command, false);
            server.options.pause_before = Some(format!("{HOST_DIRECTORY}/data/version-2").into());
        }
        self.preload_classes();
    }

    /// Derives the thread schedules and random bytes of all real processes from `seed`.
    pub(crate) fn reseed(&mut self, seed: u64) {
        for (host, machine) in self.machines.iter_mut().enumerate() {
            if let Some(machine) = machine {
                machine.reseed(Stream::new(seed, streams::BRANCH_HOST, host as u64).next_u64());
            }
        }
    }
}
