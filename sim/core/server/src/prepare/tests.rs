//! Tests of the leader's request preparation. Prepared transactions stay outstanding until a test
//! calls `Fixture::apply_all`.

mod acls;
mod quotas;
mod reconfiguring;
mod sweeping;

use super::*;
use crate::ConnId;
use crate::auth::Identities;
use crate::database::Outcome;
use crate::tests::create;
use zabsim_types::Xid;

impl Ensemble<'_> {
    /// An ensemble for tests that do not reconfigure.
    pub(crate) const FIXED: Ensemble<'static> = Ensemble {
        reconfiguring: false,
        has_synced_quorum: &|_| false,
    };
}

/// A leader's prepare stage in isolation.
struct Fixture {
    overlay: Overlay,
    tracker: Tracker,
    db: Database,
    rules: Rules,
    /// The identities of the next request.
    ids: Identities,
    now: Time,
    /// All prepared transactions. The one at index `i` has the zxid `i + 1`.
    prepared: Vec<Txn>,
    /// Whether a reconfig finds another one in progress.
    reconfiguring: bool,
    /// Whether a reconfig finds a quorum of the new members synchronized with the leader.
    quorum_is_synced: bool,
    /// The new membership, if the last request changed the membership.
    quorum: Option<QuorumConfig>,
}

/// The session that makes requests by default.
const S: SessionId = SessionId(0x11);
/// A second session.
const T: SessionId = SessionId(0x22);

impl Fixture {
    fn new() -> Fixture {
        let mut fixture = Fixture {
            overlay: Overlay::default(),
            tracker: Tracker::new(1_000_000, zab::InjectedBugs::NONE),
            db: Database::new(),
            rules: Rules::default(),
            ids: Identities::default(),
            now: Time(0),
            prepared: Vec::new(),
            reconfiguring: false,
            quorum_is_synced: true,
            quorum: None,
        };
        for session in [S, T] {
            fixture.submit(session, RequestKind::CreateSession { timeout_ms: 1000 });
        }
        fixture
    }

    /// Prepares a request of `session`, and returns the resulting transaction's body.
    fn submit(&mut self, session: SessionId, kind: RequestKind) -> TxnBody {
        let request = Request {
            session,
            conn: ConnId(session.0 as u64),
            xid: Xid(1),
            ids: self.ids.clone(),
            local: false,
            kind,
        };
        let zxid = Zxid(self.prepared.len() as u64 + 1);
        let (in_flight, quorum_is_synced) = (self.reconfiguring, self.quorum_is_synced);
        let ensemble = Ensemble {
            reconfiguring: in_flight,
            has_synced_quorum: &|_| quorum_is_synced,
        };
        let (txn, quorum) = prepare(
            &mut self.overlay,
            &mut self.tracker,
            &self.db,
            (&self.rules, Default::default()),
            &ensemble,
            &request,
            (zxid, self.now),
        );
        self.quorum = quorum;
        self.prepared.push(txn.clone());
        txn.body
    }

    /// Prepares `op` for session `S`.
    fn op(&mut self, op: Op) -> TxnBody {
        self.submit(S, RequestKind::Op(op))
    }

    fn create(&mut self, path: &str, mode: CreateMode) -> TxnBody {
        self.op(create(path, mode))
    }

    /// Prepares `op`, which must fail, and returns its error code.
    fn error(&mut self, op: Op) -> ErrorCode {
        match self.op(op) {
            TxnBody::Error(code) => code,
            other => panic!("{other} did not fail"),
        }
    }

    /// Applies all prepared transactions to the tree.
    fn apply_all(&mut self) {
        for (i, txn) in self.prepared.iter().enumerate() {
            let zxid = Zxid(i as u64 + 1);
            if zxid > self.db.applied() {
                self.db.apply(zxid, txn, &mut Outcome::default());
                self.overlay.on_applied(zxid);
            }
        }
        assert!(self.overlay.is_empty(), "nothing is outstanding");
    }
}

use CreateMode::{Ephemeral, Persistent, PersistentSequential};

fn delete(path: &str, version: i32) -> Op {
    Op::Delete {
        path: path.into(),
        version,
    }
}

fn set(path: &str, version: i32) -> Op {
    Op::SetData {
        path: path.into(),
        data: None,
        version,
    }
}

fn check(path: &str, version: i32) -> Op {
    Op::Check {
        path: path.into(),
        version,
    }
}

/// Returns the path of the node that `body` creates. Panics for any other transaction.
fn path_of(body: TxnBody) -> String {
    match body {
        TxnBody::Create { path, .. } => path.to_string(),
        other => panic!("expected a create, found {other}"),
    }
}

#[test]
fn requests_see_outstanding_changes() {
    let mut b = Fixture::new();
    b.create("/a", Persistent);
    assert_eq!(b.error(create("/a", Persistent)), ErrorCode::NodeExists);
    b.create("/a/b", Persistent);
    assert_eq!(b.error(delete("/a", -1)), ErrorCode::NotEmpty);
    b.op(set("/a/b", 0));
    assert_eq!(b.error(set("/a/b", 0)), ErrorCode::BadVersion);
    b.op(delete("/a/b", 1));
    assert_eq!(b.error(set("/a/b", -1)), ErrorCode::NoNode);
    b.op(delete("/a", -1));
    b.apply_all();
    assert_eq!(b.db.tree.len(), 4);
}

