//! Request processing: forwarding writes, executing reads, and sending replies and watch events.
//!
//! On each connection, replies follow request order and their zxids never decrease. A watch event
//! precedes any reply that reflects the change that triggered the event.
//!
//! Source: ZooKeeper 3.9 `CommitProcessor`, `FinalRequestProcessor`,
//! `DataTree.setWatches/addWatch`; ZOOKEEPER-1412 (a reply carries the last applied zxid);
//! ZOOKEEPER-2623 (a check outside a multi is not a write).

use crate::auth::Identities;
use crate::bugs::BreakableRules;
use crate::database::node::Node;
use crate::database::{Database, Outcome};
use crate::encoding::request::{Request, RequestKind};
use crate::encoding::txn::{Txn, TxnBody};
use crate::prepare::acl;
use crate::service::connections::{Conn, Pending, State, WithStat, send_frame};
use crate::service::local_sessions::creates_ephemeral;
use crate::service::watches::{WatchList, Watches};
use crate::service::{Out, Service, Serving};
use crate::{ConnId, Note, Stage};
use std::collections::VecDeque;
use zab::SyncId;
use zabsim_types::access::AccessControl;
use zabsim_types::release::{Change, MULTI_READ_BYTES_MAX, MULTI_READ_OPS_MAX, Release};
use zabsim_types::{
    ClientFrame, ErrorCode, NamedWatches, Op, OpResult, Perms, Reply, ServerFrame, SessionId, Stat,
    SyncMode, WatchEvent, WatchKind, Xid, ZPath, Zxid,
};

/// Requests and replies.
impl Service {
    /// Adds a request to its connection's queue. A sync starts immediately, and so does a write
    /// unless it must wait for an earlier sync.
    pub(crate) fn queue_request(&mut self, id: ConnId, frame: ClientFrame, out: &mut Out<'_>) {
        let pending = match frame {
            ClientFrame::Connect(_) => unreachable!("the caller handles connect requests"),
            ClientFrame::Ping => Pending::Ping,
            ClientFrame::SetWatches {
                relative,
                data,
                exists,
                child,
                persistent,
                recursive,
            } => Pending::SetWatches(Box::new(NamedWatches {
                relative,
                data,
                exists,
                child,
                persistent,
                recursive,
            })),
            ClientFrame::Request { xid, op } => match op {
                Op::AddAuth { scheme, auth } => self.authenticate(id, xid, &scheme, &auth),
                op if self.serving == Serving::ReadOnly => self.read_only_request(id, xid, op),
                Op::Sync { path, mode } => self.begin_sync(id, xid, path, mode, out),
                op if op.is_update() && self.clients.conns[&id].has_pending_sync() => {
                    Pending::Held { xid, op }
                }
                op if op.is_update() => self.begin_write(id, xid, op, out),
                op @ Op::Check { .. } if !self.config.zab.bugs.answers_lone_check_locally() => {
                    self.begin_write(id, xid, op, out)
                }
                op => Pending::Read { xid, op },
            },
        };
        let Some(conn) = self.clients.conns.get_mut(&id) else {
            return;
        };
        while !conn.unflushed.is_empty() {
            send_frame(id, conn.unflushed.remove(0), out);
        }
        conn.queue.push_back(pending);
        self.clients.queued_requests += 1;
        if conn.queue.len() == 1 && conn.can_reply() && self.clients.make_ready(id) {
            self.schedule(Stage::Apply, out);
        }
    }

    /// Handles `addAuth`. The identity takes effect immediately, because later requests may be
    /// forwarded to the leader before the reply is sent.
    fn authenticate(&mut self, id: ConnId, xid: Xid, scheme: &str, auth: &str) -> Pending {
        let super_digest = self.config.rules.super_digest.as_deref();
        let conn = self.clients.conns.get_mut(&id);
        let conn = conn.expect("the caller checked that the connection is open");
        let result = conn.ids.authenticate(scheme, auth, super_digest);
        conn.auth_failed = result.is_err();
        Pending::Auth { xid, result }
    }

