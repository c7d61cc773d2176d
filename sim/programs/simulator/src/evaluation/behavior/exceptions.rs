//! Finds the exceptions that show a bug, among those that a host has printed.

use super::Examination;
use super::stable_text::stable_line;
use crate::evaluation::checks::programming_error::is_programming_error;
use crate::stack_text::{Printed, read_stacks};
use zabsim_engine::spec::lines::plain_line;
use zabsim_types::Time;
use zabsim_types::behavior::{Behavior, Site, Step};
use zabsim_types::stack::{Origin, Stack};
use zabsim_types::stack_traces::exception_name;

/// An exception or a panic that a host has printed with its stack.
pub(super) struct Exception {
    pub(super) host: usize,
    pub(super) at: Time,
    pub(super) stack: Stack,
    /// Whether it shows a bug. A correct program logs the errors that it handles too.
    pub(super) is_unhandled: bool,
}

impl Exception {
    pub(super) fn error(&self) -> &str {
        self.stack.error.as_deref().unwrap_or_default()
    }

    /// Names the exception and its function. The message counts only if the application wrote it,
    /// because it may then be all that tells two errors apart.
    pub(super) fn describe(&self) -> String {
        let (error, location) = (self.error(), self.stack.location());
        let is_own =
            (self.stack.frames.first()).is_some_and(|frame| frame.origin == Origin::Application);
        let (name, message) = match exception_name(error) {
            Some(name) if is_own && !is_programming_error(error) => {
                (name, error.split_once(name).map_or("", |(_, rest)| rest))
            }
            Some(name) => (name, ""),
            None => error.split_once(':').unwrap_or((error, "")),
        };
        let name = name.rsplit('.').next().unwrap_or(name);
        let message = stable_line(message);
        let message = Some(message).filter(|text| !text.is_empty());
        let place = location.map(|frame| match frame.name() {
            name if name.is_empty() => {
                format!(" in {}", frame.file.rsplit('/').next().unwrap_or_default())
            }
            name => format!(" in `{name}`"),
        });
        let message = message.map(|text| format!(" ({text})"));
        format!(
            "{}{}{}",
            stable_line(name),
            message.unwrap_or_default(),
            place.unwrap_or_default()
        )
    }
}

impl Examination<'_> {
    /// Returns the exceptions of the process that `host` ran at the time `at`, up to the time `until`.
    pub(super) fn exceptions(&self, host: usize, at: Time, until: Time) -> Vec<Exception> {
        let stop = self.hosts[host].starts.iter().find(|start| **start > at);
        let period = self.start_of_process(host, at)..=stop.map_or(until, |stop| until.min(*stop));
        let lines = self
            .lines(host)
            .filter(|(printed, _)| period.contains(printed));
        let lines = Vec::from_iter(lines.map(|(printed, line)| (printed, plain_line(line))));
        let stacks = read_stacks(lines.iter().map(|(_, line)| &**line));
        let exception = |Printed {
                             stack,
                             line,
                             is_uncaught,
                             ..
                         }| {
            let is_own = stack.location()?.origin == Origin::Application;
            Some(Exception {
                host,
                at: lines[line].0,
                is_unhandled: is_uncaught
                    || is_own && is_programming_error(stack.error.as_deref()?),
                stack,
            })
        };
        let mut found = Vec::from_iter(stacks.into_iter().filter_map(exception));
        // Of the stacks of one exception, the last has the JVM's root cause, or what Python raised.
        found.dedup_by(|next, earlier| {
            let is_same = next.at == earlier.at && next.is_unhandled == earlier.is_unhandled;
            let origin =
                |exception: &Exception| exception.stack.location().map(|frame| frame.origin);
            if is_same && origin(next) <= origin(earlier) {
                std::mem::swap(next, earlier);
            }
            is_same
        });
        found.retain(|exception| exception.stack.error.is_some());
        found
    }

    /// Returns the behavior that `exception` shows.
    pub(super) fn failure_with(&self, exception: Exception) -> Behavior {
        let text = format!(
            "{} failed with {}",
            self.program(exception.host),
            exception.describe()
        );
        Behavior {
            site: Some(Site {
                host: self.hosts[exception.host].name.clone(),
                at: exception.at,
                step: Step::Exception(vec![exception.stack]),
            }),
            ..Behavior::new(text)
        }
    }

    /// Returns the behavior of a host's first unhandled exception in a period, if there is one. The
    /// process is that of the time `at`.
    pub(super) fn unhandled_exception(
        &self,
        host: usize,
        at: Time,
        (from, until): (Time, Time),
    ) -> Option<Behavior> {
        let mut all = self.exceptions(host, at, until).into_iter();
        let first = all.find(|exception| exception.is_unhandled && exception.at >= from)?;
        Some(self.failure_with(first))
    }
}
