//! Delivers watch events and session state changes to the program. Both are called *notices*.
//!
//! The methods run under the port's lock, so they return wakers instead of waking tasks. The caller
//! must wake them after it releases the lock.

use super::{Inner, Notice, SessionState, StateWait, Subscriber, Wait, Watched, store_waker};
use crate::Command;
use crate::watches::WatchList;
use std::task::{Context, Poll, Waker};
use zabsim_types::{SessionChange, SessionId, WatchEvent, Zxid};

impl Inner {
    // Watches and notices.

    /// Passes an event to all subscribers and to the watches that it matches.
    pub(super) fn deliver_watch_event(
        &mut self,
        zxid: Option<Zxid>,
        conn: u32,
        event: WatchEvent,
    ) -> Vec<Waker> {
        let mut wakers = self.notify_subscribers(&Notice::Event {
            zxid,
            conn,
            event: event.clone(),
        });
        wakers.extend(self.notify_persistent(zxid, &event));
        let Some(mut waiting) = self.watches_of_path.remove(&event.path) else {
            return wakers;
        };
        let lists = WatchList::consumed_by(event.kind);
        waiting.retain(|id| {
            let slot = self
                .watches
                .get_mut(id)
                .expect("every ID in `watches_of_path` is in `watches`");
            let fires = lists.contains(&slot.list);
            if fires {
                let event = event.clone();
                wakers.extend(slot.wait.fulfill(Watched::Fired { zxid, event }));
            }
            !fires
        });
        if !waiting.is_empty() {
            self.watches_of_path.insert(event.path, waiting);
        }
        wakers
    }

    pub(crate) fn poll_watch(&mut self, watch: u64, cx: &Context<'_>) -> Poll<Watched> {
        let polled = match self.watches.get_mut(&watch) {
            Some(slot) => slot.wait.poll(cx),
            None => panic!("a watch was polled after it was done"),
        };
        if polled.is_ready() {
            self.watches.remove(&watch);
        }
        self.log_watch(&polled);
        polled
    }

    /// Stops tracking a watch whose future was dropped. The watch stays set on the server.
    pub(crate) fn forget_watch(&mut self, watch: u64) {
        // If no one-time watch has this ID, it may belong to a persistent watch whose `addWatch`
        // future was dropped.
        let Some(slot) = self.watches.remove(&watch) else {
            return self.forget_persistent(watch);
        };
        if let Some(waiting) = self.watches_of_path.get_mut(&slot.path) {
            waiting.retain(|id| *id != watch);
            if waiting.is_empty() {
                self.watches_of_path.remove(&slot.path);
            }
        }
    }

    /// Adds a subscriber to all future notices. Returns the ID to pass to [`Inner::poll_notice`].
    pub(crate) fn subscribe(&mut self) -> u64 {
        let id = self.next_id();
        self.subscribers.insert(id, Subscriber::default());
        id
    }

    pub(crate) fn unsubscribe(&mut self, id: u64) {
        self.subscribers.remove(&id);
    }

    pub(super) fn notify_subscribers(&mut self, notice: &Notice) -> Vec<Waker> {
        let mut wakers = Vec::new();
        for subscriber in self.subscribers.values_mut() {
            if subscriber.notices.len() == super::UNREAD_MAX {
                subscriber.notices.pop_front();
            }
            subscriber.notices.push_back(notice.clone());
            wakers.extend(subscriber.waker.take());
        }
        wakers
    }

    pub(crate) fn next_notice(&mut self, subscriber: u64) -> Option<Notice> {
        self.subscribers.get_mut(&subscriber)?.notices.pop_front()
    }

    pub(crate) fn poll_notice(&mut self, id: u64, cx: &Context<'_>) -> Poll<Notice> {
        let Some(subscriber) = self.subscribers.get_mut(&id) else {
            return Poll::Pending;
        };
        match subscriber.notices.pop_front() {
            Some(notice) => Poll::Ready(notice),
            None => {
                store_waker(&mut subscriber.waker, cx);
                Poll::Pending
            }
        }
    }

