//! Encodes a recording in columns for the HTML report. Times are delta-encoded, and strings are
//! indices into a string table. A run has hundreds of thousands of events, and each takes about ten
//! bytes after compression.

use crate::explain::describe_step;
use crate::violation::format_message;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use zabsim_types::facts::writes_at;
use zabsim_types::recording::{
    DiskWork, Lane, Liveness, Message, Operation, OperationOutcome, Recording, RoleChange,
    ServerState, StateChange, Step, StepInput, Znode,
};
use zabsim_types::{ServerId, Time, Zxid, text};

/// The value that encodes a missing duration or step index.
const ABSENT: i64 = -1;

/// Returns the recording's columns and string table as JSON. `zxids` are those of the violation.
pub(super) fn encode_recording(recording: &Recording, zxids: &[Zxid]) -> Value {
    let numbering = ZxidNumbering::for_states(&recording.states);
    let mut encoder = Encoder {
        numbering,
        servers: u32::from(recording.servers),
        clients: recording.clients,
        ..Encoder::default()
    };
    let steps = encode_steps(&recording.steps, &mut encoder);
    let messages = encode_messages(&recording.messages, &mut encoder);
    let disk = encode_disk_operations(&recording.disk, &mut encoder);
    let operations = encode_operations(&recording.operations, &mut encoder);
    let roles: Vec<Value> = (recording.roles.iter())
        .map(|role| encode_role(role, &mut encoder))
        .collect();
    let lane = |lane| encoder.lane(lane);
    let liveness_spans = recording.lives.iter().map(|liveness| {
        let state = match liveness.state {
            Liveness::Up => 0,
            Liveness::Paused => 1,
            Liveness::Down => 2,
        };
        json!([liveness.at, lane(liveness.lane), state])
    });
    let faults = recording.faults.iter().map(|fault| {
        let lanes: Vec<u32> = fault.lanes.iter().map(|target| lane(*target)).collect();
        json!([
            fault.since,
            fault.until,
            fault.label,
            fault.kind,
            fault.what,
            lanes
        ])
    });
    let cuts = (recording.cuts.iter())
        .map(|cut| json!([cut.since, cut.until, lane(cut.from), lane(cut.to)]));
    let holds = recording.holds.iter().map(|hold| {
        let client = lane(Lane::Client(hold.client));
        json!([
            hold.since,
            hold.until,
            client,
            hold.object,
            hold.is_term,
            numbering.number(hold.token),
            hold.lost
        ])
    });
    let connections = recording.connections.iter().map(|connection| {
        let client = lane(Lane::Client(connection.client));
        let session = connection.session.to_string();
        json!([
            connection.since,
            connection.until,
            client,
            connection.server.0,
            session
        ])
    });
    let programs = recording.programs.iter().map(|program| {
        let clients = program.clients.iter();
        let clients: Vec<u32> = clients.map(|id| lane(Lane::Client(*id))).collect();
        json!([program.name, clients])
    });
    let evidence = recording.evidence.iter().map(|item| {
        let client = lane(Lane::Client(item.client));
        json!([item.at, client, item.operation, describe_step(item)])
    });
    json!({
        "end": recording.end,
        "skipped_epochs": numbering.skipped_epochs,
        "servers": recording.servers,
        "clients": recording.clients,
        "programs": programs.collect::<Vec<_>>(),
        "steps": steps,
        "messages": messages,
        "disk": disk,
        "operations": operations,
        "states": encode_states(&recording.states, numbering),
        "roles": roles,
        "lives": liveness_spans.collect::<Vec<_>>(),
        "faults": faults.collect::<Vec<_>>(),
        "cuts": cuts.collect::<Vec<_>>(),
        "holds": holds.collect::<Vec<_>>(),
        "connections": connections.collect::<Vec<_>>(),
        "contradiction": recording.contradiction.as_deref().map(format_message),
        "evidence": evidence.collect::<Vec<_>>(),
        "writes": writes_at(recording, zxids),
        "znodes": recording.znodes.iter().map(|znode| encode_znode(znode, numbering)).collect::<Vec<_>>(),
        "words": encoder.strings,
    })
}

/// Assigns numbers to strings, lanes and zxids.
#[derive(Default)]
struct Encoder {
    numbering: ZxidNumbering,
    /// The number of servers in the run.
    servers: u32,
    /// The number of clients in the run.
    clients: u32,
    /// The string table: each distinct string, in order of first use.
    strings: Vec<String>,
    /// The position of each string in `strings`.
    indices: BTreeMap<String, u32>,
}

impl Encoder {
    /// Returns the index of `string` in the string table, adding it if it is new.
    fn intern(&mut self, string: &str) -> u32 {
        if let Some(index) = self.indices.get(string) {
            return *index;
        }
        let index = self.strings.len() as u32;
        self.strings.push(string.to_string());
        self.indices.insert(string.to_string(), index);
        index
    }

