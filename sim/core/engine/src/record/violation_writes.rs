//! Timeline entries for the writes involved in a violation: each write whose zxid the violation
//! mentions, and the preceding write to the same node. The timeline normally shows only scripted
//! operations, so it would otherwise omit these writes. Nodes of locks and elections are skipped,
//! because they have their own entries.

use crate::record::client_timeline::{is_scripted, paths_of};
use crate::record::operation_text::{describe_op, describe_reply};
use zabsim_collections::{Lookup, SortedMap};
use zabsim_types::run::{TimelineEntry, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{
    CallId, ErrorCode, HistoryEvent, HistoryKind, Op, ProcessId, Reply, Time, ZPath, Zxid,
};

/// A completed write to one node.
struct Write<'a> {
    invoked_at: Time,
    /// The time of the response.
    at: Time,
    who: ProcessId,
    op: &'a Op,
    response: Result<&'a Reply, &'a ErrorCode>,
    /// Whether the timeline already shows the write.
    is_shown: bool,
}

/// Returns the entries for the writes involved in a violation that names `zxids`, in zxid order.
/// `name` maps a client to its display name.
pub(crate) fn lines(
    history: &[HistoryEvent],
    zxids: &[Zxid],
    name: impl Fn(ProcessId) -> String,
) -> Vec<TimelineEntry> {
    if zxids.is_empty() {
        return Vec::new();
    }
    let mut pending: Lookup<CallId, (Time, &Op)> = Lookup::new();
    let mut writes: Lookup<&ZPath, SortedMap<Zxid, Write<'_>>> = Lookup::new();
    for event in history {
        let (id, zxid, response) = match &event.kind {
            HistoryKind::Invoke { id, request } if request.is_update() => {
                pending.insert(*id, (event.time, request));
                continue;
            }
            HistoryKind::Ok {
                id, zxid, result, ..
            } => (id, zxid, Ok(result)),
            HistoryKind::Fail {
                id, zxid, error, ..
            } => (id, zxid, Err(error)),
            _ => continue,
        };
        let Some((invoked_at, op)) = pending.remove(id) else {
            continue;
        };
        if let Some(path) = op.path() {
            let write = Write {
                invoked_at,
                at: event.time,
                who: event.process,
                op,
                response,
                is_shown: is_scripted(*id),
            };
            writes.entry(path).or_default().insert(*zxid, write);
        }
    }
    let held = history.iter().filter_map(|event| match &event.kind {
        HistoryKind::Recipe(step) => Some(&step.object),
        _ => None,
    });
    for object in held {
        writes.remove(object);
    }
    let mut involved = SortedMap::new();
    for (_, node_writes) in writes.in_order() {
        let named = node_writes.keys().filter(|zxid| zxids.contains(zxid));
        for zxid in named {
            involved.extend(node_writes.range(..=*zxid).rev().take(2));
        }
    }
    let not_shown = involved.into_values().filter(|write| !write.is_shown);
    let line = |write: &Write<'_>| {
        let response = (write.response).map_or_else(ToString::to_string, describe_reply);
        let event = TimelineEvent::Operation {
            paths: paths_of(write.op),
            summary: format!(
                "{}{}: {response} ({})",
                describe_op(write.op),
                version_condition(write.op),
                write.invoked_at.until(write.at)
            ),
        };
        TimelineEntry::new(write.at, name(write.who), Topic::Operation, &event)
    };
    not_shown.map(line).collect()
}

/// Describes a write's version condition, or returns an empty string if it has none.
fn version_condition(op: &Op) -> String {
    match op {
        Op::SetData { version, .. } | Op::Delete { version, .. } if *version >= 0 => {
            format!(" if its version is {version}")
        }
        _ => String::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::{SessionId, Stat, Xid};

    /// Two clients set `/a` with expected version 0. Unrelated and later writes must not be shown.
    #[test]
    fn a_cited_write_is_shown_with_its_predecessor() {
        let mut history = Vec::new();
        for (call, client, path, counter) in [
            (1, 1, "/a", 7),
            (2, 2, "/b", 8),
            (3, 2, "/a", 9),
            (4, 1, "/a", 10),
        ] {
            let event = |ms, kind| HistoryEvent {
                time: Time::from_ms(ms),
                process: ProcessId(client),
                session: SessionId(7),
                kind,
            };
            let id = CallId(call);
            let request = Op::SetData {
                path: path.into(),
                data: None,
                version: 0,
            };
            let stat = Stat {
                version: counter as i32,
                ..Stat::default()
            };
            let response = HistoryKind::Ok {
                id,
                zxid: Zxid::new(1, counter),
                xid: Xid(1),
                conn: 1,
                result: Reply::Set { stat },
            };
            history.push(event(call * 10, HistoryKind::Invoke { id, request }));
            history.push(event(call * 10 + 5, response));
        }
        let rendered = |zxids: &[Zxid]| -> Vec<String> {
            let lines = lines(&history, zxids, |who| format!("c{}", who.0));
            (lines.iter())
                .map(|line| format!("{} {} {}", line.at, line.who, line.text()))
                .collect()
        };
        assert_eq!(
            rendered(&[Zxid::new(1, 9)]),
            [
                "0.015s c1 set /a if its version is 0: set, version 7 (0.010 to 0.015 s)",
                "0.035s c2 set /a if its version is 0: set, version 9 (0.030 to 0.035 s)",
            ]
        );
        assert_eq!(rendered(&[]).len(), 0);
    }
}
