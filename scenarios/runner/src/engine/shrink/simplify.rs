//! Lists the simplifications that the shrinker can try on a scenario. For example, a simplification
//! resets a setting to its default, removes a watch from a read, or makes a fault affect a fixed
//! server instead of a random one.
//!
//! Each simplification moves the scenario down a well-founded order, so the shrinker cannot
//! simplify forever.

use zabsim_format::internal::edit::visit::{each_client_list, each_target, ends};
use zabsim_format::internal::format::Scenario;
use zabsim_simulator::internal::spec::action_table::Presence;
use zabsim_simulator::internal::spec::fields::Field;
use zabsim_simulator::internal::spec::settings::{ENVIRONMENT, SETTINGS};
use zabsim_simulator::internal::spec::{
    Action, ClientOptions, Ensemble, Environment, HostTarget, Plan, Target, Trigger, Unsynced,
};
use zabsim_types::{CreateMode, Op, ServerId, SyncMode, Time};
use zabsim_workloads::Workload;

/// The maximum number of servers or programs to try as a replacement for one target.
const REPLACEMENT_HOSTS_MAX: u8 = 7;

/// Simplifies one part of a scenario. Has no effect if that part is already simple.
pub(super) type Simplification = Box<dyn Fn(&mut Scenario)>;

/// Returns the simplifications to try on `scenario`. Each affects the settings, one fault, one
/// operation or one workload.
pub(super) fn simplifications(scenario: &Scenario) -> Vec<Simplification> {
    let mut all = Simplifications(Vec::new());
    simplify_settings(&mut all);
    for index in 0..scenario.plan.faults.len() {
        for replacement in target_replacements(scenario, index) {
            all.add(move |out| replace_target(out, index, &replacement));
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

/// The simplifications collected so far. Each `simplify_*` function adds to them.
struct Simplifications(Vec<Simplification>);

impl Simplifications {
    fn add(&mut self, simplification: impl Fn(&mut Scenario) + 'static) {
        self.0.push(Box::new(simplification));
    }
}

/// Resets ensemble and environment settings to their defaults, and removes clock skew.
fn simplify_settings(all: &mut Simplifications) {
    all.add(move |out| {
        let defaults = Ensemble::of(out.plan.ensemble.voters);
        let (observers, joiners) = (out.plan.ensemble.observers, out.plan.ensemble.joiners);
        out.plan.ensemble = Ensemble {
            observers,
            joiners,
            // Real servers are the system under test, so they are never replaced.
            real_servers: out.plan.ensemble.real_servers.take(),
            ..defaults
        };
        out.plan.branching = Default::default();
        out.plan.client_options = Default::default();
        out.tree = None;
    });
    all.add(move |out| {
        out.plan.environment = Environment {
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
    let disablers: [fn(&mut ClientOptions); 2] = [|it| it.wire = false, |it| it.varied = false];
    for disable in disablers {
        all.add(move |out| {
            let mut options = out.plan.client_options;
            disable(&mut options);
            out.plan.client_options = options;
        });
    }
    all.add(move |out| {
        out.plan.environment.clock_offset_us_max = 0;
        out.plan.environment.clock_drift_ppm_max = 0;
    });
    all.add(move |out| {
        out.plan.ensemble.groups.clear();
        out.plan.ensemble.weights.clear();
    });
    // Reset each setting individually, except for the clock settings. The simplifications above set
    // the clock skew to zero, which is simpler than its default. A scenario without random
    // preemptions is simpler too. On another date, a program could fail in the same way because
    // its certificate is invalid.
    let settings = SETTINGS.iter().chain(ENVIRONMENT);
    let is_kept =
        |key: &str| key.starts_with("clock_") || ["preemptions", "start_date"].contains(&key);
    for setting in settings.filter(|setting| !is_kept(setting.key)) {
        all.add(move |out| {
            let mut defaults = Plan::of(out.plan.ensemble.voters, out.plan.clients);
            (setting.of)(&mut out.plan).assign(&(setting.of)(&mut defaults));
        });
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
        Target::Hosts(HostTarget::Program(_)) => 0,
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
fn target_replacements(scenario: &Scenario, fault: usize) -> Vec<TargetReplacement> {
    let servers = scenario.plan.ensemble.voters + scenario.plan.ensemble.observers;
    let mut all = Vec::new();
    let mut index = 0;
    each_target(&mut scenario.plan.faults[fault].clone(), &mut |target| {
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
                .programs
                .iter()
                .filter(|program| !program.host.protected);
            let names = unprotected
                .flat_map(|program| program.names())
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
fn replace_target(scenario: &mut Scenario, fault: usize, replacement: &TargetReplacement) {
    let mut index = 0;
    each_target(&mut scenario.plan.faults[fault], &mut |target| {
        if index == replacement.target_index {
            *target = replacement.new_target.clone();
        }
        index += 1;
    });
}

/// Simplifies the trigger and the action of one fault.
fn simplify_fault(scenario: &Scenario, index: usize, all: &mut Simplifications) {
    all.add(move |out| {
        if let Trigger::On { not_before, .. } = &mut out.plan.faults[index].trigger {
            *not_before = Time(0);
        }
    });
    // Let the trigger match any sender, or any receiver.
    for is_receiver in [false, true] {
        all.add(move |out| {
            if let Trigger::On { event, .. } = &mut out.plan.faults[index].trigger {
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
            if let Trigger::On { nth, .. } = &mut out.plan.faults[index].trigger
                && *nth > 1
            {
                *nth = reduce(*nth);
            }
        });
    }
    for field in 0..scenario.plan.faults[index].action.clone().fields().len() {
        all.add(move |out| reset_field(&mut out.plan.faults[index].action, field));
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
fn simplify_partition(scenario: &Scenario, index: usize, all: &mut Simplifications) {
    let Action::Partition { groups } = &scenario.plan.faults[index].action else {
        return;
    };
    let edit_groups = move |out: &mut Scenario, edit: &dyn Fn(&mut Vec<Vec<Target>>)| {
        if let Action::Partition { groups } = &mut out.plan.faults[index].action {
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
fn simplify_client_list(scenario: &Scenario, index: usize, all: &mut Simplifications) {
    let mut client_count = 0;
    let mut action = scenario.plan.faults[index].action.clone();
    each_client_list(&mut action, &mut |clients| client_count = clients.len());
    if client_count < 2 {
        return;
    }
    for removed in 0..client_count {
        all.add(move |out| {
            let action = &mut out.plan.faults[index].action;
            each_client_list(action, &mut |clients| {
                clients.remove(removed);
            });
        });
    }
}

/// Removes one program from a fault that names several.
fn simplify_program_list(scenario: &Scenario, index: usize, all: &mut Simplifications) {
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
    let mut simplified = op.clone();
    match &mut simplified {
        Op::Create {
            mode, with_stat, ..
        } => {
            *with_stat = false;
            if *mode == CreateMode::EphemeralSequential {
                let non_sequential = with_mode(&simplified, CreateMode::Ephemeral);
                return vec![
                    with_mode(&simplified, CreateMode::Persistent),
                    non_sequential,
                    simplified,
                ];
            }
            return vec![with_mode(&simplified, CreateMode::Persistent), simplified];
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
    vec![simplified]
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
fn simplify_workload(index: usize, all: &mut Simplifications) {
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
        let current_clients = if clients.is_empty() {
            all_clients
        } else {
            clients.clone()
        };
        if let [fewer @ .., _] = current_clients.as_slice()
            && !fewer.is_empty()
        {
            *clients = fewer.to_vec();
        }
    });
    all.add(move |out| out.workloads[index].sync = SyncMode::Leader);
}
