//! The state that the service has only while it leads: the request queue, the changes that are
//! prepared but not applied, and the session tracker.
//!
//! The state is created when a leader is established, and discarded when it steps down. A *sweep*
//! is the leader's periodic removal of empty containers and expired TTL nodes.

use crate::auth::Identities;
use crate::bugs::BreakableRules;
use crate::database::Database;
use crate::encoding::request::{Request, RequestKind, SessionMessage};
use crate::prepare::sessions::Tracker;
use crate::prepare::{Ensemble, Overlay, due_for_sweep, prepare};
use crate::{Config, ConnId, Note, Rules};
use std::collections::VecDeque;
use zab::{InjectedBugs, PeerId, Time};
use zabsim_types::access::AccessControl;
use zabsim_types::{SessionId, Xid, Zxid};

/// The request pipeline and session state of an established leader.
pub(crate) struct Leader {
    /// Requests to prepare, in arrival order, from all servers and from the leader itself.
    pub(crate) queue: VecDeque<Request>,
    /// The deadline and the owning connection of each session.
    pub(crate) tracker: Tracker,
    /// Messages from learners (followers and observers) that arrived before this leader applied its
    /// initial history.
    pub(crate) deferred_messages: Vec<(PeerId, SessionMessage)>,
    /// The changes that are prepared but not yet applied to the tree.
    overlay: Overlay,
    rules: Rules,
    access: AccessControl,
    sweep_interval_us: u64,
    /// The time of the next sweep of containers and TTL nodes. First set by `take_over`.
    next_sweep: Time,
    last_proposed: Zxid,
    /// The zxid of a prepared but unapplied reconfig, if any.
    reconfiguring: Option<Zxid>,
    /// The highest zxid counter that an epoch may use.
    counter_max: u32,
    /// Whether local sessions are enabled.
    local_sessions: bool,
    bugs: InjectedBugs,
}

/// The leader's decision about a session that a client wants to reattach.
pub(crate) struct Revalidation {
    /// Whether the session is alive and may reattach.
    pub(crate) valid: bool,
    /// The leader's last proposed zxid. The client's server must apply this zxid before it resumes
    /// the session, because earlier proposals may contain the session's writes.
    pub(crate) barrier: Zxid,
}

impl Leader {
    pub(crate) fn new(config: &Config, access: AccessControl, epoch: zab::Epoch) -> Leader {
        Leader {
            queue: VecDeque::new(),
            tracker: Tracker::new(config.zab.tick_us, config.zab.bugs),
            deferred_messages: Vec::new(),
            overlay: Overlay::default(),
            rules: config.rules.clone(),
            access,
            sweep_interval_us: u64::from(config.sweep_interval_ms) * 1_000,
            next_sweep: Time(0),
            last_proposed: Zxid::new(epoch.0, 0),
            reconfiguring: None,
            counter_max: config.zab.counter_max,
            local_sessions: config.local_sessions,
            bugs: config.zab.bugs,
        }
    }

    /// Gives every session a full timeout from `now`, and schedules the first sweep. Call this once
    /// the initial history is applied.
    pub(crate) fn take_over(&mut self, db: &Database, now: Time) {
        for (session, timeout_ms) in db.sessions() {
            let timeout_ms = match self.bugs.grants_full_timeout_at_takeover() {
                true => *timeout_ms,
                false => 0,
            };
            self.tracker.track(*session, timeout_ms, None, now);
        }
        self.next_sweep = Time(now.0 + self.sweep_interval_us);
    }

    /// Queues the expiry of sessions that own ephemeral nodes but are missing from the session
    /// table. Returns the number of those sessions.
    ///
    /// No transaction leaves such an orphaned node. A snapshot from another version can contain
    /// one, however, and nothing else would remove it.
    ///
    /// Differs from ZooKeeper: a transaction removes the nodes, so all trees stay equal. ZooKeeper
    /// removes them only from the local tree.
    pub(crate) fn expire_unknown_owners(&mut self, db: &Database) -> usize {
        let unknown: Vec<SessionId> = db
            .tree
            .owners()
            .filter(|owner| !db.sessions().contains_key(owner))
            .collect();
        for session in &unknown {
            self.queue.push_back(expiry_request(*session));
        }
        unknown.len()
    }

