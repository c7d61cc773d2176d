//! Tests shared locks, queues, barriers, two-phase commit, counters and caches against a service
//! that loses replies and expires sessions.

use crate::lab::{Fault, Lab};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};
use std::time::Duration;
use zabsim_client::recipes::atomic_long::DistributedAtomicLong;
use zabsim_client::recipes::distributed_barrier::DistributedBarrier;
use zabsim_client::recipes::double_barrier::DistributedDoubleBarrier;
use zabsim_client::recipes::election::Election;
use zabsim_client::recipes::id_generator::IdGenerator;
use zabsim_client::recipes::queue::Queue;
use zabsim_client::recipes::read_write::ReadWriteLock;
use zabsim_client::recipes::reentrant::ReentrantLock;
use zabsim_client::recipes::semaphore::Semaphore;
use zabsim_client::recipes::tree_cache::TreeCache;
use zabsim_client::recipes::two_phase_commit::TwoPhaseCommit;
use zabsim_client::{Client, ClientError, Either, join, select};
use zabsim_types::{ErrorCode, RecipeStep, Zxid};

const CLIENTS: usize = 4;

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Yields 300 simulated services (`Lab`), each with its seed. In each, every client loses up to
/// five requests, replies or sessions.
fn faulty_labs() -> impl Iterator<Item = (u64, Lab)> {
    let kinds = [
        "mkdir", "other", "watch", "list", "getData", "setData", "sync", "delete",
    ];
    (1..=300_u64).map(move |seed| {
        // An xorshift generator. `next(n)` returns a number below `n`.
        let mut state = seed.wrapping_mul(0x9e37_79b9_7f4a_7c15);
        let mut next = |below: u64| {
            state ^= state << 13;
            state ^= state >> 7;
            state ^= state << 17;
            state % below
        };
        let mut lab = Lab::new();
        lab.outage_us = 1 + next(40_000);
        for client in 1..=CLIENTS {
            for _ in 0..next(6) {
                let fault = match next(6) {
                    0..3 => Fault::LoseReply,
                    3 => Fault::LoseRequest,
                    4 => Fault::LoseReplyAndSession,
                    _ => Fault::Expire,
                };
                lab.inject_fault(client, kinds[next(8) as usize], next(3) as usize, fault);
            }
        }
        (seed, lab)
    })
}

/// A full round of clients enters, and clients that give up leave no nodes behind.
#[test]
fn double_barrier_admits_a_full_round_and_leaks_no_nodes() {
    let mut largest_round = 0;
    for (seed, mut lab) in faulty_labs() {
        for _ in 0..CLIENTS {
            let client = lab.client();
            lab.spawn(async move {
                for _ in 0..3 {
                    client.open().await;
                    let barrier = DistributedDoubleBarrier::new(&client, "/start", 3);
                    let entered = match select(barrier.enter(), client.sleep(ms(100))).await {
                        Either::First(Ok(entered)) => entered,
                        _ => continue,
                    };
                    client.sleep(ms(5)).await;
                    if let Err(error) = entered.leave().await {
                        assert!(error.ends_session(), "{error}");
                    }
                }
                Ok::<(), ClientError>(())
            });
        }
        lab.run();
        let left = lab.children("/start");
        assert!(left.is_empty(), "seed {seed}: {left:?}");
        let mut rounds: BTreeMap<u32, usize> = BTreeMap::new();
        for (_, step) in &lab.steps {
            if let RecipeStep::BarrierEntered { round, .. } = step {
                *rounds.entry(*round).or_default() += 1;
            }
        }
        largest_round = largest_round.max(rounds.values().copied().max().unwrap_or_default());
    }
    assert!(
        largest_round >= 3,
        "a full round entered for at least one seed"
    );
}

async fn vote_and_await_outcome(
    client: &Client,
    name: &str,
    yes: bool,
) -> Result<bool, ClientError> {
    let sale = TwoPhaseCommit::new(client, "/sale", ["one", "two", "three"]);
    sale.begin().await?;
    sale.vote(name, yes).await?;
    match select(sale.outcome(), client.sleep(ms(500))).await {
        Either::First(outcome) => outcome,
        Either::Second(()) => sale.give_up().await,
    }
}

