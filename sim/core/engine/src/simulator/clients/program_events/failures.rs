//! Finds the failures of programs, and describes each with the program's own reason.

use super::{FAILURES_MAX, ProgramProcess};
use crate::environment::end_reason::fingerprint_text;
use crate::environment::external::{ProgramEnd, ProgramEvent};
use crate::environment::host_event::HostEvent;
use crate::record::trace::describe_program_event;
use crate::simulator::clients::Clients;
use zabsim_collections::CompactSort;
use zabsim_types::cause::{Cause, Code, Diagnosis, LastOutput, without_copy_number};
use zabsim_types::run::{CheckKind, Class, Finding, Role, Verdict};
use zabsim_types::{Time, normalized};

/// The longest time between two failures of one crash loop, in microseconds. It covers a restart
/// backoff.
const CRASH_LOOP_GAP_US: u64 = 180_000_000;

/// When and how a program's processes ended.
#[derive(Clone, Debug)]
pub(super) struct Exit {
    at: Time,
    how: ProgramEnd,
    /// The error that the program printed, in normalized form.
    error: String,
    /// The error as the program printed it, if any.
    reason: Option<String>,
}

impl Exit {
    pub(super) fn new(at: Time, how: &ProgramEnd, output: &LastOutput) -> Exit {
        let has_ended_itself = matches!(how, ProgramEnd::Exited(_) | ProgramEnd::Killed(_));
        Exit {
            at,
            how: how.clone(),
            error: output.error(at),
            reason: output.reason(at).filter(|_| has_ended_itself),
        }
    }

    /// Replaces the program's own reason by the `failure` of the probe that has stopped it, if any.
    pub(super) fn after_probe(mut self, failure: &Option<String>) -> Exit {
        if let Some(failure) = failure {
            (self.error, self.reason) = (normalized(failure), Some(failure.clone()));
        }
        self
    }

    /// Returns the finding for this exit of `program`. `remark` precedes the program's reason.
    fn finding(&self, program: &ProgramProcess, remark: &str, cause: Cause) -> Finding {
        let ending = describe_program_event(&ProgramEvent::Ends(self.how.clone()));
        let mut message = format!("{} {ending}{remark}", program.name);
        message.extend(self.reason.iter().map(|reason| format!(": {reason}")));
        let mut finding = failure(program, self.at, cause, message);
        let reason = self.reason.clone().unwrap_or_default();
        finding.diagnosis = finding.diagnosis.with_reason(reason);
        finding
    }
}

/// A program's latest consecutive failures with the same error.
#[derive(Debug)]
pub(super) struct CrashLoop {
    first: Exit,
    latest_at: Time,
    count: u32,
    /// Whether the program has never failed in another way.
    is_only: bool,
}

impl CrashLoop {
    /// Returns the crash loop that ends with `exit`.
    pub(super) fn with(previous: Option<CrashLoop>, exit: &Exit) -> CrashLoop {
        let is_same = |earlier: &CrashLoop| {
            (&earlier.first.how, &earlier.first.error) == (&exit.how, &exit.error)
        };
        let is_only = (previous.as_ref()).is_none_or(|earlier| earlier.is_only && is_same(earlier));
        let previous = previous.filter(|earlier| {
            is_same(earlier) && exit.at.since(earlier.latest_at) <= CRASH_LOOP_GAP_US
        });
        let (first, count) = previous.map_or((exit.clone(), 1), |it| (it.first, it.count + 1));
        CrashLoop {
            first,
            latest_at: exit.at,
            count,
            is_only,
        }
    }
}

