//! The document store outside ZooKeeper, like a cluster's shared storage. It fences off superseded
//! primaries and keeps the version of each document, including deleted ones.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};
use zabsim_client::Client;
use zabsim_client::recipes::fenced::{FencedResource, StaleToken};
use zabsim_types::{RecipeEvent, RecipeStep, ZPath, Zxid};

/// The store shared by all nodes of a run. Clones share their state.
#[derive(Clone, Debug, Default)]
pub(crate) struct Store(Arc<Mutex<Contents>>);

#[derive(Debug, Default)]
struct Contents {
    /// The fencing state of each shard, keyed by the path of its lock.
    shards: BTreeMap<ZPath, FencedResource>,
    /// The version of each document, which is the zxid of the last change applied to it.
    versions: BTreeMap<ZPath, Zxid>,
}

/// A write or deletion of one document.
pub(super) struct DocumentChange {
    pub(super) document: ZPath,
    /// The document's version after the change.
    pub(super) version: Zxid,
}

impl Store {
    /// Applies a change if it is newer than the stored version, or regardless if `ignore_version`
    /// is set. `lock_path` identifies the shard, and `term` is the primary's fencing token. Fails
    /// if the store has seen a newer term for that shard.
    pub(super) fn apply(
        &self,
        client: &Client,
        lock_path: &ZPath,
        term: Zxid,
        DocumentChange { document, version }: DocumentChange,
        ignore_version: bool,
    ) -> Result<(), StaleToken> {
        let mut contents = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        let shard = contents.shards.entry(lock_path.clone());
        let shard = shard.or_insert_with(|| FencedResource::new(lock_path.clone()));
        shard.write(client, term)?;
        let newest = contents.versions.entry(document.clone()).or_default();
        if version > *newest || ignore_version {
            *newest = version;
            client.record(RecipeEvent {
                object: document,
                step: RecipeStep::Stored { version },
            });
        }
        Ok(())
    }
}
