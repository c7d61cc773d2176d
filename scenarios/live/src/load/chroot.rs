//! Confines a load test to a new subtree, so that it neither reads nor changes existing nodes.

use crate::load::session::Session;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use zabsim_model::{InitialNode, InitialTree};
use zabsim_types::{Acl, ClientFrame, CreateMode, Error, Op, Reply, ServerFrame, ZPath, error};

/// A node that the clients and their history see as the root.
#[derive(Clone, Debug)]
#[non_exhaustive]
pub struct Chroot {
    /// The node's path on the servers.
    pub path: ZPath,
    /// The tree that the clients start from.
    pub tree: InitialTree,
}

/// Creates a chroot if the servers have ever had nodes. Returns `None` for unused servers. Stops
/// waiting for a server once `is_over` returns true.
pub fn chroot_if_used(
    servers: &[SocketAddr],
    is_over: &dyn Fn() -> bool,
) -> Result<Option<Chroot>, Error> {
    let mut session = Session::open(servers, is_over)?;
    let chroot = create(&mut session);
    session.close();
    chroot
}

/// Implements [`chroot_if_used`] on an open session.
fn create(session: &mut Session) -> Result<Option<Chroot>, Error> {
    let mut call = |op: Op| {
        let result = session.call(&[op])?.remove(0);
        result.map_err(|error| {
            error!("cannot prepare a node for the test: {error}")
                .hint("check that the root's ACL allows reading and creating")
        })
    };
    let exists = |path| Op::Exists { path, watch: false };
    let create = |path: &str, mode| Op::Create {
        path: path.into(),
        data: Some([].into()),
        mode,
        with_stat: false,
        acl: Acl::OPEN,
    };
    // On unused servers, the root's children have never changed, and `zookeeper` is its only child.
    let root = call(exists("/".into()))?;
    if root
        .stat()
        .is_some_and(|it| it.pzxid.0 == 0 && it.num_children <= 1)
    {
        return Ok(None);
    }
    let created = call(create("/zabsim-load-", CreateMode::PersistentSequential))?;
    let Reply::Created { path, .. } = created else {
        return Err(error!("unexpected response to a create: {created:?}"));
    };
    // Every ZooKeeper root has the child `zookeeper`, and the clients see the new node as their
    // root.
    call(create(&format!("{path}/zookeeper"), CreateMode::Persistent))?;
    let stat = call(exists(path.clone()))?
        .stat()
        .copied()
        .unwrap_or_default();
    let root = InitialNode::new("/".into(), Some([].into()), Acl::OPEN, &stat);
    let tree = InitialTree::new(session.zxid, BTreeMap::new(), vec![root]);
    let tree = tree.map_err(|error| error.to_string())?;
    Ok(Some(Chroot { path, tree }))
}

/// Prepends `root` to the paths in a client's frame.
pub(crate) fn add_root(root: &str, frame: &mut ClientFrame) {
    let prepend = |path: &mut ZPath| match &**path {
        "/" => *path = root.into(),
        _ => *path = format!("{root}{path}").into(),
    };
    match frame {
        ClientFrame::Request { op, .. } => visit_request(op, &prepend),
        ClientFrame::SetWatches {
            data,
            exists,
            child,
            persistent,
            recursive,
            ..
        } => {
            let lists = [data, exists, child, persistent, recursive];
            lists.into_iter().flatten().for_each(prepend);
        }
        ClientFrame::Connect(_) | ClientFrame::Ping => {}
    }
}

/// Removes `root` from the paths in a server's frame.
pub(crate) fn strip_root(root: &str, frame: &mut ServerFrame) {
    let strip = |path: &mut ZPath| match path.strip_prefix(root) {
        Some("") => *path = "/".into(),
        Some(rest) => *path = rest.into(),
        None => {}
    };
    match frame {
        ServerFrame::Reply {
            result: Ok(reply), ..
        } => visit_reply(reply, &strip),
        ServerFrame::Event { event, .. } => strip(&mut event.path),
        _ => {}
    }
}

/// Calls `visit` with each path in `op`.
fn visit_request(op: &mut Op, visit: &dyn Fn(&mut ZPath)) {
    match op {
        Op::Create { path, .. }
        | Op::Delete { path, .. }
        | Op::DeleteContainer { path }
        | Op::SetData { path, .. }
        | Op::SetAcl { path, .. }
        | Op::Check { path, .. }
        | Op::GetData { path, .. }
        | Op::Exists { path, .. }
        | Op::GetChildren { path, .. }
        | Op::GetAcl { path }
        | Op::GetAllChildrenNumber { path }
        | Op::GetEphemerals { prefix: path }
        | Op::Sync { path, .. }
        | Op::AddWatch { path, .. }
        | Op::RemoveWatches { path, .. }
        | Op::CheckWatches { path, .. } => visit(path),
        Op::Multi { ops } | Op::MultiRead { ops } => {
            ops.iter_mut().for_each(|op| visit_request(op, visit));
        }
        Op::CloseSession | Op::AddAuth { .. } | Op::WhoAmI | Op::Reconfig { .. } => {}
    }
}

/// Calls `visit` with each path in `reply`.
fn visit_reply(reply: &mut Reply, visit: &dyn Fn(&mut ZPath)) {
    match reply {
        Reply::Created { path, .. } | Reply::Synced { path } => visit(path),
        Reply::Ephemerals { paths } => paths.iter_mut().for_each(visit),
        Reply::Multi { results } => results.iter_mut().for_each(|it| visit_reply(it, visit)),
        _ => {}
    }
}
