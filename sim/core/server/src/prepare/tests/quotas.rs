//! Tests of quota counting and enforcement.

use super::*;

fn create_with_data(path: &str, data: &str) -> Op {
    Op::Create {
        path: path.into(),
        data: Some(data.as_bytes().into()),
        mode: Persistent,
        with_stat: false,
        acl: Acl::OPEN,
    }
}

fn set_data(path: &str, data: &str) -> Op {
    Op::SetData {
        path: path.into(),
        data: Some(data.as_bytes().into()),
        version: -1,
    }
}

/// Creates the nodes that set a quota on `path`. `limits` is the data of the limits node.
fn put_quota(b: &mut Fixture, path: &str, limits: &str) {
    b.op(create_with_data(&format!("/zookeeper/quota{path}"), ""));
    b.op(create_with_data(&quota::limits_path(path), limits));
    b.op(create_with_data(
        &quota::stats_path(path),
        "count=0,bytes=0",
    ));
}

/// The quota's counts, including outstanding changes.
fn counts(b: &Fixture, path: &str) -> String {
    let node = b.overlay.node(&b.db, &quota::stats_path(path));
    let data = node.and_then(|node| node.data).unwrap_or_default();
    String::from_utf8_lossy(&data).into_owned()
}

/// Runs `script` twice, passing it a new fixture and a callback. In the first run, the callback
/// applies the prepared transactions. In the second run, the callback does nothing, so the
/// transactions stay outstanding until the end.
fn run_applied_and_outstanding(script: impl Fn(&mut Fixture, &dyn Fn(&mut Fixture))) {
    script(&mut Fixture::new(), &|b| b.apply_all());
    let mut b = Fixture::new();
    script(&mut b, &|_| {});
    b.apply_all();
}

#[test]
fn existing_nodes_are_counted_once_and_then_tracked() {
    run_applied_and_outstanding(|b, maybe_apply| {
        b.op(create_with_data("/a", "xx"));
        b.op(create_with_data("/a/b", "yyy"));
        b.op(create_with_data("/ab", "elsewhere"));
        maybe_apply(b);
        put_quota(b, "/a", "count=2,bytes=10");
        assert_eq!(counts(b, "/a"), "count=2,bytes=5");
        maybe_apply(b);
        b.op(create_with_data("/a/c", "123456789"));
        assert_eq!(counts(b, "/a"), "count=3,bytes=14");
        b.op(set_data("/a/c", "1"));
        maybe_apply(b);
        b.op(delete("/a/b", -1));
        b.op(create_with_data("/ab/c", "zz"));
        assert_eq!(counts(b, "/a"), "count=2,bytes=3");
        maybe_apply(b);
        b.op(delete(&quota::limits_path("/a"), -1));
        b.op(create_with_data("/a/d", "zz"));
        assert_eq!(counts(b, "/a"), "count=2,bytes=3");
    });
}

#[test]
fn a_recount_excludes_pending_deletes() {
    run_applied_and_outstanding(|b, maybe_apply| {
        b.op(create_with_data("/a", ""));
        b.op(create_with_data("/a/b", "b"));
        b.op(create_with_data("/a/c", "cc"));
        maybe_apply(b);
        b.op(delete("/a/b", -1));
        b.op(set_data("/a/c", "ccc"));
        b.op(create_with_data("/a/c/d", "dddd"));
        put_quota(b, "/a", "count=2,bytes=10");
        assert_eq!(counts(b, "/a"), "count=3,bytes=7");
    });
}

#[test]
fn a_node_counts_only_toward_its_nearest_quota() {
    run_applied_and_outstanding(|b, maybe_apply| {
        b.op(create_with_data("/a", ""));
        b.op(create_with_data("/a/b", "b"));
        put_quota(b, "/a", "count=9");
        put_quota(b, "/a/b", "count=9");
        maybe_apply(b);
        b.op(create_with_data("/a/b/c", "cc"));
        assert_eq!(counts(b, "/a"), "count=2,bytes=1");
        assert_eq!(counts(b, "/a/b"), "count=2,bytes=3");
    });
}

#[test]
fn closing_a_session_subtracts_its_ephemerals() {
    run_applied_and_outstanding(|b, maybe_apply| {
        b.op(create_with_data("/a", ""));
        put_quota(b, "/a", "count=9");
        b.create("/a/e", Ephemeral);
        b.create("/a/f", Ephemeral);
        assert_eq!(counts(b, "/a"), "count=3,bytes=2");
        maybe_apply(b);
        b.op(Op::CloseSession);
        assert_eq!(counts(b, "/a"), "count=1,bytes=0");
    });
}

#[test]
fn a_failed_multi_leaves_the_usage_unchanged() {
    let mut b = Fixture::new();
    b.op(create_with_data("/a", ""));
    put_quota(&mut b, "/a", "count=9");
    b.op(Op::Multi {
        ops: vec![
            create_with_data("/a/b", "b"),
            create_with_data("/none/c", "c"),
        ],
    });
    assert_eq!(counts(&b, "/a"), "count=1,bytes=0");
    let counts = &b
        .prepared
        .last()
        .expect("a failed multi is a transaction")
        .counts;
    assert!(counts.is_empty());
}

#[test]
fn a_usage_update_keeps_the_stats_nodes_version_and_timestamps() {
    let mut b = Fixture::new();
    b.op(create_with_data("/a", ""));
    put_quota(&mut b, "/a", "count=9");
    b.apply_all();
    let stats = quota::stats_path("/a");
    let before = b.db.tree.stat(&stats).expect("the node exists");
    b.now = Time(1_000_000);
    b.op(create_with_data("/a/b", "b"));
    b.op(set_data("/a/b", "0123456789"));
    b.apply_all();
    let after = b.db.tree.stat(&stats).expect("the node exists");
    assert_eq!(after.data_length, before.data_length + 1);
    let data_length = before.data_length;
    assert_eq!(
        zabsim_types::Stat {
            data_length,
            ..after
        },
        before
    );
}

#[test]
fn hard_limits_apply_only_if_enforcement_is_enabled() {
    run_applied_and_outstanding(|b, maybe_apply| {
        b.rules.enforce_quota = true;
        b.op(create_with_data("/a", "x"));
        put_quota(
            b,
            "/a",
            "count=-1,bytes=-1=;byteHardLimit=9;countHardLimit=2",
        );
        maybe_apply(b);
        b.op(create_with_data("/a/b", "x"));
        assert_eq!(
            b.error(create_with_data("/a/c", "")),
            ErrorCode::QuotaExceeded
        );
        assert_eq!(
            b.error(set_data("/a/b", "123456789")),
            ErrorCode::QuotaExceeded
        );
        maybe_apply(b);
        b.op(set_data("/a/b", "12345678"));
        assert_eq!(counts(b, "/a"), "count=2,bytes=9");
        b.op(delete("/a/b", -1));
        maybe_apply(b);
        // Each operation of a multi is compared with the counts before the multi.
        let ops = vec![create_with_data("/a/c", ""), create_with_data("/a/d", "")];
        assert!(matches!(
            b.op(Op::Multi { ops }),
            TxnBody::Multi(parts) if matches!(parts[0], TxnBody::Create { .. })
        ));
        assert_eq!(counts(b, "/a"), "count=3,bytes=1");
        b.rules.enforce_quota = false;
        assert!(matches!(
            b.op(create_with_data("/a/e", "")),
            TxnBody::Create { .. }
        ));
    });
}
