//! Starts and stops the processes of a host together with its network stack.

use super::Hosts;
use super::launch::image_cache;
use std::collections::BTreeSet;
use std::io;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::environment::network::Net;
use zabsim_engine::environment::server_process::ServerProcess;
use zabsim_engine::spec::limits::Capture;
use zabsim_engine::spec::{Platform, Unsynced};
use zabsim_machine::{HostId, Loss};
use zabsim_programs::{Error, machine_problem};
use zabsim_types::Time;

impl Hosts {
    /// Passes the host's sockets in `TIME_WAIT` to its next process. Call it before one may start.
    pub(super) fn inherit_time_wait(&mut self, now: Time, host: HostId) {
        // Docker gives each start of a container a new network namespace, unless it shares one.
        let is_docker = self.deployment.platform == Platform::Docker;
        let options = &self.machine(host).options;
        if is_docker && options.container.is_some() && !options.has_neighbors {
            return;
        }
        self.machine(host).guest.startup_controls = self.network.time_wait_controls(now, host);
    }

    /// Starts the host's command, whose first instruction runs after `delay_us`.
    pub(super) fn start(
        &mut self,
        now: Time,
        host: HostId,
        delay_us: u64,
        servers: &[ServerProcess],
        capture: Capture,
    ) -> Result<(), Error> {
        self.network.start(now, host);
        self.known_records.remove(&host);
        self.known_forwards.remove(&host);
        let (address, names) = (self.network.address(host), self.hosts_file(host, servers));
        let machine = self.machine(host);
        (machine.launch.address, machine.launch.names) = (address, names);
        machine.start(now, now.plus(delay_us), capture)
    }

    /// Begins a graceful stop, and returns the event that reports it.
    pub(super) fn terminate(&mut self, now: Time, host: HostId) -> HostEvent {
        self.set_pod_readiness(now, host, false);
        self.machine(host).terminate()
    }

    /// Ends the host's processes, and resets the connections whose input they have not read. Its
    /// machine crashes instead, unless `unsynced` is `Kept`. Returns the data that was lost.
    pub(super) fn stop(
        &mut self,
        net: &mut Net,
        now: Time,
        host: HostId,
        unsynced: Unsynced,
    ) -> io::Result<Loss> {
        self.set_pod_readiness(now, host, false);
        if let Some(container) = self.pods.get_mut(&host) {
            container.is_pending = false;
        }
        let unread = self.machine(host).take_unread_connections(now);
        if unsynced == Unsynced::Kept {
            let server = self.ensemble.servers.get(host);
            for number in unread {
                match server.and_then(|it| it.clients.get(&number)) {
                    Some(socket) => net.mark_unread(socket.link),
                    None => self.network.abort(now, host, number),
                }
            }
        }
        self.network.stop(now, host, unsynced != Unsynced::Kept);
        self.machine(host).stop(now, unsynced)
    }

    /// Checks the machine, and passes the hosts' directories and processes to the caller of the run
    /// if `capture` requests them. Returns warnings about the caches that could not be used.
    pub(crate) fn finish(&mut self, now: Time, capture: &Capture) -> BTreeSet<String> {
        machine_problem::check_space(self.directory.path(), machine_problem::FREE_BYTES_MIN);
        image_cache::check_images_if_due();
        let first = if capture.keeps_host_directories {
            0
        } else {
            self.servers
        };
        (first..self.machines.len()).for_each(|host| self.keep_survivor(host, now, None));
        if capture.keeps_host_directories || !self.survivors.is_empty() {
            let directories = self.share_directories();
            capture.update(|captured| captured.host_directories = Some(directories));
        }
        zabsim_programs::cache::take_problems()
    }
}
