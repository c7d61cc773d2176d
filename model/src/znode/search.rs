//! The backtracking search for a transaction log that explains a history.
//!
//! The search replays the answered updates in zxid order on the reference model, and verifies each
//! read. At each *gap*, a zxid that appears in no update's reply, it chooses a candidate
//! transaction. It may also extend an epoch with an *unobserved tail*: transactions after the last
//! zxid that any client saw in that epoch. Its *effort* is the number of transactions replayed.
//!
//! Whether the search can succeed from a given point depends only on the state at that point
//! (`Search::digest`). A state that failed once can therefore be pruned, and an exhaustive search
//! proves that no log exists.

mod candidates;
mod failure;
mod lookahead;
mod unchanged;

pub(super) use failure::{Failure, Reason, first_path};

use super::constraints::{Constraints, ObservedChange, sessions};
use crate::reference::{AccessContext, Model, Settings, Stamp, Trigger};
use candidates::{Candidate, SWEEP_RACE, effect};
use lookahead::Lookahead;
use std::cell::Cell;
use std::collections::{BTreeMap, BTreeSet};
use std::hash::{Hash, Hasher};
use std::ops::Bound::{Excluded, Unbounded};
use unchanged::UnchangedSpans;
use zabsim_collections::{Lookup, LookupSet};
use zabsim_guarantees::history::History;
use zabsim_guarantees::{
    CommittedTxn, Mark, TxnKind, WordHasher, could_return, is_result, write_with_permissions,
};
use zabsim_types::{OpResult, SessionId, Xid, ZPath, Zxid};

/// The outcome of the search.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SearchResult {
    /// The log explains every update and every read.
    Whole,
    /// No log explains the history.
    Torn {
        /// The zxid at which the furthest attempt failed.
        zxid: Zxid,
    },
    /// The search reached its effort limit without a result.
    Unknown {
        /// The transaction that the replay had reached.
        zxid: Zxid,
    },
}

/// The position of the replay in the log and in the constraints.
#[derive(Clone, Copy)]
pub(super) struct State {
    /// The current zxid.
    pub at: Zxid,
    /// The number of answered updates replayed.
    pub update: usize,
    /// The number of reads verified.
    read: usize,
    /// The number of sessions created.
    pub sessions_created: usize,
    /// The zxid of the last answered update after which the leader could have removed a container
    /// or TTL node.
    pub sweepable: Zxid,
    /// The number of transactions assumed after the last observed zxid of this epoch.
    unobserved_tail: u32,
}

/// A backtracking point, with everything that is needed to restore it.
struct Choice {
    /// The position of the replay at this point.
    before: State,
    /// The position in the model's undo journal at this point.
    model: Mark,
    /// The length of the log at this point.
    txns: usize,
    /// The remaining alternatives, with the next one last.
    rest: Vec<Move>,
}

/// An alternative at a backtracking point.
enum Move {
    /// Fill the current gap with this candidate.
    FillGap(Candidate),
    /// Extend the epoch by one unobserved transaction.
    ExtendEpoch,
}

/// The point in a search step at which a state is memoized. One step can reach the same state at
/// two of these points, so the memoization key includes the point.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
enum MemoPoint {
    /// Before replaying an update that has a reply.
    Replied,
    /// Before choosing among the candidates for a gap.
    Gap,
    /// Before deciding whether to extend an epoch.
    Tail,
}

/// The failure furthest into the log, and the choices that led to it.
struct DeepestFailure {
    failure: Failure,
    /// The candidates chosen for gaps, each with its index in the log.
    chosen: Vec<(usize, Candidate)>,
    /// The length of each epoch's unobserved tail, by epoch.
    unobserved_tail: BTreeMap<u32, u32>,
}

