//! The connect request and response.
//!
//! Source: `ConnectRequest`, `ConnectResponse` and `ProtocolManager` in ZooKeeper 3.9.

use crate::error::DecodeError;
use crate::jute::{Reader, Writer};
use zabsim_types::{ConnectReply, ConnectRequest, ServerId, SessionId, Zxid};

/// Decodes a connect request. Also returns whether it has the optional `readOnly` byte, because the
/// response must include that byte only if the request did.
pub(crate) fn read_request(frame: &[u8]) -> Result<(ConnectRequest, bool), DecodeError> {
    let mut r = Reader::new(frame, "connect request");
    // The client's protocol version is ignored.
    r.int("protocolVersion")?;
    let last_zxid_seen = r.long("lastZxidSeen")?;
    let timeout_ms = r.int("timeOut")?;
    let session = SessionId(r.long("sessionId")?);
    let password = r.buffer("passwd")?.unwrap_or_default();
    let has_read_only = r.remaining() > 0;
    let request = ConnectRequest {
        // The field is signed. A server only checks whether the client's zxid is above its own, so
        // a negative zxid is equivalent to zero.
        last_zxid_seen: Zxid(u64::try_from(last_zxid_seen).unwrap_or(0)),
        // A server raises a timeout that is below its minimum to that minimum, so a negative
        // timeout is equivalent to zero.
        timeout_ms: u32::try_from(timeout_ms).unwrap_or(0),
        session,
        password: fixed_size_password(password),
        read_only: has_read_only && r.bool("readOnly")?,
    };
    Ok((request, has_read_only))
}

/// Converts a password to 16 bytes. A password of the wrong length must never match, but zero
/// padding could turn a truncated password into the correct one. The bytes of such a password are
/// therefore inverted.
fn fixed_size_password(bytes: &[u8]) -> [u8; 16] {
    bytes.try_into().unwrap_or_else(|_| {
        let mut password = [0xff; 16];
        for (to, from) in password.iter_mut().zip(bytes) {
            *to = !from;
        }
        password
    })
}

pub(crate) fn write_request(request: &ConnectRequest, out: &mut Vec<u8>) {
    let mut w = Writer::begin(out);
    w.int(0); // protocolVersion
    w.zxid(request.last_zxid_seen);
    w.int(i32::try_from(request.timeout_ms).unwrap_or(i32::MAX));
    w.long(request.session.0);
    w.buffer(Some(&request.password));
    w.bool(request.read_only);
    w.end().expect("a connect request fits in a frame");
}

/// Appends a connect response. It includes the `readOnly` byte only if the request did.
pub(crate) fn write_reply(reply: &ConnectReply, has_read_only: bool, out: &mut Vec<u8>) {
    let mut w = Writer::begin(out);
    w.int(0); // protocolVersion
    w.int(i32::try_from(reply.timeout_ms).unwrap_or(i32::MAX));
    w.long(reply.session.0);
    w.buffer(Some(&reply.password));
    if has_read_only {
        w.bool(reply.read_only);
    }
    w.end().expect("a connect response fits in a frame");
}

/// Decodes a connect response from `server`. The frame does not contain the server's ID.
pub(crate) fn read_reply(frame: &[u8], server: ServerId) -> Result<ConnectReply, DecodeError> {
    let mut r = Reader::new(frame, "connect response");
    r.int("protocolVersion")?;
    Ok(ConnectReply {
        timeout_ms: u32::try_from(r.int("timeOut")?).unwrap_or(0),
        session: SessionId(r.long("sessionId")?),
        password: fixed_size_password(r.buffer("passwd")?.unwrap_or_default()),
        server,
        read_only: r.remaining() > 0 && r.bool("readOnly")?,
    })
}
