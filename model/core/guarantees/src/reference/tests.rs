//! Tests of the reference model's behavior that the recorded conformance cases do not cover.

use super::*;
use std::sync::Arc;
use zabsim_types::release::Release;
use zabsim_types::{
    Acl, CONFIG_NODE, CreateMode, Data, ErrorCode, Id, NamedWatches, Op, OpResult, Perms, Reply,
    SessionId, Stat, SyncMode, WatcherType, Zxid,
};

/// The session that sends the tests' requests.
const ME: SessionId = SessionId(1);

fn text(text: &str) -> Data {
    Some(Arc::from(text.as_bytes()))
}

fn create_in(path: &str, mode: CreateMode, acl: Acl) -> Op {
    Op::Create {
        path: path.into(),
        data: text("x"),
        mode,
        with_stat: false,
        acl,
    }
}

fn create(path: &str) -> Op {
    create_in(path, CreateMode::Persistent, Acl::OPEN)
}

fn set(path: &str, data: &str, version: i32) -> Op {
    Op::SetData {
        path: path.into(),
        data: text(data),
        version,
    }
}

fn set_acl(path: &str, acl: Acl) -> Op {
    Op::SetAcl {
        path: path.into(),
        acl,
        version: -1,
    }
}

fn delete(path: &str) -> Op {
    Op::Delete {
        path: path.into(),
        version: -1,
    }
}

fn read_only() -> Acl {
    Acl::one(Perms::READ, "world", "anyone")
}

/// A server with one open session.
fn server(settings: Settings) -> Service {
    let mut service = Service::with(settings);
    service.open(ME, 4_000);
    service.connect(ME, "10.0.0.1");
    service
}

fn call(service: &mut Service, op: &Op) -> OpResult {
    service.request(ME, op).result
}

fn stat(service: &mut Service, path: &str) -> Stat {
    let op = Op::Exists {
        path: path.into(),
        watch: false,
    };
    match call(service, &op) {
        Ok(Reply::Exists { stat }) => stat,
        other => panic!("{path}: {other:?}"),
    }
}

fn set_version(service: &mut Service, path: &str, version: i32) {
    let node = service.model.nodes.get_mut(path);
    node.expect("the entry exists").version = version;
}

#[test]
fn the_latest_release_skips_the_version_minus_one() {
    let mut service = server(Settings::default());
    call(&mut service, &create("/a")).expect("the create succeeds");
    set_version(&mut service, "/a", -2);
    call(&mut service, &set("/a", "y", -2)).expect("the version matches");
    assert_eq!(stat(&mut service, "/a").version, 0);
}

/// In a request, version -1 matches any version. A node whose version has wrapped to -1 is not
/// special, and still rejects a request that expects another version.
#[test]
fn versions_wrap_and_a_node_at_minus_one_still_checks_its_version() {
    let mut service = server(Settings::of_releases(vec![Release::BASELINE]));
    call(&mut service, &create("/a")).expect("the create succeeds");
    set_version(&mut service, "/a", i32::MAX);
    call(&mut service, &set("/a", "y", i32::MAX)).expect("the version matches");
    assert_eq!(stat(&mut service, "/a").version, i32::MIN);
    set_version(&mut service, "/a", -2);
    call(&mut service, &set("/a", "y", -2)).expect("the version matches");
    assert_eq!(stat(&mut service, "/a").version, -1);
    assert_eq!(
        call(&mut service, &set("/a", "y", 5)),
        Err(ErrorCode::BadVersion)
    );
    call(&mut service, &set("/a", "y", -1)).expect("-1 matches any version");
    assert_eq!(stat(&mut service, "/a").version, 0);
}