/// The state of the search: the log so far, the model after it, and the backtracking points.
pub(super) struct Search<'h, 'a> {
    pub history: &'h History<'a>,
    pub constraints: &'h Constraints,
    settings: &'h Settings,
    /// The state after the transactions in `txns`.
    pub model: Model,
    /// The log of the current attempt.
    pub txns: Vec<CommittedTxn>,
    /// The candidates chosen for gaps, each with its index in the log.
    chosen: Vec<(usize, Candidate)>,
    /// The updates with unknown outcome that are in the log, as indexes into
    /// `Constraints::unanswered`.
    pub used: BTreeSet<u32>,
    /// The sessions that expire in the log, as indexes into `Constraints::lifetimes`.
    pub ended: BTreeSet<u32>,
    /// The position of a paused search. `None` before it starts and after it ends.
    state: Option<State>,
    /// The stack of backtracking points.
    choices: Vec<Choice>,
    /// The number of failures that involved each node.
    failures: Lookup<ZPath, u64>,
    /// The memoized states. Each key holds the point in the search step, the zxid, the length of
    /// the unobserved tail, and the result of `digest`.
    visited_states: LookupSet<(MemoPoint, Zxid, u32, u64)>,
    /// The number of transactions replayed, including those undone.
    pub effort: u64,
    /// The maximum `effort`.
    limit: u64,
    /// The failure furthest into the log, or `None` if no failure has been recorded.
    deepest: Option<DeepestFailure>,
    /// The choices to repeat when rebuilding the best attempt.
    best_attempt: Option<DeepestFailure>,
    /// Whether to continue past mismatches, so that the checks have a complete log to report on.
    pub lenient: bool,
    /// The index that prunes candidates based on later responses. `None` during the greedy first
    /// attempt.
    pub lookahead: Option<Lookahead>,
    /// The zxid intervals in which a watched node cannot have changed, because no watch fired.
    /// `None` once the search allows lost notifications.
    pub unchanged: Option<UnchangedSpans>,
    /// Whether `unchanged` has pruned a candidate. This is a `Cell` because candidates are tested
    /// through `&self`.
    pub pruned_by_watches: Cell<bool>,
    /// The last change that was pruned because a client would have been notified of it.
    pub unnotified: Cell<Option<ObservedChange>>,
    /// Whether the search has backtracked. Memoization starts only then.
    has_backtracked: bool,
    /// Whether any gap had more than one candidate.
    has_branched: bool,
    /// Whether the search for a log without lost notifications used up its half of the effort
    /// before it finished.
    cut_short: bool,
    /// Whether memoization is disabled.
    memo_disabled: bool,
    /// Whether backtracking may skip the choices that are unrelated to the failing node
    /// (*backjumping*).
    backjumping_enabled: bool,
    /// Whether backjumping has skipped a choice, which makes the search incomplete.
    has_backjumped: bool,
    /// Whether the run ended with a fault-free period, so that every reported expiry is in the log.
    pub quiet_end: bool,
}

/// An additional condition that a log must satisfy.
pub(super) type Accepts<'f> = &'f mut dyn FnMut(&[CommittedTxn]) -> bool;

/// The number of transactions between memoized states.
const MEMO_INTERVAL: u64 = 64;

/// The maximum number of consecutive gaps to visit in `lenient` mode. Longer stretches are skipped.
const LENIENT_GAP_MAX: u64 = 1_000;

impl<'h, 'a> Search<'h, 'a> {
    pub fn new(
        history: &'h History<'a>,
        constraints: &'h Constraints,
        settings: &'h Settings,
        limit: u64,
    ) -> Search<'h, 'a> {
        Search {
            history,
            constraints,
            settings,
            model: initial_model(history, constraints, settings),
            txns: Vec::with_capacity(constraints.updates.len()),
            chosen: Vec::new(),
            used: BTreeSet::new(),
            ended: BTreeSet::new(),
            state: None,
            choices: Vec::new(),
            failures: Lookup::new(),
            visited_states: LookupSet::new(),
            effort: 0,
            limit,
            deepest: None,
            best_attempt: None,
            lenient: false,
            lookahead: None,
            unchanged: Some(UnchangedSpans::new(history)),
            pruned_by_watches: Cell::new(false),
            unnotified: Cell::new(None),
            has_backtracked: false,
            has_branched: false,
            cut_short: false,
            memo_disabled: false,
            backjumping_enabled: true,
            has_backjumped: false,
            quiet_end: false,
        }
    }

