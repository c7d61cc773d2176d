//! Tests of raw connections, on which a test sends and receives individual frames.

use std::time::Duration;
use zabsim::ensemble;
use zabsim_types::run::Verdict;
use zabsim_types::{
    ClientFrame, ConnectReply, ConnectRequest, ErrorCode, Op, Reply, ServerFrame, SessionId, Xid,
    Zxid,
};

/// Returns a request that resumes the session `resumed`, or creates a session if it is `None`.
fn connect_frame(resumed: Option<&ConnectReply>, password: [u8; 16]) -> ClientFrame {
    ClientFrame::Connect(ConnectRequest {
        last_zxid_seen: Zxid::ZERO,
        timeout_ms: 5_000,
        session: resumed.map_or(SessionId::NONE, |resumed| resumed.session),
        password,
        read_only: false,
    })
}

/// Opens a session and sends a request. Then resumes the session, first with a wrong password and
/// then with the right one.
#[test]
fn raw_frames_are_sent_and_received() {
    ensemble(3).check([1, 2], |sim| async move {
        // Wait until the followers also serve.
        sim.sleep(Duration::from_secs(1)).await;
        let connection = sim.raw_connection(1).await;
        connection.send(connect_frame(None, [0; 16]));
        let Some(ServerFrame::Connected(session)) = connection.next().await else {
            panic!("the connection was not accepted");
        };
        let (xid, path) = (Xid(1), "/a".into());
        let watch = false;
        let op = Op::Exists { path, watch };
        connection.send(ClientFrame::Request { xid, op });
        let reply = connection.next().await;
        let absent = Err(ErrorCode::NoNode);
        assert!(matches!(&reply, Some(ServerFrame::Reply { result, .. }) if *result == absent));

        let wrong_password = sim.raw_connection(2).await;
        wrong_password.send(connect_frame(Some(&session), [0; 16]));
        let refused = wrong_password.next().await;
        assert!(matches!(&refused, Some(ServerFrame::Connected(reply)) if reply.timeout_ms == 0));
        assert!(wrong_password.next().await.is_none() && wrong_password.is_closed());
        assert!(connection.try_next().is_none() && !connection.is_closed());

        let owner = sim.raw_connection(2).await;
        owner.send(connect_frame(Some(&session), session.password));
        assert!(matches!(
            owner.next().await,
            Some(ServerFrame::Connected(_))
        ));
        let op = Op::CloseSession;
        owner.send(ClientFrame::Request { xid, op });
        let closed = owner.next().await;
        assert!(matches!(
            closed,
            Some(ServerFrame::Reply {
                result: Ok(Reply::Closed),
                ..
            })
        ));
    });
}

#[test]
fn the_history_checks_cover_a_raw_connection() {
    let outcome = ensemble(3).outcome(1, |sim| async move {
        sim.sleep(Duration::from_secs(1)).await;
        let connection = sim.raw_connection(1).await;
        connection.send(connect_frame(None, [0; 16]));
        connection
            .next()
            .await
            .expect("the server accepts the connection");
        let op = Op::Create {
            path: "/a".into(),
            data: None,
            mode: zabsim_types::CreateMode::Persistent,
            with_stat: false,
            acl: zabsim_types::Acl::OPEN,
        };
        let xid = Xid(1);
        connection.send(ClientFrame::Request { xid, op });
        connection.next().await.expect("the server replies");
    });
    assert_eq!(outcome.report.verdict, Verdict::Pass);
    let checks = &outcome.report.checks;
    assert!(checks.iter().any(|check| check.name == "agreement"));
    let writes = checks
        .iter()
        .find(|check| check.name == "linearizable-writes");
    assert!(writes.is_some_and(|check| check.examined > 0), "{checks:?}");
}

#[test]
fn a_raw_connection_shares_the_faults_of_its_process() {
    ensemble(3).simulate([1], |sim| async move {
        let process = sim.process("app", |_| async {
            let sim = zabsim::Sim::current();
            sim.sleep(Duration::from_secs(5)).await;
            let reply = sim.timeout(Duration::from_secs(2), async {
                let connection = sim.raw_connection(1).await;
                connection.send(connect_frame(None, [0; 16]));
                connection.next().await
            });
            assert!(
                reply.await.is_err(),
                "a server has answered an isolated process"
            );
            Ok(())
        });
        sim.sleep(Duration::from_secs(3)).await;
        process.isolate(Duration::from_secs(20)).await;
        process.finished().await;
        Ok(())
    });
}
