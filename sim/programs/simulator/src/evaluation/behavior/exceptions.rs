//! Finds the exceptions that show a bug, among those that a host has printed.

use super::stable_text::stable_line;
use super::statements::stable_statement;
use super::{Examination, former};
use crate::evaluation::checks::programming_error::{is_programming_error, name_in};
use crate::stack_text::{Printed, Statements, read_stacks};
use std::collections::BTreeMap;
use zabsim_engine::spec::lines::plain_line;
use zabsim_types::Time;
use zabsim_types::behavior::{Behavior, Site, Step};
use zabsim_types::stack::{Frame, Origin, Stack};
use zabsim_types::stack_traces::exception_name;

/// The maximum number of callers in a behavior.
const CALLERS_MAX: usize = 4;

/// An exception or a panic that a host has printed with its stack.
pub(super) struct Exception {
    pub(super) host: usize,
    pub(super) at: Time,
    pub(super) stack: Stack,
    /// Whether it shows a bug. A correct program logs the errors that it handles too.
    pub(super) is_unhandled: bool,
    /// The stack that identifies the bug: the exception's own, or the root of its group.
    root: Stack,
    /// The statements that Python has printed for `root`.
    statements: Statements,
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

/// Returns the word by which source code calls the function `name`. It is empty for a constructor,
/// an operator or a module, which any statement can call.
fn written_name(name: &str) -> &str {
    let last = name.rsplit(['.', ':']).next().unwrap_or_default();
    match last.starts_with('<') || last.ends_with("__") {
        true => "",
        false => last,
    }
}

/// Returns the names of the functions above the location of `stack`, up to the first one that is no
/// relay. `statement` supplies the source of a frame, if it is known.
fn callers(stack: &Stack, statement: impl Fn(&Frame) -> Option<String>) -> Vec<String> {
    let mut frames = stack.own_frames();
    let mut names = Vec::from_iter(frames.next().map(Frame::name));
    for frame in frames {
        let name = frame.name();
        if name.is_empty() || names.contains(&name) {
            continue;
        }
        // The caller of a decorated function names that function, and not its wrapper.
        let mut callees = names.iter().map(|callee| written_name(callee));
        let is_relay =
            statement(frame).is_some_and(|code| !callees.any(|callee| code.contains(callee)));
        names.push(name);
        if !is_relay || names.len() > CALLERS_MAX {
            break;
        }
    }
    names.into_iter().skip(1).collect()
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
                statements: root.statements().clone(),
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

    /// Names the statement at the location of `stack`, and the application's function that has called
    /// that code. They tell apart the bugs of one function, and those of the callers of one helper.
    /// A caller that does not name its callee, such as a decorator, only passes calls on, so its
    /// own caller follows. `printed` has the statements that the program has printed.
    pub(super) fn describe_call(&self, host: usize, stack: &Stack, printed: &Statements) -> String {
        let Some(location) = stack.location() else {
            return String::new();
        };
        let statement = |frame: &Frame| {
            let read = || self.source_lines?(&self.hosts[host].name, frame);
            printed
                .get(&(frame.file.clone(), frame.line))
                .cloned()
                .or_else(read)
        };
        let is_python = !printed.is_empty() || location.file.ends_with(".py");
        let own = statement(location).and_then(|lines| stable_statement(&lines, is_python));
        let own = own.map(|statement| format!(" at `{statement}`"));
        let callers = callers(stack, statement);
        let callers =
            (!callers.is_empty()).then(|| format!(", called from `{}`", callers.join("` in `")));
        own.into_iter().chain(callers).collect()
    }

    /// Names an exception with its code.
    pub(super) fn describe(&self, exception: &Exception) -> String {
        let (host, root) = (exception.host, &exception.root);
        let call = self.describe_call(host, root, &exception.statements);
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