    // The session's state.

    /// Asks the driver (usually the simulator) for a new session, unless one is open or opening.
    pub(crate) fn open_if_needed(&mut self) {
        if self.state.is_over() {
            self.state = SessionState::Connecting;
            self.queue_command(Command::Open);
        }
    }

    /// Applies a session state change to everything that depends on the session: held locks,
    /// pending deletions of abandoned nodes, watches, and tasks that wait for a state.
    pub(super) fn on_session_change(
        &mut self,
        session: SessionId,
        change: &SessionChange,
    ) -> Vec<Waker> {
        if let SessionChange::Connected { timeout_ms, .. } = change {
            self.timeout_ms = Some(*timeout_ms);
        }
        let mut wakers = self.notify_subscribers(&Notice::Changed {
            session,
            change: change.clone(),
        });
        match change {
            // A read-only server cannot confirm that the session is alive, so held locks stay
            // uncertain.
            SessionChange::Connected {
                server,
                read_only: true,
                ..
            } => {
                self.state = SessionState::ConnectedReadOnly { server: *server };
                self.session = session;
            }
            SessionChange::Connected {
                server, reattached, ..
            } => {
                self.state = SessionState::Connected { server: *server };
                self.session = session;
                if *reattached {
                    self.regain_holds();
                }
                wakers.extend(self.resume_cleanups(false));
            }
            SessionChange::WatchesSet { .. } => {
                wakers.extend(self.notify_all_persistent(&Watched::SetAgain, false));
                return wakers;
            }
            // Only external (TCP) clients report this change, and they do not use this code.
            SessionChange::WatchesNamed(_) => {}
            SessionChange::Disconnected => {
                self.state = SessionState::Connecting;
                wakers.extend(self.suspend_holds());
            }
            SessionChange::Expired | SessionChange::AuthFailed | SessionChange::Closed => {
                self.state = match change {
                    SessionChange::Expired => SessionState::Expired,
                    SessionChange::AuthFailed => SessionState::AuthFailed,
                    _ => SessionState::Closed,
                };
                self.session = SessionId::NONE;
                wakers.extend(self.end_holds());
                wakers.extend(self.notify_all_persistent(&Watched::SessionEnded, true));
                wakers.extend(self.resume_cleanups(true));
                self.watches_of_path.clear();
                for slot in self.watches.values_mut() {
                    if slot.wait.value.is_none() {
                        wakers.extend(slot.wait.fulfill(Watched::SessionEnded));
                    }
                }
            }
        }
        for StateWait { until, wait } in self.state_waits.values_mut() {
            if wait.value.is_none() && until(self.state) {
                wakers.extend(wait.fulfill(self.state));
            }
        }
        wakers
    }

    /// Registers a wait for a session state that satisfies `until`. Returns the ID to pass to
    /// [`Inner::poll_state`].
    pub(crate) fn register_state_wait(&mut self, until: fn(SessionState) -> bool) -> u64 {
        let id = self.next_id();
        let mut wait = Wait::default();
        if let Some(state) = [self.trusted_state(), self.state]
            .into_iter()
            .find(|state| until(*state))
        {
            wait.fulfill(state);
        }
        self.state_waits.insert(id, StateWait { until, wait });
        id
    }

    pub(crate) fn poll_state(&mut self, id: u64, cx: &Context<'_>) -> Poll<SessionState> {
        let polled = match self.state_waits.get_mut(&id) {
            Some(StateWait { wait, .. }) => wait.poll(cx),
            None => panic!("a future was polled after it was done"),
        };
        if polled.is_ready() {
            self.state_waits.remove(&id);
        }
        polled
    }

    pub(crate) fn forget_state_wait(&mut self, id: u64) {
        self.state_waits.remove(&id);
    }
}
