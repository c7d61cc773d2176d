//! A custom lock: the process that creates an ephemeral node holds it.

use std::time::Duration;
use zabsim::client::{Client, ClientError, select};
use zabsim::types::{CreateMode, ErrorCode};

async fn worker(client: Client, is_correct: bool) -> zabsim::Result {
    loop {
        match client.create("/lock", "", CreateMode::Ephemeral).await {
            Err(ClientError::Service(ErrorCode::NodeExists)) => {
                client.sleep(Duration::from_millis(200)).await;
                continue;
            }
            result => result?,
        };
        let claim = client.claim("lock");
        let work = client.sleep(Duration::from_secs(8));
        if is_correct {
            select(work, client.until(|state| !state.is_connected())).await;
        } else {
            work.await;
        }
        drop(claim);
        client.delete("/lock", -1).await?;
    }
}

fn test(is_correct: bool) {
    let setup = zabsim::ensemble(3).faults("standard", Duration::from_secs(60));
    setup.simulate(1..=20, |sim| async move {
        for name in ["worker-1", "worker-2"] {
            sim.process(name, move |client| worker(client, is_correct));
        }
        sim.after_faults().await;
        Ok(())
    });
}

#[test]
fn correct() {
    test(true);
}

/// The worker keeps working after it has lost its connection.
#[test]
#[should_panic = "both hold \"lock\""]
fn flawed() {
    test(false);
}
