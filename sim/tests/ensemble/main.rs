//! End-to-end tests of whole simulated ensembles, with client programs and injected faults.

mod external;
mod hints;
#[cfg(madsim)]
mod on_madsim;
mod raw_connection;
mod recording;
mod released_hashes;
mod released_samples;

use std::future::Future;
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::time::Duration;
use zabsim::recipes::{election::Election, fenced::FencedResource, lock::Lock};
use zabsim_simulator::spec::{Action, EventPattern, Fault, Plan, Target, Trigger, Unsynced};
use zabsim_simulator::{Program, RunOptions, RunOutcome, Runtime};
use zabsim_types::run::{TimelineEntry, Verdict};
use zabsim_types::{CreateMode, ServerId, Time};

/// Returns the plan for a 10 s run without faults.
fn plan(voters: u8, clients: u32) -> Plan {
    let mut plan = Plan::of(voters, clients);
    plan.ensemble.snap_count = 1_000;
    plan.session_timeout_ms = 5_000;
    plan.safety_us = 10_000_000;
    plan
}

/// Returns programs that repeatedly create a new node and read it back.
fn writers(clients: u32) -> Vec<Program> {
    (0..clients)
        .map(|_| {
            let program: Program = Box::new(|context| {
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
                        let _ = client.get_data(path.as_str()).await;
                        client.sleep(Duration::from_millis(5)).await;
                    }
                })
            });
            program
        })
        .collect()
}

fn describe_run(outcome: &RunOutcome) -> String {
    let report = &outcome.report;
    let timeline: Vec<String> = report
        .timeline
        .iter()
        .map(|entry| format!("{} {} {}", entry.at, entry.who, entry.text()))
        .collect();
    format!(
        "{:?} {:?} events {} wall {} ms, checks {:.2}, ops {:?}, elections {}\n{}\n{:?}",
        report.verdict,
        report.violation,
        report.events,
        report.wall_ms,
        report.checks_share,
        report.client_ops,
        report.elections,
        timeline.join("\n"),
        report.reached
    )
}

#[test]
fn three_servers_elect_a_leader_and_serve() {
    let outcome = zabsim_simulator::run(&plan(3, 3), 1, writers(3), RunOptions::default());
    println!("{}", describe_run(&outcome));
    assert_eq!(
        outcome.report.verdict,
        Verdict::Pass,
        "{}",
        describe_run(&outcome)
    );
    assert!(outcome.report.client_ops.ok > 500);
}

/// Returns programs that contend for one lock, write to the resource that it guards, and compete in
/// one election.
fn contenders(clients: u32) -> Vec<Program> {
    let ledger = Arc::new(FencedResource::new("/locks/ledger"));
    (0..clients)
        .map(|_| {
            let ledger = ledger.clone();
            let program: Program = Box::new(move |mut context| {
                Box::pin(async move {
                    let client = context.client.clone();
                    let lock = Lock::new(&client, "/locks/ledger");
                    let election = Election::new(&client, "/leader", b"me");
                    while !context.stopping() {
                        if client.state().is_over() {
                            client.open().await;
                        }
                        let pause = Duration::from_millis(context.stream.range((1, 50)));
                        if context.stream.per_mille(700) {
                            if let Ok(guard) = lock.acquire().await {
                                let _ = ledger.write(&client, guard.token());
                                client.sleep(pause).await;
                                let _ = guard.release().await;
                            }
                        } else if let Ok(leadership) = election.campaign().await {
                            client.sleep(pause).await;
                            let _ = leadership.resign().await;
                        }
                        client.sleep(pause).await;
                    }
                })
            });
            program
        })
        .collect()
}

#[test]
fn locks_and_elections_hold_under_faults() {
    for seed in 1..=4 {
        let outcome = zabsim_simulator::run(
            &plan_with_faults(seed),
            seed,
            contenders(3),
            RunOptions::default(),
        );
        assert_eq!(
            outcome.report.verdict,
            Verdict::Pass,
            "{}",
            describe_run(&outcome)
        );
        for name in [
            "mutual-exclusion",
            "fencing",
            "one-leader-per-term",
            "linearizable-writes",
        ] {
            let mut checks = outcome.report.checks.iter();
            let check = checks.find(|check| check.name == name);
            assert!(
                check.is_some_and(|check| check.examined > 0),
                "{name}: {check:?}"
            );
        }
    }
}

