//! Tests each check with a scripted run that violates it, and with a similar one that does not.

mod bytes;
mod clients;
mod disks;
mod durability;
mod duties;
mod ephemerals;
mod epochs;
mod events;
mod exemptions;
mod integrity;
mod leadership;
mod listings;
mod order;
mod progress;
mod sequence;
mod synchronization;

use super::test_ensemble::{
    LOG, S1, S2, S3, TestEnsemble, encode_txn, initial_membership, sample_payload, z,
};
use super::{ClientEvent, Observed, Restless, STEP_CHECKS};
use crate::Damage;
use std::sync::Arc;
use zab::{DiskOp, Epoch, FileName, Message, Note, PeerState, Phase, Txn, Zxid};
use zabsim_server::TxnBody;
use zabsim_types::SessionId;

/// Executes three correct runs. The first has writes, a crash, a failover and a rejoin. In the
/// second, the servers upgrade a session and remove a TTL node. The third has bounded waits. Every
/// check must be evaluated, and none may be violated.
#[test]
fn a_correct_run_satisfies_every_check() {
    let mut ensemble = TestEnsemble::new();
    ensemble.real_digests = true;
    ensemble.elect(S1, S2, 1);
    ensemble.write(S1, S2, z(1, 1));
    ensemble.join(S1, S3, 1);
    ensemble.crash(S1);
    ensemble.start_election(S2);
    ensemble.start_election(S3);
    ensemble.elect(S3, S2, 2);
    let txn = Arc::new(Txn::new(
        z(2, 1),
        ensemble.tail(S3),
        &create_session_payload(7),
    ));
    ensemble.propose(S3, &txn);
    ensemble.sync(S3);
    ensemble.log_and_ack(S3, S2, &txn);
    ensemble.commit(S3, S2, z(2, 1));
    clients::attach(&mut ensemble, S3, 7);
    ensemble.observe(S3, Observed::Client(&clients::SESSION_TIMER));
    ensemble.observe(
        S3,
        Observed::Client(&ClientEvent::Idles(clients::CONN, false)),
    );
    ensemble.checks.steps(S3, zab::Time(1_000_000));
    let bytes = encode_txn(7, TxnBody::CloseSession { ephemerals: vec![] });
    let txn = Arc::new(Txn::new(z(2, 2), ensemble.tail(S3), &bytes));
    ensemble.propose(S3, &txn);
    ensemble.sync(S3);
    ensemble.log_and_ack(S3, S2, &txn);
    ensemble.commit(S3, S2, z(2, 2));
    ensemble.boot(S1);
    ensemble.join(S3, S1, 2);
    ensemble.observe(S2, Observed::Restless(Restless::LeavesRole, false));
    clients::lose_leader(&mut ensemble);
    ensemble.check_at_end();
    ensemble.checks.at_listing(S3, || listings::listing(&[]));
    let runs = [ensemble, duties::correct_run(), progress::correct_run()];
    runs.iter().for_each(TestEnsemble::assert_no_violation);
    let idle: Vec<_> = (STEP_CHECKS.iter().map(|(name, _)| name))
        .filter(|name| runs.iter().all(|run| run.evaluation_count(name) == 0))
        .collect();
    assert!(idle.is_empty(), "{idle:?} examined nothing");
}

#[test]
fn names_are_kebab_case_and_unique() {
    let mut names: Vec<_> = STEP_CHECKS.iter().map(|(name, _)| *name).collect();
    assert!(
        names
            .iter()
            .all(|n| n.chars().all(|c| c == '-' || c.is_ascii_lowercase()))
    );
    names.sort_unstable();
    names.dedup();
    assert_eq!(names.len(), STEP_CHECKS.len());
}

#[test]
fn the_first_violation_wins_and_the_others_are_counted() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.report_applied(S3, z(9, 1), None, true);
    ensemble.report_applied(S3, z(9, 2), None, true);
    let first = ensemble.checks.violation().expect("a check is violated");
    assert_eq!(first.check, "disk-only-recovery");
    let report = (ensemble.checks.reports().into_iter())
        .find(|r| r.name == "integrity")
        .expect("the check exists");
    assert!(report.detail.ends_with("(and 1 more)"), "{}", report.detail);
}

fn create_session_payload(session: i64) -> Vec<u8> {
    encode_txn(session, TxnBody::CreateSession { timeout_ms: 1_000 })
}
