//! Tests that overlapping faults end independently and leave no effects behind.

use super::*;
use crate::environment::executor::Bare;
use crate::simulator::Simulator;
use crate::simulator::tests::{EchoSoftware, plan};
use crate::spec::{Target, Trigger};
use zabsim_types::{ServerId, Time};

/// One second, in microseconds.
const SEC: u64 = 1_000_000;

/// Returns a selection of actions whose effects last until the fault is undone. Those with a target
/// affect s1 or c1.
fn lasting_actions() -> Vec<Action> {
    let one = || Target::Server(ServerId(1));
    let other = || Target::Server(ServerId(2));
    vec![
        Action::Pause { target: one() },
        Action::Partition {
            groups: vec![vec![one()], vec![Target::Rest]],
        },
        Action::OneWay {
            from: one(),
            to: other(),
        },
        Action::Flap {
            between: one(),
            and: other(),
            down_us: 100 * SEC,
            up_us: SEC,
        },
        Action::Delay {
            between: one(),
            and: other(),
            extra_us: (5, 50),
        },
        Action::Stall {
            between: one(),
            and: other(),
        },
        Action::Bandwidth {
            between: one(),
            and: other(),
            bytes_per_s: 1_000,
        },
        Action::ElectionLoss {
            lost_per_mille: 500,
            repeated_per_mille: 500,
        },
        Action::SlowDisk {
            target: one(),
            extra_us: (5, 50),
        },
        Action::DiskFull { target: one() },
        Action::ClockDrift {
            target: one(),
            ppm: 5_000,
        },
        Action::SlowStage {
            target: one(),
            stage: "apply".into(),
            extra_us: (5, 50),
        },
        Action::ClientPause { clients: vec![1] },
        Action::ClientCut { clients: vec![1] },
    ]
}

/// Creates a simulation that injects `action` twice. `times` holds each start and end, in tenths of
/// a second.
fn inject_twice(action: &Action, times: [(u64, u64); 2]) -> Simulator {
    let mut plan = plan(3, 2);
    for (n, (from, until)) in times.into_iter().enumerate() {
        plan.faults.push(Fault {
            label: format!("fault-{n}"),
            trigger: Trigger::At(Time(from * SEC / 10)),
            action: action.clone(),
            lasts_us: Some((until - from) * SEC / 10),
            generated: false,
            aim: None,
        });
    }
    let mut simulator = Simulator::new(
        plan,
        1,
        Box::new(EchoSoftware),
        Box::new(Bare::default()),
        false,
    );
    simulator.start(Vec::new());
    simulator
}

#[test]
fn overlapping_faults_are_undone_independently() {
    // The two injections are staggered, nested, or end at the same time.
    let times = [
        [(10, 30), (20, 40)],
        [(10, 40), (20, 30)],
        [(10, 40), (20, 40)],
    ];
    for action in lasting_actions() {
        for times in times {
            let mut simulator = inject_twice(&action, times);
            for (tenths, lasts) in [(9, false), (15, true), (25, true), (35, true), (45, false)] {
                simulator.run_until(Time(tenths * SEC / 10));
                let left = simulator.inspector().remaining_fault_effects();
                assert_eq!(
                    !left.is_empty(),
                    lasts,
                    "{action:?} {times:?} {tenths} {left:?}"
                );
            }
        }
    }
}

/// The heal leaves no effect of any fault, and does not undo a fault that has already ended. `heal`
/// itself also asserts that no effects remain.
#[test]
fn healing_undoes_every_fault() {
    for action in lasting_actions() {
        for tenths in [15, 25, 35, 45] {
            let mut simulator = inject_twice(&action, [(10, 30), (20, 40)]);
            simulator.run_until(Time(tenths * SEC / 10));
            simulator.heal();
            assert_eq!(
                simulator.inspector().remaining_fault_effects(),
                Vec::<String>::new(),
                "{action:?} {tenths}"
            );
            simulator.run_until(Time(6 * SEC));
            assert_eq!(
                simulator.inspector().remaining_fault_effects(),
                Vec::<String>::new(),
                "{action:?} {tenths}"
            );
        }
    }
}

