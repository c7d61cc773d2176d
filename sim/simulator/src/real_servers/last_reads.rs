//! What each server holds in the end. Nobody can look into a real server, so one more client for each reads its whole tree. The answers are
//! part of the history, and so they are held against the committed log like all others.

use crate::environment::program::Program;
use zabsim_client::{Client, ClientError, join_all};
use zabsim_types::SyncMode;

/// The servers' own nodes: their times and versions follow from no transaction.
const OWN: &str = "/zookeeper";
/// So many nodes are read, those nearest to the root: each costs a real server three requests.
const NODES_MAX: usize = 1_000;
/// Nodes that are asked for at once; far fewer than a server takes.
const AT_ONCE: usize = 50;

/// For a client that knows one server alone.
pub(crate) fn last_reads() -> Program {
    Box::new(|context| {
        Box::pin(async move {
            let client = context.client;
            while read_tree(&client).await.is_err() {}
            let _ = client.close().await;
        })
    })
}

async fn read_tree(client: &Client) -> Result<(), ClientError> {
    client.open().await;
    client.sync("/", SyncMode::Leader).await?;
    let (mut paths, mut done) = (vec!["/".to_string()], 0);
    while done < paths.len().min(NODES_MAX) {
        let batch = paths[done..].iter().take(AT_ONCE.min(NODES_MAX - done));
        for children in join_all(batch.map(|path| read_node(client, path))).await {
            paths.extend(children?.into_iter().filter(|path| path != OWN));
            done += 1;
        }
    }
    Ok(())
}

/// The paths of its children.
async fn read_node(client: &Client, path: &str) -> Result<Vec<String>, ClientError> {
    answered(client.get_data(path).await)?;
    answered(client.get_acl(path).await)?;
    let names = answered(client.get_children(path).await)?.unwrap_or_default();
    let parent = path.trim_end_matches('/');
    let below = names.iter().map(|name| format!("{parent}/{name}"));
    Ok(below.collect())
}

/// That a node is gone, or not for everybody, is an answer too, and is judged.
fn answered<T>(outcome: Result<T, ClientError>) -> Result<Option<T>, ClientError> {
    match outcome {
        Ok(found) => Ok(Some(found)),
        Err(ClientError::Service(_)) => Ok(None),
        Err(error) => Err(error),
    }
}
