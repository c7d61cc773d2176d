//! Tests of requests that the codec rejects, and of unusual ones that it must accept.
//!
//! Requests and replies are written as hex dumps, with a space between fields. `opcode.rs` names
//! the numeric opcodes. A reply consists of its length, xid, zxid and error code, followed by any
//! body.

use super::{drain_events, drain_output, from_hex, open_connection};
use crate::{Closed, Ending, Event, Limits, Refusal};
use zabsim_types::{
    Acl, ClientFrame, CreateMode, ErrorCode, Op, Perms, Reply, ServerFrame, SyncMode, Xid, Zxid,
};

/// Encodes a request with xid 9 and this opcode and hex body.
fn encode_request(opcode: i32, body: &str) -> Vec<u8> {
    let body = from_hex(body);
    let mut frame = (body.len() as i32 + 8).to_be_bytes().to_vec();
    frame.extend(9_i32.to_be_bytes());
    frame.extend(opcode.to_be_bytes());
    frame.extend(body);
    frame
}

/// Returns the operation that this request decodes to.
fn decode_op(opcode: i32, body: &str) -> Op {
    let mut server = open_connection(Limits::default());
    server.receive(&encode_request(opcode, body));
    match &drain_events(&mut server)[..] {
        [Event::Frame(ClientFrame::Request { op, .. })] => op.clone(),
        other => panic!("{opcode}: {other:?}"),
    }
}

/// The error reply stays in order and carries the last applied zxid, without consuming a new one.
#[test]
fn a_malformed_request_fails_without_closing() {
    for (opcode, body) in [
        // A truncated body.
        (4, "00000002 2f61"),
        // A null path.
        (1, "ffffffff 00000000 00000000 00000000"),
        // A null ACL ID with a scheme that requires one.
        (
            1,
            "00000002 2f61 00000000 00000001 0000001f 00000006 646967657374 ffffffff 00000000",
        ),
        // A null list of watches.
        (101, "0000000000000001 ffffffff 00000000 00000000"),
        // Undefined watch types.
        (18, "00000002 2f61 00000006"),
        (106, "00000002 2f61 00000002"),
        // Multis without a terminator, with an `exists`, and with a null ACL.
        (14, "00000002 00 ffffffff 00000002 2f61 ffffffff"),
        (
            14,
            "00000003 00 ffffffff 00000002 2f61 00 ffffffff 01 ffffffff",
        ),
        (
            14,
            "00000001 00 ffffffff 00000002 2f61 00000000 ffffffff 00000000 ffffffff 01 ffffffff",
        ),
    ] {
        let mut server = open_connection(Limits::default());
        server.receive(&encode_request(opcode, body));
        assert_eq!(drain_events(&mut server), [Event::Frame(ClientFrame::Ping)]);
        server.send(ServerFrame::Pong { zxid: Zxid(7) });
        let refused = "00000010 00000009 0000000000000007 fffffffb";
        assert_eq!(
            drain_output(&mut server),
            from_hex(refused),
            "{opcode} {body}"
        );
        assert_eq!(server.ending(), None);
        assert!(server.wants_bytes());
    }
}

#[test]
fn an_unknown_opcode_or_null_credentials_close_the_connection() {
    let unknown = "00000010 00000009 ffffffffffffffff fffffffa";
    let auth_failed = "00000010 00000009 0000000000000000 ffffff8d";
    for (opcode, body, response, refusal) in [
        (0, "", unknown, Refusal::UnknownOperation),
        (-1, "", unknown, Refusal::UnknownOperation),
        (10, "", unknown, Refusal::UnknownOperation),
        (999, "", unknown, Refusal::UnknownOperation),
        // `createSession`, which is reserved for servers.
        (-10, "00000fa0", unknown, Refusal::UnknownOperation),
        (
            100,
            "00000000 ffffffff 00000000",
            auth_failed,
            Refusal::NoProof,
        ),
        (
            100,
            "00000000 00000002 6970 ffffffff",
            auth_failed,
            Refusal::NoProof,
        ),
    ] {
        let mut server = open_connection(Limits::default());
        server.receive(&encode_request(opcode, body));
        server.receive(&encode_request(11, ""));
        // The second request is discarded.
        assert_eq!(drain_events(&mut server), [Event::Frame(ClientFrame::Ping)]);
        server.send(ServerFrame::Pong { zxid: Zxid(7) });
        assert_eq!(
            drain_events(&mut server),
            [Event::Closed(Closed::Refused(refusal))]
        );
        assert_eq!(
            drain_output(&mut server),
            from_hex(response),
            "{opcode} {body}"
        );
        assert_eq!(server.ending(), Some(Ending::Orderly));
    }
}

