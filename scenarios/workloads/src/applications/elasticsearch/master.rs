//! The master. It assigns shards to the live nodes and publishes the cluster's health.

use super::{NODES, NodePart, ROOT, ROUTING, count_with_children, unless_session_over};
use crate::applications::bugs::BreakableRules;
use crate::{ANY_VERSION, SessionOver};
use zabsim_client::recipes::election::Election;
use zabsim_client::recipes::group::{GroupMembership, Members};
use zabsim_client::recipes::ring::Ring;
use zabsim_types::CreateMode;
use zabsim_types::routing::Routing;

/// The routing entry of a shard that has no node yet. Node numbers start at 1.
const UNASSIGNED: u32 = 0;

/// Enters the election and assigns shards while this node is the leader.
pub(super) async fn run_master(part: &mut NodePart) -> Result<(), SessionOver> {
    let name = format!("node {}", part.node_number);
    let election = Election::new(&part.client, format!("{ROOT}/master"), name);
    let mut members = GroupMembership::new(&part.client, NODES).members();
    loop {
        let Some(leadership) = unless_session_over(election.campaign().await)? else {
            part.think().await;
            continue;
        };
        let mut published_count = None;
        while !leadership.is_over() {
            // A disconnected leader may regain its leadership, so it stays in this loop but does no
            // work until it reconnects.
            if leadership.is_certain() {
                update_routing(part, &mut members).await?;
                publish_health(part, &mut published_count).await?;
            }
            part.think().await;
        }
    }
}

/// Writes a new routing table if the membership has changed, conditional on the version that was
/// read.
async fn update_routing(part: &NodePart, members: &mut Members) -> Result<(), SessionOver> {
    if unless_session_over(members.refresh().await)?.is_none() {
        return Ok(());
    }
    let mut nodes: Vec<u32> = members.names().filter_map(|n| n.parse().ok()).collect();
    nodes.sort_unstable();
    let Some((data, stat)) = unless_session_over(part.client.get_data(ROUTING).await)? else {
        let (empty, mode) = (Routing::default().to_string(), CreateMode::Persistent);
        unless_session_over(part.client.create(ROUTING, empty, mode).await)?;
        return Ok(());
    };
    let before = Routing::parse(data.as_deref().unwrap_or_default()).unwrap_or_default();
    let has_new_node = || nodes.iter().any(|id| !before.nodes.contains(id));
    if before.nodes != nodes && (part.bugs.reassigns_lost_shards() || has_new_node()) {
        let table = match part.bugs.moves_few_shards() {
            true => rebalanced(&before, nodes, part.shard_count),
            false => round_robin(nodes, part.shard_count),
        };
        let table = table.to_string();
        unless_session_over(part.client.set_data(ROUTING, table, stat.version).await)?;
    }
    Ok(())
}

/// Returns a balanced routing table for `nodes` that moves the fewest shards. A consistent-hash
/// ring breaks ties between equally loaded nodes, so that every master computes the same table.
fn rebalanced(before: &Routing, nodes: Vec<u32>, shards: u32) -> Routing {
    let mut table = Routing {
        shards: before.shards.clone(),
        nodes,
    };
    if table.nodes.is_empty() {
        table.shards.clear();
        return table;
    }
    let names: Vec<String> = table.nodes.iter().map(u32::to_string).collect();
    let ring = Ring::of(names.iter().map(String::as_str));
    let least_loaded = |table: &Routing, shard: usize| {
        let nodes = ring.members_from(shard as u64);
        let nodes = nodes.filter_map(|node| node.parse().ok());
        nodes.min_by_key(|node| table.load(*node))
    };
    table.shards.resize(shards as usize, UNASSIGNED);
    for shard in 0..table.shards.len() {
        if !table.nodes.contains(&table.shards[shard]) {
            table.shards[shard] = UNASSIGNED;
        }
    }
    for shard in 0..table.shards.len() {
        if table.shards[shard] == UNASSIGNED {
            table.shards[shard] = least_loaded(&table, shard).unwrap_or(UNASSIGNED);
        }
    }
    loop {
        // Move one shard from the most loaded node to the least loaded, until their loads differ by
        // at most one.
        let loads = table.nodes.iter().map(|node| (table.load(*node), *node));
        let (max_load, most_loaded) = loads.max().unwrap_or_default();
        let shard = table.shards.iter().position(|node| *node == most_loaded);
        let Some(shard) = shard else { return table };
        match least_loaded(&table, shard) {
            Some(to) if table.load(to) + 1 < max_load => table.shards[shard] = to,
            _ => return table,
        }
    }
}

/// Assigns shards round-robin. The result is balanced, but a membership change moves nearly all
/// shards.
fn round_robin(nodes: Vec<u32>, shards: u32) -> Routing {
    let count = nodes.len();
    let shards = (0..shards as usize).filter(|_| count > 0);
    Routing {
        shards: shards.map(|shard| nodes[shard % count]).collect(),
        nodes,
    }
}

/// Publishes the number of shards without a primary, unless it equals `published_count`. Then
/// updates `published_count`.
async fn publish_health(
    part: &NodePart,
    published_count: &mut Option<usize>,
) -> Result<(), SessionOver> {
    let locks = (0..part.shard_count).map(|shard| format!("{ROOT}/primary-{shard}"));
    let Some(with_primary) = count_with_children(part, locks).await? else {
        return Ok(());
    };
    let without_primary = part.shard_count as usize - with_primary;
    if *published_count != Some(without_primary) {
        let health = format!("{ROOT}/health");
        let text = format!("{without_primary} shards without a primary");
        let set = part.client.set_data(&*health, &text, ANY_VERSION).await;
        if unless_session_over(set)?.is_none() {
            let mode = CreateMode::Persistent;
            unless_session_over(part.client.create(health, text, mode).await)?;
        }
        *published_count = Some(without_primary);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn rebalancing_moves_only_the_necessary_shards() {
        let three = rebalanced(&Routing::default(), vec![1, 2, 3], 7);
        let loads = |table: &Routing| {
            let mut loads: Vec<usize> = table.nodes.iter().map(|node| table.load(*node)).collect();
            loads.sort_unstable();
            loads
        };
        assert_eq!(loads(&three), [2, 2, 3]);
        let two = rebalanced(&three, vec![1, 3], 7);
        assert_eq!(loads(&two), [3, 4]);
        let four = rebalanced(&two, vec![1, 2, 3, 9], 7);
        assert_eq!(loads(&four), [1, 2, 2, 2]);
        for (before, after) in [(&three, &two), (&two, &four)] {
            for (from, to) in before.shards.iter().zip(&after.shards) {
                let is_move_required = !after.nodes.contains(from) || !before.nodes.contains(to);
                assert!(from == to || is_move_required, "{before} became {after}");
            }
        }
        assert!(rebalanced(&four, Vec::new(), 7).shards.is_empty());
    }
}
