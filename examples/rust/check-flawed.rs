//! An elector with a common mistake: it checks that it is connected and then acts, as if no time could pass where it waits for nobody. A
//! pause of the process needs no blocking call. `leader.rs` breaks its work off instead. It knows nothing of zabsim.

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
            eprintln!("{name} begins anew: {error}");
        }
        sleep(Duration::from_millis(500)).await;
    }
}

/// Writes batches, each of which takes less time than a session lasts without its connection.
async fn run(servers: &str, name: &str) -> Result<(), Error> {
    let client = Client::connect(servers).await?;
    elect::campaign(&client, name).await?;
    while client.state() == SessionState::SyncConnected {
        println!("{name} has checked, and writes");
        for _record in 0..5 {
            // Stands for computing, which takes no time in the simulation.
            sleep(Duration::from_millis(200)).await;
        }
        println!("{name} has written");
    }
    Err(Error::ConnectionLoss)
}
