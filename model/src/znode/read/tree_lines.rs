//! Reads the *initial tree*: the nodes and sessions that exist before a history starts. The format
//! is one `tree` line, then one `node` line per znode.

use crate::intake::json_error_message;
use crate::reference::{InitialNode, InitialTree};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use zabsim_guarantees::history_file::tree_lines::{NodeLine, TreeLine};
use zabsim_types::{Error, Stat, error};

/// A tree whose node lines are being read.
pub(super) struct PartialTree {
    header: TreeLine,
    nodes: Vec<InitialNode>,
}

impl PartialTree {
    /// Parses the `tree` line.
    pub fn begin(text: &str) -> Result<PartialTree, Error> {
        let header: TreeLine = serde_json::from_str(text)
            .map_err(|error| error!("invalid initial tree: {}", json_error_message(&error)))?;
        if header.nodes > InitialTree::NODES_MAX {
            return Err(crate::reference::InvalidTree::TooLarge.to_string().into());
        }
        let nodes = Vec::new();
        Ok(PartialTree { header, nodes })
    }

    /// Parses the next node line.
    pub fn add(&mut self, text: &str) -> Result<(), Error> {
        let (number, count) = (self.nodes.len() + 1, self.header.nodes);
        let invalid =
            |reason: String| format!("invalid initial node {number} of {count}: {reason}");
        let line: NodeLine<'_> =
            serde_json::from_str(text).map_err(|error| invalid(json_error_message(&error)))?;
        let data = line.data.map(|data| STANDARD.decode(&*data)).transpose();
        let data = data.map_err(|error| invalid(format!("`data` is not Base64: {error}")))?;
        let (path, data) = (line.node.into(), data.map(Into::into));
        let mut node = InitialNode::new(path, data, line.acl, &Stat::default());
        [node.czxid, node.mzxid, node.pzxid] = line.zxids;
        [node.ctime, node.mtime] = line.times;
        [node.version, node.aversion, node.next_sequence] = line.counters;
        (node.owner, node.life) = (
            line.owner.unwrap_or_default(),
            line.life.unwrap_or_default(),
        );
        self.nodes.push(node);
        Ok(())
    }

    /// Whether every announced node has been read.
    pub fn is_complete(&self) -> bool {
        self.nodes.len() == self.header.nodes
    }

    /// Validates the nodes and builds the tree.
    pub fn finish(self) -> Result<InitialTree, Error> {
        let sessions = self.header.sessions.into_iter().collect();
        InitialTree::new(self.header.zxid, sessions, self.nodes)
            .map_err(|error| error!("invalid initial tree: {error}"))
    }
}
