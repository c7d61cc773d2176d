//! One method for each ZooKeeper operation. Each submits its request when first polled.
//!
//! `deleteContainer` has no method, because only servers issue it.

use super::{Client, Watch, WatchStream};
use crate::IntoPath;
use crate::api::to_data;
use crate::{ClientError, Multi, MultiRead, Reconfig};
use std::sync::Arc;
use zabsim_types::{
    Acl, AddWatchMode, CONFIG_NODE, CreateMode, Data, ErrorCode, Id, Op, OpKind, OpResult, Reply,
    Stat, SyncMode, WatcherType, ZPath, Zxid,
};

impl Client {
    /// Creates a node with an open ACL. Returns its path, including any sequence number.
    pub async fn create(
        &self,
        path: impl IntoPath,
        data: impl AsRef<[u8]>,
        mode: CreateMode,
    ) -> Result<ZPath, ClientError> {
        self.create_acl(path, data, mode, Acl::OPEN).await
    }

    /// Creates a node with the given ACL. Returns its path, including any sequence number.
    pub async fn create_acl(
        &self,
        path: impl IntoPath,
        data: impl AsRef<[u8]>,
        mode: CreateMode,
        acl: Acl,
    ) -> Result<ZPath, ClientError> {
        let op = Op::Create {
            path: path.into_path(),
            data: to_data(data),
            mode,
            with_stat: false,
            acl,
        };
        match self.request(op).await?.0 {
            Reply::Created { path, .. } => Ok(path),
            _ => Err(wrong_reply(OpKind::Create)),
        }
    }

    /// Creates a node with an open ACL, and returns its path and stat (`create2`).
    pub async fn create_stat(
        &self,
        path: impl IntoPath,
        data: impl AsRef<[u8]>,
        mode: CreateMode,
    ) -> Result<(ZPath, Stat), ClientError> {
        let op = Op::Create {
            path: path.into_path(),
            data: to_data(data),
            mode,
            with_stat: true,
            acl: Acl::OPEN,
        };
        match self.request(op).await?.0 {
            Reply::Created {
                path,
                stat: Some(stat),
            } => Ok((path, stat)),
            _ => Err(wrong_reply(OpKind::Create)),
        }
    }

