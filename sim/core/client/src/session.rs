//! A client session as a sans-IO state machine. Each [`Input`] produces a list of [`Effect`]s,
//! which the driver (usually the simulator) must perform in order.
//!
//! Source: `ClientCnxn` and its `SendThread` in ZooKeeper 3.9.
//!
//! # Guarantees
//!
//! - Requests are sent and completed in submission order. Each completes exactly once.
//! - Watch events, completions and state changes are reported in the order that the server sent
//!   them.
//! - When a connection breaks, every in-flight request is [`Outcome::Lost`] and may or may not take
//!   effect. A request submitted while disconnected waits for the next connection. It fails, with
//!   `sent: false`, only if the session ends. Differs from ZooKeeper, which drops its queue after
//!   each failed connection attempt.
//! - Reads are monotonic. `Connect` carries the highest zxid seen in replies *and watch events*,
//!   and a server that lags behind it refuses the connection. Differs from ZooKeeper: its client
//!   counts only replies, and can therefore receive an event and then read the older state from a
//!   lagging server.
//! - Watches survive reconnection, because the client sends `SetWatches` before the program's
//!   requests. That frame asks for the events after the zxid of the last *reply header*. Using the
//!   last event's zxid would lose an event if the connection broke between two events of one
//!   transaction. Persistent watches are re-registered without reporting the changes that they
//!   missed.
//! - On each new connection, the client first resends the accepted credentials. A rejection ends
//!   the session on the client and fails all its requests. The servers keep the session until it
//!   times out.
//! - A request that removes watches generates one local event for each kind of watch that it
//!   removed, before the reply. Servers do not send these events.
//! - A session ends when a server reports it expired, when its close succeeds, or after 4/3 of its
//!   timeout without contact with any server (ZOOKEEPER-4508). If the reply to a close is lost, the
//!   next connection reveals whether the session is open or expired. ZooKeeper instead abandons the
//!   session; [`Session::abandon_after_lost_close`] selects that behavior.
//!
//! # Timeouts
//!
//! With the negotiated session timeout T, the client drops a connection after 2/3 T of silence. It
//! pings after sending nothing for 1/3 T, or 10 s if that is shorter. A connection attempt times
//! out after T divided by the number of servers.
//!
//! # Read-only servers
//!
//! With [`Config::read_only`], the client also accepts a server that has lost its quorum. The
//! client then keeps probing for a read-write server on a second connection, with a backoff from
//! 100 ms to 60 s. When a read-write server accepts the session, the second connection replaces the
//! first. Differs from ZooKeeper: its client uses the probe just to ask whether a server is
//! read-only, and then moves the session on a new connection.
//!
//! A session *created* by a read-only server is unknown to other servers. The client requests a new
//! session from the next server, but keeps its last seen zxid and its watches.
//!
//! # Example
//!
//! ```
//! use zabsim_client::{Config, Effect, Input, Session};
//! use zabsim_types::{ClientFrame, ConnectReply, ServerFrame, ServerId, SessionId, Time};
//!
//! let mut session = Session::new(Config {
//!     servers: vec![ServerId(1), ServerId(2)],
//!     timeout_ms: 6_000,
//!     reconnect_us: 100_000,
//!     guid_seed: 1,
//!     read_only: false,
//!     bugs: zabsim_bugs::InjectedBugs::NONE,
//! });
//! let mut out = Vec::new();
//! session.step(Time::ZERO, Input::Open, &mut out);
//! assert_eq!(out[0], Effect::Connect { server: ServerId(1) });
//!
//! out.clear();
//! session.step(Time::from_ms(1), Input::Connected, &mut out);
//! assert!(matches!(out[0], Effect::Send(ClientFrame::Connect(_))));
//!
//! let granted = ConnectReply {
//!     timeout_ms: 6_000,
//!     session: SessionId(0x01_0000),
//!     password: [7; 16],
//!     server: ServerId(1),
//!     read_only: false,
//! };
//! session.step(Time::from_ms(2), Input::Frame(ServerFrame::Connected(granted)), &mut out);
//! assert_eq!(session.id(), SessionId(0x01_0000));
//! ```

mod probe;
mod teardown;
mod timeouts;

