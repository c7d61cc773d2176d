//! Tests hints, which warn about questionable uses of ZooKeeper. Each test checks that a misuse
//! raises a hint, and that similar but correct requests do not. The tests send the programs'
//! requests themselves, so they need no processes.

use zabsim_simulator::spec::{Hint, HintLevel, Plan};
use zabsim_simulator::{
    ConnectionId, ExternalInput, ExternalOutput, ExternalSettings, HostEvent, Live, ProgramEnd,
    ProgramEvent, RunOptions, run_live,
};
use zabsim_types::CreateMode::{Ephemeral, EphemeralSequential, Persistent, PersistentSequential};
use zabsim_types::run::{RunReport, Verdict};
use zabsim_types::{
    Acl, ClientFrame, ConnectRequest, CreateMode, Op, ProgramId, ServerFrame, ServerId, SessionId,
    Time, Xid, Zxid,
};

/// The number of program copies: one lock holder and eight contenders, which is the fewest that
/// raise `Hint::Herd`.
const HOSTS: u32 = 9;

/// The copies of one program, each with a session. Hosts are numbered from 0.
struct Hosts<'a, 'b> {
    live: &'a mut Live<'b>,
    /// Each host's current connection, and the request that resumes its session.
    sessions: Vec<(ConnectionId, ConnectRequest)>,
}

/// The connect request that creates a session.
const NEW_SESSION: ConnectRequest = ConnectRequest {
    last_zxid_seen: Zxid::ZERO,
    timeout_ms: 5_000,
    session: SessionId::NONE,
    password: [0; 16],
    read_only: false,
};

impl Hosts<'_, '_> {
    fn input(&mut self, input: ExternalInput) {
        self.live.input(self.live.now(), input);
    }

    /// Reports an event of the program on `host` to the simulator.
    fn event(&mut self, host: usize, event: impl Into<ProgramEvent>) {
        self.input(ExternalInput::Program(
            ProgramId(host as u32 + 1),
            event.into(),
        ));
    }

    fn send(&mut self, host: usize, frame: ClientFrame) {
        self.input(ExternalInput::Frame(self.sessions[host].0, frame));
    }

    /// Advances virtual time, and sends pings to keep the connected sessions alive.
    fn wait(&mut self, tenths_of_seconds: u32) {
        for _ in 0..tenths_of_seconds {
            (0..self.sessions.len()).for_each(|host| self.send(host, ClientFrame::Ping));
            self.live.advance(self.live.now().plus(100_000));
        }
    }

    /// Sends a request from `host`, and waits 100 ms.
    fn request(&mut self, host: usize, op: Op) {
        self.send(host, ClientFrame::Request { xid: Xid(1), op });
        self.wait(1);
    }

    /// Sends a request, and reconnects before the reply arrives.
    fn lose_reply(&mut self, host: usize, op: Op) {
        self.send(host, ClientFrame::Request { xid: Xid(1), op });
        self.reconnect(host);
    }

    /// Replaces the connection of `host`, and resumes or creates its session.
    fn reconnect(&mut self, host: usize) {
        self.input(ExternalInput::Close(self.sessions[host].0));
        self.wait(1);
        let program = ProgramId(host as u32 + 1);
        self.sessions[host].0 = self.live.connect(self.live.now(), program, ServerId(1));
        self.send(host, ClientFrame::Connect(self.sessions[host].1.clone()));
        self.wait(1);
        let mut outputs = Vec::new();
        self.live.take_outputs(&mut outputs);
        let reply = outputs.into_iter().find_map(|output| match output {
            ExternalOutput::Frame(_, ServerFrame::Connected(reply)) => Some(reply),
            _ => None,
        });
        let (reply, request) = (
            reply.expect("the server responds"),
            &mut self.sessions[host].1,
        );
        (request.session, request.password) = (reply.session, reply.password);
    }

    /// Opens a new session, and leaves the old one to expire.
    fn replace_session(&mut self, host: usize) {
        self.sessions[host].1 = NEW_SESSION;
        self.reconnect(host);
    }
}

/// Connects all hosts, creates `/app`, and runs `script` followed by 25 fault-free seconds.
fn run(script: impl FnOnce(&mut Hosts<'_, '_>) + Send + 'static) -> RunReport {
    let settings = ExternalSettings {
        link_us: (100, 200),
        session_timeout_ms: Some((5_000, 5_000)),
        clock_start_us: None,
        first_configuration: None,
        record_bytes_max: 1 << 30,
    };
    let drive = |live: &mut Live<'_>| {
        live.advance(Time::from_ms(3_000));
        let sessions = vec![(ConnectionId(0), NEW_SESSION); HOSTS as usize];
        let mut hosts = Hosts { live, sessions };
        for host in 0..HOSTS as usize {
            hosts.event(
                host,
                HostEvent::Declared {
                    name: format!("app-{host}"),
                    program: "app".into(),
                    protected: false,
                    delays_faults: false,
                },
            );
            hosts.event(host, ProgramEvent::Starts(format!("app-{host}")));
            hosts.reconnect(host);
        }
        hosts.request(0, create("/app", Persistent));
        script(&mut hosts);
        hosts.live.heal();
        hosts.wait(250);
    };
    run_live(
        &Plan::of(1, 0),
        1,
        Vec::new(),
        RunOptions::default(),
        settings,
        |mut live| drive(&mut live),
    )
    .report
}

