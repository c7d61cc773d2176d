//! Local sessions, which exist only on the server that created them and need no transactions.
//!
//! - The owning server tracks a local session's timeout and expires it. The session's writes go
//!   through the leader, and the owning server confirms in each request that the session is alive.
//!   A local session has no ephemeral nodes, so closing it needs no transaction.
//! - The first ephemeral create *upgrades* the session. A createSession with the same ID and
//!   timeout goes to the leader just before the request, and the leader tracks the session from
//!   then on. If upgrading is disabled, the create fails with `EphemeralOnLocalSession`.
//! - A local session cannot move to another server or survive a change of its server's role. If the
//!   client tries to reattach it, the leader reports it as expired.
//! - Differs from ZooKeeper: the leader is notified before a local session reattaches to its own
//!   server. An in-flight write from the old connection is thus either visible to the first read or
//!   never applied.
//!
//! Source: ZooKeeper 3.9 `UpgradeableSessionTracker`, `LocalSessionTracker`,
//! `QuorumZooKeeperServer.checkUpgradeSession`.

use crate::prepare::sessions::Tracker;
use crate::service::{Out, Service};
use crate::{ConnId, Note};
use zab::Time;
use zabsim_collections::{SortedMap, SortedSet};
use zabsim_types::{Op, SessionId};

/// The sessions that only this server knows.
pub(crate) struct LocalSessions {
    tick_us: u64,
    /// The sessions' expiry deadlines.
    pub(crate) tracker: Tracker,
    timeouts_ms: SortedMap<SessionId, u32>,
    /// Sessions whose upgrade is in flight. This server already treats them as global.
    upgrading: SortedSet<SessionId>,
}

impl LocalSessions {
    pub(crate) fn new(tick_us: u64) -> LocalSessions {
        LocalSessions {
            tick_us,
            tracker: Tracker::new(tick_us, zab::InjectedBugs::NONE),
            timeouts_ms: SortedMap::new(),
            upgrading: SortedSet::new(),
        }
    }

    pub(crate) fn open(&mut self, session: SessionId, timeout_ms: u32, now: Time) {
        self.tracker.track(session, timeout_ms, None, now);
        self.timeouts_ms.insert(session, timeout_ms);
    }

    /// Whether `session` is a live local session.
    pub(crate) fn contains(&self, session: SessionId) -> bool {
        self.timeouts_ms.contains_key(&session)
    }

    /// Restarts a local session's timeout. Returns false if it is not a live local session.
    pub(crate) fn touch(&mut self, session: SessionId, now: Time) -> bool {
        match self.timeouts_ms.get(&session) {
            Some(timeout_ms) => self.tracker.touch(session, *timeout_ms, now),
            None => false,
        }
    }

    /// Removes a session that has ended or become global. Returns false if it was not local.
    pub(crate) fn end(&mut self, session: SessionId) -> bool {
        self.tracker.remove(session);
        self.timeouts_ms.remove(&session).is_some()
    }

    pub(crate) fn end_all(&mut self) {
        *self = LocalSessions::new(self.tick_us);
    }

    /// Records that an upgrade has finished. Returns false if none was in flight.
    pub(crate) fn finish_upgrade(&mut self, session: SessionId) -> bool {
        self.upgrading.remove(&session)
    }
}

impl Service {
    /// Starts making a local session global, by submitting a createSession to the leader.
    pub(crate) fn upgrade(&mut self, session: SessionId, conn: ConnId, out: &mut Out<'_>) {
        let Some(timeout_ms) = self.local.timeouts_ms.get(&session).copied() else {
            return;
        };
        self.local.end(session);
        self.local.upgrading.insert(session);
        self.submit_create_session(session, conn, timeout_ms, out);
    }

    /// Expires the local sessions that have timed out.
    pub(crate) fn expire_local(&mut self, now: Time, out: &mut Out<'_>) {
        for session in self.local.tracker.expire(now) {
            self.local.end(session);
            out.note(Note::Mark("local-session-expired"));
            if let Some(conn) = self.clients.conn_by_session.get(&session) {
                self.close_client(*conn, out);
            }
        }
    }
}

/// Whether the request creates an ephemeral node.
pub(crate) fn creates_ephemeral(op: &Op) -> bool {
    match op {
        Op::Create { mode, .. } => mode.is_ephemeral(),
        Op::Multi { ops } => ops.iter().any(creates_ephemeral),
        _ => false,
    }
}
