//! Errors, local state, time, timeouts, aborted tasks and random numbers in a test's body.

use super::*;
use std::sync::{Arc, Mutex};
use zabsim::rand::RngExt;
use zabsim::simulate;

#[test]
fn an_error_of_the_body_fails_the_test_at_its_line() {
    let line = line!() + 3;
    let message = failure(|| {
        simulate([1], |sim| async move {
            sim.connect().await.delete("/missing", -1).await?;
            Ok(())
        });
    });
    assert_contains(&message, &[&format!("ordinary_rust.rs:{line}")]);
}

#[test]
fn time_adds_up_and_a_timeout_ends_on_time() {
    simulate([7], |sim| async move {
        assert_eq!(sim.seed(), 7);
        let start = sim.now();
        sim.timeout(ms(300), sim.sleep(ms(301))).await.unwrap_err();
        assert_eq!(sim.now(), start + ms(300));
        sim.timeout(ms(300), sim.sleep(ms(200))).await?;
        assert_eq!(sim.now() - start, ms(500));
        let leader = sim.leader().await;
        sim.crash_server(leader, ms(10_000)).await;
        assert_ne!(sim.leader().await, leader);
        Ok(())
    });
}

#[test]
fn an_aborted_task_is_dropped() {
    simulate([1], |sim| async move {
        let ticks = Count::default();
        let count = ticks.clone();
        let task = sim.spawn_local(async move {
            loop {
                count.add();
                Sim::current().sleep(ms(100)).await;
            }
        });
        sim.sleep(ms(250)).await;
        task.abort();
        sim.sleep(ms(1_000)).await;
        assert_eq!((ticks.get(), Rc::strong_count(&ticks.0)), (3, 1));
        Ok(())
    });
}

#[test]
fn the_seed_determines_the_numbers_of_each_process() {
    let numbers = |seed, names: &'static [&'static str]| {
        let all = Arc::new(Mutex::new(std::collections::BTreeMap::new()));
        simulate([seed], |sim| {
            let all = all.clone();
            async move {
                for name in names {
                    let all = all.clone();
                    sim.process(*name, move |_| {
                        let number: u64 = Sim::current().rng().random();
                        all.lock().unwrap().insert(*name, number);
                        async { Ok(()) }
                    });
                }
                Ok(())
            }
        });
        all.lock().unwrap().clone()
    };
    let both = numbers(1, &["a", "b"]);
    assert_ne!(both["a"], both["b"]);
    assert_eq!(both["b"], numbers(1, &["b"])["b"]);
    assert_ne!(both["b"], numbers(2, &["b"])["b"]);
}

#[test]
fn an_unknown_server_is_an_error_at_the_callers_line() {
    let line = line!() + 1;
    let crash = failure(|| zabsim::check([1], |sim| async move { sim.crash(0).await }));
    assert_contains(&crash, &["s0 does not exist", &format!(".rs:{line}")]);
    let partition = |sim: Sim| async move { sim.partition(&[&[1, 2, 3], &[4, 5]]).await };
    assert_contains(
        &failure(|| zabsim::check([1], partition)),
        &["s4 does not exist"],
    );
}

#[test]
fn a_partition_with_one_group_isolates_it() {
    simulate([1], |sim| async move {
        let leader = sim.leader().await;
        sim.partition(&[&[leader.0]]).await;
        sim.sleep(ms(20_000)).await;
        assert_ne!(sim.leader().await, leader);
        Ok(())
    });
}

#[test]
fn a_stuck_test_names_the_crashed_client_and_the_task() {
    let line = line!() + 5;
    let message = failure(|| {
        simulate([1], |sim| async move {
            let client = sim.connect().await;
            let sleep = client.sleep(ms(5_000));
            let task = sim.spawn(sleep);
            sim.crash_client(&client).await;
            task.await;
            Ok(())
        });
    });
    assert_contains(&message, &["c1", "crashed", &format!(".rs:{line}")]);
}
