//! Decides which failure of a program a run reports, and describes it with the program's own reason.

use super::ProgramProcess;
use crate::environment::end_reason::fingerprint_text;
use crate::environment::external::{ProgramEnd, ProgramEvent};
use crate::environment::host_event::HostEvent;
use crate::record::trace::describe_program_event;
use crate::simulator::{Finding, Simulator};
use zabsim_types::Time;
use zabsim_types::cause::{Cause, Diagnosis, LastOutput, without_copy_number};
use zabsim_types::internal::run::{Verdict, Violation};
use zabsim_types::internal::symptom::diagnosed;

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

    /// Returns the finding for this exit of `program`. `remark` precedes the program's reason.
    fn finding(&self, program: &ProgramProcess, remark: &str, mut cause: Cause) -> Finding {
        let ending = describe_program_event(&ProgramEvent::Ends(self.how.clone()));
        let mut message = format!("{} {ending}{remark}", program.name);
        message.extend(self.reason.iter().map(|reason| format!(": {reason}")));
        cause
            .context
            .insert("process".into(), program.name.to_string());
        cause
            .context
            .insert("reason".into(), self.reason.clone().unwrap_or_default());
        let (check, at_ms) = (PROGRAM_CHECK.to_string(), self.at.as_ms());
        (
            Violation {
                check,
                at_ms,
                message,
            },
            cause,
        )
    }
}

/// A program's latest consecutive failures with the same error.
#[derive(Debug)]
pub(super) struct CrashLoop {
    first: Exit,
    latest_at: Time,
    count: u32,
}

impl CrashLoop {
    /// Returns the crash loop that ends with `exit`.
    pub(super) fn with(previous: Option<CrashLoop>, exit: &Exit) -> CrashLoop {
        let previous = previous.filter(|it| {
            (&it.first.how, &it.first.error) == (&exit.how, &exit.error)
                && exit.at.since(it.latest_at) <= CRASH_LOOP_GAP_US
        });
        let (first, count) = previous.map_or((exit.clone(), 1), |it| (it.first, it.count + 1));
        CrashLoop {
            first,
            latest_at: exit.at,
            count,
        }
    }
}

impl Simulator {
    /// Returns the verdict and violation for the first thing that went wrong with a program.
    pub(crate) fn first_program_failure(&self) -> Option<(Verdict, Finding)> {
        let exits = Vec::from_iter(self.failed_programs());
        let causes = || exits.iter().map(|(_, (_, cause))| cause.clone());
        let exit = exits.first().cloned().map(|(verdict, (violation, cause))| {
            (verdict, (violation, cause.with_other_causes(causes())))
        });
        let failures = exit.into_iter().chain(self.crash_loops());
        let first = failures.min_by_key(|(_, (failure, _))| failure.at_ms);
        let first = first.filter(|(_, (failure, _))| !self.has_deadlock_by(failure.at_ms));
        let first = first.or_else(|| self.unmet_program());
        first.or_else(|| self.outages().min_by_key(|(_, (it, _))| it.at_ms))
    }

    /// Returns the programs' failed exits and crash loops, and the first deadlock. Other unmet
    /// requirements count only without those, because they usually follow from them.
    pub(crate) fn program_failures(&self) -> Vec<(String, Diagnosis)> {
        let mut all = Vec::from_iter(self.failed_programs().chain(self.crash_loops()));
        let unmet = self
            .unmet_program()
            .filter(|(_, (_, cause))| all.is_empty() || cause.code == "deadlock");
        all.extend(unmet);
        if all.is_empty() {
            all.extend(self.outages());
        }
        all.into_iter()
            .map(|(_, finding)| diagnosed(finding))
            .collect()
    }

    /// Returns everything that went wrong with any program, except for what follows from an exit.
    pub(crate) fn program_findings(&self) -> Vec<(Verdict, Finding)> {
        let mut all = Vec::from_iter(self.failed_programs().chain(self.crash_loops()));
        let process = |(_, (_, cause)): &(Verdict, Finding)| cause.context.get("process").cloned();
        let unmet = self.programs().iter().filter_map(unmet_requirement);
        for found in unmet.chain(self.outages()) {
            if found.1.1.code == "deadlock" || all.iter().all(|it| process(it) != process(&found)) {
                all.push(found);
            }
        }
        all
    }

