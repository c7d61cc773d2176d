//! A contender that has a hold: its status, and its release.

use super::{Contender, Node, RegisteredHold};
use crate::client::Discarded;
use crate::recipes::loss::Loss;
use crate::recipes::retry::wait_for_read_write;
use crate::{ClientError, Multi};
use std::time::Duration;
use zabsim_types::api_log::ApiEvent;
use zabsim_types::{ErrorCode, ZPath, Zxid};

/// A contender that has a hold. Dropping it releases the hold and deletes the node.
pub(in crate::recipes) struct Holder {
    /// The hold's ID in the port.
    pub(super) hold: u64,
    /// The fencing token.
    token: Zxid,
    contender: Contender,
}

impl Holder {
    pub(super) fn new(mut contender: Contender, registered: RegisteredHold) -> Holder {
        contender.has_held = true;
        Holder {
            hold: registered.hold,
            token: registered.token,
            contender,
        }
    }

    pub(in crate::recipes) fn token(&self) -> Zxid {
        self.token
    }

    /// Logs that the caller receives `result` from `is_certain`, and returns it.
    pub(in crate::recipes) fn report_certain(&self, result: bool) -> bool {
        let hold = self.hold;
        self.log_check(ApiEvent::IsCertain { hold, result });
        result
    }

    /// Logs that the caller receives `result` from `is_over`, and returns it.
    pub(in crate::recipes) fn report_over(&self, result: bool) -> bool {
        let hold = self.hold;
        self.log_check(ApiEvent::IsOver { hold, result });
        result
    }

    fn log_check(&self, event: ApiEvent) {
        let mut port = self.contender.client.port().lock();
        port.note_place(crate::Activity::ChecksHold);
        port.log(event);
    }

    fn log(&self, event: ApiEvent) {
        self.contender.client.port().lock().log(event);
    }

    pub(in crate::recipes) fn path(&self) -> &ZPath {
        &self.contender.own_node().path
    }

    /// Whether the client is connected and, as far as it knows, still the holder.
    pub(in crate::recipes) fn is_certain(&self) -> bool {
        self.contender.client.port().lock().is_certain(self.hold)
    }

    /// Whether the hold is permanently lost because its session has ended.
    pub(in crate::recipes) fn is_over(&self) -> bool {
        self.contender.client.port().lock().is_over(self.hold)
    }

    /// Returns a future that resolves when the hold becomes uncertain.
    pub(in crate::recipes) fn lost(&self) -> Loss {
        Loss::new(&self.contender.client, self.hold)
    }

    /// Releases the hold, and waits until the node is deleted or its session has ended.
    pub(in crate::recipes) async fn leave(mut self) -> Result<(), ClientError> {
        let ended = {
            let mut port = self.contender.client.port().lock();
            port.drop_hold(self.hold);
            port.session != self.contender.own_node().owner
        };
        if ended {
            self.contender.node = Node::None;
            return Ok(());
        }
        match self.contender.discard(true) {
            Some(ticket) => {
                let discarded = Discarded::new(self.contender.client.port().clone(), ticket);
                discarded.await.map(drop)
            }
            None => Ok(()),
        }
    }

    /// Releases the hold, and deletes the node and its parent atomically. Succeeds only if the
    /// client can confirm the deletion before its session ends.
    pub(in crate::recipes) async fn release_and_delete_parent(mut self) -> Result<(), ClientError> {
        let client = self.contender.client.clone();
        let (own, object) = (self.path().clone(), self.contender.object.clone());
        client.port().lock().drop_hold(self.hold);
        let mut in_doubt = false;
        loop {
            if client.session() != self.contender.own_node().owner {
                return Err(ClientError::SessionExpired);
            }
            let both = Multi::new()
                .delete(own.clone(), -1)
                .delete(object.clone(), -1);
            match client.multi(both).await {
                Ok(_) => break,
                Err(ClientError::ConnectionLoss { sent }) => in_doubt |= sent,
                Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                    wait_for_read_write(&client).await
                }
                Err(ClientError::MultiFailed { errors }) => match errors.first() {
                    // Only the parent's delete failed, because another contender has a node under
                    // it. That contender will see this holder's node and leave, so retry.
                    Some(ErrorCode::Ok) => client.sleep(RETRY_DELAY).await,
                    _ if in_doubt => break,
                    _ => return Err(self.contender.deleted_error()),
                },
                Err(error) => return Err(error),
            }
        }
        self.contender.node = Node::None;
        Ok(())
    }
}

/// The delay before retrying a delete that a departing contender blocks.
const RETRY_DELAY: Duration = Duration::from_millis(10);

impl Drop for Holder {
    fn drop(&mut self) {
        // Record the release in the history before the contender's drop deletes the node.
        self.contender.client.port().lock().drop_hold(self.hold);
        self.log(ApiEvent::Dropped { hold: self.hold });
    }
}
