//! A worker claims a task, executes it and marks it as done. It may crash at any point, in which
//! case another worker takes over.

use super::scheduler::{DONE, QUEUE};
use super::{HostPart, ROOT, TUNE_TASK, configuration, unless_session_over};
use crate::applications::bugs::BreakableRules;
use crate::{ANY_VERSION, SessionOver};
use std::time::Duration;
use zabsim_client::recipes::atomic_long::DistributedAtomicLong;
use zabsim_client::recipes::locking_queue::{Claimed, LockingQueue};
use zabsim_client::{ClientError, Either, select};
use zabsim_types::{ErrorCode, ZPath, Zxid, parent_of};

/// Runs the worker with this 0-based `number`. It is idle unless the configuration allows more than
/// `number` workers.
pub(super) async fn work(part: &mut HostPart, number: u32) -> Result<(), SessionOver> {
    let queue = LockingQueue::new(&part.client, QUEUE);
    loop {
        let config = part.configuration.newest();
        if config.is_none_or(|config| number >= config.worker_count) {
            part.client.sleep(Duration::from_secs(1)).await;
        } else if let Some(claimed) = unless_session_over(queue.claim().await)?
            && attempt(part, &claimed).await?
        {
            unless_session_over(claimed.done().await)?;
        }
        part.think().await;
    }
}

/// Attempts a task. Returns whether its entry can be removed from the queue.
async fn attempt(part: &mut HostPart, claimed: &Claimed) -> Result<bool, SessionOver> {
    let name = String::from_utf8_lossy(claimed.data().as_deref().unwrap_or_default());
    let (task, token): (ZPath, Zxid) = (name.as_ref().into(), claimed.token());
    let Some(run) = parent_of(&task) else {
        return Ok(true); // The entry does not name a task, so discard it.
    };
    // The run's node stores the zxid of the configuration that the run was planned with. The host
    // must know at least that configuration before it executes the task.
    let Some((config_zxid, _)) = unless_session_over(part.client.get_data(run).await)? else {
        return Ok(false);
    };
    let config_zxid = String::from_utf8_lossy(config_zxid.as_deref().unwrap_or_default());
    if !configuration::catch_up(part, Zxid(config_zxid.parse().unwrap_or(0))).await? {
        return Ok(false);
    }
    let attempts = DistributedAtomicLong::new(&part.client, format!("{ROOT}/attempts"));
    unless_session_over(attempts.add(1).await)?;

    let warehouse = part.warehouse.clone();
    let Ok(is_effective) = warehouse.begin(&part.client, &task, token) else {
        // The task was queued twice, and the worker with the other entry has a newer token.
        return Ok(true);
    };
    if !is_effective || !part.bugs.skips_effective_task() {
        let work = Duration::from_micros(part.stream.range(part.work_us));
        let lost = select(claimed.lost(), part.client.sleep(work)).await;
        // Stop if the claim is in doubt. One worker in four continues anyway, like a process that
        // was paused just before acting.
        if matches!(lost, Either::First(())) && !part.stream.per_mille(250) {
            return Ok(false);
        }
        if task.ends_with(TUNE_TASK) {
            configuration::tune(part).await?;
        }
        if warehouse.finish(&part.client, &task, token).is_err() {
            return Ok(true);
        }
    }
    mark_done(part, &task).await
}

/// Marks a task as done. Returns whether the write succeeded.
async fn mark_done(part: &HostPart, task: &ZPath) -> Result<bool, SessionOver> {
    loop {
        match part.client.set_data(task.clone(), DONE, ANY_VERSION).await {
            Ok(_) => return Ok(true),
            Err(ClientError::ConnectionLoss { .. }) => {}
            Err(ClientError::Service(ErrorCode::NotReadOnly)) => return Ok(false),
            other => return Ok(unless_session_over(other)?.is_some()),
        }
    }
}
