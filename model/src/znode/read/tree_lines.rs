//! Reads and writes the *initial tree*: the nodes and sessions that exist before a history starts.
//! The format is one `tree` line, then one `node` line per znode.

use crate::intake::json_error_message;
use crate::reference::{InitialNode, InitialTree, Life};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::io::{self, Write};
use zabsim_types::{Acl, SessionId, Stat, Zxid};

/// The `type` of the line that announces the nodes.
pub(super) const TREE: &str = "tree";

/// The line that starts the initial tree.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct TreeLine {
    time_us: u64,
    r#type: String,
    /// The last transaction that the tree reflects.
    zxid: Zxid,
    /// Each open session with its timeout in milliseconds.
    sessions: Vec<(SessionId, u32)>,
    /// The number of node lines that follow.
    nodes: usize,
}

/// One znode. The keys are few and short because a tree can have millions of these lines.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
struct NodeLine<'a> {
    /// The node's path.
    #[serde(borrow)]
    node: Cow<'a, str>,
    /// The data in Base64, or `None` for null data.
    data: Option<Cow<'a, str>>,
    /// `czxid`, `mzxid` and `pzxid`.
    zxids: [Zxid; 3],
    /// `ctime` and `mtime`.
    times: [i64; 2],
    /// `version`, `aversion` and the next sequence number.
    counters: [i32; 3],
    #[serde(default, skip_serializing_if = "Acl::is_open")]
    acl: Acl,
    /// The session that owns an ephemeral node, or `None` for other nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    owner: Option<SessionId>,
    /// Whether the node is a container or a TTL node, or `None` if it is neither.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    life: Option<Life>,
}

/// Writes the `tree` line and all node lines.
pub(super) fn write(out: &mut dyn Write, tree: &InitialTree) -> io::Result<()> {
    let sessions = tree.sessions().iter();
    let mut line = serde_json::to_vec(&TreeLine {
        time_us: 0,
        r#type: TREE.to_owned(),
        zxid: tree.zxid(),
        sessions: sessions.map(|(id, timeout)| (*id, *timeout)).collect(),
        nodes: tree.nodes().len(),
    })?;
    line.push(b'\n');
    out.write_all(&line)?;
    for node in tree.nodes() {
        line.clear();
        let fields = NodeLine {
            node: Cow::Borrowed(&node.path),
            data: node.data.as_ref().map(|data| STANDARD.encode(data).into()),
            zxids: [node.czxid, node.mzxid, node.pzxid],
            times: [node.ctime, node.mtime],
            counters: [node.version, node.aversion, node.next_sequence],
            acl: node.acl.clone(),
            owner: Some(node.owner).filter(|owner| *owner != SessionId::NONE),
            life: Some(node.life).filter(|life| *life != Life::Unbound),
        };
        serde_json::to_writer(&mut line, &fields)?;
        line.push(b'\n');
        out.write_all(&line)?;
    }
    Ok(())
}

/// A tree whose node lines are being read.
pub(super) struct PartialTree {
    header: TreeLine,
    nodes: Vec<InitialNode>,
}

impl PartialTree {
    /// Parses the `tree` line.
    pub fn begin(text: &str) -> Result<PartialTree, String> {
        let header: TreeLine = serde_json::from_str(text)
            .map_err(|error| format!("invalid initial tree: {}", json_error_message(&error)))?;
        if header.nodes > InitialTree::NODES_MAX {
            return Err(crate::reference::InvalidTree::TooLarge.to_string());
        }
        let nodes = Vec::new();
        Ok(PartialTree { header, nodes })
    }

    /// Parses the next node line.
    pub fn add(&mut self, text: &str) -> Result<(), String> {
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
    pub fn finish(self) -> Result<InitialTree, String> {
        let sessions = self.header.sessions.into_iter().collect();
        InitialTree::new(self.header.zxid, sessions, self.nodes)
            .map_err(|error| format!("invalid initial tree: {error}"))
    }
}