impl Clients {
    /// Returns everything that went wrong with any program, the most likely cause first.
    pub(crate) fn program_findings(&self, now: Time) -> Vec<Finding> {
        let mut all = Vec::from_iter(self.failed_programs().chain(self.crash_loops()));
        all.compact_sort_by_key(|finding| finding.at.as_ms());
        // An exit after a deadlock may be its consequence.
        let follows_deadlock = (all.first()).is_some_and(|first| self.has_deadlock_by(first.at));
        let mut unmet = Vec::from_iter(self.programs().iter().filter_map(unmet_requirement));
        unmet.compact_sort_by_key(|finding| finding.at);
        let mut outages = Vec::from_iter(self.outages(now));
        outages.compact_sort_by_key(|finding| finding.at.as_ms());
        let mut others = unmet.into_iter().chain(outages);
        if follows_deadlock {
            all.splice(..0, others.next());
        }
        let process = |finding: &Finding| finding.diagnosis.cause.process.clone();
        for (index, mut finding) in others.enumerate() {
            // Anything but a deadlock usually follows from an earlier failure.
            let is_deadlock = finding.diagnosis.cause.code == Code::Deadlock;
            let is_independent = is_deadlock && index == 0 && !follows_deadlock;
            if !all.is_empty() && !is_independent {
                finding.role = Role::Repeat;
            }
            if is_deadlock || all.iter().all(|other| process(other) != process(&finding)) {
                all.push(finding);
            }
        }
        all
    }

    /// Returns the start of each crash loop that has kept a service down until the end.
    fn crash_loops(&self) -> impl Iterator<Item = Finding> {
        let loops = self.programs().iter().filter_map(|program| {
            match (&program.unmet_requirement, &program.crash_loop) {
                (Some((end, HostEvent::NotRunning)), Some(it))
                    if it.count > 1 && end.since(it.latest_at) <= CRASH_LOOP_GAP_US =>
                {
                    Some((program, it))
                }
                _ => None,
            }
        });
        loops.map(|(program, CrashLoop { first, count, .. })| {
            let cause = Cause::new(Code::NotRunning)
                .with("program", &program.program)
                .with("error", &first.error);
            let remark = format!(" ({count} times in a row), and is not running at the end");
            first.finding(program, &remark, cause)
        })
    }

    /// Returns a finding for each program that stayed unhealthy or never listened.
    fn outages(&self, now: Time) -> impl Iterator<Item = Finding> {
        self.programs().iter().filter_map(move |program| {
            let event = program.outage.as_ref()?;
            let problem = describe_program_event(&event.clone().into());
            let mut message = format!("{} {problem}", program.name);
            let (code, at) = if let HostEvent::NeverListened(_) = event {
                let looping = program.crash_loop.as_ref().map(|it| &it.first);
                let exit = program.end.as_ref().or(looping);
                let reason = exit.and_then(|it| it.reason.as_ref());
                message.extend(reason.map(|it| format!(": {it}")));
                message += "\nhint: if it is meant to finish, set its `kind` to \"job\"";
                (Code::NeverListened, exit.map_or(now, |exit| exit.at))
            } else {
                (Code::Unhealthy, program.unhealthy_since)
            };
            let cause = Cause::new(code).with("program", &program.program);
            Some(failure(program, at, cause, message))
        })
    }

    /// Whether a program had deadlocked by the millisecond of `time`.
    fn has_deadlock_by(&self, time: Time) -> bool {
        let mut unmet = self
            .programs()
            .iter()
            .flat_map(|program| &program.unmet_requirement);
        unmet.any(|(at, event)| {
            at.as_ms() <= time.as_ms() && matches!(event, HostEvent::Deadlocked { .. })
        })
    }

    /// Returns the last failure of a program that has never reached a server or another host. Such
    /// a program counts as failed although it still restarts.
    fn failed_start(&self, index: usize) -> Option<&Exit> {
        let program = &self.programs()[index];
        (program.last_failure.as_ref()).filter(|exit| {
            exit.how != ProgramEnd::Exited(0)
                && !program.has_peers
                && self.clients_of(index).is_empty()
        })
    }

    /// Whether a program has failed repeatedly, always with the same error, and has never reached a
    /// server or another host.
    pub fn keeps_failing_to_start(&self, index: usize) -> bool {
        let crash_loop = self.programs()[index].crash_loop.as_ref();
        crash_loop.is_some_and(|failures| failures.is_only && failures.count >= FAILURES_MAX)
            && self.failed_start(index).is_some()
    }

