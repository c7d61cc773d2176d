//! Reads one stream of a program's output. Joins each exception, panic or failed test with its
//! stack frames into one line, and classifies the lines.

use crate::Time;
use crate::cause::normalization::without_colors;
use crate::stack_traces::{
    Frame, MINOR_LEVELS, caused_by, has_error_word, is_main_exception, is_rust_panic,
    leading_exception, without_margin,
};
use std::collections::VecDeque;

/// Maximum number of lines to keep per stream, not counting stack frames.
const LINES_MAX: usize = 32;

/// The maximum number of lines between an exception's first line and its frames.
const MESSAGE_LINES_MAX: usize = 12;

/// The longest time between two lines of one message, in microseconds.
const MESSAGE_GAP_US_MAX: u64 = 100_000;

/// Maximum number of characters to keep per line.
const CHARS_MAX: usize = 300;

/// How strongly a line explains an exit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Kind {
    /// A log line with one of [`MINOR_LEVELS`], or the exception that it reports.
    Minor,
    Plain,
    /// A line with an error word, or the message of a Python traceback.
    Error,
    /// A test that `go test`, pytest or unittest reports as failed, with its last message.
    Test,
    /// The exception that ended Java's main thread.
    MainException,
    GoPanic,
}

impl Kind {
    fn of(line: &str) -> Kind {
        let mut words = line
            .split(|c: char| !c.is_ascii_alphabetic())
            .filter(|it| !it.is_empty())
            .take(8);
        let level = words.find(|it| MINOR_LEVELS.contains(it) || ["ERROR", "FATAL"].contains(it));
        match line {
            _ if line.starts_with("panic: ") || line.starts_with("fatal error: ") => Kind::GoPanic,
            _ if is_failed_test(line) => Kind::Test,
            _ if is_main_exception(line) => Kind::MainException,
            _ if level.is_some_and(|it| MINOR_LEVELS.contains(&it)) => Kind::Minor,
            _ if has_error_word(line) => Kind::Error,
            _ => Kind::Plain,
        }
    }
}

fn is_failed_test(line: &str) -> bool {
    let mut words = line.split(' ');
    match [(); 4].map(|()| words.next()) {
        [Some("---"), Some("FAIL:"), ..] => true,
        [Some("FAILED" | "ERROR"), Some(id), ..] => id.contains(".py::"),
        [Some("FAIL:" | "ERROR:"), Some(name), Some(class), None] => {
            name.starts_with("test") && class.starts_with('(')
        }
        _ => false,
    }
}

/// The last lines of stdout or stderr.
#[derive(Clone, Debug, Default)]
pub(super) struct Stream {
    pub(super) lines: VecDeque<Line>,
    /// The first lines that dropped out of `lines` although they decide the exit status.
    pub(super) fatal: Vec<Line>,
    /// The best frame of the Python traceback that is being read, which precedes its message.
    traceback: Option<Frame>,
    /// Whether the next indented line is the source statement of `traceback`.
    awaits_statement: bool,
    /// The last message of the running Go test. With `-v`, it precedes the test's result.
    test_message: Option<String>,
    /// The exception whose stack frames may still follow.
    open_exception: Option<OpenException>,
    /// The Python exception that caused the next one.
    cause: Option<Line>,
    /// Whether indented lines are the properties that Node.js prints after a stack trace.
    is_in_properties: bool,
}

/// The lines after an exception's first line. They are part of its message if a frame follows.
#[derive(Clone, Debug, Default)]
struct OpenException {
    texts: Vec<String>,
    /// The number of `texts` that are also in [`Stream::lines`].
    kept: usize,
}

/// A line of output, with the time at which it was printed.
#[derive(Clone, Debug)]
pub(super) struct Line {
    pub(super) at: Time,
    pub(super) text: String,
    /// The further lines of a message, each after a space. They usually have values that vary.
    pub(super) details: String,
    pub(super) kind: Kind,
    /// The innermost application frame of the line's stack trace, or else its innermost frame. It
    /// distinguishes errors that have no message, such as two failed assertions.
    pub(super) frame: Option<Frame>,
}

