//! The holders of the claims of processes.

use super::*;
use std::future::pending;
use zabsim::{ensemble, simulate};

#[test]
fn a_process_holds_a_claim_until_all_its_clients_release_it() {
    let message = failure(|| {
        simulate([1], |sim| async move {
            sim.process("first", |client| async move {
                let _held = client.claim("lock");
                drop(Sim::current().connect().await.claim("lock"));
                pending().await
            });
            sim.sleep(ms(3_000)).await;
            let _held = sim.connect().await.claim("lock");
            sim.sleep(ms(1_000)).await;
            Ok(())
        });
    });
    assert_contains(&message, &["both hold"]);
}

#[test]
fn faults_may_change_which_slots_are_in_use() {
    async fn take_slot(client: Client) -> Result {
        for slot in (0..3).cycle() {
            let name = format!("/slot-{slot}");
            match client.create(&*name, "", CreateMode::Ephemeral).await {
                Err(ClientError::Service(ErrorCode::NodeExists)) => client.sleep(ms(50)).await,
                result => {
                    let _held = client.claim(&result?);
                    client.until(|state| !state.is_connected()).await;
                    break;
                }
            }
        }
        Err(ClientError::SessionExpired.into())
    }
    let setup = ensemble(3).faults("standard", ms(30_000));
    setup.simulate(1..=11, |sim| async move {
        sim.process("worker-1", take_slot);
        sim.process("worker-2", take_slot);
        Ok(())
    });
}

/// The lock is persistent, and the primary gives up when it finds its own node.
#[test]
fn a_standby_must_take_over() {
    async fn lead(client: Client, retries: bool) -> Result {
        while client
            .create("/lock", "", CreateMode::Persistent)
            .await
            .is_err()
        {
            if !retries {
                return Ok(());
            }
            client.sleep(ms(200)).await;
        }
        let _held = client.claim("lock");
        pending().await
    }
    let message = failure(|| {
        simulate([1], |sim| async move {
            let primary = sim.process("primary", |client| lead(client, false));
            sim.sleep(ms(3_000)).await;
            sim.process("standby", |client| lead(client, true));
            primary.crash(ms(1_000)).await;
            Ok(())
        });
    });
    assert_contains(&message, &["lost-holder", "standby has retried"]);
}

#[test]
fn a_fault_that_outlasts_the_test_takes_effect() {
    let message = failure(|| {
        simulate([1], |sim| async move {
            let first = sim.process("worker-1", |client| worker(client, Mistake::IgnoresLoss));
            sim.sleep(ms(1_000)).await;
            sim.process("worker-2", |client| worker(client, Mistake::IgnoresLoss));
            first.isolate(ms(86_400_000)).await;
            Ok(())
        });
    });
    assert_contains(&message, &["both hold"]);
}

/// The wiped server cannot vote, so there is no quorum until the other one restarts.
#[test]
fn a_deadline_waits_for_a_quorum_of_intact_servers() {
    let script = "fault = [{ at = '4s', do = { wipe = 's1' }, for = '1s' }, \
                  { at = '4900ms', do = { crash = 's3' }, for = '50s' }]";
    let setup = ensemble(3).held("lock", ms(9_000)).script(script);
    setup.simulate([1], |sim| async move {
        start_workers(&sim, Mistake::None);
        sim.sleep(ms(90_000)).await;
        Ok(())
    });
}
