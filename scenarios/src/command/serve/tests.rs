//! Tests over loopback sockets that misbehaving clients do not affect the others. The tests wait
//! for responses and never sleep.

use super::{Arguments, is_address, serve_until};
use crate::command::{Output, run_with};
use clap::Parser;
use serde_json::Value;
use std::ffi::OsStr;
use std::io::{self, ErrorKind, Read, Write};
use std::net::{Shutdown, SocketAddr, TcpStream};
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::mpsc::{Receiver, Sender, channel};
use std::time::Duration;
use zabsim_campaign::stop::Stop;
use zabsim_live::serve::control_sockets::CLIENTS_MAX;
use zabsim_live::serve::limits::ConnectionLimits;
use zabsim_live::serve::sockets::Sockets;
use zabsim_simulator::spec::Plan;
use zabsim_simulator::{ExternalSettings, RunOptions, run_live};
use zabsim_types::run::Verdict;
use zabsim_types::{
    Acl, ClientFrame, ConnectRequest, CreateMode, ErrorCode, Op, OpResult, Reply, ServerFrame,
    ServerId, SessionId, Xid, Zxid,
};
use zabsim_wire::ClientConnection;

/// Runs one server with `limits` while `test` uses it, and asserts that the run passes. Returns the
/// warning about too many connections, if any.
fn with_server(limits: ConnectionLimits, test: impl FnOnce(SocketAddr)) -> Option<String> {
    with_server_and_control(limits, |address, _| test(address))
}

/// Like [`with_server`], but also passes the control address to `test`.
fn with_server_and_control(
    limits: ConnectionLimits,
    test: impl FnOnce(SocketAddr, SocketAddr),
) -> Option<String> {
    let any = SocketAddr::from(([127, 0, 0, 1], 0));
    let mut sockets = Sockets::open(&[any], any).expect("there are free ports");
    sockets.bounds = limits;
    let (sender, too_many) = channel();
    sockets.on_too_many = Some(Box::new(move |reason| {
        sender.send(reason).expect("the receiver is alive")
    }));
    let address = sockets.addresses().expect("the server is listening")[0];
    let control = sockets.control().expect("the server is listening");
    let settings = ExternalSettings {
        link_us: (0, 0),
        session_timeout_ms: Some((1_000, 60_000)),
        clock_start_us: None,
        first_configuration: None,
        record_bytes_max: 1 << 30,
    };
    let is_over = Arc::new(AtomicBool::new(false));
    let stop = is_over.clone();
    let run = std::thread::spawn(move || {
        let (plan, options) = (Plan::of(1, 0), RunOptions::default());
        run_live(&plan, 1, Vec::new(), options, settings, move |mut live| {
            while !live.all_serve() {
                let next = live.next_at().expect("there is an election");
                live.advance(next);
            }
            sockets.serve_until(&mut live, &|_| stop.load(Ordering::Relaxed));
        })
    });
    test(address, control);
    is_over.store(true, Ordering::Relaxed);
    let report = run.join().expect("the server thread does not panic").report;
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.violation);
    too_many.try_recv().ok()
}

/// Connects with a read timeout, so that a missing response fails the test instead of hanging it.
fn connect(address: SocketAddr) -> TcpStream {
    let socket = TcpStream::connect(address).expect("the server is listening");
    let timeout = Some(Duration::from_secs(60));
    socket
        .set_read_timeout(timeout)
        .expect("the timeout is nonzero");
    socket
}

/// Whether the peer closes the connection without sending anything.
fn is_closed(mut socket: TcpStream) -> bool {
    matches!(socket.read(&mut [0; 1]), Ok(0))
}

/// A well-behaved client.
struct Client {
    socket: TcpStream,
    wire: ClientConnection,
    /// The xid (sequence number) of the last request.
    xid: i32,
}

impl Client {
    fn new(address: SocketAddr) -> Client {
        Client::with_timeout(address, 30_000)
    }

