//! Workloads that exercise the coordination recipes and sessions.
//!
//! A *varied* client is one in a scenario with `varied_clients`. It chooses at random among the
//! documented ways to call the client's API (see `varied.rs`).

use super::{Actor, SessionOver, unless_session_over};
use std::future::ready;
use std::time::Duration;
use zabsim_client::recipes::distributed_barrier::DistributedBarrier;
use zabsim_client::recipes::double_barrier::DistributedDoubleBarrier;
use zabsim_client::recipes::election::Election;
use zabsim_client::recipes::lock::{Guard, Lock};
use zabsim_client::recipes::multi_lock::MultiLock;
use zabsim_client::recipes::read_write::ReadWriteLock;
use zabsim_client::recipes::reentrant::{Held, ReentrantLock};
use zabsim_client::recipes::semaphore::Semaphore;
use zabsim_client::{Claim, ClientError, Either, SessionState, join, select};
use zabsim_types::{CreateMode, Zxid, parent_of};

/// The timeout for acquiring a lock, which exercises cancellation. Half of the attempts wait
/// without a timeout, so that a lost wakeup shows up as a stuck run.
const WAIT_TIMEOUT: Duration = Duration::from_secs(4);

/// Acquires locks and writes to a fenced resource under them.
pub(super) async fn lock(actor: &mut Actor) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        let key = actor.random_key();
        let path = actor.numbered_path("/locks/l", key);
        let lock = Lock::new(&actor.client, path);
        if !actor.varies(400) {
            acquire_and_release(actor, lock.acquire(), Some(key)).await?;
            continue;
        }
        let outcome = match actor.stream.per_mille(500) {
            true => lock.try_acquire().await,
            false => lock.acquire_within(actor.timeout(WAIT_TIMEOUT)).await,
        };
        match unless_session_over(outcome)? {
            Some(Some(guard)) => acquire_and_release(actor, ready(Ok(guard)), Some(key)).await?,
            _ => actor.think().await,
        }
    }
    Ok(())
}

/// Acquires read and write locks, and writes to a fenced resource under the write locks.
pub(super) async fn read_write(actor: &mut Actor) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        let key = actor.random_key();
        let path = actor.numbered_path("/read-write/l", key);
        let lock = ReadWriteLock::new(&actor.client, path);
        match actor.stream.per_mille(700) {
            true => acquire_and_release(actor, lock.read(), None).await?,
            false => acquire_and_release(actor, lock.write(), Some(key)).await?,
        }
    }
    Ok(())
}

/// Acquires two or three locks together, named in random order. Half of the attempts have no
/// timeout, so that a deadlock shows up as a stuck run.
pub(super) async fn multi_lock(actor: &mut Actor) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        let count = actor.stream.range((2, 3));
        let paths: Vec<_> = (0..count)
            .map(|_| actor.random_path("/multi-locks/l"))
            .collect();
        let first_path = paths[0].clone();
        let locks = MultiLock::new(&actor.client, paths);
        let outcome = match actor.stream.per_mille(500) {
            true => select(locks.acquire(), actor.deadline(WAIT_TIMEOUT)).await,
            false => Either::First(locks.acquire().await),
        };
        if let Either::First(outcome) = outcome
            && let Some(held) = unless_session_over(outcome)?
        {
            let hold_time = Duration::from_micros(actor.stream.range(actor.workload.hold_us));
            let hold = actor.client.sleep(hold_time);
            // All locks become uncertain together, so it is enough to watch one of them.
            if actor.varies(500)
                && held.is_certain()
                && let Some(guard) = held.guard(&first_path)
            {
                select(guard.lost(), hold).await;
            } else {
                hold.await;
            }
            let outcome = release(actor, held.release()).await;
            unless_session_over(outcome)?;
        }
        actor.think().await;
    }
    Ok(())
}

/// The number of permits of each semaphore.
const PERMITS: u32 = 2;

