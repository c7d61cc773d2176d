//! Removes faults, operations, clients, workloads or servers from a scenario.
//!
//! References to a removed part are repaired or removed too. A fault that waited for a removed
//! fault inherits the removed fault's trigger. Clients are renumbered, and a removed server is
//! replaced by one that remains.

pub use zabsim_driver::edit::without_faults;

use super::visit::{each_client_list, each_target};
use crate::format::Scenario;
use std::ops::Range;
use zabsim_driver::edit::remove_fault;
use zabsim_simulator::ProgramSpec;
use zabsim_simulator::spec::HostTarget;
use zabsim_simulator::spec::renaming::{names_host, rename_hosts, rename_target};
use zabsim_simulator::spec::{Expectation, Plan, ProgramKind, Target, Trigger};
use zabsim_types::ServerId;

/// Returns the scenario without the explicit operations at these indices.
pub fn without_ops(scenario: &Scenario, indices: Range<usize>) -> Scenario {
    let mut out = scenario.clone();
    out.retain_ops(|place, _| !indices.contains(&place));
    out
}

/// Returns the scenario without the holds at these indices. A *hold* (`[[hold]]`) is one scripted
/// use of a lock, an election or a claim.
pub fn without_holds(scenario: &Scenario, indices: Range<usize>) -> Scenario {
    let mut out = scenario.clone();
    out.retain_holds(|place, _| !indices.contains(&place));
    out.remove_dangling_claim_keys();
    out
}

/// Like [`without_ops`], but also lowers `nth` in each fault that waits for the nth occurrence of
/// an event. Fewer operations cause fewer events, so `nth` is reduced in proportion. Returns the
/// original scenario if no `nth` decreases.
pub fn without_ops_and_events(scenario: &Scenario, indices: Range<usize>) -> Scenario {
    let mut out = without_ops(scenario, indices);
    let (remaining, all) = (out.plan.ops.len(), scenario.plan.ops.len().max(1));
    let mut lowered_nth = false;
    for fault in &mut out.plan.faults {
        if let Trigger::On { nth, .. } = &mut fault.trigger {
            let fewer = (*nth as usize * remaining / all).max(1) as u32;
            lowered_nth |= fewer < *nth;
            *nth = fewer;
        }
    }
    match lowered_nth {
        true => out,
        false => scenario.clone(),
    }
}

/// Returns the scenario without the clients at these 0-based indices, and renumbers the rest.
pub fn without_clients(scenario: &Scenario, indices: Range<usize>) -> Scenario {
    let mut out = scenario.clone();
    let removed = |client: u32| indices.contains(&(client as usize - 1));
    let last = indices.end.min(out.plan.clients as usize);
    let removed_count = last.saturating_sub(indices.start) as u32;
    let renumbered = |client: u32| match client as usize > indices.start {
        true => client - removed_count,
        false => client,
    };
    let remove_and_renumber = |clients: &mut Vec<u32>| {
        clients.retain(|client| !removed(*client));
        clients
            .iter_mut()
            .for_each(|client| *client = renumbered(*client));
    };
    out.plan.clients -= removed_count;
    out.retain_ops(|_, op| !removed(op.client));
    for op in &mut out.plan.ops {
        op.client = renumbered(op.client);
    }
    out.retain_holds(|_, hold| !removed(hold.client));
    for hold in &mut out.holds {
        hold.client = renumbered(hold.client);
    }
    // An empty list of clients means all clients or any client, so removing a list's last client
    // would widen the list. Remove the list's workload, fault or setting instead.
    let is_orphan = |before: &[u32], after: &[u32]| !before.is_empty() && after.is_empty();
    let before = out.plan.read_only_clients.clone();
    remove_and_renumber(&mut out.plan.read_only_clients);
    if is_orphan(&before, &out.plan.read_only_clients) {
        out.plan.ensemble.read_only_mode = false;
    }
    out.workloads.retain_mut(|workload| {
        let before = workload.clients.clone();
        remove_and_renumber(&mut workload.clients);
        !is_orphan(&before, &workload.clients)
    });
    if out.plan.clients == 0 {
        out.workloads.clear();
    }
    let mut orphans = Vec::new();
    let has_no_holders = out.plan.clients == 0 && out.programs.is_empty();
    for fault in &mut out.plan.faults {
        let mut is_lost = false;
        each_client_list(&mut fault.action, &mut |clients| {
            let before = clients.clone();
            remove_and_renumber(clients);
            is_lost = is_orphan(&before, clients);
        });
        each_target(fault, &mut |target| {
            if let Target::Hosts(HostTarget::Client(client)) = target {
                is_lost |= removed(*client);
                *client = renumbered(*client);
            }
        });
        let is_holder = |host: &HostTarget| matches!(host, HostTarget::Holder(_));
        if is_lost || has_no_holders && fault.action.named_hosts().iter().any(is_holder) {
            orphans.push(fault.label.clone());
        }
    }
    for orphan in orphans.into_iter().rev() {
        remove_fault(&mut out, &orphan);
    }
    out
}

