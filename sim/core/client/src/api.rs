//! The types that a driver exchanges with a session and a port.
//!
//! The *driver*, usually the simulator, performs all I/O for a client. It takes the program's
//! `Command`s from the `Port` (the program's mailbox), passes `Input`s to the `Session` (the
//! protocol state machine), and performs the resulting `Effect`s.

use std::sync::Arc;
use zabsim_bugs::InjectedBugs;
use zabsim_types::{
    CallId, ClaimEnd, ClientFrame, Data, ErrorCode, Op, OpResult, RecipeEvent, ServerFrame,
    ServerId, SessionChange, SessionId, Time, WatchEvent, Xid, Zxid,
};

/// An event that the driver passes to [`Session::step`](crate::Session::step).
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Input {
    /// Open a new session, either the first or after an expiry or close. Servers are tried round
    /// robin, starting with the first in the list.
    Open,
    /// The requested connection is established.
    Connected,
    /// The connection attempt failed, or the established connection broke.
    Disconnected,
    /// A frame arrived on the connection.
    Frame(ServerFrame),
    /// The trial connection requested by [`Effect::Try`] is established.
    TrialConnected,
    /// The trial connection could not be established, or broke.
    TrialDisconnected,
    /// A frame arrived on the trial connection.
    TrialFrame(ServerFrame),
    /// The session's timer fired.
    Timer,
    /// The program submits a request.
    Submit {
        /// Identifies the request in its outcome and in the history.
        call: CallId,
        /// The operation to perform.
        op: Op,
    },
    /// Disconnect and reattach the session to another server. An injected fault or the program can
    /// request this.
    Move {
        /// The server to connect to, or `None` for the next in the list.
        to: Option<ServerId>,
    },
}

/// An action that a session asks its driver to perform. Effects must be performed in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Effect {
    /// Open a connection, then report [`Input::Connected`] or [`Input::Disconnected`].
    Connect {
        /// The server to connect to.
        server: ServerId,
    },
    /// Close the connection without reporting [`Input::Disconnected`].
    Disconnect,
    /// Send a frame on the connection.
    Send(ClientFrame),
    /// Open a second, trial connection to probe for a read-write server, and keep the current one.
    /// Then report [`Input::TrialConnected`] or [`Input::TrialDisconnected`].
    Try {
        /// The server to probe.
        server: ServerId,
    },
    /// Send a frame on the trial connection.
    TrialSend(ClientFrame),
    /// Close the trial connection without reporting [`Input::TrialDisconnected`].
    TrialEnd,
    /// Close the current connection and replace it with the trial connection.
    TrialTake,
    /// Set the session's only timer, replacing its previous deadline.
    SetTimer {
        /// The deadline, on the client's clock.
        at: Time,
    },
    /// Deliver a request's outcome to the program.
    Complete {
        /// The completed request.
        call: CallId,
        /// The reply, or the reason why there is none.
        outcome: Outcome,
    },
    /// Deliver a watch event to the program, in order with `Complete`. The event reports that the
    /// watch fired or, if its kind [is local](zabsim_types::WatchKind::is_local), that the watch
    /// was removed.
    Event {
        /// The transaction that fired the watch. `None` if the watch was removed, or if it fired on
        /// reconnection because of a change that the client missed.
        zxid: Option<Zxid>,
        /// The number of the connection that carried the event.
        conn: u32,
        /// The event's kind and path.
        event: WatchEvent,
    },
    /// Deliver a session state change to the program, in order with `Complete`.
    Changed {
        /// The affected session.
        session: SessionId,
        /// The state change.
        change: SessionChange,
    },
}

/// The outcome of a request.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// The server replied.
    Replied {
        /// The request's sequence number on the wire.
        xid: Xid,
        /// The number of the connection that carried the reply. Counts from 1, across sessions.
        conn: u32,
        /// The zxid in the reply header.
        zxid: Zxid,
        /// The reply, or the server's error code.
        result: OpResult,
    },
    /// No reply will arrive.
    Lost {
        /// `ConnectionLoss` (the session may still be alive), `SessionExpired` or `AuthFailed`.
        error: ErrorCode,
        /// Whether the request was sent. If not, it never takes effect.
        sent: bool,
        /// The request's sequence number on the wire, or `None` if it was not sent.
        xid: Option<Xid>,
    },
}

/// A program's request to its driver. The driver takes commands from a [`Port`](crate::Port) and
/// performs them in order.
#[derive(Clone, PartialEq, Debug)]
pub enum Command {
    /// Open a new session.
    Open,
    /// Submit a request to the session.
    Submit {
        /// The request's ID, unique within the port. The driver makes it unique in the history.
        call: CallId,
        /// The operation to perform.
        op: Op,
    },
    /// Start a timer, and call [`Port::fire`](crate::Port::fire) when it expires.
    Sleep {
        /// The timer's ID, unique within the port.
        sleeper: u64,
        /// The duration in microseconds, on the client's clock.
        micros: u64,
    },
    /// Cancel a timer whose future was dropped.
    CancelSleep {
        /// The ID from [`Command::Sleep`].
        sleeper: u64,
    },
    /// Reattach the session to another server. See [`Input::Move`].
    Move {
        /// The server to connect to, or `None` for the next in the list.
        to: Option<ServerId>,
    },
    /// Record a recipe step in the history, at this point in the program's order.
    Record(RecipeEvent),
    /// Start, renew or end a claim: the program's statement that it holds a resource exclusively.
    Claim {
        /// The name of the claimed resource.
        what: Arc<str>,
        /// The latest point at which the claim ends, or `None` to end it now.
        end: Option<ClaimEnd>,
    },
}

/// The settings of a session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Config {
    /// The servers to try, in order. Must not be empty. The driver shuffles or pins the list as the
    /// scenario specifies.
    pub servers: Vec<ServerId>,
    /// The session timeout to request, in milliseconds. Must be positive.
    pub timeout_ms: u32,
    /// The delay between connection attempts, in microseconds.
    pub reconnect_us: u64,
    /// The seed for the GUIDs that recipes put in node names to find a node after a lost reply.
    /// Must differ for every client in a run.
    pub guid_seed: u64,
    /// Whether to accept a read-only server until a read-write server is found (`canBeReadOnly`).
    pub read_only: bool,
    /// The bugs injected into this client. Empty except when testing the bug catalog.
    pub bugs: InjectedBugs,
}

/// Converts a caller's bytes to node data.
pub(crate) fn to_data(data: impl AsRef<[u8]>) -> Data {
    Some(Arc::from(data.as_ref()))
}
