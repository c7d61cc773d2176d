//! Tests every record of Jute, ZooKeeper's serialization format, against bytes that ZooKeeper
//! 3.9.5's own classes serialized, because a round trip cannot reveal a bug that the encoder and
//! the decoder share.
//!
//! `tests/records/Records.java` generates the bytes of each *sample*, which is one named record.
//! This file states the same values in zabsim's types. A test fails if the codec accepts an opcode
//! or a packet type that has no sample.

use super::{drain_events, drain_output, from_hex, open_connection};
use crate::request::{self, RequestBody};
use crate::{
    Cause, Change, ClientConnection, Event, Limits, NodeLife, QuorumStream, Refusal,
    ServerConnection, Txn, opcode, reply,
};
use std::collections::BTreeSet;
use std::ops::RangeInclusive;
use std::sync::Arc;
use zabsim_types::authentication::SASL_TOKEN;
use zabsim_types::{
    Acl, AclEntry, AddWatchMode, ClientFrame, ConnectReply, ConnectRequest, CreateMode, Data,
    ErrorCode, Id, Op, Perms, Reply, ServerFrame, ServerId, SessionId, Stat, SyncMode, WatchEvent,
    WatchKind, WatcherType, Xid, ZPath, Zxid,
};

/// The samples, one per line: a name, a space and the bytes in hexadecimal.
const RECORDS: &str = include_str!("../../tests/records/records.txt");

/// A range that includes every opcode and packet type, with room for new ones.
const OPCODES: RangeInclusive<i32> = -64..=255;

// The values of the fields in `Records.java`. They are distinct, so that swapped fields show.
const XID: Xid = Xid(0x11);
const ZXID: Zxid = Zxid(0x12_0000_0013);
const SESSION: SessionId = SessionId(0x1400_0000_0000_0015);
const VERSION: i32 = 0x16;
const TTL_MS: i64 = 0x17_0000_0018;
const TIMEOUT_MS: u32 = 0x1900;
const DATA: &[u8] = &[0, 1, 0xff];
const PASSWORD: [u8; 16] = *b"0123456789abcdef";
const STAT: Stat = Stat {
    czxid: Zxid(0x21),
    mzxid: Zxid(0x22),
    ctime: 0x23,
    mtime: 0x24,
    version: 0x25,
    cversion: 0x26,
    aversion: 0x27,
    ephemeral_owner: SessionId(0x28),
    data_length: 0x29,
    num_children: 0x2a,
    pzxid: Zxid(0x2b),
};

/// The samples whose names start with `prefix`, each with the rest of its name.
fn samples(prefix: &str) -> impl Iterator<Item = (&'static str, Vec<u8>)> {
    RECORDS.lines().filter_map(move |line| {
        let (name, hex) = line.strip_prefix(prefix)?.split_once(' ')?;
        Some((name, from_hex(hex)))
    })
}

fn sample(name: &str) -> Vec<u8> {
    let found = samples("").find(|(other, _)| *other == name);
    found.unwrap_or_else(|| panic!("no sample {name}")).1
}

/// The sample `name` with a length prefix.
fn frame(name: &str) -> Vec<u8> {
    let body = sample(name);
    [&(body.len() as i32).to_be_bytes()[..], &body].concat()
}

/// Reads the big-endian integer at `offset`.
fn int_at(bytes: &[u8], offset: usize) -> i32 {
    i32::from_be_bytes(*bytes[offset..].first_chunk().expect("four bytes"))
}

fn path() -> ZPath {
    "/päth".into()
}

fn data() -> Data {
    Some(DATA.into())
}

fn names() -> Vec<Arc<str>> {
    vec!["first".into(), "second".into()]
}

fn acl() -> Acl {
    let entry = |perms, scheme, id| AclEntry {
        perms,
        id: Id::new(scheme, id),
    };
    Acl::new(vec![
        entry(Perms::READ, "world", "anyone"),
        entry(Perms::WRITE, "digest", "user:hash"),
        entry(Perms::CREATE, "ip", "10.0.0.1"),
        entry(Perms::DELETE, "sasl", "app"),
        entry(Perms::ADMIN, "x509", "CN=admin"),
    ])
}

/// Returns a create request and its reply. The functions below do the same for other operations.
fn create(mode: CreateMode, with_stat: bool) -> (Op, Reply) {
    let op = Op::Create {
        path: path(),
        data: data(),
        mode,
        with_stat,
        acl: acl(),
    };
    let (path, stat) = ("/created".into(), with_stat.then_some(STAT));
    (op, Reply::Created { path, stat })
}

