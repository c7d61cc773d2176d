//! Reports what a program leaves behind when its processes end, or when the run does.

use super::{Instance, Programs, Report};
use crate::hosts::{Hosts, shared_files};
use crate::spec::programs::ProgramSpec;
use crate::spec::{Expectation, ProgramKind, Readiness};
use std::collections::BTreeSet;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::spec::WarningKind;
use zabsim_machine::HostId;
use zabsim_machine::supervisor::Goal;
use zabsim_types::Time;

impl Instance {
    /// Explains why the copy never became ready, if its sign of readiness allows that.
    pub(crate) fn explain_unreadiness(&self) -> Option<Report> {
        Some(Report::Warning(
            WarningKind::Explanation,
            match self.options.ready.as_ref()? {
                Readiness::Port(port) => format!("nothing listened on port {port}"),
                Readiness::Exit => "it did not exit with code 0".into(),
                Readiness::Command { .. } => {
                    let output = zabsim_types::text::quoted(&self.health.last_failure());
                    format!("its health check never succeeded, and last printed {output}")
                }
                _ => return None,
            },
        ))
    }
}

impl Hosts {
    /// Ends the connections and claims of a program whose processes have ended, and reports its
    /// last output and its traffic.
    pub(crate) fn end_program(&mut self, now: Time, host: HostId) -> Vec<Report> {
        self.programs.peer_connections.stop(now, host);
        let instance = self.instance(host);
        let mut reports = Vec::from_iter(instance.confirm_deadlock(now));
        reports.extend(instance.take_unfinished_lines(now, |_| true));
        reports.extend(instance.claims.release_all().into_iter().map(Report::from));
        reports.extend(instance.traffic.take_summary().map(Report::from));
        reports
    }

    /// Reports a program's final state, and warns about likely configuration errors. If the run
    /// `is_cut_short`, the program need not have finished or recovered.
    pub(crate) fn final_reports(
        &mut self,
        now: Time,
        host: HostId,
        is_cut_short: bool,
    ) -> Vec<Report> {
        let unmet = self
            .supervisor()
            .unmet_goal(host - self.servers, is_cut_short);
        let has_process = self.supervised(host).has_process();
        let has_had_time = !is_cut_short || self.supervised(host).is_permanently_down();
        let outage = self.outage(host).filter(|_| !is_cut_short);
        let (served, of_pod) = (self.served(), self.describe_unready_pod(host));
        let has_writers = self.programs.specs.iter().any(|it| {
            let mut expectations = it.host.expectations.iter();
            it.host.kind != Some(ProgramKind::Workload)
                && expectations.any(|it| matches!(it, Expectation::Items { .. }))
        });
        let name = self.names[host].clone();
        let (resources, instance) = (self.resources(now, host), self.instance(host));
        let mut reports = instance.finish_output(now, has_process);
        reports.extend(instance.confirm_deadlock(now));
        reports.extend((!instance.connections.is_empty()).then_some(resources.into()));
        reports.extend(instance.traffic.take_summary().map(Report::from));
        reports.extend(unmet.map(|goal| match goal {
            Goal::Service => HostEvent::NotRunning.into(),
            Goal::Job | Goal::Check | Goal::Workload => HostEvent::NotFinished.into(),
        }));
        if unmet == Some(Goal::Check) && has_writers {
            let hint = "if it waits for a writer to stop, give that program `kind = \"workload\"`";
            reports.push(Report::Warning(WarningKind::Explanation, hint.into()));
        }
        reports.extend(
            of_pod
                .filter(|_| unmet == Some(Goal::Service))
                .map(|text| Report::Warning(WarningKind::Explanation, text)),
        );
        reports.extend(outage.map(Report::from));
        if has_had_time {
            reports.extend(
                instance
                    .traffic
                    .warnings(&name, &served)
                    .into_iter()
                    .map(|text| Report::Warning(WarningKind::Unreachable, text)),
            );
        }
        reports.extend(
            instance
                .late_warnings
                .drain(..)
                .map(|text| Report::Warning(WarningKind::IdleFault, text)),
        );
        reports
    }

    /// Returns each `host:port` on which a program has ever listened.
    fn served(&self) -> BTreeSet<String> {
        let hosts = self.names[self.servers..]
            .iter()
            .zip(&self.programs.instances);
        let served = hosts.flat_map(|(name, it)| {
            (it.traffic.ports.iter()).map(move |port| format!("{name}:{port}"))
        });
        served.collect()
    }

    /// Returns an event if the program stays unhealthy, or publishes a port and has quit although
    /// nothing on its machine ever listened.
    fn outage(&self, host: HostId) -> Option<HostEvent> {
        let (unit, programs) = (self.supervised(host), &self.programs);
        let copy = host - self.servers;
        let instance = &programs.instances[copy];
        if unit.stays_unhealthy() {
            return Some(HostEvent::StaysUnhealthy(instance.health.last_failure()));
        }
        let must_serve = matches!(instance.options.kind, None | Some(ProgramKind::Service));
        let port = instance.options.ports.first();
        let port = *port.filter(|_| must_serve && unit.has_quit())?;
        let machines = ProgramSpec::machines(&programs.specs);
        let mut all = programs.instances.iter().zip(&machines);
        all.all(|(it, machine)| *machine != machines[copy] || it.traffic.ports.is_empty())
            .then_some(HostEvent::NeverListened(port))
    }

    /// Warns about programs that share a file outside their volumes, because their accesses race.
    pub(crate) fn file_races(&self) -> Vec<(HostId, String)> {
        let files = |host: HostId| Some((host, &self.machines[host].as_ref()?.outside_files));
        shared_files::races(
            &Vec::from_iter(self.program_hosts().filter_map(files)),
            &self.names,
        )
    }

    /// Takes the programs out of the simulation, and keeps their processes.
    pub(crate) fn remove_programs(&mut self, now: Time) {
        for host in self.program_hosts() {
            self.network.stop(now, host, false);
            let stacks = self.send_go_stacks(host);
            self.keep_survivor(host, now, stacks);
            self.machines[host] = None;
        }
        self.programs = Programs::default();
        self.pods.retain(|host, _| *host < self.servers);
    }
}
