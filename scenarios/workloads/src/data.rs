//! Data workloads: registers, a watched configuration, queues, counters and transactions.

use super::{ANY_VERSION, Actor, SessionOver, unless_session_over};
use std::time::Duration;
use zabsim_client::recipes::atomic_long::DistributedAtomicLong;
use zabsim_client::recipes::id_generator::IdGenerator;
use zabsim_client::recipes::locking_queue::LockingQueue;
use zabsim_client::recipes::priority_queue::PriorityQueue;
use zabsim_client::recipes::queue::Queue;
use zabsim_client::recipes::two_phase_commit::TwoPhaseCommit;
use zabsim_client::{Client, ClientError, Either, select};
use zabsim_types::{CreateMode, ZPath};

/// Reads and writes a few nodes that all clients share.
pub(super) async fn registers(actor: &mut Actor) -> Result<(), SessionOver> {
    create_nodes(actor, "/registers", "/registers/r").await?;
    while !actor.stopping.is_set() {
        let path = actor.random_path("/registers/r");
        match actor.stream.below(10) {
            0..=2 => {
                let value = actor.unique_value();
                let outcome = actor.client.set_data(path, value, ANY_VERSION).await;
                unless_session_over(outcome)?;
            }
            3..=4 => compare_and_set(actor, path).await?,
            5..=6 => {
                let outcome = actor.client.get_data(path).await;
                unless_session_over(outcome)?;
            }
            _ => {
                let outcome = actor.client.sync(path.clone(), actor.workload.sync).await;
                if unless_session_over(outcome)?.is_some() {
                    let outcome = actor.client.get_data(path).await;
                    unless_session_over(outcome)?;
                }
            }
        }
        actor.think().await;
    }
    Ok(())
}

/// Reads `path`, and writes a new value conditional on the version that it read.
async fn compare_and_set(actor: &mut Actor, path: ZPath) -> Result<(), SessionOver> {
    let outcome = actor.client.get_data(path.clone()).await;
    if let Some((_, stat)) = unless_session_over(outcome)? {
        let value = actor.unique_value();
        let outcome = actor.client.set_data(path, value, stat.version).await;
        unless_session_over(outcome)?;
    }
    Ok(())
}

/// Creates `directory` and one node per workload key, named `prefix` followed by the key. Nodes
/// that another client has already created are left unchanged.
pub(super) async fn create_nodes(
    actor: &mut Actor,
    directory: &'static str,
    prefix: &'static str,
) -> Result<(), SessionOver> {
    let outcome = actor.client.ensure_path(directory).await;
    unless_session_over(outcome)?;
    for key in 0..actor.workload.keys {
        let path = actor.numbered_path(prefix, key);
        let outcome = actor.client.create(path, "0", CreateMode::Persistent).await;
        unless_session_over(outcome)?;
    }
    Ok(())
}

/// How long a watcher waits for a notification before it reads again.
const WAIT_TIMEOUT: Duration = Duration::from_secs(2);

/// One client in three writes configuration nodes, and the others watch them.
pub(super) async fn config(actor: &mut Actor) -> Result<(), SessionOver> {
    create_nodes(actor, "/config", "/config/c").await?;
    let is_writer = actor.client_number.is_multiple_of(3);
    while !actor.stopping.is_set() {
        let path = actor.random_path("/config/c");
        if is_writer {
            let value = actor.unique_value();
            let outcome = actor.client.set_data(path, value, ANY_VERSION).await;
            unless_session_over(outcome)?;
        } else {
            let outcome = actor.client.get_data_watch(path).await;
            if let Some((_, watch)) = unless_session_over(outcome)? {
                select(watch, actor.deadline(WAIT_TIMEOUT)).await;
            }
        }
        actor.think().await;
    }
    Ok(())
}

/// Puts elements on shared queues and takes them off.
pub(super) async fn queue(actor: &mut Actor) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        let path = actor.random_path("/queues/q");
        let queue = Queue::new(&actor.client, path);
        if actor.stream.per_mille(500) {
            let value = actor.unique_value();
            let outcome = queue.put(value).await;
            unless_session_over(outcome)?;
        } else {
            // Use a timeout, because every client may be waiting on an empty queue.
            let taken = select(queue.take(), actor.deadline(WAIT_TIMEOUT)).await;
            if let Either::First(outcome) = taken {
                unless_session_over(outcome)?;
            }
        }
        actor.think().await;
    }
    if actor.varies(500) {
        let path = actor.random_path("/queues/q");
        let queue = Queue::new(&actor.client, path.clone());
        await_consumption(&actor.client, path, || queue.take()).await?;
    }
    Ok(())
}

/// The first timeout in [`await_consumption`]. It is short, because another client may have emptied
/// the queue. The timeout doubles each time it expires, so that an attempt eventually completes
/// even on a slow network.
const FIRST_CONSUME_TIMEOUT: Duration = Duration::from_secs(1);

/// Calls `consume` until some element has left the queue at `path`, or the service rejects a call.
/// Call this function after the stop signal.
///
/// If a queue recipe never delivers an element, this wait makes the run stuck. The workloads' other
/// waits cannot expose such a bug, because they give up after a timeout.
async fn await_consumption<T, Consumed: Future<Output = Result<T, ClientError>>>(
    client: &Client,
    path: ZPath,
    consume: impl Fn() -> Consumed,
) -> Result<(), SessionOver> {
    let (mut first_listing, mut timeout) = (None, FIRST_CONSUME_TIMEOUT);
    while let Some(elements) = unless_session_over(client.get_children(path.clone()).await)? {
        let initial = first_listing.get_or_insert_with(|| elements.clone());
        if initial.is_empty() || initial.iter().any(|name| !elements.contains(name)) {
            break;
        }
        match select(consume(), client.sleep(timeout)).await {
            Either::First(Err(ClientError::Service(_))) => break,
            Either::First(outcome) => drop(unless_session_over(outcome)?),
            Either::Second(()) => timeout *= 2,
        }
    }
    Ok(())
}

