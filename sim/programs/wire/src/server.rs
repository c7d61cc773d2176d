//! The server's end of a connection: translates between a socket's bytes and typed frames.
//!
//! This module performs no I/O. The *driver* is the caller that owns the socket and passes frames
//! to and from the server.

use crate::error::DecodeError;
use crate::four_letter_word::Word;
use crate::frames::{BadLength, Frames};
use crate::handshake;
use crate::opcode::{AUTH, CHECK, SASL, XID_PING};
use crate::reply::{self, Header};
use crate::request::{self, Refusal, Request, RequestBody};
use crate::sasl::{Login, Sasl, SaslProblem, Step};
use std::collections::VecDeque;
use std::fmt;
use zabsim_types::authentication::certificate_login;
use zabsim_types::{
    ClientFrame, ConnectReply, ErrorCode, FRAME_BYTES_MAX, Op, OpResult, Reply, ServerFrame,
    SyncMode, WatchEvent, Xid, ZPath, Zxid,
};

/// [`ServerConnection::output`] stops encoding frames once this many bytes are ready.
const OUTPUT_BYTES: usize = 64 * 1024;

/// The xid of the `addAuth` request with which the codec reports a client's TLS certificate to the
/// server. It is the xid that clients use for `addAuth`.
const XID_CERTIFICATE: Xid = Xid(-4);

/// The time limit for a client's handshake in milliseconds, after which the driver closes the
/// connection.
pub const HANDSHAKE_MS: u64 = 10_000;

/// The resource limits of one connection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Limits {
    /// The maximum frame size in bytes, excluding the length prefix (`jute.maxbuffer`). A larger
    /// frame closes the connection.
    pub frame_bytes: usize,
    /// The number of unanswered requests and unsent frames at which reading pauses. ZooKeeper's
    /// `globalOutstandingLimit` is similar, but applies to a whole server.
    pub requests: usize,
    /// The total size in bytes of unanswered requests and unsent frames at which reading pauses.
    /// Without this limit, a thousand maximum-size frames would take a gigabyte.
    pub bytes: usize,
    /// The maximum number of unsent frames, above which the connection is reset. This limit is
    /// needed because watch events keep arriving while reading is paused.
    pub unsent_frames: usize,
}

impl Default for Limits {
    fn default() -> Limits {
        Limits {
            frame_bytes: FRAME_BYTES_MAX,
            requests: 1_000,
            bytes: 4 << 20,
            unsent_frames: 100_000,
        }
    }
}

/// An event from the client. The driver must handle events in order.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Event {
    /// The client sent a four-letter word. Respond with [`ServerConnection::answer`], whether or
    /// not the server has a quorum.
    Word(Word),
    /// The client started a handshake. Open a connection to the server. If the server has no quorum
    /// and closes it, call [`ServerConnection::close`], and the client receives nothing.
    Opened,
    /// The client sent a frame. Pass it to the server.
    Frame(ClientFrame),
    /// The codec closed the connection. Notify the server as if the client had disconnected. No
    /// events follow.
    Closed(Closed),
}

/// Why the codec closed a connection.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Closed {
    /// A frame's length is negative or above the limit. An unknown four-letter word also has this
    /// result.
    BadLength {
        /// The invalid length.
        found: i32,
        /// The maximum frame size in bytes.
        most: usize,
    },
    /// The connect request is malformed.
    Handshake(DecodeError),
    /// The client sent a request whose rejection closes the connection.
    Refused(Refusal),
    /// The client stopped reading, and this many frames were waiting to be sent.
    UnsentFrames(usize),
}

impl fmt::Display for Closed {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Closed::BadLength { found, most } => {
                write!(f, "invalid frame length {found}; expected 0 to {most}")
            }
            Closed::Handshake(error) => write!(f, "{error}"),
            Closed::Refused(refusal) => write!(f, "{refusal}"),
            Closed::UnsentFrames(frames) => write!(f, "the client has not read {frames} frames"),
        }
    }
}

