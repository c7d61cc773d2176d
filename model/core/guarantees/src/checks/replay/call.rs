//! Defines `Call`: a request and its outcome, in a compact form for the checks.
//!
//! A call is *definite* if a server computed its response from the tree, whether the response is a
//! success or an error.

use crate::reference::watch_of;
use std::mem::size_of;
use zabsim_types::facts::{Facts, Subject};
use zabsim_types::{
    CallId, ErrorCode, HistoryEvent, HistoryKind, Op, ProcessId, Reply, SessionId, Stat, Xid, Zxid,
};

/// A position in the history: an index into its events, which are in real-time order.
pub type At = u32;

/// The position after all events.
pub const NEVER: At = At::MAX;

/// The outcome of a request.
#[derive(Clone, Copy, PartialEq, Debug)]
pub enum Outcome<'a> {
    /// A success, or the error list of a failed multi.
    Ok(&'a Reply),
    /// An error that follows from the tree's state, such as `NoNode`.
    Fail(ErrorCode),
    /// A rejection unrelated to the tree, such as an expired or moved session. The request had no
    /// effect.
    Refused,
    /// No reply arrived, so the request may or may not have taken effect.
    Unknown,
    /// The client never sent the request.
    Unsent,
}

impl<'a> Outcome<'a> {
    /// Classifies a reply without an error in its header. Older releases reject the session of a
    /// multi with an error in its first part.
    pub(crate) fn of_reply(reply: &'a Reply) -> Self {
        use ErrorCode::{SessionExpired, SessionMoved};
        match reply {
            Reply::MultiFailed { errors }
                if matches!(errors.first(), Some(SessionExpired | SessionMoved)) =>
            {
                Outcome::Refused
            }
            _ => Outcome::Ok(reply),
        }
    }

    /// Classifies an error reply.
    pub(crate) fn of_error(code: ErrorCode) -> Self {
        if is_refusal(code) {
            Outcome::Refused
        } else {
            Outcome::Fail(code)
        }
    }
}

/// Whether an error is a rejection that is unrelated to the tree.
fn is_refusal(code: ErrorCode) -> bool {
    matches!(
        code,
        ErrorCode::ConnectionLoss
            | ErrorCode::OperationTimeout
            | ErrorCode::SessionExpired
            | ErrorCode::SessionMoved
            | ErrorCode::NotReadOnly
            | ErrorCode::RequestTimeout
            | ErrorCode::ThrottledOp
            | ErrorCode::NewConfigNoQuorum
            | ErrorCode::ReconfigInProgress
    )
}

/// A request and its outcome. The checks scan all calls repeatedly, so this type fits in one cache
/// line. The history's events are much larger.
#[derive(Clone, Copy, Debug)]
pub struct Call<'a> {
    invoke_event: &'a HistoryEvent,
    /// The reply, if the outcome is `Ok`.
    reply: Option<&'a Reply>,
    /// The session in which the request completed. For an unanswered request, this is the session
    /// in which it was sent. For an unsent request, this is the session in which it was invoked.
    pub session: SessionId,
    /// The zxid in the reply's header, or zero if there is none.
    pub zxid: Zxid,
    /// The history position of the invocation.
    pub invoked: At,
    /// The history position of the outcome, or `NEVER` if there is none.
    pub done: At,
    /// The client's index in `History::clients`.
    pub client: u32,
    /// The session's index in `History::sessions`.
    pub session_index: u32,
    /// The number of the connection on which the reply arrived, or zero without a reply. Each
    /// client numbers its own connections.
    pub conn: u32,
    /// The request's xid, or zero if unknown.
    pub xid: Xid,
    end: OutcomeKind,
    flags: CallFlags,
}

