//! Tracks *holds*: the locks, leaderships and permits that this client has acquired. Before it
//! acquires a hold, a client is a *contender* with a node in the recipe's queue.
//!
//! Holds are stored in the port, the state that the program shares with its driver. A disconnection
//! therefore affects them immediately, whatever the program is doing. From that moment `is_certain`
//! is false, and the history records the loss.
//!
//! # When a hold is certain
//!
//! - A hold becomes certain when a listing shows the contender's node first and the session is
//!   attached.
//! - It is uncertain while disconnected. The session may be expiring, and another client may
//!   already hold the lock.
//! - It becomes certain again when **the same session** reattaches. The server revalidates the
//!   session with the leader, which proves that the session has not expired and that its ephemeral
//!   node is still first. The hold keeps its token and is recorded as acquired again.
//! - It stays uncertain on a read-only server, which cannot revalidate the session.
//! - It is lost permanently when the session ends or the program starts to close it.
//!
//! "Certain" reflects only what the client knows, which may already be stale. Only the fencing
//! token makes side effects outside ZooKeeper safe.

use super::{Inner, store_waker};
use crate::bugs::BreakableRules;
use std::task::{Context, Poll, Waker};
use zabsim_collections::SortedMap;
use zabsim_types::api_log::{Access, ApiEvent};
use zabsim_types::{RecipeEvent, RecipeStep, SessionId, Time, ZPath, Zxid};

/// The marker of an election's contenders in production, by which Curator's `LeaderLatch` orders
/// them. A simulation keeps another one, because the names of nodes are part of a saved run.
pub(crate) const LATCH_MARKER: &str = "-latch-";

/// The kind of hold that a contender waits for.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum HoldKind {
    Lock,
    Election,
    /// The shared side of a read-write lock.
    Read,
    /// The exclusive side of a read-write lock.
    Write,
    /// One permit of a semaphore.
    Permit {
        /// The semaphore's number of permits.
        capacity: u32,
    },
    /// The exclusive right to process an item of a locking queue.
    Claim,
}

impl HoldKind {
    /// Returns this kind's *marker*: the text between the GUID and the sequence number in a
    /// contender's node name.
    pub(crate) const fn marker(self) -> &'static str {
        match self {
            HoldKind::Lock => "-lock-",
            HoldKind::Election => "-candidate-",
            HoldKind::Read => "-read-",
            HoldKind::Write => "-write-",
            HoldKind::Permit { .. } => "-permit-",
            HoldKind::Claim => "-claim-",
        }
    }

    /// Returns the markers of all kinds of contender that share a queue with this kind.
    pub(crate) const fn queue_markers(self) -> &'static [&'static str] {
        match self {
            HoldKind::Lock => &["-lock-"],
            HoldKind::Election => &["-candidate-"],
            HoldKind::Read | HoldKind::Write => &["-read-", "-write-"],
            HoldKind::Permit { .. } => &["-permit-"],
            HoldKind::Claim => &["-claim-"],
        }
    }

    /// Whether a contender of this kind must wait for an earlier contender whose name has `marker`.
    pub(crate) fn yields_to(self, marker: &str) -> bool {
        self != HoldKind::Read || marker == HoldKind::Write.marker()
    }

    /// Returns the maximum number of concurrent holders.
    pub(crate) const fn capacity(self) -> usize {
        match self {
            HoldKind::Permit { capacity } => capacity as usize,
            _ => 1,
        }
    }

    /// Returns the API log's description of this kind.
    pub(crate) const fn access(self) -> Access {
        match self {
            HoldKind::Read => Access::Read,
            _ => Access::Limited(self.capacity() as u32),
        }
    }

    /// Returns the history step that records an attempt to acquire this kind of hold.
    pub(crate) const fn requested_step(self) -> RecipeStep {
        match self {
            HoldKind::Lock => RecipeStep::LockWanted,
            HoldKind::Election => RecipeStep::ElectionEntered,
            _ => RecipeStep::ShareWanted,
        }
    }

    /// Returns the history step that records an acquisition with this fencing token.
    const fn acquired_step(self, token: Zxid) -> RecipeStep {
        match self {
            HoldKind::Lock => RecipeStep::LockAcquired { token },
            HoldKind::Election => RecipeStep::LeaderElected { term: token },
            HoldKind::Read => RecipeStep::ShareHeld { token, most: None },
            HoldKind::Write | HoldKind::Claim => RecipeStep::ShareHeld {
                token,
                most: Some(1),
            },
            HoldKind::Permit { capacity } => RecipeStep::ShareHeld {
                token,
                most: Some(capacity),
            },
        }
    }

    /// Returns the history step that records a voluntary release.
    const fn released_step(self, token: Zxid) -> RecipeStep {
        match self {
            HoldKind::Lock => RecipeStep::LockReleased { token },
            HoldKind::Election => RecipeStep::LeaderResigned { term: token },
            _ => RecipeStep::ShareEnded { token },
        }
    }

    /// Returns the history step that records a loss through disconnection or the end of the
    /// session.
    const fn lost_step(self, token: Zxid) -> RecipeStep {
        match self {
            HoldKind::Lock => RecipeStep::LockLost { token },
            HoldKind::Election => RecipeStep::LeaderResigned { term: token },
            _ => RecipeStep::ShareEnded { token },
        }
    }
}

