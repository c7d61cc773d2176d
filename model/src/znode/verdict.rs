//! Produces the verdict on a ZooKeeper history, from its saved transaction log or a reconstructed
//! one.
//!
//! The verdict is a failure only if the violation holds for every possible log. A violation that
//! depends on a guess in the reconstructed log leaves the verdict undecided.

use super::conflict::{ConflictContext, DiagnosedConflict, SentenceParts};
use super::fill::{self, OtherLogs, Proof, ReconstructedLog, SearchOptions, SearchResult};
use super::{CheckedHistory, HistorySummary, search};
use crate::checks::{Diagnosed, Options, Report};
use std::cell::OnceCell;
use zabsim_guarantees::{CommittedLog, CommittedTxn, diagnose, without_cause};
use zabsim_types::cause::{Cause, Code};
use zabsim_types::run::Violation;
use zabsim_types::{HistoryEvent, HistoryKind, ZPath};

/// A history to check.
pub(super) struct Case<'c, 'a> {
    pub context: ConflictContext<'c, 'a>,
    /// The options for the checks.
    pub options: &'c Options,
    /// The summary of the history, to include in the result.
    pub understood: &'c HistorySummary,
    /// The maximum number of transactions that a search for the log may replay.
    pub effort: u64,
}

impl Case<'_, '_> {
    /// Checks the history against its saved log. After a violation, also searches for another log
    /// with a tenth of the effort. If that search proves that no log is legal, its counterexample
    /// is reported instead, because it is smaller and does not depend on the saved log.
    pub fn check_with_saved_log(&self, log: &CommittedLog) -> CheckedHistory {
        let filled = ReconstructedLog::given(self.context.history, log.clone());
        let reports = self.run_checks(&filled);
        let found = first_report(&reports);
        let Some(conflict) = found.and_then(|report| self.context.describe_report(report)) else {
            return self.build_verdict(filled, reports, self.context.wrong_session());
        };
        let searched = Case {
            effort: self.effort / 10,
            ..*self
        };
        let searched = searched.check_with_search();
        match searched.conflict {
            Some(_) => searched,
            None => self.build_verdict(filled, reports, Some(conflict)),
        }
    }

    /// Checks the history against a reconstructed log.
    pub fn check_with_search(&self) -> CheckedHistory {
        let (context, options) = (self.context, self.options);
        let events = &context.recording.events;
        // Some checks need no log. Run the cheap ones now. `has_response_conflict` runs the
        // expensive ones, and is called only if the first attempt finds no legal log.
        let response_conflict: OnceCell<Option<DiagnosedConflict>> =
            match context.find_conflict_without_log() {
                Some(conflict) => OnceCell::from(Some(conflict)),
                None => OnceCell::new(),
            };
        let has_response_conflict = || {
            let found = || {
                let reports = diagnose(context.history.start(), events, None, options);
                first_report(&reports).and_then(|report| context.describe_report(report))
            };
            response_conflict.get_or_init(found).is_some()
        };
        let search_options = SearchOptions {
            settings: &options.settings,
            from_start: context.recording.is_of_run,
            unrecorded_clients: context.recording.has_strangers,
            quiet_end: options.quiet_end,
            limit: self.effort,
        };
        let mut filled = fill::fill(context.history, search_options, &has_response_conflict);
        let mut reports = self.run_checks(&filled);
        if first_report(&reports).is_some() {
            has_response_conflict();
        }
        let response_conflict = response_conflict.into_inner().flatten();
        // The log explains all responses but fails a check, and nothing proves the violation yet.
        // Either prove that every log fails, or find another log that passes.
        if let (None, Proof::None, SearchResult::Whole, Some(Diagnosed { report, .. })) = (
            &response_conflict,
            &filled.proof,
            &filled.fill,
            first_report(&reports),
        ) {
            let nodes = involved_nodes(events, report);
            let about = (report.name, options);
            if fill::fails_in_every_subtree_log(context.history, about, &nodes, self.effort) {
                filled.proof = Proof::AllLogsFail;
            } else {
                let accepts = |txns: &[CommittedTxn]| {
                    let txns = txns.to_vec();
                    let (start, log) = (context.history.start(), CommittedLog { txns });
                    let reports = diagnose(start, events, Some(&log), options);
                    first_report(&reports).is_none()
                };
                match fill::search_other_logs(context.history, search_options, &accepts) {
                    OtherLogs::Refused => filled.proof = Proof::AllLogsFail,
                    OtherLogs::Accepted(other) => {
                        reports = self.run_checks(&other);
                        filled = *other;
                    }
                    OtherLogs::Unknown => {}
                }
            }
        }
        let found = first_report(&reports);
        let conflict = match (response_conflict, &filled.proof, &filled.fill) {
            (Some(conflict), ..) => Some(conflict),
            (_, Proof::Log(failure), _) => Some(context.describe_failure(failure, &filled.witness)),
            (_, Proof::Subtree(part), _) => {
                Some(context.describe_subtree_failure(part, &filled.witness))
            }
            (_, Proof::AllLogsFail, _) => found.and_then(|report| context.describe_report(report)),
            _ => None,
        };
        self.build_verdict(filled, reports, conflict)
    }

