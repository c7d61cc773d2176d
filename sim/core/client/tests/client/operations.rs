//! Tests that each `Client` method submits the right request and converts its reply, and that
//! persistent watches deliver their events.

use std::future::Future;
use std::pin::{Pin, pin};
use std::task::{Context, Poll, Waker};
use zabsim_client::{
    Client, ClientError, Command, MultiRead, Outcome, Port, ReadyList, Reconfig, WatchStream,
    Watched,
};
use zabsim_types::{
    Acl, AddWatchMode, CONFIG_NODE, CallId, ErrorCode, Id, Op, OpResult, Perms, Reply, ServerId,
    SessionChange, SessionId, Stat, WatchEvent, WatchKind, WatcherType, Xid, Zxid,
};

fn poll<F: Future + ?Sized>(future: Pin<&mut F>) -> Poll<F::Output> {
    future.poll(&mut Context::from_waker(Waker::noop()))
}

fn attached_client() -> (Port, Client) {
    let port = Port::new(1);
    let change = SessionChange::Connected {
        server: ServerId(1),
        conn: 1,
        timeout_ms: 1_000,
        reattached: false,
        read_only: false,
    };
    port.changed(SessionId(1), &change);
    let client = port.client();
    (port, client)
}

/// Returns the only pending request.
fn take_request(port: &Port) -> (CallId, Op) {
    let mut commands = Vec::new();
    port.take_commands(&mut commands);
    match commands.pop() {
        Some(Command::Submit { call, op }) if commands.is_empty() => (call, op),
        other => panic!("{other:?} and {commands:?}"),
    }
}

fn reply(port: &Port, call: CallId, result: OpResult) {
    let outcome = Outcome::Replied {
        xid: Xid(1),
        conn: 1,
        zxid: Zxid(9),
        result,
    };
    port.complete(call, outcome);
}

/// The ready list lets a driver skip the ports that have no commands.
#[test]
fn port_is_listed_as_ready_when_it_has_commands() {
    let ready_list = ReadyList::default();
    let [first, second] = [3, 7].map(|number| {
        let (port, client) = attached_client();
        port.call_by(&ready_list, number);
        (port, client)
    });
    assert_eq!(ready_list.next(0), None);
    let mut pending = [&second, &first, &second].map(|(_, client)| Box::pin(client.get_data("/a")));
    for method in &mut pending {
        assert!(poll(method.as_mut()).is_pending());
    }
    assert_eq!(ready_list.next(4), Some(7));
    assert_eq!([ready_list.next(0), ready_list.next(0)], [Some(3), None]);
    let mut commands = Vec::new();
    second.0.take_commands(&mut commands);
    assert_eq!(commands.len(), 2);
    let mut again = Box::pin(second.1.get_data("/b"));
    assert!(poll(again.as_mut()).is_pending());
    assert_eq!(ready_list.next(0), Some(7));
}

/// Runs `method`, and responds to its request with `result`. Returns the request and the method's
/// output.
fn exchange<T>(port: &Port, method: impl Future<Output = T>, result: OpResult) -> (Op, T) {
    let mut method = pin!(method);
    assert!(poll(method.as_mut()).is_pending());
    let (call, op) = take_request(port);
    reply(port, call, result);
    match poll(method) {
        Poll::Ready(outcome) => (op, outcome),
        Poll::Pending => panic!("{op:?} is still pending after its reply"),
    }
}

fn event(kind: WatchKind, path: &str) -> WatchEvent {
    let path = path.into();
    WatchEvent { kind, path }
}

