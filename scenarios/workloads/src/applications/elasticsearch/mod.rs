//! A search cluster modeled on Elasticsearch, coordinated through ZooKeeper. Nodes discover each
//! other, a master assigns the shards of an index, and primaries apply document changes.
//!
//! | node | purpose |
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

use crate::{Actor, SessionOver, boxed, unless_session_over};
use std::future::pending;
use std::sync::{Arc, Mutex, PoisonError};
use std::time::Duration;
use zab::InjectedBugs;
use zabsim_client::recipes::config::Config;
use zabsim_client::recipes::group::{Group, Member, Members};
use zabsim_client::recipes::locking_queue::LockingQueue;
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
    let mut node = || Node::for_actor(actor, &routing);
    let (mut writer, mut master, mut member) = (node(), node(), node());
    let primaries: Vec<Node> = (0..writer.shards).map(|_| node()).collect();
    let primaries = primaries.into_iter().zip(0..).map(|(mut node, shard)| {
        boxed(async move {
            // Ignore the error. It means that the session has ended, which the node's other
            // concurrent parts detect too.
            let _: Result<(), SessionOver> = primary::serve(&mut node, shard).await;
        })
    });
    let master = boxed(async {
        let _: Result<(), SessionOver> = master::run_master(&mut master).await;
    });
    let member = boxed(async {
        let _: Result<(), SessionOver> = join(&mut member).await;
    });
    let service = join_all(primaries.chain([master, member]));
    match select(submit_changes(&mut writer), service).await {
        Either::First(outcome) => outcome,
        Either::Second(_) => Err(SessionOver),
    }
}

/// The state of one concurrent part of a cluster node, such as its master or a primary.
struct Node {
    client: Client,
    stream: Stream,
    stopping: Stopping,
    /// The 1-based client number, which identifies the node in the routing table.
    number: u32,
    /// The number of shards in the index.
    shards: u32,
    /// The pause between two steps, as a range in microseconds.
    think_us: (u64, u64),
    /// The time to apply one change, as a range in microseconds.
    work_us: (u64, u64),
    store: Store,
    /// The routing table that this node last read.
    routing: Arc<Mutex<Routing>>,
    bugs: InjectedBugs,
}

impl Node {
    /// Creates the state for one part of the cluster node that `actor` runs, with its own random
    /// stream.
    fn for_actor(actor: &mut Actor, routing: &Arc<Mutex<Routing>>) -> Node {
        Node {
            client: actor.client.clone(),
            stream: Stream::new(actor.stream.next_u64(), streams::ELASTICSEARCH, 0),
            stopping: actor.stopping.clone(),
            number: actor.process,
            shards: actor.workload.keys,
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
        routing.shards.get(shard as usize) == Some(&self.number)
    }
}

/// Joins the cluster and follows the routing table.
async fn join(node: &mut Node) -> Result<(), SessionOver> {
    let (nodes, name) = (Group::new(&node.client, NODES), node.number.to_string());
    // The node is a member until this value is dropped.
    let member = loop {
        match unless_session_over(nodes.join(&name, "").await)? {
            Some(member) => break member,
            None => node.think().await,
        }
    };
    let leave = mark_leaving(node.client.clone(), node.stopping.clone(), &member);
    let (Either::First(outcome) | Either::Second(outcome)) =
        select(leave, follow_routing(node)).await;
    outcome
}

/// Marks the member as leaving after the stop signal, and then waits forever.
async fn mark_leaving(
    client: Client,
    stopping: Stopping,
    member: &Member,
) -> Result<(), SessionOver> {
    while !stopping.is_set() || unless_session_over(member.say(LEAVING).await)?.is_none() {
        client.sleep(POLL_INTERVAL).await;
    }
    pending().await
}

/// Keeps the node's copy of the routing table up to date.
async fn follow_routing(node: &mut Node) -> Result<(), SessionOver> {
    let mut table = Config::new(&node.client, ROUTING);
    loop {
        let Some(data) = unless_session_over(table.next().await)? else {
            node.think().await;
            continue;
        };
        let table = Routing::parse(data.as_deref().unwrap_or_default());
        *node.routing.lock().unwrap_or_else(PoisonError::into_inner) = table.unwrap_or_default();
    }
}

/// Submits document changes until the stop signal. Then waits until all changes are applied and
/// each shard has a primary.
async fn submit_changes(node: &mut Node) -> Result<(), SessionOver> {
    while !node.stopping.is_set() {
        let shard = node.stream.below(u64::from(node.shards));
        let document = node.stream.below(DOCUMENTS_PER_SHARD);
        let operation = if node.stream.per_mille(300) {
            DELETE
        } else {
            "put"
        };
        let queue = format!("{ROOT}/shard-{shard}");
        let change = format!("{queue}/document-{document} {operation}");
        unless_session_over(LockingQueue::new(&node.client, queue).put(change).await)?;
        node.think().await;
    }
    // This node submits nothing more. Other nodes wait for their own remaining changes.
    let mut members = Group::new(&node.client, NODES).members();
    while !is_drained(node, &mut members).await? {
        node.client.sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

/// Whether all queues are empty and each shard has a live primary.
async fn is_drained(node: &Node, members: &mut Members) -> Result<bool, SessionOver> {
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
    let shards = 0..node.shards;
    let queues = shards.clone().map(|shard| format!("{ROOT}/shard-{shard}"));
    let locks = shards.map(|shard| format!("{ROOT}/primary-{shard}"));
    let changes = count_with_children(node, queues).await?;
    let served = count_with_children(node, locks).await?;
    Ok(changes == Some(0) && served == Some(node.shards as usize))
}

/// Counts the `paths` that have children, in one atomic read. Returns `None` if the read fails.
async fn count_with_children(
    node: &Node,
    paths: impl Iterator<Item = String>,
) -> Result<Option<usize>, SessionOver> {
    let reads = paths.fold(MultiRead::new(), MultiRead::get_children);
    let responses = unless_session_over(node.client.multi_read(reads).await)?;
    let has_children = |response: &&OpResult| matches!(response, Ok(Reply::Children { names, .. }) if !names.is_empty());
    Ok(responses.map(|responses| responses.iter().filter(has_children).count()))
}
