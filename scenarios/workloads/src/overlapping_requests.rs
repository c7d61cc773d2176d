//! Workloads with overlapping requests: directories that are deleted while in use, and pipelined
//! requests.

use super::mixed::require_session;
use super::{ANY_VERSION, Actor, SessionOver, unless_session_over};
use std::time::Duration;
use zabsim_client::{Multi, join_all};
use zabsim_types::{Acl, CreateMode, Op, ZPath};

/// All clients concurrently create, watch, fill, empty and delete the same directories.
pub(super) async fn directories(actor: &mut Actor) -> Result<(), SessionOver> {
    let outcome = actor.client.ensure_path("/directories").await;
    unless_session_over(outcome)?;
    while !actor.stopping.is_set() {
        let request = random_directory_op(actor);
        let outcome = actor.client.submit(request).await;
        require_session(&outcome)?;
        actor.think().await;
    }
    Ok(())
}

/// Samples a request. A directory has at most two children, so that it is often empty and can be
/// deleted.
fn random_directory_op(actor: &mut Actor) -> Op {
    let directory = actor.random_path("/directories/d");
    let children = ["a", "b"].map(|name| ZPath::from(format!("{directory}/{name}")));
    let [child, other] = match actor.stream.per_mille(500) {
        true => children,
        false => [children[1].clone(), children[0].clone()],
    };
    let value = actor.unique_value();
    let create = |path, data: String, mode| Op::Create {
        path,
        data: Some(data.into_bytes().into()),
        mode,
        with_stat: false,
        acl: Acl::OPEN,
    };
    let delete = |path| Op::Delete {
        path,
        version: ANY_VERSION,
    };
    match actor.stream.below(14) {
        0..=1 => create(directory, value, CreateMode::Persistent),
        2..=3 => create(child, value, CreateMode::Persistent),
        4 => create(child, value, CreateMode::Ephemeral),
        5..=6 => Op::GetChildren {
            path: directory,
            watch: true,
            with_stat: false,
        },
        7 => Op::Exists {
            path: child,
            watch: true,
        },
        8 => delete(child),
        9 => delete(directory),
        10 => Multi::new()
            .create(directory, value.clone(), CreateMode::Persistent)
            .create(child, value, CreateMode::Persistent)
            .into(),
        11 => Multi::new()
            .create(child, value.clone(), CreateMode::Persistent)
            .create(other, value, CreateMode::Ephemeral)
            .into(),
        12 => Multi::new()
            .delete(child, ANY_VERSION)
            .delete(other, ANY_VERSION)
            .into(),
        _ => Multi::new()
            .delete(child, ANY_VERSION)
            .delete(directory, ANY_VERSION)
            .into(),
    }
}

/// The minimum and maximum number of requests that a client pipelines in one burst.
const BURST_LENGTH: (u64, u64) = (2, 8);

/// Reads and writes registers without waiting for responses. `think` is the time between two
/// requests, not between a response and the next request.
pub(super) async fn pipelined(actor: &mut Actor) -> Result<(), SessionOver> {
    super::data::create_nodes(actor, "/pipelined", "/pipelined/r").await?;
    while !actor.stopping.is_set() {
        let mut send_delay = Duration::ZERO;
        let mut responses = Vec::new();
        for _ in 0..actor.stream.range(BURST_LENGTH) {
            let request = read_or_write(actor);
            let client = actor.client.clone();
            responses.push(async move {
                client.sleep(send_delay).await;
                client.submit(request).await
            });
            send_delay += Duration::from_micros(actor.stream.range(actor.workload.think_us));
        }
        join_all(responses)
            .await
            .iter()
            .try_for_each(require_session)?;
    }
    Ok(())
}

fn read_or_write(actor: &mut Actor) -> Op {
    let path = actor.random_path("/pipelined/r");
    match actor.stream.below(8) {
        0..=1 => Op::Sync {
            path,
            mode: actor.workload.sync,
        },
        2..=3 => Op::SetData {
            path,
            data: Some(actor.unique_value().into_bytes().into()),
            version: ANY_VERSION,
        },
        _ => Op::GetData { path, watch: false },
    }
}