#[test]
fn sequence_numbers_overflow_into_the_negative() {
    let mut service = server(Settings::default());
    call(&mut service, &create("/s")).expect("the create succeeds");
    service
        .model
        .nodes
        .get_mut("/s")
        .expect("the entry exists")
        .creates = i32::MAX;
    let sequential = create_in("/s/n", CreateMode::PersistentSequential, Acl::OPEN);
    for expected in ["/s/n2147483647", "/s/n-2147483648", "/s/n-2147483647"] {
        let Ok(Reply::Created { path, .. }) = call(&mut service, &sequential) else {
            panic!("{expected} was not created");
        };
        assert_eq!(&*path, expected);
    }
}

#[test]
fn first_version_is_configurable_and_rollback_restores_zero() {
    let mut service = server(Settings {
        first_version: 1_000,
        ..Settings::default()
    });
    call(&mut service, &create("/a")).expect("the create succeeds");
    service.model.keep_journal();
    let before = service.model.mark();
    let set_acl = Op::SetAcl {
        path: "/a".into(),
        acl: Acl::OPEN,
        version: 0,
    };
    for op in [set("/a", "y", 0), set_acl] {
        call(&mut service, &op).expect("the version matches");
    }
    let changed = stat(&mut service, "/a");
    assert_eq!((changed.version, changed.aversion), (1_000, 1_000));
    service.model.roll_back_to(before);
    let node = &service.model.nodes["/a"];
    assert_eq!((node.version, node.aversion), (0, 0));
}

#[test]
fn the_first_number_of_a_sequence_is_a_setting() {
    let mut service = server(Settings {
        first_sequence: i32::MAX,
        ..Settings::default()
    });
    call(&mut service, &create("/s")).expect("the create succeeds");
    let sequential = create_in("/s/n", CreateMode::PersistentSequential, Acl::OPEN);
    for expected in ["/s/n2147483647", "/s/n-2147483648"] {
        let Ok(Reply::Created { path, .. }) = call(&mut service, &sequential) else {
            panic!("{expected} was not created");
        };
        assert_eq!(&*path, expected);
    }
    assert_eq!(stat(&mut service, "/s").cversion, 2);
}

/// Checks which error a request with two problems gets. No recorded case covers these combinations.
#[test]
fn errors_come_in_zookeepers_order() {
    let mut service = server(Settings {
        enforce_quota: true,
        ..Settings::default()
    });
    for path in ["/p", "/p/c"] {
        call(&mut service, &create(path)).expect("the create succeeds");
    }
    call(&mut service, &set_acl("/p", read_only())).expect("the set succeeds");
    let none = || Acl::new(vec![]);
    let ttl = |ttl_ms| CreateMode::PersistentWithTtl { ttl_ms };
    let invalid = CreateMode::Invalid {
        flags: 99,
        ttl_ms: None,
    };
    for (op, error) in [
        (
            create_in("nowhere", ttl(0), none()),
            ErrorCode::BadArguments,
        ),
        (create_in("/no/x", invalid, none()), ErrorCode::BadArguments),
        (
            create_in("nowhere", ttl(1), none()),
            ErrorCode::BadArguments,
        ),
        (create_in("/no/x", ttl(1), none()), ErrorCode::InvalidACL),
        (create("/no/x"), ErrorCode::NoNode),
        (create("/p/."), ErrorCode::NoAuth),
        (set_acl("/a/", none()), ErrorCode::BadArguments),
        (set_acl("/no", none()), ErrorCode::InvalidACL),
        (set_acl("/no", Acl::OPEN), ErrorCode::NoNode),
        (set_acl("/p", Acl::OPEN), ErrorCode::NoAuth),
        (set("/p", "y", 7), ErrorCode::NoAuth),
        (delete("/zookeeper"), ErrorCode::BadArguments),
    ] {
        let before = service.model().last_zxid();
        let served = service.request(ME, &op);
        assert_eq!(served.result, Err(error), "{op:?}");
        assert_eq!(
            served.zxid.0,
            before.0 + 1,
            "the operation consumes a zxid: {op:?}"
        );
    }
}

