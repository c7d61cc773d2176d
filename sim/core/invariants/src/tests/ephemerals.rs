//! Tests that ephemerals have open sessions.

use super::*;

/// Replicates and commits a transaction with this `body` on the leader s1 and the follower s2.
pub(super) fn commit_txn(ensemble: &mut TestEnsemble, zxid: Zxid, session: i64, body: TxnBody) {
    let txn = Arc::new(Txn::new(
        zxid,
        ensemble.tail(S1),
        &encode_txn(session, body),
    ));
    ensemble.propose(S1, &txn);
    ensemble.sync(S1);
    ensemble.log_and_ack(S1, S2, &txn);
    ensemble.commit(S1, S2, zxid);
}

pub(super) fn create_ephemeral(path: &str, session: i64) -> TxnBody {
    TxnBody::Create {
        path: path.into(),
        data: None,
        acl: zabsim_types::Acl::OPEN,
        owner: zabsim_server::Owner::Session(SessionId(session)),
        parent_creates: 1,
    }
}

/// The create was prepared after the closeSession (ZOOKEEPER-1208).
#[test]
fn detects_an_ephemeral_of_a_session_that_has_ended() {
    let mut ensemble = TestEnsemble::serving();
    commit_txn(
        &mut ensemble,
        z(1, 3),
        7,
        TxnBody::CreateSession { timeout_ms: 1 },
    );
    commit_txn(&mut ensemble, z(1, 4), 7, create_ephemeral("/e", 7));
    let ephemerals = vec!["/e".into()];
    commit_txn(
        &mut ensemble,
        z(1, 5),
        7,
        TxnBody::CloseSession { ephemerals },
    );
    ensemble.assert_no_violation();
    commit_txn(
        &mut ensemble,
        z(1, 6),
        7,
        TxnBody::Multi(vec![create_ephemeral("/late", 7)]),
    );
    ensemble.assert_violates(
        "ephemeral-owners",
        "⟨1,6⟩ creates the ephemeral node /late for session 0x7",
    );
}

#[test]
fn detects_a_close_that_leaves_an_ephemeral() {
    let mut ensemble = TestEnsemble::serving();
    commit_txn(
        &mut ensemble,
        z(1, 3),
        7,
        TxnBody::CreateSession { timeout_ms: 1 },
    );
    commit_txn(&mut ensemble, z(1, 4), 7, create_ephemeral("/e", 7));
    commit_txn(
        &mut ensemble,
        z(1, 5),
        7,
        TxnBody::CloseSession { ephemerals: vec![] },
    );
    ensemble.assert_violates(
        "ephemeral-owners",
        "⟨1,5⟩ closes session 0x7 but leaves its ephemeral nodes /e",
    );
}

#[test]
fn detects_a_close_that_deletes_another_sessions_ephemeral() {
    let mut ensemble = TestEnsemble::serving();
    for (counter, session) in [(3, 7), (4, 8)] {
        let create_session = TxnBody::CreateSession { timeout_ms: 1 };
        commit_txn(&mut ensemble, z(1, counter), session, create_session);
    }
    commit_txn(&mut ensemble, z(1, 5), 8, create_ephemeral("/e", 8));
    ensemble.assert_no_violation();
    let ephemerals = vec!["/e".into()];
    commit_txn(
        &mut ensemble,
        z(1, 6),
        7,
        TxnBody::CloseSession { ephemerals },
    );
    ensemble.assert_violates(
        "ephemeral-owners",
        "⟨1,6⟩ closes session 0x7 and deletes /e, which is 0x8's",
    );
}