#[test]
fn methods_submit_their_request_and_convert_the_reply() {
    let (port, client) = attached_client();
    let acl = || Acl::one(Perms::READ, "world", "anyone");
    let stat = Stat {
        aversion: 3,
        ..Stat::default()
    };
    let (op, read) = exchange(
        &port,
        client.get_acl("/a"),
        Ok(Reply::Acl { acl: acl(), stat }),
    );
    assert_eq!(op, Op::GetAcl { path: "/a".into() });
    assert_eq!(read, Ok((acl(), stat)));

    let (op, set) = exchange(
        &port,
        client.set_acl("/a", acl(), 2),
        Ok(Reply::AclSet { stat }),
    );
    assert!(matches!(&op, Op::SetAcl { acl: given, version: 2, .. } if *given == acl()));
    assert_eq!(set, Ok(stat));

    let ids = vec![Id::new("ip", "127.0.0.1")];
    let (op, who) = exchange(
        &port,
        client.who_am_i(),
        Ok(Reply::Identities { ids: ids.clone() }),
    );
    assert_eq!((op, who), (Op::WhoAmI, Ok(ids)));

    let paths = vec!["/a/e".into()];
    let (op, own) = exchange(
        &port,
        client.get_ephemerals("/a"),
        Ok(Reply::Ephemerals {
            paths: paths.clone(),
        }),
    );
    let prefix = "/a".into();
    assert_eq!((op, own), (Op::GetEphemerals { prefix }, Ok(paths)));

    let counted = client.get_all_children_number("/");
    let (op, number) = exchange(&port, counted, Ok(Reply::ChildrenNumber { number: 4 }));
    assert_eq!(op, Op::GetAllChildrenNumber { path: "/".into() });
    assert_eq!(number, Ok(4));

    let results = vec![Err(ErrorCode::NoNode)];
    let (op, outcomes) = exchange(
        &port,
        client.multi_read(MultiRead::new().get_data("/a")),
        Ok(Reply::MultiRead {
            results: results.clone(),
        }),
    );
    assert!(matches!(&op, Op::MultiRead { ops } if ops.len() == 1));
    assert_eq!(outcomes, Ok(results));

    let (op, config) = exchange(
        &port,
        client.get_config(),
        Ok(Reply::Data { data: None, stat }),
    );
    assert!(matches!(&op, Op::GetData { path, .. } if **path == *CONFIG_NODE));
    assert_eq!(config, Ok((None, stat)));

    let change = Reconfig::new().leave("2").leave("3").from_config(7);
    let (op, refused) = exchange(
        &port,
        client.reconfig(change),
        Err(ErrorCode::ReconfigInProgress),
    );
    let expected = Op::Reconfig {
        joining: None,
        leaving: Some("2,3".into()),
        new_members: None,
        from_config: 7,
    };
    assert_eq!(op, expected);
    assert_eq!(
        refused,
        Err(ClientError::Service(ErrorCode::ReconfigInProgress))
    );
}

#[test]
fn auth_failure_ends_the_session() {
    let (port, client) = attached_client();
    let refused = client.add_auth("digest", "nonsense");
    let (_, outcome) = exchange(&port, refused, Err(ErrorCode::AuthFailed));
    assert_eq!(outcome, Err(ClientError::AuthFailed));
    port.changed(SessionId(1), &SessionChange::AuthFailed);
    assert!(client.state().is_over() && ClientError::AuthFailed.ends_session());
    assert_eq!(client.session(), SessionId::NONE);
    let lost = Outcome::Lost {
        error: ErrorCode::AuthFailed,
        sent: false,
        xid: None,
    };
    let mut next_request = pin!(client.who_am_i());
    assert!(poll(next_request.as_mut()).is_pending());
    port.complete(take_request(&port).0, lost);
    assert_eq!(
        poll(next_request),
        Poll::Ready(Err(ClientError::AuthFailed))
    );
}

#[test]
fn check_watches_maps_no_watcher_to_false() {
    let (port, client) = attached_client();
    let check = || client.check_watches("/a", WatcherType::Data);
    assert_eq!(
        exchange(&port, check(), Ok(Reply::WatchesChecked)).1,
        Ok(true)
    );
    assert_eq!(
        exchange(&port, check(), Err(ErrorCode::NoWatcher)).1,
        Ok(false)
    );
}

