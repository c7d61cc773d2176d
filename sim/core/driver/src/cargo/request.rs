//! The work that the `zabsim` command asks of a test's process.
//!
//! The command writes a request to a private directory, and runs the test with that directory in an
//! environment variable. The test writes a JSON object there, with `error` if it has no result.

use super::case::{Case, Code};
use super::record::Record;
use super::script::Script;
use super::shrinking::{Limits, Shrunk, shrink};
use super::verifying::{Effort, verify};
use crate::outputs::{self, Kind};
use crate::pool;
use crate::syntax::field;
use crate::syntax::reader::read_script;
use crate::verify::Verified;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};
use std::fs;
use zabsim_engine::spec::Plan;
use zabsim_engine::spec::limits::Capture;
use zabsim_engine::spec::settings::SETTINGS;
use zabsim_types::cause::Cause;
use zabsim_types::run::{Verdict, Violation};
use zabsim_types::text::by_name;
use zabsim_types::{Error, error};

/// The environment variable with the directory of a request.
pub const REQUEST_VARIABLE: &str = "ZABSIM_REQUEST";
/// The name of the request in that directory.
pub const REQUEST_FILE: &str = "request.json";
/// The name of the response in that directory.
pub const RESPONSE_FILE: &str = "response.json";

const VERSION: u64 = 1;

/// The kinds of request. Their numbers are part of the protocol.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Task {
    /// Count the test's calls, and run none of them.
    Count,
    /// Run the script once, and compare the hosts' activity with the request's file.
    Run,
    /// Shrink the script, and keep the best record in the request's file.
    Shrink,
    /// Run variations of the script.
    Verify,
    /// Return a [`Description`].
    Describe,
}

/// A task for one call of a test.
#[derive(Clone)]
pub struct Request {
    /// The work to do.
    pub task: Task,
    /// The failure, and the call that must respond.
    pub record: Record,
    /// The absolute path of the task's file, or empty.
    pub file: String,
    /// The budget for shrinking, or the number of variations.
    pub runs: u64,
    /// The maximum number of concurrent runs, or `None` for the default.
    pub threads: Option<usize>,
    /// Whether variations may have longer faults.
    pub may_stretch: bool,
}

/// The response to [`Task::Run`].
#[derive(Serialize, Deserialize)]
pub struct RunResponse {
    /// The trace hash of the run.
    pub trace_hash: String,
    /// The number of its events.
    pub events: u64,
    /// The lines that compare the hosts' activity with the request's file, if it has one.
    pub changes: Option<String>,
    /// The verdict of the run.
    pub verdict: Verdict,
    /// The ID of the failure's fingerprint. `None` unless the run has the recorded failure.
    pub fingerprint: Option<String>,
    /// The check and message of that failure.
    pub violation: Option<String>,
}

/// The response to [`Task::Shrink`].
#[derive(Serialize, Deserialize)]
pub struct ShrinkResponse {
    /// The check and message of the smallest script's failure.
    pub violation: String,
    /// The number of runs used.
    pub runs: u64,
    /// Whether the search ended within its budget.
    pub minimal: bool,
    /// The ID of the failure's fingerprint.
    pub fingerprint: String,
}

impl Request {
    /// Creates a request without options.
    pub fn new(task: Task, record: &Record) -> Request {
        Request {
            task,
            record: record.clone(),
            file: String::new(),
            runs: 1,
            threads: None,
            may_stretch: true,
        }
    }

    /// Returns the contents of [`REQUEST_FILE`].
    pub fn to_json(&self) -> Value {
        json!({
            "version": VERSION, "task": self.task as u64, "record": self.record.to_string(),
            "file": self.file, "runs": self.runs, "threads": self.threads,
            "stretch": self.may_stretch,
        })
    }

    /// Reads the result of [`Self::to_json`]. Returns `None` for that of another version.
    pub fn parse(text: &str) -> Option<Request> {
        let it = text
            .parse::<Value>()
            .ok()
            .filter(|it| it["version"] == VERSION)?;
        let tasks = [
            Task::Count,
            Task::Run,
            Task::Shrink,
            Task::Verify,
            Task::Describe,
        ];
        Some(Request {
            task: tasks.into_iter().find(|task| it["task"] == *task as u64)?,
            record: Record::parse(it["record"].as_str()?).ok()?,
            file: it["file"].as_str()?.into(),
            runs: it["runs"].as_u64()?,
            threads: it["threads"].as_u64().map(|it| it as usize),
            may_stretch: it["stretch"].as_bool()?,
        })
    }

    /// Performs the task for the record's `case`. The test's declared seeds use `threads` threads.
    pub fn perform(&self, case: &Case, code: Code<'_>, threads: usize) -> Result<Value, Error> {
        match self.task {
            Task::Count => Ok(Value::Null),
            Task::Run => self.run(case, code),
            Task::Shrink => self.shrink(case, code, self.threads.unwrap_or(threads)),
            Task::Verify => Ok(json!(self.verify(case, code))),
            Task::Describe => Description::of(case).map(|it| it.0),
        }
    }

