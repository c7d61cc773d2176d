//! Tests of ACL checks and the order of their errors.

use super::*;
use crate::auth::digest;
use crate::tests::create_with_acl;
use zabsim_types::{AclEntry, Id};

/// Returns the identities of a client that has authenticated with these digest credentials.
fn ids(user_and_password: &str) -> Identities {
    Identities::new(vec![Id::new("digest", &digest(user_and_password))])
}

fn set_acl(path: &str, acl: Acl, version: i32) -> Op {
    let path = path.into();
    Op::SetAcl { path, acl, version }
}

fn world_acl(perms: Perms) -> Acl {
    Acl::one(perms, "world", "anyone")
}

#[test]
fn each_permission_allows_its_operations_and_no_other() {
    use ErrorCode::NoAuth;
    for granted in [
        Perms::READ,
        Perms::WRITE,
        Perms::CREATE,
        Perms::DELETE,
        Perms::ADMIN,
    ] {
        let mut b = Fixture::new();
        b.create("/p", Persistent);
        b.create("/p/old", Persistent);
        b.op(set_acl("/p", world_acl(granted), 0));
        b.apply_all();
        for (op, needs) in [
            (set("/p", -1), Perms::WRITE),
            (create("/p/new", Persistent), Perms::CREATE),
            (delete("/p/old", -1), Perms::DELETE),
            (set_acl("/p", world_acl(granted), -1), Perms::ADMIN),
        ] {
            let refused = b.op(op.clone()) == TxnBody::Error(NoAuth);
            assert_eq!(refused, needs != granted, "{op:?} with {granted:?}");
        }
        let only_check = b.op(Op::Multi {
            ops: vec![check("/p", -1)],
        });
        let refused = only_check == TxnBody::Multi(vec![TxnBody::Error(NoAuth)]);
        assert_eq!(refused, granted != Perms::READ);
    }
}

/// An ACL takes effect when it is prepared, before it is applied.
#[test]
fn an_acl_applies_as_soon_as_it_is_prepared() {
    let mut b = Fixture::new();
    b.op(create_with_acl("/a", Persistent, world_acl(Perms::ADMIN)));
    assert_eq!(b.error(set("/a", -1)), ErrorCode::NoAuth);
    b.op(set_acl("/a", world_acl(Perms::WRITE), 0));
    assert!(matches!(b.op(set("/a", -1)), TxnBody::SetData { .. }));
    assert_eq!(b.error(set_acl("/a", Acl::OPEN, -1)), ErrorCode::NoAuth);
    b.apply_all();
    assert_eq!(b.db.tree.stat("/a").expect("the node exists").aversion, 1);
}

#[test]
fn the_leader_checks_the_identities_in_the_request() {
    let mut b = Fixture::new();
    let creator_acl = Acl::one(Perms::ALL, "auth", "");
    assert_eq!(
        b.error(create_with_acl("/a", Persistent, creator_acl.clone())),
        ErrorCode::InvalidACL
    );
    b.ids = ids("me:secret");
    let TxnBody::Create { acl, .. } = b.op(create_with_acl("/a", Persistent, creator_acl)) else {
        panic!("expected a create");
    };
    let entry = AclEntry {
        perms: Perms::ALL,
        id: Id::new("digest", &digest("me:secret")),
    };
    assert_eq!(acl.entries(), [entry]);
    assert!(matches!(b.op(set("/a", -1)), TxnBody::SetData { .. }));
    b.ids = ids("me:guess");
    assert_eq!(b.error(set("/a", -1)), ErrorCode::NoAuth);
    b.ids = Identities::new(vec![Id::new("super", "")]);
    assert!(matches!(b.op(set("/a", -1)), TxnBody::SetData { .. }));
}

#[test]
fn error_precedence_matches_zookeeper() {
    use ErrorCode::*;
    let mut b = Fixture::new();
    b.op(create_with_acl("/p", Persistent, world_acl(Perms::READ)));
    b.create("/open", Persistent);
    b.create("/open/e", Ephemeral);
    let empty_acl = || Acl::new(vec![]);
    let invalid = CreateMode::Invalid {
        flags: 9,
        ttl_ms: None,
    };
    for (op, error) in [
        (create_with_acl("/no/x", invalid, empty_acl()), BadArguments),
        (
            create_with_acl("noslash", Persistent, empty_acl()),
            BadArguments,
        ),
        (
            create_with_acl("/no/x", Persistent, empty_acl()),
            InvalidACL,
        ),
        (create("/no//", Persistent), NoNode),
        (create("/p/", Persistent), NoAuth),
        (create("/open/", Persistent), BadArguments),
        (create("/open/e", Persistent), NodeExists),
        (create("/open/e/x", Persistent), NoChildrenForEphemerals),
        (delete("/p/none", 7), NoAuth),
        (delete("/open/none", 7), NoNode),
        (set("/p", 7), NoAuth),
        (set("/open", 7), BadVersion),
        (set_acl("/a/", empty_acl(), -1), BadArguments),
        (set_acl("/none", empty_acl(), -1), InvalidACL),
        (set_acl("/none", Acl::OPEN, -1), NoNode),
        (set_acl("/p", Acl::OPEN, 7), NoAuth),
        (set_acl("/open", Acl::OPEN, 7), BadVersion),
    ] {
        assert_eq!(b.error(op.clone()), error, "{op:?}");
    }
}

/// Invalid flags fail a single create, and make a whole multi malformed.
#[test]
fn invalid_create_flags_make_a_multi_malformed() {
    let mut b = Fixture::new();
    let invalid = |flags, ttl_ms| create("/x", CreateMode::Invalid { flags, ttl_ms });
    assert_eq!(b.error(invalid(99, None)), ErrorCode::BadArguments);
    let mut multi = |part| {
        b.op(Op::Multi {
            ops: vec![create("/y", Persistent), part],
        })
    };
    let unreadable = TxnBody::Error(ErrorCode::MarshallingError);
    assert_eq!(multi(invalid(99, None)), unreadable);
    assert_eq!(multi(invalid(-1, None)), unreadable);
    let failed = failed_parts(1, ErrorCode::BadArguments, 2);
    assert_eq!(multi(invalid(0, Some(5))), TxnBody::Multi(failed));
}

#[test]
fn only_the_super_user_writes_the_configuration() {
    let mut b = Fixture::new();
    assert_eq!(b.error(set("/zookeeper/config", -1)), ErrorCode::NoAuth);
    b.ids = Identities::new(vec![Id::new("super", "")]);
    assert!(matches!(
        b.op(set("/zookeeper/config", -1)),
        TxnBody::SetData { .. }
    ));
    // The node's aversion starts at −1.
    let set = b.op(set_acl("/zookeeper/config", Acl::OPEN, -1));
    assert!(matches!(set, TxnBody::SetAcl { version: 0, .. }));
}

#[test]
fn a_failed_multi_rolls_back_its_acls() {
    let mut b = Fixture::new();
    b.create("/a", Persistent);
    let multi = vec![
        create_with_acl("/a/x", Persistent, world_acl(Perms::NONE)),
        create("/a/x/y", Persistent),
    ];
    b.op(Op::Multi { ops: multi });
    assert!(matches!(
        b.create("/a/x", Persistent),
        TxnBody::Create { acl, .. } if acl.is_open()
    ));
    assert!(matches!(
        b.create("/a/x/y", Persistent),
        TxnBody::Create { .. }
    ));
}