impl Line {
    /// Adds a frame that is further out than the earlier ones.
    fn add_frame(&mut self, frame: Frame) {
        if self
            .frame
            .as_ref()
            .is_none_or(|it| frame.is_own && !it.is_own)
        {
            self.frame = Some(frame);
        }
    }
}

impl Stream {
    /// Returns the last line that is not a minor log line.
    pub(super) fn last(&self) -> Option<&Line> {
        self.lines.iter().rfind(|it| it.kind > Kind::Minor)
    }

    pub(super) fn push(&mut self, at: Time, line: &str) {
        let line = without_colors(&line.chars().take(CHARS_MAX).collect::<String>());
        let line = without_margin(&line);
        let (text, is_indented) = (line.trim(), line.starts_with([' ', '\t']));
        if self.is_in_properties {
            self.is_in_properties = is_indented;
            if is_indented || text == "}" {
                return;
            }
        }
        // Skip the note about `RUST_BACKTRACE`, which ends every Rust panic and identifies nothing.
        if text.is_empty()
            || text.starts_with("note: run with")
            || text.starts_with("Node.js v")
            || self.continues_error(text)
            || is_indented && self.take_detail(text)
        {
            return;
        }
        let is_later = self
            .lines
            .back()
            .is_some_and(|it| at.since(it.at) > MESSAGE_GAP_US_MAX);
        self.open_exception
            .take_if(|it| is_later || it.texts.len() == MESSAGE_LINES_MAX);
        if let Some(open) = &mut self.open_exception {
            open.texts.push(text.into());
        }
        let mut line = Line {
            at,
            text: text.into(),
            details: String::new(),
            kind: Kind::of(text),
            frame: self.traceback.take(),
        };
        let exception = leading_exception(text);
        let is_logged_class =
            exception.is_some_and(|name| name.contains('.') && name.ends_with("Exception"));
        let previous = self.lines.back().filter(|it| it.at == at).map(|it| it.kind);
        match line.kind {
            Kind::Minor | Kind::Plain if is_indented => return,
            Kind::Test if text.contains(".py::") => {}
            Kind::Test => {
                line.text = text
                    .trim_start_matches("--- ")
                    .split(" (")
                    .next()
                    .unwrap_or(text)
                    .into();
                line.text
                    .extend(self.test_message.iter().map(|it| format!(" at {it}")));
            }
            _ if line.frame.is_some() => self.end_traceback(&mut line),
            // A logger prints its exception in the same write.
            Kind::Error if previous == Some(Kind::Minor) && is_logged_class => {
                line.kind = Kind::Minor
            }
            _ if text.starts_with("=== RUN") => self.test_message = None,
            _ => {}
        }
        if self.lines.len() == LINES_MAX {
            let is_kept = |it: &Line| it.kind >= Kind::Test && self.fatal.len() < LINES_MAX;
            let dropped = self.lines.pop_front().filter(is_kept);
            self.fatal.extend(dropped);
        }
        match &mut self.open_exception {
            _ if exception.is_some() => self.open_exception = Some(OpenException::default()),
            Some(open) if line.kind != Kind::Minor => open.kept += 1,
            _ => self.open_exception = None,
        }
        self.lines.push_back(line);
    }

    /// Completes the message that ends a Python traceback, and the unittest test that it belongs
    /// to.
    fn end_traceback(&mut self, line: &mut Line) {
        line.kind = Kind::Error;
        if let Some(cause) = self.cause.take() {
            line.text
                .extend(" from ".chars().chain(cause.text.chars()).take(CHARS_MAX));
            line.frame = cause.frame.filter(|it| it.is_own).or(line.frame.take());
        }
        // A separator and the traceback's heading follow the test's name.
        if let Some(test) = self
            .lines
            .iter_mut()
            .nth_back(2)
            .filter(|it| it.kind == Kind::Test)
        {
            test.text.extend([": ", &line.text]);
            test.frame.clone_from(&line.frame);
        }
    }

