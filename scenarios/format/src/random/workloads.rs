//! Samples the workloads of a generated scenario.

use zabsim_simulator::Stream;
use zabsim_types::{OpKind, SyncMode};
use zabsim_workloads::{MIXED, Workload, WorkloadKind};

/// Samples one to three kinds of workload, and occasionally five.
pub(super) fn sample_workloads(stream: &mut Stream, clients: u32, tick_us: u64) -> Vec<Workload> {
    let mut kinds = WorkloadKind::DRAWN.to_vec();
    stream.shuffle(&mut kinds);
    let count = stream.pick_weighted(&[(4, 1), (5, 2), (3, 3), (1, 5)]) as usize;
    kinds.truncate(count);
    configure(stream, kinds, clients, tick_us)
}

/// Samples the settings of one workload of each of `kinds`.
fn configure(
    stream: &mut Stream,
    kinds: Vec<WorkloadKind>,
    clients: u32,
    tick_us: u64,
) -> Vec<Workload> {
    // Lengthen the pauses, so that several workloads together add no more load than one.
    let slowdown = kinds.len() as u64 * u64::from(clients).div_ceil(2);
    let sample_workload = |kind| {
        let think_us = *stream.pick(&[(0, 30_000), (20_000, 150_000), (100_000, 600_000)]);
        let has_single_client = stream.per_mille(150);
        let clients = match has_single_client {
            true => vec![1 + stream.below(u64::from(clients)) as u32],
            false => Vec::new(),
        };
        let ops = match kind {
            WorkloadKind::Mixed if stream.per_mille(600) => sample_op_kinds(stream),
            _ => Vec::new(),
        };
        Workload {
            kind,
            ops,
            keys: *stream.pick(&[1, 2, 4, 12, 40]),
            clients,
            think_us: (think_us.0 * slowdown, think_us.1 * slowdown),
            is_open: false,
            // The longest holds overlap faults and session expiry, but still let every waiter
            // acquire the lock within the recovery time limit.
            hold_us: *stream.pick(&[
                (1_000, 50_000),
                (50_000, 500_000),
                (0, 2_000),
                (tick_us, 7 * tick_us),
            ]),
            sync: *stream.pick(&[SyncMode::Quorum, SyncMode::Quorum, SyncMode::Leader]),
        }
    };
    kinds.into_iter().map(sample_workload).collect()
}

/// Whether a run with `kind` can fail on correct servers. The `Article` locks are broken on
/// purpose. The three applications accumulate a backlog during faults. With arbitrary faults and
/// latencies, they may not clear that backlog before the liveness deadline.
pub(super) fn is_unsurvivable(kind: WorkloadKind) -> bool {
    use WorkloadKind::{Airflow, Article, Beam, Elasticsearch};
    matches!(kind, Article(_) | Airflow | Beam | Elasticsearch)
}

/// The longest pause or hold of a recipe, in ticks. It is low because some recipes wait several
/// times in one step, and every client must finish its last step before the liveness deadline.
const RECIPE_WAIT_TICKS_MAX: u64 = 3;

/// Samples one to three of the recipes and applications that `sample_workloads` omits.
pub(super) fn sample_recipes(stream: &mut Stream, clients: u32, tick_us: u64) -> Vec<Workload> {
    let mut kinds = WorkloadKind::ALL.to_vec();
    kinds.retain(|kind| !is_unsurvivable(*kind) && !WorkloadKind::DRAWN.contains(kind));
    stream.shuffle(&mut kinds);
    kinds.truncate(1 + stream.below(3) as usize);
    let mut recipes = configure(stream, kinds, clients, tick_us);
    for recipe in &mut recipes {
        increase_contention(recipe, stream, tick_us);
    }
    recipes
}

/// Samples the only workload of a focused scenario. It never reconfigures the ensemble.
pub(super) fn sample_single_workload(stream: &mut Stream, clients: u32, tick_us: u64) -> Workload {
    let weight = |kind| match kind {
        WorkloadKind::Members => 0,
        _ if is_unsurvivable(kind) => 0,
        // Favor this workload, because it exercises most of the client's API by itself.
        WorkloadKind::Mixed => 6,
        _ => 1,
    };
    let kinds = WorkloadKind::ALL.iter().map(|kind| (weight(*kind), *kind));
    let kind = stream.pick_weighted(&kinds.collect::<Vec<_>>());
    let mut workload = configure(stream, vec![kind], clients, tick_us).remove(0);
    increase_contention(&mut workload, stream, tick_us);
    // A fault matters only while a request is in flight, so the pauses are short.
    workload.think_us = *stream.pick(&[(0, 5_000), (0, 40_000), (0, 200_000)]);
    workload
}

/// Makes all clients run `workload` on few keys, and limits its pauses and holds.
fn increase_contention(workload: &mut Workload, stream: &mut Stream, tick_us: u64) {
    workload.clients.clear();
    workload.keys = workload.keys.min(*stream.pick(&[1, 2, 4]));
    let wait_us_max = RECIPE_WAIT_TICKS_MAX * tick_us;
    for (min, max) in [&mut workload.think_us, &mut workload.hold_us] {
        (*min, *max) = (wait_us_max.min(*min), wait_us_max.min(*max));
    }
}

/// The operations of a read-only client.
const READS: [OpKind; 4] = [
    OpKind::Sync,
    OpKind::GetData,
    OpKind::Exists,
    OpKind::GetChildren,
];

/// Sometimes makes a subset of the clients issue only reads. Such clients never block on a write,
/// so they keep using a server that can no longer commit.
pub(super) fn add_read_only_clients(
    stream: &mut Stream,
    clients: u32,
    workloads: &mut Vec<Workload>,
) {
    let has_readers = stream.per_mille(400);
    let (readers, others): (Vec<u32>, Vec<u32>) =
        (1..=clients).partition(|_| has_readers && stream.per_mille(500));
    if readers.is_empty() || others.is_empty() {
        return;
    }
    for workload in workloads.iter_mut().filter(|w| w.clients.is_empty()) {
        workload.clients.clone_from(&others);
    }
    workloads.push(Workload {
        clients: readers,
        ops: READS.to_vec(),
        think_us: *stream.pick(&[(0, 10_000), (5_000, 80_000)]),
        ..Workload::of(WorkloadKind::Mixed)
    });
}

/// Selects about half of the mixed workload's operations. `create` is always included, because the
/// other operations need existing nodes.
fn sample_op_kinds(stream: &mut Stream) -> Vec<OpKind> {
    let all = MIXED.iter().map(|(_, kind)| *kind);
    // Authentication is always included too, because the workload already issues it only rarely.
    let always = |kind: &OpKind| matches!(kind, OpKind::Create | OpKind::AddAuth);
    all.filter(|kind| always(kind) || stream.per_mille(500))
        .collect()
}
