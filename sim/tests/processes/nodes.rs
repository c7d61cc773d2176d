//! A process is a madsim node, and the faults of zabsim and of madsim affect both sides.

use super::*;
use madsim::net::{Endpoint, NetSim};
use madsim::runtime::Handle;
use madsim::time::sleep;
use zabsim::{ProcessHandle, simulate};

/// Starts a talker that owns `/talker` and sends a datagram every 100 ms from a madsim task.
/// Returns it, and the number of datagrams that have arrived.
async fn pair(sim: &Sim) -> (ProcessHandle, Count) {
    let received = Count::default();
    let count = received.clone();
    sim.process("listener", move |_| {
        let count = count.clone();
        async move {
            let endpoint = Endpoint::bind("0.0.0.0:1").await?;
            loop {
                endpoint.recv_from(0, &mut [0]).await?;
                count.add();
            }
        }
    });
    let talker = sim.process("talker", |client| async move {
        client.create("/talker", "", CreateMode::Ephemeral).await?;
        let endpoint = Endpoint::bind("0.0.0.0:1").await?;
        madsim::task::spawn(async move {
            loop {
                endpoint.send_to("listener:1", 0, &[1]).await.unwrap();
                sleep(ms(100)).await;
            }
        });
        client.until(|state| state.is_over()).await;
        Err(ClientError::SessionExpired.into())
    });
    sim.sleep(ms(3_000)).await;
    assert!(received.get() > 5);
    (talker, received)
}

/// Checks that nothing arrives and the session expires in the next 15 s, and that both recover
/// after `undo`.
async fn assert_outage(sim: &Sim, received: &Count, undo: impl FnOnce()) -> Result {
    sim.sleep(ms(50)).await;
    let before = received.get();
    sim.sleep(ms(14_000)).await;
    assert_eq!(received.get(), before);
    assert!(!exists(sim, "/talker").await?);
    undo();
    sim.sleep(ms(15_000)).await;
    assert!(received.get() > before + 20);
    assert!(exists(sim, "/talker").await?);
    Ok(())
}

#[test]
fn the_faults_of_zabsim_stop_a_node() {
    for fault in 0..3 {
        simulate(1..=2, |sim| async move {
            let (talker, received) = pair(&sim).await;
            match fault {
                0 => talker.pause(ms(15_000)).await,
                1 => talker.crash(ms(15_000)).await,
                _ => talker.isolate(ms(15_000)).await,
            }
            assert_outage(&sim, &received, || {}).await
        });
    }
}

#[test]
fn killing_a_node_ends_its_session() {
    simulate(1..=2, |sim| async move {
        let (_, received) = pair(&sim).await;
        Handle::current().kill("talker");
        assert_outage(&sim, &received, || Handle::current().restart("talker")).await
    });
}

#[test]
fn clogging_a_node_ends_its_session() {
    simulate(1..=2, |sim| async move {
        let (_, received) = pair(&sim).await;
        let node = Handle::current().get_node("talker").unwrap().id();
        NetSim::current().clog_node(node);
        assert_outage(&sim, &received, || NetSim::current().unclog_node(node)).await
    });
}

#[test]
fn a_name_resolves_to_the_address_of_its_process() {
    simulate([1], |sim| async move {
        let (talker, _) = pair(&sim).await;
        let address = madsim::net::lookup_host("talker:1").await?.next().unwrap();
        assert_eq!(address.ip(), talker.address());
        Ok(())
    });
}

#[test]
fn a_madsim_runtime_cannot_contain_a_simulation() {
    let runtime = madsim::runtime::Runtime::new();
    let message = runtime.block_on(async { failure(|| simulate([1], |_| async { Ok(()) })) });
    assert_contains(&message, &["use #[test]"]);
}

#[test]
fn a_timeout_of_madsim_restarts_its_process_after_a_fault() {
    simulate([1], |sim| async move {
        let process = sim.process("app", |client| async move {
            loop {
                madsim::time::timeout(ms(500), client.exists("/")).await??;
                sleep(ms(100)).await;
            }
        });
        sim.sleep(ms(3_000)).await;
        process.isolate(ms(2_000)).await;
        Ok(())
    });
}

#[test]
fn a_node_that_madsim_pauses_loses_its_session() {
    zabsim::simulate([1], |sim| async move {
        sim.process("app", |client| async move {
            client.create("/alive", "", CreateMode::Ephemeral).await?;
            std::future::pending().await
        });
        sim.sleep(ms(3_000)).await;
        madsim::runtime::Handle::current().pause("app");
        sim.sleep(ms(10_000)).await;
        assert!(!exists(&sim, "/alive").await?);
        madsim::runtime::Handle::current().resume("app");
        Ok(())
    });
}

