//! Reconstructs the committed transaction log from the clients' observations.
//!
//! Each reply to an update carries its zxid, and zxids are consecutive within an epoch. The log is
//! therefore known except for *gaps*: the zxids that appear in no update's reply. The search
//! replays the log through the reference model, and tries these candidates in each gap:
//!
//! - An update with unknown outcome. It must follow every zxid seen before its invocation, precede
//!   its session's next answered update, and keep its order on the connection.
//! - The creation of a session, starting with the one that is needed first.
//! - The end of a session that is not used again.
//! - The removal of an empty container, which may also fail.
//! - The creation of a session that a connecting client never learned of.
//!
//! A candidate must produce every change observed at its zxid (`czxid`, `mzxid`, `pzxid` and watch
//! events). The first attempt is greedy and usually succeeds. The second uses look-ahead,
//! backtracking and memoization. The search omits updates that no observation requires, so the
//! result explains the history but may differ from the servers' log.
//!
//! Candidates that imply a lost notification are tried last (`search/unchanged`), as are
//! transactions after the last observed zxid of an epoch. Local sessions enter the log only when
//! they are upgraded (`constraints/local_sessions`).
//!
//! # Proofs
//!
//! A log that passes all checks proves that a history is legal. A log that fails proves nothing,
//! because another log might pass. A violation needs one of these proofs:
//!
//! - `Proof::Responses`: the responses conflict without any log (`responses`, checked first).
//! - `Proof::Log`: an exhaustive search found no log.
//! - `Proof::Subtree`: an exhaustive search found no log for one subtree (`subtree`).
//! - `Proof::AllLogsFail`: logs exist, but each fails a check or loses a notification.
//!
//! Without a proof, the verdict is undecided once the search reaches its *effort* limit, which
//! counts replayed transactions. Subtree searches examine two kinds of nodes: those at which the
//! main search failed furthest into the log, and those at which it failed most often. These
//! searches run early with a small effort, and again at the end with a larger one.

use super::conflict::SentenceParts;
use super::constraints::Constraints;
pub use super::search::SearchResult;
use super::search::{Failure, Search};
use super::subtree::{Contradiction, LOCAL_CHECKS, SubtreeResult, WholeHistory};
use crate::checks::Options;
use crate::reference::Settings;
use std::collections::BTreeSet;
use zabsim_collections::{Lookup, LookupSet};
use zabsim_guarantees::history::History;
use zabsim_guarantees::{CommittedLog, CommittedTxn};
use zabsim_types::cause::Cause;
use zabsim_types::{Xid, ZPath, Zxid, parent_of};

/// The reason why no log can make the history legal.
#[derive(Clone, PartialEq, Debug)]
pub(super) enum Proof {
    /// No log explains all responses. Holds the failure of the attempt that got furthest.
    Log(Failure),
    /// No log explains the responses for one subtree.
    Subtree(Box<Contradiction>),
    /// The responses contradict each other, whatever the log contains.
    Responses,
    /// Any violation that the checks find in this log is proven, because no other log can pass.
    AllLogsFail,
    /// There is no proof, so another log may be legal.
    None,
}

/// A reconstructed log, with statistics about the search.
#[derive(Clone, PartialEq, Debug)]
pub struct ReconstructedLog {
    /// The log. If no log explains the whole history, this is the attempt that got furthest,
    /// followed by the remaining answered updates.
    pub witness: CommittedLog,
    /// Whether the log explains the whole history.
    pub fill: SearchResult,
    /// Whether the log was saved with the history, so that no search was needed.
    pub is_given: bool,
    /// The number of transactions whose zxid appears in no update's reply.
    pub gaps: u64,
    /// The number of updates with unknown outcome.
    pub unknown: u64,
    /// The number of updates with unknown outcome that are in the log.
    pub happened: u64,
    /// The number of transactions replayed, including those undone by backtracking.
    pub effort: u64,
    /// Why a violation holds for every possible log.
    pub(super) proof: Proof,
    /// The cause of the violation, whether proven or only suspected. `None` if there is no
    /// violation or the log has not been checked yet.
    pub(super) cause: Option<Cause>,
    /// The parts of the sentence about the proven violation, if any.
    pub(super) sentence_parts: SentenceParts,
}

impl ReconstructedLog {
    /// Wraps a log that was saved with the history. No other log is possible, so any violation is
    /// proven.
    pub(super) fn given(history: &History<'_>, witness: CommittedLog) -> ReconstructedLog {
        let answered = history.answered.iter();
        let replied = answered.map(|at| &history.calls[*at as usize]);
        let replied = replied.filter(|call| call.is_update() && call.has_state_zxid());
        let replied: LookupSet<Zxid> = replied.map(|call| call.zxid).collect();
        let (mut gaps, mut happened) = (0, 0);
        for txn in witness
            .txns
            .iter()
            .filter(|txn| !replied.contains(&txn.zxid))
        {
            gaps += 1;
            // Transactions that servers initiate have no client xid.
            happened += u64::from(txn.cxid != Xid(0));
        }
        let unknown = (history.calls.iter()).filter(|call| call.is_unknown() && call.is_update());
        ReconstructedLog {
            cause: None,
            sentence_parts: SentenceParts::default(),
            is_given: true,
            gaps,
            unknown: unknown.count() as u64,
            happened,
            effort: 0,
            witness,
            fill: SearchResult::Whole,
            proof: Proof::AllLogsFail,
        }
    }
}

