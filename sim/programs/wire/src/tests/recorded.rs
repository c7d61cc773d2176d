//! Byte-for-byte tests against frames recorded from a fresh standalone ZooKeeper 3.9.5.

use super::{CONNECT, connect_reply, drain_events, drain_output, from_hex, open_connection};
use crate::{ClientConnection, Event, Limits, ServerConnection};
use zabsim_types::{
    Acl, ClientFrame, ConnectRequest, CreateMode, ErrorCode, Op, Reply, ServerFrame, ServerId,
    SessionId, Stat, WatchEvent, WatchKind, Xid, Zxid,
};

/// A request and the server's frames in response. Both are given as decoded values and as hex
/// dumps.
struct Exchange {
    client_frame: ClientFrame,
    client_hex: &'static str,
    server_frames: Vec<ServerFrame>,
    server_hex: &'static str,
}

fn request_frame(xid: i32, op: Op) -> ClientFrame {
    let xid = Xid(xid);
    ClientFrame::Request { xid, op }
}

fn reply_frame(xid: i32, zxid: u64, reply: Reply) -> ServerFrame {
    ServerFrame::Reply {
        xid: Xid(xid),
        zxid: Zxid(zxid),
        result: Ok(reply),
    }
}

/// Returns the recorded exchanges of one session, in order.
fn exchanges() -> Vec<Exchange> {
    let time = 0x01a2_9272_345f;
    let created = Stat {
        czxid: Zxid(2),
        mzxid: Zxid(2),
        ctime: time,
        mtime: time,
        data_length: 2,
        pzxid: Zxid(2),
        ..Stat::default()
    };
    let event = WatchEvent {
        kind: WatchKind::NodeDataChanged,
        path: "/a".into(),
    };
    vec![
        Exchange {
            client_frame: request_frame(
                1,
                Op::Create {
                    path: "/a".into(),
                    data: Some(b"hi".as_slice().into()),
                    mode: CreateMode::Persistent,
                    with_stat: false,
                    acl: Acl::OPEN,
                },
            ),
            client_hex: "00000033 00000001 00000001 00000002 2f61 00000002 6869 00000001 0000001f
                00000005 776f726c64 00000006 616e796f6e65 00000000",
            server_frames: vec![reply_frame(
                1,
                2,
                Reply::Created {
                    path: "/a".into(),
                    stat: None,
                },
            )],
            server_hex: "00000016 00000001 0000000000000002 00000000 00000002 2f61",
        },
        Exchange {
            client_frame: request_frame(
                2,
                Op::GetData {
                    path: "/a".into(),
                    watch: true,
                },
            ),
            client_hex: "0000000f 00000002 00000004 00000002 2f61 01",
            server_frames: vec![reply_frame(
                2,
                2,
                Reply::Data {
                    data: Some(b"hi".as_slice().into()),
                    stat: created,
                },
            )],
            server_hex: "0000005a 00000002 0000000000000002 00000000 00000002 6869
                0000000000000002 0000000000000002 000001a29272345f 000001a29272345f
                00000000 00000000 00000000 0000000000000000 00000002 00000000 0000000000000002",
        },
        Exchange {
            client_frame: request_frame(
                3,
                Op::SetData {
                    path: "/a".into(),
                    data: Some(b"yo".as_slice().into()),
                    version: -1,
                },
            ),
            client_hex: "00000018 00000003 00000005 00000002 2f61 00000002 796f ffffffff",
            server_frames: vec![ServerFrame::Event {
                zxid: Some(Zxid(3)),
                event,
            }],
            server_hex: "0000001e ffffffff 0000000000000003 00000000
                         00000003 00000003 00000002 2f61",
        },
        Exchange {
            client_frame: request_frame(
                6,
                Op::Multi {
                    ops: vec![
                        Op::Check {
                            path: "/a".into(),
                            version: 1,
                        },
                        Op::Delete {
                            path: "/b".into(),
                            version: -1,
                        },
                    ],
                },
            ),
            client_hex: "00000037 00000006 0000000e 0000000d 00 ffffffff 00000002 2f61 00000001
                00000002 00 ffffffff 00000002 2f62 ffffffff ffffffff 01 ffffffff",
            server_frames: vec![reply_frame(
                6,
                4,
                Reply::MultiFailed {
                    errors: vec![ErrorCode::Ok, ErrorCode::NoNode],
                },
            )],
            server_hex: "00000033 00000006 0000000000000004 00000000 ffffffff 00 00000000 00000000
                ffffffff 00 ffffff9b ffffff9b ffffffff 01 ffffffff",
        },
        Exchange {
            client_frame: ClientFrame::Ping,
            client_hex: "00000008 fffffffe 0000000b",
            server_frames: vec![ServerFrame::Pong { zxid: Zxid(5) }],
            server_hex: "00000010 fffffffe 0000000000000005 00000000",
        },
        Exchange {
            client_frame: request_frame(
                -4,
                Op::AddAuth {
                    scheme: "digest".into(),
                    auth: "u:p".into(),
                },
            ),
            client_hex: "0000001d fffffffc 00000064 00000000 00000006 646967657374 00000003 753a70",
            server_frames: vec![reply_frame(-4, 0, Reply::AuthAdded)],
            server_hex: "00000010 fffffffc 0000000000000000 00000000",
        },
        Exchange {
            client_frame: request_frame(10, Op::CloseSession),
            client_hex: "00000008 0000000a fffffff5",
            server_frames: vec![reply_frame(10, 6, Reply::Closed)],
            server_hex: "00000010 0000000a 0000000000000006 00000000",
        },
    ]
}

