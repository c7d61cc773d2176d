//! Estimates the size of a saved run in bytes, so that a run can end before it fills a disk.

use crate::environment::external::ProgramEvent;
use crate::environment::host_event::HostEvent;
use zabsim_types::{ClientFrame, Data, HistoryEvent, HistoryKind, Op, OpResult, Reply, ZPath};

/// Size of an event without data, including its numbers and names.
pub(in crate::simulator) const EVENT_BYTES: u64 = 300;

/// Size of a claim, which is saved as an input and in the history.
pub(in crate::simulator) const CLAIM_BYTES: u64 = 2 * EVENT_BYTES;

/// Extra size charged for a `Connect`, which may create a client. A client is kept in memory until
/// the run ends, and takes several times more space there than in the saved files.
const CLIENT_BYTES: u64 = 1_000;

/// Size of one data byte in JSON: up to three digits and a comma.
const JSON_BYTES_PER_DATA_BYTE: u64 = 4;

/// Estimates the size of a client frame, which is saved as an input and in the history.
pub(in crate::simulator) fn of_frame(frame: &ClientFrame) -> u64 {
    let more = match frame {
        ClientFrame::Request { op, .. } => of_op(op),
        ClientFrame::SetWatches {
            data,
            exists,
            child,
            persistent,
            recursive,
            ..
        } => of_paths(
            [data, exists, child, persistent, recursive]
                .into_iter()
                .flatten(),
        ),
        ClientFrame::Connect(_) => CLIENT_BYTES,
        ClientFrame::Ping => 0,
    };
    2 * (EVENT_BYTES + more)
}

/// Estimates the size of a program event, which is saved as an input and in the timeline.
pub(in crate::simulator) fn of_program(event: &ProgramEvent) -> u64 {
    // Skip `PeerConnections` events, which have their own limit. Only reports use them, so they
    // must not end a run earlier.
    if matches!(event, ProgramEvent::Host(HostEvent::PeerConnections(_))) {
        return 0;
    }
    let line = match event {
        ProgramEvent::Prints(line) | ProgramEvent::PrintsError(line) => line.len() as u64,
        ProgramEvent::Claims { line, .. } => line.len() as u64,
        _ => 0,
    };
    2 * (EVENT_BYTES + line)
}

/// Estimates the size of a request's result.
pub(in crate::simulator) fn of_result(result: &OpResult) -> u64 {
    EVENT_BYTES + result.as_ref().map_or(0, of_reply)
}

/// Estimates the size of a history event.
pub(in crate::simulator) fn of_history_event(event: &HistoryEvent) -> u64 {
    EVENT_BYTES
        + match &event.kind {
            HistoryKind::Invoke { request, .. } => of_op(request),
            HistoryKind::Ok { result, .. } => of_reply(result),
            _ => 0,
        }
}

/// Estimates the size of a node's data.
fn of_data(data: &Data) -> u64 {
    data.as_ref()
        .map_or(0, |data| JSON_BYTES_PER_DATA_BYTE * data.len() as u64)
}

/// Estimates the size of a list of paths, each with two quotes and a comma.
fn of_paths<'a>(paths: impl Iterator<Item = &'a ZPath>) -> u64 {
    paths.map(|path| path.len() as u64 + 3).sum()
}

/// Estimates the size of a request's data, excluding the event itself.
fn of_op(op: &Op) -> u64 {
    match op {
        Op::Create { data, .. } | Op::SetData { data, .. } => of_data(data),
        Op::Multi { ops } | Op::MultiRead { ops } => {
            ops.iter().map(|op| EVENT_BYTES + of_op(op)).sum()
        }
        _ => 0,
    }
}

/// Estimates the size of a reply's data, excluding the event itself.
fn of_reply(reply: &Reply) -> u64 {
    match reply {
        Reply::Data { data, .. } | Reply::Reconfigured { data, .. } => of_data(data),
        Reply::Children { names, .. } => of_paths(names.iter()),
        Reply::Ephemerals { paths } => of_paths(paths.iter()),
        Reply::Multi { results } => results
            .iter()
            .map(|part| EVENT_BYTES + of_reply(part))
            .sum(),
        Reply::MultiRead { results } => results.iter().map(of_result).sum(),
        _ => 0,
    }
}
