//! Detects threads, descriptors, watches and nodes that accumulate with each reconnection.

use crate::record::activity::{Activity, Findings, Misuse, Node};
use zabsim_model::TxnKind;
use zabsim_types::{HistoryKind, SessionChange, SessionId, Time};

/// The number of consecutive reconnections that must each add the same amount.
const STEPS_MIN: usize = 3;

/// Examines each host since its last start.
pub(super) fn detect<'a>(activity: &Activity<'a>) -> Findings<'a> {
    let mut findings = Findings::default();
    for (index, host) in activity.hosts.iter().enumerate() {
        let is_own = |id: &SessionId| {
            let session = activity.sessions.get(id);
            session.is_some_and(|it| it.host == index && activity.is_of_last_incarnation(it))
        };
        let (mut times, mut watches, mut is_disconnected) = (Vec::new(), Vec::new(), false);
        for event in activity.history {
            match &event.kind {
                HistoryKind::Session { change } if is_own(&event.session) => match change {
                    SessionChange::Disconnected => is_disconnected = true,
                    SessionChange::Connected { .. } if std::mem::take(&mut is_disconnected) => {
                        times.push(event.time);
                        watches.push(0);
                    }
                    SessionChange::WatchesNamed(it) => {
                        let lists = [
                            &it.data,
                            &it.exists,
                            &it.child,
                            &it.persistent,
                            &it.recursive,
                        ];
                        if let Some(count) = watches.last_mut() {
                            *count += lists.iter().map(|list| list.len()).sum::<usize>();
                        }
                    }
                    _ => {}
                },
                _ => {}
            }
        }
        findings.examined += times.len() as u64;
        if !(times.last()).is_some_and(|at| activity.had_time_to_restore(index, *at)) {
            continue;
        }
        times.push(activity.end);
        // A client lists its watches only when it reconnects, so their final number is unknown.
        watches.extend(watches.last().copied());
        let created = remaining_nodes(activity, is_own);
        let nodes = times.iter().map(|at| created.partition_point(|it| it < at));
        let resources = times.iter().filter_map(|at| host.resources.get(at));
        for (name, counts) in [
            ("threads", resources.clone().map(|it| it.0).collect()),
            ("descriptors", resources.map(|it| it.1).collect()),
            ("watches", watches),
            ("nodes", nodes.collect()),
        ] {
            findings
                .misuses
                .extend(steady_growth(&counts).map(|step| Misuse {
                    host: index,
                    at: activity.end,
                    path: "/",
                    message: format!("leaks {name}: each reconnection added {step}"),
                }));
        }
    }
    findings
}

/// Returns the times at which the selected sessions created the nodes that exist at the end.
fn remaining_nodes(activity: &Activity<'_>, is_own: impl Fn(&SessionId) -> bool) -> Vec<Time> {
    let mut times = Vec::new();
    for call in activity.calls.iter().filter(|call| is_own(&call.session)) {
        // The end of the run closes the sessions that are still connected.
        let is_connected =
            activity.sessions[&call.session].disconnects.last() >= Some(&activity.end);
        let remains = |node: &Node<'_>| {
            (node.removal).is_none_or(|txn| is_connected && txn.what == TxnKind::CloseSession)
        };
        for (zxid, effect) in call.effects() {
            if let TxnKind::Create { path, .. } = effect
                && (activity.latest_node(path)).is_some_and(|it| it.created == zxid && remains(it))
            {
                times.push(call.at);
            }
        }
    }
    times
}

/// Returns the amount by which the last reconnections each raised a count. `counts` ends with the
/// count after the fault-free period. If that fell or kept rising, the growth is not a leak.
fn steady_growth(counts: &[usize]) -> Option<usize> {
    let (end, counts) = counts.split_last()?;
    let recent = counts.last_chunk::<{ STEPS_MIN + 1 }>()?;
    let step = recent[1].checked_sub(recent[0]).filter(|step| *step > 0)?;
    let is_steady = recent.windows(2).all(|pair| pair[0] + step == pair[1]);
    (is_steady && end.checked_sub(recent[STEPS_MIN])? <= step).then_some(step)
}