    /// Runs all checks against the log in `filled`. The first report describes the log itself.
    fn run_checks(&self, filled: &ReconstructedLog) -> Vec<Diagnosed> {
        let mut reports = vec![without_cause(write_order_report(filled))];
        let events = &self.context.recording.events;
        let (start, log) = (self.context.history.start(), Some(&filled.witness));
        reports.extend(diagnose(start, events, log, self.options));
        reports
    }

    /// Assembles the result. `proven` is the violation if one was proven.
    fn build_verdict(
        &self,
        mut filled: ReconstructedLog,
        reports: Vec<Diagnosed>,
        proven: Option<DiagnosedConflict>,
    ) -> CheckedHistory {
        let (conflict, cause) = match proven {
            Some(proven) => {
                filled.sentence_parts = proven.sentence_parts;
                (Some(proven.conflict), Some(proven.cause))
            }
            None => (None, None),
        };
        let (context, understood) = (self.context, self.understood.clone());
        let undecided = match &filled.fill {
            SearchResult::Unknown { zxid } => Some(format!(
                "the search for a log replayed {} transactions without explaining the \
                 observations after {zxid}",
                filled.effort
            )),
            _ => None,
        };
        filled.cause = cause.or_else(|| match undecided {
            Some(_) => Some(Cause::new(Code::SearchLimit)),
            None => first_report(&reports)?.cause.clone(),
        });
        let doubt = match (&conflict, undecided) {
            (Some(_), _) => None,
            (None, Some(message)) => Some(Violation {
                check: WRITE_ORDER.into(),
                at_ms: 0,
                message,
            }),
            (None, None) => first_report(&reports).and_then(|found| found.report.violation.clone()),
        };
        let explained = match (&conflict, &filled.fill) {
            (Some(conflict), _) => conflict.prefix,
            (None, SearchResult::Unknown { zxid }) => context.answered_before(*zxid),
            (None, _) => understood.answered,
        };
        CheckedHistory {
            understood,
            filled,
            reports: reports.into_iter().map(|found| found.report).collect(),
            conflict,
            doubt,
            explained,
        }
    }
}

impl CheckedHistory {
    /// The code and fields of the proven violation, or of the suspected one if the verdict is
    /// undecided. `None` if the history is legal.
    pub fn cause(&self) -> Option<&Cause> {
        self.filled.cause.as_ref()
    }
}

/// The parts of the sentence of `checked.conflict`. They are empty if there is no conflict.
pub fn sentence_parts(checked: &CheckedHistory) -> &SentenceParts {
    &checked.filled.sentence_parts
}

/// The report of the earliest violation.
fn first_report(reports: &[Diagnosed]) -> Option<&Diagnosed> {
    let violated = reports.iter().filter(|found| !found.report.ok());
    violated.min_by_key(|found| {
        found
            .report
            .violation
            .as_ref()
            .map(|violation| violation.at_ms)
    })
}

/// The paths in the events that `report` cites for its violation.
fn involved_nodes(events: &[HistoryEvent], report: &Report) -> Vec<ZPath> {
    let mut nodes: Vec<ZPath> = Vec::new();
    for at in &report.about {
        let Some(event) = events.get(*at as usize) else {
            continue;
        };
        let node = match &event.kind {
            HistoryKind::Watch { event, .. } => Some(&event.path),
            HistoryKind::Recipe(recipe) => Some(&recipe.object),
            HistoryKind::Invoke { request, .. } => search::first_path(request),
            _ => None,
        };
        if let Some(node) = node.filter(|node| !nodes.contains(*node)) {
            nodes.push(node.clone());
        }
    }
    nodes
}

/// The name of the report on the log itself.
pub(super) const WRITE_ORDER: &str = "write-order";

/// Describes the log and how it was found. The report never has a violation, because a history that
/// no log explains is reported as a `Conflict` instead.
fn write_order_report(filled: &ReconstructedLog) -> Report {
    let detail = match &filled.fill {
        SearchResult::Whole if filled.is_given => format!(
            "transactions in the history's log, {} of them without a response",
            filled.gaps
        ),
        SearchResult::Whole => format!(
            "transactions, {} of them without a response; of {} updates with unknown outcomes, {} \
             took effect",
            filled.gaps, filled.unknown, filled.happened
        ),
        SearchResult::Torn { zxid } => {
            format!("transactions; no log explains the observations at {zxid}")
        }
        SearchResult::Unknown { zxid } => format!(
            "undecided: the search for a log replayed {} transactions without explaining the \
             observations after {zxid}",
            filled.effort
        ),
    };
    Report {
        name: WRITE_ORDER,
        examined: filled.witness.txns.len() as u64,
        detail,
        violation: None,
        about: Vec::new(),
    }
}
