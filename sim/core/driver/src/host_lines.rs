//! Reads the lines with which a test framework's code on a host reports to the driver.
//!
//! The verdict of a run does not suffice: a host can skip the test, fail it and restart, or exit
//! with code 0 before the test has finished. `docs/internals/adapters.md` lists the lines.

use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_engine::environment::external::{ExternalInput, ProgramEnd, ProgramEvent};
use zabsim_types::Time;

const PREFIX: &str = "zabsim: ";

/// The exit status of a host that has reported a skip.
pub(crate) const SKIP_STATUS: &str = "77";

/// The number of lines that a failure quotes from a process without a traceback.
const LAST_LINES: usize = 60;

/// A host's decision to skip the test.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Skip {
    /// The reason that the test gave.
    pub reason: String,
    /// Whether the test is expected to fail, as with `pytest.xfail`.
    pub is_expected_failure: bool,
}

/// The output of a process that failed.
#[derive(Clone, Debug)]
pub struct HostOutput {
    /// The name of the host.
    pub name: String,
    /// The virtual time at which the traceback began, or else that of the last line.
    pub at: Time,
    /// Whether `lines` are an uncaught exception. Otherwise they are the last output.
    pub is_traceback: bool,
    /// The lines, without terminators.
    pub lines: Vec<String>,
}

/// The reports that count only for a whole set of runs. Campaign journals store them.
#[derive(Clone, Default, PartialEq, Debug, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Remarks {
    pub(crate) warnings: BTreeSet<String>,
    /// Whether each claim that a host created was also entered.
    pub(crate) claims: BTreeMap<String, bool>,
    /// Whether each exception that a task stored was also retrieved.
    pub(crate) exceptions: BTreeMap<String, bool>,
}

impl Remarks {
    /// Adds the remarks of other runs.
    pub fn merge(&mut self, other: &Remarks) {
        self.warnings.extend(other.warnings.iter().cloned());
        for (all, more) in [
            (&mut self.claims, &other.claims),
            (&mut self.exceptions, &other.exceptions),
        ] {
            for (key, is_used) in more {
                note_use(all, key, *is_used);
            }
        }
    }

    /// Removes the remarks that would add nothing to the `known` ones.
    pub(crate) fn keep_new(&mut self, known: &Remarks) {
        self.warnings.retain(|text| !known.warnings.contains(text));
        for (uses, known) in [
            (&mut self.claims, &known.claims),
            (&mut self.exceptions, &known.exceptions),
        ] {
            uses.retain(|key, is_used| known.get(key) < Some(is_used));
        }
    }
}

/// Adds `key`, which stays used once it has been.
fn note_use(uses: &mut BTreeMap<String, bool>, key: &str, is_used: bool) {
    *uses.entry(key.into()).or_default() |= is_used;
}

/// One execution of a host's program. A restart begins another.
#[derive(Default)]
pub(crate) struct Process<'a> {
    pub(crate) host: &'a str,
    output: Vec<&'a str>,
    last_line_at: Time,
    pub(crate) traceback: Option<(Time, Vec<&'a str>)>,
    pub(crate) skip: Option<Skip>,
    pub(crate) has_started: bool,
    pub(crate) has_returned: bool,
    pub(crate) has_failed: bool,
    /// `None` if the process is still running or was restarted.
    pub(crate) end: Option<&'a ProgramEnd>,
}

impl<'a> Process<'a> {
    fn add_line(&mut self, at: Time, line: &'a str, is_stderr: bool, remarks: &mut Remarks) {
        // The test may have left an unfinished line before a report.
        let report = line.split_once(PREFIX).map_or("", |it| it.1);
        match report {
            "test started" => (self.has_started, self.has_returned) = (true, false),
            "test returned" => self.has_returned = true,
            "test failed" => self.has_failed = true,
            "test skipped" => {
                // Go's `testing` prints the reason as an indented line.
                let logged = self.output.iter().rfind(|it| it.starts_with("    "));
                self.add_skip(logged.copied().unwrap_or_default(), false);
            }
            "uncaught exception" => _ = self.traceback.get_or_insert((at, Vec::new())),
            _ => {
                if let Some((_, lines)) = self.traceback.as_mut().filter(|_| is_stderr) {
                    lines.push(line);
                }
                self.output.extend(Some(line).filter(|it| !it.is_empty()));
                self.last_line_at = at;
                if !report.is_empty() {
                    self.add_report(report, line.starts_with(PREFIX), remarks);
                }
            }
        }
    }

    /// Reads a report that has an argument.
    fn add_report(&mut self, report: &str, starts_line: bool, remarks: &mut Remarks) {
        let report = report.strip_prefix("session ").unwrap_or(report);
        match report.split_once(' ').unwrap_or((report, "")) {
            ("claim", what) => note_use(&mut remarks.claims, what, true),
            ("retrieved", error) => note_use(&mut remarks.exceptions, error, true),
            // A program that only quotes one of the other reports must not trigger it.
            _ if !starts_line => {}
            ("skip", reason) => self.add_skip(reason, false),
            ("xfail", reason) => self.add_skip(reason, true),
            ("warning:", text) => _ = remarks.warnings.insert(text.into()),
            ("stored", error) => note_use(&mut remarks.exceptions, error, false),
            ("created", rest) => {
                if let Some(what) = rest.strip_prefix("claim ") {
                    note_use(&mut remarks.claims, what, false);
                }
            }
            _ => {}
        }
    }

    fn add_skip(&mut self, reason: &str, is_expected_failure: bool) {
        let reason = Some(reason.trim()).filter(|it| !it.is_empty());
        self.skip.get_or_insert(Skip {
            reason: reason.unwrap_or("a host skipped the test").into(),
            is_expected_failure,
        });
    }

    /// Returns the traceback, or else the last output.
    pub(crate) fn quote(&self) -> HostOutput {
        let last = &self.output[self.output.len().saturating_sub(LAST_LINES)..];
        let (at, lines) = match &self.traceback {
            Some((at, lines)) => (*at, &lines[..]),
            None => (self.last_line_at, last),
        };
        HostOutput {
            name: self.host.into(),
            at,
            is_traceback: self.traceback.is_some(),
            lines: lines.iter().map(|it| it.to_string()).collect(),
        }
    }
}

/// Returns the processes of a run in the order of their starts, and their remarks.
pub(crate) fn read(inputs: &[(Time, ExternalInput)]) -> (Vec<Process<'_>>, Remarks) {
    let (mut processes, mut remarks) = (Vec::new(), Remarks::default());
    let mut current = BTreeMap::new();
    for (at, input) in inputs {
        let ExternalInput::Program(program, event) = input else {
            continue;
        };
        if let ProgramEvent::Starts(host) = event {
            current.insert(*program, processes.len());
            processes.push(Process {
                host,
                ..Process::default()
            });
        }
        let Some(process) = current.get(program).map(|index| &mut processes[*index]) else {
            continue;
        };
        match event {
            ProgramEvent::Prints(line) => process.add_line(*at, line, false, &mut remarks),
            ProgramEvent::PrintsError(line) => process.add_line(*at, line, true, &mut remarks),
            ProgramEvent::Ends(end) => process.end = Some(end),
            _ => {}
        }
    }
    (processes, remarks)
}
