//! Translates between the paths that a client sees and those below its chroot.

use zabsim_types::{CONFIG_NODE, ClientFrame, Op, Reply, ServerFrame, ZPath};

/// Prepends `root` to the paths in a client's frame.
pub(crate) fn add_root(root: &str, frame: &mut ClientFrame) {
    let prepend = |path: &mut ZPath| match &**path {
        "/" => *path = root.into(),
        absolute if absolute.starts_with('/') => *path = format!("{root}{path}").into(),
        // The server would take the empty path for the real root.
        "" => *path = format!("{root}/").into(),
        // A relative path names no node, and gets the same error as without a chroot.
        _ => {}
    };
    match frame {
        // As in the Java client, the ensemble's configuration is visible from any root.
        ClientFrame::Request {
            op: Op::GetData { path, .. },
            ..
        } if &**path == CONFIG_NODE => {}
        ClientFrame::Request { op, .. } => visit_request(op, &prepend),
        ClientFrame::SetWatches {
            data,
            exists,
            child,
            persistent,
            recursive,
            ..
        } => {
            let data = data.iter_mut().filter(|path| &***path != CONFIG_NODE);
            let others = [exists, child, persistent, recursive].into_iter().flatten();
            data.chain(others).for_each(prepend);
        }
        ClientFrame::Connect(_) | ClientFrame::Ping => {}
    }
}

/// Removes `root` from the paths in a server's frame.
pub(crate) fn strip_root(root: &str, frame: &mut ServerFrame) {
    let strip = |path: &mut ZPath| *path = below(root, path).unwrap_or(path).into();
    match frame {
        // The server compares this request's prefix as text.
        ServerFrame::Reply {
            result: Ok(Reply::Ephemerals { paths }),
            ..
        } => {
            *paths = paths
                .iter()
                .filter_map(|path| Some(below(root, path)?.into()))
                .collect();
        }
        ServerFrame::Reply {
            result: Ok(reply), ..
        } => visit_reply(reply, &strip),
        ServerFrame::Event { event, .. } => strip(&mut event.path),
        _ => {}
    }
}

/// Returns `path` as the client sees it, or `None` if it is outside `root`.
fn below<'a>(root: &str, path: &'a str) -> Option<&'a str> {
    match path.strip_prefix(root)? {
        "" => Some("/"),
        rest => rest.starts_with('/').then_some(rest),
    }
}

/// Calls `visit` with each path in `op`.
fn visit_request(op: &mut Op, visit: &dyn Fn(&mut ZPath)) {
    match op {
        // The number becomes the whole name of a child.
        Op::Create { path, mode, .. } if &**path == "/" && mode.is_sequential() => {
            visit(path);
            *path = format!("{path}/").into();
        }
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
        Reply::Multi { results } => results.iter_mut().for_each(|part| visit_reply(part, visit)),
        _ => {}
    }
}