/// Claims queue elements, processes them for a while and usually removes them.
pub(super) async fn locking_queue(actor: &mut Actor) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        let path = actor.random_path("/locking-queues/q");
        let queue = LockingQueue::new(&actor.client, path);
        if actor.stream.per_mille(500) {
            let value = actor.unique_value();
            let outcome = queue.put(value).await;
            unless_session_over(outcome)?;
        } else {
            let claimed = select(queue.claim(), actor.deadline(WAIT_TIMEOUT)).await;
            if let Either::First(outcome) = claimed
                && let Some(element) = unless_session_over(outcome)?
            {
                let work = Duration::from_micros(actor.stream.range(actor.workload.hold_us));
                let lost = select(element.lost(), actor.client.sleep(work)).await;
                // Give the element back if the claim is in doubt, and sometimes at random.
                if matches!(lost, Either::Second(())) && actor.stream.per_mille(800) {
                    let outcome = element.done().await;
                    unless_session_over(outcome)?;
                }
            }
        }
        actor.think().await;
    }
    if actor.varies(500) {
        let path = actor.random_path("/locking-queues/q");
        let queue = LockingQueue::new(&actor.client, path.clone());
        await_consumption(&actor.client, path, || async {
            queue.claim().await?.done().await
        })
        .await?;
    }
    Ok(())
}

/// Updates shared counters by addition and by compare-and-set.
pub(super) async fn counter(actor: &mut Actor) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        let path = actor.random_path("/counters/c");
        let counter = DistributedAtomicLong::new(&actor.client, path);
        let by = actor.stream.range((1, 9)) as i64;
        if actor.stream.per_mille(800) {
            let outcome = counter.add(by).await;
            unless_session_over(outcome)?;
        } else {
            let outcome = counter.get().await;
            if let Some(value) = unless_session_over(outcome)? {
                let outcome = counter.compare_and_set(value, value - by).await;
                unless_session_over(outcome)?;
            }
        }
        actor.think().await;
    }
    Ok(())
}

/// Uses priority queues with ranks from 8 to 11, so that both one-digit and two-digit ranks occur.
pub(super) async fn priority_queue(actor: &mut Actor) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        let path = actor.random_path("/priority-queues/q");
        let queue = PriorityQueue::new(&actor.client, path);
        if actor.stream.per_mille(550) {
            let (rank, value) = (actor.stream.range((8, 11)) as u32, actor.unique_value());
            let outcome = queue.put(rank, value).await;
            unless_session_over(outcome)?;
        } else {
            let taken = select(queue.take(), actor.deadline(WAIT_TIMEOUT)).await;
            if let Either::First(outcome) = taken {
                unless_session_over(outcome)?;
            }
        }
        actor.think().await;
    }
    if actor.varies(500) {
        let path = actor.random_path("/priority-queues/q");
        let queue = PriorityQueue::new(&actor.client, path.clone());
        await_consumption(&actor.client, path, || queue.take()).await?;
    }
    Ok(())
}

/// The number of IDs that a client reserves at a time.
const BLOCK_SIZE: u32 = 3;

/// The number of clients that allocate blocks. Later clients allocate single IDs, which must also
/// increase across generators.
const CLIENTS_WITH_BLOCKS: u32 = 9;

/// Allocates unique numbers from a shared generator.
pub(super) async fn numbers(actor: &mut Actor) -> Result<(), SessionOver> {
    let path = actor.random_path("/numbers/n");
    let block_size = match actor.client_number > CLIENTS_WITH_BLOCKS {
        true => 1,
        false => BLOCK_SIZE,
    };
    let mut numbers = IdGenerator::new(&actor.client, path, block_size);
    while !actor.stopping.is_set() {
        let outcome = numbers.next().await;
        unless_session_over(outcome)?;
        actor.think().await;
    }
    Ok(())
}

/// Runs a sequence of atomic commitments. The first three clients vote, and every client waits for
/// each outcome.
pub(super) async fn commitment(actor: &mut Actor) -> Result<(), SessionOver> {
    const VOTERS: [&str; 3] = ["one", "two", "three"];
    while !actor.stopping.is_set() {
        let number = actor.transaction_number;
        let path = format!("/transactions/t{number}");
        let transaction = TwoPhaseCommit::new(&actor.client, path, VOTERS);
        let outcome = transaction.begin().await;
        unless_session_over(outcome)?;
        if let Some(voter) = VOTERS.get(actor.client_number as usize - 1) {
            // The vote is deterministic, so that a client that repeats this transaction in a new
            // session casts the same vote.
            let yes = !(number + u64::from(actor.client_number)).is_multiple_of(10);
            let outcome = transaction.vote(voter, yes).await;
            unless_session_over(outcome)?;
        }
        let outcome = match select(transaction.outcome(), actor.deadline(WAIT_TIMEOUT)).await {
            Either::First(outcome) => outcome,
            Either::Second(()) => transaction.give_up().await,
        };
        unless_session_over(outcome)?;
        actor.transaction_number += 1;
        actor.think().await;
    }
    Ok(())
}
