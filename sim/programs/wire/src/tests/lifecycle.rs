//! Tests of the handshake, the resource limits and the ways in which a connection ends.

use super::{CONNECT, connect_reply, drain_events, drain_output, from_hex, open_connection};
use crate::{ClientConnection, Closed, Ending, Event, Limits, ServerConnection, Word};
use zabsim_types::{
    ClientFrame, ConnectReply, Data, Op, Reply, ServerFrame, ServerId, SessionId, Stat, WatchEvent,
    WatchKind, Xid, ZPath, Zxid,
};

/// A ping request: the length, the xid −2 and the opcode 11.
const PING: &str = "00000008 fffffffe 0000000b";

#[test]
fn requests_wait_for_the_handshake() {
    let mut server = ServerConnection::new(Limits::default());
    server.receive(&from_hex(CONNECT));
    server.receive(&from_hex(PING));
    let first_events = drain_events(&mut server);
    assert!(matches!(
        &first_events[..],
        [Event::Opened, Event::Frame(ClientFrame::Connect(_))]
    ));
    assert!(!server.wants_bytes() && !server.awaits_handshake());
    server.send(ServerFrame::Connected(connect_reply()));
    assert_eq!(drain_events(&mut server), [Event::Frame(ClientFrame::Ping)]);
    assert!(server.wants_bytes());
}

/// A connect response without a session is the only way that a client learns of its expiry.
#[test]
fn expiry_is_reported_before_the_connection_closes() {
    let mut server = ServerConnection::new(Limits::default());
    server.receive(&from_hex(CONNECT));
    server.receive(&from_hex(PING));
    drain_events(&mut server);
    let expired = ConnectReply {
        timeout_ms: 0,
        session: SessionId::NONE,
        password: [0; 16],
        ..connect_reply()
    };
    server.send(ServerFrame::Connected(expired));
    assert!(drain_events(&mut server).is_empty());
    server.close();
    let answer =
        "00000025 00000000 00000000 0000000000000000 00000010 00000000000000000000000000000000 00";
    assert_eq!(drain_output(&mut server), from_hex(answer));
    assert_eq!(server.ending(), Some(Ending::Orderly));
}

/// A prefix of the right password must not become valid when it is padded to 16 bytes.
#[test]
fn a_password_of_the_wrong_length_stays_invalid() {
    let correct_password = [7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 7, 0];
    for length in [0, 4, 15, 17] {
        let mut frame = from_hex("00000000 0000000000000000 00000fa0 0100000000000001");
        frame.extend((length as i32).to_be_bytes());
        frame.extend(correct_password.iter().cycle().take(length));
        let mut server = ServerConnection::new(Limits::default());
        server.receive(&(frame.len() as i32).to_be_bytes());
        server.receive(&frame);
        match drain_events(&mut server).pop() {
            Some(Event::Frame(ClientFrame::Connect(request))) => {
                assert_ne!(request.password, correct_password, "{length}");
            }
            other => panic!("{other:?}"),
        }
    }
}

#[test]
fn the_connection_closes_after_the_response_to_a_four_letter_word() {
    for word in Word::ALL {
        let mut server = ServerConnection::new(Limits::default());
        server.receive(&word.text().as_bytes()[..3]);
        assert_eq!(server.poll_event(), None);
        server.receive(&word.text().as_bytes()[3..]);
        server.receive(b"\n");
        assert_eq!(drain_events(&mut server), [Event::Word(*word)]);
        server.answer("imok");
        assert_eq!(drain_output(&mut server), b"imok");
        assert_eq!(server.ending(), Some(Ending::Orderly));
    }
}

#[test]
fn an_invalid_first_frame_closes_without_a_response() {
    // The cases are the unknown word "nope", a negative length and a truncated connect request.
    let short = "0000001b 00000000 0000000000000000 00000fa0 0000000000000000 000000";
    for (first, opened) in [("6e6f7065", false), ("ffffffff", false), (short, true)] {
        let mut server = ServerConnection::new(Limits::default());
        server.receive(&from_hex(first));
        let events = drain_events(&mut server);
        assert_eq!(events.contains(&Event::Opened), opened, "{first}");
        assert!(matches!(events.last(), Some(Event::Closed(_))), "{first}");
        assert!(drain_output(&mut server).is_empty());
    }
}

/// A four-letter word is recognized only at the start. Later it is an invalid length.
#[test]
fn an_oversized_length_prefix_closes_the_connection() {
    // The first length is "ruok" in ASCII.
    for length in [0x7275_6f6b, 101] {
        let frame_bytes = 100;
        let mut server = open_connection(Limits {
            frame_bytes,
            ..Limits::default()
        });
        server.receive(&i32::to_be_bytes(length));
        let (found, most) = (length, frame_bytes);
        let closed = Event::Closed(Closed::BadLength { found, most });
        assert_eq!(drain_events(&mut server), [closed]);
        assert!(!server.wants_bytes());
    }
}

