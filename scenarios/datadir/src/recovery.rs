//! Rebuilds a server's tree from its newest snapshot and the logs after it.
//!
//! A real server skips a damaged snapshot and ignores a truncated last record. Here both are
//! errors, so that an incomplete copy of a directory is not mistaken for the server's state.

use crate::database::Database;
use crate::log::Records;
use crate::{Directory, Error, snapshot};
use zabsim_model::InitialTree;
use zabsim_types::Zxid;

/// The state that a server would have after a restart.
#[derive(Debug)]
#[non_exhaustive]
pub struct Recovered {
    /// The nodes and sessions, without `/zookeeper/config`.
    pub tree: InitialTree,
    /// Reasons why the tree may lack committed transactions, each followed by a hint.
    pub warnings: Vec<String>,
}

/// Loads the newest snapshot of `directory` and replays the later transactions.
pub fn recover(directory: &Directory) -> Result<Recovered, Error> {
    let (mut db, start) = load_snapshot(directory)?;
    let (mut last, mut gap) = (start, None);
    // The last log that starts at or before the snapshot may continue past it.
    let later = directory.logs.partition_point(|log| log.zxid <= start);
    for log in &directory.logs[later.saturating_sub(1)..] {
        for record in Records::new(&log.read()?) {
            let (_, txn) = record.map_err(|damage| Error::Log {
                file: log.path.clone(),
                damage,
            })?;
            if txn.zxid <= start {
                continue;
            }
            if first_missing(last, txn.zxid).is_some() {
                if directory.snapshots.is_empty() && last == start {
                    return Err(Error::NoSnapshot(directory.path.clone(), txn.zxid.0));
                }
                gap.get_or_insert((last, txn.zxid));
            }
            db.apply(&txn);
            last = last.max(txn.zxid);
        }
    }
    let name = directory.path.display();
    let mut warnings = Vec::from_iter(gap.map(|(before, after)| {
        format!(
            "{name}: the log skips from zxid {:#x} to {:#x}, so the tree lacks transactions\n\
             hint: compare the servers' directories with `zabsim inspect`",
            before.0, after.0
        )
    }));
    if directory.logs.is_empty() {
        warnings.push(format!(
            "{name}: no transaction log found, so the tree lacks all changes after the snapshot\n\
             hint: pass a directory that contains both dataDir and dataLogDir"
        ));
    }
    let tree = into_tree(directory, db, last)?;
    Ok(Recovered { tree, warnings })
}

/// The first zxid that must exist between two consecutive entries of a log, or `None` if `after`
/// can directly follow `before`. If `after` is in a later epoch, only that epoch's zxids count,
/// because the last zxid of an earlier epoch is unknown.
pub(crate) fn first_missing(before: Zxid, after: Zxid) -> Option<Zxid> {
    let next = Zxid(before.0.saturating_add(1)).max(Zxid::new(after.epoch(), 1));
    (next < after).then_some(next)
}

/// Loads the newest snapshot, and also returns its zxid. Without a snapshot, returns the database
/// of a server that has never run.
fn load_snapshot(directory: &Directory) -> Result<(Database, Zxid), Error> {
    let Some(newest) = directory.snapshots.last() else {
        return Ok((Database::empty(), Zxid::ZERO));
    };
    let mut db = Database::default();
    let mut is_too_large = false;
    let mut count = 0;
    let sessions = snapshot::parse(&newest.read()?, &mut |node| {
        count += 1;
        is_too_large = count > InitialTree::NODES_MAX;
        db.add_stored(node)
    });
    db.sessions = sessions.map_err(|damage| match is_too_large {
        true => Error::Tree(newest.path.clone(), zabsim_model::InvalidTree::TooLarge),
        false => Error::Snapshot {
            file: newest.path.clone(),
            damage,
        },
    })?;
    Ok((db, newest.zxid))
}

/// Converts the database to a tree at the zxid `last`. Fails if a node's ACL is still unknown.
fn into_tree(directory: &Directory, db: Database, last: Zxid) -> Result<InitialTree, Error> {
    let (sessions, nodes) = db.finish(last);
    if let Some(stored) = nodes.iter().find(|stored| !stored.has_acl) {
        return Err(Error::MissingAcl {
            directory: directory.path.clone(),
            path: stored.node.path.to_string(),
        });
    }
    let nodes = nodes.into_iter().map(|stored| stored.node).collect();
    InitialTree::new(last, sessions, nodes)
        .map_err(|invalid| Error::Tree(directory.path.clone(), invalid))
}
