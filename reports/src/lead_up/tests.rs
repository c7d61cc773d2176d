//! Tests which facts [`lead_up`] lists for small synthetic runs. All times are in milliseconds.

use super::facts::{Facts, Rank};
use super::run::program_lane;
use super::{ClientHistory, lead_up};
use zabsim_types::cause::{Cause, Diagnosis};
use zabsim_types::committed_log::{CommittedLog, CommittedTxn, TxnKind};
use zabsim_types::recording::{
    Connection, FaultSpan, Lane, Life, Liveness, ProgramLane, Recording, RoleChange, Znode,
};
use zabsim_types::run::{RunReport, TimelineEntry, Topic, Verdict, Violation};
use zabsim_types::timeline::{HoldEnd, HoldKind, TimelineEvent};
use zabsim_types::{
    CallId, CreateMode, ErrorCode, HistoryEvent, HistoryKind, Op, OpResult, ProcessId, Reply,
    ServerId, SessionId, Time, Xid, Zxid,
};

fn zxid(counter: u32) -> Zxid {
    Zxid::new(1, counter)
}

/// A violation with this code and an empty message.
fn diagnosis(code: &str) -> Diagnosis {
    Diagnosis::new(code.into(), String::new())
}

/// The request that creates the ephemeral `/lock`.
fn create() -> Op {
    Op::Create {
        path: "/lock".into(),
        data: None,
        mode: CreateMode::Ephemeral,
        with_stat: false,
        acl: Default::default(),
    }
}

/// The request that sets a watch on `/lock`.
fn watch() -> Op {
    Op::Exists {
        path: "/lock".into(),
        watch: true,
    }
}

/// A run of the programs `app-1` and `app-2`. The program `app-N` has client N, whose session N is
/// connected to server N. The first transaction creates the ephemeral `/lock` of `app-1`.
struct Run {
    report: RunReport,
    recording: Recording,
    events: Vec<HistoryEvent>,
    log: CommittedLog,
}

impl Run {
    fn new() -> Run {
        let mut run = Run {
            report: crate::text::tests::without_events(Verdict::Fail),
            recording: Recording {
                end: Time::from_ms(100_000),
                ..Recording::default()
            },
            events: Vec::new(),
            log: CommittedLog::default(),
        };
        for number in 1..=2u8 {
            let client = ProcessId(number.into());
            run.recording.programs.push(ProgramLane {
                name: format!("app-{number}"),
                clients: vec![client],
            });
            run.recording.connections.push(Connection {
                client,
                server: ServerId(number),
                session: SessionId(number.into()),
                since: Time::ZERO,
                until: None,
            });
        }
        run.commit(TxnKind::Create {
            path: "/lock".into(),
            data: None,
            ephemeral: true,
            life: Default::default(),
        });
        run.recording.znodes.push(Znode {
            path: "/lock".into(),
            owner: Some(SessionId(1)),
            values: vec![(zxid(1), None)],
            deleted: None,
        });
        run
    }

    /// Commits a transaction of `app-1`, whose xid is the transaction's number.
    fn commit(&mut self, what: TxnKind) {
        let number = self.log.txns.len() as u32 + 1;
        self.log.txns.push(CommittedTxn {
            zxid: zxid(number),
            session: SessionId(1),
            cxid: Xid(number as i32),
            time_ms: 0,
            what,
        });
    }

    /// Adds a call that starts at `ms` and ends 5 ms later with the event `end`. The call's ID is
    /// its start time.
    fn call(&mut self, ms: u64, client: u32, request: Op, end: HistoryKind) {
        let id = CallId(ms);
        for (ms, kind) in [(ms, HistoryKind::Invoke { id, request }), (ms + 5, end)] {
            self.events.push(HistoryEvent {
                time: Time::from_ms(ms),
                process: ProcessId(client),
                session: SessionId(client.into()),
                kind,
            });
        }
    }

    /// Adds a call that gets the response `result`. `seen` is the counter of the response's zxid.
    fn answered(&mut self, ms: u64, client: u32, request: Op, seen: u32, result: OpResult) {
        let end = HistoryKind::answered(CallId(ms), (Xid(9), 1, zxid(seen)), result);
        self.call(ms, client, request, end);
    }

