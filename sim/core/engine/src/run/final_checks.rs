//! Performs the checks at the end of a run, and collects their findings.

use super::extension::{Extension, SearchOutcome};
use super::history_checks::check_history;
use super::{custom_schemes, lost_ensembles};
use crate::environment::{panics, real_time};
use crate::record::test_record::TestCheck;
use crate::simulator::{Ending, Simulator};
use std::panic::AssertUnwindSafe;
use std::time::Duration;
use zabsim_guarantees::internal::all_overlaps;
use zabsim_guarantees::{CommittedLog, Options};
use zabsim_invariants::internal::check_reports;
use zabsim_types::diagnosis;
use zabsim_types::internal::run::{CheckKind, CheckReport, Class, Finding};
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
        // Skip the final checks after a panic, because the servers' state is unreliable, and after
        // recording has stopped, because the history is incomplete. The checks' earlier results
        // remain valid.
        if matches!(ending, Ending::Panicked(_)) || !simulator.recorder.is_recording() {
            checks.reports = check_reports(simulator.checks.invariants());
        } else if let Err(message) = panics::caught(AssertUnwindSafe(|| {
            checks.check_all(simulator, options, extension)
        })) {
            let failure = diagnosis!("check-panicked", "a check panicked: {message}");
            *ending = Ending::Panicked(failure.with_error(&message));
        }
        checks.findings.extend(simulator.history_limit_violation());
        checks.reports.push(liveness_report(simulator, ending));
        checks
    }

    fn check_all(
        &mut self,
        simulator: &mut Simulator,
        options: &Options,
        extension: Option<&dyn Extension>,
    ) {
        let backend = simulator.servers.backend();
        backend.check_final_state(simulator);
        let invariants = simulator.checks.invariants();
        if let Some((violation, cause)) = invariants.violation().zip(invariants.cause()) {
            (self.findings).push(Finding::of(Class::Safety, violation, cause));
        }
        self.reports = check_reports(invariants);
        lost_ensembles::add_invariant_counts(&simulator.servers.log().lost, &mut self.reports);
        // Make room for the history checks.
        simulator.servers.release();
        simulator.checks.reset(&simulator.plan);
        let started = real_time::now();
        let first_report = self.reports.len();
        let in_history = self.check_clients(simulator, options, extension);
        if in_history.is_empty() || !self.blame_custom_scheme(simulator, first_report) {
            self.findings.extend(in_history);
        }
        self.history_time = started.elapsed();
        // A violation in the clients' history takes precedence over one that the backend found.
        (self.findings).extend(backend.report_checks(simulator, &mut self.reports));
        (simulator.perform_test_checks().into_iter()).for_each(|check| self.add_test_check(check));
    }

    /// Adds a check of a test's own code. It has the lowest precedence, because a fault of the
    /// servers or an overlap of claims may explain its finding.
    fn add_test_check(&mut self, check: TestCheck) {
        let finding = check.finding.as_ref();
        self.reports.push(CheckReport {
            name: check.name.clone().into(),
            ok: finding.is_none_or(|found| !found.is_proven),
            examined: check.examined,
            detail: finding.map_or(check.items.into(), |found| found.diagnosis.message.clone()),
            cause: None,
        });
        if let Some(found) = check.finding {
            let class = match found.is_proven {
                true => Class::Safety,
                false => Class::Incomplete,
            };
            (self.findings).push(Finding::new(check.name, class, found.at, found.diagnosis));
        }
    }

    /// Checks the clients' history, and returns its violations, the earliest first.
    fn check_clients(
        &mut self,
        simulator: &mut Simulator,
        options: &Options,
        extension: Option<&dyn Extension>,
    ) -> Vec<Finding> {
        // The requests on a test's raw connections are not in the history, so the committed log
        // would contain unexplained transactions.
        if simulator.clients.have_raw_connections() {
            return Vec::new();
        }
        if !simulator.plan.ensemble.is_opaque() {
            let (log, cited) = (&mut self.log, &mut self.cited_events);
            return check_history(simulator, options, &mut self.reports, log, cited);
        }
        let extension = extension.expect("only real servers can lack ZAB");
        match extension.search_log(simulator, options, &mut self.reports) {
            SearchOutcome::Explained(witness) => self.log = Some(witness),
            SearchOutcome::Violated(proven) => return vec![proven],
            SearchOutcome::Undecided(candidate) => self.findings.push(candidate),
        }
        Vec::new()
    }

    /// Makes a failure of the history checks undecided, if a plugin of real servers may explain it.
    /// Their reports start at the index `first_report`. Returns whether there is such a plugin.
    fn blame_custom_scheme(&mut self, simulator: &Simulator, first_report: usize) -> bool {
        let servers = simulator.plan.ensemble.real_servers.as_ref();
        let history = simulator.recorder.history();
        let Some(scheme) = servers.and_then(|_| custom_schemes::accepted(history)) else {
            return false;
        };
        let found = diagnosis!(
            "custom-scheme",
            "the clients' history cannot be checked, because the servers accepted the \
             authentication scheme {}, whose rules zabsim does not know; use `digest` in tests",
            quoted(scheme)
        );
        let finding = Finding::new(
            CheckKind::Limitation,
            Class::Incomplete,
            simulator.now,
            found,
        );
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
        let is_overlap = |finding: &Finding| finding.check.kind == CheckKind::OneHolder;
        if !simulator.clients.accept_external() {
            findings = Vec::from_iter(Finding::decisive(&findings).cloned());
        } else if findings
            .iter()
            .any(|finding| finding.class == Class::Safety)
        {
            let overlaps = all_overlaps(simulator.recorder.history(), &options.unaware);
            let position = findings.iter().position(is_overlap);
            let later = overlaps.into_iter().skip(usize::from(position.is_some()));
            let position = position.map_or(findings.len(), |position| position + 1);
            findings.splice(
                position..position,
                later.map(|(at, found)| {
                    Finding::new(CheckKind::OneHolder, Class::Safety, at, found)
                }),
            );
        }
        let problem = extension.and_then(Extension::take_machine_problem);
        let limitation = simulator.control.limitation().cloned();
        for (class, found) in [(Class::Machine, problem), (Class::Limitation, limitation)] {
            findings
                .extend(found.map(|found| Finding::new(CheckKind::Limitation, class, now, found)));
        }
        findings.extend(match ending {
            Ending::Panicked(found) => Some(Finding::new("panic", Class::Panic, now, found)),
            Ending::Stuck(found) => {
                Some(Finding::new(CheckKind::Liveness, Class::Stuck, now, found))
            }
            Ending::Violated => {
                assert!(!findings.is_empty(), "a violation has stopped the run");
                None
            }
            Ending::Finished { .. } | Ending::LivenessWaived(_) => None,
        });
        findings.extend(simulator.program_findings());
        findings
    }
}

/// Reports the liveness phase as a check. The examined items are the leader and every surviving
/// client.
fn liveness_report(simulator: &Simulator, ending: &Ending) -> CheckReport {
    let clients = simulator
        .clients
        .iter()
        .filter(|client| client.alive)
        .count() as u64;
    let (ok, examined, detail) = match ending {
        Ending::Finished { all_returned: true } => {
            (true, clients + 1, "all clients finished".to_string())
        }
        Ending::Finished {
            all_returned: false,
        } => {
            let detail =
                "every client received a response; some programs are still running".to_string();
            (true, clients + 1, detail)
        }
        Ending::Stuck(diagnosis) => (false, clients + 1, diagnosis.message.clone()),
        Ending::LivenessWaived(reason) => (true, 0, format!("not checked: {reason}")),
        Ending::Violated | Ending::Panicked(_) => {
            (true, 0, "not checked: the run ended early".to_string())
        }
    };
    CheckReport {
        name: CheckKind::Liveness.into(),
        ok,
        examined,
        detail,
        cause: None,
    }
}
