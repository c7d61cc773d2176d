//! Tests external clients, which run outside the simulator and exchange ZooKeeper frames with it.
//! The tests cover their responses, their history, and replay from the recorded inputs.

mod claims;
mod record_limit;

use std::collections::BTreeMap;
use std::time::Duration;
use zabsim_simulator::Injected;
use zabsim_simulator::spec::{Action, Plan, Target, Unsynced};
use zabsim_simulator::{
    ConnectionId, ExternalInput, ExternalOutput, ExternalSettings, Live, RunOptions, RunOutcome,
    run, run_live, run_recorded,
};
use zabsim_types::run::Verdict;
use zabsim_types::{
    Acl, ClaimEnd, ClientFrame, ConnectReply, ConnectRequest, CreateMode, ErrorCode, HistoryEvent,
    HistoryKind, Op, Perms, Reply, ServerFrame, ServerId, SessionChange, SessionId, Time,
    WatchEvent, WatchKind, Xid, Zxid,
};

const SETTINGS: ExternalSettings = ExternalSettings {
    link_us: (0, 0),
    session_timeout_ms: Some((1_000, 60_000)),
    clock_start_us: Some(1_700_000_000_000_000),
    first_configuration: None,
    record_bytes_max: 1 << 20,
};

/// External clients that the test drives one frame at a time. The tests pass `Time::ZERO` as the
/// time of an input. That time is in the past, so the input applies immediately.
struct Clients<'a, 'w> {
    live: &'a mut Live<'w>,
    /// The frames that each connection has received and the test has not taken yet.
    received: BTreeMap<ConnectionId, Vec<ServerFrame>>,
    /// The connections that a server has closed or that have broken.
    closed: Vec<ConnectionId>,
}

impl<'a, 'w> Clients<'a, 'w> {
    /// Advances virtual time until all servers are serving.
    fn new(live: &'a mut Live<'w>) -> Clients<'a, 'w> {
        while !live.all_serve() {
            let next = live.next_at().expect("there is an election");
            live.advance(next);
        }
        Clients {
            live,
            received: BTreeMap::new(),
            closed: Vec::new(),
        }
    }

    /// Advances virtual time, and collects the frames and closed connections.
    fn advance_ms(&mut self, ms: u64) {
        let until = self.live.now().plus(ms * 1_000);
        self.live.advance(until);
        let mut outputs = Vec::new();
        self.live.take_outputs(&mut outputs);
        for output in outputs {
            match output {
                ExternalOutput::Frame(id, frame) => {
                    self.received.entry(id).or_default().push(frame)
                }
                ExternalOutput::Closed(id) | ExternalOutput::Broken(id) => {
                    self.closed.push(id);
                }
            }
        }
    }

    fn send_frame(&mut self, id: ConnectionId, frame: ClientFrame) {
        self.live.input(Time::ZERO, ExternalInput::Frame(id, frame));
    }

    /// Waits 100 ms and returns the frames that a connection received since the previous call.
    fn receive(&mut self, id: ConnectionId) -> Vec<ServerFrame> {
        self.advance_ms(100);
        self.received.remove(&id).unwrap_or_default()
    }

    /// Sends a request and returns its result.
    fn call(&mut self, id: ConnectionId, xid: i32, op: Op) -> Result<Reply, ErrorCode> {
        self.send_frame(id, request(xid, op));
        match self.receive(id).pop() {
            Some(ServerFrame::Reply {
                xid: reply_xid,
                result,
                ..
            }) => {
                assert_eq!(reply_xid, Xid(xid), "the reply has the client's xid");
                result
            }
            other => panic!("expected a reply, found {other:?}"),
        }
    }

    /// Opens a connection to `server`. Resumes `session`, or creates a new session if it is `None`.
    fn connect(
        &mut self,
        server: u8,
        session: Option<&ConnectReply>,
    ) -> (ConnectionId, ConnectReply) {
        let id = self.live.open(Time::ZERO, ServerId(server));
        self.send_frame(id, connect_frame(session));
        match self.receive(id).pop() {
            Some(ServerFrame::Connected(reply)) => (id, reply),
            other => panic!("expected a reply, found {other:?}"),
        }
    }
}

fn connect_frame(session: Option<&ConnectReply>) -> ClientFrame {
    ClientFrame::Connect(ConnectRequest {
        last_zxid_seen: Zxid::ZERO,
        timeout_ms: 10_000,
        session: session.map_or(SessionId::NONE, |reply| reply.session),
        password: session.map_or([0; 16], |reply| reply.password),
        read_only: false,
    })
}