    /// The number of gaps filled in the current log.
    pub fn gaps(&self) -> u64 {
        self.chosen.len() as u64
    }

    /// Whether the search can backtrack.
    pub fn has_choices(&self) -> bool {
        !self.choices.is_empty()
    }

    /// Discards the current log and all choices, and returns the initial position.
    fn start_over(&mut self) -> State {
        self.model = initial_model(self.history, self.constraints, self.settings);
        self.txns.clear();
        self.chosen.clear();
        self.used.clear();
        self.ended.clear();
        self.choices.clear();
        State {
            at: self.history.initial_zxid(),
            update: 0,
            read: 0,
            // In a subtree, all sessions exist from the start.
            sessions_created: if self.constraints.is_subtree {
                self.constraints.lifetimes.len()
            } else {
                self.constraints.initial_sessions
            },
            sweepable: Zxid::ZERO,
            unobserved_tail: 0,
        }
    }

    /// Runs or resumes the search. Pauses and returns `None` once the total effort exceeds `until`,
    /// except during the greedy first attempt.
    ///
    /// The search has up to four phases. Each starts from an empty log if the previous one fails:
    ///
    /// 1. The greedy first attempt takes the first candidate for each gap, and never backtracks.
    /// 2. The search uses look-ahead, and backjumps over choices that are unrelated to the failure.
    /// 3. If backjumping skipped a choice, the search backtracks through every choice.
    /// 4. If watches pruned a candidate, the search runs again and allows lost notifications.
    pub fn run(&mut self, until: u64) -> Option<SearchResult> {
        let mut state = match self.state.take() {
            Some(state) => state,
            None => self.start_over(),
        };
        loop {
            if self.effort > until && self.lookahead.is_some() {
                self.state = Some(state);
                return None;
            }
            if self.is_too_long() {
                let zxid = state.at;
                self.finish_best_attempt();
                return Some(SearchResult::Unknown { zxid });
            }
            let reason = match self.step(&mut state) {
                Ok(true) => continue,
                Ok(false) => {
                    self.append_unobserved_txns(&mut state);
                    return Some(SearchResult::Whole);
                }
                Err(reason) => reason,
            };
            let involved_node = self.record_failure(state.at, reason);
            let out_of_effort = self.effort > self.limit;
            // Stop pruning by watches at half of the effort limit. The other half is reserved for
            // logs in which a notification is lost.
            let pruned_by_watches = self.pruned_by_watches.get() && self.unchanged.is_some();
            let should_stop = out_of_effort || pruned_by_watches && self.effort > self.limit / 2;
            if self.lookahead.is_none() && self.has_branched && !should_stop {
                let first = self.settings.first_sequence;
                self.lookahead = Some(Lookahead::new(
                    self.history,
                    &self.constraints.unanswered,
                    first,
                ));
                state = self.start_over();
                continue;
            }
            if self.backjumping_enabled && self.effort > self.limit / 4 {
                // Backjumping has used its quarter of the effort limit, so abandon its remaining
                // choices.
                self.has_backjumped |= !self.choices.is_empty();
                self.choices.clear();
            }
            if let Some(before) = self
                .pop_choice(involved_node.as_ref())
                .filter(|_| !should_stop)
            {
                state = self.roll_back(before);
                continue;
            }
            if self.backjumping_enabled && self.has_backjumped && !should_stop {
                // Fall back to exhaustive chronological backtracking.
                self.backjumping_enabled = false;
                self.visited_states.clear();
                state = self.start_over();
                continue;
            }
            if pruned_by_watches && !out_of_effort {
                // Allow lost notifications, so that the watch check has a log to report on.
                self.cut_short |= should_stop;
                self.allow_lost_events();
                state = self.start_over();
                continue;
            }
            let zxid = self
                .deepest
                .as_ref()
                .map_or(state.at, |deepest| deepest.failure.zxid);
            self.finish_best_attempt();
            return Some(if out_of_effort && self.has_branched {
                SearchResult::Unknown { zxid }
            } else {
                SearchResult::Torn { zxid }
            });
        }
    }