    /// Returns a lane's number. The simulator is 0, followed by servers, clients and programs.
    fn lane(&self, lane: Lane) -> u32 {
        match lane {
            Lane::World => 0,
            Lane::Server(id) => u32::from(id.0),
            Lane::Client(id) => self.servers + id.0,
            Lane::Program(id) => self.servers + self.clients + id.0,
        }
    }
}

/// Maps zxids to JavaScript numbers. Such numbers are exact only up to 2⁵³, which covers two
/// million epochs. If a run's first epoch is above 2²⁰, the mapping renumbers the epochs to start
/// at 1.
#[derive(Clone, Copy, Default)]
struct ZxidNumbering {
    /// The number subtracted from every zxid's epoch.
    skipped_epochs: u32,
}

impl ZxidNumbering {
    fn for_states(states: &[StateChange]) -> ZxidNumbering {
        let epochs = states.iter().map(|change| change.state.accepted_epoch);
        let first = epochs.filter(|epoch| *epoch > 0).min();
        ZxidNumbering {
            skipped_epochs: first
                .filter(|first| *first > 1 << 20)
                .map_or(0, |first| first - 1),
        }
    }

    /// Returns the number for `zxid`, or −1 for [`Zxid::NO_STATE`].
    fn number(self, zxid: Zxid) -> i64 {
        if zxid == Zxid::NO_STATE {
            return -1;
        }
        zxid.0.saturating_sub(u64::from(self.skipped_epochs) << 32) as i64
    }
}

/// A column of numbers, each stored as its difference from the previous one.
#[derive(Default)]
struct Deltas {
    last: i64,
    list: Vec<i64>,
}

impl Deltas {
    fn push(&mut self, value: i64) {
        self.list.push(value - self.last);
        self.last = value;
    }

    fn push_time(&mut self, at: Time) {
        self.push(at.0 as i64);
    }
}

/// Returns a duration in microseconds, or [`ABSENT`] if it has no end.
fn duration_us(since: Time, until: Option<Time>) -> i64 {
    until.map_or(ABSENT, |until| until.since(since) as i64)
}

/// Encodes the index of an earlier `step` as its distance from the index `from`, plus one. Returns
/// 0 for `None`.
fn step_offset(from: usize, step: Option<u32>) -> i64 {
    step.map_or(0, |step| from as i64 - i64::from(step) + 1)
}

fn encode_steps(steps: &[Step], encoder: &mut Encoder) -> Value {
    let mut at = Deltas::default();
    let (mut lanes, mut kinds) = (Vec::new(), Vec::new());
    let (mut about, mut causes) = (Vec::new(), Vec::new());
    for (index, step) in steps.iter().enumerate() {
        at.push_time(step.at);
        lanes.push(encoder.lane(step.lane));
        let (kind, what) = match &step.input {
            StepInput::Message(message) => (0, *message),
            StepInput::Disk(disk_operation) => (1, *disk_operation),
            StepInput::Timer(string) => (2, encoder.intern(string)),
            StepInput::Stage(string) => (3, encoder.intern(string)),
            StepInput::Link(string) => (4, encoder.intern(string)),
            StepInput::Program(string) => (5, encoder.intern(string)),
            StepInput::Process(string) => (6, encoder.intern(string)),
        };
        kinds.push(kind);
        about.push(what);
        causes.push(step_offset(index, step.cause));
    }
    json!({ "at": at.list, "lane": lanes, "kind": kinds, "about": about, "cause": causes })
}

fn encode_messages(messages: &[Message], encoder: &mut Encoder) -> Value {
    let (mut at, mut sent) = (Deltas::default(), Deltas::default());
    let (mut took_us, mut received) = (Vec::new(), Vec::new());
    let (mut from, mut to) = (Vec::new(), Vec::new());
    let (mut kinds, mut zxids, mut texts) = (Vec::new(), Deltas::default(), Vec::new());
    for message in messages {
        at.push_time(message.sent_at);
        sent.push(message.sent.map_or(ABSENT, i64::from));
        took_us.push(duration_us(message.sent_at, message.received_at));
        let since = message.sent.unwrap_or(0);
        received.push(
            message
                .received
                .map_or(ABSENT, |step| i64::from(step) - i64::from(since)),
        );
        from.push(encoder.lane(message.from));
        to.push(encoder.lane(message.to));
        kinds.push(encoder.intern(&message.kind));
        zxids.push(
            message
                .zxid
                .map_or(0, |zxid| encoder.numbering.number(zxid)),
        );
        texts.push(encoder.intern(&message.text));
    }
    json!({
        "at": at.list, "sent": sent.list, "took": took_us, "received": received, "from": from, "to": to,
        "kind": kinds, "zxid": zxids.list, "text": texts,
    })
}