fn request(xid: i32, op: Op) -> ClientFrame {
    ClientFrame::Request { xid: Xid(xid), op }
}

fn create(path: &str, mode: CreateMode) -> Op {
    Op::Create {
        path: path.into(),
        data: Some([1, 2].into()),
        mode,
        with_stat: false,
        acl: Acl::OPEN,
    }
}

/// Returns a `getData` request that also sets a watch.
fn read(path: &str) -> Op {
    Op::GetData {
        path: path.into(),
        watch: true,
    }
}

fn write(path: &str) -> Op {
    Op::SetData {
        path: path.into(),
        data: None,
        version: -1,
    }
}

/// Runs `drive` against three servers, and asserts that replaying the recorded inputs gives the
/// same run.
fn run_and_replay(drive: impl FnOnce(&mut Clients<'_, '_>) + Send + 'static) -> RunOutcome {
    let plan = Plan::of(3, 0);
    let outcome = run_live(
        &plan,
        7,
        Vec::new(),
        RunOptions::default(),
        SETTINGS,
        move |mut live| {
            drive(&mut Clients::new(&mut live));
        },
    );
    let inputs = outcome
        .inputs
        .clone()
        .expect("external clients are enabled");
    let again = run_recorded(&plan, 7, Vec::new(), RunOptions::default(), inputs);
    assert_eq!(again.report.trace_hash, outcome.report.trace_hash);
    assert_eq!(again.history, outcome.history);
    assert_eq!(again.report.verdict, outcome.report.verdict);
    outcome
}

fn assert_passes(outcome: &RunOutcome) {
    let report = &outcome.report;
    assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.violation);
}

/// Returns the number of items that a check examined.
fn examined(outcome: &RunOutcome, check: &str) -> u64 {
    let mut checks = outcome.report.checks.iter();
    checks
        .find(|report| report.name == check)
        .map_or(0, |report| report.examined)
}

/// The basic case: two clients and a watch, verified by the history checks.
#[test]
fn external_clients_are_checked_and_replayed() {
    let outcome = run_and_replay(|clients| {
        let (one, _) = clients.connect(1, None);
        let (two, _) = clients.connect(2, None);
        let created = clients.call(one, 1, create("/a", CreateMode::Persistent));
        let (path, stat) = ("/a".into(), None);
        assert_eq!(created, Ok(Reply::Created { path, stat }));
        let seen = clients.call(two, 5, read("/a"));
        assert!(matches!(seen, Ok(Reply::Data { .. })), "{seen:?}");
        clients.call(one, 2, write("/a")).expect("the node exists");
        let event = WatchEvent {
            kind: WatchKind::NodeDataChanged,
            path: "/a".into(),
        };
        let reported = clients.receive(two);
        assert!(
            matches!(&reported[..], [ServerFrame::Event { event: reported, .. }] if *reported == event),
            "{reported:?}"
        );
        let closed = clients.call(one, 3, Op::CloseSession);
        assert_eq!(closed, Ok(Reply::Closed));
        clients.advance_ms(1);
        assert_eq!(clients.closed, [one]);
    });
    assert_passes(&outcome);
    assert_eq!(outcome.report.client_ops.ok, 4);
    for check in [
        "linearizable-writes",
        "sessions",
        "watches",
        "snapshot-reads",
    ] {
        assert!(examined(&outcome, check) > 0, "{check} examined nothing");
    }
}

#[test]
fn server_clocks_start_at_the_configured_time() {
    let outcome = run_and_replay(|clients| {
        let (one, _) = clients.connect(1, None);
        clients
            .call(one, 1, create("/a", CreateMode::Persistent))
            .expect("the node is created");
        let Ok(Reply::Data { stat, .. }) = clients.call(one, 2, read("/a")) else {
            panic!("the node exists");
        };
        // Allow for the servers' clock offsets and the time that the election took.
        let since_ms = stat.ctime - 1_700_000_000_000;
        assert!((-1_000..10_000).contains(&since_ms), "{since_ms} ms");
    });
    assert_passes(&outcome);
}