    /// Whether the number of filled gaps exceeds the effort limit. One corrupt zxid can create
    /// billions of gaps, which the search would otherwise keep filling with unobserved sessions.
    fn is_too_long(&self) -> bool {
        let more = self
            .txns
            .len()
            .saturating_sub(self.constraints.updates.len());
        more as u64 > self.limit
    }

    /// Appends the transactions that must exist although no client observed their zxids: the
    /// remaining session creations and, if `quiet_end` is set, the reported expiries.
    fn append_unobserved_txns(&mut self, state: &mut State) {
        let all = &self.constraints.lifetimes;
        for life in all.iter().skip(state.sessions_created) {
            if life.first_connected_at.is_none() || self.settings.local_sessions {
                continue;
            }
            state.at = Zxid(state.at.0 + 1);
            let stamp = self.stamp(life.session, state.at);
            self.model.create_session(stamp);
            let timeout_ms = life.timeout_ms;
            self.push(stamp, Xid(0), TxnKind::CreateSession { timeout_ms });
        }
        let quiet_end = self.quiet_end;
        for life in all.iter().filter(|life| life.expired && quiet_end) {
            let session = life.session;
            if self.model.has_session(session) && !self.model.is_local(session) {
                state.at = Zxid(state.at.0 + 1);
                let stamp = self.stamp(session, state.at);
                self.model.close_session(stamp);
                self.push(stamp, Xid(0), TxnKind::CloseSession);
            }
        }
    }

    /// Allows logs in which a notification was lost.
    fn allow_lost_events(&mut self) {
        self.unchanged = None;
        self.visited_states.clear();
        self.deepest = None;
        (self.backjumping_enabled, self.has_backjumped) = (true, false);
    }

    /// Rebuilds the attempt that got furthest, and extends it to a complete log, ignoring
    /// mismatches.
    pub fn finish_best_attempt(&mut self) {
        self.best_attempt = self.deepest.take();
        self.lenient = true;
        let mut state = self.start_over();
        while self.step(&mut state) == Ok(true) {}
    }

    /// Searches exhaustively for a log that explains the history and satisfies `accepts`, if given.
    /// Returns `None` if there is one, and otherwise the furthest failure. The search was
    /// incomplete if `effort` exceeds the limit afterward.
    pub fn exhaust(&mut self, mut accepts: Option<Accepts<'_>>) -> Option<Failure> {
        let first = self.settings.first_sequence;
        self.lookahead = Some(Lookahead::new(
            self.history,
            &self.constraints.unanswered,
            first,
        ));
        // Memoization treats all logs that reach the same state as equivalent, but `accepts` may
        // examine the whole log.
        self.memo_disabled = accepts.is_some();
        let mut state = self.start_over();
        loop {
            let reason = match self.step(&mut state) {
                Ok(true) if self.is_too_long() => Reason::Refused,
                Ok(true) => continue,
                Ok(false) => {
                    let accepts = accepts.as_deref_mut()?;
                    if !self.constraints.is_subtree {
                        self.append_unobserved_txns(&mut state);
                        // Checking a log costs about as much as replaying it.
                        self.effort += self.txns.len() as u64;
                    }
                    if accepts(&self.txns) {
                        return None;
                    }
                    Reason::Refused
                }
                Err(reason) => reason,
            };
            self.record_failure(state.at, reason);
            match self.choices.pop().filter(|_| self.effort <= self.limit) {
                Some(before) => state = self.roll_back(before),
                None => return self.deepest.take().map(|deepest| deepest.failure),
            }
        }
    }

    /// Combines `failure` with the current choices, so that this attempt can be rebuilt later.
    fn snapshot_failure(&self, failure: Failure) -> DeepestFailure {
        let mut unobserved_tail: BTreeMap<u32, u32> = BTreeMap::new();
        for (at, _) in &self.chosen {
            let at = self.txns[*at].zxid;
            if let Some(more) = at
                .counter()
                .checked_sub(self.last_observed_counter(at.epoch()))
            {
                unobserved_tail.insert(at.epoch(), more);
            }
        }
        DeepestFailure {
            failure,
            chosen: self.chosen.clone(),
            unobserved_tail,
        }
    }

