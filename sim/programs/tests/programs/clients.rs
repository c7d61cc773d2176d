//! Tests unmodified ZooKeeper clients in three languages. `tests/clients/run` installs the clients
//! and passes their commands to these tests.
#![allow(
    clippy::disallowed_methods,
    reason = "the script passes commands and the seed count in the environment"
)]

use crate::harness::{LATENCY_NS, run};
use crate::zookeeper::ZooKeeper;
use std::net::Ipv4Addr;
use std::time::Instant;
use zabsim_programs::{End, Launch};

/// Runs three copies of the `language`'s election client. Checks that each copy becomes leader
/// three times, and that every seed reproduces its run.
fn assert_election_reproduces(language: &str) {
    let command =
        std::env::var(format!("{language}_CLIENT")).expect("tests/clients/run sets the command");
    let seeds: u64 =
        std::env::var("SEEDS").map_or(5, |seeds| seeds.parse().expect("SEEDS is a number"));
    let (begin, mut steps, mut distinct) = (Instant::now(), 0, std::collections::BTreeSet::new());
    for seed in 0..seeds {
        let launches: Vec<Launch> = ["one", "two", "three"]
            .into_iter()
            .zip(1..)
            .map(|(name, number)| Launch {
                seed: seed * 10 + number,
                switches: [0, 0, 0, 20][seed as usize % 4],
                answer_after_ns: 2 * LATENCY_NS,
                address: Ipv4Addr::new(10, 0, 1, number as u8),
                names: vec![("zookeeper".into(), Ipv4Addr::new(10, 0, 0, 1))],
                ..Launch::new(
                    command.split(' ').chain([name]),
                    env!("CARGO_TARGET_TMPDIR"),
                )
            })
            .collect();
        let [first, second] =
            [0; 2].map(|_| run(&launches, &mut ZooKeeper::default(), 60_000_000_000));
        assert_eq!(
            first.ends,
            [const { Some(End::Exited(0)) }; 3],
            "seed {seed}: {:?}",
            first.outputs
        );
        let lines: Vec<String> = (0..3).map(|program| first.text(program)).collect();
        assert!(
            lines
                .iter()
                .all(|lines| lines.matches("leads").count() == 3),
            "seed {seed}: {lines:?}"
        );
        assert!(first == second, "seed {seed} does not reproduce: {lines:?}");
        steps += first.steps + second.steps;
        distinct.insert(format!("{:?}", first.outputs));
    }
    let runs = 2 * seeds as u32;
    println!(
        "{language}: {seeds} seeds reproduced, {} distinct; {:?} per run, {:?} per step",
        distinct.len(),
        begin.elapsed() / runs,
        begin.elapsed() / steps.max(1) as u32,
    );
}

#[test]
#[ignore = "needs the crates tokio and zookeeper-client: run tests/clients/run"]
fn rust() {
    assert_election_reproduces("RUST");
}

#[test]
#[ignore = "needs Python with kazoo: run tests/clients/run"]
fn python() {
    assert_election_reproduces("PYTHON");
}

#[test]
#[ignore = "needs Java with Curator: run tests/clients/run"]
fn java() {
    assert_election_reproduces("JAVA");
}