    /// Submits a write to the leader and returns its entry for the connection's queue. The
    /// exception is the close of a local session, which only this server knows.
    fn begin_write(&mut self, id: ConnId, xid: Xid, op: Op, out: &mut Out<'_>) -> Pending {
        let session = self.clients.conns[&id].session;
        if self.local.contains(session) {
            if op == Op::CloseSession {
                self.local.end(session);
                out.note(Note::Mark("local-session-closed"));
                return Pending::Close { xid };
            }
            if self.config.upgrade_local_sessions && creates_ephemeral(&op) {
                self.upgrade(session, id, out);
            }
        }
        let with_stat = match &op {
            Op::Multi { ops } => WithStat::Parts(ops.iter().map(wants_stat).collect()),
            op => WithStat::One(wants_stat(op)),
        };
        let conn = &self.clients.conns[&id];
        let request = Request {
            session: conn.session,
            conn: id,
            xid,
            ids: conn.ids.clone(),
            local: self.local.contains(session),
            kind: RequestKind::Op(op),
        };
        self.submit(request, out);
        Pending::Write { xid, with_stat }
    }

    /// Starts a sync through the ZAB peer, and returns its entry for the connection's queue.
    fn begin_sync(
        &mut self,
        conn: ConnId,
        xid: Xid,
        path: ZPath,
        mode: SyncMode,
        out: &mut Out<'_>,
    ) -> Pending {
        self.clients.last_sync_id += 1;
        let id = SyncId(self.clients.last_sync_id);
        self.clients.syncs.insert(id, conn);
        out.zab.push_back(zab::Input::Sync {
            id,
            quorum: mode == SyncMode::Quorum,
        });
        Pending::Sync {
            xid,
            path,
            id,
            done: false,
        }
    }

    /// Completes a sync that has reached the front of the apply queue.
    pub(crate) fn complete_sync(&mut self, id: SyncId, out: &mut Out<'_>) {
        let Some(conn_id) = self.clients.syncs.remove(&id) else {
            return;
        };
        let conn = self.clients.conns.get_mut(&conn_id);
        let mut has_held_writes = false;
        for pending in conn.into_iter().flat_map(|c| &mut c.queue) {
            has_held_writes |= matches!(pending, Pending::Held { .. });
            if let Pending::Sync {
                id: pending_id,
                done,
                ..
            } = pending
                && *pending_id == id
            {
                *done = true;
            }
        }
        if has_held_writes {
            self.release_writes(conn_id, out);
        }
        self.send_replies(conn_id, out);
    }

    /// Handles a sync that the ZAB peer can no longer complete.
    pub(crate) fn on_sync_lost(&mut self, id: SyncId, out: &mut Out<'_>) {
        // The peer has lost its role. Close the connection if it is still open, so that the client
        // does not wait forever.
        if let Some(conn) = self.clients.syncs.remove(&id) {
            self.close_client(conn, out);
        }
    }

    /// Replies to all requests that are not blocked.
    pub(crate) fn serve_ready(&mut self, out: &mut Out<'_>) {
        while let Some(id) = self.clients.ready.pop_front() {
            if let Some(conn) = self.clients.conns.get_mut(&id) {
                conn.ready = false;
                self.send_replies(id, out);
            }
        }
    }

    /// Submits the writes that were waiting for a sync that has now completed. Stops at the next
    /// pending sync.
    fn release_writes(&mut self, id: ConnId, out: &mut Out<'_>) {
        let Some(conn) = self.clients.conns.get_mut(&id) else {
            return;
        };
        // Take the queue out of the connection, because `begin_write` borrows all of `self`.
        let mut held = std::mem::take(&mut conn.queue);
        let mut queue = VecDeque::with_capacity(held.len());
        while let Some(pending) = held.pop_front() {
            match pending {
                Pending::Held { xid, op } => queue.push_back(self.begin_write(id, xid, op, out)),
                Pending::Sync { done: false, .. } => {
                    queue.push_back(pending);
                    break;
                }
                other => queue.push_back(other),
            }
        }
        queue.append(&mut held);
        if let Some(conn) = self.clients.conns.get_mut(&id) {
            conn.queue = queue;
        }
    }

