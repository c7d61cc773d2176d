//! Tests of the simulator itself, mostly with stub servers that only acknowledge requests.

use super::*;
use crate::environment::executor::Bare;
use crate::environment::server_process::StateMachine;
use crate::environment::software::BuiltInSoftware;
use crate::record::trace::test_support::hashed_during;
use crate::run::{Runtime, executor};
use crate::spec::{Action, Fault, ScriptedOp, Trigger};
use std::future::poll_fn;
use std::sync::{Arc, Mutex};
use std::task::{Poll, Waker};
use std::time::Duration;
use zabsim_server::{Effect, Input};
use zabsim_types::run::Topic;
use zabsim_types::{
    Acl, ClientFrame, ConnectReply, CreateMode, HistoryEvent, HistoryKind, Op, Reply, ServerFrame,
    ServerId, SessionId, Zxid,
};

/// A stub server that responds to every request with a new zxid and keeps no data.
#[derive(Default)]
struct Echo {
    server: u8,
    /// The number of frames handled so far, which is the counter of the latest zxid.
    completed: u32,
    /// The number of connect requests so far, from which new session IDs are made.
    sessions: i64,
}

impl StateMachine for Echo {
    fn step(&mut self, _: zab::Time, input: Input, out: &mut Vec<Effect>) {
        let Input::ClientFrame { conn, frame } = input else {
            return;
        };
        self.completed += 1;
        let zxid = Zxid::new(1, self.completed);
        let frame = match *frame {
            ClientFrame::Connect(request) => {
                self.sessions += 1;
                let new = SessionId(i64::from(self.server) << 56 | self.sessions);
                let session = match request.session {
                    SessionId::NONE => new,
                    known => known,
                };
                ServerFrame::Connected(ConnectReply {
                    timeout_ms: request.timeout_ms,
                    session,
                    password: [1; 16],
                    server: ServerId(self.server),
                    read_only: false,
                })
            }
            ClientFrame::Request { xid, op } => {
                let result = match op {
                    Op::Create { path, .. } => Ok(Reply::Created { path, stat: None }),
                    _ => Ok(Reply::Deleted),
                };
                ServerFrame::Reply { xid, zxid, result }
            }
            ClientFrame::Ping => ServerFrame::Pong { zxid },
            ClientFrame::SetWatches { .. } => ServerFrame::WatchesSet { zxid },
        };
        let frame = Box::new(frame);
        out.push(Effect::Frame { conn, frame });
    }

    fn waiting_for(&self) -> String {
        "requests".to_string()
    }
}

/// Installs `Echo` on every server.
pub(crate) struct EchoSoftware;

impl Software for EchoSoftware {
    fn files(&self, _accepted: zab::Epoch) -> Vec<(zab::FileName, zab::Payload)> {
        Vec::new()
    }

    fn start(&self, config: &zabsim_server::Config) -> Box<dyn StateMachine> {
        Box::new(Echo {
            server: config.zab.id.0,
            ..Echo::default()
        })
    }
}

/// Returns a plan of ten seconds without faults.
pub(crate) fn plan(voters: u8, clients: u32) -> Plan {
    let mut plan = Plan::of(voters, clients);
    plan.ensemble.snap_count = 1_000;
    plan.session_timeout_ms = 5_000;
    plan.safety_us = 10_000_000;
    plan
}

fn create(path: &str) -> Op {
    Op::Create {
        path: path.into(),
        data: None,
        mode: CreateMode::Persistent,
        with_stat: false,
        acl: Acl::OPEN,
    }
}

/// Returns the bare executor and the default one, which is madsim if that feature is enabled.
fn executors() -> [Box<dyn Executor>; 2] {
    [Runtime::Bare, Runtime::default()].map(executor)
}

