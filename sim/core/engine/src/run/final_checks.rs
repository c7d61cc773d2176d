//! Performs the checks at the end of a run, and collects their findings.

use super::extension::Extension;
use super::history_checks::check_history;
use super::{custom_schemes, lost_ensembles};
use crate::environment::{panics, real_time};
use crate::record::committed_log::Log;
use crate::simulator::Inspector;
use crate::simulator::{Ending, Simulator};
use std::panic::AssertUnwindSafe;
use std::time::Duration;
use zabsim_collections::CompactSort;
use zabsim_guarantees::{CommittedLog, Options, all_overlaps};
use zabsim_types::diagnosis;
use zabsim_types::run::CheckKind::{Limitation, Liveness, OneHolder};
use zabsim_types::run::{CheckReport, Class, Finding};
use zabsim_types::text::quoted;

/// The results of the checks at the end of a run.
#[derive(Default)]
pub(super) struct FinalChecks {
    pub(super) reports: Vec<CheckReport>,
    /// The log that explains the history, or `None` if the history was not checked against one.
    pub(super) log: Option<CommittedLog>,
    /// The events of the history that the violation cites.
    pub(super) cited_events: Vec<u32>,
    /// The real time that checking the history took.
    pub(super) history_time: Duration,
    /// The violations, and the reasons why the history could not be checked completely.
    findings: Vec<Finding>,
}

impl FinalChecks {
    /// Performs the checks. Changes `ending` if one of them panics.
    pub(super) fn run(
        simulator: &mut Simulator,
        options: &Options,
        ending: &mut Ending,
        extension: Option<&dyn Extension>,
    ) -> FinalChecks {
        let mut checks = FinalChecks::default();
        checks
            .findings
            .extend(simulator.recorder.history_limit_violation());
        // Skip the final checks after a panic, because the servers' state is unreliable, and after
        // recording has stopped, because the history is incomplete. The checks' earlier results
        // remain valid.
        if matches!(ending, Ending::Panicked(_)) || !simulator.recorder.is_recording() {
            checks.reports = simulator.checks.invariants().reports();
        } else if let Err(message) = panics::caught(AssertUnwindSafe(|| {
            checks.check_all(simulator, options, extension)
        })) {
            let failure = diagnosis!(CheckPanicked, "a check panicked: {message}");
            *ending = Ending::Panicked(failure.with_error(&message));
        }
        checks
            .reports
            .push(liveness_report(&simulator.inspector(), ending));
        checks
    }

    fn check_all(
        &mut self,
        simulator: &mut Simulator,
        options: &Options,
        extension: Option<&dyn Extension>,
    ) {
        let backend = simulator.servers.backend();
        backend.check_final_state(&mut simulator.server_context());
        let invariants = simulator.checks.invariants();
        if let Some((violation, cause)) = invariants.violation().zip(invariants.cause()) {
            (self.findings).push(Finding::of(Class::Safety, violation, cause));
        }
        self.reports = invariants.reports();
        lost_ensembles::add_invariant_counts(&simulator.servers.log().lost, &mut self.reports);
        // Make room for the history checks.
        simulator.servers.release();
        simulator.checks.reset(&simulator.plan);
        let started = real_time::now();
        let first_report = self.reports.len();
        let committed = simulator.servers.take_log();
        let in_history = self.check_clients(&simulator.inspector(), committed, options, extension);
        if in_history.is_empty() || !self.blame_custom_scheme(&simulator.inspector(), first_report)
        {
            self.findings.extend(in_history);
        }
        self.history_time = started.elapsed();
        // A violation in the clients' history takes precedence over one that the backend found.
        (self.findings).extend(backend.report_checks(&simulator.inspector(), &mut self.reports));
        // A fault of the servers or an overlap of claims may explain a finding of the test's own.
        for (entry, finding) in simulator.clients.perform_test_checks() {
            self.reports.push(entry);
            self.findings.extend(finding);
        }
    }