    /// Restores `choice` and takes its next alternative.
    fn roll_back(&mut self, mut choice: Choice) -> State {
        self.has_backtracked = true;
        self.model.roll_back_to(choice.model);
        self.txns.truncate(choice.txns);
        self.undo_choices(choice.txns);
        let next = choice
            .rest
            .pop()
            .expect("a choice point has a candidate left");
        let mut state = choice.before;
        if !choice.rest.is_empty() {
            self.choices.push(choice);
        }
        match next {
            Move::FillGap(candidate) => self.apply_candidate(&mut state, &candidate),
            Move::ExtendEpoch => state.unobserved_tail += 1,
        }
        state
    }

    /// Records a backtracking point with the alternatives `rest`. The greedy first attempt and
    /// `lenient` mode do not backtrack, so they record none.
    fn push_choice(&mut self, state: &State, rest: Vec<Move>) {
        self.has_branched = true;
        if self.lookahead.is_none() || self.lenient {
            return;
        }
        self.model.keep_journal();
        self.choices.push(Choice {
            before: *state,
            model: self.model.mark(),
            txns: self.txns.len(),
            rest,
        });
    }

    /// Replays the next transaction. Returns false at the end of the log.
    fn step(&mut self, state: &mut State) -> Result<bool, Reason> {
        let more = self.next_slot(state)?;
        let upto = if more { state.at } else { Zxid::NO_STATE };
        self.check_reads_before(state, upto)?;
        if !more {
            return Ok(false);
        }
        self.effort += 1;
        if self
            .constraints
            .outside_zxids
            .binary_search(&state.at)
            .is_ok()
        {
            return Ok(true);
        }
        match self.constraints.updates.get(state.update) {
            Some((zxid, call)) if *zxid == state.at => {
                if self.has_backtracked && self.effort.is_multiple_of(MEMO_INTERVAL) {
                    self.memoize(MemoPoint::Replied, state)?;
                }
                state.update += 1;
                self.replay_replied(state, *call)?;
            }
            _ => self.fill_gap(state)?,
        }
        match self.constraints.lifetimes.get(state.sessions_created) {
            Some(life) if life.created_by <= state.at && !self.lenient => {
                Err(Reason::SessionNotCreated {
                    session: life.session,
                })
            }
            _ => Ok(true),
        }
    }

    /// Memoizes the state, and fails if it was visited before.
    fn memoize(&mut self, point: MemoPoint, state: &State) -> Result<(), Reason> {
        if self.lenient || self.memo_disabled || !self.has_backtracked {
            return Ok(());
        }
        let key = (point, state.at, state.unobserved_tail, self.digest(state));
        if self.visited_states.insert(key) {
            return Ok(());
        }
        Err(Reason::AlreadyVisited)
    }

    /// A hash of everything that determines the rest of the search.
    fn digest(&self, state: &State) -> u64 {
        let mut hasher = WordHasher::default();
        self.model.digest().hash(&mut hasher);
        // `sweepable` affects the search only while a failed container removal is still possible.
        let swept = state.at.0 - state.sweepable.0 <= SWEEP_RACE;
        let swept = swept.then_some(state.sweepable);
        (
            state.sessions_created,
            state.read,
            &self.ended,
            &self.used,
            swept,
        )
            .hash(&mut hasher);
        hasher.finish()
    }

    /// The highest observed counter of `epoch`.
    fn last_observed_counter(&self, epoch: u32) -> u32 {
        self.constraints.epochs.get(&epoch).copied().unwrap_or(0)
    }

