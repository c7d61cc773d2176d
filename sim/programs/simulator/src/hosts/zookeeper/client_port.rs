//! A program's connection to ZooKeeper's client port. This module converts between the program's
//! bytes and the frames of the client protocol, so that every request appears in the history that
//! the run checks.

use zabsim_engine::environment::external::{ConnectionId, ExternalInput, ExternalOutput};
use zabsim_engine::environment::server_status::ServerStatus;
use zabsim_machine::GatewayOutput;
use zabsim_programs::WINDOW;
use zabsim_security::Connection;
use zabsim_types::text::short;
use zabsim_types::{ClientFrame, ServerFrame, ServerId, Time};
use zabsim_wire::{Closed, Ending, Event, Word, opcode};

/// Maximum number of bytes passed to the codec at a time.
const CHUNK_BYTES: usize = 64 << 10;

/// A program's connection to one server.
pub(crate) struct EnsembleConnection {
    /// The time at which the simulator began to connect to the server.
    pub(crate) opened_at: Time,
    /// The simulator's ID for the connection, or `None` once it is closed.
    pub(crate) id: Option<ConnectionId>,
    pub(crate) server: ServerId,
    /// Whether the program has been told that its connection attempt succeeded.
    pub(crate) is_accepted: bool,
    /// Whether the server rejected the connection because it is not serving. The close is deferred
    /// until the program sends its first bytes. Those may be a four-letter word, to which ZooKeeper
    /// responds even while it is not serving.
    is_rejected: bool,
    /// A four-letter word (an admin command such as `srvr`) that the server has not responded to
    /// yet.
    word: Option<Word>,
    /// The server's end of the byte stream, with the codec that converts it to frames.
    pub(crate) wire: Connection,
    /// Bytes from the program that the codec is not ready for yet.
    backlog: Vec<u8>,
    /// Number of bytes delivered to the program that it has not read.
    unread: usize,
    /// Whether the program has closed its sending direction.
    pub(crate) has_received_fin: bool,
    /// Whether the program has been notified of the close or reset.
    has_reported_end: bool,
    /// The session timeout that the program requested in its handshake.
    requested_timeout_ms: u32,
    /// The last bytes that were passed to the codec.
    last_chunk: Vec<u8>,
    /// The warning about a request that exceeded the frame limit, until it is reported.
    pub(crate) oversized_request: Option<String>,
}

impl EnsembleConnection {
    pub(crate) fn new(
        opened_at: Time,
        id: ConnectionId,
        server: ServerId,
        wire: Connection,
    ) -> EnsembleConnection {
        EnsembleConnection {
            opened_at,
            id: Some(id),
            server,
            is_accepted: false,
            is_rejected: false,
            word: None,
            wire,
            backlog: Vec::new(),
            unread: 0,
            has_received_fin: false,
            has_reported_end: false,
            requested_timeout_ms: 0,
            last_chunk: Vec::new(),
            oversized_request: None,
        }
    }

    /// Buffers bytes that the program sent.
    pub(crate) fn send(&mut self, bytes: &[u8]) {
        self.backlog.extend_from_slice(bytes);
    }

    /// Records that the program read `bytes` bytes.
    pub(crate) fn consume(&mut self, bytes: u32) {
        self.unread = self.unread.saturating_sub(bytes as usize);
    }

    /// If `output` is a handshake reply that grants a different session timeout than the program
    /// requested, returns the requested and granted timeouts in milliseconds.
    pub(crate) fn clamped_timeout(&self, output: &ExternalOutput) -> Option<(u32, u32)> {
        let ExternalOutput::Frame(_, ServerFrame::Connected(reply)) = output else {
            return None;
        };
        let (requested, granted) = (self.requested_timeout_ms, reply.timeout_ms);
        (granted != 0 && granted != requested).then_some((requested, granted))
    }

    /// Handles a frame, close or reset from the simulator. `is_server_up` is whether the server's
    /// process is running, which distinguishes a rejection from a crash.
    pub(crate) fn receive(&mut self, output: ExternalOutput, is_server_up: bool) {
        match output {
            ExternalOutput::Frame(_, frame) => return self.wire.codec.send(frame),
            ExternalOutput::Closed(_) if self.wire.codec.awaits_handshake() && is_server_up => {
                self.is_rejected = true;
            }
            // The server was killed before it read a four-letter word.
            ExternalOutput::Closed(_) if self.word.is_some() && !is_server_up => {
                self.wire.codec.reset()
            }
            ExternalOutput::Closed(_) => self.wire.codec.close(),
            ExternalOutput::Broken(_) => self.wire.codec.reset(),
        }
        self.id = None;
    }

