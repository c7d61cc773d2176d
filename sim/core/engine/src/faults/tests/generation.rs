//! Tests of random fault generation.

use super::*;
use crate::spec::Trigger;

/// Generates the faults of the `standard` profile for five voters and five clients.
fn standard(seed: u64) -> Vec<Fault> {
    generate_faults(seed, "standard", &plan(5, 0, 5, Vec::new()))
}

/// Returns the earliest time at which a fault can fire according to the plan, in microseconds.
fn start_time(fault: &Fault, all: &[Fault]) -> u64 {
    match &fault.trigger {
        Trigger::At(at) => at.0,
        Trigger::On { not_before, .. } => not_before.0,
        Trigger::After { label, delay_us } => {
            let before = all.iter().find(|other| other.label == *label);
            start_time(before.expect("the label exists"), all) + delay_us
        }
    }
}

/// Whether the fault fires at a time, as opposed to on a protocol event.
fn is_timed(fault: &Fault) -> bool {
    !matches!(fault.trigger, Trigger::On { .. })
}

fn median(mut numbers: Vec<u64>) -> u64 {
    numbers.sort_unstable();
    numbers[numbers.len() / 2]
}

#[test]
fn every_kind_occurs_in_a_hundred_seeds() {
    let mut seen: BTreeMap<&str, u32> = BTreeMap::new();
    let programs = ["one".to_string(), "two".to_string()];
    let program_faults =
        |seed| generate_program_faults(seed, "standard", &plan(5, 0, 0, Vec::new()), &programs);
    let faults = (1..=100).flat_map(|seed| [standard(seed), program_faults(seed)].concat());
    for fault in faults {
        *seen.entry(fault.kind()).or_default() += 1;
    }
    // Only scripts, cloud platforms and aimed faults have these kinds.
    let scripted_only = [
        "restart",
        "upgrade",
        "rollback",
        "preempt",
        "new-address",
        "heal",
        "dns-unreachable",
        "dns-slow",
        "dns-stale",
        "dns-missing",
        "drop-idle",
        "rollout",
        "eviction",
        "end",
        "reject",
        "fail-send",
        "overload",
        "reconfig",
        "delete-node",
        "rebuild",
        "restore",
        "expire-certificate",
    ];
    for (kind, _) in FAULT_KINDS {
        let times = seen.get(kind).copied().unwrap_or(0);
        match scripted_only.contains(kind) {
            true => assert_eq!(times, 0, "{kind}"),
            false => assert!(times >= 10, "{kind} occurs {times} times: {seen:?}"),
        }
    }
}

#[test]
fn a_standard_run_has_a_moderate_number_of_faults_and_failovers() {
    let mut counts = Vec::new();
    let mut leaderless = Vec::new();
    for seed in 1..=200 {
        let faults = standard(seed);
        counts.push(faults.iter().filter(|f| is_timed(f)).count() as u64);
        leaderless.push(faults.iter().filter(|f| disrupts_leader(f)).count() as u64);
    }
    let (min, max) = (*counts.iter().min().unwrap(), *counts.iter().max().unwrap());
    let (count, elections) = (median(counts), median(leaderless));
    assert!(
        (14..=30).contains(&count),
        "{count} faults in the median run, {min} to {max}"
    );
    assert!(
        (4..=9).contains(&elections),
        "{elections} faults cause a failover"
    );
}

/// Whether a fault is certain to depose the current leader.
fn disrupts_leader(fault: &Fault) -> bool {
    let long = fault.lasts_us.is_none_or(|us| us >= 3_000_000);
    match &fault.action {
        _ if !is_timed(fault) => false,
        Action::Crash { target, .. } | Action::Wipe { target } => {
            matches!(target, Target::Leader | Target::Majority | Target::All)
        }
        Action::FsyncError { target } | Action::DiskFull { target } => *target == Target::Leader,
        Action::Pause { target } => *target == Target::Leader && long,
        Action::Partition { groups } => long && groups[0] == [Target::Leader],
        Action::RollingRestart { .. } => true,
        _ => false,
    }
}

