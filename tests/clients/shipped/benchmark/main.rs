//! Prints the reads per CPU second of both clients, and then the memory during a million operations.

use cpu_time::ProcessTime;
use zabsim_tokio::Result;
use zabsim_tokio::recipes::lock::Lock;
use zabsim_tokio::types::CreateMode;

const ROUNDS: usize = 5;

/// Returns the operations per CPU second of `tasks` concurrent loops.
async fn rate<F>(
    tasks: usize,
    operations: usize,
    operation: impl Fn() -> F + Clone + Send + 'static,
) -> Result<f64>
where
    F: Future<Output = ()> + Send,
{
    let start = ProcessTime::now();
    let handles = Vec::from_iter((0..tasks).map(|_| {
        let operation = operation.clone();
        tokio::spawn(async move {
            for _ in 0..operations / tasks {
                operation().await;
            }
        })
    }));
    for handle in handles {
        handle.await?;
    }
    Ok(operations as f64 / start.elapsed().as_secs_f64())
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result {
    let servers = std::env::args().nth(1).ok_or("usage: benchmark SERVERS")?;
    let ours = &*Box::leak(Box::new(zabsim_tokio::connect(&servers).await?));
    let theirs = &*Box::leak(Box::new(zookeeper_client::Client::connect(&servers).await?));
    ours.create("/benchmark", [7; 100], CreateMode::Ephemeral)
        .await?;
    let read = move || async move { drop(ours.get_data("/benchmark").await.expect("a read")) };
    for (tasks, operations) in [(1, 10_000), (200, 60_000)] {
        let mut ratios = Vec::new();
        for _ in 0..ROUNDS {
            let own = rate(tasks, operations, read).await?;
            let other =
                move || async move { drop(theirs.get_data("/benchmark").await.expect("a read")) };
            ratios.push((own / rate(tasks, operations, other).await?, own));
        }
        ratios.sort_by(|one, other| one.0.total_cmp(&other.0));
        let (ratio, own) = ratios[ROUNDS / 2];
        println!(
            "{tasks} in flight: {own:.0} reads per CPU second, {ratio:.2} times zookeeper-client's"
        );
    }
    for tenth in 1..=10 {
        rate(200, 99_000, read).await?;
        let cycle = move || async move {
            let guard = Lock::new(ours, "/benchmark-lock")
                .acquire()
                .await
                .expect("the lock");
            let _claim = ours.claim("benchmark");
            guard.release().await.expect("a release");
        };
        rate(4, 300, cycle).await?;
        let status = std::fs::read_to_string("/proc/self/status")?;
        println!(
            "{} operations: {}",
            tenth * 100_000,
            status
                .lines()
                .find(|line| line.starts_with("VmRSS"))
                .unwrap_or_default()
        );
    }
    Ok(())
}
