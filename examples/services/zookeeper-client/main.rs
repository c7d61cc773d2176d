//! Runs the scheduler against real servers.

use std::time::Duration;

#[tokio::main]
async fn main() {
    tracing_subscriber::fmt::init();
    let servers = std::env::args().nth(1).expect("usage: scheduler SERVERS");
    while let Err(error) = scheduler::run(&servers, scheduler::StepDown::OnDisconnection).await {
        tracing::warn!(%error, "starting again");
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}
