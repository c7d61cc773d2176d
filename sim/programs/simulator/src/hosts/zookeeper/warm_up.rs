//! The requests that real servers receive during a *warm-up*, the fault-free beginning that many
//! runs share. The requests make a JVM load and compile the code that most runs need. They are part
//! of the history, and are checked like any others.

use std::time::Duration;
use zabsim_client::{Client, ClientError, Multi};
use zabsim_engine::environment::program::Program;
use zabsim_types::{CreateMode, ServerId, SyncMode, Time};

/// The pause between two rounds of requests.
const PAUSE: Duration = Duration::from_millis(400);
/// The minimum time from the start of a round to the end of the warm-up, in microseconds.
const MARGIN_US: u64 = 1_000_000;

/// Returns the async code of the warm-up client that connects only to `server`. The client closes
/// its session before `end`, and leaves no node behind.
pub(crate) fn warm_up_requests(server: ServerId, end: Time) -> Program {
    Box::new(move |context| {
        Box::pin(async move {
            let (client, path) = (context.client, format!("/warm-up-{server}"));
            client.open().await;
            // An error ends the warm-up of this server. The history checks decide if it is a bug.
            while client.now().plus(MARGIN_US) < end && round(&client, &path).await.is_ok() {
                client.sleep(PAUSE).await;
            }
            let _ = client.close().await;
        })
    })
}

/// Sends the common types of request for `path` and a child, and triggers each kind of watch.
async fn round(client: &Client, path: &str) -> Result<(), ClientError> {
    let _created = client.exists_watch(path).await?;
    client.create(path, b"", CreateMode::Persistent).await?;
    let _changed = (
        client.get_data_watch(path).await?,
        client.get_children_watch(path).await?,
    );
    let (prefix, mode) = (format!("{path}/n-"), CreateMode::EphemeralSequential);
    let child = client.create(prefix, b"", mode).await?;
    client.set_data(path, b"data", -1).await?;
    client.sync(path, SyncMode::Leader).await?;
    let (acl, _) = client.get_acl(path).await?;
    client.set_acl(path, acl, -1).await?;
    // Exercise the error path. The deletion fails because the node has a child.
    let _ = client.delete(path, -1).await;
    let parts = Multi::new().set_data(path, b"", -1).delete(&*child, -1);
    client.multi(parts).await?;
    client.delete(path, -1).await
}
