//! A znode: its data, metadata, child names and contribution to the tree's digest.
//!
//! `Stat` follows ZooKeeper (`StatPersisted`, `DataNode.copyStat`). `creates` counts the children
//! ever created, and clients see `cversion = 2 × creates − numChildren`, which equals creates plus
//! deletes. `/zookeeper` and its children are not counted in `creates`, so the root starts with
//! cversion −1.

use crate::encoding::txn::Owner;
use std::collections::BTreeSet;
use std::sync::Arc;
use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};
use zabsim_types::{Acl, Data, Stat, Zxid};

/// A znode. Fields that share a name with a field of [`Stat`] have the same meaning.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Node {
    pub(crate) data: Data,
    pub(crate) czxid: Zxid,
    pub(crate) mzxid: Zxid,
    pub(crate) pzxid: Zxid,
    pub(crate) ctime: i64,
    pub(crate) mtime: i64,
    pub(crate) version: i32,
    /// Number of children ever created, wrapping on overflow. It is the next sequence number.
    pub(crate) creates: i32,
    pub(crate) aversion: i32,
    /// The full ACL. ZooKeeper stores an index into a table instead, which can resolve to the wrong
    /// ACL.
    pub(crate) acl: Acl,
    pub(crate) owner: Owner,
    /// Child names, not full paths. They are shared with getChildren replies.
    pub(crate) children: BTreeSet<Arc<str>>,
    /// The hash of the path and data. It is cached because a parent is rehashed for each child
    /// change, but its data rarely changes.
    content: u64,
    /// This node's contribution to the tree's digest.
    pub(crate) digest: u64,
}

impl Node {
    /// Creates a node as the transaction `zxid` does at time `time_ms`.
    pub(crate) fn new(
        path: &str,
        data: Data,
        acl: Acl,
        owner: Owner,
        zxid: Zxid,
        time_ms: i64,
    ) -> Node {
        let mut node = Node {
            content: content_hash(path, &data),
            data,
            czxid: zxid,
            mzxid: zxid,
            pzxid: zxid,
            ctime: time_ms,
            mtime: time_ms,
            version: 0,
            creates: 0,
            aversion: 0,
            acl,
            owner,
            children: BTreeSet::new(),
            digest: 0,
        };
        node.rehash();
        node
    }

    /// The node's metadata as clients see it.
    pub(crate) fn stat(&self) -> Stat {
        let num_children = self.children.len() as i32;
        Stat {
            czxid: self.czxid,
            mzxid: self.mzxid,
            ctime: self.ctime,
            mtime: self.mtime,
            version: self.version,
            cversion: self.creates.wrapping_mul(2).wrapping_sub(num_children),
            aversion: self.aversion,
            ephemeral_owner: self.owner.session(),
            data_length: self.data.as_ref().map_or(0, |d| d.len() as i32),
            num_children,
            pzxid: self.pzxid,
        }
    }

    /// Replaces the data. The caller must call `rehash` afterward.
    pub(crate) fn set_data(&mut self, path: &str, data: Data) {
        self.content = content_hash(path, &data);
        self.data = data;
    }

    /// Records that a child was created or deleted at `zxid`, after which this node's create count
    /// is `creates`. Replay never lowers the count or `pzxid` (ZOOKEEPER-3125, 3249). The count
    /// wraps, so it is compared by signed distance.
    pub(crate) fn record_child_change(&mut self, creates: i32, zxid: Zxid) {
        if creates.wrapping_sub(self.creates) > 0 {
            self.creates = creates;
        }
        self.pzxid = self.pzxid.max(zxid);
    }

    /// Recomputes `digest` from all replicated fields. Call this after any change to them.
    pub(crate) fn rehash(&mut self) {
        // The owner kind shares a word with the ACL hash, in the low two bits.
        let (owner_kind, owner_word) = match self.owner {
            Owner::Nobody => (0, 0),
            Owner::Session(session) => (1, session.0 as u64),
            Owner::Container => (2, 0),
            Owner::Ttl { ttl_ms } => (3, ttl_ms as u64),
        };
        let words = [
            self.content,
            self.czxid.0,
            self.mzxid.0,
            self.pzxid.0,
            self.ctime as u64,
            self.mtime as u64,
            (self.version as u32 as u64) << 32 | self.creates as u32 as u64,
            self.aversion as u32 as u64,
            owner_kind | acl_hash(&self.acl),
            owner_word,
        ];
        let mut bytes = [0; 80];
        for (chunk, word) in bytes.as_chunks_mut().0.iter_mut().zip(words) {
            *chunk = word.to_le_bytes();
        }
        self.digest = xxh3_64(&bytes);
    }
}

