//! The wait queue shared by locks, elections and semaphores.
//!
//! A client that wants the lock, leadership or permit is a *contender*. Each contender creates an
//! ephemeral sequential node under one parent. The first in the queue is the holder. Every other
//! contender watches only its predecessor, which avoids the herd effect. A *hold* is one period of
//! owning the lock, leadership or permit.
//!
//! Source: ZooKeeper's lock and leader election recipes, with fixes for bugs found in other
//! implementations:
//!
//! - **A create whose reply is lost may have succeeded.** The node's name contains a GUID, and the
//!   contender searches for it before creating again. It adopts a node only if the current session
//!   owns it, because a node of an expired session is about to be deleted (CURATOR-498).
//! - **A listing can be stale.** The search follows a quorum `sync`. If the search still misses the
//!   node, the listing after the second create shows both nodes, because a session reads its own
//!   writes. The duplicate is then deleted.
//! - **Contenders are ordered by sequence number, not by name** (ZOOKEEPER-2931). Comparison uses
//!   wrapping subtraction, because -2147483648 follows 2147483647 (kazoo #730).
//! - **The predecessor is watched with `getData`.** An `exists` watch on a deleted node would leak
//!   (kazoo 4a2dce8). If the predecessor is already gone, the contender lists the queue again.
//! - **A fired watch does not grant the lock.** The predecessor may have given up without ever
//!   holding it, so the contender lists the queue again.
//! - **Readers do not wait for readers.** A reader waits only for the last earlier writer. A writer
//!   waits for all earlier contenders.
//! - **A departing contender deletes its node,** even if it is dropped or the connection breaks.
//!   `port/cleanup.rs` does this.

mod holder;

pub(super) use holder::Holder;

use super::logged_call::logged;
use super::retry::{ensure_path, list_children, read_node, wait_for_read_write};
use crate::bugs::BreakableRules;
use crate::port::{AbandonedNode, HoldKind, HoldRefused, LATCH_MARKER, child_path};
use crate::{Client, ClientError, Watched};
use std::sync::Arc;
use zabsim_types::api_log::{ApiEvent, CallResult, Method};
use zabsim_types::{Acl, CreateMode, Data, ErrorCode, Op, OpKind, Reply, SessionId, ZPath, Zxid};

/// A participant in the queue. Dropping it deletes its node.
pub(super) struct Contender {
    client: Client,
    /// The path of the queue's parent node.
    object: ZPath,
    kind: HoldKind,
    /// The unique prefix of the node's name, by which the node is found after a lost reply.
    guid: Arc<str>,
    node: Node,
    /// Whether this contender has ever been the holder.
    has_held: bool,
}

/// The contender's knowledge of its node.
enum Node {
    /// There is no node, or the create is in flight. In the second case, dropping the
    /// [`Call`](crate::Call) deletes the node.
    None,
    /// The reply to a create was lost, so the node may exist.
    Unknown,
    /// The node exists.
    Known(OwnNode),
}

/// A contender's node that is known to exist.
#[derive(Clone)]
struct OwnNode {
    path: ZPath,
    sequence: i32,
    /// The zxid that created the node, used as the fencing token or term.
    czxid: Zxid,
    owner: SessionId,
}

/// A hold that the port has started to track.
struct RegisteredHold {
    /// The hold's ID in the port.
    hold: u64,
    /// The fencing token.
    token: Zxid,
}

/// A contender's position in the queue.
enum Position {
    /// No earlier contender blocks this one.
    First,
    /// The contender must wait for the node at this path.
    Behind(ZPath),
    /// All permits of a semaphore are taken. The departure of any holder frees one.
    Full,
}

impl Contender {
    /// Joins the queue at `object`, and waits until this contender becomes a holder.
    pub(super) async fn acquire(
        client: &Client,
        object: &ZPath,
        kind: HoldKind,
        data: Data,
    ) -> Result<Holder, ClientError> {
        let meaning = |result: &Result<Holder, ClientError>| match result {
            Ok(holder) => CallResult::Granted(holder.hold),
            Err(_) => CallResult::Unspecified,
        };
        let acquire = async {
            let contender = Contender::enter(client, object, kind, data).await?;
            contender.wait_until_first().await
        };
        let method = Method::Acquire(kind.access());
        logged(client, method, object, meaning, acquire).await
    }