/// A sequence of requests and events that a test performs.
type Script = fn(&mut Hosts<'_, '_>);

/// Runs `start` followed by each case's script. A case marked `true` must raise only `hint`, and a
/// case marked `false` must raise no hint.
#[track_caller]
fn assert_raised(hint: Hint, start: Script, cases: &[(bool, Script)]) {
    for (index, &(is_raised, rest)) in cases.iter().enumerate() {
        let report = run(move |hosts| {
            start(hosts);
            rest(hosts);
        });
        assert_eq!(report.violation, None, "case {index}");
        let raised: Vec<Hint> = Hint::warnings(&report).map(|(hint, _)| hint).collect();
        assert_eq!(raised, is_raised.then_some(hint).as_slice(), "case {index}");
    }
}

fn create(path: &str, mode: CreateMode) -> Op {
    Op::Create {
        path: path.into(),
        data: None,
        mode,
        with_stat: false,
        acl: Acl::default(),
    }
}

fn delete(path: &str) -> Op {
    Op::Delete {
        path: path.into(),
        version: -1,
    }
}

/// Returns an `exists` request that also sets a watch.
fn exists(path: &str) -> Op {
    Op::Exists {
        path: path.into(),
        watch: true,
    }
}

/// Returns a `getChildren` request for `/app`.
fn children(watch: bool) -> Op {
    Op::GetChildren {
        path: "/app".into(),
        watch,
        with_stat: false,
    }
}

#[test]
fn a_retried_create_duplicates_a_queue_item() {
    assert_raised(
        Hint::RetriedCreate,
        |app| app.lose_reply(0, create("/app/a", PersistentSequential)),
        &[
            (true, |app| {
                app.request(0, create("/app/a", PersistentSequential))
            }),
            // Repeating a create that was acknowledged is legitimate, as in an ID generator.
            (false, |app| {
                app.request(0, create("/app/a", PersistentSequential));
                app.request(0, create("/app/a", PersistentSequential));
            }),
            (false, |app| {
                app.request(0, create("/app/b", PersistentSequential))
            }),
            (false, |app| {
                app.request(1, create("/app/a", PersistentSequential))
            }),
        ],
    );
}

#[test]
fn a_retried_create_orphans_a_lock_node() {
    fn enqueue() -> Op {
        create("/app/a", EphemeralSequential)
    }
    assert_raised(
        Hint::RetriedCreate,
        |app| app.lose_reply(0, enqueue()),
        &[
            (true, |app| app.request(0, enqueue())),
            (false, |app| {
                app.request(0, children(false));
                app.request(0, enqueue());
            }),
            (false, |app| {
                app.request(0, enqueue());
                app.request(0, delete("/app/a0000000000"));
            }),
            (false, |app| {
                app.replace_session(0);
                app.request(0, enqueue());
            }),
        ],
    );
}

#[test]
fn only_its_own_host_may_delete_an_ephemeral_node() {
    assert_raised(
        Hint::DeletedEphemeral,
        |app| app.request(0, create("/a", Ephemeral)),
        &[
            (true, |app| app.request(1, delete("/a"))),
            (true, |app| {
                app.request(
                    1,
                    Op::Multi {
                        ops: vec![delete("/a")],
                    },
                )
            }),
            (false, |app| app.request(1, delete("/app"))),
            (false, |app| {
                app.replace_session(0);
                app.request(0, delete("/a"));
            }),
        ],
    );
}

#[test]
fn an_expired_registration_must_be_restored() {
    let start: Script = |app| {
        app.request(0, create("/a", Ephemeral));
        app.replace_session(0);
    };
    assert_raised(
        Hint::LostEphemeral,
        start,
        &[
            (true, |_| {}),
            // This create fails, because the old session's node still exists.
            (true, |app| app.request(0, create("/a", Ephemeral))),
            (false, |app| {
                app.wait(90);
                app.request(0, create("/a", Ephemeral));
            }),
            (false, |app| {
                app.wait(90);
                app.request(1, create("/a", Ephemeral));
            }),
            (false, |app| {
                app.wait(90);
                app.request(0, delete("/a"));
            }),
            (false, |app| {
                app.event(0, ProgramEvent::Ends(ProgramEnd::Exited(0)))
            }),
        ],
    );
}

