//! Finds the failures of programs that a restart hid.
//!
//! An exit is not a failure if the scenario declares it. Otherwise, a programming error or a fatal
//! signal is one at any time. Any other exit is not a failure if a fault ordered it: a kill, a
//! SIGTERM, or a disk error on the program's host. A program may also exit by design after it loses
//! its session or a peer, or before it first reaches one. Such an exit gives only a warning.

use super::programming_error::{self, Line, ProgrammingError, SIGNAL_BASE, fatal_signal};
use crate::evaluation::check::{Check, Results, Run, Warning};
use crate::evaluation::index::programs::{FaultPeriod, ProgramEvents};
use crate::spec::programs::{ProgramSpec, regex};
use crate::spec::{DeliberateExit, ProgramKind, RestartPolicy};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_engine::environment::external::{ProgramEnd, ProgramEvent};
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::record::redaction::Redaction;
use zabsim_engine::spec::WarningKind;
use zabsim_engine::spec::lines::{is_progress_report, plain_line};
use zabsim_engine::spec::{Action, HostTarget, ProgramFault, Target};
use zabsim_types::cause::{Diagnosis, LastOutput};
use zabsim_types::run::{CheckKind, Class, Finding};
use zabsim_types::text::short;
use zabsim_types::{Time, diagnosis, normalized};

const SIGKILL: i32 = 9;

/// How long after the end of a fault a program may still exit because of it, in microseconds. It
/// covers a client library's read timeout and its delay before reconnecting.
const REACTION_US: u64 = 20_000_000;

/// The period before a program's last line in which its output can explain its exit, in
/// microseconds.
const LAST_OUTPUT_US: u64 = 10_000_000;

/// The maximum length of a quoted error, in characters.
const ERROR_CHARS_MAX: usize = 300;

/// The classification of a program's exit.
#[derive(PartialEq)]
enum Blame {
    /// A programming error or a fatal signal. The text names it, and has no secrets.
    Bug(String),
    /// No fault explains the exit.
    Unexplained,
    /// The program may have lacked a connection.
    MayBeIntended,
}

/// A failure after which a program was restarted.
struct Failure<'a> {
    at: Time,
    /// The name of the copy.
    name: String,
    program: &'a str,
    /// How the copy ended, as in `exit code 1`.
    how: String,
    /// The exit code, or 128 plus the signal.
    status: i32,
    /// The error that the copy printed, in normalized form.
    error: String,
    /// The error as the copy printed it, if any.
    reason: Option<String>,
    blame: Blame,
    /// Whether zabsim restarted the copy although its deployment would not have.
    is_revived: bool,
}

impl Failure<'_> {
    fn diagnosis(&self) -> Diagnosis {
        let Failure {
            name, how, reason, ..
        } = self;
        let mut found = diagnosis!(Restarted, "{name} failed with {how} and was restarted")
            .with("program", self.program)
            .with("end", how)
            .with("error", &self.error);
        found.cause.process = Some(name.clone());
        found.cause.reason = Some(reason.clone().unwrap_or_default());
        let reason = reason.as_deref();
        let bug = (self.bug()).filter(|bug| reason.is_none_or(|it| !it.contains(bug)));
        let named = bug.or(reason);
        found.message.extend(named.map(|it| format!(": {it}")));
        found.message += &format!("\nhint: {}", self.declaration_hint());
        found
    }

    /// Explains how to declare this exit.
    fn declaration_hint(&self) -> String {
        let signal = fatal_signal(self.status);
        let is_printed = |bug: &str| signal.is_none_or(|it| !bug.contains(it));
        let needs_pattern = self
            .bug()
            .map_or(self.reason.is_some() && signal.is_none(), is_printed);
        let prints = if needs_pattern {
            ", prints = 'PATTERN'"
        } else {
            ""
        };
        format!(
            "if this exit is deliberate, add `deliberate_exits = [{{ code = {}{prints} }}]` to the \
             program, or call `deliberate_exit` in Rust",
            self.status
        )
    }

    /// Returns a warning that is the same for the same error in every run.
    fn warning(&self) -> String {
        let Failure { program, how, .. } = self;
        if self.is_revived {
            return format!(
                "zabsim restarted {program}, which exited after a fault and has no restart policy; \
                 add `restart: unless-stopped`, or set `strict = true` to fail the run"
            );
        }
        let (kind, advice) = match self.blame {
            Blame::Bug(_) => (
                "programming error",
                "remove `strict = false` to fail the run",
            ),
            Blame::Unexplained => (
                "failure",
                "remove `strict = false` to fail the run, or list the exit in `deliberate_exits`",
            ),
            Blame::MayBeIntended => (
                "failure",
                "if it exits by design after a fault, list the exit in `deliberate_exits`",
            ),
        };
        let bug = self.bug().map(normalized);
        let error = bug.filter(|it| !self.error.contains(it));
        let error = short(error.unwrap_or_else(|| self.error.clone()), ERROR_CHARS_MAX);
        let separator = if error.is_empty() { "" } else { ": " };
        format!("a restart hid a {kind} of {program} with {how}{separator}{error}; {advice}")
    }

    fn bug(&self) -> Option<&str> {
        match &self.blame {
            Blame::Bug(text) => Some(text),
            _ => None,
        }
    }
}