    /// Replies to a connection's requests, up to the first blocked one.
    fn send_replies(&mut self, id: ConnId, out: &mut Out<'_>) {
        let db = match self.serving {
            Serving::ReadOnly => self.read_only.view(&self.db),
            _ => &self.db,
        };
        let zxid = match &self.leader {
            Some(leader) if !self.config.zab.bugs.reply_names_applied_state() => {
                leader.last_proposed().max(db.applied())
            }
            _ => db.applied(),
        };
        let Some(conn) = self.clients.conns.get_mut(&id) else {
            return;
        };
        while let Some(pending) = conn.take_next(self.config.zab.bugs) {
            self.clients.queued_requests -= 1;
            let reader = Reader {
                conn: id,
                session: conn.session,
                ids: &conn.ids,
                access: self.access,
                release: self.config.rules.release,
            };
            let reply = match pending {
                Pending::Write { .. } | Pending::Held { .. } => {
                    unreachable!("a write completes only with its transaction")
                }
                Pending::Ping => ServerFrame::Pong { zxid },
                Pending::SetWatches(set) => {
                    set_watches(db, &mut self.clients.watches, &reader, &set, out);
                    ServerFrame::WatchesSet { zxid }
                }
                Pending::Sync { xid, path, .. } => ServerFrame::Reply {
                    xid,
                    zxid,
                    result: Ok(Reply::Synced { path }),
                },
                Pending::Auth { xid, result } => {
                    // An auth reply carries zxid 0, because it does not reflect any state.
                    let zxid = Zxid::ZERO;
                    let auth_failed = result.is_err();
                    let result = result.map(|()| Reply::AuthAdded);
                    send_frame(id, ServerFrame::Reply { xid, zxid, result }, out);
                    if auth_failed {
                        out.note(Note::Mark("auth-refused"));
                        self.close_client(id, out);
                        return;
                    }
                    continue;
                }
                Pending::Refused { xid, error } => ServerFrame::Reply {
                    xid,
                    zxid,
                    result: Err(error),
                },
                Pending::Close { xid } => {
                    let result = Ok(Reply::Closed);
                    send_frame(id, ServerFrame::Reply { xid, zxid, result }, out);
                    self.close_client(id, out);
                    return;
                }
                Pending::Read { xid, op } => {
                    let result = read(db, &mut self.clients.watches, &reader, &op);
                    let bare_check = matches!(op, Op::Check { .. });
                    send_frame(id, ServerFrame::Reply { xid, zxid, result }, out);
                    if bare_check {
                        // A check outside a multi counts as an unknown operation. As in ZooKeeper,
                        // that closes the connection but not the session.
                        self.close_client(id, out);
                        return;
                    }
                    continue;
                }
            };
            send_frame(id, reply, out);
        }
    }

    /// After a transaction is applied, fires watches, replies to the requester and resumes the
    /// sessions that were waiting for this zxid.
    pub(crate) fn after_apply(
        &mut self,
        zxid: Zxid,
        txn: &Txn,
        outcome: &Outcome,
        out: &mut Out<'_>,
    ) {
        let bugs = self.config.zab.bugs;
        if !bugs.notifies_before_reply() && self.clients.conns.contains_key(&txn.conn) {
            self.reply_to_write(zxid, txn, outcome, out);
        }
        let conns = &mut self.clients.conns;
        let changes_max = match bugs.every_change_fires_watches() {
            true => usize::MAX,
            false => 1,
        };
        for change in outcome.changes.iter().take(changes_max) {
            self.clients.watches.fire(change, |conn, event| {
                // A watcher without read permission gets no event, but its watch is still consumed.
                let acl = match event.kind {
                    WatchKind::NodeChildrenChanged => &change.parent_acl,
                    _ => &change.acl,
                };
                let may_read = |it: &&mut Conn| acl::allows(acl, Perms::READ, &it.ids, self.access);
                if let Some(watcher) = conns.get_mut(&conn).filter(may_read) {
                    let zxid = Some(zxid);
                    let frame = ServerFrame::Event { zxid, event };
                    match watcher.queue.is_empty() && !bugs.flushes_notifications() {
                        true => watcher.unflushed.push(frame),
                        false => send_frame(conn, frame, out),
                    }
                }
            });
        }
        if let TxnBody::CreateSession { .. } = txn.body
            && self.local.finish_upgrade(txn.session)
        {
            out.note(Note::Mark("local-session-upgraded"));
        }
        if self.clients.conns.contains_key(&txn.conn) && bugs.notifies_before_reply() {
            self.reply_to_write(zxid, txn, outcome, out);
        }
        if let TxnBody::CloseSession { .. } = txn.body
            && let Some(conn) = self.clients.conn_by_session.get(&txn.session)
        {
            // Close the session's connection. A client that requested the close already has its
            // reply, and the client of an expired session gets none.
            self.close_client(*conn, out);
        }
        while let Some(&(barrier, id)) = self.clients.awaiting_barrier.first()
            && barrier <= zxid
        {
            self.clients.awaiting_barrier.pop_first();
            self.complete_handshake(id, out);
        }
    }

