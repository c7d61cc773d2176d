//! Reads the tree of a live ensemble, so that a recorded history can start from it.

use crate::load::session::{Secure, Session};
use std::net::SocketAddr;
use zabsim_model::{InitialNode, InitialTree, InvalidTree, Life};
use zabsim_types::{CONFIG_NODE, Error, ErrorCode, Op, Reply, SessionId, ZPath, Zxid, error};

/// The maximum number of times that the tree is read while it keeps changing.
const ATTEMPTS_MAX: usize = 4;

/// Reads every node without modifying any. Returns `None` if the root never had a child.
///
/// ZooKeeper has no atomic read of a tree. The result is consistent if no transaction commits
/// during the walk, or if two consecutive walks agree.
pub fn read_tree(
    servers: &[SocketAddr],
    secure: Secure<'_>,
    is_over: &dyn Fn() -> bool,
) -> Result<Option<InitialTree>, Error> {
    let mut session = Session::open_with(servers, secure, is_over)?;
    let tree = read_stable(&mut session, is_over);
    session.close();
    let is_used = |tree: &InitialTree| {
        tree.nodes()
            .iter()
            .any(|it| it.czxid > Zxid::ZERO || it.pzxid > Zxid::ZERO)
    };
    tree.map(|tree| Some(tree).filter(is_used))
}

/// Walks the tree until a walk is consistent. Fails after [`ATTEMPTS_MAX`] walks.
fn read_stable(session: &mut Session, is_over: &dyn Fn() -> bool) -> Result<InitialTree, Error> {
    let mut previous = None;
    for _ in 0..ATTEMPTS_MAX {
        let zxid = session.sync()?;
        let nodes = walk(session, is_over)?;
        let is_stable = session.zxid == zxid || previous == nodes;
        match nodes {
            Some(nodes) if is_stable => {
                let owners = nodes.iter().map(|node| (node.owner, 0));
                let sessions = owners.filter(|(id, _)| *id != SessionId::NONE).collect();
                return InitialTree::new(zxid, sessions, nodes).map_err(|error| error!("{error}"));
            }
            nodes => previous = nodes,
        }
    }
    Err(error!("the servers' tree keeps changing")
        .hint("stop all writers, start the recording, and then connect them through the proxy"))
}

/// Reads all nodes, parents first. Returns `None` if one was deleted in the meantime.
fn walk(
    session: &mut Session,
    is_over: &dyn Fn() -> bool,
) -> Result<Option<Vec<InitialNode>>, Error> {
    let (mut paths, mut nodes) = (vec![ZPath::from("/")], Vec::new());
    while nodes.len() < paths.len() {
        if is_over() {
            return Err("interrupted while reading the servers' tree".into());
        }
        if paths.len() > InitialTree::NODES_MAX {
            return Err(InvalidTree::TooLarge.to_string().into());
        }
        let batch: Vec<ZPath> = paths[nodes.len()..].iter().take(1_000).cloned().collect();
        let ops: Vec<Op> = batch.iter().flat_map(read_requests).collect();
        for (path, results) in batch.into_iter().zip(session.call(&ops)?.chunks(3)) {
            let (data, stat, acl, names) = match results {
                [
                    Ok(Reply::Data { data, stat }),
                    Ok(Reply::Acl { acl, .. }),
                    Ok(Reply::Children { names, .. }),
                ] => (data, stat, acl, names),
                _ if results.contains(&Err(ErrorCode::NoNode)) => return Ok(None),
                _ => return Err(unreadable(&path).into()),
            };
            // The server masks digests as `user:x` for a client without the ADMIN permission. The
            // real ACL is then unknown.
            if acl.entries().iter().any(|it| it.id.id.ends_with(":x")) {
                return Err(unreadable(&path).into());
            }
            let prefix = path.trim_end_matches('/');
            paths.extend(
                names
                    .iter()
                    .map(|name| ZPath::from(format!("{prefix}/{name}"))),
            );
            let mut node = InitialNode::new(path, data.clone(), acl.clone(), stat);
            // A `Stat` does not show whether a node is a container, which the server deletes once
            // it is empty. Treat every node that has ever had a child as a container, so that the
            // checker accepts such a deletion.
            if node.czxid > Zxid::ZERO && node.next_sequence > 0 {
                node.life = Life::Container;
            }
            // Each server sets the configuration node's `mtime` from its own clock, so the servers
            // disagree on the value. Do not record it.
            if &*node.path == CONFIG_NODE {
                node.mtime = 0;
            }
            nodes.push(node);
        }
    }
    Ok(Some(nodes))
}

/// Returns the requests that read a node's data, ACL and children, in that order.
fn read_requests(path: &ZPath) -> [Op; 3] {
    let (watch, with_stat) = (false, false);
    let [one, two, three] = [(); 3].map(|()| path.clone());
    [
        Op::GetData { path: one, watch },
        Op::GetAcl { path: two },
        Op::GetChildren {
            path: three,
            watch,
            with_stat,
        },
    ]
}

/// Returns the error for a node whose ACL prevents reading it.
fn unreadable(path: &str) -> String {
    error!("the ACL of {path:?} does not allow reading the node and its ACL")
        .hint("pass a current copy of a server's data directory with --tree")
        .to_string()
}

/// Returns the servers' last committed zxid. This function opens a session to find it. Unless the
/// servers use local sessions, opening the session is itself a transaction, which the result
/// includes.
pub fn last_zxid(
    servers: &[SocketAddr],
    secure: Secure<'_>,
    is_over: &dyn Fn() -> bool,
) -> Result<Zxid, Error> {
    let mut session = Session::open_with(servers, secure, is_over)?;
    let zxid = session.sync()?;
    session.close();
    Ok(zxid)
}
