//! Tests that runs of the core are the same on every platform. `cargo xtask platforms` runs this on
//! ARM64 too.

use std::time::Duration;
use zabsim_core::recipes::lock::Lock;
use zabsim_core::{Sim, client::Client, ensemble};
use zabsim_types::cause::digest;

async fn worker(client: Client) -> zabsim_core::Result {
    loop {
        let guard = Lock::new(&client, "/lock").acquire().await?;
        client.sleep(Duration::from_millis(500)).await;
        guard.release().await?;
    }
}

async fn start(sim: Sim) {
    for number in 1..=3 {
        sim.process(format!("worker-{number}"), worker);
    }
}

/// Update the digest only together with `tests/data/trace-hashes.txt`, or after a change to the
/// faults of processes.
#[test]
fn random_faults_give_the_recorded_trace_hashes() {
    let mut hashes = Vec::new();
    for voters in [3, 5] {
        let setup = ensemble(voters).faults("standard", Duration::from_secs(30));
        hashes.extend((1..=25).map(|seed| setup.outcome(seed, start).report.trace_hash));
    }
    assert_eq!(
        digest(hashes.iter().map(String::as_str)),
        "2401970c66b4b48d"
    );
}
