//! An ephemeral node that exists while the program keeps its handle and the session is alive.
//!
//! - **A create whose reply is lost may have succeeded.** The name starts with a GUID, so retrying
//!   is safe: a node that already has this name must be this client's. If an expired session owns
//!   that node, the creation fails, because the node is about to be deleted (CURATOR-498).
//! - **Dropping the handle deletes the node,** even while the create is in flight, because the
//!   delete is ordered after it (CURATOR-80).

use super::retry::{ensure_path, wait_for_read_write};
use crate::client::Discarded;
use crate::port::child_path;
use crate::{Client, ClientError};
use std::sync::Arc;
use zabsim_types::{Acl, CreateMode, Data, ErrorCode, Op, OpKind, Reply, SessionId, ZPath, Zxid};

/// A handle to an ephemeral node. Dropping it deletes the node.
pub(super) struct EphemeralNode {
    client: Client,
    parent: ZPath,
    guid: Arc<str>,
    path: ZPath,
    /// The zxid that created the node, or 0 until the node is known to exist.
    token: Zxid,
    /// The session that owns the node.
    session: SessionId,
    /// Whether the node's deletion has been started.
    is_discarded: bool,
}

impl EphemeralNode {
    /// Creates a node under `parent`, and creates `parent` if needed. The node's name is a GUID
    /// followed by `label`.
    pub(super) async fn create_under(
        client: &Client,
        parent: &ZPath,
        label: &str,
        data: Data,
    ) -> Result<EphemeralNode, ClientError> {
        let guid = client.port().lock().next_guid();
        let mut own_node = EphemeralNode {
            client: client.clone(),
            parent: parent.clone(),
            path: child_path(parent, &format!("{guid}{label}")),
            guid,
            token: Zxid::ZERO,
            session: client.session(),
            is_discarded: false,
        };
        while !own_node.create(&data).await? {}
        match own_node.is_over() {
            true => Err(ClientError::SessionExpired),
            false => Ok(own_node),
        }
    }

    /// Returns a handle to the existing node at `path`, which the zxid `token` created.
    pub(super) fn adopt(
        client: &Client,
        parent: &ZPath,
        path: ZPath,
        token: Zxid,
    ) -> EphemeralNode {
        EphemeralNode {
            client: client.clone(),
            parent: parent.clone(),
            guid: Arc::from(&*path),
            path,
            token,
            session: client.session(),
            is_discarded: false,
        }
    }

    /// Tries to create the node. Returns false if the caller should retry.
    async fn create(&mut self, data: &Data) -> Result<bool, ClientError> {
        let create = Op::Create {
            path: self.path.clone(),
            data: data.clone(),
            mode: CreateMode::Ephemeral,
            with_stat: true,
            acl: Acl::OPEN,
        };
        let mut call = self.client.submit(create);
        let outcome = (&mut call).await;
        let stat = match call.to_result(outcome) {
            Ok((
                Reply::Created {
                    stat: Some(stat), ..
                },
                _,
            )) => stat,
            Ok(_) => {
                let asked = OpKind::Create;
                return Err(ClientError::WrongReply { asked });
            }
            Err(ClientError::Service(ErrorCode::NodeExists)) => {
                match self.client.get_data(self.path.clone()).await {
                    Ok((_, stat)) => stat,
                    Err(error) if error.ends_session() => return Err(error),
                    Err(_) => return Ok(false),
                }
            }
            Err(ClientError::Service(ErrorCode::NoNode)) => {
                ensure_path(&self.client, &self.parent).await?;
                return Ok(false);
            }
            Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                wait_for_read_write(&self.client).await;
                return Ok(false);
            }
            Err(ClientError::ConnectionLoss { .. }) => return Ok(false),
            Err(error) => return Err(error),
        };
        (self.token, self.session) = (stat.czxid, stat.ephemeral_owner);
        Ok(true)
    }

    /// Returns the zxid that created the node.
    pub(super) fn token(&self) -> Zxid {
        self.token
    }

    pub(super) fn path(&self) -> &ZPath {
        &self.path
    }

    /// Returns the last component of the node's path.
    pub(super) fn name(&self) -> &str {
        self.path.rsplit('/').next().unwrap_or_default()
    }

    /// Whether the session that owns the node has ended.
    pub(super) fn is_over(&self) -> bool {
        self.client.session() != self.session
    }

    /// Deletes the node and waits for the result. Returns false if the node will instead be deleted
    /// with its session, which has ended or is about to end.
    pub(super) async fn leave(mut self) -> Result<bool, ClientError> {
        match self.discard(true) {
            Some(ticket) => Discarded::new(self.client.port().clone(), ticket).await,
            None => Ok(false),
        }
    }

    /// Starts deleting the node, at most once. If `wants_ticket` is set and a deletion was started,
    /// returns an ID with which to await the result.
    fn discard(&mut self, wants_ticket: bool) -> Option<u64> {
        if std::mem::replace(&mut self.is_discarded, true) || self.is_over() {
            return None;
        }
        let (parent, guid) = (self.parent.clone(), self.guid.clone());
        let mut port = self.client.port().lock();
        port.discard(parent, guid, Some(self.path.clone()), wants_ticket)
    }
}

impl Drop for EphemeralNode {
    fn drop(&mut self) {
        self.discard(false);
    }
}
