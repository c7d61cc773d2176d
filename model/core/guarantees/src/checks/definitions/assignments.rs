//! Finds by brute force the call that caused each transaction in the committed log.
//!
//! A response to an update carries the zxid of its transaction. If no response carries a
//! transaction's zxid, any of several unanswered calls may have caused that transaction. An
//! *assignment* selects one call for each transaction that needs a client request.
//!
//! Calls are identified by their index in `History::calls`.

use super::Input;
use crate::checks::replay::history::{At, Call};
use crate::checks::replay::permissions::{could_return, write_with_permissions};
use crate::checks::testing::effect_of;
use crate::committed_log::{CommittedTxn, TxnKind};
use crate::reference::{Life, Model, Stamp};
use std::collections::BTreeMap;
use zabsim_types::{
    ErrorCode, HistoryKind, Op, OpResult, ProcessId, SessionChange, SessionId, Xid, Zxid,
};

/// One assignment of calls to transactions.
#[derive(Clone)]
struct Assignment {
    /// The index of the call that caused each transaction, in log order. An entry is `None` if the
    /// transaction needs no client request.
    calls: Vec<Option<u32>>,
    /// Whether every read matches the state at its zxid.
    reads_match: bool,
    /// Whether no client saw an update before that update was invoked.
    no_future_reads: bool,
}

/// The assignments in which all updates match the model, real-time order and session order.
pub(super) struct Assignments(Vec<Assignment>);

/// Maximum number of transactions to try, over all branches, before abandoning the search.
const TXNS_TRIED_MAX: usize = 100_000;

impl Assignments {
    /// Searches for valid assignments. Stops early at an assignment for which both `reads_match`
    /// and `no_future_reads` hold, or after `TXNS_TRIED_MAX` transactions.
    pub fn enumerate_all(input: &Input<'_>) -> Assignments {
        let mut reads: Vec<(Zxid, u32)> = input
            .history
            .answered
            .iter()
            .map(|at| (input.call(*at).zxid, *at))
            .filter(|(_, at)| input.call(*at).is_read())
            .collect();
        reads.sort_unstable();
        let mut enumerator = Enumerator {
            input,
            reads,
            conns: connections(input),
            observations: observed_zxids(input),
            txns_tried: 0,
            done: false,
            found: Vec::new(),
        };
        let empty = Assignment {
            calls: Vec::new(),
            reads_match: true,
            no_future_reads: true,
        };
        enumerator.extend_assignment(Model::with(input.options.settings.clone()), empty, 0);
        Assignments(enumerator.found)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Whether some assignment makes every read match the state at its zxid.
    pub fn any_matches_reads(&self) -> bool {
        self.0.iter().any(|assignment| assignment.reads_match)
    }

    /// Whether, in some assignment, no client saw an update before that update was invoked.
    pub fn any_avoids_future_reads(&self) -> bool {
        self.0.iter().any(|assignment| assignment.no_future_reads)
    }
}

/// The zxid and history position of each read response, watch event and `SetWatches` reply.
fn observed_zxids(input: &Input<'_>) -> Vec<(Zxid, At)> {
    let mut observations: Vec<(Zxid, At)> = input
        .answers()
        .filter(|call| !call.is_update())
        .map(|call| (call.zxid, call.done))
        .collect();
    for (at, event) in input.history.events.iter().enumerate() {
        match &event.kind {
            HistoryKind::Watch {
                zxid: Some(zxid), ..
            }
            | HistoryKind::Session {
                change: SessionChange::WatchesSet { zxid, .. },
            } => observations.push((*zxid, at as At)),
            _ => {}
        }
    }
    observations
}

/// The number of the connection on which each unanswered call was sent, by call index. An entry is
/// `None` if the call got a response, was never sent, or has no known connection.
fn connections(input: &Input<'_>) -> Vec<Option<u32>> {
    let mut current_conns: BTreeMap<ProcessId, u32> = BTreeMap::new();
    let mut conns = vec![None; input.history.calls.len()];
    for event in input.history.events {
        match &event.kind {
            HistoryKind::Session {
                change: SessionChange::Connected { conn, .. },
            } => drop(current_conns.insert(event.process, *conn)),
            HistoryKind::Info { id, sent: true, .. } => {
                let at = input.history.index(*id).expect("the call was invoked");
                conns[at] = current_conns.get(&event.process).copied();
            }
            _ => {}
        }
    }
    conns
}

/// The state of the depth-first search for assignments.
struct Enumerator<'t, 'a> {
    input: &'t Input<'a>,
    /// The zxid and call index of each answered read, in zxid order.
    reads: Vec<(Zxid, u32)>,
    /// The connection of each unanswered call. See [`connections`].
    conns: Vec<Option<u32>>,
    /// The zxids that clients observed, with their history positions. See [`observed_zxids`].
    observations: Vec<(Zxid, At)>,
    /// The number of transactions tried so far, over all branches of the search.
    txns_tried: usize,
    /// Whether the search can stop because it has found an assignment that satisfies every
    /// property.
    done: bool,
    /// The complete, valid assignments found so far.
    found: Vec<Assignment>,
}

impl Enumerator<'_, '_> {
    /// Finds the valid ways to complete `assignment` and adds them to `found`. `model` is the state
    /// after the transactions assigned so far. `next_read` indexes the first unchecked read.
    fn extend_assignment(
        &mut self,
        mut model: Model,
        mut assignment: Assignment,
        mut next_read: usize,
    ) {
        loop {
            let txn = self.input.log.get(assignment.calls.len());
            while let Some((zxid, at)) = self.reads.get(next_read)
                && txn.is_none_or(|txn| *zxid < txn.zxid)
            {
                assignment.reads_match &= self.read_matches_model(&model, *at);
                next_read += 1;
            }
            let Some(txn) = txn else {
                if self.respects_real_time(&assignment) && self.skips_no_update(&assignment) {
                    assignment.no_future_reads = self.has_no_future_reads(&assignment);
                    self.done = assignment.reads_match && assignment.no_future_reads;
                    self.found.push(assignment);
                }
                return;
            };
            self.txns_tried += 1;
            if self.txns_tried > TXNS_TRIED_MAX {
                return;
            }
            let mut answered_updates = (0..self.input.history.calls.len() as u32).filter(|at| {
                let call = self.input.call(*at);
                call.is_update() && call.has_state_zxid() && call.zxid == txn.zxid
            });
            let call = match (answered_updates.next(), answered_updates.next()) {
                (Some(at), None) => self.apply_replied(&mut model, at, txn).then_some(Some(at)),
                (Some(_), Some(_)) => None,
                _ => match self.apply_server_txn(&mut model, txn) {
                    Some(is_match) => is_match.then_some(None),
                    None => return self.try_unanswered_calls(&model, &assignment, next_read, txn),
                },
            };
            let Some(call) = call else { return };
            assignment.calls.push(call);
        }
    }