#[test]
fn invalid_faults_are_rejected_before_injection() {
    let outcome = run_and_replay(|clients| {
        let target = |server| Target::Server(ServerId(server));
        let flap = |us| Action::Flap {
            between: target(1),
            and: target(2),
            down_us: us,
            up_us: us,
        };
        let pause = |server| Action::Pause {
            target: target(server),
        };
        let validate = |action, lasts| clients.live.validate(&action, lasts);
        assert_eq!(validate(pause(3), Some(Duration::from_secs(1))), Ok(()));
        assert_eq!(validate(flap(1_000), None), Ok(()));
        assert!(validate(pause(9), None).is_err_and(|problem| problem.to_string().contains("s9")));
        assert!(validate(flap(0), None).is_err());
        assert!(validate(pause(1), Some(Duration::ZERO)).is_err());
    });
    assert_passes(&outcome);
}

#[test]
fn a_run_without_external_clients_is_unchanged() {
    let mut plan = Plan::of(3, 0);
    plan.safety_us = 5_000_000;
    let plain = run(&plan, 7, Vec::new(), RunOptions::default());
    let settings = ExternalSettings {
        link_us: (0, 0),
        session_timeout_ms: None,
        clock_start_us: None,
        first_configuration: None,
        record_bytes_max: 1 << 20,
    };
    let live_run = run_live(
        &plan,
        7,
        Vec::new(),
        RunOptions::default(),
        settings,
        |mut live| {
            live.advance(Time(5_000_000));
        },
    );
    assert_eq!(plain.report.trace_hash, live_run.report.trace_hash);
    assert!(plain.inputs.is_none() && live_run.inputs.is_some());
}

/// With Netty, the Java client sends requests before the handshake has completed.
#[test]
fn early_requests_wait_for_the_session() {
    let outcome = run_and_replay(|clients| {
        let id = clients.live.open(Time::ZERO, ServerId(1));
        clients.send_frame(id, connect_frame(None));
        clients.send_frame(id, request(1, create("/a", CreateMode::Ephemeral)));
        clients.send_frame(id, ClientFrame::Ping);
        let received = clients.receive(id);
        assert!(
            matches!(
                &received[..],
                [
                    ServerFrame::Connected(_),
                    ServerFrame::Reply { result: Ok(_), .. },
                    ServerFrame::Pong { .. }
                ]
            ),
            "{received:?}"
        );
    });
    assert_passes(&outcome);
}

/// Watches survive a reconnect only if the client sends them again, which kazoo does not.
#[test]
fn watches_survive_if_the_client_restores_them() {
    let outcome = run_and_replay(|clients| {
        let (other, _) = clients.connect(1, None);
        clients
            .call(other, 1, create("/a", CreateMode::Persistent))
            .expect("create succeeds");
        clients
            .call(other, 2, create("/b", CreateMode::Persistent))
            .expect("create succeeds");
        let (restoring, restoring_session) = clients.connect(2, None);
        let (not_restoring, not_restoring_session) = clients.connect(2, None);
        for id in [restoring, not_restoring] {
            clients.call(id, 1, read("/a")).expect("the read succeeds");
            clients.call(id, 2, read("/b")).expect("the read succeeds");
            clients.live.input(Time::ZERO, ExternalInput::Close(id));
        }
        clients
            .call(other, 3, write("/a"))
            .expect("setData succeeds");
        let (restoring, _) = clients.connect(3, Some(&restoring_session));
        clients.send_frame(
            restoring,
            ClientFrame::SetWatches {
                relative: Zxid::new(1, 5),
                data: vec!["/a".into(), "/b".into()],
                exists: Vec::new(),
                child: Vec::new(),
                persistent: Vec::new(),
                recursive: Vec::new(),
            },
        );
        let received = clients.receive(restoring);
        assert!(
            matches!(
                &received[..],
                [ServerFrame::Event { zxid: None, event }, ServerFrame::WatchesSet { .. }]
                    if &*event.path == "/a"
            ),
            "{received:?}"
        );
        let (not_restoring, _) = clients.connect(3, Some(&not_restoring_session));
        clients
            .call(not_restoring, 1, read("/a"))
            .expect("the read succeeds");
        clients
            .call(other, 4, write("/b"))
            .expect("setData succeeds");
        assert_eq!(clients.receive(restoring).len(), 1, "the watch on /b fires");
        assert_eq!(clients.receive(not_restoring), [], "no watch fires");
    });
    assert_passes(&outcome);
    let reattached = |event: &&HistoryEvent| {
        matches!(
            event.kind,
            HistoryKind::Session {
                change: SessionChange::Connected {
                    reattached: true,
                    conn: 2,
                    ..
                }
            }
        )
    };
    assert_eq!(outcome.history.iter().filter(reattached).count(), 2);
}

