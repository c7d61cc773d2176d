//! Tests the lock and the election against a service that loses replies, expires sessions and
//! serves stale reads. Many tests replay a schedule that broke another implementation.

use crate::lab::{Fault, Lab};
use std::future::Future;
use std::sync::{Arc, Mutex};
use std::task::{Context, Waker};
use std::time::Duration;
use zabsim_client::recipes::election::Election;
use zabsim_client::recipes::fenced::FencedResource;
use zabsim_client::recipes::lock::{Guard, Lock};
use zabsim_client::{Client, ClientError, Command, Outcome, Port, join_all};
use zabsim_types::{ErrorCode, Op, RecipeStep, Reply, SessionId, Xid, ZPath, Zxid};

const LOCK: &str = "/locks/a";

type SharedList<T> = Arc<Mutex<Vec<T>>>;

fn ms(ms: u64) -> Duration {
    Duration::from_millis(ms)
}

/// Opens a session, acquires the lock, holds it for `hold` and releases it.
async fn hold_lock(client: Client, hold: Duration) -> Result<(), ClientError> {
    client.open().await;
    let guard = Lock::new(&client, LOCK).acquire().await?;
    client.sleep(hold).await;
    guard.release().await
}

/// Returns the client number and the token or term of each recorded acquisition, in order.
fn acquisitions(lab: &Lab) -> Vec<(usize, Zxid)> {
    let acquisition = |(client, step): &(usize, RecipeStep)| match step {
        RecipeStep::LockAcquired { token } => Some((*client, *token)),
        RecipeStep::LeaderElected { term } => Some((*client, *term)),
        _ => None,
    };
    lab.steps.iter().filter_map(acquisition).collect()
}

/// Asserts that the recorded holds never overlap.
fn assert_exclusive(lab: &Lab) {
    let mut holder = None;
    for (client, step) in &lab.steps {
        match step {
            RecipeStep::LockAcquired { token } | RecipeStep::LeaderElected { term: token } => {
                assert_eq!(holder, None, "{:#?}", lab.steps);
                holder = Some((*client, *token));
            }
            RecipeStep::LockReleased { token }
            | RecipeStep::LockLost { token }
            | RecipeStep::LeaderResigned { term: token } => {
                assert_eq!(holder, Some((*client, *token)), "{:#?}", lab.steps);
                holder = None;
            }
            _ => {}
        }
    }
}

#[test]
fn lock_is_fifo_and_a_release_wakes_only_the_successor() {
    let mut lab = Lab::new();
    for _ in 0..5 {
        let client = lab.client();
        lab.spawn(hold_lock(client, ms(10)));
    }
    lab.run();
    let order: Vec<usize> = acquisitions(&lab)
        .iter()
        .map(|(client, _)| *client)
        .collect();
    assert_eq!(order, [1, 2, 3, 4, 5]);
    assert_exclusive(&lab);
    // Each waiter received exactly one event, so there was no herd.
    assert_eq!(lab.events, [(2, 1), (3, 1), (4, 1), (5, 1)].into());
    assert!(lab.children(LOCK).is_empty());
    assert_eq!(lab.count(3, "exists"), 0, "an exists watch would leak");
}

#[test]
fn each_hold_has_a_higher_token() {
    let mut lab = Lab::new();
    for _ in 0..4 {
        let client = lab.client();
        lab.spawn(hold_lock(client, ms(1)));
    }
    lab.run();
    let tokens: Vec<Zxid> = acquisitions(&lab).iter().map(|(_, token)| *token).collect();
    assert_eq!(tokens.len(), 4);
    assert!(tokens.is_sorted_by(|a, b| a < b), "{tokens:?}");
}

