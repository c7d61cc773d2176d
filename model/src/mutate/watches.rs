//! Corrupts one watch event in a legal history by dropping, delaying, duplicating or altering it.
//! Each corruption picks a random event, and returns `None` if it finds no suitable one.

use super::{Corrupted, Mutator, Rng};
use zabsim_types::{HistoryKind, WatchKind, Zxid};

impl<'a> Mutator<'a> {
    /// The history position of a random watch event that has a zxid. Returns `None` if no such
    /// event follows the random starting point.
    fn random_watch_event(&self, rng: &mut Rng) -> Option<usize> {
        let from = rng.below(self.events.len());
        let is_watch = |at: &usize| {
            matches!(
                self.events[*at].kind,
                HistoryKind::Watch { zxid: Some(_), .. }
            )
        };
        (from..self.events.len()).find(is_watch)
    }

    /// Finds the first reply that follows the watch event `at` on its connection and reflects the
    /// reported change. Returns `None` if there is no such reply.
    fn first_reply_showing(&self, at: usize) -> Option<usize> {
        let HistoryKind::Watch {
            zxid: Some(zxid),
            conn,
            ..
        } = &self.events[at].kind
        else {
            return None;
        };
        let process = self.events[at].process;
        let mut after = self
            .events
            .iter()
            .enumerate()
            .skip(at + 1)
            .filter(|(_, event)| event.process == process);
        let found = after.find_map(|(at, event)| match &event.kind {
            HistoryKind::Ok {
                zxid: header,
                conn: reply_conn,
                ..
            }
            | HistoryKind::Fail {
                zxid: header,
                conn: reply_conn,
                ..
            } => {
                if reply_conn != conn {
                    return Some(None);
                }
                (*header != Zxid::NO_STATE && header >= zxid).then_some(Some(at))
            }
            HistoryKind::Session { .. } => Some(None),
            _ => None,
        });
        found.flatten()
    }

    pub(super) fn watch_missing(&self, rng: &mut Rng) -> Option<Corrupted> {
        let at = self.random_watch_event(rng)?;
        let caveat = self
            .first_reply_showing(at)
            .is_none()
            .then_some("the connection may have been lost before the event arrived");
        let what = format!("dropped: event {} {:?}", at + 1, self.events[at].kind);
        self.with_edit(what, caveat, |events| {
            events.remove(at);
        })
    }

    /// Moves an event after the first reply that reflects the event's change.
    pub(super) fn watch_late(&self, rng: &mut Rng) -> Option<Corrupted> {
        let at = self.random_watch_event(rng)?;
        let reply = self.first_reply_showing(at)?;
        let what = format!("delayed: event {} {:?}", at + 1, self.events[at].kind);
        self.with_edit(what, None, |events| {
            let mut event = events.remove(at);
            event.time = events[reply - 1].time;
            events.insert(reply, event);
        })
    }

    pub(super) fn watch_twice(&self, rng: &mut Rng) -> Option<Corrupted> {
        let at = self.random_watch_event(rng)?;
        let what = format!("duplicated: event {} {:?}", at + 1, self.events[at].kind);
        self.with_edit(what, None, |events| events.insert(at, events[at].clone()))
    }

    /// Changes an event's type or path.
    pub(super) fn watch_wrong(&self, rng: &mut Rng) -> Option<Corrupted> {
        let at = self.random_watch_event(rng)?;
        let what = format!("wrong type: event {} {:?}", at + 1, self.events[at].kind);
        let sample = rng.below(2);
        self.with_edit(what, None, |events| {
            if let HistoryKind::Watch { event, .. } = &mut events[at].kind {
                if sample == 0 {
                    event.kind = match event.kind {
                        WatchKind::NodeDeleted => WatchKind::NodeCreated,
                        _ => WatchKind::NodeDeleted,
                    };
                } else {
                    event.path = format!("{}/none", event.path).into();
                }
            }
        })
    }
}
