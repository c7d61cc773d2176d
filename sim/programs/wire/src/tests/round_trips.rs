//! Round-trip property tests: random frames, split at any byte, decode to what was encoded. A
//! function that returns a `Strategy` generates random values of the kind that its name states.

use super::{drain_events, drain_output, open_connection};
use crate::{ClientConnection, Event, Limits, ServerConnection};
use proptest::collection::vec;
use proptest::prelude::*;
use proptest::sample::select;
use std::sync::Arc;
use zabsim_types::{
    Acl, AclEntry, AddWatchMode, ClientFrame, ConnectReply, ConnectRequest, CreateMode, Data,
    ErrorCode, Id, Op, OpResult, Perms, Reply, ServerFrame, ServerId, SessionId, Stat, SyncMode,
    WatchEvent, WatchKind, WatcherType, Xid, Zxid,
};

fn text() -> impl Strategy<Value = Arc<str>> {
    prop_oneof![
        Just("".to_owned()),
        "/[a-c]{1,3}(/[a-c]{1,3}){0,2}",
        ".{0,12}"
    ]
    .prop_map(Arc::from)
}

fn data() -> impl Strategy<Value = Data> {
    let bytes = vec(any::<u8>(), 0..40).prop_map(|bytes| Some(bytes.into()));
    prop_oneof![Just(None), bytes]
}

fn acl() -> impl Strategy<Value = Acl> {
    let entry = (any::<i32>(), text(), text()).prop_map(|(perms, scheme, id)| AclEntry {
        perms: Perms(perms),
        id: Id { scheme, id },
    });
    prop_oneof![Just(Acl::OPEN), vec(entry, 0..4).prop_map(Acl::new)]
}

fn zxid() -> impl Strategy<Value = Zxid> {
    any::<u64>().prop_map(Zxid)
}

fn stat() -> impl Strategy<Value = Stat> {
    let longs = (
        zxid(),
        zxid(),
        any::<i64>(),
        any::<i64>(),
        any::<i64>(),
        zxid(),
    );
    let ints = any::<[i32; 5]>();
    (longs, ints).prop_map(|((czxid, mzxid, ctime, mtime, owner, pzxid), ints)| Stat {
        czxid,
        mzxid,
        ctime,
        mtime,
        version: ints[0],
        cversion: ints[1],
        aversion: ints[2],
        ephemeral_owner: SessionId(owner),
        data_length: ints[3],
        num_children: ints[4],
        pzxid,
    })
}

/// Generates the create modes that the protocol can encode.
fn mode() -> impl Strategy<Value = CreateMode> {
    let ttl = any::<i64>();
    prop_oneof![
        select(vec![
            CreateMode::Persistent,
            CreateMode::Ephemeral,
            CreateMode::PersistentSequential,
            CreateMode::EphemeralSequential,
            CreateMode::Container,
        ]),
        ttl.prop_map(|ttl_ms| CreateMode::PersistentWithTtl { ttl_ms }),
        ttl.prop_map(|ttl_ms| CreateMode::PersistentSequentialWithTtl { ttl_ms }),
        (5..99).prop_map(|flags| CreateMode::Invalid {
            flags,
            ttl_ms: None
        }),
        (0..5, ttl).prop_map(|(flags, ttl_ms)| CreateMode::Invalid {
            flags,
            ttl_ms: Some(ttl_ms)
        }),
    ]
}

/// Generates a create request. Outside a multi, some modes, such as containers, always use an
/// opcode that returns a `Stat`, so `with_stat` is forced on for them.
fn create() -> impl Strategy<Value = Op> {
    (text(), data(), mode(), any::<bool>(), acl()).prop_map(|(path, data, mode, with_stat, acl)| {
        Op::Create {
            path,
            data,
            mode,
            with_stat: with_stat || mode.replies_with_stat(),
            acl,
        }
    })
}

/// Generates an operation that is valid in a multi.
fn multi_op() -> impl Strategy<Value = Op> {
    let version = any::<i32>();
    prop_oneof![
        create(),
        (text(), version).prop_map(|(path, version)| Op::Delete { path, version }),
        (text(), version).prop_map(|(path, version)| Op::Check { path, version }),
        (text(), data(), version).prop_map(|(path, data, version)| Op::SetData {
            path,
            data,
            version
        }),
    ]
}