    /// Replies to the write that produced `txn`, and then to the requests that were waiting for
    /// that write. The originating connection must be open on this server.
    fn reply_to_write(&mut self, zxid: Zxid, txn: &Txn, outcome: &Outcome, out: &mut Out<'_>) {
        let id = txn.conn;
        if let TxnBody::CreateSession { .. } = txn.body {
            // Only a new session is still waiting for its handshake. If the createSession upgrades
            // a local session to a global one, the connection is already established and needs no
            // reply.
            if self.clients.conns[&id].state == State::Creating {
                self.complete_handshake(id, out);
            }
            return;
        }
        if txn.cxid == Xid(0) {
            // Only a createSession request has xid 0, so the leader must have rejected such a
            // request. The leader does that when the request upgrades a local session, and the
            // client was already told on another connection that the session expired.
            out.note(Note::Mark("upgrade-refused"));
            self.local.finish_upgrade(txn.session);
            self.close_client(id, out);
            return;
        }
        if txn.body == TxnBody::Error(ErrorCode::SessionMoved) {
            let session = txn.session;
            out.note(Note::SessionMoved { session });
            self.close_client(id, out);
            return;
        }
        let front = self
            .clients
            .conns
            .get_mut(&id)
            .and_then(|conn| conn.queue.pop_front());
        // The write must be first in the queue. Earlier writes were applied first, because a
        // connection's requests reach the leader in order, and losing one closes the connection.
        // Earlier unblocked requests got their replies at the start of this batch.
        let Some(Pending::Write { xid, with_stat }) = front else {
            panic!("the connection's oldest request must be the write for {zxid} ({txn})");
        };
        self.clients.queued_requests -= 1;
        assert_eq!(
            xid, txn.cxid,
            "{zxid} ({txn}) must match the xid of the connection's oldest request"
        );
        let result = write_result(&txn.body, &with_stat, &outcome.stats);
        send_frame(id, ServerFrame::Reply { xid, zxid, result }, out);
        if txn.body == TxnBody::Error(ErrorCode::SessionExpired) && self.local.end(txn.session) {
            // The client tried to reattach this local session on another server, so the leader
            // declared the session expired.
            self.close_client(id, out);
            return;
        }
        self.send_replies(id, out);
    }
}

/// Whether `op` is a create whose reply includes the node's `Stat`.
fn wants_stat(op: &Op) -> bool {
    match op {
        Op::Create {
            with_stat, mode, ..
        } => *with_stat || mode.replies_with_stat(),
        _ => false,
    }
}

/// Builds the client's result from an applied transaction. `stats` has one entry per operation.
fn write_result(body: &TxnBody, with_stat: &WithStat, stats: &[Stat]) -> OpResult {
    match (body, with_stat) {
        (TxnBody::Error(error), _) => Err(*error),
        (TxnBody::CloseSession { .. }, _) => Ok(Reply::Closed),
        (TxnBody::Multi(parts), WithStat::Parts(with_stat)) => {
            let error = |part: &TxnBody| match part {
                TxnBody::Error(code) => Some(*code),
                _ => None,
            };
            if let Some(errors) = parts.iter().map(error).collect::<Option<Vec<_>>>()
                && !errors.is_empty()
            {
                return Ok(Reply::MultiFailed { errors });
            }
            let results = parts
                .iter()
                .zip(stats)
                .zip(with_stat)
                .map(|((part, stat), with_stat)| part_reply(part, *stat, *with_stat))
                .collect();
            Ok(Reply::Multi { results })
        }
        (part, WithStat::One(with_stat)) => Ok(part_reply(part, stats[0], *with_stat)),
        (body, WithStat::Parts(_)) => unreachable!("expected a multi transaction, found {body}"),
    }
}

