//! Lists the ways to simplify a fault, such as a fixed server instead of a random one. Each moves
//! the fault down a well-founded order, so the shrinker cannot simplify forever.

use crate::edit::{each_client_list, each_target, ends};
use crate::subject::Subject;
use zabsim_engine::spec::action_table::Presence;
use zabsim_engine::spec::fields::Field;
use zabsim_engine::spec::{Action, HostTarget, Target, Trigger, Unsynced};
use zabsim_types::{ServerId, Time};

/// The maximum number of servers or programs to try as a replacement for one target.
const REPLACEMENT_HOSTS_MAX: u8 = 7;

/// Simplifies one part of a scenario. Has no effect if that part is already simple.
pub type Simplification<S> = Box<dyn Fn(&mut S)>;

/// The simplifications collected so far.
pub struct Simplifications<S>(pub Vec<Simplification<S>>);

impl<S> Simplifications<S> {
    /// Appends a simplification.
    pub fn add(&mut self, simplification: impl Fn(&mut S) + 'static) {
        self.0.push(Box::new(simplification));
    }
}

/// Adds the simplifications of each fault.
pub fn simplify_faults<S: Subject>(scenario: &S, all: &mut Simplifications<S>) {
    for index in 0..scenario.plan().faults.len() {
        for replacement in target_replacements(scenario, index) {
            all.add(move |out| replace_target(out, index, &replacement));
        }
        simplify_fault(scenario, index, all);
        simplify_partition(scenario, index, all);
        simplify_client_list(scenario, index, all);
        simplify_program_list(scenario, index, all);
    }
}

/// Returns the complexity of a target. A *target* selects the servers or programs that a fault
/// affects. It is more complex if it depends on the current roles, is random or selects several
/// servers.
///
/// A target may be replaced only by a less complex one. Only the order of the numbers matters.
fn complexity(target: &Target) -> usize {
    match target {
        Target::Server(_) | Target::Leader => 0,
        Target::Sender | Target::Receiver | Target::Rest => 1,
        Target::Follower(_) | Target::Observer(_) | Target::Deposed => 2,
        Target::Learner | Target::AnyFollower | Target::Random(1) => 3,
        Target::Minority => 4,
        Target::Random(n) => 4 + usize::from(*n),
        Target::Majority => 30,
        Target::All => 31,
        Target::Hosts(HostTarget::Program(_) | HostTarget::Client(_)) => 0,
        Target::Hosts(_) => 3,
        Target::Several(targets) => 40 + targets.iter().map(|t| 1 + complexity(t)).sum::<usize>(),
    }
}

/// A simpler substitute for one of a fault's targets.
struct TargetReplacement {
    /// The position of the replaced target, in the order in which [`each_target`] visits them.
    target_index: usize,
    new_target: Target,
}

/// Returns the possible replacements for each target of the fault at index `fault`.
fn target_replacements<S: Subject>(scenario: &S, fault: usize) -> Vec<TargetReplacement> {
    let servers = scenario.plan().ensemble.voters + scenario.plan().ensemble.observers;
    let mut all = Vec::new();
    let mut index = 0;
    each_target(&mut scenario.plan().faults[fault].clone(), &mut |target| {
        let mut replacements = vec![Target::Leader];
        replacements
            .extend((1..=servers.min(REPLACEMENT_HOSTS_MAX)).map(|n| Target::Server(ServerId(n))));
        replacements.push(Target::AnyFollower);
        let names_a_program = target
            .members()
            .iter()
            .any(|member| member.as_hosts().is_some());
        if names_a_program {
            // Offer programs instead of servers, so that the fault still names a program. The
            // targets `all` and `rest` include programs only in a fault that names one. Replacing
            // this target with a server could therefore change what the fault's other targets
            // select.
            let unprotected = scenario
                .programs()
                .into_iter()
                .filter(|program| !program.is_protected);
            let names = unprotected
                .flat_map(|program| program.copies)
                .take(REPLACEMENT_HOSTS_MAX.into());
            replacements = names.map(|name| HostTarget::Program(name).into()).collect();
        }
        if let Target::Several(members) = &*target {
            replacements.extend(members.iter().cloned());
            for removed in 0..members.len() {
                let mut fewer = members.clone();
                fewer.remove(removed);
                replacements.push(Target::Several(fewer));
            }
        }
        if let Target::Random(n) = target {
            replacements.extend((1..*n).map(Target::Random));
        }
        replacements.retain(|other| {
            complexity(other) < complexity(target) && *other != Target::Several(vec![])
        });
        all.extend(
            replacements
                .into_iter()
                .map(|new_target| TargetReplacement {
                    target_index: index,
                    new_target,
                }),
        );
        index += 1;
    });
    all
}

