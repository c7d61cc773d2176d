//! Extracts the creation and deletion of queue elements from the committed log, for the queue
//! checks.

use crate::checks::Evidence;
use crate::checks::replay::call::Call;
use crate::checks::replay::{Replay, TxnOrigin};
use crate::committed_log::TxnKind;
use zabsim_collections::{Lookup, LookupSet};
use zabsim_types::{SessionId, Zxid, parent_of};

/// The creation or deletion of a queue element.
pub(crate) struct Change<'a> {
    /// The queue's index in the history's objects.
    pub queue: u32,
    /// The path of the element's node.
    pub path: &'a str,
    /// The zxid that created the element, which identifies it.
    pub item: Zxid,
    pub what: ChangeKind<'a>,
}

/// Whether a [`Change`] created or deleted its element.
pub(crate) enum ChangeKind<'a> {
    Created,
    /// The element was deleted. Holds the call that deleted it, or `None` if that call is unknown.
    Deleted(Option<&'a Call<'a>>),
}

/// Calls `visit` with each creation and deletion of an element, in log order. `queues` selects the
/// queues by their index in the history's objects. Elements that existed before the log's first
/// transaction come first.
pub(crate) fn each_change<'a>(
    evidence: &'a Evidence<'a>,
    replay: &'a Replay<'a>,
    queues: &LookupSet<u32>,
    mut visit: impl FnMut(Change<'a>),
) {
    if queues.is_empty() {
        return;
    }
    let history = &evidence.history;
    let mut items: Lookup<&str, Zxid> = Lookup::new();
    let queue_of = |path: &str| {
        let queue = parent_of(path).and_then(|parent| history.object(parent));
        queue.filter(|queue| queues.contains(queue))
    };
    for node in replay.starting.select(&|path| queue_of(path).is_some()) {
        if let Some(queue) = queue_of(&node.path)
            && node.owner == SessionId::NONE
        {
            items.insert(&node.path, node.czxid);
            visit(Change {
                queue,
                path: &node.path,
                item: node.czxid,
                what: ChangeKind::Created,
            });
        }
    }
    for (txn, origin) in replay.witness.txns.iter().zip(&replay.origins) {
        txn.what.each_part(&mut |part| {
            let (TxnKind::Create { path, .. } | TxnKind::Delete { path }) = part else {
                return;
            };
            let Some(queue) = queue_of(path) else {
                return;
            };
            let (item, what) = if let TxnKind::Create { .. } = part {
                items.insert(path, txn.zxid);
                (txn.zxid, ChangeKind::Created)
            } else if let Some(item) = items.remove(&**path) {
                let deleter = match origin {
                    TxnOrigin::Call(call) => Some(&history.calls[*call as usize]),
                    _ => None,
                };
                (item, ChangeKind::Deleted(deleter))
            } else {
                return;
            };
            visit(Change {
                queue,
                path,
                item,
                what,
            });
        });
    }
}