/// Builds the reply to one successful operation, alone or in a multi.
fn part_reply(part: &TxnBody, stat: Stat, with_stat: bool) -> Reply {
    match part {
        TxnBody::Create { path, .. } => Reply::Created {
            path: path.clone(),
            stat: with_stat.then_some(stat),
        },
        TxnBody::Delete { .. } => Reply::Deleted,
        TxnBody::SetData { .. } => Reply::Set { stat },
        TxnBody::SetAcl { .. } => Reply::AclSet { stat },
        TxnBody::Reconfig { data, .. } => Reply::Reconfigured {
            data: data.clone(),
            stat,
        },
        TxnBody::Check { .. } => Reply::Checked,
        other => unreachable!("{other} is handled separately"),
    }
}

/// The client that makes a read request.
struct Reader<'a> {
    conn: ConnId,
    session: SessionId,
    ids: &'a Identities,
    access: AccessControl,
    /// The release that the server follows.
    release: Release,
}

impl Reader<'_> {
    /// Looks up a node and checks the READ permission.
    fn node<'a>(&self, db: &'a Database, path: &str) -> Result<&'a Node, ErrorCode> {
        let node = db.tree.node(path).ok_or(ErrorCode::NoNode)?;
        acl::check(&node.acl, Perms::READ, self.ids, self.access)?;
        Ok(node)
    }
}

/// Executes a read and registers its watch.
///
/// Reads do not validate paths, except that exists rejects NUL. getData and getChildren register a
/// watch only if the node exists. A read that fails with `NoAuth` registers none.
fn read(db: &Database, watches: &mut Watches, reader: &Reader<'_>, op: &Op) -> OpResult {
    let conn = reader.conn;
    match op {
        Op::GetData { path, watch } => {
            let node = reader.node(db, path)?;
            if *watch {
                watches.add(WatchList::Data, path, conn);
            }
            Ok(Reply::Data {
                data: node.data.clone(),
                stat: node.stat(),
            })
        }
        Op::Exists { path, watch } => {
            if path.contains('\0') {
                return Err(ErrorCode::BadArguments);
            }
            let node = match reader.node(db, path) {
                Err(ErrorCode::NoAuth) => return Err(ErrorCode::NoAuth),
                node => node,
            };
            if *watch {
                watches.add(WatchList::Data, path, conn);
            }
            Ok(Reply::Exists { stat: node?.stat() })
        }
        Op::GetChildren {
            path,
            watch,
            with_stat,
        } => {
            let node = reader.node(db, path)?;
            if *watch {
                watches.add(WatchList::Child, path, conn);
            }
            Ok(Reply::Children {
                names: node.children.iter().cloned().collect(),
                stat: with_stat.then(|| node.stat()),
            })
        }
        Op::AddWatch { path, mode } => {
            watches.add((*mode).into(), path, conn);
            Ok(Reply::WatchAdded)
        }
        Op::RemoveWatches { path, kind } => match watches.remove(*kind, path, conn) {
            true => Ok(Reply::WatchesRemoved),
            false => Err(ErrorCode::NoWatcher),
        },
        Op::CheckWatches { path, kind } => {
            match watches.has(*kind, path, conn) || !db.tree.bugs.denies_fired_watch() {
                true => Ok(Reply::WatchesChecked),
                false => Err(ErrorCode::NoWatcher),
            }
        }
        Op::GetAcl { path } => {
            let node = db.tree.node(path).ok_or(ErrorCode::NoNode)?;
            acl::check(
                &node.acl,
                Perms::READ.and(Perms::ADMIN),
                reader.ids,
                reader.access,
            )?;
            let acl = match acl::allows(&node.acl, Perms::ADMIN, reader.ids, reader.access) {
                true => node.acl.clone(),
                false => acl::masked(&node.acl),
            };
            let stat = node.stat();
            Ok(Reply::Acl { acl, stat })
        }
        Op::WhoAmI => Ok(Reply::Identities {
            ids: reader.ids.without_hashes(),
        }),
        Op::GetEphemerals { prefix } => {
            let paths = db.tree.ephemerals(reader.session);
            let paths = paths.filter(|path| path.starts_with(&**prefix)).cloned();
            Ok(Reply::Ephemerals {
                paths: paths.collect(),
            })
        }
        Op::GetAllChildrenNumber { path } => {
            reader.node(db, path)?;
            Ok(Reply::ChildrenNumber {
                number: db.tree.count_descendants(path) as i32,
            })
        }
        Op::MultiRead { ops } => {
            let readable = |op: &Op| matches!(op, Op::GetData { .. } | Op::GetChildren { .. });
            if !ops.iter().all(readable) {
                return Err(ErrorCode::MarshallingError);
            }
            let is_limited = reader.release.has(Change::LimitsMultiRead);
            if is_limited && ops.len() > MULTI_READ_OPS_MAX {
                return Err(ErrorCode::BadArguments);
            }
            // A multiRead ignores watch flags.
            let mut unwatched = Watches::default();
            let (mut results, mut bytes) = (Vec::with_capacity(ops.len()), 0);
            for op in ops {
                let result = read(db, &mut unwatched, reader, op);
                match &result {
                    Ok(Reply::Data { stat, .. }) => bytes += stat.data_length as usize,
                    Ok(Reply::Children { names, .. }) => {
                        let units = names.iter().flat_map(|name| name.encode_utf16());
                        bytes += 4 * names.len() + units.count();
                    }
                    _ => {}
                }
                if is_limited && bytes > MULTI_READ_BYTES_MAX {
                    return Err(ErrorCode::BadArguments);
                }
                results.push(result);
            }
            Ok(Reply::MultiRead { results })
        }
        // A check outside a multi never enters the write path (ZOOKEEPER-2623).
        Op::Check { .. } => Err(ErrorCode::Unimplemented),
        other => unreachable!("{:?} is not a read", other.kind()),
    }
}

