//! The primary of a shard. It applies document changes while its node is assigned the shard and
//! holds the shard's lock.
//!
//! Two changes are applied concurrently, so a newer change may finish first. Each change therefore
//! has a version, which lets the store ignore an older change that arrives late.

use super::store::DocumentChange;
use super::{NodePart, POLL_INTERVAL, ROOT, unless_session_over};
use crate::SessionOver;
use crate::applications::bugs::BreakableRules;
use std::time::Duration;
use zabsim_client::recipes::lock::{Guard, Lock};
use zabsim_client::recipes::locking_queue::{Claimed, LockingQueue};
use zabsim_client::{Either, join, select};
use zabsim_simulator::Stream;
use zabsim_support::streams;

/// How long a primary waits for a change before it checks that it still owns the shard.
const WAIT_TIMEOUT: Duration = Duration::from_millis(500);

/// Acts as the primary whenever the shard is assigned to this node.
pub(super) async fn serve(part: &mut NodePart, shard: u32) -> Result<(), SessionOver> {
    let lock = Lock::new(&part.client, format!("{ROOT}/primary-{shard}"));
    let queue = LockingQueue::new(&part.client, format!("{ROOT}/shard-{shard}"));
    loop {
        if !part.owns_shard(shard) {
            part.client.sleep(POLL_INTERVAL).await;
            continue;
        }
        // The previous primary releases the lock when it sees the new assignment, or loses it with
        // its session.
        let Some(guard) = unless_session_over(lock.acquire().await)? else {
            part.think().await;
            continue;
        };
        let (seed, other_seed) = (part.stream.next_u64(), part.stream.next_u64());
        let one = apply_changes(part, shard, &lock, &guard, &queue, seed);
        let other = apply_changes(part, shard, &lock, &guard, &queue, other_seed);
        let (one, other) = join(one, other).await;
        one.and(other)?;
        unless_session_over(guard.release().await)?;
    }
}

/// Applies changes from `queue` one at a time for as long as this node is the primary. `guard`
/// represents this node's ownership of the shard's `lock`.
async fn apply_changes(
    part: &NodePart,
    shard: u32,
    lock: &Lock,
    guard: &Guard,
    queue: &LockingQueue,
    seed: u64,
) -> Result<(), SessionOver> {
    let mut stream = Stream::new(seed, streams::PRIMARY, 0);
    while part.owns_shard(shard) && guard.is_certain() {
        let claimed = match select(queue.claim(), part.client.sleep(WAIT_TIMEOUT)).await {
            Either::First(claimed) => unless_session_over(claimed)?,
            Either::Second(()) => None,
        };
        let Some(entry) = claimed else { continue };
        let work = Duration::from_micros(stream.range(part.work_us));
        if !part.bugs.stores_before_removing() {
            let change = parse_change(&entry);
            unless_session_over(entry.done().await)?;
            part.client.sleep(work).await;
            // The change has already left the queue, so it is lost if the store rejects it.
            let _ = store_change(part, lock, guard, change);
            continue;
        }
        let lost = select(guard.lost(), part.client.sleep(work)).await;
        // Stop if the lock is in doubt. One primary in four continues anyway, like a process that
        // was paused just before acting.
        if matches!(lost, Either::First(())) && !stream.per_mille(250) {
            continue;
        }
        if store_change(part, lock, guard, parse_change(&entry)) {
            unless_session_over(entry.done().await)?;
        }
    }
    Ok(())
}

/// Decodes the change in a queue entry. The entry's ID becomes the document's new version.
fn parse_change(entry: &Claimed) -> DocumentChange {
    let text = String::from_utf8_lossy(entry.data().as_deref().unwrap_or_default());
    let document = text.split(' ').next().unwrap_or_default();
    DocumentChange {
        document: document.into(),
        version: entry.id(),
    }
}

/// Applies a change. Returns false if the store rejected the primary's term as stale.
fn store_change(part: &NodePart, lock: &Lock, guard: &Guard, change: DocumentChange) -> bool {
    let ignore_version = !part.bugs.compares_document_versions();
    let term = guard.token();
    part.store
        .apply(&part.client, lock.path(), term, change, ignore_version)
        .is_ok()
}