/// Reading pauses while a client does not read its replies, and resumes when it does.
#[test]
fn a_client_that_does_not_read_is_throttled() {
    let mut server = open_connection(Limits {
        requests: 3,
        ..Limits::default()
    });
    for _ in 0..5 {
        server.receive(&from_hex(PING));
    }
    assert_eq!(drain_events(&mut server).len(), 3);
    assert!(!server.wants_bytes());
    for _ in 0..3 {
        server.send(ServerFrame::Pong { zxid: Zxid(1) });
    }
    assert_eq!(drain_events(&mut server).len(), 0);
    assert_eq!(drain_output(&mut server).len(), 3 * 20);
    assert_eq!(drain_events(&mut server).len(), 2);
}

/// Reading also pauses at the byte limit, because a thousand large frames would take a gigabyte.
#[test]
fn large_frames_are_throttled_by_size() {
    let (path, data): (ZPath, Data) = ("/a".into(), Some(vec![7; 1_000].into()));
    let (stat, version, watch) = (Stat::default(), -1, false);
    let set = Op::SetData {
        path: path.clone(),
        data: data.clone(),
        version,
    };
    let get = Op::GetData { path, watch };
    for (op, reply) in [
        (set, Reply::Set { stat }),
        (get, Reply::Data { data, stat }),
    ] {
        let mut server = open_connection(Limits {
            bytes: 3_000,
            ..Limits::default()
        });
        let mut client = ClientConnection::new(ServerId(1));
        let mut received = 0;
        for xid in (1..=5).map(Xid) {
            let op = op.clone();
            let request = ClientFrame::Request { xid, op };
            client.send(&request).expect("the request can be encoded");
            server.receive(&client.take_output());
            received += drain_events(&mut server).len();
            // Answer the reads immediately. The client does not read the replies.
            if matches!(reply, Reply::Data { .. }) && received == xid.0 as usize {
                let (zxid, result) = (Zxid(1), Ok(reply.clone()));
                server.send(ServerFrame::Reply { xid, zxid, result });
            }
        }
        assert_eq!((received, server.wants_bytes()), (3, false), "{reply:?}");
        if let Reply::Set { .. } = reply {
            for xid in (1..=3).map(Xid) {
                let (zxid, result) = (Zxid(1), Ok(reply.clone()));
                server.send(ServerFrame::Reply { xid, zxid, result });
            }
        }
        drain_output(&mut server);
        // Buffered frames are processed before the socket is read again.
        assert!(!server.wants_bytes());
        assert_eq!(drain_events(&mut server).len(), 2);
        assert!(server.wants_bytes());
    }
}

#[test]
fn a_client_that_does_not_read_events_is_disconnected() {
    let unsent_frames = 10;
    let mut server = open_connection(Limits {
        unsent_frames,
        ..Limits::default()
    });
    for _ in 0..20 {
        let (kind, path) = (WatchKind::NodeDeleted, "/a".into());
        let event = WatchEvent { kind, path };
        server.send(ServerFrame::Event { zxid: None, event });
    }
    let closed = Event::Closed(Closed::UnsentFrames(11));
    assert_eq!(drain_events(&mut server), [closed]);
    assert_eq!(server.ending(), Some(Ending::Reset));
    assert!(server.output().is_empty());
}

/// The server's last frame is delivered after a close, but not after a reset.
#[test]
fn close_flushes_queued_frames_and_reset_discards_them() {
    for resets in [false, true] {
        let mut server = open_connection(Limits::default());
        // A `closeSession` request with xid 10. Its reply has 20 bytes.
        server.receive(&from_hex("00000008 0000000a fffffff5"));
        let (xid, op) = (Xid(10), Op::CloseSession);
        let requested = ClientFrame::Request { xid, op };
        assert_eq!(drain_events(&mut server), [Event::Frame(requested)]);
        let (zxid, result) = (Zxid(6), Ok(Reply::Closed));
        server.send(ServerFrame::Reply { xid, zxid, result });
        let (ending, bytes) = match resets {
            true => (Ending::Reset, 0),
            false => (Ending::Orderly, 20),
        };
        if resets {
            server.reset();
        } else {
            server.close();
        }
        assert_eq!(server.ending(), Some(ending));
        assert_eq!(drain_output(&mut server).len(), bytes);
    }
}
