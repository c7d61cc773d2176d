//! Records the failures of the search for a transaction log, and selects the choice to backtrack
//! to.
//!
//! A *gap* is a zxid that appears in no update's reply, and a *choice* is a point where the search
//! had several options, such as several candidate transactions for a gap. The *deepest* failure is
//! the one furthest into the log.

use super::candidates::Candidate;
use super::{Choice, Move, Search};
use crate::znode::constraints::ObservedChange;
use zabsim_collections::CompactSort;
use zabsim_types::{Op, OpResult, SessionId, ZPath, Zxid, parent_of};

/// Where and why an attempted log proved impossible.
#[derive(Clone, PartialEq, Debug)]
pub(in crate::znode) struct Failure {
    /// The transaction at which the attempt failed.
    pub zxid: Zxid,
    pub why: Reason,
}

/// The way in which an attempted log contradicts the history, or is otherwise abandoned.
#[derive(Clone, PartialEq, Debug)]
pub(in crate::znode) enum Reason {
    /// The response to the call with this index differs from the model's result. `expected` is that
    /// result, and may be `None` unless this is the deepest failure.
    WrongResponse {
        call: u32,
        expected: Option<OpResult>,
    },
    /// No candidate produces the changes observed at a gap.
    NoCandidate,
    /// The session was used before any gap could have created it.
    SessionNotCreated { session: SessionId },
    /// A watch event reports a change that the transaction did not make.
    SpuriousEvent(ObservedChange),
    /// The transaction made a change, but a watching client saw later states without an event.
    MissingEvent(ObservedChange),
    /// The caller's acceptance test rejects the log, or the log exceeds the length limit.
    Refused,
    /// The same state has already failed.
    AlreadyVisited,
}

impl Failure {
    /// The index of the call with the impossible response, or `None` if the failure has another
    /// reason.
    pub fn call(&self) -> Option<u32> {
        match self.why {
            Reason::WrongResponse { call, .. } => Some(call),
            _ => None,
        }
    }
}

impl Search<'_, '_> {
    /// Pops the choice to resume from. `involved_node` is the node at which the attempt failed, if
    /// any. With backjumping enabled, skips the choices that are unrelated to that node, which
    /// makes the search incomplete.
    pub(super) fn pop_choice(&mut self, involved_node: Option<&ZPath>) -> Option<Choice> {
        let Some(path) = involved_node.filter(|_| self.backjumping_enabled) else {
            return self.choices.pop();
        };
        while let Some(choice) = self.choices.pop() {
            // A choice is related to the node if the candidate that it took, or any remaining
            // alternative, may affect the node.
            let at = self.chosen.partition_point(|(at, _)| *at < choice.txns);
            let taken = self.chosen.get(at).filter(|(at, _)| *at == choice.txns);
            let taken_may_affect =
                taken.is_some_and(|(_, candidate)| self.may_affect(candidate, path));
            let other = |other: &Move| match other {
                Move::FillGap(candidate) => self.may_affect(candidate, path),
                Move::ExtendEpoch => true,
            };
            if taken_may_affect || choice.rest.iter().any(other) {
                return Some(choice);
            }
            self.has_backjumped = true;
        }
        None
    }

    /// Whether a candidate may affect `path`, its parent, its children or its siblings.
    fn may_affect(&self, candidate: &Candidate, path: &ZPath) -> bool {
        match candidate {
            Candidate::UnansweredUpdate(at) => {
                let call =
                    &self.history.calls[self.constraints.unanswered[*at as usize].call as usize];
                is_near(call.op(), path)
            }
            Candidate::SessionExpired(at) => {
                let session = self.constraints.lifetimes[*at as usize].session;
                let ephemeral_paths = self.constraints.ephemerals.get(&session);
                ephemeral_paths.is_some_and(|ephemeral_paths| {
                    ephemeral_paths.iter().any(|other| are_near(other, path))
                })
            }
            Candidate::Swept(other) => are_near(other, path),
            Candidate::RejectedUpdate(_)
            | Candidate::SessionCreated
            | Candidate::FailedSweep
            | Candidate::UnobservedSession
            | Candidate::Elsewhere => false,
        }
    }