/// Hashes an ACL, leaving the low two bits zero. The open ACL hashes to 0.
fn acl_hash(acl: &Acl) -> u64 {
    if acl.is_open() {
        return 0;
    }
    let hash = acl.entries().iter().fold(1, |seed, entry| {
        let seed = xxh3_64_with_seed(&entry.perms.0.to_le_bytes(), seed);
        let seed = xxh3_64_with_seed(entry.id.scheme.as_bytes(), seed);
        xxh3_64_with_seed(entry.id.id.as_bytes(), seed)
    });
    hash << 2
}

fn content_hash(path: &str, data: &Data) -> u64 {
    let path = xxh3_64(path.as_bytes());
    match data {
        None => path,
        Some(data) => xxh3_64_with_seed(data, path),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::{Perms, SessionId};

    #[test]
    fn the_cversion_in_a_stat_counts_creations_and_deletions() {
        let mut node = Node::new("/a", None, Acl::OPEN, Owner::Nobody, Zxid(1), 0);
        node.creates = 3;
        node.children.insert("x".into());
        assert_eq!(node.stat().cversion, 5, "three creates and two deletes");
    }

    #[test]
    fn child_counters_never_decrease_except_by_wrapping() {
        let mut node = Node::new("/a", None, Acl::OPEN, Owner::Nobody, Zxid(9), 0);
        node.record_child_change(5, Zxid(12));
        node.record_child_change(4, Zxid(11));
        assert_eq!((node.creates, node.pzxid), (5, Zxid(12)));
        node.creates = i32::MAX;
        node.record_child_change(i32::MIN, Zxid(13));
        assert_eq!(node.creates, i32::MIN);
    }

    #[test]
    fn every_replicated_field_is_in_the_digest() {
        let base = Node::new(
            "/a",
            Some(b"x".as_slice().into()),
            Acl::OPEN,
            Owner::Nobody,
            Zxid(1),
            5,
        );
        let changes: [fn(&mut Node); 17] = [
            |n| n.czxid = Zxid(2),
            |n| n.mzxid = Zxid(2),
            |n| n.pzxid = Zxid(2),
            |n| n.ctime = 6,
            |n| n.mtime = 6,
            |n| n.version = 1,
            |n| n.creates = 1,
            |n| n.aversion = 1,
            |n| n.owner = Owner::Session(SessionId(1)),
            |n| n.owner = Owner::Container,
            |n| n.owner = Owner::Ttl { ttl_ms: 0 },
            |n| n.owner = Owner::Ttl { ttl_ms: 1 },
            |n| n.acl = Acl::new(vec![]),
            |n| n.acl = Acl::one(Perms::READ, "world", "anyone"),
            |n| n.acl = Acl::one(Perms::ALL, "ip", "anyone"),
            |n| n.acl = Acl::one(Perms::ALL, "world", "nobody"),
            |n| n.set_data("/a", Some(b"y".as_slice().into())),
        ];
        let mut seen = vec![base.digest];
        for (i, change) in changes.iter().enumerate() {
            let mut node = base.clone();
            change(&mut node);
            node.rehash();
            assert!(!seen.contains(&node.digest), "change {i}");
            seen.push(node.digest);
        }
        let null = Node::new("/a", None, Acl::OPEN, Owner::Nobody, Zxid(1), 5);
        let empty = Node::new(
            "/a",
            Some([].as_slice().into()),
            Acl::OPEN,
            Owner::Nobody,
            Zxid(1),
            5,
        );
        assert_ne!(null.digest, empty.digest);
        let elsewhere = Node::new("/b", None, Acl::OPEN, Owner::Nobody, Zxid(1), 5);
        assert_ne!(null.digest, elsewhere.digest);
    }
}