#[test]
fn sequence_numbers_count_applied_and_outstanding_creates() {
    let mut b = Fixture::new();
    b.create("/s", Persistent);
    assert_eq!(
        path_of(b.create("/s/n", PersistentSequential)),
        "/s/n0000000000"
    );
    b.op(delete("/s/n0000000000", -1));
    b.create("/s/x", Persistent);
    assert_eq!(b.error(create("/s/x", Persistent)), ErrorCode::NodeExists);
    assert_eq!(
        path_of(b.create("/s/n", PersistentSequential)),
        "/s/n0000000002"
    );
    b.apply_all();
    assert_eq!(
        path_of(b.create("/s/", PersistentSequential)),
        "/s/0000000003"
    );
}

#[test]
fn the_sequence_wraps_to_negative_numbers() {
    let mut b = Fixture::new();
    b.create("/s", Persistent);
    let full = TxnBody::Create {
        path: "/s/full".into(),
        data: None,
        acl: Acl::OPEN,
        owner: Owner::Nobody,
        parent_creates: i32::MAX,
    };
    let mut txn = b.prepared[2].clone();
    txn.body = full;
    b.prepared.push(txn);
    b.apply_all();
    assert_eq!(
        path_of(b.create("/s/n", PersistentSequential)),
        "/s/n2147483647"
    );
    assert_eq!(
        path_of(b.create("/s/n", PersistentSequential)),
        "/s/n-2147483648"
    );
    b.apply_all();
    assert_eq!(
        path_of(b.create("/s/n", PersistentSequential)),
        "/s/n-2147483647"
    );
}

#[test]
fn the_first_sequence_number_is_configurable() {
    let mut b = Fixture::new();
    b.rules.first_sequence = i32::MAX;
    b.create("/s", Persistent);
    for expected in ["/s/n2147483647", "/s/n-2147483648"] {
        assert_eq!(path_of(b.create("/s/n", PersistentSequential)), expected);
    }
}

#[test]
fn create_errors_have_the_same_precedence_as_in_zookeeper() {
    let mut b = Fixture::new();
    b.create("/e", Ephemeral);
    for (path, mode, error) in [
        ("", Persistent, ErrorCode::BadArguments),
        ("a", Persistent, ErrorCode::BadArguments),
        ("/no/\0", Persistent, ErrorCode::BadArguments),
        ("/no/..", Persistent, ErrorCode::NoNode),
        ("/a/", Persistent, ErrorCode::NoNode),
        ("/..", Persistent, ErrorCode::BadArguments),
        ("//", Persistent, ErrorCode::BadArguments),
        ("/", Ephemeral, ErrorCode::NodeExists),
        ("/e", Persistent, ErrorCode::NodeExists),
        ("/e/x", Persistent, ErrorCode::NoChildrenForEphemerals),
        ("/e/..", Persistent, ErrorCode::BadArguments),
        ("/zookeeper/config/x", Persistent, ErrorCode::NoAuth),
    ] {
        assert_eq!(b.error(create(path, mode)), error, "{path:?}");
    }
    assert_eq!(path_of(b.create("/", PersistentSequential)), "/0000000001");
}

#[test]
fn delete_errors_have_the_same_precedence_as_in_zookeeper() {
    let mut b = Fixture::new();
    b.create("/p", Persistent);
    b.create("/p/c", Persistent);
    for (path, version, error) in [
        ("", -1, ErrorCode::BadArguments),
        ("/", 9, ErrorCode::BadArguments),
        ("/zookeeper", -1, ErrorCode::BadArguments),
        ("/zookeeper/quota", -1, ErrorCode::BadArguments),
        ("/a/", -1, ErrorCode::NoNode),
        ("/no/x", -1, ErrorCode::NoNode),
        ("/p", 3, ErrorCode::BadVersion),
        ("/p", -1, ErrorCode::NotEmpty),
    ] {
        assert_eq!(b.error(delete(path, version)), error, "{path:?}");
    }
}

#[test]
fn set_data_and_check_validate_the_path_first() {
    let mut b = Fixture::new();
    for path in ["", "a", "/a/"] {
        assert_eq!(b.error(set(path, 7)), ErrorCode::BadArguments, "{path:?}");
    }
    assert_eq!(b.error(set("/no", 7)), ErrorCode::NoNode);
    assert_eq!(b.error(set("/", 7)), ErrorCode::BadVersion);
    assert_eq!(b.error(set("/zookeeper/config", -1)), ErrorCode::NoAuth);
    let multi = b.op(Op::Multi {
        ops: vec![check("/a/", -1)],
    });
    assert_eq!(
        multi,
        TxnBody::Multi(vec![TxnBody::Error(ErrorCode::BadArguments)])
    );
}

