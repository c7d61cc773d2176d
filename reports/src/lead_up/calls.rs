//! Pairs each request of a client history with its response and its committed transaction. The log
//! shows whether a write without a response took effect.

use std::collections::BTreeMap;
use zabsim_types::committed_log::{CommittedLog, CommittedTxn, TxnKind};
use zabsim_types::simplify::format_operation;
use zabsim_types::text::{self, short};
use zabsim_types::{
    CallId, ErrorCode, HistoryEvent, HistoryKind, Op, ProcessId, Reply, SessionId, Time, Zxid,
};

/// The maximum length of a request or of a response, in characters.
const CHARS_MAX: usize = 120;

/// The clients' history and the committed log of a run. The default has neither.
#[derive(Clone, Copy, Debug, Default)]
pub struct ClientHistory<'a> {
    events: &'a [HistoryEvent],
    log: Option<&'a CommittedLog>,
}

impl<'a> ClientHistory<'a> {
    /// Combines a history with its log, which is `None` if the log is unknown.
    pub fn new(events: &'a [HistoryEvent], log: Option<&'a CommittedLog>) -> ClientHistory<'a> {
        ClientHistory { events, log }
    }

    /// The committed transactions in order, or none if the log is unknown.
    pub(super) fn txns(self) -> &'a [CommittedTxn] {
        self.log.map_or(&[], |log| &log.txns)
    }

    /// The committed transaction with this zxid, if there is one.
    pub(super) fn txn(self, zxid: Zxid) -> Option<&'a CommittedTxn> {
        self.txns().get(self.log?.position(zxid)?)
    }

    /// The time at which `client` last received a watch event up to `until`, if it ever did.
    pub(super) fn last_watch_event(self, client: ProcessId, until: Time) -> Option<Time> {
        let mut events = self.events.iter().rev();
        let last = events.find(|event| {
            let is_watch = matches!(event.kind, HistoryKind::Watch { .. });
            is_watch && event.process == client && event.time <= until
        });
        last.map(|event| event.time)
    }

    /// Returns each notification about `path` up to `until`, as its time and its client.
    pub(super) fn notifications(
        self,
        path: &str,
        until: Time,
    ) -> impl Iterator<Item = (Time, ProcessId)> {
        let events = self.events.iter().take_while(move |it| it.time <= until);
        events.filter_map(move |it| match &it.kind {
            HistoryKind::Watch { event, .. } if *event.path == *path => Some((it.time, it.process)),
            _ => None,
        })
    }

    /// Returns the calls that began by `until`, in order of invocation.
    pub(super) fn calls(self, until: Time) -> Vec<Call<'a>> {
        let effective = self.txns().iter();
        let committed: BTreeMap<_, Zxid> = effective
            .filter(|txn| !matches!(txn.what, TxnKind::Error { .. }))
            .map(|txn| ((txn.session, txn.cxid), txn.zxid))
            .collect();
        let mut calls: Vec<Call<'a>> = Vec::new();
        let mut pending: BTreeMap<CallId, usize> = BTreeMap::new();
        for event in self.events.iter().take_while(|event| event.time <= until) {
            let (id, zxid, outcome) = match &event.kind {
                HistoryKind::Invoke { id, request } => {
                    pending.insert(*id, calls.len());
                    calls.push(Call {
                        id: *id,
                        client: event.process,
                        session: event.session,
                        request,
                        since: event.time,
                        outcome: Outcome::Pending,
                        zxid: None,
                    });
                    continue;
                }
                HistoryKind::Ok {
                    id, zxid, result, ..
                } => (id, Some(*zxid), Outcome::Response(event.time, Ok(result))),
                HistoryKind::Fail {
                    id, zxid, error, ..
                } => (id, Some(*zxid), Outcome::Response(event.time, Err(error))),
                HistoryKind::Info { id, xid, .. } => {
                    let zxid = xid.and_then(|xid| committed.get(&(event.session, xid)));
                    (id, zxid.copied(), Outcome::Lost)
                }
                _ => continue,
            };
            if let Some(index) = pending.remove(id) {
                let call = &mut calls[index];
                (call.session, call.zxid, call.outcome) = (event.session, zxid, outcome);
            }
        }
        calls
    }
}

/// How a call ended for its client.
#[derive(Clone, Copy)]
pub(super) enum Outcome<'a> {
    /// The client is still waiting.
    Pending,
    /// The connection or the session ended before a response arrived.
    Lost,
    /// A response arrived at this time.
    Response(Time, Result<&'a Reply, &'a ErrorCode>),
}

/// A client's request and its outcome.
pub(super) struct Call<'a> {
    pub(super) id: CallId,
    pub(super) client: ProcessId,
    pub(super) session: SessionId,
    pub(super) request: &'a Op,
    pub(super) since: Time,
    pub(super) outcome: Outcome<'a>,
    /// For a write, its transaction. For a read, the state that it saw. A call without a response
    /// has a zxid only if it took effect.
    pub(super) zxid: Option<Zxid>,
}

impl Call<'_> {
    /// The time of the response, or `None` if there was none.
    pub(super) fn answered(&self) -> Option<Time> {
        match self.outcome {
            Outcome::Response(at, _) => Some(at),
            _ => None,
        }
    }

    /// The request's znode, or `None` if it has no single znode.
    pub(super) fn path(&self) -> Option<&str> {
        self.request.path().map(|path| &**path)
    }

    /// Whether the call is a read that asks for a watch.
    pub(super) fn requests_watch(&self) -> bool {
        matches!(
            self.request,
            Op::GetData { watch: true, .. }
                | Op::Exists { watch: true, .. }
                | Op::GetChildren { watch: true, .. }
        )
    }

    /// Whether the call is a write that took effect although its client got no response.
    pub(super) fn is_unacknowledged_write(&self) -> bool {
        matches!(self.outcome, Outcome::Lost) && self.zxid.is_some()
    }

    /// Describes the request and its outcome, as in `delete /a → deleted`.
    pub(super) fn describe(&self) -> String {
        let outcome = match self.outcome {
            Outcome::Pending => "no response yet".into(),
            Outcome::Lost if self.zxid.is_some() => "no response, but it took effect".into(),
            Outcome::Lost => "no response".into(),
            Outcome::Response(_, result) => short(text::result(result), CHARS_MAX),
        };
        let request = short(format_operation(&text::op(self.request)), CHARS_MAX);
        format!("{request} → {outcome}")
    }
}
