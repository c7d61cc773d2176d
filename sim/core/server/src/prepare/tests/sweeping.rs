//! Tests of containers and TTL nodes, and of the leader's periodic removal of them (the *sweep*).

use super::*;

fn ttl(ttl_ms: i64) -> CreateMode {
    CreateMode::PersistentWithTtl { ttl_ms }
}

fn ms(ms: u64) -> Time {
    Time(ms * 1_000)
}

/// The nodes that a sweep would remove now.
fn due_paths(b: &Fixture) -> Vec<String> {
    let due = due_for_sweep(&b.overlay, &b.db, &b.rules, b.now);
    due.iter().map(ToString::to_string).collect()
}

/// Prepares the sweep's removal of `path`.
fn sweep(b: &mut Fixture, path: &str) -> TxnBody {
    b.submit(SessionId::NONE, RequestKind::Sweep(path.into()))
}

#[test]
fn a_ttl_is_from_one_millisecond_to_forty_bits() {
    let mut b = Fixture::new();
    for bad in [0, -1, i64::MIN, CreateMode::MAX_TTL_MS + 1] {
        assert_eq!(b.error(create("/t", ttl(bad))), ErrorCode::BadArguments);
    }
    for good in [1, CreateMode::MAX_TTL_MS] {
        let created = b.create(&format!("/t{good}"), ttl(good));
        let owner = Owner::Ttl { ttl_ms: good };
        assert!(matches!(created, TxnBody::Create { owner: actual, .. } if actual == owner));
    }
    let sequential = CreateMode::PersistentSequentialWithTtl { ttl_ms: 5 };
    assert_eq!(path_of(b.create("/s", sequential)), "/s0000000002");
    b.rules.extended_types = false;
    assert_eq!(b.error(create("/x", ttl(0))), ErrorCode::Unimplemented);
    let flags = CreateMode::Invalid {
        flags: 0,
        ttl_ms: Some(1),
    };
    assert_eq!(b.error(create("/x", flags)), ErrorCode::BadArguments);
    assert_eq!(path_of(b.create("/c", CreateMode::Container)), "/c");
}

#[test]
fn a_used_container_is_removed_when_empty() {
    let mut b = Fixture::new();
    b.create("/c", CreateMode::Container);
    b.apply_all();
    b.now = ms(299_000);
    assert!(due_paths(&b).is_empty(), "it waits for its first child");
    b.create("/c/e", Ephemeral);
    b.apply_all();
    assert!(due_paths(&b).is_empty());
    b.op(delete("/c/e", -1));
    // The sweep sees the delete before it is applied.
    assert_eq!(due_paths(&b), ["/c"]);
    b.apply_all();
    assert_eq!(due_paths(&b), ["/c"]);
    assert!(matches!(sweep(&mut b, "/c"), TxnBody::Delete { .. }));
    assert!(due_paths(&b).is_empty(), "the removal is already prepared");
    b.apply_all();
    assert_eq!(b.db.tree.sweep_candidates().count(), 0);
    assert_eq!(b.db.tree.stat("/").expect("the root exists").cversion, 1);
}

#[test]
fn an_expired_ttl_node_is_removed_when_empty() {
    let mut b = Fixture::new();
    b.create("/t", ttl(100));
    b.apply_all();
    b.now = ms(100);
    assert!(due_paths(&b).is_empty(), "the TTL has not been exceeded");
    b.now = ms(101);
    assert_eq!(due_paths(&b), ["/t"]);
    b.create("/t/x", Persistent);
    assert!(due_paths(&b).is_empty(), "it has a child");
    b.op(delete("/t/x", -1));
    b.op(set("/t", -1));
    assert!(due_paths(&b).is_empty(), "it was set just now");
    b.apply_all();
    b.now = ms(202);
    assert_eq!(due_paths(&b), ["/t"]);
}

/// ZooKeeper removes unused containers since 3.10 (ZOOKEEPER-4915).
#[test]
fn an_unused_container_is_removed_after_its_limit() {
    let mut b = Fixture::new();
    b.create("/c", CreateMode::Container);
    b.apply_all();
    b.now = ms(300_000);
    assert_eq!(sweep(&mut b, "/c"), TxnBody::Error(ErrorCode::BadVersion));
    b.now = ms(300_001);
    b.rules.unused_container_ms = Some(0);
    assert_eq!(sweep(&mut b, "/c"), TxnBody::Error(ErrorCode::BadVersion));
    b.rules.unused_container_ms = None;
    assert!(matches!(sweep(&mut b, "/c"), TxnBody::Delete { .. }));
}

/// A node that was due when the sweep selected it may no longer be due when its removal is
/// prepared.
#[test]
fn the_sweep_rechecks_before_it_removes() {
    let mut b = Fixture::new();
    b.create("/t", ttl(100));
    b.create("/c", CreateMode::Container);
    b.create("/c/x", Persistent);
    b.op(delete("/c/x", -1));
    b.apply_all();
    b.now = ms(200);
    assert_eq!(due_paths(&b), ["/c", "/t"]);
    b.create("/c/y", Persistent);
    b.op(set("/t", -1));
    let refused = |code| TxnBody::Error(code);
    assert_eq!(sweep(&mut b, "/c"), refused(ErrorCode::NotEmpty));
    assert_eq!(sweep(&mut b, "/t"), refused(ErrorCode::BadVersion));
    assert_eq!(sweep(&mut b, "/none"), refused(ErrorCode::NoNode));
    b.create("/plain", Persistent);
    assert_eq!(sweep(&mut b, "/plain"), refused(ErrorCode::BadVersion));
}

#[test]
fn delete_container_checks_node_type_and_permission_if_guarded() {
    let container = |path: &str| Op::DeleteContainer { path: path.into() };
    let mut b = Fixture::new();
    b.create("/c", CreateMode::Container);
    b.create("/c/d", CreateMode::Container);
    b.create("/e", Ephemeral);
    b.create("/plain", Persistent);
    for (path, error) in [
        ("/", ErrorCode::BadArguments),
        ("/none", ErrorCode::NoNode),
        ("/c", ErrorCode::NotEmpty),
        ("/e", ErrorCode::BadVersion),
        ("/plain", ErrorCode::BadArguments),
    ] {
        assert_eq!(b.error(container(path)), error, "{path}");
    }
    b.op(Op::SetAcl {
        path: "/c".into(),
        acl: Acl::one(Perms::READ, "world", "anyone"),
        version: -1,
    });
    assert_eq!(b.error(container("/c/d")), ErrorCode::NoAuth);
    b.rules.guard_delete_container = false;
    for path in ["/c/d", "/c", "/plain"] {
        assert!(
            matches!(b.op(container(path)), TxnBody::Delete { .. }),
            "{path}"
        );
    }
    b.apply_all();
}