#[test]
fn a_create_whose_reply_is_lost_is_found_by_its_guid() {
    let mut lab = Lab::new();
    let client = lab.client();
    // Skip the first create, which fails because the parent is missing.
    lab.inject_fault(1, "create", 1, Fault::LoseReply);
    lab.spawn(hold_lock(client, ms(1)));
    lab.run();
    assert_eq!(lab.unfired_faults(), 0);
    assert_eq!(lab.count(1, "create"), 2, "the create is not retried");
    assert_eq!(acquisitions(&lab).len(), 1);
    assert!(lab.children(LOCK).is_empty());
}

#[test]
fn create_that_never_arrived_is_retried() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.inject_fault(1, "create", 1, Fault::LoseRequest);
    lab.spawn(hold_lock(client, ms(1)));
    lab.run();
    assert_eq!(lab.count(1, "create"), 3);
    assert_eq!(acquisitions(&lab).len(), 1);
    assert!(lab.children(LOCK).is_empty());
}

#[test]
fn duplicate_node_after_a_stale_search_is_deleted() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.inject_fault(1, "create", 1, Fault::LoseReply);
    lab.inject_fault(1, "list", 0, Fault::Lag(1));
    lab.spawn(hold_lock(client, ms(1)));
    lab.run();
    assert_eq!(lab.unfired_faults(), 0);
    assert_eq!(lab.count(1, "create"), 3);
    // The contender acquired the lock after its duplicate node was deleted.
    assert_eq!(acquisitions(&lab).len(), 1);
    assert!(lab.children(LOCK).is_empty());
}

/// CURATOR-498: after a lost reply, the client searches for its node and finds one of its own
/// expired session. The service is about to delete that node.
#[test]
fn the_node_of_an_expired_session_is_not_adopted() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.inject_fault(1, "create", 1, Fault::LoseReplyAndForgetSession);
    lab.spawn(hold_lock(client.clone(), ms(1)));
    lab.run();
    assert_eq!(lab.unfired_faults(), 0);
    // The contender found the old node, rejected it and created a new one.
    assert_eq!(lab.count(1, "create"), 3);
    assert_eq!(acquisitions(&lab).len(), 1);
    // The first node has zxid 4, because the session and the two levels of the lock's path each
    // take one zxid before it.
    let first_node_zxid = 4;
    assert!(acquisitions(&lab)[0].1 > Zxid(first_node_zxid));
    assert!(lab.children(LOCK).is_empty());
}

/// The expired session's node is already deleted, but a stale listing still shows it.
#[test]
fn stale_listing_of_an_expired_node_keeps_mutual_exclusion() {
    let mut lab = Lab::new();
    let (client, rival) = (lab.client(), lab.client());
    lab.inject_fault(1, "create", 1, Fault::LoseReplyAndSession);
    // The stale reads predate the end of the old session.
    lab.inject_fault(1, "list", 0, Fault::Lag(1));
    lab.inject_fault(1, "getData", 0, Fault::Lag(1));
    lab.spawn(hold_lock(client, ms(20)));
    lab.spawn(async move {
        rival.sleep(ms(5)).await;
        hold_lock(rival, ms(20)).await
    });
    lab.run();
    assert_eq!(lab.unfired_faults(), 0);
    assert_exclusive(&lab);
    assert_eq!(acquisitions(&lab).len(), 2);
}

#[test]
fn a_session_that_expires_while_waiting_fails_the_acquisition() {
    let mut lab = Lab::new();
    let (holder, waiter) = (lab.client(), lab.client());
    lab.inject_fault(2, "watch", 0, Fault::Expire);
    lab.spawn(hold_lock(holder, ms(10)));
    lab.spawn(async move {
        waiter.open().await;
        let lock = Lock::new(&waiter, LOCK);
        assert_eq!(
            lock.acquire().await.err(),
            Some(ClientError::SessionExpired)
        );
        waiter.open().await;
        lock.acquire().await?.release().await
    });
    lab.run();
    assert_exclusive(&lab);
    assert_eq!(acquisitions(&lab).len(), 2);
    assert!(lab.children(LOCK).is_empty());
}