/// Acquires semaphore permits, either by waiting or with `try_acquire`.
pub(super) async fn semaphore(actor: &mut Actor) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        let path = actor.random_path("/semaphores/s");
        let semaphore = Semaphore::new(&actor.client, path, PERMITS);
        if actor.stream.per_mille(600) {
            acquire_and_release(actor, semaphore.acquire(), None).await?;
            continue;
        }
        let outcome = semaphore.try_acquire().await;
        match unless_session_over(outcome)? {
            Some(Some(guard)) => acquire_and_release(actor, ready(Ok(guard)), None).await?,
            _ => actor.think().await,
        }
    }
    Ok(())
}

/// Acquires reentrant locks twice, and releases them early if another client demands them.
pub(super) async fn reentrant(actor: &mut Actor) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        let path = actor.random_path("/reentrant/l");
        let lock = ReentrantLock::new(&actor.client, path);
        // A varied client sometimes first makes two concurrent attempts, as two of its tasks might.
        // The timeout may cancel them.
        if actor.varies(300) {
            let attempts = join(lock.acquire(), lock.acquire());
            if let Either::First((outcome, _)) =
                select(attempts, actor.deadline(WAIT_TIMEOUT)).await
            {
                unless_session_over(outcome)?;
            }
        }
        let outcome = match actor.stream.per_mille(300) {
            true => lock.acquire_revoking().await,
            false => lock.acquire().await,
        };
        let Some(outer) = unless_session_over(outcome)? else {
            continue;
        };
        let outcome = lock.acquire().await;
        let inner = unless_session_over(outcome)?;
        wait_while_holding(actor, &outer).await;
        drop(inner);
        wait_while_holding(actor, &outer).await;
        drop(outer);
        actor.think().await;
    }
    Ok(())
}

/// Waits for a random hold time, or until the lock is lost or demanded.
async fn wait_while_holding(actor: &mut Actor, held: &Held) {
    let hold_time = Duration::from_micros(actor.stream.range(actor.workload.hold_us));
    let early = select(held.lost(), held.revocation_requested());
    select(early, actor.client.sleep(hold_time)).await;
}

/// The number of clients that pass a barrier together.
const BARRIER_SIZE: u32 = 3;

/// Enters and leaves double barriers. Entering has a timeout because the other clients may have
/// stopped, but leaving has none.
pub(super) async fn barrier(actor: &mut Actor) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        let path = actor.random_path("/barriers/b");
        let barrier = DistributedDoubleBarrier::new(&actor.client, path, BARRIER_SIZE);
        let entered = select(barrier.enter(), actor.deadline(WAIT_TIMEOUT)).await;
        if let Either::First(outcome) = entered
            && let Some(entered) = unless_session_over(outcome)?
        {
            let work = Duration::from_micros(actor.stream.range(actor.workload.hold_us));
            actor.client.sleep(work).await;
            if actor.stream.per_mille(800) {
                let outcome = release(actor, entered.leave()).await;
                unless_session_over(outcome)?;
            }
        }
        actor.think().await;
    }
    Ok(())
}

/// How often the gate workload polls the stop signal.
const POLL_INTERVAL: Duration = Duration::from_millis(100);

/// Exercises gates (simple barriers). In one step out of four, the client closes a gate for a
/// while. In the other steps, it waits to pass through a gate.
///
/// Half of the waits have no timeout, so that a lost wakeup shows up as a stuck run. Every client
/// opens all gates after the stop signal, so that those waits can end.
pub(super) async fn gate(actor: &mut Actor) -> Result<(), SessionOver> {
    let (client, stopping) = (actor.client.clone(), actor.stopping.clone());
    let gates = (0..actor.workload.keys).map(|key| actor.numbered_path("/gates/g", key));
    let gates: Vec<DistributedBarrier> = gates
        .map(|path| DistributedBarrier::new(&client, path))
        .collect();
    let open_all = async {
        while !stopping.is_set() {
            client.sleep(POLL_INTERVAL).await;
        }
        for gate in &gates {
            while unless_session_over(gate.remove().await)?.is_none() {
                client.sleep(POLL_INTERVAL).await;
            }
        }
        Ok(())
    };
    let (used, opened) = join(use_gates(actor), open_all).await;
    used.and(opened)
}

