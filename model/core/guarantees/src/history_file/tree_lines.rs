//! Writes the *initial tree*: the nodes and sessions that exist before a history starts.
//! The format is one `tree` line, then one `node` line per znode.

use crate::reference::{InitialTree, Life};
use base64::Engine;
use base64::engine::general_purpose::STANDARD;
use serde::{Deserialize, Serialize};
use std::borrow::Cow;
use std::io::{self, Write};
use zabsim_types::{Acl, SessionId, Zxid};

/// The `type` of the line that announces the nodes.
pub const TREE: &str = "tree";

/// The line that starts the initial tree.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct TreeLine {
    time_us: u64,
    r#type: String,
    /// The last transaction that the tree reflects.
    pub zxid: Zxid,
    /// Each open session with its timeout in milliseconds.
    pub sessions: Vec<(SessionId, u32)>,
    /// The number of node lines that follow.
    pub nodes: usize,
}

/// One znode. The keys are few and short because a tree can have millions of these lines.
#[derive(Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct NodeLine<'a> {
    /// The node's path.
    #[serde(borrow)]
    pub node: Cow<'a, str>,
    /// The data in Base64, or `None` for null data.
    pub data: Option<Cow<'a, str>>,
    /// `czxid`, `mzxid` and `pzxid`.
    pub zxids: [Zxid; 3],
    /// `ctime` and `mtime`.
    pub times: [i64; 2],
    /// `version`, `aversion` and the next sequence number.
    pub counters: [i32; 3],
    /// The node's ACL.
    #[serde(default, skip_serializing_if = "Acl::is_open")]
    pub acl: Acl,
    /// The session that owns an ephemeral node, or `None` for other nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<SessionId>,
    /// Whether the node is a container or a TTL node, or `None` if it is neither.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub life: Option<Life>,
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