    /// Adds the call in which `app-1` creates `/lock`.
    fn acquire(&mut self, ms: u64) {
        let created = Reply::Created {
            path: "/lock".into(),
            stat: None,
        };
        self.answered(ms, 1, create(), 1, Ok(created));
    }

    fn event(&mut self, ms: u64, who: &str, topic: Topic, event: TimelineEvent) {
        let entry = TimelineEntry::new(Time::from_ms(ms), who.into(), topic, &event);
        self.report.timeline.push(entry);
    }

    /// Makes `who` claim the resource named `office` from `ms` until the end of the run.
    fn claim(&mut self, ms: u64, who: &str) {
        let held = TimelineEvent::Held {
            kind: HoldKind::Claim,
            object: "office".into(),
            end: HoldEnd::EndOfRun,
        };
        self.event(ms, who, Topic::Turn, held);
    }

    /// Adds a fault on `target` with the description `what`.
    fn fault(&mut self, since_ms: u64, until_ms: u64, target: Lane, what: &str) {
        self.recording.faults.push(FaultSpan {
            label: "fault".into(),
            kind: "partition".into(),
            what: what.into(),
            lanes: vec![target],
            since: Time::from_ms(since_ms),
            until: Time::from_ms(until_ms),
        });
    }

    /// Ends the run with a violation, and returns the explanation's lines without indentation.
    /// The violation's message has names that must not affect the selection.
    fn fail(&mut self, at_ms: u64, cause: Cause) -> Vec<String> {
        let violation = Violation {
            check: "check".into(),
            at_ms,
            message: "app-1 s1 /lock ⟨1,1⟩".into(),
        };
        self.report.violation = Some(violation.clone());
        self.report.set_cause(cause);
        let history = ClientHistory::new(&self.events, Some(&self.log));
        let text = lead_up(&self.report, &violation, &self.recording, history).text;
        let lines = text.lines().filter(|line| line.starts_with(' '));
        lines.map(|line| line.trim().to_string()).collect()
    }
}

#[test]
fn a_split_brain_lists_the_fault_the_expiry_and_the_deleted_znode() {
    let mut run = Run::new();
    run.acquire(900);
    run.claim(1_000, "app-1");
    run.fault(2_000, 50_000, program_lane(0), "cuts off the leader");
    run.fault(
        2_500,
        50_000,
        Lane::Server(ServerId(3)),
        "pauses s3, not app-1",
    );
    run.fault(3_000, 50_000, Lane::Client(ProcessId(1)), "delays c1");
    run.recording.connections[0].until = Some(Time::from_ms(4_000));
    let expiry = TimelineEvent::LeaderExpiredSession {
        session: SessionId(1),
        owner: None,
        superseded: false,
    };
    run.event(8_000, "s2", Topic::Session, expiry);
    run.commit(TxnKind::CloseSession);
    run.recording.znodes[0].deleted = Some(zxid(2));
    run.claim(8_011, "app-2");
    run.fault(9_000, 9_000, program_lane(1), "crashes app-2");
    let cause = Cause::new("overlapping-claims".into()).with("claim", "office");
    assert_eq!(
        run.fail(8_011, cause),
        [
            "0.900s  app-1 creates the ephemeral /lock in session 0x1",
            "1.000s  app-1 claims \"office\"",
            "2.000s  fault: cuts off the leader, still active at the violation",
            "3.000s  fault: delays c1, still active at the violation",
            "4.000s  app-1 loses its connection to s1",
            "8.000s  app-1's session 0x1 expires 11 ms before the violation, which deletes /lock",
            "8.011s  app-2 claims \"office\"",
        ]
    );
}

