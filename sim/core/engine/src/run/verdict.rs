//! Performs the checks at the end of a run, and decides its verdict.

use super::extension::{Extension, SearchOutcome};
use super::history_checks::check_history;
use super::{custom_schemes, lost_ensembles};
use crate::environment::{panics, real_time};
use crate::record::test_record::TestCheck;
use crate::simulator::violation_of;
use crate::simulator::{Ending, Finding, Simulator};
use std::panic::AssertUnwindSafe;
use std::time::Duration;
use zabsim_guarantees::{CommittedLog, Options};
use zabsim_invariants::internal::check_reports;
use zabsim_types::cause::Cause;
use zabsim_types::diagnosis;
use zabsim_types::internal::run::{CheckReport, LIMITATION, Verdict};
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
    violation: Option<Finding>,
    /// The reason why the history could not be checked completely, if any.
    undecided: Option<Finding>,
}

/// Returns the limit of zabsim that ended the run, if one did.
fn limitation_of(simulator: &Simulator) -> Option<Finding> {
    let found = simulator.control.limitation()?.clone();
    Some(violation_of(LIMITATION, simulator.now.as_ms(), found))
}

impl FinalChecks {
    /// Performs the checks. Changes `ending` if one of them panics.
    pub(super) fn run(
        simulator: &mut Simulator,
        options: &Options,
        ending: &mut Ending,
        extension: Option<&dyn Extension>,
    ) -> FinalChecks {
        let limit = simulator.history_limit_violation();
        let mut checks = FinalChecks {
            undecided: limit.map(|limit| (limit, Cause::new("history-limit"))),
            ..FinalChecks::default()
        };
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
        self.violation = invariants.violation().zip(invariants.cause());
        self.reports = check_reports(invariants);
        lost_ensembles::add_invariant_counts(&simulator.servers.log().lost, &mut self.reports);
        // Make room for the history checks.
        simulator.servers.release();
        simulator.checks.reset(&simulator.plan);
        let started = real_time::now();
        let first_report = self.reports.len();
        let mut in_history = self.check_clients(simulator, options, extension);
        if in_history.is_some() && self.blame_custom_scheme(simulator, first_report) {
            in_history = None;
        }
        self.history_time = started.elapsed();
        let in_backend = backend.report_checks(simulator, &mut self.reports);
        // A violation in the clients' history takes precedence over one that the backend found.
        self.violation = self.violation.take().or(in_history).or(in_backend);
        (simulator.perform_test_checks().into_iter()).for_each(|check| self.add_test_check(check));
    }

    /// Adds a check of a test's own code. It has the lowest precedence, because a fault of the
    /// servers or an overlap of claims may explain its finding.
    fn add_test_check(&mut self, check: TestCheck) {
        let finding = check.finding.as_ref();
        self.reports.push(CheckReport {
            name: check.name.clone(),
            ok: finding.is_none_or(|found| !found.is_proven),
            examined: check.examined,
            detail: finding.map_or(check.items.into(), |found| found.diagnosis.message.clone()),
            cause: None,
        });
        if let Some(found) = check.finding {
            let first = match found.is_proven {
                true => &mut self.violation,
                false => &mut self.undecided,
            };
            first.get_or_insert(violation_of(&check.name, found.at.as_ms(), found.diagnosis));
        }
    }

    /// Checks the clients' history, and returns its first violation.
    fn check_clients(
        &mut self,
        simulator: &mut Simulator,
        options: &Options,
        extension: Option<&dyn Extension>,
    ) -> Option<Finding> {
        // The requests on a test's raw connections are not in the history, so the committed log
        // would contain unexplained transactions.
        if simulator.clients.have_raw_connections() {
            return None;
        }
        if !simulator.plan.ensemble.is_opaque() {
            let (log, cited) = (&mut self.log, &mut self.cited_events);
            return check_history(simulator, options, &mut self.reports, log, cited);
        }
        let extension = extension.expect("only real servers can lack ZAB");
        match extension.search_log(simulator, options, &mut self.reports) {
            SearchOutcome::Explained(witness) => self.log = Some(witness),
            SearchOutcome::Violated(proven) => return Some(proven),
            SearchOutcome::Undecided(candidate) => self.undecided = Some(candidate),
        }
        None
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
        self.undecided = Some(violation_of(LIMITATION, simulator.now.as_ms(), found));
        self.reports.truncate(first_report);
        self.cited_events.clear();
        self.log = None;
        true
    }

    /// Returns the reason why the run could not be simulated or checked completely, if there is one.
    pub(super) fn undecided(&self, simulator: &Simulator) -> Option<Finding> {
        limitation_of(simulator).or_else(|| self.undecided.clone())
    }

    /// Returns the verdict, and its reason unless the run has passed.
    pub(super) fn verdict(
        &self,
        simulator: &Simulator,
        ending: Ending,
        extension: Option<&dyn Extension>,
    ) -> (Verdict, Option<Finding>) {
        let at_ms = simulator.now.as_ms();
        let problem = extension.and_then(Extension::take_machine_problem);
        let is_disturbed = problem.is_some();
        let problem = problem.map(|diagnosis| violation_of(LIMITATION, at_ms, diagnosis));
        let limitation = problem.or_else(|| limitation_of(simulator));
        match (self.violation.clone(), ending) {
            _ if is_disturbed => (Verdict::Undecided, limitation),
            (_, Ending::Panicked(diagnosis)) => (
                Verdict::Crashed,
                Some(violation_of("panic", at_ms, diagnosis)),
            ),
            (Some(violation), _) => (Verdict::Fail, Some(violation)),
            (None, _) if limitation.is_some() => (Verdict::Undecided, limitation),
            (None, Ending::Stuck(diagnosis)) => (
                Verdict::Stuck,
                Some(violation_of("liveness", at_ms, diagnosis)),
            ),
            (None, Ending::Finished { .. } | Ending::LivenessWaived(_)) => {
                match simulator.first_program_failure() {
                    Some((verdict, violation)) => (verdict, Some(violation)),
                    None if self.undecided.is_some() => {
                        (Verdict::Undecided, self.undecided.clone())
                    }
                    None => (Verdict::Pass, None),
                }
            }
            (None, Ending::Violated) => unreachable!("the run was stopped by a violation"),
        }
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
        name: "liveness".to_string(),
        ok,
        examined,
        detail,
        cause: None,
    }
}
