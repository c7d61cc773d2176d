//! Tests that generated scenarios reach the states that their situations describe. A situation is a
//! template in `scenarios/situations`, from which the scenario generator starts a share of its
//! runs.

use std::collections::{BTreeMap, BTreeSet};
use zabsim_format::library;
use zabsim_format::situations::{all, sample, share};
use zabsim_runner::run::{Finished, run_scenario};
use zabsim_types::{CallId, ErrorCode, HistoryEvent, HistoryKind, Op, ProcessId};

/// Asserts that at least 20 in 1,000 generated runs start from the situation `name` and satisfy
/// `predicate`. To save time, executes only runs that start from that situation. Their number is
/// the situation's share of 1,000 runs.
fn assert_reached(name: &str, predicate: impl Fn(&Finished) -> bool) {
    let swarm = library::find(library::GENERATOR).expect("a library scenario");
    let situation = all().iter().find(|one| one.plan.name == name).expect(name);
    let per_mille = (1..)
        .filter_map(|seed| Some((seed, sample(&swarm, seed)?)))
        .filter(|(_, generated)| generated.plan.about == situation.plan.about)
        .take(share(situation) as usize)
        .filter(|(seed, it)| predicate(&run_scenario(it, library::GENERATOR, *seed, false)))
        .count();
    assert!(per_mille >= 20, "{name}: {per_mille} runs of 1,000");
}

/// Whether any request in the run failed with the error `code`.
fn is_refused(run: &Finished, code: ErrorCode) -> bool {
    let mut kinds = run.history.iter().map(|event| &event.kind);
    kinds.any(|kind| matches!(kind, HistoryKind::Fail { error, .. } if *error == code))
}

/// Whether a fault of this kind was injected during the run.
fn has_fired(run: &Finished, kind: &str) -> bool {
    run.report.faults.iter().any(|fault| fault.kind == kind)
}

/// Returns the peak number of in-flight requests that satisfy `is_of_kind`. `group` maps each
/// client to a group number, and requests are counted separately for each group.
fn max_concurrent(
    run: &Finished,
    is_of_kind: fn(&Op) -> bool,
    group: fn(ProcessId) -> u32,
) -> usize {
    let (mut open, mut peak) = (BTreeMap::<u32, BTreeSet<CallId>>::new(), 0);
    for event in &run.history {
        let open = open.entry(group(event.process)).or_default();
        match &event.kind {
            HistoryKind::Invoke { id, request } if is_of_kind(request) => {
                open.insert(*id);
            }
            HistoryKind::Ok { id, .. }
            | HistoryKind::Fail { id, .. }
            | HistoryKind::Info { id, .. } => {
                open.remove(id);
            }
            _ => {}
        }
        peak = peak.max(open.len());
    }
    peak
}

/// Verifies that the situation's byte quota takes effect, because the server silently ignores a
/// misspelled quota. The node count quota is never reached, so any rejection comes from the byte
/// quota.
#[test]
fn the_byte_quota_is_exceeded() {
    assert_reached("limits-of-bytes", |run| {
        is_refused(run, ErrorCode::QuotaExceeded)
    });
}

#[test]
fn ten_writes_are_in_flight_concurrently() {
    assert_reached("busy-clients", |run| {
        max_concurrent(run, Op::is_update, |_| 0) >= 10
    });
}

#[test]
fn a_client_pipelines_syncs() {
    let is_sync = |op: &Op| matches!(op, Op::Sync { .. });
    assert_reached("requests-under-way", |run| {
        max_concurrent(run, is_sync, |client| client.0) >= 2
    });
}

#[test]
fn directories_are_removed_while_they_are_filled() {
    assert_reached("directories-go", |run| {
        is_refused(run, ErrorCode::NotEmpty) && is_refused(run, ErrorCode::NoNode)
    });
}

#[test]
fn clients_go_idle_after_a_synchronization() {
    assert_reached("silence", |run| has_fired(run, "client-pause"));
}

#[test]
fn a_node_version_overflows() {
    let has_overflowed = |event: &HistoryEvent| matches!(&event.kind, HistoryKind::Ok { result, .. } if result.stat().is_some_and(|stat| stat.version < -1));
    assert_reached("numbers-run-over", |run| {
        run.history.iter().any(has_overflowed)
    });
}

#[test]
fn a_transient_disk_error_fires() {
    assert_reached("disks-fail-once", |run| has_fired(run, "disk-error-once"));
}