fn set_data(data: Data) -> (Op, Reply) {
    let (path, version) = (path(), VERSION);
    let op = Op::SetData {
        path,
        data,
        version,
    };
    (op, Reply::Set { stat: STAT })
}

fn delete() -> (Op, Reply) {
    let (path, version) = (path(), VERSION);
    (Op::Delete { path, version }, Reply::Deleted)
}

fn check() -> (Op, Reply) {
    let (path, version) = (path(), VERSION);
    (Op::Check { path, version }, Reply::Checked)
}

fn get_data(watch: bool, data: Data) -> (Op, Reply) {
    let (path, stat) = (path(), STAT);
    (Op::GetData { path, watch }, Reply::Data { data, stat })
}

fn get_children(watch: bool, with_stat: bool) -> (Op, Reply) {
    let (path, names, stat) = (path(), names(), with_stat.then_some(STAT));
    let op = Op::GetChildren {
        path,
        watch,
        with_stat,
    };
    (op, Reply::Children { names, stat })
}

fn reconfig(lists: [Option<&str>; 3], from_config: i64, data: Data) -> (Op, Reply) {
    let [joining, leaving, new_members] = lists.map(|list| list.map(Into::into));
    let op = Op::Reconfig {
        joining,
        leaving,
        new_members,
        from_config,
    };
    (op, Reply::Reconfigured { data, stat: STAT })
}

fn multi() -> (Op, Reply) {
    let parts = [
        create(CreateMode::Persistent, false),
        create(CreateMode::Ephemeral, true),
        create(CreateMode::Container, true),
        create(CreateMode::PersistentWithTtl { ttl_ms: TTL_MS }, true),
        set_data(data()),
        check(),
        delete(),
    ];
    let (ops, results) = parts.into_iter().unzip();
    (Op::Multi { ops }, Reply::Multi { results })
}

fn multi_read() -> (Op, Reply) {
    let ((get, got), (list, listed)) = (get_data(false, data()), get_children(false, false));
    let ops = vec![get.clone(), list, get];
    let results = vec![Ok(got), Ok(listed), Err(ErrorCode::NoAuth)];
    (Op::MultiRead { ops }, Reply::MultiRead { results })
}

