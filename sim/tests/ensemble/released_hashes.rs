//! Pins the trace hashes that commit e232a93b gives for tests of the released closure API.
//!
//! Users keep seeds and scripts that reproduce their failures, so a new feature must not change the
//! runs of tests that do not use it. The hashes are the same with and without `--cfg madsim`.

use std::time::Duration;
use zabsim::client::Client;
use zabsim::recipes::{election::Election, lock::Lock};
use zabsim::{Setup, Sim, ensemble};
use zabsim_types::CreateMode;
use zabsim_types::run::Verdict;

const MILLISECOND: Duration = Duration::from_millis(1);
const SECOND: Duration = Duration::from_secs(1);

/// Asserts that `test` passes with seeds 1 to 3, and has these trace hashes.
#[track_caller]
fn assert_hashes<Fut>(setup: Setup, expected: [&str; 3], test: impl Fn(Sim) -> Fut)
where
    Fut: Future<Output = ()> + Send + 'static,
{
    let hashes = [1, 2, 3].map(|seed| {
        let report = setup.outcome(seed, &test).report;
        assert_eq!(report.verdict, Verdict::Pass, "{:?}", report.violation);
        report.trace_hash
    });
    assert_eq!(hashes, expected);
}

/// Writes `text` to a new node, so that it enters the trace hash.
async fn record(client: &Client, text: String) {
    let created = client.create("/log-", text, CreateMode::PersistentSequential);
    created.await.expect("the ensemble is healthy");
}

#[test]
fn the_lock_of_the_readme() {
    let hashes = ["1f069c52d8e5a8e6", "99ffbe7c2d6441d4", "f6d71b993941c2b0"];
    assert_hashes(ensemble(3), hashes, |sim| async move {
        let (one, two) = (sim.connect().await, sim.connect().await);
        let held = Lock::new(&one, "/lock").acquire().await.unwrap();
        let next = sim.spawn(async move { Lock::new(&two, "/lock").acquire().await });

        sim.crash_leader().await;
        sim.sleep(SECOND).await;
        assert!(!next.is_done(), "two clients hold the lock");

        let token = held.token();
        held.release().await.expect("two servers are a quorum");
        assert!(next.await.unwrap().token() > token);
    });
}

#[test]
fn an_election_whose_leader_is_cut_off() {
    let hashes = ["38ebc86c90727997", "51443ff0de85659f", "7b4932c4e99d641c"];
    assert_hashes(ensemble(3), hashes, |sim| async move {
        let (one, two) = (sim.connect().await, sim.connect().await);
        let old = Election::new(&one, "/leader", "a").campaign().await;
        let rival = sim.spawn(async move { Election::new(&two, "/leader", "b").campaign().await });
        sim.cut_client(&one, 20 * SECOND).await;
        assert!(rival.await.unwrap().term() > old.unwrap().term());
    });
}

#[test]
fn claims_of_paused_crashed_and_expired_clients() {
    let hashes = ["14728858dd56310b", "517e154953a55c61", "9881b5eebcead7a6"];
    let setup = ensemble(3).grace("lock", SECOND).held("lock", 8 * SECOND);
    assert_hashes(setup, hashes, |sim| async move {
        let (one, two) = (sim.connect().await, sim.connect().await);
        let first = one.claim("lock");
        sim.pause_client(&one, 2 * SECOND).await;
        sim.sleep(SECOND).await;
        let _second = two.claim("lock");
        one.exists("/").await.unwrap();
        drop(first);

        sim.crash_client(&two).await;
        sim.expire_session(&one).await;
        let three = sim.connect().await;
        let _third = three.claim_in_session("lock");
        sim.sleep(10 * SECOND).await;
    });
}

#[test]
fn tasks_that_read_the_clock() {
    let hashes = ["c84fc4869f92b8df", "c1a375772df4ce08", "afc8dd87b328c9a2"];
    assert_hashes(ensemble(1), hashes, |sim| async move {
        let client = sim.connect().await;
        let tasks = [10, 10, 25].map(|period_ms| {
            let (clock, client) = (sim.clone(), client.clone());
            sim.spawn(async move {
                let start = clock.now();
                while clock.now().since(start) < 200_000 {
                    clock.sleep(period_ms * MILLISECOND).await;
                    record(&client, format!("{period_ms} {:?}", clock.now().0)).await;
                }
            })
        });
        for task in tasks {
            task.await;
        }
    });
}

