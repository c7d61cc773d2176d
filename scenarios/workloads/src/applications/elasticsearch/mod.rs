//! A search cluster modeled on Elasticsearch, coordinated through ZooKeeper. Nodes discover each
//! other, a master assigns the shards of an index, and primaries apply document changes.
//!
//! Each client is one *node* of the cluster. A node consists of several concurrent *parts*, which
//! share its session. Nodes coordinate through these znodes:
//!
//! | znode | purpose |
//! | --- | --- |
//! | `/elasticsearch/nodes` | the group of cluster nodes |
//! | `/elasticsearch/master` | the election of the master |
//! | `/elasticsearch/routing` | the assignment of shards to nodes: [`zabsim_types::routing`] |
//! | `/elasticsearch/health` | the number of shards without a primary |
//! | `/elasticsearch/primary-0`, … | a shard's lock, whose fencing token is the primary's term |
//! | `/elasticsearch/shard-0`, … | a locking queue of a shard's document changes |
//!
//! Documents are in a [`Store`] outside ZooKeeper. Each primary applies two changes at a time. The
//! workload's `think` is the pause between changes, and its `hold` is the time to apply one. If
//! changes arrive too fast, the queues do not drain in time and the run is stuck.
//!
//! # Guarantees
//!
//! Each guarantee is followed by the names of the checks that verify it.
//!
//! - **Each term has one master**: `one-leader-per-term`.
//! - **Each shard has at most one primary**, and the store rejects its predecessors:
//!   `mutual-exclusion`, `fencing`. No node stops before it has seen a primary for every shard
//!   (`liveness`).
//! - **No document is lost, and no deleted or replaced document reappears**: `documents`.
//! - **Shards are balanced, and move only when nodes join or leave**: `fair-share`.

mod master;
mod primary;
mod store;

pub(crate) use store::Store;

use crate::{Actor, SessionOver, boxed_part, unless_session_over};
use std::future::pending;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use zab::InjectedBugs;
use zabsim_client::recipes::group::{GroupMember, GroupMembership, Members};
use zabsim_client::recipes::locking_queue::LockingQueue;
use zabsim_client::recipes::node_cache::NodeCache;
use zabsim_client::{Client, Either, MultiRead, join_all, select};
use zabsim_simulator::{Stopping, Stream};
use zabsim_support::streams;
use zabsim_types::routing::Routing;
use zabsim_types::{OpResult, Reply};

const ROOT: &str = "/elasticsearch";
const NODES: &str = "/elasticsearch/nodes";
const ROUTING: &str = "/elasticsearch/routing";

/// The number of documents in each shard. It is small so that changes conflict.
const DOCUMENTS_PER_SHARD: u64 = 3;

/// The data that a cluster node writes to its group membership znode once it has stopped submitting
/// changes.
const LEAVING: &str = "leaving";

/// The word that marks a change as a deletion.
const DELETE: &str = "delete";

/// How often a node polls its local state and checks whether it is done.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Runs a cluster node for one session, or until all changes are applied after the stop signal.
pub(crate) async fn elasticsearch(actor: &mut Actor) -> Result<(), SessionOver> {
    let routing = Arc::default();
    let mut new_part = || NodePart::for_actor(actor, &routing);
    let (mut writer, mut master, mut member) = (new_part(), new_part(), new_part());
    let primaries: Vec<NodePart> = (0..writer.shard_count).map(|_| new_part()).collect();
    let primaries = primaries
        .into_iter()
        .zip(0..)
        .map(|(mut part, shard)| boxed_part(async move { primary::serve(&mut part, shard).await }));
    let master = boxed_part(master::run_master(&mut master));
    let member = boxed_part(join_cluster(&mut member));
    let service = join_all(primaries.chain([master, member]));
    match select(submit_changes(&mut writer), service).await {
        Either::First(outcome) => outcome,
        Either::Second(_) => Err(SessionOver),
    }
}

/// One part of a node, such as its master or a primary.
struct NodePart {
    client: Client,
    stream: Stream,
    stopping: Stopping,
    /// The 1-based client number, which identifies the node in the routing table.
    node_number: u32,
    /// The number of shards in the index.
    shard_count: u32,
    /// The pause between two steps, as a range in microseconds.
    think_us: (u64, u64),
    /// The time to apply one change, as a range in microseconds.
    work_us: (u64, u64),
    store: Store,
    /// The routing table that this node last read.
    routing: Arc<Mutex<Routing>>,
    bugs: InjectedBugs,
}

impl NodePart {
    /// Creates one part of the node that `actor` runs, with its own random stream.
    fn for_actor(actor: &mut Actor, routing: &Arc<Mutex<Routing>>) -> NodePart {
        NodePart {
            client: actor.client.clone(),
            stream: Stream::new(actor.stream.next_u64(), streams::ELASTICSEARCH, 0),
            stopping: actor.stopping.clone(),
            node_number: actor.client_number,
            shard_count: actor.workload.keys,
            think_us: actor.workload.think_us,
            work_us: actor.workload.hold_us,
            store: actor.external_resources.store.clone(),
            routing: routing.clone(),
            bugs: actor.bugs,
        }
    }