/// Runs on both executors and asserts that the traces match. Returns the trace hash, the event
/// count and the history.
fn run_on_both_executors(
    plan: &Plan,
    seed: u64,
    programs: impl Fn() -> Vec<Program>,
) -> (u64, u64, Vec<HistoryEvent>) {
    let [bare, madsim] = executors().map(|executor| {
        let mut simulator =
            Simulator::new(plan.clone(), seed, Box::new(EchoSoftware), executor, true);
        simulator.start(programs());
        simulator.run_until(Time(20_000_000));
        let events = simulator.recorder.trace().events();
        let history = simulator.recorder.take_records().history;
        let (hash, lines) = simulator.recorder.finish_trace();
        (hash, events, history, lines)
    });
    assert_eq!(bare.3, madsim.3, "the traces differ");
    assert_eq!((bare.0, bare.1), (madsim.0, madsim.1));
    assert_eq!(bare.2, madsim.2, "the histories differ");
    (bare.0, bare.1, bare.2)
}

/// Determinism requires that a runtime's own randomness never affects a run.
#[test]
#[cfg_attr(not(feature = "madsim"), ignore = "requires --features madsim")]
fn explicit_operations_have_the_same_trace_bare_and_under_madsim() {
    let mut plan = plan(2, 2);
    for n in 0..40 {
        plan.ops.push(ScriptedOp {
            client: n % 2 + 1,
            at: Trigger::At(Time(u64::from(n) * 37_000)),
            op: create(&format!("/a{n}")),
        });
    }
    let (hash, events, history) = run_on_both_executors(&plan, 1, Vec::new);
    assert!(events > 200, "{events}");
    let completed = history
        .iter()
        .filter(|event| matches!(event.kind, HistoryKind::Ok { .. }))
        .count();
    assert_eq!(completed, 40);
    assert_eq!(
        run_on_both_executors(&plan, 1, Vec::new).0,
        hash,
        "the same seed should give the same trace hash"
    );
    assert_ne!(
        run_on_both_executors(&plan, 2, Vec::new).0,
        hash,
        "a different seed should change the trace hash"
    );
    plan.ops.swap(3, 4);
    plan.ops[3].at = Trigger::At(Time(4 * 37_000 + 1));
    assert_ne!(
        run_on_both_executors(&plan, 1, Vec::new).0,
        hash,
        "a different script should change the trace hash"
    );
}

/// Programs that sleep, send concurrent requests and share memory run in the same order on both
/// executors.
#[test]
#[cfg_attr(not(feature = "madsim"), ignore = "requires --features madsim")]
fn programs_have_the_same_trace_bare_and_under_madsim() {
    let programs = || -> Vec<Program> {
        let shared = std::sync::Arc::new(std::sync::Mutex::new(Vec::new()));
        (0..4)
            .map(|_| {
                let shared = shared.clone();
                let program: Program = Box::new(move |mut context| {
                    Box::pin(async move {
                        let client = context.client;
                        client.open().await;
                        for n in 0..20 {
                            let path = format!("/p{}-{n}", context.process.0);
                            let one = client.submit(create(&path));
                            let two = client.submit(create(&format!("{path}b")));
                            let (one, two) = zabsim_client::join(one, two).await;
                            let order = {
                                let mut shared = shared.lock().expect("the mutex is not poisoned");
                                shared.push((one, two));
                                shared.len() as u64
                            };
                            let pause = context.stream.below(1_000) + order;
                            client.sleep(Duration::from_micros(pause)).await;
                        }
                    })
                });
                program
            })
            .collect()
    };
    let (_, events, history) = run_on_both_executors(&plan(3, 4), 5, programs);
    assert!(events > 1_000, "{events}");
    let completed = history
        .iter()
        .filter(|event| matches!(event.kind, HistoryKind::Ok { .. }))
        .count();
    assert_eq!(completed, 160);
}

/// A wait queue that wakes all of its tasks together.
#[derive(Default)]
struct WaitQueue {
    waiting: Mutex<Vec<Waker>>,
    /// The number of waits that have ended so far.
    woken: Mutex<u32>,
}

impl WaitQueue {
    /// Waits for the next `open` and returns the caller's position in the wake-up order.
    async fn wait(&self) -> u32 {
        let mut waits = true;
        poll_fn(|context| match std::mem::take(&mut waits) {
            true => {
                let mut waiting = self.waiting.lock().expect("the mutex is not poisoned");
                waiting.push(context.waker().clone());
                Poll::Pending
            }
            false => Poll::Ready(()),
        })
        .await;
        let mut woken = self.woken.lock().expect("the mutex is not poisoned");
        *woken += 1;
        *woken
    }

