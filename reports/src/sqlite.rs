//! Exports runs to a SQLite database. `sqlite/schema.sql` documents the tables, and
//! `reports/queries` has the predefined views.

use rusqlite::{Connection, Transaction, params};
use std::path::Path;
use zabsim_types::error;
use zabsim_types::recording::{
    Operation, OperationOutcome, Place, Recording, Step, StepInput, Znode,
};
use zabsim_types::run::Violation;
use zabsim_types::{Error, Time, Zxid};

/// The data that is exported for every run, even without a recording.
#[derive(Clone, PartialEq, Debug)]
pub struct RunRow {
    /// The scenario's name.
    pub scenario: String,
    /// The seed, as `0x` and 16 hexadecimal digits.
    pub seed: String,
    /// The commit or version of zabsim that executed the run.
    pub source: String,
    /// The verdict's name, such as `pass`.
    pub verdict: String,
    /// Whether the run met its scenario's expectations.
    pub as_expected: bool,
    /// The trace hash.
    pub trace_hash: String,
    /// The number of events in the trace.
    pub events: u64,
    /// The run's duration in virtual time.
    pub virtual_ms: u64,
    /// The run's duration in wall-clock time.
    pub wall_ms: f64,
    /// The number of client operations that got a response.
    pub ops: u64,
    /// The command that reproduces the run.
    pub reproduce: String,
    /// The violation, if the run failed.
    pub violation: Option<ViolationRow>,
    /// How often the run reached each coverage mark.
    pub probes: Vec<(String, u64)>,
    /// The cause and the duration in milliseconds of each period of unavailability.
    pub waits: Vec<(String, u64)>,
}

/// A row of the `violations` table.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ViolationRow {
    /// The name of the violated check.
    pub check: String,
    /// The identifier shared by runs that fail in the same way.
    pub fingerprint: String,
    /// The ensemble's ZAB phase at the time of the violation.
    pub phase: String,
    /// The description of the violation.
    pub message: String,
}

/// The primary key of a run in one database.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RunId(i64);

/// A database that is being written, in one transaction.
pub struct Tables<'a> {
    db: Transaction<'a>,
}