    /// Checks the clients' history, and returns its violations, the earliest first.
    fn check_clients(
        &mut self,
        run: &Inspector<'_>,
        committed: Log,
        options: &Options,
        extension: Option<&dyn Extension>,
    ) -> Vec<Finding> {
        if !run.plan.ensemble.is_opaque() {
            let (log, cited) = (&mut self.log, &mut self.cited_events);
            return check_history(run, committed, options, &mut self.reports, log, cited);
        }
        let extension = extension.expect("only real servers can lack ZAB");
        match extension.search_log(run, options, &mut self.reports) {
            Ok(witness) => self.log = Some(witness),
            Err(proven) if proven.class == Class::Safety => return vec![*proven],
            Err(doubt) => self.findings.push(*doubt),
        }
        Vec::new()
    }

    /// Makes a failure of the history checks undecided, if a plugin of real servers may explain it.
    /// Their reports start at the index `first_report`. Returns whether there is such a plugin.
    fn blame_custom_scheme(&mut self, run: &Inspector<'_>, first_report: usize) -> bool {
        let servers = run.plan.ensemble.real_servers.as_ref();
        let history = run.recorder.history();
        let Some(scheme) = servers.and_then(|_| custom_schemes::accepted(history)) else {
            return false;
        };
        let found = diagnosis!(
            CustomScheme,
            "the clients' history cannot be checked, because the servers accepted the \
             authentication scheme {}, whose rules zabsim does not know; use `digest` in tests",
            quoted(scheme)
        );
        let finding = Finding::new(Limitation, Class::Incomplete, run.now, found);
        self.findings.push(finding);
        self.reports.truncate(first_report);
        self.cited_events.clear();
        self.log = None;
        true
    }

    /// Takes everything that the checks and the simulation have found.
    pub(super) fn take_findings(
        &mut self,
        simulator: &Simulator,
        options: &Options,
        ending: Ending,
        extension: Option<&dyn Extension>,
    ) -> Vec<Finding> {
        let (mut findings, now) = (std::mem::take(&mut self.findings), simulator.now);
        // An `[[accept]]` entry may cover the first overlap, but not a later one.
        if !simulator.clients.accept_external() {
            findings = Vec::from_iter(Finding::decisive(&findings).cloned());
        } else if let Some(reported) = findings.iter().find(|found| found.check.kind == OneHolder) {
            let mut overlaps = all_overlaps(simulator.recorder.history(), &options.unaware);
            // The check examines one overlap of each claim, so it can miss the earliest.
            let hosts = reported.diagnosis.cause.presentation().hosts;
            let known = overlaps.iter().position(|(at, found)| {
                at.as_ms() == reported.at.as_ms() && found.cause.presentation().hosts == hosts
            });
            if let Some(known) = known {
                overlaps.remove(known);
            }
            overlaps.compact_sort_by_key(|(at, _)| *at);
            for (at, found) in overlaps {
                findings.push(Finding::new(OneHolder, Class::Safety, at, found));
            }
        }
        let problem = extension.and_then(Extension::take_machine_problem);
        let limitation = simulator.control.limitation().cloned();
        for (class, found) in [(Class::Machine, problem), (Class::Limitation, limitation)] {
            findings.extend(found.map(|found| Finding::new(Limitation, class, now, found)));
        }
        findings.extend(match ending {
            Ending::Panicked(found) => Some(Finding::new("panic", Class::Panic, now, found)),
            Ending::Stuck(found) => Some(Finding::new(Liveness, Class::Stuck, now, found)),
            Ending::Violated => {
                assert!(!findings.is_empty(), "a violation has stopped the run");
                None
            }
            Ending::Finished { .. } | Ending::LivenessWaived(_) => None,
        });
        findings.extend(simulator.clients.program_findings(simulator.now));
        findings
    }
}

/// Reports the liveness phase as a check. The examined items are the leader and every surviving
/// client.
fn liveness_report(run: &Inspector<'_>, ending: &Ending) -> CheckReport {
    let examined = run.clients.iter().filter(|client| client.alive).count() as u64 + 1;
    let (examined, detail) = match ending {
        Ending::Finished { all_returned: true } => (examined, "all clients finished"),
        Ending::Finished { .. } => (
            examined,
            "every client received a response; some programs are still running",
        ),
        Ending::Stuck(diagnosis) => (examined, &*diagnosis.message),
        Ending::LivenessWaived(reason) => (0, &*format!("not checked: {reason}")),
        Ending::Violated | Ending::Panicked(_) => (0, "not checked: the run ended early"),
    };
    CheckReport {
        ok: !matches!(ending, Ending::Stuck(_)),
        ..CheckReport::passed(Liveness, examined, detail)
    }
}
