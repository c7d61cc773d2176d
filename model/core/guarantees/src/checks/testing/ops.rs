//! Shorthand constructors for the requests in tests, and the transactions that requests produce.

use crate::{TxnKind, life_of};
use zabsim_types::{Acl, CreateMode, ErrorCode, Op, OpResult, Reply, SyncMode};

fn create_with_mode(path: &str, mode: CreateMode) -> Op {
    Op::Create {
        path: path.into(),
        data: Some(b"x".as_slice().into()),
        mode,
        with_stat: false,
        acl: Acl::OPEN,
    }
}

pub(crate) fn create(path: &str) -> Op {
    create_with_mode(path, CreateMode::Persistent)
}

pub(crate) fn ephemeral(path: &str) -> Op {
    create_with_mode(path, CreateMode::Ephemeral)
}

pub(crate) fn container(path: &str) -> Op {
    create_with_mode(path, CreateMode::Container)
}

pub(crate) fn sequential(path: &str) -> Op {
    create_with_mode(path, CreateMode::PersistentSequential)
}

pub(crate) fn ephemeral_sequential(path: &str) -> Op {
    create_with_mode(path, CreateMode::EphemeralSequential)
}

pub(crate) fn delete(path: &str) -> Op {
    Op::Delete {
        path: path.into(),
        version: -1,
    }
}

pub(crate) fn set(path: &str, data: &str) -> Op {
    Op::SetData {
        path: path.into(),
        data: Some(data.as_bytes().into()),
        version: -1,
    }
}

pub(crate) fn get(path: &str) -> Op {
    Op::GetData {
        path: path.into(),
        watch: false,
    }
}

pub(crate) fn watch(path: &str) -> Op {
    Op::GetData {
        path: path.into(),
        watch: true,
    }
}

pub(crate) fn exists(path: &str) -> Op {
    Op::Exists {
        path: path.into(),
        watch: false,
    }
}

pub(crate) fn watch_exists(path: &str) -> Op {
    Op::Exists {
        path: path.into(),
        watch: true,
    }
}

pub(crate) fn list(path: &str) -> Op {
    Op::GetChildren {
        path: path.into(),
        watch: false,
        with_stat: true,
    }
}

pub(crate) fn watch_children(path: &str) -> Op {
    Op::GetChildren {
        path: path.into(),
        watch: true,
        with_stat: false,
    }
}

pub(crate) fn sync(mode: SyncMode) -> Op {
    Op::Sync {
        path: "/".into(),
        mode,
    }
}

pub(crate) fn multi<const N: usize>(ops: [Op; N]) -> Op {
    Op::Multi { ops: ops.into() }
}

/// The transaction that the update `op` produces with this `result`. A `result` of `None` means
/// success, and is not supported for a multi.
pub(crate) fn effect_of(op: &Op, result: Option<&OpResult>) -> TxnKind {
    let error = match result {
        Some(Err(code)) => Some(*code),
        Some(Ok(Reply::MultiFailed { errors })) => {
            errors.iter().copied().find(|error| *error != ErrorCode::Ok)
        }
        _ => None,
    };
    if let Some(code) = error {
        return TxnKind::Error { code };
    }
    match (op, result) {
        (
            Op::Create {
                path, data, mode, ..
            },
            result,
        ) => {
            let created_path = match result {
                Some(Ok(Reply::Created { path, .. })) => path,
                _ => path,
            };
            TxnKind::Create {
                path: created_path.clone(),
                data: data.clone(),
                life: life_of(*mode),
                ephemeral: mode.is_ephemeral(),
            }
        }
        (Op::Delete { path, .. } | Op::DeleteContainer { path }, _) => {
            TxnKind::Delete { path: path.clone() }
        }
        (Op::SetData { path, data, .. }, _) => TxnKind::SetData {
            path: path.clone(),
            data: data.clone(),
        },
        (Op::SetAcl { path, acl, .. }, _) => TxnKind::SetAcl {
            path: path.clone(),
            acl: acl.clone(),
        },
        (Op::Check { path, .. }, _) => TxnKind::Check { path: path.clone() },
        (Op::Multi { ops }, Some(Ok(Reply::Multi { results }))) => TxnKind::Multi {
            parts: ops
                .iter()
                .zip(results)
                .map(|(op, reply)| effect_of(op, Some(&Ok(reply.clone()))))
                .collect(),
        },
        (Op::CloseSession, _) => TxnKind::CloseSession,
        other => panic!("not an update: {other:?}"),
    }
}
