//! Session IDs and passwords, and the leader's tracking of session ownership and expiry.
//!
//! A *global* session is replicated to all servers. A *local* session exists only on the server
//! that created it, until it is upgraded to a global one.
//!
//! - Only the leader expires global sessions. Deadlines are rounded up to the next tick, and the
//!   sessions with the same deadline form a *bucket*. An expired session is `closing`. Nothing
//!   revives it (ZOOKEEPER-1496), its requests fail (ZOOKEEPER-1208), and its entry remains until
//!   its closeSession is applied.
//! - A session belongs to the connection on which it was last created or revalidated. Requests from
//!   other connections fail with `SessionMoved`. Differs from ZooKeeper, where the owner is a
//!   server. Because the owner is a connection, an in-flight write from a broken connection cannot
//!   apply after the session has reattached, even to the same server.
//! - A new leader gives every session a full timeout, and learns each session's owner from its
//!   first request.
//! - The leader does not track the timeouts of local sessions. Instead, a local session's server
//!   confirms in each forwarded request that the session is alive. Differs from ZooKeeper: the
//!   leader remembers the connection to which a local session last moved. It also remembers the
//!   sessions that it has reported as expired, and rejects all their requests, including an
//!   in-flight upgrade.
//!
//! Source: ZooKeeper 3.9 `SessionTrackerImpl`, `ExpiryQueue`, `ZooKeeperServer.generatePasswd`.

use crate::bugs::BreakableRules;
use crate::{Config, ConnId};
use xxhash_rust::xxh3::xxh3_128_with_seed;
use zab::{InjectedBugs, Time};
use zabsim_collections::{SortedMap, SortedSet};
use zabsim_types::{ErrorCode, ServerId, SessionId};

/// The first session ID that a server issues after starting. It holds the server ID in the top
/// byte, then the time in milliseconds, then a 16-bit counter.
pub(crate) fn first_session_id(server: ServerId, now: Time) -> SessionId {
    let ms = now.0 / 1_000;
    SessionId((ms << 24 >> 8 | u64::from(server.0) << 56) as i64)
}

/// Derives a session's password from its ID, so that every server can verify it.
pub(crate) fn password(session: SessionId, salt: u64) -> [u8; 16] {
    xxh3_128_with_seed(&session.0.to_le_bytes(), salt).to_le_bytes()
}

/// Clamps the requested session timeout to the configured bounds.
pub(crate) fn negotiate_timeout_ms(config: &Config, requested_ms: u32) -> u32 {
    let (min, max) = config.session_timeout_ms;
    let granted_ms = requested_ms.clamp(min, max.max(min));
    match granted_ms == requested_ms || config.zab.bugs.clamps_timeout() {
        true => granted_ms,
        false => requested_ms,
    }
}

/// The deadline and the owning connection of each session. The leader has a tracker for the global
/// sessions, and each server has a tracker for its local sessions.
pub(crate) struct Tracker {
    tick_us: u64,
    sessions: SortedMap<SessionId, TrackedSession>,
    /// Sessions by the end of the bucket in which they expire.
    buckets: SortedMap<Time, SortedSet<SessionId>>,
    /// The current connection of each local session that has reattached to its server.
    local_owners: SortedMap<SessionId, ConnId>,
    /// Sessions that the leader did not know and therefore reported to a client as expired.
    reported_expired: SortedSet<SessionId>,
    bugs: InjectedBugs,
}

/// One session's entry in a [`Tracker`].
struct TrackedSession {
    /// The end of the bucket in which the session expires.
    expires: Time,
    /// The connection that may use the session, or `None` until the leader learns it.
    owner: Option<ConnId>,
    /// Whether the session has expired or its closeSession has been prepared.
    closing: bool,
}

impl Tracker {
    pub(crate) fn new(tick_us: u64, bugs: InjectedBugs) -> Tracker {
        assert!(tick_us > 0, "the tick must be positive");
        Tracker {
            tick_us,
            sessions: SortedMap::new(),
            buckets: SortedMap::new(),
            local_owners: SortedMap::new(),
            reported_expired: SortedSet::new(),
            bugs,
        }
    }

    /// The end of the bucket that `at` falls in: `(at / tick + 1) × tick`.
    pub(crate) fn bucket_end(&self, at: Time) -> Time {
        Time((at.0 / self.tick_us + 1) * self.tick_us)
    }

    /// Starts tracking a session. Does nothing if it is already tracked.
    pub(crate) fn track(
        &mut self,
        session: SessionId,
        timeout_ms: u32,
        owner: Option<ConnId>,
        now: Time,
    ) {
        if self.sessions.contains_key(&session) {
            return;
        }
        let expires = self.bucket_end(Time(now.0 + u64::from(timeout_ms) * 1_000));
        self.sessions.insert(
            session,
            TrackedSession {
                expires,
                owner,
                closing: false,
            },
        );
        self.buckets.entry(expires).or_default().insert(session);
    }

