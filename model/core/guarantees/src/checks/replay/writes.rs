//! Applies one committed transaction to the reference model, and matches the transaction to the
//! request that caused it.

use super::effects::{
    as_request, as_requested, has_effect, is_failure, is_rejected, is_result, same_error,
};
use super::history::{Call, History, Outcome};
use super::permissions::{Mismatch, choose_rights, sweep, write_with_permissions};
use super::{Cursor, Replay, TxnOrigin, Unanswered, UnmatchedCause, permissions};
use crate::committed_log::{CommittedTxn, TxnKind};
use crate::reference::{AccessContext, Model, Stamp};
use zabsim_types::facts::Facts;
use zabsim_types::text::{self, contrast, differences};
use zabsim_types::{Id, Op, OpResult, SessionId, Xid, Zxid};

impl<'a> Replay<'a> {
    /// Applies the transaction at `position` in the log. Fails if it contradicts the model.
    /// `cursors` holds the replay's position in the calls of each session.
    pub(super) fn replay_txn(
        &mut self,
        history: &History<'a>,
        model: &mut Model,
        position: usize,
        cursors: &mut [Cursor],
    ) -> Result<(), Mismatch> {
        let txn = &self.witness.txns[position];
        let stamp = Stamp {
            session: txn.session,
            zxid: txn.zxid,
            time_ms: txn.time_ms,
        };
        if model.settings().local_sessions && txn.session != SessionId::NONE {
            // The log has no createSession for a local session that was never upgraded, so register
            // the session with the model here.
            model.register_local_session(txn.session);
        }
        match (&txn.what, self.origins[position]) {
            (_, TxnOrigin::Call(at)) => self.write_replied(history, model, at, txn, stamp),
            (TxnKind::CreateSession { .. }, _) => {
                model.create_session(stamp);
                Ok(())
            }
            // The leader removed a container or TTL node.
            (TxnKind::Delete { path }, _) if txn.session == SessionId::NONE => {
                sweep(model, path, stamp)
            }
            // The leader's attempt to remove a container or TTL node failed.
            (TxnKind::Error { .. }, _) if txn.session == SessionId::NONE => {
                model.skip(stamp);
                Ok(())
            }
            // The session expired.
            (TxnKind::CloseSession, _) if txn.cxid == Xid(0) => {
                model.close_session(stamp);
                Ok(())
            }
            _ => self.write_unanswered(history, model, position, cursors, stamp),
        }
    }

    /// Executes the call with index `at`, whose reply carries the zxid of `txn`. Fails if the reply
    /// or the transaction differs from the model's result.
    fn write_replied(
        &mut self,
        history: &History<'a>,
        model: &mut Model,
        at: u32,
        txn: &CommittedTxn,
        stamp: Stamp,
    ) -> Result<(), Mismatch> {
        let call = &history.calls[at as usize];
        self.writes += 1;
        let observed = call
            .observed()
            .expect("a reply was matched to the transaction");
        let result = write_with_permissions(model, history, call, stamp, |result| {
            is_result(observed, result)
        });
        let mismatch = |kinds, facts, expected, observed| Mismatch {
            kinds,
            facts: Box::new(facts),
            call: Some(at),
            zxid: txn.zxid,
            expected,
            observed,
        };
        if !is_result(observed, &result) {
            let kinds = permissions::result_kinds(&result, observed);
            let facts = permissions::differing_facts(&result, observed);
            let (observed, expected) = contrast(&differences(observed, &result));
            return Err(mismatch(kinds, facts, expected, observed));
        }
        if !has_effect(&result, &txn.what)
            || !same_error(&result, &txn.what)
            || (call.session, call.xid) != (txn.session, txn.cxid)
        {
            return Err(mismatch(
                (permissions::VALUE, permissions::VALUE),
                Facts::of((&txn.what, txn.session, call.op(), call.session)),
                format!(
                    "a log entry for {} (xid {} of session {})",
                    text::op(call.op()),
                    call.xid.0,
                    call.session
                ),
                format!(
                    "{} (xid {} of session {})",
                    txn.what, txn.cxid.0, txn.session
                ),
            ));
        }
        Ok(())
    }