    /// Wakes all waiting tasks.
    fn open(&self) {
        let waiting = std::mem::take(&mut *self.waiting.lock().expect("the mutex is not poisoned"));
        waiting.into_iter().for_each(Waker::wake);
    }
}

/// Opens the queue when it is dropped, as happens when its owner's process crashes.
struct OpensWhenDropped(Arc<WaitQueue>);

impl Drop for OpensWhenDropped {
    fn drop(&mut self) {
        self.0.open();
    }
}

/// Programs that are woken together resume in the same order, whether another program or its crash
/// woke them.
#[test]
#[cfg_attr(not(feature = "madsim"), ignore = "requires --features madsim")]
fn programs_that_wake_others_have_the_same_trace_bare_and_under_madsim() {
    let (clients, rounds) = (8, 10);
    let programs = || -> Vec<Program> {
        let wait_queue = Arc::new(WaitQueue::default());
        let opener = OpensWhenDropped(wait_queue.clone());
        let opener: Program = Box::new(move |context| {
            Box::pin(async move {
                for _ in 0..rounds {
                    context.client.sleep(Duration::from_millis(100)).await;
                    opener.0.open();
                }
                context.client.sleep(Duration::from_secs(60)).await;
            })
        });
        let follower = |_| -> Program {
            let wait_queue = wait_queue.clone();
            Box::new(move |context| {
                Box::pin(async move {
                    context.client.open().await;
                    for _ in 0..=rounds {
                        let place = wait_queue.wait().await;
                        let _ = context.client.submit(create(&format!("/{place}"))).await;
                    }
                })
            })
        };
        let followers = (1..clients).map(follower);
        std::iter::once(opener).chain(followers).collect()
    };
    let mut plan = plan(3, clients);
    plan.faults.push(Fault {
        label: "opener-dies".to_string(),
        trigger: Trigger::At(Time(5_000_000)),
        action: Action::ClientCrash { clients: vec![1] },
        lasts_us: None,
        generated: false,
        aim: None,
    });
    let (_, _, history) = run_on_both_executors(&plan, 1, programs);
    let completed = history
        .iter()
        .filter(|event| matches!(event.kind, HistoryKind::Ok { .. }))
        .map(|event| event.time);
    let completed: Vec<Time> = completed.collect();
    assert_eq!(completed.len() as u32, (clients - 1) * (rounds + 1));
    let last = completed[completed.len() - 1];
    assert!(last < Time(5_100_000), "woken by the crash: {last}");
}

#[test]
fn a_crash_between_two_effects_performs_only_the_first() {
    // The stub's response is a single effect. A crash before that effect must leave the client
    // without a response.
    let mut plan = plan(1, 1);
    plan.ops.push(ScriptedOp {
        client: 1,
        at: Trigger::At(Time(0)),
        op: create("/a"),
    });
    for (after_effects, has_replied) in [(0, false), (1, true)] {
        let mut simulator = Simulator::new(
            plan.clone(),
            1,
            Box::new(EchoSoftware),
            Box::new(Bare::default()),
            true,
        );
        simulator.start(Vec::new());
        // Run until the session is attached, which is just before the server receives the request.
        while simulator.clients[0].session.attached_to().is_none() {
            let next = simulator.queue.next_at().expect("an event is pending");
            simulator.run_until(next);
        }
        simulator.servers.crash_after(
            0,
            crate::environment::server_process::PendingCrash {
                after_effects,
                unsynced: crate::spec::Unsynced::Kept,
                restart_after_us: None,
            },
        );
        simulator.run_until(Time(1_000_000));
        assert!(!simulator.servers[0].is_up());
        assert_eq!(
            simulator.clients[0].session.attached_to(),
            None,
            "the client is disconnected"
        );
        let lines = simulator
            .recorder
            .finish_trace()
            .1
            .expect("the trace is kept");
        let replies = lines
            .iter()
            .filter(|line| line.who == "s1" && line.what.contains(" reply "));
        assert_eq!(
            replies.count(),
            usize::from(has_replied),
            "after {after_effects}"
        );
    }
}

/// A stub server that reschedules a stage forever, which stops time if stages have no latency.
struct Spinner;

impl StateMachine for Spinner {
    fn step(&mut self, _: zab::Time, _: Input, out: &mut Vec<Effect>) {
        out.push(Effect::Schedule(zabsim_server::Stage::Apply));
    }

