//! Tests the control API as a user's test suite would use it: through the control port, with
//! clients that stay connected. Time advances only in explicit steps.

mod four_letter_words;
mod reset;

use super::http;
use crate::serve::served::{Served, serve_in_steps};
use serde_json::Value;
use std::io::{Read, Write};
use std::net::TcpStream;
use std::time::Duration;
use zab::{Bug, InjectedBugs};
use zabsim_simulator::spec::Plan;
use zabsim_support::nonblocking;
use zabsim_types::{
    Acl, ClientFrame, ConnectRequest, CreateMode, ErrorCode, Op, OpResult, ServerFrame, ServerId,
    SessionId, Xid, Zxid,
};
use zabsim_wire::ClientConnection;

/// The virtual time by which a test advances the clock while it waits for a response.
const STEP: Duration = Duration::from_millis(1);

/// A test client connected to the first server.
struct TestClient<'a> {
    served: &'a Served,
    socket: TcpStream,
    wire: ClientConnection,
    session: SessionId,
    /// The xid (sequence number) of the last request.
    xid: i32,
}

impl<'a> TestClient<'a> {
    /// Connects and sends the handshake without waiting for the response.
    fn begin(served: &'a Served, session: SessionId) -> TestClient<'a> {
        let socket = TcpStream::connect(served.servers[0]).expect("the server is listening");
        socket
            .set_nonblocking(true)
            .expect("the socket mode can be set");
        let mut test_client = TestClient {
            served,
            socket,
            wire: ClientConnection::new(ServerId(1)),
            session,
            xid: 0,
        };
        test_client.transmit(&ClientFrame::Connect(ConnectRequest {
            last_zxid_seen: Zxid::ZERO,
            timeout_ms: 60_000,
            session,
            password: [0; 16],
            read_only: false,
        }));
        test_client
    }

    /// Connects, and waits until a new session is established.
    fn new(served: &'a Served) -> TestClient<'a> {
        let mut test_client = TestClient::begin(served, SessionId::NONE);
        let ServerFrame::Connected(reply) = test_client.receive() else {
            panic!("expected a connect response");
        };
        test_client.session = reply.session;
        test_client
    }

    fn transmit(&mut self, frame: &ClientFrame) {
        self.wire.send(frame).expect("the frame can be encoded");
        let bytes = self.wire.take_output();
        self.socket
            .write_all(&bytes)
            .expect("the server is listening");
    }

    /// Returns the next frame if one has arrived.
    fn try_receive(&mut self) -> Option<ServerFrame> {
        let mut buffer = [0; 1 << 16];
        loop {
            if let Some(frame) = self.wire.poll_frame().expect("the input is valid") {
                return Some(frame);
            }
            let read = nonblocking::read(&mut self.socket, &mut buffer);
            self.wire.receive(read.expect("the connection is open")?);
        }
    }

    /// Advances time until the next frame arrives. Panics after 10 s of virtual time.
    fn receive(&mut self) -> ServerFrame {
        for _ in 0..10_000 {
            if let Some(frame) = self.try_receive() {
                return frame;
            }
            self.served.pass(STEP);
        }
        panic!("no response within 10 s");
    }

    fn send_request(&mut self, op: Op) {
        self.xid += 1;
        let xid = Xid(self.xid);
        self.transmit(&ClientFrame::Request { xid, op });
    }

    fn call(&mut self, op: Op) -> OpResult {
        self.send_request(op);
        match self.receive() {
            ServerFrame::Reply { result, .. } => result,
            other => panic!("expected a reply, got {other:?}"),
        }
    }
}

fn create(path: &str, mode: CreateMode) -> Op {
    Op::Create {
        path: path.into(),
        data: None,
        mode,
        with_stat: false,
        acl: Acl::OPEN,
    }
}

fn set(path: &str, version: i32) -> Op {
    Op::SetData {
        path: path.into(),
        data: None,
        version,
    }
}

fn exists(path: &str) -> Op {
    let (path, watch) = (path.into(), false);
    Op::Exists { path, watch }
}

/// Sends a command that completes immediately, and returns its response.
fn send_command(served: &Served, command: &str) -> Value {
    let response = http::send_command(served.control, command).expect("the server is listening");
    serde_json::from_str(&response).expect("the response is JSON")
}

/// Sends a command, asserts that it succeeds and returns its message.
#[track_caller]
fn assert_done(served: &Served, command: &str) -> String {
    let response = send_command(served, command);
    let done = response["done"].as_str();
    done.unwrap_or_else(|| panic!("{command}: {response}"))
        .into()
}

/// Sends a command and advances time until it completes.
fn send_and_wait(served: &Served, command: &str) -> Value {
    std::thread::scope(|scope| {
        let response = scope.spawn(|| send_command(served, command));
        while !response.is_finished() {
            served.pass(10 * STEP);
        }
        response.join().expect("the server responds")
    })
}

/// Runs `test` between the commands `begin` and `end`. Returns the verdict, the violated check
/// (empty if there is none) and whether claims were checked.
fn run_test(served: &Served, name: &str, test: impl FnOnce()) -> (String, String, bool) {
    assert_done(served, &format!("begin {name}"));
    test();
    let response = send_command(served, "end");
    let word = |value: &Value| value.as_str().unwrap_or_default().to_string();
    let check = word(&response["violation"]["check"]);
    let holders = response["holders_judged"].as_bool();
    (
        word(&response["verdict"]),
        check,
        holders.expect("the field is present"),
    )
}

/// Builds the expected result of [`run_test`]. `holders` is whether claims were checked.
fn expected(verdict: &str, check: &str, holders: bool) -> (String, String, bool) {
    (verdict.into(), check.into(), holders)
}

#[test]
fn each_test_has_its_own_verdict_while_a_client_stays_connected() {
    let run = serve_in_steps(
        |_| {},
        1,
        |served| {
            let mut client = TestClient::new(served);
            let claim_as_both = |who: [&str; 2]| {
                for who in who {
                    assert_done(served, &format!("claim office {who}"));
                }
            };
            let fails = expected("fail", "one-holder", true);
            assert_eq!(
                run_test(served, "first", || claim_as_both(["one", "two"])),
                fails
            );
            let second = run_test(served, "second", || {
                assert_done(served, "claim office two");
                assert_done(served, "release office two");
            });
            assert_eq!(second, expected("pass", "", true));
            let no_claims = run_test(served, "third", || {
                client
                    .call(create("/a", CreateMode::Persistent))
                    .expect("the node is created");
            });
            assert_eq!(no_claims, expected("pass", "", false));
            assert_eq!(
                run_test(served, "fourth", || claim_as_both(["one", "three"])),
                fails
            );
            // Claims made before a test still count during it.
            claim_as_both(["one", "two"]);
            assert_eq!(run_test(served, "fifth", || {}), fails);
        },
    );
    let ((), finished) = run.expect("the ensemble starts");
    assert_eq!(finished.report.verdict.word(), "fail");
}

/// The injected bug makes servers ignore the version in `setData`.
#[test]
fn a_server_bug_in_one_test_does_not_fail_another() {
    let with_bug = |plan: &mut Plan| plan.bugs = InjectedBugs::from_bugs(&[Bug::VersionNotChecked]);
    let run = serve_in_steps(with_bug, 1, |served| {
        let mut client = TestClient::new(served);
        client
            .call(create("/a", CreateMode::Persistent))
            .expect("the node is created");
        let mut test = |name, version| {
            run_test(served, name, || {
                client
                    .call(set("/a", version))
                    .expect("the write succeeds with any version");
                client.call(exists("/a")).expect("the node exists");
            })
        };
        let fails = expected("fail", "linearizable-writes", false);
        let passes = expected("pass", "", false);
        assert_eq!(test("first", 0), passes);
        assert_eq!(test("second", 7), fails);
        assert_eq!(test("third", 2), passes);
        assert_eq!(test("fourth", 2), fails);
        assert_eq!(test("fifth", -1), passes);
    });
    run.expect("the ensemble starts");
}

/// A client can be identified by its number, its session or an ephemeral node that it owns.
#[test]
fn external_clients_can_be_cut_off_delayed_and_stalled() {
    let run = serve_in_steps(
        |_| {},
        1,
        |served| {
            let (mut one, mut other) = (TestClient::new(served), TestClient::new(served));
            one.call(create("/one", CreateMode::Ephemeral))
                .expect("the node is created");
            let session = format!("{:#x}", one.session.0);
            for fault in [
                "client_stall = [1]".to_string(),
                "client_stall = \"/one\"".to_string(),
                format!("client_stall = \"{session}\""),
                format!("client_cut = [\"{session}\"]"),
                "client_pause = \"/one\"".to_string(),
                "client_stall = \"any\"".to_string(),
            ] {
                let message = assert_done(served, &fault);
                assert!(message.contains("c1"), "{fault}: {message}");
                one.send_request(create("/late", CreateMode::Persistent));
                served.pass(100 * STEP);
                assert_eq!(one.try_receive(), None, "{fault}");
                if !fault.contains("any") {
                    let result = other.call(exists("/late"));
                    assert_eq!(result, Err(ErrorCode::NoNode), "{fault}");
                }
                assert_done(served, "heal = true");
                assert!(
                    matches!(one.receive(), ServerFrame::Reply { .. }),
                    "{fault}"
                );
                let delete = Op::Delete {
                    path: "/late".into(),
                    version: -1,
                };
                other.call(delete).expect("the node exists");
            }
            assert_done(served, "client_delay = \"/one\"\nextra = \"50ms\"");
            one.send_request(exists("/one"));
            // Deliver the request without advancing time.
            served.pass(Duration::ZERO);
            served.pass(99 * STEP);
            assert_eq!(
                one.try_receive(),
                None,
                "the delay applies in both directions"
            );
            served.pass(2 * STEP);
            assert!(one.try_receive().is_some());
            assert_done(served, "heal = true");
            // A client that connects during the stall is accepted but gets no response either.
            assert_done(served, "client_stall = \"any\"");
            let mut late = TestClient::begin(served, SessionId::NONE);
            served.pass(5_000 * STEP);
            assert_eq!(late.try_receive(), None);
            assert_done(served, "heal = true");
            assert!(matches!(late.receive(), ServerFrame::Connected(_)));
        },
    );
    let ((), finished) = run.expect("the ensemble starts");
    assert_eq!(finished.report.verdict.word(), "pass");
}

#[test]
fn a_fault_without_a_target_is_rejected_with_a_reason() {
    let run = serve_in_steps(
        |_| {},
        1,
        |served| {
            let refused = |command: &str, reason: &str| {
                let response = send_command(served, command);
                let error = response["error"].as_str().unwrap_or_default();
                assert!(error.contains(reason), "{command}: {response}");
            };
            refused("client_cut = \"0x77\"", "session 0x77 is not open");
            refused(
                "client_cut = \"/none\"",
                "no ephemeral node exists at /none",
            );
            refused("client_cut = \"worker\"", "the path of an ephemeral node");
            refused(
                "client_clock_jump = \"/none\"\nby = \"1s\"",
                "the clock of an external client",
            );
            let mut test_client = TestClient::new(served);
            test_client
                .call(Op::CloseSession)
                .expect("the session closes");
            refused("client_move = [1]", "no target matches");
            // A fault that the ensemble cannot survive is rejected too.
            assert_done(served, "wipe = \"s1\"");
            refused("wipe = \"s2\"", "exceed the ensemble's fault tolerance");
        },
    );
    let report = run.expect("the ensemble starts").1.report;
    assert!(report.untriggered.is_empty(), "{:?}", report.untriggered);
    let reasons: Vec<&str> = report.refused.iter().map(|it| &*it.reason).collect();
    assert_eq!(reasons[0], "no target matches");
    assert!(reasons[1].contains("exceed the ensemble's fault tolerance"));
    assert_eq!(reasons.len(), 2);
}

/// A connection on which a four-letter word (an admin command) was sent.
struct FourLetterRequest(TcpStream);

impl FourLetterRequest {
    fn send_ruok(served: &Served, server: usize) -> FourLetterRequest {
        let mut socket =
            TcpStream::connect(served.servers[server]).expect("the server is listening");
        socket
            .set_nonblocking(true)
            .expect("the socket mode can be set");
        socket.write_all(b"ruok").expect("the request is accepted");
        FourLetterRequest(socket)
    }

    /// Returns what the server has sent so far, without blocking.
    fn response(&mut self) -> String {
        let mut response = String::new();
        let _ = self.0.read_to_string(&mut response);
        response
    }
}

#[test]
fn a_paused_server_neither_responds_nor_leads() {
    let run = serve_in_steps(
        |_| {},
        1,
        |served| {
            let leads = |command: &str| {
                let response = send_and_wait(served, command);
                let message = response["done"].as_str().unwrap_or_default();
                message.strip_suffix(" leads").map(str::to_string)
            };
            let first = leads("wait leader").expect("a server leads");
            let index = usize::from(first.as_bytes()[1] - b'1');
            assert_done(served, "pause = \"leader\"");
            let mut word = FourLetterRequest::send_ruok(served, index);
            let second = leads("wait leader").expect("a new leader is elected");
            assert_ne!(second, first);
            served.pass(100 * STEP);
            assert_eq!(word.response(), "");
            let mut other = FourLetterRequest::send_ruok(served, (index + 1) % 3);
            served.pass(STEP);
            assert_eq!(other.response(), "imok");
            assert_done(served, "heal = true");
            served.pass(STEP);
            assert_eq!(word.response(), "imok");
            // A partitioned leader does not count as the leader either, even before it notices.
            send_and_wait(served, "wait calm");
            assert_done(served, "partition = [[\"leader\"], [\"rest\"]]");
            assert_ne!(leads("wait leader"), Some(second));
        },
    );
    run.expect("the ensemble starts");
}