fn multi_read_op() -> impl Strategy<Value = Op> {
    (text(), any::<bool>(), any::<bool>()).prop_map(|(path, watch, is_list)| match is_list {
        true => Op::GetChildren {
            path,
            watch,
            with_stat: false,
        },
        false => Op::GetData { path, watch },
    })
}

fn op() -> impl Strategy<Value = Op> {
    let watcher_type = || {
        select(vec![
            WatcherType::Children,
            WatcherType::Data,
            WatcherType::Any,
            WatcherType::Persistent,
            WatcherType::PersistentRecursive,
        ])
    };
    let optional_text = || prop_oneof![Just(None), text().prop_map(Some)];
    prop_oneof![
        multi_op(),
        multi_read_op(),
        vec(multi_op(), 0..4).prop_map(|ops| Op::Multi { ops }),
        vec(multi_read_op(), 0..4).prop_map(|ops| Op::MultiRead { ops }),
        Just(Op::CloseSession),
        Just(Op::WhoAmI),
        (text(), any::<bool>()).prop_map(|(path, watch)| Op::Exists { path, watch }),
        (text(), any::<bool>()).prop_map(|(path, watch)| Op::GetChildren {
            path,
            watch,
            with_stat: true
        }),
        text().prop_map(|path| Op::Sync {
            path,
            mode: SyncMode::Leader
        }),
        text().prop_map(|path| Op::GetAcl { path }),
        (text(), acl(), any::<i32>()).prop_map(|(path, acl, version)| Op::SetAcl {
            path,
            acl,
            version
        }),
        (text(), text()).prop_map(|(scheme, auth)| Op::AddAuth { scheme, auth }),
        (text(), any::<bool>()).prop_map(|(path, is_recursive)| Op::AddWatch {
            path,
            mode: match is_recursive {
                true => AddWatchMode::PersistentRecursive,
                false => AddWatchMode::Persistent,
            }
        }),
        (text(), watcher_type()).prop_map(|(path, kind)| Op::RemoveWatches { path, kind }),
        (text(), watcher_type()).prop_map(|(path, kind)| Op::CheckWatches { path, kind }),
        text().prop_map(|prefix| Op::GetEphemerals { prefix }),
        text().prop_map(|path| Op::GetAllChildrenNumber { path }),
        text().prop_map(|path| Op::DeleteContainer { path }),
        (
            optional_text(),
            optional_text(),
            optional_text(),
            any::<i64>()
        )
            .prop_map(
                |(joining, leaving, new_members, from_config)| Op::Reconfig {
                    joining,
                    leaving,
                    new_members,
                    from_config
                }
            ),
    ]
}

fn client_frame() -> impl Strategy<Value = ClientFrame> {
    let paths = || vec(text(), 0..3);
    let set_watches = (zxid(), paths(), paths(), paths(), paths(), paths());
    prop_oneof![
        1 => Just(ClientFrame::Ping),
        8 => (any::<i32>(), op()).prop_map(|(xid, op)| ClientFrame::Request { xid: Xid(xid), op }),
        1 => set_watches.prop_map(|(relative, data, exists, child, persistent, recursive)| {
            ClientFrame::SetWatches { relative, data, exists, child, persistent, recursive }
        }),
    ]
}

/// Generates any error code except `Ok`.
fn error() -> impl Strategy<Value = ErrorCode> {
    select(&ErrorCode::ALL[1..])
}

/// Generates a result for one operation of a multi.
fn part_reply(op: &Op) -> BoxedStrategy<Reply> {
    reply(op)
}

