//! Tests that derived scenarios follow their parents, and keep what the user wrote.

use super::*;
use crate::library;
use zabsim_simulator::plan::Trigger;
use zabsim_simulator::plan::limits::{Capture, LandmarkEvent, Process};
use zabsim_simulator::{RANDOM_PREFIX, RunOptions, RunOutcome};

/// Runs a concrete scenario with its own seed.
fn simulate(scenario: &Scenario) -> RunOutcome {
    let (plan, seed) = (&scenario.plan, scenario.seed.expect("a concrete scenario"));
    let (workloads, holds, claims) = (&scenario.workloads, &scenario.holds, &scenario.beliefs);
    let (clients, _guard) = zabsim_workloads::scripted_programs(workloads, holds, plan, claims);
    zabsim_simulator::run(plan, seed, clients, RunOptions::default())
}

/// Like `simulate`, but also collects the landmarks.
fn run(scenario: &Scenario) -> (RunOutcome, Vec<Landmark>) {
    let capture = Capture::default().landmarks(0);
    let (outcome, captured) = capture.during(|| simulate(scenario));
    (outcome, captured.landmarks)
}

/// Returns a 15-second scenario with two clients, random faults and the TOML tables in `text`.
fn subject(text: &str) -> Scenario {
    let text = format!("name = \"a\"\nclients = 2\nduration = \"15s\"\n{text}\n");
    let random = "[random]\nprofile = \"swarm\"\n";
    Scenario::parse("a", &(text + random)).expect("a valid scenario")
}

const WORKLOAD: &str = "[[workload]]\nkind = \"mixed\"\nthink = [\"100ms\", \"900ms\"]";

/// Returns a landmark of `process` that no event trigger matches, so faults use its time.
fn landmark_of(process: Process, at_us: u64) -> Landmark {
    Landmark {
        site: 1,
        state: 1,
        at_us,
        events_before: 0,
        process,
        peer: None,
        event: LandmarkEvent::Other,
        nth: 1,
    }
}

#[test]
fn collecting_landmarks_does_not_change_a_run() {
    let scenario = subject(WORKLOAD).draw(1);
    let plain = simulate(&scenario);
    let (observed, landmarks) = run(&scenario);
    assert_eq!(observed.report.trace_hash, plain.report.trace_hash);
    assert!(landmarks.iter().any(Landmark::is_disk_step));
}

/// Each generation branches from the previous one, at a later landmark.
#[test]
fn a_branch_of_a_branch_reaches_the_same_states_up_to_its_landmark() {
    let subject = subject(WORKLOAD);
    let mut parent = subject.draw(1);
    let (mut landmarks, mut from_us) = (run(&parent).1, 1_000_000);
    let states_before = |landmarks: &[Landmark], end_us: u64| -> Vec<(u64, u64)> {
        let earlier = landmarks.iter().filter(|it| it.at_us < end_us);
        earlier.map(|it| (it.state, it.at_us)).collect()
    };
    for seed in 2..6 {
        let landmark = landmarks.iter().find(|it| it.at_us > from_us);
        let landmark = landmark.expect("a later landmark").clone();
        let mut deriver = Deriver::new(&subject, seed);
        let child = match seed % 2 {
            0 => deriver.interrupt(&parent, &landmark),
            _ => deriver.branch(&parent, &landmark),
        };
        parent = child.expect("a valid branch");
        let reached = run(&parent).1;
        from_us = landmark.at_us;
        let shared = states_before(&reached, from_us);
        assert_eq!(shared, states_before(&landmarks, from_us), "seed {seed}");
        assert_ne!(reached, landmarks, "seed {seed}");
        landmarks = reached;
    }
    assert_eq!(parent.plan.branching().points.len(), 4);
}

#[test]
fn a_crash_fires_at_its_disk_step() {
    let subject = subject(WORKLOAD);
    let parent = subject.draw(2);
    let mut steps = run(&parent).1;
    steps.retain(Landmark::is_disk_step);
    assert!(steps.len() > 20, "{} disk steps", steps.len());
    for (seed, step) in (3..).zip(steps.iter().step_by(steps.len() / 8)) {
        let child = Deriver::new(&subject, seed).crash(&parent, step, CrashPoint::PowerLoss);
        let timeline = run(&child.expect("a valid crash")).0.report.timeline;
        let Process::Server(server) = step.process else {
            panic!("only servers have disks: {step:?}");
        };
        let mut crashes = timeline
            .iter()
            .filter(|it| it.topic == zabsim_types::run::Topic::Death);
        let is_at_step = crashes.any(|it| it.at.0 == step.at_us && it.who == server.to_string());
        assert!(is_at_step, "{step:?}");
    }
}

