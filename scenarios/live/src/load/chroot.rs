//! Confines a load test to a new subtree, so that it neither reads nor changes existing nodes.

use crate::load::session::Session;
use std::collections::BTreeMap;
use std::net::SocketAddr;
use zabsim_model::{InitialNode, InitialTree};
use zabsim_types::{Acl, CreateMode, Error, Op, Reply, ZPath, error};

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
