//! The client that a program uses: ZooKeeper's operations as `async` methods.
//!
//! The client performs no I/O. It queues commands in a [`Port`], and the driver (usually the
//! simulator) executes them and delivers the results.
//!
//! A request is sent when its future is first polled, or immediately by [`Client::submit`]. Several
//! requests may be in flight; [`join`](crate::join) waits for them concurrently. Dropping a future
//! does not cancel its request.

mod operations;

use crate::bugs::BreakableRules;
use crate::port::{AbandonedNode, Activity, Notice, SessionState, Watched, wake};
use crate::{ClientError, Command, Outcome, Port};
use std::future::Future;
use std::pin::Pin;
use std::task::{Context, Poll};
use std::time::Duration;
use zabsim_bugs::InjectedBugs;
use zabsim_types::{
    CallId, ErrorCode, Op, OpKind, OpResult, RecipeEvent, RecipeStep, Reply, ServerId, SessionId,
    Time, ZPath, Zxid,
};

/// A program's handle to a ZooKeeper session. Clones share the session.
#[derive(Clone)]
pub struct Client {
    port: Port,
}

impl Port {
    /// Returns the program's end of this port. All clients of a port share one session.
    pub fn client(&self) -> Client {
        Client::new(self.clone())
    }
}

impl Client {
    pub(crate) fn new(port: Port) -> Client {
        Client { port }
    }

    pub(crate) fn port(&self) -> &Port {
        &self.port
    }

    /// Whether this client belongs to `port`.
    #[doc(hidden)]
    pub fn belongs_to(&self, port: &Port) -> bool {
        self.port.is(port)
    }

    // The session.

    /// Waits until a session is attached to a read-write server, and returns its ID. Opens a new
    /// session if none is open.
    pub async fn open(&self) -> SessionId {
        loop {
            self.port.lock().open_if_needed();
            let wait = self.until(|state| state.is_connected() || state.is_over());
            // The session may expire while reconnecting. Open a new one in that case.
            if wait.await.is_connected() {
                let session = self.session();
                if session != SessionId::NONE {
                    return session;
                }
            }
        }
    }

    /// Closes the session, which deletes its ephemeral nodes.
    ///
    /// If this returns [`ClientError::ConnectionLoss`], it is unknown whether the session was
    /// closed. The client's next step depends on how it is run.
    ///
    /// In a test, the client abandons the session, as ZooKeeper's clients do. The servers expire
    /// the session after its timeout, and [`open`](Client::open) waits until the session must have
    /// expired. In a scenario's workload, the client reconnects. If the session is still open, the
    /// caller may retry the close. Otherwise the session is reported as expired.
    pub async fn close(&self) -> Result<(), ClientError> {
        match self.request(Op::CloseSession).await?.0 {
            Reply::Closed => Ok(()),
            _ => Err(ClientError::WrongReply {
                asked: OpKind::CloseSession,
            }),
        }
    }

    /// Returns the current session's ID, or [`SessionId::NONE`] if there is no session.
    pub fn session(&self) -> SessionId {
        self.port.lock().session
    }

    /// Returns the session timeout that a server last granted, or `None` if none has.
    pub fn session_timeout(&self) -> Option<Duration> {
        Some(Duration::from_millis(self.port.lock().timeout_ms?.into()))
    }

    /// Returns the session's current state.
    pub fn state(&self) -> SessionState {
        self.port.lock().trusted_state()
    }

    /// Waits until the session's state satisfies `wanted`, which may already be the case. The
    /// future also resolves if the session passes through a matching state between two polls.
    pub fn until(&self, wanted: fn(SessionState) -> bool) -> UntilState {
        UntilState {
            id: Some(self.port.lock().register_state_wait(wanted)),
            port: self.port.clone(),
        }
    }

    /// Subscribes to all future watch events and session state changes.
    pub fn notices(&self) -> Notices {
        Notices {
            id: self.port.lock().subscribe(),
            port: self.port.clone(),
        }
    }

    /// Reattaches the session to server `to`, or to the next server in the list if `to` is `None`.
    pub fn move_to(&self, to: Option<ServerId>) {
        self.port.lock().queue_command(Command::Move { to });
    }

    // The clock and the history.

    /// Returns the time on the client's monotonic clock. In a simulation, that is virtual time. In
    /// production, it starts at the wall clock's Unix time when the process first connects.
    pub fn now(&self) -> Time {
        self.port.lock().current_time()
    }