#[test]
fn predecessor_deleted_between_list_and_watch_is_noticed() {
    let mut lab = Lab::new();
    let (holder, waiter) = (lab.client(), lab.client());
    let node: SharedList<String> = SharedList::default();
    let seen = node.clone();
    lab.spawn(async move {
        holder.open().await;
        let guard = Lock::new(&holder, LOCK).acquire().await?;
        seen.lock().unwrap().push(guard.node().to_string());
        holder.sleep(ms(1_000)).await;
        drop(guard);
        Ok::<(), ClientError>(())
    });
    lab.run_until(500);
    let path = node.lock().unwrap()[0].clone();
    lab.inject_fault(2, "watch", 0, Fault::AfterDeleting(path));
    lab.spawn(hold_lock(waiter, ms(1)));
    lab.run_until(100_000);
    assert_eq!(
        acquisitions(&lab).last().map(|(client, _)| *client),
        Some(2)
    );
    assert_eq!(
        lab.events.get(&2),
        None,
        "the contender rechecked without an event"
    );
    lab.run();
}

/// The last client's watch fires because the client before it gave up, not because the lock is
/// free.
#[test]
fn fired_watch_does_not_grant_the_lock() {
    let mut lab = Lab::new();
    let (holder, middle, last) = (lab.client(), lab.client(), lab.client());
    lab.spawn(hold_lock(holder, ms(100)));
    lab.spawn(async move {
        middle.open().await;
        let lock = Lock::new(&middle, LOCK);
        assert!(lock.acquire_within(ms(20)).await?.is_none());
        Ok::<(), ClientError>(())
    });
    lab.spawn(hold_lock(last, ms(1)));
    lab.run_until(50_000);
    assert_eq!(lab.events.get(&3), Some(&1), "the middle contender left");
    assert_eq!(acquisitions(&lab).len(), 1);
    lab.run();
    assert_exclusive(&lab);
    assert_eq!(acquisitions(&lab).len(), 2);
}

/// kazoo #732, CURATOR-45: the connection breaks while the release deletes the lock's node.
#[test]
fn release_retries_until_the_node_is_deleted() {
    for fault in [Fault::LoseRequest, Fault::LoseReply] {
        let mut lab = Lab::new();
        let (client, next) = (lab.client(), lab.client());
        lab.inject_fault(1, "delete", 0, fault.clone());
        lab.inject_fault(1, "delete", 0, Fault::LoseRequest);
        lab.spawn(hold_lock(client, ms(10)));
        lab.spawn(hold_lock(next, ms(10)));
        lab.run();
        assert_eq!(lab.unfired_faults(), 0);
        assert_eq!(lab.count(1, "delete"), 3, "{fault:?}");
        assert_exclusive(&lab);
        assert_eq!(acquisitions(&lab).len(), 2);
        assert!(lab.children(LOCK).is_empty());
    }
}

#[test]
fn release_succeeds_if_the_session_expires() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.inject_fault(1, "delete", 0, Fault::Expire);
    lab.spawn(hold_lock(client, ms(10)));
    lab.run();
    assert!(lab.children(LOCK).is_empty());
}

