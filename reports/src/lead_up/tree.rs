//! Queries the znodes as they were at the violation.

use super::run::Run;
use zabsim_types::cause::Code;
use zabsim_types::recording::Znode;
use zabsim_types::{Zxid, parent_of};

/// The maximum number of children that are listed if a znode has too many.
const CHILDREN_MAX: usize = 4;

/// Returns the last incarnation of `path` that was created before the violation, if there is one.
pub(super) fn latest_node<'a>(run: &'a Run<'_>, path: &str) -> Option<&'a Znode> {
    let mut nodes = run.recording.znodes.iter().rev();
    let horizon = run.horizon?;
    nodes.find(|node| &*node.path == path && created(node).is_some_and(|zxid| zxid <= horizon))
}

/// The zxid of the transaction that created `node`, or `None` if no value of it is recorded.
pub(super) fn created(node: &Znode) -> Option<Zxid> {
    node.values.first().map(|(zxid, _)| *zxid)
}

/// Whether `node` existed at the violation.
pub(super) fn exists(run: &Run<'_>, node: &Znode) -> bool {
    let is_past = |zxid| Some(zxid) <= run.horizon;
    created(node).is_some_and(is_past) && !node.deleted.is_some_and(is_past)
}

/// Returns the children of `path` at the violation, starting with the oldest.
pub(super) fn children<'a>(run: &'a Run<'_>, path: &str) -> Vec<&'a Znode> {
    let nodes = run.recording.znodes.iter();
    nodes
        .filter(|it| parent_of(&it.path) == Some(path) && exists(run, it))
        .collect()
}

/// The name of the program or client whose session committed `zxid`, if it is known.
pub(super) fn author(run: &Run<'_>, zxid: Zxid) -> Option<String> {
    run.session_owner(run.history.txn(zxid)?.session)
}

/// Returns the oldest children of the znode that has too many, if that is the violation.
pub(super) fn surplus_children<'a>(run: &'a Run<'_>) -> impl Iterator<Item = &'a Znode> {
    let path = run
        .shown
        .paths
        .first()
        .filter(|_| run.cause.code == Code::TooManyChildren);
    path.into_iter()
        .flat_map(|it| children(run, it))
        .take(CHILDREN_MAX)
}

/// Returns the names of the programs that created the [`surplus_children`].
pub(super) fn creators_of_surplus(run: &Run<'_>) -> Vec<String> {
    surplus_children(run)
        .filter_map(|it| author(run, created(it)?))
        .collect()
}
