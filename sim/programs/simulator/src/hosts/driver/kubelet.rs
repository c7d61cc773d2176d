//! Acts on the results of pods' probes, and takes a pod through its init containers. It also checks
//! the settings of ZooKeeper's pods that only a run can reveal.

use super::backend::{HostBackend, log_host_event};
use super::{Driver, present};
use crate::hosts::launch::image::{layer_directories, pod_volumes};
use crate::hosts::programs::Report;
use crate::spec::Readiness;
use std::fs;
use std::path::Path;
use zabsim_engine::environment::external::ProgramEnd;
use zabsim_engine::environment::host_event::{HostEvent, READINESS_PROBE};
use zabsim_engine::environment::server_process::NO_ROLE;
use zabsim_engine::simulator::servers::backend::ServerBackend;
use zabsim_engine::spec::Unsynced;
use zabsim_engine::spec::WarningKind;
use zabsim_machine::HostId;
use zabsim_machine::supervisor::Input;
use zabsim_programs::{LIVENESS, READINESS, STARTUP};
use zabsim_types::diagnosis;
use zabsim_types::text::{quoted, short};

/// The maximum length of a probe's quoted output, in characters.
const OUTPUT_CHARS_MAX: usize = 200;

/// The number of consecutive failures on a serving server that show a wrong probe. The earlier ones
/// can fall into the server's startup, and a single one can overlap its end.
const HEALTHY_FAILURES_MIN: u32 = 2;