/// Closes, opens and passes through random gates until the stop signal.
async fn use_gates(actor: &mut Actor) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        let path = actor.random_path("/gates/g");
        let gate = DistributedBarrier::new(&actor.client, path);
        let is_gatekeeper = actor.stream.per_mille(250);
        if is_gatekeeper {
            let outcome = gate.set().await;
            unless_session_over(outcome)?;
            let closed = Duration::from_micros(actor.stream.range(actor.workload.hold_us));
            actor.client.sleep(closed).await;
        } else {
            let passed = match actor.stream.per_mille(500) {
                true => select(gate.wait(), actor.deadline(WAIT_TIMEOUT)).await,
                false => Either::First(gate.wait().await),
            };
            if let Either::First(outcome) = passed {
                unless_session_over(outcome)?;
                actor.think().await;
                continue;
            }
        }
        // Reopen the gate. A client whose wait timed out does so too, because the client that
        // closed the gate may have crashed.
        let outcome = gate.remove().await;
        unless_session_over(outcome)?;
        actor.think().await;
    }
    Ok(())
}

/// Acquires a lock by awaiting `acquire`, keeps it for a while and releases it. `resource_index`
/// selects the fenced resource to write to, if any.
async fn acquire_and_release(
    actor: &mut Actor,
    acquire: impl Future<Output = Result<Guard, ClientError>>,
    resource_index: Option<u32>,
) -> Result<(), SessionOver> {
    let outcome = match actor.stream.per_mille(500) {
        true => match select(acquire, actor.deadline(WAIT_TIMEOUT)).await {
            Either::First(guard) => guard.map(Some),
            Either::Second(()) => Ok(None),
        },
        false => acquire.await.map(Some),
    };
    if let Some(Some(guard)) = unless_session_over(outcome)? {
        let claim = resource_index.and_then(|_| claim_lock(actor, &guard));
        write_under_lock(actor, resource_index, guard.token(), || guard.is_certain());
        let hold_time = Duration::from_micros(actor.stream.range(actor.workload.hold_us));
        select(guard.lost(), actor.client.sleep(hold_time)).await;
        if !guard.is_over() {
            wait_for_reconnection(actor).await;
        }
        write_under_lock(actor, resource_index, guard.token(), || guard.is_certain());
        let token = guard.token();
        drop(claim);
        let outcome = release(actor, guard.release()).await;
        write_late(actor, resource_index, token).await;
        unless_session_over(outcome)?;
    }
    actor.think().await;
    Ok(())
}

/// Sometimes records a claim on the exclusive lock that a varied client holds, so that the
/// `one-holder` check also verifies that lock. Returns `None` if no claim is recorded.
fn claim_lock(actor: &mut Actor, guard: &Guard) -> Option<Claim> {
    let lock = parent_of(guard.node()).filter(|_| actor.varies(500) && guard.is_certain())?;
    Some(actor.client.claim_in_session(lock))
}

/// Sometimes makes a varied client that is disconnected wait, with a timeout, until it reconnects
/// or its session ends. Either event shows whether it still holds its lock or leadership.
async fn wait_for_reconnection(actor: &mut Actor) {
    if actor.varies(500) && !actor.client.state().is_connected() {
        let is_settled = |state: SessionState| state.is_connected() || state.is_over();
        select(actor.client.until(is_settled), actor.deadline(WAIT_TIMEOUT)).await;
    }
}

