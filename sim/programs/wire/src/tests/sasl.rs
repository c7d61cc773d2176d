//! SASL logins, client certificates and the reserved `addAuth` schemes.

use super::{CONNECT, connect_reply, drain_events, drain_output, from_hex, open_connection};
use crate::sasl::{Sasl, SaslProblem, attempted_login, login_result, relayed_token};
use crate::{ClientConnection, Event, Limits, ServerConnection};
use std::sync::Arc;
use zabsim_types::authentication::{SASL_TOKEN, certificate_login, sasl_login};
use zabsim_types::{ClientFrame, ErrorCode, Op, OpResult, Reply, ServerFrame, ServerId, Xid, Zxid};

/// The DIGEST-MD5 response of the user `app`, with the password `secret`, to the nonce 7. It was
/// computed as in `tests/clients/security_probe.py`.
const RESPONSE: &str = "charset=utf-8,username=\"app\",realm=\"zk-sasl-md5\",\
    nonce=\"00000000000000000000000000000007\",nc=00000001,cnonce=\"c\",\
    digest-uri=\"zookeeper/zk-sasl-md5\",response=f59281077eb15a9820ce1d400d1ac49f,qop=auth";
/// The server's confirmation of `RESPONSE`, computed in the same way.
const CONFIRMATION: &[u8] = b"rspauth=9d385c8da2830b409d74d13ff1962d01";

/// Returns the request that `ClientConnection` encodes as a SASL request with this token.
fn token(text: &str) -> Op {
    let (scheme, auth) = (SASL_TOKEN.into(), text.into());
    Op::AddAuth { scheme, auth }
}

/// Returns an open connection that verifies SASL logins. Its only account is `app`, with
/// `password`.
fn verifying(password: &str, is_required: bool) -> ServerConnection {
    let accounts = Arc::new([("app".to_string(), password.to_string())].into());
    open_connection(Limits::default()).with_sasl(Sasl::Verify {
        accounts,
        nonce: 7,
        is_required,
    })
}

/// Sends `op`. Returns the client's result, and the request that the server received, if any.
fn call(server: &mut ServerConnection, op: Op) -> (OpResult, Option<Op>) {
    let (xid, zxid) = (Xid(1), Zxid::ZERO);
    let mut client = ClientConnection::new(ServerId(1));
    let mut handshake = Vec::new();
    crate::handshake::write_reply(&connect_reply(), true, &mut handshake);
    client.receive(&handshake);
    client.poll_frame().unwrap();
    client.send(&ClientFrame::Request { xid, op }).unwrap();
    server.receive(&client.take_output());
    let received = match server.poll_event() {
        Some(Event::Frame(ClientFrame::Request { op, .. })) => Some(op),
        _ => None,
    };
    let result = Ok(Reply::AuthAdded);
    server.send(match received {
        Some(_) => ServerFrame::Reply { xid, zxid, result },
        None => ServerFrame::Pong { zxid },
    });
    client.receive(&drain_output(server));
    match client.poll_frame() {
        Ok(Some(ServerFrame::Reply { result, .. })) => (result, received),
        other => panic!("{other:?}"),
    }
}

#[test]
fn a_correct_response_reports_the_user() {
    let mut server = verifying("secret", true);
    assert_eq!(call(&mut server, token("")).1, None);
    let (result, received) = call(&mut server, token(RESPONSE));
    assert_eq!(received, Some(sasl_login("app")));
    assert_eq!(received, attempted_login(RESPONSE.as_bytes()));
    assert_eq!(login_result(&result), Ok(Reply::AuthAdded));
    assert!(matches!(result, Ok(Reply::Data { data: Some(data), .. }) if *data == *CONFIRMATION));
}

#[test]
fn a_wrong_password_closes_the_connection() {
    let mut server = verifying("other", false);
    assert!(call(&mut server, token("")).0.is_ok());
    assert_eq!(
        call(&mut server, token(RESPONSE)),
        (Err(ErrorCode::AuthFailed), None)
    );
    assert_eq!(
        server.take_sasl_problem(),
        Some(SaslProblem::WrongPassword("app".into()))
    );
    assert!(server.ending().is_some());
}

#[test]
fn kerberos_is_named_as_the_problem() {
    let mut server = verifying("secret", false);
    assert!(call(&mut server, token("\x60\u{82}")).0.is_ok());
    assert_eq!(server.take_sasl_problem(), Some(SaslProblem::Kerberos));
    assert_eq!(relayed_token(&token("\x60\u{82}")), Some(vec![0x60, 0x82]));
}

#[test]
fn a_request_before_a_required_login_is_denied() {
    let denied = Err(ErrorCode::SessionClosedRequireSaslAuth);
    assert_eq!(
        call(&mut verifying("secret", true), Op::WhoAmI),
        (denied, None)
    );
}

#[test]
fn a_client_cannot_report_its_own_identity() {
    for op in [sasl_login("app"), certificate_login("CN=app")] {
        let mut server = open_connection(Limits::default());
        assert_eq!(call(&mut server, op), (Err(ErrorCode::AuthFailed), None));
    }
}

#[test]
fn a_certificate_is_reported_without_a_reply_to_the_client() {
    let mut server = ServerConnection::new(Limits::default());
    server.set_certificate_subject("CN=app");
    server.receive(&from_hex(CONNECT));
    drain_events(&mut server);
    server.send(ServerFrame::Connected(connect_reply()));
    drain_output(&mut server);
    let (xid, op) = (Xid(-4), certificate_login("CN=app"));
    assert_eq!(
        drain_events(&mut server),
        [Event::Frame(ClientFrame::Request { xid, op })]
    );
    let (zxid, result) = (Zxid::ZERO, Ok(Reply::AuthAdded));
    server.send(ServerFrame::Reply { xid, zxid, result });
    assert!(drain_output(&mut server).is_empty());
}
