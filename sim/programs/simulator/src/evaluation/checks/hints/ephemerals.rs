//! Detects two misuses of ephemeral nodes: deleting another host's node, and failing to restore
//! one's own node after its session expires. A *host* is one copy of a program.

use super::misuse::{Detected, Misuse};
use crate::evaluation::index::activity::{Activity, Node, path_shape};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_model::TxnKind;
use zabsim_types::Op;
use zabsim_types::text::quoted;

/// Finds deletions of another host's ephemeral node. A host may delete the node of its own earlier
/// session, which is how a service registers again.
pub(super) fn detect_deleted<'a>(activity: &Activity<'a>) -> Detected<'a> {
    let mut detected = Detected::default();
    for call in &activity.calls {
        let host = activity.sessions[&call.session].host;
        for (zxid, effect) in call.effects() {
            let TxnKind::Delete { path } = effect else {
                continue;
            };
            // If a multi deletes a node that it has just created, `node_before` returns an older
            // node. The filter drops that node, because this transaction did not remove it.
            let node = activity.node_before(path, zxid);
            let node = node.filter(|node| node.removal.is_some_and(|txn| txn.zxid == zxid));
            let Some(owner) = node.and_then(|node| node.owner) else {
                continue;
            };
            detected.examined += 1;
            let owner = match activity.sessions.get(&owner) {
                Some(session) if session.host == host => continue,
                Some(session) => activity.hosts[session.host].name.as_str(),
                None => "another client",
            };
            detected.misuses.push(Misuse {
                host,
                at: call.at,
                path,
                message: format!("deleted {}, an ephemeral node of {owner}", quoted(path)),
            });
        }
    }
    detected
}

/// Finds expired ephemeral nodes that their host never restored. Lock nodes need no restoring, so
/// they are exempt. A node counts as a lock if its program ever asks to delete a node with the same
/// [`path_shape`], or if another session later creates a node at the same path.
pub(super) fn detect_lost<'a>(activity: &Activity<'a>) -> Detected<'a> {
    let mut lock_shapes = BTreeSet::new();
    for call in &activity.calls {
        let program = &activity.hosts[activity.sessions[&call.session].host].program;
        for op in call.ops() {
            if let Op::Delete { path, .. } = op {
                lock_shapes.insert((program, path_shape(path)));
            }
        }
    }
    let owned = activity
        .nodes()
        .filter_map(|node| Some((node, activity.sessions.get(&node.owner?)?)));
    // Track the newest node by host and path shape, because the replacement of a node may have
    // another name, such as a new sequence number.
    let mut newest = BTreeMap::<_, &Node<'_>>::new();
    for (node, session) in owned.clone() {
        let known = newest
            .entry((session.host, path_shape(node.path)))
            .or_insert(node);
        if known.created < node.created {
            *known = node;
        }
    }
    let mut detected = Detected::default();
    for (node, session) in owned {
        let has_expired = node.removal.is_some_and(|txn| !txn.what.is_of_client());
        let Some(&disconnected) = session.disconnects.last() else {
            continue;
        };
        let (host, expiry) = (session.host, disconnected.plus(session.timeout_us));
        if !has_expired || session.is_closed || !activity.had_time_to_restore(host, expiry) {
            continue;
        }
        detected.examined += 1;
        let shape = path_shape(node.path);
        if activity
            .latest_node(node.path)
            .is_some_and(|latest| latest.created == node.created)
            && newest[&(host, shape.clone())].owner == node.owner
            && !lock_shapes.contains(&(&activity.hosts[host].program, shape))
        {
            detected.misuses.push(Misuse {
                host,
                at: activity.end,
                path: node.path,
                message: format!(
                    "never restored the ephemeral node {}, whose session disconnected at \
                     {disconnected} and expired",
                    quoted(node.path)
                ),
            });
        }
    }
    detected
}