use crate::bugs::BreakableRules;
use crate::frame_len::reply_len;
use crate::watches::{WatchChange, Watches};
use crate::{Config, Effect, Input, Outcome};
use probe::Probe;
use std::collections::VecDeque;
use std::sync::Arc;
use teardown::lost_effect;
use zabsim_types::{
    CallId, ClientFrame, ConnectReply, ConnectRequest, ErrorCode, FRAME_BYTES_MAX, Op, OpResult,
    ServerFrame, ServerId, SessionChange, SessionId, Time, WatchEvent, Xid, Zxid,
};

/// The client's side of the session protocol. It manages one session at a time, and can open a new
/// one after the last has ended.
#[derive(Debug)]
pub struct Session {
    config: Config,
    /// The maximum reply size in bytes.
    frame_bytes_max: usize,
    link: Link,
    id: SessionId,
    password: [u8; 16],
    /// The negotiated session timeout in milliseconds, or the requested timeout before the first
    /// handshake.
    timeout_ms: u32,
    /// The highest zxid in any reply or watch event. A server that has not reached this zxid
    /// refuses the connection.
    last_seen_zxid: Zxid,
    /// The zxid of the last reply header. All watch events up to this zxid have been received.
    last_reply_zxid: Zxid,
    /// The index in `config.servers` of the next server to try.
    next_server: usize,
    /// The number of connections that have attached a session, across all sessions.
    conn: u32,
    /// The xid of each session's first request.
    first_xid: i32,
    next_xid: i32,
    /// Whether a read-only server created the session, so that no other server knows it.
    provisional: bool,
    /// The search for a read-write server. `Some` while attached to a read-only one.
    probe: Option<Probe>,
    /// Whether a `closeSession` is in flight. No request may be sent after it.
    closing: bool,
    /// Whether to abandon the session if the reply to `closeSession` is lost.
    abandons_on_lost_close: bool,
    /// Whether the session was abandoned. The client then does not reconnect, and the servers
    /// expire the session.
    is_abandoned: bool,
    /// The requests that were sent and await their replies, oldest first.
    in_flight: VecDeque<InFlight>,
    /// The requests that have not been sent yet.
    queue: VecDeque<(CallId, Op)>,
    watches: Watches,
    /// The credentials that servers have accepted.
    identities: Vec<Identity>,
    /// The number of `identities` that the driver has configured. A rejection does not remove them.
    configured_identities: usize,
    /// The number of connections that have failed since the last handshake.
    failures: u32,
    /// The longest delay between connection attempts, in microseconds.
    reconnect_us_max: u64,
    /// When a server last responded.
    last_received_at: Time,
    /// When the last frame was sent.
    last_sent_at: Time,
    /// The protocol violation that made the client disconnect. `None` if there was none or the
    /// driver has taken it.
    violation: Option<&'static str>,
    /// The time for which the driver's timer is set, or `None` if it is not set. Every frame
    /// postpones the session's deadlines without resetting the timer, so the timer may fire early.
    /// An occasional spurious wakeup is cheaper than resetting the timer for each frame.
    timer: Option<Time>,
}

/// The state of the session's connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Link {
    /// There is no session: it was never opened, or it has ended.
    None,
    /// Waiting before the next connection attempt.
    Waiting { until: Time },
    /// A connection attempt is in progress.
    Connecting { server: ServerId, deadline: Time },
    /// Connected, and waiting for the response to the connect request.
    Attaching { server: ServerId, deadline: Time },
    /// The session is attached.
    Up { server: ServerId },
}

/// An authentication scheme and its credentials.
type Identity = (Arc<str>, Arc<str>);

/// A request that awaits its reply.
#[derive(Debug)]
enum InFlight {
    /// A request of the program.
    Request {
        call: CallId,
        xid: Xid,
        watch_change: WatchChange,
        /// The credentials to remember if this request is an `addAuth` and succeeds.
        identity: Option<Identity>,
        /// Whether this request is a `closeSession`.
        closes: bool,
    },
    /// Credentials that are being sent again on a new connection.
    Identity { xid: Xid },
    /// A re-registration of watches, which asks for the events after the zxid `relative`.
    SetWatches { relative: Zxid },
}