/// The operation and the reply of the sample `name`.
fn operation(name: &str) -> (Op, Reply) {
    let (path, stat, ttl_ms) = (path(), STAT, TTL_MS);
    let add_watch = |path, mode| (Op::AddWatch { path, mode }, Reply::WatchAdded);
    let remove_watches = |path, kind| (Op::RemoveWatches { path, kind }, Reply::WatchesRemoved);
    match name {
        "create" => create(CreateMode::Persistent, false),
        "create2-PERSISTENT" => create(CreateMode::Persistent, true),
        "create2-PERSISTENT_SEQUENTIAL" => create(CreateMode::PersistentSequential, true),
        "create2-EPHEMERAL" => create(CreateMode::Ephemeral, true),
        "create2-EPHEMERAL_SEQUENTIAL" => create(CreateMode::EphemeralSequential, true),
        "create2-CONTAINER" => create(CreateMode::Container, true),
        "create2-PERSISTENT_WITH_TTL" => create(CreateMode::PersistentWithTtl { ttl_ms }, true),
        "create2-PERSISTENT_SEQUENTIAL_WITH_TTL" => {
            create(CreateMode::PersistentSequentialWithTtl { ttl_ms }, true)
        }
        "delete" => delete(),
        "deleteContainer" => (Op::DeleteContainer { path }, Reply::Deleted),
        "setData" => set_data(data()),
        "setData-null" => set_data(None),
        "setACL" => {
            let (acl, version) = (acl(), VERSION);
            (Op::SetAcl { path, acl, version }, Reply::AclSet { stat })
        }
        "check" => check(),
        "reconfig" => {
            let lists = ["joining", "leaving", "members"].map(Some);
            reconfig(lists, ZXID.0 as i64, data())
        }
        "reconfig-null" => reconfig([None, Some(""), None], -1, None),
        "exists" => (Op::Exists { path, watch: true }, Reply::Exists { stat }),
        "getData" => get_data(true, data()),
        "getData-empty" => get_data(false, Some([].into())),
        "getACL" => (Op::GetAcl { path }, Reply::Acl { acl: acl(), stat }),
        "getChildren" => get_children(true, false),
        "getChildren2" => get_children(true, true),
        "getEphemerals" => (
            Op::GetEphemerals { prefix: path },
            Reply::Ephemerals { paths: names() },
        ),
        "getAllChildrenNumber" => (
            Op::GetAllChildrenNumber { path },
            Reply::ChildrenNumber { number: 0x31 },
        ),
        "sync" => {
            let (reply, mode) = (Reply::Synced { path: path.clone() }, SyncMode::Leader);
            (Op::Sync { path, mode }, reply)
        }
        "addWatch-PERSISTENT" => add_watch(path, AddWatchMode::Persistent),
        "addWatch-PERSISTENT_RECURSIVE" => add_watch(path, AddWatchMode::PersistentRecursive),
        "removeWatches-Children" => remove_watches(path, WatcherType::Children),
        "removeWatches-Data" => remove_watches(path, WatcherType::Data),
        "removeWatches-Any" => remove_watches(path, WatcherType::Any),
        "removeWatches-Persistent" => remove_watches(path, WatcherType::Persistent),
        "removeWatches-PersistentRecursive" => {
            remove_watches(path, WatcherType::PersistentRecursive)
        }
        "checkWatches" => {
            let kind = WatcherType::Data;
            (Op::CheckWatches { path, kind }, Reply::WatchesChecked)
        }
        "multi" => multi(),
        "multi-failed" => {
            use ErrorCode::{NoNode, RuntimeInconsistency};
            let ops = vec![delete().0; 3];
            let errors = vec![ErrorCode::Ok, NoNode, RuntimeInconsistency];
            (Op::Multi { ops }, Reply::MultiFailed { errors })
        }
        "multiRead" => multi_read(),
        "auth" => {
            let (scheme, auth) = ("digest".into(), "user:password".into());
            (Op::AddAuth { scheme, auth }, Reply::AuthAdded)
        }
        "whoAmI" => {
            let ids = vec![Id::new("ip", "10.0.0.1"), Id::new("digest", "user")];
            (Op::WhoAmI, Reply::Identities { ids })
        }
        "closeSession" => (Op::CloseSession, Reply::Closed),
        _ => panic!("the sample {name} has no expected value"),
    }
}

/// The frames of the samples `request.NAME` and `reply.NAME`.
fn exchange(name: &str) -> (ClientFrame, ServerFrame) {
    let set_watches = |persistent: &[&str], recursive: &[&str]| {
        let paths = |paths: &[&str]| paths.iter().map(|path| (*path).into()).collect();
        let request = ClientFrame::SetWatches {
            relative: Zxid(0x32),
            data: paths(&["/data"]),
            exists: paths(&["/exists"]),
            child: paths(&["/child"]),
            persistent: paths(persistent),
            recursive: paths(recursive),
        };
        (request, ServerFrame::WatchesSet { zxid: ZXID })
    };
    match name {
        "ping" => (ClientFrame::Ping, ServerFrame::Pong { zxid: ZXID }),
        "setWatches" => set_watches(&[], &[]),
        "setWatches2" => set_watches(&["/persistent"], &["/recursive"]),
        _ => {
            // The protocol reserves the xid -4 for `auth`.
            let xid = if name == "auth" { Xid(-4) } else { XID };
            let (op, reply) = operation(name);
            let (zxid, result) = (ZXID, Ok(reply));
            let reply = ServerFrame::Reply { xid, zxid, result };
            (ClientFrame::Request { xid, op }, reply)
        }
    }
}

fn connect_reply() -> ServerFrame {
    ServerFrame::Connected(ConnectReply {
        timeout_ms: TIMEOUT_MS,
        session: SESSION,
        password: PASSWORD,
        server: ServerId(1),
        read_only: true,
    })
}

/// A client that has received the sample connect response.
fn connected_client() -> ClientConnection {
    let mut client = ClientConnection::new(ServerId(1));
    client.receive(&frame("connect.reply"));
    assert_eq!(client.poll_frame(), Ok(Some(connect_reply())));
    client
}

