//! The nodes that exist before the first client connects, from a TOML file that `--tree` names.

pub(crate) use zabsim_format::format::tree_file::SYSTEM_NODES;

use std::collections::BTreeMap;
use std::path::Path;
use zabsim_format::format::tree_file;
use zabsim_types::{Data, Error, ZPath};

/// The data of each node by path. Every node's parent is included, unless it is a system node.
pub type Nodes = BTreeMap<ZPath, Data>;

/// Reads the file. `frame_bytes_max` is the size of the largest request that the servers accept.
pub fn read(file: &Path, frame_bytes_max: usize) -> Result<Nodes, Error> {
    tree_file::read(file, frame_bytes_max)
}

/// Approximately how many bytes loading `nodes` adds to the record of a run.
pub fn record_bytes(nodes: &Nodes) -> u64 {
    // Each create is stored as an input, as a request in the history, and as a result.
    let node_bytes = |data: &Data| 900 + 8 * data.as_ref().map_or(0, |data| data.len() as u64);
    nodes.values().map(node_bytes).sum()
}
