//! Identifies the bugs that a program reports itself, by exiting or by printing a forbidden line.

use super::examination::{Reply, describe_op, time_of};
use super::exceptions::Exception;
use super::stable_text::stable_line;
use super::{Examination, Kind, former};
use crate::evaluation::checks::programming_error::name_of_exit;
use crate::evaluation::index::activity::Call;
use crate::stack_text::{read_stacks, stack_of_functions};
use zabsim_engine::environment::end_reason::decode_hang;
use zabsim_engine::environment::external::ProgramEnd;
use zabsim_engine::spec::lines::{is_progress_report, plain_line};
use zabsim_properties::line_field;
use zabsim_types::behavior::{Behavior, Site, Step};
use zabsim_types::run::Finding;
use zabsim_types::stack::{Frame, Origin, Stack};
use zabsim_types::stack_traces::{exception_name, mentions_exception};
use zabsim_types::{Op, SessionChange, Time};

/// The time before an exit in which an exception may be its reason, in microseconds.
const SHUTDOWN_US: u64 = 10_000_000;

/// The time before a report in which a new error of a request may be its reason, in microseconds.
const REACTION_US: u64 = 5_000_000;

/// The number of characters by which an exception is recognized in the reason of an exit.
const ERROR_START_CHARS: usize = 40;

/// The text between the lines of the reason of an exit.
const REASON_SEPARATOR: &str = " … ";