/// Creates a database at `file`, which must be new, and calls `fill` to add its rows.
pub fn sqlite(
    file: &Path,
    fill: impl FnOnce(&Tables<'_>) -> Result<(), Error>,
) -> Result<(), Error> {
    let mut connection = Connection::open(file).map_err(sqlite_error)?;
    // The file is not used until it is complete, so it needs no journal.
    let set = connection.execute_batch("PRAGMA journal_mode = OFF; PRAGMA synchronous = OFF;");
    set.map_err(sqlite_error)?;
    let tables = Tables {
        db: connection.transaction().map_err(sqlite_error)?,
    };
    tables.create_schema().map_err(sqlite_error)?;
    fill(&tables)?;
    tables.db.commit().map_err(sqlite_error)
}

impl Tables<'_> {
    fn create_schema(&self) -> rusqlite::Result<()> {
        self.db.execute_batch(include_str!("sqlite/schema.sql"))?;
        for (name, query) in QUERIES {
            self.db
                .execute_batch(&format!("CREATE VIEW {name} AS\n{query}"))?;
        }
        Ok(())
    }

    /// Adds a run with its violation, coverage marks and recovery times.
    pub fn add_run(&self, run: &RunRow) -> Result<RunId, Error> {
        self.insert_run(run).map_err(sqlite_error)
    }

    /// Adds a run's recorded operations, znodes and events.
    pub fn add_recording(&self, run: RunId, recording: &Recording) -> Result<(), Error> {
        let operations = self.insert_operations(run, &recording.operations);
        operations
            .and_then(|()| self.insert_znodes(run, &recording.znodes))
            .and_then(|()| self.insert_events(run, recording))
            .map_err(sqlite_error)
    }

    /// Records that the `events` table has this run's steps only for the period from `from` to
    /// `until`.
    pub fn add_window(&self, run: RunId, from: Time, until: Time) -> Result<(), Error> {
        let sql = "INSERT INTO partial_runs VALUES (?, ?, ?)";
        let row = params![run.0, from.0 as i64, until.0 as i64];
        self.db.execute(sql, row).map(drop).map_err(sqlite_error)
    }

    fn insert_run(&self, run: &RunRow) -> rusqlite::Result<RunId> {
        let sql = "INSERT INTO runs VALUES (NULL, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
        self.db.prepare_cached(sql)?.execute(params![
            run.scenario,
            run.seed,
            run.source,
            run.verdict,
            run.as_expected,
            run.trace_hash,
            run.events as i64,
            run.virtual_ms as i64,
            run.wall_ms,
            run.ops as i64,
            run.reproduce,
        ])?;
        let id = self.db.last_insert_rowid();
        if let Some(violation) = &run.violation {
            let sql = "INSERT INTO violations VALUES (?, ?, ?, ?, ?, NULL, NULL)";
            self.db.prepare_cached(sql)?.execute(params![
                id,
                violation.check,
                violation.fingerprint,
                violation.phase,
                violation.message,
            ])?;
        }
        let mut probe = self
            .db
            .prepare_cached("INSERT INTO probes VALUES (?, ?, ?)")?;
        for (mark, count) in &run.probes {
            probe.execute(params![id, mark, *count as i64])?;
        }
        let mut wait = self
            .db
            .prepare_cached("INSERT INTO waits VALUES (?, ?, ?)")?;
        for (after, ms) in &run.waits {
            wait.execute(params![id, after, *ms as i64])?;
        }
        Ok(RunId(id))
    }

    fn insert_operations(&self, run: RunId, operations: &[Operation]) -> rusqlite::Result<()> {
        let sql = "INSERT INTO operations VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
        let mut insert = self.db.prepare_cached(sql)?;
        for operation in operations {
            let outcome = match operation.outcome {
                OperationOutcome::Ok => "ok",
                OperationOutcome::Failed => "failed",
                OperationOutcome::Unknown => "unknown",
                OperationOutcome::Open => "open",
            };
            insert.execute(params![
                run.0,
                operation.id.0 as i64,
                format!("c{}", operation.client.0),
                operation.session.to_string(),
                kind_of(operation),
                operation.path.as_deref(),
                operation.text,
                operation.since.0 as i64,
                operation.until.map(|at| at.0 as i64),
                outcome,
                operation.answer,
                operation.zxid.map(signed_zxid),
            ])?;
        }
        Ok(())
    }

    fn insert_znodes(&self, run: RunId, znodes: &[Znode]) -> rusqlite::Result<()> {
        let sql = "INSERT INTO znodes VALUES (?, ?, ?, ?, ?, ?, ?, ?)";
        let mut insert = self.db.prepare_cached(sql)?;
        for znode in znodes {
            let (Some((created, _)), Some((modified, data))) =
                (znode.values.first(), znode.values.last())
            else {
                continue;
            };
            insert.execute(params![
                run.0,
                &*znode.path,
                signed_zxid(*created),
                signed_zxid(*modified),
                znode.deleted.map(signed_zxid),
                znode.values.len() as i64 - 1,
                znode.owner.map(|session| session.to_string()),
                data.as_deref(),
            ])?;
        }
        Ok(())
    }

    /// Inserts the steps, role changes and faults, and sets the time and step of the violation.
    fn insert_events(&self, run: RunId, recording: &Recording) -> rusqlite::Result<()> {
        if let Some(violation) = &recording.violation {
            let sql = "UPDATE violations SET at_ms = ?, step = ? WHERE run = ?";
            let at_ms = violation.at_ms as i64;
            let step = last_step(recording, violation);
            self.db
                .prepare_cached(sql)?
                .execute(params![at_ms, step, run.0])?;
        }
        let sql = "INSERT INTO events VALUES (?, ?, ?, ?, ?, ?, ?, ?, ?, ?, ?)";
        let mut insert = self.db.prepare_cached(sql)?;
        for (number, step) in recording.steps.iter().enumerate() {
            let row = EventRow::from_step(step, recording);
            insert.execute(params![
                run.0,
                number as i64,
                step.at.0 as i64,
                step.lane.to_string(),
                row.kind,
                row.name,
                row.detail,
                row.peer,
                row.sent_us,
                row.zxid,
                step.cause,
            ])?;
        }
        let mut insert_without_step =
            |at: i64, who: String, kind: &str, name: &str, detail: &str| {
                let null = None::<i64>;
                insert.execute(params![
                    run.0, null, at, who, kind, name, detail, null, null, null, null
                ])
            };
        for role in &recording.roles {
            let suffix = if role.established {
                ", established"
            } else {
                ""
            };
            let detail = format!("epoch {}, {}{suffix}", role.epoch, role.phase);
            let (at, who) = (role.at.0 as i64, role.server.to_string());
            insert_without_step(at, who, "role", &role.state, &detail)?;
        }
        for fault in &recording.faults {
            // Add a row for the simulator and one per target, so that filtering by server works.
            let simulator = std::iter::once("--".to_string());
            for who in simulator.chain(fault.lanes.iter().map(ToString::to_string)) {
                insert_without_step(fault.since.0 as i64, who, "fault", &fault.kind, &fault.what)?;
            }
        }
        Ok(())
    }
}

