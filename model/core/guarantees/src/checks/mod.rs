//! Checks of client histories against the guarantees of ZooKeeper and its recipes.
//!
//! Each file states one property with its source, and tests it with histories that violate it. The
//! service guarantees come from "Consistency Guarantees" in ZooKeeper's programmer's guide and from
//! ordered sequential consistency on its internals page. Writes are linearizable, reads are
//! consistent snapshots that are monotonic within a session, watches fire before the new data is
//! visible, and ephemerals end with their session.
//!
//! Given a [`CommittedLog`], the checks replay it through the reference model and compare every
//! response. They thus verify the log's order instead of searching for a valid order. The code
//! calls the log the *witness*, because its order is the evidence that the history is legal.
//! Without a log, the checks that need one report that they examined nothing. All checks take
//! near-linear time in the length of the history.
//!
//! | Module | Contents |
//! | --- | --- |
//! | `replay` | The indexed history, and the replay of the log that all checks share |
//! | `service`, `recipes`, `api` | The checks, one file per property |
//! | `reconstruction` | Entry points for the search that reconstructs a missing log |
//! | `definitions`, `random_runs`, `testing` | Tests: brute-force definitions, and test histories |

mod api;
#[cfg(test)]
mod definitions;
#[cfg(test)]
mod exemption_tests;
#[cfg(test)]
mod initial_tree_tests;
mod pieces;
#[cfg(test)]
mod random_runs;
mod recipes;
pub(crate) mod reconstruction;
pub mod replay;
pub(crate) mod service;
#[cfg(test)]
mod testing;

pub use pieces::Pieces;
pub use recipes::one_holder::excused_overlaps;
#[doc(hidden)]
pub use recipes::one_holder::{all_overlaps, first_overlap};

use crate::committed_log::{CommittedLog, TxnKind};
use crate::reference::start::Start;
use crate::reference::{InitialTree, Model, Settings};
use replay::Replay;
use replay::api::Api;
use replay::call::stat_of;
use replay::history::{At, History};
use serde::{Deserialize, Serialize};
use zabsim_collections::LookupSet;
use zabsim_types::api_log::ApiLog;
use zabsim_types::cause::{Cause, Diagnosis};
use zabsim_types::run::{CheckReport, Violation};
use zabsim_types::{HistoryEvent, Id, SessionId, Time, Unaware, Zxid, diagnosis};

/// Facts about a run that the checks cannot infer from its history.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Options {
    /// Whether the run ended with a fault-free period, with all clients connected and enough time
    /// for every program to finish. Liveness is checked only if this is true.
    pub quiet_end: bool,
    /// Whether clients re-register their watches on a new connection (`SetWatches`). If not,
    /// watches end with their connection.
    pub watches_survive_reconnect: bool,
    /// Whether watch events carry the triggering zxid, as they do since ZooKeeper 3.9.
    pub events_name_changes: bool,
    /// The bound on the staleness of responses, or `None` for no bound.
    pub staleness: Option<Staleness>,
    /// The servers' configuration.
    pub settings: Settings,
    /// The identities of every connection in addition to `world:anyone`, such as its IP address.
    pub identities: Vec<Id>,
    /// Whether a leader may complete its own client's sync from its applied tree, even if a
    /// follower has already served a newer state. Real ZooKeeper does this.
    pub leader_may_lag: bool,
    /// Whether a session's reads after a reconnect must reflect its earlier writes that took effect
    /// but got no reply. Real ZooKeeper guarantees only that the session's next write follows them.
    /// If this is true, a write must also be checked against the latest ACL, even if that ACL is
    /// still in flight. The built-in servers give both of these stronger guarantees.
    pub own_writes_first: bool,
    /// The periods in which a claim's holder could not observe events, for example because its
    /// process was paused. Sorted by start time.
    pub unaware: Vec<Unaware>,
    /// The checks of the applications that the clients may have run.
    pub applications: &'static [Check],
}

