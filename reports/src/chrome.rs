//! Exports a run in Chrome's [trace event format], which [Perfetto](https://ui.perfetto.dev) opens.
//! Each server and client is a process, and each delivered message is a flow arrow.
//!
//! Slices on one track must be nested or disjoint. Overlapping slices, such as a client's
//! operations, are therefore spread over several tracks.
//!
//! [trace event format]:
//! https://docs.google.com/document/d/1CvAClvFfyA5R-PhYUmn5OOQtYMH4h6I0nSsKchNAySU

use serde::Serialize;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::recording::{Lane, Liveness, Recording, Step, StepInput};
use zabsim_types::{Error, ProcessId, ProgramId, ServerId, Time, error};

/// A trace in the JSON object format.
#[derive(Serialize)]
#[serde(rename_all = "camelCase")]
struct TraceFile {
    display_time_unit: &'static str,
    other_data: Metadata,
    trace_events: Vec<Event>,
}

/// Marks the file as an output of zabsim.
#[derive(Serialize)]
struct Metadata {
    generator: &'static str,
}

/// The event types that the export uses. The format defines the field names:
///
/// - `pid` and `tid` are the IDs of the process and of the track.
/// - `ts` and `dur` are the start time and the duration, in microseconds.
/// - `cat` is a category for filtering.
#[derive(Serialize)]
#[serde(tag = "ph")]
enum Event {
    /// The name or sort index of a process or track.
    #[serde(rename = "M")]
    Metadata {
        name: &'static str,
        pid: u32,
        tid: u32,
        args: BTreeMap<&'static str, Value>,
    },
    /// A slice with a start time and a duration.
    #[serde(rename = "X")]
    Complete {
        name: String,
        cat: &'static str,
        pid: u32,
        tid: u32,
        ts: u64,
        dur: u64,
        #[serde(skip_serializing_if = "BTreeMap::is_empty")]
        args: BTreeMap<&'static str, Value>,
    },
    /// An instant event with global scope.
    #[serde(rename = "i")]
    Instant {
        name: String,
        cat: &'static str,
        pid: u32,
        tid: u32,
        ts: u64,
        /// The scope. `g` (global) draws the event across all processes.
        s: &'static str,
    },
    /// The start of a flow arrow, in the enclosing slice.
    #[serde(rename = "s")]
    Start(ArrowEnd),
    /// The end of a flow arrow.
    #[serde(rename = "f")]
    Finish(ArrowEnd),
}

/// One end of a flow arrow. Both ends have the same `id`.
#[derive(Serialize)]
struct ArrowEnd {
    name: String,
    cat: &'static str,
    id: usize,
    pid: u32,
    tid: u32,
    ts: u64,
    /// The binding point. `e` binds to the enclosing slice instead of the next one.
    #[serde(skip_serializing_if = "Option::is_none")]
    bp: Option<&'static str>,
}

/// A value in an event's `args`.
#[derive(Serialize)]
#[serde(untagged)]
enum Value {
    Text(String),
    Number(u64),
}

/// Serializes the recording as a JSON trace.
pub fn chrome_trace(recording: &Recording) -> Result<String, Error> {
    let mut builder = TraceBuilder::default();
    builder.add_processes(recording);
    builder.add_steps(recording);
    builder.add_servers(recording);
    builder.add_clients(recording);
    builder.add_faults(recording);
    let file = TraceFile {
        display_time_unit: "ms",
        other_data: Metadata {
            generator: "zabsim",
        },
        trace_events: builder.events,
    };
    serde_json::to_string(&file).map_err(|error| error!("cannot serialize the trace: {error}"))
}

/// Returns the trace process ID of a lane (the simulator, a server, a client or a program). IDs
/// start at 1, because Perfetto reserves 0.
fn pid(lane: Lane) -> u32 {
    match lane {
        Lane::World => 1,
        Lane::Server(id) => 1 + u32::from(id.0),
        Lane::Client(id) => 1_000 + id.0,
        Lane::Program(id) => 100_000 + id.0,
    }
}

