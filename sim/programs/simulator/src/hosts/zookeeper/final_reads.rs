//! Reads each real server's tree at the end of a run. The simulator cannot inspect a real server's
//! memory, so it adds one client per server. The responses are part of the history and are checked
//! against the committed log like any others.

use zabsim_client::{Client, ClientError, join_all};
use zabsim_engine::environment::program::Program;
use zabsim_types::{OpKind, SyncMode};

/// The root of ZooKeeper's internal nodes. They are skipped, because no transaction determines
/// their times and versions.
const SYSTEM_PATH: &str = "/zookeeper";
/// Maximum number of nodes to read, in breadth-first order. Each node takes three requests.
const NODES_MAX: usize = 1_000;
/// Number of nodes read concurrently, far below a server's limit on outstanding requests.
const BATCH_SIZE: usize = 50;

/// Returns the program that reads the tree. Its client must be restricted to one server.
pub(crate) fn final_reads() -> Program {
    Box::new(|context| {
        Box::pin(async move {
            let release = context.release;
            let reads_acls = release.is_none_or(|release| release.supports_kind(OpKind::GetAcl));
            let client = context.client;
            while read_tree(&client, reads_acls).await.is_err() {}
            let _ = client.close().await;
        })
    })
}

/// Syncs with the leader and then reads up to `NODES_MAX` nodes. Fails if the connection or session
/// is lost.
async fn read_tree(client: &Client, reads_acls: bool) -> Result<(), ClientError> {
    client.open().await;
    client.sync("/", SyncMode::Leader).await?;
    let (mut paths, mut done) = (vec!["/".to_string()], 0);
    while done < paths.len().min(NODES_MAX) {
        let batch = paths[done..].iter().take(BATCH_SIZE.min(NODES_MAX - done));
        for children in join_all(batch.map(|path| read_node(client, path, reads_acls))).await {
            paths.extend(children?.into_iter().filter(|path| path != SYSTEM_PATH));
            done += 1;
        }
    }
    Ok(())
}

/// Reads a node's data and ACL, and returns the paths of its children.
async fn read_node(
    client: &Client,
    path: &str,
    reads_acl: bool,
) -> Result<Vec<String>, ClientError> {
    ignore_service_error(client.get_data(path).await)?;
    if reads_acl {
        ignore_service_error(client.get_acl(path).await)?;
    }
    let names = ignore_service_error(client.get_children(path).await)?.unwrap_or_default();
    let parent = path.trim_end_matches('/');
    let below = names.iter().map(|name| format!("{parent}/{name}"));
    Ok(below.collect())
}

/// Maps a service error, such as a missing node or a denied access, to `None`. The error is still
/// in the history, so it is checked like any other response.
fn ignore_service_error<T>(outcome: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match outcome {
        Ok(found) => Ok(Some(found)),
        Err(ClientError::Service(_)) => Ok(None),
        Err(error) => Err(error),
    }
}