    /// Connects with a session timeout of `timeout_ms`.
    fn with_timeout(address: SocketAddr, timeout_ms: u32) -> Client {
        let mut client = Client {
            socket: connect(address),
            wire: ClientConnection::new(ServerId(1)),
            xid: 0,
        };
        client.transmit(&ClientFrame::Connect(ConnectRequest {
            last_zxid_seen: Zxid::ZERO,
            timeout_ms,
            session: SessionId::NONE,
            password: [0; 16],
            read_only: false,
        }));
        assert!(matches!(client.receive(), ServerFrame::Connected(_)));
        client
    }

    fn transmit(&mut self, frame: &ClientFrame) {
        self.wire.send(frame).expect("the frame can be encoded");
        let bytes = self.wire.take_output();
        self.socket
            .write_all(&bytes)
            .expect("the server is listening");
    }

    fn receive(&mut self) -> ServerFrame {
        let mut buffer = vec![0; 1 << 16];
        loop {
            if let Some(frame) = self.wire.poll_frame().expect("the input is valid") {
                return frame;
            }
            let bytes = self.socket.read(&mut buffer).expect("the server responds");
            assert!(bytes > 0, "the connection is closed");
            self.wire.receive(&buffer[..bytes]);
        }
    }

    fn next_request(&mut self, op: Op) -> ClientFrame {
        self.xid += 1;
        let xid = Xid(self.xid);
        ClientFrame::Request { xid, op }
    }

    fn call(&mut self, op: Op) -> OpResult {
        let request = self.next_request(op);
        self.transmit(&request);
        match self.receive() {
            ServerFrame::Reply { result, .. } => result,
            other => panic!("expected a reply, got {other:?}"),
        }
    }
}

/// Returns a request that creates `path` with `bytes` bytes of data.
fn create(path: &str, bytes: usize) -> Op {
    Op::Create {
        path: path.into(),
        data: Some(vec![7; bytes].into()),
        mode: CreateMode::Persistent,
        with_stat: false,
        acl: Acl::OPEN,
    }
}

fn read(path: &str) -> Op {
    let (path, watch) = (path.into(), false);
    Op::GetData { path, watch }
}

#[test]
fn idle_and_malformed_connections_do_not_affect_others() {
    with_server(ConnectionLimits::default(), |address| {
        let mut client = Client::new(address);
        let silent: Vec<TcpStream> = (0..200).map(|_| connect(address)).collect();
        // One client sends half a handshake, and another disconnects immediately.
        let mut half = connect(address);
        half.write_all(&[0, 0, 0, 44, 0, 0])
            .expect("the request is accepted");
        drop(connect(address));
        client
            .call(create("/a", 1))
            .expect("the request is accepted");
        for garbage in [
            &b"GET / HTTP/1.1\r\n\r\n"[..],
            &[0x7f, 0xff, 0xff, 0xff],
            &[0xff; 64],
            &[0, 0x10, 0, 0, 0],
            &[0, 0, 0, 3, 1, 2, 3],
        ] {
            let mut socket = connect(address);
            socket.write_all(garbage).expect("the request is accepted");
            assert!(is_closed(socket), "{garbage:?}");
        }
        let response = client.call(read("/a"));
        assert!(matches!(response, Ok(Reply::Data { .. })), "{response:?}");
        drop(silent);
    });
}

/// This test needs more file descriptors than the default soft limit allows, so it also verifies
/// that the limit is raised.
#[test]
fn a_thousand_clients_are_served_concurrently() {
    with_server(ConnectionLimits::of_this_process(), |address| {
        let mut clients: Vec<Client> = (0..1_000).map(|_| Client::new(address)).collect();
        clients[0]
            .call(create("/a", 1))
            .expect("the request is accepted");
        for client in &mut clients {
            let response = client.call(read("/a"));
            assert!(matches!(response, Ok(Reply::Data { .. })), "{response:?}");
        }
    });
}

