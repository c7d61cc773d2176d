//! Describes a program's outputs as text that is the same in identical runs, so that the caller can
//! find where two runs diverge.

use std::path::Path;
use xxhash_rust::xxh3::xxh3_64;
use zabsim_shim::protocol::{Event, FileEvent, Output, Report};

/// The maximum number of printed bytes in a description. Longer text is shown as a prefix and a
/// digest.
const TEXT_BYTES_MAX: usize = 200;

/// An effect of a program on its console, the network or its disk.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Action {
    /// The time, in nanoseconds.
    pub time: u64,
    /// The system call that caused the effect, or `None` if an input, a timer or a signal caused
    /// it.
    pub call: Option<&'static str>,
    /// A description. It omits native paths and inode numbers, which vary between equal runs.
    pub description: String,
}

/// Returns the actions in `report`, in order of time. `global` converts a time on the program's
/// clock to the simulator's time.
pub fn actions(report: &Report, global: impl Fn(u64) -> u64) -> Vec<Action> {
    let outputs = (report.outputs.iter()).map(|(time, output)| (*time, describe_output(output)));
    let events = (report.events.iter()).map(|(time, event)| (*time, describe_event(event)));
    let mut actions: Vec<Action> = (outputs.zip(&report.output_calls))
        .chain(events.zip(&report.event_calls))
        .filter_map(|((time, description), call)| {
            Some(Action {
                time: global(time),
                call: call.and_then(zabsim_shim::call_name),
                description: description?,
            })
        })
        .collect();
    actions.sort_by_key(|action| action.time);
    actions
}

/// Describes an output, or returns `None` if the output does not count as an action.
fn describe_output(output: &Output) -> Option<String> {
    Some(match output {
        Output::Connect { connection, to, .. } => format!("opens connection {connection} to {to}"),
        Output::Listen { port } => format!("listens on port {port}"),
        Output::Unlisten { port } => format!("stops listening on port {port}"),
        Output::Send { connection, bytes } => {
            format!("sends {} on connection {connection}", payload(bytes))
        }
        Output::End { connection } => format!("shuts down connection {connection}"),
        Output::Close { connection } => format!("closes connection {connection}"),
        Output::Text { stream, bytes } => {
            let stream = match stream {
                1 => "stdout",
                2 => "stderr",
                _ => "an observed file",
            };
            format!("prints {} to {stream}", text(bytes))
        }
        Output::Exited { code } => format!("exits with code {code}"),
        Output::Killed { signal } => format!("is killed by signal {signal}"),
        Output::Unknown { call } => format!("cannot continue: {call}"),
        Output::Hung { thread } => format!("exceeds the CPU time limit in thread {thread:?}"),
        Output::Busy { thread } => format!("never blocks in thread {thread:?}"),
        Output::Taken { .. } | Output::Stack { .. } => return None,
        // The shim reports these as `Event::File`.
        Output::Wrote { .. }
        | Output::Made { .. }
        | Output::Moved { .. }
        | Output::Removed { .. }
        | Output::Synced { .. } => return None,
    })
}

/// Describes an event, or returns `None` if the event does not count as an action.
fn describe_event(event: &Event) -> Option<String> {
    Some(match event {
        Event::Datagram { to, bytes, .. } | Event::Ipv6Datagram { to, bytes, .. } => {
            format!("sends {} to {to}", payload(bytes))
        }
        Event::Unsupported { call } => format!("uses {call}, which is not simulated"),
        Event::WroteOutside { path } => format!("changes {}", text(path)),
        Event::Warning { message } => format!("warns: {message}"),
        Event::Preempted { preemption } => {
            let site = preemption.script.site.as_deref().unwrap_or_default();
            format!("is preempted in thread {:?} at {site:?}", preemption.thread)
        }
        Event::File { event } => return describe_file_event(event),
        _ => return None,
    })
}

/// Describes a file operation, or returns `None` if it does not count as an action.
fn describe_file_event(event: &FileEvent) -> Option<String> {
    Some(match event {
        FileEvent::Wrote { at, length, .. } => format!("writes {length} bytes at file offset {at}"),
        FileEvent::Resized { name, to, .. } => format!("resizes {} to {to} bytes", file_name(name)),
        FileEvent::Linked { path, .. } => format!("creates {}", file_name(path)),
        FileEvent::Renamed { from, to, .. } => {
            format!("renames {} to {}", file_name(from), file_name(to))
        }
        FileEvent::Unlinked { path, .. } => format!("removes {}", file_name(path)),
        FileEvent::SyncEnded {
            name,
            has_failed: false,
            ..
        } => format!("syncs {}", file_name(name)),
        _ => return None,
    })
}

/// Describes binary data by its length and digest.
fn payload(bytes: &[u8]) -> String {
    format!("{} bytes (digest {:016x})", bytes.len(), xxh3_64(bytes))
}

/// Quotes text. Also gives its length and digest if it is too long or is not valid UTF-8.
fn text(bytes: &[u8]) -> String {
    let shown = String::from_utf8_lossy(&bytes[..bytes.len().min(TEXT_BYTES_MAX)]);
    match shown.as_bytes() == bytes {
        true => format!("{shown:?}"),
        false => format!("{} starting with {shown:?}", payload(bytes)),
    }
}

fn file_name(path: &[u8]) -> String {
    let path = String::from_utf8_lossy(path);
    format!("{:?}", Path::new(&*path).file_name().unwrap_or_default())
}