/// How the driver must close the socket.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Ending {
    /// Once [`ServerConnection::output`] is empty, shut down writing, discard input until the
    /// client closes or one second passes, and then close. Closing with unread input would send a
    /// reset, and the client could lose the last frames.
    Orderly,
    /// Close immediately with a reset (`SO_LINGER` of 0). Unsent data is lost.
    Reset,
}

/// The server's end of one connection. The [crate documentation](crate) lists its driver's duties.
#[derive(Debug)]
pub struct ServerConnection {
    limits: Limits,
    phase: Phase,
    input: Frames,
    /// The unanswered requests, in order.
    pending: VecDeque<PendingRequest>,
    /// Replies and events with their sizes. They are encoded lazily, because until then they share
    /// their data with the server's tree.
    unsent: VecDeque<(Unsent, usize)>,
    /// The total size of `pending` and `unsent` in bytes. Not maintained after the connection ends.
    queued_bytes: usize,
    /// The encoded bytes for the socket.
    output: Vec<u8>,
    /// The number of bytes of `output` that the driver has written.
    written: usize,
    /// The reason for a close that `poll_event` has yet to report.
    unreported_close: Option<Closed>,
    /// How the driver must close the socket, or `None` while the connection is open.
    ending: Option<Ending>,
    login: Login,
    /// The request that reports the client's certificate, until it is passed to the server.
    certificate: Option<Op>,
}

/// The stage of a connection, which determines how received bytes are interpreted.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Phase {
    /// Waiting for the first four bytes.
    AwaitingPrefix,
    /// Waiting for the driver to answer a four-letter word.
    Word,
    /// Waiting for the rest of the connect request.
    Handshake,
    /// Waiting for the server's connect response. Later requests are held, because the Java
    /// client's Netty transport sends them without waiting.
    AwaitingSession {
        /// Whether the request had the optional `readOnly` byte, so that the response needs one
        /// too.
        has_read_only: bool,
    },
    /// The session is established, and requests are passed to the server.
    Open,
    /// Waiting to answer a request that closes the connection. Later input is discarded.
    Rejecting,
    Ended,
}

/// A request that the server has not answered.
#[derive(Clone, PartialEq, Eq, Debug)]
struct PendingRequest {
    xid: Xid,
    expected: Expected,
    /// The request's size in bytes.
    bytes: usize,
}

/// The response expected from the server, which determines how it is encoded.
#[derive(Clone, PartialEq, Eq, Debug)]
enum Expected {
    Reply {
        opcode: i32,
    },
    /// The reply to a `sync` whose path was null.
    SyncOfNull,
    /// The reply to a reported certificate, which the client does not receive.
    Certificate,
    /// The reply to a reported SASL login. The client receives this token instead of the reply.
    Login(Vec<u8>),
    /// The reply to a relayed SASL token.
    Relayed,
    WatchesSet,
    Pong,
    // For the variants below, the request reaches the server as a ping, and the codec replaces the
    // pong with the real reply. This keeps the replies in order and the session alive. The pong
    // also supplies the last applied zxid for the reply to a malformed request.
    /// A SASL token for the client, where `None` is the null token.
    Sasl(Option<Vec<u8>>),
    /// The rejection of a failed SASL login if `is_sasl` is set. Otherwise, the rejection of a
    /// request that arrived before a required login.
    Denied {
        error: ErrorCode,
        is_sasl: bool,
    },
    /// The rejection of a request that the codec does not pass to the server.
    Refused(Refusal),
}

/// A frame for the client that is not encoded yet.
#[derive(Debug)]
enum Unsent {
    /// A connect response.
    Connected {
        reply: ConnectReply,
        /// Whether to include the optional `readOnly` byte.
        has_read_only: bool,
    },
    Event(Option<Zxid>, WatchEvent),
    Reply(Xid, Zxid, OpResult),
    /// A reply without a body.
    Header(Header),
    /// A reply whose body is null.
    Null(Header),
    /// A reply whose body is a SASL token.
    Token(Header, Vec<u8>),
}

impl Unsent {
    /// Returns the reply to a SASL request. The reply always has a token field, even with an error.
    /// A `token` of `None` is encoded as null.
    fn sasl(xid: Xid, error: i32, token: Option<Vec<u8>>) -> Unsent {
        let zxid = Zxid::ZERO;
        let header = Header { xid, zxid, error };
        token.map_or(Unsent::Null(header), |token| Unsent::Token(header, token))
    }