#[test]
fn a_watch_across_server_faults() {
    let hashes = ["716aaefb4f21f96f", "3306ebc3586a9e98", "e15eb5a47933aae5"];
    assert_hashes(ensemble(5).observers(1), hashes, |sim| async move {
        let client = sim.connect().await;
        let mode = CreateMode::Persistent;
        client.create("/config", "v1", mode).await.unwrap();
        let (_, changed) = client.get_data_watch("/config").await.unwrap();

        sim.crash(1).await;
        sim.pause(2, SECOND).await;
        sim.restart(1).await;
        sim.partition(&[&[1, 2], &[3, 4, 5, 6]]).await;
        sim.sleep(3 * SECOND).await;
        sim.heal().await;
        while client.set_data("/config", "v2", -1).await.is_err() {
            client.sleep(100 * MILLISECOND).await;
        }
        changed.await;
    });
}

/// Runs two clients that contend for a lock for 15 s, and ignore failed requests.
async fn contend(sim: Sim) {
    async fn work(client: Client) {
        while client.now().as_ms() < 15_000 {
            if client.state().is_over() {
                client.open().await;
            }
            let created = client.create("/lock", "", CreateMode::Ephemeral).await;
            client.sleep(200 * MILLISECOND).await;
            if created.is_ok() {
                let _ = client.delete("/lock", -1).await;
            }
        }
    }
    let other = sim.spawn(work(sim.connect().await));
    work(sim.connect().await).await;
    other.await;
}

#[test]
fn standard_faults() {
    let hashes = ["5febd7550cc0ab5f", "8600dfa663769d1c", "4c024d4398a29276"];
    assert_hashes(ensemble(3).faults("standard", 15 * SECOND), hashes, contend);
}

#[test]
fn swarm_faults() {
    let hashes = ["73db44b1ee8e9098", "0cf302a78f781847", "dfdb48f28c3ffb2d"];
    assert_hashes(ensemble(3).faults("swarm", 15 * SECOND), hashes, contend);
}

#[test]
fn a_script() {
    let hashes = ["76a3ce6471dbad43", "e2d8238405bc49ba", "c5c96eb1b76f4574"];
    let script = r#"
        duration = "12s"
        fault = [
          { at = "2s", do = { crash = "leader" }, for = "3s" },
          { at = "7s", do = { pause = "follower" }, for = "2s" },
        ]
    "#;
    assert_hashes(ensemble(3).script(script), hashes, contend);
}

#[cfg(madsim)]
mod on_madsim {
    use super::*;
    use madsim::net::Endpoint;
    use madsim::rand::{Rng, thread_rng};
    use madsim::runtime::Handle;
    use madsim::task::spawn;
    use madsim::time::{sleep, timeout};

    #[test]
    fn timers_tasks_and_random_numbers() {
        let hashes = ["d1de18eee934cb9d", "6be53740f53aba6d", "5ec7be9227f1f335"];
        assert_hashes(ensemble(3), hashes, |sim| async move {
            let client = sim.connect().await;
            let tasks = [0, 1, 2, 3].map(|task| {
                let client = client.clone();
                spawn(async move {
                    let delay_ms = thread_rng().gen_range(1..2_000);
                    let slept = timeout(SECOND, sleep(delay_ms * MILLISECOND)).await;
                    record(&client, format!("{task} {delay_ms} {}", slept.is_ok())).await;
                })
            });
            for task in tasks {
                task.await.unwrap();
            }
        });
    }

    /// These hashes are from 0.2.0, which follows the timers of a killed node, for its restart.
    #[test]
    fn nodes_and_their_network() {
        let hashes = ["8248627115cd3f49", "1f6f7543b3704ff8", "860d82df451441b6"];
        assert_hashes(ensemble(3), hashes, |sim| async move {
            let node = |last: u8| {
                let address = [10, 0, 0, last].into();
                Handle::current().create_node().ip(address).build()
            };
            let (receiver, sender, client) = (node(1), node(2), sim.connect().await);
            let received = receiver.spawn(async move {
                let endpoint = Endpoint::bind("10.0.0.1:1").await.unwrap();
                let mut message = [0];
                for _ in 0..5 {
                    endpoint.recv_from(0, &mut message).await.unwrap();
                    record(&client, format!("{message:?}")).await;
                }
            });
            sender.spawn(async move {
                let endpoint = Endpoint::bind("10.0.0.2:1").await.unwrap();
                loop {
                    sleep(50 * MILLISECOND).await;
                    let message = [thread_rng().gen_range(0..100)];
                    endpoint.send_to("10.0.0.1:1", 0, &message).await.unwrap();
                }
            });
            received.await.unwrap();
            Handle::current().kill(sender.id());
            sim.sleep(SECOND).await;
        });
    }
}
