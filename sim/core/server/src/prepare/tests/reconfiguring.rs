//! Tests of reconfig validation and its results.

use super::*;
use zab::PeerId;
use zabsim_types::Id;

/// Returns a fixture with three servers, reconfiguration enabled, and a client with super user
/// rights.
fn fixture() -> Fixture {
    let mut fixture = Fixture::new();
    let first = QuorumConfig::majority([1, 2, 3].map(PeerId));
    let text = crate::first_configuration(&first);
    fixture.db = Database::initial(Some(&text));
    fixture.rules.first_configuration = Some(text.into());
    fixture.ids = Identities::new(vec![Id::new("super", "")]);
    fixture
}

/// Returns a reconfig that accepts any version. `all` is a full configuration, which replaces the
/// current one.
fn reconfig(joining: Option<&str>, leaving: Option<&str>, all: Option<&str>) -> Op {
    Op::Reconfig {
        joining: joining.map(Into::into),
        leaving: leaving.map(Into::into),
        new_members: all.map(Into::into),
        from_config: -1,
    }
}

fn config_text(body: &TxnBody) -> String {
    match body {
        TxnBody::Reconfig {
            data: Some(data), ..
        } => String::from_utf8_lossy(data).into_owned(),
        other => panic!("expected a reconfiguration, found {other}"),
    }
}

#[test]
fn a_reconfiguration_updates_the_config_node() {
    let mut b = fixture();
    let body = b.op(reconfig(
        Some("server.4=s4:2888:3888;2181"),
        Some("3"),
        None,
    ));
    let zxid = b.prepared.len();
    let expected = format!(
        "server.1=s1:2888:3888:participant\nserver.2=s2:2888:3888:participant\nserver.4=s4:2888:3888:participant;0.0.0.0:2181\nversion={zxid:x}"
    );
    assert_eq!(config_text(&body), expected);
    let quorum = QuorumConfig::majority([1, 2, 4].map(PeerId));
    assert_eq!(b.quorum, Some(quorum));
    // The next reconfig builds on this one.
    let body = b.op(reconfig(None, Some("1"), None));
    assert!(config_text(&body).starts_with("server.2=s2:2888:3888:participant\nserver.4="));
    let body = b.op(reconfig(
        None,
        None,
        Some("server.1=a:1:2,server.2=b:1:2:observer,server.3=c:1:2"),
    ));
    assert!(
        config_text(&body)
            .starts_with("server.1=a:1:2:participant\nserver.2=b:1:2:observer\nserver.3=")
    );
    let quorum = b.quorum.clone().expect("the reconfiguration was prepared");
    assert_eq!(quorum.observers, [PeerId(2)].into());
}

#[test]
fn errors_come_in_zookeepers_order() {
    let bad = || reconfig(Some("server.4"), None, None);
    let good = || reconfig(None, Some("3"), None);
    let with_version = |op: Op, version| match op {
        Op::Reconfig {
            joining,
            leaving,
            new_members,
            ..
        } => Op::Reconfig {
            joining,
            leaving,
            new_members,
            from_config: version,
        },
        other => other,
    };
    let mut b = fixture();
    b.ids = Identities::default();
    b.quorum_is_synced = false;
    b.reconfiguring = true;
    let enabled = b.rules.first_configuration.take();
    assert_eq!(b.error(with_version(bad(), 7)), ErrorCode::ReconfigDisabled);
    b.rules.first_configuration = enabled;
    assert_eq!(
        b.error(with_version(bad(), 7)),
        ErrorCode::ReconfigInProgress
    );
    b.reconfiguring = false;
    assert_eq!(b.error(with_version(bad(), 7)), ErrorCode::BadVersion);
    assert_eq!(b.error(with_version(bad(), 0)), ErrorCode::BadArguments);
    assert_eq!(
        b.error(reconfig(None, Some("1,2,3"), None)),
        ErrorCode::BadArguments
    );
    assert_eq!(b.error(good()), ErrorCode::NewConfigNoQuorum);
    b.quorum_is_synced = true;
    assert_eq!(b.error(good()), ErrorCode::NoAuth);
    assert_eq!(b.quorum, None);
    b.ids = Identities::new(vec![Id::new("super", "")]);
    let body = b.op(with_version(good(), 0));
    assert!(matches!(body, TxnBody::Reconfig { .. }), "{body}");
}