fn sqlite_error(error: rusqlite::Error) -> Error {
    error!("SQLite: {error}")
}

/// Returns the step that completed the last operation in the evidence, or else the last step up to
/// the violation.
fn last_step(recording: &Recording, violation: &Violation) -> Option<Place> {
    let seen = recording.evidence.iter().filter_map(|seen| seen.operation);
    let ended = seen.filter_map(|index| recording.operations[index as usize].ended);
    ended.max().or_else(|| {
        let until = Time::from_ms(violation.at_ms + 1);
        let steps = recording.steps.partition_point(|step| step.at < until);
        steps.checked_sub(1).map(|last| last as Place)
    })
}

/// Returns the operation's type, named as in the JSON formats.
fn kind_of(operation: &Operation) -> Option<String> {
    let kind = serde_json::to_value(operation.kind).ok()?;
    kind.as_str().map(str::to_string)
}

/// Converts a zxid to a signed integer, so that [`Zxid::NO_STATE`] is −1 as on the wire.
fn signed_zxid(zxid: Zxid) -> i64 {
    zxid.0 as i64
}

/// The columns of the `events` table that describe a step's input.
#[derive(Default)]
struct EventRow {
    kind: &'static str,
    name: String,
    detail: String,
    /// The sender, if the step received a message.
    peer: Option<String>,
    /// The time at which the step's message was sent or its disk operation was submitted.
    sent_us: Option<i64>,
    zxid: Option<i64>,
}

impl EventRow {
    fn from_step(step: &Step, recording: &Recording) -> EventRow {
        let row = |kind, name: &str| EventRow {
            kind,
            name: name.to_string(),
            ..EventRow::default()
        };
        match &step.input {
            StepInput::Message(index) => match recording.messages.get(*index as usize) {
                Some(message) => EventRow {
                    detail: message.text.clone(),
                    peer: Some(message.from.to_string()),
                    sent_us: Some(message.sent_at.0 as i64),
                    zxid: message.zxid.map(signed_zxid),
                    ..row("message", &message.kind)
                },
                None => row("message", ""),
            },
            StepInput::Disk(index) => match recording.disk.get(*index as usize) {
                Some(disk_operation) => EventRow {
                    detail: disk_operation.file.clone(),
                    sent_us: Some(disk_operation.since.0 as i64),
                    ..row("disk", &disk_operation.kind)
                },
                None => row("disk", ""),
            },
            StepInput::Timer(which) => row("timer", which),
            StepInput::Stage(which) => row("stage", which),
            StepInput::Link(what) => row("link", what),
            StepInput::Program(what) => row("program", what),
            StepInput::Process(what) => row("process", what),
        }
    }
}

/// Pairs a query's name with the text of its file in `reports/queries`.
macro_rules! query {
    ($name:literal) => {
        ($name, include_str!(concat!("../queries/", $name, ".sql")))
    };
}

/// The predefined queries. Each becomes a view with the same name.
const QUERIES: [(&str, &str); 10] = [
    query!("busy_nodes"),
    query!("failures"),
    query!("latency"),
    query!("leaders"),
    query!("messages"),
    query!("rare_marks"),
    query!("recovery"),
    query!("throughput"),
    query!("unknown_writes"),
    query!("what_led_there"),
];