// The ID of the first track of each kind. A process's tracks are sorted by ID. The gaps leave room
// for the additional tracks that overlapping slices need.
const FAULTS_TRACK: u32 = 100;
const ROLES_TRACK: u32 = 100;
const OUTAGES_TRACK: u32 = 200;
const DISK_TRACK: u32 = 300;
const CONNECTIONS_TRACK: u32 = 100;
const HOLDS_TRACK: u32 = 200;
const OPERATIONS_TRACK: u32 = 300;
const STEPS_TRACK: u32 = 900;

/// A time span that has not been assigned to a track yet.
struct Slice {
    name: String,
    since: Time,
    until: Time,
    args: BTreeMap<&'static str, Value>,
}

/// A builder that collects the trace's events and assigns them to tracks.
#[derive(Default)]
struct TraceBuilder {
    events: Vec<Event>,
}

impl TraceBuilder {
    /// Sets the display name of `lane`'s process, and sorts the process by its ID.
    fn name_process(&mut self, lane: Lane, name: String) {
        let order = Value::Number(pid(lane).into());
        self.add_metadata("process_name", lane, 0, "name", Value::Text(name));
        self.add_metadata("process_sort_index", lane, 0, "sort_index", order);
    }

    /// Sets the display name of `lane`'s track `tid`, and sorts the track by its ID.
    fn name_track(&mut self, lane: Lane, tid: u32, name: &str) {
        let (name, order) = (Value::Text(name.to_string()), Value::Number(tid.into()));
        self.add_metadata("thread_name", lane, tid, "name", name);
        self.add_metadata("thread_sort_index", lane, tid, "sort_index", order);
    }

    /// Adds a metadata event whose only argument is `key`, set to `value`.
    fn add_metadata(
        &mut self,
        name: &'static str,
        lane: Lane,
        tid: u32,
        key: &'static str,
        value: Value,
    ) {
        self.events.push(Event::Metadata {
            name,
            pid: pid(lane),
            tid,
            args: BTreeMap::from([(key, value)]),
        });
    }

    /// Names one trace process for the faults, and one for each server, client and program.
    fn add_processes(&mut self, recording: &Recording) {
        let servers = (1..=recording.servers).map(|id| Lane::Server(ServerId(id)));
        let clients = (1..=recording.clients).map(|id| Lane::Client(ProcessId(id)));
        let processes = [(Lane::World, "faults".to_string())].into_iter();
        let processes = processes.chain(servers.map(|lane| (lane, format!("server {lane}"))));
        let programs = (1..).map(ProgramId).zip(&recording.programs);
        let programs =
            programs.map(|(id, program)| (Lane::Program(id), format!("program {}", program.name)));
        let processes = processes.chain(clients.map(|lane| (lane, format!("client {lane}"))));
        for (lane, name) in processes.chain(programs) {
            self.name_process(lane, name);
        }
    }

    /// Adds an arrow for each delivered message. Also adds each step as a 1 µs slice, because an
    /// arrow must start and end in a slice.
    fn add_steps(&mut self, recording: &Recording) {
        let lanes: BTreeSet<Lane> = recording.steps.iter().map(|step| step.lane).collect();
        for lane in lanes {
            self.name_track(lane, STEPS_TRACK, "steps");
        }
        for step in &recording.steps {
            let (name, cat, text) = match &step.input {
                StepInput::Message(index) => match recording.messages.get(*index as usize) {
                    Some(message) => (
                        format!("{} from {}", message.kind, message.from),
                        "message",
                        Some(message.text.clone()),
                    ),
                    None => ("a message".to_string(), "message", None),
                },
                StepInput::Disk(index) => match recording.disk.get(*index as usize) {
                    Some(disk_operation) => (
                        format!("{} done", disk_operation.kind),
                        "disk",
                        Some(disk_operation.file.clone()),
                    ),
                    None => ("disk operation completes".to_string(), "disk", None),
                },
                StepInput::Timer(which) => (format!("timer {which}"), "timer", None),
                StepInput::Stage(which) => (format!("stage {which}"), "stage", None),
                StepInput::Link(what) => (what.to_string(), "link", None),
                StepInput::Program(what) => (what.to_string(), "program", None),
                StepInput::Process(what) => (what.to_string(), "process", None),
            };
            self.events.push(Event::Complete {
                name,
                cat,
                pid: pid(step.lane),
                tid: STEPS_TRACK,
                ts: step.at.0,
                dur: 1,
                args: text
                    .map(|text| ("text", Value::Text(text)))
                    .into_iter()
                    .collect(),
            });
        }
        for (id, message) in recording.messages.iter().enumerate() {
            let step = |index: Option<u32>| recording.steps.get(index? as usize);
            if let (Some(sent), Some(received)) = (step(message.sent), step(message.received)) {
                let arrow = |step: &Step, bp| ArrowEnd {
                    name: message.kind.to_string(),
                    cat: "message",
                    id,
                    pid: pid(step.lane),
                    tid: STEPS_TRACK,
                    ts: step.at.0,
                    bp,
                };
                self.events.push(Event::Start(arrow(sent, None)));
                self.events.push(Event::Finish(arrow(received, Some("e"))));
            }
        }
    }

