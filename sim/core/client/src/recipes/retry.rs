//! Retry helpers that recipes use after a lost reply or on a read-only server.

use crate::{Client, ClientError, SessionState};
use std::sync::Arc;
use zabsim_types::{Data, ErrorCode, Stat, SyncMode, ZPath};

/// Performs a quorum `sync`, retrying as needed. Afterward the client's server reflects all earlier
/// commits, and each of this session's lost requests has either taken effect or never will.
pub(super) async fn quorum_sync(client: &Client, path: &ZPath) -> Result<(), ClientError> {
    loop {
        match client.sync(path.clone(), SyncMode::Quorum).await {
            // A read-only server may be stale and cannot sync, so wait for another server and
            // retry.
            Err(ClientError::Service(ErrorCode::NotReadOnly)) => wait_for_read_write(client).await,
            Ok(()) | Err(ClientError::Service(_)) => return Ok(()),
            Err(ClientError::ConnectionLoss { .. }) => {}
            Err(error) => return Err(error),
        }
    }
}

/// Returns the children of `parent`, or an empty list if it does not exist. With `synced`, the list
/// reflects all of this session's earlier requests. Otherwise a lagging server may omit some.
pub(super) async fn list_children(
    client: &Client,
    parent: &ZPath,
    synced: bool,
) -> Result<Vec<Arc<str>>, ClientError> {
    loop {
        if synced {
            quorum_sync(client, parent).await?;
        }
        match client.get_children(parent.clone()).await {
            Ok(names) => return Ok(names),
            Err(ClientError::Service(ErrorCode::NoNode)) => return Ok(Vec::new()),
            Err(ClientError::ConnectionLoss { .. }) => {}
            Err(error) => return Err(error),
        }
    }
}

/// Returns the data and stat of the node at `path`, or `None` if it does not exist.
pub(super) async fn read_node(
    client: &Client,
    path: &ZPath,
) -> Result<Option<(Data, Stat)>, ClientError> {
    loop {
        match client.get_data(path.clone()).await {
            Err(ClientError::Service(ErrorCode::NoNode)) => return Ok(None),
            Err(ClientError::ConnectionLoss { .. }) => {}
            result => return result.map(Some),
        }
    }
}

/// Like [`Client::ensure_path`], but waits for a read-write server if necessary.
pub(super) async fn ensure_path(client: &Client, path: &str) -> Result<(), ClientError> {
    loop {
        match client.ensure_path(path).await {
            Err(ClientError::Service(ErrorCode::NotReadOnly)) => wait_for_read_write(client).await,
            result => return result,
        }
    }
}

/// Waits until the session is no longer attached to a read-only server.
pub(super) async fn wait_for_read_write(client: &Client) {
    let is_not_read_only = |state| !matches!(state, SessionState::ConnectedReadOnly { .. });
    client.until(is_not_read_only).await;
}