/// A bound on how stale a response may be while no fault is active.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Staleness {
    /// The bound, in milliseconds of virtual time.
    pub bound_ms: u64,
    /// The start and end of each period with an active fault. Responses that arrive during such a
    /// period, or within `bound_ms` after it, are not checked.
    pub unrest: Vec<(Time, Time)>,
}

impl Options {
    /// Whether a server may run ZooKeeper 3.4. Built-in servers do not, and neither do servers
    /// whose watch events all carry zxids.
    pub(crate) fn allows_release_3_4(&self) -> bool {
        !self.own_writes_first && !self.events_name_changes
    }
}

impl Default for Options {
    fn default() -> Options {
        Options {
            quiet_end: false,
            watches_survive_reconnect: true,
            events_name_changes: true,
            staleness: None,
            settings: Settings::default(),
            identities: Vec::new(),
            leader_may_lag: false,
            own_writes_first: false,
            unaware: Vec::new(),
            applications: &[],
        }
    }
}

/// A named check of a history.
#[derive(Clone, Copy, Debug)]
pub struct Check {
    /// The check's ID, such as `linearizable-writes`.
    pub name: &'static str,
    /// The property that the check verifies, in one sentence.
    pub about: &'static str,
    /// The function that performs the check. An error is the reason why the check was skipped.
    pub run: fn(&Evidence<'_>) -> Result<Finding, Skipped>,
}

/// Checks are equal if their names are.
impl PartialEq for Check {
    fn eq(&self, other: &Check) -> bool {
        self.name == other.name
    }
}

impl Eq for Check {}

/// Iterates over every check of a well-formed history, in the order in which they are run and
/// reported. `applications` are the [further ones](Options::applications).
pub fn all(applications: &'static [Check]) -> impl Iterator<Item = &'static Check> {
    OF_HISTORIES.iter().chain(applications).chain(OF_API_LOGS)
}

const OF_API_LOGS: &[Check] = &[
    api::client_session::CHECK,
    api::hold_status::CHECK,
    api::fairness::CHECK,
    api::abandoned_nodes::CHECK,
    api::recipe_writes::CHECK,
    api::needless_wait::CHECK,
    api::missed_turn::CHECK,
];

const OF_HISTORIES: &[Check] = &[
    service::linearizable_writes::CHECK,
    service::durability::CHECK,
    service::fifo_client_order::CHECK,
    service::unknown_outcomes::CHECK,
    service::snapshot_reads::CHECK,
    service::monotonic_session::CHECK,
    service::no_future_reads::CHECK,
    service::sync_barrier::CHECK,
    service::watches::CHECK,
    service::sessions::CHECK,
    service::sequence_names::CHECK,
    service::multi_atomicity::CHECK,
    service::timeliness::CHECK,
    service::read_your_writes::CHECK,
    recipes::fencing::CHECK,
    recipes::mutual_exclusion::CHECK,
    recipes::one_leader::CHECK,
    recipes::one_holder::CHECK,
    recipes::lost_wakeup::CHECK,
    recipes::k_exclusion::CHECK,
    recipes::queue_order::CHECK,
    recipes::at_least_once::CHECK,
    recipes::lost_update::CHECK,
    recipes::barrier::CHECK,
    recipes::gate::CHECK,
    recipes::convergence::CHECK,
    recipes::membership::CHECK,
    recipes::monotone_hashing::CHECK,
    recipes::unique_numbers::CHECK,
    recipes::atomic_commitment::CHECK,
    recipes::lock_sets::CHECK,
];

/// The result of one check.
#[derive(Clone, PartialEq, Debug)]
pub struct Report {
    /// The check's name.
    pub name: &'static str,
    /// The number of items that the check examined. A pass with 0 proves nothing.
    pub examined: u64,
    /// The violation's message. If there is no violation, describes what `examined` counts, or why
    /// nothing was examined.
    pub detail: String,
    /// The earliest violation, if any.
    pub violation: Option<Violation>,
    /// The history indexes of the events involved in the violation, if the check identifies them.
    pub about: Vec<u32>,
}

impl Report {
    /// Whether the check found no violation.
    pub fn ok(&self) -> bool {
        self.violation.is_none()
    }
}

impl From<Report> for CheckReport {
    fn from(report: Report) -> CheckReport {
        CheckReport {
            name: report.name.into(),
            ok: report.ok(),
            examined: report.examined,
            detail: report.detail,
            cause: None,
        }
    }
}

/// Runs every check on `history`. `witness` is the committed log, if available. If invocations and
/// completions do not match up, returns only the report of the `well-formed` check.
///
/// ```
/// use zabsim_guarantees::{Options, check_all};
/// let reports = check_all(&[], None, &Options::default());
/// assert!(reports.iter().all(|report| report.ok() && report.examined == 0));
/// ```
pub fn check_all(
    history: &[HistoryEvent],
    witness: Option<&CommittedLog>,
    options: &Options,
) -> Vec<Report> {
    let diagnosed = diagnose_all(history, witness, options).into_iter();
    diagnosed.map(|diagnosed| diagnosed.report).collect()
}

/// A report with the cause of its violation.
#[derive(Clone, PartialEq, Debug)]
#[non_exhaustive]
pub struct Diagnosed {
    /// The result of the check.
    pub report: Report,
    /// The code and fields of the report's violation; `None` if it has no violation.
    pub cause: Option<Cause>,
}

/// Like [`check_all`], and also returns the cause of each violation.
pub fn diagnose_all(
    history: &[HistoryEvent],
    witness: Option<&CommittedLog>,
    options: &Options,
) -> Vec<Diagnosed> {
    diagnose_from(None, history, witness, options)
}

/// Like [`diagnose_all`], for servers that started from `tree`. `None` is an empty database.
pub fn diagnose_from(
    tree: Option<&InitialTree>,
    history: &[HistoryEvent],
    witness: Option<&CommittedLog>,
    options: &Options,
) -> Vec<Diagnosed> {
    let start = Start::from_tree(tree);
    diagnose_run(start, history, &ApiLog::default(), witness, options)
}

/// Like [`diagnose_all`], for a simulated run: its servers started as `start` describes, and its
/// clients wrote `api_log`.
#[doc(hidden)]
pub fn diagnose_run(
    start: Start<'_>,
    history: &[HistoryEvent],
    api_log: &ApiLog,
    witness: Option<&CommittedLog>,
    options: &Options,
) -> Vec<Diagnosed> {
    let tree = Some(start.model(&options.settings));
    let mut evidence = match Evidence::from_tree(history, witness, options, tree, Time::ZERO) {
        Ok(evidence) => evidence,
        Err(finding) => return vec![service::well_formed::CHECK.diagnose(*finding)],
    };
    evidence.api = Api::new(api_log, &evidence.history);
    let checks = std::iter::once(&service::well_formed::CHECK).chain(all(options.applications));
    let diagnosed = checks.map(|check| check.diagnose(check.examine(&evidence)));
    diagnosed.collect()
}

/// The earliest violation in `reports`, if any. Ties go to the first report.
pub fn first_violation(reports: &[Report]) -> Option<&Violation> {
    reports
        .iter()
        .filter_map(|report| report.violation.as_ref())
        .min_by_key(|violation| violation.at_ms)
}

impl Check {
    /// Performs the check. A skipped check examines nothing, and reports the reason.
    fn examine(&self, evidence: &Evidence<'_>) -> Finding {
        (self.run)(evidence)
            .unwrap_or_else(|reason| Finding::default().with_detail(reason.to_string()))
    }

    /// Converts this check's finding to a report with the cause of its violation.
    fn diagnose(&self, finding: Finding) -> Diagnosed {
        let cause = finding
            .first
            .as_ref()
            .map(|first| first.found.cause.clone());
        let report = self.report(finding);
        Diagnosed { report, cause }
    }

    /// Converts this check's finding to a report.
    fn report(&self, finding: Finding) -> Report {
        let (violation, about) = match finding.first {
            Some(Violated { at, about, found }) => {
                #[cfg(test)]
                zabsim_types::facts::assert_facts_match(&found.cause, &found.message);
                let violation = Violation {
                    check: self.name.into(),
                    at_ms: at.as_ms(),
                    message: found.message,
                };
                (Some(violation), about)
            }
            None => (None, Vec::new()),
        };
        let detail = match &violation {
            Some(violation) if finding.violations > 1 => {
                format!("{} ({} violations)", violation.message, finding.violations)
            }
            Some(violation) => violation.message.clone(),
            None => finding.detail,
        };
        Report {
            name: self.name,
            examined: finding.examined,
            detail,
            violation,
            about,
        }
    }
}

/// The input of every check.
pub struct Evidence<'a> {
    /// The indexed history.
    pub history: History<'a>,
    /// The replay of the committed log, or `None` if no log is available.
    pub replay: Option<Replay<'a>>,
    /// The results that the built-in clients returned to their callers. Empty if they are unknown.
    api: Api<'a>,
    /// The facts about the run.
    pub options: &'a Options,
    /// Violations before this time are ignored. After an ignored violation, the checks accept the
    /// responses that the clients observed, and the replay applies the offending transaction as
    /// logged.
    since: Time,
    /// The last transaction of the initial tree, or zero if the servers started empty.
    pub initial_zxid: Zxid,
    /// The sessions of the initial tree that are open when the history starts.
    initial_sessions: Vec<SessionId>,
}

impl<'a> Evidence<'a> {
    /// Indexes the history and replays the log `witness`, starting from `tree`. `None` is an empty
    /// database. Violations before `since` are ignored. If the history or the log is malformed,
    /// returns the finding of the `well-formed` check as an error.
    fn from_tree(
        events: &'a [HistoryEvent],
        witness: Option<&'a CommittedLog>,
        options: &'a Options,
        tree: Option<Model>,
        since: Time,
    ) -> Result<Evidence<'a>, Box<Finding>> {
        let mut finding = Finding::default();
        let mut history = match History::new(
            events,
            &options.identities,
            options.settings.super_digest.as_deref(),
        ) {
            Ok(history) => history,
            Err((at, what)) => {
                finding.examined = events.len() as u64;
                finding.fail(at, || what);
                return Err(Box::new(finding));
            }
        };
        if let Some(pair) = witness.and_then(find_unordered_zxids) {
            finding.examined = 1;
            finding.fail(Time::ZERO, || {
                diagnosis!(
                    LogOutOfOrder,
                    "the committed log is not in order: {} before {}",
                    pair.0,
                    pair.1
                )
                .about((pair.0, pair.1))
            });
            return Err(Box::new(finding));
        }
        let logged_sessions: Option<LookupSet<SessionId>> = witness.map(|witness| {
            let txns = witness.txns.iter();
            txns.filter(|txn| matches!(txn.what, TxnKind::CreateSession { .. }))
                .map(|txn| txn.session)
                .collect()
        });
        history.mark_closes(|session| match &logged_sessions {
            Some(logged_sessions) => logged_sessions.contains(&session),
            None => !options.settings.local_sessions,
        });
        history.access = tree.as_ref().map(|tree| tree.access).unwrap_or_default();
        history.may_lack_config = options.allows_release_3_4();
        let initial_zxid = tree.as_ref().map_or(Zxid::ZERO, Model::initial_zxid);
        let initial_sessions = tree.as_ref().map_or(Vec::new(), Model::initial_sessions);
        let replay = witness.map(|witness| {
            let mut tree = tree.unwrap_or_else(|| Replay::tree_with(&options.settings, &[]));
            history.adapt_system_nodes(&mut tree);
            tree.may_lag = !options.own_writes_first;
            Replay::new(&history, witness, tree, since)
        });
        Ok(Evidence {
            history,
            replay,
            api: Api::default(),
            options,
            since,
            initial_zxid,
            initial_sessions,
        })
    }
}

