//! Two bugs each in locks, elections, queues and counters.

use crate::common::*;

/// Lock: a waiter takes the lock when its predecessor's node disappears, without listing the
/// contenders again. The predecessor may have been another waiter.
///
/// Needs 1 fault: the end of a waiter's session while an earlier contender holds the lock.
pub async fn predecessor_gone_means_acquired(sim: Sim, is_fixed: bool) -> zabsim::Result {
    start(&sim, "worker", 3, async move |client, _| {
        client.ensure_path("/lock").await?;
        loop {
            let own = add_contender(&client).await?;
            if is_fixed {
                wait_until_first(&client, &own).await?;
            } else if let Some(path) = predecessor(&client, &own).await? {
                wait_for_change(&client, &path).await?;
            }
            hold(&client, "lock", Duration::from_secs(2)).await;
            remove(&client, &own).await?;
            sleep_ms(300).await;
        }
    });
    sim.after_faults().await;
    Ok(())
}

/// Lock: after an ambiguous create, the contender searches for its node, but treats a failed search
/// as "not found". It creates a second node and waits forever for its own orphan.
///
/// Needs 2 faults: a lost reply to the create, and a connection loss during the search.
pub async fn failed_lookup_means_absent(sim: Sim, is_fixed: bool) -> zabsim::Result {
    start(&sim, "worker", 3, async move |client, _| {
        client.ensure_path("/lock").await?;
        let prefix = format!("/lock/{}-", client.session().0);
        loop {
            let own = match client.create(&*prefix, "", EphemeralSequential).await {
                Err(ConnectionLoss { .. }) if is_fixed => retry(|| find_contender(&client)).await?,
                Err(ConnectionLoss { .. }) => find_contender(&client).await.unwrap_or_default(),
                result => Some(result?.to_string()),
            };
            let Some(own) = own else { continue };
            wait_until_first(&client, &own).await?;
            hold(&client, "lock", Duration::from_millis(500)).await;
            remove(&client, &own).await?;
            sleep_ms(300).await;
        }
    });
    sim.after_faults().await;
    Ok(())
}

/// Election: a candidate that finds its host name in the leader node assumes that it is the leader.
/// After a restart, that node belongs to the previous session and expires unnoticed.
///
/// Needs 1 fault: a crash of the leader, with a restart before its session expires.
pub async fn recognizes_node_by_host_name(sim: Sim, is_fixed: bool) -> zabsim::Result {
    start(&sim, "candidate", 3, async move |client, name| {
        loop {
            match retry(|| client.create("/leader", &name, Ephemeral)).await {
                Ok(_) | Err(Service(NodeExists)) => {}
                Err(error) => return Err(error.into()),
            }
            let ((data, stat), changed) = match retry(|| client.get_data_watch("/leader")).await {
                Err(Service(NoNode)) => continue,
                result => result?,
            };
            let is_leader = if is_fixed {
                owns(&client, &stat)
            } else {
                data.as_deref() == Some(name.as_bytes())
            };
            if is_leader {
                hold(&client, "leader", Duration::MAX).await;
            } else {
                changed.await;
            }
        }
    });
    sim.after_faults().await;
    Ok(())
}

/// Election: the leader renews a lease with a versioned write, and a standby takes over when the
/// version has not changed for the lease's duration. The leader measures the lease from the reply
/// instead of the request, so a late reply extends it past the takeover.
///
/// Needs 1 fault: a pause or a delay between a renewal and its reply.
pub async fn lease_starts_at_reply(sim: Sim, is_fixed: bool) -> zabsim::Result {
    start(&sim, "candidate", 3, async move |client, name| {
        client.ensure_path("/lease").await?;
        loop {
            let ((_, stat), renewed) = retry(|| client.get_data_watch("/lease")).await?;
            let takeover = LEASE + Duration::from_millis(200);
            if Sim::current().timeout(takeover, renewed).await.is_ok() {
                continue;
            }
            let (mut version, mut _claim) = (stat.version, None);
            loop {
                let sent = now();
                version = match client.set_data("/lease", &name, version).await {
                    Err(Service(BadVersion) | ConnectionLoss { .. }) => break,
                    result => result?.version,
                };
                let granted = if is_fixed { sent } else { now() };
                if let Some(left) = LEASE.checked_sub(elapsed(granted)) {
                    _claim = Some(client.claim_for("leader", left));
                }
                Sim::current().sleep(HEARTBEAT).await;
            }
        }
    });
    sim.after_faults().await;
    Ok(())
}

/// Queue: a worker reserves a job with an ephemeral node, and moves its cursor past the jobs that
/// others have reserved. No worker returns to a job whose reservation has expired.
///
/// Needs 1 fault: a worker crashes during a job, and restarts before its session expires.
pub async fn cursor_skips_reserved_jobs(sim: Sim, is_fixed: bool) -> zabsim::Result {
    prepare(&sim, &[QUEUE_PATHS, &["/reserved"]].concat()).await?;
    start(&sim, "worker", 2, async move |client, _| {
        let mut cursor = None;
        loop {
            for name in list(&client, "/queue").await? {
                if !is_fixed && Some(sequence(&name)) <= cursor {
                    continue;
                }
                cursor = Some(sequence(&name));
                let reservation = format!("/reserved/{name}");
                match client.create(&*reservation, "", Ephemeral).await {
                    Err(Service(NodeExists)) => continue,
                    result => result?,
                };
                sleep_ms(100).await;
                complete(&client, &name).await?;
                release_node(&client, &reservation).await?;
            }
            sleep_ms(500).await;
        }
    });
    let count = produce(&sim, publish).await;
    assert_done_once(&sim, count).await
}