    /// Creates a persistent node and any missing ancestors. Retries after a connection loss.
    pub async fn ensure_path(&self, path: &str) -> Result<(), ClientError> {
        let mut prefix_len = path.len();
        loop {
            let prefix = &path[..prefix_len];
            match self.create(prefix, b"", CreateMode::Persistent).await {
                Ok(_) | Err(ClientError::Service(ErrorCode::NodeExists))
                    if prefix_len == path.len() =>
                {
                    return Ok(());
                }
                Ok(_) | Err(ClientError::Service(ErrorCode::NodeExists)) => {
                    let next_slash = path[prefix_len + 1..].find('/');
                    prefix_len = next_slash.map_or(path.len(), |at| prefix_len + 1 + at);
                }
                Err(ClientError::Service(ErrorCode::NoNode)) => {
                    prefix_len = match zabsim_types::parent_of(prefix) {
                        Some(parent) if parent != "/" => parent.len(),
                        _ => return Err(ClientError::Service(ErrorCode::NoNode)),
                    };
                }
                Err(ClientError::ConnectionLoss { .. }) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// Deletes a childless node if its version is `version`. A `version` of −1 matches any.
    pub async fn delete(&self, path: impl IntoPath, version: i32) -> Result<(), ClientError> {
        let op = Op::Delete {
            path: path.into_path(),
            version,
        };
        match self.request(op).await?.0 {
            Reply::Deleted => Ok(()),
            _ => Err(wrong_reply(OpKind::Delete)),
        }
    }

    /// Replaces a node's data if its version is `version`, and returns the new stat. A `version` of
    /// −1 matches any.
    pub async fn set_data(
        &self,
        path: impl IntoPath,
        data: impl AsRef<[u8]>,
        version: i32,
    ) -> Result<Stat, ClientError> {
        let op = Op::SetData {
            path: path.into_path(),
            data: to_data(data),
            version,
        };
        match self.request(op).await?.0 {
            Reply::Set { stat } => Ok(stat),
            _ => Err(wrong_reply(OpKind::SetData)),
        }
    }

    /// Returns a node's data and stat.
    pub async fn get_data(&self, path: impl IntoPath) -> Result<(Data, Stat), ClientError> {
        let op = Op::GetData {
            path: path.into_path(),
            watch: false,
        };
        data_and_stat(self.request(op).await?.0)
    }

    /// Returns a node's data and stat, and a watch that fires when the data changes or the node is
    /// deleted. Sets no watch if the node does not exist.
    pub async fn get_data_watch(
        &self,
        path: impl IntoPath,
    ) -> Result<((Data, Stat), Watch), ClientError> {
        let op = Op::GetData {
            path: path.into_path(),
            watch: true,
        };
        let (response, watch) = self.request_with_watch(op).await;
        let read = data_and_stat(response?.0)?;
        Ok((read, self.watch_future(watch, OpKind::GetData)?))
    }

    /// Returns a node's stat, or `None` if the node does not exist.
    pub async fn exists(&self, path: impl IntoPath) -> Result<Option<Stat>, ClientError> {
        let op = Op::Exists {
            path: path.into_path(),
            watch: false,
        };
        optional_stat(self.request(op).await.map(|(reply, _)| reply))
    }

    /// Like [`Client::exists`], and sets a watch that fires when the node is created, changed or
    /// deleted.
    pub async fn exists_watch(
        &self,
        path: impl IntoPath,
    ) -> Result<(Option<Stat>, Watch), ClientError> {
        let op = Op::Exists {
            path: path.into_path(),
            watch: true,
        };
        let (response, watch) = self.request_with_watch(op).await;
        let read = optional_stat(response.map(|(reply, _)| reply))?;
        Ok((read, self.watch_future(watch, OpKind::Exists)?))
    }

    /// Returns the names of a node's children.
    pub async fn get_children(&self, path: impl IntoPath) -> Result<Vec<Arc<str>>, ClientError> {
        let op = Op::GetChildren {
            path: path.into_path(),
            watch: false,
            with_stat: false,
        };
        children_and_stat(self.request(op).await?.0).map(|(names, _)| names)
    }

    /// Returns the names of a node's children, and the node's stat (`getChildren2`).
    pub async fn get_children_stat(
        &self,
        path: impl IntoPath,
    ) -> Result<(Vec<Arc<str>>, Stat), ClientError> {
        let op = Op::GetChildren {
            path: path.into_path(),
            watch: false,
            with_stat: true,
        };
        let (names, stat) = children_and_stat(self.request(op).await?.0)?;
        Ok((names, stat.ok_or(wrong_reply(OpKind::GetChildren))?))
    }

    /// Returns the names of a node's children, and a watch that fires when a child is created or
    /// deleted, or the node is deleted.
    pub async fn get_children_watch(
        &self,
        path: impl IntoPath,
    ) -> Result<(Vec<Arc<str>>, Watch), ClientError> {
        let (names, _, changed) = self.children_with_zxid(path.into_path()).await?;
        Ok((names, changed))
    }

    /// Like [`Client::get_children_watch`], but also returns the zxid of the state that was read.
    pub(crate) async fn children_with_zxid(
        &self,
        path: ZPath,
    ) -> Result<(Vec<Arc<str>>, Zxid, Watch), ClientError> {
        let op = Op::GetChildren {
            path,
            watch: true,
            with_stat: false,
        };
        let (response, watch) = self.request_with_watch(op).await;
        let (reply, state) = response?;
        let (names, _) = children_and_stat(reply)?;
        Ok((names, state, self.watch_future(watch, OpKind::GetChildren)?))
    }

    /// Waits until this client's server has caught up with its leader. Later reads see at least the
    /// writes that this leader had proposed. With [`SyncMode::Quorum`], later reads see every write
    /// that was committed before the call.
    pub async fn sync(&self, path: impl IntoPath, mode: SyncMode) -> Result<(), ClientError> {
        let op = Op::Sync {
            path: path.into_path(),
            mode,
        };
        match self.request(op).await?.0 {
            Reply::Synced { .. } => Ok(()),
            _ => Err(wrong_reply(OpKind::Sync)),
        }
    }

    /// Performs all operations of `multi` atomically, and returns one reply for each.
    pub async fn multi(&self, multi: Multi) -> Result<Vec<Reply>, ClientError> {
        match self.request(multi.into()).await?.0 {
            Reply::Multi { results } => Ok(results),
            Reply::MultiFailed { errors } => Err(ClientError::MultiFailed { errors }),
            _ => Err(wrong_reply(OpKind::Multi)),
        }
    }

    /// Performs several reads on one state of the server, and returns one result for each.
    pub async fn multi_read(&self, reads: MultiRead) -> Result<Vec<OpResult>, ClientError> {
        match self.request(reads.into()).await?.0 {
            Reply::MultiRead { results } => Ok(results),
            _ => Err(wrong_reply(OpKind::MultiRead)),
        }
    }

    // Access control.

    /// Returns a node's ACL and stat. Password hashes are masked unless the caller has the admin
    /// permission.
    pub async fn get_acl(&self, path: impl IntoPath) -> Result<(Acl, Stat), ClientError> {
        match self
            .request(Op::GetAcl {
                path: path.into_path(),
            })
            .await?
            .0
        {
            Reply::Acl { acl, stat } => Ok((acl, stat)),
            _ => Err(wrong_reply(OpKind::GetAcl)),
        }
    }

    /// Replaces a node's ACL if the ACL's version (`Stat::aversion`) is `version`. A `version` of
    /// −1 matches any.
    pub async fn set_acl(
        &self,
        path: impl IntoPath,
        acl: Acl,
        version: i32,
    ) -> Result<Stat, ClientError> {
        let op = Op::SetAcl {
            path: path.into_path(),
            acl,
            version,
        };
        match self.request(op).await?.0 {
            Reply::AclSet { stat } => Ok(stat),
            _ => Err(wrong_reply(OpKind::SetAcl)),
        }
    }

    /// Authenticates, for example with `("digest", "user:password")`. Accepted credentials are sent
    /// again on each new connection. A rejection ends the session with [`ClientError::AuthFailed`].
    pub async fn add_auth(
        &self,
        scheme: impl Into<Arc<str>>,
        auth: impl Into<Arc<str>>,
    ) -> Result<(), ClientError> {
        let op = Op::AddAuth {
            scheme: scheme.into(),
            auth: auth.into(),
        };
        match self.request(op).await?.0 {
            Reply::AuthAdded => Ok(()),
            _ => Err(wrong_reply(OpKind::AddAuth)),
        }
    }

    /// Returns this client's authenticated identities, in no particular order.
    pub async fn who_am_i(&self) -> Result<Vec<Id>, ClientError> {
        match self.request(Op::WhoAmI).await?.0 {
            Reply::Identities { ids } => Ok(ids),
            _ => Err(wrong_reply(OpKind::WhoAmI)),
        }
    }

    // Persistent watches.

    /// Sets a persistent watch on a node, or on a subtree with
    /// [`AddWatchMode::PersistentRecursive`]. The node need not exist. The watch lasts until it is
    /// removed or the session ends.
    pub async fn add_watch(
        &self,
        path: impl IntoPath,
        mode: AddWatchMode,
    ) -> Result<WatchStream, ClientError> {
        let op = Op::AddWatch {
            path: path.into_path(),
            mode,
        };
        let (response, watch) = self.request_with_watch(op).await;
        match (response?, watch) {
            ((Reply::WatchAdded, _), Some(id)) => Ok(WatchStream {
                port: self.port.clone(),
                id,
            }),
            _ => Err(wrong_reply(OpKind::AddWatch)),
        }
    }

    /// Removes this session's watches of type `kind` from a node. Each of them receives a removal
    /// event.
    pub async fn remove_watches(
        &self,
        path: impl IntoPath,
        kind: WatcherType,
    ) -> Result<(), ClientError> {
        let op = Op::RemoveWatches {
            path: path.into_path(),
            kind,
        };
        match self.request(op).await?.0 {
            Reply::WatchesRemoved => Ok(()),
            _ => Err(wrong_reply(OpKind::RemoveWatches)),
        }
    }

    /// Returns whether this session has a watch of type `kind` on a node, according to the server.
    pub async fn check_watches(
        &self,
        path: impl IntoPath,
        kind: WatcherType,
    ) -> Result<bool, ClientError> {
        let op = Op::CheckWatches {
            path: path.into_path(),
            kind,
        };
        match self.request(op).await {
            Ok((Reply::WatchesChecked, _)) => Ok(true),
            Ok(_) => Err(wrong_reply(OpKind::CheckWatches)),
            Err(ClientError::Service(ErrorCode::NoWatcher)) => Ok(false),
            Err(error) => Err(error),
        }
    }

    // Counts and lists.

    /// Returns the sorted paths of this session's ephemeral nodes that start with `prefix`.
    pub async fn get_ephemerals(&self, prefix: impl IntoPath) -> Result<Vec<ZPath>, ClientError> {
        let op = Op::GetEphemerals {
            prefix: prefix.into_path(),
        };
        match self.request(op).await?.0 {
            Reply::Ephemerals { paths } => Ok(paths),
            _ => Err(wrong_reply(OpKind::GetEphemerals)),
        }
    }

    /// Returns the number of a node's descendants.
    pub async fn get_all_children_number(&self, path: impl IntoPath) -> Result<i32, ClientError> {
        let op = Op::GetAllChildrenNumber {
            path: path.into_path(),
        };
        match self.request(op).await?.0 {
            Reply::ChildrenNumber { number } => Ok(number),
            _ => Err(wrong_reply(OpKind::GetAllChildrenNumber)),
        }
    }

    // The ensemble.

    /// Returns the ensemble's configuration and the stat of its node. The stat's `mzxid` is the
    /// configuration's version.
    pub async fn get_config(&self) -> Result<(Data, Stat), ClientError> {
        self.get_data(CONFIG_NODE).await
    }

    /// Like [`Client::get_config`], and sets a watch that fires on the next reconfiguration.
    pub async fn get_config_watch(&self) -> Result<((Data, Stat), Watch), ClientError> {
        self.get_data_watch(CONFIG_NODE).await
    }

    /// Changes the ensemble's membership, and returns the new configuration.
    pub async fn reconfig(&self, change: Reconfig) -> Result<(Data, Stat), ClientError> {
        match self.request(change.into()).await?.0 {
            Reply::Reconfigured { data, stat } => Ok((data, stat)),
            _ => Err(wrong_reply(OpKind::Reconfig)),
        }
    }

    /// Returns the future for the watch `id`. If `id` is `None`, fails with `WrongReply`. `asked`
    /// is the type of the request that should have set the watch.
    fn watch_future(&self, id: Option<u64>, asked: OpKind) -> Result<Watch, ClientError> {
        let port = self.port.clone();
        let id = Some(id.ok_or(wrong_reply(asked))?);
        Ok(Watch { port, id })
    }
}

/// Returns the error for a reply that does not match a request of the type `asked`.
fn wrong_reply(asked: OpKind) -> ClientError {
    ClientError::WrongReply { asked }
}

fn data_and_stat(reply: Reply) -> Result<(Data, Stat), ClientError> {
    match reply {
        Reply::Data { data, stat } => Ok((data, stat)),
        _ => Err(wrong_reply(OpKind::GetData)),
    }
}

/// Converts the response to an `exists` request. A `NoNode` error becomes `None`.
fn optional_stat(response: Result<Reply, ClientError>) -> Result<Option<Stat>, ClientError> {
    match response {
        Ok(Reply::Exists { stat }) => Ok(Some(stat)),
        Ok(_) => Err(wrong_reply(OpKind::Exists)),
        Err(ClientError::Service(ErrorCode::NoNode)) => Ok(None),
        Err(error) => Err(error),
    }
}

fn children_and_stat(reply: Reply) -> Result<(Vec<Arc<str>>, Option<Stat>), ClientError> {
    match reply {
        Reply::Children { names, stat } => Ok((names, stat)),
        _ => Err(wrong_reply(OpKind::GetChildren)),
    }
}
