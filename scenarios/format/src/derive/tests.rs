//! Tests that derived scenarios follow their parents, and keep what the user wrote.

use super::*;
use crate::library;
use zabsim_simulator::spec::Trigger;
use zabsim_simulator::spec::limits::{Capture, LandmarkEvent, Process};
use zabsim_simulator::{RunContext, RunOptions, RunOutcome};
use zabsim_types::run::Topic;

/// Runs a concrete scenario with its own seed.
fn simulate(scenario: &Scenario) -> RunOutcome {
    simulate_in(scenario, RunContext::default())
}

fn simulate_in(scenario: &Scenario, context: RunContext) -> RunOutcome {
    let (plan, seed) = (&scenario.plan, scenario.seed.expect("a concrete scenario"));
    let (workloads, holds, claims) = (&scenario.workloads, &scenario.holds, &scenario.op_claims);
    let (clients, _guard) = zabsim_workloads::scripted_programs(workloads, holds, plan, claims);
    zabsim_simulator::run(
        plan,
        seed,
        clients,
        RunOptions {
            context,
            ..RunOptions::default()
        },
    )
}

/// Like `simulate`, but also collects the landmarks.
fn run(scenario: &Scenario) -> (RunOutcome, Vec<Landmark>) {
    let capture = Capture::default().landmarks(0);
    let mut outcome = simulate_in(scenario, RunContext::default().capturing(capture));
    let landmarks = std::mem::take(&mut outcome.captured.landmarks);
    (outcome, landmarks)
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
    let scenario = subject(WORKLOAD).generate(1);
    let plain = simulate(&scenario);
    let (observed, landmarks) = run(&scenario);
    assert_eq!(observed.report.trace_hash, plain.report.trace_hash);
    assert!(landmarks.iter().any(Landmark::is_disk_step));
}

/// Each generation branches from the previous one, at a later landmark.
#[test]
fn a_branch_of_a_branch_reaches_the_same_states_up_to_its_landmark() {
    let subject = subject(WORKLOAD);
    let mut parent = subject.generate(1);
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
    assert_eq!(parent.plan.branching.points.len(), 4);
}

#[test]
fn a_crash_fires_at_its_disk_step() {
    let subject = subject(WORKLOAD);
    let parent = subject.generate(2);
    let mut steps = run(&parent).1;
    steps.retain(Landmark::is_disk_step);
    assert!(steps.len() > 20, "{} disk steps", steps.len());
    for (seed, step) in (3..).zip(steps.iter().step_by(steps.len() / 8)) {
        let child = Deriver::new(&subject, seed).disturb_step(&parent, step, StepFault::PowerLoss);
        let timeline = run(&child.expect("a valid crash")).0.report.timeline;
        let Process::Server(server) = step.process else {
            panic!("only servers have disks: {step:?}");
        };
        let mut crashes = timeline.iter().filter(|it| it.topic == Topic::Death);
        let is_at_step = crashes.any(|it| it.at.0 == step.at_us && it.who == server.to_string());
        assert!(is_at_step, "{step:?}");
    }
}

#[test]
fn an_error_or_a_delay_fires_at_its_disk_step_and_is_survived() {
    let subject = subject(WORKLOAD);
    let parent = subject.generate(2);
    let steps = run(&parent).1.into_iter().filter(Landmark::is_disk_step);
    let faults = [StepFault::Error, StepFault::Full, StepFault::Delay].repeat(2);
    for (step, fault) in steps.step_by(4).zip(faults) {
        let child = Deriver::new(&subject, 3).disturb_step(&parent, &step, fault);
        let report = simulate(&child.expect("a valid fault")).report;
        let mut at_step = report.timeline.iter().filter(|it| it.at.0 == step.at_us);
        assert!(
            at_step.any(|it| it.topic == Topic::Fault),
            "{fault:?} at {step:?}"
        );
        assert!(report.violation.is_none(), "{:?}", report.violation);
    }
}

