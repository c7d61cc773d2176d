//! Reads a tree from a TOML file with a line `"/path" = "data"` for each node.

use super::reader::not_toml;
use std::collections::BTreeMap;
use std::path::Path;
use toml::{Table, Value};
use zabsim_model::{InitialNode, InitialTree};
use zabsim_store::read_bounded;
use zabsim_types::text::quoted;
use zabsim_types::{Acl, CONFIG_NODE, Data, Error, Stat, ZPath, Zxid, error, parent_of, validate};

/// Maximum size of the file, and of all paths and data in the tree, in bytes.
const BYTES_MAX: usize = 128 << 20;

/// Maximum number of nodes, including parents that the file does not list.
const NODES_MAX: usize = 2_000_000;

/// Size of a create request without its path and data, in bytes.
const CREATE_BYTES: usize = 47;

/// Nodes that the servers create themselves.
pub const SYSTEM_NODES: [&str; 4] = ["/", "/zookeeper", "/zookeeper/quota", CONFIG_NODE];

/// The data of each node by path. Every node's parent is included, unless it is a system node.
pub type Nodes = BTreeMap<ZPath, Data>;

/// Reads the file. `frame_bytes_max` is the size of the largest request that the servers accept.
pub fn read(file: &Path, frame_bytes_max: usize) -> Result<Nodes, Error> {
    let nodes =
        read_bounded(file, BYTES_MAX as u64, "tree").and_then(|text| parse(&text, frame_bytes_max));
    nodes.map_err(|reason| reason.within(file.display()))
}

fn parse(text: &str, frame_bytes_max: usize) -> Result<Nodes, Error> {
    let with_syntax = |reason: String| {
        error!("{reason}\nhint: write one line \"/path\" = \"data\" for each node")
    };
    let table: Table = (text.parse()).map_err(|error| {
        let at = toml::de::Error::span(&error).map_or(0, |span| span.start);
        let newlines = text.bytes().take(at).filter(|byte| *byte == b'\n').count();
        with_syntax(format!("line {}: {}", newlines + 1, not_toml(text, &error)))
    })?;
    let (mut nodes, mut bytes) = (Nodes::new(), 0);
    for (path, data) in table {
        validate(&path)
            .map_err(|reason| with_syntax(format!("invalid path {}: {reason}", quoted(&path))))?;
        let Value::String(data) = data else {
            let found = data.type_str();
            return Err(with_syntax(format!(
                "{} must be a string, not {found}",
                quoted(&path)
            )));
        };
        if path == CONFIG_NODE {
            return Err(error!("{CONFIG_NODE} is written by the servers").hint("remove that line"));
        }
        let max_bytes = frame_bytes_max - CREATE_BYTES;
        if path.len() + data.len() > max_bytes {
            return Err(error!(
                "{} has {} bytes of data; path and data may have {max_bytes} together",
                quoted(&path),
                data.len()
            )
            .hint("raise frame_bytes_max in the scenario"));
        }
        bytes += path.len() + data.len();
        nodes.insert(path.as_str().into(), Some(data.as_bytes().into()));
        for parent in std::iter::successors(parent_of(&path), |path| parent_of(path)) {
            let is_known =
                parent.is_empty() || SYSTEM_NODES.contains(&parent) || nodes.contains_key(parent);
            if is_known || bytes > BYTES_MAX {
                break;
            }
            bytes += parent.len();
            nodes.insert(parent.into(), None);
        }
        if nodes.len() > NODES_MAX || bytes > BYTES_MAX {
            return Err(error!(
                "the tree exceeds the limit of {NODES_MAX} nodes or {} MiB of paths and data, \
                 counting parents that are not listed",
                BYTES_MAX >> 20
            )
            .hint("use a smaller tree"));
        }
    }
    Ok(nodes)
}

/// Converts the nodes to a tree that a single transaction created.
pub(super) fn to_initial_tree(mut nodes: Nodes) -> Result<InitialTree, Error> {
    let mut children = BTreeMap::<ZPath, i32>::new();
    for path in nodes
        .keys()
        .filter(|path| !SYSTEM_NODES.contains(&&***path))
    {
        *children
            .entry(parent_of(path).unwrap_or("/").into())
            .or_default() += 1;
    }
    // A system node is listed only if it has children, because it must count them.
    for parent in children.keys() {
        nodes
            .entry(parent.clone())
            .or_insert_with(|| Some([].into()));
    }
    let zxid = Zxid::new(1, 1);
    let convert = |(path, data): (ZPath, Data)| {
        let czxid = if SYSTEM_NODES.contains(&&*path) {
            Zxid::ZERO
        } else {
            zxid
        };
        let stat = Stat {
            czxid,
            mzxid: czxid,
            pzxid: zxid,
            ..Stat::default()
        };
        let mut node = InitialNode::new(path, data, Acl::OPEN, &stat);
        node.next_sequence = children.get(&node.path).copied().unwrap_or(0);
        node
    };
    let nodes = nodes.into_iter().map(convert).collect();
    InitialTree::new(zxid, BTreeMap::new(), nodes).map_err(|error| error!("{error}"))
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::FRAME_BYTES_MAX;

    #[test]
    fn a_tree_file_maps_paths_to_data() {
        let parse = |text| parse(text, FRAME_BYTES_MAX);
        let nodes = parse("\"/a\" = \"x\"\n\"/a/b\" = \"\"\n").expect("the input is valid");
        assert_eq!(nodes["/a"].as_deref(), Some(&b"x"[..]));
        assert_eq!(nodes["/a/b"].as_deref(), Some(&b""[..]));
        for bad in ["a = \"x\"", "\"/a/\" = \"x\"", "\"/a\" = 1", "/a"] {
            parse(bad).expect_err(bad);
        }
    }

    /// A real server accepts 1,048,526 bytes of data for `/a`.
    #[test]
    fn nodes_above_the_frame_limit_are_rejected() {
        let parse_node =
            |bytes, limit| parse(&format!("\"/a\" = \"{}\"\n", "x".repeat(bytes)), limit);
        parse_node(1_048_526, FRAME_BYTES_MAX).expect("the node is within the limit");
        let reason =
            parse_node(1_048_527, FRAME_BYTES_MAX).expect_err("the node exceeds the limit");
        assert!(
            reason.to_string().contains("1048527 bytes of data"),
            "{reason}"
        );
        parse_node(1_048_527, 2 * FRAME_BYTES_MAX).expect("the limit was raised");
    }

    #[test]
    fn unlisted_parents_are_added_and_count_toward_the_limit() {
        let nodes =
            parse("'/a/b/c' = 'x'\n'/a-b' = 'y'", FRAME_BYTES_MAX).expect("the tree is valid");
        let paths: Vec<&str> = nodes.keys().map(|path| &**path).collect();
        assert_eq!(paths, ["/a", "/a-b", "/a/b", "/a/b/c"]);
        let deep = format!("'{}' = ''", "/a".repeat(20_000));
        let reason = parse(&deep, FRAME_BYTES_MAX).expect_err("its parents take 400 MB");
        assert!(reason.to_string().contains("128 MiB"), "{reason}");
    }
}
