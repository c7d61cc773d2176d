//! Read-only mode, in which a server without a leader serves reads to clients that opt in.
//!
//! The mode starts after the server has looked for a leader for two seconds or one tick, whichever
//! is longer. When the server finds a leader, the mode ends and all connections close. Only clients
//! that set `read_only` may connect, and their updates and syncs fail with `NotReadOnly`. As usual,
//! a client that has seen a later zxid than the server is refused.
//!
//! Differs from ZooKeeper:
//!
//! - Readers see only committed state. Before an election, a server applies the uncommitted tail of
//!   its log. ZooKeeper shows that tail to readers, although it may be truncated later. This server
//!   keeps a copy of the committed tree for its readers. If the server has not been in a quorum
//!   since it started, it cannot know what is committed and serves no clients.
//! - The mode generates no zxids. A session created in it is *provisional*: no transaction creates
//!   or closes it, and a client must not take it to another server.
//! - A global session may reattach for reading, although no leader can confirm that it is alive.
//!   This does not extend the session's timeout, and the session cannot be closed in this mode.
//!   ZooKeeper 3.9 refuses sessions that are in its session table, so its existing clients cannot
//!   use the mode.
//!
//! Source: ZooKeeper 3.9 `QuorumPeer.run`, `ReadOnlyZooKeeperServer`, `ReadOnlyRequestProcessor`.

use crate::database::Database;
use crate::service::connections::Pending;
use crate::service::{Out, Service, Serving};
use crate::{ConnId, Effect, Note, Timer};
use zab::{PeerState, Phase, Role, Time};
use zabsim_types::{ErrorCode, Op, Xid, Zxid};

/// Minimum time without a leader before read-only mode starts, in microseconds.
const GRACE_US: u64 = 2_000_000;

/// Tracks the committed state that read-only clients may see.
#[derive(Default)]
pub(crate) struct ReadOnly {
    /// Whether the server is looking for a leader. If so, the read-only timer has been set.
    looking: bool,
    /// Whether the election has started. Before that, the server may still be applying its log.
    electing: bool,
    /// The last zxid known to be committed, or `None` if none is known since the process started.
    committed: Option<Zxid>,
    /// The state at `committed`, or `None` if the live state has not diverged from it.
    committed_copy: Option<Box<Database>>,
}

impl ReadOnly {
    /// Records that everything up to `applied` is committed.
    pub(crate) fn begin_serving(&mut self, applied: Zxid) {
        self.committed = Some(applied);
        self.committed_copy = None;
    }

    /// The state that read-only clients see: the saved copy if there is one, otherwise `db`.
    pub(crate) fn view<'a>(&'a self, db: &'a Database) -> &'a Database {
        self.committed_copy.as_deref().unwrap_or(db)
    }

    /// Whether `db` is exactly the last state known to be committed.
    fn is_committed_state(&self, db: &Database) -> bool {
        self.committed == Some(db.applied())
    }
}

impl Service {
    /// The state that currently connected clients see.
    pub(crate) fn view(&self) -> &Database {
        match self.serving {
            Serving::ReadOnly => self.read_only.view(&self.db),
            _ => &self.db,
        }
    }

    /// Prepares for applying the transaction `zxid`. If it is `committed`, records it as the last
    /// known commit. Before the first uncommitted transaction, saves a copy of the committed state.
    pub(crate) fn before_apply(&mut self, zxid: Zxid, committed: bool) {
        if committed {
            self.read_only.begin_serving(zxid);
        } else if self.read_only.committed_copy.is_none()
            && self.read_only.is_committed_state(&self.db)
        {
            self.read_only.committed_copy = Some(Box::new(self.db.clone()));
        }
    }

    /// Saves the committed state before a snapshot replaces it. This may leave an empty placeholder
    /// in `self.db`, so the caller must assign `self.db` afterward.
    pub(crate) fn save_committed_state(&mut self) {
        let read_only = &mut self.read_only;
        if self.config.read_only_mode
            && read_only.committed_copy.is_none()
            && read_only.is_committed_state(&self.db)
        {
            let db = std::mem::replace(&mut self.db, Database::new());
            read_only.committed_copy = Some(Box::new(db));
        }
    }

    /// Starts the read-only timer or leaves read-only mode when the peer's role changes.
    pub(crate) fn update_read_only_mode(&mut self, role: Role, now: Time, out: &mut Out<'_>) {
        if !self.config.read_only_mode {
            return;
        }
        let looking = role.state == PeerState::Looking;
        self.read_only.electing = looking && role.phase == Phase::Election;
        if !self.read_only.electing && self.serving == Serving::ReadOnly {
            self.stop_serving(out);
        }
        if looking && !self.read_only.looking {
            self.set_read_only_timer(GRACE_US.max(self.config.zab.tick_us), now, out);
        }
        self.read_only.looking = looking;
    }

    fn set_read_only_timer(&mut self, wait_us: u64, now: Time, out: &mut Out<'_>) {
        out.effects.push(Effect::SetTimer {
            timer: Timer::ReadOnly,
            at: Time(now.0 + wait_us),
        });
    }

    /// Enters read-only mode if the server still has no leader and knows which state is committed.
    pub(crate) fn on_read_only_timer(&mut self, now: Time, out: &mut Out<'_>) {
        if !self.read_only.looking || self.serving != Serving::No {
            return;
        }
        if !self.read_only.electing {
            // The server is waiting for its disk before it starts the election.
            self.set_read_only_timer(self.config.zab.tick_us, now, out);
        } else if self.read_only.committed_copy.is_some()
            || self.read_only.is_committed_state(&self.db)
        {
            self.serving = Serving::ReadOnly;
            out.note(Note::Mark("read-only-serves"));
        } else {
            out.note(Note::Mark("read-only-knows-nothing"));
        }
    }

    /// Returns the queue entry for a request received in read-only mode. Updates and syncs are
    /// refused, except for the close of a session that was created in this mode.
    pub(crate) fn read_only_request(&mut self, id: ConnId, xid: Xid, op: Op) -> Pending {
        let provisional = self.clients.conns[&id].provisional;
        match op {
            Op::CloseSession if provisional => Pending::Close { xid },
            op if op.is_update() || matches!(op, Op::Sync { .. }) => Pending::Refused {
                xid,
                error: ErrorCode::NotReadOnly,
            },
            op => Pending::Read { xid, op },
        }
    }
}
