//! Runs the scheduler and the published `zookeeper-client` under random faults.

use scheduler::StepDown;
use std::time::Duration;
use zabsim_bridge::SERVERS;

fn two_schedulers(step_down: StepDown) {
    let setup = zabsim::ensemble(3).faults("standard", Duration::from_secs(60));
    setup.simulate(1..=20, |sim| async move {
        zabsim_bridge::claim_between(&sim, "leader", "became leader", "stepped down");
        for name in ["scheduler-1", "scheduler-2"] {
            zabsim_bridge::process(&sim, name, move || scheduler::run(SERVERS, step_down));
        }
        Ok(())
    });
}

#[test]
fn one_scheduler_leads() {
    two_schedulers(StepDown::OnDisconnection);
}

#[test]
#[should_panic = "both hold \"leader\""]
fn waiting_for_the_expiry_gives_two_leaders() {
    two_schedulers(StepDown::OnExpiry);
}