    /// Whether a server in the state `model` could have returned the response to call `at`.
    fn read_matches_model(&self, model: &Model, at: u32) -> bool {
        let call = self.input.call(at);
        let observed = call.observed().expect("the call has a response");
        could_return(model, self.input.history, call, observed)
    }

    /// Applies call `at`, and returns whether its response matches both the model and `txn`.
    fn apply_replied(&self, model: &mut Model, at: u32, txn: &CommittedTxn) -> bool {
        let call = self.input.call(at);
        let observed = call.observed().expect("the call has a response");
        let is_match = |result: &OpResult| observed == result.as_ref().map_err(|code| *code);
        let result = write_with_permissions(model, self.input.history, call, stamp(txn), is_match);
        is_match(&result)
            && same_effect(&effect_of(call.op(), Some(&result)), &txn.what)
            && (call.session, call.xid) == (txn.session, txn.cxid)
    }

    /// Applies `txn` as a server-generated transaction, and returns whether it is valid. Returns
    /// `None` if `txn` needs a client request.
    fn apply_server_txn(&self, model: &mut Model, txn: &CommittedTxn) -> Option<bool> {
        match &txn.what {
            TxnKind::CreateSession { .. } => model.create_session(stamp(txn)),
            TxnKind::CloseSession if txn.cxid == Xid(0) => model.close_session(stamp(txn)),
            TxnKind::Delete { path } if txn.session == SessionId::NONE => {
                let life = model.life_of_node(path);
                let sweep = Op::DeleteContainer { path: path.clone() };
                let result = model.write(&sweep, stamp(txn));
                return Some(life.is_some_and(|life| life != Life::Unbound) && result.is_ok());
            }
            TxnKind::Error { .. } if txn.session == SessionId::NONE => model.skip(stamp(txn)),
            TxnKind::Error {
                code: ErrorCode::SessionExpired | ErrorCode::SessionMoved,
            } => model.skip(stamp(txn)),
            _ => return None,
        }
        Some(true)
    }

    /// Continues the search once for each unanswered call that could have caused `txn`.
    fn try_unanswered_calls(
        &mut self,
        model: &Model,
        assignment: &Assignment,
        next_read: usize,
        txn: &CommittedTxn,
    ) {
        for at in 0..self.input.history.calls.len() as u32 {
            let call = self.input.call(at);
            let is_candidate = call.is_unknown()
                && call.is_update()
                && call.session == txn.session
                && (call.xid == Xid(0) || call.xid == txn.cxid)
                && txn.what.is_effect_of(call.op());
            if self.done || !is_candidate || !self.respects_session_order(at, txn.zxid, assignment)
            {
                continue;
            }
            let mut model = model.clone();
            let matches_txn =
                |result: &OpResult| same_effect(&effect_of(call.op(), Some(result)), &txn.what);
            let result = write_with_permissions(
                &mut model,
                self.input.history,
                call,
                stamp(txn),
                matches_txn,
            );
            if matches_txn(&result) {
                let mut assignment = assignment.clone();
                assignment.calls.push(Some(at));
                self.extend_assignment(model, assignment, next_read);
            }
        }
    }

