//! Detects the herd effect: locks whose release wakes all contenders, although only one can
//! proceed. A change that wakes only readers, such as a new configuration, is not a herd, because
//! every reader needs the change.

use super::misuse::{Detected, Misuse};
use crate::evaluation::index::activity::Activity;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::text::quoted;
use zabsim_types::{CreateMode, HistoryKind, Op, WatchKind, parent_of};

/// The smallest number of woken contenders that counts as a herd.
const HERD_MIN: usize = 8;

/// Finds herds, and reports one for each program and path.
pub(super) fn detect<'a>(activity: &Activity<'a>) -> Detected<'a> {
    // A contender either tries to create the lock node itself (`creators`), or creates a sequential
    // child of the lock node (`queued`).
    let (mut creators, mut queued) = (BTreeSet::new(), BTreeSet::new());
    for call in &activity.calls {
        for op in call.ops() {
            match op {
                Op::Create {
                    path,
                    mode: CreateMode::Ephemeral,
                    ..
                } => {
                    creators.insert((call.session, &**path));
                }
                Op::Create {
                    path,
                    mode: CreateMode::EphemeralSequential,
                    ..
                } => {
                    queued.extend(parent_of(path).map(|parent| (call.session, parent)));
                }
                _ => {}
            }
        }
    }
    // The zxid and the parent of each ephemeral node that its owner deleted.
    let mut releases = BTreeSet::new();
    for node in activity.nodes().filter(|node| node.is_released()) {
        releases.extend(node.removal.map(|txn| txn.zxid).zip(parent_of(node.path)));
    }
    // The notifications that contenders received, by zxid and watched path.
    let mut woken = BTreeMap::<_, Vec<_>>::new();
    for delivery in activity.history {
        let HistoryKind::Watch {
            zxid: Some(zxid),
            event,
            ..
        } = &delivery.kind
        else {
            continue;
        };
        let (watcher, change) = ((delivery.session, &*event.path), (*zxid, &*event.path));
        let is_contender = match event.kind {
            WatchKind::NodeDeleted => creators.contains(&watcher),
            WatchKind::NodeChildrenChanged => {
                queued.contains(&watcher) && releases.contains(&change)
            }
            _ => false,
        };
        if is_contender {
            woken.entry(change).or_default().push(delivery);
        }
    }
    let mut detected = Detected {
        examined: woken.len() as u64,
        ..Detected::default()
    };
    let mut reported = BTreeSet::new();
    for ((_, path), herd) in woken.into_iter().filter(|(_, herd)| herd.len() >= HERD_MIN) {
        for delivery in &herd {
            let host = activity.sessions[&delivery.session].host;
            if reported.insert((&activity.hosts[host].program, path)) {
                detected.misuses.push(Misuse {
                    host,
                    at: delivery.time,
                    path,
                    message: format!(
                        "is one of {} contenders that a single release of {} woke",
                        herd.len(),
                        quoted(path)
                    ),
                });
            }
        }
    }
    detected
}
