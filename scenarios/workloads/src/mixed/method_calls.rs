//! Issues a request through the client's method for its operation, instead of `Client::submit`. At
//! random, the client may cancel the request, retry it after a connection loss, or wait for the
//! events of its watch.

use super::{WATCHER_TYPES, require_session};
use crate::{Actor, SessionOver, unless_session_over};
use std::time::Duration;
use zabsim_client::{
    Client, ClientError, Either, Multi, MultiRead, Watch, WatchStream, Watched, select,
};
use zabsim_types::{Op, SyncMode, ZPath};

/// The maximum number of times that one request is sent. Sending it to set its watch again counts
/// too.
const ATTEMPTS_MAX: u32 = 3;
/// How long a client waits for a response, unless [`Actor::timeout`] picks a short timeout.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(30);
/// How long a client waits for a watch to fire, unless [`Actor::timeout`] picks a short timeout.
const WATCH_TIMEOUT: Duration = Duration::from_millis(500);

/// The watch that a successful request has set, if any.
enum Subscription {
    None,
    OneTime(Watch),
    Persistent(WatchStream, ZPath),
}

/// Issues `op`, and reacts to its result. Fails if the session has ended.
pub(super) async fn issue(actor: &mut Actor, op: Op) -> Result<(), SessionOver> {
    let client = actor.client.clone();
    for _ in 0..ATTEMPTS_MAX {
        let timeout = actor.deadline(RESPONSE_TIMEOUT);
        let repeats = match select(call_method(&client, op.clone()), timeout).await {
            Either::First(Some(Ok(subscription))) => follow(actor, subscription).await?,
            Either::First(Some(Err(error))) => should_retry(actor, error).await?,
            Either::First(None) => return require_session(&client.submit(op).await),
            Either::Second(()) => false,
        };
        if !repeats {
            break;
        }
    }
    Ok(())
}

/// Decides whether to send a failed request again.
async fn should_retry(actor: &mut Actor, error: ClientError) -> Result<bool, SessionOver> {
    if !matches!(error, ClientError::ConnectionLoss { .. }) {
        return unless_session_over::<()>(Err(error)).map(|_| false);
    }
    Ok(match actor.stream.below(4) {
        0 => false,
        1 => !error.is_ambiguous(),
        // After a quorum sync, the lost request has either taken effect or never will.
        2 => {
            let synced = actor.client.sync("/", SyncMode::Quorum).await;
            unless_session_over(synced)?.is_some()
        }
        _ => true,
    })
}

/// Waits for a watch's events for a while. Returns whether to set the watch again.
async fn follow(actor: &mut Actor, subscription: Subscription) -> Result<bool, SessionOver> {
    match subscription {
        Subscription::None => Ok(false),
        Subscription::OneTime(watch) => match select(watch, actor.deadline(WATCH_TIMEOUT)).await {
            Either::First(Watched::SessionEnded) => Err(SessionOver),
            Either::First(_) => Ok(actor.stream.per_mille(500)),
            Either::Second(()) => Ok(false),
        },
        Subscription::Persistent(mut events, path) => {
            read_events(actor, &mut events).await;
            if actor.stream.per_mille(500) {
                let kind = *actor.stream.pick(&WATCHER_TYPES);
                let removed = actor.client.remove_watches(path, kind).await;
                unless_session_over(removed)?;
                read_events(actor, &mut events).await;
            }
            Ok(false)
        }
    }
}

/// Reads a persistent watch's events until they end or the client times out.
async fn read_events(actor: &mut Actor, events: &mut WatchStream) {
    let read_all = async { while events.next().await.is_some() {} };
    select(read_all, actor.deadline(WATCH_TIMEOUT)).await;
}

/// Calls the client's method for `op`. Returns `None`, without sending anything, if no method can
/// express `op`.
async fn call_method(client: &Client, op: Op) -> Option<Result<Subscription, ClientError>> {
    fn done<T>(_: T) -> Subscription {
        Subscription::None
    }
    fn watched<T>((_, watch): (T, Watch)) -> Subscription {
        Subscription::OneTime(watch)
    }
    Some(match op {
        Op::Create {
            path,
            data,
            mode,
            with_stat,
            acl,
        } => match with_stat && acl.is_open() {
            true => client.create_stat(path, data?, mode).await.map(done),
            false => client.create_acl(path, data?, mode, acl).await.map(done),
        },
        Op::Delete { path, version } => client.delete(path, version).await.map(done),
        Op::SetData {
            path,
            data,
            version,
        } => client.set_data(path, data?, version).await.map(done),
        Op::GetData { path, watch: true } => client.get_data_watch(path).await.map(watched),
        Op::GetData { path, .. } => client.get_data(path).await.map(done),
        Op::Exists { path, watch: true } => client.exists_watch(path).await.map(watched),
        Op::Exists { path, .. } => client.exists(path).await.map(done),
        Op::GetChildren {
            path,
            watch,
            with_stat,
        } => match (watch, with_stat) {
            (true, _) => client.get_children_watch(path).await.map(watched),
            (false, true) => client.get_children_stat(path).await.map(done),
            (false, false) => client.get_children(path).await.map(done),
        },
        Op::Sync { path, mode } => client.sync(path, mode).await.map(done),
        Op::Multi { ops } => {
            let multi = ops.into_iter().try_fold(Multi::new(), add_write)?;
            client.multi(multi).await.map(done)
        }
        Op::MultiRead { ops } => {
            let reads = ops.into_iter().try_fold(MultiRead::new(), add_read)?;
            client.multi_read(reads).await.map(done)
        }
        Op::GetAcl { path } => client.get_acl(path).await.map(done),
        Op::SetAcl { path, acl, version } => client.set_acl(path, acl, version).await.map(done),
        Op::WhoAmI => client.who_am_i().await.map(done),
        Op::AddWatch { path, mode } => {
            let events = client.add_watch(path.clone(), mode).await;
            events.map(|events| Subscription::Persistent(events, path))
        }
        Op::RemoveWatches { path, kind } => client.remove_watches(path, kind).await.map(done),
        Op::CheckWatches { path, kind } => client.check_watches(path, kind).await.map(done),
        Op::GetEphemerals { prefix } => client.get_ephemerals(prefix).await.map(done),
        Op::GetAllChildrenNumber { path } => client.get_all_children_number(path).await.map(done),
        _ => return None,
    })
}

/// Adds `op` to `multi`, or returns `None` if the builder cannot express it.
fn add_write(multi: Multi, op: Op) -> Option<Multi> {
    Some(match op {
        Op::Create {
            path,
            data,
            mode,
            acl,
            ..
        } => multi.create_acl(path, data?, mode, acl),
        Op::Delete { path, version } => multi.delete(path, version),
        Op::SetData {
            path,
            data,
            version,
        } => multi.set_data(path, data?, version),
        Op::Check { path, version } => multi.check(path, version),
        _ => return None,
    })
}

/// Adds `op` to `reads`, or returns `None` if the builder cannot express it.
fn add_read(reads: MultiRead, op: Op) -> Option<MultiRead> {
    match op {
        Op::GetData { path, watch: false } => Some(reads.get_data(path)),
        Op::GetChildren {
            path, watch: false, ..
        } => Some(reads.get_children(path)),
        _ => None,
    }
}