    /// Advances to the next zxid in this or the next observed epoch. Returns false if there is
    /// none.
    fn next_slot(&mut self, state: &mut State) -> Result<bool, Reason> {
        let (epoch, counter) = (state.at.epoch(), u64::from(state.at.counter()) + 1);
        let unobserved_tail = match &self.best_attempt {
            Some(deepest) => deepest.unobserved_tail.get(&epoch).copied().unwrap_or(0),
            None => state.unobserved_tail,
        };
        let end = u64::from(self.last_observed_counter(epoch)) + u64::from(unobserved_tail);
        if counter <= end {
            state.at = Zxid::new(epoch, counter as u32);
            if self.lenient {
                // Jump to the next known zxid if too many gaps precede it.
                let update = self
                    .constraints
                    .updates
                    .get(state.update)
                    .map(|(zxid, _)| *zxid);
                let goal = update
                    .unwrap_or(Zxid::NO_STATE)
                    .min(Zxid::new(epoch, end as u32));
                // Saturate, because the next update may have a lower zxid in a malformed history.
                if goal.0.saturating_sub(state.at.0) > LENIENT_GAP_MAX {
                    state.at = goal;
                }
            }
            return Ok(true);
        }
        let Some((next, _)) = self
            .constraints
            .epochs
            .range((Excluded(epoch), Unbounded))
            .next()
        else {
            return Ok(false);
        };
        if !self.lenient && self.can_extend_epoch(state) {
            self.memoize(MemoPoint::Tail, state)?;
            self.push_choice(state, vec![Move::ExtendEpoch]);
        }
        (state.at, state.unobserved_tail) = (Zxid::new(*next, 0), 0);
        self.next_slot(state)
    }

    /// Whether some candidate could follow the last observed zxid of the epoch.
    fn can_extend_epoch(&mut self, state: &State) -> bool {
        let mut next = *state;
        next.at = Zxid(state.at.0 + 1);
        !self.candidates(&next, true).is_empty()
    }

    /// Verifies the unchecked reads with a zxid below `at` against the model. On a mismatch, sets
    /// `state.at` to the read's zxid.
    fn check_reads_before(&mut self, state: &mut State, at: Zxid) -> Result<(), Reason> {
        while let Some((zxid, read)) = self.constraints.reads.get(state.read) {
            if *zxid >= at {
                break;
            }
            state.read += 1;
            let call = &self.history.calls[*read as usize];
            let Some(observed) = call.observed() else {
                continue;
            };
            if !self.lenient && !could_return(&self.model, self.history, call, observed) {
                let rights = AccessContext {
                    ids: self.history.identities(call).0,
                    as_of: None,
                };
                let expected = || self.model.read_as(call.op(), call.session, rights);
                let expected = self.is_deepest(*zxid).then(expected);
                state.at = *zxid;
                return Err(Reason::WrongResponse {
                    call: *read,
                    expected,
                });
            }
        }
        Ok(())
    }

    /// Replays the answered update with call index `at`, and fails if its reply or its watch events
    /// contradict the model.
    fn replay_replied(&mut self, state: &mut State, at: u32) -> Result<(), Reason> {
        let call = &self.history.calls[at as usize];
        let zxid = state.at;
        let stamp = self.stamp(call.session, zxid);
        let observed = call.observed().expect("the call has a response");
        let matches_reply = |result: &OpResult| is_result(observed, result);
        let result =
            write_with_permissions(&mut self.model, self.history, call, stamp, matches_reply);
        let is_match = matches_reply(&result);
        let what = effect(call.op(), observed);
        if self.model.has_sweepable() {
            state.sweepable = zxid;
        }
        self.push(stamp, call.xid, what);
        if self.lenient {
            return Ok(());
        }
        if !is_match {
            let expected = Some(result);
            return Err(Reason::WrongResponse { call: at, expected });
        }
        self.check_watch_events(zxid)
    }

