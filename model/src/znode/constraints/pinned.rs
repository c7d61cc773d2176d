//! Pins an update with an unknown outcome to a zxid, if no other update can explain that zxid.
//!
//! A *gap* is a zxid that appears in no update's reply. A response may show that a node was created
//! or set at a gap, and usually only one unanswered update can have made that change. Without
//! pinning, the search for a log would place that update at the first gap where it fits, and would
//! backtrack only much later.

use super::{Constraints, ObservedChange, UnansweredUpdate};
use zabsim_collections::Lookup;
use zabsim_guarantees::history::{History, Outcome};
use zabsim_types::{Data, Op, Reply, WatchKind, ZPath, Zxid};

/// The data that reads returned, by path and `mzxid`.
type Contents<'a> = Lookup<(&'a ZPath, Zxid), &'a Data>;

/// If only one update can have caused an observed change, narrows that update's bounds to the
/// change's zxid.
pub(super) fn pin(constraints: &mut Constraints, history: &History<'_>) {
    let contents = observed_contents(history);
    let is_create_or_set =
        |kind| matches!(kind, WatchKind::NodeCreated | WatchKind::NodeDataChanged);
    let mut unpinned: Vec<&ObservedChange> = constraints
        .gap_changes
        .iter()
        .filter(|change| is_create_or_set(change.kind))
        .collect();
    // Pinning one update removes it as a candidate for other changes, so repeat until no further
    // update can be pinned.
    loop {
        let unpinned_count = unpinned.len();
        unpinned.retain(|change| {
            let (zxid, path) = (change.zxid, &change.path);
            let creates = change.kind == WatchKind::NodeCreated;
            let data = contents.get(&(path, zxid)).copied();
            let is_candidate = |unanswered: &&mut UnansweredUpdate| {
                let op = history.calls[unanswered.call as usize].op();
                !unanswered.refused
                    && unanswered.after_zxid < zxid
                    && zxid < unanswered.before_zxid
                    && could_write(op, path, creates, data)
            };
            let mut candidates = constraints.unanswered.iter_mut().filter(is_candidate);
            let (Some(update), None) = (candidates.next(), candidates.next()) else {
                return true;
            };
            update.after_zxid = Zxid(zxid.0 - 1);
            update.before_zxid = Zxid(zxid.0 + 1);
            update.session_moved = false;
            false
        });
        if unpinned.len() == unpinned_count {
            return;
        }
    }
}

fn observed_contents<'a>(history: &History<'a>) -> Contents<'a> {
    let answered = history.answered.iter();
    let calls = answered.map(|at| &history.calls[*at as usize]);
    let reads = calls.filter_map(|call| match (call.op(), call.outcome()) {
        (Op::GetData { path, .. }, Outcome::Ok(Reply::Data { data, stat })) => {
            Some(((path, stat.mzxid), data))
        }
        _ => None,
    });
    reads.collect()
}

/// Whether `op` may have created `path` (if `creates`) or set its data (otherwise). `observed_data`
/// is the resulting data, or `None` if no read returned it.
fn could_write(op: &Op, path: &str, creates: bool, observed_data: Option<&Data>) -> bool {
    let matches_data =
        |data: &Data| observed_data.is_none_or(|observed_data| observed_data == data);
    match op {
        // Ignore the data, because a later operation of the multi may have overwritten it.
        Op::Multi { ops } => ops.iter().any(|op| could_write(op, path, creates, None)),
        Op::Create {
            path: requested,
            mode,
            data,
            ..
        } => {
            let number = path.strip_prefix(&**requested);
            let matches_path = match mode.is_sequential() {
                true => number.is_some_and(|number| !number.is_empty() && !number.contains('/')),
                false => number == Some(""),
            };
            creates && matches_path && matches_data(data)
        }
        Op::SetData {
            path: requested,
            data,
            ..
        } => !creates && **requested == *path && matches_data(data),
        Op::Reconfig { .. } => true,
        _ => false,
    }
}
