//! A service instance. The installed release determines which processes run one. An instance
//! receives calls while it reports that it is ready.

use super::{INSTANCES, POLL_INTERVAL, Process, unless_session_over};
use crate::SessionOver;
use zabsim_client::recipes::group::Group;
use zabsim_types::discovery::READY;

/// Registers this process as an instance whenever the installed release selects it. A release with
/// N instances selects processes 1 to N.
pub(super) async fn run(process: &mut Process) -> Result<(), SessionOver> {
    let group = Group::new(&process.client, INSTANCES);
    let name = process.number.to_string();
    loop {
        if !is_selected_by_release(process) {
            process.client.sleep(POLL_INTERVAL).await;
            continue;
        }
        let Some(instance) = unless_session_over(group.join(&name, READY).await)? else {
            process.think().await;
            continue;
        };
        while is_selected_by_release(process) {
            process.think().await;
            // Occasionally report a temporary health problem, during which callers must avoid this
            // instance.
            if process.stream.per_mille(20) {
                unless_session_over(instance.say("ailing").await)?;
                process.work().await;
                unless_session_over(instance.say(READY).await)?;
            }
        }
        // Keep serving while draining, so that callers have time to notice.
        unless_session_over(instance.say("draining").await)?;
        process.work().await;
        unless_session_over(instance.leave().await)?;
    }
}

fn is_selected_by_release(process: &Process) -> bool {
    process.number <= process.state().instances
}
