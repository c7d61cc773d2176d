//! Tests the request mix of the scenario `standard`. Benchmarks use that scenario, so its workload
//! must issue every kind of request and get both successes and errors.

use std::collections::BTreeMap;
use zabsim_format::library;
use zabsim_runner::run::run_scenario;
use zabsim_tests::spread;
use zabsim_types::run::Verdict;
use zabsim_types::{CallId, CreateMode, ErrorCode, HistoryEvent, HistoryKind, Op, OpKind, Reply};

/// Enough seeds for rare requests to occur. For example, the workload uses an unknown
/// authentication scheme with a probability of one in a thousand.
const SEEDS: std::ops::RangeInclusive<u64> = 1..=16;

/// The outcomes of one kind of request.
#[derive(Clone, Copy, Default, Debug)]
struct Count {
    succeeded: u32,
    failed: u32,
}

/// The outcomes for each kind of request, by the name from `request_kind`.
type Counts = BTreeMap<String, Count>;

/// Returns the kind of a request, including the mode of a create.
fn request_kind(op: &Op) -> String {
    match op {
        Op::Create { mode, .. } => {
            let mode = match mode {
                CreateMode::PersistentWithTtl { .. } => "WithTtl".to_owned(),
                mode => format!("{mode:?}"),
            };
            format!("Create {mode}")
        }
        op => format!("{:?}", op.kind()),
    }
}

/// Adds the outcome of every completed request in `history` to `counts`.
fn count_history(history: &[HistoryEvent], counts: &mut Counts) {
    let mut requests: BTreeMap<CallId, &Op> = BTreeMap::new();
    for event in history {
        let (id, response) = match &event.kind {
            HistoryKind::Invoke { id, request } => {
                requests.insert(*id, request);
                continue;
            }
            HistoryKind::Ok { id, result, .. } => (id, Ok(result)),
            HistoryKind::Fail { id, error, .. } => (id, Err(*error)),
            _ => continue,
        };
        count_response(requests[id], response, counts);
    }
}

/// Counts a response. The parts of a multi are also counted individually.
fn count_response(op: &Op, response: Result<&Reply, ErrorCode>, counts: &mut Counts) {
    let count = counts.entry(request_kind(op)).or_default();
    match (op, response) {
        (Op::Multi { ops }, Ok(Reply::MultiFailed { errors })) => {
            count.failed += 1;
            for (part, error) in ops.iter().zip(errors) {
                match error {
                    ErrorCode::Ok | ErrorCode::RuntimeInconsistency => {}
                    error => count_response(part, Err(*error), counts),
                }
            }
        }
        (Op::Multi { ops }, Ok(Reply::Multi { results })) => {
            count.succeeded += 1;
            for (part, result) in ops.iter().zip(results) {
                count_response(part, Ok(result), counts);
            }
        }
        (Op::MultiRead { .. }, Ok(Reply::MultiRead { results })) => {
            match results.iter().all(Result::is_ok) {
                true => count.succeeded += 1,
                false => count.failed += 1,
            }
        }
        (_, Ok(_)) => count.succeeded += 1,
        (_, Err(_)) => count.failed += 1,
    }
}

#[test]
fn the_benchmark_workload_has_successes_and_errors_of_every_operation() {
    let scenario = library::find("standard").expect("a library scenario");
    let seeds: Vec<u64> = SEEDS.collect();
    let runs = spread(&seeds, 2, |seed| {
        let finished = run_scenario(&scenario, "standard", *seed, false);
        let report = finished.report;
        assert_eq!(report.verdict, Verdict::Pass, "{}", report.reproduce);
        assert!(report.client_ops.ok >= 2_000, "{}", report.client_ops.ok);
        let mut counts = Counts::new();
        count_history(&finished.history, &mut counts);
        counts
    });
    let mut counts = Counts::new();
    for (name, count) in runs.into_iter().flatten() {
        let sum = counts.entry(name).or_default();
        sum.succeeded += count.succeeded;
        sum.failed += count.failed;
    }
    // The requests that cannot fail with the arguments that the workload uses.
    let never_fails = [
        OpKind::Sync,
        OpKind::CloseSession,
        OpKind::WhoAmI,
        OpKind::AddWatch,
        OpKind::GetEphemerals,
    ];
    let never_fails = never_fails.map(|kind| format!("{kind:?}"));
    let may_fail = [
        OpKind::Delete,
        OpKind::SetData,
        OpKind::GetData,
        OpKind::Exists,
        OpKind::GetChildren,
        OpKind::Check,
        OpKind::Multi,
        OpKind::GetAcl,
        OpKind::SetAcl,
        OpKind::AddAuth,
        OpKind::RemoveWatches,
        OpKind::CheckWatches,
        OpKind::MultiRead,
        OpKind::GetAllChildrenNumber,
    ];
    let may_fail = may_fail.map(|kind| format!("{kind:?}"));
    let creates = ["Persistent", "Ephemeral", "Container", "WithTtl"];
    let creates = creates.map(|mode| format!("Create {mode}"));
    for name in may_fail.iter().chain(&creates) {
        let count = counts.get(name).copied().unwrap_or_default();
        assert!(count.succeeded > 0 && count.failed > 0, "{name}: {count:?}");
    }
    for name in &never_fails {
        let count = counts.get(name).copied().unwrap_or_default();
        assert!(count.succeeded > 0, "{name}: {count:?}");
    }
}
