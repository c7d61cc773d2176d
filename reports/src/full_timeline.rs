//! Renders a run's full timeline in fixed columns, for reading and for `grep`:
//!
//! - `time`: the virtual time since the start of the run.
//! - `who`: a server, a client, `fault`, or `script` for a mark in the scenario.
//! - `role`: a client's server, or a server's state after the event. The states are `looking`,
//!   `elected` (not yet acknowledged by a quorum), `leading`, `joining` (synchronizing),
//!   `following`, `observing`, `paused` and `down`.
//! - `epoch`: the server's current epoch on disk.
//! - `synced`, `applied`: the server's last durable transaction and its last applied one.
//! - `event`: the description of the event.

use crate::server_status::StateCursor;
use zabsim_types::recording::{Connection, ProgramLane, Recording};
use zabsim_types::run::{TimelineEntry, Topic};
use zabsim_types::{ProcessId, ServerId, Time};

/// The cells of one line, in the order that the module documentation lists.
type Columns = [String; 7];

/// Returns a header line, followed by one line per entry.
pub(crate) fn full_timeline(entries: &[TimelineEntry], recording: &Recording) -> Vec<String> {
    let names = ["time", "who", "role", "epoch", "synced", "applied", "event"];
    let mut lines = vec![names.map(String::from)];
    let mut cursor = StateCursor::new(recording);
    for entry in entries {
        cursor.advance_to(entry.at);
        lines.push(entry_columns(entry, &cursor, recording));
    }
    let width = |column: usize| lines.iter().map(|line| line[column].chars().count()).max();
    let widths: Vec<usize> = (0..7).map(|column| width(column).unwrap_or(0)).collect();
    let aligned = |line: &Columns| {
        let cells =
            line.iter()
                .zip(&widths)
                .enumerate()
                .map(|(column, (cell, width))| match column {
                    // Right-align the numbers.
                    0 | 3 => format!("{cell:>width$}"),
                    6 => cell.clone(),
                    _ => format!("{cell:<width$}"),
                });
        format!("  {}", cells.collect::<Vec<_>>().join("  "))
    };
    lines.iter().map(aligned).collect()
}

/// Returns the cells for `entry`. The caller must have advanced `cursor` to the entry's time.
fn entry_columns(
    entry: &TimelineEntry,
    cursor: &StateCursor<'_>,
    recording: &Recording,
) -> Columns {
    let number = |prefix| {
        entry
            .who
            .strip_prefix(prefix)
            .and_then(|id: &str| id.parse::<u32>().ok())
    };
    let server_status = number('s').and_then(|id| cursor.servers.get(&ServerId(id as u8)));
    let who = match entry.topic {
        Topic::Fault | Topic::FaultOver | Topic::Refused => "fault",
        Topic::Mark => "script",
        _ => entry.who.as_str(),
    };
    let nothing = String::new;
    let [role, epoch, synced, applied] = match server_status {
        Some(status) => [
            status.state_name().to_string(),
            status.state.current_epoch.to_string(),
            status.state.synced.to_string(),
            status.state.applied.to_string(),
        ],
        None => {
            let is_subject = |program: &&ProgramLane| program.name == entry.who;
            let clients = match number('c') {
                Some(id) => vec![ProcessId(id)],
                // For a program, use its latest connected session.
                None => (recording.programs.iter().find(is_subject))
                    .map_or_else(Vec::new, |program| program.clients.clone()),
            };
            let location = clients
                .iter()
                .rev()
                .find_map(|client| connection_at(&recording.connections, *client, entry.at));
            let location = location.map(|connection| format!("at {}", connection.server));
            [
                location.unwrap_or_default(),
                nothing(),
                nothing(),
                nothing(),
            ]
        }
    };
    [
        entry.at.to_string(),
        who.to_string(),
        role,
        epoch,
        synced,
        applied,
        entry.text(),
    ]
}

/// Returns the connection that `client` had at time `at`, if any. `all` must be sorted by start
/// time.
fn connection_at(all: &[Connection], client: ProcessId, at: Time) -> Option<&Connection> {
    let started = &all[..all.partition_point(|connection| connection.since <= at)];
    let last = started
        .iter()
        .rev()
        .find(|connection| connection.client == client);
    last.filter(|connection| connection.until.is_none_or(|until| at < until))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_recordings::handshake;

    #[test]
    fn every_line_has_the_same_columns() {
        let entry = |us, who: &str, topic, what: &str| {
            TimelineEntry::from_stored_text(Time(us), who.to_string(), topic, what.to_string())
        };
        let entries = [
            entry(1_700, "s2", Topic::Role, "follows s1"),
            entry(2_000, "c1", Topic::Session, "opens its session, at s1"),
            entry(5_000, "", Topic::Fault, "first: crashes s2"),
            entry(5_000, "s2", Topic::Death, "dies; nothing was unsynced"),
        ];
        insta::assert_snapshot!(full_timeline(&entries, &handshake()).join("\n"));
    }
}
