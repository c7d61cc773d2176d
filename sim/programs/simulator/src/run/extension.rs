//! Attaches hosts, checkpoints and the wire codec to a run of the engine.

use super::{log_search, machine};
use crate::checkpoints::Execution;
use crate::evaluation::behavior::SourceLines;
use crate::evaluation::check::Requirements;
use crate::evaluation::circumstances::RunCircumstances;
use crate::evaluation::final_state::{Examiner, FinalProcesses};
use crate::evaluation::index::Index;
use crate::evaluation::{Evaluation, add_findings, apply, checks};
use crate::hosts::{Driver, HostResources, Hosts};
use crate::spec::programs::ClaimSpec;
use crate::spec::secrets::Mask;
use crate::wire::WireCodec;
use std::collections::BTreeMap;
use std::sync::Arc;
use zabsim_engine::environment::program::Program;
use zabsim_engine::record::redaction::Redaction;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::run::extension::{Extension, RunFacts};
use zabsim_engine::simulator::Inspector;
use zabsim_engine::simulator::Simulator;
use zabsim_engine::spec::Plan;
use zabsim_model::checks::Check;
use zabsim_model::{CommittedLog, Options};
use zabsim_types::cause::Diagnosis;
use zabsim_types::circumstances::{Acceptance, Accepted};
use zabsim_types::run::{CheckReport, Finding, Topic, Verdict};
use zabsim_types::timeline::TimelineEvent;

/// The parts of a run's context that the engine does not know. Attaching takes the optional ones.
pub(super) struct HostExtension {
    pub(super) has_programs: bool,
    pub(super) resources: Option<HostResources>,
    /// The execution's use of the cache of checkpoints, if any.
    pub(super) execution: Option<Execution>,
    pub(super) secrets: Option<Mask>,
    /// A problem of the real machine that keeps the processes from starting, if there is one.
    pub(super) machine_problem: Option<String>,
    /// The violations that do not fail the run.
    pub(super) accepted: Vec<Acceptance>,
    pub(super) claims: Vec<ClaimSpec>,
    pub(super) source_lines: Option<SourceLines>,
    /// Whether the caller receives the directories and processes of the hosts.
    pub(super) keeps_hosts: bool,
    /// Executes a training run. The classes that it loads form the JVM's class data sharing
    /// archive, which makes real servers start faster.
    pub(super) train: fn(&Plan, Program),
}

impl Extension for HostExtension {
    fn has_programs(&self) -> bool {
        self.has_programs
    }

    fn attach(&mut self, simulator: &mut Simulator) {
        let plan = &simulator.plan;
        if plan.client_options.wire && plan.ensemble.real_servers.is_none() {
            simulator.clients.set_codec(Box::<WireCodec>::default());
        }
        if let Some(execution) = self.execution.take() {
            simulator
                .branches
                .use_checkpoints(&simulator.faults, Box::new(execution));
        }
        simulator.recorder.redaction = self.secrets.clone().map(Redaction::new).unwrap_or_default();
        let resources = self.resources.take().expect("a run has one simulation");
        match self.machine_problem.take() {
            Some(problem) => {
                machine::report_problem(&problem);
                simulator.control.halt_at_limitation("the run", &problem);
            }
            None => Driver::new(simulator).add_real_servers(&resources, self.train),
        }
    }

    fn stop_hosts(&self, simulator: &mut Simulator) -> BTreeMap<String, Vec<u8>> {
        let (now, seed) = (simulator.now, simulator.branches.run_seed);
        let capture = simulator.recorder.trace().capture.clone();
        let Some(hosts) = Hosts::of_mut(&mut simulator.hosts) else {
            return BTreeMap::new();
        };
        let server_logs = hosts.take_server_logs();
        hosts.capture_fault_coverage(seed, &capture);
        for summary in hosts.finish(now, &capture) {
            simulator.recorder.log_event(
                simulator.now,
                Topic::Process,
                "zabsim",
                &TimelineEvent::Warning { summary },
            );
        }
        server_logs
    }

    fn application_checks(&self) -> &'static [Check] {
        zabsim_model::applications::CHECKS
    }

    fn search_log(
        &self,
        run: &Inspector<'_>,
        options: &Options,
        checks: &mut Vec<CheckReport>,
    ) -> Result<CommittedLog, Box<Finding>> {
        log_search::search(run, options, checks)
    }

    fn take_machine_problem(&self) -> Option<Diagnosis> {
        machine::diagnose()
    }

    fn evaluate(&self, outcome: &mut RunOutcome, facts: RunFacts<'_>) {
        outcome.report.accepted =
            Vec::from_iter(self.accepted.iter().cloned().map(Accepted::unused));
        let hosts = match self.keeps_hosts {
            true => outcome.captured.host_directories.clone(),
            false => outcome.captured.host_directories.take(),
        };
        if let Some(inputs) = &outcome.inputs {
            let index = Index {
                overloads: facts.overloads.to_vec(),
                frame_bytes_max: facts.plan.ensemble.rules.frame_bytes_max,
                ..Index::new(facts.lanes, &inputs.inputs, inputs.end)
            };
            let circumstances = RunCircumstances::of(outcome, &index, facts.orders).into();
            outcome.evaluation = Some(Arc::new(Evaluation {
                index,
                circumstances,
                claims: self.claims.clone(),
                source_lines: self.source_lines.clone(),
                processes: FinalProcesses::new(hosts, self.secrets.clone().unwrap_or_default()),
            }));
        }
        add_findings(outcome, facts.findings, Verdict::Pass, Examiner::default());
        let required = Requirements {
            plan: Some(facts.plan),
            ..Requirements::default()
        };
        apply(
            checks::OF_EXECUTIONS,
            &required,
            outcome,
            Examiner::default(),
        );
    }
}