    /// Forwards as much data as possible in both directions. Returns what to send to the program
    /// and to the simulator, in that order. Unless the server `can_respond`, it does not react to a
    /// FIN.
    pub(crate) fn pump(&mut self, can_respond: bool) -> (Vec<GatewayOutput>, Vec<ExternalInput>) {
        let (mut outputs, mut requests) = (Vec::new(), Vec::new());
        let mut has_progressed = true;
        while std::mem::take(&mut has_progressed) {
            // After the connection ends, bytes are still consumed but are discarded.
            if !self.backlog.is_empty()
                && (self.wire.codec.ending().is_some() || self.wire.codec.wants_bytes())
            {
                let length = self.backlog.len().min(CHUNK_BYTES);
                self.last_chunk.clear();
                self.last_chunk.extend(self.backlog.drain(..length));
                self.wire.receive(&self.last_chunk);
                outputs.push(GatewayOutput::Read(length as u32));
                has_progressed = true;
            }
            while let Some(event) = self.wire.poll_event() {
                requests.extend(self.handle_codec_event(event));
                has_progressed = true;
            }
            // ZooKeeper closes a connection when it reads EOF, without waiting for the responses to
            // earlier requests. It responds to a four-letter word first.
            if self.has_received_fin && can_respond && !has_progressed && self.word.is_none() {
                self.wire.codec.close();
                requests.extend(self.id.take().map(ExternalInput::Close));
            }
            let output = self.wire.output();
            let length = output.len().min(WINDOW.saturating_sub(self.unread));
            if length > 0 {
                outputs.push(GatewayOutput::Data(output[..length].to_vec()));
                self.wire.wrote(length);
                self.unread += length;
                has_progressed = true;
            }
        }
        if let Some(ending) = self.wire.codec.ending()
            && self.wire.output().is_empty()
            && !std::mem::replace(&mut self.has_reported_end, true)
        {
            outputs.push(match ending {
                Ending::Orderly => GatewayOutput::Close,
                Ending::Reset => GatewayOutput::Reset,
            });
        }
        (outputs, requests)
    }

    /// Whether the program is waiting for the response to a four-letter word.
    pub(crate) fn has_pending_word(&self) -> bool {
        self.word.is_some()
    }

    /// Responds to the pending four-letter word.
    pub(crate) fn respond_to_word(&mut self, status: &ServerStatus) {
        let Some(word) = self.word.take() else { return };
        // ZooKeeper allows `srvr` and `isro` without `4lw.commands.whitelist`, and clients depend
        // on them. Deployments usually add `ruok` and `stat`, for which start scripts wait.
        self.wire.codec.answer(&match word {
            _ if !status.is_up => String::new(),
            Word::Srvr => status.srvr(None),
            Word::Stat => status.srvr(Some("")),
            Word::Ruok => "imok".to_string(),
            Word::Isro => status.isro().to_string(),
            _ => format!("{word} is not executed because it is not in the whitelist.\n"),
        });
    }

    /// Handles a decoded event, and returns the resulting input for the simulator, if any.
    fn handle_codec_event(&mut self, event: Event) -> Option<ExternalInput> {
        match event {
            Event::Opened if self.is_rejected => self.wire.codec.close(),
            // The simulator's connection is already open, because it was accepted before the
            // program could send anything.
            Event::Opened => {}
            Event::Word(word) => self.word = Some(word),
            Event::Frame(frame) => {
                if let ClientFrame::Connect(request) = &frame {
                    self.requested_timeout_ms = request.timeout_ms;
                }
                return Some(ExternalInput::Frame(self.id?, frame));
            }
            Event::Closed(reason) => {
                // Before a handshake, a bad length is an unknown four-letter word.
                if let Closed::BadLength {
                    found: bytes @ 1..,
                    most,
                } = reason
                    && self.requested_timeout_ms != 0
                {
                    let request = name_of_request(&self.last_chunk, bytes);
                    self.oversized_request = Some(format!(
                        "the server closed the connection, because {} has {bytes} bytes, and \
                         frame_bytes_max (jute.maxbuffer) is {most}",
                        request.as_deref().unwrap_or("a request")
                    ));
                }
                return self.id.take().map(ExternalInput::Close);
            }
        }
        None
    }
}

/// Names the request whose frame of `length` bytes begins in `chunk`. Returns `None` if the chunk is
/// encrypted, or the request is of a kind that is rarely large.
fn name_of_request(chunk: &[u8], length: i32) -> Option<String> {
    let start = chunk.windows(4).position(|it| it == length.to_be_bytes())?;
    // The length is followed by the xid, the opcode and the length of the path.
    let number = |index: usize| {
        Some(i32::from_be_bytes(
            *chunk.get(start + 4 * index..)?.first_chunk()?,
        ))
    };
    let name = match number(2)? {
        opcode::CREATE | opcode::CREATE_2 | opcode::CREATE_CONTAINER | opcode::CREATE_TTL => {
            "create"
        }
        opcode::SET_DATA => "setData",
        opcode::MULTI => return Some("a multi".into()),
        opcode::SET_WATCHES | opcode::SET_WATCHES_2 => return Some("setWatches".into()),
        _ => return None,
    };
    let path = chunk
        .get(start + 16..)?
        .get(..usize::try_from(number(3)?).ok()?)?;
    Some(format!(
        "{name} {}",
        short(String::from_utf8_lossy(path).into(), 100)
    ))
}
