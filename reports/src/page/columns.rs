//! The picture as a page takes it: one list of numbers for each field, times as steps from the one before, words by their place
//! in one list of words. A run has some hundred thousand events; written like this and then deflated, one takes ten bytes.

use crate::explain::deed;
use crate::words::plainly;
use serde_json::{Value, json};
use std::collections::BTreeMap;
use zabsim_types::recording::{
    DiskWork, Lane, Liveness, Message, Operation, OperationOutcome, Recording, RoleChange,
    ServerState, StateChange, Step, StepInput, Znode,
};
use zabsim_types::{ServerId, Time, Zxid, text};

/// The picture's lists, and the words in them.
pub(super) fn of(picture: &Recording) -> Value {
    let numbering = Numbering::of(&picture.states);
    let mut book = Book {
        numbering,
        servers: u32::from(picture.servers),
        clients: picture.clients,
        ..Book::default()
    };
    let steps = steps(&picture.steps, &mut book);
    let messages = messages(&picture.messages, &mut book);
    let disk = disk(&picture.disk, &mut book);
    let operations = operations(&picture.operations, &mut book);
    let roles: Vec<Value> = (picture.roles.iter())
        .map(|role| of_role(role, &mut book))
        .collect();
    let lane = |lane| book.lane(lane);
    let lives = picture.lives.iter().map(|life| {
        let state = match life.state {
            Liveness::Up => 0,
            Liveness::Paused => 1,
            Liveness::Down => 2,
        };
        json!([life.at, lane(life.lane), state])
    });
    let faults = picture.faults.iter().map(|fault| {
        let lanes: Vec<u32> = fault.lanes.iter().map(|of| lane(*of)).collect();
        json!([
            fault.since,
            fault.until,
            fault.label,
            fault.kind,
            fault.what,
            lanes
        ])
    });
    let cuts = (picture.cuts.iter())
        .map(|cut| json!([cut.since, cut.until, lane(cut.from), lane(cut.to)]));
    let holds = picture.holds.iter().map(|hold| {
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
    let connections = picture.connections.iter().map(|open| {
        let client = lane(Lane::Client(open.client));
        let session = open.session.to_string();
        json!([open.since, open.until, client, open.server.0, session])
    });
    let programs = picture.programs.iter().map(|program| {
        let clients = program.clients.iter();
        let clients: Vec<u32> = clients.map(|id| lane(Lane::Client(*id))).collect();
        json!([program.name, clients])
    });
    let violation = picture.violation.as_ref();
    let writes = violation.map_or(Vec::new(), |violation| {
        picture.writes_named(&violation.message)
    });
    let evidence = picture.evidence.iter().map(|seen| {
        let client = lane(Lane::Client(seen.client));
        json!([seen.at, client, seen.operation, deed(seen)])
    });
    json!({
        "end": picture.end,
        "skipped_epochs": numbering.skipped_epochs,
        "servers": picture.servers,
        "clients": picture.clients,
        "programs": programs.collect::<Vec<_>>(),
        "steps": steps,
        "messages": messages,
        "disk": disk,
        "operations": operations,
        "states": states(&picture.states, numbering),
        "roles": roles,
        "lives": lives.collect::<Vec<_>>(),
        "faults": faults.collect::<Vec<_>>(),
        "cuts": cuts.collect::<Vec<_>>(),
        "holds": holds.collect::<Vec<_>>(),
        "connections": connections.collect::<Vec<_>>(),
        "contradiction": picture.contradiction.as_deref().map(plainly),
        "evidence": evidence.collect::<Vec<_>>(),
        "writes": writes,
        "znodes": picture.znodes.iter().map(|znode| of_znode(znode, numbering)).collect::<Vec<_>>(),
        "words": book.words,
    })
}

/// Words and lanes by their numbers.
#[derive(Default)]
struct Book {
    numbering: Numbering,
    servers: u32,
    clients: u32,
    words: Vec<String>,
    places: BTreeMap<String, u32>,
}

impl Book {
    fn word(&mut self, word: &str) -> u32 {
        if let Some(place) = self.places.get(word) {
            return *place;
        }
        let place = self.words.len() as u32;
        self.words.push(word.to_string());
        self.places.insert(word.to_string(), place);
        place
    }

    /// The world is 0, then come the servers, then the clients, then the programs.
    fn lane(&self, lane: Lane) -> u32 {
        match lane {
            Lane::World => 0,
            Lane::Server(id) => u32::from(id.0),
            Lane::Client(id) => self.servers + id.0,
            Lane::Program(id) => self.servers + self.clients + id.0,
        }
    }
}

/// Zxids as numbers that a browser can hold. It counts exactly to 2⁵³, which is two million epochs: where a run begins at a high
/// epoch, those before it are left out.
#[derive(Clone, Copy, Default)]
struct Numbering {
    skipped_epochs: u32,
}

impl Numbering {
    fn of(states: &[StateChange]) -> Numbering {
        let epochs = states.iter().map(|change| change.state.accepted_epoch);
        let first = epochs.filter(|epoch| *epoch > 0).min();
        Numbering {
            skipped_epochs: first
                .filter(|first| *first > 1 << 20)
                .map_or(0, |first| first - 1),
        }
    }

    /// −1: none.
    fn number(self, zxid: Zxid) -> i64 {
        if zxid == Zxid::NO_STATE {
            return -1;
        }
        zxid.0.saturating_sub(u64::from(self.skipped_epochs) << 32) as i64
    }
}

/// A list of numbers, each as its difference from the one before.
#[derive(Default)]
struct Differences {
    last: i64,
    list: Vec<i64>,
}

impl Differences {
    fn push(&mut self, value: i64) {
        self.list.push(value - self.last);
        self.last = value;
    }

    fn push_time(&mut self, at: Time) {
        self.push(at.0 as i64);
    }
}

/// How long something took; −1 where it did not end.
fn took(since: Time, until: Option<Time>) -> i64 {
    until.map_or(-1, |until| until.since(since) as i64)
}

/// A place in a list of steps, as what has to be gone back from `from`, counted from 1; 0 where there is none.
fn back(from: usize, step: Option<u32>) -> i64 {
    step.map_or(0, |step| from as i64 - i64::from(step) + 1)
}

fn steps(steps: &[Step], book: &mut Book) -> Value {
    let mut at = Differences::default();
    let (mut lanes, mut kinds) = (Vec::new(), Vec::new());
    let (mut about, mut causes) = (Vec::new(), Vec::new());
    for (place, step) in steps.iter().enumerate() {
        at.push_time(step.at);
        lanes.push(book.lane(step.lane));
        let (kind, what) = match &step.input {
            StepInput::Message(message) => (0, *message),
            StepInput::Disk(work) => (1, *work),
            StepInput::Timer(word) => (2, book.word(word)),
            StepInput::Stage(word) => (3, book.word(word)),
            StepInput::Link(word) => (4, book.word(word)),
            StepInput::Program(word) => (5, book.word(word)),
            StepInput::Process(word) => (6, book.word(word)),
        };
        kinds.push(kind);
        about.push(what);
        causes.push(back(place, step.cause));
    }
    json!({ "at": at.list, "lane": lanes, "kind": kinds, "about": about, "cause": causes })
}

fn messages(messages: &[Message], book: &mut Book) -> Value {
    let (mut at, mut sent) = (Differences::default(), Differences::default());
    let (mut took_us, mut received) = (Vec::new(), Vec::new());
    let (mut from, mut to) = (Vec::new(), Vec::new());
    let (mut kinds, mut zxids, mut texts) = (Vec::new(), Differences::default(), Vec::new());
    for message in messages {
        at.push_time(message.sent_at);
        sent.push(message.sent.map_or(-1, i64::from));
        took_us.push(took(message.sent_at, message.received_at));
        let since = message.sent.unwrap_or(0);
        received.push(
            message
                .received
                .map_or(-1, |step| i64::from(step) - i64::from(since)),
        );
        from.push(book.lane(message.from));
        to.push(book.lane(message.to));
        kinds.push(book.word(&message.kind));
        zxids.push(message.zxid.map_or(0, |zxid| book.numbering.number(zxid)));
        texts.push(book.word(&message.text));
    }
    json!({
        "at": at.list, "sent": sent.list, "took": took_us, "received": received, "from": from, "to": to,
        "kind": kinds, "zxid": zxids.list, "text": texts,
    })
}

fn disk(disk: &[DiskWork], book: &mut Book) -> Value {
    let (mut at, mut asked) = (Differences::default(), Differences::default());
    let (mut servers, mut kinds, mut files) = (Vec::new(), Vec::new(), Vec::new());
    let (mut took_us, mut failed) = (Vec::new(), Vec::new());
    for work in disk {
        at.push_time(work.since);
        asked.push(i64::from(work.asked));
        servers.push(work.server.0);
        kinds.push(book.word(&work.kind));
        files.push(book.word(&work.file));
        took_us.push(took(work.since, work.until));
        failed.push(u8::from(work.failed));
    }
    json!({
        "at": at.list, "asked": asked.list, "server": servers, "kind": kinds, "file": files, "took": took_us,
        "failed": failed,
    })
}

fn operations(operations: &[Operation], book: &mut Book) -> Value {
    let (mut at, mut zxids) = (Differences::default(), Differences::default());
    let (mut clients, mut took_us, mut outcomes) = (Vec::new(), Vec::new(), Vec::new());
    let (mut texts, mut answers) = (Vec::new(), Vec::new());
    let (mut paths, mut sessions, mut updates) = (Vec::new(), Vec::new(), Vec::new());
    let (mut asked, mut ended) = (Vec::new(), Vec::new());
    for operation in operations {
        at.push_time(operation.since);
        clients.push(book.lane(Lane::Client(operation.client)));
        took_us.push(took(operation.since, operation.until));
        outcomes.push(match operation.outcome {
            OperationOutcome::Ok => 0,
            OperationOutcome::Failed => 1,
            OperationOutcome::Unknown => 2,
            OperationOutcome::Open => 3,
        });
        texts.push(book.word(&operation.text));
        answers.push(book.word(&operation.answer));
        paths.push(book.word(operation.path.as_deref().unwrap_or_default()));
        sessions.push(book.word(&operation.session.to_string()));
        updates.push(u8::from(operation.kind.is_update()));
        zxids.push(operation.zxid.map_or(0, |zxid| book.numbering.number(zxid)));
        asked.push(operation.asked.map_or(-1, i64::from));
        ended.push(operation.ended.map_or(-1, i64::from));
    }
    json!({
        "at": at.list, "client": clients, "took": took_us, "outcome": outcomes, "text": texts, "answer": answers,
        "path": paths, "session": sessions, "update": updates, "zxid": zxids.list, "asked": asked, "ended": ended,
    })
}

/// Of each value the difference from what the same server had before.
fn states(states: &[StateChange], numbering: Numbering) -> Value {
    let mut before: BTreeMap<ServerId, ServerState> = BTreeMap::new();
    let (mut at, mut servers) = (Differences::default(), Vec::new());
    let mut columns: [Vec<i64>; 6] = Default::default();
    for change in states {
        at.push_time(change.at);
        servers.push(change.server.0);
        let before = before.insert(change.server, change.state);
        let (now, before) = (
            values(&change.state, numbering),
            values(&before.unwrap_or_default(), numbering),
        );
        for (column, (now, before)) in columns.iter_mut().zip(now.iter().zip(before)) {
            column.push(now - before);
        }
    }
    json!({ "at": at.list, "server": servers, "values": columns })
}

fn values(state: &ServerState, numbering: Numbering) -> [i64; 6] {
    [
        numbering.number(state.logged),
        numbering.number(state.synced),
        numbering.number(state.committed),
        numbering.number(state.applied),
        i64::from(state.accepted_epoch),
        i64::from(state.current_epoch),
    ]
}

/// Its path, its owner, the transaction that removed it, and by turns a transaction and what the node held from then on.
fn of_znode(znode: &Znode, numbering: Numbering) -> Value {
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

/// Letters of a node's data at most.
const DATA_MAX: usize = 120;

fn of_role(role: &RoleChange, book: &mut Book) -> Value {
    json!([
        role.at,
        role.server.0,
        book.word(&role.state),
        book.word(&role.phase),
        role.epoch,
        role.leader.map_or(0, |leader| leader.0),
        role.established
    ])
}