/// Returns the plan for a 20 s run with random faults generated from `seed`.
fn plan_with_faults(seed: u64) -> Plan {
    let mut plan = plan(3, 3);
    plan.safety_us = 20_000_000;
    plan.faults = zabsim_simulator::generate_faults(seed, "swarm", &plan);
    plan
}

fn trace_hash_and_events(seed: u64, runtime: Runtime) -> (String, u64) {
    let options = RunOptions {
        runtime,
        ..RunOptions::default()
    };
    let report = zabsim_simulator::run(&plan_with_faults(seed), seed, writers(3), options).report;
    (report.trace_hash, report.events)
}

/// A run with programs and faults reproduces when repeated, run in parallel or run without madsim.
#[test]
fn a_run_is_a_function_of_its_plan_and_its_seed() {
    let seeds = 1..=3;
    let sequential: Vec<_> = seeds
        .clone()
        .map(|seed| trace_hash_and_events(seed, Runtime::default()))
        .collect();
    assert_ne!(sequential[0], sequential[1]);
    let parallel: Vec<_> = seeds
        .clone()
        .map(|seed| std::thread::spawn(move || trace_hash_and_events(seed, Runtime::default())))
        .collect();
    let parallel: Vec<_> = parallel
        .into_iter()
        .map(|thread| thread.join().expect("the run's thread does not panic"))
        .collect();
    assert_eq!(sequential, parallel);
    let bare: Vec<_> = seeds
        .map(|seed| trace_hash_and_events(seed, Runtime::Bare))
        .collect();
    assert_eq!(sequential, bare);
}

