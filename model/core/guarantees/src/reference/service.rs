//! An ideal single ZooKeeper server, without a network or delays. It assigns zxids, tracks sessions
//! and identities, fires watches, and removes empty containers and expired TTL nodes.

use super::acl::{self, AccessContext, grants};
use super::model::{Model, Stamp, WatchList};
use super::settings::Settings;
use super::size::frame_len;
use super::watches::WatchTable;
use zabsim_collections::Lookup;
use zabsim_types::access::AccessControl;
use zabsim_types::release::Change;
use zabsim_types::{
    AddWatchMode, ErrorCode, Id, NamedWatches, Op, OpResult, Perms, Reply, SessionId, WatchEvent,
    WatchKind, ZPath, Zxid,
};

/// A watch event addressed to a session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Notice {
    /// The recipient.
    pub session: SessionId,
    /// The triggering transaction, or `None` if `setWatches` reports a change that the client
    /// missed.
    pub zxid: Option<Zxid>,
    /// The event's type and path.
    pub event: WatchEvent,
}

/// A request's reply and side effects. A session receives its watch events before its reply.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Served {
    /// The reply header's zxid.
    pub zxid: Zxid,
    /// The reply.
    pub result: OpResult,
    /// The watches that fired, in order.
    pub notices: Vec<Notice>,
    /// Whether the server closes the connection after the reply.
    pub closes: bool,
}

/// An ideal single server built on the reference model.
#[derive(Clone, Debug, Default)]
pub struct Service {
    pub(super) model: Model,
    watches: WatchTable,
    /// The timeout of each open session.
    timeouts_ms: Lookup<SessionId, u32>,
    /// The identities of each session's connection.
    ids: Lookup<SessionId, Vec<Id>>,
    read_only: bool,
    now_ms: i64,
}

impl Service {
    /// A server with the initial database and default settings, at time 0.
    pub fn new() -> Service {
        Service::default()
    }

    /// Like [`new`](Service::new), with the given settings.
    pub fn with(settings: Settings) -> Service {
        Service {
            model: Model::with(settings),
            ..Service::default()
        }
    }

    /// The server's current state.
    pub fn model(&self) -> &Model {
        &self.model
    }

    /// Sets the clock for `ctime` and `mtime`, in milliseconds.
    pub fn set_time(&mut self, now_ms: i64) {
        self.now_ms = now_ms;
    }

    /// Enters or leaves read-only mode.
    pub fn set_read_only(&mut self, read_only: bool) {
        self.read_only = read_only;
    }

    /// The zxid that the next transaction gets.
    pub fn next_zxid(&self) -> Zxid {
        Zxid(self.model.last_zxid().0 + 1)
    }

    /// The session's timeout in milliseconds, or `None` if it is not open.
    pub fn timeout_of(&self, session: SessionId) -> Option<u32> {
        self.timeouts_ms.get(&session).copied()
    }

    /// Opens a session and returns the zxid of its createSession.
    pub fn open(&mut self, session: SessionId, timeout_ms: u32) -> Zxid {
        let stamp = self.stamp(session);
        self.model.create_session(stamp);
        self.timeouts_ms.insert(session, timeout_ms);
        stamp.zxid
    }

    /// Opens a local session, which needs no transaction.
    pub fn open_local(&mut self, session: SessionId, timeout_ms: u32) {
        self.model.open_local(session);
        self.timeouts_ms.insert(session, timeout_ms);
    }

    /// Changes the timeout of an open session.
    pub fn set_timeout(&mut self, session: SessionId, timeout_ms: u32) {
        if let Some(timeout) = self.timeouts_ms.get_mut(&session) {
            *timeout = timeout_ms;
        }
    }

    /// Connects a session from `address`, which becomes its only identity.
    pub fn connect(&mut self, session: SessionId, address: &str) {
        self.ids.insert(session, vec![Id::new("ip", address)]);
    }

    /// Forgets a session's watches and identities, as its server does when the connection breaks.
    pub fn disconnect(&mut self, session: SessionId) {
        self.watches.forget(session);
        self.ids.remove(&session);
    }

    /// Expires a session and returns the watch events that this fires.
    pub fn expire(&mut self, session: SessionId) -> Vec<Notice> {
        let notices = if self.model.is_local(session) {
            self.model.close_local(session);
            Vec::new()
        } else {
            let stamp = self.stamp(session);
            self.model.close_session(stamp);
            self.fire_watches()
        };
        self.forget(session);
        notices
    }

