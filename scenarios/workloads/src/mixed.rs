//! A workload that issues every client operation on a few shared nodes. It never reconfigures.
//!
//! Under `/mixed`, `k…` are plain nodes, `c…` are containers that sometimes have a child, `t…` have
//! a TTL, `a…` have access control lists, and `seq` holds sequential nodes.

mod edge_cases;
mod method_calls;

use super::{ANY_VERSION, Actor, SessionOver, unless_session_over};
use zabsim_client::{Multi, MultiRead, Outcome, join_all};
use zabsim_types::{
    Acl, AclEntry, AddWatchMode, CreateMode, ErrorCode, Id, Op, OpKind, Perms, SyncMode,
    WatcherType, ZPath,
};

/// The operations of the `mixed` workload, by their names in scenario files.
pub const MIXED: &[(&str, OpKind)] = &[
    ("create", OpKind::Create),
    ("delete", OpKind::Delete),
    ("set", OpKind::SetData),
    ("get", OpKind::GetData),
    ("exists", OpKind::Exists),
    ("children", OpKind::GetChildren),
    ("sync", OpKind::Sync),
    ("multi", OpKind::Multi),
    ("get_acl", OpKind::GetAcl),
    ("set_acl", OpKind::SetAcl),
    ("who_am_i", OpKind::WhoAmI),
    ("add_watch", OpKind::AddWatch),
    ("remove_watches", OpKind::RemoveWatches),
    ("check_watches", OpKind::CheckWatches),
    ("multi_read", OpKind::MultiRead),
    ("ephemerals", OpKind::GetEphemerals),
    ("all_children_number", OpKind::GetAllChildrenNumber),
    ("check", OpKind::Check),
    ("add_auth", OpKind::AddAuth),
];

/// The number of children of `/mixed/seq` that remain after it is trimmed.
const SEQUENCE_LENGTH: usize = 8;
/// The number of distinct identities. It is small so that clients share them.
const USER_COUNT: u64 = 3;

/// Issues random operations until the stop signal.
pub(super) async fn mixed(actor: &mut Actor) -> Result<(), SessionOver> {
    for directory in ["/mixed", "/mixed/seq"] {
        let outcome = actor.client.ensure_path(directory).await;
        unless_session_over(outcome)?;
    }
    while !actor.stopping.is_set() {
        if actor.stream.per_mille(150) && actor.workload.ops != [OpKind::AddAuth] {
            send_burst(actor).await?;
        } else if actor.stream.per_mille(20) && is_allowed(actor, OpKind::AddAuth)
            || actor.workload.ops == [OpKind::AddAuth]
        {
            authenticate(actor).await?;
        } else {
            let op = random_allowed_op(actor);
            match actor.varies(600) {
                true => method_calls::issue(actor, op).await?,
                false => require_session(&actor.client.submit(op).await)?,
            }
        }
        // Only clients that create sequential nodes trim them.
        if is_allowed(actor, OpKind::Create) && actor.stream.per_mille(80) {
            shorten_sequence(actor).await?;
        }
        actor.think().await;
    }
    Ok(())
}

/// Pipelines several requests, whose responses arrive in order.
async fn send_burst(actor: &mut Actor) -> Result<(), SessionOver> {
    let length = actor.stream.range((2, 4));
    let calls: Vec<_> = (0..length)
        .map(|_| {
            let op = random_allowed_op(actor);
            actor.client.submit(op)
        })
        .collect();
    join_all(calls).await.iter().try_for_each(require_session)
}

/// Authenticates with no other request in flight, because ZooKeeper does not specify whether
/// concurrent requests have the new identity. An unknown scheme ends the session, so it is used
/// rarely.
async fn authenticate(actor: &mut Actor) -> Result<(), SessionOver> {
    let scheme = match actor.stream.per_mille(50) {
        true => "bogus",
        false if actor.varies(200) => "ip",
        false => "digest",
    };
    let user = actor.stream.below(USER_COUNT);
    let outcome = actor
        .client
        .add_auth(scheme, format!("u{user}:secret"))
        .await;
    unless_session_over(outcome).map(|_| ())
}

