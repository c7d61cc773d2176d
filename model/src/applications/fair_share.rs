//! Fair share: shards are spread evenly over a cluster's nodes, and move only when necessary.
//!
//! A [`Routing`] table assigns each shard to a cluster node. In each table in the committed log,
//! the nodes' shard counts differ by at most one. Between consecutive tables, a shard moves only
//! from a node that left or to a node that joined. A failure therefore moves only the failed node's
//! shards.
//!
//! Source: Karger et al., "Consistent hashing and random trees" (STOC'97), monotonicity; Mirrokni,
//! Thorup and Zadimoghaddam, "Consistent hashing with bounded loads" (SODA'18).

use crate::TxnKind;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::cause::Diagnosis;
use zabsim_types::routing::Routing;
use zabsim_types::{Zxid, diagnosis};

pub(super) const CHECK: Check = Check {
    name: "fair-share",
    about: "Shards are balanced across a cluster's nodes, and rebalancing moves only those that \
            must move.",
    run,
};

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    let replay = evidence.completed_replay()?;
    let mut finding = evidence.finding();
    let mut tables: Lookup<&str, Routing> = Lookup::new();
    for txn in &replay.witness.txns {
        let (TxnKind::Create { path, data, .. } | TxnKind::SetData { path, data }) = &txn.what
        else {
            continue;
        };
        let Some(table) = Routing::parse(data.as_deref().unwrap_or_default()) else {
            continue;
        };
        let previous = tables.insert(path, table.clone()).or_else(|| {
            let mut nodes = replay.starting.in_any_order().iter();
            let node = nodes.find(|node| node.path == *path)?;
            Routing::parse(node.data.as_deref().unwrap_or_default())
        });
        let previous = previous.unwrap_or_default();
        finding.examined += 1;
        if let Some(reason) =
            find_imbalance(&table).or_else(|| find_needless_move(&previous, &table))
        {
            let zxid: Zxid = txn.zxid;
            finding.fail(evidence.seen(zxid), || {
                reason
                    .map_message(|reason| {
                        format!(
                            "{path} changed from \"{previous}\" to \"{table}\" at {zxid}: {reason}"
                        )
                    })
                    .about((path, zxid))
            });
        }
    }
    Ok(finding.with_detail("shard tables".into()))
}

/// Returns a violation if a shard is on a non-member, or if two nodes' shard counts differ by more
/// than one.
fn find_imbalance(table: &Routing) -> Option<Diagnosis> {
    let loads = table.nodes.iter().map(|node| (table.load(*node), *node));
    let (max_load, busiest_node) = loads.clone().max()?;
    let (min_load, idlest_node) = loads.min()?;
    let non_member = table.shards.iter().find(|node| !table.nodes.contains(node));
    match non_member {
        Some(node) => Some(diagnosis!(
            ShardOnUnknownNode,
            "node {node} is not a member"
        )),
        None if max_load > min_load + 1 => Some(diagnosis!(
            UnbalancedShards,
            "node {busiest_node} has {max_load} shards, and node {idlest_node} has {min_load}"
        )),
        None => None,
    }
}

/// Returns a violation if a shard moved between two nodes that are members of both tables.
fn find_needless_move(previous: &Routing, table: &Routing) -> Option<Diagnosis> {
    let shards = previous.shards.iter().zip(&table.shards).enumerate();
    let mut needless = shards.filter(|(_, (from, to))| {
        from != to && table.nodes.contains(from) && previous.nodes.contains(to)
    });
    let (shard, (from, to)) = needless.next()?;
    Some(diagnosis!(
        ShardMovedNeedlessly,
        "shard {shard} moved from node {from} to node {to}, although neither node joined or left"
    ))
}

#[cfg(test)]
mod tests {
    use crate::applications::testing::{TestEnsemble, create, report, set};

    /// Writes `tables` in order. Returns whether the check passes, and the report's detail.
    fn run_check(tables: &[&str]) -> (bool, String) {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/routing"));
        for table in tables {
            ensemble.execute(1, set("/routing", table));
        }
        let report = report(&ensemble.finish(), "fair-share");
        assert_eq!(report.examined, tables.len() as u64);
        (report.ok(), report.detail)
    }

    #[test]
    fn shards_move_only_when_a_node_joins_or_leaves() {
        let first = "nodes 1 2; shards 1 2 1 2";
        assert!(run_check(&[first, "nodes 1 2 3; shards 1 2 3 2"]).0);
        assert!(run_check(&[first, "nodes 2; shards 2 2 2 2", first]).0);
        let (_, reason) = run_check(&[first, "nodes 1 2 3; shards 2 1 3 2"]);
        assert!(
            reason.contains("shard 0 moved from node 1 to node 2"),
            "{reason}"
        );
    }

    #[test]
    fn unbalanced_shards_are_found() {
        let (_, reason) = run_check(&["nodes 1 2; shards 1 1 1 2"]);
        assert!(
            reason.contains("node 1 has 3 shards, and node 2 has 1"),
            "{reason}"
        );
        assert!(
            run_check(&["nodes 1 2; shards 1 3"])
                .1
                .contains("node 3 is not a member")
        );
    }
}
