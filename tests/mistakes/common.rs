//! Correct building blocks that the flawed and the fixed variants share.

pub use std::cell::{Cell, RefCell};
pub use std::collections::BTreeSet;
pub use std::rc::Rc;
pub use std::time::Duration;
pub use zabsim::client::ClientError::{ConnectionLoss, MultiFailed, Service, SessionExpired};
pub use zabsim::client::{Client, ClientError, Multi, select};
pub use zabsim::types::CreateMode::{
    Ephemeral, EphemeralSequential, Persistent, PersistentSequential,
};
pub use zabsim::types::ErrorCode::{BadVersion, NoNode, NodeExists};
pub use zabsim::types::{Stat, SyncMode, Time};
pub use zabsim::{Result, Sim};

/// The result of a ZooKeeper operation.
pub type ZkResult<T = ()> = std::result::Result<T, ClientError>;

/// How long a holder may act after it sent a successful heartbeat. The session timeout is 5 s.
pub const LEASE: Duration = Duration::from_secs(2);

/// The interval between a holder's heartbeats.
pub const HEARTBEAT: Duration = Duration::from_millis(500);

pub async fn sleep_ms(millis: u64) {
    Sim::current().sleep(Duration::from_millis(millis)).await;
}

pub fn now() -> Time {
    Sim::current().now()
}

pub fn elapsed(start: Time) -> Duration {
    Duration::from_micros(now().since(start))
}

/// Starts `count` copies of a process. `main` receives the client and the copy's name.
pub fn start(
    sim: &Sim,
    stem: &str,
    count: u32,
    main: impl AsyncFn(Client, String) -> Result + 'static,
) {
    let main = Rc::new(main);
    for number in 1..=count {
        let (main, name) = (main.clone(), format!("{stem}-{number}"));
        sim.process(name.clone(), move |client| {
            let (main, name) = (main.clone(), name.clone());
            async move { main(client, name).await }
        });
    }
}

/// Calls `step` with 0, 1, 2 and so on in a process, until the faults have ended. A restart retries
/// the interrupted number. Returns the number of steps.
pub async fn produce(sim: &Sim, step: impl AsyncFn(&Client, u64) -> Result + 'static) -> u64 {
    let shared = Rc::new((step, Cell::new(0), Cell::new(false)));
    let captured = shared.clone();
    let producer = sim.process("producer", move |client| {
        let shared = captured.clone();
        async move {
            let (step, next, is_stopping) = &*shared;
            loop {
                step(&client, next.get()).await?;
                next.set(next.get() + 1);
                if is_stopping.get() {
                    return Ok(());
                }
                sleep_ms(400).await;
            }
        }
    });
    sim.after_faults().await;
    shared.2.set(true);
    producer.finished().await;
    shared.1.get()
}

/// Retries `request` after each connection loss.
pub async fn retry<T, F: Future<Output = ZkResult<T>>>(request: impl Fn() -> F) -> ZkResult<T> {
    loop {
        match request().await {
            Err(ConnectionLoss { .. }) => {}
            result => return result,
        }
    }
}

/// Like [`retry`], and opens a new session if the current one has ended.
pub async fn retry_in_any_session<T, F: Future<Output = ZkResult<T>>>(
    client: &Client,
    request: impl Fn() -> F,
) -> ZkResult<T> {
    loop {
        match retry(&request).await {
            Err(error) if error.ends_session() => {
                client.open().await;
            }
            result => return result,
        }
    }
}

/// Commits an empty transaction. Success proves that the session was alive, and later reads see
/// every earlier write.
pub async fn barrier(client: &Client) -> ZkResult {
    client.multi(Multi::new().check("/", -1)).await.map(drop)
}

/// Acts as the holder of `what` for `duration`, after one heartbeat interval. Stops early if the
/// connection breaks, and suspends the work while it has no lease.
///
/// A follower reports session activity only when the leader pings it, so a session can expire just
/// after a successful write. A heartbeat therefore grants a [`LEASE`] only after the next one has
/// succeeded too.
pub async fn hold(client: &Client, what: &str, duration: Duration) {
    let work = async {
        let (began, mut previous, mut _claim) = (now(), None, None);
        while elapsed(began) < duration.saturating_add(HEARTBEAT) {
            let granted = previous.replace(now());
            if barrier(client).await.is_err() {
                return;
            }
            if let Some(left) = granted.and_then(|sent| LEASE.checked_sub(elapsed(sent))) {
                _claim = Some(client.claim_for(what, left));
            }
            Sim::current().sleep(HEARTBEAT).await;
        }
    };
    select(client.until(|state| !state.is_connected()), work).await;
}

/// Whether the client's current session owns the node.
pub fn owns(client: &Client, stat: &Stat) -> bool {
    stat.ephemeral_owner == client.session()
}

/// Waits until the client's session owns the ephemeral node `path`.
pub async fn acquire_node(client: &Client, path: &str) -> ZkResult {
    loop {
        match client.create(path, "", Ephemeral).await {
            Ok(_) => return Ok(()),
            Err(Service(NodeExists) | ConnectionLoss { .. }) => {}
            Err(error) => return Err(error),
        }
        if let (Some(stat), changed) = retry(|| client.exists_watch(path)).await? {
            if owns(client, &stat) {
                return Ok(());
            }
            changed.await;
        }
    }
}

/// Deletes the node that [`acquire_node`] created in the current session.
pub async fn release_node(client: &Client, path: &str) -> ZkResult {
    loop {
        match client.delete(path, -1).await {
            Err(ConnectionLoss { .. }) => {}
            result => return result,
        }
        retry(|| barrier(client)).await?;
        let stat = retry(|| client.exists(path)).await?;
        if !stat.is_some_and(|stat| owns(client, &stat)) {
            return Ok(());
        }
    }
}