/// Fails if `outcome` shows that the session has ended.
pub(super) fn require_session(outcome: &Outcome) -> Result<(), SessionOver> {
    match outcome {
        Outcome::Lost {
            error: ErrorCode::SessionExpired | ErrorCode::AuthFailed,
            ..
        } => Err(SessionOver),
        _ => Ok(()),
    }
}

/// Samples operations until one is allowed and the servers' release supports it. If the release
/// supports no allowed kind, the scenario must want the rejections. This ends quickly, because the
/// rarest kind occurs once in a few hundred samples.
fn random_allowed_op(actor: &mut Actor) -> Op {
    let release = actor.release.filter(|release| {
        let mut kinds = MIXED.iter().map(|(_, kind, ..)| *kind);
        kinds.any(|kind| {
            kind != OpKind::AddAuth && is_allowed(actor, kind) && release.supports_kind(kind)
        })
    });
    loop {
        let op = random_op(actor);
        if is_allowed(actor, op.kind()) && release.is_none_or(|release| release.supports(&op)) {
            return op;
        }
    }
}

/// Whether the workload's `ops` setting permits operations of this kind.
fn is_allowed(actor: &Actor, kind: OpKind) -> bool {
    let allowed = &actor.workload.ops;
    allowed.is_empty() || allowed.contains(&kind)
}

fn random_op(actor: &mut Actor) -> Op {
    if actor.varies(150) {
        return edge_cases::random_op(actor);
    }
    match actor.stream.below(100) {
        0..66 => plain_op(actor),
        66..74 => container_or_ttl_op(actor),
        74..86 => acl_op(actor),
        86..94 => watch_op(actor),
        94..99 => aggregate_read_op(actor),
        _ => standalone_check(actor),
    }
}

/// Returns a standalone `check`, which servers normally accept only inside a multi.
fn standalone_check(actor: &mut Actor) -> Op {
    let path = actor.random_path(PLAIN_PREFIX);
    Op::Check {
        path,
        version: random_version(actor),
    }
}

/// The path prefix of plain nodes.
const PLAIN_PREFIX: &str = "/mixed/k";
/// The path prefix of nodes with restrictive ACLs.
const ACL_PREFIX: &str = "/mixed/a";
/// The path prefix of container nodes.
const CONTAINER_PREFIX: &str = "/mixed/c";
/// The path prefix of TTL nodes.
const TTL_PREFIX: &str = "/mixed/t";

/// Samples an expected version. It is usually [`ANY_VERSION`].
fn random_version(actor: &mut Actor) -> i32 {
    match actor.stream.per_mille(800) {
        true => ANY_VERSION,
        false => actor.stream.below(4) as i32,
    }
}

/// Samples an operation on plain or sequential nodes.
fn plain_op(actor: &mut Actor) -> Op {
    let path = actor.random_path(PLAIN_PREFIX);
    let watch = actor.stream.per_mille(300);
    let version = random_version(actor);
    let with_stat = actor.stream.per_mille(200);
    match actor.stream.below(20) {
        0..=2 => create_op(actor, path, CreateMode::Persistent),
        3 => create_op(actor, path, CreateMode::Ephemeral),
        4 => {
            let path = actor.path("/mixed/seq/p-");
            create_op(actor, path, CreateMode::PersistentSequential)
        }
        5 => {
            let path = actor.path("/mixed/seq/e-");
            create_op(actor, path, CreateMode::EphemeralSequential)
        }
        6 => Op::Delete { path, version },
        7..=10 => set_data_op(actor, path, version),
        11..=13 => Op::GetData { path, watch },
        14 => Op::Exists { path, watch },
        15 => Op::GetChildren {
            path: actor.path("/mixed"),
            watch,
            with_stat,
        },
        16 => Op::GetChildren {
            path: actor.path("/mixed/seq"),
            watch,
            with_stat,
        },
        17 => {
            let mode = match actor.stream.per_mille(300) {
                true => SyncMode::Leader,
                false => actor.workload.sync,
            };
            Op::Sync { path, mode }
        }
        _ => random_multi(actor, path, version),
    }
}

/// Returns a create whose ACL allows everything. Half of these ACLs are unique.
fn create_op(actor: &mut Actor, path: ZPath, mode: CreateMode) -> Op {
    let acl = match actor.stream.per_mille(500) {
        true => unique_acl(actor),
        false => Acl::OPEN,
    };
    create_op_with_acl(actor, path, mode, acl)
}

