//! The routing table of the search cluster application, which its master writes and its checks
//! read.
//!
//! ```
//! use zabsim_types::routing::Routing;
//!
//! let table = Routing::parse(b"nodes 1 2 5; shards 1 2 5 1").expect("the text is valid");
//! assert_eq!(table.nodes, [1, 2, 5]);
//! assert_eq!(table.shards[3], 1);
//! assert_eq!(table.to_string(), "nodes 1 2 5; shards 1 2 5 1");
//! ```

use std::fmt;

/// An assignment of shards to cluster nodes.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Routing {
    /// The nodes of the cluster, in order.
    pub nodes: Vec<u32>,
    /// The node of each shard. Empty if the cluster has no nodes.
    pub shards: Vec<u32>,
}

impl Routing {
    /// Parses the [`Display`](fmt::Display) format. Returns `None` for other data.
    pub fn parse(data: &[u8]) -> Option<Routing> {
        let text = std::str::from_utf8(data).ok()?.strip_prefix("nodes")?;
        let (nodes, shards) = text.split_once("; shards")?;
        let numbers = |text: &str| text.split_whitespace().map(|n| n.parse().ok()).collect();
        let (nodes, shards): (Option<_>, Option<_>) = (numbers(nodes), numbers(shards));
        Some(Routing {
            nodes: nodes?,
            shards: shards?,
        })
    }

    /// The number of shards assigned to `node`.
    pub fn load(&self, node: u32) -> usize {
        self.shards.iter().filter(|owner| **owner == node).count()
    }
}

impl fmt::Display for Routing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("nodes")?;
        self.nodes
            .iter()
            .try_for_each(|node| write!(f, " {node}"))?;
        f.write_str("; shards")?;
        self.shards.iter().try_for_each(|node| write!(f, " {node}"))
    }
}

#[cfg(test)]
mod tests {
    use super::Routing;

    #[test]
    fn an_empty_table_parses_and_other_text_does_not() {
        let empty = Routing::default();
        assert_eq!(Routing::parse(empty.to_string().as_bytes()), Some(empty));
        for other in ["", "nodes 1", "nodes x; shards 1", "nodes 1; shards -1"] {
            assert_eq!(Routing::parse(other.as_bytes()), None, "{other}");
        }
    }
}
