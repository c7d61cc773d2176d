use std::time::Duration;
use zabsim::client::Client;
use zabsim::types::{CreateMode, Time};

const LEASE: Duration = Duration::from_secs(4);
const STEP: Duration = Duration::from_millis(50);

/// Waits for the lease, a node that stores its expiry time. Returns the new expiry time.
async fn acquire(client: &Client) -> zabsim::Result<Time> {
    while client.exists("/lease").await?.is_none() {
        _ = client.create("/lease", "0", CreateMode::Persistent).await;
    }
    loop {
        let (data, stat) = client.get_data("/lease").await?;
        let theirs = Time(str::from_utf8(&data.unwrap_or_default())?.parse()?);
        let end = client.now() + LEASE;
        // The version check fails if another client took the lease in the meantime.
        let take = || client.set_data("/lease", end.0.to_string(), stat.version);
        if theirs < client.now() && take().await.is_ok() {
            return Ok(end);
        }
        client.sleep(STEP).await;
    }
}

/// Starts a step only if the step will finish before the lease expires.
async fn careful(client: Client) -> zabsim::Result {
    loop {
        let (end, mut held) = (acquire(&client).await?, None);
        while client.now() + STEP < end {
            held.get_or_insert_with(|| client.claim("lease"));
            client.sleep(STEP).await;
        }
    }
}

/// Assumes that the work always finishes before the lease expires.
async fn careless(client: Client) -> zabsim::Result {
    loop {
        acquire(&client).await?;
        let _held = client.claim("lease");
        for _ in 0..75 {
            client.sleep(STEP).await;
        }
    }
}

fn two_workers<F: Future<Output = zabsim::Result> + 'static>(work: fn(Client) -> F) {
    let setup = zabsim::ensemble(3).faults("standard", Duration::from_secs(60));
    setup.simulate(1..=20, |sim| async move {
        sim.process("worker-1", work);
        sim.process("worker-2", work);
        Ok(())
    });
}

#[test]
fn a_lease_has_one_holder() {
    two_workers(careful);
}

#[test]
#[should_panic = "both hold \"lease\""]
fn a_careless_worker_outlives_its_lease() {
    two_workers(careless);
}