/// The parameters of a search.
#[derive(Clone, Copy)]
pub(super) struct SearchOptions<'s> {
    /// The servers' configuration.
    pub settings: &'s Settings,
    /// Whether all clients were trying to connect from the start of the history.
    pub from_start: bool,
    /// Whether unrecorded clients may have connected, without modifying any node.
    pub unrecorded_clients: bool,
    /// Whether the run ended with a fault-free period.
    pub quiet_end: bool,
    /// The maximum number of transactions to replay.
    pub limit: u64,
}

impl<'s> SearchOptions<'s> {
    /// Derives the constraints on the log. Unrecorded clients may create a session at any time.
    fn constraints(self, history: &History<'_>) -> Constraints {
        let mut constraints = Constraints::new(history, self.settings, self.from_start);
        if self.unrecorded_clients {
            constraints.sessionless_intervals.push(0..=u32::MAX);
        }
        constraints
    }

    fn search<'a>(self, history: &'s History<'a>, constraints: &'s Constraints) -> Search<'s, 'a> {
        let mut search = Search::new(history, constraints, self.settings, self.limit);
        search.quiet_end = self.quiet_end;
        search
    }
}

/// The stages of the search, each as `(until, effort_per_subtree)`. In a stage, the main search
/// runs until its total effort exceeds `until`. The subtrees of the nodes at which the main search
/// failed are then searched, each with the effort limit `effort_per_subtree`.
const STAGES: [(u64, u64); 3] = [(0, 20_000), (20_000, 100_000), (200_000, 400_000)];

/// The maximum number of nodes whose subtrees one stage searches.
const SUSPECTS_MAX: usize = 8;

/// Reconstructs the log. If the first attempt fails, calls `responses_conflict` once, which returns
/// whether the responses contradict each other regardless of the log.
pub(super) fn fill(
    history: &History<'_>,
    search_options: SearchOptions<'_>,
    responses_conflict: &dyn Fn() -> bool,
) -> ReconstructedLog {
    let SearchOptions {
        settings, limit, ..
    } = search_options;
    let constraints = search_options.constraints(history);
    let mut search = search_options.search(history, &constraints);
    let mut subtrees = SubtreeSearch {
        whole: WholeHistory {
            history,
            constraints: &constraints,
            settings,
        },
        limit,
        effort: 0,
        tried: Lookup::new(),
    };
    let mut proof = Proof::None;
    let mut found = None;
    for (stage, (until, effort_per_subtree)) in STAGES.into_iter().enumerate() {
        found = search.run(until.min(limit));
        if found.is_some() {
            break;
        }
        if stage == 0 && responses_conflict() {
            proof = Proof::Responses;
            break;
        }
        if let Some(contradiction) =
            subtrees.search_subtrees(&search.suspects(), effort_per_subtree)
        {
            proof = Proof::Subtree(contradiction);
            break;
        }
    }
    let zxid = search
        .deepest_failure()
        .map_or(Zxid::ZERO, |latest| latest.zxid);
    let fill = match (found, &proof) {
        (Some(fill), _) => fill,
        (None, Proof::None) => search
            .run(u64::MAX)
            .expect("the search may continue up to the limit"),
        (None, _) => {
            search.finish_best_attempt();
            SearchResult::Torn { zxid }
        }
    };
    let fill = match fill {
        SearchResult::Unknown { zxid } => {
            // Try the subtrees once more, with a larger effort.
            match subtrees.search_subtrees(&search.suspects(), limit / 4) {
                Some(contradiction) => {
                    proof = Proof::Subtree(contradiction);
                    SearchResult::Torn { zxid }
                }
                None => SearchResult::Unknown { zxid },
            }
        }
        SearchResult::Torn { zxid } if proof == Proof::None => {
            if let Some(latest) = search.deepest_failure() {
                proof = Proof::Log(latest.clone());
            }
            SearchResult::Torn { zxid }
        }
        // Either this is the only possible log, or every log loses a notification. In both cases,
        // no other log can pass if this one fails.
        SearchResult::Whole if !search.has_chosen() || search.all_logs_lose_an_event() => {
            proof = Proof::AllLogsFail;
            SearchResult::Whole
        }
        other => other,
    };
    let effort = subtrees.effort;
    build_result(search, fill, proof, effort)
}

