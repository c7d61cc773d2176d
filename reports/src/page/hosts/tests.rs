//! Tests of the data of the HTML report's host view. All times are in seconds.
//!
//! The view *opens on* its initial window, the period that it shows first. Most claims are on a
//! resource named `office`.

use super::HostView;
use crate::hosts::lanes::{Period, ServerCut};
use serde_json::json;
use std::collections::BTreeSet;
use zabsim_types::cause::Cause;
use zabsim_types::recording::{Connection, Cut, FaultSpan, Lane, ProgramLane, Recording};
use zabsim_types::run::{RunReport, TimelineEntry, Topic, Verdict, Violation};
use zabsim_types::timeline::{ConnectionEnd, HoldEnd, HoldKind, TimelineEvent};
use zabsim_types::{ProcessId, ServerId, SessionId, Time};

fn time(seconds: u64) -> Time {
    Time::from_ms(seconds * 1_000)
}

fn period(since: u64, until: u64) -> Period {
    Period {
        since: time(since),
        until: time(until),
    }
}

/// A run of 100 s. The program `a` has the clients 1 and 3, and `b` has client 2.
struct Run {
    report: RunReport,
    recording: Recording,
}

impl Run {
    fn passing() -> Run {
        let program = |name: &str, clients: &[u32]| ProgramLane {
            name: name.into(),
            clients: clients.iter().map(|id| ProcessId(*id)).collect(),
        };
        Run {
            report: crate::text::tests::without_events(Verdict::Pass),
            recording: Recording {
                end: time(100),
                programs: vec![program("a", &[1, 3]), program("b", &[2])],
                ..Recording::default()
            },
        }
    }

    fn add(&mut self, entry: TimelineEntry) {
        self.report.timeline.push(entry);
        self.report.timeline.sort_by_key(|entry| entry.at);
    }

    fn event(&mut self, at: u64, who: &str, topic: Topic, event: TimelineEvent) {
        self.add(TimelineEntry::new(time(at), who.into(), topic, &event));
    }

    /// Makes `who` claim the resource `object` at the time `at`.
    fn claim(&mut self, at: u64, who: &str, object: &str, end: HoldEnd) {
        let (kind, object) = (HoldKind::Claim, object.into());
        let held = TimelineEvent::Held { kind, object, end };
        self.event(at, who, Topic::Turn, held);
    }

    /// Connects a client to s1. The session's ID is the client's number.
    fn connect(&mut self, client: u32, since: u64, until: Option<u64>) {
        self.recording.connections.push(Connection {
            client: ProcessId(client),
            server: ServerId(1),
            session: SessionId(client.into()),
            since: time(since),
            until: until.map(time),
        });
    }

    /// Makes the leader s1 expire `session`.
    fn expire(&mut self, at: u64, session: i64) {
        let expiry = TimelineEvent::LeaderExpiredSession {
            session: SessionId(session),
            owner: None,
            superseded: false,
        };
        self.event(at, "s1", Topic::Session, expiry);
    }

    /// Cuts both directions between a client and a server.
    fn cut(&mut self, client: u32, server: u8, Period { since, until }: Period) {
        let client = Lane::Client(ProcessId(client));
        let server = Lane::Server(ServerId(server));
        for (from, to) in [(client, server), (server, client)] {
            self.recording.cuts.push(Cut {
                from,
                to,
                since,
                until,
            });
        }
    }

    fn fault(&mut self, Period { since, until }: Period) {
        self.recording.faults.push(FaultSpan {
            label: "fault".into(),
            kind: "partition".into(),
            what: String::new(),
            lanes: Vec::new(),
            since,
            until,
        });
    }

    /// Gives the run a violation at the time `at`.
    fn fail(&mut self, at: u64, verdict: Verdict, cause: Cause) {
        crate::text::tests::load_with_verdict(&mut self.report, verdict, false);
        self.report.violation = Some(Violation {
            check: "check".into(),
            at_ms: time(at).as_ms(),
            message: String::new(),
        });
        self.report.set_cause(cause);
    }

    /// Gives the run a violation that concerns the claims on `office`.
    fn fail_on_office(&mut self, at: u64) {
        let cause = Cause::new("claims".into()).with("claim", "office");
        self.fail(at, Verdict::Fail, cause);
    }

    fn view(&self) -> HostView {
        HostView::of(&self.report, &self.recording).expect("the run has programs")
    }

