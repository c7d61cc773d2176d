//! A client's reactions to losing its connection, with `varied_clients`. They run concurrently with
//! its workloads, like a connection state listener in Curator.

use zabsim_client::{Client, ClientError, Notice};
use zabsim_simulator::{Stopping, Stream};
use zabsim_types::{ServerId, SessionChange, SyncMode};

/// Reacts to each disconnection until the stop signal. `servers` is the number of servers. The
/// future never resolves, so the caller drops it when the workloads have finished.
pub(super) async fn react(client: Client, mut stream: Stream, servers: u32, stopping: Stopping) {
    let mut notices = client.notices();
    loop {
        let Notice::Changed {
            change: SessionChange::Disconnected,
            ..
        } = notices.next().await
        else {
            continue;
        };
        if !stopping.is_set() {
            // The workloads notice the end of the session themselves, and open the next one.
            let _: Result<(), ClientError> = react_once(&client, &mut stream, servers).await;
        }
        // Skip the disconnections that occurred during the reaction, including any that it caused.
        while notices.try_next().is_some() {}
    }
}

/// Performs one randomly chosen reaction. Requests wait until the session has reconnected.
async fn react_once(client: &Client, stream: &mut Stream, servers: u32) -> Result<(), ClientError> {
    match stream.below(8) {
        // Reconnect immediately, to the next server or to a chosen one.
        0 => client.move_to(None),
        1 => client.move_to(Some(ServerId(1 + stream.below(servers.into()) as u8))),
        // Give the session up, and sometimes retry a close whose reply is lost.
        2 => match client.close().await {
            Err(error) if error.is_ambiguous() && stream.per_mille(500) => client.close().await?,
            result => result?,
        },
        // Catch up with the leader, and find out what the session still owns.
        3 => {
            client.sync("/", SyncMode::Quorum).await?;
            client.get_ephemerals("/").await?;
        }
        // Look for a new list of servers.
        4 => drop(client.get_config_watch().await?),
        _ => {}
    }
    Ok(())
}
