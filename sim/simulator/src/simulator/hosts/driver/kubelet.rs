//! Acts on the results of pods' probes, and takes a pod through its init containers. It also checks
//! the settings of ZooKeeper's pods that only a run can reveal.

use super::backend::log_host_event;
use super::present;
use crate::environment::external::ProgramEnd;
use crate::environment::host_event::HostEvent;
use crate::simulator::Simulator;
use crate::simulator::hosts::launch::image::{layer_directories, pod_volumes};
use crate::simulator::hosts::programs::Report;
use crate::spec::{Readiness, Unsynced};
use std::fs;
use std::path::Path;
use zabsim_machine::internal::HostId;
use zabsim_machine::internal::supervisor::Input;
use zabsim_programs::internal::{LIVENESS, READINESS};
use zabsim_types::cause::Diagnosis;
use zabsim_types::diagnosis;
use zabsim_types::internal::run::Topic;
use zabsim_types::text::short;

/// The maximum length of a probe's quoted output, in characters.
const OUTPUT_CHARS_MAX: usize = 200;

impl Simulator {
    /// Handles `Event::Probed`.
    pub(super) fn probe_changed(&mut self, host: HostId, probe: u32, failure: Option<String>) {
        let (now, is_server) = (self.now, self.hosts().is_server(host));
        let is_stopping = match is_server {
            true => self.hosts().observed(host).shutdown.is_some(),
            false => self.hosts().supervised(host).is_stopping(),
        };
        if is_stopping {
            return;
        }
        self.hosts().set_pod_readiness(now, host, failure.is_none());
        let copy = host.checked_sub(self.servers.len());
        let follows_pod =
            copy.filter(|_| self.instance(host).options.ready == Some(Readiness::Pod));
        let Some(output) = failure else {
            match follows_pod {
                Some(copy) => self.supervise(Input::Ready(copy)),
                None if is_server => log_host_event(self, host, HostEvent::Ready),
                None => {}
            }
            return self.start_pending_containers(host);
        };
        let name = match probe {
            READINESS => "readiness",
            LIVENESS => "liveness",
            _ => "startup",
        };
        let output = self.recorder.redaction.mask().apply(&output);
        let last = output.lines().rfind(|it| !it.trim().is_empty());
        let output = short(last.unwrap_or_default().trim().into(), OUTPUT_CHARS_MAX);
        if let Some(container) = self.hosts().pods.get_mut(&host) {
            container.last_failure = Some((name, output.clone()));
        }
        let event = HostEvent::ProbeFailed {
            probe: name.into(),
            output,
        };
        match copy {
            None => log_host_event(self, host, event),
            Some(_) => self.report(host, event),
        }
        match (probe, copy) {
            (READINESS, _) => follows_pod
                .into_iter()
                .for_each(|it| self.supervise(Input::Unready(it))),
            (_, None) => self.restart_probed_server(host, name),
            (_, Some(copy)) => {
                self.report(
                    host,
                    Report::Warning(format!("its {name} probe restarted it")),
                );
                self.supervise(Input::Condemn(copy));
            }
        }
    }

    fn restart_probed_server(&mut self, server: usize, probe: &str) {
        if self.plan.ensemble.voters > 1 && !self.servers[server].serves() {
            let pod = self.pod_name(server);
            let found = diagnosis!(
                "probe-restart",
                "the {probe} probe of {pod} restarts it while it waits for a quorum, which prolongs \
                 the outage\nhint: let that probe test only the process, as `ruok` does"
            );
            self.report_pod_violation(found.with("probe", probe));
        }
        let delay_us = self.advance_backoff(server);
        self.servers.backend().restart(self, server, delay_us);
    }

    /// Fails the run if another pod leads the `epoch` that `server` has just established.
    pub(super) fn check_single_leader(&mut self, server: usize, epoch: zab::Epoch) {
        let mut others = (0..self.servers.len()).filter(|it| *it != server);
        let rival = others.find(|it| self.servers[*it].established == Some(epoch));
        if let Some(rival) = rival.filter(|_| self.server_pod(server).is_some()) {
            let (first, second) = (self.pod_name(rival), self.pod_name(server));
            self.report_pod_violation(diagnosis!(
                "split-brain",
                "{first} and {second} both lead epoch {}\nhint: two lists of members can have \
                 disjoint quorums; change the members with `reconfig`",
                epoch.0
            ));
        }
    }

    /// Returns the name of a server's pod, followed by that of the server.
    pub(in crate::simulator) fn pod_name(&self, server: usize) -> String {
        let pod = self.hosts.as_ref().and_then(|it| it.pod(server));
        let id = self.servers[server].id;
        pod.map_or(id.to_string(), |it| format!("{} ({id})", it.hostname))
    }

    /// Fails the run because of the way in which ZooKeeper is deployed.
    pub(in crate::simulator) fn report_pod_violation(&mut self, found: Diagnosis) {
        self.log_text(
            Topic::Process,
            "",
            found.message.lines().next().unwrap_or_default().to_string(),
        );
        let now = self.now;
        self.hosts()
            .ensemble
            .pod_violation
            .get_or_insert((now, found));
        self.control.halt_at_violation();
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
        let machine = present(&mut self.hosts).machine(server);
        let is_replaced = machine.pod.is_replaced;
        let lost = machine.read_files("discarded log", |directory| {
            let layer = layer_directories(directory, true);
            let in_layer = layer.iter().any(|it| has_log(it)).then_some("no volume");
            let in_pod = is_replaced && has_log(&pod_volumes(directory));
            Ok(in_layer.or(in_pod.then_some("an emptyDir")))
        });
        if let Some(place) = lost {
            let pod = self.pod_name(server);
            let found = diagnosis!(
                "log-not-persistent",
                "{pod} restarts without its transaction log, which was on {place}\n\
                 hint: mount a claim from `volumeClaimTemplates` at dataDir and dataLogDir"
            );
            self.report_pod_violation(found.with("volume", place));
        }
    }

    /// Returns the problem if a server's pod is not ready long after the faults.
    pub(super) fn unready_server_pod(&self) -> Option<Diagnosis> {
        let has_had_time = self.faults.are_healed()
            && self.now.since(self.faults.healed_at()) >= self.pod_recovery_us();
        let server = self.first_unready_server().filter(|_| has_had_time)?;
        let hosts = self.hosts.as_ref()?;
        let (pod, reason) = (self.pod_name(server), hosts.describe_unready_pod(server)?);
        Some(diagnosis!(
            "pod-not-ready",
            "{pod} does not become ready: {reason}"
        ))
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
