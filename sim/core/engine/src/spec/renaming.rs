//! Rewrites the names of programs and their copies in a plan's faults, for when copies are
//! removed or renumbered.

use super::fields::Field;
use super::{Action, Fault, HostTarget, Target};

/// Maps a name to its replacement, or to `None` if that host no longer exists.
type Rename<'a> = &'a dyn Fn(&str) -> Option<String>;

/// Renames or removes each program that `fault` names. Returns false if a target or a group
/// becomes empty, in which case the fault must be removed.
pub fn rename_hosts(fault: &mut Fault, rename: Rename<'_>) -> bool {
    let filter = fault.trigger.program_filter_mut();
    filter.is_none_or(|filter| rename_target(filter, rename))
        && fault
            .action
            .fields()
            .into_iter()
            .all(|keyed| match keyed.field {
                Field::Servers(target) | Field::OtherEnd(target) => rename_target(target, rename),
                Field::Groups(groups) => groups.iter_mut().all(|group| rename_list(group, rename)),
                Field::Programs(names) if !names.is_empty() => {
                    *names = names
                        .iter()
                        .filter_map(|entry| match HostTarget::of_entry(entry) {
                            HostTarget::Program(name) => rename(&name),
                            _ => Some(entry.clone()),
                        })
                        .collect();
                    !names.is_empty()
                }
                _ => true,
            })
}

/// Whether `fault` refers to a program or a copy by this name.
pub fn names_host(fault: &Fault, name: &String) -> bool {
    let named = HostTarget::Program(name.clone());
    let is_in = |filter: &mut Target| filter.members().contains(&&named.clone().into());
    matches!(&fault.action, Action::Program { programs, .. } if programs.contains(name))
        || fault.action.host_targets().contains(&named)
        || fault
            .trigger
            .clone()
            .program_filter_mut()
            .is_some_and(is_in)
}

/// Renames each target, and removes those whose host no longer exists. Returns false if none
/// remains.
fn rename_list(targets: &mut Vec<Target>, rename: Rename<'_>) -> bool {
    targets.retain_mut(|target| rename_target(target, rename));
    !targets.is_empty()
}

/// Renames the programs in `target`. Returns false if the target no longer refers to any host.
pub fn rename_target(target: &mut Target, rename: Rename<'_>) -> bool {
    let renamed = match target {
        Target::Hosts(HostTarget::Program(name)) => rename(name).map(HostTarget::Program),
        Target::Hosts(HostTarget::AnyCopy(name)) => rename(name).map(HostTarget::AnyCopy),
        Target::Several(members) => return rename_list(members, rename),
        _ => return true,
    };
    renamed.map(|hosts| *target = hosts.into()).is_some()
}
