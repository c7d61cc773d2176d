//! **Listings**: what a server reports to operators is correct. At the end of a run, each
//! up-to-date server lists exactly the nodes and ephemerals that the committed transactions
//! produce, and no watch of a closed connection.
//!
//! Other checks miss these errors. Digests show only that the servers agree, clients read only part
//! of the tree, and a leaked watch appears in no history.
//!
//! Source: ZooKeeper's four-letter words `dump`, `wchc` and `mntr`.

use super::CheckId::Listings as ID;
use super::check_log::CheckLog;
use super::client_connections::ClientConnections;
use super::ephemeral_owners::EphemeralOwners;
use std::collections::BTreeSet;
use zabsim_server::{Monitor, TxnBody};
use zabsim_types::facts::Subject;
use zabsim_types::{ServerId, ZPath, diagnosis};

pub(super) const NAME: &str = "listings";
pub(super) const ABOUT: &str = "at the end of a run, a server lists exactly the committed nodes \
     and ephemeral nodes, and no watch of a closed connection.";

/// The nodes that exist before any transaction.
const BUILT_IN: [&str; 4] = ["/", "/zookeeper", "/zookeeper/config", "/zookeeper/quota"];

/// The tree that every up-to-date server must list at the end of the run.
#[derive(Clone)]
pub(super) struct Listings {
    /// The nodes that exist after all committed transactions.
    nodes: BTreeSet<ZPath>,
}

impl Listings {
    pub(super) fn new() -> Listings {
        Listings {
            nodes: BUILT_IN.map(ZPath::from).into(),
        }
    }

    /// Adds the nodes of an initial tree.
    pub(super) fn add_initial(&mut self, paths: impl Iterator<Item = ZPath>) {
        self.nodes.append(&mut paths.collect());
    }

    /// Applies a newly committed transaction to the expected nodes.
    pub(super) fn on_commit(&mut self, body: &TxnBody) {
        match body {
            TxnBody::Create { path, .. } => drop(self.nodes.insert(path.clone())),
            TxnBody::Delete { path } => drop(self.nodes.remove(path)),
            TxnBody::CloseSession { ephemerals } => {
                for path in ephemerals {
                    self.nodes.remove(path);
                }
            }
            TxnBody::Multi(parts) => parts.iter().for_each(|part| self.on_commit(part)),
            TxnBody::CreateSession { .. }
            | TxnBody::SetData { .. }
            | TxnBody::SetAcl { .. }
            | TxnBody::Reconfig { .. }
            | TxnBody::Check { .. }
            | TxnBody::Error(_) => {}
        }
    }

    /// Checks the listing of a server that has applied every commit.
    pub(super) fn at_end(
        &self,
        check_log: &mut CheckLog,
        (owners, connections): (&EphemeralOwners, &ClientConnections),
        server: ServerId,
        listed: &Monitor,
    ) {
        let nodes: BTreeSet<&ZPath> = listed.paths.iter().collect();
        check_listing(
            check_log,
            server,
            "nodes",
            &nodes,
            &self.nodes.iter().collect(),
            |path| format!("the node {path}"),
        );
        let ephemerals = (listed.ephemerals.iter())
            .flat_map(|(session, paths)| paths.iter().map(move |path| (path, session)));
        let (ephemerals, committed) = (ephemerals.collect(), owners.all().collect());
        check_listing(
            check_log,
            server,
            "ephemerals",
            &ephemerals,
            &committed,
            |(path, session)| format!("the ephemeral node {path} of session {session}"),
        );
        for (conn, paths) in &listed.watches {
            check_log.require(ID, connections.get(*conn).is_some(), || {
                let path = paths.first().map_or("", |path| path);
                diagnosis!(
                    WatchOfClosedConnection,
                    "{server} keeps a watch on {path} for a closed connection"
                )
                .about((server, paths.first()))
            });
        }
    }
}

/// Checks that the entries that `server` has `listed` equal the `committed` ones. `listing` names
/// the kind of entry, and `name` describes one entry for the violation's message.
fn check_listing<T: Ord + Subject>(
    check_log: &mut CheckLog,
    server: ServerId,
    listing: &str,
    listed: &BTreeSet<T>,
    committed: &BTreeSet<T>,
    name: impl Fn(&T) -> String,
) {
    check_log.count_evaluation(ID);
    if let Some(mismatch) = listed.symmetric_difference(committed).next() {
        check_log.violate(ID, || match listed.contains(mismatch) {
            true => diagnosis!(
                ExtraEntry,
                "{server} lists {}, which does not exist according to the committed log",
                name(mismatch)
            )
            .about((server, mismatch))
            .with("listing", listing),
            false => diagnosis!(
                MissingEntry,
                "{server} does not list {}, which is committed",
                name(mismatch)
            )
            .about((server, mismatch))
            .with("listing", listing),
        });
    }
}