    /// Applies a transaction whose request got no reply. Attributes it to the first matching call
    /// in the range that `advance_candidate_range` finds.
    fn write_unanswered(
        &mut self,
        history: &History<'a>,
        model: &mut Model,
        position: usize,
        cursors: &mut [Cursor],
        stamp: Stamp,
    ) -> Result<(), Mismatch> {
        let txn = &self.witness.txns[position];
        let is_rejection = is_rejected(&txn.what);
        let mut mismatched = None;
        if let Some(session_index) = history.session_index(txn.session) {
            let cursor = &mut cursors[session_index];
            let end =
                advance_candidate_range(history, session_index, &mut cursor.range_start, txn.zxid);
            let range = cursor.range_start..end;
            // The call that ends the range may have completed at this very zxid.
            let invoked_calls = &history.sessions[session_index].invoked_calls;
            let calls = invoked_calls.iter().take(end + 1).skip(range.start);
            let calls = calls.map(|at| &history.calls[*at as usize]);
            let has_check = |model: &mut Model, xid: Xid| {
                let mut calls = calls.clone().filter(|call| call.xid == xid);
                calls.any(|call| is_logged_check(model, history, call, txn, stamp))
            };
            if has_check(model, txn.cxid) {
                model.skip(stamp);
                return Ok(());
            }
            let mut candidates = Vec::new();
            let mut first = None;
            for index in range {
                let at = history.sessions[session_index].invoked_calls[index];
                let call = &history.calls[at as usize];
                if !could_cause(call, txn) {
                    continue;
                }
                let rights = choose_rights(model, history, call, stamp, |result| {
                    has_effect(result, &txn.what) && same_error(result, &txn.what)
                });
                let result = model.probe_as(call.op(), stamp, rights);
                if is_rejection || has_effect(&result, &txn.what) && same_error(&result, &txn.what)
                {
                    candidates.push(at);
                    if index >= cursor.matched_end {
                        first = first.or(Some((index, at)));
                    }
                } else if !is_failure(&result) && !matches!(txn.what, TxnKind::Error { .. }) {
                    mismatched = mismatched.or(Some((at, result)));
                }
            }
            // A request that is still in flight at the end has no xid, so it is the last resort.
            if candidates.is_empty() && has_check(model, Xid(0)) {
                model.skip(stamp);
                return Ok(());
            }
            self.unanswered.push(Unanswered {
                position: position as u32,
                session_index: session_index as u32,
                range_start: cursor.range_start as u32,
                candidates,
            });
            if let Some((index, at)) = first.filter(|_| !is_rejection) {
                cursor.matched_end = index + 1;
                self.origins[position] = TxnOrigin::Call(at);
                self.txn_of[at as usize] = Some(position as u32);
                self.writes += 1;
                execute_request(model, &txn.what, history, at, stamp);
                return Ok(());
            }
        }
        let mismatch = |call, result: &OpResult| Mismatch {
            call,
            zxid: txn.zxid,
            expected: text::result(result.as_ref()),
            observed: txn.what.to_string(),
            facts: Box::new(Facts::of((&txn.what, result.as_ref().ok()))),
            kinds: (
                result
                    .as_ref()
                    .err()
                    .map_or(permissions::VALUE, |error| error.name()),
                permissions::VALUE,
            ),
        };
        if let Some((at, result)) = mismatched {
            return Err(mismatch(Some(at), &result));
        }
        if !is_rejection {
            self.origins[position] = TxnOrigin::Missing(explain_unmatched_txn(history, txn));
        }
        if let TxnKind::Error { .. } = txn.what {
            model.skip(stamp);
            return Ok(());
        }
        let result = model.write(&as_request(&txn.what), stamp);
        if has_effect(&result, &txn.what) {
            return Ok(());
        }
        Err(mismatch(None, &result))
    }
}

/// Finds the range of a session's calls that could have caused the transaction `zxid`. Advances
/// `range_start` to the start of that range, and returns its end.
///
/// Calls take effect in the order in which they were sent. The range therefore starts after the
/// session's last update below `zxid`, and ends before its first call that completed at `zxid` or
/// later. Reads at older zxids do not narrow it, because the session may have moved to a lagging
/// server.
fn advance_candidate_range(
    history: &History<'_>,
    session_index: usize,
    range_start: &mut usize,
    zxid: Zxid,
) -> usize {
    let invoked_calls = &history.sessions[session_index].invoked_calls;
    let mut end = *range_start;
    while let Some(at) = invoked_calls.get(end) {
        let call = &history.calls[*at as usize];
        if call.is_definite() {
            if call.zxid >= zxid {
                break;
            }
            if call.is_update() {
                *range_start = end + 1;
            }
        }
        end += 1;
    }
    end
}