    /// Joins the queue at `object`, and becomes a holder if that needs no waiting. Otherwise leaves
    /// the queue and returns `None`.
    pub(super) async fn try_acquire(
        client: &Client,
        object: &ZPath,
        kind: HoldKind,
    ) -> Result<Option<Holder>, ClientError> {
        let meaning = |result: &Result<Option<Holder>, ClientError>| match result {
            Ok(Some(holder)) => CallResult::Granted(holder.hold),
            Ok(None) => CallResult::Refused,
            Err(_) => CallResult::Unspecified,
        };
        let acquire = async {
            let contender = Contender::enter(client, object, kind, None).await?;
            contender.try_hold().await
        };
        let method = Method::Acquire(kind.access());
        logged(client, method, object, meaning, acquire).await
    }

    /// For an injected bug: joins the queue at `object`, and becomes a holder without checking it.
    pub(super) async fn acquire_unchecked(
        client: &Client,
        object: &ZPath,
        kind: HoldKind,
    ) -> Result<Holder, ClientError> {
        let contender = Contender::enter(client, object, kind, None).await?;
        loop {
            match contender.register_hold() {
                Ok(hold) => return Ok(Holder::new(contender, hold)),
                Err(HoldRefused::Disconnected) => wait_for_read_write(client).await,
                Err(HoldRefused::SessionOver) => return Err(ClientError::SessionExpired),
            }
        }
    }

    /// Records the attempt to acquire `object` in the history, and joins its queue.
    async fn enter(
        client: &Client,
        object: &ZPath,
        kind: HoldKind,
        data: Data,
    ) -> Result<Contender, ClientError> {
        let guid = client.port().lock().next_guid();
        client.port().lock().begin_contention(&guid, object);
        client.record_step(object, kind.requested_step());
        let mut contender = Contender {
            client: client.clone(),
            object: object.clone(),
            kind,
            guid,
            node: Node::None,
            has_held: false,
        };
        while !contender.create(&data).await? {}
        Ok(contender)
    }

    /// Tries to create the node. Returns false if the node was not created and the caller should
    /// retry.
    async fn create(&mut self, data: &Data) -> Result<bool, ClientError> {
        let marker = match self.kind {
            HoldKind::Election if self.client.port().lock().is_in_production() => LATCH_MARKER,
            kind => kind.marker(),
        };
        let name = format!("{}{marker}", self.guid);
        let op = Op::Create {
            path: child_path(&self.object, &name),
            data: data.clone(),
            mode: CreateMode::EphemeralSequential,
            with_stat: false,
            acl: Acl::OPEN,
        };
        let abandoned = AbandonedNode::for_pending_create(self.object.clone(), self.guid.clone());
        let mut call = self.client.submit_or_discard(op, abandoned);
        let outcome = (&mut call).await;
        match call.to_result(outcome) {
            Ok((Reply::Created { path, .. }, zxid)) => {
                let sequence = self
                    .sequence_of(name_of(&path))
                    .ok_or_else(wrong_reply_to_create)?;
                self.node = Node::Known(OwnNode {
                    sequence,
                    path,
                    czxid: zxid,
                    owner: call.session(),
                });
                Ok(true)
            }
            Ok(_) => Err(wrong_reply_to_create()),
            // Create the missing parent, except for a claim on a locking queue's item. A claim's
            // parent is the item's node. If that node is missing, the item is done and must not be
            // recreated.
            Err(ClientError::Service(ErrorCode::NoNode)) if self.kind != HoldKind::Claim => {
                ensure_path(&self.client, &self.object).await?;
                Ok(false)
            }
            Err(ClientError::ConnectionLoss { sent: false }) => Ok(false),
            Err(ClientError::Service(ErrorCode::NotReadOnly)) => {
                wait_for_read_write(&self.client).await;
                Ok(false)
            }
            Err(ClientError::ConnectionLoss { sent: true }) => {
                self.node = Node::Unknown;
                match self.find_own_node().await {
                    Err(ClientError::SessionExpired)
                        if !self.client.bugs().adopts_only_own_node() =>
                    {
                        self.client.open().await;
                        self.find_own_node().await
                    }
                    found => found,
                }
            }
            Err(error) => Err(error),
        }
    }