/// Returns the runs that crash the follower s1 when it acknowledges NEWLEADER after a restart, and
/// have a fault whose label contains `name`.
fn crashes_with(name: &str) -> Vec<RunOutcome> {
    let restart = "[[fault]]\nat = \"2s\"\ndo = { crash = \"s1\" }\nfor = \"2s\"";
    let subject = subject(&format!("{WORKLOAD}\n{restart}"));
    let mut parent = subject.generate(1);
    parent.plan.faults.clone_from(&subject.plan.faults);
    let landmark = Landmark {
        event: LandmarkEvent::Send("ACKNEWLEADER".into()),
        ..landmark_of(Process::Server(zabsim_types::ServerId(1)), 4_000_000)
    };
    let crash =
        |seed| Deriver::new(&subject, seed).disturb_step(&parent, &landmark, StepFault::Kill);
    let mut children: Vec<_> = (2..34).filter_map(crash).collect();
    children.retain(|child| child.plan.faults.iter().any(|it| it.label.contains(name)));
    assert!(children.len() >= 4, "{} of 32", children.len());
    children.iter().map(simulate).collect()
}

/// Returns the servers that crashed in a run that passed, in order.
fn crashed_servers(outcome: &RunOutcome) -> Vec<&str> {
    let report = &outcome.report;
    assert!(report.violation.is_none(), "{:?}", report.violation);
    let crashes = report.timeline.iter().filter(|it| it.topic == Topic::Death);
    crashes.map(|it| it.who.as_str()).collect()
}

#[test]
fn a_takeover_crashes_the_leader_after_the_follower() {
    let outcomes = crashes_with("takeover");
    assert!(outcomes.iter().all(|it| it.report.elections >= 2));
    let is_takeover = |it: &&RunOutcome| match crashed_servers(it)[..] {
        ["s1", "s1", leader, ..] => leader != "s1",
        _ => false,
    };
    // Require only a majority, because some takeovers are scheduled after the end of all faults and
    // never fire.
    assert!(2 * outcomes.iter().filter(is_takeover).count() > outcomes.len());
}

#[test]
fn a_recurrence_crashes_the_follower_again_under_the_next_leader() {
    let outcomes = crashes_with("recurrence");
    let is_recurrence = |it: &&RunOutcome| match crashed_servers(it)[..] {
        ["s1", "s1", first_leader, "s1", second_leader] => first_leader != second_leader,
        _ => false,
    };
    assert!(2 * outcomes.iter().filter(is_recurrence).count() > outcomes.len());
}

#[test]
fn the_script_and_duration_of_a_subject_stay() {
    let subject = subject("[[fault]]\nlabel = \"late\"\nat = \"14s\"\ndo = { pause = \"s1\" }");
    let (parent, landmark) = (subject.generate(1), landmark_of(Process::Client(1), 1_000));
    for seed in 2..40 {
        let mut deriver = Deriver::new(&subject, seed);
        assert_eq!(deriver.mutate(&parent, &parent), None);
        assert_eq!(deriver.cross(&parent, &parent), None);
        let child = deriver
            .interrupt(&parent, &landmark)
            .expect("a valid branch");
        let mut scripted = child.plan.faults.clone();
        scripted.retain(|fault| !fault.generated);
        assert_eq!(scripted, subject.plan.faults);
        assert_eq!(child.plan.safety_us, subject.plan.safety_us);
    }
}

#[test]
fn a_protected_program_is_never_interrupted() {
    let program = |name: &str| format!("[[program]]\nname = \"{name}\"\nrun = [\"true\"]\n");
    let subject = subject(&(program("database") + "protected = true\n" + &program("worker")));
    let parent = subject.generate(1);
    let [protected, exposed] = [0, 1].map(|it| landmark_of(Process::Program(it), 1_000));
    for seed in 2..40 {
        let mut deriver = Deriver::new(&subject, seed);
        assert_eq!(deriver.interrupt(&parent, &protected), None);
        assert_eq!(
            deriver.disturb_step(&parent, &protected, StepFault::Kill),
            None
        );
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
        let (parent, donor) = (swarm.generate(seed), swarm.generate(100 + seed));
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