#[test]
fn participants_agree_on_the_outcome() {
    let mut all_outcomes = BTreeSet::new();
    for (seed, mut lab) in faulty_labs() {
        for name in ["one", "two", "three"] {
            let client = lab.client();
            lab.spawn(async move {
                loop {
                    client.open().await;
                    // For every fourth seed, participant "two" votes no.
                    match vote_and_await_outcome(&client, name, seed % 4 > 0 || name != "two").await
                    {
                        Ok(_) => break,
                        Err(error) => assert!(error.ends_session(), "{error}"),
                    }
                }
                Ok::<(), ClientError>(())
            });
        }
        lab.run();
        let outcomes = lab.steps.iter().filter_map(|(_, step)| match step {
            RecipeStep::OutcomeLearned { committed, .. } => Some(*committed),
            _ => None,
        });
        let outcomes: BTreeSet<bool> = outcomes.collect();
        assert_eq!(outcomes.len(), 1, "seed {seed}: {:?}", lab.steps);
        all_outcomes.extend(outcomes);
    }
    assert_eq!(all_outcomes.len(), 2, "both commits and aborts occurred");
}

/// If the last voter crashes before committing, a client that waits for the outcome commits.
#[test]
fn waiter_commits_once_all_have_voted() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.spawn(async move {
        client.open().await;
        let trip = TwoPhaseCommit::new(&client, "/trip", ["flight", "hotel"]);
        trip.begin().await?;
        client.set_data("/trip/flight", "yes", 0).await?;
        let last_vote = async {
            client.sleep(ms(5)).await;
            client.set_data("/trip/hotel", "yes", 0).await
        };
        let (outcome, voted) = join(trip.outcome(), last_vote).await;
        voted?;
        assert!(outcome?);
        Ok::<(), ClientError>(())
    });
    lab.run();
}

#[test]
fn aborting_a_missing_transaction_fails() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.spawn(async move {
        client.open().await;
        let trip = TwoPhaseCommit::new(&client, "/trip", ["flight"]);
        let errors = vec![ErrorCode::NoNode];
        assert_eq!(trip.abort().await, Err(ClientError::MultiFailed { errors }));
        trip.begin().await?;
        trip.abort().await?;
        trip.abort().await
    });
    lab.run();
}

/// The addition took effect, but its reply was lost and the session ended before the client could
/// read the counter again. The error must not claim that nothing was added.
#[test]
fn ambiguous_addition_stays_ambiguous_after_expiry() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.inject_fault(1, "setData", 0, Fault::LoseReply);
    lab.inject_fault(1, "sync", 0, Fault::Expire);
    lab.spawn(async move {
        client.open().await;
        let visits = DistributedAtomicLong::new(&client, "/visits");
        let added = visits.add(2).await;
        assert_eq!(added, Err(ClientError::ConnectionLoss { sent: true }));
        client.open().await;
        assert_eq!(visits.get().await?, 2);
        Ok::<(), ClientError>(())
    });
    lab.run();
    assert_eq!(lab.unfired_faults(), 0);
}

/// When two tasks acquire the same reentrant lock concurrently, one queues on behalf of both.
#[test]
fn concurrent_acquisitions_share_one_reentrant_hold() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.spawn(async move {
        client.open().await;
        let lock = ReentrantLock::new(&client, "/press");
        let (one, other) = join(lock.acquire(), lock.acquire()).await;
        let (one, other) = (one?, other?);
        assert_eq!(one.token(), other.token());
        assert_eq!(lock.acquire_revoking().await?.token(), one.token());
        Ok::<(), ClientError>(())
    });
    lab.run();
}