    /// Whether the server reads this request. If it exceeds the frame size limit, or if the release
    /// rejects its opcode, the server closes the connection without a reply.
    pub fn reads(&self, op: &Op) -> bool {
        let is_rejected = matches!(op, Op::DeleteContainer { .. })
            && self.model.release.has(Change::RejectsDeleteContainer);
        frame_len(op) <= self.model.settings().max_frame && !is_rejected
    }

    /// Executes a request.
    pub fn request(&mut self, session: SessionId, op: &Op) -> Served {
        self.request_as_of(session, op, None)
    }

    /// Executes a request with the ACLs at zxid `as_of`, like a leader that has not applied later
    /// transactions yet. `None` means the current state.
    pub fn request_as_of(&mut self, session: SessionId, op: &Op, as_of: Option<Zxid>) -> Served {
        let writes = op.is_update() && *op != Op::CloseSession;
        if self.read_only && (writes || matches!(op, Op::Sync { .. })) {
            return self.reply_at_current_zxid(Err(ErrorCode::NotReadOnly));
        }
        match op {
            Op::AddAuth { scheme, auth } => self.authenticate(session, scheme, auth),
            Op::Check { .. } => Served {
                zxid: Zxid::NO_STATE,
                closes: true,
                ..self.reply_at_current_zxid(Err(ErrorCode::Unimplemented))
            },
            Op::CloseSession if self.model.is_local(session) => {
                self.model.close_local(session);
                self.forget(session);
                Served {
                    closes: true,
                    ..self.reply_at_current_zxid(Ok(Reply::Closed))
                }
            }
            _ if op.is_update() => self.update(session, op, as_of),
            _ => {
                let result = self.read(session, op);
                self.watches.register(session, op, &result);
                self.reply_at_current_zxid(result)
            }
        }
    }

    /// Rejects a malformed request. Set `takes_zxid` if a real server assigns the request a zxid
    /// before rejecting it.
    pub fn cannot_read(&mut self, session: SessionId, takes_zxid: bool) -> Served {
        if takes_zxid {
            self.model.skip(self.stamp(session));
        }
        self.reply_at_current_zxid(Err(ErrorCode::MarshallingError))
    }

    /// Re-registers a client's watches, and returns an event for each watch whose node changed
    /// after the zxid `set.relative`.
    ///
    /// Persistent watches get no such events. As in ZooKeeper, an exists watch misses a node that
    /// was created and then deleted.
    pub fn set_watches(&mut self, session: SessionId, set: &NamedWatches) -> Vec<Notice> {
        let mut missed = Vec::new();
        let ids = self.ids.get(&session).map_or(&[][..], Vec::as_slice);
        let hides = self.model.release.has(Change::HidesUnreadableCatchUp);
        let mut miss = |kind, path: &ZPath| {
            let node = self.model.node(path);
            if hides
                && node.is_ok_and(|node| !grants(&node.acl, Perms::READ, ids, self.model.access))
            {
                return;
            }
            let path = path.clone();
            missed.push(Notice {
                session,
                zxid: None,
                event: WatchEvent { kind, path },
            });
        };
        for path in &set.data {
            match self.model.last_changes(path) {
                None => miss(WatchKind::NodeDeleted, path),
                Some((mzxid, _)) if mzxid > set.relative => miss(WatchKind::NodeDataChanged, path),
                Some(_) => self.watches.arm(session, WatchList::Data, path),
            }
        }
        for path in &set.exists {
            match self.model.last_changes(path) {
                Some(_) => miss(WatchKind::NodeCreated, path),
                None => self.watches.arm(session, WatchList::Data, path),
            }
        }
        for path in &set.child {
            match self.model.last_changes(path) {
                None => miss(WatchKind::NodeDeleted, path),
                Some((_, pzxid)) if pzxid > set.relative => {
                    miss(WatchKind::NodeChildrenChanged, path);
                }
                Some(_) => self.watches.arm(session, WatchList::Child, path),
            }
        }
        for path in &set.persistent {
            self.watches.add(session, path, AddWatchMode::Persistent);
        }
        for path in &set.recursive {
            let mode = AddWatchMode::PersistentRecursive;
            self.watches.add(session, path, mode);
        }
        missed
    }