    /// Adds each server's roles, outages and disk operations.
    fn add_servers(&mut self, recording: &Recording) {
        for id in (1..=recording.servers).map(ServerId) {
            let lane = Lane::Server(id);
            // A role lasts until the next one, or until the process is down.
            let outage_starts = recording
                .lives
                .iter()
                .filter(|liveness| liveness.lane == lane && liveness.state == Liveness::Down);
            let changes = recording.roles.iter().filter(|role| role.server == id);
            let mut ends: Vec<Time> = outage_starts
                .map(|liveness| liveness.at)
                .chain(changes.clone().map(|role| role.at))
                .collect();
            ends.sort_unstable();
            let roles = changes.map(|role| Slice {
                name: format!("{} {}", role.state, role.epoch),
                since: role.at,
                until: first_time_after(&ends, role.at, recording.end),
                args: BTreeMap::from([("phase", Value::Text(role.phase.to_string()))]),
            });
            self.add_slices(lane, "role", ROLES_TRACK, roles.collect());
            self.add_slices(lane, "process", OUTAGES_TRACK, outages(recording, lane));
            let disk = recording
                .disk
                .iter()
                .filter(|disk_operation| disk_operation.server == id);
            let disk = disk.map(|disk_operation| Slice {
                name: disk_operation.kind.to_string(),
                since: disk_operation.since,
                until: disk_operation.until.unwrap_or(disk_operation.since),
                args: BTreeMap::from([("file", Value::Text(disk_operation.file.clone()))]),
            });
            self.add_slices(lane, "disk", DISK_TRACK, disk.collect());
        }
    }

    /// Adds each client's connections, locks, leadership terms and operations.
    fn add_clients(&mut self, recording: &Recording) {
        for id in (1..=recording.clients).map(ProcessId) {
            let (lane, end) = (Lane::Client(id), recording.end);
            let connections = recording
                .connections
                .iter()
                .filter(|connection| connection.client == id);
            let connections = connections.map(|connection| Slice {
                name: format!("connected to {}", connection.server),
                since: connection.since,
                until: connection.until.unwrap_or(end),
                args: BTreeMap::from([("session", Value::Text(connection.session.to_string()))]),
            });
            self.add_slices(lane, "connection", CONNECTIONS_TRACK, connections.collect());
            let holds = recording.holds.iter().filter(|hold| hold.client == id);
            let holds = holds.map(|hold| Slice {
                name: format!(
                    "{} {}",
                    if hold.is_term { "leads" } else { "holds" },
                    hold.object
                ),
                since: hold.since,
                until: hold.until.unwrap_or(end),
                args: BTreeMap::from([("token", Value::Text(hold.token.to_string()))]),
            });
            self.add_slices(lane, "locks and leadership", HOLDS_TRACK, holds.collect());
            let operations = recording
                .operations
                .iter()
                .filter(|operation| operation.client == id);
            let operations = operations.map(|operation| {
                let mut args = BTreeMap::from([
                    ("asked", Value::Text(operation.text.clone())),
                    ("answer", Value::Text(operation.answer.clone())),
                ]);
                args.extend(
                    operation
                        .zxid
                        .map(|zxid| ("zxid", Value::Text(zxid.to_string()))),
                );
                Slice {
                    name: operation.text.clone(),
                    since: operation.since,
                    until: operation.until.unwrap_or(end),
                    args,
                }
            });
            self.add_slices(lane, "operations", OPERATIONS_TRACK, operations.collect());
        }
    }