    /// The initial window, rounded to the nearest seconds.
    fn window(&self) -> [u64; 2] {
        let Period { since, until } = self.view().focus.window;
        [since, until].map(|at| (at.as_ms() + 500) / 1_000)
    }
}

fn released_after(seconds: u64) -> HoldEnd {
    HoldEnd::Released {
        after_us: time(seconds).0,
    }
}

#[test]
fn a_run_without_programs_has_no_host_view() {
    let mut run = Run::passing();
    run.claim(1, "c1", "office", HoldEnd::EndOfRun);
    run.recording.programs.clear();
    assert!(HostView::of(&run.report, &run.recording).is_none());
}

#[test]
fn each_claim_is_in_the_lane_of_its_holder() {
    let mut run = Run::passing();
    run.claim(1, "b", "office", released_after(2));
    run.claim(4, "c4", "office", HoldEnd::Lease);
    let hosts = run.view().hosts;
    let names: Vec<&str> = hosts.iter().map(|host| host.name.as_str()).collect();
    assert_eq!(names, ["a", "b", "c4"]);
    let claims: Vec<_> = hosts.iter().map(|host| &host.claims).collect();
    let claim = |since: u64, until: u64, is_open_lease: bool| {
        let (since, until) = (time(since), time(until));
        json!({"object": "office", "since": since, "until": until, "is_open_lease": is_open_lease})
    };
    let expected = json!([[], [claim(1, 3, false)], [claim(4, 100, true)]]);
    assert_eq!(json!(claims), expected);
}

#[test]
fn a_host_has_the_sessions_of_all_its_clients() {
    let mut run = Run::passing();
    run.connect(3, 1, Some(5));
    run.connect(3, 6, Some(10));
    run.connect(1, 30, None);
    // The first expiry does not commit, so the next leader repeats it.
    run.expire(15, 3);
    run.expire(20, 3);
    let session = SessionId(3);
    let noticed = TimelineEvent::SessionExpired { session };
    run.event(25, "a", Topic::Expiry, noticed);
    let hosts = run.view().hosts;
    let connection =
        |since: u64, until: u64| json!({ "server": 1, "since": time(since), "until": time(until) });
    let expected = json!([
        {
            "id": "0x3",
            "connections": [connection(1, 5), connection(6, 10)],
            "expired": time(20),
            "noticed": time(25),
        },
        { "id": "0x1", "connections": [connection(30, 100)], "expired": null, "noticed": null },
    ]);
    assert_eq!(json!(hosts[0].sessions), expected);
    assert!(hosts[1].sessions.is_empty());
}

#[test]
fn an_expiry_that_the_session_survives_is_omitted() {
    let mut run = Run::passing();
    run.connect(1, 1, Some(5));
    run.expire(10, 1);
    assert_eq!(run.view().hosts[0].sessions[0].expired, Some(time(10)));
    run.connect(1, 12, None);
    assert_eq!(run.view().hosts[0].sessions[0].expired, None);
}

#[test]
fn the_cuts_of_one_partition_are_merged() {
    let mut run = Run::passing();
    for server in [1, 2] {
        run.cut(1, server, period(10, 20));
        run.cut(3, server, period(15, 20));
    }
    let hosts = run.view().hosts;
    let expected = ServerCut {
        servers: BTreeSet::from([ServerId(1), ServerId(2)]),
        since: time(10),
        until: time(20),
    };
    assert_eq!(hosts[0].cuts, [expected]);
    assert!(hosts[1].cuts.is_empty());
}

#[test]
fn a_program_is_down_from_its_failure_to_its_untyped_restart_or_the_end() {
    let mut run = Run::passing();
    for at in [10, 50] {
        let summary = String::new();
        let failure = TimelineEvent::ProgramFailed { summary };
        run.event(at, "a", Topic::Process, failure);
    }
    for (at, who) in [(1, "a"), (12, "b"), (14, "a"), (16, "a")] {
        let entry = TimelineEntry::note(time(at), who.into(), Topic::Process, String::new());
        run.add(entry);
    }
    let hosts = run.view().hosts;
    assert_eq!(hosts[0].down, [period(10, 14), period(50, 100)]);
    assert!(hosts[1].down.is_empty());
}