/// Builds the result of a search. `subtree_effort` is the effort spent on subtrees.
fn build_result(
    search: Search<'_, '_>,
    fill: SearchResult,
    proof: Proof,
    subtree_effort: u64,
) -> ReconstructedLog {
    let all = &search.constraints.unanswered;
    let is_unknown = |at: &&u32| !all[**at as usize].refused;
    ReconstructedLog {
        cause: None,
        sentence_parts: SentenceParts::default(),
        is_given: false,
        gaps: search.gaps(),
        unknown: all.iter().filter(|unanswered| !unanswered.refused).count() as u64,
        happened: search.used.iter().filter(is_unknown).count() as u64,
        effort: search.effort + subtree_effort,
        witness: CommittedLog { txns: search.txns },
        fill,
        proof,
    }
}

/// Searches subtrees for a proof that no log exists, and remembers the results across stages.
struct SubtreeSearch<'p, 'a> {
    whole: WholeHistory<'p, 'a>,
    /// The total effort after which no further subtree search starts.
    limit: u64,
    /// The total effort spent on subtrees so far.
    effort: u64,
    /// For each subtree searched so far, the effort limit that proved too small, or `None` if
    /// searching the subtree again would not help.
    tried: Lookup<ZPath, Option<u64>>,
}

impl SubtreeSearch<'_, '_> {
    /// Searches the subtree of each of `nodes`, and then the subtrees of that node's ancestors.
    /// Returns the first proof that a subtree has no log, if any.
    fn search_subtrees(
        &mut self,
        nodes: &[ZPath],
        effort_per_subtree: u64,
    ) -> Option<Box<Contradiction>> {
        for node in nodes.iter().take(SUSPECTS_MAX) {
            let mut root = Some(node.clone());
            while let Some(node) = root.filter(|node| &**node != "/") {
                let before = self.tried.get(&node).copied();
                let is_done = match before {
                    Some(None) => true,
                    Some(Some(effort)) => effort >= effort_per_subtree,
                    None => false,
                };
                if !is_done {
                    if self.effort > self.limit {
                        return None;
                    }
                    let (subtree_result, effort) = self.whole.explain(&node, effort_per_subtree);
                    self.effort += effort;
                    let result = match subtree_result {
                        SubtreeResult::Contradicted(contradiction) => return Some(contradiction),
                        SubtreeResult::Unknown if effort > 0 => Some(effort_per_subtree),
                        SubtreeResult::Explained | SubtreeResult::Unknown => None,
                    };
                    self.tried.insert(node.clone(), result);
                }
                // The parent's subtree may reveal more. Skip it if this smaller subtree already
                // exceeded the effort limit.
                if matches!(self.tried.get(&node), Some(Some(_))) {
                    break;
                }
                root = parent_of(&node).map(ZPath::from);
            }
        }
        None
    }
}

/// Whether `check` fails in every log of some subtree that contains one of `nodes`. The search of
/// each subtree may replay an eighth of `limit` transactions.
pub(super) fn fails_in_every_subtree_log(
    history: &History<'_>,
    (check, options): (&str, &Options),
    nodes: &[ZPath],
    limit: u64,
) -> bool {
    if !LOCAL_CHECKS.contains(&check) {
        return false;
    }
    let settings = &options.settings;
    let constraints = Constraints::new(history, settings, false);
    let whole = WholeHistory {
        history,
        constraints: &constraints,
        settings,
    };
    let mut roots: BTreeSet<&str> = BTreeSet::new();
    for node in nodes {
        let mut root = Some(&**node);
        while let Some(node) = root.filter(|node| *node != "/") {
            roots.insert(node);
            root = parent_of(node);
        }
    }
    // Reverse order visits descendants before their ancestors.
    roots.into_iter().rev().any(|root| {
        let (subtree_result, _) = whole.explain_checked(&root.into(), limit / 8, (check, options));
        matches!(subtree_result, SubtreeResult::Contradicted(_))
    })
}

/// The result of trying other logs after a check rejected the first log found.
pub(super) enum OtherLogs {
    /// The caller rejected every log that explains the responses.
    Refused,
    /// This log passes.
    Accepted(Box<ReconstructedLog>),
    /// The search reached its effort limit.
    Unknown,
}

/// Enumerates the logs that explain the responses, until `accepts` returns true for one or the
/// search reaches its effort limit.
pub(super) fn search_other_logs(
    history: &History<'_>,
    search_options: SearchOptions<'_>,
    accepts: &dyn Fn(&[CommittedTxn]) -> bool,
) -> OtherLogs {
    let constraints = search_options.constraints(history);
    let mut search = search_options.search(history, &constraints);
    match search.exhaust(Some(&mut |txns| accepts(txns))) {
        _ if search.effort > search_options.limit => OtherLogs::Unknown,
        Some(_) => OtherLogs::Refused,
        None => OtherLogs::Accepted(Box::new(build_result(
            search,
            SearchResult::Whole,
            Proof::None,
            0,
        ))),
    }
}