/// Generates a valid reply to `op`.
fn reply(op: &Op) -> BoxedStrategy<Reply> {
    let names = || vec(text(), 0..4);
    match op {
        Op::Create { with_stat, .. } => {
            let with_stat = *with_stat;
            let created = move |(path, stat)| Reply::Created {
                path,
                stat: with_stat.then_some(stat),
            };
            (text(), stat()).prop_map(created).boxed()
        }
        Op::Delete { .. } | Op::DeleteContainer { .. } => Just(Reply::Deleted).boxed(),
        Op::SetData { .. } => stat().prop_map(|stat| Reply::Set { stat }).boxed(),
        Op::GetData { .. } => (data(), stat())
            .prop_map(|(data, stat)| Reply::Data { data, stat })
            .boxed(),
        Op::Exists { .. } => stat().prop_map(|stat| Reply::Exists { stat }).boxed(),
        Op::GetChildren { with_stat, .. } => {
            let with_stat = *with_stat;
            let listed = move |(names, stat)| Reply::Children {
                names,
                stat: with_stat.then_some(stat),
            };
            (names(), stat()).prop_map(listed).boxed()
        }
        Op::Sync { path, .. } => Just(Reply::Synced { path: path.clone() }).boxed(),
        Op::Check { .. } => Just(Reply::Checked).boxed(),
        Op::Multi { ops } => {
            let results: Vec<_> = ops.iter().map(part_reply).collect();
            let failed = vec(error(), 1..4).prop_map(|errors| Reply::MultiFailed { errors });
            let results = results.prop_map(|results| Reply::Multi { results });
            prop_oneof![results, failed].boxed()
        }
        Op::MultiRead { ops } => {
            let result = |op| prop_oneof![part_reply(op).prop_map(Ok), error().prop_map(Err)];
            let results: Vec<_> = ops.iter().map(result).collect();
            results
                .prop_map(|results| Reply::MultiRead { results })
                .boxed()
        }
        Op::CloseSession => Just(Reply::Closed).boxed(),
        Op::GetAcl { .. } => (acl(), stat())
            .prop_map(|(acl, stat)| Reply::Acl { acl, stat })
            .boxed(),
        Op::SetAcl { .. } => stat().prop_map(|stat| Reply::AclSet { stat }).boxed(),
        Op::AddAuth { .. } => Just(Reply::AuthAdded).boxed(),
        Op::WhoAmI => vec((text(), text()), 0..3)
            .prop_map(|ids| Reply::Identities {
                ids: ids.into_iter().map(Id::from).collect(),
            })
            .boxed(),
        Op::AddWatch { .. } => Just(Reply::WatchAdded).boxed(),
        Op::RemoveWatches { .. } => Just(Reply::WatchesRemoved).boxed(),
        Op::CheckWatches { .. } => Just(Reply::WatchesChecked).boxed(),
        Op::GetEphemerals { .. } => names()
            .prop_map(|paths| Reply::Ephemerals { paths })
            .boxed(),
        Op::GetAllChildrenNumber { .. } => any::<i32>()
            .prop_map(|number| Reply::ChildrenNumber { number })
            .boxed(),
        Op::Reconfig { .. } => (data(), stat())
            .prop_map(|(data, stat)| Reply::Reconfigured { data, stat })
            .boxed(),
    }
}

/// Generates a request and a reply with the same xid.
fn exchange() -> impl Strategy<Value = (ClientFrame, ServerFrame)> {
    client_frame().prop_flat_map(|requested| {
        let result = match &requested {
            ClientFrame::Request { op, .. } => {
                prop_oneof![3 => reply(op).prop_map(Ok), 1 => error().prop_map(Err)].boxed()
            }
            _ => Just(Ok(Reply::Closed)).boxed(),
        };
        (Just(requested), zxid(), result).prop_map(|(requested, zxid, result)| {
            let sent = response(&requested, zxid, result);
            (requested, sent)
        })
    })
}

/// Returns the server frame that responds to `requested`. Pings and `SetWatches` ignore `result`.
fn response(requested: &ClientFrame, zxid: Zxid, result: OpResult) -> ServerFrame {
    match requested {
        ClientFrame::Ping => ServerFrame::Pong { zxid },
        ClientFrame::SetWatches { .. } => ServerFrame::WatchesSet { zxid },
        ClientFrame::Request { xid, op } => {
            let xid = *xid;
            // Outside a multi, `check` is an unknown operation, whose reply has zxid −1.
            let zxid = match op {
                Op::Check { .. } if result.is_err() => Zxid::NO_STATE,
                _ => zxid,
            };
            ServerFrame::Reply { xid, zxid, result }
        }
        ClientFrame::Connect(_) => unreachable!("the handshake is over"),
    }
}