    /// Searches for the node of a create whose reply was lost. Returns whether this session owns
    /// one.
    async fn find_own_node(&mut self) -> Result<bool, ClientError> {
        let adopts_any_node = !self.client.bugs().adopts_only_own_node();
        let names = list_children(&self.client, &self.object, !adopts_any_node).await?;
        for name in names.iter().filter(|name| name.starts_with(&*self.guid)) {
            if let Some(sequence) = self.sequence_of(name)
                && let Some((czxid, owner)) = self.czxid_and_owner(name).await?
                && (owner == self.client.session() || adopts_any_node)
            {
                let owner = self.client.session();
                self.node = Node::Known(OwnNode {
                    path: child_path(&self.object, name),
                    sequence,
                    czxid,
                    owner,
                });
                return Ok(true);
            }
        }
        self.node = Node::None;
        Ok(false)
    }

    /// Returns the czxid and owner of child `name`, or `None` if it has been deleted.
    async fn czxid_and_owner(&self, name: &str) -> Result<Option<(Zxid, SessionId)>, ClientError> {
        let path = child_path(&self.object, name);
        let node = read_node(&self.client, &path).await?;
        Ok(node.map(|(_, stat)| (stat.czxid, stat.ephemeral_owner)))
    }

    /// Waits until this contender becomes a holder.
    async fn wait_until_first(self) -> Result<Holder, ClientError> {
        // Whether the watch on the predecessor has fired. Only an injected bug uses this flag.
        let mut woken = false;
        loop {
            let position = match woken && !self.client.bugs().relists_when_woken() {
                true => Position::First,
                false => self.position(0).await?,
            };
            let predecessor = match position {
                Position::Behind(predecessor) => predecessor,
                Position::Full => {
                    self.wait_for_permit().await?;
                    continue;
                }
                Position::First => match self.register_hold() {
                    Ok(hold) => return Ok(Holder::new(self, hold)),
                    Err(HoldRefused::Disconnected) => {
                        wait_for_read_write(&self.client).await;
                        woken = false;
                        continue;
                    }
                    Err(HoldRefused::SessionOver) => return Err(ClientError::SessionExpired),
                },
            };
            let watched = match self.client.bugs().watches_only_existing_predecessor() {
                true => self
                    .client
                    .get_data_watch(predecessor)
                    .await
                    .map(|(_, watch)| watch),
                false => self
                    .client
                    .exists_watch(predecessor)
                    .await
                    .map(|(_, watch)| watch),
            };
            match watched {
                Ok(watch) => {
                    if let Watched::SessionEnded = watch.await {
                        return Err(ClientError::SessionExpired);
                    }
                    woken = true;
                }
                Err(ClientError::Service(ErrorCode::NoNode))
                | Err(ClientError::ConnectionLoss { .. }) => {}
                Err(error) => return Err(error),
            }
        }
    }

    /// If all permits are still taken, waits for any change to the queue. Watching all children
    /// causes no herd effect, because the semaphore lets only one contender wait at a time.
    async fn wait_for_permit(&self) -> Result<(), ClientError> {
        match self.client.get_children_watch(self.object.clone()).await {
            Ok((names, watch)) => {
                let is_full = matches!(self.position_among(&names, 0)?, Position::Full);
                if (is_full || !self.client.bugs().checks_permits_with_watch())
                    && let Watched::SessionEnded = watch.await
                {
                    return Err(ClientError::SessionExpired);
                }
                Ok(())
            }
            Err(ClientError::ConnectionLoss { .. }) => Ok(()),
            Err(ClientError::Service(ErrorCode::NoNode)) => Err(self.deleted_error()),
            Err(error) => Err(error),
        }
    }

    /// Becomes a holder if that needs no waiting. Otherwise leaves the queue and returns `None`.
    async fn try_hold(self) -> Result<Option<Holder>, ClientError> {
        let reserved = self.kind.capacity() > 1 && !self.client.bugs().grants_last_permit();
        loop {
            match self.position(usize::from(reserved)).await? {
                Position::Behind(_) | Position::Full => return Ok(None),
                Position::First => match self.register_hold() {
                    Ok(hold) => return Ok(Some(Holder::new(self, hold))),
                    Err(HoldRefused::Disconnected) => wait_for_read_write(&self.client).await,
                    Err(HoldRefused::SessionOver) => return Err(ClientError::SessionExpired),
                },
            }
        }
    }