const _: () = assert!(size_of::<Call<'_>>() == 64);

/// An `Outcome` without its reply, which `Call` stores separately to save space.
#[derive(Clone, Copy, PartialEq, Debug)]
enum OutcomeKind {
    Ok,
    Fail(ErrorCode),
    Refused,
    Unknown,
    Unsent,
}

/// A summary of the `Stat` in a response.
#[derive(Clone, Copy, Debug)]
pub struct StatSummary {
    /// The call's index in `History::calls`.
    pub call: u32,
    /// The highest of czxid, mzxid and pzxid.
    pub newest: Zxid,
    /// The session that owns the node, or `NONE` if it is not ephemeral.
    pub owner: SessionId,
}

/// Flags that classify a request, so that scans need not load the request itself.
#[derive(Clone, Copy, Debug)]
struct CallFlags(u16);

impl CallFlags {
    /// The request becomes a transaction when it executes.
    const UPDATE: u16 = 1;
    /// The request reads the tree.
    const READ: u16 = 1 << 1;
    /// The response carries the zxid of the state that produced it.
    const HAS_STATE_ZXID: u16 = 1 << 2;
    /// The request sets, removes or checks watches.
    const WATCHES: u16 = 1 << 3;
    const SYNC: u16 = 1 << 4;
    const ADD_AUTH: u16 = 1 << 5;
    const MULTI: u16 = 1 << 6;
    /// The request creates a sequential node.
    const SEQUENTIAL: u16 = 1 << 7;
    const CLOSE: u16 = 1 << 8;
    /// The request closes a session that has no createSession in the log, such as a local session.
    /// Such a close is not a transaction.
    const CLOSES_UNLOGGED: u16 = 1 << 9;

    fn from_op(op: &Op) -> CallFlags {
        let kind = match op {
            Op::AddAuth { .. } => CallFlags::ADD_AUTH,
            Op::Sync { .. } => CallFlags::SYNC,
            Op::Multi { .. } => CallFlags::MULTI,
            Op::CloseSession => CallFlags::CLOSE,
            Op::Create { mode, .. } if mode.is_sequential() => CallFlags::SEQUENTIAL,
            Op::AddWatch { .. } | Op::RemoveWatches { .. } | Op::CheckWatches { .. } => {
                CallFlags::WATCHES
            }
            Op::MultiRead { .. }
            | Op::GetData { .. }
            | Op::Exists { .. }
            | Op::GetChildren { .. }
            | Op::GetAcl { .. }
            | Op::GetAllChildrenNumber { .. }
            | Op::GetEphemerals { .. } => CallFlags::READ,
            _ => 0,
        };
        let mut flags = CallFlags(kind);
        flags.set(CallFlags::UPDATE, op.is_update());
        flags.set(CallFlags::WATCHES, watch_of(op, true).is_some());
        // The responses to `addAuth` and to a `check` outside a multi reflect no state.
        let stateless = matches!(op, Op::AddAuth { .. } | Op::Check { .. });
        flags.set(CallFlags::HAS_STATE_ZXID, !stateless);
        flags
    }

    /// Sets `flag` if `condition` is true. Never clears a flag.
    fn set(&mut self, flag: u16, condition: bool) {
        self.0 |= if condition { flag } else { 0 };
    }

    /// Whether `flag` is set.
    fn contains(self, flag: u16) -> bool {
        self.0 & flag != 0
    }
}

impl<'a> Call<'a> {
    /// A newly invoked call, without an outcome.
    pub(crate) fn new(event: &'a HistoryEvent, request: &Op, at: At, client: u32) -> Call<'a> {
        Call {
            invoke_event: event,
            reply: None,
            session: event.session,
            zxid: Zxid::ZERO,
            invoked: at,
            done: NEVER,
            client,
            session_index: 0,
            conn: 0,
            xid: Xid(0),
            end: OutcomeKind::Unknown,
            flags: CallFlags::from_op(request),
        }
    }

    /// Records the outcome at history position `at`, with the session and the reply header that
    /// accompanied it.
    pub(crate) fn end(
        &mut self,
        at: At,
        session: SessionId,
        outcome: Outcome<'a>,
        (zxid, conn, xid): (Zxid, u32, Xid),
    ) {
        self.done = at;
        (self.end, self.reply) = match outcome {
            Outcome::Ok(reply) => (OutcomeKind::Ok, Some(reply)),
            Outcome::Fail(code) => (OutcomeKind::Fail(code), None),
            Outcome::Refused => (OutcomeKind::Refused, None),
            Outcome::Unknown => (OutcomeKind::Unknown, None),
            Outcome::Unsent => (OutcomeKind::Unsent, None),
        };
        (self.zxid, self.conn, self.xid) = (zxid, conn, xid);
        // Record the session in which the request was sent, which may differ from the session in
        // which it was invoked. For example, a read-only session ends with its connection, so a
        // request that was queued during the disconnect is sent in a new session. A request was
        // sent if it has an xid.
        let was_sent = xid != Xid(0);
        if self.is_definite() || was_sent || self.session == SessionId::NONE {
            self.session = session;
        }
        // `NO_STATE` marks a response that does not reflect any state of the tree.
        if zxid == Zxid::NO_STATE {
            self.zxid = Zxid::ZERO;
            self.flags.0 &= !CallFlags::HAS_STATE_ZXID;
            // A server rejects an opcode that it lacks before the request enters its pipeline. The
            // response therefore shows nothing about the session's other updates.
            if outcome == Outcome::Fail(ErrorCode::Unimplemented) {
                self.flags.0 &= !CallFlags::UPDATE;
            }
        }
    }

    /// Marks the call as closing a session that is not in the log.
    pub(crate) fn mark_as_unlogged_close(&mut self) {
        self.flags.0 |= CallFlags::CLOSES_UNLOGGED;
    }

    /// The `Stat` in the response, if any.
    #[inline]
    pub fn stat(&self) -> Option<&'a Stat> {
        self.reply.and_then(stat_of)
    }

    /// Whether the request is a closeSession.
    pub(crate) fn is_close(&self) -> bool {
        self.flags.contains(CallFlags::CLOSE)
    }

    #[inline]
    /// The call's ID in the history.
    pub fn id(&self) -> CallId {
        self.invocation().0
    }

    #[inline]
    /// The request.
    pub fn op(&self) -> &'a Op {
        self.invocation().1
    }

    fn invocation(&self) -> (CallId, &'a Op) {
        match &self.invoke_event.kind {
            HistoryKind::Invoke { id, request } => (*id, request),
            _ => unreachable!("a call starts with an invocation"),
        }
    }

    #[inline]
    /// The client that sent the request.
    pub fn process(&self) -> ProcessId {
        self.invoke_event.process
    }

    #[inline]
    /// The result that the client has received.
    pub fn outcome(&self) -> Outcome<'a> {
        match (self.end, self.reply) {
            (OutcomeKind::Ok, Some(reply)) => Outcome::Ok(reply),
            (OutcomeKind::Fail(code), _) => Outcome::Fail(code),
            (OutcomeKind::Refused, _) => Outcome::Refused,
            (OutcomeKind::Unsent, _) => Outcome::Unsent,
            (OutcomeKind::Unknown | OutcomeKind::Ok, _) => Outcome::Unknown,
        }
    }

    /// The reply or error, or `None` if the call is not definite.
    #[inline]
    pub fn observed(&self) -> Option<Result<&'a Reply, ErrorCode>> {
        match self.outcome() {
            Outcome::Ok(reply) => Some(Ok(reply)),
            Outcome::Fail(code) => Some(Err(code)),
            _ => None,
        }
    }

    /// Whether a server computed the response from its tree.
    #[inline]
    pub fn is_definite(&self) -> bool {
        matches!(self.end, OutcomeKind::Ok | OutcomeKind::Fail(_))
    }

    /// Whether a server responded, possibly with a rejection.
    #[inline]
    pub fn is_reply(&self) -> bool {
        self.is_definite() || self.is_refused()
    }

    /// Whether the call succeeded, or is a failed multi that returned its error list.
    #[inline]
    pub fn is_ok(&self) -> bool {
        self.end == OutcomeKind::Ok
    }

    /// Whether a server rejected the request for a reason unrelated to the tree.
    #[inline]
    pub fn is_refused(&self) -> bool {
        self.end == OutcomeKind::Refused
    }

    /// Whether the call may or may not have taken effect.
    #[inline]
    pub fn is_unknown(&self) -> bool {
        self.end == OutcomeKind::Unknown
    }

    /// Whether the response carries the zxid of the state that produced it.
    #[inline]
    pub fn has_state_zxid(&self) -> bool {
        self.is_definite() && self.flags.contains(CallFlags::HAS_STATE_ZXID)
    }

    /// The history position of the definite response, or `NEVER` if there is none. A connection
    /// loss does not count, because the request may still take effect afterward.
    #[inline]
    pub fn answered(&self) -> At {
        if self.is_definite() { self.done } else { NEVER }
    }

    /// Whether the request becomes a transaction when it executes.
    #[inline]
    pub fn is_update(&self) -> bool {
        self.flags.contains(CallFlags::UPDATE) && !self.flags.contains(CallFlags::CLOSES_UNLOGGED)
    }

    #[inline]
    /// Whether the request reads the tree.
    pub fn is_read(&self) -> bool {
        self.flags.contains(CallFlags::READ)
    }

    /// Whether the request sets, removes or checks watches.
    #[inline]
    pub fn watches(&self) -> bool {
        self.flags.contains(CallFlags::WATCHES)
    }

    #[inline]
    /// Whether the request is a `sync`.
    pub fn is_sync(&self) -> bool {
        self.flags.contains(CallFlags::SYNC)
    }

    /// Whether the request is an `addAuth`.
    #[inline]
    pub fn is_add_auth(&self) -> bool {
        self.flags.contains(CallFlags::ADD_AUTH)
    }

    #[inline]
    /// Whether the request is a `multi`.
    pub fn is_multi(&self) -> bool {
        self.flags.contains(CallFlags::MULTI)
    }

    /// Whether the request is a sequential create. False for any multi.
    #[inline]
    pub fn is_sequential(&self) -> bool {
        self.flags.contains(CallFlags::SEQUENTIAL)
    }
}

/// The client and the paths of the request.
impl Subject for Call<'_> {
    fn add_to(&self, facts: &mut Facts) {
        (self.process(), self.op()).add_to(facts);
    }
}

/// The `Stat` of the requested node in a reply, if there is one.
#[inline]
pub fn stat_of(reply: &Reply) -> Option<&Stat> {
    match reply {
        Reply::Reconfigured { .. } => None,
        reply => reply.stat(),
    }
}
