//! Detects that real servers have an authentication plugin, whose rules the reference model lacks.

use std::collections::BTreeMap;
use zabsim_guarantees::is_known_scheme;
use zabsim_types::{HistoryEvent, HistoryKind, Op, Reply};

/// Returns the first scheme that a server has accepted although the model does not know it.
pub(super) fn accepted(history: &[HistoryEvent]) -> Option<&str> {
    let mut requested = BTreeMap::new();
    history.iter().find_map(|event| match &event.kind {
        HistoryKind::Invoke { id, request } => {
            requested.extend(custom_scheme(request).map(|scheme| (id, scheme)));
            None
        }
        HistoryKind::Ok { id, result, .. } if !matches!(result, Reply::MultiFailed { .. }) => {
            requested.get(id).copied()
        }
        _ => None,
    })
}

fn custom_scheme(request: &Op) -> Option<&str> {
    let is_custom = |scheme: &&str| !is_known_scheme(scheme);
    match request {
        Op::AddAuth { scheme, .. } => Some(&**scheme).filter(is_custom),
        Op::Create { acl, .. } | Op::SetAcl { acl, .. } => {
            let mut schemes = acl.entries().iter().map(|entry| &*entry.id.scheme);
            schemes.find(is_custom)
        }
        Op::Multi { ops } => ops.iter().find_map(custom_scheme),
        _ => None,
    }
}