/// The responses would total 400 MB. Backpressure must leave the requests in the client's socket
/// instead of buffering the responses.
#[test]
fn a_client_that_does_not_read_blocks_only_itself() {
    with_server(ConnectionLimits::default(), |address| {
        let mut client = Client::new(address);
        client
            .call(create("/large", 100_000))
            .expect("the node is created");
        let mut busy = Client::new(address);
        for _ in 0..4_000 {
            let request = busy.next_request(read("/large"));
            busy.transmit(&request);
        }
        for _ in 0..10 {
            client.call(read("/large")).expect("the server responds");
        }
        // Responses resume as soon as the client reads.
        assert!(matches!(busy.receive(), ServerFrame::Reply { .. }));
    });
}

/// A client that always has requests and responses pending must not starve the others.
#[test]
fn a_busy_client_does_not_starve_others() {
    with_server(ConnectionLimits::default(), |address| {
        let mut client = Client::with_timeout(address, 4_000);
        client
            .call(create("/a", 1))
            .expect("the request is accepted");
        let mut busy = Client::new(address);
        for _ in 0..5_000 {
            let request = busy.next_request(read("/a"));
            busy.wire.send(&request).expect("the frame can be encoded");
        }
        let (requests, mut writer) = (busy.wire.take_output(), busy.socket);
        let mut reader = writer.try_clone().expect("the socket can be cloned");
        std::thread::scope(|scope| {
            scope.spawn(move || while writer.write_all(&requests).is_ok() {});
            let (sender, received) = channel();
            let mut responses = vec![0; 1 << 20];
            let reader_thread = scope.spawn(move || {
                while received.try_recv().is_err()
                    && reader.read(&mut responses).is_ok_and(|bytes| bytes > 0)
                {}
                let _ = reader.shutdown(Shutdown::Both);
            });
            for _ in 0..20 {
                client.call(read("/a")).expect("the server responds");
            }
            assert!(
                !reader_thread.is_finished(),
                "the busy client is still served"
            );
            sender.send(()).expect("the reader is running");
        });
    });
}

/// Without a closing timeout this connection would leak, because neither its session nor its socket
/// produces another event.
#[test]
fn a_closing_connection_that_does_not_read_is_dropped() {
    let limits = ConnectionLimits {
        closing: Duration::ZERO,
        ..ConnectionLimits::default()
    };
    with_server(limits, |address| {
        let mut stalled = Client::new(address);
        stalled
            .call(create("/large", 1_000_000))
            .expect("the node is created");
        // More data than both socket buffers hold.
        for _ in 0..50 {
            let request = stalled.next_request(read("/large"));
            stalled.transmit(&request);
        }
        let close = stalled.next_request(Op::CloseSession);
        stalled.transmit(&close);
        // The server no longer reads, so these writes block until it closes the connection.
        let timeout = Some(Duration::from_secs(60));
        (stalled.socket.set_write_timeout(timeout)).expect("the timeout is nonzero");
        let ended = loop {
            stalled
                .wire
                .send(&ClientFrame::Ping)
                .expect("the frame can be encoded");
            if let Err(error) = stalled.socket.write_all(&stalled.wire.take_output()) {
                break error.kind();
            }
        };
        let closed = [ErrorKind::ConnectionReset, ErrorKind::BrokenPipe];
        assert!(closed.contains(&ended), "{ended}");
    });
}

/// Models a crashed client host that leaves the socket open. Session expiry must close the
/// connection.
#[test]
fn an_idle_connection_closes_when_its_session_expires() {
    with_server(ConnectionLimits::default(), |address| {
        let (client, mut other) = (Client::with_timeout(address, 1_000), Client::new(address));
        assert!(is_closed(client.socket));
        other
            .call(create("/a", 1))
            .expect("the client is still served");
    });
}