    /// Adds a slice for each fault, and an instant event for the violation, if there is one.
    fn add_faults(&mut self, recording: &Recording) {
        let faults = recording.faults.iter().map(|fault| Slice {
            name: format!("{}: {}", fault.kind, fault.what),
            since: fault.since,
            until: fault.until,
            args: BTreeMap::from([("label", Value::Text(fault.label.clone()))]),
        });
        self.add_slices(Lane::World, "faults", FAULTS_TRACK, faults.collect());
        if let Some(violation) = &recording.violation {
            self.events.push(Event::Instant {
                name: format!("{}: {}", violation.check, violation.message),
                cat: "violation",
                pid: pid(Lane::World),
                tid: FAULTS_TRACK,
                ts: violation.at_ms * 1_000,
                s: "g",
            });
        }
    }

    /// Adds each slice to the first of `lane`'s tracks on which it overlaps no other slice. Creates
    /// tracks called `name` as needed, with IDs that count up from `first_tid`.
    fn add_slices(&mut self, lane: Lane, name: &str, first_tid: u32, mut slices: Vec<Slice>) {
        slices.sort_by_key(|slice| (slice.since, slice.until));
        let mut free_from: Vec<Time> = Vec::new();
        for slice in slices {
            let index = free_from.iter().position(|free| *free <= slice.since);
            let index = index.unwrap_or_else(|| {
                free_from.push(Time(0));
                let tid = first_tid + free_from.len() as u32 - 1;
                self.name_track(lane, tid, name);
                free_from.len() - 1
            });
            // Give an instantaneous slice 1 µs, so that it is visible.
            let until = slice.until.max(slice.since.plus(1));
            free_from[index] = until;
            self.events.push(Event::Complete {
                name: slice.name,
                cat: "span",
                pid: pid(lane),
                tid: first_tid + index as u32,
                ts: slice.since.0,
                dur: until.since(slice.since),
                args: slice.args,
            });
        }
    }
}

/// Returns the first of the sorted `times` after `at`, or `end` if there is none.
fn first_time_after(times: &[Time], at: Time, end: Time) -> Time {
    let index = times.partition_point(|time| *time <= at);
    times.get(index).copied().unwrap_or(end)
}

/// Returns the periods in which a process was paused or down.
fn outages(recording: &Recording, lane: Lane) -> Vec<Slice> {
    let liveness_spans: Vec<_> = recording
        .lives
        .iter()
        .filter(|liveness| liveness.lane == lane)
        .collect();
    let mut slices = Vec::new();
    for (at, liveness) in liveness_spans.iter().enumerate() {
        let name = match liveness.state {
            Liveness::Up => continue,
            Liveness::Paused => "paused",
            Liveness::Down => "down",
        };
        slices.push(Slice {
            name: name.to_string(),
            since: liveness.at,
            until: liveness_spans
                .get(at + 1)
                .map_or(recording.end, |next| next.at),
            args: BTreeMap::new(),
        });
    }
    slices
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_recordings::handshake;

    #[test]
    fn a_message_is_an_arrow_between_two_steps() {
        let trace = chrome_trace(&handshake()).expect("the report serializes");
        let trace: serde_json::Value =
            serde_json::from_str(&trace).expect("the trace is valid JSON");
        let events = trace["traceEvents"]
            .as_array()
            .expect("traceEvents is an array");
        let lines: Vec<String> = events.iter().map(ToString::to_string).collect();
        insta::assert_snapshot!(lines.join(
            "
"
        ));
    }
}
