//! The nodes of the reference model's tree, and the hasher for digests of that tree.

use std::collections::BTreeSet;
use std::hash::Hasher;
use std::sync::Arc;
use zabsim_collections::Lookup;
pub use zabsim_types::committed_log::Life;
use zabsim_types::{Acl, Data, SessionId, Stat, ZPath, Zxid};

/// A znode. Fields that share a name with a field of `Stat` have the same meaning.
#[derive(Clone, PartialEq, Debug)]
pub(crate) struct Node {
    pub data: Data,
    pub children: BTreeSet<Arc<str>>,
    /// The session that owns an ephemeral node, or `SessionId::NONE`.
    pub owner: SessionId,
    pub czxid: Zxid,
    pub mzxid: Zxid,
    pub pzxid: Zxid,
    pub ctime: i64,
    pub mtime: i64,
    pub version: i32,
    pub aversion: i32,
    /// The number of children ever created. It numbers sequential children, and `Stat::cversion`
    /// derives from it.
    pub creates: i32,
    pub life: Life,
    pub acl: Acl,
    /// The node's earlier ACLs, oldest first, each with the zxid that replaced it. A leader that
    /// has not applied that zxid yet checks writes against the earlier ACL.
    pub former_acls: Vec<(Zxid, Acl)>,
    /// The last closeSession that deleted children of this node, or zero.
    pub last_ephemeral_cleanup: Zxid,
}

impl Node {
    pub fn new(data: Data, owner: SessionId, zxid: Zxid, time_ms: i64) -> Node {
        Node {
            data,
            children: BTreeSet::new(),
            owner,
            czxid: zxid,
            mzxid: zxid,
            pzxid: zxid,
            ctime: time_ms,
            mtime: time_ms,
            version: 0,
            aversion: 0,
            creates: 0,
            life: Life::Unbound,
            acl: Acl::OPEN,
            former_acls: Vec::new(),
            last_ephemeral_cleanup: Zxid::ZERO,
        }
    }

    /// The ACL at zxid `state`, or the current one for `None`.
    pub fn acl_at(&self, state: Option<Zxid>) -> &Acl {
        let Some(state) = state else {
            return &self.acl;
        };
        let former = self.former_acls.iter();
        let mut replaced_later = former.filter(|(replaced, _)| *replaced > state);
        replaced_later.next().map_or(&self.acl, |(_, acl)| acl)
    }

    /// Whether a leader that has applied up to `state` considers the node nonempty. `None` is the
    /// current state. The leader counts a closing session's ephemerals until it applies the close.
    pub fn has_children_at(&self, state: Option<Zxid>) -> bool {
        !self.children.is_empty() || state.is_some_and(|state| self.last_ephemeral_cleanup > state)
    }

    pub fn stat(&self) -> Stat {
        let num_children = self.children.len() as i32;
        Stat {
            czxid: self.czxid,
            mzxid: self.mzxid,
            ctime: self.ctime,
            mtime: self.mtime,
            version: self.version,
            // The number of child creates plus deletes, computed as in ZooKeeper. `/` and
            // `/zookeeper` start with children that were never counted as creates, so their
            // cversion starts below zero.
            cversion: self.creates.wrapping_mul(2).wrapping_sub(num_children),
            aversion: self.aversion,
            ephemeral_owner: self.owner,
            data_length: self.data.as_ref().map_or(0, |bytes| bytes.len() as i32),
            num_children,
            pzxid: self.pzxid,
        }
    }
}

/// The nodes by path.
pub(crate) type Nodes = Lookup<ZPath, Node>;

/// A deterministic, nonlinear hash for state digests, which reads 8-byte words. A digest
/// is the sum of all node hashes. With a linear hash, that sum would not change if two nodes
/// swapped a field.
#[derive(Clone)]
pub struct WordHasher(u64);

impl Default for WordHasher {
    fn default() -> WordHasher {
        WordHasher(0xcbf2_9ce4_8422_2325)
    }
}

impl WordHasher {
    fn mix(&mut self, word: u64) {
        self.0 = (self.0 ^ word).wrapping_mul(0x9e37_79b9_7f4a_7c15);
        self.0 ^= self.0 >> 29;
    }
}

impl Hasher for WordHasher {
    fn write(&mut self, bytes: &[u8]) {
        let (words, rest) = bytes.as_chunks::<8>();
        for word in words {
            self.mix(u64::from_le_bytes(*word));
        }
        let mut last = [0; 8];
        last[..rest.len()].copy_from_slice(rest);
        self.mix(u64::from_le_bytes(last));
    }

    fn write_u64(&mut self, word: u64) {
        self.mix(word);
    }

    fn finish(&self) -> u64 {
        self.0
    }
}
