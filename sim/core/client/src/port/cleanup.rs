//! Deletes abandoned contender nodes.
//!
//! A client queues for a lock or an election by creating a *contender node*, whose name starts with
//! a GUID. The node is abandoned when the lock is released, or when the acquisition fails, times
//! out or is dropped.
//!
//! A leftover node would block every later contender until its session ends (CURATOR-45,
//! CURATOR-79, CURATOR-18; kazoo #732 and a96b1e4).
//!
//! Cleanup needs no task. Each abandoned node is a small state machine in the port, advanced by the
//! outcome of its last request:
//!
//! ```text
//! create in flight ── reply ───────────────────▶ delete ── reply or NoNode ──▶ done
//!        │                                      ▲   ▲ │
//!        │ reply lost                     found │   └─┘ connection lost
//!        ▼                                      │
//!      sync ────────▶ list the parent, search for the GUID ── not found ──▶ done
//!        ▲                     │
//!        └─ connection lost ───┘
//! ```
//!
//! The `sync` is needed because a lagging server may not list the node yet. Once the `sync`
//! completes, the lost create has either taken effect or never will. The end of the session
//! completes the cleanup at any step, because the node is ephemeral. Retries do not spin: a request
//! waits for the next connection, and a request that a read-only server rejects waits for a
//! read-write server.

use super::{Caller, Inner, Wait};
use crate::bugs::BreakableRules;
use crate::{ClientError, Outcome};
use std::sync::Arc;
use std::task::{Context, Poll, Waker};
use zabsim_types::{ErrorCode, Op, Reply, SyncMode, ZPath};

/// The result of a cleanup: `true` if the node is deleted, or `false` if it will be deleted with
/// its session, which has ended or is about to.
pub(super) type CleanupResult = Result<bool, ClientError>;

/// A contender node that must be deleted.
pub(crate) struct AbandonedNode {
    parent: ZPath,
    /// The prefix of the node's name, which identifies the node if its full path is unknown.
    guid: Arc<str>,
    step: Step,
    /// The ID of the waiter to notify when the cleanup ends, if any.
    ticket: Option<u64>,
}

/// The request whose outcome a cleanup is waiting for.
enum Step {
    /// The create is in flight.
    Create,
    /// A `sync` is in flight, so that the following listing includes the result of the lost create.
    Sync,
    /// A `getChildren` of the parent is in flight, to search for the GUID.
    List,
    /// The delete of `path` is in flight.
    Delete {
        path: ZPath,
        /// Other nodes with the same GUID, to delete next.
        rest: Vec<ZPath>,
    },
}

impl AbandonedNode {
    /// Returns the cleanup for a node whose create is in flight.
    pub(crate) fn for_pending_create(parent: ZPath, guid: Arc<str>) -> AbandonedNode {
        AbandonedNode {
            parent,
            guid,
            step: Step::Create,
            ticket: None,
        }
    }
}

impl Inner {
    /// Starts deleting the node at `path` or, if that is `None`, all children of `parent` with this
    /// GUID. If `wants_ticket` is set, returns a *ticket*: an ID with which to await the result in
    /// [`Inner::poll_discard`].
    pub(crate) fn discard(
        &mut self,
        parent: ZPath,
        guid: Arc<str>,
        path: Option<ZPath>,
        wants_ticket: bool,
    ) -> Option<u64> {
        let ticket = wants_ticket.then(|| self.next_id());
        if let Some(ticket) = ticket {
            self.cleanup_waits.insert(ticket, Wait::default());
        }
        let abandoned = AbandonedNode {
            parent,
            guid,
            step: Step::Create,
            ticket,
        };
        match path {
            Some(path) => self.delete_abandoned(abandoned, path, Vec::new()),
            None if !self.bugs.deletes_node_of_lost_create() => {
                drop(self.finish_cleanup(abandoned, Ok(true)))
            }
            None => self.sync_for_abandoned(abandoned),
        }
        ticket
    }

    /// Polls for the result of the cleanup that `ticket` identifies.
    pub(crate) fn poll_discard(&mut self, ticket: u64, cx: &Context<'_>) -> Poll<CleanupResult> {
        super::poll_by_id(&mut self.cleanup_waits, ticket, cx)
    }

    /// Stops waiting for a cleanup's result. The cleanup itself continues.
    pub(crate) fn forget_discard(&mut self, ticket: u64) {
        self.cleanup_waits.remove(&ticket);
    }

