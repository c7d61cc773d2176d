//! Tests the recording of a run's steps and messages for the HTML report. Recording must not change
//! the run, and must link each step to the step that caused it.

use std::time::Duration;
use zabsim_simulator::spec::{Action, Fault, Plan, Target, Trigger, Unsynced};
use zabsim_simulator::{Program, RunOptions, RunOutcome};
use zabsim_types::recording::{Lane, Liveness, OperationOutcome, Recording, StepInput};
use zabsim_types::run::Verdict;
use zabsim_types::{CreateMode, ServerId, Time};

/// Returns a plan for three servers. The leader is partitioned for two seconds, and later s2
/// crashes.
fn plan() -> Plan {
    let mut plan = Plan::of(3, 2);
    plan.session_timeout_ms = 5_000;
    plan.safety_us = 10_000_000;
    let fault = |label: &str, at_ms, action, lasts_ms: u64| Fault {
        generated: false,
        label: label.into(),
        trigger: Trigger::At(Time::from_ms(at_ms)),
        action,
        lasts_us: Some(lasts_ms * 1_000),
        aim: None,
    };
    plan.faults = vec![
        fault(
            "alone",
            3_000,
            Action::Partition {
                groups: vec![vec![Target::Leader], vec![Target::Rest]],
            },
            2_000,
        ),
        fault(
            "crashes",
            7_000,
            Action::Crash {
                target: Target::Server(ServerId(2)),
                after_effects: 0,
                unsynced: Unsynced::Lost,
            },
            1_000,
        ),
    ];
    plan
}

/// Returns two programs that repeatedly create new nodes.
fn writers() -> Vec<Program> {
    let writer = |_| -> Program {
        Box::new(|context| {
            Box::pin(async move {
                let client = context.client.clone();
                let mut number = 0;
                while !context.stopping() {
                    if client.state().is_over() {
                        client.open().await;
                    }
                    number += 1;
                    let path = format!("/c{}-{number}", context.process.0);
                    let _ = client
                        .create(path.as_str(), b"data", CreateMode::Persistent)
                        .await;
                    client.sleep(Duration::from_millis(20)).await;
                }
            })
        })
    };
    (0..2).map(writer).collect()
}

/// Runs the plan with seed 1, and records the run if `draw` is true.
fn run_with_recording(draw: bool) -> RunOutcome {
    let options = RunOptions {
        record: draw,
        ..RunOptions::default()
    };
    zabsim_simulator::run(&plan(), 1, writers(), options)
}

fn recording() -> Recording {
    run_with_recording(true)
        .recording
        .expect("recording is enabled")
}

#[test]
fn recording_does_not_change_a_run() {
    let (plain, recorded) = (run_with_recording(false), run_with_recording(true));
    assert_eq!(plain.report.verdict, Verdict::Pass);
    assert_eq!(plain.report.trace_hash, recorded.report.trace_hash);
    assert!(plain.recording.is_none());
}

#[test]
fn causes_precede_their_effects() {
    let recording = recording();
    let mut caused = 0;
    for (index, step) in recording.steps.iter().enumerate() {
        if let Some(cause) = step.cause {
            caused += 1;
            assert!((cause as usize) < index, "{index}: {step:?}");
            let cause = &recording.steps[cause as usize];
            assert!(cause.at <= step.at);
            if let StepInput::Message(message) = step.input {
                let message = &recording.messages[message as usize];
                assert_eq!((cause.lane, step.lane), (message.from, message.to));
                assert_eq!(message.received, Some(index as u32));
            }
        }
    }
    let percent_caused = caused * 100 / recording.steps.len();
    assert!(
        percent_caused >= 99,
        "only {percent_caused}% of the steps have a cause"
    );
}

/// The chain of causes leads from a write's reply, through the quorum, back to its request.
#[test]
fn a_write_can_be_followed_from_the_client_to_the_quorum_and_back() {
    let recording = recording();
    let write = recording
        .operations
        .iter()
        .find(|operation| {
            operation.outcome == OperationOutcome::Ok && operation.since > Time::from_ms(2_000)
        })
        .expect("a write succeeds");
    let mut step = write.ended;
    let mut received = Vec::new();
    while let Some(index) = step {
        let here = &recording.steps[index as usize];
        if let StepInput::Message(message) = here.input {
            received.push(recording.messages[message as usize].kind.to_string());
        }
        if Some(index) == write.asked {
            break;
        }
        step = here.cause;
    }
    assert_eq!(
        step, write.asked,
        "the request is the root cause: {received:?}"
    );
    received.reverse();
    assert_eq!(received.first().map(String::as_str), Some("request"));
    assert_eq!(received.last().map(String::as_str), Some("reply"));
    assert!(
        received
            .iter()
            .any(|kind| kind == "PROPOSAL" || kind == "ACK"),
        "{received:?}"
    );
}

#[test]
fn partitions_and_crashes_last_as_long_as_their_faults() {
    let recording = recording();
    let [cut, crash] = &recording.faults[..] else {
        panic!("{:?}", recording.faults);
    };
    assert_eq!(
        (cut.since, cut.until),
        (Time::from_ms(3_000), Time::from_ms(5_000))
    );
    // One server is cut off from two others, in both directions.
    assert_eq!(recording.cuts.len(), 4);
    for direction in &recording.cuts {
        assert_eq!((direction.since, direction.until), (cut.since, cut.until));
    }
    let s2 = Lane::Server(ServerId(2));
    assert_eq!(crash.lanes, [s2]);
    let lives: Vec<_> = recording
        .lives
        .iter()
        .filter(|life| life.lane == s2)
        .collect();
    let states: Vec<_> = lives.iter().map(|life| life.state).collect();
    assert_eq!(states, [Liveness::Up, Liveness::Down, Liveness::Up]);
    assert_eq!(lives[1].at, crash.since);
}