/// Each listed fault is injected in a run of its own, which must pass and serve its clients.
#[test]
fn every_fault_fires_and_the_ensemble_recovers() {
    let server = |id| Target::Server(ServerId(id));
    let slow = (1_000, 20_000);
    let actions = [
        Action::Crash {
            target: Target::Leader,
            after_effects: 3,
            unsynced: Unsynced::Drawn,
        },
        Action::Restart {
            target: Target::All,
        },
        Action::Pause {
            target: Target::Leader,
        },
        Action::RollingRestart {
            gap_us: 3_000_000,
            waits: false,
        },
        Action::Partition {
            groups: vec![vec![Target::Leader], vec![Target::Rest]],
        },
        Action::Partition {
            groups: vec![vec![server(1), server(2)], vec![server(2), server(3)]],
        },
        Action::OneWay {
            from: Target::Leader,
            to: Target::Rest,
        },
        Action::Flap {
            between: server(1),
            and: Target::Rest,
            down_us: 200_000,
            up_us: 300_000,
        },
        Action::Reset {
            between: Target::Leader,
            and: Target::Rest,
            half_open: false,
        },
        Action::Reset {
            between: Target::Leader,
            and: Target::AnyFollower,
            half_open: true,
        },
        Action::Delay {
            between: Target::Leader,
            and: Target::Rest,
            extra_us: slow,
        },
        Action::Stall {
            between: Target::Leader,
            and: Target::Rest,
        },
        Action::Bandwidth {
            between: Target::Leader,
            and: Target::Rest,
            bytes_per_s: 20_000,
        },
        Action::ElectionLoss {
            lost_per_mille: 300,
            repeated_per_mille: 300,
        },
        Action::SlowDisk {
            target: Target::All,
            extra_us: slow,
        },
        Action::FsyncError {
            target: Target::AnyFollower,
        },
        Action::DiskFull {
            target: Target::AnyFollower,
        },
        Action::Wipe {
            target: Target::AnyFollower,
        },
        Action::BitRot {
            target: server(1),
            file: Some("log".into()),
        },
        Action::BadRead { target: server(1) },
        Action::ClockJump {
            target: Target::Leader,
            by_us: 2_000_000,
        },
        Action::ClockDrift {
            target: Target::All,
            ppm: 20_000,
        },
        Action::SlowStage {
            target: Target::All,
            stage: "apply".into(),
            extra_us: slow,
        },
        Action::ClientCrash { clients: vec![1] },
        Action::ClientPause { clients: vec![1] },
        Action::ClientMove {
            clients: Vec::new(),
            to: None,
        },
        Action::ClientCut { clients: vec![1] },
        Action::ClientDelay {
            clients: Vec::new(),
            extra_us: slow,
        },
        Action::ClientStall { clients: vec![1] },
        Action::ClientDuplicate {
            clients: Vec::new(),
        },
        Action::Mark,
        Action::Heal,
    ];
    for action in actions {
        let mut plan = plan(3, 3);
        plan.safety_us = 8_000_000;
        // Crash a server first, because some faults apply only to a server that is down.
        let first = Fault {
            generated: false,
            label: "first".into(),
            trigger: Trigger::At(Time(2_500_000)),
            action: match action {
                Action::Restart { .. } | Action::BitRot { .. } | Action::BadRead { .. } => {
                    Action::Crash {
                        target: server(1),
                        after_effects: 0,
                        unsynced: Unsynced::Drawn,
                    }
                }
                _ => Action::Mark,
            },
            lasts_us: Some(2_000_000),
            aim: None,
        };
        let second = Fault {
            generated: false,
            label: "second".into(),
            trigger: Trigger::After {
                label: "first".into(),
                delay_us: 500_000,
            },
            action: action.clone(),
            lasts_us: Some(1_500_000),
            aim: None,
        };
        plan.faults = vec![first, second];
        // Validation rejects a duration on an instantaneous fault. Remove durations, starting with
        // the second fault's, until the plan is valid.
        for fault in [1, 0] {
            if zabsim_simulator::validate(&plan).is_err() {
                plan.faults[fault].lasts_us = None;
            }
        }
        let outcome = zabsim_simulator::run(&plan, 1, writers(3), RunOptions::default());
        let report = &outcome.report;
        assert_eq!(
            report.verdict,
            Verdict::Pass,
            "{action:?}\n{}",
            describe_run(&outcome)
        );
        assert!(report.untriggered.is_empty(), "{action:?} never fired");
        // `Action::Mark` only marks a point in the script, and does not count as a fault.
        let faults = plan.faults.iter();
        let faults = faults.filter(|fault| fault.action != Action::Mark).count();
        assert!(
            report.faults.len() >= faults,
            "{action:?}\n{}",
            describe_run(&outcome)
        );
        assert!(
            report.client_ops.ok > 300,
            "{action:?}\n{}",
            describe_run(&outcome)
        );
    }
}

/// A crash at a protocol event happens between two effects of the triggering step.
#[test]
fn a_script_waits_for_a_protocol_event() {
    let mut plan = plan(3, 2);
    plan.faults = vec![Fault {
        generated: false,
        label: "learner dies at NEWLEADER".into(),
        trigger: Trigger::On {
            event: EventPattern::Receive {
                message: "NEWLEADER".into(),
                from: Some(Target::Leader),
                to: None,
            },
            nth: 2,
            not_before: Time::ZERO,
            after: None,
        },
        action: Action::Crash {
            target: Target::Receiver,
            after_effects: 1,
            unsynced: Unsynced::Lost,
        },
        lasts_us: None,
        aim: None,
    }];
    let options = RunOptions {
        keep_trace: true,
        ..RunOptions::default()
    };
    let outcome = zabsim_simulator::run(&plan, 1, writers(2), options);
    assert_eq!(
        outcome.report.verdict,
        Verdict::Pass,
        "{}",
        describe_run(&outcome)
    );
    assert!(outcome.report.untriggered.is_empty());
    let lines = outcome.trace.expect("keep_trace is set").lines;
    let at = |what: &str, from: usize| {
        from + lines[from..]
            .iter()
            .position(|line| line.what.contains(what))
            .expect("the trace contains the event")
    };
    let fault_at = at("fault learner dies at NEWLEADER", 0);
    let crash_at = at("crashes", fault_at + 1);
    let who = &lines[fault_at - 1].who;
    assert!(lines[fault_at - 1].what.contains("NEWLEADER"));
    assert_eq!(&lines[crash_at].who, who);
    assert_eq!(
        crash_at - fault_at,
        2,
        "exactly one effect should occur between the fault and the crash"
    );
}