/// Drops the acquisition at each stage, and checks that its node is always deleted.
#[test]
fn an_abandoned_acquisition_leaves_nothing_behind() {
    let faults: [&[(&'static str, usize, Fault)]; 5] = [
        &[],
        &[("create", 0, Fault::LoseReply)],
        &[("create", 0, Fault::LoseRequest)],
        &[
            ("create", 0, Fault::LoseReply),
            ("sync", 0, Fault::LoseReply),
        ],
        &[
            ("create", 0, Fault::LoseReply),
            ("delete", 0, Fault::LoseReply),
        ],
    ];
    for faults in faults {
        // An outage lasts 50,000 µs, so the timeouts fall before, at and after its end.
        for timeout_us in [0, 1, 20_000, 49_999, 50_000, 50_001, 120_000] {
            let mut lab = Lab::new();
            lab.service.set_next_sequence("/locks", 0);
            lab.service.set_next_sequence(LOCK, 0);
            let (holder, client) = (lab.client(), lab.client());
            for (kind, skip, fault) in faults {
                lab.inject_fault(2, kind, *skip, fault.clone());
            }
            lab.spawn(hold_lock(holder, ms(1_000)));
            lab.spawn(async move {
                client.open().await;
                let lock = Lock::new(&client, LOCK);
                let timeout = Duration::from_micros(timeout_us);
                assert!(lock.acquire_within(timeout).await?.is_none());
                Ok::<(), ClientError>(())
            });
            lab.run_until(900_000);
            assert_eq!(lab.children(LOCK).len(), 1, "{faults:?} {timeout_us}");
            lab.run();
            assert!(lab.children(LOCK).is_empty());
        }
    }
}

#[test]
fn cleanup_retries_a_listing_that_fails_because_the_session_moved() {
    let mut lab = Lab::new();
    lab.service.set_next_sequence("/locks", 0);
    lab.service.set_next_sequence(LOCK, 0);
    let client = lab.client();
    lab.inject_fault(1, "create", 0, Fault::LoseReply);
    lab.inject_fault(1, "list", 0, Fault::Reject(ErrorCode::SessionMoved));
    lab.spawn(async move {
        client.open().await;
        let lock = Lock::new(&client, LOCK);
        assert!(lock.acquire_within(ms(1)).await?.is_none());
        Ok::<(), ClientError>(())
    });
    lab.run();
    assert_eq!(lab.unfired_faults(), 0);
    assert!(lab.children(LOCK).is_empty());
}

/// The create's reply has arrived, but the future is dropped before it is polled again.
#[test]
fn a_create_with_an_unread_reply_is_cleaned_up() {
    let port = Port::new(1);
    let lock = Lock::new(&port.client(), LOCK);
    let mut acquisition = Box::pin(lock.acquire());
    let mut cx = Context::from_waker(Waker::noop());
    assert!(acquisition.as_mut().poll(&mut cx).is_pending());
    let mut commands = Vec::new();
    port.take_commands(&mut commands);
    let [Command::Record(_), Command::Submit { call, .. }] = commands[..] else {
        panic!("{commands:?}");
    };
    let path: ZPath = format!("{LOCK}/x-lock-0000000000").into();
    let outcome = Outcome::Replied {
        xid: Xid(1),
        conn: 1,
        zxid: Zxid(7),
        result: Ok(Reply::Created {
            path: path.clone(),
            stat: None,
        }),
    };
    port.complete(call, outcome);
    drop(acquisition);
    commands.clear();
    port.take_commands(&mut commands);
    let [Command::Submit { op, .. }] = &commands[..] else {
        panic!("{commands:?}");
    };
    assert_eq!(*op, Op::Delete { path, version: -1 });
}

#[test]
fn failed_try_acquire_leaves_the_queue() {
    let mut lab = Lab::new();
    let (holder, client) = (lab.client(), lab.client());
    lab.spawn(hold_lock(holder, ms(100)));
    lab.spawn(async move {
        client.open().await;
        let lock = Lock::new(&client, LOCK);
        client.sleep(ms(10)).await;
        assert!(lock.try_acquire().await?.is_none());
        client.sleep(ms(200)).await;
        let guard = lock.try_acquire().await?.expect("the lock is free");
        guard.release().await
    });
    lab.run_until(50_000);
    assert_eq!(lab.children(LOCK).len(), 1);
    lab.run();
    assert_exclusive(&lab);
}

#[test]
fn dropping_a_guard_releases_the_lock() {
    let mut lab = Lab::new();
    let (client, next) = (lab.client(), lab.client());
    lab.inject_fault(1, "delete", 0, Fault::LoseRequest);
    lab.spawn(async move {
        client.open().await;
        let guard = Lock::new(&client, LOCK).acquire().await?;
        drop(guard);
        Ok::<(), ClientError>(())
    });
    lab.spawn(hold_lock(next, ms(1)));
    lab.run();
    assert_exclusive(&lab);
    assert_eq!(acquisitions(&lab).len(), 2);
}

#[test]
fn hold_is_uncertain_until_its_session_reattaches() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.spawn(async move {
        client.open().await;
        let guard = Lock::new(&client, LOCK).acquire().await?;
        assert!(guard.is_certain());
        client.move_to(None);
        guard.lost().await;
        assert!(!guard.is_certain() && !guard.is_over());
        client.until(|state| state.is_connected()).await;
        assert!(guard.is_certain());
        guard.release().await
    });
    lab.run();
    let token = acquisitions(&lab)[0].1;
    let steps: Vec<RecipeStep> = lab.steps.iter().map(|(_, step)| *step).collect();
    assert_eq!(
        steps,
        [
            RecipeStep::LockWanted,
            RecipeStep::LockAcquired { token },
            RecipeStep::LockLost { token },
            RecipeStep::LockAcquired { token },
            RecipeStep::LockReleased { token },
        ]
    );
}

/// The connection breaks and recovers while the program sleeps. The program must still see the
/// loss.
#[test]
fn a_loss_between_two_polls_is_not_missed() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.spawn(async move {
        client.open().await;
        let guard = Lock::new(&client, LOCK).acquire().await?;
        let lost = guard.lost();
        client.move_to(None);
        client.sleep(ms(500)).await;
        assert!(guard.is_certain(), "the client has reconnected");
        lost.await;
        guard.release().await
    });
    lab.run();
}

