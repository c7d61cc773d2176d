//! Tests that must not pass by accident, and their correct counterparts.

use super::messages::output_of;
use super::*;
use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
use zabsim::ensemble;
use zabsim::recipes::lock::Lock;

fn standard() -> zabsim::Setup {
    ensemble(3).faults("standard", ms(20_000))
}

/// Runs two copies of `main`, which gets the number of its copy.
fn two<F: Future<Output = Result> + 'static>(
    setup: zabsim::Setup,
    seeds: u64,
    main: fn(Client, usize) -> F,
) {
    setup.simulate(1..=seeds, move |sim| async move {
        for number in [1, 2] {
            sim.process(format!("worker-{number}"), move |client| {
                main(client, number)
            });
        }
        Ok(())
    });
}

fn disconnected(client: &Client) -> impl Future {
    client.until(|state| !state.is_connected())
}

async fn take_both(client: Client, number: usize) -> Result {
    let _first = Lock::new(&client, format!("/lock-{number}"))
        .acquire()
        .await?;
    client.sleep(ms(1_000)).await;
    let _second = Lock::new(&client, format!("/lock-{}", 3 - number))
        .acquire()
        .await?;
    Ok(())
}

#[test]
fn a_cycle_of_locks_fails_and_names_the_code() {
    let message = failure(|| two(ensemble(3), 1, take_both));
    assert_contains(
        &message,
        &[
            "deadlock",
            "worker-1 has waited for /lock-2",
            "which worker-1 has held",
            "in your code:",
            "accidents::take_both",
        ],
    );
}

#[test]
fn leaders_that_stand_by_for_each_other_pass() {
    two(ensemble(3), 1, |client, number| async move {
        let own = Lock::new(&client, format!("/shard-{number}"))
            .acquire()
            .await?;
        let _claim = client.claim(&format!("shard {number}"));
        client.sleep(ms(1_000)).await;
        select(
            own.lost(),
            Lock::new(&client, format!("/shard-{}", 3 - number)).acquire(),
        )
        .await;
        Ok(())
    });
}

#[test]
fn a_claim_behind_a_forgotten_lock_fails_without_faults() {
    let message = failure(|| {
        two(ensemble(3), 1, |client, _| async move {
            let _forgotten = Lock::new(&client, "/lock").acquire().await?;
            drop(client.claim("ledger"));
            std::future::pending().await
        })
    });
    assert_contains(
        &message,
        &[
            "no process holds \"ledger\"",
            "has waited for the lock /lock",
            "still exists",
        ],
    );
}

#[test]
fn the_error_of_a_detached_task_counts() {
    let message = failure(|| {
        two(ensemble(3), 1, |client, _| async move {
            Sim::current().spawn(async move { client.delete("/missing", -1).await });
            std::future::pending().await
        })
    });
    assert_contains(
        &message,
        &[
            "NoNode",
            "in a detached task (sim/tests/processes/accidents.rs:",
        ],
    );
    two(ensemble(3), 1, |client, _| async move {
        let task = Sim::current().spawn(async move { client.delete("/missing", -1).await });
        assert!(task.await.is_err());
        Ok(())
    });
}

#[test]
fn a_seed_that_does_not_reproduce_fails() {
    static EXECUTIONS: AtomicU32 = AtomicU32::new(0);
    let message = failure(|| {
        zabsim::simulate([1], |sim| async move {
            let path = format!("/execution-{}", EXECUTIONS.fetch_add(1, Relaxed));
            sim.process("reader", move |client| {
                let path = path.clone();
                async move { Ok(client.exists(&path).await.map(drop)?) }
            });
            Ok(())
        })
    });
    assert_contains(
        &message,
        &[
            "does not reproduce",
            "reader requests exists /execution-0",
            "/execution-2",
            "reader starts to wait in processes::accidents::a_seed_that_does_not_reproduce_fails",
            "HashMap",
            "select!",
        ],
    );
}

#[test]
fn a_lazy_static_may_change_the_first_execution() {
    static TABLE: std::sync::OnceLock<u64> = std::sync::OnceLock::new();
    zabsim::simulate([1], |sim| async move {
        use zabsim::rand::RngExt;
        TABLE.get_or_init(|| sim.rng().random());
        let path = format!("/{}", sim.rng().random::<u64>());
        sim.connect().await.exists(&path).await?;
        Ok(())
    });
}

