//! A service instance. The installed release determines which processes run one. An instance
//! receives calls while it reports that it is ready.

use super::{INSTANCES_PATH, POLL_INTERVAL, ProcessPart, unless_session_over};
use crate::SessionOver;
use zabsim_client::recipes::group::GroupMembership;
use zabsim_types::discovery::READY;

/// Registers this process as an instance whenever the installed release selects it. A release with
/// N instances selects processes 1 to N.
pub(super) async fn run(part: &mut ProcessPart) -> Result<(), SessionOver> {
    let group = GroupMembership::new(&part.client, INSTANCES_PATH);
    let name = part.process_number.to_string();
    loop {
        if !is_selected_by_release(part) {
            part.client.sleep(POLL_INTERVAL).await;
            continue;
        }
        let Some(instance) = unless_session_over(group.join(&name, READY).await)? else {
            part.think().await;
            continue;
        };
        while is_selected_by_release(part) {
            part.think().await;
            // Occasionally report a temporary health problem, during which callers must avoid this
            // instance.
            if part.stream.per_mille(20) {
                unless_session_over(instance.set_data("ailing").await)?;
                part.work().await;
                unless_session_over(instance.set_data(READY).await)?;
            }
        }
        // Keep serving while draining, so that callers have time to notice.
        unless_session_over(instance.set_data("draining").await)?;
        part.work().await;
        unless_session_over(instance.leave().await)?;
    }
}

fn is_selected_by_release(part: &ProcessPart) -> bool {
    part.process_number <= part.process_state().instance_count
}