    /// Returns the time on the wall clock, which is comparable with a node's `mtime`. Unlike
    /// [`Client::now`], it can jump and drift, and faults make it do so.
    #[expect(
        clippy::disallowed_types,
        reason = "a simulated client derives it from virtual time"
    )]
    pub fn system_time(&self) -> std::time::SystemTime {
        self.port.system_time()
    }

    /// Returns a future that resolves after `duration` on the client's clock.
    pub fn sleep(&self, duration: Duration) -> Sleep {
        Sleep {
            id: Some(self.port.lock().sleep(Time::micros(duration))),
            port: self.port.clone(),
        }
    }

    /// Records a recipe step in the history, in program order.
    #[doc(hidden)]
    pub fn record(&self, event: RecipeEvent) {
        self.port.lock().record(event);
    }

    /// Records `step` for the recipe at path `object`.
    pub(crate) fn record_step(&self, object: &ZPath, step: RecipeStep) {
        let object = object.clone();
        self.record(RecipeEvent { object, step });
    }

    /// Returns the bugs injected into this client and its recipes.
    pub(crate) fn bugs(&self) -> InjectedBugs {
        self.port.lock().bugs
    }

    // Operations.

    /// Submits `op` immediately. If `op` sets a watch, its events go only to [`Client::notices`].
    pub fn submit(&self, op: Op) -> Call {
        self.submit_watching(op, false)
    }

    /// Submits `op`. With `wants_watch`, the port also tracks the watch that `op` sets, so that the
    /// caller can await it.
    fn submit_watching(&self, op: Op, wants_watch: bool) -> Call {
        let (call, wakers) = self.port.lock().submit_for_program(op, wants_watch);
        wake(wakers);
        Call {
            port: self.port.clone(),
            call,
            is_resolved: false,
            abandoned: None,
            session: SessionId::NONE,
            state: SessionState::NotOpen,
            watch: None,
        }
    }

    /// Like [`Client::submit`], for a create. If the returned call is dropped before it resolves,
    /// the port deletes the node that `abandoned` describes.
    pub(crate) fn submit_or_discard(&self, op: Op, abandoned: AbandonedNode) -> Call {
        let mut call = self.submit(op);
        call.abandoned = Some(abandoned);
        call
    }

    /// Submits `op`, and returns its reply and the zxid in the reply header.
    async fn request(&self, op: Op) -> Result<(Reply, Zxid), ClientError> {
        let mut call = self.submit(op);
        let outcome = (&mut call).await;
        call.to_result(outcome)
    }

    /// Like [`Client::request`], but also returns the ID of the watch that the request set.
    async fn request_with_watch(
        &self,
        op: Op,
    ) -> (Result<(Reply, Zxid), ClientError>, Option<u64>) {
        let mut call = self.submit_watching(op, true);
        let outcome = (&mut call).await;
        let watch = call.watch.take();
        (call.to_result(outcome), watch)
    }
}

/// An in-flight request. Resolves to its [`Outcome`].
#[must_use = "await the call to learn the request's outcome"]
pub struct Call {
    port: Port,
    /// The request's ID.
    call: CallId,
    /// Whether the outcome has been returned.
    is_resolved: bool,
    /// The node to delete if this call is dropped before it resolves.
    abandoned: Option<AbandonedNode>,
    /// The session that was current when the outcome arrived.
    session: SessionId,
    /// The session's state when the outcome arrived.
    state: SessionState,
    /// The ID of the watch that the request set, if any.
    watch: Option<u64>,
}

impl Call {
    /// Returns the session that was current when the outcome arrived.
    pub(crate) fn session(&self) -> SessionId {
        self.session
    }

    /// Converts an outcome to the reply and its header's zxid, or to a [`ClientError`].
    pub(crate) fn to_result(&self, outcome: Outcome) -> Result<(Reply, Zxid), ClientError> {
        match outcome {
            Outcome::Replied { zxid, result, .. } => match to_client_result(result) {
                Ok(reply) => Ok((reply, zxid)),
                Err(error) => Err(error),
            },
            Outcome::Lost { error, sent, .. } => {
                self.port.lock().note_place(Activity::LostRequest);
                let error = self.to_error(error, sent);
                if !error.is_ambiguous() && error != ClientError::AuthFailed {
                    self.port.lock().log_unsent(self.call);
                }
                Err(error)
            }
        }
    }

    /// Converts the reason why the request got no reply.
    fn to_error(&self, error: ErrorCode, sent: bool) -> ClientError {
        match (error, self.state) {
            (ErrorCode::SessionExpired, SessionState::NotOpen | SessionState::Closed) => {
                ClientError::NotOpen
            }
            (ErrorCode::SessionExpired, _) => ClientError::SessionExpired,
            (ErrorCode::AuthFailed, _) => ClientError::AuthFailed,
            _ => ClientError::ConnectionLoss {
                sent: sent && self.port.lock().bugs.reports_sent_requests(),
            },
        }
    }
}