#[test]
fn byte_quota_is_enforced_and_a_failed_multi_restores_counts() {
    let mut service = server(Settings {
        enforce_quota: true,
        ..Settings::default()
    });
    let with = |path: &str, data: &str| Op::Create {
        path: path.into(),
        data: text(data),
        mode: CreateMode::Persistent,
        with_stat: false,
        acl: Acl::OPEN,
    };
    for op in [
        with("/a", "12345"),
        with("/zookeeper/quota/a", ""),
        with(
            "/zookeeper/quota/a/zookeeper_limits",
            "count=-1,bytes=-1=;byteHardLimit=10;countHardLimit=-1",
        ),
        with("/zookeeper/quota/a/zookeeper_stats", ""),
    ] {
        call(&mut service, &op).expect("the create succeeds");
    }
    let counts = |service: &mut Service| {
        let op = Op::GetData {
            path: "/zookeeper/quota/a/zookeeper_stats".into(),
            watch: false,
        };
        match call(service, &op) {
            Ok(Reply::Data { data, .. }) => {
                String::from_utf8(data.expect("the node has data").to_vec())
            }
            other => panic!("{other:?}"),
        }
        .expect("the text is valid UTF-8")
    };
    assert_eq!(counts(&mut service), "count=1,bytes=5");
    assert_eq!(
        call(&mut service, &with("/a/b", "123456")),
        Err(ErrorCode::QuotaExceeded)
    );
    assert_eq!(
        call(&mut service, &set("/a", "12345678901", 9)),
        Err(ErrorCode::QuotaExceeded),
        "checked before the version"
    );
    let multi = |last: Op| Op::Multi {
        ops: vec![with("/a/b", "1234"), last],
    };
    let failed = call(&mut service, &multi(delete("/no")));
    assert!(matches!(failed, Ok(Reply::MultiFailed { .. })));
    assert_eq!(counts(&mut service), "count=1,bytes=5");
    // Each create is checked against the counts before the multi, so both succeed, although
    // together they exceed the limit.
    let done = call(&mut service, &multi(with("/a/c", "1234")));
    assert!(matches!(done, Ok(Reply::Multi { .. })), "{done:?}");
    assert_eq!(counts(&mut service), "count=3,bytes=13");
    // Shrinking this node brings the usage back down to the limit.
    call(&mut service, &set("/a/c", "1", -1)).expect("the set succeeds");
    call(&mut service, &delete("/a/b")).expect("the delete succeeds");
    assert_eq!(counts(&mut service), "count=2,bytes=6");
}

#[test]
fn sweep_deletes_emptied_containers_and_expired_ttl_nodes() {
    let mut service = server(Settings::default());
    let ttl = CreateMode::PersistentWithTtl { ttl_ms: 100 };
    service.set_time(1_000);
    for (path, mode) in [("/c", CreateMode::Container), ("/t", ttl), ("/u", ttl)] {
        call(&mut service, &create_in(path, mode, Acl::OPEN)).expect("the create succeeds");
    }
    call(&mut service, &create("/u/x")).expect("the create succeeds");
    let sweepable = |service: &mut Service, now| {
        service.set_time(now);
        service
            .model()
            .swept_at(now)
            .iter()
            .map(|path| path.to_string())
            .collect::<Vec<_>>()
    };
    assert!(
        sweepable(&mut service, 1_100).is_empty(),
        "an unused node has not expired"
    );
    assert_eq!(sweepable(&mut service, 1_101), ["/t"]);
    call(&mut service, &create("/c/x")).expect("the create succeeds");
    call(&mut service, &delete("/c/x")).expect("the delete succeeds");
    assert_eq!(sweepable(&mut service, 1_101), ["/c", "/t"]);
    let before = service.model().last_zxid();
    service.sweep();
    assert_eq!(
        service.model().last_zxid().0,
        before.0 + 2,
        "each has its own transaction"
    );
    assert!(sweepable(&mut service, 9_000).is_empty(), "/u has a child");
}

