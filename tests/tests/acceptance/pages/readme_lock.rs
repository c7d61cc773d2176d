//! The Rust test that the README shows.

use std::time::Duration;
use zabsim::recipes::lock::Lock;

#[test]
fn lock_survives_failover() {
    zabsim::check(1..=20, |sim| async move {
        let (one, two) = (sim.connect().await, sim.connect().await);
        let held = Lock::new(&one, "/lock").acquire().await.unwrap();
        let next = sim.spawn(async move { Lock::new(&two, "/lock").acquire().await });

        sim.crash_leader().await;
        sim.sleep(Duration::from_secs(1)).await;
        assert!(!next.is_done(), "two clients hold the lock");

        let token = held.token();
        held.release().await.expect("two servers are a quorum");
        assert!(next.await.unwrap().token() > token);
    });
}
