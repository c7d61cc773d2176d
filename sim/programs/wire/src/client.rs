//! The client's end of a connection.

use crate::error::{Cause, DecodeError, EncodeError};
use crate::frames::Frames;
use crate::opcode::XID_EVENT;
use crate::{handshake, reply, request};
use std::collections::VecDeque;
use zabsim_types::{ClientFrame, ServerFrame, ServerId, Xid};

/// The client's end of one connection. Encodes requests and decodes the server's frames.
///
/// It tracks the pending requests, because a reply does not identify its operation.
#[derive(Debug)]
pub struct ClientConnection {
    server: ServerId,
    /// Whether the server's first frame, the connect response, has been read.
    is_connected: bool,
    input: Frames,
    output: Vec<u8>,
    /// The xid and opcode of each unanswered request.
    pending: VecDeque<(Xid, i32)>,
    frame_bytes_max: usize,
}

impl ClientConnection {
    /// Returns a new connection to `server`. The protocol does not transmit the server's ID.
    pub fn new(server: ServerId) -> ClientConnection {
        ClientConnection {
            server,
            is_connected: false,
            input: Frames::default(),
            output: Vec::new(),
            pending: VecDeque::new(),
            // A reply may exceed the server's size limit for requests.
            frame_bytes_max: i32::MAX as usize,
        }
    }

    /// Rejects a frame with more than this number of bytes, before its body arrives.
    pub fn with_frame_bytes_max(self, frame_bytes_max: usize) -> ClientConnection {
        ClientConnection {
            frame_bytes_max,
            ..self
        }
    }

    /// Returns the bytes to send to the server. The caller removes those that it has written.
    pub fn output(&mut self) -> &mut Vec<u8> {
        &mut self.output
    }

    /// Encodes a frame for [`take_output`](Self::take_output). The first frame must be a
    /// [`ClientFrame::Connect`]. On an error, nothing is queued.
    pub fn send(&mut self, frame: &ClientFrame) -> Result<(), EncodeError> {
        match frame {
            ClientFrame::Connect(request) => handshake::write_request(request, &mut self.output),
            frame => {
                let pending = request::encode(frame, &mut self.output)?;
                self.pending.push_back(pending);
            }
        }
        Ok(())
    }

    /// Removes and returns the bytes to send to the server.
    pub fn take_output(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.output)
    }

    /// Buffers bytes received from the server.
    pub fn receive(&mut self, bytes: &[u8]) {
        self.input.push(bytes);
    }

    /// Decodes the next frame, or returns `None` if it has not fully arrived. The connection is
    /// unusable after an error.
    pub fn poll_frame(&mut self) -> Result<Option<ServerFrame>, DecodeError> {
        let most = self.frame_bytes_max;
        let frame = self.input.next(most).map_err(|length| DecodeError {
            record: "frame",
            field: "length",
            at: 0,
            cause: Cause::Length {
                found: length.0,
                most,
            },
        });
        let Some(frame) = frame? else {
            return Ok(None);
        };
        if !self.is_connected {
            self.is_connected = true;
            let reply = handshake::read_reply(frame, self.server)?;
            return Ok(Some(ServerFrame::Connected(reply)));
        }
        let (header, reader) = reply::read_header(frame)?;
        if header.xid == XID_EVENT {
            return reply::read_event(header, reader).map(Some);
        }
        let has_same_xid = |(xid, _): &(Xid, i32)| *xid == header.xid;
        let at = self.pending.iter().position(has_same_xid);
        let Some((_, opcode)) = at.and_then(|at| self.pending.remove(at)) else {
            return Err(reply::unknown_xid_error(header.xid));
        };
        reply::read_reply(header, reader, opcode).map(Some)
    }
}
