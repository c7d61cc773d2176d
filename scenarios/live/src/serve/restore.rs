//! Brings the servers' tree to the state that `--tree` describes, at startup and on `reset`.
//!
//! Only nodes that differ are changed. Afterward every node has its initial data, ACL, versions and
//! sequence counter. Zxids and timestamps are not restored.
//!
//! If the tree came from a real server's data directory, only data and ACLs are restored, and its
//! ephemeral nodes are not recreated.

use super::admin::Admin;
use super::tree::{Nodes, SYSTEM_NODES};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_model::reference::{frame_len, rewind_acl};
use zabsim_model::{InitialTree, Life};
use zabsim_simulator::{ExternalOutput, Live};
use zabsim_types::{
    Acl, CONFIG_NODE, CreateMode, Error, Op, Perms, ServerId, ZPath, error, parent_of,
};

/// The path prefix of quota nodes. The servers themselves update the data of these nodes, so a
/// restore always deletes and recreates the nodes.
const QUOTA_PREFIX: &str = "/zookeeper/quota/";

/// Maximum size of a batch of creates, in bytes. Creates are batched because servers snapshot the
/// whole tree after a fixed number of transactions. With one transaction per node, loading a tree
/// would take quadratic time.
const BATCH_BYTES: usize = 64 << 10;

/// Creates the nodes before any client connects, as fast as the simulator runs.
pub(crate) fn load(live: &mut Live<'_>, nodes: &Nodes) -> Result<(), Error> {
    if nodes.is_empty() {
        return Ok(());
    }
    let server = live.leader().unwrap_or(ServerId(1));
    let (now, ops) = (live.now(), requests(live, server, nodes));
    let mut admin = Admin::new(live, now, server, ops);
    let mut outputs = Vec::new();
    while !admin.is_over()
        && !live.is_over()
        && let Some(next) = live.next_at()
    {
        live.advance(next);
        live.take_outputs(&mut outputs);
        // Advance by a microsecond. Links may have no latency, and the simulator reports a livelock
        // if virtual time stands still for too many events.
        let now = live.now().plus(1);
        for output in outputs.drain(..) {
            match output {
                ExternalOutput::Frame(_, frame) => admin.receive(live, now, &frame),
                ExternalOutput::Closed(_) | ExternalOutput::Broken(_) => admin.on_close(),
            }
        }
    }
    admin
        .first_error
        .map_or(Ok(()), |reason| Err(error!("--tree: {reason}")))
}

/// The requests that turn the tree of `server` into `wanted`, in order.
pub(crate) fn requests(live: &Live<'_>, server: ServerId, wanted: &Nodes) -> Vec<Op> {
    if let Some(tree) = live.initial_tree() {
        return requests_for_tree(live, server, tree);
    }
    // A version of -1 matches any version.
    let version = -1;
    let (mut deleted, mut kept) = (BTreeSet::<ZPath>::new(), BTreeMap::new());
    for node in live.nodes(server) {
        let path = node.path.clone();
        let is_kept = SYSTEM_NODES.contains(&&*path)
            || wanted.contains_key(&path)
                && node.is_persistent
                && !path.starts_with(QUOTA_PREFIX)
                && !deleted.contains(parent(&path));
        match is_kept {
            true => _ = kept.insert(path, node),
            false => _ = deleted.insert(path),
        }
    }
    // For each parent: how many children it starts with, and how many of those are missing.
    let mut children = BTreeMap::<&str, (i32, i32)>::new();
    let mut creates = Vec::new();
    for (path, data) in wanted
        .iter()
        .filter(|(path, _)| !SYSTEM_NODES.contains(&&***path))
    {
        let (initial_count, missing) = children.entry(parent(path)).or_default();
        *initial_count += 1;
        if !kept.contains_key(path) {
            *missing += 1;
            creates.push(Op::Create {
                path: path.clone(),
                data: data.clone(),
                mode: CreateMode::Persistent,
                with_stat: false,
                acl: Acl::OPEN,
            });
        }
    }
    let deletes = deleted
        .into_iter()
        .rev()
        .map(|path| Op::Delete { path, version });
    let (mut ops, mut acls): (Vec<Op>, Vec<Op>) = (deletes.collect(), Vec::new());
    for (path, node) in kept {
        if &*path == CONFIG_NODE {
            // Restore only the ACL. This node's data describes the ensemble's membership, which a
            // reset does not change.
            let acl = Acl::one(Perms::READ, "world", "anyone");
            if node.acl != acl {
                acls.push(Op::SetAcl { path, acl, version });
            }
            continue;
        }
        let data = wanted
            .get(&path)
            .cloned()
            .unwrap_or_else(|| Some([].into()));
        let (initial_count, missing) = children.get(&*path).copied().unwrap_or_default();
        let is_unchanged = node.data == data
            && node.acl.is_open()
            && (node.stat.version, node.stat.aversion) == (0, 0)
            && node.next_sequence.wrapping_add(missing) == initial_count;
        if node.data != data {
            ops.push(Op::SetData {
                path: path.clone(),
                data,
                version,
            });
        }
        // The ACL from `rewind_acl` is a zabsim extension. A `setACL` with it resets the node's
        // versions and ACL, and sets the node's sequence counter to `initial_count`.
        if !is_unchanged {
            acls.push(Op::SetAcl {
                path,
                acl: rewind_acl(initial_count),
                version,
            });
        }
    }
    let batch_bytes = BATCH_BYTES.min(live.ensemble().rules.frame_bytes_max);
    ops.extend(group_into_multis(creates, batch_bytes));
    ops.extend(acls);
    ops
}