#[test]
fn a_power_loss_neither_drops_a_spawned_task_nor_closes_its_connection() {
    let script = "fault = [{ at = '4s', do = { crash = 'store', unsynced = 'lost' }, for = '2s' }]";
    zabsim::ensemble(3)
        .script(script)
        .simulate([1], |sim| async move {
            sim.process("store", |_| async {
                let endpoint = madsim::net::Endpoint::bind("0.0.0.0:7000").await?;
                loop {
                    let connection = endpoint.accept1().await?;
                    madsim::task::spawn(async move {
                        _ = connection.0.send(Box::new(())).await;
                        let _open = connection;
                        std::future::pending::<()>().await
                    });
                }
            });
            for _ in ["before the crash", "after the restart"] {
                sim.sleep(ms(2_000)).await;
                let store = madsim::net::lookup_host("store:7000")
                    .await?
                    .next()
                    .ok_or("no address")?;
                let (_sender, mut receiver) = madsim::net::Endpoint::bind("0.0.0.0:0")
                    .await?
                    .connect1(store)
                    .await?;
                receiver.recv().await?;
                assert!(sim.timeout(ms(8_000), receiver.recv()).await.is_err());
            }
            Ok(())
        });
}

#[test]
fn a_node_restarts_after_its_panic() {
    use std::sync::atomic::{AtomicU32, Ordering::Relaxed};
    zabsim::simulate([1], |sim| async move {
        let starts = std::sync::Arc::new(AtomicU32::new(0));
        let (own, handle) = (starts.clone(), madsim::runtime::Handle::current());
        let node = handle.create_node().restart_on_panic().init(move || {
            let own = own.clone();
            async move {
                assert!(own.fetch_add(1, Relaxed) > 0, "the first start fails");
                std::future::pending::<()>().await
            }
        });
        node.build();
        sim.sleep(ms(11_000)).await;
        assert_eq!(starts.load(Relaxed), 2);
        Ok(())
    });
}

#[test]
fn system_time_agrees_with_the_nodes_and_the_client() {
    simulate(1..=2, |sim| async move {
        let client = sim.connect().await;
        let (_, stat) = client
            .create_stat("/job", "", CreateMode::Persistent)
            .await?;
        let now = std::time::UNIX_EPOCH.elapsed()?.as_millis() as i64;
        let own = client.system_time().duration_since(std::time::UNIX_EPOCH)?;
        assert!((now - stat.mtime).abs() < 1_000, "{now} {stat:?}");
        assert!((now - own.as_millis() as i64).abs() < 5, "{now} {own:?}");
        Ok(())
    });
}

#[test]
fn a_graceful_stop_reaches_a_handler_and_kills_one_that_takes_too_long() {
    for (cleanup, expected) in [(ms(2_000), 1), (ms(20_000), 0)] {
        let script = "fault = [{ at = '3s', do = { restart = 'app' } }]";
        zabsim::ensemble(3)
            .script(script)
            .simulate([1], |sim| async move {
                let (starts, cleanups) = (Count::default(), Count::default());
                let counts = (starts.clone(), cleanups.clone());
                sim.process("app", move |client| {
                    let (starts, cleanups) = counts.clone();
                    async move {
                        starts.add();
                        madsim::signal::ctrl_c().await?;
                        client.sleep(cleanup).await;
                        client.exists("/").await?;
                        cleanups.add();
                        Ok(())
                    }
                });
                sim.sleep(ms(30_000)).await;
                assert_eq!((starts.get(), cleanups.get()), (2, expected));
                Ok(())
            });
    }
}

#[test]
fn a_delay_between_processes_slows_their_messages_until_it_ends() {
    let delay = "{ between = 'talker', and = 'listener', extra = ['5s', '6s'] }";
    let script = &format!("fault = [{{ at = '4s', do = {{ delay = {delay} }}, for = '3s' }}]");
    zabsim::ensemble(3)
        .script(script)
        .simulate([1], |sim| async move {
            let (_, received) = pair(&sim).await;
            let mut counts = Vec::new();
            for at_ms in [4_500, 6_900, 8_000] {
                sim.sleep(ms(at_ms - sim.now().as_ms())).await;
                counts.push(received.get());
            }
            assert!(
                counts[0] == counts[1] && counts[1] < counts[2],
                "{counts:?}"
            );
            Ok(())
        });
}