    /// Advances a cleanup with the outcome of its last request. If the cleanup ends, returns the
    /// task that waits for it.
    pub(super) fn advance_cleanup(
        &mut self,
        abandoned: AbandonedNode,
        outcome: Outcome,
    ) -> Option<Waker> {
        let result = match outcome {
            Outcome::Replied { result, .. } => result,
            Outcome::Lost { error, sent, .. } => {
                return match (error, &abandoned.step) {
                    // Ephemeral nodes are deleted with their session.
                    (ErrorCode::SessionExpired, _) => self.finish_cleanup(abandoned, Ok(false)),
                    // The create was never sent, so there is no node.
                    (_, Step::Create) if !sent || !self.bugs.deletes_node_of_lost_create() => {
                        self.finish_cleanup(abandoned, Ok(true))
                    }
                    (_, Step::Delete { .. }) if !self.bugs.retries_lost_delete() => {
                        self.finish_cleanup(abandoned, Ok(true))
                    }
                    (_, Step::Create | Step::Sync | Step::List) => {
                        self.sync_for_abandoned(abandoned);
                        None
                    }
                    (_, Step::Delete { .. }) => self.retry_delete(abandoned),
                };
            }
        };
        match (&abandoned.step, result) {
            (Step::Sync | Step::Delete { .. }, Err(ErrorCode::NotReadOnly)) => {
                self.deferred_cleanups.push(abandoned);
                None
            }
            (Step::Create, Ok(Reply::Created { path, .. }))
                if self.bugs.deletes_node_of_lost_create() =>
            {
                self.delete_abandoned(abandoned, path, Vec::new());
                None
            }
            (Step::Create, _) => self.finish_cleanup(abandoned, Ok(true)),
            // List the children even if the server rejected the quorum sync.
            (Step::Sync, _) => {
                let op = Op::GetChildren {
                    path: abandoned.parent.clone(),
                    watch: false,
                    with_stat: false,
                };
                self.submit_for_abandoned(abandoned, op, Step::List);
                None
            }
            (Step::List, Ok(Reply::Children { names, .. })) => {
                let mut found = names
                    .iter()
                    .filter(|name| name.starts_with(&*abandoned.guid))
                    .map(|name| child_path(&abandoned.parent, name));
                match found.next() {
                    Some(path) => {
                        let rest = found.collect();
                        self.delete_abandoned(abandoned, path, rest);
                        None
                    }
                    None => self.finish_cleanup(abandoned, Ok(true)),
                }
            }
            (Step::List, Ok(_) | Err(ErrorCode::NoNode)) => {
                self.finish_cleanup(abandoned, Ok(true))
            }
            (Step::Delete { .. }, Ok(_) | Err(ErrorCode::NoNode)) => {
                self.delete_next_or_finish(abandoned)
            }
            (Step::List | Step::Delete { .. }, Err(ErrorCode::SessionExpired)) => {
                self.finish_cleanup(abandoned, Ok(false))
            }
            // The session has moved to a newer connection. Treat this as a connection loss.
            (Step::Delete { .. }, Err(ErrorCode::SessionMoved)) => self.retry_delete(abandoned),
            (Step::List, Err(ErrorCode::SessionMoved)) => {
                self.sync_for_abandoned(abandoned);
                None
            }
            (Step::List | Step::Delete { .. }, Err(code)) => {
                self.finish_cleanup(abandoned, Err(ClientError::Service(code)))
            }
        }
    }

    /// Resumes the cleanups that a read-only server rejected. Call this when the session reaches a
    /// read-write server. When the session ends, call it with `session_ended` set, which finishes
    /// the cleanups instead.
    pub(super) fn resume_cleanups(&mut self, session_ended: bool) -> Vec<Waker> {
        let mut wakers = Vec::new();
        for abandoned in std::mem::take(&mut self.deferred_cleanups) {
            match abandoned.step {
                _ if session_ended => wakers.extend(self.finish_cleanup(abandoned, Ok(false))),
                Step::Delete { .. } => wakers.extend(self.retry_delete(abandoned)),
                _ => self.sync_for_abandoned(abandoned),
            }
        }
        wakers
    }

    /// Starts the search for a node whose create may or may not have taken effect.
    fn sync_for_abandoned(&mut self, abandoned: AbandonedNode) {
        let op = Op::Sync {
            path: abandoned.parent.clone(),
            mode: SyncMode::Quorum,
        };
        self.submit_for_abandoned(abandoned, op, Step::Sync);
    }

    fn retry_delete(&mut self, mut abandoned: AbandonedNode) -> Option<Waker> {
        if let Step::Delete { path, rest } = std::mem::replace(&mut abandoned.step, Step::Create) {
            self.delete_abandoned(abandoned, path, rest);
        }
        None
    }

    fn delete_next_or_finish(&mut self, mut abandoned: AbandonedNode) -> Option<Waker> {
        if let Step::Delete { rest, .. } = &mut abandoned.step
            && let Some(path) = rest.pop()
        {
            let rest = std::mem::take(rest);
            self.delete_abandoned(abandoned, path, rest);
            return None;
        }
        self.finish_cleanup(abandoned, Ok(true))
    }

    /// Submits the delete of `path`. The nodes in `rest` are deleted afterward.
    fn delete_abandoned(&mut self, abandoned: AbandonedNode, path: ZPath, rest: Vec<ZPath>) {
        let op = Op::Delete {
            path: path.clone(),
            version: -1,
        };
        self.submit_for_abandoned(abandoned, op, Step::Delete { path, rest });
    }

    /// Submits `op` as the cleanup's next `step`.
    fn submit_for_abandoned(&mut self, mut abandoned: AbandonedNode, op: Op, step: Step) {
        abandoned.step = step;
        self.submit(op, Caller::Cleanup(abandoned));
    }

    /// Passes `result` to the task that waits for the cleanup, if any, and returns that task's
    /// waker.
    fn finish_cleanup(&mut self, abandoned: AbandonedNode, result: CleanupResult) -> Option<Waker> {
        let wait = self.cleanup_waits.get_mut(&abandoned.ticket?)?;
        wait.fulfill(result)
    }
}

/// Returns the path of child `name` of `parent`.
pub(crate) fn child_path(parent: &str, name: &str) -> ZPath {
    match parent {
        "/" => format!("/{name}").into(),
        _ => format!("{parent}/{name}").into(),
    }
}