#[test]
fn a_wake_up_from_another_thread_fails() {
    let (wakers, received) = std::sync::mpsc::channel::<std::task::Waker>();
    let (done, awaited) = std::sync::mpsc::channel();
    std::thread::spawn(move || {
        received.iter().try_for_each(|waker| {
            waker.wake();
            done.send(())
        })
    });
    let awaited = std::sync::Arc::new(std::sync::Mutex::new(awaited));
    let message = failure(|| {
        zabsim::simulate([1], |_| {
            let (wakers, awaited) = (wakers.clone(), awaited.clone());
            std::future::poll_fn(move |context| {
                wakers.send(context.waker().clone()).unwrap();
                std::task::Poll::Ready(awaited.lock().unwrap().recv().map_err(Into::into))
            })
        })
    });
    assert_contains(&message, &["a thread outside the simulation woke a task"]);
}

#[test]
fn processes_that_do_nothing_are_undecided() {
    let message = failure(|| two(ensemble(3), 1, |_, _| std::future::pending()));
    assert_contains(&message, &["undecided: no process made a request"]);
}

#[test]
fn some_seed_must_reach_each_mark() {
    let test = |wanted: u64| {
        zabsim::simulate(1..=3, move |sim| async move {
            sim.sometimes("the rare case", sim.seed() == wanted);
            Ok(())
        })
    };
    test(3);
    assert_contains(&failure(|| test(4)), &["no seed reached \"the rare case\""]);
}

#[test]
fn a_crash_runs_no_destructor_before_the_verdict() {
    static DROPPED: AtomicU32 = AtomicU32::new(0);
    struct Buffer(Count);
    impl Drop for Buffer {
        fn drop(&mut self) {
            self.0.add();
            DROPPED.fetch_add(1, Relaxed);
        }
    }
    let outcome = ensemble(3).outcome(1, |sim| async move {
        sim.spawn_local({
            let sim = sim.clone();
            async move {
                let (disk, starts) = (Count::default(), Count::default());
                let (own, counted) = (disk.clone(), starts.clone());
                let store = sim.process("store", move |_| {
                    let buffer = Buffer(own.clone());
                    counted.add();
                    async move {
                        let _buffer = buffer;
                        std::future::pending().await
                    }
                });
                sim.sleep(ms(1_000)).await;
                store.crash(ms(1_000)).await;
                sim.sleep(ms(3_000)).await;
                assert_eq!((starts.get(), disk.get()), (2, 0));
            }
        })
        .await
    });
    assert_eq!((outcome.report.violation, DROPPED.load(Relaxed)), (None, 2));
}

#[test]
fn shared_and_counted_claims_limit_their_holders() {
    let test = |claim: fn(&Client, usize) -> zabsim::client::Claim| {
        zabsim::simulate([1], move |sim| async move {
            let clients = [
                sim.connect().await,
                sim.connect().await,
                sim.connect().await,
            ];
            let _claims = Vec::from_iter(
                clients
                    .iter()
                    .enumerate()
                    .map(|(index, client)| claim(client, index)),
            );
            sim.sleep(ms(1_000)).await;
            Ok(())
        })
    };
    test(|client, _| client.claim_shared("table"));
    test(|client, _| client.claim_one_of("pool", 3));
    assert_contains(
        &failure(|| test(|client, _| client.claim_one_of("pool", 2))),
        &["\"pool\" has 3 holders", "allows 2"],
    );
    let with_writer = || {
        test(|client, index| {
            if index == 0 {
                client.claim("table")
            } else {
                client.claim_shared("table")
            }
        })
    };
    assert_contains(
        &failure(with_writer),
        &["\"table\" has 2 holders", "c1 allows 1"],
    );
}

/// Holds the first free permit until the connection breaks.
async fn keep_a_permit(client: Client, names: [&str; 3]) -> Result {
    for name in names {
        match client.create(name, "", CreateMode::Ephemeral).await {
            Err(ClientError::Service(ErrorCode::NodeExists)) => continue,
            result => result?,
        };
        let _claim = client.claim(name);
        disconnected(&client).await;
        break;
    }
    Err(std::io::Error::other("no permit").into())
}

#[test]
fn the_names_of_permits_do_not_matter() {
    two(standard(), 5, |client, _| {
        keep_a_permit(client, ["/permit-1", "/permit-2", "/permit-3"])
    });
    two(standard(), 5, |client, _| {
        keep_a_permit(client, ["/red", "/green", "/blue"])
    });
}

#[test]
fn the_wall_clock_agrees_with_the_servers_until_it_jumps() {
    let script =
        "fault = [{ at = '2s', do = { client_clock_jump = ['app'], by = '1h' }, for = '9s' }]";
    ensemble(3).script(script).simulate([1], |sim| async move {
        let app = sim.process("app", |client| async move {
            let (_, stat) = client
                .create_stat("/job", "", CreateMode::Persistent)
                .await?;
            let (wall, now) = (client.system_time(), client.now());
            let unix_ms = wall.duration_since(std::time::UNIX_EPOCH)?.as_millis() as i64;
            assert!((unix_ms - stat.mtime).abs() < 5_000, "{unix_ms} {stat:?}");
            client.sleep(ms(4_000)).await;
            assert_eq!(client.system_time().duration_since(wall)?, ms(3_604_000));
            assert_eq!(client.now().since(now), 4_000_000);
            Ok(())
        });
        app.finished().await;
        Ok(())
    });
}

