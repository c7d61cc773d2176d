//! A passive decoder for both directions of a client connection.

use crate::error::DecodeError;
use crate::four_letter_word::Word;
use crate::frames::Frames;
use crate::opcode::{SASL, XID_EVENT};
use crate::request::{self, RequestBody};
use crate::sasl::{self, SaslProblem};
use crate::{handshake, reply};
use std::collections::VecDeque;
use zabsim_types::{ClientFrame, Op, ServerFrame, ServerId, SyncMode, Xid, ZPath};

/// A frame that a [`Tap`] observed.
#[derive(Clone, PartialEq, Debug)]
pub enum ObservedFrame {
    /// A client frame and its index on this connection. The connect request has index 0.
    Asked(u64, ClientFrame),
    /// A server frame and the index of the client frame that it answers. The index is `None` for a
    /// watch event.
    Answered(Option<u64>, ServerFrame),
    /// An undecodable frame or a stream of another protocol. The text describes the problem, and
    /// includes the first bytes of an undecodable frame.
    Unreadable(String),
}

/// Decodes a copy of both streams of one connection. Pass it the bytes in the order in which they
/// were sent.
///
/// The tap tracks the pending requests, because a reply does not identify its operation. After an
/// undecodable frame, the tap reports the frame and continues. If a stream has no frames at all, as
/// with a four-letter word or TLS, the tap ignores the rest of the connection. A SASL login is
/// reported as one `addAuth` request.
#[derive(Debug)]
pub struct Tap {
    server: ServerId,
    from_client: Frames,
    from_server: Frames,
    /// The number of frames that the client has sent.
    frame_count: u64,
    /// Whether the server's first frame, the connect response, has been read.
    is_connected: bool,
    /// Whether the connection turned out to be undecodable, so that further bytes are ignored.
    is_disabled: bool,
    /// The xid, opcode and frame index of each unanswered request.
    pending: VecDeque<(Xid, i32, u64)>,
}

/// The maximum frame size in bytes. It exceeds any real frame, but is less than the length that a
/// TLS header would appear to announce.
const FRAME_BYTES_MAX: usize = 128 << 20;

/// The number of bytes of an undecodable frame to show.
const HEX_BYTES_MAX: usize = 24;

impl Tap {
    /// Returns a tap for a new connection to `server`. The protocol does not transmit the server's
    /// ID.
    pub fn new(server: ServerId) -> Tap {
        Tap {
            server,
            from_client: Frames::default(),
            from_server: Frames::default(),
            frame_count: 0,
            is_connected: false,
            is_disabled: false,
            pending: VecDeque::new(),
        }
    }

    /// Consumes bytes that the client sent, and returns the frames that they complete.
    pub fn receive_from_client(&mut self, bytes: &[u8]) -> Vec<ObservedFrame> {
        let mut events = Vec::new();
        if self.is_disabled {
            return events;
        }
        self.from_client.push(bytes);
        if self.frame_count == 0
            && self
                .from_client
                .peek_prefix()
                .and_then(Word::from_bytes)
                .is_some()
        {
            self.is_disabled = true;
            return events;
        }
        loop {
            let frame = match self.from_client.next(FRAME_BYTES_MAX) {
                Ok(Some(frame)) => frame,
                Ok(None) => return events,
                Err(length) => return self.disable("client", length.0, events),
            };
            let index = self.frame_count;
            self.frame_count += 1;
            if index == 0 {
                events.push(match handshake::read_request(frame) {
                    Ok((request, _)) => ObservedFrame::Asked(0, ClientFrame::Connect(request)),
                    Err(error) => {
                        self.is_disabled = true;
                        return vec![unreadable_event(&error, frame)];
                    }
                });
                continue;
            }
            let request = request::decode(frame);
            let (xid, opcode) = (request.xid, request.opcode);
            match request.decoded {
                RequestBody::Frame(frame) => events.push(ObservedFrame::Asked(index, frame)),
                RequestBody::SyncOfNull => {
                    let (path, mode) = (ZPath::default(), SyncMode::Leader);
                    let op = Op::Sync { path, mode };
                    let frame = ClientFrame::Request { xid, op };
                    events.push(ObservedFrame::Asked(index, frame));
                }
                RequestBody::Sasl(token) if sasl::is_kerberos(&token) => {
                    events.push(ObservedFrame::Unreadable(SaslProblem::Kerberos.to_string()));
                }
                RequestBody::Sasl(token) => {
                    if let Some(op) = sasl::attempted_login(&token) {
                        events.push(ObservedFrame::Asked(
                            index,
                            ClientFrame::Request { xid, op },
                        ));
                    }
                }
                RequestBody::Refused(refusal, error) => {
                    let reason =
                        error.map_or_else(|| refusal.to_string(), |error| error.to_string());
                    events.push(ObservedFrame::Unreadable(format!(
                        "{reason}: {}",
                        hex_prefix(frame)
                    )));
                }
            }
            self.pending.push_back((xid, opcode, index));
        }
    }