fn to_client_result(result: OpResult) -> Result<Reply, ClientError> {
    result.map_err(|code| match code {
        ErrorCode::SessionExpired => ClientError::SessionExpired,
        ErrorCode::AuthFailed => ClientError::AuthFailed,
        // A request that fails with `SessionMoved` had no effect, so report it as unsent. The
        // server closes this connection, and the session continues on another.
        ErrorCode::SessionMoved => ClientError::ConnectionLoss { sent: false },
        code => ClientError::Service(code),
    })
}

impl Future for Call {
    type Output = Outcome;

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<Outcome> {
        let this = self.get_mut();
        assert!(!this.is_resolved, "a call was polled after it was done");
        let call = this.call;
        let polled = this
            .port
            .lock()
            .poll_with_budget(cx, |port, cx| port.poll_call(call, cx));
        polled.map(|completion| {
            this.is_resolved = true;
            this.session = completion.session;
            this.state = completion.state;
            this.watch = completion.watch;
            completion.outcome
        })
    }
}

impl Drop for Call {
    fn drop(&mut self) {
        if !self.is_resolved {
            let abandoned = self.abandoned.take();
            self.port.lock().abandon_call(self.call, abandoned);
        }
        if let Some(watch) = self.watch {
            self.port.lock().forget_watch(watch);
        }
    }
}

/// Defines a future that waits for an entry in the port, identified by an ID. `$poll` is the port's
/// method that polls the entry, and `$forget` removes the entry if the future is dropped early.
macro_rules! registered_future {
    ($(#[$doc:meta])* $future:ident -> $output:ty, $poll:ident, $forget:ident) => {
        $(#[$doc])*
        #[must_use = "futures do nothing unless awaited"]
        pub struct $future {
            port: Port,
            /// The ID in the port, or `None` once the future has resolved.
            id: Option<u64>,
        }

        impl Future for $future {
            type Output = $output;

            fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<$output> {
                let this = self.get_mut();
                let id = this.id.expect("a future was polled after it was done");
                let polled = this.port.lock().poll_with_budget(cx, |port, cx| port.$poll(id, cx));
                if polled.is_ready() {
                    this.id = None;
                }
                polled
            }
        }

        impl Drop for $future {
            fn drop(&mut self) {
                if let Some(id) = self.id {
                    self.port.lock().$forget(id);
                }
            }
        }
    };
}

registered_future! {
    /// A one-time watch. Resolves when it fires or its session ends. It survives disconnections.
    Watch -> Watched, poll_watch, forget_watch
}

registered_future! {
    /// A timer on the client's clock. It starts when it is created, not when it is first polled.
    Sleep -> (), poll_sleep, cancel_sleep
}

registered_future! {
    /// The future returned by [`Client::until`].
    UntilState -> SessionState, poll_state, forget_state_wait
}

registered_future! {
    /// A future that resolves when the port has finished deleting an abandoned node, such as the
    /// node of a released lock. The result is `true` if the node is deleted, or `false` if it will
    /// be deleted with its session.
    Discarded -> Result<bool, ClientError>, poll_discard, forget_discard
}

impl Discarded {
    pub(crate) fn new(port: Port, ticket: u64) -> Discarded {
        let id = Some(ticket);
        Discarded { port, id }
    }
}

/// The event stream of a persistent watch, from [`Client::add_watch`].
///
/// The watch misses the changes during a disconnection, so read again after [`Watched::SetAgain`].
/// Dropping the stream does not remove the watch. Use [`Client::remove_watches`] for that.
pub struct WatchStream {
    port: Port,
    /// The watch's ID in the port.
    id: u64,
}

impl WatchStream {
    /// Waits for the next event. Returns `None` after it has reported the removal of the watch or
    /// the end of the session.
    pub async fn next(&mut self) -> Option<Watched> {
        std::future::poll_fn(|cx| self.port.lock().poll_persistent(self.id, cx)).await
    }
}

impl Drop for WatchStream {
    fn drop(&mut self) {
        self.port.lock().forget_persistent(self.id);
    }
}

/// A stream of watch events and session state changes, from [`Client::notices`]. It keeps the
/// latest 100,000 unread ones.
pub struct Notices {
    port: Port,
    /// The subscriber's ID in the port.
    id: u64,
}

impl Notices {
    /// Waits for the next notice.
    pub async fn next(&mut self) -> Notice {
        std::future::poll_fn(|cx| self.port.lock().poll_notice(self.id, cx)).await
    }

    /// Returns the next notice, or `None` if none is queued.
    pub fn try_next(&mut self) -> Option<Notice> {
        self.port.lock().next_notice(self.id)
    }
}

impl Drop for Notices {
    fn drop(&mut self) {
        self.port.lock().unsubscribe(self.id);
    }
}