/// Credentials belong to a connection, so a client must authenticate again after a reconnect.
#[test]
fn credentials_do_not_survive_a_reconnect() {
    let outcome = run_and_replay(|clients| {
        let (id, session) = clients.connect(1, None);
        let add_auth = || Op::AddAuth {
            scheme: "digest".into(),
            auth: "me:secret".into(),
        };
        // ZooKeeper's clients send authentication requests with the xid -4.
        clients.call(id, -4, add_auth()).expect("addAuth succeeds");
        let mut guarded = create("/mine", CreateMode::Persistent);
        if let Op::Create { acl, .. } = &mut guarded {
            *acl = Acl::one(Perms::ALL, "auth", "");
        }
        clients.call(id, 1, guarded).expect("create succeeds");
        clients
            .call(id, 2, read("/mine"))
            .expect("access is granted");
        clients.live.input(Time::ZERO, ExternalInput::Close(id));
        let (id, _) = clients.connect(1, Some(&session));
        assert_eq!(clients.call(id, 1, read("/mine")), Err(ErrorCode::NoAuth));
        clients.call(id, -4, add_auth()).expect("addAuth succeeds");
        clients
            .call(id, 2, read("/mine"))
            .expect("access is granted again");
    });
    assert_passes(&outcome);
}

#[test]
fn an_unknown_session_is_rejected_without_a_violation() {
    let outcome = run_and_replay(|clients| {
        let (_, session) = clients.connect(1, None);
        let of_another_run = ConnectReply {
            session: SessionId(0x7777),
            ..session.clone()
        };
        let wrong_password = ConnectReply {
            password: [3; 16],
            ..session
        };
        for session in [of_another_run, wrong_password] {
            let (id, refused) = clients.connect(2, Some(&session));
            assert_eq!((refused.timeout_ms, refused.session), (0, SessionId::NONE));
            clients.advance_ms(1);
            assert!(clients.closed.contains(&id));
        }
    });
    assert_passes(&outcome);
}

/// If a session resumes on a second connection, writes on the first no longer succeed.
#[test]
fn a_session_on_two_connections_belongs_to_the_newer_one() {
    let outcome = run_and_replay(|clients| {
        let (old, session) = clients.connect(1, None);
        clients
            .call(old, 1, create("/a", CreateMode::Ephemeral))
            .expect("create succeeds");
        let (new, _) = clients.connect(2, Some(&session));
        clients.call(new, 1, write("/a")).expect("setData succeeds");
        assert!(
            clients.call(old, 2, read("/a")).is_ok(),
            "reads still succeed"
        );
        clients.send_frame(old, request(3, write("/a")));
        let is_done =
            |frame: &ServerFrame| matches!(frame, ServerFrame::Reply { result: Ok(_), .. });
        assert!(
            !clients.receive(old).iter().any(is_done),
            "the write does not succeed"
        );
        clients
            .call(new, 2, Op::CloseSession)
            .expect("the new connection owns the session");
    });
    assert_passes(&outcome);
}

/// An idle client's session expires, and the client is notified when it reconnects.
#[test]
fn an_idle_session_expires() {
    let outcome = run_and_replay(|clients| {
        let (id, session) = clients.connect(1, None);
        clients
            .call(id, 1, create("/e", CreateMode::Ephemeral))
            .expect("create succeeds");
        clients.advance_ms(12_000);
        assert_eq!(clients.closed, [id]);
        let (_, reported) = clients.connect(2, Some(&session));
        assert_eq!(reported.timeout_ms, 0);
        let (other, _) = clients.connect(2, None);
        assert_eq!(clients.call(other, 1, read("/e")), Err(ErrorCode::NoNode));
    });
    assert_passes(&outcome);
    let expired = |event: &HistoryEvent| {
        let change = SessionChange::Expired;
        event.kind == HistoryKind::Session { change }
    };
    assert!(outcome.history.iter().any(expired));
}