#[test]
fn delete_container_rejects_other_nodes() {
    let delete_container = |path: &str| Op::DeleteContainer { path: path.into() };
    let with = |settings: Settings| {
        let mut service = server(settings);
        call(&mut service, &create("/plain")).expect("the create succeeds");
        let container = create_in("/c", CreateMode::Container, Acl::OPEN);
        call(&mut service, &container).expect("the create succeeds");
        service
    };
    let mut latest = with(Settings::default());
    assert!(!latest.reads(&delete_container("/c")));
    assert!(call(&mut latest, &delete_container("/c")).is_err());
    let mut guarded = with(Settings {
        releases: vec![Release::BASELINE],
        ..Settings::default()
    });
    assert_eq!(
        call(&mut guarded, &delete_container("/plain")),
        Err(ErrorCode::BadArguments)
    );
    assert_eq!(
        call(&mut guarded, &delete_container("/zookeeper/quota")),
        Err(ErrorCode::BadArguments)
    );
    assert_eq!(
        call(&mut guarded, &delete_container("/c")),
        Ok(Reply::Deleted)
    );
    let mut unguarded = with(Settings::of_releases(vec![Release::BASELINE]));
    assert_eq!(
        call(&mut unguarded, &delete_container("/plain")),
        Ok(Reply::Deleted)
    );
    call(
        &mut guarded,
        &create_in("/d", CreateMode::Container, Acl::OPEN),
    )
    .expect("the create succeeds");
    call(&mut guarded, &set_acl("/", read_only())).expect("the set succeeds");
    assert_eq!(
        call(&mut guarded, &delete_container("/d")),
        Err(ErrorCode::NoAuth)
    );
}

#[test]
fn a_local_session_takes_no_zxid_until_it_makes_an_ephemeral() {
    let local = SessionId(2);
    let ephemeral = create_in("/e", CreateMode::Ephemeral, Acl::OPEN);
    let open = |upgrade| {
        let mut service = server(Settings {
            upgrade_local_sessions: upgrade,
            ..Settings::default()
        });
        service.open_local(local, 4_000);
        service
    };
    let mut service = open(true);
    assert_eq!(service.model().last_zxid(), Zxid(1));
    service
        .request(local, &create("/a"))
        .result
        .expect("the session has write permission");
    // The upgrade takes one zxid, and the create the next.
    assert_eq!(service.request(local, &ephemeral).zxid, Zxid(4));
    assert!(!service.model().is_local(local));
    let mut service = open(false);
    let refused = service.request(local, &ephemeral);
    assert_eq!(refused.result, Err(ErrorCode::EphemeralOnLocalSession));
    let closed = service.request(local, &Op::CloseSession);
    assert_eq!((closed.zxid, closed.closes), (refused.zxid, true));
    assert!(!service.model().has_session(local));
}

#[test]
fn a_server_without_quorum_only_reads() {
    let mut service = server(Settings::default());
    service.set_read_only(true);
    let sync = Op::Sync {
        path: "/".into(),
        mode: SyncMode::Leader,
    };
    for op in [create("/a"), sync, Op::Multi { ops: vec![] }] {
        let before = service.model().last_zxid();
        let served = service.request(ME, &op);
        assert_eq!(served.result, Err(ErrorCode::NotReadOnly));
        assert_eq!(served.zxid, before, "no transaction");
    }
    stat(&mut service, "/");
}

#[test]
fn a_write_uses_the_acls_of_the_state_in_which_it_was_prepared() {
    let mut service = server(Settings::of_releases(vec![Release::BASELINE]));
    call(&mut service, &create("/a")).expect("the create succeeds");
    let before = service.model().last_zxid();
    call(&mut service, &set_acl("/a", read_only())).expect("the set succeeds");
    let change = set("/a", "y", -1);
    assert_eq!(service.model().former_states(&change), [before]);
    assert_eq!(call(&mut service, &change), Err(ErrorCode::NoAuth));
    let served = service.request_as_of(ME, &change, Some(before));
    assert!(served.result.is_ok(), "{served:?}");
}

