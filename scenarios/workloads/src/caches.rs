//! Workloads for the caching recipes: configurations, tree views and group membership. A client
//! keeps its cache across sessions, so it must cope with a new local session that connects to a
//! lagging server.

use super::applications::discovery::SharedProcessState;
use super::applications::superset::Database;
use super::cache_listener::Cache;
use super::{ANY_VERSION, Actor, SessionOver, unless_session_over};
use std::sync::Mutex;
use std::time::Duration;
use zabsim_client::recipes::group::{GroupMembership, Members};
use zabsim_client::recipes::node_cache::{self, NodeCache};
use zabsim_client::recipes::tree_cache::TreeCache;
use zabsim_client::{ClientError, Either, select};
use zabsim_types::CreateMode;

/// A client's caches, each created on first use.
#[derive(Default)]
pub(super) struct Caches {
    config: Option<NodeCache>,
    view: Option<TreeCache>,
    members: Option<Members>,
    /// The `superset` database. The mutex is needed because a SQLite connection is not `Sync`.
    pub(super) database: Mutex<Option<Database>>,
    /// The state of the `discovery` process.
    pub(super) discovery: SharedProcessState,
}

/// How long a client waits for a change before it refreshes its cache.
const WAIT_TIMEOUT: Duration = Duration::from_secs(1);

/// Waits for a change, or refreshes after a timeout, and then pauses.
async fn wait_for_change(actor: &mut Actor, cache: &mut impl Cache) -> Result<(), SessionOver> {
    let outcome = match select(cache.changed(), actor.deadline(WAIT_TIMEOUT)).await {
        Either::First(outcome) => outcome,
        Either::Second(()) => cache.refresh().await,
    };
    unless_session_over(outcome)?;
    actor.think().await;
    Ok(())
}

/// Follows changes until the stop signal, occasionally closing the session, and then refreshes once
/// more.
async fn follow_until_stop(actor: &mut Actor, cache: &mut impl Cache) -> Result<(), SessionOver> {
    while !actor.stopping.is_set() {
        wait_for_change(actor, cache).await?;
        if actor.stream.per_mille(100) {
            // The workload treats the session as ended whether or not the close succeeds.
            let _: Result<(), ClientError> = actor.client.close().await;
            return Err(SessionOver);
        }
    }
    let outcome = cache.refresh().await;
    unless_session_over(outcome)?;
    Ok(())
}

/// One client in three writes and occasionally deletes configurations. Each of the other clients
/// watches one configuration.
pub(super) async fn settings(actor: &mut Actor) -> Result<(), SessionOver> {
    if !actor.client_number.is_multiple_of(3) {
        let path = actor.numbered_path("/settings/s", actor.client_number % actor.workload.keys);
        let config = actor.caches.config.take();
        let mut config = config.unwrap_or_else(|| NodeCache::new(&actor.client, path));
        let outcome = follow_until_stop(actor, &mut config).await;
        actor.caches.config = Some(config);
        return outcome;
    }
    while !actor.stopping.is_set() {
        let path = actor.random_path("/settings/s");
        let value = actor.unique_value();
        let outcome = match actor.stream.per_mille(100) {
            true => actor.client.delete(path, ANY_VERSION).await,
            false => node_cache::set(&actor.client, path, value).await,
        };
        unless_session_over(outcome)?;
        actor.think().await;
    }
    Ok(())
}

/// The depth of the cached tree.
const MIRROR_DEPTH: u32 = 2;

/// One client in three creates, changes and deletes nodes. The others cache the tree.
pub(super) async fn mirror(actor: &mut Actor) -> Result<(), SessionOver> {
    if !actor.client_number.is_multiple_of(3) {
        let view = actor.caches.view.take();
        let mut view =
            view.unwrap_or_else(|| TreeCache::new(&actor.client, "/mirrored", MIRROR_DEPTH));
        let outcome = follow_until_stop(actor, &mut view).await;
        actor.caches.view = Some(view);
        return outcome;
    }
    let outcome = actor.client.ensure_path("/mirrored").await;
    unless_session_over(outcome)?;
    while !actor.stopping.is_set() {
        let mut path = actor.random_path("/mirrored/n").to_string();
        if actor.stream.per_mille(500) {
            path.push_str("/child");
        }
        let value = actor.unique_value();
        let outcome = match actor.stream.below(4) {
            0 => actor.client.delete(path, ANY_VERSION).await,
            1 => actor
                .client
                .set_data(path, value, ANY_VERSION)
                .await
                .map(drop),
            2 => {
                let created = actor.client.create(path, value, CreateMode::Ephemeral);
                created.await.map(drop)
            }
            _ => {
                let created = actor.client.create(path, value, CreateMode::Persistent);
                created.await.map(drop)
            }
        };
        unless_session_over(outcome)?;
        actor.think().await;
    }
    Ok(())
}

/// The number of keys that are routed to the members of a group.
const ROUTING_KEY_COUNT: u64 = 8;

/// Clients join and leave a group, and route keys to its members.
pub(super) async fn group(actor: &mut Actor) -> Result<(), SessionOver> {
    let path = actor.path("/groups/g");
    let group = GroupMembership::new(&actor.client, path);
    let members = actor.caches.members.take();
    let mut members = members.unwrap_or_else(|| group.members());
    let outcome = join_and_route(actor, &group, &mut members).await;
    actor.caches.members = Some(members);
    outcome
}

/// Repeatedly joins the group, routes keys to its members and leaves, until the stop signal.
async fn join_and_route(
    actor: &mut Actor,
    group: &GroupMembership,
    members: &mut Members,
) -> Result<(), SessionOver> {
    let name = format!("worker-{}", actor.client_number);
    while !actor.stopping.is_set() {
        let outcome = group.join(&name, "ready").await;
        let Some(member) = unless_session_over(outcome)? else {
            continue;
        };
        while !actor.stopping.is_set() && actor.stream.per_mille(800) {
            wait_for_change(actor, members).await?;
            for key in 0..ROUTING_KEY_COUNT {
                members.route(key);
            }
            if actor.stream.per_mille(200) {
                let value = actor.unique_value();
                let outcome = member.set_data(value).await;
                unless_session_over(outcome)?;
            }
        }
        if actor.stream.per_mille(500) {
            let outcome = member.leave().await;
            unless_session_over(outcome)?;
        }
        actor.think().await;
    }
    follow_until_stop(actor, members).await
}
