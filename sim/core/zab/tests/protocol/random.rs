//! Randomized tests of whole ensembles under faults: variable latency, crashes between any two
//! effects, broken links, lost notifications, pauses and a wiped disk.
//!
//! The oracle, which implements ZAB's safety invariants, checks every step. After the faults end,
//! the ensemble must recover and agree.
//!
//! `ZAB_CASES` sets the number of seeds, and `ZAB_SEED` runs a single seed. If `ZAB_ALOUD` is set,
//! each run prints its transcript.

#![expect(
    clippy::disallowed_methods,
    reason = "the environment only selects the cases; each depends on its seed alone"
)]

use crate::common::{Bus, Faults, config};
use std::collections::BTreeMap;
use zab::{PeerId, QuorumConfig, QuorumRule, Zxid};

/// A guard that holds a run's seed, and prints how to reproduce the run if it panics.
struct Case(u64);

impl Drop for Case {
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("case {} failed; reproduce with ZAB_SEED={}", self.0, self.0);
        }
    }
}

/// Returns stopped servers whose number, settings and fault rates are derived from `seed`.
fn random_ensemble(seed: u64) -> Bus {
    let mut rng = crate::common::Rng(seed ^ 0x5eed);
    let voters = if seed.is_multiple_of(2) { 3 } else { 5 };
    let mut quorum = QuorumConfig::majority((1..=voters).map(PeerId));
    let observers = u8::from(seed.is_multiple_of(3));
    quorum.observers = (voters + 1..=voters + observers).map(PeerId).collect();
    let (memory, disk, snap, counter) = (rng.below(4), rng.below(3), rng.below(3), rng.below(6));
    let joiners = if seed % 4 == 1 { 2 } else { 0 };
    let configs = (1..=voters + observers + joiners).map(|id| {
        let mut config = config(id, &quorum);
        config.commit_log_count = [2, 5, 20, 500][memory as usize];
        config.disk_diff_bytes_max = [0, 300, 100_000][disk as usize];
        config.snap_count = [4, 15, 1_000][snap as usize];
        config.snap_retain = 1 + (snap as usize % 2);
        config.counter_max = if counter == 0 { 12 } else { u32::MAX };
        config
    });
    let mut bus = Bus::new(seed, configs);
    // A rate of n means "one in n", and 0 disables the fault.
    bus.faults = Faults {
        jitter: true,
        crash: [0, 400, 1_500][rng.below(3) as usize],
        breaks: [0, 100, 400][rng.below(3) as usize],
        loss: [0, 10, 3][rng.below(3) as usize],
        refuse: [0, 10][rng.below(2) as usize],
        pause: [0, 1_000][rng.below(2) as usize],
        wipe: if seed.is_multiple_of(5) { 4 } else { 0 },
    };
    bus
}

fn uses_reconfiguration(seed: u64) -> bool {
    seed % 4 == 1
}

/// Generates a random configuration of voters and observers, or returns `None` if 20 attempts all
/// yield too few voters. If the seed allows a disk wipe, the configuration has at least three
/// voters, so that a quorum survives the wipe.
fn random_configuration(bus: &mut Bus, seed: u64) -> Option<QuorumConfig> {
    let min_voters = if seed.is_multiple_of(5) { 3 } else { 1 };
    for _ in 0..20 {
        let mut quorum = QuorumConfig::majority([]);
        for id in bus.ids() {
            let peer = bus.nodes[&id].peer.as_ref();
            let blank = peer.is_none_or(|peer| peer.is_blank());
            match bus.rng.below(4) {
                0 => {}
                _ if min_voters > 1 && blank => {}
                1 => drop(quorum.observers.insert(id)),
                _ => drop(quorum.voters.insert(id)),
            }
        }
        if quorum.voters.len() >= min_voters {
            if min_voters == 1 && bus.rng.one_in(4) {
                let (a, b) = quorum.voters.iter().partition(|id| id.0 % 2 == 0);
                let weights = quorum
                    .voters
                    .iter()
                    .map(|id| (*id, 1 + u32::from(id.0 % 3)));
                quorum.rule = QuorumRule::Hierarchical {
                    groups: vec![a, b],
                    weights: weights.collect(),
                };
            }
            return Some(quorum);
        }
    }
    None
}

/// Runs one seed with faults, then checks that the ensemble recovers. Returns the number of
/// occurrences of each kind of event.
fn run(seed: u64) -> BTreeMap<String, u64> {
    let case = Case(seed);
    let mut bus = random_ensemble(seed);
    if std::env::var("ZAB_ALOUD").is_ok() {
        bus.verbose = true;
        bus.transcript = Some(Vec::new());
    }
    bus.start_all();
    for _ in 0..3_000 {
        bus.advance();
        if bus.rng.one_in(8) {
            bus.propose();
        }
        if bus.rng.one_in(20) {
            // Also propose at leaders that may have been deposed.
            let ids = bus.ids();
            let id = ids[bus.rng.below(ids.len() as u64) as usize];
            if bus.nodes[&id].leads() {
                bus.propose_at(id);
            }
            let quorum = bus.rng.one_in(2);
            bus.sync_at(id, quorum);
        }
        if uses_reconfiguration(seed)
            && bus.rng.one_in(150)
            && let Some(quorum) = random_configuration(&mut bus, seed)
        {
            bus.reconfigure(quorum).ok();
        }
        if bus.rng.one_in(600) && bus.partitions.len() < 4 {
            let ids = bus.ids();
            let a = ids[bus.rng.below(ids.len() as u64) as usize];
            let b = ids[bus.rng.below(ids.len() as u64) as usize];
            bus.partition(a, b);
        }
        if bus.rng.one_in(900) {
            bus.partitions.clear();
        }
    }
    // End all faults.
    bus.faults = Faults::default();
    bus.partitions.clear();
    bus.start_all();
    bus.settle();
    for id in bus.ids() {
        bus.sync_at(id, true);
    }
    let before = bus.oracle.barriers_passed;
    if let Some(last) = bus.propose() {
        bus.run_until(60_000_000, "a last proposal commits everywhere", |bus| {
            let done = |zxid: Option<Zxid>| zxid.is_some_and(|zxid| zxid >= last);
            bus.nodes
                .values()
                .all(|node| done(node.app.state.last().map(|txn| txn.zxid)))
        });
        assert!(bus.oracle.barriers_passed > before);
    }
    bus.settle();
    drop(case);
    std::mem::take(&mut bus.oracle.counts)
}

#[test]
fn ensembles_agree_and_lose_nothing_under_random_faults() {
    if let Ok(seed) = std::env::var("ZAB_SEED") {
        run(seed.parse().expect("ZAB_SEED is a number"));
        return;
    }
    let cases =
        std::env::var("ZAB_CASES").map_or(300, |n| n.parse().expect("ZAB_CASES is a number"));
    let mut seen = BTreeMap::new();
    for seed in 0..cases {
        for (what, times) in run(seed) {
            *seen.entry(what).or_insert(0) += times;
        }
    }
    println!("{seen:#?}");
    // Require coverage, because the test proves nothing about a path that it never reaches.
    for what in [
        "EmptyDiff",
        "Diff",
        "Diff from disk",
        "Trunc",
        "TruncDiff",
        "Snap",
        "ackepoch-minus-one",
        "blank-proof",
        "commit-before-uptodate",
        "drain-reload",
        "drain-replayed-tail",
        "drain-unfinished-truncation",
        "activated",
        "hand-over",
        "new-role",
        "recovery-pending-configuration",
        "configuration-learned",
        "rollover",
        "snapshot taken",
    ] {
        assert!(seen.contains_key(what), "{what} never happened");
    }
}