/// Applies `replacement` to the fault at index `fault`.
fn replace_target<S: Subject>(scenario: &mut S, fault: usize, replacement: &TargetReplacement) {
    let mut index = 0;
    each_target(&mut scenario.plan_mut().faults[fault], &mut |target| {
        if index == replacement.target_index {
            *target = replacement.new_target.clone();
        }
        index += 1;
    });
}

/// Simplifies the trigger and the action of one fault.
fn simplify_fault<S: Subject>(scenario: &S, index: usize, all: &mut Simplifications<S>) {
    all.add(move |out| {
        if let Trigger::On { not_before, .. } = &mut out.plan_mut().faults[index].trigger {
            *not_before = Time(0);
        }
    });
    // Let the trigger match any sender, or any receiver.
    for is_receiver in [false, true] {
        all.add(move |out| {
            if let Trigger::On { event, .. } = &mut out.plan_mut().faults[index].trigger {
                let (sender, receiver) = ends(event);
                if let Some(filter) = if is_receiver { receiver } else { sender } {
                    *filter = None;
                }
            }
        });
    }
    // Let the trigger fire on an earlier occurrence of its event.
    let reductions: [fn(u32) -> u32; 3] = [|_| 1, |nth| nth / 2, |nth| nth - 1];
    for reduce in reductions {
        all.add(move |out| {
            if let Trigger::On { nth, .. } = &mut out.plan_mut().faults[index].trigger
                && *nth > 1
            {
                *nth = reduce(*nth);
            }
        });
    }
    for field in 0..scenario.plan().faults[index].action.clone().fields().len() {
        all.add(move |out| reset_field(&mut out.plan_mut().faults[index].action, field));
    }
}

/// Resets one optional field of an action to its default. Leaves targets unchanged, because
/// [`target_replacements`] covers them.
fn reset_field(action: &mut Action, index: usize) {
    let mut blank = action.blank();
    let default = blank.fields().swap_remove(index);
    match action.fields().swap_remove(index).field {
        // Losing all unsynced data is simpler than the default, which is random.
        Field::Unsynced(fate @ (Unsynced::Drawn | Unsynced::Torn)) => *fate = Unsynced::Lost,
        Field::Unsynced(_) | Field::OtherEnd(_) | Field::MaybeServers(_) => {}
        mut field if default.presence != Presence::Required => {
            field.assign(&default.field);
        }
        _ => {}
    }
}

/// Removes a group, or a member of a group, from a partition.
fn simplify_partition<S: Subject>(scenario: &S, index: usize, all: &mut Simplifications<S>) {
    let Action::Partition { groups } = &scenario.plan().faults[index].action else {
        return;
    };
    let edit_groups = move |out: &mut S, edit: &dyn Fn(&mut Vec<Vec<Target>>)| {
        if let Action::Partition { groups } = &mut out.plan_mut().faults[index].action {
            edit(groups);
        }
    };
    for group in 0..groups.len() {
        if groups.len() > 2 {
            all.add(move |out| {
                edit_groups(out, &|groups| {
                    groups.remove(group);
                });
            });
        }
        for member in 0..groups[group].len() {
            if groups[group].len() > 1 {
                all.add(move |out| {
                    edit_groups(out, &|groups| {
                        groups[group].remove(member);
                    });
                });
            }
        }
    }
}

/// Removes one client from an action that names several.
fn simplify_client_list<S: Subject>(scenario: &S, index: usize, all: &mut Simplifications<S>) {
    let mut client_count = 0;
    let mut action = scenario.plan().faults[index].action.clone();
    each_client_list(&mut action, &mut |clients| client_count = clients.len());
    if client_count < 2 {
        return;
    }
    for removed in 0..client_count {
        all.add(move |out| {
            let action = &mut out.plan_mut().faults[index].action;
            each_client_list(action, &mut |clients| {
                clients.remove(removed);
            });
        });
    }
}

/// Removes one program from a fault that names several.
fn simplify_program_list<S: Subject>(scenario: &S, index: usize, all: &mut Simplifications<S>) {
    let Action::Program { programs, .. } = &scenario.plan().faults[index].action else {
        return;
    };
    for removed in (0..programs.len()).filter(|_| programs.len() > 1) {
        all.add(move |out| {
            if let Action::Program { programs, .. } = &mut out.plan_mut().faults[index].action {
                programs.remove(removed);
            }
        });
    }
}