    /// Returns the size of the frame's data, names and paths in bytes.
    fn bytes(&self) -> usize {
        match self {
            Unsent::Reply(_, _, Ok(reply)) => reply::memory_bytes(reply),
            Unsent::Event(_, event) => event.path.len(),
            _ => 0,
        }
    }
}

impl ServerConnection {
    /// Returns the state for a newly accepted connection.
    pub fn new(limits: Limits) -> ServerConnection {
        ServerConnection {
            limits,
            phase: Phase::AwaitingPrefix,
            input: Frames::default(),
            pending: VecDeque::new(),
            unsent: VecDeque::new(),
            queued_bytes: 0,
            output: Vec::new(),
            written: 0,
            unreported_close: None,
            ending: None,
            login: Login::default(),
            certificate: None,
        }
    }

    /// Sets how SASL requests are handled. The default is [`Sasl::Off`].
    pub fn with_sasl(mut self, sasl: Sasl) -> ServerConnection {
        self.login = Login::new(sasl);
        self
    }

    /// Gives the client the `x509` identity of its verified TLS certificate. Call this before the
    /// first [`receive`](Self::receive).
    pub fn set_certificate_subject(&mut self, subject: &str) {
        self.certificate = Some(certificate_login(subject));
    }

    /// Takes the reason why the client did not get a SASL identity, if any, so that the driver can
    /// print a warning.
    pub fn take_sasl_problem(&mut self) -> Option<SaslProblem> {
        self.login.problem.take()
    }

    /// Whether the driver should read from the socket. Leaving the bytes unread applies
    /// backpressure to the client.
    pub fn wants_bytes(&self) -> bool {
        match self.phase {
            Phase::AwaitingPrefix | Phase::Handshake => true,
            // Do not read while a complete frame is buffered. Otherwise, a client that never reads
            // its replies could grow the input buffer without limit.
            Phase::Open => !self.is_throttled() && !self.input.has_frame(self.limits.frame_bytes),
            Phase::Word | Phase::AwaitingSession { .. } | Phase::Rejecting | Phase::Ended => false,
        }
    }

    /// Buffers bytes received from the client. Pass at most some tens of kilobytes at a time.
    pub fn receive(&mut self, bytes: &[u8]) {
        if !matches!(self.phase, Phase::Word | Phase::Rejecting | Phase::Ended) {
            self.input.push(bytes);
        }
    }

    /// Whether the connect request has not arrived yet. The driver allows [`HANDSHAKE_MS`] for it.
    pub fn awaits_handshake(&self) -> bool {
        matches!(self.phase, Phase::AwaitingPrefix | Phase::Handshake)
    }

    /// Returns the next event, if any. Drain the events after each call to
    /// [`receive`](Self::receive), [`send`](Self::send) and [`wrote`](Self::wrote).
    pub fn poll_event(&mut self) -> Option<Event> {
        if let Some(closed) = self.unreported_close.take() {
            return Some(Event::Closed(closed));
        }
        match self.phase {
            Phase::AwaitingPrefix => self.process_first_bytes(),
            Phase::Handshake => self.process_handshake(),
            Phase::Open => self.next_request(),
            Phase::Word | Phase::AwaitingSession { .. } | Phase::Rejecting | Phase::Ended => None,
        }
    }

    /// Determines whether the client is sending a four-letter word or a handshake.
    fn process_first_bytes(&mut self) -> Option<Event> {
        let bytes = self.input.peek_prefix()?;
        // No four-letter word is a valid frame length, so this is unambiguous.
        if let Some(word) = Word::from_bytes(bytes) {
            self.phase = Phase::Word;
            self.input.clear();
            return Some(Event::Word(word));
        }
        match self.input.length(self.limits.frame_bytes) {
            Ok(_) => {
                self.phase = Phase::Handshake;
                Some(Event::Opened)
            }
            Err(length) => self.close_for_bad_length(length),
        }
    }

