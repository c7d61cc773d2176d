//! Allows for the system nodes of ZooKeeper 3.4, which has no `/zookeeper/config`.
//!
//! A history does not name the servers' release, and during an upgrade only some servers have the
//! node. Each read may therefore show either tree, unless the servers are known to be newer. If a
//! write shows that the node is missing, the model starts without it.
//!
//! Source: the constructor of `DataTree` in 3.4.14 and 3.5.5.

use super::call::Call;
use zabsim_types::{CONFIG_NODE, ErrorCode, Op, Reply, Zxid};

const SYSTEM_NODE: &str = "/zookeeper";

/// Whether a read's result is correct for a tree without the configuration node. `is_correct` tests
/// a reply against the tree that has the node.
pub(super) fn is_read_without_config(
    op: &Op,
    observed: Result<&Reply, ErrorCode>,
    is_correct: &dyn Fn(&Reply) -> bool,
) -> bool {
    match (op.path().map(|path| &**path), observed) {
        (Some(CONFIG_NODE), Err(ErrorCode::NoNode)) => true,
        (Some(SYSTEM_NODE), Ok(reply)) => is_correct(&with_config_child(reply.clone())),
        _ => false,
    }
}

/// Adds the child `config` to the reply to a read of `/zookeeper`.
fn with_config_child(mut reply: Reply) -> Reply {
    if let Reply::Children { names, .. } = &mut reply {
        names.insert(
            names.partition_point(|it| &**it < "config"),
            "config".into(),
        );
    }
    if let Reply::Data { stat, .. }
    | Reply::Exists { stat }
    | Reply::Acl { stat, .. }
    | Reply::Children {
        stat: Some(stat), ..
    } = &mut reply
    {
        // A child that no transaction created lowers the `cversion`.
        stat.num_children = stat.num_children.wrapping_add(1);
        stat.cversion = stat.cversion.wrapping_sub(1);
    }
    reply
}

/// Whether the result of any write is possible only without the configuration node.
pub(super) fn has_write_without_config(calls: &[Call<'_>]) -> bool {
    let mut writes = calls.iter().filter(|call| call.is_update());
    writes.any(|call| {
        call.observed()
            .is_some_and(|result| is_write_without_config(call.op(), result))
    })
}

fn is_write_without_config(op: &Op, result: Result<&Reply, ErrorCode>) -> bool {
    match (op, op.path().map(|path| &**path), result) {
        (Op::Multi { ops }, _, Ok(Reply::Multi { results })) => {
            std::iter::zip(ops, results).any(|(op, it)| is_write_without_config(op, Ok(it)))
        }
        (Op::Multi { ops }, _, Ok(Reply::MultiFailed { errors })) => {
            std::iter::zip(ops, errors).any(|(op, it)| is_write_without_config(op, Err(*it)))
        }
        (_, _, Ok(Reply::Created { path, .. })) => &**path == CONFIG_NODE,
        (_, Some(CONFIG_NODE), Err(ErrorCode::NoNode)) => true,
        (_, Some(SYSTEM_NODE), Ok(Reply::Set { stat } | Reply::AclSet { stat })) => {
            stat.pzxid == Zxid::ZERO && stat.num_children == 1
        }
        _ => false,
    }
}