/// Awaits the future `release`. A varied client sometimes drops that future, before it starts or
/// while it is in flight, and relies on the recipe to finish the release in the background.
async fn release(
    actor: &mut Actor,
    release: impl Future<Output = Result<(), ClientError>>,
) -> Result<(), ClientError> {
    if !actor.varies(400) {
        return release.await;
    }
    if actor.stream.per_mille(500)
        && let Either::First(outcome) = select(release, actor.deadline(WAIT_TIMEOUT)).await
    {
        return outcome;
    }
    Ok(())
}

/// Writes to the fenced resource if the client still holds the lock. One write in four skips that
/// check, like a process that was paused between checking and acting, so the fencing token must
/// protect the resource.
fn write_under_lock(
    actor: &mut Actor,
    resource_index: Option<u32>,
    token: Zxid,
    is_still_holder: impl Fn() -> bool,
) {
    let Some(key) = resource_index else { return };
    let skips_check = actor.stream.per_mille(250);
    if skips_check || is_still_holder() {
        // Rejection is the expected result for a stale token, and the history records it.
        let _ = actor.external_resources.fenced[key as usize].write(&actor.client, token);
    }
}

/// Occasionally models a delayed write that arrives after the release, when another client may hold
/// the lock.
async fn write_late(actor: &mut Actor, resource_index: Option<u32>, token: Zxid) {
    let Some(key) = resource_index else { return };
    if actor.stream.per_mille(100) {
        actor.think().await;
        // Rejection is the expected result for a stale token, and the history records it.
        let _ = actor.external_resources.fenced[key as usize].write(&actor.client, token);
    }
}

/// Enters leader elections, and writes to a fenced resource while leading.
pub(super) async fn election(actor: &mut Actor) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        let key = actor.random_key();
        let path = actor.numbered_path("/elections/e", key);
        let election = Election::new(
            &actor.client,
            path,
            format!("candidate {}", actor.client_number),
        );
        let outcome = match actor.stream.per_mille(500) {
            true => match select(election.campaign(), actor.deadline(WAIT_TIMEOUT)).await {
                Either::First(leadership) => leadership.map(Some),
                Either::Second(()) => Ok(None),
            },
            false => election.campaign().await.map(Some),
        };
        if let Some(Some(leadership)) = unless_session_over(outcome)? {
            write_under_lock(actor, Some(key), leadership.term(), || {
                leadership.is_certain()
            });
            let hold_time = Duration::from_micros(actor.stream.range(actor.workload.hold_us));
            if !actor.varies(500) {
                select(leadership.lost(), actor.client.sleep(hold_time)).await;
            } else if (leadership.during(actor.client.sleep(hold_time)).await).is_none()
                && !leadership.is_over()
            {
                wait_for_reconnection(actor).await;
                write_under_lock(actor, Some(key), leadership.term(), || {
                    leadership.is_certain()
                });
            }
            let token = leadership.term();
            let outcome = release(actor, leadership.resign()).await;
            write_late(actor, Some(key), token).await;
            unless_session_over(outcome)?;
        } else {
            let outcome = election.leader().await;
            unless_session_over(outcome)?;
        }
        actor.think().await;
    }
    Ok(())
}

/// Creates ephemeral nodes, and occasionally closes the session.
pub(super) async fn sessions(actor: &mut Actor) -> Result<(), SessionOver> {
    let outcome = actor.client.ensure_path("/sessions").await;
    unless_session_over(outcome)?;
    while !actor.stopping.is_set() {
        let path = format!("/sessions/of-{}-", actor.client_number);
        let value = actor.unique_value();
        let outcome = actor
            .client
            .create(path, value, CreateMode::EphemeralSequential)
            .await;
        unless_session_over(outcome)?;
        let outcome = actor.client.get_children_watch("/sessions").await;
        unless_session_over(outcome)?;
        actor.think().await;
        if actor.stream.per_mille(100) {
            // The workload treats the session as ended whether or not the close succeeds.
            let _: Result<(), ClientError> = actor.client.close().await;
            return Err(SessionOver);
        }
    }
    Ok(())
}