    fn process_handshake(&mut self) -> Option<Event> {
        let frame = match self.input.next(self.limits.frame_bytes) {
            Ok(frame) => frame?,
            Err(length) => return self.close_for_bad_length(length),
        };
        match handshake::read_request(frame) {
            Ok((request, has_read_only)) => {
                self.phase = Phase::AwaitingSession { has_read_only };
                Some(Event::Frame(ClientFrame::Connect(request)))
            }
            Err(error) => self.close_with_reason(Closed::Handshake(error)),
        }
    }

    /// Returns the event for the next buffered request, and records the request as pending. Returns
    /// `None` if no request is complete or a limit has paused reading.
    fn next_request(&mut self) -> Option<Event> {
        if let Some(op) = self.certificate.take() {
            let (xid, expected, bytes) = (XID_CERTIFICATE, Expected::Certificate, 0);
            self.pending.push_back(PendingRequest {
                xid,
                expected,
                bytes,
            });
            return Some(Event::Frame(ClientFrame::Request { xid, op }));
        }
        if self.is_throttled() {
            return None;
        }
        let frame = match self.input.next(self.limits.frame_bytes) {
            Ok(frame) => frame?,
            Err(length) => return self.close_for_bad_length(length),
        };
        let bytes = frame.len();
        let Request {
            xid,
            opcode,
            decoded,
        } = request::decode(frame);
        let (expected, frame) = match decoded {
            _ if self.login.is_required_but_incomplete() && !matches!(opcode, AUTH | SASL) => {
                self.login.problem = Some(SaslProblem::Required);
                self.deny(ErrorCode::SessionClosedRequireSaslAuth, false)
            }
            RequestBody::Frame(frame) => {
                let expected = match frame {
                    ClientFrame::Ping => Expected::Pong,
                    ClientFrame::SetWatches { .. } => Expected::WatchesSet,
                    _ => Expected::Reply { opcode },
                };
                (expected, frame)
            }
            RequestBody::SyncOfNull => {
                let (path, mode) = (ZPath::default(), SyncMode::Leader);
                let op = Op::Sync { path, mode };
                (Expected::SyncOfNull, ClientFrame::Request { xid, op })
            }
            RequestBody::Sasl(token) => match self.login.step(&token) {
                Step::Respond(token) => (Expected::Sasl(token), ClientFrame::Ping),
                Step::Accept(op, token) => {
                    (Expected::Login(token), ClientFrame::Request { xid, op })
                }
                Step::Relay(op) => (Expected::Relayed, ClientFrame::Request { xid, op }),
                Step::Deny(error) => self.deny(error, true),
            },
            RequestBody::Refused(Refusal::Closed, _) => {
                return self.close_with_reason(Closed::Refused(Refusal::Closed));
            }
            RequestBody::Refused(refusal, _) => {
                if refusal != Refusal::Unreadable {
                    self.phase = Phase::Rejecting;
                    self.input.clear();
                }
                (Expected::Refused(refusal), ClientFrame::Ping)
            }
        };
        self.pending.push_back(PendingRequest {
            xid,
            expected,
            bytes,
        });
        self.queued_bytes += bytes;
        Some(Event::Frame(frame))
    }

    /// Stops reading requests, and prepares to reply with `error` and close the connection.
    /// `is_sasl` is whether the denied request is a SASL request.
    fn deny(&mut self, error: ErrorCode, is_sasl: bool) -> (Expected, ClientFrame) {
        self.phase = Phase::Rejecting;
        self.input.clear();
        (Expected::Denied { error, is_sasl }, ClientFrame::Ping)
    }

    /// Whether the unanswered requests and unsent frames have reached a limit that pauses reading.
    fn is_throttled(&self) -> bool {
        let frames = self.pending.len() + self.unsent.len();
        frames >= self.limits.requests || self.queued_bytes >= self.limits.bytes
    }

    fn close_for_bad_length(&mut self, BadLength(found): BadLength) -> Option<Event> {
        let most = self.limits.frame_bytes;
        self.close_with_reason(Closed::BadLength { found, most })
    }

