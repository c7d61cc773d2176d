//! Tests the codec against frames recorded from a real server, and its two ends against each other.

mod invalid_requests;
mod jute_records;
mod lifecycle;
mod recorded;
mod round_trips;
mod sasl;
mod tap;

use crate::{Event, Limits, ServerConnection};
use zabsim_types::{ClientFrame, ConnectReply, ServerFrame, ServerId, SessionId};

/// Parses a hex dump, ignoring whitespace.
fn from_hex(hex: &str) -> Vec<u8> {
    let digits: Vec<u8> = hex.bytes().filter(|c| !c.is_ascii_whitespace()).collect();
    let byte = |pair: &[u8]| {
        let pair = std::str::from_utf8(pair).expect("the hex dump is ASCII");
        u8::from_str_radix(pair, 16).expect("two hexadecimal digits")
    };
    digits.chunks(2).map(byte).collect()
}

/// A 45-byte connect request for a new session with a timeout of 4 s.
const CONNECT: &str = "0000002d 00000000 0000000000000000 00000fa0 0000000000000000
    00000010 00000000000000000000000000000000 00";

fn connect_reply() -> ConnectReply {
    ConnectReply {
        timeout_ms: 4_000,
        session: SessionId(0x0100_0003_8cfb_0000),
        password: 0xe73f_21c7_e8f0_1ab0_9dce_c91d_714f_ec32_u128.to_be_bytes(),
        server: ServerId(1),
        read_only: false,
    }
}

/// Returns a connection that has completed its handshake and has no pending output.
fn open_connection(limits: Limits) -> ServerConnection {
    let mut server = ServerConnection::new(limits);
    server.receive(&from_hex(CONNECT));
    assert_eq!(server.poll_event(), Some(Event::Opened));
    assert!(matches!(
        server.poll_event(),
        Some(Event::Frame(ClientFrame::Connect(_)))
    ));
    server.send(ServerFrame::Connected(connect_reply()));
    drain_output(&mut server);
    server
}

/// Drains the bytes for the client.
fn drain_output(server: &mut ServerConnection) -> Vec<u8> {
    let mut taken = Vec::new();
    while !server.output().is_empty() {
        let output = server.output().to_vec();
        server.wrote(output.len());
        taken.extend(output);
    }
    taken
}

/// Drains the pending events.
fn drain_events(server: &mut ServerConnection) -> Vec<Event> {
    std::iter::from_fn(|| server.poll_event()).collect()
}