    /// Lists the queue and returns this contender's position.
    ///
    /// A contender that is first in the listing stays first. The listing includes the contender's
    /// own node, so any node that the listing lacks is newer and has a higher sequence number.
    ///
    /// `reserved` permits count as taken. Only an injected bug reserves any.
    async fn position(&self, reserved: usize) -> Result<Position, ClientError> {
        let names = loop {
            match self.client.get_children(self.object.clone()).await {
                Ok(names) => break names,
                Err(ClientError::ConnectionLoss { .. }) => {}
                Err(ClientError::Service(ErrorCode::NoNode)) => return Err(self.deleted_error()),
                Err(error) => return Err(error),
            }
        };
        self.position_among(&names, reserved)
    }

    /// Returns this contender's position among `names`.
    fn position_among(&self, names: &[Arc<str>], reserved: usize) -> Result<Position, ClientError> {
        let own = self.own_node();
        if own.owner != self.client.session() {
            return Err(ClientError::SessionExpired);
        }
        // Without injected bugs, the next six flags are false and `capacity` is not raised.
        let bugs = self.client.bugs();
        let (compares_as_text, compares_full_names) = (
            !bugs.sorts_sequences_as_numbers(),
            !bugs.sorts_by_sequence_alone(),
        );
        let checks_only_predecessor =
            self.kind == HoldKind::Read && !bugs.reader_waits_for_all_writers();
        let ignores_readers = self.kind == HoldKind::Write && !bugs.writer_waits_for_readers();
        let watches_holder = !bugs.watches_nearest_predecessor();
        let joins_readers = self.kind == HoldKind::Read && !bugs.reader_yields_to_waiting_writer();
        let mut capacity = self.kind.capacity();
        if capacity > 1 && !bugs.enforces_permit_limit() {
            capacity += 1;
        }
        let mut present = false;
        let mut ahead = 0;
        // The nearest contender that this one must wait for, as its distance in the queue (negative
        // means earlier) and its name.
        let mut predecessor: Option<(i32, &str)> = None;
        // For an injected bug: the earliest contender, as its distance in the queue and its marker.
        let mut head: Option<(i32, &str)> = None;
        for name in names {
            let mut markers = self.kind.queue_markers().iter();
            let parsed = markers.find_map(|marker| Some((*marker, sequence_of(name, marker)?)));
            let Some((marker, sequence)) = parsed else {
                continue; // Not a contender in this queue.
            };
            let must_wait_for = match ignores_readers {
                true => marker == self.kind.marker(),
                false => self.kind.yields_to(marker) || checks_only_predecessor,
            };
            let text = |name: &str| {
                name_of(name)
                    .split_once(self.kind.marker())
                    .map(|(_, n)| n.to_owned())
            };
            let distance = if compares_full_names {
                name_of(name).cmp(name_of(&own.path)) as i32
            } else if compares_as_text {
                text(name).cmp(&text(&own.path)) as i32
            } else {
                sequence.wrapping_sub(own.sequence)
            };
            present |= distance == 0;
            if joins_readers && distance < head.map_or(0, |(earliest, _)| earliest) {
                head = Some((distance, marker));
            }
            if distance < 0 && must_wait_for {
                ahead += 1;
                if predecessor.is_none_or(|(nearest, _)| (distance > nearest) != watches_holder) {
                    predecessor = Some((distance, name));
                }
            }
            if distance != 0 && name.starts_with(&*self.guid) {
                self.discard_duplicate(name);
            }
        }
        if !present {
            return Err(self.deleted_error());
        }
        Ok(match predecessor {
            None => Position::First,
            Some(_) if head.is_some_and(|(_, marker)| marker == self.kind.marker()) => {
                Position::First
            }
            Some((_, name)) if checks_only_predecessor && name.contains(self.kind.marker()) => {
                Position::First
            }
            Some(_) if ahead + reserved < capacity => Position::First,
            Some(_) if capacity > 1 => Position::Full,
            Some((_, name)) => Position::Behind(child_path(&self.object, name)),
        })
    }

    /// Deletes a duplicate node, left by an earlier create whose reply was lost. The duplicate
    /// would otherwise block the queue.
    fn discard_duplicate(&self, name: &str) {
        let path = child_path(&self.object, name);
        let (object, guid) = (self.object.clone(), self.guid.clone());
        self.client
            .port()
            .lock()
            .discard(object, guid, Some(path), false);
    }