    /// Consumes bytes that the server sent, and returns the frames that they complete.
    pub fn receive_from_server(&mut self, bytes: &[u8]) -> Vec<ObservedFrame> {
        let mut events = Vec::new();
        if self.is_disabled {
            return events;
        }
        self.from_server.push(bytes);
        loop {
            let frame = match self.from_server.next(FRAME_BYTES_MAX) {
                Ok(Some(frame)) => frame,
                Ok(None) => return events,
                Err(length) => return self.disable("server", length.0, events),
            };
            let read = match std::mem::replace(&mut self.is_connected, true) {
                false => handshake::read_reply(frame, self.server)
                    .map(|reply| (Some(0), ServerFrame::Connected(reply))),
                true => decode_reply(frame, &mut self.pending),
            };
            events.push(match read {
                Ok((index, frame)) => ObservedFrame::Answered(index, frame),
                Err(error) => unreadable_event(&error, frame),
            });
        }
    }

    /// Stops decoding after an invalid frame length. Returns `events` with the error appended.
    fn disable(
        &mut self,
        sender: &str,
        length: i32,
        mut events: Vec<ObservedFrame>,
    ) -> Vec<ObservedFrame> {
        self.is_disabled = true;
        events.push(ObservedFrame::Unreadable(format!(
            "the {sender} does not use ZooKeeper's plaintext protocol (frame length {length}); \
             is it TLS?"
        )));
        events
    }
}

/// Decodes a server frame, and returns it with the index of the request that it answers.
fn decode_reply(
    frame: &[u8],
    pending: &mut VecDeque<(Xid, i32, u64)>,
) -> Result<(Option<u64>, ServerFrame), DecodeError> {
    let (header, reader) = reply::read_header(frame)?;
    if header.xid == XID_EVENT {
        return Ok((None, reply::read_event(header, reader)?));
    }
    // Pings and `auth` requests reuse their xids, so a reply belongs to the oldest request with its
    // xid.
    let has_same_xid = |(xid, ..): &(Xid, i32, u64)| *xid == header.xid;
    let at = pending.iter().position(has_same_xid);
    let Some((_, opcode, index)) = at.and_then(|at| pending.remove(at)) else {
        return Err(reply::unknown_xid_error(header.xid));
    };
    let mut frame = reply::read_reply(header, reader, opcode)?;
    if let (SASL, ServerFrame::Reply { result, .. }) = (opcode, &mut frame) {
        *result = sasl::login_result(result);
    }
    Ok((Some(index), frame))
}

fn unreadable_event(error: &DecodeError, frame: &[u8]) -> ObservedFrame {
    ObservedFrame::Unreadable(format!("{error}: {}", hex_prefix(frame)))
}

/// Formats the first `HEX_BYTES_MAX` bytes of `frame` in hexadecimal.
fn hex_prefix(frame: &[u8]) -> String {
    let shown = frame
        .iter()
        .take(HEX_BYTES_MAX)
        .map(|byte| format!("{byte:02x}"));
    let more = if frame.len() > HEX_BYTES_MAX {
        "…"
    } else {
        ""
    };
    shown.collect::<String>() + more
}
