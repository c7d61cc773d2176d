//! Passes the frames of a built-in client's connection through ZooKeeper's wire protocol.
//!
//! The sender's end of the codec encodes each frame, and the receiver's end decodes it before it
//! enters the simulated network. The servers and the checks therefore see what was decoded, and a
//! codec bug shows as a violation. The codec takes no virtual time and no random numbers.

use zabsim_collections::Lookup;
use zabsim_engine::environment::protocol::{FrameCodec, SaslRelay};
use zabsim_types::{ClientFrame, Op, OpResult, ServerFrame, ServerId, SyncMode};
use zabsim_wire::{
    ClientConnection, Closed, EncodeError, Event, Limits, Refusal, ServerConnection, sasl,
};

/// Disables the codec's limits, because the server and the session enforce the limits that the plan
/// specifies.
const NO_LIMITS: Limits = Limits {
    frame_bytes: i32::MAX as usize,
    requests: usize::MAX,
    bytes: usize::MAX,
    unsent_frames: usize::MAX,
};

/// The codec of each built-in client's connection, by link number.
#[derive(Default)]
pub(crate) struct WireCodec(Lookup<u32, WireConnection>);

impl FrameCodec for WireCodec {
    fn open(&mut self, link: u32, server: ServerId) {
        self.0
            .insert(link, WireConnection::new(server, link as usize));
    }

    fn pass_to_server(
        &mut self,
        link: u32,
        frame: ClientFrame,
    ) -> Result<Option<ClientFrame>, String> {
        match self.0.get_mut(&link) {
            Some(connection) => connection
                .pass_to_server(frame)
                .map_err(|error| error.to_string()),
            None => Ok(Some(frame)),
        }
    }

    fn pass_to_client(&mut self, link: u32, frame: ServerFrame) -> Option<ServerFrame> {
        match self.0.get_mut(&link) {
            Some(connection) => connection.pass_to_client(frame),
            None => Some(frame),
        }
    }
}

/// The SASL mechanism DIGEST-MD5.
pub(crate) struct DigestMd5;

impl SaslRelay for DigestMd5 {
    fn token(&self, op: &Op) -> Option<Vec<u8>> {
        sasl::relayed_token(op)
    }

    fn attempted_login(&self, token: &[u8]) -> Option<Op> {
        sasl::attempted_login(token)
    }

    fn login_result(&self, result: &OpResult) -> OpResult {
        sasl::login_result(result)
    }
}

/// Both ends of the codec for one connection.
#[derive(Debug)]
struct WireConnection {
    client: ClientConnection,
    server: ServerConnection,
    /// A counter that advances with each frame, and determines where the next frame is split.
    frames: usize,
}

impl WireConnection {
    /// Returns the codec for a new connection to `server`. `first_split` is the initial value of
    /// the counter that selects where frames are split, so connections can differ in their offsets.
    fn new(server: ServerId, first_split: usize) -> WireConnection {
        WireConnection {
            client: ClientConnection::new(server),
            server: ServerConnection::new(NO_LIMITS),
            frames: first_split,
        }
    }

    /// Returns what the server decodes from a client's frame, or `None` if the codec has stopped
    /// reading because it rejected the client's credentials. Fails if the protocol cannot express
    /// the frame.
    ///
    /// # Panics
    /// Panics if the codec closes the connection for any other reason, which is a codec bug.
    fn pass_to_server(
        &mut self,
        mut frame: ClientFrame,
    ) -> Result<Option<ClientFrame>, EncodeError> {
        // The wire protocol can express only `SyncMode::Leader`. Encode every `sync` with that
        // mode, and restore the original mode after decoding.
        let sync_mode = sync_mode_of(&mut frame).map(|it| std::mem::replace(it, SyncMode::Leader));
        self.client.send(&frame)?;
        let bytes = self.client.take_output();
        let mut decoded = None;
        for part in self.split(&bytes) {
            self.server.receive(part);
            while let Some(event) = self.server.poll_event() {
                match event {
                    Event::Frame(frame) => decoded = Some(frame),
                    Event::Opened | Event::Closed(Closed::Refused(Refusal::NoProof)) => {}
                    other => panic!("the wire codec decoded {frame:?} as {other:?}"),
                }
            }
        }
        if let Some((mode, original)) = decoded.as_mut().and_then(sync_mode_of).zip(sync_mode) {
            *mode = original;
        }
        Ok(decoded)
    }

    /// Returns what the client decodes from a server's frame, or `None` if the codec has closed the
    /// connection.
    ///
    /// # Panics
    /// Panics if the frame responds to no request, or if the client cannot decode it.
    fn pass_to_client(&mut self, frame: ServerFrame) -> Option<ServerFrame> {
        self.server.send(frame);
        let bytes = self.server.output().to_vec();
        let mut decoded = None;
        for part in self.split(&bytes) {
            self.server.wrote(part.len());
            self.client.receive(part);
            match self.client.poll_frame() {
                Ok(frame) => decoded = frame.or(decoded),
                Err(error) => panic!("the wire codec cannot decode its own output: {error}"),
            }
        }
        decoded
    }

    /// Splits a frame's bytes in two, as TCP may. Successive frames are split at different offsets.
    fn split<'a>(&mut self, bytes: &'a [u8]) -> [&'a [u8]; 2] {
        self.frames += 1;
        bytes.split_at(self.frames % (bytes.len() + 1)).into()
    }
}

/// Returns the mode of a `sync` request, or `None` for any other frame.
fn sync_mode_of(frame: &mut ClientFrame) -> Option<&mut SyncMode> {
    match frame {
        ClientFrame::Request {
            op: Op::Sync { mode, .. },
            ..
        } => Some(mode),
        _ => None,
    }
}