/// Queue: a consumer retries its delete after a connection loss, and takes `NoNode` as proof that
/// its first attempt succeeded. Another consumer may have taken the item instead.
///
/// Needs 1 fault: a lost delete request.
pub async fn no_node_on_retry_means_taken(sim: Sim, is_fixed: bool) -> zabsim::Result {
    use zabsim::model::{History, Queue, QueueOp, Response};

    /// Removes the item `name`, and returns whether this consumer removed it.
    async fn take(client: &Client, name: &str, is_fixed: bool) -> Result<bool> {
        let (receipt, id) = (format!("/done/{name}"), client.session().0.to_string());
        let mut multi = Multi::new().delete(format!("/queue/{name}"), -1);
        if is_fixed {
            multi = multi.create(&*receipt, &id, Persistent);
        }
        let mut is_ambiguous = false;
        loop {
            match client.multi(multi.clone()).await {
                Ok(_) => return Ok(true),
                Err(ConnectionLoss { sent }) => is_ambiguous |= sent,
                Err(MultiFailed { .. }) if is_ambiguous && is_fixed => {
                    let (taker, _) = retry(|| client.get_data(&*receipt)).await?;
                    return Ok(taker.as_deref() == Some(id.as_bytes()));
                }
                Err(MultiFailed { .. }) => return Ok(is_ambiguous),
                Err(error) => return Err(error.into()),
            }
        }
    }

    async fn dequeue(client: &Client, is_fixed: bool) -> Result<Response<u64>> {
        loop {
            retry(|| client.sync("/queue", SyncMode::Quorum)).await?;
            let names = list(client, "/queue").await?;
            let Some(name) = names.first() else {
                return Ok(Response::Refused);
            };
            if take(client, name, is_fixed).await? {
                return Ok(Response::Value(job_of(name)));
            }
        }
    }

    prepare(&sim, QUEUE_PATHS).await?;
    let history = History::new("queue", Queue::default());
    let (calls, next) = (history.clone(), Cell::new(0));
    start(&sim, "producer", 1, async move |client, _| {
        loop {
            let job = next.replace(next.get() + 1);
            let enqueue = async { publish(&client, job).await.map(|()| Response::Done) };
            calls.call(QueueOp::Enqueue(job), enqueue).await?;
            sleep_ms(400).await;
        }
    });
    start(&sim, "consumer", 2, async move |client, _| {
        loop {
            let dequeue = dequeue(&client, is_fixed);
            history.call(QueueOp::Dequeue, dequeue).await?;
            sleep_ms(600).await;
        }
    });
    sim.after_faults().await;
    Ok(())
}

/// Counter: an ID allocator relies on a lock, and writes the counter without a version. Its retry
/// wrapper replaces an expired session, so the write can succeed after the lock is lost.
///
/// Needs 1 fault: the expiry of the holder's session between its read and its write.
pub async fn unfenced_write_under_lock(sim: Sim, is_fixed: bool) -> zabsim::Result {
    let issued = RefCell::new(BTreeSet::new());
    start(&sim, "allocator", 3, async move |client, _| {
        client.ensure_path("/counter").await?;
        loop {
            acquire_node(&client, "/mutex").await?;
            let session = client.session();
            let (last, version) = read_counter(&client).await?;
            sleep_ms(50).await;
            let (id, version) = (last + 1, if is_fixed { version } else { -1 });
            let write = || client.set_data("/counter", id.to_string(), version);
            match retry_in_any_session(&client, write).await {
                Ok(_) => assert!(issued.borrow_mut().insert(id), "ID {id} was issued twice"),
                // IDs may have gaps.
                Err(Service(BadVersion)) => {}
                Err(error) => return Err(error.into()),
            }
            if client.session() == session {
                release_node(&client, "/mutex").await?;
            }
            sleep_ms(700).await;
        }
    });
    sim.after_faults().await;
    Ok(())
}

/// Counter: each increment is a child node, and a tally counts the children through a persistent
/// watch. It does not list them again after a reconnection, so it misses the changes in between.
///
/// Needs 1 fault: a disconnection of the tally during an increment, which its session survives.
pub async fn tally_misses_events(sim: Sim, is_fixed: bool) -> zabsim::Result {
    use zabsim::client::Watched;
    use zabsim::types::AddWatchMode::PersistentRecursive;

    prepare(&sim, &["/votes"]).await?;
    let counted = Rc::new(RefCell::new(BTreeSet::new()));
    let votes = counted.clone();
    start(&sim, "tally", 1, async move |client, _| {
        votes.borrow_mut().clear();
        let mut events = client.add_watch("/votes", PersistentRecursive).await?;
        loop {
            let names = retry(|| client.get_children("/votes")).await?;
            let paths = names.iter().map(|name| format!("/votes/{name}"));
            votes.borrow_mut().extend(paths);
            loop {
                match events.next().await {
                    // A lagging server can report the creation of the parent, so check the path.
                    Some(Watched::Fired { event, .. }) if event.path.starts_with("/votes/") => {
                        votes.borrow_mut().insert(event.path.to_string());
                    }
                    Some(Watched::SetAgain) if is_fixed => break,
                    Some(Watched::SessionEnded) | None => return Err(SessionExpired.into()),
                    Some(_) => {}
                }
            }
        }
    });
    let vote =
        async |client: &Client, number| Ok(client.ensure_path(&format!("/votes/{number}")).await?);
    let count = produce(&sim, vote).await;
    sleep_ms(20_000).await;
    assert_eq!(counted.borrow().len() as u64, count, "the tally");
    Ok(())
}

crate::mistakes!(
    predecessor_gone_means_acquired,
    failed_lookup_means_absent,
    recognizes_node_by_host_name,
    lease_starts_at_reply,
    cursor_skips_reserved_jobs,
    no_node_on_retry_means_taken,
    unfenced_write_under_lock,
    tally_misses_events
);
