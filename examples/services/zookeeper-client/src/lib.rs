//! A scheduler whose copies elect a leader. Only the leader runs the jobs.

use std::time::Duration;
use tracing::info;
use zookeeper_client::{Acls, Client, CreateMode, Error, SessionState};

/// When a leader stops running jobs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum StepDown {
    /// As soon as its connection is in doubt.
    OnDisconnection,
    /// A mistake: the servers expire a session before its client learns of that.
    OnExpiry,
}

/// Competes for the leadership until the session fails.
pub async fn run(servers: &str, step_down: StepDown) -> Result<(), Error> {
    let client = Client::connector()
        .with_session_timeout(Duration::from_secs(5))
        .connect(servers)
        .await?;
    let term = elect(&client).await?;
    let mut states = client.state_watcher();
    let is_lost = |state: SessionState| match step_down {
        StepDown::OnDisconnection => state != SessionState::SyncConnected,
        StepDown::OnExpiry => state.is_terminated(),
    };
    if !is_lost(states.state()) {
        info!(term, "became leader");
        tokio::select! {
            () = async { while !is_lost(states.changed().await) {} } => {}
            () = run_jobs(&client) => {}
        }
        info!(term, "stepped down");
    }
    // Dropping the client closes its session, which lets another copy lead.
    Err(Error::ConnectionLoss)
}

/// Waits until this session owns `/leader`, and returns the zxid that created that node.
async fn elect(client: &Client) -> Result<i64, Error> {
    let ephemeral = CreateMode::Ephemeral.with_acls(Acls::anyone_all());
    loop {
        match client.create("/leader", b"", &ephemeral).await {
            Ok((stat, _)) => return Ok(stat.czxid),
            Err(Error::NodeExists) => {}
            Err(error) => return Err(error),
        }
        if let (Some(_), watcher) = client.check_and_watch_stat("/leader").await? {
            watcher.changed().await;
        }
    }
}

/// Runs a job every second, and stores its number. The next job repairs a failed update.
async fn run_jobs(client: &Client) {
    for job in 1..=u64::MAX {
        tokio::time::sleep(Duration::from_secs(1)).await;
        if let Err(error) = client
            .set_data("/leader", job.to_string().as_bytes(), None)
            .await
        {
            info!(job, %error, "cannot store the job's number");
        }
    }
}