/// Why a contender that is first in the queue cannot start holding.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum HoldRefused {
    /// The session is not attached to a read-write server. Check again after reconnecting.
    Disconnected,
    /// The contender's session has ended, or the program is closing it.
    SessionOver,
}

/// A lock, leadership or permit that the program has acquired and not released.
pub(super) struct Hold {
    /// The path of the lock, election or semaphore.
    object: ZPath,
    kind: HoldKind,
    /// The fencing token.
    token: Zxid,
    session: SessionId,
    acquired_at: Time,
    state: HoldState,
    /// The number of times that the hold became uncertain. With this count, a waiter detects a loss
    /// even if the hold recovered between two polls.
    losses: u32,
    /// The tasks that wait for the loss of this hold, by waiter ID.
    waiters: SortedMap<u64, Waker>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum HoldState {
    /// The client is connected and, as far as it knows, still the holder.
    Certain,
    /// The client is disconnected, and the hold may still recover.
    Uncertain,
    /// The hold is permanently lost.
    Over,
}

impl Hold {
    /// Returns the path and the time of the acquisition, or `None` if the hold is lost for good.
    pub(super) fn path_and_start(&self) -> Option<(ZPath, Time)> {
        (self.state != HoldState::Over).then(|| (self.object.clone(), self.acquired_at))
    }

    pub(super) fn has_waiters(&self) -> bool {
        !self.waiters.is_empty()
    }

    fn history_event(&self, step: RecipeStep) -> RecipeEvent {
        RecipeEvent {
            object: self.object.clone(),
            step,
        }
    }
}

impl Inner {
    /// Starts a hold for a contender of `session` whose node is first in the queue at `object`.
    /// Returns the hold's ID.
    pub(crate) fn start_hold(
        &mut self,
        object: &ZPath,
        kind: HoldKind,
        token: Zxid,
        session: SessionId,
    ) -> Result<u64, HoldRefused> {
        if self.session != session || self.pending_close.is_some() {
            return Err(HoldRefused::SessionOver);
        }
        if !self.trusted_state().is_connected() {
            return Err(HoldRefused::Disconnected);
        }
        let hold = Hold {
            object: object.clone(),
            kind,
            token,
            session,
            acquired_at: self.now,
            state: HoldState::Certain,
            losses: 0,
            waiters: SortedMap::new(),
        };
        let event = hold.history_event(kind.acquired_step(token));
        self.record(event);
        let id = self.next_id();
        self.holds.insert(id, hold);
        Ok(id)
    }

    /// Ends a hold that the program releases.
    pub(crate) fn drop_hold(&mut self, id: u64) {
        let Some(hold) = self.holds.remove(&id) else {
            return;
        };
        self.log(ApiEvent::Released { hold: id });
        if hold.state == HoldState::Certain {
            let event = hold.history_event(hold.kind.released_step(hold.token));
            self.record(event);
        }
    }

    /// Marks all holds as uncertain after a disconnection.
    pub(super) fn suspend_holds(&mut self) -> Vec<Waker> {
        if !self.bugs.suspends_holds_when_disconnected() {
            return Vec::new();
        }
        self.lose_holds(HoldState::Uncertain)
    }

    /// Ends all holds because the session has ended or is being closed.
    pub(super) fn end_holds(&mut self) -> Vec<Waker> {
        self.lose_holds(HoldState::Over)
    }