#[test]
fn pending_faults_do_not_fire_after_the_heal() {
    let target = Target::Server(ServerId(1));
    let armed = [
        Action::FsyncError {
            target: target.clone(),
        },
        Action::Crash {
            target,
            after_effects: 7,
            unsynced: crate::spec::Unsynced::Kept,
        },
    ];
    for action in armed {
        let mut simulator = inject_twice(&action, [(10, 20), (11, 21)]);
        simulator.run_until(Time(12 * SEC / 10));
        assert!(
            !simulator.inspector().remaining_fault_effects().is_empty(),
            "{action:?}"
        );
        simulator.heal();
        assert_eq!(
            simulator.inspector().remaining_fault_effects(),
            Vec::<String>::new(),
            "{action:?}"
        );
    }
}

#[test]
#[should_panic(expected = "all faults ended, but the disk of s2 is full")]
fn a_fault_that_survives_the_heal_is_a_simulator_bug() {
    let mut simulator = inject_twice(&Action::Mark, [(10, 20), (11, 21)]);
    simulator.servers.disk(1).fill(99);
    simulator.heal();
}

/// A fault's timeline entry precedes the entries for its consequences, although they have the same
/// time.
#[test]
fn the_timeline_lists_the_cause_before_the_effect() {
    let crash = Action::Crash {
        target: Target::Server(ServerId(1)),
        after_effects: 0,
        unsynced: crate::spec::Unsynced::Kept,
    };
    let mut simulator = inject_twice(&crash, [(10, 20), (50, 60)]);
    simulator.run_until(Time(2 * SEC));
    let logged: Vec<String> = simulator
        .recorder
        .records()
        .timeline
        .iter()
        .map(|line| line.text())
        .collect();
    assert_eq!(
        logged[..2],
        ["fault-0: crashes s1", "crashes; nothing was unsynced"]
    );
}

#[test]
fn a_long_list_of_all_clients_is_shown_as_a_count() {
    let logged = |clients: Vec<u32>| {
        let mut plan = plan(1, 8);
        plan.faults.push(Fault {
            label: "gone".to_string(),
            trigger: Trigger::At(Time(SEC)),
            action: Action::ClientCrash { clients },
            lasts_us: None,
            generated: false,
            aim: None,
        });
        let executor = Box::new(Bare::default());
        let mut simulator = Simulator::new(plan, 1, Box::new(EchoSoftware), executor, false);
        simulator.start(Vec::new());
        simulator.run_until(Time(2 * SEC));
        simulator.recorder.records().timeline[0].text()
    };
    assert_eq!(logged((1..=8).collect()), "gone: kills all 8 clients");
    assert_eq!(
        logged((2..=8).collect()),
        "gone: kills c2 c3 c4 c5 c6 c7 c8"
    );
}

/// Durations use a suitable unit and only significant digits.
#[test]
fn fault_magnitudes_use_readable_units() {
    let logged = |action: Action| {
        let mut simulator = inject_twice(&action, [(10, 20), (50, 60)]);
        simulator.run_until(Time(2 * SEC));
        let first_entry = simulator.recorder.records().timeline[0].text();
        first_entry.replacen("fault-0: ", "", 1)
    };
    let target = || Target::Server(ServerId(1));
    let delay = |extra_us| Action::Delay {
        between: target(),
        and: Target::Server(ServerId(2)),
        extra_us,
    };
    let drift = |ppm| Action::ClockDrift {
        target: target(),
        ppm,
    };
    for (action, description) in [
        (delay((SEC, SEC)), "delays s1 – s2 by 1.0 s"),
        (delay((4_736, 82_199)), "delays s1 – s2 by 4 to 82 ms"),
        (delay((500, 2_000)), "delays s1 – s2 by 500 µs to 2 ms"),
        (
            Action::ClockJump {
                target: target(),
                by_us: 17_052_000,
            },
            "sets the clock of s1 ahead by 17.0 s",
        ),
        (drift(-183_077), "runs the clock of s1 18.3 % too slow"),
        (drift(500), "runs the clock of s1 500 ppm too fast"),
    ] {
        assert_eq!(logged(action), description);
    }
}