/// Asserts that both ends translate between `request` and the sample `request_name`, and between
/// `reply` and the sample `reply_name`.
#[track_caller]
fn assert_matches(
    (request_name, request): (&str, ClientFrame),
    (reply_name, reply): (&str, ServerFrame),
) {
    let mut client = connected_client();
    assert_eq!(client.send(&request), Ok(()), "{request_name}");
    assert_eq!(client.take_output(), frame(request_name), "{request_name}");
    client.receive(&frame(reply_name));
    assert_eq!(client.poll_frame(), Ok(Some(reply.clone())), "{reply_name}");

    let mut server = open_connection(Limits::default());
    server.receive(&frame(request_name));
    let events = drain_events(&mut server);
    assert_eq!(events, [Event::Frame(request)], "{request_name}");
    server.send(reply);
    assert_eq!(drain_output(&mut server), frame(reply_name), "{reply_name}");
}

#[test]
fn the_handshake_matches() {
    let request = ClientFrame::Connect(ConnectRequest {
        last_zxid_seen: ZXID,
        timeout_ms: TIMEOUT_MS,
        session: SESSION,
        password: PASSWORD,
        read_only: true,
    });
    let mut client = connected_client();
    assert_eq!(client.send(&request), Ok(()));
    assert_eq!(client.take_output(), frame("connect.request"));
    let mut server = ServerConnection::new(Limits::default());
    server.receive(&frame("connect.request"));
    let events = drain_events(&mut server);
    assert_eq!(events, [Event::Opened, Event::Frame(request)]);
    server.send(connect_reply());
    assert_eq!(drain_output(&mut server), frame("connect.reply"));
}

#[test]
fn every_request_and_reply_matches() {
    // A server's connection responds to SASL tokens itself, so they have their own test.
    for (name, _) in samples("request.").filter(|(name, _)| *name != "sasl") {
        let (request, reply) = exchange(name);
        assert_matches(
            (&format!("request.{name}"), request),
            (&format!("reply.{name}"), reply),
        );
    }
}

#[test]
fn sasl_tokens_match() {
    let decoded = request::decode(&sample("request.sasl")).decoded;
    assert_eq!(decoded, RequestBody::Sasl(DATA.to_vec()));
    let (xid, zxid, error) = (XID, ZXID, 0);
    let mut bytes = Vec::new();
    let written = reply::Header { xid, zxid, error }.write_token(&PASSWORD, &mut bytes);
    assert_eq!((written, bytes), (Ok(()), frame("reply.sasl")));

    let token: String = DATA.iter().copied().map(char::from).collect();
    let (scheme, auth) = (SASL_TOKEN.into(), token.into());
    let op = Op::AddAuth { scheme, auth };
    let mut client = connected_client();
    assert_eq!(client.send(&ClientFrame::Request { xid, op }), Ok(()));
    assert_eq!(client.take_output(), frame("request.sasl"));
    client.receive(&frame("reply.sasl"));
    let (data, stat) = (Some(PASSWORD.into()), Stat::default());
    let result = Ok(Reply::Data { data, stat });
    let reply = ServerFrame::Reply { xid, zxid, result };
    assert_eq!(client.poll_frame(), Ok(Some(reply)));
}

#[test]
fn every_error_code_matches() {
    assert_eq!(samples("error.").count(), ErrorCode::ALL.len());
    for code in ErrorCode::ALL.iter().filter(|code| code.code() != 0) {
        let (xid, zxid, result) = (XID, ZXID, Err(*code));
        let name = format!("error.{}", code.name().to_uppercase());
        assert_matches(
            ("request.delete", exchange("delete").0),
            (&name, ServerFrame::Reply { xid, zxid, result }),
        );
    }
}

#[test]
fn every_watch_event_matches() {
    for (name, zxid, kind) in [
        ("NodeCreated", Some(ZXID), WatchKind::NodeCreated),
        ("NodeDeleted", Some(ZXID), WatchKind::NodeDeleted),
        ("NodeDataChanged", Some(ZXID), WatchKind::NodeDataChanged),
        (
            "NodeChildrenChanged",
            Some(ZXID),
            WatchKind::NodeChildrenChanged,
        ),
        ("catch-up", None, WatchKind::NodeCreated),
    ] {
        let event = WatchEvent { kind, path: path() };
        assert_matches(
            ("request.getData", exchange("getData").0),
            (&format!("event.{name}"), ServerFrame::Event { zxid, event }),
        );
    }
}

#[test]
fn every_accepted_opcode_has_a_sample() {
    let is_accepted = |opcode: &i32| {
        let header = [XID.0, *opcode].map(i32::to_be_bytes).concat();
        request::decode(&header).decoded != RequestBody::Refused(Refusal::UnknownOperation, None)
    };
    let accepted: BTreeSet<i32> = OPCODES.filter(is_accepted).collect();
    // A request's opcode follows its four-byte xid.
    let sampled = samples("request.").map(|(_, bytes)| int_at(&bytes, 4));
    assert_eq!(accepted, sampled.collect());
}