fn add_persistent_watch(
    port: &Port,
    client: &Client,
    path: &str,
    mode: AddWatchMode,
) -> WatchStream {
    let added = client.add_watch(path, mode);
    exchange(port, added, Ok(Reply::WatchAdded))
        .1
        .expect("the watch is added")
}

/// Drains a persistent watch. Returns its events and whether the stream has ended.
fn drain_events(persistent: &mut WatchStream) -> (Vec<String>, bool) {
    let mut events = Vec::new();
    loop {
        match poll(pin!(persistent.next())) {
            Poll::Ready(Some(Watched::Fired { event, .. })) => {
                events.push(format!("{:?} {}", event.kind, event.path));
            }
            Poll::Ready(Some(other)) => events.push(format!("{other:?}")),
            Poll::Ready(None) => return (events, true),
            Poll::Pending => return (events, false),
        }
    }
}

#[test]
fn persistent_watch_delivers_until_its_session_ends() {
    let (port, client) = attached_client();
    let mut node = add_persistent_watch(&port, &client, "/a", AddWatchMode::Persistent);
    let mut tree = add_persistent_watch(&port, &client, "/a", AddWatchMode::PersistentRecursive);
    for (kind, path) in [
        (WatchKind::NodeCreated, "/a"),
        (WatchKind::NodeCreated, "/a/b"),
        (WatchKind::NodeChildrenChanged, "/a"),
        (WatchKind::NodeDataChanged, "/ab"),
    ] {
        port.event(Some(Zxid(3)), 1, event(kind, path));
    }
    let node_events = ["NodeCreated /a", "NodeChildrenChanged /a"].map(String::from);
    assert_eq!(drain_events(&mut node), (node_events.to_vec(), false));
    let tree_events = ["NodeCreated /a", "NodeCreated /a/b"].map(String::from);
    assert_eq!(drain_events(&mut tree), (tree_events.to_vec(), false));

    port.changed(SessionId(1), &SessionChange::Disconnected);
    let set_again = SessionChange::WatchesSet {
        relative: Zxid(1),
        zxid: Zxid(5),
        conn: 2,
    };
    port.changed(SessionId(1), &set_again);
    assert_eq!(drain_events(&mut node), (vec!["SetAgain".into()], false));
    port.changed(SessionId(1), &SessionChange::Expired);
    assert_eq!(drain_events(&mut node), (vec!["SessionEnded".into()], true));
}

#[test]
fn removal_ends_only_the_matching_watches() {
    let (port, client) = attached_client();
    let mut node = add_persistent_watch(&port, &client, "/a", AddWatchMode::Persistent);
    let mut tree = add_persistent_watch(&port, &client, "/a", AddWatchMode::PersistentRecursive);
    let mut read = pin!(client.get_data_watch("/a"));
    assert!(poll(read.as_mut()).is_pending());
    let found = Reply::Data {
        data: None,
        stat: Stat::default(),
    };
    reply(&port, take_request(&port).0, Ok(found));
    let Poll::Ready(Ok((_, mut one_time_watch))) = poll(read) else {
        panic!("the read did not complete");
    };

    let removal = client.remove_watches("/a", WatcherType::Persistent);
    exchange(&port, removal, Ok(Reply::WatchesRemoved))
        .1
        .expect("removeWatches succeeds");
    let removed = vec!["PersistentWatchRemoved /a".to_owned()];
    assert_eq!(drain_events(&mut node), (removed, true));
    assert_eq!(drain_events(&mut tree), (vec![], false));
    assert!(poll(Pin::new(&mut one_time_watch)).is_pending());

    // The session emits this event when the removal of a one-time watch succeeds.
    port.event(None, 1, event(WatchKind::DataWatchRemoved, "/a"));
    assert_eq!(
        poll(Pin::new(&mut one_time_watch)),
        Poll::Ready(Watched::Fired {
            zxid: None,
            event: event(WatchKind::DataWatchRemoved, "/a")
        })
    );
    assert_eq!(drain_events(&mut tree), (vec![], false));
}