    /// Compares a transaction's changes with the watch events for its zxid. The changes may depend
    /// on earlier choices, such as which ephemeral nodes exist.
    fn check_watch_events(&self, zxid: Zxid) -> Result<(), Reason> {
        let Some(unchanged) = &self.unchanged else {
            return Ok(());
        };
        let triggers = self.model.triggers();
        let is_not_triggered = |change: &&ObservedChange| {
            let same =
                |trigger: &Trigger| trigger.kind == change.kind && trigger.path == change.path;
            !triggers.iter().any(same)
        };
        let wrong = match self
            .constraints
            .notified_at(zxid)
            .iter()
            .find(is_not_triggered)
        {
            Some(change) => Reason::SpuriousEvent(change.clone()),
            None => {
                let forbidden = |trigger: &&Trigger| unchanged.forbids(zxid, trigger, self.history);
                let Some(trigger) = triggers.iter().find(forbidden) else {
                    return Ok(());
                };
                Reason::MissingEvent(ObservedChange {
                    zxid,
                    kind: trigger.kind,
                    path: trigger.path.clone(),
                })
            }
        };
        self.pruned_by_watches.set(true);
        Err(wrong)
    }

    /// The header for a transaction at `zxid`. Its time is the one that clients observed, or 0 if
    /// they observed none.
    pub(super) fn stamp(&self, session: SessionId, zxid: Zxid) -> Stamp {
        Stamp {
            session,
            zxid,
            time_ms: self.constraints.times.get(&zxid).copied().unwrap_or(0),
        }
    }

    /// Appends a transaction to the log.
    pub(super) fn push(&mut self, stamp: Stamp, cxid: Xid, what: TxnKind) {
        self.txns.push(CommittedTxn {
            zxid: stamp.zxid,
            session: stamp.session,
            cxid,
            time_ms: stamp.time_ms,
            what,
        });
    }

    /// Fills the current gap with its most likely candidate, and saves the others for backtracking.
    fn fill_gap(&mut self, state: &mut State) -> Result<(), Reason> {
        // When rebuilding the best attempt, repeat the choice that it made at this gap.
        if let Some(deepest) = &self.best_attempt
            && let Some((at, candidate)) = deepest.chosen.get(self.chosen.len())
            && *at == self.txns.len()
        {
            let candidate = candidate.clone();
            self.apply_candidate(state, &candidate);
            return Ok(());
        }
        let mut candidates = self.candidates(
            state,
            state.at.counter() > self.last_observed_counter(state.at.epoch()),
        );
        if candidates.is_empty() {
            if self.lenient {
                return Ok(());
            }
            let unnotified = self
                .unnotified
                .take()
                .filter(|change| change.zxid == state.at);
            return Err(unnotified.map_or(Reason::NoCandidate, Reason::MissingEvent));
        }
        let first = candidates.remove(0);
        if !candidates.is_empty() {
            self.memoize(MemoPoint::Gap, state)?;
            self.push_choice(
                state,
                candidates.into_iter().rev().map(Move::FillGap).collect(),
            );
        }
        self.apply_candidate(state, &first);
        Ok(())
    }
}

/// Whether a node may get older than `age_ms` during `history`, by the servers' observed clocks.
fn may_outlast(history: &History<'_>, constraints: &Constraints, age_ms: u32) -> bool {
    let ends = history.events.first().zip(history.events.last());
    let duration_ms = ends.map_or(0, |(first, last)| last.time.since(first.time) / 1_000);
    let spread_ms = (constraints.time_range).map_or(0, |(first, last)| first.abs_diff(last));
    history.initial.is_some() || duration_ms.saturating_add(spread_ms) >= u64::from(age_ms)
}

/// The model before the first transaction, including the sessions that have no creation in the log.
fn initial_model(history: &History<'_>, constraints: &Constraints, settings: &Settings) -> Model {
    let mut settings = settings.clone();
    if !may_outlast(history, constraints, settings.unused_container_ms) {
        // Every unused container would be a candidate for every gap.
        settings.unused_container_ms = 0;
    }
    let mut model = history.start().model(&settings);
    history.adapt_system_nodes(&mut model);
    if constraints.is_subtree {
        for session in sessions(history, constraints) {
            model.create_session(Stamp {
                session,
                zxid: Zxid::ZERO,
                time_ms: 0,
            });
        }
    }
    if settings.local_sessions {
        for session in &history.sessions {
            if session.session != SessionId::NONE {
                model.register_local_session(session.session);
            }
        }
    }
    model
}