#[test]
fn session_expiry_ends_a_hold_permanently() {
    let mut lab = Lab::new();
    let (client, next) = (lab.client(), lab.client());
    let holder = client.clone();
    lab.spawn(async move {
        client.open().await;
        let guard = Lock::new(&client, LOCK).acquire().await?;
        guard.lost().await;
        assert!(guard.is_over());
        client.open().await;
        assert!(!guard.is_certain(), "a new session owns nothing");
        guard.release().await
    });
    lab.spawn(async move {
        next.sleep(ms(10)).await;
        hold_lock(next, ms(1)).await
    });
    lab.run_until(20_000);
    assert_ne!(holder.session(), SessionId::NONE);
    lab.expire(0);
    lab.run();
    assert_exclusive(&lab);
    assert_eq!(acquisitions(&lab).len(), 2);
    assert_eq!(lab.count(1, "delete"), 0, "expiry deleted the node");
}

/// The server may grant the lock to another client before the reply to the close arrives.
#[test]
fn close_ends_every_hold_before_it_is_sent() {
    let mut lab = Lab::new();
    let (client, next) = (lab.client(), lab.client());
    lab.spawn(async move {
        client.open().await;
        let guard = Lock::new(&client, LOCK).acquire().await?;
        client.sleep(ms(10)).await;
        client.close().await?;
        assert!(guard.is_over());
        assert_eq!(client.exists("/").await, Err(ClientError::NotOpen));
        Ok::<(), ClientError>(())
    });
    lab.spawn(hold_lock(next, ms(1)));
    lab.run();
    assert_exclusive(&lab);
    assert_eq!(acquisitions(&lab).len(), 2);
}