/// The state of a copy since its latest start.
#[derive(Default)]
struct Incarnation<'a> {
    output: LastOutput,
    /// The lines of stdout and stderr, in which secrets are not masked.
    lines: Vec<(Time, &'a str)>,
    is_terminating: bool,
}

/// Gives a finding for each failure that a restart hid, or a warning if the test is not strict. A
/// program that is restarted only after faults fails with a programming error in any test.
pub(super) const CHECK: Check = Check {
    properties: &[],
    run,
};

fn run(run: &Run<'_>) -> Results {
    let (mut results, is_strict) = (Results::default(), run.required.is_strict);
    let restarts = (run.required.programs.iter()).any(|program| program.restart_us.is_some());
    let applies = restarts && run.has_passed();
    let Some(events) = applies.then(|| run.program_events()).flatten() else {
        return results;
    };
    for failure in hidden_failures(
        &events,
        &run.outcome.redaction,
        run.required.is_explicitly_strict,
    ) {
        let (at, found) = (failure.at, failure.diagnosis());
        let finding = Finding::new(CheckKind::Program, Class::HiddenExit, at, found);
        let is_fatal = match failure.is_revived {
            true => run.required.is_explicitly_strict || failure.bug().is_some(),
            false => is_strict && failure.blame != Blame::MayBeIntended,
        };
        match is_fatal {
            true => results.findings.push(finding),
            false => results.warnings.push(Warning {
                check: Some(finding.check.clone()),
                finding: Some(finding),
                ..Warning::new(
                    if is_strict {
                        WarningKind::Restart
                    } else {
                        WarningKind::Allowed
                    },
                    at,
                    &failure.name,
                    failure.warning(),
                )
            }),
        }
    }
    results
}

/// Returns the failures that a restart followed, in time order.
fn hidden_failures<'a>(
    events: &'a ProgramEvents<'_>,
    redaction: &'a Redaction,
    is_explicitly_strict: bool,
) -> Vec<Failure<'a>> {
    let mut incarnations: BTreeMap<usize, Incarnation> = BTreeMap::new();
    let mut connected = BTreeSet::new();
    let connections = events.of_copies().filter(|copy| copy.is_connection());
    let clients = BTreeSet::from_iter(connections.map(|copy| copy.index));
    // The fsync errors that have explained an exit, as indices of a fault and a copy.
    let mut used_errors = BTreeSet::new();
    let mut failures = Vec::new();
    for copy in events.of_copies() {
        let (at, index, name, program) = (copy.at, copy.index, copy.name, copy.program);
        if copy.is_connection() {
            connected.insert(index);
        }
        let Some(event) = copy.event.filter(|_| program.restart_us.is_some()) else {
            continue;
        };
        let current = incarnations.entry(index).or_default();
        let (how, status) = match event {
            ProgramEvent::Stops(ProgramEnd::Exited(code)) if *code != 0 => {
                (format!("exit code {code}"), *code)
            }
            ProgramEvent::Stops(ProgramEnd::Killed(signal)) => {
                (format!("signal {signal}"), SIGNAL_BASE + signal)
            }
            event => {
                current.observe(at, event, redaction.original(copy.position));
                continue;
            }
        };
        let earlier = || (events.faults.iter().enumerate()).filter(|(_, fault)| fault.start <= at);
        let is_recent = |fault: &FaultPeriod| at <= fault.end.plus(REACTION_US);
        let is_killed = *event == ProgramEvent::Stops(ProgramEnd::Killed(SIGKILL))
            && earlier().any(|(_, fault)| fault.start == at);
        let mut has_disk_error = || {
            let mut on_host =
                earlier().filter(|(_, it)| may_target(&it.fault.action, name, program));
            on_host.any(|(number, period)| match period.fault.action {
                Action::DiskFull { .. } => is_recent(period),
                // The error waits for the next fsync, however late that is.
                Action::FsyncError { .. } | Action::DiskErrorOnce { .. } => {
                    used_errors.insert((number, index))
                }
                _ => false,
            })
        };
        let is_ordered = current.is_terminating || is_killed || has_disk_error();
        let lines = current.last_lines();
        let bug = programming_error::find(status, at, &lines);
        let mut declared = program.host.deliberate_exits.iter();
        if declared.any(|it| is_declared(it, status, &lines, bug.as_ref())) {
            continue;
        }
        let follows_fault =
            earlier().any(|(_, fault)| is_recent(fault) && may_disconnect(&fault.fault.action));
        let may_be_intended = match connected.contains(&index) {
            true => {
                follows_fault
                    && (!is_explicitly_strict || program.host.kind == Some(ProgramKind::Service))
            }
            // Its server or peer may not have been up yet.
            false => !is_explicitly_strict && clients.contains(&index),
        };
        let blame = match bug.filter(|it| !is_ordered || !it.may_be_ordered()) {
            Some(ProgrammingError::Printed(text) | ProgrammingError::Signal(text)) => {
                Blame::Bug(short(redaction.mask().apply(text).into(), ERROR_CHARS_MAX))
            }
            None if is_ordered => continue,
            None if may_be_intended => Blame::MayBeIntended,
            None => Blame::Unexplained,
        };
        failures.push(Failure {
            at,
            name: name.into(),
            program: &program.name,
            how,
            status,
            error: current.output.error(at),
            reason: current.output.reason(at),
            blame,
            is_revived: program.host.restart_on == RestartPolicy::Fault,
        });
    }
    failures
}