    /// Whether a program keeps failing to start after the faults have ended, or until its start
    /// timeout.
    pub fn cannot_start(&self, index: usize) -> bool {
        let program = &self.programs()[index];
        let is_late = matches!(program.unmet_requirement, Some((_, HostEvent::NeverReady)));
        (is_late || program.failures_since_heal >= FAILURES_MAX)
            && self.keeps_failing_to_start(index)
    }

    /// Forgets the failures after which a later restart might have succeeded.
    pub(super) fn forget_unconfirmed_failures(&mut self) {
        for program in &mut self.programs {
            (program.last_failure).take_if(|_| program.failures_since_heal < FAILURES_MAX);
        }
    }

    /// Returns a finding for each program that failed, in order of time.
    fn failed_programs(&self) -> impl Iterator<Item = Finding> {
        let programs = self.programs();
        let ended = programs.iter().enumerate().filter_map(|(index, program)| {
            let exit = program.end.as_ref().or(self.failed_start(index))?;
            (exit.how != ProgramEnd::Exited(0)).then_some((program, exit))
        });
        let mut ended = Vec::from_iter(ended);
        ended.sort_by_key(|(_, exit)| exit.at);
        ended.into_iter().map(|(program, exit)| {
            let verdict = match exit.how {
                ProgramEnd::Hung(_) => Verdict::Stuck,
                _ => Verdict::Crashed,
            };
            let again = match program.end {
                Some(_) => "",
                None => "; despite restarts, it never connected to a server or another host",
            };
            Finding {
                verdict,
                role: Role::Joint,
                ..exit.finding(program, again, failure_cause(&program.name, exit))
            }
        })
    }
}

/// Returns a finding for the first requirement that `program` has missed, if any.
fn unmet_requirement(program: &ProgramProcess) -> Option<Finding> {
    let (at, event) = program.unmet_requirement.as_ref()?;
    let (verdict, code) = match event {
        HostEvent::Deadlocked { .. } => (Verdict::Stuck, Code::Deadlock),
        HostEvent::NeverReady => (Verdict::Stuck, Code::NeverReady),
        HostEvent::NotFinished => (Verdict::Stuck, Code::NotFinished),
        _ => (Verdict::Crashed, Code::NotRunning),
    };
    let problem = describe_program_event(&event.clone().into());
    let mut message = format!("{} {problem}", program.name);
    if let (HostEvent::NotFinished, Some(line)) = (event, program.output.last_line()) {
        message += &format!(", and last printed: {line}");
    }
    if let (HostEvent::NotRunning, Some(outage)) = (event, &program.outage) {
        let outage = describe_program_event(&outage.clone().into());
        message += &format!(": it {outage}");
    }
    let cause = Cause::new(code).with("program", &program.program);
    Some(Finding {
        verdict,
        ..failure(program, *at, cause, message)
    })
}

fn failure(program: &ProgramProcess, at: Time, cause: Cause, message: String) -> Finding {
    let mut found = Diagnosis::new(cause.code.clone(), message);
    found.cause = cause;
    let found = found.with_process(&program.name);
    Finding::new(CheckKind::Program, Class::Exit, at, found)
}

/// Returns the failure cause for the exit of the program `name`.
fn failure_cause(name: &str, exit: &Exit) -> Cause {
    let error = exit.error.as_str();
    let cause = match &exit.how {
        ProgramEnd::Exited(status) => Cause::new(Code::Exited)
            .with("status", status)
            .with("error", error),
        ProgramEnd::Killed(signal) => Cause::new(Code::Killed)
            .with("signal", signal)
            .with("error", error),
        ProgramEnd::Failed(reason) => {
            Diagnosis::new(Code::NotRunnable, String::new())
                .with_error(fingerprint_text(reason))
                .cause
        }
        ProgramEnd::Hung(reason) => {
            Diagnosis::new(Code::Hung, String::new())
                .with_error(fingerprint_text(reason))
                .cause
        }
    };
    cause.with("program", without_copy_number(name))
}