/// The waiter passes even though the barrier is set again before its second read.
#[test]
fn waiter_passes_a_briefly_removed_barrier() {
    let mut lab = Lab::new();
    let (setter, waiter) = (lab.client(), lab.client());
    lab.inject_fault(2, "watch", 1, Fault::LoseRequest);
    lab.spawn(async move {
        setter.open().await;
        let gate = DistributedBarrier::new(&setter, "/gate");
        gate.set().await?;
        setter.sleep(ms(20)).await;
        gate.remove().await?;
        gate.set().await
    });
    lab.spawn(async move {
        waiter.open().await;
        waiter.sleep(ms(10)).await;
        DistributedBarrier::new(&waiter, "/gate").wait().await
    });
    lab.run();
    assert_eq!(lab.unfired_faults(), 0);
}

/// Retries after lost replies cause no extra writes, as the node's version shows.
#[test]
fn barrier_is_written_once_per_call() {
    for (seed, mut lab) in faulty_labs() {
        let client = lab.client();
        lab.spawn(async move {
            let gate = DistributedBarrier::new(&client, "/yard/gate");
            for call in 0..6 {
                loop {
                    client.open().await;
                    let result = match call % 2 {
                        0 => gate.set().await,
                        _ => gate.remove().await,
                    };
                    match result {
                        Ok(()) => break,
                        Err(error) => assert!(error.ends_session(), "{error}"),
                    }
                }
            }
            loop {
                client.open().await;
                if let Ok((_, stat)) = client.get_data("/yard/gate").await {
                    assert_eq!(stat.version, 5, "seed {seed}");
                    return Ok::<(), ClientError>(());
                }
            }
        });
        lab.run();
    }
}

#[test]
fn ids_are_unique() {
    for (seed, mut lab) in faulty_labs() {
        for _ in 0..CLIENTS {
            let client = lab.client();
            lab.spawn(async move {
                let mut numbers = IdGenerator::new(&client, "/ids", 2);
                let mut allocated = 0;
                while allocated < 7 {
                    client.open().await;
                    match numbers.next().await {
                        Ok(_) => allocated += 1,
                        Err(error) => assert!(error.ends_session(), "{error}"),
                    }
                }
                Ok::<(), ClientError>(())
            });
        }
        lab.run();
        let numbers = lab.steps.iter().filter_map(|(_, step)| match step {
            RecipeStep::NumberDrawn { number, .. } => Some(*number),
            _ => None,
        });
        let mut numbers: Vec<i64> = numbers.collect();
        numbers.sort_unstable();
        numbers.dedup();
        assert_eq!(numbers.len(), 7 * CLIENTS, "seed {seed}");
    }
}

#[test]
fn ids_in_blocks_of_one_increase_across_generators() {
    let mut lab = Lab::new();
    let clients = [lab.client(), lab.client()];
    lab.spawn(async move {
        let mut generators = clients.each_ref().map(|it| IdGenerator::new(it, "/ids", 1));
        join(clients[0].open(), clients[1].open()).await;
        let mut ids = Vec::new();
        for index in [0, 1, 0, 0, 1, 1, 0] {
            ids.push(generators[index].next().await?);
        }
        assert!(ids.is_sorted_by(|a, b| a < b), "{ids:?}");
        Ok::<(), ClientError>(())
    });
    lab.run();
}

/// Two readers hold the lock when a writer arrives, followed by two more readers and a writer.
#[test]
fn readers_queue_behind_a_writer_and_a_release_wakes_only_successors() {
    let (mut lab, order) = (Lab::new(), Arc::new(Mutex::new(Vec::new())));
    for (number, is_writer) in (1..).zip([false, false, true, false, false, true]) {
        let (client, order) = (lab.client(), order.clone());
        lab.spawn(async move {
            client.open().await;
            client.sleep(ms(100 * number)).await;
            let lock = ReadWriteLock::new(&client, "/lock");
            let guard = match is_writer {
                true => lock.write().await?,
                false => lock.read().await?,
            };
            order.lock().unwrap().push(number);
            client.sleep(ms(1_000 + 100 * number)).await;
            guard.release().await
        });
    }
    lab.run();
    assert_eq!(*order.lock().unwrap(), [1, 2, 3, 4, 5, 6]);
    assert_eq!(lab.events, [(3, 1), (4, 1), (5, 1), (6, 1)].into());
}