/// With `leave_broken`, a crashed leader stays down after fault injection ends. The other servers
/// must elect a new leader, and the run must pass.
#[test]
fn a_leader_that_stays_down_does_not_block_the_others() {
    let mut plan = plan(3, 2);
    plan.leave_broken = true;
    plan.safety_us = 5_000_000;
    plan.faults = vec![Fault {
        generated: false,
        label: "dead".into(),
        trigger: Trigger::At(Time(4_500_000)),
        action: Action::Crash {
            target: Target::Leader,
            after_effects: 0,
            unsynced: Unsynced::Drawn,
        },
        lasts_us: Some(60_000_000),
        aim: None,
    }];
    let outcome = zabsim_simulator::run(&plan, 1, writers(2), RunOptions::default());
    assert_eq!(
        outcome.report.verdict,
        Verdict::Pass,
        "{}",
        describe_run(&outcome)
    );
    let stays_unavailable = |entry: &TimelineEntry| entry.text() == "stays unavailable";
    assert!(outcome.report.timeline.iter().any(stays_unavailable));
    assert_eq!(outcome.report.elections, 2);
}

/// A panic in a client program is reported with its message.
#[test]
fn a_program_that_panics_is_a_crash() {
    let program: Program = Box::new(|context| {
        Box::pin(async move {
            context.client.open().await;
            panic!("the account does not add up");
        })
    });
    let outcome = zabsim_simulator::run(&plan(3, 1), 1, vec![program], RunOptions::default());
    assert_eq!(outcome.report.verdict, Verdict::Crashed);
    let message = outcome
        .report
        .violation
        .expect("the run has a violation")
        .message;
    assert!(
        message.contains("c1 panicked: the account does not add up"),
        "{message}"
    );
}

fn fault_at(label: &str, at_ms: u64, action: Action) -> Fault {
    Fault {
        generated: false,
        label: label.into(),
        trigger: Trigger::At(Time::from_ms(at_ms)),
        action,
        lasts_us: None,
        aim: None,
    }
}

fn timeline_contains(outcome: &RunOutcome, phrase: &str) -> bool {
    let mut timeline = outcome.report.timeline.iter();
    timeline.any(|line| line.text().contains(phrase))
}

/// Wiping two of three disks would destroy more data than any protocol could tolerate. The second
/// wipe is skipped with a reason, and is not counted as applied.
#[test]
fn skipped_damage_does_not_count_as_applied() {
    let mut plan = plan(3, 1);
    let wipe = |server| Action::Wipe {
        target: Target::Server(ServerId(server)),
    };
    plan.faults = vec![
        fault_at("one", 3_000, wipe(1)),
        fault_at("two", 3_001, wipe(2)),
    ];
    let outcome = zabsim_simulator::run(&plan, 1, writers(1), RunOptions::default());
    let report = &outcome.report;
    assert_eq!(report.verdict, Verdict::Pass, "{}", describe_run(&outcome));
    let applied: Vec<&str> = report.faults.iter().map(|f| f.what.as_str()).collect();
    assert_eq!(applied, ["wipes the disk of s1"]);
    assert_eq!(report.refused.len(), 1, "{:?}", report.refused);
    let refused = &report.refused[0];
    assert_eq!((refused.fault.as_str(), refused.at_ms), ("two", 3_001));
    assert!(
        refused
            .reason
            .contains("would exceed the ensemble's fault tolerance")
    );
    assert!(timeline_contains(
        &outcome,
        "two is skipped: s2: would exceed"
    ));
}

