//! Acts on the results of pods' probes, and takes a pod through its init containers. It also checks
//! the settings of ZooKeeper's pods that only a run can reveal.

use super::Driver;
use super::backend::log_host_event;
use super::present;
use crate::hosts::Hosts;
use crate::hosts::launch::image::{layer_directories, pod_volumes};
use crate::hosts::programs::Report;
use crate::spec::Readiness;
use std::fs;
use std::path::Path;
use zabsim_engine::internal::environment::external::ProgramEnd;
use zabsim_engine::internal::environment::host_event::HostEvent;
use zabsim_engine::internal::spec::Unsynced;
use zabsim_machine::internal::HostId;
use zabsim_machine::internal::supervisor::Input;
use zabsim_programs::internal::{LIVENESS, READINESS};
use zabsim_types::cause::Diagnosis;
use zabsim_types::diagnosis;
use zabsim_types::text::short;

/// The maximum length of a probe's quoted output, in characters.
const OUTPUT_CHARS_MAX: usize = 200;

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
        self.hosts().set_pod_readiness(now, host, failure.is_none());
        let copy = host.checked_sub(self.simulator.servers.len());
        let follows_pod =
            copy.filter(|_| self.instance(host).options.ready == Some(Readiness::Pod));
        let Some(output) = failure else {
            match follows_pod {
                Some(copy) => self.supervise(Input::Ready(copy)),
                None if is_server => log_host_event(self.simulator, host, HostEvent::Ready),
                None => {}
            }
            return self.start_pending_containers(host);
        };
        let name = match probe {
            READINESS => "readiness",
            LIVENESS => "liveness",
            _ => "startup",
        };
        let output = self.simulator.recorder.redaction.mask().apply(&output);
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
            None => log_host_event(self.simulator, host, event),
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
        if self.simulator.plan.ensemble.voters > 1 && !self.simulator.servers[server].serves() {
            let pod = self.simulator.pod_name(server);
            let found = diagnosis!(
                "probe-restart",
                "the {probe} probe of {pod} restarts it while it waits for a quorum, which prolongs \
                 the outage\nhint: let that probe test only the process, as `ruok` does"
            );
            self.simulator
                .report_pod_violation(found.with("probe", probe));
        }
        let delay_us = self.simulator.advance_backoff(server);
        self.simulator
            .servers
            .backend()
            .restart(self.simulator, server, delay_us);
    }

    /// Fails the run if another pod leads the `epoch` that `server` has just established.
    pub(super) fn check_single_leader(&mut self, server: usize, epoch: zab::Epoch) {
        let mut others = (0..self.simulator.servers.len()).filter(|it| *it != server);
        let rival = others.find(|it| self.simulator.servers[*it].established == Some(epoch));
        if let Some(rival) = rival.filter(|_| self.simulator.server_pod(server).is_some()) {
            let (first, second) = (
                self.simulator.pod_name(rival),
                self.simulator.pod_name(server),
            );
            self.simulator.report_pod_violation(diagnosis!(
                "split-brain",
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
            let pod = self.simulator.pod_name(server);
            let found = diagnosis!(
                "log-not-persistent",
                "{pod} restarts without its transaction log, which was on {place}\n\
                 hint: mount a claim from `volumeClaimTemplates` at dataDir and dataLogDir"
            );
            self.simulator
                .report_pod_violation(found.with("volume", place));
        }
    }

    /// Returns the problem if a server's pod is not ready long after the faults.
    pub(super) fn unready_server_pod(&self) -> Option<Diagnosis> {
        let has_had_time = self.simulator.faults.are_healed()
            && self.simulator.now.since(self.simulator.faults.healed_at())
                >= self.simulator.pod_recovery_us();
        let server = self
            .simulator
            .first_unready_server()
            .filter(|_| has_had_time)?;
        let hosts = Hosts::of(self.simulator)?;
        let (pod, reason) = (
            self.simulator.pod_name(server),
            hosts.describe_unready_pod(server)?,
        );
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
