//! Finds the first action in which a replay differs from the saved run. A *host* is the simulated
//! machine of a program or real server. An *action* is an effect of the host's processes on the
//! console, the network or the disk.

use std::collections::BTreeMap;
use zabsim_engine::spec::limits::HostAction;

/// Describes the earliest difference, or returns `None` if there is none. Each host's actions are
/// compared separately, because hosts run ahead of each other by varying amounts.
pub(super) fn first_difference(saved: &[HostAction], replay: &[HostAction]) -> Option<String> {
    let mut hosts: BTreeMap<&str, [Vec<&HostAction>; 2]> = BTreeMap::new();
    for (side, actions) in [saved, replay].into_iter().enumerate() {
        for action in actions {
            hosts.entry(&action.host).or_default()[side].push(action);
        }
    }
    let differences = hosts.iter().filter_map(|(host, [old, new])| {
        let same = old
            .iter()
            .zip(new)
            .take_while(|(old, new)| old == new)
            .count();
        let pair = [old.get(same).copied(), new.get(same).copied()];
        let at_us = pair.iter().flatten().map(|action| action.at_us).min()?;
        Some((at_us, host, pair))
    });
    let (_, host, pair) = differences.min_by_key(|(at_us, ..)| *at_us)?;
    let [old, new] = pair.map(describe);
    Some(format!(
        "first difference on host {host}:\n  saved  {old}\n  now    {new}\n"
    ))
}

/// Formats an action with its time and system call. `None` means that the host has no more actions.
fn describe(action: Option<&HostAction>) -> String {
    let Some(HostAction {
        at_us, call, what, ..
    }) = action
    else {
        return "(no further event)".into();
    };
    let call = call
        .as_ref()
        .map_or(String::new(), |call| format!("{call}(2) "));
    format!(
        "{}.{:06}s  {call}{what}",
        at_us / 1_000_000,
        at_us % 1_000_000
    )
}