#[test]
fn a_deadlock_names_the_owner_of_the_watched_znode_and_its_lost_response() {
    let mut run = Run::new();
    let lost = HistoryKind::Info {
        id: CallId(1_000),
        error: ErrorCode::ConnectionLoss,
        sent: true,
        xid: Some(Xid(1)),
    };
    run.call(1_000, 1, create(), lost);
    run.answered(2_000, 1, create(), 2, Err(ErrorCode::NodeExists));
    let stat = Default::default();
    run.answered(3_000, 2, watch(), 2, Ok(Reply::Exists { stat }));
    let lines = run.fail(90_000, diagnosis("no-progress").about_host("app-2").cause);
    assert_eq!(
        lines,
        [
            "1.000s  app-1: create /lock, mode = \"ephemeral\" → no response, but it took effect",
            "2.000s  app-1: create /lock, mode = \"ephemeral\" → NodeExists",
            "app-2's last request (3.000s): exists /lock, watch = true → a node with version 0; \
             no watch event since",
            "/lock is ephemeral and belongs to app-1, which created it at 1.000s",
        ]
    );
}

#[test]
fn a_read_is_stale_only_if_it_began_after_the_write_was_acknowledged() {
    let explain = |write_ms| {
        let mut run = Run::new();
        for (server, epoch) in [(2, 1), (1, 2)] {
            run.recording.roles.push(RoleChange {
                at: Time::from_ms(u64::from(epoch) * 100),
                server: ServerId(server),
                state: "leading".into(),
                phase: "broadcast".into(),
                epoch,
                leader: Some(ServerId(server)),
                established: true,
            });
        }
        run.acquire(write_ms);
        run.answered(9_000, 2, watch(), 0, Err(ErrorCode::NoNode));
        run.events.sort_by_key(|event| event.time);
        run.fail(
            9_010,
            diagnosis("assertion-failed").about_host("app-2").cause,
        )
    };
    assert_eq!(
        explain(8_000)[1..],
        [
            "9.005s  app-2: exists /lock, watch = true → NoNode, from s2, which had not applied \
             the write acknowledged to app-1 at 8.005s",
            "9.005s  s2 still acts as the leader of epoch 1, but s1 has led epoch 2 since 0.200s",
        ]
    );
    assert_eq!(explain(8_999), [""; 0]);
}

#[test]
fn a_lagging_server_is_named_with_the_newest_change_that_it_should_have() {
    let explain = |last, required| {
        let mut run = Run::new();
        run.recording.znodes[0].values.push((zxid(3), None));
        run.recording.znodes[0].deleted = Some(zxid(6));
        let found = diagnosis("lost").about_missing_write(ServerId(2), zxid(last), zxid(required));
        run.fail(1_000, found.cause)
    };
    assert_eq!(
        explain(2, 5),
        ["s2 was last seen at ⟨1,2⟩, without the update of /lock at ⟨1,3⟩"]
    );
    assert_eq!(explain(3, 5), [""; 0]);
}

#[test]
fn the_creation_of_a_znode_is_listed_if_the_violation_concerns_it() {
    let explain = |found: Diagnosis| {
        let mut run = Run::new();
        run.acquire(500);
        run.fail(1_000, found.cause)
    };
    assert_eq!(
        explain(diagnosis("misuse").about_path("/lock")),
        ["0.500s  app-1 creates the ephemeral /lock in session 0x1"]
    );
    assert_eq!(explain(diagnosis("misuse")), [""; 0]);
}

#[test]
fn the_output_is_bounded_and_escaped_and_keeps_key_events() {
    let mut facts = Facts::until(Time::from_ms(1_000));
    for ms in 0..100 {
        let text = format!("a\nb\u{1b}[2J{}", "x".repeat(5_000));
        facts.event(Rank::Related, Time::from_ms(ms), text);
    }
    facts.event(Rank::Key, Time::from_ms(500), "key".into());
    facts.event(Rank::Key, Time::from_ms(1_001), "later".into());
    let text = facts.render(None);
    assert_eq!(text.lines().count(), 18, "{text}");
    assert!(text.len() < 6_000 && !text.contains('\u{1b}'), "{text}");
    assert!(text.ends_with("0.500s  key\n"), "{text}");
}