fn encode_disk_operations(disk: &[DiskWork], encoder: &mut Encoder) -> Value {
    let (mut at, mut requested) = (Deltas::default(), Deltas::default());
    let (mut servers, mut kinds, mut files) = (Vec::new(), Vec::new(), Vec::new());
    let (mut took_us, mut failed) = (Vec::new(), Vec::new());
    for disk_operation in disk {
        at.push_time(disk_operation.since);
        requested.push(i64::from(disk_operation.asked));
        servers.push(disk_operation.server.0);
        kinds.push(encoder.intern(&disk_operation.kind));
        files.push(encoder.intern(&disk_operation.file));
        took_us.push(duration_us(disk_operation.since, disk_operation.until));
        failed.push(u8::from(disk_operation.failed));
    }
    json!({
        "at": at.list, "asked": requested.list, "server": servers, "kind": kinds, "file": files, "took": took_us,
        "failed": failed,
    })
}

fn encode_operations(operations: &[Operation], encoder: &mut Encoder) -> Value {
    let (mut at, mut zxids) = (Deltas::default(), Deltas::default());
    let (mut clients, mut took_us, mut outcomes) = (Vec::new(), Vec::new(), Vec::new());
    let (mut texts, mut responses) = (Vec::new(), Vec::new());
    let (mut paths, mut sessions, mut updates) = (Vec::new(), Vec::new(), Vec::new());
    let (mut requested, mut ended) = (Vec::new(), Vec::new());
    for operation in operations {
        at.push_time(operation.since);
        clients.push(encoder.lane(Lane::Client(operation.client)));
        took_us.push(duration_us(operation.since, operation.until));
        outcomes.push(match operation.outcome {
            OperationOutcome::Ok => 0,
            OperationOutcome::Failed => 1,
            OperationOutcome::Unknown => 2,
            OperationOutcome::Open => 3,
        });
        texts.push(encoder.intern(&operation.text));
        responses.push(encoder.intern(&operation.answer));
        paths.push(encoder.intern(operation.path.as_deref().unwrap_or_default()));
        sessions.push(encoder.intern(&operation.session.to_string()));
        updates.push(u8::from(operation.kind.is_update()));
        zxids.push(
            operation
                .zxid
                .map_or(0, |zxid| encoder.numbering.number(zxid)),
        );
        requested.push(operation.asked.map_or(ABSENT, i64::from));
        ended.push(operation.ended.map_or(ABSENT, i64::from));
    }
    json!({
        "at": at.list, "client": clients, "took": took_us, "outcome": outcomes, "text": texts, "answer": responses,
        "path": paths, "session": sessions, "update": updates, "zxid": zxids.list, "asked": requested, "ended": ended,
    })
}

/// Encodes each state as a delta from the same server's previous state.
fn encode_states(states: &[StateChange], numbering: ZxidNumbering) -> Value {
    let mut before: BTreeMap<ServerId, ServerState> = BTreeMap::new();
    let (mut at, mut servers) = (Deltas::default(), Vec::new());
    let mut columns: [Vec<i64>; 6] = Default::default();
    for change in states {
        at.push_time(change.at);
        servers.push(change.server.0);
        let before = before.insert(change.server, change.state);
        let (now, before) = (
            state_values(&change.state, numbering),
            state_values(&before.unwrap_or_default(), numbering),
        );
        for (column, (now, before)) in columns.iter_mut().zip(now.iter().zip(before)) {
            column.push(now - before);
        }
    }
    json!({ "at": at.list, "server": servers, "values": columns })
}

/// Returns the fields of `state` in the order of their columns.
fn state_values(state: &ServerState, numbering: ZxidNumbering) -> [i64; 6] {
    [
        numbering.number(state.logged),
        numbering.number(state.synced),
        numbering.number(state.committed),
        numbering.number(state.applied),
        i64::from(state.accepted_epoch),
        i64::from(state.current_epoch),
    ]
}

/// Encodes a znode as its path, owner and deletion zxid, followed by alternating zxids and values.
fn encode_znode(znode: &Znode, numbering: ZxidNumbering) -> Value {
    let mut columns = vec![
        json!(&*znode.path),
        json!(znode.owner.map(|session| session.to_string())),
        json!(znode.deleted.map(|zxid| numbering.number(zxid))),
    ];
    for (zxid, data) in &znode.values {
        let data = text::short(text::data(data), DATA_MAX);
        columns.extend([json!(numbering.number(*zxid)), json!(data)]);
    }
    Value::Array(columns)
}

/// The maximum number of characters shown of a znode's data.
const DATA_MAX: usize = 120;

fn encode_role(role: &RoleChange, encoder: &mut Encoder) -> Value {
    json!([
        role.at,
        role.server.0,
        encoder.intern(&role.state),
        encoder.intern(&role.phase),
        role.epoch,
        role.leader.map_or(0, |leader| leader.0),
        role.established
    ])
}
