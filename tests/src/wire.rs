//! Fuzz entry points and sample input for ZooKeeper's wire protocol. See
//! [`readers`](crate::readers).

use zabsim_types::{
    Acl, AddWatchMode, ClientFrame, ConnectReply, ConnectRequest, CreateMode, ErrorCode, Op, Reply,
    ServerFrame, ServerId, SessionId, Stat, SyncMode, WatchEvent, WatchKind, Xid, ZPath, Zxid,
};
use zabsim_wire::{ClientConnection, Event, Limits, ServerConnection};

/// Returns a connect response for session 1 that echoes the password in `request`.
fn connect_reply(request: ConnectRequest) -> ServerFrame {
    ServerFrame::Connected(ConnectReply {
        timeout_ms: 4_000,
        session: SessionId(1),
        password: request.password,
        server: ServerId(1),
        read_only: request.read_only,
    })
}

/// Parses the bytes that a client sends on a connection, and responds to each request. Returns
/// whether the bytes were valid and contained a request.
pub fn requests(bytes: &[u8]) -> bool {
    let mut server = ServerConnection::new(Limits::default());
    server.receive(bytes);
    let (mut requests, zxid) = (0, Zxid(1));
    while let Some(event) = server.poll_event() {
        match event {
            Event::Opened => {}
            Event::Word(_) => server.answer("imok"),
            Event::Closed(_) => return false,
            Event::Frame(ClientFrame::Connect(request)) => {
                server.send(connect_reply(request));
            }
            Event::Frame(request) => {
                requests += 1;
                server.send(match request {
                    ClientFrame::Request { xid, .. } => {
                        let result = Err(ErrorCode::NoNode);
                        ServerFrame::Reply { xid, zxid, result }
                    }
                    ClientFrame::SetWatches { .. } => ServerFrame::WatchesSet { zxid },
                    _ => ServerFrame::Pong { zxid },
                });
            }
        }
        let sent = server.output().len();
        server.wrote(sent);
    }
    requests > 0
}

/// Parses a server's bytes as the replies to one request of each kind, with xids from 1. Returns
/// whether the bytes were valid and contained a reply.
pub fn replies(bytes: &[u8]) -> bool {
    let mut client = ClientConnection::new(ServerId(1));
    for (op, number) in one_request_per_reply_format().into_iter().zip(1..) {
        let xid = Xid(number);
        let request = ClientFrame::Request { xid, op };
        client.send(&request).expect("the frame can be encoded");
    }
    client.receive(bytes);
    let mut replies = 0;
    loop {
        match client.poll_frame() {
            Ok(None) => return replies > 0,
            Ok(Some(ServerFrame::Connected(_))) => {}
            Ok(Some(_)) => replies += 1,
            Err(_) => return false,
        }
    }
}

fn one_request_per_reply_format() -> Vec<Op> {
    let path = || ZPath::from("/a");
    let (watch, version) = (false, -1);
    let create = |with_stat| Op::Create {
        path: path(),
        data: None,
        mode: CreateMode::Persistent,
        with_stat,
        acl: Acl::OPEN,
    };
    let get_children = |with_stat| Op::GetChildren {
        path: path(),
        watch,
        with_stat,
    };
    vec![
        Op::GetData {
            path: path(),
            watch,
        },
        create(false),
        create(true),
        Op::Exists {
            path: path(),
            watch,
        },
        get_children(false),
        get_children(true),
        Op::Delete {
            path: path(),
            version,
        },
        Op::Sync {
            path: path(),
            mode: SyncMode::Leader,
        },
        Op::GetAcl { path: path() },
        Op::WhoAmI,
        Op::GetEphemerals { prefix: path() },
        Op::GetAllChildrenNumber { path: path() },
        Op::AddWatch {
            path: path(),
            mode: AddWatchMode::Persistent,
        },
        Op::Multi {
            ops: vec![create(true)],
        },
        Op::MultiRead { ops: vec![] },
    ]
}

/// Returns valid client bytes: a handshake, a ping and a `getData`.
pub fn good_requests() -> Vec<u8> {
    let mut client = ClientConnection::new(ServerId(1));
    let connect = ConnectRequest {
        last_zxid_seen: Zxid::ZERO,
        timeout_ms: 4_000,
        session: SessionId::NONE,
        password: [0; 16],
        read_only: false,
    };
    let (xid, path) = (Xid(1), "/a".into());
    let op = Op::GetData { path, watch: true };
    for frame in [
        ClientFrame::Connect(connect),
        ClientFrame::Ping,
        ClientFrame::Request { xid, op },
    ] {
        client.send(&frame).expect("the frame can be encoded");
    }
    client.take_output()
}

/// Returns valid server bytes for the connection of [`good_requests`]: a connect response, a watch
/// event in place of the ping's reply, and the reply to the `getData`.
pub fn good_replies() -> Vec<u8> {
    let mut server = ServerConnection::new(Limits::default());
    server.receive(&good_requests());
    while let Some(event) = server.poll_event() {
        let (xid, zxid) = (Xid(1), Zxid(1));
        let (data, stat) = (Some(b"hi".as_slice().into()), Stat::default());
        let result = Ok(Reply::Data { data, stat });
        match event {
            Event::Frame(ClientFrame::Connect(request)) => {
                server.send(connect_reply(request));
            }
            Event::Frame(ClientFrame::Ping) => {
                let event = WatchEvent {
                    kind: WatchKind::NodeCreated,
                    path: "/b".into(),
                };
                server.send(ServerFrame::Event { zxid: None, event });
            }
            Event::Frame(_) => server.send(ServerFrame::Reply { xid, zxid, result }),
            _ => {}
        }
    }
    server.output().to_vec()
}
