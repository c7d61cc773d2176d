//! Ordinary programs that are unaware of the simulator. They use a thread, a health check port and
//! blocking sockets. Each program is an ignored test, which other tests start in the simulator by
//! running this test binary.
#![allow(
    clippy::disallowed_methods,
    reason = "programs read their settings from the environment"
)]

use std::env;
use std::io::{Read, Write};
use std::net::{TcpListener, TcpStream};
use std::thread;
use std::time::Duration;
use zabsim_types::{
    Acl, ClientFrame, ConnectRequest, CreateMode, ErrorCode, Op, OpResult, ServerFrame, ServerId,
    SessionId, Xid, Zxid,
};
use zabsim_wire::ClientConnection;

/// A minimal blocking ZooKeeper client that sends no pings.
pub(super) struct Client {
    socket: TcpStream,
    wire: ClientConnection,
    last_xid: i32,
}

impl Client {
    pub(super) fn connect(servers: &str) -> Client {
        let socket = servers
            .split(',')
            .find_map(|at| TcpStream::connect(at).ok());
        let mut client = Client {
            socket: socket.expect("a server accepts"),
            wire: ClientConnection::new(ServerId(1)),
            last_xid: 0,
        };
        client.send_frame(&ClientFrame::Connect(ConnectRequest {
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: 6_000,
            session: SessionId::NONE,
            password: [0; 16],
            read_only: false,
        }));
        assert!(matches!(client.receive_frame(), ServerFrame::Connected(_)));
        client
    }

    fn send_frame(&mut self, frame: &ClientFrame) {
        self.wire.send(frame).expect("the frame can be encoded");
        let bytes = self.wire.take_output();
        self.socket
            .write_all(&bytes)
            .expect("the connection is open");
    }

    fn receive_frame(&mut self) -> ServerFrame {
        let mut bytes = [0; 4096];
        loop {
            if let Some(frame) = self.wire.poll_frame().expect("a server's frame") {
                return frame;
            }
            let length = self
                .socket
                .read(&mut bytes)
                .expect("the connection is open");
            assert!(length > 0, "the server has closed the connection");
            self.wire.receive(&bytes[..length]);
        }
    }

    fn send_request(&mut self, op: Op) {
        self.last_xid += 1;
        let xid = Xid(self.last_xid);
        self.send_frame(&ClientFrame::Request { xid, op });
    }

    /// Sends a request and waits for its result.
    pub(super) fn execute(&mut self, op: Op) -> OpResult {
        self.send_request(op);
        match self.receive_frame() {
            ServerFrame::Reply { result, .. } => result,
            other => panic!("expected a reply, got {other:?}"),
        }
    }
}

fn create(path: &str) -> Op {
    Op::Create {
        path: path.into(),
        data: None,
        mode: CreateMode::Persistent,
        with_stat: false,
        acl: Acl::default(),
    }
}

/// Runs as two copies. The copy `maker-1` creates a node and exits without waiting for the
/// response. The other copy waits until the node exists.
#[test]
#[ignore = "a program that another test starts"]
fn program() {
    let name = env::var("NAME").expect("the scenario sets NAME");
    let health = TcpListener::bind("0.0.0.0:9090").expect("the port is free");
    thread::spawn(move || {
        for probe in health.incoming() {
            let _ = probe.and_then(|mut probe| probe.write_all(b"well"));
        }
    });
    let mut client = Client::connect(&env::var("SERVERS").expect("the scenario sets SERVERS"));
    let mut text = String::new();
    let mut probe = TcpStream::connect("127.0.0.1:9090").expect("the health port is open");
    probe
        .read_to_string(&mut text)
        .expect("the health check responds");
    println!("{name} is {text}");
    if name == "maker-1" {
        thread::sleep(Duration::from_millis(500));
        client.send_request(create("/made"));
        return;
    }
    let exists = || Op::Exists {
        path: "/made".into(),
        watch: false,
    };
    while client.execute(exists()) == Err(ErrorCode::NoNode) {
        thread::sleep(Duration::from_millis(100));
    }
    println!("{name} has found it");
    client
        .execute(Op::CloseSession)
        .expect("the session closes");
}

/// Opens a session and prints `I lead`. The program sends no pings, so its session expires after 6
/// s. It prints the line again after the expiry.
#[test]
#[ignore = "a program for the tests of claims, which start it"]
fn silent_leader() {
    let _client = Client::connect(&env::var("SERVERS").expect("the scenario sets SERVERS"));
    for _ in 0..2 {
        println!("I lead");
        thread::sleep(Duration::from_millis(9_300));
    }
}
