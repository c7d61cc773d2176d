//! Updates of unknown outcome that can only have been one transaction.
//!
//! A later answer says that a node was made or set by a transaction that no reply names, and a read perhaps what it held then. Whoever
//! may have done that is mostly one update alone: then it happened, and there. Otherwise the search would take it as soon as it fits, and
//! find out much later, after everything else was tried in between.

use super::{Constraints, UnansweredUpdate};
use crate::checks::replay::history::{History, Outcome};
use zabsim_collections::Lookup;
use zabsim_types::{Data, Op, Reply, WatchKind, ZPath, Zxid};

/// What nodes held from a transaction on, where a read says so.
type Contents<'a> = Lookup<(&'a ZPath, Zxid), &'a Data>;

/// Narrows the bounds of the updates that are bound to one transaction.
pub(super) fn pin(known: &mut Constraints, history: &History<'_>) {
    let contents = contents(history);
    let is_made = |kind| matches!(kind, WatchKind::NodeCreated | WatchKind::NodeDataChanged);
    let traces = known.traces.iter().filter(|trace| is_made(trace.kind));
    let mut open: Vec<(Zxid, &ZPath, bool)> = traces
        .map(|trace| {
            (
                trace.zxid,
                &trace.path,
                trace.kind == WatchKind::NodeCreated,
            )
        })
        .collect();
    // Who is bound to one transaction has not done another.
    loop {
        let before = open.len();
        open.retain(|(zxid, path, creates)| {
            let data = contents.get(&(*path, *zxid)).copied();
            let may_be = |loose: &&mut UnansweredUpdate| {
                let op = history.calls[loose.call as usize].op();
                !loose.refused
                    && loose.above < *zxid
                    && *zxid < loose.below
                    && does(op, path, *creates, data)
            };
            let mut all = known.loose.iter_mut().filter(may_be);
            let (Some(one), None) = (all.next(), all.next()) else {
                return true;
            };
            one.above = Zxid(zxid.0 - 1);
            one.below = Zxid(zxid.0 + 1);
            one.moved = false;
            false
        });
        if open.len() == before {
            return;
        }
    }
}

fn contents<'a>(history: &History<'a>) -> Contents<'a> {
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

/// Whether an update may have made a node or set it, to what it held then.
fn does(op: &Op, path: &str, creates: bool, held: Option<&Data>) -> bool {
    let is_held = |data: &Data| held.is_none_or(|held| held == data);
    match op {
        // What a part of it did, a later one may have changed again.
        Op::Multi { ops } => ops.iter().any(|op| does(op, path, creates, None)),
        Op::Create {
            path: asked,
            mode,
            data,
            ..
        } => {
            let number = path.strip_prefix(&**asked);
            let is_it = match mode.is_sequential() {
                true => number.is_some_and(|number| !number.is_empty() && !number.contains('/')),
                false => number == Some(""),
            };
            creates && is_it && is_held(data)
        }
        Op::SetData {
            path: asked, data, ..
        } => !creates && **asked == *path && is_held(data),
        Op::Reconfig { .. } => true,
        _ => false,
    }
}