    /// Returns the start of each crash loop that has kept a service down until the end.
    fn crash_loops(&self) -> impl Iterator<Item = (Verdict, Finding)> {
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
            let cause = Cause::new("not-running")
                .with("program", &program.program)
                .with("error", &first.error);
            let remark = format!(" ({count} times in a row), and is not running at the end");
            (Verdict::Crashed, first.finding(program, &remark, cause))
        })
    }

    /// Returns the verdict and violation for the first program that deadlocked, or that was not
    /// ready, not running or not finished when it had to be.
    fn unmet_program(&self) -> Option<(Verdict, Finding)> {
        let unmet = self
            .programs()
            .iter()
            .filter_map(|program| Some((program.unmet_requirement.as_ref()?, program)));
        let (_, program) = unmet.min_by_key(|((at, _), _)| *at)?;
        unmet_requirement(program)
    }

    /// Returns the verdict and violation for each program that stayed unhealthy or never listened.
    fn outages(&self) -> impl Iterator<Item = (Verdict, Finding)> {
        self.programs().iter().filter_map(|program| {
            let event = program.outage.as_ref()?;
            let problem = describe_program_event(&event.clone().into());
            let mut message = format!("{} {problem}", program.name);
            let (code, at) = if let HostEvent::NeverListened(_) = event {
                let looping = program.crash_loop.as_ref().map(|it| &it.first);
                let exit = program.end.as_ref().or(looping);
                let reason = exit.and_then(|it| it.reason.as_ref());
                message.extend(reason.map(|it| format!(": {it}")));
                message += "\nhint: if it is meant to finish, set its `kind` to \"job\"";
                ("never-listened", exit.map_or(self.now, |it| it.at))
            } else {
                ("unhealthy", program.unhealthy_since)
            };
            let found = Diagnosis::new(code, String::new())
                .with("program", &program.program)
                .with_context("process", &program.name);
            let violation = Violation {
                check: PROGRAM_CHECK.to_string(),
                at_ms: at.as_ms(),
                message,
            };
            Some((Verdict::Crashed, (violation, found.cause)))
        })
    }

    /// Whether a program had deadlocked by the millisecond `at_ms`. A failure at that time may be a
    /// consequence.
    fn has_deadlock_by(&self, at_ms: u64) -> bool {
        let mut unmet = self.programs().iter().flat_map(|it| &it.unmet_requirement);
        unmet
            .any(|(at, event)| at.as_ms() <= at_ms && matches!(event, HostEvent::Deadlocked { .. }))
    }

    /// Returns the verdict and violation for each program that failed, in order of time.
    fn failed_programs(&self) -> impl Iterator<Item = (Verdict, Finding)> {
        let programs = self.programs();
        let ended = programs.iter().enumerate().filter_map(|(index, program)| {
            // A program that still restarts after failures counts as failed if it never reached a
            // server or another host.
            let unrecovered = (program.last_failure.as_ref())
                .filter(|_| !program.has_peers && self.clients_of(index).is_empty());
            let exit = program.end.as_ref().or(unrecovered)?;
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
            (
                verdict,
                exit.finding(program, again, failure_cause(&program.name, exit)),
            )
        })
    }
}

/// Returns the verdict and violation for the first requirement that `program` has missed, if any.
fn unmet_requirement(program: &ProgramProcess) -> Option<(Verdict, Finding)> {
    let (at, event) = program.unmet_requirement.as_ref()?;
    let (verdict, code) = match event {
        HostEvent::Deadlocked { .. } => (Verdict::Stuck, "deadlock"),
        HostEvent::NeverReady => (Verdict::Stuck, "never-ready"),
        HostEvent::NotFinished => (Verdict::Stuck, "not-finished"),
        _ => (Verdict::Crashed, "not-running"),
    };
    let mut violation = Violation {
        check: PROGRAM_CHECK.to_string(),
        at_ms: at.as_ms(),
        message: format!(
            "{} {}",
            program.name,
            describe_program_event(&event.clone().into())
        ),
    };
    if let (HostEvent::NotFinished, Some(line)) = (event, program.output.last_line()) {
        violation.message += &format!(", and last printed: {line}");
    }
    if let (HostEvent::NotRunning, Some(outage)) = (event, &program.outage) {
        let outage = describe_program_event(&outage.clone().into());
        violation.message += &format!(": it {outage}");
    }
    let mut cause = Cause::new(code).with("program", &program.program);
    cause
        .context
        .insert("process".into(), program.name.to_string());
    Some((verdict, (violation, cause)))
}

/// Returns the failure cause for the exit of the program `name`.
fn failure_cause(name: &str, exit: &Exit) -> Cause {
    let error = exit.error.as_str();
    let cause = match &exit.how {
        ProgramEnd::Exited(status) => Cause::new("exited")
            .with("status", status)
            .with("error", error),
        ProgramEnd::Killed(signal) => Cause::new("killed")
            .with("signal", signal)
            .with("error", error),
        ProgramEnd::Failed(reason) => {
            Diagnosis::new("not-runnable", String::new())
                .with_error(fingerprint_text(reason))
                .cause
        }
        ProgramEnd::Hung(reason) => {
            Diagnosis::new("hung", String::new())
                .with_error(fingerprint_text(reason))
                .cause
        }
    };
    cause.with("program", without_copy_number(name))
}

/// The check name for the failure of an unmodified program.
const PROGRAM_CHECK: &str = "program";