/// Returns a create with a unique value.
fn create_op_with_acl(actor: &mut Actor, path: ZPath, mode: CreateMode, acl: Acl) -> Op {
    Op::Create {
        path,
        data: Some(actor.unique_value().into_bytes().into()),
        mode,
        with_stat: actor.stream.per_mille(200) || mode.replies_with_stat(),
        acl,
    }
}

fn set_data_op(actor: &mut Actor, path: ZPath, version: i32) -> Op {
    Op::SetData {
        path,
        data: Some(actor.unique_value().into_bytes().into()),
        version,
    }
}

/// Samples a multi that involves `path`. Some of these multis require the node to have `version`.
fn random_multi(actor: &mut Actor, path: ZPath, version: i32) -> Op {
    if actor.varies(600) {
        return composed_multi(actor, path);
    }
    let other = actor.random_path(PLAIN_PREFIX);
    let sequential_prefix = actor.path("/mixed/seq/m-");
    let (value, other_value) = (actor.unique_value(), actor.unique_value());
    let multi = match actor.stream.below(4) {
        0 => Multi::new()
            .check(path.clone(), version)
            .set_data(path, value, ANY_VERSION)
            .set_data(other, other_value, ANY_VERSION),
        1 => Multi::new()
            .create(path, value, CreateMode::Persistent)
            .set_data(other, other_value, ANY_VERSION),
        2 => Multi::new()
            .delete(path.clone(), version)
            .create(path, value, CreateMode::Persistent),
        _ => Multi::new()
            .create(sequential_prefix, value, CreateMode::PersistentSequential)
            .set_data(path, other_value, version),
    };
    multi.into()
}

/// Samples a multi of two to six random operations. Each operation usually keeps the path of the
/// previous one, starting with `path`. This tests that an operation sees the effects of the earlier
/// ones, and that its failure undoes those effects.
fn composed_multi(actor: &mut Actor, mut path: ZPath) -> Op {
    let count = actor.stream.range((2, 6));
    let part = |_| {
        if actor.stream.per_mille(400) {
            path = actor.random_path(PLAIN_PREFIX);
        }
        let (path, version) = (path.clone(), random_version(actor));
        match actor.stream.below(10) {
            0 => create_op(actor, path, CreateMode::Persistent),
            1 => create_op(actor, path, CreateMode::Ephemeral),
            2 | 3 => {
                let prefix = actor.path("/mixed/seq/m-");
                create_op(actor, prefix, CreateMode::PersistentSequential)
            }
            4 | 5 => Op::Delete { path, version },
            6 => Op::Check { path, version },
            _ => set_data_op(actor, path, version),
        }
    };
    let ops = (0..count).map(part).collect();
    Op::Multi { ops }
}

/// Samples an operation on containers and TTL nodes, which servers delete automatically.
fn container_or_ttl_op(actor: &mut Actor) -> Op {
    let container = actor.random_path(CONTAINER_PREFIX);
    let child: ZPath = format!("{container}/x").into();
    match actor.stream.below(7) {
        0 => create_op(actor, container, CreateMode::Container),
        1 => create_op(actor, child, CreateMode::Persistent),
        2 => create_op(actor, child, CreateMode::Ephemeral),
        3 => Op::Delete {
            path: child,
            version: ANY_VERSION,
        },
        4 => {
            // Sometimes use a TTL of 0, which servers reject.
            let ttl_ms = match actor.stream.per_mille(150) {
                true => 0,
                false => actor.stream.range((500, 5_000)) as i64,
            };
            let path = actor.random_path(TTL_PREFIX);
            create_op(actor, path, CreateMode::PersistentWithTtl { ttl_ms })
        }
        5 => Op::GetChildren {
            path: container,
            watch: actor.stream.per_mille(300),
            with_stat: false,
        },
        _ => {
            let path = actor.random_path(TTL_PREFIX);
            set_data_op(actor, path, ANY_VERSION)
        }
    }
}