#[test]
fn a_failed_multi_rolls_back_acls_and_containers() {
    let mut service = server(Settings::default());
    let ops = vec![
        create_in("/c", CreateMode::Container, read_only()),
        create("/c/x"),
    ];
    let failed = call(&mut service, &Op::Multi { ops });
    let errors = vec![ErrorCode::Ok, ErrorCode::NoAuth];
    assert_eq!(failed, Ok(Reply::MultiFailed { errors }));
    assert!(service.model().swept_at(i64::MAX).is_empty());
    let unsupported = Op::Multi {
        ops: vec![set_acl("/", Acl::OPEN)],
    };
    assert_eq!(
        call(&mut service, &unsupported),
        Err(ErrorCode::MarshallingError)
    );
}

#[test]
fn a_probe_leaves_the_tree_as_it_is() {
    let mut model = Model::new();
    let stamp = |zxid| Stamp {
        session: ME,
        zxid: Zxid(zxid),
        time_ms: 7,
    };
    model.create_session(stamp(1));
    model
        .write(&create("/a"), stamp(2))
        .expect("the create succeeds");
    let container = create_in("/c", CreateMode::Container, Acl::OPEN);
    for op in [
        set_acl("/a", read_only()),
        container,
        delete("/a"),
        set("/a", "y", 0),
    ] {
        model.probe(&op, stamp(3)).expect("the operation is valid");
        let op = Op::GetAcl { path: "/a".into() };
        let Ok(Reply::Acl { acl, stat }) = model.read(&op) else {
            panic!("/a does not exist");
        };
        assert!(acl.is_open() && stat.aversion == 0 && stat.version == 0);
        assert!(model.swept_at(i64::MAX).is_empty());
    }
}

#[test]
fn get_ephemerals_filters_by_prefix() {
    let mut service = server(Settings::default());
    for path in ["/a1", "/a2", "/b"] {
        let op = create_in(path, CreateMode::Ephemeral, Acl::OPEN);
        call(&mut service, &op).expect("the create succeeds");
    }
    let mut find = |prefix: &str| {
        let prefix = prefix.into();
        match call(&mut service, &Op::GetEphemerals { prefix }) {
            Ok(Reply::Ephemerals { paths }) => paths.len(),
            other => panic!("{other:?}"),
        }
    };
    assert_eq!((find(""), find("/"), find("/a"), find("/x")), (3, 3, 2, 0));
}

#[test]
fn reconfig_checks_the_version_and_permissions() {
    let digest = digest("super:secret");
    let mut service = server(Settings {
        reconfig_enabled: true,
        first_configuration: Some("version=0".into()),
        super_digest: Some(digest.as_str().into()),
        ..Settings::default()
    });
    let reconfig = |all: &str, from_config| Op::Reconfig {
        joining: None,
        leaving: None,
        new_members: Some(all.into()),
        from_config,
    };
    let members = "server.1=a:1:2,server.2=b:1:2";
    let bad = reconfig("server.1=a", 7);
    assert_eq!(call(&mut service, &bad), Err(ErrorCode::BadVersion));
    let bad = reconfig("server.1=a", -1);
    assert_eq!(call(&mut service, &bad), Err(ErrorCode::BadArguments));
    let good = reconfig(members, 0);
    assert_eq!(call(&mut service, &good), Err(ErrorCode::NoAuth));
    let auth = Op::AddAuth {
        scheme: "digest".into(),
        auth: "super:secret".into(),
    };
    call(&mut service, &auth).expect("the password is correct");
    let served = service.request(ME, &good);
    let Ok(Reply::Reconfigured { data, .. }) = served.result else {
        panic!("{served:?}");
    };
    let expected = format!(
        "server.1=a:1:2:participant\nserver.2=b:1:2:participant\nversion={:x}",
        served.zxid.0
    );
    assert_eq!(data, text(&expected));
    let again = reconfig(members, 0);
    assert_eq!(call(&mut service, &again), Err(ErrorCode::BadVersion));
    let read = Op::GetData {
        path: CONFIG_NODE.into(),
        watch: false,
    };
    assert!(
        matches!(call(&mut service, &read), Ok(Reply::Data { data, .. }) if data == text(&expected))
    );
}

