//! The event stream of `zabsim test`: one JSON object per line. `docs/internals/adapters.md` has
//! the rules for its version.

use serde::Serialize;
use std::path::PathBuf;
use zabsim_driver::{Failure, SetError};
use zabsim_reports::{Detail, render};
use zabsim_runner::run::shell_word;
use zabsim_types::run::{RunReport, Topic};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::visible::{expand_tabs, shown};

/// The version of the stream.
pub(super) const VERSION: u32 = 1;

/// The size of a failure's excerpt of the timeline.
const LAST_EVENTS: usize = 12;
const EVENT_COLUMNS_MAX: usize = 200;

/// Text that is safe in terminals and CI logs.
#[derive(Serialize, Default)]
pub(super) struct Text(String);

impl Text {
    pub(super) fn push(&mut self, text: &str) {
        self.0 += &Text::from(text).0;
    }
}

impl<T: std::fmt::Display> From<T> for Text {
    fn from(text: T) -> Text {
        Text(shown(&expand_tabs(&text.to_string())))
    }
}

/// One line of the stream. Seeds are strings, because JSON parsers round large numbers.
#[derive(Serialize)]
#[serde(tag = "event", rename_all = "kebab-case")]
pub(super) enum Message {
    Start {
        version: u32,
        zabsim: &'static str,
        time_limit_ms: Option<u64>,
    },
    Run {
        seed: String,
        outcome: Status,
        used_checkpoint: bool,
    },
    Warning {
        message: Text,
    },
    /// A run of a search has just failed. The adapter prints this immediately, because its
    /// framework may hold the test's result back for hours.
    Found {
        message: Text,
    },
    Failure(FailedRun),
    Error(Problem),
    Result(TestResult),
}

impl Message {
    /// `command` reproduces the failure in this process's directory, which may not be the user's.
    pub(super) fn found(summary: &str, command: &str) -> Message {
        let directory = shell_word(std::env::current_dir().unwrap_or(".".into()));
        let message = format!("found {summary}\nreproduce: (cd {directory} && {command})").into();
        Message::Found { message }
    }

    pub(super) fn warning(message: impl Into<Text>) -> Message {
        Message::Warning {
            message: message.into(),
        }
    }
}

/// The outcome of a run or a test.
#[derive(Serialize, Clone, Copy, PartialEq, Eq, Default)]
#[serde(rename_all = "kebab-case")]
pub(super) enum Status {
    Passed,
    Failed,
    Skipped,
    ExpectedFailure,
    Interrupted,
    #[default]
    Error,
}

/// The last event.
#[derive(Serialize, Default)]
pub(super) struct TestResult {
    pub(super) outcome: Status,
    pub(super) runs: u64,
    /// The reason for a skip or an expected failure.
    pub(super) reason: Option<Text>,
    /// The parts of the test that the runs exercised.
    pub(super) summary: Text,
}

/// A reason other than a failed run why the test does not pass.
#[derive(Serialize)]
#[serde(tag = "kind", content = "message", rename_all = "kebab-case")]
pub(super) enum Problem {
    Usage(Text),
    Version(Text),
    Machine(Text),
    Untested(Text),
    Internal(Text),
}

impl From<SetError> for Problem {
    fn from(error: SetError) -> Problem {
        let text = error.to_string().into();
        match error {
            SetError::Machine(_) => Problem::Machine(text),
            _ => Problem::Usage(text),
        }
    }
}

#[derive(Serialize, Default)]
pub(super) struct FailedRun {
    /// `None` if the seed alone does not reproduce the run.
    pub(super) seed: Option<String>,
    pub(super) reason: String,
    pub(super) summary: Text,
    pub(super) hosts: Vec<Host>,
    pub(super) last_events: Vec<Text>,
    pub(super) report: Text,
    pub(super) saved: Option<String>,
}

#[derive(Serialize)]
pub(super) struct Host {
    name: Text,
    at_us: u64,
    is_traceback: bool,
    lines: Vec<Text>,
}

impl FailedRun {
    pub(super) fn new(failure: &Failure, report: &RunReport, saved: Option<PathBuf>) -> FailedRun {
        let hosts = failure.hosts.iter().map(|it| Host {
            name: Text::from(&it.name),
            at_us: it.at.0,
            is_traceback: it.is_traceback,
            lines: it.lines.iter().map(Text::from).collect(),
        });
        FailedRun {
            seed: None,
            reason: failure.reason.code().to_string(),
            summary: Text::from(&failure.summary),
            hosts: hosts.collect(),
            last_events: last_events(report, failure),
            report: render(report, Detail::Short).into(),
            saved: saved.map(|it| it.display().to_string()),
        }
    }
}

/// Returns the faults and the hosts' activity just before the violation, except for output that
/// `failure` quotes. Only the last preemption appears, because there can be hundreds.
fn last_events(report: &RunReport, failure: &Failure) -> Vec<Text> {
    let end_ms = report
        .violation
        .as_ref()
        .map_or(report.virtual_ms, |it| it.at_ms);
    let is_server = |who: &str| {
        who.strip_prefix('s')
            .is_some_and(|it| it.parse::<u8>().is_ok())
    };
    let mut has_preemption = false;
    let before = report
        .timeline
        .iter()
        .rev()
        .filter(|it| it.at.as_ms() <= end_ms);
    let relevant = before.filter(|it| match it.topic {
        _ if matches!(it.event(), TimelineEvent::Preempted(_)) => {
            !std::mem::replace(&mut has_preemption, true)
        }
        Topic::Fault => true,
        Topic::ErrorOutput if !failure.hosts.is_empty() => false,
        Topic::Output if failure.hosts.iter().any(|it| !it.is_traceback) => false,
        _ => !is_server(&it.who),
    });
    let mut lines = Vec::from_iter(relevant.take(LAST_EVENTS).map(|it| {
        let (seconds, what) = (it.at.0 as f64 / 1e6, it.text());
        Text::from(format!(
            "{seconds:9.3}s {} {what:.EVENT_COLUMNS_MAX$}",
            it.who
        ))
    }));
    lines.reverse();
    lines
}
