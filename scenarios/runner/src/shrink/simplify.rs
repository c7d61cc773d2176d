//! Candidates that simplify a scenario: named servers instead of random ones, fewer targets,
//! default settings and plainer operations.
//!
//! Every change makes the scenario strictly simpler in a well-founded order, so simplification
//! terminates.

use zabsim_format::edit::visit::{each_client_list, each_target, ends};
use zabsim_format::format::Scenario;
use zabsim_simulator::plan::action_table::Presence;
use zabsim_simulator::plan::fields::Field;
use zabsim_simulator::plan::settings::{ENVIRONMENT, SETTINGS};
use zabsim_simulator::plan::{
    Action, Ensemble, Environment, HostTarget, Plan, Target, Trigger, Unsynced,
};
use zabsim_types::{CreateMode, Op, ServerId, SyncMode, Time};
use zabsim_workloads::Workload;

/// The maximum number of named servers tried as a replacement for one target.
const SERVERS_TRIED: u8 = 7;

/// Simplifies one part of a scenario. Has no effect if that part is already simple.
pub(super) type Change = Box<dyn Fn(&mut Scenario)>;

/// Returns the changes that each simplify one setting, fault, operation or workload.
pub(super) fn simpler(scenario: &Scenario) -> Vec<Change> {
    let mut all = Changes(Vec::new());
    simplify_settings(&mut all);
    for index in 0..scenario.plan.faults.len() {
        for target in simpler_targets(scenario, index) {
            all.add(move |out| replace_target(out, index, &target));
        }
        simplify_fault(scenario, index, &mut all);
        simplify_partition(scenario, index, &mut all);
        simplify_client_list(scenario, index, &mut all);
        simplify_program_list(scenario, index, &mut all);
    }
    for (index, scripted) in scenario.plan.ops.iter().enumerate() {
        for op in simpler_ops(&scripted.op) {
            all.add(move |out| out.plan.ops[index].op = op.clone());
        }
    }
    for index in 0..scenario.workloads.len() {
        simplify_workload(index, &mut all);
    }
    all.0
}

/// The candidate changes collected so far. Each `simplify_*` function adds to them.
struct Changes(Vec<Change>);

impl Changes {
    fn add(&mut self, change: impl Fn(&mut Scenario) + 'static) {
        self.0.push(Box::new(change));
    }
}

/// Resets ensemble and environment settings to their defaults, and removes clock skew.
fn simplify_settings(all: &mut Changes) {
    all.add(move |out| {
        let plain = Ensemble::of(out.plan.ensemble.voters);
        let (observers, joiners) = (out.plan.ensemble.observers, out.plan.ensemble.joiners);
        out.plan.ensemble = Ensemble {
            observers,
            joiners,
            // Real servers are the system under test, so they are never replaced.
            foreign: out.plan.ensemble.foreign.take(),
            ..plain
        };
    });
    all.add(move |out| {
        out.plan.climate = Environment {
            clock_offset_us_max: 0,
            clock_drift_ppm_max: 0,
            ..Environment::default()
        };
    });
    all.add(move |out| {
        out.plan.ensemble.read_only_mode = false;
        out.plan.read_only_clients.clear();
    });
    all.add(move |out| out.plan.data_loss_allowed = false);
    all.add(move |out| {
        out.plan.climate.clock_offset_us_max = 0;
        out.plan.climate.clock_drift_ppm_max = 0;
    });
    all.add(move |out| {
        out.plan.ensemble.groups.clear();
        out.plan.ensemble.weights.clear();
    });
    // Reset each setting individually, except for the clock settings. The changes above set the
    // clock skew to zero, which is simpler than its default.
    let settings = SETTINGS.iter().chain(ENVIRONMENT);
    for setting in settings.filter(|setting| !setting.key.starts_with("clock_")) {
        all.add(move |out| {
            let mut plain = Plan::of(out.plan.ensemble.voters, out.plan.clients);
            (setting.of)(&mut out.plan).assign(&(setting.of)(&mut plain));
        });
    }
}

