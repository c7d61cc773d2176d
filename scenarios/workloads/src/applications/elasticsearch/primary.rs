//! The primary of a shard. It applies document changes while its node is assigned the shard and
//! holds the shard's lock.
//!
//! Two changes are applied concurrently, so a newer change may finish first. Each change therefore
//! has a version, which lets the store ignore an older change that arrives late.

use super::{Node, POLL_INTERVAL, ROOT, unless_session_over};
use crate::SessionOver;
use crate::applications::bugs::BreakableRules;
use std::time::Duration;
use zabsim_client::recipes::lock::{Guard, Lock};
use zabsim_client::recipes::locking_queue::{Claimed, LockingQueue};
use zabsim_client::{Either, join, select};
use zabsim_simulator::Stream;
use zabsim_support::streams;
use zabsim_types::{ZPath, Zxid};

/// How long a primary waits for a change before it checks that it still owns the shard.
const WAIT_TIMEOUT: Duration = Duration::from_millis(500);

/// Acts as the primary whenever the shard is assigned to this node.
pub(super) async fn serve(node: &mut Node, shard: u32) -> Result<(), SessionOver> {
    let lock = Lock::new(&node.client, format!("{ROOT}/primary-{shard}"));
    let queue = LockingQueue::new(&node.client, format!("{ROOT}/shard-{shard}"));
    loop {
        if !node.owns_shard(shard) {
            node.client.sleep(POLL_INTERVAL).await;
            continue;
        }
        // The previous primary releases the lock when it sees the new assignment, or loses it with
        // its session.
        let Some(guard) = unless_session_over(lock.acquire().await)? else {
            node.think().await;
            continue;
        };
        let seeds = (node.stream.next_u64(), node.stream.next_u64());
        let one = apply_changes(node, shard, (&lock, &guard), &queue, seeds.0);
        let other = apply_changes(node, shard, (&lock, &guard), &queue, seeds.1);
        let (one, other) = join(one, other).await;
        one.and(other)?;
        unless_session_over(guard.release().await)?;
    }
}

/// Applies changes from `queue` one at a time for as long as this node is the primary. `guard`
/// represents this node's ownership of the shard's `lock`.
async fn apply_changes(
    node: &Node,
    shard: u32,
    (lock, guard): (&Lock, &Guard),
    queue: &LockingQueue,
    seed: u64,
) -> Result<(), SessionOver> {
    let mut stream = Stream::new(seed, streams::PRIMARY, 0);
    while node.owns_shard(shard) && guard.is_certain() {
        let claimed = match select(queue.claim(), node.client.sleep(WAIT_TIMEOUT)).await {
            Either::First(claimed) => unless_session_over(claimed)?,
            Either::Second(()) => None,
        };
        let Some(change) = claimed else { continue };
        let work = Duration::from_micros(stream.range(node.work_us));
        if !node.bugs.stores_before_removing() {
            let versioned_document = document_and_version(&change);
            unless_session_over(change.done().await)?;
            node.client.sleep(work).await;
            // The change has already left the queue, so it is lost if the store rejects it.
            let _ = store_change(node, lock, guard, versioned_document);
            continue;
        }
        let lost = select(guard.lost(), node.client.sleep(work)).await;
        // Stop if the lock is in doubt. One primary in four continues anyway, like a process that
        // was paused just before acting.
        if matches!(lost, Either::First(())) && !stream.per_mille(250) {
            continue;
        }
        if store_change(node, lock, guard, document_and_version(&change)) {
            unless_session_over(change.done().await)?;
        }
    }
    Ok(())
}

/// Returns the document and the version of a change.
fn document_and_version(change: &Claimed) -> (ZPath, Zxid) {
    let text = String::from_utf8_lossy(change.data().as_deref().unwrap_or_default());
    let document = text.split(' ').next().unwrap_or_default();
    (document.into(), change.id())
}

/// Applies a change. Returns false if the store rejected the primary's term as stale.
fn store_change(node: &Node, lock: &Lock, guard: &Guard, change: (ZPath, Zxid)) -> bool {
    let ignore_version = !node.bugs.compares_document_versions();
    let term = (lock.path(), guard.token());
    node.store
        .change(&node.client, term, change, ignore_version)
        .is_ok()
}
