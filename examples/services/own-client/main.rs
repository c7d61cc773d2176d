//! A service on zabsim's own client. Its copies take turns at a job that only one may do at a time.

use std::time::Duration;
use zabsim_tokio::Result;
use zabsim_tokio::client::{Client, select};
use zabsim_tokio::recipes::lock::Lock;

async fn worker(client: Client) -> Result {
    loop {
        let guard = Lock::new(&client, "/ledger").acquire().await?;
        let claim = client.claim("ledger");
        println!("working with the token {}", guard.token().0);
        select(client.sleep(Duration::from_secs(2)), guard.lost()).await;
        drop(claim);
        guard.release().await?;
    }
}

#[tokio::main]
async fn main() -> Result {
    let servers = std::env::args().nth(1).ok_or("usage: ledger SERVERS")?;
    let client = zabsim_tokio::connect(&servers).await?;
    // As in the simulation, the worker starts again after it has lost its session.
    while let Err(error) = tokio::spawn(worker(client.clone())).await? {
        eprintln!("starting again: {error}");
        client.sleep(Duration::from_secs(1)).await;
        client.open().await;
    }
    Ok(())
}

#[test]
fn one_worker_at_a_time() {
    let setup = zabsim::ensemble(3).faults("standard", Duration::from_secs(60));
    setup.simulate(1..=20, |sim| async move {
        sim.process("worker-1", worker);
        sim.process("worker-2", worker);
        Ok(())
    });
}