/// Whether `exit` declares an exit with this `status`, last `lines` and `bug`. A bug must be
/// declared explicitly, because it usually shares its exit code with the deliberate exits.
fn is_declared(
    exit: &DeliberateExit,
    status: i32,
    lines: &[Line],
    bug: Option<&ProgrammingError<'_>>,
) -> bool {
    let pattern = exit.prints.as_deref().map(regex);
    exit.code.is_none_or(|code| i32::from(code) == status)
        && match bug {
            Some(ProgrammingError::Printed(line)) => pattern.is_some_and(|it| it.is_match(line)),
            Some(ProgrammingError::Signal(_)) if exit.code.is_none() => false,
            _ => pattern.is_none_or(|it| lines.iter().any(|(_, line)| it.is_match(line))),
        }
}

impl<'a> Incarnation<'a> {
    /// `original` is the event before masking, if that changed it.
    fn observe(&mut self, at: Time, event: &'a ProgramEvent, original: Option<&'a ProgramEvent>) {
        if let ProgramEvent::Prints(line) | ProgramEvent::PrintsError(line) =
            original.unwrap_or(event)
            && !line.trim().is_empty()
        {
            self.lines.push((at, line));
        }
        match event {
            ProgramEvent::Starts(_) => *self = Incarnation::default(),
            ProgramEvent::Prints(line) if !is_progress_report(line) => self.output.stdout(at, line),
            ProgramEvent::PrintsError(line) => self.output.stderr(at, line),
            ProgramEvent::Host(HostEvent::Terminating | HostEvent::Stopping(_)) => {
                self.is_terminating = true
            }
            _ => {}
        }
    }

    /// Returns the lines of the last `LAST_OUTPUT_US` in which the copy printed anything.
    fn last_lines(&self) -> Vec<Line> {
        let end = self.lines.last().map_or(Time::ZERO, |it| it.0);
        let start = (self.lines).partition_point(|it| it.0.plus(LAST_OUTPUT_US) < end);
        let lines = self.lines[start..].iter();
        Vec::from_iter(lines.map(|(at, line)| (*at, plain_line(line).into_owned())))
    }
}

/// Whether `action` can select the machine of the copy `name` of `program`.
fn may_target(action: &Action, name: &str, program: &ProgramSpec) -> bool {
    let members = action.machine_target().map(|target| target.members());
    (members.into_iter().flatten()).any(|member| match member.as_hosts() {
        Some(HostTarget::Program(named) | HostTarget::AnyCopy(named)) => {
            named == name || *named == program.name
        }
        Some(hosts) => *hosts != HostTarget::Servers,
        None => matches!(member, Target::All | Target::Rest | Target::Sender),
    })
}

/// Whether `action` can cost a program a connection or its session.
fn may_disconnect(action: &Action) -> bool {
    !matches!(
        action,
        Action::ClockJump { .. }
            | Action::ClockDrift { .. }
            | Action::Program {
                fault: ProgramFault::ClockJump { .. },
                ..
            }
    )
}