/// Reassigns one client's operations and holds to another client. `pair` is an index into all
/// `(from, to)` pairs of clients. The scenario is unchanged unless `to < from`. Returns `None`
/// after the last pair.
pub fn with_client_reassigned(scenario: &Scenario, pair: usize) -> Option<Scenario> {
    let clients = scenario.plan.clients as usize;
    let (from, to) = (pair / clients.max(1) + 1, pair % clients.max(1) + 1);
    if from > clients {
        return None;
    }
    let mut out = scenario.clone();
    let is_reassigned = |client: u32| client as usize == from && to < from;
    for op in &mut out.plan.ops {
        if is_reassigned(op.client) {
            op.client = to as u32;
        }
    }
    for hold in &mut out.holds {
        if is_reassigned(hold.client) {
            hold.client = to as u32;
        }
    }
    Some(out)
}

/// Whether an expectation or check of `program` could fail merely because some program has fewer
/// copies.
fn counts_copies(program: &ProgramSpec) -> bool {
    let host = &program.host;
    let depends_on_copy_count = |expectation: &Expectation| match expectation {
        Expectation::Znode { path, children, .. } => children.is_some() || !path.contains('{'),
        Expectation::Prints { every_us, .. } => every_us.is_none(),
        _ => false,
    };
    host.kind == Some(ProgramKind::Check) || host.expectations.iter().any(depends_on_copy_count)
}

/// Returns the shrinking candidate number `at`, in which one program has fewer copies. There are
/// three candidates per program: one copy, half of the copies, and one copy fewer. Returns
/// `Some(None)` if this candidate should be skipped, and `None` after the last program.
pub fn with_fewer_copies(scenario: &Scenario, at: usize) -> Option<Option<Scenario>> {
    let program = scenario.programs.get(at / 3)?;
    let copies = [1, program.copies / 2, program.copies - 1][at % 3];
    // The targets and goals of `[random]` can name a copy.
    let selection = &scenario.fault_selection;
    let has_targets = selection.targets != Default::default() || !selection.goals.is_empty();
    let mut sharing = scenario
        .programs
        .iter()
        .filter_map(|it| it.host.shared_with.as_ref());
    if has_targets
        || !program.host.layers.copies.is_empty()
        || program.host.shared_with.is_some()
        || sharing.any(|it| *it == program.name)
        || !(1..program.copies).contains(&copies)
        || scenario.programs.iter().any(counts_copies)
    {
        return Some(None);
    }
    let mut out = scenario.clone();
    out.programs[at / 3].copies = copies;
    // Prefer to keep the copies that faults name, and rename the kept copies to their new numbers.
    // If only one copy remains, its name has no number.
    let is_named = |name: &String| {
        scenario
            .plan
            .faults
            .iter()
            .any(|fault| names_host(fault, name))
    };
    let (named, others): (Vec<_>, Vec<_>) = program.names().into_iter().partition(is_named);
    let kept: Vec<String> = named
        .into_iter()
        .chain(others)
        .take(copies as usize)
        .collect();
    let before = program
        .names()
        .into_iter()
        .filter(|name| kept.contains(name));
    let names: Vec<(String, String)> = before.zip(out.programs[at / 3].names()).collect();
    let mut orphans = Vec::new();
    let rename = |name: &str| match names.iter().find(|(before, _)| before == name) {
        Some((_, after)) => Some(after.clone()),
        None => (name == program.name || !program.matches_name(name)).then(|| name.to_string()),
    };
    let deployment = &mut out.plan.deployment;
    deployment.retain_targets(|hosts| rename_target(hosts, &rename));
    // A single copy takes the name of its program, which then cannot be an alias too.
    (deployment.names).retain(|alias, _| copies > 1 || *alias != program.name);
    for fault in &mut out.plan.faults {
        if !rename_hosts(fault, &rename) {
            orphans.push(fault.label.clone());
        }
    }
    for orphan in orphans.into_iter().rev() {
        remove_fault(&mut out, &orphan);
    }
    Some(Some(out))
}