/// Deletes a node whose path is never reused, if it exists.
pub async fn remove(client: &Client, path: &str) -> ZkResult {
    match retry(|| client.delete(path, -1)).await {
        Err(Service(NoNode)) => Ok(()),
        result => result,
    }
}

/// Returns the sequence number at the end of a node's name or path.
pub fn sequence(name: &str) -> u64 {
    name[name.len() - 10..].parse().expect("a sequence number")
}

/// Returns the names of the sequential children of `parent`, oldest first.
pub async fn list(client: &Client, parent: &str) -> ZkResult<Vec<String>> {
    let names = retry(|| client.get_children(parent)).await?;
    let mut names = Vec::from_iter(names.iter().map(|name| name.to_string()));
    names.sort_by_key(|name| sequence(name));
    Ok(names)
}

/// Returns the path of the child of `/lock` that this session created, if any.
pub async fn find_contender(client: &Client) -> ZkResult<Option<String>> {
    let prefix = format!("{}-", client.session().0);
    barrier(client).await?;
    let names = client.get_children("/lock").await?;
    let own = names.iter().find(|name| name.starts_with(&prefix));
    Ok(own.map(|name| format!("/lock/{name}")))
}

/// Creates exactly one sequential child of `/lock`, and returns its path.
pub async fn add_contender(client: &Client) -> ZkResult<String> {
    let prefix = format!("/lock/{}-", client.session().0);
    loop {
        match client.create(&*prefix, "", EphemeralSequential).await {
            Err(ConnectionLoss { .. }) => {}
            result => return result.map(|path| path.to_string()),
        }
        if let Some(path) = retry(|| find_contender(client)).await? {
            return Ok(path);
        }
    }
}

/// Returns the path of the child of `/lock` that directly precedes `own`, if any.
pub async fn predecessor(client: &Client, own: &str) -> ZkResult<Option<String>> {
    let names = list(client, "/lock").await?;
    let name = names.iter().rfind(|name| sequence(name) < sequence(own));
    Ok(name.map(|name| format!("/lock/{name}")))
}

/// Waits until `path` is absent or changes, or the session ends.
pub async fn wait_for_change(client: &Client, path: &str) -> ZkResult {
    if let (Some(_), changed) = retry(|| client.exists_watch(path)).await? {
        changed.await;
    }
    Ok(())
}

/// Waits until `own` is the first child of `/lock`.
pub async fn wait_until_first(client: &Client, own: &str) -> ZkResult {
    while let Some(path) = predecessor(client, own).await? {
        wait_for_change(client, &path).await?;
    }
    Ok(())
}

/// Creates the persistent nodes `paths` with a client that faults spare.
pub async fn prepare(sim: &Sim, paths: &[&str]) -> Result {
    let client = sim.client().await;
    for path in paths {
        client.open().await;
        retry_in_any_session(&client, || client.ensure_path(path)).await?;
    }
    // The session expires if the close is lost.
    let _ = client.close().await;
    Ok(())
}

/// The parents of pending jobs, of deduplication markers and of results.
pub const QUEUE_PATHS: &[&str] = &["/queue", "/sent", "/done"];

/// Returns the job number in the name of a queue item.
pub fn job_of(name: &str) -> u64 {
    let (job, _) = name.split_once('-').expect("a job prefix");
    job.parse().expect("a job number")
}

/// Adds `job` to `/queue` unless an earlier call has added it.
pub async fn publish(client: &Client, job: u64) -> Result {
    let multi = Multi::new()
        .create(format!("/sent/{job}"), "", Persistent)
        .create(format!("/queue/{job}-"), "", PersistentSequential);
    match retry(|| client.multi(multi.clone())).await {
        Err(MultiFailed { errors }) if errors[0] == NodeExists => Ok(()),
        result => Ok(result.map(drop)?),
    }
}

/// Atomically moves an item from `/queue` to `/done`, unless it has already been moved.
pub async fn complete(client: &Client, name: &str) -> ZkResult {
    let multi = Multi::new().delete(format!("/queue/{name}"), -1).create(
        format!("/done/{name}"),
        "",
        Persistent,
    );
    match retry(|| client.multi(multi.clone())).await {
        Err(MultiFailed { errors }) if errors[0] == NoNode => Ok(()),
        result => result.map(drop),
    }
}

/// Asserts that `/done` has each job below `count` exactly once, after up to 60 s of draining.
pub async fn assert_done_once(sim: &Sim, count: u64) -> Result {
    let (client, began) = (sim.connect().await, now());
    let mut jobs = Vec::new();
    while elapsed(began) < Duration::from_secs(60) {
        retry(|| barrier(&client)).await?;
        let is_drained = list(&client, "/queue").await?.is_empty();
        let names = list(&client, "/done").await?;
        jobs = names.iter().map(|name| job_of(name)).collect();
        if is_drained && jobs.len() as u64 >= count {
            break;
        }
        sleep_ms(1_000).await;
    }
    let results = |job: u64| jobs.iter().filter(|done| **done == job).count();
    for job in 0..count {
        assert_eq!(results(job), 1, "the number of results of job {job}");
    }
    Ok(())
}

/// Returns the value and the version of `/counter`. Empty data means 0.
pub async fn read_counter(client: &Client) -> Result<(i64, i32)> {
    let (data, stat) = retry(|| client.get_data("/counter")).await?;
    let value = match data.as_deref() {
        None | Some([]) => 0,
        Some(bytes) => std::str::from_utf8(bytes)?.parse()?,
    };
    Ok((value, stat.version))
}