    /// Removes the empty containers and expired TTL nodes, each in its own transaction. Returns the
    /// watch events that this fires.
    pub fn sweep(&mut self) -> Vec<Notice> {
        let mut notices = Vec::new();
        for path in self.model.swept_at(self.now_ms) {
            let stamp = self.stamp(SessionId::NONE);
            let removed = self.model.write(&Op::DeleteContainer { path }, stamp);
            assert!(
                !zabsim_types::DEBUG_ASSERTIONS || removed.is_ok(),
                "{removed:?}"
            );
            notices.append(&mut self.fire_watches());
        }
        notices
    }

    /// Executes a write as the next transaction. First upgrades a local session that creates an
    /// ephemeral node, if the settings allow that.
    fn update(&mut self, session: SessionId, op: &Op, as_of: Option<Zxid>) -> Served {
        if self.model.is_local(session)
            && self.model.settings().upgrade_local_sessions
            && makes_ephemeral(op)
        {
            self.model.create_session(self.stamp(session));
        }
        let stamp = self.stamp(session);
        let ids = self.ids.get(&session).map_or(&[][..], Vec::as_slice);
        let result = self.model.write_as(op, stamp, AccessContext { ids, as_of });
        let notices = self.fire_watches();
        let closes = *op == Op::CloseSession;
        if closes {
            self.forget(session);
        }
        Served {
            zxid: stamp.zxid,
            result,
            notices,
            closes,
        }
    }

    /// Executes a read, a removeWatches or a checkWatches.
    fn read(&mut self, session: SessionId, op: &Op) -> OpResult {
        let require_watcher = |any| {
            if any {
                Ok(())
            } else {
                Err(ErrorCode::NoWatcher)
            }
        };
        match op {
            Op::RemoveWatches { path, kind } => {
                require_watcher(self.watches.remove(session, path, *kind))?;
                Ok(Reply::WatchesRemoved)
            }
            Op::CheckWatches { path, kind } => {
                require_watcher(self.watches.has(session, path, *kind))?;
                Ok(Reply::WatchesChecked)
            }
            _ => {
                let ids = self.ids.get(&session).map_or(&[][..], Vec::as_slice);
                let rights = AccessContext { ids, as_of: None };
                self.model.read_as(op, session, rights)
            }
        }
    }

    fn authenticate(&mut self, session: SessionId, scheme: &str, auth: &str) -> Served {
        let super_digest = self.model.settings().super_digest.as_deref();
        let known = self.ids.get(&session).map_or(&[][..], Vec::as_slice);
        let result = acl::authenticate(scheme, auth, known, super_digest).map(|added| {
            let ids = self.ids.entry(session).or_default();
            for id in added {
                if !ids.contains(&id) {
                    ids.push(id);
                }
            }
            Reply::AuthAdded
        });
        Served {
            zxid: Zxid::ZERO,
            closes: result.is_err(),
            result,
            notices: Vec::new(),
        }
    }

    /// A reply at the current zxid, without side effects.
    fn reply_at_current_zxid(&self, result: OpResult) -> Served {
        Served {
            zxid: self.model.last_zxid(),
            result,
            notices: Vec::new(),
            closes: false,
        }
    }

    /// Discards the timeout, watches and identities of a session that has ended.
    fn forget(&mut self, session: SessionId) {
        self.timeouts_ms.remove(&session);
        self.disconnect(session);
    }

    /// The header of the next transaction.
    fn stamp(&self, session: SessionId) -> Stamp {
        Stamp {
            session,
            zxid: self.next_zxid(),
            time_ms: self.now_ms,
        }
    }

    /// Fires the watches that the last transaction triggered.
    fn fire_watches(&mut self) -> Vec<Notice> {
        let zxid = Some(self.model.last_zxid());
        let ids = &self.ids;
        let may_read = |session: SessionId, list: &_| {
            let ids = ids.get(&session).map_or(&[][..], Vec::as_slice);
            grants(list, Perms::READ, ids, self.model.access)
        };
        let fired = self.watches.fire(self.model.triggers(), may_read);
        let notice = |(session, event)| Notice {
            session,
            zxid,
            event,
        };
        fired.into_iter().map(notice).collect()
    }
}

/// Like [`Service::with`], for a server whose access control settings are not the defaults.
pub fn service_with_access(settings: Settings, access: AccessControl) -> Service {
    let mut service = Service::with(settings);
    service.model.access = access;
    service
}

/// Whether the request creates an ephemeral node.
pub fn makes_ephemeral(op: &Op) -> bool {
    match op {
        Op::Create { mode, .. } => mode.is_ephemeral(),
        Op::Multi { ops } => ops.iter().any(makes_ephemeral),
        _ => false,
    }
}
