//! Leader election that steps down on connection loss. A partitioned client detects that loss
//! before its session expires.

use std::time::Duration;
use tokio::time::sleep;
use zookeeper_client::{Client, Error, SessionState, StateWatcher};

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

/// Leads repeatedly until the connection is lost.
async fn run(servers: &str, name: &str) -> Result<(), Error> {
    let client = Client::connect(servers).await?;
    let mut session = client.state_watcher();
    loop {
        elect::campaign(&client, name).await?;
        if session.state() != SessionState::SyncConnected {
            return Err(Error::ConnectionLoss);
        }
        println!("{name} leads");
        let is_over = tokio::select! {
            () = sleep(Duration::from_secs(15)) => false,
            () = is_lost(&mut session) => true,
        };
        println!("{name} steps back");
        if is_over {
            return Err(Error::ConnectionLoss);
        }
        elect::resign(&client).await?;
        sleep(Duration::from_millis(100)).await;
    }
}

/// Waits until the session is no longer connected.
async fn is_lost(session: &mut StateWatcher) {
    while session.changed().await == SessionState::SyncConnected {}
}