    /// Moves all unfinished holds to state `to`, and records a loss for each one that was certain.
    fn lose_holds(&mut self, to: HoldState) -> Vec<Waker> {
        let mut events = Vec::new();
        let mut wakers = Vec::new();
        for hold in self.holds.values_mut() {
            match hold.state {
                HoldState::Certain => {
                    hold.losses += 1;
                    events.push(hold.history_event(hold.kind.lost_step(hold.token)));
                    wakers.extend(std::mem::take(&mut hold.waiters).into_values());
                    hold.state = to;
                }
                HoldState::Uncertain => hold.state = to,
                HoldState::Over => {}
            }
        }
        for event in events {
            self.record(event);
        }
        wakers.retain(|_| self.bugs.signals_loss());
        wakers
    }

    /// Restores the uncertain holds after the session has reattached.
    pub(super) fn regain_holds(&mut self) {
        let mut events = Vec::new();
        for hold in self.holds.values_mut() {
            if hold.state == HoldState::Uncertain && self.bugs.regains_holds() {
                assert_eq!(hold.session, self.session, "a hold ends with its session");
                hold.state = HoldState::Certain;
                events.push(hold.history_event(hold.kind.acquired_step(hold.token)));
            }
        }
        for event in events {
            self.record(event);
        }
    }

    /// Whether the client is connected and, as far as it knows, still has the hold `id`.
    pub(crate) fn is_certain(&self, id: u64) -> bool {
        match self.holds.get(&id).map(|hold| hold.state) {
            Some(HoldState::Certain) => !self.has_lapsed(),
            Some(HoldState::Uncertain) => !self.bugs.reports_uncertain_holds(),
            Some(HoldState::Over) | None => false,
        }
    }

    /// Whether the hold `id` is permanently lost or has been released.
    pub(crate) fn is_over(&self, id: u64) -> bool {
        self.holds
            .get(&id)
            .is_none_or(|hold| hold.state == HoldState::Over)
    }

    /// Returns the number of times that the hold was lost, for [`Inner::poll_loss`].
    pub(crate) fn losses(&self, id: u64) -> u32 {
        self.holds.get(&id).map_or(0, |hold| hold.losses)
    }

    /// Returns `Ready` if the hold is not certain, or if its loss count no longer equals `losses`.
    /// The first poll stores a new ID in `waiter`, which the caller later passes to
    /// [`Inner::forget_loss`].
    pub(crate) fn poll_loss(
        &mut self,
        id: u64,
        losses: u32,
        waiter: &mut Option<u64>,
        cx: &Context<'_>,
    ) -> Poll<()> {
        let waiter = match *waiter {
            Some(id) => id,
            None => *waiter.insert(self.next_id()),
        };
        let has_lapsed = self.has_lapsed();
        match self.holds.get_mut(&id).filter(|_| !has_lapsed) {
            Some(hold) if hold.state == HoldState::Certain && hold.losses == losses => {
                let mut waker = hold.waiters.remove(&waiter);
                store_waker(&mut waker, cx);
                hold.waiters.extend(waker.map(|waker| (waiter, waker)));
                Poll::Pending
            }
            _ => Poll::Ready(()),
        }
    }

    /// Unregisters a task that was waiting for the loss of hold `id`.
    pub(crate) fn forget_loss(&mut self, id: u64, waiter: u64) {
        if let Some(hold) = self.holds.get_mut(&id) {
            hold.waiters.remove(&waiter);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::SessionState;
    use zabsim_types::ServerId;

    /// The port must check the session itself, because the session may have changed since the
    /// contender last read it.
    #[test]
    fn hold_requires_its_own_attached_session() {
        let port = crate::Port::new(1);
        let mut inner = port.lock();
        let hold = |inner: &mut Inner, session| {
            inner.start_hold(&"/lock".into(), HoldKind::Lock, Zxid(7), session)
        };
        inner.session = SessionId(2);
        inner.state = SessionState::Connecting;
        assert_eq!(
            hold(&mut inner, SessionId(2)),
            Err(HoldRefused::Disconnected)
        );
        let server = ServerId(1);
        inner.state = SessionState::Connected { server };
        assert_eq!(
            hold(&mut inner, SessionId(1)),
            Err(HoldRefused::SessionOver)
        );
        assert!(hold(&mut inner, SessionId(2)).is_ok());
        assert_eq!(
            inner.commands.len(),
            1,
            "only the successful hold is recorded"
        );
        // A listing that was sent before a close can arrive after it.
        inner.submit_for_program(zabsim_types::Op::CloseSession, false);
        assert_eq!(
            hold(&mut inner, SessionId(2)),
            Err(HoldRefused::SessionOver)
        );
    }
}