    /// Whether the unanswered call `at` can take effect at `zxid` without violating the order in
    /// which its session invoked its requests.
    fn respects_session_order(&self, at: u32, zxid: Zxid, assignment: &Assignment) -> bool {
        let session = self.input.call(at).session;
        let others = &self.input.history.calls;
        let answered = others.iter().enumerate().all(|(other, call)| {
            if call.session != session || !call.is_definite() {
                return true;
            }
            if other < at as usize {
                call.zxid < zxid
            } else {
                !call.is_update() || call.zxid > zxid
            }
        });
        let before = assignment.calls.iter().flatten();
        let mut same_session = before.filter(|other| {
            let call = self.input.call(**other);
            call.session == session && call.is_unknown()
        });
        answered && same_session.all(|other| *other < at)
    }

    /// Whether the log respects real-time order: if update A completed before update B was invoked,
    /// A precedes B in the log.
    fn respects_real_time(&self, assignment: &Assignment) -> bool {
        let updates: Vec<&Call<'_>> = assignment
            .calls
            .iter()
            .flatten()
            .map(|at| self.input.call(*at))
            .collect();
        updates.iter().enumerate().all(|(at, first)| {
            let after = &updates[at + 1..];
            after
                .iter()
                .all(|second| second.answered() >= first.invoked)
        })
    }

    /// Whether each update was invoked before any client observed its zxid or a later zxid.
    fn has_no_future_reads(&self, assignment: &Assignment) -> bool {
        let calls = assignment.calls.iter().zip(self.input.log);
        let mut updates =
            calls.filter_map(|(call, txn)| Some((self.input.call((*call)?), txn.zxid)));
        updates.all(|(call, zxid)| {
            let before = |(header, at): &(Zxid, At)| *header >= zxid && *at < call.invoked;
            !self.observations.iter().any(before)
        })
    }

    /// Whether the assignment skips no unanswered update. A server executes a connection's requests
    /// in order, so if an unanswered update executed, the earlier unanswered updates on its
    /// connection must have executed too. This rule applies to two updates only if their session
    /// has no answered update between them.
    fn skips_no_update(&self, assignment: &Assignment) -> bool {
        let calls = &self.input.history.calls;
        let is_unanswered_update = |at: &u32| {
            let call = &calls[*at as usize];
            call.is_unknown() && call.is_update()
        };
        let was_executed = |at: u32| assignment.calls.contains(&Some(at));
        let all: Vec<u32> = (0..calls.len() as u32)
            .filter(is_unanswered_update)
            .collect();
        all.iter().enumerate().all(|(index, second)| {
            let must_precede = |first: &&u32| {
                let (one, other) = (**first as usize, *second as usize);
                calls[one].session == calls[other].session
                    && self.conns[one].is_some()
                    && self.conns[one] == self.conns[other]
                    && !calls[one..other].iter().any(|call| {
                        call.session == calls[one].session && call.is_definite() && call.is_update()
                    })
            };
            let mut before = all[..index].iter().filter(must_precede);
            !was_executed(*second) || before.all(|first| was_executed(*first))
        })
    }
}

/// The session, zxid and time with which the model executes `txn`.
fn stamp(txn: &CommittedTxn) -> Stamp {
    Stamp {
        session: txn.session,
        zxid: txn.zxid,
        time_ms: txn.time_ms,
    }
}

/// Whether two transactions make the same kind of change to the same paths, or fail with the same
/// error.
fn same_effect(one: &TxnKind, other: &TxnKind) -> bool {
    match (one, other) {
        (TxnKind::Multi { parts: one }, TxnKind::Multi { parts: other }) => {
            one.len() == other.len()
                && one
                    .iter()
                    .zip(other)
                    .all(|(one, other)| same_effect(one, other))
        }
        (TxnKind::Create { path, .. }, TxnKind::Create { path: other, .. }) => path == other,
        (TxnKind::Delete { path }, TxnKind::Delete { path: other })
        | (TxnKind::SetData { path, .. }, TxnKind::SetData { path: other, .. })
        | (TxnKind::SetAcl { path, .. }, TxnKind::SetAcl { path: other, .. })
        | (TxnKind::Check { path }, TxnKind::Check { path: other }) => path == other,
        (one, other) => one == other,
    }
}