    fn close_with_reason(&mut self, reason: Closed) -> Option<Event> {
        self.close();
        Some(Event::Closed(reason))
    }

    /// Queues a frame from the server. Frames are sent in order, and are discarded after the
    /// connection has ended.
    ///
    /// # Panics
    ///
    /// Panics if the frame responds to no pending request.
    pub fn send(&mut self, frame: ServerFrame) {
        if matches!(self.phase, Phase::Ended | Phase::Word) {
            return;
        }
        let unsent = match frame {
            ServerFrame::Connected(reply) => self.on_connect_response(reply),
            ServerFrame::Event { zxid, event } => Unsent::Event(zxid, event),
            ServerFrame::Reply { xid, zxid, result } => match self.on_reply(xid, zxid, result) {
                Some(unsent) => unsent,
                None => return,
            },
            ServerFrame::WatchesSet { zxid } => {
                let answered =
                    self.take_pending(|pending| pending.expected == Expected::WatchesSet);
                let (xid, error) = (answered.xid, 0);
                Unsent::Header(Header { xid, zxid, error })
            }
            ServerFrame::Pong { zxid } => self.on_pong(zxid),
        };
        let bytes = unsent.bytes();
        self.unsent.push_back((unsent, bytes));
        self.queued_bytes += bytes;
        let unsent = self.unsent.len();
        if unsent > self.limits.unsent_frames {
            self.unreported_close = Some(Closed::UnsentFrames(unsent));
            self.reset();
        }
    }

    fn on_connect_response(&mut self, reply: ConnectReply) -> Unsent {
        let Phase::AwaitingSession { has_read_only } = self.phase else {
            panic!("{} is connected without a connect request", reply.session);
        };
        // If the session has expired, keep holding the requests. The server closes the connection
        // next.
        if reply.timeout_ms > 0 {
            self.phase = Phase::Open;
        }
        Unsent::Connected {
            reply,
            has_read_only,
        }
    }

    /// Returns the frame for a reply, or `None` if the codec generated the request itself, so that
    /// the client expects no reply.
    fn on_reply(&mut self, xid: Xid, mut zxid: Zxid, result: OpResult) -> Option<Unsent> {
        let is_match = |pending: &PendingRequest| {
            let is_request = matches!(
                pending.expected,
                Expected::Reply { .. }
                    | Expected::SyncOfNull
                    | Expected::Certificate
                    | Expected::Login(_)
                    | Expected::Relayed
            );
            is_request && pending.xid == xid
        };
        let PendingRequest { expected, .. } = self.take_pending(is_match);
        match (expected, &result) {
            (Expected::Certificate, _) => return None,
            (Expected::Login(token), Ok(_)) => return Some(Unsent::sasl(xid, 0, Some(token))),
            (Expected::Relayed, Ok(Reply::Data { data, .. })) => {
                return Some(Unsent::sasl(xid, 0, data.as_deref().map(Vec::from)));
            }
            (Expected::Relayed, Err(error)) => return Some(Unsent::sasl(xid, error.code(), None)),
            (Expected::SyncOfNull, Ok(Reply::Synced { .. })) => {
                let error = 0;
                return Some(Unsent::Null(Header { xid, zxid, error }));
            }
            // Outside a multi, `check` is an unknown operation, whose reply has zxid −1.
            (Expected::Reply { opcode: CHECK }, Err(_)) => zxid = Zxid::NO_STATE,
            _ => {}
        }
        Some(Unsent::Reply(xid, zxid, result))
    }

