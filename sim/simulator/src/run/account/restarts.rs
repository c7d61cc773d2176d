//! Finds the failures of programs that a restart hid.
//!
//! An exit is not a failure if a fault ordered it: a kill, a SIGTERM, or a disk error on the
//! program's host. A service may also exit by design after it loses its session or a peer. Such an
//! exit cannot be told from a bug, so it gives a warning even in a strict test.

use super::events::{FaultPeriod, RunEvents};
use crate::environment::external::{ProgramEnd, ProgramEvent};
use crate::environment::host_event::HostEvent;
use crate::run::RunOutcome;
use crate::spec::programs::ProgramSpec;
use crate::spec::programs::is_progress_report;
use crate::spec::{Action, HostTarget, Plan, ProgramFault, ProgramKind, Target};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::cause::{Diagnosis, LastOutput};
use zabsim_types::internal::run::{TimelineEntry, Topic, Verdict};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{Time, diagnosis};

const SIGKILL: i32 = 9;

/// How long after the end of a fault a program may still exit because of it, in microseconds. It
/// covers a client library's read timeout and its delay before reconnecting.
const REACTION_US: u64 = 20_000_000;

/// A failure after which a program was restarted.
struct Failure<'a> {
    at: Time,
    /// The name of the copy.
    name: String,
    program: &'a str,
    /// How the copy ended, as in `exit code 1`.
    how: String,
    /// The error that the copy printed, in normalized form.
    error: String,
    /// The error as the copy printed it, if any.
    reason: Option<String>,
    /// Whether the program is a service that a fault may have disconnected.
    may_be_intended: bool,
}

impl Failure<'_> {
    fn diagnosis(&self) -> Diagnosis {
        let Failure {
            name, how, reason, ..
        } = self;
        let mut found = diagnosis!("restarted", "{name} failed with {how} and was restarted")
            .with("program", self.program)
            .with("end", how)
            .with("error", &self.error);
        let context = &mut found.cause.context;
        context.insert("process".into(), name.clone());
        context.insert("reason".into(), reason.clone().unwrap_or_default());
        found
            .message
            .extend(reason.iter().map(|it| format!(": {it}")));
        found
    }
}

/// The state of a copy since its latest start.
#[derive(Default)]
struct Incarnation {
    output: LastOutput,
    is_terminating: bool,
}

/// Adds a warning to the report for each copy of `programs` whose failure a restart hid. In a
/// strict test, the first such failure fails the run instead. `plan` has the generated faults.
pub fn check_restarts(
    programs: &[ProgramSpec],
    plan: &Plan,
    is_strict: bool,
    outcome: &mut RunOutcome,
) {
    let restarts = programs.iter().any(|program| program.restart_us.is_some());
    let Some(inputs) = outcome.inputs.as_ref().filter(|_| restarts) else {
        return;
    };
    let report = &mut outcome.report;
    if report.verdict != Verdict::Pass {
        return;
    }
    let events = RunEvents::of(programs, plan, report, inputs);
    let failures = hidden_failures(&events);
    let mut fatal = failures
        .iter()
        .filter(|it| is_strict && !it.may_be_intended);
    if let Some(first) = fatal.next() {
        report.record_violation_with("program", first.at, first.diagnosis(), Verdict::Crashed);
        report.set_failures(fatal.map(|it| ("program".into(), it.diagnosis())).collect());
        report.as_expected = false;
        return;
    }
    let mut warned = BTreeSet::new();
    for failure in failures {
        if !warned.insert((failure.name.clone(), failure.may_be_intended)) {
            continue;
        }
        let Failure { program, how, .. } = &failure;
        let advice = match failure.may_be_intended {
            true => "check that it exits by design when a fault disconnects it",
            false => "remove `restart` or set `strict` to fail the run",
        };
        let summary = format!("a restart hid a failure of {program} with {how}; {advice}");
        let event = TimelineEvent::Warning { summary };
        let entry = TimelineEntry::new(failure.at, failure.name, Topic::Process, &event);
        let index = report.timeline.partition_point(|line| line.at <= entry.at);
        report.timeline.insert(index, entry);
    }
}

/// Returns the failures that a restart followed and no fault ordered, in time order.
fn hidden_failures<'a>(events: &'a RunEvents<'_>) -> Vec<Failure<'a>> {
    let mut incarnations: BTreeMap<usize, Incarnation> = BTreeMap::new();
    let mut connected = BTreeSet::new();
    // The fsync errors that have explained an exit, as indices of a fault and a copy.
    let mut used_errors = BTreeSet::new();
    let mut failures = Vec::new();
    for copy in events.of_copies() {
        let (at, index, name, program) = (copy.at, copy.index, copy.name, copy.program);
        if copy.is_connection() {
            connected.insert(index);
        }
        let Some(event) = copy.event else {
            continue;
        };
        let current = incarnations.entry(index).or_default();
        let how = match event {
            ProgramEvent::Stops(ProgramEnd::Exited(code)) if *code != 0 => {
                format!("exit code {code}")
            }
            ProgramEvent::Stops(ProgramEnd::Killed(signal)) => format!("signal {signal}"),
            event => {
                current.observe(at, event);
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
        if program.restart_us.is_none() || current.is_terminating || is_killed || has_disk_error() {
            continue;
        }
        failures.push(Failure {
            at,
            name: name.into(),
            program: &program.name,
            how,
            error: current.output.error(at),
            reason: current.output.reason(at),
            may_be_intended: program.host.kind == Some(ProgramKind::Service)
                && connected.contains(&index)
                && earlier().any(|(_, it)| is_recent(it) && may_disconnect(&it.fault.action)),
        });
    }
    failures
}

impl Incarnation {
    fn observe(&mut self, at: Time, event: &ProgramEvent) {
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