/// Works under a lease that expires on the wall clock, and reads that clock before each step.
async fn lease_holder(client: Client, _: usize) -> Result {
    let now_ms = || {
        Ok::<_, zabsim::Error>(
            client
                .system_time()
                .duration_since(std::time::UNIX_EPOCH)?
                .as_millis(),
        )
    };
    client.ensure_path("/lease").await?;
    loop {
        let (data, stat) = client.get_data("/lease").await?;
        let (theirs, end) = (
            str::from_utf8(&data.unwrap_or_default())?
                .parse()
                .unwrap_or(0),
            now_ms()? + 4_000,
        );
        if theirs < now_ms()?
            && client
                .set_data("/lease", end.to_string(), stat.version)
                .await
                .is_ok()
        {
            let mut claim = None;
            while now_ms()? + 100 < end {
                claim.get_or_insert_with(|| client.claim("lease"));
                client.sleep(ms(100)).await;
            }
        }
        client.sleep(ms(100)).await;
    }
}

#[test]
fn random_faults_break_a_lease_on_the_wall_clock() {
    let setup = ensemble(3).faults("standard", ms(60_000));
    assert_contains(
        &failure(|| two(setup, 50, lease_holder)),
        &["both hold \"lease\"", "clock"],
    );
}

/// Forwards only the source of the client's error, as `anyhow` and `#[error(transparent)]` do.
#[derive(Debug)]
struct Transparent(ClientError);

impl std::fmt::Display for Transparent {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.0.fmt(f)
    }
}

impl std::error::Error for Transparent {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        self.0.source()
    }
}

async fn poll_root(client: Client, wrap: fn(ClientError) -> zabsim::Error) -> Result {
    loop {
        client.exists("/").await.map_err(wrap)?;
        client.sleep(ms(500)).await;
    }
}

#[test]
fn a_wrapped_connection_loss_is_transient_unless_its_type_is_lost() {
    two(standard(), 3, |client, _| {
        poll_root(client, |error| Transparent(error).into())
    });
    let formatted = || {
        two(standard(), 3, |client, _| {
            poll_root(client, |error| error.to_string().into())
        })
    };
    assert_contains(
        &failure(formatted),
        &[
            "keep the client's error as its source",
            "loses a request in",
            "poll_root",
        ],
    );
}

#[test]
#[ignore = "runs as a child process"]
fn blocked() {
    zabsim::simulate([7], |sim| async move {
        let mutex = Rc::new(std::sync::Mutex::new(()));
        for name in ["one", "two"] {
            let mutex = mutex.clone();
            sim.process(name, move |client| {
                let mutex = mutex.clone();
                async move {
                    let _guard = mutex.lock();
                    client.sleep(ms(1_000)).await;
                    Ok(())
                }
            });
        }
        Ok(())
    });
}

#[test]
fn a_poll_that_never_returns_ends_the_test() {
    assert_contains(
        &output_of("accidents::blocked", &[]),
        &[
            "accidents::blocked: seed 7: stuck",
            "has blocked its thread",
            "ZABSIM_SEED=7 cargo test accidents::blocked",
            "--include-ignored",
        ],
    );
}

#[test]
fn seeds_that_share_state_pass_one_at_a_time() {
    static OWNER: std::sync::atomic::AtomicU64 = std::sync::atomic::AtomicU64::new(0);
    zabsim::simulate(1..=8, |sim| async move {
        OWNER.store(sim.seed(), Relaxed);
        sim.sleep(ms(30_000)).await;
        assert_eq!(OWNER.load(Relaxed), sim.seed());
        Ok(())
    });
}

#[test]
fn a_seed_that_fails_only_once_gets_no_second_chance() {
    let executions = std::sync::atomic::AtomicU64::new(0);
    let message = failure(|| {
        zabsim::simulate(1..=4, |sim| {
            let execution = (sim.seed() == 3).then(|| executions.fetch_add(1, Relaxed));
            async move {
                assert_ne!(execution, Some(0));
                sim.sleep(ms(execution.unwrap_or_default() % 2)).await;
                sim.connect().await.exists("/").await?;
                Ok(())
            }
        })
    });
    assert_contains(&message, &["seed 3: fail"]);
}