    /// Converts a pong to the reply for the request that was sent to the server as a ping.
    fn on_pong(&mut self, zxid: Zxid) -> Unsent {
        let is_ping = |pending: &PendingRequest| {
            matches!(
                pending.expected,
                Expected::Pong | Expected::Sasl(_) | Expected::Denied { .. } | Expected::Refused(_)
            )
        };
        let PendingRequest { xid, expected, .. } = self.take_pending(is_ping);
        let (zxid, error) = match expected {
            Expected::Sasl(token) => return Unsent::sasl(xid, 0, token),
            Expected::Denied { error, is_sasl } => {
                self.unreported_close = Some(Closed::Refused(Refusal::NoProof));
                self.close();
                if is_sasl {
                    return Unsent::sasl(xid, error.code(), None);
                }
                (Zxid::ZERO, error)
            }
            Expected::Refused(Refusal::Unreadable) => (zxid, ErrorCode::MarshallingError),
            Expected::Refused(refusal) => {
                self.unreported_close = Some(Closed::Refused(refusal));
                self.close();
                match refusal {
                    Refusal::NoProof => (Zxid::ZERO, ErrorCode::AuthFailed),
                    _ => (Zxid::NO_STATE, ErrorCode::Unimplemented),
                }
            }
            _ => {
                let (xid, error) = (XID_PING, 0);
                return Unsent::Header(Header { xid, zxid, error });
            }
        };
        let error = error.code();
        Unsent::Header(Header { xid, zxid, error })
    }

    /// Removes the oldest pending request that satisfies `predicate`. Servers reply in order, so
    /// that request is at the front of the queue unless a bug is injected.
    fn take_pending(&mut self, predicate: impl Fn(&PendingRequest) -> bool) -> PendingRequest {
        let at = self.pending.iter().position(predicate);
        let pending = at.and_then(|at| self.pending.remove(at));
        let pending = pending.expect("every reply matches a pending request");
        self.queued_bytes -= pending.bytes;
        pending
    }

    /// Sends the response to a four-letter word and closes the connection.
    pub fn answer(&mut self, text: &str) {
        if self.phase == Phase::Word {
            self.output.extend_from_slice(text.as_bytes());
            self.close();
        }
    }

    /// Closes the connection. Frames that are already queued are still sent.
    pub fn close(&mut self) {
        self.phase = Phase::Ended;
        self.input.clear();
        self.pending = VecDeque::new();
        self.ending.get_or_insert(Ending::Orderly);
    }

    /// Resets the connection and discards all unsent data.
    pub fn reset(&mut self) {
        self.close();
        self.unsent = VecDeque::new();
        self.output = Vec::new();
        self.written = 0;
        self.ending = Some(Ending::Reset);
    }

    /// Returns the bytes to write to the socket. Report the number written with
    /// [`wrote`](Self::wrote).
    pub fn output(&mut self) -> &[u8] {
        while self.output.len() - self.written < OUTPUT_BYTES
            && let Some((unsent, bytes)) = self.unsent.pop_front()
        {
            self.queued_bytes -= bytes;
            if self.written > 0 {
                self.output.drain(..self.written);
                self.written = 0;
            }
            self.encode(unsent);
        }
        &self.output[self.written..]
    }

    fn encode(&mut self, unsent: Unsent) {
        let out = &mut self.output;
        let encoded = match unsent {
            Unsent::Connected {
                reply,
                has_read_only,
            } => {
                handshake::write_reply(&reply, has_read_only, out);
                Ok(())
            }
            Unsent::Event(zxid, event) => reply::write_event(zxid, &event, out),
            Unsent::Reply(xid, zxid, result) => reply::write_reply(xid, zxid, &result, out),
            Unsent::Header(header) => {
                header.write(false, out);
                Ok(())
            }
            Unsent::Null(header) => {
                header.write(true, out);
                Ok(())
            }
            Unsent::Token(header, token) => header.write_token(&token, out),
        };
        // The frame exceeds 2 GiB. Skipping it would desynchronize the client, so reset.
        if encoded.is_err() {
            self.unreported_close = Some(Closed::UnsentFrames(self.unsent.len() + 1));
            self.reset();
        }
    }

    /// Consumes the first `bytes` bytes of [`output`](Self::output).
    pub fn wrote(&mut self, bytes: usize) {
        self.written += bytes;
        assert!(
            self.written <= self.output.len(),
            "more bytes were written than were buffered"
        );
        if self.written == self.output.len() {
            self.written = 0;
            self.output.clear();
            if self.output.capacity() > 2 * OUTPUT_BYTES {
                self.output = Vec::new();
            }
        }
    }

    /// Returns how to close the socket, or `None` while the connection is open.
    pub fn ending(&self) -> Option<Ending> {
        self.ending
    }
}
