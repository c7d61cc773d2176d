//! Tests the `zookeeper-client` crate against the servers in `ZOOKEEPER_HOSTS`, which has the form
//! `host:port,host:port`.

use std::time::Duration;
use zookeeper_client::{
    Acls, AddWatchMode, Client, CreateMode, Error, EventType, LockOptions, LockPrefix,
};

fn hosts() -> String {
    std::env::var("ZOOKEEPER_HOSTS")
        .expect("ZOOKEEPER_HOSTS names the servers: host:port,host:port")
}

async fn connect() -> Client {
    let connector = Client::connector().with_session_timeout(Duration::from_secs(10));
    connector
        .connect(&hosts())
        .await
        .expect("the client connects")
}

#[tokio::test]
async fn watches_report_another_clients_writes() {
    let (writer, reader) = (connect().await, connect().await);
    let open = CreateMode::Persistent.with_acls(Acls::anyone_all());
    writer
        .create("/watched", b"old", &open)
        .await
        .expect("the node is created");
    reader.sync("/watched").await.expect("there is a leader");
    let (data, stat, watcher) = reader
        .get_and_watch_data("/watched")
        .await
        .expect("the node exists");
    assert_eq!((&data[..], stat.version), (&b"old"[..], 0));
    let mut recursive_watcher = reader
        .watch("/watched", AddWatchMode::PersistentRecursive)
        .await
        .expect("addWatch succeeds");

    let changed = writer
        .set_data("/watched", b"new", Some(0))
        .await
        .expect("the version matches");
    let event = watcher.changed().await;
    assert_eq!(event.event_type, EventType::NodeDataChanged);
    assert_eq!(event.zxid, changed.mzxid);
    let (data, seen) = reader.get_data("/watched").await.expect("the node exists");
    assert_eq!((&data[..], seen), (&b"new"[..], changed));
    writer
        .delete("/watched", None)
        .await
        .expect("the node exists");
    assert_eq!(
        recursive_watcher.changed().await.event_type,
        EventType::NodeDataChanged
    );
    assert_eq!(
        recursive_watcher.changed().await.event_type,
        EventType::NodeDeleted
    );
}

#[tokio::test]
async fn a_failed_multi_rolls_back_and_reports_the_index() {
    let client = connect().await;
    let open = CreateMode::Persistent.with_acls(Acls::anyone_all());
    let mut writer = client.new_multi_writer();
    writer
        .add_create("/multi", b"", &open)
        .expect("the path is valid");
    writer
        .add_delete("/absent", None)
        .expect("the path is valid");
    let failed = writer.commit().await.expect_err("the second part fails");
    assert!(failed.to_string().contains('1'), "{failed}");
    assert_eq!(client.check_stat("/multi").await, Ok(None));
    let absent = client
        .get_data("/multi")
        .await
        .expect_err("the create was rolled back");
    assert_eq!(absent, Error::NoNode);
}

#[tokio::test]
async fn a_session_reattaches_and_its_end_deletes_ephemerals() {
    let (owner, other) = (connect().await, connect().await);
    let ephemeral = CreateMode::Ephemeral.with_acls(Acls::anyone_all());
    owner
        .create("/mine", b"", &ephemeral)
        .await
        .expect("the node is created");
    let session = owner.session().clone();
    let id = session.id();
    let reattached = Client::connector()
        .with_session(session)
        .connect(&hosts())
        .await;
    let reattached = reattached.expect("the session reattaches");
    assert_eq!(reattached.session_id(), id);
    assert_eq!(
        reattached
            .list_ephemerals("/")
            .await
            .expect("getEphemerals succeeds"),
        ["/mine"]
    );

    other.sync("/mine").await.expect("there is a leader");
    let (_, watcher) = other
        .check_and_watch_stat("/mine")
        .await
        .expect("exists succeeds");
    drop((reattached, owner));
    let event = tokio::time::timeout(Duration::from_secs(30), watcher.changed()).await;
    assert_eq!(
        event.expect("the session ends").event_type,
        EventType::NodeDeleted
    );
}

#[tokio::test]
async fn a_lock_has_one_holder_at_a_time() {
    let (one, two) = (connect().await, connect().await);
    let options = || {
        let open = CreateMode::Persistent.with_acls(Acls::anyone_all());
        let options = LockOptions::new(Acls::anyone_all()).with_ancestor_options(open);
        options.expect("ancestors are persistent")
    };
    let prefix = || LockPrefix::new_curator("/locks", "l-").expect("the path is valid");
    let held = one
        .lock(prefix(), b"one", options())
        .await
        .expect("the lock is free");
    let waiting = two.lock(prefix(), b"two", options());
    tokio::pin!(waiting);
    let early = tokio::time::timeout(Duration::from_millis(300), &mut waiting).await;
    assert!(early.is_err(), "both clients hold the lock");
    drop(held);
    waiting.await.expect("the lock was released");
}
