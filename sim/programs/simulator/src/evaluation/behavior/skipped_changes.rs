//! Recognizes a client that restores a watch with too late a zxid, and so misses a notification.

use super::Examination;
use super::stable_text::stable_path;
use crate::evaluation::index::watches::WatchChange;
use zabsim_model::TxnKind;
use zabsim_types::behavior::Behavior;
use zabsim_types::{HistoryKind, SessionChange, WatcherType, Zxid, parent_of};

impl Examination<'_> {
    /// Describes `host` if its last read of `path` precedes a change that its `setWatches` skipped.
    pub(super) fn skipped_change(&self, host: usize, path: &str) -> Option<Behavior> {
        let (mut read, mut is_skipped) = (None, false);
        let events = self.activity.history.iter();
        for event in events.filter(|event| self.index.clients.get(&event.process) == Some(&host)) {
            self.activity
                .watch_changes(&event.kind, |other, change| match (change, &event.kind) {
                    _ if other != path => {}
                    (
                        WatchChange::Set(kind),
                        HistoryKind::Ok { id, zxid, .. } | HistoryKind::Fail { id, zxid, .. },
                    ) => (read, is_skipped) = (Some((*id, kind, *zxid)), false),
                    (WatchChange::Fired(_), _) => (read, is_skipped) = (None, false),
                    (
                        WatchChange::Listed(kind),
                        HistoryKind::Session {
                            change: SessionChange::WatchesNamed(named),
                        },
                    ) => {
                        is_skipped |= read.is_some_and(|(_, watched, seen)| {
                            watched == kind && self.has_changed(path, kind, seen, named.relative)
                        });
                    }
                    _ => {}
                });
        }
        let (id, ..) = read.filter(|_| is_skipped)?;
        let path = stable_path(path, &[]);
        let text = format!("skipped a change of {path} when it restored its watch");
        let remedy = "the client's `setWatches` named a zxid after the change, so restore watches \
                      before any other request, or read again after a reconnection";
        Some(Behavior {
            remedy: Some(remedy.into()),
            ..self.omission(host, text, self.activity.call(id))
        })
    }

    /// Whether a transaction later than `after`, and not later than `until`, would fire such a watch.
    fn has_changed(&self, path: &str, kind: WatcherType, after: Zxid, until: Zxid) -> bool {
        let is_between = |zxid: Zxid| after < zxid && zxid <= until;
        match kind {
            WatcherType::Children => self.activity.nodes().any(|node| {
                parent_of(node.path) == Some(path)
                    && (is_between(node.created)
                        || node.removal.is_some_and(|txn| is_between(txn.zxid)))
            }),
            _ => {
                let mut effects = self.activity.calls.iter().flat_map(|call| call.effects());
                effects.any(|(zxid, effect)| {
                    is_between(zxid)
                        && matches!(effect, TxnKind::SetData { path: other, .. } if **other == *path)
                })
            }
        }
    }
}