impl Session {
    /// Returns a client without a session. [`Input::Open`] starts one.
    ///
    /// # Panics
    ///
    /// Panics if `config` has no servers or a timeout of zero.
    pub fn new(config: Config) -> Session {
        assert!(
            !config.servers.is_empty(),
            "a client needs at least one server"
        );
        assert!(
            config.timeout_ms > 0,
            "a session's timeout must be positive"
        );
        Session {
            timeout_ms: config.timeout_ms,
            reconnect_us_max: config.reconnect_us,
            configured_identities: 0,
            failures: 0,
            config,
            frame_bytes_max: FRAME_BYTES_MAX,
            link: Link::None,
            id: SessionId::NONE,
            password: [0; 16],
            last_seen_zxid: Zxid::ZERO,
            last_reply_zxid: Zxid::ZERO,
            next_server: 0,
            conn: 0,
            first_xid: 1,
            next_xid: 1,
            provisional: false,
            probe: None,
            closing: false,
            abandons_on_lost_close: false,
            is_abandoned: false,
            in_flight: VecDeque::new(),
            queue: VecDeque::new(),
            watches: Watches::default(),
            identities: Vec::new(),
            last_received_at: Time::ZERO,
            last_sent_at: Time::ZERO,
            violation: None,
            timer: None,
        }
    }

    /// Sets the maximum reply size in bytes (the client's `jute.maxbuffer`, by default 1,048,575).
    /// The client drops the connection on a larger reply.
    pub fn with_frame_bytes_max(self, frame_bytes_max: usize) -> Session {
        Session {
            frame_bytes_max,
            ..self
        }
    }

    /// Sets the xid of each session's first request, for example to test xid overflow.
    ///
    /// # Panics
    ///
    /// Panics if `first_xid` is less than 1. Those xids are reserved.
    pub fn with_first_xid(self, first_xid: i32) -> Session {
        assert!(first_xid > 0, "requests are numbered from 1");
        Session { first_xid, ..self }
    }

    /// Doubles the delay between connection attempts each time that all servers have failed, up to
    /// this number of microseconds.
    pub fn with_backoff(self, reconnect_us_max: u64) -> Session {
        Session {
            reconnect_us_max,
            ..self
        }
    }

    /// Sends these credentials on every connection of every session, before any request.
    pub fn add_credentials(&mut self, scheme: Arc<str>, auth: Arc<str>) {
        self.identities
            .insert(self.configured_identities, (scheme, auth));
        self.configured_identities += 1;
    }

    /// Abandons a session if the reply to its close is lost, as ZooKeeper's clients do. The client
    /// does not reconnect, and the session times out.
    pub fn abandon_after_lost_close(&mut self) {
        self.abandons_on_lost_close = true;
    }

    /// Handles one input at time `now` on the client's clock, and appends its effects to `out`.
    pub fn step(&mut self, now: Time, input: Input, out: &mut Vec<Effect>) {
        match input {
            Input::Open => self.open(now, out),
            Input::Connected => self.send_connect_request(now, out),
            Input::Disconnected => self.on_connection_lost(now, out),
            Input::Frame(frame) => self.on_frame(now, frame, out),
            Input::TrialConnected => self.on_trial_connected(out),
            Input::TrialDisconnected => self.on_trial_failed(now),
            Input::TrialFrame(frame) => self.on_trial_frame(now, frame, out),
            Input::Timer => self.check_deadlines(now, out),
            Input::Submit { call, op } => self.submit(now, call, op, out),
            Input::Move { to } => self.move_to(now, to, out),
        }
        self.set_timer(now, out);
    }

    /// Returns the session's ID, or [`SessionId::NONE`] before it is granted and after it ends.
    pub fn id(&self) -> SessionId {
        self.id
    }