impl Driver<'_> {
    /// Handles `Event::Probed`.
    pub(super) fn probe_changed(&mut self, host: HostId, probe: u32, failure: Option<String>) {
        let (now, is_server) = (self.simulator.now, self.hosts().is_server(host));
        let is_stopping = match is_server {
            true => self.hosts().observed(host).shutdown.is_some(),
            false => self.hosts().supervised(host).is_stopping(),
        };
        if is_stopping {
            return;
        }
        if let (STARTUP, None, Some(container)) =
            (probe, &failure, self.hosts().pods.get_mut(&host))
        {
            container.has_started = true;
            return self.start_pending_containers(host);
        }
        let copy = host.checked_sub(self.simulator.servers.len());
        if let (LIVENESS, None) = (probe, &failure) {
            if let Some(copy) = copy {
                self.supervise(Input::Alive(copy));
            }
            return;
        }
        self.hosts().set_pod_readiness(now, host, failure.is_none());
        let follows_pod =
            copy.filter(|_| self.instance(host).options.ready == Some(Readiness::Pod));
        let Some(output) = failure else {
            match follows_pod {
                Some(copy) => self.supervise(Input::Ready(copy)),
                None if is_server => {
                    log_host_event(&mut self.simulator.server_context(), host, HostEvent::Ready)
                }
                None => {}
            }
            return self.start_pending_containers(host);
        };
        let name = match probe {
            READINESS => READINESS_PROBE,
            LIVENESS => "liveness",
            _ => "startup",
        };
        let output = self.excerpt(&output);
        if let Some(container) = self.hosts().pods.get_mut(&host) {
            container.last_failure = Some((name, output.clone()));
        }
        let event = HostEvent::ProbeFailed {
            probe: name.into(),
            output: output.clone(),
        };
        match copy {
            None => log_host_event(&mut self.simulator.server_context(), host, event),
            Some(_) => self.report(host, event),
        }
        match (probe, copy) {
            (READINESS, _) => follows_pod
                .into_iter()
                .for_each(|it| self.supervise(Input::Unready(it))),
            (_, None) => self.restart_probed_server(host, name, &output),
            (_, Some(copy)) => {
                self.report(
                    host,
                    Report::Warning(
                        WarningKind::Reaction,
                        format!("its {name} probe restarted it"),
                    ),
                );
                self.supervise(Input::Condemn(copy));
            }
        }
    }

    /// Returns the last line of a probe's output, without secrets.
    fn excerpt(&self, output: &str) -> String {
        let output = self.simulator.recorder.redaction.mask().apply(output);
        let last = output.lines().rfind(|line| !line.trim().is_empty());
        short(last.unwrap_or_default().trim().into(), OUTPUT_CHARS_MAX)
    }

    /// Handles `Event::ProbeRefused`.
    pub(super) fn probe_refused(&mut self, host: HostId, failures: u32, output: &str) {
        let serves = self.hosts().is_server(host) && self.simulator.servers[host].serves();
        let (is_calm, output) = (!self.simulator.faults.any_active(), self.excerpt(output));
        if let Some(container) = self.hosts().pods.get_mut(&host) {
            let earlier = container.healthy_failures.min(failures - 1);
            container.healthy_failures = if serves && is_calm { earlier + 1 } else { 0 };
            if serves {
                container.serving_failure = Some(output);
            }
        }
    }

    fn restart_probed_server(&mut self, server: usize, probe: &str, output: &str) {
        let (pod, serves) = (
            self.simulator
                .servers
                .pod_name(self.simulator.hosts.as_deref(), server),
            self.simulator.servers[server].serves(),
        );
        let is_ensemble = self.simulator.plan.ensemble.voters > 1;
        let pods = &mut self.hosts().pods;
        let fails_when_serving = !output.is_empty()
            && pods
                .values()
                .any(|pod| pod.serving_failure.as_deref() == Some(output));
        let is_healthy = pods.get_mut(&server).is_some_and(|container| {
            let failures = std::mem::take(&mut container.healthy_failures);
            let probes = [&container.settings.liveness, &container.settings.startup];
            let own = probes[usize::from(!container.has_started)].as_ref();
            own.is_some_and(|probe| failures >= probe.failures.min(HEALTHY_FAILURES_MIN))
        });
        let output = quoted(output);
        let found = match (is_healthy, is_ensemble && !serves) {
            (true, _) => Some(diagnosis!(
                ProbeFailsHealthyServer,
                "the {probe} probe of {pod} restarts it while it serves clients, and prints {output}\n\
                 hint: let that probe succeed on every running server"
            )),
            (false, true) if fails_when_serving => Some(diagnosis!(
                ProbeFailsHealthyServer,
                "the {probe} probe of {pod} restarts it, and also fails on a serving server with \
                 {output}\nhint: let that probe succeed on every running server"
            )),
            (false, true) => Some(diagnosis!(
                ProbeRestart,
                "the {probe} probe of {pod} restarts it while it waits for a quorum, which prolongs \
                 the outage\nhint: let that probe test only the process, as `ruok` does"
            )),
            (false, false) => None,
        };
        if let Some(found) = found {
            self.simulator
                .server_context()
                .report_pod_violation(found.with("probe", probe));
        }
        let delay_us = self.simulator.servers.advance_backoff(
            &self.simulator.plan,
            self.simulator.hosts.as_deref(),
            server,
        );
        HostBackend.begin_shutdown(&mut self.simulator.server_context(), server, delay_us);
    }

    /// Fails the run if the pod of `server` has opened a session although no server has a role.
    pub(super) fn check_not_standalone(&mut self, server: usize) {
        let servers = &self.simulator.servers;
        if servers.len() > 1
            && self
                .simulator
                .servers
                .server_pod(self.simulator.hosts.as_deref(), server)
                .is_some()
            && servers.iter().all(|other| other.role == NO_ROLE)
        {
            let names = (0..servers.len()).map(|other| {
                self.simulator
                    .servers
                    .pod_name(self.simulator.hosts.as_deref(), other)
            });
            let names = Vec::from_iter(names).join(", ");
            self.simulator.server_context().report_pod_violation(diagnosis!(
                StandaloneReplicas,
                "the replicas {names} are standalone servers without a member list, so each has its \
                 own data\nhint: give them `server.N` lines, or run one replica"
            ));
        }
    }

    /// Fails the run if another pod leads the `epoch` that `server` has just established.
    pub(super) fn check_single_leader(&mut self, server: usize, epoch: zab::Epoch) {
        let mut others = (0..self.simulator.servers.len()).filter(|it| *it != server);
        let rival = others.find(|it| self.simulator.servers[*it].established == Some(epoch));
        if let Some(rival) = rival.filter(|_| {
            self.simulator
                .servers
                .server_pod(self.simulator.hosts.as_deref(), server)
                .is_some()
        }) {
            let (first, second) = (
                self.simulator
                    .servers
                    .pod_name(self.simulator.hosts.as_deref(), rival),
                self.simulator
                    .servers
                    .pod_name(self.simulator.hosts.as_deref(), server),
            );
            self.simulator
                .server_context()
                .report_pod_violation(diagnosis!(
                    SplitBrain,
                    "{first} and {second} both lead epoch {}\nhint: two lists of members can have \
                 disjoint quorums; change the members with `reconfig`",
                    epoch.0
                ));
        }
    }

    pub(super) fn start_pending_containers(&mut self, host: HostId) {
        for pending in self.hosts().pending_containers(host) {
            // An earlier start in this loop may have started it.
            if self.hosts().pods[&pending].is_pending
                && let Err(error) = self.start_host(pending, 0)
            {
                self.report_limitation(pending, error.to_string());
            }
        }
    }

    /// If an init container on `host` has succeeded with `end`, ends its processes and returns
    /// `true`. The caller must then start the next container.
    pub(super) fn finish_init_container(&mut self, host: HostId, end: &ProgramEnd) -> bool {
        let progress = &mut self.host(host).pod;
        let has_succeeded = progress.is_initializing && *end == ProgramEnd::Exited(0);
        if has_succeeded {
            progress.initialized += 1;
            self.stop_host(host, Unsynced::Kept);
        }
        has_succeeded
    }

    /// Fails the run if the start of a server's next container discards its transaction log.
    pub(super) fn check_log_survives(&mut self, server: usize) {
        if self.hosts().pod(server).is_none() {
            return;
        }
        let machine = present(&mut self.simulator.hosts).machine(server);
        let is_replaced = machine.pod.is_replaced;
        let lost = machine.read_files("discarded log", |directory| {
            let layer = layer_directories(directory, true);
            let in_layer = layer.iter().any(|it| has_log(it)).then_some("no volume");
            let in_pod = is_replaced && has_log(&pod_volumes(directory));
            Ok(in_layer.or(in_pod.then_some("an emptyDir")))
        });
        if let Some(place) = lost {
            let pod = self
                .simulator
                .servers
                .pod_name(self.simulator.hosts.as_deref(), server);
            let found = diagnosis!(
                LogNotPersistent,
                "{pod} restarts without its transaction log, which was on {place}\n\
                 hint: mount a claim from `volumeClaimTemplates` at dataDir and dataLogDir"
            );
            self.simulator
                .server_context()
                .report_pod_violation(found.with("volume", place));
        }
    }
}

/// Whether a directory contains a transaction log of ZooKeeper, at any depth. Follows no link.
fn has_log(directory: &Path) -> bool {
    let mut entries = fs::read_dir(directory).into_iter().flatten().flatten();
    !directory.is_symlink()
        && entries.any(|entry| {
            let is_log = entry.file_name().as_encoded_bytes().starts_with(b"log.");
            is_log && directory.ends_with("version-2") || has_log(&entry.path())
        })
}
