//! Tests code that is written against madsim's time, randomness and tasks.
//!
//! Three workers increment a shared counter while the leader crashes. Each has a request timeout
//! and retries with a random backoff. zabsim seeds madsim from the run and advances its clock with
//! virtual time, so each seed gives its own reproducible interleaving.
//!
//! In this repository, run `cargo run -p zabsim --example madsim`. In your own project, depend on
//! `madsim` and set `RUSTFLAGS="--cfg madsim"`.

#[cfg(madsim)]
fn main() {
    use madsim::rand::{Rng, thread_rng};
    use madsim::time::{Duration, sleep, timeout};
    use zabsim::client::Client;
    use zabsim::types::CreateMode;

    /// Raises the version of `/counter` to `target`, one compare-and-set at a time.
    async fn count_to(client: Client, target: i32) {
        loop {
            let attempt = timeout(Duration::from_secs(1), async {
                let (_, stat) = client.get_data("/counter").await?;
                if stat.version >= target {
                    return Ok(stat);
                }
                client.set_data("/counter", "", stat.version).await
            });
            if matches!(attempt.await, Ok(Ok(stat)) if stat.version >= target) {
                return;
            }
            let backoff = Duration::from_millis(thread_rng().gen_range(10..200));
            sleep(backoff).await;
        }
    }

    zabsim::simulate(1..=3, |sim| async move {
        let admin = sim.connect().await;
        let created = admin.create("/counter", "", CreateMode::Persistent).await;
        created.expect("the ensemble is healthy");

        let mut workers = Vec::new();
        for _ in 0..3 {
            workers.push(madsim::task::spawn(count_to(sim.connect().await, 20)));
        }
        sleep(Duration::from_millis(300)).await;
        sim.crash_leader().await;
        for worker in workers {
            worker.await.expect("the worker finishes");
        }

        let reader = sim.connect().await;
        let synced = reader.sync("/counter", Default::default()).await;
        synced.expect("a new leader is established");
        let (_, stat) = reader.get_data("/counter").await.expect("the node exists");
        assert_eq!(stat.version, 20);
        println!("the counter reached 20 at {}", sim.now());
        Ok(())
    });
}

#[cfg(not(madsim))]
fn main() {
    eprintln!("error: this example requires madsim");
    eprintln!("hint: set RUSTFLAGS=\"--cfg madsim\"");
    std::process::exit(2);
}