#[test]
fn the_config_node_may_list_its_members_in_any_order() {
    let (a, b) = ("server.1=a:1:2:participant", "server.2=b:1:2:participant");
    let model = Model::with(Settings {
        first_configuration: Some(format!("{a}\n{b}\nversion=1").into()),
        ..Settings::default()
    });
    let read = Op::GetData {
        path: CONFIG_NODE.into(),
        watch: false,
    };
    let Ok(Reply::Data { stat, .. }) = model.read(&read) else {
        panic!("the node exists");
    };
    for (observed, is_accepted) in [
        (format!("{b}\n{a}\nversion=1"), true),
        (format!("{b}\n{a}\nversion=2"), false),
        (format!("{a}\n{a}\nversion=1"), false),
    ] {
        let reply = Reply::Data {
            data: text(&observed),
            stat,
        };
        assert_eq!(
            model.read_matches(&read, Ok(&reply)),
            is_accepted,
            "{observed}"
        );
    }
}

#[test]
fn config_node_mzxid_is_its_version_and_mtime_is_ignored() {
    let model = Model::with(Settings {
        first_configuration: Some("version=100000000".into()),
        ..Settings::default()
    });
    for (path, mzxid, is_accepted) in [(CONFIG_NODE, 1 << 32, true), ("/zookeeper", 0, false)] {
        let read = Op::GetData {
            path: path.into(),
            watch: false,
        };
        let Ok(Reply::Data { data, stat }) = model.read(&read) else {
            panic!("{path} exists");
        };
        assert_eq!(stat.mzxid, Zxid(mzxid));
        let model_accepts = |stat| {
            let data = data.clone();
            model.read_matches(&read, Ok(&Reply::Data { data, stat }))
        };
        assert_eq!(model_accepts(Stat { mtime: 7, ..stat }), is_accepted);
        assert!(!model_accepts(Stat { ctime: 7, ..stat }));
    }
}

#[test]
fn disconnect_drops_identities_and_watches() {
    let mut service = server(Settings::default());
    let auth = Op::AddAuth {
        scheme: "digest".into(),
        auth: "me:secret".into(),
    };
    call(&mut service, &auth).expect("any password is accepted");
    let mine = create_in(
        "/m",
        CreateMode::Persistent,
        Acl::one(Perms::ALL, "auth", ""),
    );
    call(&mut service, &mine).expect("the create succeeds");
    let read = Op::GetData {
        path: "/m".into(),
        watch: true,
    };
    call(&mut service, &read).expect("the session owns the node");
    service.disconnect(ME);
    service.connect(ME, "10.0.0.2");
    assert_eq!(call(&mut service, &read), Err(ErrorCode::NoAuth));
    let check = Op::CheckWatches {
        path: "/m".into(),
        kind: WatcherType::Any,
    };
    assert_eq!(call(&mut service, &check), Err(ErrorCode::NoWatcher));
    let ids = vec![Id::new("ip", "10.0.0.2")];
    assert_eq!(
        call(&mut service, &Op::WhoAmI),
        Ok(Reply::Identities { ids })
    );
}

#[test]
fn persistent_watches_are_set_again_without_catching_up() {
    let mut service = server(Settings::default());
    call(&mut service, &create("/a")).expect("the create succeeds");
    let again = NamedWatches {
        persistent: vec!["/a".into()],
        recursive: vec!["/a".into()],
        ..NamedWatches::default()
    };
    assert!(service.set_watches(ME, &again).is_empty());
    let kinds = [WatcherType::Persistent, WatcherType::PersistentRecursive];
    for kind in kinds {
        let path = "/a".into();
        let check = Op::CheckWatches { path, kind };
        assert_eq!(call(&mut service, &check), Ok(Reply::WatchesChecked));
    }
    let served = service.request(ME, &set("/a", "y", -1));
    assert_eq!(
        served.notices.len(),
        1,
        "both registrations share one watch"
    );
}
