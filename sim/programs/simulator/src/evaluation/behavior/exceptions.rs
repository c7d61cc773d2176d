//! Finds the exceptions that show a bug, among those that a host has printed.

use super::stable_text::stable_line;
use super::statements::stable_statement;
use super::{Examination, former};
use crate::evaluation::checks::programming_error::{is_programming_error, name_in};
use crate::stack_text::{Printed, read_stacks};
use std::collections::BTreeMap;
use zabsim_engine::spec::lines::plain_line;
use zabsim_types::Time;
use zabsim_types::behavior::{Behavior, Site, Step};
use zabsim_types::stack::{Frame, Origin, Stack};
use zabsim_types::stack_traces::exception_name;

/// The maximum number of callers in a behavior.
const CALLERS_MAX: usize = 6;

/// An exception or a panic that a host has printed with its stack.
pub(super) struct Exception {
    pub(super) host: usize,
    pub(super) at: Time,
    pub(super) stack: Stack,
    /// Whether it shows a bug. A correct program logs the errors that it handles too.
    pub(super) is_unhandled: bool,
    /// The stack that identifies the bug: the exception's own, or the root of its group.
    root: Stack,
    /// The statement that Python has printed for the location of `root`.
    statement: Option<String>,
}

impl Exception {
    pub(super) fn error(&self) -> &str {
        self.stack.error.as_deref().unwrap_or_default()
    }

    /// Describes the exception as release 0.1.3 did.
    pub(super) fn former_description(&self) -> String {
        describe_error(&former::stack(&self.stack), former::name)
    }
}

/// Names an exception and its function, which `name_of` supplies. The message counts only if the
/// application wrote it, because it may then be all that tells two errors apart.
fn describe_error(stack: &Stack, name_of: fn(&Frame) -> String) -> String {
    let error = stack.error.as_deref().unwrap_or_default();
    let is_own = (stack.frames.first()).is_some_and(|frame| frame.origin == Origin::Application);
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
    let place = stack.location().map(|frame| match name_of(frame) {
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

/// Returns the exception that explains the group of `printed`, or `printed` itself if it has none.
/// The other members of a group often fail only because its first one has, but a programming error
/// is never such a consequence.
fn root_of<'a>(printed: &'a Printed, all: &'a [Printed]) -> &'a Printed {
    let Some((group, _)) = printed.member else {
        return printed;
    };
    let has_code = |other: &&Printed| {
        other
            .member
            .is_some_and(|(own, number)| own == group && number > 0)
            && other.stack.error.is_some()
            && other.stack.location().is_some()
    };
    // The last stack of a member has its root cause, or what Python raised.
    let members = all.iter().filter(has_code);
    let members = BTreeMap::from_iter(members.map(|other| (other.member, other)));
    let is_bug = |other: &&Printed| {
        other
            .stack
            .error
            .as_deref()
            .is_some_and(is_programming_error)
    };
    let mut members = members.into_values();
    let first = members.next();
    let bug = first.into_iter().chain(members).find(is_bug);
    bug.or(first).unwrap_or(printed)
}

/// Returns the names of the application's functions above the location of `stack`, innermost first.
/// The entry point says nothing, unless it is the only one.
fn callers(stack: &Stack) -> Vec<String> {
    let mut names = Vec::new();
    for name in stack.own_frames().map(Frame::name) {
        let is_first = names.is_empty();
        let is_entry_point = names.len() > 1
            && (name == "<module>" || name.rsplit(['.', ':']).next() == Some("main"));
        if is_first || !name.is_empty() && !is_entry_point && !names.contains(&name) {
            names.push(name);
        }
    }
    names.into_iter().skip(1).take(CALLERS_MAX).collect()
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
        let exception = |printed: &Printed| {
            let (stack, root) = (printed.stack.clone(), root_of(printed, &stacks));
            let is_own = stack.location()?.origin == Origin::Application;
            Some(Exception {
                host,
                at: lines[printed.line].0,
                is_unhandled: printed.is_uncaught
                    || is_own && is_programming_error(stack.error.as_deref()?),
                stack,
                root: root.stack.clone(),
                statement: root.statement().map(String::from),
            })
        };
        let outermost = stacks.iter().filter(|printed| !printed.is_nested);
        let mut found = Vec::from_iter(outermost.filter_map(exception));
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

    /// Names the statement at the location of `stack`, and the application's functions that have
    /// called that code. They tell apart the bugs of one function, and those of the users of shared
    /// helpers. `printed` is the statement if the program has printed it.
    pub(super) fn describe_call(
        &self,
        host: usize,
        stack: &Stack,
        printed: Option<&str>,
    ) -> String {
        let Some(location) = stack.location() else {
            return String::new();
        };
        let read = || self.source_lines?(&self.hosts[host].name, location);
        let lines = printed.map(String::from).or_else(read);
        let is_python = printed.is_some() || location.file.ends_with(".py");
        let statement = lines.and_then(|lines| stable_statement(&lines, is_python));
        let callers = callers(stack).join("` in `");
        let parts = [
            statement.map(|statement| format!(" at `{statement}`")),
            (!callers.is_empty()).then(|| format!(", called from `{callers}`")),
        ];
        parts.into_iter().flatten().collect()
    }

    /// Names an exception with its code.
    pub(super) fn describe(&self, exception: &Exception) -> String {
        let (host, root) = (exception.host, &exception.root);
        let call = self.describe_call(host, root, exception.statement.as_deref());
        describe_error(root, Frame::name) + &call
    }

    /// Returns the behavior that `exception` shows.
    pub(super) fn failure_with(&self, exception: Exception) -> Behavior {
        let start = format!("{} failed with", self.program(exception.host));
        let text = format!("{start} {}", self.describe(&exception));
        Behavior {
            former_text: Some(format!("{start} {}", exception.former_description())),
            programming_error: (exception.root.error.as_deref().and_then(name_in))
                .map(String::from),
            site: Some(Site {
                host: self.hosts[exception.host].name.clone(),
                at: exception.at,
                step: Step::Exception(vec![exception.root]),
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

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_callers_reach_past_helpers_but_omit_the_entry_point() {
        for (functions, expected) in [
            (
                "<lambda> retry remove prune main <module>",
                "retry remove prune",
            ),
            ("walk walk visit walk sync Server.main", "visit sync"),
            ("handle main <module>", "main"),
            ("<module>", ""),
        ] {
            let frame = |function: &str| Frame {
                function: function.into(),
                ..Frame::default()
            };
            let stack = Stack {
                error: None,
                frames: functions.split(' ').map(frame).collect(),
            };
            assert_eq!(callers(&stack).join(" "), expected);
        }
    }
}