    /// Prepares the next request as a proposal. Returns `None` if the queue is empty, or if the
    /// epoch's zxid counter is exhausted. In the second case the ZAB peer steps down
    /// (ZOOKEEPER-1277).
    pub(crate) fn prepare_next(
        &mut self,
        db: &Database,
        now: Time,
        ensemble: &Ensemble<'_>,
    ) -> Option<zab::Input> {
        let counter_exhausted = self.last_proposed.counter() >= self.counter_max;
        if counter_exhausted && self.bugs.ends_epoch_at_last_counter() {
            return None;
        }
        let request = self.queue.pop_front()?;
        let zxid = match counter_exhausted {
            true => Zxid::new(self.last_proposed.epoch() + 1, 1),
            false => Zxid(self.last_proposed.0 + 1),
        };
        let ensemble = Ensemble {
            reconfiguring: self.reconfiguring.is_some() || ensemble.reconfiguring,
            ..*ensemble
        };
        let (txn, quorum) = prepare(
            &mut self.overlay,
            &mut self.tracker,
            db,
            (&self.rules, self.access),
            &ensemble,
            &request,
            (zxid, now),
        );
        self.last_proposed = zxid;
        let payload = txn.encode();
        let (prepared_zxid, zxid) = (zxid, zab::Zxid(zxid.0));
        Some(match quorum {
            None => zab::Input::Propose { zxid, payload },
            Some(quorum) => {
                self.reconfiguring = Some(prepared_zxid);
                zab::Input::Reconfigure {
                    zxid,
                    quorum,
                    payload,
                }
            }
        })
    }

    /// The last transaction that was prepared.
    pub(crate) fn last_proposed(&self) -> Zxid {
        self.last_proposed
    }

    /// Drops the outstanding changes up to `zxid`, which the tree now contains.
    pub(crate) fn on_applied(&mut self, zxid: Zxid) {
        self.overlay.on_applied(zxid);
        self.reconfiguring.take_if(|proposed| *proposed <= zxid);
    }

    /// Handles a client's request to reattach `session` on `conn`, and makes `conn` the owner if
    /// the session is alive. `local` is whether only the client's server tracks the session.
    pub(crate) fn revalidate(
        &mut self,
        session: SessionId,
        timeout_ms: u32,
        conn: ConnId,
        local: bool,
        now: Time,
    ) -> Revalidation {
        let valid = match local {
            true => self.tracker.move_local(session, conn),
            false => self.tracker.touch(session, timeout_ms, now),
        };
        if valid && !local {
            self.tracker.set_owner(session, conn);
        }
        if !valid && self.local_sessions {
            self.tracker.record_reported_expired(session);
        }
        Revalidation {
            valid,
            barrier: self.last_proposed,
        }
    }

    /// Whether the queue holds a createSession that upgrades this local session to a global one.
    pub(crate) fn is_creation_pending(&self, session: SessionId) -> bool {
        let creates_session = |request: &Request| {
            request.session == session && matches!(request.kind, RequestKind::CreateSession { .. })
        };
        self.local_sessions && self.queue.iter().any(creates_session)
    }

    /// Queues the expiry of sessions that have timed out, and reports each of them to `note`.
    pub(crate) fn expire(&mut self, now: Time, mut note: impl FnMut(Note)) {
        for session in self.tracker.expire(now) {
            note(Note::SessionExpiring { session });
            self.queue.push_back(expiry_request(session));
        }
    }

    /// If the sweep interval has elapsed, queues the removal of due containers and TTL nodes.
    /// Returns their number.
    pub(crate) fn sweep(&mut self, db: &Database, now: Time) -> usize {
        if now < self.next_sweep {
            return 0;
        }
        self.next_sweep = Time(now.0 + self.sweep_interval_us);
        let due = due_for_sweep(&self.overlay, db, &self.rules, now);
        let found = due.len();
        let requests = due.into_iter().map(RequestKind::Sweep);
        self.queue
            .extend(requests.map(|kind| internal_request(SessionId::NONE, kind)));
        found
    }
}

fn expiry_request(session: SessionId) -> Request {
    internal_request(session, RequestKind::Expire)
}

/// Builds a request that originates at the leader.
fn internal_request(session: SessionId, kind: RequestKind) -> Request {
    Request {
        session,
        conn: ConnId::NONE,
        xid: Xid(0),
        ids: Identities::default(),
        local: false,
        kind,
    }
}