impl Evidence<'_> {
    /// An empty finding for a check to fill in.
    pub fn finding(&self) -> Finding {
        Finding {
            since: self.since,
            ..Finding::default()
        }
    }

    /// The time at which a client first saw a state that includes `zxid`, or the end of the history
    /// if no client did. The checks report a transaction's violation at this time.
    pub fn seen(&self, zxid: Zxid) -> Time {
        self.history.seen(zxid)
    }

    /// The replay if it completed, or the reason why it is unavailable.
    pub fn completed_replay(&self) -> Result<&Replay<'_>, Skipped> {
        match &self.replay {
            None => Err(Skipped::NoCommittedLog),
            Some(replay) => match &replay.wrong_write {
                None => Ok(replay),
                Some(wrong) => Err(Skipped::ReplayStopped(wrong.zxid)),
            },
        }
    }
}

/// The first two adjacent zxids in the log that do not increase, if any.
fn find_unordered_zxids(witness: &CommittedLog) -> Option<(Zxid, Zxid)> {
    let mut pairs = witness.txns.windows(2);
    pairs
        .find(|pair| pair[0].zxid >= pair[1].zxid)
        .map(|pair| (pair[0].zxid, pair[1].zxid))
}

/// A check's running result: how much it examined, and the earliest violation.
#[derive(Clone, Debug, Default)]
pub struct Finding {
    /// The number of items examined so far.
    pub examined: u64,
    /// A description of the items that `examined` counts, or the reason why the check was skipped.
    detail: String,
    /// The number of violations so far.
    violations: u64,
    /// The earliest violation so far, if any.
    first: Option<Violated>,
    /// Violations before this time are ignored.
    since: Time,
}

