//! An elector with a common mistake: after a lost answer it creates its node again. If the first request took effect, it finds its own node,
//! and waits with all others for that to go. `leader.rs` begins a new session instead. It knows nothing of zabsim.

use std::time::Duration;
use tokio::time::sleep;
use zookeeper_client::{Client, Error};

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

/// Leads for one small job at a time.
async fn run(servers: &str, name: &str) -> Result<(), Error> {
    let client = Client::connect(servers).await?;
    loop {
        while let Err(error) = elect::campaign(&client, name).await {
            if client.state().is_terminated() {
                return Err(error);
            }
            eprintln!("{name} creates its node again: {error}");
        }
        println!("{name} leads");
        sleep(Duration::from_millis(20)).await;
        println!("{name} steps back");
        elect::resign(&client).await?;
        sleep(Duration::from_secs(1)).await;
    }
}
