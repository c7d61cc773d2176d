//! Unusual and invalid requests, which a client mixes into its ordinary ones if the scenario sets
//! `varied_clients`. They change nothing outside `/mixed`, so other workloads are unaffected.

use super::{ACL_PREFIX, CONTAINER_PREFIX, PLAIN_PREFIX, TTL_PREFIX, create_op_with_acl};
use crate::invalid_reconfigs::invalid_reconfig;
use crate::{ANY_VERSION, Actor};
use zabsim_types::{Acl, AclEntry, CreateMode, FRAME_BYTES_MAX, Id, Op, Perms, ZPath};

/// Paths at which no node can be created or deleted.
const FORBIDDEN_PATHS: &[&str] = &[
    "",
    "/",
    "mixed",
    "/mixed/",
    "/mixed//k0",
    "/mixed/.",
    "/mixed/\u{1}",
    "/mixed/\u{1f600}",
    "/zookeeper",
    "/zookeeper/config",
];

/// Create modes that the ordinary operations omit.
const RARE_MODES: &[CreateMode] = &[
    CreateMode::ContainerSequential,
    CreateMode::PersistentSequentialWithTtl { ttl_ms: 1_500 },
    CreateMode::Invalid {
        flags: 7,
        ttl_ms: None,
    },
    CreateMode::Invalid {
        flags: 0,
        ttl_ms: Some(1_000),
    },
];

/// Schemes and IDs for ACL entries, both valid and invalid. Built-in clients connect from
/// 127.0.0.1.
const ACL_IDS: &[(&str, &str)] = &[
    ("world", "anyone"),
    ("world", "nobody"),
    ("ip", "127.0.0.1"),
    ("ip", "127.0.0.0/8"),
    ("ip", "10.0.0.0/8"),
    ("ip", "127.0.0.1/33"),
    ("ip", "::1/128"),
    ("digest", "someone:c2VjcmV0"),
    ("digest", "no-hash"),
    ("sasl", "someone"),
    ("x509", "CN=someone"),
    ("unknown", "someone"),
];

/// Samples an unusual or invalid operation for the `mixed` workload.
pub(super) fn random_op(actor: &mut Actor) -> Op {
    match actor.stream.below(12) {
        0 | 1 => forbidden_path_op(actor),
        2 => rare_create(actor),
        3 => {
            // Create a child of a node that may be ephemeral, in which case the server must reject
            // the request. The child is ephemeral itself, so that it does not outlive the session.
            let path = format!("{}/x", actor.random_path(PLAIN_PREFIX));
            create_op_with_acl(actor, path.into(), CreateMode::Ephemeral, Acl::OPEN)
        }
        4 => {
            let prefixes = [CONTAINER_PREFIX, TTL_PREFIX, PLAIN_PREFIX];
            let prefix = *actor.stream.pick(&prefixes);
            let path = actor.random_path(prefix);
            Op::DeleteContainer { path }
        }
        5 => extreme_write(actor),
        6 | 7 => odd_multi(actor),
        8 => invalid_reconfig(actor).into(),
        _ => acl_op(actor),
    }
}

fn forbidden_path_op(actor: &mut Actor) -> Op {
    let (path, version) = (
        ZPath::from(*actor.stream.pick(FORBIDDEN_PATHS)),
        ANY_VERSION,
    );
    match actor.stream.below(6) {
        0 | 1 => create_op_with_acl(actor, path, CreateMode::Persistent, Acl::OPEN),
        2 => Op::Delete { path, version },
        3 => Op::Exists { path, watch: false },
        4 => Op::GetAcl { path },
        _ => Op::GetData { path, watch: false },
    }
}

/// Returns a create with a rare mode, under `/mixed/seq`, whose children the workload deletes
/// regularly.
fn rare_create(actor: &mut Actor) -> Op {
    let (path, mode) = (actor.path("/mixed/seq/r-"), *actor.stream.pick(RARE_MODES));
    create_op_with_acl(actor, path, mode, Acl::OPEN)
}

/// Returns a write of null data. Occasionally the write exceeds the frame size limit instead, which
/// makes the server close the connection.
fn extreme_write(actor: &mut Actor) -> Op {
    let is_too_long = actor.stream.per_mille(50);
    Op::SetData {
        path: actor.random_path(PLAIN_PREFIX),
        data: is_too_long.then(|| vec![b'x'; FRAME_BYTES_MAX].into()),
        version: ANY_VERSION,
    }
}

/// Returns a multi or multiRead of up to three operations, which may mix reads and writes. A valid
/// multi has no reads, and a valid multiRead has no writes.
fn odd_multi(actor: &mut Actor) -> Op {
    let count = actor.stream.below(4);
    let part = |_| {
        let (path, version) = (actor.random_path(PLAIN_PREFIX), ANY_VERSION);
        match actor.stream.below(5) {
            0 | 1 => rare_create(actor),
            2 => Op::Check { path, version },
            3 => Op::Delete { path, version },
            _ => Op::GetData { path, watch: false },
        }
    };
    let ops = (0..count).map(part).collect();
    match actor.stream.per_mille(750) {
        true => Op::Multi { ops },
        false => Op::MultiRead { ops },
    }
}

/// Creates a node with a random ACL, or replaces or reads a node's ACL.
fn acl_op(actor: &mut Actor) -> Op {
    let (path, version) = (actor.random_path(ACL_PREFIX), ANY_VERSION);
    let count = actor.stream.range((1, 3));
    let entry = |_| {
        let (scheme, id) = actor.stream.pick(ACL_IDS);
        AclEntry {
            perms: *actor.stream.pick(&[Perms::ALL, Perms::READ]),
            id: Id::new(scheme, id),
        }
    };
    let acl = Acl::new((0..count).map(entry).collect());
    match actor.stream.below(3) {
        0 => create_op_with_acl(actor, path, CreateMode::Persistent, acl),
        1 => Op::SetAcl { path, acl, version },
        _ => Op::GetAcl { path },
    }
}