/// The earliest violation so far.
#[derive(Clone, Debug)]
struct Violated {
    at: Time,
    /// The history positions of the events involved.
    about: Vec<At>,
    found: Diagnosis,
}

impl Finding {
    /// Records a violation at time `at`. Calls `found` to describe the violation only if it is the
    /// earliest so far.
    pub fn fail(&mut self, at: Time, found: impl FnOnce() -> Diagnosis) {
        self.fail_with_events(at, &[], found);
    }

    /// Like `fail`, and also records `about`, the history positions of the events involved.
    pub fn fail_with_events(&mut self, at: Time, about: &[At], found: impl FnOnce() -> Diagnosis) {
        self.fail_detected_at(at, at, about, found);
    }

    /// Like `fail_with_events`, for a violation that happens at `at` but becomes evident only at
    /// `detected_at`. The violation is ignored if `detected_at` is before `self.since`.
    pub fn fail_detected_at(
        &mut self,
        detected_at: Time,
        at: Time,
        about: &[At],
        found: impl FnOnce() -> Diagnosis,
    ) {
        if detected_at < self.since {
            return;
        }
        self.violations += 1;
        if self.first.as_ref().is_none_or(|first| at < first.at) {
            self.first = Some(Violated {
                at,
                about: about.to_vec(),
                found: found(),
            });
        }
    }

    /// Sets the description of what the check counted.
    pub fn with_detail(mut self, detail: String) -> Finding {
        self.detail = detail;
        self
    }
}

/// The reason why a check does not apply to a run.
#[derive(Clone, Copy, Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each variant has its message")]
pub enum Skipped {
    #[error("no committed log is available")]
    NoCommittedLog,
    #[error("the replay stopped at {0}")]
    ReplayStopped(Zxid),
    #[error("no lock set was held")]
    NoLockSet,
    #[error("the run did not end in a quiescent state")]
    NotQuiescent,
    #[error("the run has no staleness bound")]
    NoStalenessBound,
    #[error("these servers do not guarantee this for writes whose response was lost")]
    LostWritesMayLag,
}