#[test]
fn a_takeover_elects_a_leader_from_the_servers_that_were_down() {
    let subject = subject(WORKLOAD);
    let mut parent = subject.draw(1);
    parent.plan.faults.clear();
    let follower = landmark_of(Process::Server(zabsim_types::ServerId(1)), 2_000_000);
    let is_takeover = |child: &Scenario| {
        let mut labels = child.plan.faults.iter().map(|it| &it.label);
        labels.any(|label| label.contains("takeover"))
    };
    let crash = |seed| Deriver::new(&subject, seed).crash(&parent, &follower, CrashPoint::Kill);
    let takeovers: Vec<_> = (2..14).filter_map(crash).filter(is_takeover).collect();
    assert!(takeovers.len() >= 3, "{} of 12", takeovers.len());
    for child in takeovers {
        let report = simulate(&child).report;
        assert!(report.violation.is_none(), "{:?}", report.violation);
        assert!(report.elections >= 2, "{}", child.to_toml());
    }
}

#[test]
fn the_script_and_duration_of_a_subject_stay() {
    let subject = subject("[[fault]]\nlabel = \"late\"\nat = \"14s\"\ndo = { pause = \"s1\" }");
    let (parent, landmark) = (subject.draw(1), landmark_of(Process::Client(1), 1_000));
    for seed in 2..40 {
        let mut deriver = Deriver::new(&subject, seed);
        assert_eq!(deriver.mutate(&parent, &parent), None);
        assert_eq!(deriver.cross(&parent, &parent), None);
        let child = deriver
            .interrupt(&parent, &landmark)
            .expect("a valid branch");
        let mut scripted = child.plan.faults.clone();
        scripted.retain(|fault| !fault.label.starts_with(RANDOM_PREFIX));
        assert_eq!(scripted, subject.plan.faults);
        assert_eq!(child.plan.safety_us, subject.plan.safety_us);
    }
}

#[test]
fn a_protected_program_is_never_interrupted() {
    let program = |name: &str| format!("[[program]]\nname = \"{name}\"\nrun = [\"true\"]\n");
    let subject = subject(&(program("database") + "protected = true\n" + &program("worker")));
    let parent = subject.draw(1);
    let [protected, exposed] = [0, 1].map(|it| landmark_of(Process::Program(it), 1_000));
    for seed in 2..40 {
        let mut deriver = Deriver::new(&subject, seed);
        assert_eq!(deriver.interrupt(&parent, &protected), None);
        assert_eq!(deriver.crash(&parent, &protected, CrashPoint::Kill), None);
        let child = deriver.interrupt(&parent, &exposed);
        let text = child.expect("a valid branch").to_toml();
        let tables = text.split("\n[[").filter(|it| it.contains("-search-"));
        let added: String = tables.collect();
        assert!(added.contains("worker"), "{added}");
        assert!(!added.contains("database"), "{added}");
    }
}

#[test]
fn a_cross_has_the_settings_of_one_parent_and_only_faults_of_the_other() {
    let swarm = library::find(library::GENERATOR).expect("a library scenario");
    let mut crosses = 0;
    for seed in 1..30 {
        let (parent, donor) = (swarm.draw(seed), swarm.draw(100 + seed));
        let Some(child) = Deriver::new(&swarm, seed).cross(&parent, &donor) else {
            continue;
        };
        assert_eq!(child.plan.ensemble, parent.plan.ensemble);
        assert_eq!(child.workloads, parent.workloads);
        for fault in &child.plan.faults {
            assert!(donor.plan.faults.iter().any(|it| it.action == fault.action));
            assert!(!matches!(fault.trigger, Trigger::At(at) if at.0 > child.plan.safety_us));
        }
        crosses += 1;
    }
    assert!(crosses > 20, "{crosses} crosses");
}
