//! Leader election with a check-then-act bug. The program checks its connection and then writes,
//! but a process can be paused at any point in between. `leader.rs` cancels its work instead.

use std::time::Duration;
use tokio::time::sleep;
use zookeeper_client::{Client, Error, SessionState};

#[tokio::main]
async fn main() {
    let mut arguments = std::env::args().skip(1);
    let servers = arguments.next().expect("servers, as host:port,host:port");
    let name = arguments.next().expect("a name");
    loop {
        if let Err(error) = run(&servers, &name).await {
            eprintln!("{name} reconnects: {error}");
        }
        sleep(Duration::from_millis(500)).await;
    }
}

/// Writes batches, each of which is shorter than the session timeout.
async fn run(servers: &str, name: &str) -> Result<(), Error> {
    let client = Client::connect(servers).await?;
    elect::campaign(&client, name).await?;
    while client.state() == SessionState::SyncConnected {
        println!("{name} has checked, and writes");
        for _record in 0..5 {
            // Computation takes no virtual time, so sleep to model the time that a write takes.
            sleep(Duration::from_millis(200)).await;
        }
        println!("{name} has written");
    }
    Err(Error::ConnectionLoss)
}