#[test]
fn a_power_loss_does_not_end_the_downtime() {
    let mut run = Run::passing();
    let summary = String::new();
    run.event(
        10,
        "a",
        Topic::Process,
        TimelineEvent::ProgramFailed { summary },
    );
    let text = "loses power".to_string();
    run.add(TimelineEntry::note(
        time(12),
        "a".into(),
        Topic::Process,
        text,
    ));
    run.event(20, "a", Topic::Process, TimelineEvent::ProgramStarted);
    assert_eq!(run.view().hosts[0].down, [period(10, 20)]);
}

#[test]
fn a_connection_is_in_the_lane_of_the_host_that_opened_it() {
    let mut run = Run::passing();
    let connections = TimelineEvent::PeerConnections {
        peer: "a".into(),
        port: 80,
        count: 2,
        duration_us: time(3).0,
        end: ConnectionEnd::TimedOut,
    };
    run.event(5, "b", Topic::Connection, connections);
    let hosts = run.view().hosts;
    let expected = json!([{
        "peer": "a", "port": 80, "count": 2,
        "since": time(5), "until": time(8), "end": "timed-out",
    }]);
    assert_eq!(json!(hosts[1].links), expected);
    assert!(hosts[0].links.is_empty());
}

#[test]
fn a_passing_run_opens_on_the_whole_run() {
    let mut run = Run::passing();
    run.fault(period(40, 50));
    assert_eq!(run.window(), [0, 100]);
}

#[test]
fn a_split_brain_opens_on_the_cut_that_expired_the_first_holder() {
    let mut run = Run::passing();
    run.claim(2, "a", "office", released_after(58));
    run.claim(3, "b", "other", HoldEnd::EndOfRun);
    run.claim(55, "b", "office", HoldEnd::EndOfRun);
    run.connect(1, 1, Some(45));
    run.cut(1, 1, period(40, 58));
    run.expire(54, 1);
    for fault in [period(10, 12), period(40, 58), period(44, 46)] {
        run.fault(fault);
    }
    run.fail_on_office(55);
    let focus = run.view().focus;
    assert_eq!(focus.claims, [(0, 0), (1, 1)]);
    assert_eq!(focus.hosts, [0, 1]);
    assert_eq!(focus.overlap, Some(period(55, 60)));
    // The window extends from the cut to the end of the overlap, plus 10% on each side.
    assert_eq!(focus.window, period(38, 62));
}

#[test]
fn a_long_overlap_does_not_crowd_out_its_cause() {
    let mut run = Run::passing();
    run.claim(20, "a", "office", HoldEnd::EndOfRun);
    run.claim(25, "b", "office", HoldEnd::EndOfRun);
    run.fail_on_office(25);
    assert_eq!(run.window(), [19, 31]);
}

#[test]
fn an_unreleased_lease_conflicts_only_if_no_other_claim_does() {
    let mut run = Run::passing();
    run.claim(1, "c4", "office", HoldEnd::Lease);
    run.claim(25, "b", "office", HoldEnd::EndOfRun);
    run.fail_on_office(25);
    let focus = run.view().focus;
    assert_eq!((focus.hosts, focus.overlap), (vec![1, 2], None));
    run.claim(20, "a", "office", HoldEnd::EndOfRun);
    assert_eq!(run.view().focus.hosts, [0, 1]);
}

#[test]
fn a_vacant_resource_opens_on_its_last_holder() {
    let mut run = Run::passing();
    run.claim(10, "a", "office", released_after(5));
    run.claim(50, "b", "office", released_after(5));
    run.fail_on_office(90);
    assert_eq!(run.view().focus.hosts, [1]);
    assert_eq!(run.window(), [46, 94]);
}

#[test]
fn a_failed_program_opens_on_its_lost_connection() {
    let mut run = Run::passing();
    run.connect(2, 1, Some(75));
    run.fault(period(70, 72));
    run.fault(period(78, 79));
    let mut cause = Cause::new("exited".into());
    cause.process = Some("b".into());
    run.fail(80, Verdict::Crashed, cause);
    assert_eq!(run.view().focus.hosts, [1]);
    assert_eq!(run.window(), [69, 81]);
}

#[test]
fn only_a_stuck_run_opens_on_a_fault_that_ended_long_ago() {
    let mut run = Run::passing();
    run.fault(period(40, 45));
    run.fail(90, Verdict::Stuck, Cause::new("stuck".into()));
    assert_eq!(run.window(), [35, 95]);
    crate::text::tests::load_with_verdict(&mut run.report, Verdict::Fail, false);
    assert_eq!(run.window(), [0, 99]);
}
