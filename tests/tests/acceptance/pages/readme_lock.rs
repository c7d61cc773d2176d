//! The Rust test that the README shows.

use std::time::Duration;
use zabsim::client::{Client, select};
use zabsim::recipes::lock::Lock;

async fn worker(client: Client) -> zabsim::Result {
    loop {
        let guard = Lock::new(&client, "/lock").acquire().await?;
        let claim = client.claim("ledger"); // The run fails if two claims overlap.
        select(client.sleep(Duration::from_secs(1)), guard.lost()).await;
        drop(claim);
        guard.release().await?;
    }
}

#[test]
fn one_holder_at_a_time() {
    let setup = zabsim::ensemble(3).faults("standard", Duration::from_secs(20));
    setup.simulate(1..=20, |sim| async move {
        sim.process("worker-1", worker);
        sim.process("worker-2", worker);
        Ok(())
    });
}
