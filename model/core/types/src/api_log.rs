//! The *API log*: the results that the built-in client and its recipes returned to their callers.
//!
//! The history shows what a client sent and received. A recipe can get all of that right and still
//! misinform its caller, for example by reporting a lost lock as held. The checks therefore compare
//! this log with the history.
//!
//! The log is neither part of the trace hash nor saved with a run. A *request* is an operation sent
//! to ZooKeeper, a *call* is one invocation of a recipe's method, and a *hold* is one period of
//! owning a lock, a leadership or a permit.

use crate::{CallId, ProcessId, Time, ZPath, Zxid};
use std::sync::Arc;

/// The API log of a run.
#[derive(Clone, Debug, Default)]
pub struct ApiLog {
    /// The clients that use the built-in session. The checks expect nothing of the others.
    pub clients: Vec<ProcessId>,
    /// The records of all clients, in real-time order.
    pub records: Vec<ApiRecord>,
}

/// An event of the API log, with its place in the history.
#[derive(Clone, Debug)]
pub struct ApiRecord {
    /// The number of history events that precede the event.
    pub position: u32,
    /// A lower bound for the virtual time of the event.
    pub time: Time,
    /// The client at which the event occurred.
    pub process: ProcessId,
    /// The event's type and details.
    pub event: ApiEvent,
}

/// Identifies a call. The calls of a run are numbered from 0, in the order in which they begin.
pub type RecipeCallId = u32;

/// Identifies a hold among those of its client.
pub type HoldId = u64;

/// An event between a client's API and its caller.
#[derive(Clone, Debug)]
#[expect(missing_docs, reason = "each variant's comment describes its fields")]
pub enum ApiEvent {
    /// The next call begins, on the recipe at `object`. `parent` is the call that made it, if any.
    Began {
        method: Method,
        object: ZPath,
        parent: Option<RecipeCallId>,
    },
    /// `call` submitted `request`.
    Requested { call: RecipeCallId, request: CallId },
    /// `call` can continue only when a watch fires.
    Blocked { call: RecipeCallId },
    /// A watch on `path`, which the transaction `zxid` fired, resumed `call`.
    Woken {
        call: RecipeCallId,
        zxid: Zxid,
        path: ZPath,
    },
    /// `call` returned or was canceled.
    Ended {
        call: RecipeCallId,
        result: CallResult,
    },
    /// The caller was informed that `request`, which got no reply, certainly had no effect.
    ReportedUnsent { request: CallId },
    /// `hold` on the recipe at `object` begins.
    Held { hold: HoldId, object: ZPath },
    /// The caller gave up `hold`.
    Released { hold: HoldId },
    /// The caller dropped the value that represented `hold`, so the client must delete its node.
    Dropped { hold: HoldId },
    /// `is_certain` returned `result` for `hold`.
    IsCertain { hold: HoldId, result: bool },
    /// `is_over` returned `result` for `hold`.
    IsOver { hold: HoldId, result: bool },
    /// `lost` returned `future` for `hold`. Each client numbers its own futures.
    LossCreated { hold: HoldId, future: u64 },
    /// The caller polled a future of `lost`, and got `is_ready`.
    LossPolled { future: u64, is_ready: bool },
    /// The task that last polled a future of `lost` was woken.
    LossWoken { future: u64 },
    /// The caller dropped a future of `lost`.
    LossDropped { future: u64 },
    /// The caller asked to close the session.
    Closing,
    /// The latest request to close the session has an outcome.
    CloseEnded,
    /// A fault paused the process.
    Paused,
    /// The process resumed.
    Resumed,
    /// The process crashed.
    Crashed,
}

/// A method of a recipe.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Method {
    /// Joins the wait queue of a lock, an election or a semaphore.
    Acquire(Access),
    /// Acquires a reentrant lock. Clones of one lock have the same number.
    AcquireReentrant(u64),
    /// Appends an item to a queue.
    Put,
    /// Takes an item from a queue, and waits for one if necessary.
    Take,
    /// Adds to a counter, or sets it conditionally.
    UpdateCounter,
    /// Takes an ID from a generator with this block size.
    NextId(i64),
    /// Sets or removes a barrier.
    ChangeBarrier,
    /// Waits for the removal of a barrier.
    AwaitBarrier,
    /// Waits for the outcome of a transaction whose participants have these nodes.
    AwaitOutcome(Arc<[ZPath]>),
}

/// The access that a contender in a wait queue requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Access {
    /// Shared with other readers.
    Read,
    /// Granted to the first contenders, up to this number.
    Limited(u32),
}

/// The result of a call, as its caller must understand it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum CallResult {
    /// The caller now has this hold.
    Granted(HoldId),
    /// The caller would have had to wait for the hold.
    Refused,
    /// The caller received this ID.
    Id(i64),
    /// The update took effect.
    Applied,
    /// The update had no effect.
    NotApplied,
    /// The call was canceled, or its result implies none of the above.
    Unspecified,
}