    fn waiting_for(&self) -> String {
        "nothing".to_string()
    }
}

/// Installs `Spinner` on every server.
struct SpinningSoftware;

impl Software for SpinningSoftware {
    fn files(&self, _accepted: zab::Epoch) -> Vec<(zab::FileName, zab::Payload)> {
        Vec::new()
    }

    fn start(&self, _: &zabsim_server::Config) -> Box<dyn StateMachine> {
        Box::new(Spinner)
    }
}

#[test]
fn an_event_livelock_is_detected() {
    let mut plan = plan(1, 0);
    plan.environment.stage_us = (0, 0);
    let executor = Box::new(Bare::default());
    let mut simulator = Simulator::new(plan, 1, Box::new(SpinningSoftware), executor, false);
    simulator.start(Vec::new());
    simulator.run_until(Time(1_000_000));
    assert!(simulator.control.is_halted());
    let Some(Ending::Stuck(found)) = simulator.control.early_ending() else {
        panic!("the loop is not detected");
    };
    let why = found.message;
    assert!(
        why.contains("virtual time cannot advance: 1000000 events at 0.000s"),
        "{why}"
    );
    assert!(why.contains("Stage"), "{why}");
}

/// The trace hash covers no prose, such as fault descriptions, step-down reasons or mark
/// descriptions, so rewording them changes no hash.
#[test]
fn the_trace_hash_covers_no_prose() {
    let mut plan = Plan::of(3, 2);
    plan.faults = crate::faults::generate_faults(3, "swarm", &plan);
    let executor = Box::new(Bare::default());
    let mut simulator = Simulator::new(plan, 3, Box::new(BuiltInSoftware), executor, true);
    let hashed = hashed_during(|| {
        simulator.start(Vec::new());
        simulator.run_until(Time(simulator.plan.safety_us));
    });
    let records = &simulator.recorder.records();
    let is_hashed = |text: &str| {
        let mut windows = hashed.windows(text.len());
        windows.any(|window| window == text.as_bytes())
    };
    // Fault labels and mark names are hashed. Finding them proves that the search works.
    assert!(
        simulator
            .plan
            .faults
            .iter()
            .any(|fault| is_hashed(&fault.label))
    );
    assert!(records.reached.keys().any(|mark| is_hashed(mark)));

    let lines = records.timeline.iter();
    let with_topic = |topic| lines.clone().filter(move |line| line.topic == topic);
    let mut sentences: Vec<&str> = records.faults.iter().map(|fault| &*fault.what).collect();
    assert!(sentences.len() > 3, "the run has faults");
    let texts: Vec<String> = with_topic(Topic::Death)
        .chain(with_topic(Topic::Role))
        .map(|line| line.text())
        .collect();
    sentences.extend(texts.iter().map(String::as_str));
    let steps_down = zab::StepDownReason::ALL.iter();
    sentences.extend(steps_down.map(|reason| reason.text()));
    sentences.extend(zab::IllegalMessage::ALL.iter().map(|reason| reason.text()));
    let marks = crate::run::catalog::marks();
    sentences.extend(marks.iter().map(|(_, about)| *about));
    for sentence in sentences {
        assert!(!is_hashed(sentence), "hashed: {sentence}");
    }
}

/// A violation in any kind of observation ends the run.
#[test]
fn an_observation_that_violates_an_invariant_ends_the_run() {
    let mut simulator = Simulator::new(
        plan(3, 0),
        1,
        Box::new(EchoSoftware),
        Box::new(Bare::default()),
        false,
    );
    let ticket = zab::Ticket(7);
    simulator
        .checker()
        .check_completion(0, &zab::Input::DiskDone { ticket });
    assert_eq!(simulator.control.early_ending(), None);
    let history = zab::Zxid::ZERO;
    let epoch = zab::Epoch(1);
    let established = zab::Note::Established { epoch, history };
    for server in [0, 1] {
        simulator
            .checker()
            .check_observation(server, &zabsim_invariants::Observed::Zab(&established));
    }
    assert_eq!(
        simulator.control.early_ending(),
        Some(Ending::Violated),
        "two leaders of one epoch"
    );
}
