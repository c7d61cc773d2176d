//! Scripted faults of processes and of plain clients.

use super::*;
use zabsim::ensemble;

#[test]
fn a_script_names_a_plain_client() {
    for target in ["[1]", "\"any\""] {
        let script =
            format!("fault = [{{ at = '2s', do = {{ client_cut = {target} }}, for = '20s' }}]");
        ensemble(3).script(&script).check([1], |sim| async move {
            let client = sim.connect().await;
            sim.sleep(ms(10_000)).await;
            assert!(!client.state().is_connected());
        });
    }
}

#[test]
fn a_process_crashes_just_before_or_after_a_request() {
    for is_before in [true, false] {
        let script = format!(
            "fault = [{{ when = {{ site = 'create /a', server = 'job', before = {is_before} }}, \
             do = {{ crash = 'job', unsynced = 'kept' }}, for = '1m' }}]"
        );
        ensemble(3).script(&script).simulate([1], |sim| async move {
            sim.process("job", |client| async move {
                if client.exists("/restarted").await?.is_none() {
                    _ = client.create("/a", "", CreateMode::Persistent).await;
                    panic!("the reply has arrived");
                }
                Ok(())
            });
            sim.sleep(ms(10_000)).await;
            assert_eq!(exists(&sim, "/a").await?, !is_before);
            let client = sim.connect().await;
            client
                .create("/restarted", "", CreateMode::Persistent)
                .await?;
            Ok(())
        });
    }
}

#[test]
fn a_script_that_names_an_unknown_process_is_an_error() {
    let script = "fault = [{ at = '2s', do = { pause = 'wroker-1' }, for = '1s' }]";
    let message = failure(|| {
        ensemble(3).script(script).simulate([1], |sim| async move {
            start_workers(&sim, Mistake::None);
            Ok(())
        });
    });
    assert_contains(&message, &["unknown target \"wroker-1\"", "worker-1"]);
}

/// The processes run on after the body has returned, so the fault still reaches them.
#[test]
fn a_script_reaches_the_holder_of_a_claim() {
    let script =
        "fault = [{ at = '2s', do = { partition = [['holder:lock'], ['servers']] }, for = '20s' }]";
    let test = |mistake| {
        ensemble(3).script(script).simulate([1], |sim| async move {
            start_workers(&sim, mistake);
            Ok(())
        });
    };
    test(Mistake::None);
    assert_contains(&failure(|| test(Mistake::IgnoresLoss)), &["both hold"]);
}
