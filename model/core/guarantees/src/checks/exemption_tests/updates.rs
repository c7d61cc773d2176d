//! Tests the exemptions in the checks of updates, permissions and quotas.

use super::*;
use crate::reference::Settings;
use zabsim_types::release::Release;

/// The delay between a change and a later request that the leader checks against the old state.
#[derive(Clone, Copy, Debug)]
enum Delay {
    /// This many other transactions commit.
    Zxids(u64),
    /// A new leader takes over.
    Failover,
}

impl Delay {
    fn apply(self, ensemble: &mut TestEnsemble) {
        match self {
            // A failed sweep takes one zxid and records no event.
            Delay::Zxids(count) => (0..count).for_each(|_| ensemble.sweep("/none")),
            Delay::Failover => ensemble.new_epoch(),
        }
    }
}

/// Delays just within and just beyond the maximum by which a leader may lag in applying
/// transactions. The flag is true if the leader may still use the old state after that delay.
const LAGS: [(Delay, bool); 3] = [
    (Delay::Zxids(4_094), true),
    (Delay::Zxids(4_095), false),
    (Delay::Failover, false),
];

/// A run of ZooKeeper 3.9.5 in which a write succeeds under an ACL that was replaced `delay` earlier.
fn run_with_stale_acl(delay: Delay) -> Run {
    let mut ensemble = TestEnsemble::with(Settings::of_releases(vec![Release::BASELINE]), 2);
    let before = ensemble.execute(1, create("/a"));
    ensemble.execute(1, set_acl("/a", Acl::one(Perms::READ, "world", "anyone")));
    delay.apply(&mut ensemble);
    ensemble.acls_as_of = Some(before);
    ensemble.execute(2, set("/a", "late"));
    ensemble.finish()
}

#[test]
fn a_real_leader_may_use_an_old_acl_only_while_the_new_one_can_be_in_flight() {
    for (delay, is_legal) in LAGS {
        assert_verdict(&run_with_stale_acl(delay), "linearizable-writes", is_legal);
    }
}

#[test]
fn a_leader_of_the_latest_release_never_uses_an_old_acl() {
    let mut run = run_with_stale_acl(Delay::Zxids(0));
    run.options.settings = Settings::default();
    assert_verdict(&run, "linearizable-writes", false);
}

#[test]
fn a_built_in_leader_never_uses_an_old_acl() {
    let mut run = run_with_stale_acl(Delay::Zxids(0));
    run.options.own_writes_first = true;
    let detail = report(&run, "linearizable-writes").detail;
    assert!(detail.contains("expected NoAuth"), "{detail}");
}

#[test]
fn a_closed_sessions_node_blocks_a_delete_only_while_the_close_can_be_in_flight() {
    for (delay, is_legal) in LAGS {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/a"));
        let before = ensemble.execute(1, ephemeral("/a/e"));
        ensemble.execute(1, Op::CloseSession);
        delay.apply(&mut ensemble);
        ensemble.acls_as_of = Some(before);
        ensemble.execute(2, delete("/a"));
        let mut run = ensemble.finish();
        // Unlike a stale ACL, this lag is legal on the built-in servers too.
        run.options.own_writes_first = true;
        assert_verdict(&run, "linearizable-writes", is_legal);
    }
}

#[test]
fn credentials_apply_only_to_requests_that_they_can_overtake() {
    for (is_concurrent, is_legal) in [(true, true), (false, false)] {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, add_auth());
        ensemble.execute(1, create("/a"));
        ensemble.execute(1, set_acl("/a", Acl::one(Perms::ALL, "auth", "")));
        ensemble.new_epoch();
        ensemble.grant_identity(2, "super");
        ensemble.invoke(2, set("/a", "x"));
        if !is_concurrent {
            ensemble.settle();
        }
        ensemble.invoke(2, add_auth());
        let run = ensemble.quiesce_and_finish();
        assert_verdict(&run, "linearizable-writes", is_legal);
    }
}

