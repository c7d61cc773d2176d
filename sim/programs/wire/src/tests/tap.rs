//! Tests that a tap (a passive decoder of a connection's traffic) decodes both directions and
//! matches replies to their requests.

use super::{CONNECT, connect_reply, drain_output, from_hex};
use crate::{ClientConnection, Event, Limits, ObservedFrame, ServerConnection, Tap};
use zabsim_types::{
    ClientFrame, ErrorCode, Op, Reply, ServerFrame, ServerId, SyncMode, WatchEvent, WatchKind, Xid,
    Zxid,
};

/// Returns a tap and both ends of a connection, after the handshake.
fn connected() -> (Tap, ClientConnection, ServerConnection) {
    let mut tap = Tap::new(ServerId(1));
    let received = tap.receive_from_client(&from_hex(CONNECT));
    assert!(matches!(
        received[..],
        [ObservedFrame::Asked(0, ClientFrame::Connect(_))]
    ));
    let mut server = ServerConnection::new(Limits::default());
    server.receive(&from_hex(CONNECT));
    while server.poll_event().is_some() {}
    server.send(ServerFrame::Connected(connect_reply()));
    let response = drain_output(&mut server);
    // The frame may arrive in pieces.
    let (begin, rest) = response.split_at(9);
    assert_eq!(tap.receive_from_server(begin), []);
    let connected = ServerFrame::Connected(connect_reply());
    assert_eq!(
        tap.receive_from_server(rest),
        [ObservedFrame::Answered(Some(0), connected)]
    );
    (tap, ClientConnection::new(ServerId(1)), server)
}

#[test]
fn replies_are_matched_to_requests() {
    let (mut tap, mut client, mut server) = connected();
    let exists = |path: &str| Op::Exists {
        path: path.into(),
        watch: true,
    };
    // All `auth` requests use the same xid, and are answered in order.
    let (scheme, auth) = ("digest".into(), "a:b".into());
    let add_auth = Op::AddAuth { scheme, auth };
    let requested = [
        (Xid(-4), add_auth.clone()),
        (Xid(1), exists("/a")),
        (Xid(-4), add_auth),
    ];
    for (number, (xid, op)) in (1..).zip(&requested) {
        let frame = ClientFrame::Request {
            xid: *xid,
            op: op.clone(),
        };
        client.send(&frame).expect("the frame can be encoded");
        let sent = client.take_output();
        assert_eq!(
            tap.receive_from_client(&sent),
            [ObservedFrame::Asked(number, frame)]
        );
        server.receive(&sent);
        assert!(matches!(server.poll_event(), Some(Event::Frame(_))));
    }
    let zxid = Zxid::new(1, 7);
    let reply = |xid, result| ServerFrame::Reply { xid, zxid, result };
    let event = ServerFrame::Event {
        zxid: Some(zxid),
        event: WatchEvent {
            kind: WatchKind::NodeCreated,
            path: "/a".into(),
        },
    };
    for (number, frame) in [
        (Some(1), reply(Xid(-4), Ok(Reply::AuthAdded))),
        (Some(2), reply(Xid(1), Err(ErrorCode::NoNode))),
        (None, event),
        (Some(3), reply(Xid(-4), Ok(Reply::AuthAdded))),
    ] {
        server.send(frame.clone());
        let sent = drain_output(&mut server);
        assert_eq!(
            tap.receive_from_server(&sent),
            [ObservedFrame::Answered(number, frame)]
        );
    }
}

#[test]
fn an_invalid_frame_is_reported_and_decoding_continues() {
    let (mut tap, mut client, _) = connected();
    // An unknown opcode.
    let received = tap.receive_from_client(&from_hex("00000008 00000001 000003e7"));
    assert!(matches!(
        &received[..],
        [ObservedFrame::Unreadable(text)] if text.contains("unknown operation")
    ));
    let op = Op::Sync {
        path: "/".into(),
        mode: SyncMode::Leader,
    };
    let frame = ClientFrame::Request { xid: Xid(2), op };
    client.send(&frame).expect("the frame can be encoded");
    let sent = client.take_output();
    assert_eq!(
        tap.receive_from_client(&sent),
        [ObservedFrame::Asked(2, frame)]
    );
    // A reply that matches no request.
    let received =
        tap.receive_from_server(&from_hex("00000010 00000063 0000000000000001 00000000"));
    assert!(matches!(
        &received[..],
        [ObservedFrame::Unreadable(text)] if text.contains("waits for its answer")
    ));
}

#[test]
fn four_letter_words_and_other_protocols_are_not_decoded() {
    let mut tap = Tap::new(ServerId(1));
    assert_eq!(tap.receive_from_client(b"ruok"), []);
    assert_eq!(tap.receive_from_server(b"imok"), []);
    // The start of a TLS handshake.
    let mut tap = Tap::new(ServerId(1));
    let received = tap.receive_from_client(&from_hex("16030100 f4010000 f00303"));
    assert!(matches!(&received[..], [ObservedFrame::Unreadable(text)] if text.contains("TLS")));
    // The error is reported only once.
    assert_eq!(tap.receive_from_client(&from_hex("16030100")), []);
}