#[test]
fn a_lost_watch_must_be_set_again() {
    assert_raised(
        Hint::LostWatch,
        |app| app.request(0, children(true)),
        &[
            (true, |app| app.reconnect(0)),
            (true, |app| app.replace_session(0)),
            (false, |_| {}),
            (false, |app| {
                app.replace_session(0);
                app.request(0, children(true));
            }),
            (false, |app| {
                app.request(1, create("/app/a", Persistent));
                app.reconnect(0);
            }),
            (false, |app| app.request(0, Op::CloseSession)),
            (false, |app| {
                app.reconnect(0);
                let relative = app.live.server(ServerId(1)).applied;
                app.send(
                    0,
                    ClientFrame::SetWatches {
                        relative,
                        data: Vec::new(),
                        exists: Vec::new(),
                        child: vec!["/app".into()],
                        persistent: Vec::new(),
                        recursive: Vec::new(),
                    },
                );
            }),
        ],
    );
}

#[test]
fn a_former_leader_needs_no_watch_that_it_set_as_the_leader() {
    let start: Script = |app| {
        app.request(0, create("/leader", Ephemeral));
        app.request(0, children(true));
        app.replace_session(0);
        app.wait(90);
    };
    assert_raised(
        Hint::LostWatch,
        start,
        &[
            (false, |app| app.request(1, create("/leader", Ephemeral))),
            (true, |app| app.request(0, create("/leader", Ephemeral))),
        ],
    );
}

#[test]
fn a_herd_is_reported_only_with_many_contenders() {
    /// Lets hosts 0 to `contenders` try to create the lock node, and makes all hosts except 0 send
    /// `watch`. Host 0 then releases the lock.
    fn contend(app: &mut Hosts<'_, '_>, contenders: usize, mode: CreateMode, watch: Op) {
        (0..=contenders).for_each(|host| app.request(host, create("/app/a", mode)));
        (1..HOSTS as usize).for_each(|host| app.request(host, watch.clone()));
        let held = if mode.is_sequential() {
            "/app/a0000000000"
        } else {
            "/app/a"
        };
        app.request(0, delete(held));
    }
    assert_raised(
        Hint::Herd,
        |_| {},
        &[
            (true, |app| contend(app, 8, Ephemeral, exists("/app/a"))),
            (true, |app| {
                contend(app, 8, EphemeralSequential, children(true))
            }),
            (false, |app| contend(app, 7, Ephemeral, exists("/app/a"))),
            (false, |app| {
                contend(app, 0, EphemeralSequential, children(true))
            }),
        ],
    );
}

#[test]
fn the_level_decides_the_verdict_but_not_the_trace() {
    let steal = |level, host| {
        run(move |app| {
            app.event(
                host,
                HostEvent::HintLevels(vec![(Hint::DeletedEphemeral, level)]),
            );
            app.request(0, create(&format!("/app/shard-{host}"), Ephemeral));
            app.request(host, delete(&format!("/app/shard-{host}")));
        })
    };
    let error = steal(HintLevel::Error, 1);
    assert_eq!((error.verdict, error.as_expected()), (Verdict::Fail, false));
    assert_eq!(
        error.fingerprint(),
        steal(HintLevel::Error, 2).fingerprint()
    );
    for (level, warnings) in [(HintLevel::Off, 0), (HintLevel::Warn, 1)] {
        let report = steal(level, 1);
        assert_eq!(
            (report.verdict, Hint::warnings(&report).count()),
            (Verdict::Pass, warnings)
        );
        assert_eq!(report.trace_hash, error.trace_hash);
    }
}

#[test]
fn nodes_and_watches_leak_if_only_reconnections_add_them() {
    fn reconnect(hosts: &mut Hosts<'_, '_>, then: impl Fn(&mut Hosts<'_, '_>, u32)) {
        for count in 1..=4 {
            hosts.reconnect(0);
            then(hosts, count);
        }
    }
    fn register(hosts: &mut Hosts<'_, '_>, number: u32) {
        hosts.request(0, create(&format!("/app/{number}"), Ephemeral));
    }
    fn restore_watches(hosts: &mut Hosts<'_, '_>, count: u32) {
        let frame = ClientFrame::SetWatches {
            relative: Zxid::ZERO,
            exists: (0..count).map(|it| format!("/app/{it}").into()).collect(),
            data: Vec::new(),
            child: Vec::new(),
            persistent: Vec::new(),
            recursive: Vec::new(),
        };
        hosts.send(0, frame);
        hosts.wait(1);
    }
    assert_raised(
        Hint::Leak,
        |_| (),
        &[
            (true, |hosts| reconnect(hosts, register)),
            (true, |hosts| reconnect(hosts, restore_watches)),
            (false, |hosts| reconnect(hosts, |it, _| register(it, 1))),
            (false, |hosts| {
                reconnect(hosts, |it, _| restore_watches(it, 2))
            }),
            (false, |hosts| {
                reconnect(hosts, register);
                register(hosts, 5);
            }),
            (false, |hosts| {
                reconnect(hosts, register);
                (1..4).for_each(|it| hosts.request(0, delete(&format!("/app/{it}"))));
            }),
        ],
    );
}
