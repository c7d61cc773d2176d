//! Indexes the [API log](zabsim_types::api_log): collects the requests and the result of
//! each call of a recipe's method.

use super::Replay;
use super::history::{At, Call, History};
use crate::committed_log::{CommittedTxn, TxnKind};
use zabsim_types::api_log::{ApiEvent, ApiLog, ApiRecord, CallResult, Method};
use zabsim_types::{ProcessId, Time, Zxid};

/// An indexed API log. The default is empty.
#[derive(Default)]
pub(crate) struct Api<'a> {
    /// The clients that use the built-in session.
    pub clients: &'a [ProcessId],
    pub records: &'a [ApiRecord],
    /// The calls, by ID.
    pub calls: Vec<RecipeCall<'a>>,
}

/// One call of a recipe's method.
pub(crate) struct RecipeCall<'a> {
    pub method: &'a Method,
    /// The path of the recipe.
    pub object: &'a str,
    pub began: &'a ApiRecord,
    /// The record of the call's end, or `None` if the call is pending or its client has crashed.
    pub ended: Option<&'a ApiRecord>,
    pub result: CallResult,
    /// The zxid of the last watch event that resumed the call, or zero if there was none.
    pub last_woken: Zxid,
    /// The indexes in [`History::calls`] of the call's requests, in order.
    requests: Vec<u32>,
}

impl<'a> Api<'a> {
    pub fn new(log: &'a ApiLog, history: &History<'_>) -> Api<'a> {
        let mut calls: Vec<RecipeCall<'a>> = Vec::new();
        for record in &log.records {
            match &record.event {
                ApiEvent::Began { method, object, .. } => calls.push(RecipeCall {
                    method,
                    object,
                    began: record,
                    ended: None,
                    result: CallResult::Unspecified,
                    last_woken: Zxid::ZERO,
                    requests: Vec::new(),
                }),
                // The history lacks a request if the run or the client ended before it was sent.
                ApiEvent::Requested { call, request } => {
                    let index = history.index(*request).map(|index| index as u32);
                    calls[*call as usize].requests.extend(index);
                }
                ApiEvent::Woken { call, zxid, .. } => calls[*call as usize].last_woken = *zxid,
                ApiEvent::Ended { call, result } => {
                    let call = &mut calls[*call as usize];
                    (call.ended, call.result) = (Some(record), *result);
                }
                _ => {}
            }
        }
        Api {
            clients: &log.clients,
            records: &log.records,
            calls,
        }
    }
}

impl RecipeCall<'_> {
    pub fn process(&self) -> ProcessId {
        self.began.process
    }

    /// The call's requests, in order.
    pub fn requests<'h, 'e>(
        &self,
        history: &'h History<'e>,
    ) -> impl DoubleEndedIterator<Item = &'h Call<'e>> {
        self.requests.iter().map(|at| &history.calls[*at as usize])
    }

    /// The call's requests that changed the tree, each with its transaction.
    pub fn writes<'h, 'e>(
        &self,
        history: &'h History<'e>,
        replay: &'h Replay<'_>,
    ) -> impl Iterator<Item = (&'h Call<'e>, &'h CommittedTxn)> {
        self.requests.iter().filter_map(|at| {
            let txn = &replay.witness.txns[replay.txn_of[*at as usize]? as usize];
            let is_write = !matches!(txn.what, TxnKind::Error { .. });
            is_write.then(|| (&history.calls[*at as usize], txn))
        })
    }

    /// The call's last request that had succeeded at the history position `position`, if any.
    pub fn last_success<'h, 'e>(
        &self,
        history: &'h History<'e>,
        position: At,
    ) -> Option<&'h Call<'e>> {
        let mut requests = self.requests(history);
        requests.rfind(|request| request.is_ok() && request.done < position)
    }

    /// The zxid that created the call's node in a wait queue, if any. If a lost reply caused
    /// several nodes, the call uses the last one.
    pub fn contender_token(&self, history: &History<'_>, replay: &Replay<'_>) -> Option<Zxid> {
        let writes = self.writes(history, replay);
        let creates = writes.filter(|(request, _)| request.is_sequential());
        creates.last().map(|(_, txn)| txn.zxid)
    }
}

/// The virtual time of `record`.
pub(crate) fn time_of(record: &ApiRecord, history: &History<'_>) -> Time {
    let previous = record.position.checked_sub(1);
    previous.map_or(record.time, |at| record.time.max(history.time(at)))
}