#[test]
fn excess_connections_are_closed_until_a_slot_is_free() {
    let limits = ConnectionLimits {
        connections: 2,
        ..ConnectionLimits::default()
    };
    let received = with_server(limits, |address| {
        let (mut client, second) = (Client::new(address), connect(address));
        assert!(
            is_closed(connect(address)),
            "the connection limit is reached"
        );
        client
            .call(create("/a", 1))
            .expect("the client is still served");
        second
            .shutdown(Shutdown::Write)
            .expect("the socket is open");
        assert!(is_closed(second));
        let mut next = Client::new(address);
        let exists = next.call(create("/a", 1));
        assert_eq!(exists, Err(ErrorCode::NodeExists));
    });
    let received = received.expect("a connection was rejected");
    assert!(
        received.starts_with("2 connections are open") && received.contains("`ulimit -Hn`"),
        "{received}"
    );
}

#[test]
fn handshakes_and_commands_time_out() {
    let limits = ConnectionLimits {
        handshake: Duration::ZERO,
        ..ConnectionLimits::default()
    };
    with_server_and_control(limits, |address, control| {
        assert!(is_closed(connect(address)), "an idle connection times out");
        assert!(is_closed(connect(control)), "an idle connection times out");
    });
}

#[test]
fn excess_control_connections_are_closed() {
    with_server_and_control(ConnectionLimits::default(), |_, control| {
        let mut silent: Vec<TcpStream> = (0..CLIENTS_MAX).map(|_| connect(control)).collect();
        assert!(
            is_closed(connect(control)),
            "the connection limit is reached"
        );
        let first = &mut silent[0];
        first
            .write_all(b"nonsense\r\n\r\n")
            .expect("the request is accepted");
        let mut response = String::new();
        first
            .read_to_string(&mut response)
            .expect("the server responds");
        assert!(response.starts_with("HTTP/1.1 400 "), "{response}");
    });
}

/// The arguments of `zabsim serve`.
#[derive(Parser)]
struct CommandLine {
    #[command(flatten)]
    arguments: Arguments,
}

/// Curator parses the advertised addresses from the configuration and connects to them.
#[test]
fn advertised_addresses_are_validated() {
    for good in ["10.0.0.1:2181", "zoo-1.example_net:2181", "[::1]:2181"] {
        assert!(is_address(good), "{good}");
    }
    for bad in [
        "zoo",
        ":2181",
        "zoo:",
        "zoo:0",
        "zoo:99999",
        "::1:2181",
        "[zoo]:1",
        "a;b:1",
        "a:1\nserver.4=b:2",
    ] {
        assert!(!is_address(bad), "{bad}");
    }
}

/// A writer that sends each write to a channel.
struct ChannelWriter(Sender<String>);