/// Re-registers a reconnected client's watches, and fires the one-shot watches whose nodes changed
/// after the zxid `set.relative`.
///
/// As in ZooKeeper, an exists watch misses a node that was created and deleted in the meantime.
/// Persistent watches get no catch-up events, so the client must reread what it missed.
fn set_watches(
    db: &Database,
    watches: &mut Watches,
    reader: &Reader<'_>,
    set: &NamedWatches,
    out: &mut Out<'_>,
) {
    let conn = reader.conn;
    let send_missed_event = |kind, path: &ZPath, out: &mut Out<'_>| {
        if reader.release.has(Change::HidesUnreadableCatchUp)
            && matches!(reader.node(db, path), Err(ErrorCode::NoAuth))
        {
            return;
        }
        let path = path.clone();
        let event = WatchEvent { kind, path };
        send_frame(conn, ServerFrame::Event { zxid: None, event }, out);
    };
    for path in &set.data {
        match db.tree.node(path) {
            None => send_missed_event(WatchKind::NodeDeleted, path, out),
            Some(node) if node.mzxid > set.relative => {
                send_missed_event(WatchKind::NodeDataChanged, path, out);
            }
            Some(_) => watches.add(WatchList::Data, path, conn),
        }
    }
    for path in &set.exists {
        match db.tree.node(path) {
            Some(_) => send_missed_event(WatchKind::NodeCreated, path, out),
            None => watches.add(WatchList::Data, path, conn),
        }
    }
    for path in &set.child {
        match db.tree.node(path) {
            None => send_missed_event(WatchKind::NodeDeleted, path, out),
            Some(node) if node.pzxid > set.relative => {
                send_missed_event(WatchKind::NodeChildrenChanged, path, out);
            }
            Some(_) => watches.add(WatchList::Child, path, conn),
        }
    }
    for (list, paths) in [
        (WatchList::Persistent, &set.persistent),
        (WatchList::Recursive, &set.recursive),
    ] {
        for path in paths {
            watches.add(list, path, conn);
        }
    }
}