#[test]
fn a_rejected_update_must_not_take_effect() {
    use ErrorCode::{SessionExpired, SessionMoved, ThrottledOp};
    for error in [SessionExpired, SessionMoved, ThrottledOp] {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, create("/a"));
        let mut run = ensemble.finish();
        fail_last_call(&mut run, error);
        assert_eq!(violated(&run), ["linearizable-writes"]);
        run.witness.txns.pop();
        assert_eq!(violated(&run), [""; 0]);
    }
}

#[test]
fn only_a_rejection_and_an_expiry_need_no_request() {
    let error = |code| TxnKind::Error { code };
    for (what, cxid, is_legal) in [
        (error(ErrorCode::SessionMoved), 5, true),
        (error(ErrorCode::NoNode), 5, false),
        (TxnKind::CloseSession, 0, true),
        (TxnKind::CloseSession, 5, false),
    ] {
        let mut run = TestEnsemble::new(1, 1).finish();
        run.append(1, Op::CloseSession);
        let last = run.witness.txns.last_mut().expect("the log is not empty");
        (last.what, last.cxid) = (what, Xid(cxid));
        assert_verdict(&run, "linearizable-writes", is_legal);
    }
}

#[test]
fn the_servers_remove_only_an_unused_container_that_is_old_enough() {
    for (age_ms, is_legal) in [(1_001, true), (1_000, false)] {
        let mut ensemble = TestEnsemble::new(1, 1);
        ensemble.execute(1, container("/c"));
        ensemble.sweep("/c");
        let mut run = ensemble.finish();
        let [.., created, removed] = &mut run.witness.txns[..] else {
            unreachable!("the log has both transactions");
        };
        removed.time_ms = created.time_ms + age_ms;
        run.options.settings.unused_container_ms = 1_000;
        assert_verdict(&run, "linearizable-writes", is_legal);
    }
}

#[test]
fn the_servers_remove_no_node_that_has_just_gained_a_child() {
    let mut ensemble = TestEnsemble::new(1, 1);
    ensemble.execute(1, container("/c"));
    ensemble.execute(1, create("/c/x"));
    ensemble.sweep("/c");
    let mut run = ensemble.finish();
    assert_eq!(violated(&run), [""; 0]);
    let last = run.witness.txns.last_mut().expect("the log is not empty");
    last.what = TxnKind::Delete { path: "/c".into() };
    assert_eq!(violated(&run), ["linearizable-writes"]);
}

/// Creates `/a` with a quota that has no limit.
fn create_quota(ensemble: &mut TestEnsemble) {
    ensemble.execute(1, create("/a"));
    ensemble.execute(1, create("/zookeeper/quota/a"));
    for name in ["zookeeper_limits", "zookeeper_stats"] {
        let mut op = create(&format!("/zookeeper/quota/a/{name}"));
        if let Op::Create { data, .. } = &mut op {
            *data = Some(b"count=-1,bytes=-1".as_slice().into());
        }
        ensemble.execute(1, op);
    }
}

#[test]
fn quota_statistics_include_the_nodes_that_an_expiry_deletes() {
    const STATS: &str = "/zookeeper/quota/a/zookeeper_stats";
    let mut ensemble = TestEnsemble::new(2, 1);
    create_quota(&mut ensemble);
    ensemble.execute(2, ephemeral("/a/e"));
    ensemble.execute(1, get(STATS));
    ensemble.disconnect(2);
    ensemble.expire(2);
    let mut run = ensemble.finish();
    assert_eq!(violated(&run), [""; 0]);
    // The same statistics are stale once the session has expired.
    let expiry = run.witness.txns.last().expect("the log is not empty").zxid;
    set_last_zxid(&mut run, expiry);
    assert_eq!(violated(&run), ["snapshot-reads"]);
}

#[test]
fn a_write_that_exceeds_a_hard_quota_is_found() {
    let mut ensemble = TestEnsemble::new(1, 1);
    let limits = "/zookeeper/quota/a/zookeeper_limits";
    create_quota(&mut ensemble);
    ensemble.execute(1, set(limits, "count=-1,bytes=-1=;countHardLimit=1"));
    ensemble.execute(1, create("/a/x"));
    let mut run = ensemble.finish();
    assert_eq!(violated(&run), [""; 0]);
    run.options.settings.enforce_quota = true;
    run.options.own_writes_first = true;
    assert_eq!(violated(&run), ["linearizable-writes"]);
}
