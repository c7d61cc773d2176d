//! Tests that recorded traffic gives a history that the checker evaluates correctly.

use super::*;
use zabsim_model::znode::{self, Recorded};
use zabsim_model::{Options, Settings};
use zabsim_types::{Acl, AddWatchMode, CreateMode, Stat, WatchEvent, WatchKind, ZPath};
use zabsim_wire::{ClientConnection, Event, Limits, ServerConnection};

/// A client and a server with a recorder between them.
struct Fixture<'a> {
    recorder: Recorder<&'a mut Vec<u8>>,
    /// The recorder's ID of the current connection.
    id: u64,
    client: ClientConnection,
    server: ServerConnection,
}

impl Fixture<'_> {
    fn client_sends(&mut self, frame: &ClientFrame) {
        self.client.send(frame).expect("the frame can be encoded");
        let sent = self.client.take_output();
        self.recorder.on_client_bytes(self.id, &sent);
        self.server.receive(&sent);
        while let Some(event) = self.server.poll_event() {
            assert!(!matches!(event, Event::Closed(_)), "{event:?}");
        }
    }

    fn server_sends(&mut self, frame: ServerFrame) {
        self.server.send(frame);
        while !self.server.output().is_empty() {
            let sent = self.server.output().to_vec();
            self.server.wrote(sent.len());
            self.recorder.on_server_bytes(self.id, &sent);
        }
    }

    /// Opens a connection that requests `session`. The server grants the session 0x100.
    fn connects(&mut self, session: SessionId) {
        self.connects_and_receives(session, SessionId(0x100));
    }

    /// Opens a connection that requests `session`, to which the server responds with `granted`.
    fn connects_and_receives(&mut self, session: SessionId, granted: SessionId) {
        self.id = self.recorder.open(ServerId(1));
        self.client = ClientConnection::new(ServerId(1));
        self.server = ServerConnection::new(Limits::default());
        self.client_sends(&ClientFrame::Connect(ConnectRequest {
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: 4_000,
            session,
            password: [5; 16],
            read_only: false,
        }));
        assert!(self.recorder.is_attaching(self.id));
        self.server_sends(ServerFrame::Connected(ConnectReply {
            timeout_ms: 4_000,
            session: granted,
            password: [5; 16],
            server: ServerId(1),
            read_only: false,
        }));
        assert!(!self.recorder.is_attaching(self.id));
    }
}

fn fixture(file: &mut Vec<u8>) -> Fixture<'_> {
    let options = Options {
        settings: Settings::of_releases(vec![zabsim_types::release::Release::BASELINE]),
        ..Options::default()
    };
    let of = Recorded {
        servers: 1,
        loopback: true,
    };
    let writer = Writer::begin(file, &options, Some(of)).expect("the write succeeds");
    Fixture {
        recorder: Recorder::new(writer),
        id: 0,
        client: ClientConnection::new(ServerId(1)),
        server: ServerConnection::new(Limits::default()),
    }
}

fn create(path: &str) -> Op {
    Op::Create {
        path: path.into(),
        data: Some(b"x"[..].into()),
        mode: CreateMode::Persistent,
        with_stat: false,
        acl: Acl::default(),
    }
}

/// Records a session that creates a node, loses its connection during a second create,
/// reconnects and reads `data`.
fn recorded(data: &[u8]) -> Vec<u8> {
    let mut file = Vec::new();
    let mut fixture = fixture(&mut file);
    fixture.connects(SessionId::NONE);
    let (xid, op) = (Xid(1), create("/a"));
    fixture.client_sends(&ClientFrame::Request { xid, op });
    let (path, stat) = ("/a".into(), None);
    let result = Ok(Reply::Created { path, stat });
    let zxid = Zxid(2);
    fixture.server_sends(ServerFrame::Reply { xid, zxid, result });
    // This request gets no response. On the next connection, the xids restart at 1, as they do in
    // client libraries.
    let (xid, op) = (Xid(2), create("/b"));
    fixture.client_sends(&ClientFrame::Request { xid, op });
    fixture.recorder.close(fixture.id);
    fixture.recorder.note("reset");
    fixture.connects(SessionId(0x100));
    let (xid, path, watch) = (Xid(1), "/a".into(), false);
    let op = Op::GetData { path, watch };
    fixture.client_sends(&ClientFrame::Request { xid, op });
    let stat = Stat {
        czxid: Zxid(2),
        mzxid: Zxid(2),
        pzxid: Zxid(2),
        data_length: 1,
        ..Stat::default()
    };
    let data = Some(data.into());
    let result = Ok(Reply::Data { data, stat });
    fixture.server_sends(ServerFrame::Reply { xid, zxid, result });
    let counts = fixture.recorder.end().expect("the write succeeds");
    assert_eq!(
        (counts.sessions, counts.requests, counts.answers),
        (1, 3, 2)
    );
    file
}