    /// Returns and clears the description of the protocol violation that made the client drop its
    /// connection, if there was one.
    pub fn take_protocol_violation(&mut self) -> Option<&'static str> {
        self.violation.take()
    }

    /// Returns the password needed to reattach the session.
    pub fn password(&self) -> [u8; 16] {
        self.password
    }

    /// Returns the negotiated session timeout in milliseconds, or the requested timeout before the
    /// first handshake.
    pub fn timeout_ms(&self) -> u32 {
        self.timeout_ms
    }

    /// Returns the highest zxid seen in this session.
    pub fn last_zxid_seen(&self) -> Zxid {
        self.last_seen_zxid
    }

    /// Returns the server that the session is attached to, if any.
    pub fn attached_to(&self) -> Option<ServerId> {
        match self.link {
            Link::Up { server } => Some(server),
            _ => None,
        }
    }

    /// Returns the number of requests that are queued or in flight.
    pub fn outstanding(&self) -> usize {
        let in_flight = self
            .in_flight
            .iter()
            .filter(|f| matches!(f, InFlight::Request { .. }))
            .count();
        in_flight + self.queue.len()
    }

    /// Starts a new session. It keeps the credentials, but resets the watches, zxids and xids.
    fn open(&mut self, now: Time, out: &mut Vec<Effect>) {
        if self.link != Link::None {
            return; // A session is already open or opening.
        }
        assert!(self.in_flight.is_empty() && self.queue.is_empty());
        self.id = SessionId::NONE;
        self.password = [0; 16];
        self.timeout_ms = self.config.timeout_ms;
        self.last_seen_zxid = Zxid::ZERO;
        self.last_reply_zxid = Zxid::ZERO;
        self.next_xid = self.first_xid;
        self.provisional = false;
        self.closing = false;
        self.watches.clear();
        self.last_received_at = now;
        self.connect_to_next(now, out);
    }

    fn connect_to_next(&mut self, now: Time, out: &mut Vec<Effect>) {
        let server = self.config.servers[self.next_server];
        self.connect(now, server, out);
    }

    fn connect(&mut self, now: Time, server: ServerId, out: &mut Vec<Effect>) {
        if let Some(at) = self.config.servers.iter().position(|s| *s == server) {
            self.next_server = (at + 1) % self.config.servers.len();
        }
        let shares = match self.config.bugs.divides_connect_timeout() {
            true => self.config.servers.len() as u64,
            false => 1,
        };
        let deadline = now.plus(self.timeout_us() / shares);
        self.link = Link::Connecting { server, deadline };
        out.push(Effect::Connect { server });
    }

    fn send_connect_request(&mut self, now: Time, out: &mut Vec<Effect>) {
        let Link::Connecting { server, deadline } = self.link else {
            return; // The attempt was abandoned.
        };
        self.link = Link::Attaching { server, deadline };
        let request = self.connect_request(self.config.read_only);
        self.send(now, ClientFrame::Connect(request), out);
    }

    /// Builds the handshake request. `read_only` is whether the client accepts a read-only server.
    fn connect_request(&self, read_only: bool) -> ConnectRequest {
        ConnectRequest {
            last_zxid_seen: self.last_seen_zxid,
            timeout_ms: self.config.timeout_ms,
            session: self.reattach_id(),
            password: self.password,
            read_only,
        }
    }

    /// Returns the session ID to present to another server. It is `NONE` if a read-only server
    /// created the session, because no other server knows such a session.
    fn reattach_id(&self) -> SessionId {
        match self.provisional {
            true => SessionId::NONE,
            false => self.id,
        }
    }

    fn send(&mut self, now: Time, frame: ClientFrame, out: &mut Vec<Effect>) {
        self.last_sent_at = now;
        out.push(Effect::Send(frame));
    }

    fn submit(&mut self, now: Time, call: CallId, op: Op, out: &mut Vec<Effect>) {
        if self.link == Link::None || self.is_abandoned {
            return out.push(lost_effect(call, ErrorCode::SessionExpired, None));
        }
        self.queue.push_back((call, op));
        if let Link::Up { .. } = self.link {
            self.flush(now, out);
        }
    }

    /// Sends the queued requests, up to and including a `closeSession`.
    ///
    /// Later requests stay queued. They fail when the session ends, or are sent if the close is
    /// lost. Failing them immediately would let a retry loop spin without advancing virtual time.
    fn flush(&mut self, now: Time, out: &mut Vec<Effect>) {
        while !self.closing
            && let Some((call, op)) = self.queue.pop_front()
        {
            self.closing = matches!(op, Op::CloseSession);
            self.send_request(now, call, op, out);
        }
    }

    fn send_request(&mut self, now: Time, call: CallId, op: Op, out: &mut Vec<Effect>) {
        let xid = self.take_xid();
        let identity = match &op {
            Op::AddAuth { scheme, auth } => Some((scheme.clone(), auth.clone())),
            _ => None,
        };
        self.in_flight.push_back(InFlight::Request {
            call,
            xid,
            watch_change: WatchChange::of(&op),
            identity,
            closes: matches!(op, Op::CloseSession),
        });
        self.send(now, ClientFrame::Request { xid, op }, out);
    }

    /// Returns the xid for the next request.
    fn take_xid(&mut self) -> Xid {
        let xid = Xid(self.next_xid);
        // Wrap around to 1, because negative xids are reserved.
        self.next_xid = self.next_xid.checked_add(1).unwrap_or(1);
        xid
    }

    fn resend_credentials(&mut self, now: Time, out: &mut Vec<Effect>) {
        for at in 0..self.identities.len() {
            let (scheme, auth) = self.identities[at].clone();
            let xid = self.take_xid();
            let op = Op::AddAuth { scheme, auth };
            self.in_flight.push_back(InFlight::Identity { xid });
            self.send(now, ClientFrame::Request { xid, op }, out);
        }
    }

    fn on_frame(&mut self, now: Time, frame: ServerFrame, out: &mut Vec<Effect>) {
        match (self.link, frame) {
            (Link::Attaching { server, .. }, ServerFrame::Connected(reply)) => {
                self.last_received_at = now;
                self.on_connect_reply(now, server, reply, out);
            }
            (Link::Up { .. }, frame) => {
                self.last_received_at = now;
                self.on_frame_attached(now, frame, out);
            }
            // Only a connect response is valid before the session is attached.
            (Link::Attaching { .. }, _) => {
                self.disconnect_on_violation(now, "speaks before it has taken up the session", out);
            }
            // A late frame from an abandoned connection.
            (Link::None | Link::Waiting { .. } | Link::Connecting { .. }, _) => {}
        }
    }

    fn on_connect_reply(
        &mut self,
        now: Time,
        server: ServerId,
        reply: ConnectReply,
        out: &mut Vec<Effect>,
    ) {
        if reply.timeout_ms == 0 || reply.session == SessionId::NONE {
            out.push(Effect::Disconnect);
            return self.expire(out);
        }
        let reattached = self.reattach_id() != SessionId::NONE;
        if reattached && reply.session != self.id {
            return self.disconnect_on_violation(now, "takes up another session", out);
        }
        self.complete_handshake(now, server, reply, reattached, out);
    }

    /// Completes the handshake with `server`, then restores credentials and watches and sends the
    /// queued requests. `reattached` is true if the server resumed an existing session.
    fn complete_handshake(
        &mut self,
        now: Time,
        server: ServerId,
        reply: ConnectReply,
        reattached: bool,
        out: &mut Vec<Effect>,
    ) {
        let read_only = reply.read_only;
        self.provisional = read_only && !reattached;
        self.probe = read_only.then(|| Probe::new(now));
        self.id = reply.session;
        self.password = reply.password;
        self.timeout_ms = reply.timeout_ms;
        self.link = Link::Up { server };
        self.conn += 1;
        self.failures = 0;
        out.push(Effect::Changed {
            session: self.id,
            change: SessionChange::Connected {
                server,
                conn: self.conn,
                timeout_ms: self.timeout_ms,
                reattached,
                read_only,
            },
        });
        if self.config.bugs.resends_credentials() {
            self.resend_credentials(now, out);
        }
        let relative = match self.config.bugs.sets_watches_from_last_reply() {
            true => self.last_reply_zxid,
            false => self.last_seen_zxid,
        };
        if self.config.bugs.reregisters_watches()
            && let Some(frame) = self.watches.set_watches(relative)
        {
            self.in_flight.push_back(InFlight::SetWatches { relative });
            self.send(now, frame, out);
        }
        self.flush(now, out);
    }

    /// Handles a frame that arrives after the handshake.
    fn on_frame_attached(&mut self, now: Time, frame: ServerFrame, out: &mut Vec<Effect>) {
        match frame {
            ServerFrame::Reply { result, .. } if reply_len(&result) > self.frame_bytes_max => {
                self.drop_connection(now, out);
            }
            ServerFrame::Reply { xid, zxid, result } => self.on_reply(now, xid, zxid, result, out),
            ServerFrame::Event { zxid, event } => self.on_event(zxid, event, out),
            ServerFrame::Pong { .. } => {}
            ServerFrame::WatchesSet { zxid } => match self.in_flight.front() {
                Some(InFlight::SetWatches { relative }) => {
                    let relative = *relative;
                    self.in_flight.pop_front();
                    self.record_reply_zxid(zxid);
                    out.push(Effect::Changed {
                        session: self.id,
                        change: SessionChange::WatchesSet {
                            relative,
                            zxid,
                            conn: self.conn,
                        },
                    });
                }
                _ => self.disconnect_on_violation(now, "sets watches again out of turn", out),
            },
            ServerFrame::Connected(_) => {
                self.disconnect_on_violation(now, "takes up the session twice", out)
            }
        }
    }

    fn on_reply(
        &mut self,
        now: Time,
        xid: Xid,
        zxid: Zxid,
        result: OpResult,
        out: &mut Vec<Effect>,
    ) {
        let expected_xid = match self.in_flight.front() {
            Some(InFlight::Request { xid, .. } | InFlight::Identity { xid }) => Some(*xid),
            Some(InFlight::SetWatches { .. }) | None => None,
        };
        if expected_xid != Some(xid) {
            // After an out-of-order reply, no reply on this connection can be matched reliably.
            return self.disconnect_on_violation(now, "answers out of turn", out);
        }
        self.record_reply_zxid(zxid);
        let Some(InFlight::Request {
            call,
            watch_change,
            identity,
            closes,
            ..
        }) = self.in_flight.pop_front()
        else {
            // This is the reply to resent credentials, which may be rejected this time.
            if result == Err(ErrorCode::AuthFailed) {
                self.identities.truncate(self.configured_identities);
                self.fail_authentication(out);
            }
            return;
        };
        let conn = self.conn;
        self.watches
            .apply_reply(watch_change, &result, &mut |event| {
                out.push(Effect::Event {
                    zxid: None,
                    conn,
                    event,
                });
            });
        let auth_failed = identity.is_some() && result == Err(ErrorCode::AuthFailed);
        if let Some(identity) = identity.filter(|_| result.is_ok())
            && !self.identities.contains(&identity)
        {
            self.identities.push(identity);
        }
        let closed = closes && result.is_ok();
        out.push(Effect::Complete {
            call,
            outcome: Outcome::Replied {
                xid,
                conn,
                zxid,
                result,
            },
        });
        if closed {
            assert!(
                self.in_flight.is_empty(),
                "no request is sent after closeSession"
            );
            self.fail_queued(ErrorCode::SessionExpired, out);
            out.push(Effect::Disconnect);
            self.end_session(SessionChange::Closed, out);
        } else if closes {
            self.closing = false;
            self.flush(now, out);
        } else if auth_failed {
            self.fail_authentication(out);
        }
    }

    /// Ends the session after a server rejected the credentials. Any other server would reject them
    /// too.
    fn fail_authentication(&mut self, out: &mut Vec<Effect>) {
        for request in self.in_flight.drain(..) {
            if let InFlight::Request { call, xid, .. } = request {
                out.push(lost_effect(call, ErrorCode::AuthFailed, Some(xid)));
            }
        }
        self.fail_queued(ErrorCode::AuthFailed, out);
        out.push(Effect::Disconnect);
        self.end_session(SessionChange::AuthFailed, out);
    }

    /// Advances the last reply zxid and the last seen zxid to the zxid in a reply's header.
    fn record_reply_zxid(&mut self, zxid: Zxid) {
        // Ignore a zxid of 0 or −1. As in ZooKeeper, errors that do not depend on the tree carry
        // these values.
        if zxid > Zxid::ZERO && zxid != Zxid::NO_STATE {
            self.last_reply_zxid = zxid;
            self.last_seen_zxid = self.last_seen_zxid.max(zxid);
        }
    }

    fn on_event(&mut self, zxid: Option<Zxid>, event: WatchEvent, out: &mut Vec<Effect>) {
        if self.config.bugs.counts_zxids_of_events() {
            self.last_seen_zxid = self.last_seen_zxid.max(zxid.unwrap_or(Zxid::ZERO));
        }
        // Report the event even if no watch matches, so that the checks can flag the server.
        self.watches.consume(event.kind, &event.path);
        out.push(Effect::Event {
            zxid,
            conn: self.conn,
            event,
        });
    }
}