#[test]
fn every_accepted_part_of_a_multi_has_a_sample() {
    let is_accepted = |part: &i32| {
        // The request ends after the part's header, so decoding fails for every type. Only an
        // unaccepted type fails with `Cause::Unknown`.
        let header = [XID.0, opcode::MULTI, *part].map(i32::to_be_bytes).concat();
        let decoded = request::decode(&[&header[..], &[0; 5]].concat()).decoded;
        !matches!(decoded, RequestBody::Refused(_, Some(error))
            if matches!(error.cause, Cause::Unknown { .. }))
    };
    let accepted: BTreeSet<i32> = OPCODES.filter(is_accepted).collect();
    let ((Op::Multi { ops: writes }, _), (Op::MultiRead { ops: reads }, _)) =
        (multi(), multi_read())
    else {
        unreachable!("the samples are a multi and a multiRead");
    };
    let sampled = writes.into_iter().chain(reads).map(|op| {
        let encoded = request::encode(&ClientFrame::Request { xid: XID, op }, &mut Vec::new());
        encoded.expect("the part is a valid request").1
    });
    assert_eq!(accepted, sampled.collect());
}

/// The effect of the sample `txn.NAME`.
fn change(name: &str) -> Change {
    let (path, data, timeout_ms) = (path(), data(), TIMEOUT_MS as i32);
    let create = |life| Change::Create {
        path: path.clone(),
        data: data.clone(),
        life,
    };
    match name {
        "createSession" => Change::CreateSession { timeout_ms },
        "closeSession" => Change::CloseSession,
        "create" => create(NodeLife::Unbound),
        "create2" => create(NodeLife::Session),
        "createContainer" => create(NodeLife::Container),
        "createTTL" => create(NodeLife::Ttl(TTL_MS)),
        "delete" | "deleteContainer" => Change::Delete { path },
        "setData" | "reconfig" => Change::SetData { path, data },
        "setACL" => Change::SetAcl { path, acl: acl() },
        "check" => Change::Check { path },
        "error" => Change::Error(ErrorCode::NoNode.code()),
        "multi" => Change::Multi(vec![change("create"), change("setData")]),
        _ => panic!("the sample {name} has no expected value"),
    }
}

#[test]
fn every_transaction_matches_and_has_a_sample() {
    /// The offset of the type in a transaction's header.
    const TYPE_AT: usize = 28;
    let mut sampled = BTreeSet::new();
    for (name, bytes) in samples("txn.") {
        let expected = Txn {
            session: SESSION,
            cxid: XID,
            zxid: ZXID,
            time_ms: 0x42,
            change: change(name),
        };
        assert_eq!(Txn::read(&bytes), Ok(expected), "{name}");
        sampled.insert(int_at(&bytes, TYPE_AT));
    }
    let is_accepted = |kind: &i32| {
        let header = [&[0; TYPE_AT][..], &kind.to_be_bytes()].concat();
        !Txn::read(&header).is_err_and(|error| matches!(error.cause, Cause::Unknown { .. }))
    };
    assert_eq!(sampled, OPCODES.filter(is_accepted).collect());
}

#[test]
fn every_quorum_packet_matches_and_has_a_sample() {
    for (prefix, data) in [("packet.", DATA), ("null-packet.", &[])] {
        for (name, bytes) in samples(prefix) {
            // Put a PING before the sample, to check that the decoder finds the end of a packet.
            let mut stream = QuorumStream::default();
            stream.receive(&[sample(&format!("{prefix}PING")), bytes].concat());
            for name in ["PING", name] {
                let packet = stream.poll_packet().expect(name).expect(name);
                let fields = (packet.kind.name(), packet.zxid, &packet.data[..]);
                assert_eq!(fields, (name, ZXID, data));
            }
        }
    }
    let is_accepted = |kind: &i32| {
        let mut stream = QuorumStream::default();
        stream.receive(&[&kind.to_be_bytes()[..], &[0; 16]].concat());
        stream.poll_packet().is_ok()
    };
    let accepted: BTreeSet<i32> = OPCODES.filter(is_accepted).collect();
    let sampled = samples("packet.").map(|(_, bytes)| int_at(&bytes, 0));
    assert_eq!(accepted, sampled.collect());
}