    /// Restarts a session's timeout. Returns false if the session is unknown or closing.
    pub(crate) fn touch(&mut self, session: SessionId, timeout_ms: u32, now: Time) -> bool {
        let expires = self.bucket_end(Time(now.0 + u64::from(timeout_ms) * 1_000));
        let Some(tracked) = self.sessions.get_mut(&session) else {
            return false;
        };
        if tracked.closing && self.bugs.closing_is_final() {
            return false;
        }
        // Only the injected bug `TouchRevivesClosing` gets here with a closing session.
        if std::mem::take(&mut tracked.closing) {
            tracked.expires = expires;
            self.buckets.entry(expires).or_default().insert(session);
            return true;
        }
        if tracked.expires != expires {
            let old = std::mem::replace(&mut tracked.expires, expires);
            self.leave_bucket(old, session);
            self.buckets.entry(expires).or_default().insert(session);
        }
        true
    }

    /// Makes the connection `owner` the session's owner. Call this when the session reattaches, or
    /// all requests from the new connection are rejected (ZOOKEEPER-710).
    pub(crate) fn set_owner(&mut self, session: SessionId, owner: ConnId) {
        if let Some(tracked) = self.sessions.get_mut(&session) {
            let keeps_owner = tracked.owner.is_some() && !self.bugs.moves_owner_on_reattach();
            if !keeps_owner {
                tracked.owner = Some(owner);
            }
        }
    }

    /// Moves a local session to another connection, which invalidates in-flight requests from the
    /// old one. Returns false if the session was already reported as expired.
    pub(crate) fn move_local(&mut self, session: SessionId, conn: ConnId) -> bool {
        let is_alive = !self.is_reported_expired(session);
        if is_alive {
            self.local_owners.insert(session, conn);
        }
        is_alive
    }

    /// Records that a client was told that this session expired, so it must stay expired.
    pub(crate) fn record_reported_expired(&mut self, session: SessionId) {
        self.local_owners.remove(&session);
        self.reported_expired.insert(session);
    }

    /// Whether a client was told that this unknown session has expired.
    pub(crate) fn is_reported_expired(&self, session: SessionId) -> bool {
        self.reported_expired.contains(&session)
    }

    /// Checks that the session may execute a request from `conn`, and makes `conn` the owner if
    /// there is none. `local` means that the session is local to the forwarding server, which has
    /// confirmed that it is alive.
    pub(crate) fn check(
        &mut self,
        session: SessionId,
        conn: ConnId,
        local: bool,
    ) -> Result<(), ErrorCode> {
        let Some(tracked) = self.sessions.get_mut(&session) else {
            return match self.local_owners.get(&session) {
                _ if !local || self.is_reported_expired(session) => Err(ErrorCode::SessionExpired),
                Some(owner) if *owner != conn => Err(ErrorCode::SessionMoved),
                _ => Ok(()),
            };
        };
        if tracked.closing && self.bugs.refuses_closing_session() {
            return Err(ErrorCode::SessionExpired);
        }
        match tracked.owner {
            Some(owner) if owner != conn && self.bugs.refuses_former_connection() => {
                Err(ErrorCode::SessionMoved)
            }
            _ => {
                tracked.owner = Some(conn);
                Ok(())
            }
        }
    }

    /// Marks a session as closing. Call this when its closeSession is prepared.
    pub(crate) fn set_closing(&mut self, session: SessionId) {
        if let Some(tracked) = self.sessions.get_mut(&session)
            && !tracked.closing
        {
            tracked.closing = true;
            let bucket = tracked.expires;
            self.leave_bucket(bucket, session);
        }
    }

    /// Stops tracking a session. Call this when its closeSession is applied.
    pub(crate) fn remove(&mut self, session: SessionId) {
        if let Some(tracked) = self.sessions.remove(&session)
            && !tracked.closing
        {
            self.leave_bucket(tracked.expires, session);
        }
    }

    /// Makes the next call of `expire` return this session, regardless of its timeout.
    pub(crate) fn make_due(&mut self, session: SessionId) {
        let Some(tracked) = self.sessions.get_mut(&session) else {
            return;
        };
        if !tracked.closing {
            let bucket = std::mem::replace(&mut tracked.expires, Time(0));
            self.leave_bucket(bucket, session);
            self.buckets.entry(Time(0)).or_default().insert(session);
        }
    }

    /// Marks the sessions of all elapsed buckets as closing, and returns them in order.
    pub(crate) fn expire(&mut self, now: Time) -> Vec<SessionId> {
        let mut expired = Vec::new();
        while self.buckets.keys().next().is_some_and(|due| *due <= now)
            && let Some((_, bucket)) = self.buckets.pop_first()
        {
            expired.extend(bucket);
        }
        for session in &expired {
            if let Some(tracked) = self.sessions.get_mut(session) {
                tracked.closing = true;
            }
        }
        expired
    }