/// Clients need fault-free periods to make progress.
#[test]
fn much_of_a_standard_run_is_fault_free() {
    let mut fault_free_counts = Vec::new();
    for seed in 1..=100 {
        let faults = standard(seed);
        let mut has_fault = [false; 600];
        for fault in faults.iter().filter(|f| is_timed(f)) {
            let from = start_time(fault, &faults) / 100_000;
            let to = from + fault.lasts_us.unwrap_or(1_000_000) / 100_000;
            for tenth in from..=to.min(599) {
                has_fault[tenth as usize] = true;
            }
        }
        fault_free_counts.push(has_fault.iter().filter(|t| !**t).count() as u64);
    }
    let min = *fault_free_counts.iter().min().unwrap();
    let median = median(fault_free_counts);
    assert!(
        median >= 200,
        "median: {median} of 600 intervals are fault-free"
    );
    assert!(min >= 60, "minimum: {min} of 600 intervals are fault-free");
}

#[test]
fn generated_faults_are_valid_sorted_and_uniquely_labeled() {
    for profile in ["calm", "standard", "swarm", "any"] {
        for voters in 1..=7 {
            for (observers, clients) in [(0, 3), (2, 0), (1, 5)] {
                for seed in 0..15 {
                    let mut plan = plan(voters, observers, clients, Vec::new());
                    plan.faults = generate_faults(seed, profile, &plan);
                    assert_eq!(validate(&plan), Ok(()), "{profile}, {voters}+{observers}");
                    let start_times: Vec<u64> = plan
                        .faults
                        .iter()
                        .map(|f| start_time(f, &plan.faults))
                        .collect();
                    assert!(start_times.is_sorted());
                    assert!(
                        plan.faults
                            .iter()
                            .all(|f| f.generated && zabsim_types::implies_generated(&f.label))
                    );
                    for (place, fault) in plan.faults.iter().enumerate() {
                        if let Trigger::After { label, .. } = &fault.trigger {
                            let before = &plan.faults[..place];
                            assert!(
                                before.iter().any(|f| f.label == *label),
                                "{label} comes first"
                            );
                        }
                    }
                    assert!(profile != "calm" || plan.faults.is_empty());
                }
            }
        }
    }
}

#[test]
fn faults_are_deterministic_and_vary_by_seed() {
    assert_eq!(standard(5), standard(5));
    assert_ne!(standard(5), standard(6));
}

#[test]
fn each_seed_disables_some_fault_kinds() {
    let all = FAULT_KINDS.len();
    for seed in 1..=50 {
        let kinds: BTreeSet<&str> = standard(seed).iter().map(Fault::kind).collect();
        assert!(kinds.len() * 4 < all * 3, "seed {seed} has {kinds:?}");
    }
}

#[test]
fn a_run_ten_times_as_long_has_ten_times_the_faults() {
    let count = |safety_us| -> usize {
        let mut plan = plan(5, 0, 5, Vec::new());
        plan.safety_us = safety_us;
        (1..=40)
            .map(|seed| generate_faults(seed, "standard", &plan).len())
            .sum()
    };
    let (short, long) = (count(60_000_000), count(600_000_000));
    assert!(
        (8 * short..13 * short).contains(&long),
        "{short} and {long}"
    );
}

#[test]
fn swarm_has_more_faults_and_more_event_triggers() {
    let plan = plan(5, 0, 5, Vec::new());
    let count = |profile, predicate: fn(&Fault) -> bool| -> usize {
        (1..=100)
            .map(|seed| {
                generate_faults(seed, profile, &plan)
                    .iter()
                    .filter(|f| predicate(f))
                    .count()
            })
            .sum()
    };
    let (standard, swarm) = (count("standard", |_| true), count("swarm", |_| true));
    assert!(swarm * 10 > standard * 14, "{standard} and {swarm}");
    let on_event = |f: &Fault| !is_timed(f);
    let (standard, swarm) = (count("standard", on_event), count("swarm", on_event));
    assert!(
        standard >= 100 && swarm > 3 * standard,
        "{standard} and {swarm}"
    );
}

#[test]
fn kind_names_are_unique() {
    let names: BTreeSet<&str> = FAULT_KINDS.iter().map(|(name, _)| *name).collect();
    assert_eq!(names.len(), FAULT_KINDS.len());
    assert!(FAULT_KINDS.iter().all(|(_, about)| about.ends_with('.')));
    for fault in (1..=100).flat_map(standard) {
        assert!(names.contains(fault.kind()));
        assert!(names.contains(fault.action.kind()));
    }
}
