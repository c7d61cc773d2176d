//! Compares the model's result for a request with a transaction in the committed log, and converts
//! transactions back to requests.

use crate::committed_log::TxnKind;
use crate::reference::Life;
use crate::reference::is_same_configuration;
use zabsim_types::{Acl, CreateMode, ErrorCode, Op, OpResult, Reply};

/// Whether a transaction records an error that is unrelated to the tree: the session expired or
/// moved, or the ensemble could not reconfigure.
pub(crate) fn is_rejected(what: &TxnKind) -> bool {
    use ErrorCode::{NewConfigNoQuorum, ReconfigInProgress, SessionExpired, SessionMoved};
    matches!(
        what,
        TxnKind::Error {
            code: SessionExpired | SessionMoved | NewConfigNoQuorum | ReconfigInProgress
        }
    )
}

/// Whether `result` is an error or a failed multi.
pub(crate) fn is_failure(result: &OpResult) -> bool {
    matches!(result, Err(_) | Ok(Reply::MultiFailed { .. }))
}

/// Whether a client has `observed` the model's `result` of an update.
pub fn is_result(observed: Result<&Reply, ErrorCode>, result: &OpResult) -> bool {
    match (observed, result) {
        (
            Ok(Reply::Reconfigured { data, stat }),
            Ok(Reply::Reconfigured {
                data: expected_data,
                stat: expected_stat,
            }),
        ) => stat == expected_stat && is_same_configuration(data, expected_data),
        _ => observed == result.as_ref().map_err(|code| *code),
    }
}

/// Whether the model and the log have the same error code. Also returns true if either of them
/// reports no error.
pub(crate) fn same_error(result: &OpResult, what: &TxnKind) -> bool {
    match (result, what) {
        // ZooKeeper refuses this request, but still passes it to the leader, which logs that it has
        // no such global session.
        (
            Err(ErrorCode::EphemeralOnLocalSession),
            TxnKind::Error {
                code: ErrorCode::SessionExpired,
            },
        ) => true,
        (Err(expected), TxnKind::Error { code }) => expected == code,
        (Ok(Reply::MultiFailed { errors }), TxnKind::Error { code }) => {
            errors.iter().find(|error| **error != ErrorCode::Ok) == Some(code)
        }
        _ => true,
    }
}

/// Whether the model's result and the transaction `what` both fail, or both make the same kind of
/// change and create the same paths.
pub(crate) fn has_effect(result: &OpResult, what: &TxnKind) -> bool {
    match (result, what) {
        (Err(_) | Ok(Reply::MultiFailed { .. }), what) => matches!(what, TxnKind::Error { .. }),
        (Ok(Reply::Created { path, .. }), TxnKind::Create { path: logged, .. }) => path == logged,
        (Ok(Reply::Multi { results }), TxnKind::Multi { parts }) => {
            results.len() == parts.len()
                && results
                    .iter()
                    .zip(parts)
                    .all(|(reply, part)| reply_has_effect(reply, part))
        }
        (Ok(reply), what) => reply_has_effect(reply, what),
    }
}

/// Like `has_effect`, for the reply to a single successful operation.
pub(crate) fn reply_has_effect(reply: &Reply, what: &TxnKind) -> bool {
    match (reply, what) {
        (Reply::Created { path, .. }, TxnKind::Create { path: logged, .. }) => path == logged,
        (Reply::Deleted, TxnKind::Delete { .. })
        | (Reply::Set { .. } | Reply::Reconfigured { .. }, TxnKind::SetData { .. })
        | (Reply::AclSet { .. }, TxnKind::SetAcl { .. })
        | (Reply::Checked, TxnKind::Check { .. })
        | (Reply::Closed, TxnKind::CloseSession) => true,
        _ => false,
    }
}

/// Returns a request that causes the transaction `what`, with an open ACL and no version condition.
/// A createSession or error transaction has no such request and maps to `CloseSession`.
pub(crate) fn as_request(what: &TxnKind) -> Op {
    match what {
        TxnKind::Create {
            path,
            data,
            ephemeral,
            life,
        } => Op::Create {
            path: path.clone(),
            data: data.clone(),
            mode: match life {
                Life::Container => CreateMode::Container,
                Life::Ttl(ttl_ms) => CreateMode::PersistentWithTtl { ttl_ms: *ttl_ms },
                Life::Unbound if *ephemeral => CreateMode::Ephemeral,
                Life::Unbound => CreateMode::Persistent,
            },
            with_stat: false,
            acl: Acl::OPEN,
        },
        TxnKind::Delete { path } => Op::Delete {
            path: path.clone(),
            version: -1,
        },
        TxnKind::SetData { path, data } => Op::SetData {
            path: path.clone(),
            data: data.clone(),
            version: -1,
        },
        TxnKind::SetAcl { path, acl } => Op::SetAcl {
            path: path.clone(),
            acl: acl.clone(),
            version: -1,
        },
        TxnKind::Check { path } => Op::Check {
            path: path.clone(),
            version: -1,
        },
        TxnKind::Multi { parts } => Op::Multi {
            ops: parts.iter().map(as_request).collect(),
        },
        TxnKind::CreateSession { .. } | TxnKind::CloseSession | TxnKind::Error { .. } => {
            Op::CloseSession
        }
    }
}

/// Like `as_request`, but copies the ACL of each create from the `original` request, because
/// the log does not record that ACL.
pub(crate) fn as_requested(what: &TxnKind, original: &Op) -> Op {
    let mut request = as_request(what);
    match (&mut request, original) {
        (Op::Create { acl, .. }, Op::Create { acl: original, .. }) => *acl = original.clone(),
        (Op::Multi { ops }, Op::Multi { ops: original }) => {
            let TxnKind::Multi { parts } = what else {
                return request;
            };
            *ops = (parts.iter().zip(original))
                .map(|(part, original)| as_requested(part, original))
                .collect();
        }
        _ => {}
    }
    request
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_refused_ephemeral_node_may_be_logged_as_an_expiry() {
        let code = ErrorCode::SessionExpired;
        let is_logged = |error| same_error(&Err(error), &TxnKind::Error { code });
        assert!(is_logged(ErrorCode::EphemeralOnLocalSession));
        assert!(!is_logged(ErrorCode::NoNode));
    }
}
