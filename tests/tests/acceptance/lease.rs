use std::time::Duration;
use zabsim::client::Client;
use zabsim::types::{CreateMode, Time};

const LEASE_US: u64 = 4_000_000;
const STEP: Duration = Duration::from_millis(50);

/// Waits for the lease, a node that stores its expiry time. Returns the new expiry time.
async fn acquire(client: &Client) -> Time {
    loop {
        let end = client.now().plus(LEASE_US);
        let text = end.0.to_string();
        let taken = match client.get_data("/lease").await {
            Ok((data, stat)) => {
                let data = data.expect("the node has data");
                let theirs: u64 = String::from_utf8_lossy(&data).parse().expect("a time");
                // The version check fails if another client took the lease in the meantime.
                Time(theirs) < client.now()
                    && client.set_data("/lease", text, stat.version).await.is_ok()
            }
            Err(_) => client
                .create("/lease", text, CreateMode::Persistent)
                .await
                .is_ok(),
        };
        if taken {
            return end;
        }
        client.sleep(STEP).await;
    }
}

/// Starts a step only if the step will finish before the lease expires.
async fn careful(client: Client) {
    let end = acquire(&client).await;
    let _held = client.claim("lease");
    while client.now().plus(Time::micros(STEP)) < end {
        client.sleep(STEP).await;
    }
}

/// Assumes that the work always finishes before the lease expires.
async fn careless(client: Client) {
    acquire(&client).await;
    let _held = client.claim("lease");
    for _ in 0..75 {
        client.sleep(STEP).await;
    }
}

/// Pauses the first worker for six seconds, so that its lease expires during the pause.
fn two_workers<F>(work: fn(Client) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    zabsim::check(1..=5, move |sim| async move {
        let (one, two) = (sim.connect().await, sim.connect().await);
        let first = sim.spawn(work(one.clone()));
        sim.sleep(Duration::from_secs(1)).await;
        sim.pause_client(&one, Duration::from_secs(6)).await;
        work(two).await;
        first.await;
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