    fn leave_bucket(&mut self, bucket: Time, session: SessionId) {
        if let Some(sessions) = self.buckets.get_mut(&bucket) {
            sessions.remove(&session);
            if sessions.is_empty() {
                self.buckets.remove(&bucket);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The session under test.
    const S: SessionId = SessionId(1);
    const TICK_US: u64 = 1_000_000;

    fn at_ms(ms: u64) -> Time {
        Time(ms * 1_000)
    }

    /// Returns a tracker in which `S` was opened at 500 ms with a timeout of 4 s.
    fn tracker() -> Tracker {
        let mut tracker = Tracker::new(TICK_US, InjectedBugs::NONE);
        tracker.track(S, 4_000, Some(ConnId(1)), at_ms(500));
        tracker
    }

    #[test]
    fn session_ids_contain_the_server_id_and_the_time() {
        assert_eq!(
            first_session_id(ServerId(3), at_ms(1)),
            SessionId(0x0300_0000_0001_0000)
        );
        assert!(
            first_session_id(ServerId(200), at_ms(1)).0 < 0,
            "the top bit comes from the server ID"
        );
        assert_ne!(password(S, 1), password(S, 2));
        assert_ne!(password(S, 1), password(SessionId(2), 1));
    }

    #[test]
    fn an_idle_session_expires_at_the_end_of_its_bucket() {
        let mut tracker = tracker();
        assert_eq!(tracker.expire(at_ms(4_999)), []);
        assert_eq!(tracker.expire(at_ms(5_000)), [S]);
        assert_eq!(
            tracker.expire(at_ms(50_000)),
            [],
            "a session expires only once"
        );
    }

    #[test]
    fn an_operator_can_expire_a_session_immediately() {
        let mut tracker = tracker();
        tracker.make_due(S);
        assert_eq!(tracker.expire(at_ms(501)), [S]);
        tracker.make_due(S);
        tracker.make_due(SessionId(9));
        assert_eq!(
            tracker.expire(at_ms(50_000)),
            [],
            "each session expires once"
        );
    }

    #[test]
    fn a_touch_gives_a_full_timeout() {
        let mut tracker = tracker();
        assert!(tracker.touch(S, 4_000, at_ms(4_900)));
        assert_eq!(tracker.expire(at_ms(8_999)), []);
        assert_eq!(tracker.expire(at_ms(9_000)), [S]);
    }

    #[test]
    fn nothing_revives_a_closing_session() {
        let mut tracker = tracker();
        assert_eq!(tracker.expire(at_ms(5_000)), [S]);
        assert!(!tracker.touch(S, 4_000, at_ms(5_001)));
        assert_eq!(
            tracker.check(S, ConnId(1), false),
            Err(ErrorCode::SessionExpired)
        );
        tracker.track(S, 4_000, None, at_ms(5_001));
        assert_eq!(
            tracker.check(S, ConnId(1), false),
            Err(ErrorCode::SessionExpired)
        );
        tracker.remove(S);
        assert_eq!(
            tracker.check(S, ConnId(1), false),
            Err(ErrorCode::SessionExpired)
        );
    }

    #[test]
    fn the_owner_moves_with_revalidation_only() {
        let mut tracker = tracker();
        assert_eq!(tracker.check(S, ConnId(1), false), Ok(()));
        assert_eq!(
            tracker.check(S, ConnId(2), false),
            Err(ErrorCode::SessionMoved)
        );
        tracker.set_owner(S, ConnId(2));
        assert_eq!(tracker.check(S, ConnId(2), false), Ok(()));
        assert_eq!(
            tracker.check(S, ConnId(1), false),
            Err(ErrorCode::SessionMoved)
        );
    }

    #[test]
    fn a_new_leader_learns_the_owner_from_the_first_request() {
        let mut tracker = Tracker::new(TICK_US, InjectedBugs::NONE);
        tracker.track(S, 4_000, None, at_ms(0));
        assert_eq!(tracker.check(S, ConnId(7), false), Ok(()));
        assert_eq!(
            tracker.check(S, ConnId(8), false),
            Err(ErrorCode::SessionMoved)
        );
    }

    #[test]
    fn an_untracked_session_is_accepted_only_if_it_is_local() {
        let mut tracker = Tracker::new(TICK_US, InjectedBugs::NONE);
        assert_eq!(tracker.check(S, ConnId(1), true), Ok(()));
        assert_eq!(
            tracker.check(S, ConnId(1), false),
            Err(ErrorCode::SessionExpired)
        );
        assert!(tracker.move_local(S, ConnId(2)));
        assert_eq!(
            tracker.check(S, ConnId(1), true),
            Err(ErrorCode::SessionMoved)
        );
        assert_eq!(tracker.check(S, ConnId(2), true), Ok(()));
        tracker.record_reported_expired(S);
        assert!(!tracker.move_local(S, ConnId(3)));
        assert_eq!(
            tracker.check(S, ConnId(2), true),
            Err(ErrorCode::SessionExpired)
        );
    }
}
