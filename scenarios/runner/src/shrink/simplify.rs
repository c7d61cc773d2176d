//! Lists the simplifications that the shrinker can try on a scenario. For example, a simplification
//! resets a setting to its default, removes a watch from a read, or makes a fault affect a fixed
//! server instead of a random one.
//!
//! Each simplification moves the scenario down a well-founded order, so the shrinker cannot
//! simplify forever.

use zabsim_driver::shrink::{Simplification, Simplifications, simplify_faults};
use zabsim_format::format::Scenario;
use zabsim_simulator::spec::settings::{ENVIRONMENT, SETTINGS};
use zabsim_simulator::spec::{ClientOptions, Ensemble, Environment, Plan};
use zabsim_types::{CreateMode, Op, SyncMode};
use zabsim_workloads::Workload;

/// Returns the simplifications to try on `scenario`. Each affects the settings, one fault, one
/// operation or one workload.
pub(super) fn simplifications(scenario: &Scenario) -> Vec<Simplification<Scenario>> {
    let mut all = Simplifications(Vec::new());
    simplify_settings(&mut all);
    simplify_faults(scenario, &mut all);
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

/// Resets ensemble and environment settings to their defaults, and removes clock skew.
fn simplify_settings(all: &mut Simplifications<Scenario>) {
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
fn simplify_workload(index: usize, all: &mut Simplifications<Scenario>) {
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
