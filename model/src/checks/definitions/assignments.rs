//! Enumerates the *assignments* of a log: the ways to assign requests without a response to the
//! transactions that no response names.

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
    /// The call for each transaction, or `None` if it needs no client request.
    calls: Vec<Option<u32>>,
    /// Whether every read matches the state at its zxid.
    reads: bool,
    /// Whether no client saw an update before that update was invoked.
    no_future: bool,
}

/// The assignments in which all updates match the model, real-time order and session order.
pub(super) struct Assignments(Vec<Assignment>);

/// Maximum number of transactions to try before abandoning the search.
const TRIED_MAX: usize = 100_000;

impl Assignments {
    pub fn enumerate_all(input: &Input<'_>) -> Assignments {
        let mut reads: Vec<(Zxid, u32)> = input
            .history
            .answered
            .iter()
            .map(|at| (input.call(*at).zxid, *at))
            .filter(|(_, at)| input.call(*at).is_read())
            .collect();
        reads.sort_unstable();
        let mut enumerate_all = Enumerator {
            input,
            reads,
            conns: connections(input),
            shown: observed_zxids(input),
            tried: 0,
            done: false,
            found: Vec::new(),
        };
        let begin = Assignment {
            calls: Vec::new(),
            reads: true,
            no_future: true,
        };
        enumerate_all.extend_assignment(Model::with(input.options.settings.clone()), begin, 0);
        Assignments(enumerate_all.found)
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn explain_reads(&self) -> bool {
        self.0.iter().any(|assignment| assignment.reads)
    }

    pub fn show_no_future(&self) -> bool {
        self.0.iter().any(|assignment| assignment.no_future)
    }
}

/// The zxid and position of each read response, watch event and `SetWatches` reply.
fn observed_zxids(input: &Input<'_>) -> Vec<(Zxid, At)> {
    let mut shown: Vec<(Zxid, At)> = input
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
            } => shown.push((*zxid, at as At)),
            _ => {}
        }
    }
    shown
}

/// For each call without a response, the connection on which it was sent and lost.
fn connections(input: &Input<'_>) -> Vec<Option<u32>> {
    let mut now: BTreeMap<ProcessId, u32> = BTreeMap::new();
    let mut conns = vec![None; input.history.calls.len()];
    for event in input.history.events {
        match &event.kind {
            HistoryKind::Session {
                change: SessionChange::Connected { conn, .. },
            } => drop(now.insert(event.process, *conn)),
            HistoryKind::Info { id, sent: true, .. } => {
                let at = input.history.index(*id).expect("the call was invoked");
                conns[at] = now.get(&event.process).copied();
            }
            _ => {}
        }
    }
    conns
}

/// The state of the depth-first search for assignments.
struct Enumerator<'t, 'a> {
    input: &'t Input<'a>,
    reads: Vec<(Zxid, u32)>,
    conns: Vec<Option<u32>>,
    shown: Vec<(Zxid, At)>,
    /// The number of transactions tried, which `TRIED_MAX` limits.
    tried: usize,
    /// Whether an assignment satisfies every property, which ends the search.
    done: bool,
    found: Vec<Assignment>,
}

impl Enumerator<'_, '_> {
    /// Extends `assignment` from its next transaction. `read` indexes the first unchecked read.
    fn extend_assignment(&mut self, mut model: Model, mut assignment: Assignment, mut read: usize) {
        loop {
            let txn = self.input.log.get(assignment.calls.len());
            while let Some((zxid, at)) = self.reads.get(read)
                && txn.is_none_or(|txn| *zxid < txn.zxid)
            {
                assignment.reads &= self.read_matches_model(&model, *at);
                read += 1;
            }
            let Some(txn) = txn else {
                if self.respects_real_time(&assignment) && self.is_gapless(&assignment) {
                    assignment.no_future = self.has_no_future_reads(&assignment);
                    self.done = assignment.reads && assignment.no_future;
                    self.found.push(assignment);
                }
                return;
            };
            self.tried += 1;
            if self.tried > TRIED_MAX {
                return;
            }
            let mut named = (0..self.input.history.calls.len() as u32).filter(|at| {
                let call = self.input.call(*at);
                call.is_update() && call.has_state_zxid() && call.zxid == txn.zxid
            });
            let call = match (named.next(), named.next()) {
                (Some(at), None) => self.apply_answered(&mut model, at, txn).then_some(Some(at)),
                (Some(_), Some(_)) => None,
                _ => match self.apply_server_txn(&mut model, txn) {
                    Some(fits) => fits.then_some(None),
                    None => return self.try_unanswered_calls(&model, &assignment, read, txn),
                },
            };
            let Some(call) = call else { return };
            assignment.calls.push(call);
        }
    }