    /// Registers the hold with the client's [`Port`](crate::Port), which marks it as uncertain when
    /// the connection breaks.
    fn register_hold(&self) -> Result<RegisteredHold, HoldRefused> {
        let own = self.own_node();
        let mut port = self.client.port().lock();
        let token = port.fencing_token(&self.object, own.czxid);
        let hold = port.start_hold(&self.object, self.kind, token, own.owner)?;
        port.end_contention(&self.guid);
        let object = self.object.clone();
        port.log(ApiEvent::Held { hold, object });
        Ok(RegisteredHold { hold, token })
    }

    fn own_node(&self) -> &OwnNode {
        match &self.node {
            Node::Known(own_node) => own_node,
            Node::None | Node::Unknown => unreachable!("a contender that entered has a node"),
        }
    }

    /// The error to report if this contender's node is missing from the queue.
    fn deleted_error(&self) -> ClientError {
        let path = self.own_node().path.clone();
        ClientError::ContenderDeleted { path }
    }

    fn sequence_of(&self, name: &str) -> Option<i32> {
        sequence_of(name, self.kind.marker())
    }

    /// Starts deleting the node, at most once. If `wants_ticket` is set and a deletion was started,
    /// returns an ID with which to await the result.
    fn discard(&mut self, wants_ticket: bool) -> Option<u64> {
        let path = match std::mem::replace(&mut self.node, Node::None) {
            Node::None => return None,
            Node::Unknown => None,
            Node::Known(own_node) => Some(own_node.path),
        };
        let (object, guid) = (self.object.clone(), self.guid.clone());
        let mut port = self.client.port().lock();
        port.discard(object, guid, path, wants_ticket)
    }
}

impl Drop for Contender {
    fn drop(&mut self) {
        self.client.port().lock().end_contention(&self.guid);
        let bugs = self.client.bugs();
        let is_permit = matches!(self.kind, HoldKind::Permit { .. });
        let keeps_node =
            !bugs.deletes_node_on_failure() || is_permit && !bugs.deletes_node_of_canceled_permit();
        if keeps_node && !self.has_held {
            return;
        }
        self.discard(false);
    }
}

/// Parses the sequence number after `marker` in a node name. It has ten digits, and is negative
/// after the counter wraps.
pub(super) fn sequence_of(name: &str, marker: &str) -> Option<i32> {
    let is_election = marker == HoldKind::Election.marker();
    let latch = || name.split_once(LATCH_MARKER).filter(|_| is_election);
    let (_, digits) = name.split_once(marker).or_else(latch)?;
    digits.parse().ok()
}

/// Returns the first contender among `names`, or `None` if there is none.
pub(super) fn first_contender(names: &[Arc<str>], kind: HoldKind) -> Option<&Arc<str>> {
    let mut first: Option<(i32, &Arc<str>)> = None;
    for name in names {
        if let Some(sequence) = sequence_of(name, kind.marker())
            && first.is_none_or(|(least, _)| sequence.wrapping_sub(least) < 0)
        {
            first = Some((sequence, name));
        }
    }
    first.map(|(_, name)| name)
}

fn name_of(path: &str) -> &str {
    path.rsplit('/').next().unwrap_or(path)
}

fn wrong_reply_to_create() -> ClientError {
    let asked = OpKind::Create;
    ClientError::WrongReply { asked }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn queue_is_ordered_by_wrapping_sequence_number() {
        let names = |names: &[&str]| {
            names
                .iter()
                .map(|name| Arc::from(*name))
                .collect::<Vec<_>>()
        };
        let queue = names(&[
            "aa-lock--2147483648",
            "bb-lock-2147483646",
            "cc-lock-2147483647",
            "00-other-0000000000",
        ]);
        assert_eq!(
            first_contender(&queue, HoldKind::Lock).map(|name| &**name),
            Some("bb-lock-2147483646")
        );
        let queue = names(&["aa-lock-0000000007", "ff-lock-0000000003"]);
        assert_eq!(
            first_contender(&queue, HoldKind::Lock).map(|name| &**name),
            Some("ff-lock-0000000003")
        );
        assert_eq!(first_contender(&queue, HoldKind::Election), None);
        assert_eq!(sequence_of("aa-lock-x", "-lock-"), None);
    }
}
