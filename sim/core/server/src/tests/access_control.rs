//! Tests of authentication, ACLs, size limits, and the leader's removal of containers and TTL
//! nodes.

use super::*;
use crate::auth::digest;
use zabsim_types::{Id, Perms};

fn authenticate(credentials: &str) -> Op {
    Op::AddAuth {
        scheme: "digest".into(),
        auth: credentials.into(),
    }
}

/// An ACL that grants all permissions to the authenticated identities of the client that sets it.
fn creator_acl() -> Acl {
    Acl::one(Perms::ALL, "auth", "")
}

fn set_acl(path: &str, acl: Acl) -> Op {
    Op::SetAcl {
        path: path.into(),
        acl,
        version: -1,
    }
}

fn get_acl(path: &str) -> Op {
    Op::GetAcl { path: path.into() }
}

const NO_AUTH: OpResult = Err(ErrorCode::NoAuth);

/// A client authenticates at a learner, which must forward its identities to the leader.
#[test]
fn identities_travel_to_the_leader_with_each_request() {
    let mut e = Ensemble::new(2);
    let a = e.connect(1, 1);
    let b = e.connect(2, 1);
    assert_eq!(e.ok(&a, authenticate("me:secret")), Reply::AuthAdded);
    e.ok(
        &a,
        create_with_acl("/a", CreateMode::Persistent, creator_acl()),
    );
    e.ok(&a, set("/a", "1"));
    assert_eq!(e.op(&b, set("/a", "2")), NO_AUTH);
    assert_eq!(e.op(&b, get("/a", false)), NO_AUTH);
    e.ok(&b, authenticate("me:secret"));
    e.ok(&b, set("/a", "2"));
    e.assert_digests_agree();
}

#[test]
fn auth_applies_immediately_and_gets_its_reply_in_order() {
    let mut e = Ensemble::new(2);
    let a = e.connect(1, 1);
    e.ok(&a, authenticate("me:secret"));
    e.ok(
        &a,
        create_with_acl("/a", CreateMode::Persistent, creator_acl()),
    );
    let b = e.connect(2, 1);
    e.submit(b.conn, create("/b", CreateMode::Persistent));
    e.submit(b.conn, authenticate("me:secret"));
    e.submit(b.conn, set("/a", "2"));
    e.submit(b.conn, get("/a", false));
    e.settle();
    assert_eq!(
        e.received(b.conn),
        [
            "created /b @4",
            "authadded @0",
            "set v1 @5",
            "data \"2\" v1 @5"
        ]
    );
}

#[test]
fn failed_auth_closes_the_connection_and_drops_later_requests() {
    let mut e = Ensemble::new(2);
    let a = e.connect(1, 1);
    e.submit(a.conn, create("/a", CreateMode::Persistent));
    e.submit(
        a.conn,
        Op::AddAuth {
            scheme: "bogus".into(),
            auth: "me".into(),
        },
    );
    e.submit(a.conn, create("/b", CreateMode::Persistent));
    e.settle();
    assert_eq!(e.received(a.conn), ["created /a @2", "AuthFailed @0"]);
    assert!(e.closed.contains(&a.conn));
    assert!(e.notes.contains(&Note::Mark("auth-refused")));
    let b = e.connect(2, 0);
    assert_eq!(e.op(&b, exists("/b", false)), NO_NODE);
}

#[test]
fn get_acl_masks_hashes_without_admin_permission() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    let hash = digest("me:secret");
    let acl = |hash: &str| {
        Acl::new(vec![
            (Perms::READ, "world".into(), "anyone".into()).into(),
            (Perms::ADMIN, "digest".into(), hash.into()).into(),
        ])
    };
    e.ok(
        &a,
        create_with_acl("/a", CreateMode::Persistent, acl(&hash)),
    );
    let visible_acl = |e: &mut Ensemble, client: &Client| match e.ok(client, get_acl("/a")) {
        Reply::Acl { acl, .. } => acl,
        other => panic!("{other:?}"),
    };
    assert_eq!(visible_acl(&mut e, &a), acl("me:x"));
    e.ok(&a, authenticate("me:secret"));
    assert_eq!(visible_acl(&mut e, &a), acl(&hash));
    e.ok(
        &a,
        create_with_acl(
            "/w",
            CreateMode::Persistent,
            Acl::one(Perms::WRITE, "world", "anyone"),
        ),
    );
    assert_eq!(e.op(&a, get_acl("/w")), NO_AUTH);
    assert_eq!(e.op(&a, get_acl("/none")), NO_NODE);
    let ids = vec![Id::new("ip", "127.0.0.1"), Id::new("digest", "me")];
    assert_eq!(e.ok(&a, Op::WhoAmI), Reply::Identities { ids });
}

