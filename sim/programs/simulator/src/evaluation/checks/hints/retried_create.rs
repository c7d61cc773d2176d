//! Detects a sequential create that committed but whose reply was lost, and that the program then
//! retried. The retry creates a second node.

use super::misuse::{Detected, Misuse};
use crate::evaluation::index::activity::{Activity, Call};
use std::collections::BTreeMap;
use zabsim_model::TxnKind;
use zabsim_types::text::quoted;
use zabsim_types::{HistoryKind, Op, Reply, Time, Zxid, parent_of};

/// A committed sequential create.
struct Create<'a, 'b> {
    call: &'b Call<'a>,
    zxid: Zxid,
    /// The path of the new node, including its sequence number.
    path: &'a str,
    is_ephemeral: bool,
}

impl Create<'_, '_> {
    /// The time at which the reply was lost, or `None` if the client received it.
    fn reply_lost_at(&self) -> Option<Time> {
        let end = self.call.end?;
        matches!(end.kind, HistoryKind::Info { .. }).then_some(end.time)
    }
}

/// Finds retries that left a duplicate persistent node or an orphaned ephemeral node.
pub(super) fn detect<'a>(activity: &Activity<'a>) -> Detected<'a> {
    let mut detected = Detected::default();
    for creates in group_identical_creates(activity) {
        // If the program also repeats a create whose reply it received, the repetition is
        // intentional, for example to generate IDs.
        let repeats_on_purpose = creates
            .iter()
            .rev()
            .skip(1)
            .any(|create| create.reply_lost_at().is_none());
        for (index, first) in creates.iter().enumerate() {
            let Some(lost_at) = first.reply_lost_at() else {
                continue;
            };
            detected.examined += 1;
            let later = &creates[index + 1..];
            let Some(retry) = later.get(later.partition_point(|create| create.call.at < lost_at))
            else {
                continue;
            };
            let is_misuse = match first.is_ephemeral {
                true => is_orphan(activity, first, lost_at, retry),
                false => !repeats_on_purpose,
            };
            if is_misuse {
                detected.misuses.push(Misuse {
                    host: activity.sessions[&retry.call.session].host,
                    at: retry.call.at,
                    path: retry.path,
                    message: format!(
                        "retried a sequential create after a lost reply, and so created both \
                         {} and {}",
                        quoted(first.path),
                        quoted(retry.path)
                    ),
                });
            }
        }
    }
    detected
}

/// Groups the creates that could be retries of each other: those with the same location and data
/// that a program sent without restarting in between. Each group is in invocation order.
fn group_identical_creates<'a, 'b>(activity: &'b Activity<'a>) -> Vec<Vec<Create<'a, 'b>>> {
    let mut groups = BTreeMap::<_, Vec<_>>::new();
    for call in &activity.calls {
        let session = &activity.sessions[&call.session];
        for (op, (zxid, effect)) in call.ops().iter().zip(call.effects()) {
            if let Op::Create {
                path: prefix,
                data,
                mode,
                ..
            } = op
                && let TxnKind::Create { path, .. } = effect
                && mode.is_sequential()
            {
                let is_ephemeral = mode.is_ephemeral();
                // Group ephemeral nodes by their parent, because a lock recipe may choose a new
                // random prefix for each attempt.
                let location = parent_of(path).filter(|_| is_ephemeral).unwrap_or(prefix);
                let key = (
                    session.host,
                    session.incarnation,
                    is_ephemeral,
                    location,
                    data,
                );
                groups.entry(key).or_default().push(Create {
                    call,
                    zxid,
                    path,
                    is_ephemeral,
                });
            }
        }
    }
    groups.into_values().collect()
}

/// Whether the ephemeral node that `first` created is an orphan. It is an orphan if it still
/// existed at the retry, and its session neither listed the node before the retry nor deleted it
/// later. A node of an earlier session is not an orphan, because it expires with that session.
fn is_orphan(
    activity: &Activity<'_>,
    first: &Create<'_, '_>,
    lost_at: Time,
    retry: &Create<'_, '_>,
) -> bool {
    let session = retry.call.session;
    let node = activity.node_before(first.path, retry.zxid);
    let calls = &activity.calls[activity.calls.partition_point(|call| call.at < lost_at)..];
    let mut between = calls.iter().take_while(|call| call.at < retry.call.at);
    first.call.session == session
        && node.is_some_and(|node| node.outlives(retry.zxid) && !node.is_released())
        && !between.any(|call| call.session == session && reply_lists(call, first.path))
}

/// Whether the reply to `call` names the node at `path`.
fn reply_lists(call: &Call<'_>, path: &str) -> bool {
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