#[test]
fn proxied_traffic_gives_a_checkable_history() {
    let checked = |data| {
        let settings = znode::Settings::default();
        znode::check(&recorded(data)[..], &settings, &mut |_| {}).expect("a history")
    };
    let legal = checked(b"x");
    assert!(legal.is_legal(), "{:?} {:?}", legal.conflict, legal.doubt);
    let understood = &legal.understood;
    assert_eq!(understood.source, "recorded from one server");
    assert_eq!((understood.sessions, understood.unknown), (1, 1));
    assert_eq!(
        (understood.connections, understood.notes["reset"]),
        ((2, 2), 1)
    );
    assert!(checked(b"y").conflict.is_some());
}

/// A server that was paused accepts a connection that the client has abandoned, and takes over the
/// session. A write on the client's current connection is then rejected, and the rejection consumes
/// a zxid.
#[test]
fn a_write_on_an_abandoned_connection_may_use_a_zxid() {
    let mut file = Vec::new();
    let mut fixture = fixture(&mut file);
    fixture.connects(SessionId::NONE);
    let id = fixture.id;
    let client = ClientConnection::new(ServerId(1));
    let client = std::mem::replace(&mut fixture.client, client);
    let server = ServerConnection::new(Limits::default());
    let server = std::mem::replace(&mut fixture.server, server);
    fixture.connects(SessionId(0x100));
    let old = std::mem::replace(&mut fixture.id, id);
    (fixture.client, fixture.server) = (client, server);
    let (xid, op) = (Xid(1), create("/a"));
    fixture.client_sends(&ClientFrame::Request { xid, op });
    fixture.recorder.close(fixture.id);
    fixture.recorder.close(old);
    fixture.connects(SessionId(0x100));
    let (xid, op) = (Xid(1), create("/a"));
    fixture.client_sends(&ClientFrame::Request { xid, op });
    let (path, stat) = ("/a".into(), None);
    let result = Ok(Reply::Created { path, stat });
    let zxid = Zxid(3);
    fixture.server_sends(ServerFrame::Reply { xid, zxid, result });
    let counts = fixture.recorder.end().expect("the write succeeds");
    assert_eq!((counts.requests, counts.answers), (2, 1));
    let settings = znode::Settings::default();
    let checked = znode::check(&file[..], &settings, &mut |_| {}).expect("a history");
    assert!(checked.is_legal(), "{:?}", checked.conflict);
    assert_eq!(checked.understood.unknown, 1);
}

#[test]
fn a_server_that_returns_another_session_fails_the_check() {
    // The server grants the client's own session, another client's, or a new one.
    for (granted, is_legal) in [(0x100, true), (0x101, false), (0x102, false)] {
        let mut file = Vec::new();
        let mut fixture = fixture(&mut file);
        fixture.connects_and_receives(SessionId::NONE, SessionId(0x101));
        fixture.connects(SessionId::NONE);
        fixture.recorder.close(fixture.id);
        fixture.connects_and_receives(SessionId(0x100), SessionId(granted));
        fixture.recorder.end().expect("the write succeeds");
        let settings = znode::Settings::default();
        let checked = znode::check(&file[..], &settings, &mut |_| {}).expect("a history");
        let sentence = checked.conflict.map(|conflict| conflict.sentence);
        let is_reported = sentence
            .as_ref()
            .is_some_and(|it| it.contains("asked to resume"));
        assert_eq!(
            (sentence.is_none(), is_reported),
            (is_legal, !is_legal),
            "{sentence:?}"
        );
    }
}

/// ZooKeeper before 3.9 sends notifications without a zxid.
#[test]
fn a_notification_may_lack_a_zxid() {
    let mut file = Vec::new();
    let mut fixture = fixture(&mut file);
    fixture.connects(SessionId::NONE);
    let path = || ZPath::from("/a");
    let stat = None;
    let sent = |fixture: &mut Fixture<'_>, xid, op, zxid, reply| {
        let xid = Xid(xid);
        fixture.client_sends(&ClientFrame::Request { xid, op });
        let (zxid, result) = (Zxid(zxid), Ok(reply));
        fixture.server_sends(ServerFrame::Reply { xid, zxid, result });
    };
    let created = Reply::Created { path: path(), stat };
    sent(&mut fixture, 1, create("/a"), 2, created);
    let (mode, version) = (AddWatchMode::Persistent, -1);
    let watch = Op::AddWatch { path: path(), mode };
    sent(&mut fixture, 2, watch, 2, Reply::WatchAdded);
    let (kind, of) = (WatchKind::NodeDeleted, path());
    let event = WatchEvent { kind, path: of };
    fixture.server_sends(ServerFrame::Event { zxid: None, event });
    let delete = Op::Delete {
        path: path(),
        version,
    };
    sent(&mut fixture, 3, delete, 3, Reply::Deleted);
    fixture.recorder.end().expect("the write succeeds");
    let settings = znode::Settings::default();
    let checked = znode::check(&file[..], &settings, &mut |_| {}).expect("a history");
    assert!(checked.is_legal(), "{:?}", checked.conflict);
}