/// Ranks a fault's target (the servers or programs that the fault affects). A target may be
/// replaced only by one with a lower rank, so only the order of the numbers matters. The rank grows
/// if the target depends on the current roles, is random or selects several servers.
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
        Target::Several(_) if target.as_hosts().is_some() => match target.as_hosts() {
            Some(HostTarget::Program(_)) => 0,
            _ => 3,
        },
        Target::Several(targets) => 40 + targets.iter().map(|t| 1 + complexity(t)).sum::<usize>(),
    }
}

/// Returns simpler targets for one fault, each with the index of the target that it replaces.
fn simpler_targets(scenario: &Scenario, fault: usize) -> Vec<(usize, Target)> {
    let servers = scenario.plan.ensemble.voters + scenario.plan.ensemble.observers;
    let mut all = Vec::new();
    let mut index = 0;
    each_target(&mut scenario.plan.faults[fault].clone(), &mut |target| {
        let mut replacements = vec![Target::Leader];
        replacements.extend((1..=servers.min(SERVERS_TRIED)).map(|n| Target::Server(ServerId(n))));
        replacements.push(Target::AnyFollower);
        if target
            .members()
            .iter()
            .any(|member| member.as_hosts().is_some())
        {
            // Replace a program only with another program. In a fault that names no program, the
            // targets `all` and `rest` select only servers, so their meaning would change.
            let exposed = scenario
                .programs
                .iter()
                .filter(|program| !program.host().protected);
            let names = exposed
                .flat_map(|program| program.names())
                .take(SERVERS_TRIED.into());
            replacements = names.map(|name| HostTarget::Program(name).into()).collect();
        }
        if let (Target::Several(members), None) = (&*target, target.as_hosts()) {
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
        all.extend(replacements.into_iter().map(|other| (index, other)));
        index += 1;
    });
    all
}

/// Applies one replacement from [`simpler_targets`] to the fault at index `fault`. `which` is the
/// index of the target among that fault's targets.
fn replace_target(scenario: &mut Scenario, fault: usize, (which, replacement): &(usize, Target)) {
    let mut index = 0;
    each_target(&mut scenario.plan.faults[fault], &mut |target| {
        if index == *which {
            *target = replacement.clone();
        }
        index += 1;
    });
}

/// Simplifies the trigger and the action of one fault.
fn simplify_fault(scenario: &Scenario, index: usize, all: &mut Changes) {
    all.add(move |out| {
        if let Trigger::On { not_before, .. } = &mut out.plan.faults[index].trigger {
            *not_before = Time(0);
        }
    });
    for is_receiver in [false, true] {
        all.add(move |out| {
            if let Trigger::On { event, .. } = &mut out.plan.faults[index].trigger {
                let (one, other) = ends(event);
                if let Some(end) = if is_receiver { other } else { one } {
                    *end = None;
                }
            }
        });
    }
    let fewer: [fn(u32) -> u32; 3] = [|_| 1, |nth| nth / 2, |nth| nth - 1];
    for fewer in fewer {
        all.add(move |out| {
            if let Trigger::On { nth, .. } = &mut out.plan.faults[index].trigger
                && *nth > 1
            {
                *nth = fewer(*nth);
            }
        });
    }
    for field in 0..scenario.plan.faults[index].action.clone().fields().len() {
        all.add(move |out| reset_field(&mut out.plan.faults[index].action, field));
    }
}

/// Resets one optional field of an action to its default. Targets are simplified by [`complexity`]
/// instead.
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
fn simplify_partition(scenario: &Scenario, index: usize, all: &mut Changes) {
    let Action::Partition { groups } = &scenario.plan.faults[index].action else {
        return;
    };
    let change = move |out: &mut Scenario, change: &dyn Fn(&mut Vec<Vec<Target>>)| {
        if let Action::Partition { groups } = &mut out.plan.faults[index].action {
            change(groups);
        }
    };
    for group in 0..groups.len() {
        if groups.len() > 2 {
            all.add(move |out| {
                change(out, &|groups| {
                    groups.remove(group);
                });
            });
        }
        for member in 0..groups[group].len() {
            if groups[group].len() > 1 {
                all.add(move |out| {
                    change(out, &|groups| {
                        groups[group].remove(member);
                    });
                });
            }
        }
    }
}

/// Removes one client from an action that names several.
fn simplify_client_list(scenario: &Scenario, index: usize, all: &mut Changes) {
    let mut named = 0;
    let mut action = scenario.plan.faults[index].action.clone();
    each_client_list(&mut action, &mut |clients| named = clients.len());
    if named < 2 {
        return;
    }
    for removed in 0..named {
        all.add(move |out| {
            let action = &mut out.plan.faults[index].action;
            each_client_list(action, &mut |clients| {
                clients.remove(removed);
            });
        });
    }
}

/// Removes one program from a fault that names several.
fn simplify_program_list(scenario: &Scenario, index: usize, all: &mut Changes) {
    let Action::Program { programs, .. } = &scenario.plan.faults[index].action else {
        return;
    };
    for removed in (0..programs.len()).filter(|_| programs.len() > 1) {
        all.add(move |out| {
            if let Action::Program { programs, .. } = &mut out.plan.faults[index].action {
                programs.remove(removed);
            }
        });
    }
}

/// Returns simpler variants of an operation.
fn simpler_ops(op: &Op) -> Vec<Op> {
    let mut plain = op.clone();
    match &mut plain {
        Op::Create {
            mode, with_stat, ..
        } => {
            *with_stat = false;
            if *mode == CreateMode::EphemeralSequential {
                let mut unnumbered = plain.clone();
                if let Op::Create { mode, .. } = &mut unnumbered {
                    *mode = CreateMode::Ephemeral;
                }
                return vec![with_mode(&plain, CreateMode::Persistent), unnumbered, plain];
            }
            return vec![with_mode(&plain, CreateMode::Persistent), plain];
        }
        Op::Delete { version, .. } | Op::SetData { version, .. } => *version = -1,
        Op::GetData { watch, .. } | Op::Exists { watch, .. } => *watch = false,
        Op::GetChildren {
            watch, with_stat, ..
        } => (*watch, *with_stat) = (false, false),
        Op::Sync { mode, .. } => *mode = SyncMode::Leader,
        Op::Multi { ops } => {
            let standalone = ops.iter().filter(|op| !matches!(op, Op::Check { .. }));
            let mut fewer: Vec<Op> = standalone.cloned().collect();
            if ops.len() > 1 {
                fewer.extend((0..ops.len()).map(|removed| {
                    let mut ops = ops.clone();
                    ops.remove(removed);
                    Op::Multi { ops }
                }));
            }
            return fewer;
        }
        _ => {}
    }
    vec![plain]
}

/// Returns a copy of the operation `create` with the given mode.
fn with_mode(create: &Op, mode: CreateMode) -> Op {
    let mut out = create.clone();
    if let Op::Create {
        mode: current_mode, ..
    } = &mut out
    {
        *current_mode = mode;
    }
    out
}

/// Simplifies a workload: fewer keys, default timing and operations, and fewer clients.
fn simplify_workload(index: usize, all: &mut Changes) {
    all.add(move |out| out.workloads[index].keys = 1);
    all.add(move |out| {
        let keys = &mut out.workloads[index].keys;
        *keys = (*keys / 2).max(1);
    });
    all.add(move |out| {
        let workload = &mut out.workloads[index];
        workload.hold_us = Workload::of(workload.kind).hold_us;
    });
    all.add(move |out| {
        let workload = &mut out.workloads[index];
        workload.think_us = Workload::of(workload.kind).think_us;
        workload.is_open = false;
    });
    all.add(move |out| out.workloads[index].ops.clear());
    all.add(move |out| {
        let all_clients: Vec<u32> = (1..=out.plan.clients).collect();
        let clients = &mut out.workloads[index].clients;
        let named = if clients.is_empty() {
            all_clients
        } else {
            clients.clone()
        };
        if let [fewer @ .., _] = named.as_slice()
            && !fewer.is_empty()
        {
            *clients = fewer.to_vec();
        }
    });
    all.add(move |out| out.workloads[index].sync = SyncMode::Leader);
}