/// The requests that give `server` the data and ACLs of `tree`, in order. `tree` was loaded from a
/// real server's data.
fn requests_for_tree(live: &Live<'_>, server: ServerId, tree: &InitialTree) -> Vec<Op> {
    let (version, mut kept) = (-1, BTreeSet::new());
    let (mut ops, mut updates) = (Vec::new(), Vec::new());
    for node in live.nodes(server) {
        let path = node.path;
        match tree.node(&path) {
            Some(wanted) if wanted.owner.0 == 0 => {
                // Leave the usage counts of quotas alone, because the servers maintain them.
                let is_usage = path.starts_with(QUOTA_PREFIX) && path.ends_with("/zookeeper_stats");
                if node.data != wanted.data && !is_usage {
                    let (path, data) = (path.clone(), wanted.data.clone());
                    updates.push(Op::SetData {
                        path,
                        data,
                        version,
                    });
                }
                if node.acl != wanted.acl {
                    let (path, acl) = (path.clone(), wanted.acl.clone());
                    updates.push(Op::SetAcl { path, acl, version });
                }
                kept.insert(path);
            }
            _ if SYSTEM_NODES.contains(&&*path) => {}
            _ => ops.push(Op::Delete { path, version }),
        }
    }
    ops.reverse();
    // An owner of 0 means that the node is not ephemeral.
    let missing = (tree.nodes().iter()).filter(|it| it.owner.0 == 0 && !kept.contains(&it.path));
    ops.extend(missing.map(|node| Op::Create {
        path: node.path.clone(),
        data: node.data.clone(),
        mode: match node.life {
            Life::Container => CreateMode::Container,
            Life::Ttl(ttl_ms) => CreateMode::PersistentWithTtl { ttl_ms },
            Life::Unbound => CreateMode::Persistent,
        },
        with_stat: false,
        acl: node.acl.clone(),
    }));
    ops.extend(updates);
    ops
}

/// Returns the parent of `path`, or `/` for the root.
fn parent(path: &str) -> &str {
    parent_of(path)
        .filter(|parent| !parent.is_empty())
        .unwrap_or("/")
}

/// Groups requests into multis of at most `bytes_max` bytes. A larger request is sent alone.
fn group_into_multis(requests: Vec<Op>, bytes_max: usize) -> Vec<Op> {
    /// An upper bound for the header of a multi or of one of its parts, in bytes.
    const HEADER_BYTES: usize = 20;
    let (mut batches, mut bytes) = (Vec::<Vec<Op>>::new(), 0);
    for request in requests {
        let request_bytes = HEADER_BYTES + frame_len(&request);
        match batches
            .last_mut()
            .filter(|_| bytes + request_bytes <= bytes_max)
        {
            Some(batch) => batch.push(request),
            None => {
                batches.push(vec![request]);
                bytes = HEADER_BYTES;
            }
        }
        bytes += request_bytes;
    }
    let join = |mut ops: Vec<Op>| match ops.len() {
        1 => ops.remove(0),
        _ => Op::Multi { ops },
    };
    batches.into_iter().map(join).collect()
}