#[test]
fn permits_are_granted_in_order_and_without_a_herd() {
    let (mut lab, order) = (Lab::new(), Arc::new(Mutex::new(Vec::new())));
    for number in 1..=8 {
        let (client, order) = (lab.client(), order.clone());
        lab.spawn(async move {
            client.open().await;
            client.sleep(ms(100 * number)).await;
            let permit = Semaphore::new(&client, "/permits", 2).acquire().await?;
            order.lock().unwrap().push(number);
            client.sleep(ms(2_000)).await;
            permit.release().await
        });
    }
    lab.run();
    assert_eq!(*order.lock().unwrap(), [1, 2, 3, 4, 5, 6, 7, 8]);
    // A waiter wakes once for the semaphore's lock and once for its permit.
    let woken = [(3, 1), (4, 2), (5, 2), (6, 2), (7, 2), (8, 2)];
    assert_eq!(lab.events, woken.into());
}

/// If a consumer takes the item before the producer has reconnected, the put cannot find it.
#[test]
fn a_put_whose_reply_is_lost_adds_one_item() {
    for has_consumer in [false, true] {
        let mut lab = Lab::new();
        lab.outage_us = 1_000_000;
        let (producer, consumer) = (lab.client(), lab.client());
        // Skip the first create, which fails because the parent is missing.
        lab.inject_fault(1, "create", 1, Fault::LoseReply);
        lab.spawn(async move {
            producer.open().await;
            let result = Queue::new(&producer, "/queue").put("item").await;
            assert_eq!(result.is_err(), has_consumer, "{result:?}");
            Ok::<(), ClientError>(())
        });
        if has_consumer {
            lab.spawn(async move {
                consumer.open().await;
                consumer.sleep(ms(100)).await;
                Queue::new(&consumer, "/queue").take().await.map(drop)
            });
        }
        lab.run();
        assert_eq!(lab.unfired_faults(), 0);
        assert_eq!(lab.children("/queue").len(), usize::from(!has_consumer));
    }
}

/// The session ends during a read, and a new one starts before the cache notices. The cache must
/// `sync` before it reads again, or it could see older state.
#[test]
fn cache_syncs_after_an_unexpected_session_change() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.inject_fault(1, "getData", 1, Fault::LoseReplyAndSession);
    lab.spawn(async move {
        client.open().await;
        client.ensure_path("/tree").await?;
        let mut view = TreeCache::new(&client, "/tree", 1);
        view.changed().await?;
        client.set_data("/tree", "green", -1).await?;
        view.changed().await?;
        let tree = view.get("/tree").expect("the node is cached");
        assert_eq!(tree.data.as_deref(), Some(&b"green"[..]));
        Ok::<(), ClientError>(())
    });
    lab.run();
    assert_eq!(lab.unfired_faults(), 0);
    // Strip the client number. The request of kind "other" is the `addWatch`.
    let request_kinds: Vec<&str> = lab.requests.iter().map(|request| &request[2..]).collect();
    let expected_tail = ["getData", "sync", "other", "getData", "list"];
    assert!(request_kinds.ends_with(&expected_tail), "{request_kinds:?}");
}

#[test]
fn leader_work_is_canceled_on_disconnection() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.spawn(async move {
        client.open().await;
        let leadership = Election::new(&client, "/leader", "one").campaign().await?;
        assert_eq!(leadership.during(client.sleep(ms(1_000))).await, None);
        leadership.resign().await
    });
    lab.run_until(100_000);
    lab.break_connection(0);
    lab.run();
    let terms = lab.steps.iter().filter_map(|(_, step)| match step {
        RecipeStep::LeaderElected { term } => Some(*term),
        _ => None,
    });
    let terms: BTreeSet<Zxid> = terms.collect();
    assert_eq!(terms.len(), 1);
}