/// If a fault has no target when it is due, the timeline reports its due time. A fault that never
/// finds a target counts as untriggered.
#[test]
fn a_fault_without_a_target_is_reported() {
    let mut plan = plan(3, 1);
    let crash = |target| Action::Crash {
        target,
        after_effects: 0,
        unsynced: Unsynced::Drawn,
    };
    let rot = Action::BitRot {
        target: Target::Server(ServerId(1)),
        file: None,
    };
    plan.faults = vec![
        fault_at("early", 100, crash(Target::Leader)),
        fault_at("nobody", 8_000, crash(Target::Learner)),
        fault_at("rot", 9_000, rot),
    ];
    let outcome = zabsim_simulator::run(&plan, 1, writers(1), RunOptions::default());
    let report = &outcome.report;
    assert_eq!(report.verdict, Verdict::Pass, "{}", describe_run(&outcome));
    assert!(
        timeline_contains(&outcome, "(due at 0.100s, but had no target then)"),
        "{}",
        describe_run(&outcome)
    );
    assert!(timeline_contains(
        &outcome,
        "nobody never found a target (due at 8.000s)"
    ));
    assert!(timeline_contains(
        &outcome,
        "rot was not injected because s1 never went down"
    ));
    assert_eq!(report.untriggered, ["nobody", "rot"]);
    assert_eq!(report.faults.len(), 1, "{:?}", report.faults);
}

/// With `leave_broken`, crashed servers stay down even if they were due to restart.
#[test]
fn a_minority_that_stays_down_does_not_block_the_others() {
    let mut plan = plan(5, 3);
    plan.leave_broken = true;
    plan.safety_us = 5_000_000;
    let mut crash = fault_at(
        "dead",
        4_000,
        Action::Crash {
            target: Target::Minority,
            after_effects: 0,
            unsynced: Unsynced::Drawn,
        },
    );
    crash.lasts_us = Some(2_000_000);
    plan.faults = vec![crash];
    for seed in 1..=3 {
        let outcome = zabsim_simulator::run(&plan, seed, writers(3), RunOptions::default());
        assert_eq!(
            outcome.report.verdict,
            Verdict::Pass,
            "{}",
            describe_run(&outcome)
        );
        let timeline = &outcome.report.timeline;
        let stays_unavailable = |entry: &&TimelineEntry| entry.text() == "stays unavailable";
        let unavailable: Vec<&str> = timeline
            .iter()
            .filter(stays_unavailable)
            .map(|e| e.who.as_str())
            .collect();
        assert_eq!(unavailable.len(), 2, "{}", describe_run(&outcome));
        let late = timeline.iter().filter(|line| line.at > Time(4_000_000));
        let recoveries = late.filter(|line| {
            line.text().contains("recovers from disk") && unavailable.contains(&line.who.as_str())
        });
        assert_eq!(recoveries.count(), 0, "{}", describe_run(&outcome));
    }
}

/// A future that keeps waking itself and never completes.
struct BusyLoop;

impl Future for BusyLoop {
    type Output = ();

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        context.waker().wake_by_ref();
        Poll::Pending
    }
}

/// A program that prevents virtual time from advancing ends the run with an explanation.
#[test]
fn a_program_that_never_blocks_is_stuck() {
    type EndlessProgram = fn(zabsim_simulator::ProgramContext) -> zabsim_simulator::BoxFuture;
    let cases: [(EndlessProgram, &str); 3] = [
        (
            |_| Box::pin(BusyLoop),
            "the program of c1 keeps waking itself",
        ),
        (
            |context| {
                Box::pin(async move {
                    loop {
                        // Without a session, the call fails immediately.
                        let _ = context.client.get_data("/a").await;
                    }
                })
            },
            "virtual time cannot advance",
        ),
        (
            |context| {
                Box::pin(async move {
                    loop {
                        // The predicate accepts any state, so this never waits.
                        context.client.until(|_| true).await;
                    }
                })
            },
            "the program of c1 keeps waking itself",
        ),
    ];
    for (program, expected_message) in cases {
        for runtime in [Runtime::default(), Runtime::Bare] {
            let options = RunOptions {
                runtime,
                ..RunOptions::default()
            };
            let outcome = zabsim_simulator::run(&plan(3, 1), 1, vec![Box::new(program)], options);
            assert_eq!(
                outcome.report.verdict,
                Verdict::Stuck,
                "{}",
                describe_run(&outcome)
            );
            let message = outcome
                .report
                .violation
                .expect("the run has a violation")
                .message;
            assert!(message.contains(expected_message), "{message}");
        }
    }
}
