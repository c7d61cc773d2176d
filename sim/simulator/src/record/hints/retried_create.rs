//! Detects a sequential create that succeeded without a reply and was then sent again.

use super::activity::{Activity, Call, Findings, Misuse};
use std::collections::BTreeMap;
use zabsim_model::TxnKind;
use zabsim_types::text::quoted;
use zabsim_types::{HistoryKind, Op, Reply, SessionId, Time, Zxid, parent_of};

pub(super) fn detect<'a>(activity: &Activity<'a>) -> Findings<'a> {
    let mut findings = Findings::default();
    // The nodes whose creator does not know them, with the time at which the reply was lost.
    let mut unknown = BTreeMap::<_, (&str, SessionId, Time)>::new();
    for call in &activity.calls {
        let session = &activity.sessions[&call.session];
        for (op, (zxid, effect)) in call.ops().iter().zip(call.effects()) {
            let (
                Op::Create {
                    path: prefix,
                    data,
                    mode,
                    ..
                },
                TxnKind::Create { path, .. },
            ) = (op, effect)
            else {
                continue;
            };
            if !mode.is_sequential() {
                continue;
            }
            // A lock recipe may choose a new random prefix for each attempt.
            let place = parent_of(path)
                .filter(|_| mode.is_ephemeral())
                .unwrap_or(prefix);
            let key = (session.host, session.incarnation, place, data);
            if let Some(&(first, creator, lost)) = unknown.get(&key)
                && lost <= call.at
            {
                unknown.remove(&key);
                // An ephemeral node of an earlier session expires by itself.
                if !mode.is_ephemeral()
                    || creator == call.session && is_orphan(activity, first, lost, (call, zxid))
                {
                    findings.misuses.push(Misuse {
                        host: session.host,
                        at: call.at,
                        path,
                        message: format!(
                            "retried a sequential create after a lost reply, and so created both {} and {}",
                            quoted(first),
                            quoted(path)
                        ),
                    });
                }
            }
            if let Some(end) = call
                .end
                .filter(|end| matches!(end.kind, HistoryKind::Info { .. }))
            {
                findings.examined += 1;
                unknown.insert(key, (path, call.session, end.time));
            }
        }
    }
    findings
}

/// Whether the ephemeral node at `path` still existed at the retry, and its session neither found
/// it before the retry nor deleted it later.
fn is_orphan(
    activity: &Activity<'_>,
    path: &str,
    lost: Time,
    (retry, zxid): (&Call<'_>, Zxid),
) -> bool {
    let node = activity.node_before(path, zxid);
    let calls = &activity.calls[activity.calls.partition_point(|call| call.at < lost)..];
    let mut between = calls.iter().take_while(|call| call.at < retry.at);
    node.is_some_and(|node| node.outlives(zxid) && !node.is_released())
        && !between.any(|call| call.session == retry.session && lists(call, path))
}

/// Whether the reply to `call` names the node at `path`.
fn lists(call: &Call<'_>, path: &str) -> bool {
    let Some(HistoryKind::Ok { result, .. }) = call.end.map(|end| &end.kind) else {
        return false;
    };
    match result {
        Reply::Children { names, .. } => {
            call.request.path().map(|parent| &**parent) == parent_of(path)
                && names
                    .iter()
                    .any(|name| Some(&**name) == path.rsplit('/').next())
        }
        Reply::Ephemerals { paths } => paths.iter().any(|listed| **listed == *path),
        _ => false,
    }
}