    fn run(&self, case: &Case, code: Code<'_>) -> Result<Value, Error> {
        let hosts = fs::read_to_string(&self.file).ok();
        let outcome = code(case.variation())(
            hosts.as_ref().map(|_| Capture::default().host_activity()),
            false,
        );
        let report = &outcome.report;
        if let Some(problem) = report.machine_problem() {
            return Err(crate::SetError::Machine(problem.into()).into());
        }
        let changes =
            hosts.and_then(|saved| case.test_programs()?.compare_activity(&saved, &outcome));
        let failure = case
            .failure(&outcome)
            .filter(|it| self.record.describes(it));
        Ok(json!(RunResponse {
            trace_hash: report.trace_hash.clone(),
            events: report.events,
            changes,
            verdict: report.verdict,
            fingerprint: failure.as_ref().map(|failure| failure.fingerprint.id()),
            violation: failure.map(|failure| in_words(&failure.violation)),
        }))
    }

    fn shrink(&self, case: &Case, code: Code<'_>, threads: usize) -> Result<Value, Error> {
        let failure = case
            .failure(&code(case.variation())(None, false))
            .filter(|it| self.record.describes(it));
        let failure = failure.ok_or(
            error!("cannot reproduce the saved failure")
                .hint("shrink it with the code that saved it"),
        )?;
        let limits = Limits {
            runs: self.runs,
            threads,
            ..Limits::default()
        };
        let mut written = Ok(());
        let best = shrink(case, &failure, code, limits, &mut |best: &Shrunk| {
            let record = Record::new(&self.record.test, best.case.script(), Some(&best.failure));
            written = outputs::write(self.file.as_ref(), Kind::Shrunk, record.to_string());
            written.is_ok()
        });
        written?;
        Ok(json!(ShrinkResponse {
            violation: in_words(&best.failure.violation),
            runs: best.runs,
            minimal: best.is_minimal,
            fingerprint: failure.fingerprint.id(),
        }))
    }

    fn verify(&self, case: &Case, code: Code<'_>) -> Verified {
        let record = &self.record;
        let effort = Effort {
            runs: self.runs,
            threads: self.threads.unwrap_or_else(pool::cores),
            may_stretch: self.may_stretch,
            rate: None,
        };
        let result = verify(
            case,
            (Cause::parse(&record.cause), record.behavior.clone()),
            record.situation.clone(),
            code,
            effort,
        );
        let failed = result.failures.first().map(|first| &first.details);
        let violation = failed.and_then(|(_, outcome)| outcome.report.violation.as_ref());
        let file = failed.map(|(case, outcome)| {
            let script = case.listed(outcome).script();
            Record::new(&record.test, script, case.failure(outcome).as_ref()).to_string()
        });
        Verified::of(&result, violation.map(in_words), file)
    }
}

fn in_words(violation: &Violation) -> String {
    format!("{}: {}", violation.check, by_name(&violation.message))
}

/// The plan and the programs of a run, with which the command executes it under a debugger. It is
/// never saved, because the programs' settings can contain secrets.
pub struct Description(pub Value);

impl Description {
    fn of(case: &Case) -> Result<Description, Error> {
        let (mut plan, mut script) = (case.variation().plan, case.script());
        script.faults.clone_from(&plan.faults);
        let (mut defaults, mut settings) = (Plan::for_test(plan.ensemble.voters), String::new());
        for setting in SETTINGS {
            let value = field::write(&(setting.of)(&mut plan));
            if value != field::write(&(setting.of)(&mut defaults)) {
                settings.extend(value.map(|it| format!("{} = {it}\n", setting.key)));
            }
        }
        let programs = case
            .test_programs()
            .map_or(Ok(json!([])), |programs| programs.describe())?;
        let held = Value::from_iter(case.held().iter().map(|it| json!([it.what, it.within_us])));
        let goals = case.variation().aimed.map(|it| {
            Value::from_iter(
                it.goals
                    .iter()
                    .map(|it| json!([it.after_us, it.target, it.site, it.kind])),
            )
        });
        Ok(Description(json!({
            "goals": goals,
            "voters": plan.ensemble.voters, "observers": plan.ensemble.observers,
            "settings": settings, "script": script.to_string(), "programs": programs, "held": held,
        })))
    }

    /// Returns the plan. The command reads the programs itself, so that tests compile no code for it.
    pub fn plan(&self) -> Result<Plan, Error> {
        let count = |key| u8::deserialize(&self.0[key]).map_err(|error| error!("{key}: {error}"));
        let text = |key| self.0[key].as_str().unwrap_or_default();
        let mut plan = Plan::for_test(count("voters")?);
        plan.ensemble.observers = count("observers")?;
        read_script(text("settings"), |settings| {
            field::read_settings(&settings, SETTINGS, &mut plan)
        })?;
        let script = Script::parse(text("script"))?;
        plan.safety_us = script.duration_us.unwrap_or(plan.safety_us);
        (plan.faults, plan.branching.points) = (script.faults, script.points);
        Ok(plan)
    }
}
