//! Event queues for the program's persistent watches.
//!
//! The server sends an event once per connection, however many watches match. This module passes it
//! to every matching watch, as ZooKeeper's `ZKWatchManager.materialize` does.

use super::{Inner, Watched, store_waker};
use crate::watches::matches_event;
use std::collections::VecDeque;
use std::task::{Context, Poll, Waker};
use zabsim_types::{AddWatchMode, WatchEvent, WatchKind, WatcherType, ZPath, Zxid};

/// A persistent watch and its undelivered events.
pub(super) struct Persistent {
    path: ZPath,
    mode: AddWatchMode,
    events: VecDeque<Watched>,
    /// Whether the watch has ended, so that no more events are queued.
    ended: bool,
    waker: Option<Waker>,
}

impl Persistent {
    /// Queues an event, unless the watch has ended. Returns the waker of the task that awaits it.
    fn push(&mut self, watched: Watched) -> Option<Waker> {
        if self.ended {
            return None;
        }
        if self.events.len() == super::UNREAD_MAX {
            self.events = [Watched::SetAgain].into();
        }
        self.events.push_back(watched);
        self.waker.take()
    }
}

impl Inner {
    /// Starts queuing events for a persistent watch, and returns its ID.
    pub(super) fn add_persistent(&mut self, path: ZPath, mode: AddWatchMode) -> u64 {
        let id = self.next_id();
        let persistent = Persistent {
            path,
            mode,
            events: VecDeque::new(),
            ended: false,
            waker: None,
        };
        self.persistent.insert(id, persistent);
        id
    }

    /// Queues a server's event for every matching watch, and yields the tasks to wake. The iterator
    /// is lazy, so the caller must consume it.
    pub(super) fn notify_persistent(
        &mut self,
        zxid: Option<Zxid>,
        event: &WatchEvent,
    ) -> impl Iterator<Item = Waker> {
        self.persistent
            .values_mut()
            .filter(|persistent| {
                !event.kind.is_local() && matches_event(&persistent.path, persistent.mode, event)
            })
            .filter_map(move |persistent| {
                let event = event.clone();
                persistent.push(Watched::Fired { zxid, event })
            })
    }

    /// Queues `watched` for every persistent watch, and yields the tasks to wake. If `ended` is
    /// true, the watches end after this event. The caller must consume the iterator.
    pub(super) fn notify_all_persistent(
        &mut self,
        watched: &Watched,
        ended: bool,
    ) -> impl Iterator<Item = Waker> {
        self.persistent.values_mut().filter_map(move |persistent| {
            let waker = persistent.push(watched.clone());
            persistent.ended |= ended;
            waker
        })
    }

    /// Ends the persistent watches that a successful `removeWatches` matched.
    pub(super) fn remove_persistent(&mut self, kind: WatcherType, path: &ZPath) -> Vec<Waker> {
        let is_removed = |persistent: &Persistent| {
            let mode = match kind {
                WatcherType::Any => return persistent.path == *path,
                WatcherType::Persistent => AddWatchMode::Persistent,
                WatcherType::PersistentRecursive => AddWatchMode::PersistentRecursive,
                WatcherType::Data | WatcherType::Children => return false,
            };
            persistent.path == *path && persistent.mode == mode
        };
        let mut wakers = Vec::new();
        let persistent = self.persistent.values_mut();
        for persistent in persistent.filter(|persistent| is_removed(persistent)) {
            let event = WatchEvent {
                kind: WatchKind::PersistentWatchRemoved,
                path: path.clone(),
            };
            wakers.extend(persistent.push(Watched::Fired { zxid: None, event }));
            persistent.ended = true;
        }
        wakers
    }

    /// Polls for the next event of watch `id`. Returns `None` once the watch has ended and its
    /// queue is empty.
    pub(crate) fn poll_persistent(&mut self, id: u64, cx: &Context<'_>) -> Poll<Option<Watched>> {
        let Some(persistent) = self.persistent.get_mut(&id) else {
            return Poll::Ready(None);
        };
        match persistent.events.pop_front() {
            None if persistent.ended => Poll::Ready(None),
            None => {
                store_waker(&mut persistent.waker, cx);
                Poll::Pending
            }
            watched => Poll::Ready(watched),
        }
    }

    /// Discards watch `id` and its undelivered events. The watch stays registered on the server.
    pub(crate) fn forget_persistent(&mut self, id: u64) {
        self.persistent.remove(&id);
    }
}
