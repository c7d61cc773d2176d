//! Hashes the model's state, so that the search for a log can recognize a state that it has already
//! reached by another path.

use super::model::Model;
use super::tree::{Node, WordHasher};
use std::hash::{Hash, Hasher};
use zabsim_types::ZPath;

impl Model {
    /// An order-independent hash of the nodes and sessions. It excludes the last zxid.
    pub fn digest(&self) -> u64 {
        let one = |(path, node): (&ZPath, &Node)| {
            let mut hasher = WordHasher::default();
            path.hash(&mut hasher);
            node.hash(&mut hasher);
            hasher.finish()
        };
        let sessions = self.sessions.keys().map(|session| session.0 as u64);
        let nodes = self.nodes.in_any_order().map(one);
        nodes.chain(sessions).fold(0, u64::wrapping_add)
    }
}

impl Hash for Node {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (&self.data, &self.children, self.owner, &self.acl).hash(state);
        (self.czxid, self.mzxid, self.pzxid, self.ctime, self.mtime).hash(state);
        (self.version, self.aversion, self.creates, self.life).hash(state);
        self.last_ephemeral_cleanup.hash(state);
        for (replaced, list) in &self.former_acls {
            (replaced, list).hash(state);
        }
    }
}
