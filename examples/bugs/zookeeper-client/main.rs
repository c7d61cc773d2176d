//! A service that updates two settings in one transaction under a lock, and watches them.
//!
//! Usage: zookeeper-client-workload SERVERS
//!
//! The process exits when its session ends or it cannot get the lock. A line that starts with
//! "violation:" reports a broken guarantee.

use std::time::Duration;

use tokio::time::{sleep, timeout};
#[cfg(feature = "v0_10_1")]
use v0_10_1 as zk;
#[cfg(feature = "v0_11_1")]
use v0_11_1 as zk;
use zk::{Acls, Client, CreateMode, Error, LockPrefix};

const SETTINGS: [&str; 2] = ["/host", "/port"];
const LOCK_DEADLINE: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Repeats `activity` until the session ends.
async fn repeat(client: &Client, mut activity: impl AsyncFnMut() -> Result<(), Error>) {
    while !client.state().is_terminated() {
        if let Err(error) = activity().await {
            println!("retrying after: {error}");
            sleep(POLL_INTERVAL).await;
        }
    }
}

async fn update(client: &Client) -> Result<(), Error> {
    sleep(Duration::from_secs(5)).await;
    let prefix = LockPrefix::new_curator("/lock", "lock-")?;
    let Ok(lock) = timeout(LOCK_DEADLINE, client.lock(prefix, b"", Acls::anyone_all())).await
    else {
        eprintln!("error: timed out waiting for the lock");
        std::process::exit(1);
    };
    let _lock = lock?;
    println!("has the lock");
    sleep(Duration::from_secs(3)).await;
    println!("releases the lock");
    let mut transaction = client.new_multi_writer();
    for path in SETTINGS {
        transaction.add_set_data(path, client.session_id().to_string().as_bytes(), None)?;
    }
    transaction.commit().await?;
    Ok(())
}

/// Checks that reads are monotonic. `newest` is the highest version that the session has read.
fn observe(newest: &mut i32, version: i32) {
    if version < *newest {
        println!("violation: the session read version {version} after version {newest}");
    }
    *newest = version.max(*newest);
}

/// Waits for the next change, and checks that the watch fires before a read returns the change.
async fn watch(client: &Client, path: &str, newest: &mut i32) -> Result<(), Error> {
    let (_, watched, watcher) = client.get_and_watch_data(path).await?;
    observe(newest, watched.version);
    let mut changed = Box::pin(watcher.changed());
    let mut version = watched.version;
    while timeout(POLL_INTERVAL, &mut changed).await.is_err() {
        if version > watched.version {
            println!("violation: a watch missed a change of {path}");
            break;
        }
        if let Ok((_, stat)) = client.get_data(path).await {
            version = stat.version;
            observe(newest, version);
        }
    }
    Ok(())
}

async fn follow(client: &Client, path: &str) {
    let mut newest = 0;
    repeat(client, async || watch(client, path, &mut newest).await).await;
}

#[tokio::main(flavor = "current_thread")]
async fn main() -> Result<(), Error> {
    let servers = std::env::args().nth(1).expect("missing argument: SERVERS");
    let client = Client::connect(&servers).await?;
    let persistent = CreateMode::Persistent.with_acls(Acls::anyone_all());
    for path in SETTINGS.into_iter().chain(["/lock"]) {
        match client.create(path, b"", &persistent).await {
            Ok(_) | Err(Error::NodeExists) => {}
            Err(error) => return Err(error),
        }
    }
    tokio::select! {
        () = repeat(&client, async || update(&client).await) => {}
        () = follow(&client, SETTINGS[0]) => {}
        () = follow(&client, SETTINGS[1]) => {}
    }
    Err(Error::SessionExpired)
}