    /// Sleeps for the workload's random pause between two steps.
    async fn think(&mut self) {
        let micros = self.stream.range(self.think_us);
        self.client.sleep(Duration::from_micros(micros)).await;
    }

    /// Whether the last known routing table assigns `shard` to this node.
    fn owns_shard(&self, shard: u32) -> bool {
        let routing = self.routing.lock().unwrap_or_else(PoisonError::into_inner);
        routing.shards.get(shard as usize) == Some(&self.node_number)
    }
}

/// Joins the cluster and follows the routing table.
async fn join_cluster(part: &mut NodePart) -> Result<(), SessionOver> {
    let (nodes, name) = (
        GroupMembership::new(&part.client, NODES),
        part.node_number.to_string(),
    );
    // The node is a member until this value is dropped.
    let member = loop {
        match unless_session_over(nodes.join(&name, "").await)? {
            Some(member) => break member,
            None => part.think().await,
        }
    };
    let leave = mark_leaving(part.client.clone(), part.stopping.clone(), &member);
    let (Either::First(outcome) | Either::Second(outcome)) =
        select(leave, follow_routing(part)).await;
    outcome
}

/// Marks the member as leaving after the stop signal, and then waits forever.
async fn mark_leaving(
    client: Client,
    stopping: Stopping,
    member: &GroupMember,
) -> Result<(), SessionOver> {
    while !stopping.is_set() || unless_session_over(member.set_data(LEAVING).await)?.is_none() {
        client.sleep(POLL_INTERVAL).await;
    }
    pending().await
}

/// Keeps the node's copy of the routing table up to date.
async fn follow_routing(part: &mut NodePart) -> Result<(), SessionOver> {
    let mut table = NodeCache::new(&part.client, ROUTING);
    loop {
        let Some(data) = unless_session_over(table.next().await)? else {
            part.think().await;
            continue;
        };
        let table = Routing::parse(data.as_deref().unwrap_or_default());
        *part.routing.lock().unwrap_or_else(PoisonError::into_inner) = table.unwrap_or_default();
    }
}

/// Submits document changes until the stop signal. Then waits until all changes are applied and
/// each shard has a primary.
async fn submit_changes(part: &mut NodePart) -> Result<(), SessionOver> {
    while !part.stopping.is_set() {
        let shard = part.stream.below(u64::from(part.shard_count));
        let document = part.stream.below(DOCUMENTS_PER_SHARD);
        let operation = if part.stream.per_mille(300) {
            DELETE
        } else {
            "put"
        };
        let queue = format!("{ROOT}/shard-{shard}");
        let change = format!("{queue}/document-{document} {operation}");
        unless_session_over(LockingQueue::new(&part.client, queue).put(change).await)?;
        part.think().await;
    }
    // This node submits nothing more. Other nodes wait for their own remaining changes.
    let mut members = GroupMembership::new(&part.client, NODES).members();
    while !is_drained(part, &mut members).await? {
        part.client.sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Whether all queues are empty and each shard has a live primary.
async fn is_drained(part: &NodePart, members: &mut Members) -> Result<bool, SessionOver> {
    if unless_session_over(members.refresh().await)?.is_none() {
        return Ok(false);
    }
    // Wait until every member is marked as leaving. A crashed node is never marked, so this also
    // waits for that node's session to expire. Until then, the crashed node's locks would count as
    // live primaries.
    let mut status = members.iter().map(|(_, status)| status.as_deref());
    if !status.all(|status| status == Some(LEAVING.as_bytes())) {
        return Ok(false);
    }
    let shards = 0..part.shard_count;
    let queues = shards.clone().map(|shard| format!("{ROOT}/shard-{shard}"));
    let locks = shards.map(|shard| format!("{ROOT}/primary-{shard}"));
    let nonempty_queues = count_with_children(part, queues).await?;
    let held_locks = count_with_children(part, locks).await?;
    Ok(nonempty_queues == Some(0) && held_locks == Some(part.shard_count as usize))
}

/// Counts the `paths` that have children, in one atomic read. Returns `None` if the read fails.
async fn count_with_children(
    part: &NodePart,
    paths: impl Iterator<Item = String>,
) -> Result<Option<usize>, SessionOver> {
    let reads = paths.fold(MultiRead::new(), MultiRead::get_children);
    let responses = unless_session_over(part.client.multi_read(reads).await)?;
    let has_children = |response: &&OpResult| matches!(response, Ok(Reply::Children { names, .. }) if !names.is_empty());
    Ok(responses.map(|responses| responses.iter().filter(has_children).count()))
}