    /// Adds a frame of the JVM or Node.js to its exception.
    fn add_jvm_frame(&mut self, frame: Frame) {
        let open = self.open_exception.take().unwrap_or_default();
        // A Rust panic already names its source line.
        if self
            .lines
            .iter()
            .rev()
            .take(open.kept + 1)
            .any(|it| is_rust_panic(&it.text))
        {
            return;
        }
        self.is_in_properties = frame.text.ends_with(" {");
        self.lines.truncate(self.lines.len() - open.kept);
        if let Some(line) = self.lines.back_mut() {
            line.details
                .extend(open.texts.iter().flat_map(|it| [" ", it]));
            line.add_frame(frame);
        }
    }

    /// Consumes a line if it continues a panic or links an exception to its cause, and returns
    /// whether it did.
    fn continues_error(&mut self, text: &str) -> bool {
        match self.lines.back_mut() {
            Some(line) if is_rust_panic(&line.text) && line.text.ends_with(':') => {
                line.text.extend([" ", text.trim_end_matches(':')]);
                true
            }
            Some(line) if caused_by(text).is_some() && line.kind != Kind::Plain => {
                (line.text, line.details) = (text.into(), String::new());
                self.open_exception = Some(OpenException::default());
                // The wrapper's frame remains only if the cause has no application frame.
                line.frame.iter_mut().for_each(|it| it.is_own = false);
                true
            }
            Some(_) if text.starts_with("The above exception was the direct cause") => {
                self.cause = self.lines.iter().rfind(|it| it.frame.is_some()).cloned();
                true
            }
            Some(line) if line.kind == Kind::GoPanic => {
                Frame::of_go(text)
                    .map(|frame| line.add_frame(frame))
                    .is_some()
                    || ["goroutine ", "[signal ", "panic: "]
                        .iter()
                        .any(|it| text.starts_with(it))
            }
            _ => false,
        }
    }

    /// Consumes an indented line if it is part of a stack trace or a Go test's message, and returns
    /// whether it was.
    fn take_detail(&mut self, text: &str) -> bool {
        let location = text.split(": ").next().unwrap_or(text);
        if let Some(frame) = Frame::of_python(text) {
            // Python prints the innermost frame last.
            self.awaits_statement =
                frame.is_own || self.traceback.as_ref().is_none_or(|it| !it.is_own);
            if self.awaits_statement {
                self.traceback = Some(frame);
            }
        } else if let Some(frame) = &mut self.traceback {
            if std::mem::take(&mut self.awaits_statement) {
                frame.text.extend([": ", text]);
            }
        } else if let Some(frame) = Frame::of_jvm(text) {
            self.add_jvm_frame(frame);
        } else if let Some((key @ ("Error Trace" | "Error" | "Messages"), value)) =
            text.split_once(':')
            && let Some(message) = match self.lines.back_mut() {
                Some(line) if line.kind == Kind::Test => Some(&mut line.text),
                _ => self.test_message.as_mut(),
            }
        {
            // These are the fields of a testify assertion.
            if key != "Error Trace" && message.len() < CHARS_MAX {
                message.extend([" ", value.trim()]);
            }
        } else if location.contains(".go:") && !location.contains(['/', ' ']) {
            match self.lines.back_mut().filter(|it| it.kind == Kind::Test) {
                Some(line) => {
                    line.text
                        .truncate(line.text.find(" at ").unwrap_or(line.text.len()));
                    line.text.extend([" at ", text]);
                }
                None => self.test_message = Some(text.into()),
            }
        } else {
            // Go's frames start with a path, and Rust's with an index.
            return text.starts_with('/') || location.parse::<u32>().is_ok();
        }
        true
    }
}