/// Returns the scenario without the workload at index `at`.
pub fn without_workload(scenario: &Scenario, at: usize) -> Scenario {
    let mut out = scenario.clone();
    out.workloads.remove(at);
    out
}

/// Returns the smaller ensemble sizes to try as `(voters, observers)`, smallest first.
pub fn fewer_servers(plan: &Plan) -> Vec<(u8, u8)> {
    let (voters, observers) = (plan.ensemble.voters, plan.ensemble.observers);
    let mut sizes = Vec::new();
    // Servers with their own settings list each other there.
    let mut real = plan.ensemble.real_servers.iter();
    if real.any(|it| {
        it.layers.has_image() || !it.layers.copies.is_empty() || !it.quorum_ports.is_empty()
    }) {
        return sizes;
    }
    for fewer in (1..voters).filter(|n| n % 2 == 1 || *n == voters - 1) {
        sizes.push((fewer, 0));
        sizes.push((fewer, observers));
    }
    sizes.extend((0..observers).map(|fewer| (voters, fewer)));
    sizes.dedup();
    sizes
}

/// Returns the scenario without its last joiner, or `None` if it has no joiners. A *joiner* is a
/// server that is not in the initial configuration.
pub fn with_fewer_joiners(scenario: &Scenario) -> Option<Scenario> {
    let mut out = scenario.clone();
    out.plan.ensemble.joiners = out.plan.ensemble.joiners.checked_sub(1)?;
    retarget_to_remaining_servers(&mut out);
    Some(out)
}

/// Returns the scenario with this number of voters and observers. Targets that no longer exist are
/// mapped to remaining servers.
pub fn with_servers(scenario: &Scenario, (voters, observers): (u8, u8)) -> Scenario {
    let mut out = scenario.clone();
    let ensemble = &mut out.plan.ensemble;
    (ensemble.voters, ensemble.observers) = (voters, observers);
    ensemble.weights.retain(|server, _| server.0 <= voters);
    for group in &mut ensemble.groups {
        group.retain(|server| server.0 <= voters);
    }
    ensemble.groups.retain(|group| !group.is_empty());
    retarget_to_remaining_servers(&mut out);
    out
}

/// Redirects each fault target that refers to a removed server to a server that still exists, and
/// removes that server from the deployment's tables.
fn retarget_to_remaining_servers(out: &mut Scenario) {
    let servers = out.plan.ensemble.servers() as u8;
    let observers = out.plan.ensemble.observers;
    out.plan.deployment.client_ports.truncate(servers.into());
    out.plan.deployment.retain_targets(|hosts| {
        let exists = |host: &&Target| !matches!(host, Target::Server(id) if id.0 > servers);
        let remaining = Vec::from_iter(hosts.members().into_iter().filter(exists).cloned());
        let is_kept = !remaining.is_empty();
        if remaining.len() < hosts.members().len() {
            *hosts = Target::Several(remaining);
        }
        is_kept
    });
    for fault in &mut out.plan.faults {
        each_target(fault, &mut |target| match target {
            Target::Server(ServerId(n)) if *n > servers => *n = (*n - 1) % servers + 1,
            Target::Follower(n) if *n >= servers => *n = (servers - 1).max(1),
            Target::Random(n) if *n > servers => *n = servers,
            Target::Observer(n) if *n > observers => *target = Target::Server(ServerId(servers)),
            _ => {}
        });
    }
}
