//! Two bugs each in locks, elections, queues and counters.

use crate::common::*;

/// Lock: a retry wrapper replaces an expired session while the contender waits. The contender keeps
/// its old sequence number, and takes the lock although it has no node.
///
/// Needs 1 fault: the expiry of a waiter's session.
pub async fn waiter_outlives_its_node(sim: Sim, is_fixed: bool) -> zabsim::Result {
    start(&sim, "worker", 3, async move |client, _| {
        client.ensure_path("/lock").await?;
        loop {
            let session = client.session();
            let own = add_contender(&client).await?;
            retry_in_any_session(&client, || wait_until_first(&client, &own)).await?;
            if !is_fixed || client.session() == session {
                hold(&client, "lock", Duration::from_secs(1)).await;
                remove(&client, &own).await?;
            }
            sleep_ms(300).await;
        }
    });
    sim.after_faults().await;
    Ok(())
}

/// Lock: the holder retries the delete of the shared lock node after a connection loss. If the
/// first delete took effect, the retry deletes the next holder's node.
///
/// Needs 1 fault: a lost reply to the delete.
pub async fn unlock_retried_blindly(sim: Sim, is_fixed: bool) -> zabsim::Result {
    start(&sim, "worker", 3, async move |client, _| {
        loop {
            acquire_node(&client, "/mutex").await?;
            hold(&client, "lock", Duration::from_secs(1)).await;
            if is_fixed {
                release_node(&client, "/mutex").await?;
            } else {
                remove(&client, "/mutex").await?;
            }
            sleep_ms(300).await;
        }
    });
    sim.after_faults().await;
    Ok(())
}

/// Election: the leader steps down on a disconnection and becomes a standby, but does not delete
/// its node. If the session survives, every candidate waits for that node forever.
///
/// Needs 1 fault: a short disconnection of the leader.
pub async fn steps_down_but_keeps_node(sim: Sim, is_fixed: bool) -> zabsim::Result {
    start(&sim, "candidate", 3, async move |client, _| {
        loop {
            match client.create("/leader", "", Ephemeral).await {
                Err(Service(NodeExists)) => wait_for_change(&client, "/leader").await?,
                result => {
                    result?;
                    hold(&client, "leader", Duration::MAX).await;
                    if is_fixed {
                        release_node(&client, "/leader").await?;
                    }
                }
            }
        }
    });
    sim.after_faults().await;
    Ok(())
}

/// Election: the leader ignores disconnections, and steps down only when its client reports the
/// session's expiry. The servers expire the session earlier.
///
/// Needs 1 fault: a partition of the leader that outlasts its session.
pub async fn steps_down_only_on_expiry(sim: Sim, is_fixed: bool) -> zabsim::Result {
    start(&sim, "candidate", 3, async move |client, _| {
        loop {
            acquire_node(&client, "/leader").await?;
            if is_fixed {
                hold(&client, "leader", Duration::MAX).await;
            } else {
                let _claim = client.claim("leader");
                client.until(|state| state.is_over()).await;
            }
        }
    });
    sim.after_faults().await;
    Ok(())
}

/// Queue: before each attempt to add a job, the producer searches the queue for it. A consumer may
/// already have removed the first copy, so a retry adds the job again.
///
/// Needs 1 fault: a lost reply to the create, or a crash of the producer at that point.
pub async fn deduplicates_against_pending_items(sim: Sim, is_fixed: bool) -> zabsim::Result {
    prepare(&sim, QUEUE_PATHS).await?;
    start(&sim, "consumer", 2, async |client, _| {
        loop {
            for name in list(&client, "/queue").await? {
                complete(&client, &name).await?;
            }
            sleep_ms(500).await;
        }
    });
    let count = produce(&sim, async move |client, job| {
        if is_fixed {
            return publish(client, job).await;
        }
        let add = async || {
            client.sync("/queue", SyncMode::Quorum).await?;
            let pending = list(client, "/queue").await?;
            if !pending.iter().any(|name| job_of(name) == job) {
                let prefix = format!("/queue/{job}-");
                client.create(prefix, "", PersistentSequential).await?;
            }
            Ok(())
        };
        Ok(retry(add).await?)
    });
    assert_done_once(&sim, count.await).await
}

