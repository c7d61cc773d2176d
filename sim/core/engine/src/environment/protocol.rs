//! The traits through which ZooKeeper's wire protocol attaches to a run. The engine itself passes
//! frames as values.

use zabsim_types::{ClientFrame, Op, OpResult, ServerFrame, ServerId};

/// Encodes and decodes the frames of the built-in clients' connections. `link` is the number of a
/// connection. The frames of a link that was not opened pass unchanged.
pub trait FrameCodec {
    /// Adds a new connection to `server`.
    fn open(&mut self, link: u32, server: ServerId);

    /// Returns what the server decodes from a client's frame, or `None` if it has stopped reading.
    /// Fails with the reason if the protocol cannot express the frame.
    fn pass_to_server(
        &mut self,
        link: u32,
        frame: ClientFrame,
    ) -> Result<Option<ClientFrame>, String>;

    /// Returns what the client decodes from a server's frame, or `None` if the codec has closed the
    /// connection.
    fn pass_to_client(&mut self, link: u32, frame: ServerFrame) -> Option<ServerFrame>;
}

/// Interprets the SASL tokens that an external client relays to a real server.
pub trait SaslRelay: Sync {
    /// Returns the token that `op` relays, or `None` if it is another request.
    fn token(&self, op: &Op) -> Option<Vec<u8>>;

    /// Returns the login that `token` attempts, or `None` if it names no user.
    fn attempted_login(&self, token: &[u8]) -> Option<Op>;

    /// Converts a server's reply to the result of an attempted login.
    fn login_result(&self, result: &OpResult) -> OpResult;
}