/// A change that the client may not read consumes its watch without an event.
#[test]
fn a_watcher_without_read_permission_gets_no_event() {
    let mut e = Ensemble::new(1);
    let (a, b) = (e.connect(1, 0), e.connect(2, 0));
    e.ok(&a, authenticate("me:secret"));
    e.ok(&a, create("/p", CreateMode::Persistent));
    e.ok(&a, create("/p/x", CreateMode::Persistent));
    e.ok(&b, get("/p/x", true));
    e.ok(&b, children("/p", true));
    assert_eq!(e.op(&b, exists("/p/y", true)), NO_NODE);
    e.ok(&a, set_acl("/p/x", creator_acl()));
    e.ok(&a, set("/p/x", "1"));
    assert!(e.received(b.conn).is_empty());
    e.ok(
        &a,
        create_with_acl("/p/y", CreateMode::Persistent, creator_acl()),
    );
    assert_eq!(e.received(b.conn), ["NodeChildrenChanged /p @7"]);
    e.ok(&a, set_acl("/p/x", Acl::OPEN));
    e.ok(&a, set("/p/x", "2"));
    assert!(e.received(b.conn).is_empty(), "the watch is gone");
}

#[test]
fn a_read_without_permission_fails_and_sets_no_watch() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    e.ok(&a, create("/a", CreateMode::Persistent));
    e.ok(&a, create("/a/b", CreateMode::Persistent));
    let admin = Perms::ADMIN.and(Perms::WRITE).and(Perms::CREATE);
    e.ok(&a, set_acl("/a", Acl::one(admin, "world", "anyone")));
    let number = Op::GetAllChildrenNumber { path: "/a".into() };
    for op in [
        get("/a", true),
        exists("/a", true),
        children("/a", true),
        number,
    ] {
        assert_eq!(e.op(&a, op), NO_AUTH);
    }
    let multi = Op::MultiRead {
        ops: vec![get("/a", true), get("/a/b", false)],
    };
    let Reply::MultiRead { results } = e.ok(&a, multi) else {
        panic!("unexpected reply");
    };
    assert_eq!(results[0], NO_AUTH);
    assert!(matches!(results[1], Ok(Reply::Data { .. })));
    e.ok(&a, set_acl("/a", Acl::OPEN));
    e.ok(&a, set("/a", "1"));
    e.ok(&a, create("/a/c", CreateMode::Persistent));
    let bad = Op::MultiRead {
        ops: vec![exists("/a", false)],
    };
    assert_eq!(e.op(&a, bad), Err(ErrorCode::MarshallingError));
}

#[test]
fn ephemerals_are_listed_and_descendants_are_counted() {
    let mut e = Ensemble::new(1);
    let (a, b) = (e.connect(1, 0), e.connect(2, 0));
    for path in ["/p", "/p/e", "/pe"] {
        let mode = match path {
            "/p" => CreateMode::Persistent,
            _ => CreateMode::Ephemeral,
        };
        e.ok(&a, create(path, mode));
    }
    e.ok(&b, create("/other", CreateMode::Ephemeral));
    let list_ephemerals = |e: &mut Ensemble, prefix: &str| match e.ok(
        &a,
        Op::GetEphemerals {
            prefix: prefix.into(),
        },
    ) {
        Reply::Ephemerals { paths } => paths.join(" "),
        other => panic!("{other:?}"),
    };
    assert_eq!(list_ephemerals(&mut e, "/"), "/p/e /pe");
    assert_eq!(list_ephemerals(&mut e, ""), "/p/e /pe");
    assert_eq!(list_ephemerals(&mut e, "/p/"), "/p/e");
    assert_eq!(list_ephemerals(&mut e, "/x"), "");
    for (path, number) in [("/", 7), ("/p", 1), ("/pe", 0), ("/zookeeper", 2)] {
        let path = path.into();
        let counted = e.ok(&a, Op::GetAllChildrenNumber { path });
        assert_eq!(counted, Reply::ChildrenNumber { number });
    }
}

#[test]
fn an_oversized_request_closes_the_connection() {
    let mut e = Ensemble::new(1);
    let a = e.connect(1, 0);
    let long = Op::SetData {
        path: "/".into(),
        data: Some(vec![0; 0x10_0000].into()),
        version: -1,
    };
    e.submit(a.conn, long);
    e.settle();
    assert!(e.received(a.conn).is_empty());
    assert!(e.closed.contains(&a.conn));
    assert!(e.notes.contains(&Note::Mark("frame-too-long")));
}

#[test]
fn the_leader_sweeps_at_intervals() {
    let mut e = Ensemble::new(2);
    let a = e.connect(1, 1);
    e.ok(&a, create("/c", CreateMode::Container));
    let ttl_ms = 100;
    e.ok(&a, create("/t", CreateMode::PersistentWithTtl { ttl_ms }));
    e.ok(&a, create("/c/x", CreateMode::Persistent));
    e.ok(&a, delete("/c/x"));
    e.ok(&a, exists("/c", true));
    e.ok(&a, exists("/t", true));
    e.wait_ms(TICK_MS);
    assert!(e.received(a.conn).is_empty(), "the interval is a second");
    e.wait_ms(2 * TICK_MS);
    assert_eq!(
        e.received(a.conn),
        ["NodeDeleted /c @6", "NodeDeleted /t @7"]
    );
    assert!(e.notes.contains(&Note::Mark("swept")));
    e.assert_digests_agree();
}
