//! A worker claims a task, executes it and marks it as done. It may crash at any point, in which
//! case another worker takes over.

use super::scheduler::{DONE, QUEUE};
use super::{Host, ROOT, TUNE, configuration, unless_session_over};
use crate::SessionOver;
use crate::applications::bugs::BreakableRules;
use std::time::Duration;
use zabsim_client::recipes::counter::Counter;
use zabsim_client::recipes::locking_queue::{Claimed, LockingQueue};
use zabsim_client::{ClientError, Either, select};
use zabsim_types::{ErrorCode, ZPath, Zxid, parent_of};

/// Runs the worker with this 0-based `number`. It is idle unless the configuration allows more than
/// `number` workers.
pub(super) async fn work(host: &mut Host, number: u32) -> Result<(), SessionOver> {
    let queue = LockingQueue::new(&host.client, QUEUE);
    loop {
        if number >= host.configuration.known().workers {
            host.client.sleep(Duration::from_secs(1)).await;
        } else if let Some(claimed) = unless_session_over(queue.claim().await)?
            && attempt(host, &claimed).await?
        {
            unless_session_over(claimed.done().await)?;
        }
        host.think().await;
    }
}

/// Attempts a task. Returns whether its entry can be removed from the queue.
async fn attempt(host: &mut Host, claimed: &Claimed) -> Result<bool, SessionOver> {
    let name = String::from_utf8_lossy(claimed.data().as_deref().unwrap_or_default());
    let (task, token): (ZPath, Zxid) = (name.as_ref().into(), claimed.token());
    let Some(run) = parent_of(&task) else {
        return Ok(true); // The entry does not name a task, so discard it.
    };
    // The run's node stores the zxid of the configuration that the run was planned with. The host
    // must know at least that configuration before it executes the task.
    let Some((config_zxid, _)) = unless_session_over(host.client.get_data(run).await)? else {
        return Ok(false);
    };
    let config_zxid = String::from_utf8_lossy(config_zxid.as_deref().unwrap_or_default());
    if !configuration::catch_up(host, Zxid(config_zxid.parse().unwrap_or(0))).await? {
        return Ok(false);
    }
    let attempts = Counter::new(&host.client, format!("{ROOT}/attempts"));
    unless_session_over(attempts.add(1).await)?;

    let warehouse = host.warehouse.clone();
    let Ok(is_effective) = warehouse.begin(&host.client, &task, token) else {
        // The task was queued twice, and the worker with the other entry has a newer token.
        return Ok(true);
    };
    if !is_effective || !host.bugs.skips_effective_task() {
        let work = Duration::from_micros(host.stream.range(host.work_us));
        let lost = select(claimed.lost(), host.client.sleep(work)).await;
        // Stop if the claim is in doubt. One worker in four continues anyway, like a process that
        // was paused just before acting.
        if matches!(lost, Either::First(())) && !host.stream.per_mille(250) {
            return Ok(false);
        }
        if task.ends_with(TUNE) {
            configuration::tune(host).await?;
        }
        if warehouse.finish(&host.client, &task, token).is_err() {
            return Ok(true);
        }
    }
    mark_done(host, &task).await
}

/// Marks a task as done. Returns whether the write succeeded.
async fn mark_done(host: &Host, task: &ZPath) -> Result<bool, SessionOver> {
    loop {
        match host.client.set_data(task.clone(), DONE, -1).await {
            Ok(_) => return Ok(true),
            Err(ClientError::ConnectionLoss { .. }) => {}
            Err(ClientError::Service(ErrorCode::NotReadOnly)) => return Ok(false),
            other => return Ok(unless_session_over(other)?.is_some()),
        }
    }
}
