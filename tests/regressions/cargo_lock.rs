//! The tests of the project in `test_cargo_project.py`.

use std::time::Duration;
use zabsim::Sim;
use zabsim::client::Client;
use zabsim::types::CreateMode;

const IS_FIXED: bool = false;
const STEP: Duration = Duration::from_millis(500);
const DURATION: Duration = Duration::from_secs(20);

/// Unless it is fixed, assumes that a request whose response was lost has acquired the lock.
async fn contend(client: Client, is_fixed: bool) {
    let mut claim = None;
    while client.now().as_ms() < DURATION.as_millis() as u64 {
        match client.create("/lock", "", CreateMode::Ephemeral).await {
            Ok(_) => claim = Some(client.claim_in_session("lock")),
            Err(zabsim::client::ClientError::ConnectionLoss { .. }) if !is_fixed => {
                claim = Some(client.claim_in_session("lock"));
            }
            Err(_) => {}
        }
        client.sleep(STEP).await;
    }
    drop(claim);
}

async fn two_clients(sim: Sim, is_fixed: bool) {
    let other = sim.spawn(contend(sim.connect().await, is_fixed));
    contend(sim.connect().await, is_fixed).await;
    other.await;
}

#[test]
fn lock() {
    zabsim::check([1], |_| async {});
    zabsim::ensemble(3)
        .faults("standard", DURATION) // paste here
        .check(1..=20, |sim| two_clients(sim, IS_FIXED));
}

#[test]
fn restart() {
    zabsim::programs()
        .without_zookeeper()
        .without_preemptions()
        .faults("standard", DURATION) // paste here
        .seeds(1..=20)
        .processes(1, |me| async move {
            let _claim = me.claim("file");
            if std::fs::File::create_new("pid").is_err() && !IS_FIXED {
                return Err("a stale pid file".into());
            }
            std::thread::sleep(100 * DURATION);
            Ok(())
        })
        .run();
}

proptest::proptest! {
    #[test]
    fn inputs(delay_us in 0..100_u64) {
        let is_fixed = IS_FIXED || delay_us < 40;
        zabsim::ensemble(3).faults("standard", DURATION).check(1..=4, |sim| async move {
            sim.sleep(Duration::from_micros(delay_us)).await;
            two_clients(sim, is_fixed).await;
        });
    }
}