    fn read_matches_model(&self, model: &Model, at: u32) -> bool {
        let call = self.input.call(at);
        let observed = call.observed().expect("the call has a response");
        could_return(model, self.input.history, call, observed)
    }

    /// Applies call `at`, and returns whether its response matches both the model and `txn`.
    fn apply_answered(&self, model: &mut Model, at: u32, txn: &CommittedTxn) -> bool {
        let call = self.input.call(at);
        let observed = call.observed().expect("the call has a response");
        let fits = |result: &OpResult| observed == result.as_ref().map_err(|code| *code);
        let result = write_with_permissions(model, self.input.history, call, stamp(txn), fits);
        fits(&result)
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

    fn try_unanswered_calls(
        &mut self,
        model: &Model,
        assignment: &Assignment,
        read: usize,
        txn: &CommittedTxn,
    ) {
        for at in 0..self.input.history.calls.len() as u32 {
            let call = self.input.call(at);
            let open = call.is_unknown()
                && call.is_update()
                && call.session == txn.session
                && (call.xid == Xid(0) || call.xid == txn.cxid)
                && txn.what.is_effect_of(call.op());
            if self.done || !open || !self.is_in_order(at, txn.zxid, assignment) {
                continue;
            }
            let mut model = model.clone();
            let like =
                |result: &OpResult| same_effect(&effect_of(call.op(), Some(result)), &txn.what);
            let result =
                write_with_permissions(&mut model, self.input.history, call, stamp(txn), like);
            if like(&result) {
                let mut assignment = assignment.clone();
                assignment.calls.push(Some(at));
                self.extend_assignment(model, assignment, read);
            }
        }
    }

    /// Whether session order allows the call to take effect at `zxid`.
    fn is_in_order(&self, at: u32, zxid: Zxid, assignment: &Assignment) -> bool {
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
        let mut own = before.filter(|other| {
            let call = self.input.call(**other);
            call.session == session && call.is_unknown()
        });
        answered && own.all(|other| *other < at)
    }

    /// Whether no update completed before the invocation of one that precedes it in the log.
    fn respects_real_time(&self, assignment: &Assignment) -> bool {
        let asked: Vec<&Call<'_>> = assignment
            .calls
            .iter()
            .flatten()
            .map(|at| self.input.call(*at))
            .collect();
        asked.iter().enumerate().all(|(at, first)| {
            let after = &asked[at + 1..];
            after
                .iter()
                .all(|second| second.answered() >= first.invoked)
        })
    }

    fn has_no_future_reads(&self, assignment: &Assignment) -> bool {
        let calls = assignment.calls.iter().zip(self.input.log);
        let mut asked = calls.filter_map(|(call, txn)| Some((self.input.call((*call)?), txn.zxid)));
        asked.all(|(call, zxid)| {
            let before = |(header, at): &(Zxid, At)| *header >= zxid && *at < call.invoked;
            !self.shown.iter().any(before)
        })
    }

    /// Whether the executed requests form a prefix of the lost requests on each connection, between
    /// two updates that got responses.
    fn is_gapless(&self, assignment: &Assignment) -> bool {
        let calls = &self.input.history.calls;
        let open = |at: &u32| {
            let call = &calls[*at as usize];
            call.is_unknown() && call.is_update()
        };
        let happened = |at: u32| assignment.calls.contains(&Some(at));
        let all: Vec<u32> = (0..calls.len() as u32).filter(open).collect();
        all.iter().enumerate().all(|(place, second)| {
            let same = |first: &&u32| {
                let (one, other) = (**first as usize, *second as usize);
                calls[one].session == calls[other].session
                    && self.conns[one].is_some()
                    && self.conns[one] == self.conns[other]
                    && !calls[one..other].iter().any(|call| {
                        call.session == calls[one].session && call.is_definite() && call.is_update()
                    })
            };
            let mut before = all[..place].iter().filter(same);
            !happened(*second) || before.all(|first| happened(*first))
        })
    }
}

fn stamp(txn: &CommittedTxn) -> Stamp {
    Stamp {
        session: txn.session,
        zxid: txn.zxid,
        time_ms: txn.time_ms,
    }
}

/// Whether two transactions make the same kind of change to the same paths, or fail alike.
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