impl Examination<'_> {
    pub(super) fn exit(&self, finding: &Finding) -> Option<Behavior> {
        let mut behavior = self.reason_of_exit(finding)?;
        let host = self.host_named(finding.diagnosis.cause.process.as_ref()?)?;
        // A weak behavior may have an exception that the program has handled.
        let of_exception = behavior
            .programming_error
            .take()
            .filter(|_| !behavior.is_weak);
        behavior.programming_error = of_exception.or_else(|| {
            let (at, end) = self.end_of_process(host, finding.at)?;
            let period = self
                .start_of_process(host, at)
                .max(Time(at.0.saturating_sub(SHUTDOWN_US)))..=at;
            let lines = self
                .lines(host)
                .filter(|(printed, _)| period.contains(printed));
            let lines = lines.map(|(printed, line)| (printed, plain_line(line).into_owned()));
            name_of_exit(
                end,
                at,
                &Vec::from_iter(lines.filter(|(_, line)| !line.trim().is_empty())),
            )
        });
        Some(behavior)
    }

    fn reason_of_exit(&self, finding: &Finding) -> Option<Behavior> {
        let cause = &finding.diagnosis.cause;
        let (host, at) = (self.host_named(cause.process.as_ref()?)?, finding.at);
        let (reason, program) = (cause.reason.as_ref()?, self.program(host));
        let end = time_of(finding);
        if let Some(behavior) = self.crash(host, at) {
            return Some(behavior);
        }
        let mut exceptions = self.exceptions(host, end, end);
        exceptions.retain(|exception| end.since(exception.at) <= SHUTDOWN_US);
        let is_reason = |exception: &Exception| {
            let start = String::from_iter(exception.error().chars().take(ERROR_START_CHARS));
            exception.is_unhandled || reason.contains(&start)
        };
        if let Some(position) = exceptions.iter().rposition(is_reason) {
            return Some(self.failure_with(exceptions.swap_remove(position)));
        }
        let lines = reason
            .split(REASON_SEPARATOR)
            .filter(|line| !is_progress_report(line));
        let mut lines = Vec::from_iter(lines.map(stable_line));
        lines.retain(|line| !line.is_empty());
        lines.dedup();
        let mut text = match (cause.fields.get("signal"), cause.fields.get("status")) {
            (Some(signal), _) => format!("{program} crashed with signal {signal}"),
            (_, Some(status)) => format!("{program} exited with code {status}"),
            _ => format!("{program} exited"),
        };
        text.extend((!lines.is_empty()).then(|| format!(": '{}'", lines.join(REASON_SEPARATOR))));
        // An orderly shutdown can hide the exception that started it.
        let is_own = |exception: &Exception| {
            exception
                .stack
                .location()
                .is_some_and(|frame| frame.origin == Origin::Application)
        };
        let hidden = match exceptions.iter().rposition(is_own) {
            _ if mentions_exception(reason) => None,
            Some(position) => Some(exceptions.swap_remove(position)),
            None => {
                let bare = exceptions
                    .is_empty()
                    .then(|| self.last_exception_name(host, end));
                text.extend(bare.flatten().map(|name| format!(" after {name}")));
                None
            }
        };
        if let Some(exception) = hidden {
            // The program has handled it, so it may also be a coincidence.
            return Some(Behavior {
                text: format!("{text} after {}", self.describe(&exception)),
                former_text: Some(format!("{text} after {}", exception.former_description())),
                is_weak: true,
                ..self.failure_with(exception)
            });
        }
        let last = reason
            .rsplit(REASON_SEPARATOR)
            .next()
            .filter(|line| !line.is_empty());
        let site = last.and_then(|last| self.site_of_line(host, at, |line| line.contains(last)));
        Some(self.report(host, end, text, site))
    }

    /// Describes a crash of native code by its function. Its last output is only a coincidence.
    fn crash(&self, host: usize, at: Time) -> Option<Behavior> {
        let mut stack = read_stacks(self.crash_stack(host, at)?.lines())
            .pop()?
            .stack;
        stack.error = Some("a fatal signal".into());
        let text = |stack: &Stack, name_of: fn(&Frame) -> String| {
            let function = (stack.location()).map(|frame| format!(" in `{}`", name_of(frame)));
            format!(
                "{} crashed{}",
                self.program(host),
                function.unwrap_or_default()
            )
        };
        Some(Behavior {
            text: text(&stack, Frame::name) + &self.describe_call(host, &stack, None),
            former_text: Some(text(&former::stack(&stack), former::name)),
            is_weak: stack.location().is_none(),
            site: Some(Site {
                host: self.hosts[host].name.clone(),
                at,
                step: Step::Exception(vec![stack]),
            }),
            ..Behavior::default()
        })
    }

    /// Describes a program that spins or never blocks, by the function in which it was stopped.
    pub(super) fn hang(&self, finding: &Finding) -> Option<Behavior> {
        let host = *self.named_hosts(finding).first()?;
        let (at, ProgramEnd::Hung(reason)) = self.end_of_process(host, finding.at)? else {
            return None;
        };
        let (predicate, functions) = decode_hang(reason)?;
        let mut stack = stack_of_functions(&functions);
        let function = (stack.location()).map(|frame| format!(" in `{}`", frame.name()));
        let text = format!(
            "{} {predicate}{}",
            self.program(host),
            function.unwrap_or_default()
        );
        let location = |stack: &Stack| stack.location().map(Frame::name);
        let printed = self
            .crash_stack(host, at)
            .and_then(|text| read_stacks(text.lines()).pop());
        if let Some(printed) =
            printed.filter(|printed| location(&printed.stack) == location(&stack))
        {
            stack = printed.stack;
        }
        stack.error = Some(format!("it {}", predicate.trim_end_matches(',')));
        Some(Behavior {
            text: text.trim_end_matches(',').into(),
            former_text: Some(self.symptom(finding, Kind::Hang).text),
            is_weak: stack.location().is_none(),
            site: Some(Site {
                host: self.hosts[host].name.clone(),
                at,
                step: Step::Exception(vec![stack]),
            }),
            ..Behavior::default()
        })
    }

    pub(super) fn forbidden_line(&self, finding: &Finding) -> Option<Behavior> {
        let host = *self.named_hosts(finding).first()?;
        let field = finding.diagnosis.cause.fields.get("line")?;
        let mut lines = self
            .lines(host)
            .filter(|(at, _)| at.as_ms() == finding.at.as_ms());
        let (at, line) = lines.find(|(_, line)| line_field(&plain_line(line)) == *field)?;
        let site = self.site_of_line(host, at, |other| other == plain_line(line));
        let mut exceptions = self.exceptions(host, at, at).into_iter();
        if let Some(exception) = exceptions.rfind(|exception| exception.at == at) {
            return Some(self.failure_with(exception));
        }
        let text = format!(
            "{} printed '{}'",
            self.program(host),
            stable_line(&plain_line(line))
        );
        Some(self.report(host, at, text, site))
    }

    /// Returns the name of the last exception that a host has printed shortly before the time `end`.
    fn last_exception_name(&self, host: usize, end: Time) -> Option<String> {
        let from = self.start_of_process(host, end);
        let lines = self.lines(host).rev().skip_while(|(at, _)| *at > end);
        let mut recent = lines.take_while(|(at, _)| *at >= from && end.since(*at) <= SHUTDOWN_US);
        recent.find_map(|(_, line)| exception_name(&plain_line(line)).map(String::from))
    }

    /// Completes the `text` of a report at the time `at`. Several bugs can end in one message, so an
    /// error that the host's last request has just begun to get is part of it, unless the host has lost
    /// its connection since. Without one, the result is weak.
    fn report(&self, host: usize, at: Time, text: String, site: Option<Site>) -> Behavior {
        let is_answered = |call: &&Call<'_>| call.end.is_some_and(|end| end.time <= at);
        let last = self.calls_until(host, at).rfind(is_answered);
        let last = last.filter(|last| matches!(Reply::of(last), Reply::Error(_)));
        let failed = last.filter(|last| {
            let same =
                |op: &Op| op.kind() == last.request.kind() && op.path() == last.request.path();
            let mut calls = self.calls_until(host, at);
            let first = calls.find(|call| Reply::of(call) == Reply::of(last) && same(call.request));
            let later = self
                .session_changes(host)
                .filter(|(time, ..)| (last.at..at).contains(time));
            // A program that gives up closes its session.
            let is_overtaken = later
                .map(|(_, _, change)| change)
                .take_while(|change| **change != SessionChange::Closed)
                .any(|change| {
                    matches!(change, SessionChange::Disconnected | SessionChange::Expired)
                });
            !is_overtaken && first.is_some_and(|first| at.since(first.at) <= REACTION_US)
        });
        match failed {
            Some(call) => Behavior {
                site: self.site_of_call(call),
                ..Behavior::new(format!(
                    "{text} after {} {}",
                    describe_op(call.request, &[]),
                    Reply::of(call).describe()
                ))
            },
            None => Behavior {
                is_weak: true,
                site: site.or_else(|| self.last_step(host, at)),
                ..Behavior::new(text)
            },
        }
    }
}