#[test]
fn the_server_side_matches_recorded_frames() {
    let mut server = open_connection(Limits::default());
    for exchange in exchanges() {
        server.receive(&from_hex(exchange.client_hex));
        assert_eq!(
            drain_events(&mut server),
            [Event::Frame(exchange.client_frame)]
        );
        exchange
            .server_frames
            .into_iter()
            .for_each(|frame| server.send(frame));
        assert_eq!(drain_output(&mut server), from_hex(exchange.server_hex));
    }
}

#[test]
fn the_client_side_matches_recorded_frames() {
    let mut client = ClientConnection::new(ServerId(1));
    let connect = ConnectRequest {
        last_zxid_seen: Zxid::ZERO,
        timeout_ms: 4_000,
        session: SessionId::NONE,
        password: [0; 16],
        read_only: false,
    };
    assert_eq!(client.send(&ClientFrame::Connect(connect)), Ok(()));
    assert_eq!(client.take_output(), from_hex(CONNECT));
    client.receive(&from_hex(
        "00000025 00000000 00000fa0 010000038cfb0000 00000010 e73f21c7e8f01ab09dcec91d714fec32 00",
    ));
    let connected = ServerFrame::Connected(connect_reply());
    assert_eq!(client.poll_frame(), Ok(Some(connected)));
    for exchange in exchanges() {
        assert_eq!(client.send(&exchange.client_frame), Ok(()));
        assert_eq!(client.take_output(), from_hex(exchange.client_hex));
        client.receive(&from_hex(exchange.server_hex));
        for frame in exchange.server_frames {
            assert_eq!(client.poll_frame(), Ok(Some(frame)));
        }
        assert_eq!(client.poll_frame(), Ok(None));
    }
}

/// Go clients and old C and Java clients omit the `readOnly` byte, and expect a response without
/// it.
#[test]
fn the_read_only_flag_is_omitted_if_the_request_omits_it() {
    let connect = &from_hex(CONNECT)[4..48];
    let mut server = ServerConnection::new(Limits::default());
    server.receive(&44_i32.to_be_bytes());
    server.receive(connect);
    assert_eq!(drain_events(&mut server).len(), 2);
    server.send(ServerFrame::Connected(connect_reply()));
    let server_hex =
        "00000024 00000000 00000fa0 010000038cfb0000 00000010 e73f21c7e8f01ab09dcec91d714fec32";
    assert_eq!(drain_output(&mut server), from_hex(server_hex));
}