/// Queue: a consumer deletes an item to take it, and stores the result in a later request. The job
/// is lost if the consumer stops between the two.
///
/// Needs 1 fault: a crash, an expiry or a lost reply after the delete.
pub async fn removes_job_before_result(sim: Sim, is_fixed: bool) -> zabsim::Result {
    prepare(&sim, QUEUE_PATHS).await?;
    start(&sim, "consumer", 2, async move |client, _| {
        loop {
            for name in list(&client, "/queue").await? {
                if is_fixed {
                    sleep_ms(20).await;
                    complete(&client, &name).await?;
                    continue;
                }
                match client.delete(format!("/queue/{name}"), -1).await {
                    Err(Service(NoNode)) => continue,
                    result => result?,
                }
                sleep_ms(20).await;
                client.ensure_path(&format!("/done/{name}")).await?;
            }
            sleep_ms(500).await;
        }
    });
    let count = produce(&sim, publish).await;
    assert_done_once(&sim, count).await
}

/// Counter: a reader must see every increment that is older than 1 s, but reads from its server
/// without a sync. That server may lag behind the quorum.
///
/// Needs 1 fault: a partition or a delay between the reader's server and the other servers.
pub async fn reads_without_sync(sim: Sim, is_fixed: bool) -> zabsim::Result {
    let acknowledged = Rc::new(RefCell::new(Vec::new()));
    let log = acknowledged.clone();
    start(&sim, "writer", 1, async move |client, _| {
        client.ensure_path("/counter").await?;
        loop {
            let (old, version) = read_counter(&client).await?;
            let data = (old + 1).to_string();
            match client.set_data("/counter", data, version).await {
                Ok(_) => log.borrow_mut().push((now(), old + 1)),
                Err(Service(BadVersion) | ConnectionLoss { .. }) => {}
                Err(error) => return Err(error.into()),
            }
            sleep_ms(300).await;
        }
    });
    start(&sim, "reader", 2, async move |client, _| {
        client.ensure_path("/counter").await?;
        loop {
            let is_old = |(at, _): &&(Time, i64)| elapsed(*at) >= Duration::from_secs(1);
            let settled = acknowledged.borrow().iter().rfind(is_old).copied();
            let least = settled.map_or(0, |(_, value)| value);
            if is_fixed {
                retry(|| client.sync("/counter", SyncMode::Quorum)).await?;
            }
            let (value, _) = read_counter(&client).await?;
            assert!(value >= least, "read {value}; expected at least {least}");
            sleep_ms(400).await;
        }
    });
    sim.after_faults().await;
    Ok(())
}

/// Counter: after an ambiguous compare-and-set, the client reads the counter and reports success if
/// it has the intended value. Another client may have written that value.
///
/// Needs 1 fault: a lost write request, followed by exactly one increment by another client.
pub async fn matching_value_means_own_write(sim: Sim, is_fixed: bool) -> zabsim::Result {
    use zabsim::model::{Counter, CounterOp, History, Response};

    async fn increment(client: &Client, is_fixed: bool) -> Result<Response<i64>> {
        loop {
            let (old, version) = read_counter(client).await?;
            let new = old + 1;
            match client.set_data("/counter", new.to_string(), version).await {
                Ok(_) => return Ok(Response::Value(new)),
                Err(Service(BadVersion) | ConnectionLoss { sent: false }) => {}
                Err(error @ ConnectionLoss { .. }) => {
                    retry(|| barrier(client)).await?;
                    let (current, _) = read_counter(client).await?;
                    if !is_fixed && current == new {
                        return Ok(Response::Value(new));
                    }
                    if current != old {
                        return Err(error.into());
                    }
                }
                Err(error) => return Err(error.into()),
            }
        }
    }

    let history = History::new("counter", Counter::default());
    start(&sim, "worker", 2, async move |client, _| {
        client.ensure_path("/counter").await?;
        loop {
            let increment = increment(&client, is_fixed);
            history.call(CounterOp::AddAndGet(1), increment).await?;
            sleep_ms(500).await;
        }
    });
    sim.after_faults().await;
    Ok(())
}

crate::mistakes!(
    waiter_outlives_its_node,
    unlock_retried_blindly,
    steps_down_but_keeps_node,
    steps_down_only_on_expiry,
    deduplicates_against_pending_items,
    removes_job_before_result,
    reads_without_sync,
    matching_value_means_own_write
);