/// CURATOR-537: the first holder has not noticed that its session ended, so the resource must
/// reject its fencing token.
#[test]
fn a_stale_holder_is_fenced_off() {
    let mut lab = Lab::new();
    let (slow, quick) = (lab.client(), lab.client());
    let resource = FencedResource::new(LOCK);
    let (slow_resource, quick_resource) = (resource.clone(), resource.clone());
    lab.spawn(async move {
        slow.open().await;
        let guard = Lock::new(&slow, LOCK).acquire().await?;
        slow_resource
            .write(&slow, guard.token())
            .expect("the token is current");
        slow.sleep(ms(100)).await; // The session ends without notice.
        assert!(guard.is_certain(), "the client has not noticed yet");
        assert!(slow_resource.write(&slow, guard.token()).is_err());
        Ok::<(), ClientError>(())
    });
    lab.spawn(async move {
        quick.open().await;
        let guard: Guard = Lock::new(&quick, LOCK).acquire().await?;
        quick_resource
            .write(&quick, guard.token())
            .expect("the token is current");
        guard.release().await
    });
    lab.run_until(10_000);
    lab.end_session(SessionId(1));
    lab.run();
    assert_eq!((resource.writes(), resource.refused()), (2, 1));
    let refused = |(_, step): &&(usize, RecipeStep)| matches!(step, RecipeStep::FencedWrite { accepted, .. } if !accepted);
    assert_eq!(lab.steps.iter().filter(refused).count(), 1);
}

/// Regression test for kazoo #730.
#[test]
fn queue_order_survives_sequence_overflow() {
    let mut lab = Lab::new();
    lab.service.set_next_sequence("/locks", 0);
    lab.service.set_next_sequence(LOCK, i32::MAX - 1);
    for _ in 0..4 {
        let client = lab.client();
        lab.spawn(hold_lock(client, ms(10)));
    }
    lab.run_until(5_000);
    let names = lab.children(LOCK);
    assert!(
        names.iter().any(|name| name.ends_with("-lock--2147483648")),
        "{names:?}"
    );
    lab.run();
    let order: Vec<usize> = acquisitions(&lab)
        .iter()
        .map(|(client, _)| *client)
        .collect();
    assert_eq!(order, [1, 2, 3, 4]);
    assert_exclusive(&lab);
}

#[test]
fn deleted_contender_gets_an_error() {
    let mut lab = Lab::new();
    let (holder, waiter) = (lab.client(), lab.client());
    lab.spawn(hold_lock(holder, ms(10)));
    lab.inject_fault(2, "list", 1, Fault::AfterDeletingOwn);
    lab.spawn(async move {
        waiter.open().await;
        let lock = Lock::new(&waiter, LOCK);
        match lock.acquire().await {
            Err(ClientError::ContenderDeleted { .. }) => Ok(()),
            Err(other) => Err(other),
            Ok(_) => panic!("acquired the lock without a node"),
        }
    });
    lab.run();
}

#[test]
fn crashed_holder_keeps_the_lock_until_expiry() {
    let mut lab = Lab::new();
    let (client, next) = (lab.client(), lab.client());
    lab.spawn(hold_lock(client, ms(1_000)));
    lab.spawn(async move {
        next.sleep(ms(1)).await;
        hold_lock(next, ms(1)).await
    });
    lab.run_until(10_000);
    let before = lab.steps.len();
    lab.kill(0, 0);
    lab.run_until(500_000);
    assert_eq!(lab.steps.len(), before, "a crashed process records nothing");
    assert_eq!(lab.children(LOCK).len(), 2);
    lab.end_session(SessionId(1));
    lab.run();
    assert_eq!(
        acquisitions(&lab).last().map(|(client, _)| *client),
        Some(2)
    );
}

#[test]
fn terms_increase_and_only_the_successor_wakes() {
    let mut lab = Lab::new();
    for number in 1..=4 {
        let client = lab.client();
        lab.spawn(async move {
            client.open().await;
            let election = Election::new(&client, "/election", format!("candidate {number}"));
            let leadership = election.campaign().await?;
            client.sleep(ms(10)).await;
            let leader = election
                .leader()
                .await?
                .expect("the candidate is the leader");
            assert_eq!(leader.term, leadership.term());
            assert_eq!(&leader.node, leadership.node());
            assert_eq!(
                leader.data.as_deref(),
                Some(format!("candidate {number}").as_bytes())
            );
            leadership.resign().await
        });
    }
    lab.run();
    assert_exclusive(&lab);
    let terms = acquisitions(&lab);
    assert_eq!(terms.len(), 4);
    assert!(terms.is_sorted_by(|a, b| a.1 < b.1), "{terms:?}");
    assert_eq!(lab.events, [(2, 1), (3, 1), (4, 1)].into());
}