fn event() -> impl Strategy<Value = ServerFrame> {
    let kinds = vec![
        WatchKind::NodeCreated,
        WatchKind::NodeDeleted,
        WatchKind::NodeDataChanged,
        WatchKind::NodeChildrenChanged,
    ];
    let zxid = prop_oneof![Just(None), (0..u64::MAX).prop_map(|zxid| Some(Zxid(zxid)))];
    (zxid, select(kinds), text()).prop_map(|(zxid, kind, path)| ServerFrame::Event {
        zxid,
        event: WatchEvent { kind, path },
    })
}

/// Returns both ends of a connection, after the handshake.
fn connected() -> (ClientConnection, ServerConnection) {
    let mut client = ClientConnection::new(ServerId(1));
    client.receive(&super::from_hex(
        "00000025 00000000 00000fa0 010000038cfb0000 00000010 e73f21c7e8f01ab09dcec91d714fec32 00",
    ));
    client.poll_frame().expect("the frame is valid");
    (client, open_connection(Limits::default()))
}

proptest! {
    #[test]
    fn requests_and_replies_round_trip(
        exchanges in vec((exchange(), event()), 1..6),
        chunk_bytes in 1..200_usize,
    ) {
        let (mut client, mut server) = connected();
        for ((requested, _), _) in &exchanges {
            client.send(requested).expect("the frame can be encoded");
        }
        let mut received = Vec::new();
        for bytes in client.take_output().chunks(chunk_bytes) {
            server.receive(bytes);
            received.extend(drain_events(&mut server));
        }
        prop_assert_eq!(received.len(), exchanges.len());
        let mut expected = Vec::new();
        for (received, ((requested, sent), event)) in received.into_iter().zip(&exchanges) {
            prop_assert_eq!(received, Event::Frame(requested.clone()));
            server.send(event.clone());
            server.send(sent.clone());
            expected.extend([event, sent]);
        }
        let mut decoded = Vec::new();
        for bytes in drain_output(&mut server).chunks(chunk_bytes) {
            client.receive(bytes);
            while let Some(frame) = client.poll_frame().expect("the frame is valid") {
                decoded.push(frame);
            }
        }
        prop_assert_eq!(decoded.iter().collect::<Vec<_>>(), expected);
    }

    #[test]
    fn handshakes_round_trip(
        last_zxid in 0..i64::MAX as u64,
        timeout_ms in 0..i32::MAX as u32,
        session in any::<i64>(),
        password in any::<[u8; 16]>(),
        read_only in any::<bool>(),
    ) {
        let session = SessionId(session);
        let connect = ClientFrame::Connect(ConnectRequest {
            last_zxid_seen: Zxid(last_zxid), timeout_ms, session, password, read_only,
        });
        let server_id = ServerId(3);
        let connected = ServerFrame::Connected(ConnectReply {
            timeout_ms, session, password, server: server_id, read_only,
        });
        let mut client = ClientConnection::new(server_id);
        let mut server = ServerConnection::new(Limits::default());
        client.send(&connect).expect("the frame can be encoded");
        server.receive(&client.take_output());
        prop_assert_eq!(drain_events(&mut server), [Event::Opened, Event::Frame(connect)]);
        server.send(connected.clone());
        client.receive(&drain_output(&mut server));
        prop_assert_eq!(client.poll_frame(), Ok(Some(connected)));
    }

    /// Neither end panics or hangs on arbitrary bytes. Decoded requests are answered, to exercise
    /// the reply path too.
    #[test]
    fn arbitrary_bytes_cause_no_panic_or_hang(
        frames in vec((0..120_i32, vec(any::<u8>(), 0..60)), 1..5),
    ) {
        let (mut client, mut server) = connected();
        for (opcode, body) in frames {
            let mut frame = (body.len() as i32 + 8).to_be_bytes().to_vec();
            frame.extend([0, 0, 0, 1]);
            frame.extend(opcode.to_be_bytes());
            frame.extend(body);
            server.receive(&frame);
            for event in drain_events(&mut server) {
                if let Event::Frame(requested) = event {
                    server.send(response(&requested, Zxid(1), Err(ErrorCode::NoNode)));
                }
            }
            let requested = ClientFrame::Request { xid: Xid(1), op: Op::WhoAmI };
            client.send(&requested).expect("the frame can be encoded");
            client.receive(&frame);
            while let Ok(Some(_)) = client.poll_frame() {}
        }
        drain_output(&mut server);
    }
}