#[test]
fn an_unrecoverable_request_closes_without_a_reply() {
    for frame in [
        // A truncated header, a truncated `auth` and a null SASL token.
        from_hex("00000007 00000001 000000"),
        encode_request(100, "00000000 00000006 6469"),
        encode_request(102, "ffffffff"),
    ] {
        let mut server = open_connection(Limits::default());
        server.receive(&frame);
        let closed = Event::Closed(Closed::Refused(Refusal::Closed));
        assert_eq!(drain_events(&mut server), [closed]);
        assert!(drain_output(&mut server).is_empty());
        assert_eq!(server.ending(), Some(Ending::Orderly));
    }
}

/// A server without SASL responds with a null token, and clients then continue without SASL.
#[test]
fn sasl_returns_a_null_token() {
    let mut server = open_connection(Limits::default());
    server.receive(&encode_request(102, "00000000"));
    assert_eq!(drain_events(&mut server), [Event::Frame(ClientFrame::Ping)]);
    server.send(ServerFrame::Pong { zxid: Zxid(7) });
    let response = "00000014 00000009 0000000000000000 00000000 ffffffff";
    assert_eq!(drain_output(&mut server), from_hex(response));
}

#[test]
fn null_is_accepted_as_in_zookeeper() {
    let mut server = open_connection(Limits::default());
    server.receive(&encode_request(9, "ffffffff"));
    let (path, mode) = ("".into(), SyncMode::Leader);
    let (xid, op) = (Xid(9), Op::Sync { path, mode });
    assert_eq!(
        drain_events(&mut server),
        [Event::Frame(ClientFrame::Request { xid, op })]
    );
    let (zxid, path) = (Zxid(7), "".into());
    let result = Ok(Reply::Synced { path });
    server.send(ServerFrame::Reply { xid, zxid, result });
    let echoed = "00000014 00000009 0000000000000007 00000000 ffffffff";
    assert_eq!(drain_output(&mut server), from_hex(echoed));

    let prefix = "".into();
    assert_eq!(decode_op(103, "ffffffff"), Op::GetEphemerals { prefix });
    let no_acl = decode_op(1, "00000002 2f61 ffffffff ffffffff 00000000");
    let Op::Create { data, acl, .. } = no_acl else {
        panic!("{no_acl:?}");
    };
    assert_eq!((data, acl), (None, Acl::new(vec![])));

    // kazoo's encoding of "auth:", and an entry with a null scheme and ID.
    for (id, read) in [
        (
            "00000004 61757468 ffffffff",
            Acl::one(Perms::ALL, "auth", ""),
        ),
        ("ffffffff ffffffff", Acl::one(Perms::ALL, "", "")),
    ] {
        let body = format!("00000002 2f61 ffffffff 00000001 0000001f {id} 00000000");
        let create = decode_op(1, &body);
        assert!(
            matches!(&create, Op::Create { acl, .. } if *acl == read),
            "{create:?}"
        );
    }
}

/// Outside a multi, the opcode decides whether a node is a container. In a multi, the flags can
/// also make it a container.
#[test]
fn create_flags_depend_on_the_opcode() {
    let decode_standalone = |opcode, flags: &str| {
        let ttl = if opcode == 21 { "0000000000000005" } else { "" };
        let body = format!("00000002 2f61 00000000 00000000 {flags} {ttl}");
        match decode_op(opcode, &body) {
            Op::Create {
                mode, with_stat, ..
            } => (mode, with_stat),
            other => panic!("{other:?}"),
        }
    };
    let invalid = |flags, ttl_ms| CreateMode::Invalid { flags, ttl_ms };
    for (opcode, flags, mode) in [
        (1, "00000003", CreateMode::EphemeralSequential),
        (1, "00000004", CreateMode::Persistent),
        (15, "00000004", CreateMode::Persistent),
        (15, "00000005", invalid(5, None)),
        (19, "00000000", CreateMode::Container),
        (19, "00000005", invalid(5, None)),
        (21, "00000005", CreateMode::PersistentWithTtl { ttl_ms: 5 }),
        (21, "00000000", invalid(0, Some(5))),
    ] {
        assert_eq!(
            decode_standalone(opcode, flags),
            (mode, opcode != 1),
            "{opcode} {flags}"
        );
    }
    let multi = decode_op(
        14,
        "00000001 00 ffffffff 00000002 2f61 00000000 00000000 00000004 ffffffff 01 ffffffff",
    );
    let Op::Multi { ops } = multi else {
        panic!("{multi:?}");
    };
    assert!(matches!(
        &ops[..],
        [Op::Create {
            mode: CreateMode::Container,
            ..
        }]
    ));
}

/// Outside a multi, `check` is an unknown operation.
#[test]
fn the_reply_to_a_check_outside_a_multi_has_no_zxid() {
    let mut server = open_connection(Limits::default());
    server.receive(&encode_request(13, "00000002 2f61 00000000"));
    assert_eq!(drain_events(&mut server).len(), 1);
    server.send(ServerFrame::Reply {
        xid: Xid(9),
        zxid: Zxid(7),
        result: Err(ErrorCode::Unimplemented),
    });
    server.close();
    let response = "00000010 00000009 ffffffffffffffff fffffffa";
    assert_eq!(drain_output(&mut server), from_hex(response));
}