#[test]
fn a_requested_fault_is_part_of_the_run() {
    let outcome = run_and_replay(|clients| {
        let leads_first = clients.live.leader() == Some(ServerId(1));
        let server = if leads_first { 2 } else { 1 };
        let (id, session) = clients.connect(server, None);
        let leader = Target::Leader;
        let crash = Action::Crash {
            target: leader,
            after_effects: 0,
            unsynced: Unsynced::Drawn,
        };
        let fault = ExternalInput::Fault(crash, Some(Duration::from_secs(1)));
        let reported = clients.live.input(Time::ZERO, fault);
        assert!(
            reported.is_some_and(
                |reported| matches!(reported, Injected::Applied(text) if text.contains("crashes"))
            ),
            "the result describes the fault"
        );
        clients.advance_ms(5_000);
        assert_eq!(clients.closed, [id], "its server has lost the leader");
        let (id, _) = clients.connect(server, Some(&session));
        clients
            .call(id, 9, create("/after", CreateMode::Persistent))
            .expect("there is a new leader");
    });
    assert_passes(&outcome);
    assert_eq!(outcome.report.faults.len(), 1);
    assert_eq!(outcome.report.elections, 2);
}

/// Once its session has closed, a client's history is not checked again. The cost of checking one
/// test of a suite therefore does not depend on the tests before it.
#[test]
fn finished_sessions_are_not_checked_again() {
    let outcome = run_and_replay(|clients| {
        let mut examined = Vec::new();
        for turn in 1..=3 {
            let (id, _) = clients.connect(turn, None);
            let path = format!("/{turn}");
            clients
                .call(id, 1, create(&path, CreateMode::Persistent))
                .expect("create succeeds");
            clients.call(id, 2, read(&path)).expect("the read succeeds");
            let (reports, is_over) = clients.live.check_since(Time::ZERO);
            assert!(!is_over, "a session is still open");
            examined.push(reports.iter().map(|report| report.examined).sum::<u64>());
            clients
                .call(id, 3, Op::CloseSession)
                .expect("the session closes");
            let (reports, is_over) = clients.live.check_since(Time::ZERO);
            assert!(
                is_over && reports.iter().all(|report| report.ok()),
                "{reports:?}"
            );
        }
        assert_eq!(examined, [examined[0]; 3]);
    });
    assert_passes(&outcome);
}

/// A stall, which holds a client's requests, also applies to the client's next connection. The
/// simulator recognizes the client by its session ID, before the connect request reaches a server.
#[test]
fn a_stall_survives_a_reconnect() {
    let outcome = run_and_replay(|clients| {
        let (_, session) = clients.connect(1, None);
        let stalled = vec![1];
        let stall = ExternalInput::Fault(Action::ClientStall { clients: stalled }, None);
        let reported = clients.live.input(Time::ZERO, stall);
        assert_eq!(
            reported,
            Some(Injected::Applied("holds requests from c1".into()))
        );
        let again = clients.live.open(Time::ZERO, ServerId(2));
        clients.send_frame(again, connect_frame(Some(&session)));
        assert_eq!(clients.receive(again), []);
        let (_, other) = clients.connect(2, None);
        assert_ne!(other.session, session.session);
        let heal = ExternalInput::Fault(Action::Heal, None);
        clients.live.input(Time::ZERO, heal);
        assert!(matches!(
            &clients.receive(again)[..],
            [ServerFrame::Connected(_)]
        ));
    });
    assert_passes(&outcome);
}

/// The simulator assigns a placeholder client to each new connection. A reconnect leaves its
/// placeholder unused, and a later connection reuses it. A fault on all clients must affect that
/// later connection too.
#[test]
fn a_fault_on_all_clients_also_affects_new_clients() {
    let outcome = run_and_replay(|clients| {
        let (first, session) = clients.connect(1, None);
        clients.live.input(Time::ZERO, ExternalInput::Close(first));
        clients.connect(2, Some(&session));
        let all_clients = Vec::new;
        for action in [
            Action::ClientCut {
                clients: all_clients(),
            },
            Action::ClientStall {
                clients: all_clients(),
            },
        ] {
            let fault = ExternalInput::Fault(action, None);
            clients.live.input(Time::ZERO, fault);
            for server in [1, 3] {
                let newcomer = clients.live.open(Time::ZERO, ServerId(server));
                clients.send_frame(newcomer, connect_frame(None));
                clients.advance_ms(500);
                assert_eq!(clients.receive(newcomer), []);
            }
            let heal = ExternalInput::Fault(Action::Heal, None);
            clients.live.input(Time::ZERO, heal);
            clients.advance_ms(2_000);
            clients.connect(3, None);
        }
    });
    assert_passes(&outcome);
}
