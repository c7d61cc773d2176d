//! Tests that a zxid has the same bytes and the same tree everywhere.

use super::*;

/// Two leaders of one epoch assign one zxid to two transactions (ZOOKEEPER-335).
#[test]
fn detects_two_transactions_with_one_zxid() {
    let mut ensemble = TestEnsemble::serving();
    let other = Arc::new(Txn::new(z(1, 2), z(1, 1), b"something else"));
    ensemble.write_accepted_epoch(S3, 1);
    let first = Arc::new(Txn::new(z(1, 1), Zxid::ZERO, &sample_payload()));
    ensemble.append(S3, &first);
    ensemble.assert_no_violation();
    ensemble.append(S3, &other);
    ensemble.assert_violates("same-zxid-same-bytes", "s3 holds ⟨1,2⟩");
}

/// Two servers' trees have diverged (ZOOKEEPER-3104).
#[test]
fn detects_two_digests_at_one_zxid() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.crash(S2);
    ensemble.boot(S2);
    ensemble.report_restored(S2, z(1, 1));
    ensemble.report_applied(S2, z(1, 2), Some(0xbad), false);
    ensemble.assert_violates(
        "same-zxid-same-digest",
        "s2's tree at ⟨1,2⟩ has the digest 0000000000000bad",
    );
}

/// Recovery from disk yields a different tree than the servers had (ZOOKEEPER-4837).
#[test]
fn detects_a_different_tree_rebuilt_from_disk() {
    let mut ensemble = TestEnsemble::serving();
    // The scripted servers report placeholder digests, so the rebuilt tree cannot match them.
    ensemble.check_at_end();
    ensemble.assert_violates("same-zxid-same-digest", "s1's tree at ⟨1,2⟩ has the digest");
}

#[test]
fn allows_a_fuzzy_tree_without_a_digest() {
    let mut ensemble = TestEnsemble::serving();
    ensemble.crash(S2);
    ensemble.boot(S2);
    ensemble.report_restored(S2, z(1, 1));
    ensemble.report_applied(S2, z(1, 2), None, false);
    ensemble.assert_no_violation();
}