#[test]
fn reconnected_leader_keeps_its_term() {
    let mut lab = Lab::new();
    let (client, rival) = (lab.client(), lab.client());
    lab.spawn(async move {
        client.open().await;
        let leadership = Election::new(&client, "/election", "").campaign().await?;
        client.move_to(None);
        leadership.lost().await;
        client.until(|state| state.is_connected()).await;
        assert!(leadership.is_certain());
        client.sleep(ms(100)).await;
        leadership.resign().await
    });
    lab.spawn(async move {
        rival.open().await;
        let leadership = Election::new(&rival, "/election", "").campaign().await?;
        leadership.resign().await
    });
    lab.run();
    assert_exclusive(&lab);
    let leaders: Vec<usize> = acquisitions(&lab)
        .iter()
        .map(|(client, _)| *client)
        .collect();
    assert_eq!(leaders, [1, 1, 2]);
    assert_eq!(
        lab.count(1, "create"),
        2,
        "one create fails without a parent, and one succeeds"
    );
}

#[test]
fn no_leader_without_candidates() {
    let mut lab = Lab::new();
    let client = lab.client();
    lab.spawn(async move {
        client.open().await;
        let election = Election::new(&client, "/election", "");
        assert_eq!(election.leader().await?, None);
        client.ensure_path("/election/not-a-candidate").await?;
        assert_eq!(election.leader().await?, None);
        Ok::<(), ClientError>(())
    });
    lab.run();
}

/// Runs four clients with random faults at every kind of request, for 1,000 seeds. No client
/// starves, no holds overlap and no node leaks.
#[test]
fn lock_is_safe_and_live_under_random_faults() {
    let kinds = [
        "create", "list", "watch", "delete", "sync", "getData", "mkdir",
    ];
    for seed in 1..=1_000_u64 {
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
        for client in 1..=4 {
            for _ in 0..next(6) {
                let fault = match next(8) {
                    0..3 => Fault::LoseReply,
                    3..5 => Fault::LoseRequest,
                    5 => Fault::LoseReplyAndSession,
                    6 => Fault::Expire,
                    _ => Fault::LoseReply,
                };
                lab.inject_fault(client, kinds[next(7) as usize], next(3) as usize, fault);
            }
        }
        for _ in 0..4 {
            let client = lab.client();
            let (timeout, hold) = (ms(1 + next(60)), ms(next(20)));
            lab.spawn(contend(client, timeout, hold));
        }
        lab.run();
        assert_exclusive(&lab);
        let left = lab.children(LOCK);
        assert!(left.is_empty(), "seed {seed}: {left:?}");
        assert!(
            acquisitions(&lab).len() >= 4,
            "seed {seed}: every client acquired the lock"
        );
    }
}

/// Tries the lock once with a timeout, then acquires it twice without one, reopening the session as
/// needed.
async fn contend(client: Client, timeout: Duration, hold: Duration) -> Result<(), ClientError> {
    let lock = Lock::new(&client, LOCK);
    let mut attempts = 0;
    while attempts < 3 {
        client.open().await;
        let guard = match attempts {
            0 => lock.acquire_within(timeout).await,
            _ => lock.acquire().await.map(Some),
        };
        match guard {
            Ok(Some(guard)) => {
                join_all([client.sleep(hold), client.sleep(hold / 2)]).await;
                guard.release().await?;
                attempts += 1;
            }
            Ok(None) => attempts += 1,
            Err(error) => assert!(error.ends_session(), "{error}"),
        }
    }
    Ok(())
}