    /// Records a failure, and returns the node involved, if any.
    pub(super) fn record_failure(&mut self, zxid: Zxid, why: Reason) -> Option<ZPath> {
        if why == Reason::AlreadyVisited {
            return None;
        }
        let failure = Failure { zxid, why };
        let involved_node = self.failing_node(&failure);
        if let Some(path) = &involved_node {
            *self.failures.entry(path.clone()).or_default() += 1;
        }
        if self.is_deepest(zxid) {
            self.deepest = Some(self.snapshot_failure(failure));
        }
        involved_node
    }

    /// Whether `zxid` is beyond all failures so far.
    pub(super) fn is_deepest(&self, zxid: Zxid) -> bool {
        let latest = self.deepest.as_ref().map(|deepest| deepest.failure.zxid);
        latest.is_none_or(|latest| latest < zxid)
    }

    /// The node involved in a failure.
    fn failing_node(&self, failure: &Failure) -> Option<ZPath> {
        match &failure.why {
            Reason::WrongResponse { call, .. } => {
                first_path(self.history.calls[*call as usize].op()).cloned()
            }
            Reason::SpuriousEvent(change) | Reason::MissingEvent(change) => {
                Some(change.path.clone())
            }
            Reason::NoCandidate => {
                let gap_changes = self.constraints.gap_changes_at(failure.zxid);
                gap_changes.first().map(|change| change.path.clone())
            }
            Reason::SessionNotCreated { .. } | Reason::Refused | Reason::AlreadyVisited => None,
        }
    }

    /// The nodes at which attempts failed. The deepest failure's node is first, and the others
    /// follow by descending failure count.
    pub fn suspects(&self) -> Vec<ZPath> {
        let mut all: Vec<(&ZPath, &u64)> = self.failures.in_order().collect();
        all.compact_sort_by_key(|(_, count)| std::cmp::Reverse(**count));
        let latest = self.deepest.as_ref();
        let latest = latest.and_then(|deepest| self.failing_node(&deepest.failure));
        let others = all.into_iter().map(|(path, _)| path.clone());
        let others: Vec<ZPath> = others
            .filter(|path| Some(path) != latest.as_ref())
            .collect();
        latest.into_iter().chain(others).collect()
    }

    /// The failure furthest into the log.
    pub fn deepest_failure(&self) -> Option<&Failure> {
        let deepest = self.deepest.as_ref().or(self.best_attempt.as_ref());
        deepest.map(|deepest| &deepest.failure)
    }

    /// Whether any gap had more than one candidate.
    pub fn has_chosen(&self) -> bool {
        self.has_branched
    }

    /// Whether the search has proved that every possible log implies a lost watch notification.
    pub fn all_logs_lose_an_event(&self) -> bool {
        self.unchanged.is_none() && !self.cut_short
    }
}

/// Whether `op` may affect observations of `path`.
fn is_near(op: &Op, path: &ZPath) -> bool {
    match op {
        Op::Multi { ops } => ops.iter().any(|op| is_near(op, path)),
        op => op.path().is_some_and(|other| are_near(other, path)),
    }
}

/// Whether two paths are equal, parent and child, or siblings.
fn are_near(one: &str, other: &str) -> bool {
    let (above_one, above_other) = (parent_of(one), parent_of(other));
    one == other || above_one == Some(other) || above_other == Some(one) || above_one == above_other
}

/// The first path that an operation accesses.
pub(in crate::znode) fn first_path(op: &Op) -> Option<&ZPath> {
    match op {
        Op::Multi { ops } | Op::MultiRead { ops } => ops.iter().find_map(first_path),
        op => op.path(),
    }
}