/// A version skips −1. If an earlier release has left it there, it matches only the wildcard.
#[test]
fn a_node_version_wraps_around_on_overflow() {
    let mut b = Fixture::new();
    b.op(create("/a", Persistent));
    b.apply_all();
    let mut update_from_version = |version, expected| {
        let tree = &mut b.db.tree;
        tree.set_data("/a", None, version, Zxid(1), 0).unwrap();
        tree.set_acl("/a", Acl::OPEN, version).unwrap();
        let set = b.op(set("/a", expected));
        let acl_update = b.op(Op::SetAcl {
            path: "/a".into(),
            acl: Acl::OPEN,
            version: expected,
        });
        b.apply_all();
        match (set, acl_update) {
            (TxnBody::SetData { version, .. }, TxnBody::SetAcl { version: other, .. }) => {
                assert_eq!(version, other);
                Ok(version)
            }
            (TxnBody::Error(one), TxnBody::Error(other)) if one == other => Err(one),
            (one, other) => panic!("expected matching outcomes, found {one} and {other}"),
        }
    };
    assert_eq!(update_from_version(3, 3), Ok(4));
    assert_eq!(update_from_version(3, -2), Err(ErrorCode::BadVersion));
    assert_eq!(update_from_version(i32::MAX, i32::MAX), Ok(i32::MIN));
    assert_eq!(update_from_version(-2, -2), Ok(0));
    assert_eq!(update_from_version(-1, -1), Ok(0));
    assert_eq!(update_from_version(-1, 0), Err(ErrorCode::BadVersion));
}

#[test]
fn each_operation_of_a_multi_sees_the_earlier_operations() {
    let mut b = Fixture::new();
    let ops = vec![
        create("/a", Persistent),
        create("/a/n", PersistentSequential),
        set("/a", 0),
        check("/a", 1),
        delete("/a/n0000000000", -1),
        delete("/a", 1),
    ];
    let TxnBody::Multi(parts) = b.op(Op::Multi { ops }) else {
        panic!("expected a multi");
    };
    assert!(
        !parts.iter().any(|p| matches!(p, TxnBody::Error(_))),
        "{parts:?}"
    );
    b.apply_all();
    assert_eq!(b.db.tree.len(), 4);
}

#[test]
fn a_failed_multi_rolls_back_nodes_and_their_parents() {
    let mut b = Fixture::new();
    b.create("/s", Persistent);
    b.create("/s/n", PersistentSequential);
    let failed = b.op(Op::Multi {
        ops: vec![
            create("/s/n", PersistentSequential),
            set("/s", 0),
            delete("/s/n0000000000", -1),
            check("/no", -1),
            create("/late", Persistent),
        ],
    });
    let code = TxnBody::Error;
    let ok = || code(ErrorCode::Ok);
    let expected = vec![
        ok(),
        ok(),
        ok(),
        code(ErrorCode::NoNode),
        code(ErrorCode::RuntimeInconsistency),
    ];
    assert_eq!(failed, TxnBody::Multi(expected));
    assert_eq!(
        path_of(b.create("/s/n", PersistentSequential)),
        "/s/n0000000001"
    );
    assert_eq!(
        b.error(create("/s/n0000000000", Persistent)),
        ErrorCode::NodeExists
    );
    assert!(matches!(
        b.op(set("/s", 0)),
        TxnBody::SetData { version: 1, .. }
    ));
    b.apply_all();
}

#[test]
fn an_unsupported_operation_makes_a_multi_malformed() {
    let mut b = Fixture::new();
    for invalid_op in [Op::CloseSession, Op::Multi { ops: vec![] }] {
        let ops = vec![create("/a", Persistent), invalid_op];
        assert_eq!(b.error(Op::Multi { ops }), ErrorCode::MarshallingError);
    }
    assert_eq!(b.op(Op::Multi { ops: vec![] }), TxnBody::Multi(vec![]));
    assert_eq!(b.error(set("/a", -1)), ErrorCode::NoNode);
}

#[test]
fn a_close_deletes_pending_ephemerals_and_updates_parents_when_applied() {
    let mut b = Fixture::new();
    b.create("/p", Persistent);
    b.create("/p/applied", Ephemeral);
    b.create("/p/gone", Ephemeral);
    b.apply_all();
    b.create("/p/pending", Ephemeral);
    b.op(delete("/p/gone", -1));
    b.submit(T, RequestKind::Op(create("/p/gone", Ephemeral)));
    let TxnBody::CloseSession { ephemerals } = b.op(Op::CloseSession) else {
        panic!("expected a closeSession");
    };
    assert_eq!(ephemerals, ["/p/applied".into(), ZPath::from("/p/pending")]);
    let late = b.error(create("/p/late", Ephemeral));
    assert_eq!(late, ErrorCode::SessionExpired, "ZOOKEEPER-1208");
    b.submit(T, RequestKind::Op(delete("/p/gone", -1)));
    let early = b.submit(T, RequestKind::Op(delete("/p", -1)));
    assert_eq!(
        early,
        TxnBody::Error(ErrorCode::NotEmpty),
        "the close is not applied yet"
    );
    b.apply_all();
    let last = b.submit(T, RequestKind::Op(delete("/p", -1)));
    assert!(matches!(last, TxnBody::Delete { .. }), "{last}");
    b.apply_all();
}