#[test]
fn a_crash_reaches_the_programs_that_are_disconnected_until_the_restart() {
    let (mut run, lane) = (Run::new(), Lane::Server(ServerId(3)));
    run.fault(5_000, 5_000, lane, "crashes s3");
    for (ms, state) in [(5_000, Liveness::Down), (20_000, Liveness::Up)] {
        let at = Time::from_ms(ms);
        run.recording.lives.push(Life { at, lane, state });
    }
    run.recording.connections[0].until = Some(Time::from_ms(10_000));
    for (host, ends_ms) in [("app-1", &[20_000][..]), ("app-2", &[])] {
        run.fail(30_000, diagnosis("forbidden-line").about_host(host).cause);
        let violation = run.report.violation.as_ref().expect("a violation");
        let found = lead_up(
            &run.report,
            violation,
            &run.recording,
            ClientHistory::default(),
        );
        assert_eq!(
            Vec::from_iter(found.faults.iter().map(|it| it.until.as_ms())),
            ends_ms
        );
    }
}

#[test]
fn a_fault_is_listed_with_its_other_parts_and_its_end() {
    let mut run = Run::new();
    let (own, other) = (program_lane(0), program_lane(1));
    for (label, kind, lanes, since_ms, until_ms) in [
        ("random-pause-1", "pause", vec![own], 1_000, 3_000),
        ("random-pause-1-then", "stall", vec![other], 1_000, 2_000),
        ("elsewhere", "pause", vec![other], 1_500, 4_000),
        ("resume", "end", vec![], 3_000, 3_000),
        ("resume-elsewhere", "end", vec![], 4_000, 4_000),
    ] {
        run.recording.faults.push(FaultSpan {
            label: label.into(),
            kind: kind.into(),
            what: String::new(),
            lanes,
            since: Time::from_ms(since_ms),
            until: Time::from_ms(until_ms),
        });
    }
    run.fail(5_000, diagnosis("forbidden-line").about_host("app-1").cause);
    let violation = run.report.violation.as_ref().expect("a violation");
    let found = lead_up(
        &run.report,
        violation,
        &run.recording,
        ClientHistory::default(),
    );
    assert_eq!(
        Vec::from_iter(found.faults.iter().map(|fault| &*fault.label)),
        ["random-pause-1", "random-pause-1-then", "resume"]
    );
}

#[test]
fn an_expiry_is_listed_only_if_it_committed() {
    let mut run = Run::new();
    let expiry = TimelineEvent::LeaderExpiredSession {
        session: SessionId(1),
        owner: None,
        superseded: false,
    };
    run.event(8_000, "s2", Topic::Session, expiry);
    let cause = diagnosis("forbidden-line").about_host("app-1").cause;
    assert_eq!(run.fail(9_000, cause.clone()), [""; 0]);
    run.commit(TxnKind::CloseSession);
    assert_eq!(
        run.fail(9_000, cause),
        ["8.000s  app-1's session 0x1 expires 1.0 s before the violation"]
    );
}

/// Returns a run in which `app-1` has created the sequential znode `/lock/n-0000000001`.
fn run_with_queue() -> Run {
    let mut run = Run::new();
    run.recording.znodes[0].path = "/lock/n-0000000001".into();
    run.acquire(900);
    run
}

const QUEUE_OWNER: &str =
    "/lock/n-0000000001 is ephemeral and belongs to app-1, which created it at 0.900s";

#[test]
fn the_owner_of_a_predecessor_is_named_although_other_requests_follow() {
    let mut run = run_with_queue();
    let predecessor = Op::Exists {
        path: "/lock/n-0000000001".into(),
        watch: true,
    };
    let stat = Default::default();
    run.answered(2_000, 2, predecessor, 1, Ok(Reply::Exists { stat }));
    run.answered(3_000, 2, watch(), 1, Err(ErrorCode::NoNode));
    let lines = run.fail(90_000, diagnosis("no-progress").about_host("app-2").cause);
    assert!(lines.contains(&QUEUE_OWNER.into()), "{lines:#?}");
}

#[test]
fn the_creation_of_a_surplus_child_is_listed() {
    let cause = diagnosis("too-many-children").about_path("/lock").cause;
    let lines = run_with_queue().fail(5_000, cause);
    assert!(lines[0].starts_with("0.900s  app-1: create"), "{lines:#?}");
    assert!(lines.contains(&QUEUE_OWNER.into()), "{lines:#?}");
}