/// Applies the transaction `what`, which the caller has already matched to the call with index
/// `at`.
fn execute_request(
    model: &mut Model,
    what: &TxnKind,
    history: &History<'_>,
    at: u32,
    stamp: Stamp,
) {
    if let TxnKind::Error { .. } = what {
        model.skip(stamp);
    } else {
        let call = &history.calls[at as usize];
        // The caller has already checked the result.
        let _ = write_with_permissions(model, history, call, stamp, |result| {
            has_effect(result, what)
        });
    }
}

/// Forces the model to apply a transaction that it would not have produced. `call` is the request,
/// if known.
pub(super) fn force_apply(
    model: &mut Model,
    txn: &CommittedTxn,
    history: &History<'_>,
    call: Option<&Call<'_>>,
) {
    let stamp = Stamp {
        session: txn.session,
        zxid: txn.zxid,
        time_ms: txn.time_ms,
    };
    match &txn.what {
        TxnKind::Error { .. } => model.skip(stamp),
        TxnKind::CloseSession => model.close_session(stamp),
        TxnKind::CreateSession { .. } => model.create_session(stamp),
        what => {
            if txn.session != SessionId::NONE {
                model.create_session(stamp);
            }
            let mut ids = call
                .map_or(&[][..], |call| history.identities(call).1)
                .to_vec();
            ids.push(Id::new("super", ""));
            let rights = AccessContext {
                ids: &ids,
                as_of: None,
            };
            let original_request = call.map(|call| as_requested(what, call.op()));
            let mut ops = original_request.into_iter().chain([as_request(what)]);
            let is_done = |result: &OpResult| has_effect(result, what);
            if !ops.any(|op| model.write_if(&op, stamp, rights, is_done).is_ok()) {
                model.skip(stamp);
            }
        }
    }
}

/// Whether `call` is a `check` outside a multi, and `txn` is its correct result. Releases before
/// 3.8.5 and 3.9.3 log such a request, and may never respond (ZOOKEEPER-2623).
fn is_logged_check(
    model: &mut Model,
    history: &History<'_>,
    call: &Call<'_>,
    txn: &CommittedTxn,
    stamp: Stamp,
) -> bool {
    let may_be_cause =
        matches!(txn.what, TxnKind::Error { .. }) || txn.what.is_effect_of(call.op());
    if !may_be_cause || !matches!(call.op(), Op::Check { .. }) || call.outcome() == Outcome::Unsent
    {
        return false;
    }
    let is_logged =
        |result: &OpResult| has_effect(result, &txn.what) && same_error(result, &txn.what);
    let rights = choose_rights(model, history, call, stamp, is_logged);
    is_logged(&model.probe_as(call.op(), stamp, rights))
}

/// Whether `txn` could result from `call`, which got no reply. A known xid must match, because only
/// the xid distinguishes a retry from the original request.
fn could_cause(call: &Call<'_>, txn: &CommittedTxn) -> bool {
    call.is_unknown()
        && !matches!(call.op(), Op::Check { .. })
        && (call.xid == Xid(0) || call.xid == txn.cxid)
        && txn.what.is_effect_of(call.op())
}

/// Finds the call that most likely explains `txn`, which matched no call, for the violation's
/// message.
fn explain_unmatched_txn(history: &History<'_>, txn: &CommittedTxn) -> UnmatchedCause {
    let Some(session_index) = history.session_index(txn.session) else {
        return UnmatchedCause::NoSimilarCall;
    };
    // Almost any request can fail, so an error transaction points to no particular call.
    if let TxnKind::Error { .. } = txn.what {
        return UnmatchedCause::NoSimilarCall;
    }
    let invoked_calls = &history.sessions[session_index].invoked_calls;
    let find = |is_match: &dyn Fn(&Call<'_>) -> bool| {
        invoked_calls
            .iter()
            .copied()
            .find(|at| is_match(&history.calls[*at as usize]))
    };
    if let Some(call) = find(&|call| could_cause(call, txn)) {
        UnmatchedCause::OutOfOrder(call)
    } else if let Some(call) =
        find(&|call| call.outcome() == Outcome::Unsent && txn.what.is_effect_of(call.op()))
    {
        UnmatchedCause::Unsent(call)
    } else if let Some(call) = find(&|call| call.is_definite() && txn.what.is_effect_of(call.op()))
    {
        UnmatchedCause::Twice(call)
    } else {
        UnmatchedCause::NoSimilarCall
    }
}