/// Samples an operation on nodes with restrictive ACLs. Any client can delete them, because
/// deletion needs permission only on the parent.
fn acl_op(actor: &mut Actor) -> Op {
    let path = actor.random_path(ACL_PREFIX);
    let version = random_version(actor);
    match actor.stream.below(8) {
        0..=1 => {
            let acl = random_acl(actor);
            create_op_with_acl(actor, path, CreateMode::Persistent, acl)
        }
        2 => Op::SetAcl {
            path,
            acl: random_acl(actor),
            version,
        },
        3 => Op::GetAcl { path },
        4 => set_data_op(actor, path, version),
        5 => Op::GetData {
            path,
            watch: actor.stream.per_mille(500),
        },
        6 => Op::Delete { path, version },
        _ => Op::WhoAmI,
    }
}

fn random_acl(actor: &mut Actor) -> Acl {
    match actor.stream.below(10) {
        0..=2 => Acl::OPEN,
        // `auth` stands for the caller's identities, and is rejected if the caller has none.
        3..=5 => Acl::one(Perms::ALL, "auth", ""),
        6 => Acl::one(Perms::READ.and(Perms::ADMIN), "world", "anyone"),
        // Servers reject an empty ACL.
        7 => Acl::new(vec![]),
        _ => unique_acl(actor),
    }
}

/// Returns a unique ACL that still allows everything. This models deployments that have as many
/// distinct ACLs as nodes.
fn unique_acl(actor: &mut Actor) -> Acl {
    actor.unique_counter += 1;
    let [.., high, low] = actor.unique_counter.to_be_bytes();
    let host = format!("10.{}.{high}.{low}", actor.client_number % 256);
    let entry = |perms, scheme, id| AclEntry {
        perms,
        id: Id::new(scheme, id),
    };
    Acl::new(vec![
        entry(Perms::ALL, "world", "anyone"),
        entry(Perms::READ, "ip", &host),
    ])
}

/// Every type of watch that a client can check or remove.
const WATCHER_TYPES: [WatcherType; 5] = [
    WatcherType::Any,
    WatcherType::Data,
    WatcherType::Children,
    WatcherType::Persistent,
    WatcherType::PersistentRecursive,
];

/// Samples an operation that adds a persistent watch, or checks or removes watches.
fn watch_op(actor: &mut Actor) -> Op {
    let path = match actor.stream.below(4) {
        0 => actor.path("/mixed"),
        1 => actor.path("/mixed/seq"),
        2 => actor.random_path(ACL_PREFIX),
        _ => actor.random_path(PLAIN_PREFIX),
    };
    let kind = WATCHER_TYPES[actor.stream.below(5) as usize];
    match actor.stream.below(6) {
        0 => Op::AddWatch {
            path,
            mode: AddWatchMode::Persistent,
        },
        1 => Op::AddWatch {
            path,
            mode: AddWatchMode::PersistentRecursive,
        },
        2..=3 => Op::RemoveWatches { path, kind },
        _ => Op::CheckWatches { path, kind },
    }
}

/// Samples a read that covers several nodes.
fn aggregate_read_op(actor: &mut Actor) -> Op {
    let path = actor.random_path(PLAIN_PREFIX);
    match actor.stream.below(6) {
        0..=1 => {
            let acl_path = actor.random_path(ACL_PREFIX);
            let reads = MultiRead::new()
                .get_data(path)
                .get_data(acl_path)
                .get_children(actor.path("/mixed"));
            reads.into()
        }
        2..=3 => {
            let prefix = ["/", "/mixed", "/mixed/seq/e-"][actor.stream.below(3) as usize];
            Op::GetEphemerals {
                prefix: actor.path(prefix),
            }
        }
        4 => Op::GetAllChildrenNumber {
            path: actor.path("/mixed"),
        },
        _ => Op::GetAllChildrenNumber { path },
    }
}

/// Deletes random children of `/mixed/seq` until [`SEQUENCE_LENGTH`] remain.
async fn shorten_sequence(actor: &mut Actor) -> Result<(), SessionOver> {
    let outcome = actor.client.get_children("/mixed/seq").await;
    let Some(mut names) = unless_session_over(outcome)? else {
        return Ok(());
    };
    let surplus = names.len().saturating_sub(SEQUENCE_LENGTH);
    actor.stream.shuffle(&mut names);
    for name in names.iter().take(surplus) {
        let outcome = actor
            .client
            .delete(format!("/mixed/seq/{name}"), ANY_VERSION)
            .await;
        unless_session_over(outcome)?;
    }
    Ok(())
}
