//! The start, pause, crash and end of a process.

use super::*;
use zabsim::simulate;

/// Starts a process that counts its starts, owns `/alive`, and ticks in three kinds of task.
fn ticking(sim: &Sim) -> (zabsim::ProcessHandle, Count, Count) {
    let (starts, ticks) = (Count::default(), Count::default());
    let counts = (starts.clone(), ticks.clone());
    let process = sim.process("app", move |client| {
        let (starts, ticks) = counts.clone();
        async move {
            starts.add();
            let (sim, of_sim, of_client) = (Sim::current(), ticks.clone(), ticks.clone());
            let own = client.clone();
            sim.spawn_local(async move {
                loop {
                    Sim::current().sleep(ms(100)).await;
                    of_sim.add();
                }
            });
            sim.spawn_local(async move {
                loop {
                    own.sleep(ms(100)).await;
                    of_client.add();
                }
            });
            _ = client.create("/alive", "", CreateMode::Ephemeral).await;
            loop {
                client.exists("/").await?;
                ticks.add();
                client.sleep(ms(100)).await;
            }
        }
    });
    (process, starts, ticks)
}

#[test]
fn no_task_of_a_paused_process_runs() {
    simulate(1..=3, |sim| async move {
        let (process, starts, ticks) = ticking(&sim);
        sim.sleep(ms(3_000)).await;
        process.pause(ms(1_000)).await;
        let before = ticks.get();
        sim.sleep(ms(999)).await;
        assert_eq!(ticks.get(), before);
        sim.sleep(ms(1_000)).await;
        assert!(ticks.get() > before + 25);
        assert_eq!(starts.get(), 1);
        Ok(())
    });
}

#[test]
fn a_crash_drops_all_tasks_and_leaves_the_session_to_expire() {
    simulate(1..=3, |sim| async move {
        let (process, starts, ticks) = ticking(&sim);
        sim.sleep(ms(3_000)).await;
        process.crash(ms(10_000)).await;
        let before = ticks.get();
        assert!(exists(&sim, "/alive").await?);
        sim.sleep(ms(8_000)).await;
        assert!(!exists(&sim, "/alive").await?);
        assert_eq!((starts.get(), ticks.get()), (1, before));
        sim.sleep(ms(4_000)).await;
        assert_eq!(starts.get(), 2);
        assert!(exists(&sim, "/alive").await?);
        Ok(())
    });
}

#[test]
fn a_process_restarts_after_it_returns_a_lost_session() {
    simulate(1..=3, |sim| async move {
        let (process, starts, _) = ticking(&sim);
        sim.sleep(ms(3_000)).await;
        process.expire_session().await;
        sim.sleep(ms(5_000)).await;
        assert_eq!(starts.get(), 2);
        process.isolate(ms(12_000)).await;
        sim.sleep(ms(10_000)).await;
        assert!(!exists(&sim, "/alive").await?);
        sim.sleep(ms(6_000)).await;
        assert!(exists(&sim, "/alive").await?);
        Ok(())
    });
}

#[test]
fn a_process_that_returns_closes_its_session() {
    simulate(1..=3, |sim| async move {
        let process = sim.process("job", |client| async move {
            client.create("/job", "", CreateMode::Ephemeral).await?;
            client.create("/done", "", CreateMode::Persistent).await?;
            Ok(())
        });
        process.finished().await;
        sim.sleep(ms(500)).await;
        assert!(exists(&sim, "/done").await? && !exists(&sim, "/job").await?);
        Ok(())
    });
}

#[test]
fn another_error_of_a_process_fails_the_test_at_its_line() {
    let line = line!() + 4;
    let message = failure(|| {
        simulate([1], |sim| async move {
            sim.process("job", |client| async move {
                client.delete("/missing", -1).await?;
                Ok(())
            });
            Ok(())
        });
    });
    assert_contains(&message, &["job", &format!("life_cycle.rs:{line}")]);
}

#[test]
fn a_panic_names_its_process() {
    let message = failure(|| {
        simulate([1], |sim| async move {
            sim.process("job", |_| async { panic!("out of balance") });
            Ok(())
        });
    });
    assert_contains(&message, &["job", "out of balance"]);
}

/// The worker does not look at the clock after its pause, whichever timer it uses.
#[test]
fn a_careless_worker_outlives_its_lease() {
    let message = failure(|| {
        simulate([1], |sim| async move {
            let first = sim.process("careless", |client| async move {
                let _held = client.claim("lease");
                for _ in 0..75 {
                    Sim::current().sleep(ms(50)).await;
                }
                Ok(())
            });
            let two = sim.connect().await;
            sim.sleep(ms(1_000)).await;
            first.pause(ms(6_000)).await;
            sim.sleep(ms(3_100)).await;
            let _held = two.claim("lease");
            sim.sleep(ms(3_900)).await;
            Ok(())
        });
    });
    assert_contains(&message, &["one-holder", "careless"]);
}

#[test]
fn a_process_that_never_recovers_from_a_fault_fails_the_test() {
    let message = failure(|| {
        simulate([1], |sim| async move {
            let starts = Count::default();
            let process = sim.process("app", move |client| {
                starts.add();
                let is_first = starts.get() == 1;
                async move {
                    client.sleep(ms(if is_first { 60_000 } else { 100 })).await;
                    Err(std::io::Error::other("stale lock file").into())
                }
            });
            sim.sleep(ms(3_000)).await;
            process.crash(ms(1_000)).await;
            Ok(())
        });
    });
    assert_contains(
        &message,
        &["app keeps returning an error", "stale lock file"],
    );
}

#[test]
fn a_task_that_a_destructor_spawns_does_not_outlive_its_process() {
    struct Cleanup(Count);
    impl Drop for Cleanup {
        fn drop(&mut self) {
            let runs = self.0.clone();
            Sim::current().spawn_local(async move { runs.add() });
        }
    }
    let script = r#"fault = [{ at = "2s", do = { restart = "app" } }]"#;
    zabsim::ensemble(3)
        .script(script)
        .simulate([1], |sim| async move {
            let (starts, cleanups) = (Count::default(), Count::default());
            let counts = (starts.clone(), cleanups.clone());
            sim.process("app", move |_| {
                counts.0.add();
                let cleanup = (counts.0.get() == 1).then(|| Cleanup(counts.1.clone()));
                async move {
                    let _cleanup = cleanup;
                    std::future::pending().await
                }
            });
            sim.sleep(ms(5_000)).await;
            assert_eq!((starts.get(), cleanups.get()), (2, 0));
            Ok(())
        });
}

#[test]
fn a_panic_of_a_destructor_fails_the_test() {
    struct Bomb;
    impl Drop for Bomb {
        fn drop(&mut self) {
            panic!("dropped too early");
        }
    }
    let message = failure(|| {
        simulate([1], |sim| async move {
            let process = sim.process("app", |_| async {
                let _bomb = Bomb;
                std::future::pending().await
            });
            sim.sleep(ms(3_000)).await;
            process.crash(ms(1_000)).await;
            Ok(())
        });
    });
    assert_contains(&message, &["app panicked: dropped too early"]);
}
