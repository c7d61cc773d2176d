//! Creates the hosts of real servers, and examines their files and output. `server` is a zero-based
//! index, which is also the server's host ID.

use super::configuration::server_hosts;
use super::quorum_streams::ZabPorts;
use super::versions::server_releases;
use super::{LogFiles, ObservedServer, RunOnce};
use crate::hosts::{HostResources, Hosts};
use std::collections::BTreeMap;
use std::io;
use zabsim_collections::CompactCollect;
use zabsim_engine::simulator::servers::Servers;
use zabsim_engine::spec::{Plan, RealServerSettings};
use zabsim_model::CommittedTxn;
use zabsim_types::run::CheckKind::Sanitizers;
use zabsim_types::run::{CheckReport, Class, Finding};
use zabsim_types::{Error, Zxid, error};

impl Hosts {
    pub(crate) fn observed(&mut self, server: usize) -> &mut ObservedServer {
        &mut self.ensemble.servers[server]
    }

    /// Creates the hosts of a run with real servers. `run` executes a training run if the JVM's
    /// class archive must be built.
    pub(crate) fn with_real_servers(
        plan: &Plan,
        spec: &RealServerSettings,
        seed: u64,
        resources: &HostResources,
        run: RunOnce,
    ) -> Result<Hosts, Error> {
        let mut hosts = Hosts::new(plan, seed, resources)?;
        hosts.ensemble.ports = ZabPorts::of(spec);
        hosts.ensemble.releases = server_releases(spec);
        let machines = server_hosts(plan, spec, seed, hosts.directory.path(), run);
        let machines = machines.map_err(|failure| error!("cannot be started: {failure}"))?;
        if let ([(only, _)], true) = (&machines[..], spec.speaks_zab) {
            hosts.ensemble.standalone_log = Some(LogFiles::new(&only.launch.folder));
        }
        for (server, (machine, versions)) in machines.into_iter().enumerate() {
            let client_port = plan.deployment.client_port(server);
            hosts.add_pod(server, server, &versions[0]);
            hosts.ensemble.servers.push(ObservedServer {
                versions,
                client_port,
                ..ObservedServer::default()
            });
            hosts.install(server, machine);
        }
        if !plan.ensemble.has_whole_writes {
            hosts
                .network
                .break_inside_writes(hosts.ensemble.servers.len());
        }
        hosts.assign_tapes(0, &resources.checkpoint_use);
        Ok(hosts)
    }

    /// Records that a server is serving clients. The first time, all of its files become durable,
    /// as they would be in a long-running ensemble. ZooKeeper never syncs its first snapshot and
    /// cannot restart without it, so an early crash would otherwise disable the server.
    pub(crate) fn observe_serving(&mut self, server: usize) {
        if !std::mem::replace(&mut self.ensemble.servers[server].has_served, true) {
            self.machine(server).flush_disk("serving");
        }
    }

    /// Records that a real server has applied `zxid`.
    pub(crate) fn observe_applied(&mut self, servers: &mut Servers, server: usize, zxid: Zxid) {
        let applied = zxid.max(servers[server].applied);
        servers.set_applied(server, applied);
        let reached = (applied, servers[server].role.epoch.0);
        self.ensemble.servers[server].reached = reached;
    }

    /// Adds the uncommitted records in an elected leader's log files as proposals, because no
    /// packet may have shown them. Does nothing if the leader's last zxid, `history`, is committed.
    pub(crate) fn read_logged_proposals(&mut self, server: usize, history: Zxid) {
        if let Some(host) = self.machines[server].as_mut()
            && history > self.ensemble.log.last()
        {
            let logged = host.read_files("log", |it| LogFiles::new(it).read_remaining());
            self.ensemble.log.add_logged_proposals(logged);
        }
    }

    /// Describes holes (missing committed transactions) in a restarting server's log. No packet
    /// reveals a hole, and clients may notice it much later or never.
    pub(crate) fn describe_log_holes(
        &mut self,
        server: usize,
        committed: &[CommittedTxn],
    ) -> Option<String> {
        let committed = committed.iter().map(|txn| txn.zxid);
        let holes = |directory: &_| LogFiles::new(directory).holes(committed);
        let missing = match self.machine(server).read_files("holes", holes)[..] {
            [] => return None,
            [one] => format!("{one}, which was committed"),
            ref all @ [first, .., last] => {
                format!(
                    "{} committed transactions, from {first} to {last}",
                    all.len()
                )
            }
        };
        Some(format!("starts with a hole in its log: it lacks {missing}"))
    }

    /// Returns the transactions that `read` finds in a standalone server's log, or `None` for an
    /// ensemble.
    pub(crate) fn read_standalone_log(
        &mut self,
        read: impl FnOnce(&mut LogFiles) -> io::Result<Vec<CommittedTxn>>,
    ) -> Option<Result<Vec<CommittedTxn>, Error>> {
        let mut log = self.ensemble.standalone_log.clone()?;
        let read = || (read(&mut log).map_err(|error| error.to_string()), log);
        let (result, log) = self
            .machine(0)
            .guest
            .tape
            .exchange("standalone log", read)?;
        self.ensemble.standalone_log = Some(log);
        Some(result.map_err(Error::from))
    }

    /// Takes the output of the real servers, keyed by file name.
    pub(crate) fn take_server_logs(&mut self) -> BTreeMap<String, Vec<u8>> {
        let logs = (1_u32..)
            .zip(&mut self.ensemble.servers)
            .map(|(id, server)| (format!("s{id}.log"), server.output.take_log()));
        logs.compact_collect()
    }

    /// Returns the first bug that a sanitizer has reported in a server, and adds its failed check.
    pub(crate) fn sanitizer_finding(&self, checks: &mut Vec<CheckReport>) -> Option<Finding> {
        let servers = self.ensemble.servers.iter().zip(&self.names);
        let failures = servers.filter_map(|(server, name)| server.output.sanitizer_failure(name));
        let first = failures.min_by_key(|failure| failure.at)?;
        let finding = Finding::new(Sanitizers, Class::Safety, first.at, first.diagnosis);
        checks.push(CheckReport::of(Sanitizers, 1, "", Some(&finding)));
        Some(finding)
    }
}