impl Write for ChannelWriter {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        let _ = self.0.send(String::from_utf8_lossy(text).into_owned());
        Ok(text.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Runs `serve` with `options` while `test` uses it, and saves the run to `out`. `test` receives
/// the JSON line with the addresses, and the stderr messages. Returns the exit code and the report.
fn run_serve(
    options: &[&str],
    out: &Path,
    test: impl FnOnce(&Value, Receiver<String>),
) -> (u8, Value) {
    let line = ["serve", "--port", "0", "--json", "--out"].map(OsStr::new);
    let options = options.iter().map(OsStr::new);
    let line = CommandLine::parse_from(line.into_iter().chain([out.as_os_str()]).chain(options));
    let (stop, (sender, received), (stderr_sender, stderr)) =
        (Stop::default(), channel(), channel());
    let code = std::thread::scope(|scope| {
        let served = scope.spawn(|| {
            let (mut text, mut diagnostics) = (ChannelWriter(sender), ChannelWriter(stderr_sender));
            let output = &mut Output::new(&mut text, &mut diagnostics);
            serve_until(&stop, &line.arguments, output)
        });
        let ready = received.recv().expect("the ensemble starts");
        test(
            &serde_json::from_str(&ready).expect("a line of JSON"),
            stderr,
        );
        stop.set();
        served
            .join()
            .expect("the server thread does not panic")
            .expect("the run was saved")
    });
    let report = received
        .iter()
        .find_map(|line| serde_json::from_str(&line).ok());
    (code, report.expect("the command printed a JSON report"))
}

fn address(text: &Value) -> SocketAddr {
    let text = text.as_str().expect("an address is text");
    text.parse().expect("an address")
}

/// When the recording is full, the command reports it, saves the checked part and keeps serving.
#[test]
fn clients_are_served_after_the_recording_is_full() {
    let temp_dir = tempfile::tempdir().expect("a temporary directory");
    let out = temp_dir.path().join("out");
    let (code, report) = run_serve(&["--record-limit", "1"], &out, |ready, stderr| {
        let mut client = Client::new(address(&ready["servers"][0]));
        for number in 0..2_000 {
            let create = create(&format!("/{number}"), 1);
            client.call(create).expect("the server responds");
        }
        let mut diagnostics = stderr.iter().map(|diagnostic| diagnostic + "\n");
        let mut until = |word: &str| {
            let mut found = diagnostics
                .by_ref()
                .skip_while(|diagnostic| !diagnostic.contains(word));
            found.next().expect("the message is printed")
        };
        assert!(until("reached its limit of 1 MiB").contains("no longer checked"));
        until("checked the recorded part (pass)");
        client
            .call(read("/1999"))
            .expect("the client is still served");
    });
    // A partly checked run does not pass.
    assert_eq!((code, &report["verdict"]), (6, &"undecided".into()));
    let ok = report["client_ops"]["ok"].as_u64().expect("a number");
    assert!((500..1_999).contains(&ok), "{ok} operations were checked");
    assert_eq!(report["clients"], 1);
    assert!(out.join("inputs.jsonl").exists() && out.join("history.jsonl").exists());

    // A served run cannot be regenerated from its seed, so overwriting it requires `--force`.
    let out_dir = out.to_str().expect("a UTF-8 path");
    let again = ["serve", "--port", "0", "--for", "1ms", "--out", out_dir];
    let mut stderr = Vec::new();
    let code = run_with(
        std::iter::once("zabsim").chain(again).map(Into::into),
        &mut Output::new(&mut Vec::new(), &mut stderr),
    );
    let stderr = String::from_utf8_lossy(&stderr);
    assert_eq!(code, 2, "{stderr}");
    assert!(stderr.contains("cannot be recreated"), "{stderr}");
}

/// `explain` describes the violation and does not suggest `shrink`, which rejects runs with
/// external clients.
#[test]
fn explain_describes_two_concurrent_holders_of_a_claim() {
    let temp_dir = tempfile::tempdir().expect("a temporary directory");
    let out = temp_dir.path().join("out");
    let (code, report) = run_serve(&[], &out, |ready, _| {
        for claim in ["claim office one", "claim office two"] {
            let mut control = connect(address(&ready["control"]));
            let length = claim.len();
            let request = format!(
                "POST / HTTP/1.1\r\n\
                 Host: localhost\r\n\
                 Content-Type: application/toml\r\n\
                 Zabsim-Control: 1\r\n\
                 Content-Length: {length}\r\n\
                 \r\n\
                 {claim}"
            );
            (control.write_all(request.as_bytes())).expect("the request is accepted");
            let mut response = String::new();
            (control.read_to_string(&mut response)).expect("the server responds");
            assert!(response.starts_with("HTTP/1.1 200 "), "{response}");
        }
    });
    assert_eq!(code, 1);
    assert_eq!(report["violation"]["check"], "one-holder");
    let stdout_of = |command: &str, code: u8| {
        let (mut text, mut diagnostics) = (Vec::new(), Vec::new());
        let output = &mut Output::new(&mut text, &mut diagnostics);
        let command = [
            "zabsim".into(),
            command.into(),
            out.clone().into_os_string(),
        ];
        assert_eq!(run_with(command, output), code);
        String::from_utf8(text).expect("valid UTF-8")
    };
    // `check` also accepts the run's directory.
    let checked = stdout_of("check", 1);
    assert!(checked.contains("NOT LEGAL (one-holder)"), "{checked}");
    let text = stdout_of("explain", 0);
    assert!(text.contains("one and two both hold \"office\""), "{text}");
    assert!(
        text.contains("zabsim report") && !text.contains("shrink"),
        "{text}"
    );
}
