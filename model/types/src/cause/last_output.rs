//! Finds the reason in the last lines that a failed program printed, so that different crashes of
//! one program get different fingerprints while the same crash gets the same one in every seed.

use super::normalization::{normalized, without_colors};
use super::stack_frames::Frame;
use crate::Time;
use std::collections::VecDeque;

/// Maximum number of lines to keep per stream, not counting stack frames.
const LINES_MAX: usize = 32;

/// The maximum age of a *recent* line, measured at the program's end. Recent lines are searched for
/// the error first.
const RECENT_WINDOW_US: u64 = 1_000_000;

/// The maximum age of a line that is searched if no recent line names an error. A program may take
/// this long to shut down after it has printed its error.
const SHUTDOWN_WINDOW_US: u64 = 10_000_000;

/// Maximum number of characters to keep per line.
const CHARS_MAX: usize = 300;

/// A line that contains one of these words, in any letter case, is treated as an error message.
const ERROR_WORDS: [&str; 6] = ["error", "exception", "panic", "fatal", "assert", "abort"];

/// The log levels of lines that do not explain an exit, even if they mention an error.
const MINOR_LEVELS: [&str; 5] = ["TRACE", "DEBUG", "INFO", "WARN", "WARNING"];

/// The last lines that a program printed since it started.
#[derive(Clone, Debug, Default)]
pub struct LastOutput {
    stdout: Stream,
    stderr: Stream,
}

impl LastOutput {
    /// Records a line of standard output.
    pub fn stdout(&mut self, at: Time, line: &str) {
        self.stdout.push(at, line);
    }

    /// Records a line of standard error.
    pub fn stderr(&mut self, at: Time, line: &str) {
        self.stderr.push(at, line);
    }

    /// The error of a program that ended at `end`, with its first application frame, and without the
    /// parts that vary between seeds. It is empty if the program printed no candidate line.
    pub fn error(&self, end: Time) -> String {
        let lines = self.select(end).into_iter().map(|line| match &line.frame {
            Some(frame) => format!("{} @ {}", normalized(&line.text), normalized(&frame.text)),
            None => normalized(&line.text),
        });
        lines.collect::<Vec<_>>().join(" | ")
    }

    /// The lines of [`Self::error`] as the program printed them, or `None` if there are none.
    #[doc(hidden)]
    pub fn reason(&self, end: Time) -> Option<String> {
        let lines = self.select(end).into_iter().map(|line| line.text.clone());
        lines.reduce(|first, last| format!("{first} … {last}"))
    }

    /// The last line of either stream, if any.
    #[doc(hidden)]
    pub fn last_line(&self) -> Option<&str> {
        let lines = self
            .stdout
            .lines
            .back()
            .into_iter()
            .chain(self.stderr.lines.back());
        Some(&lines.max_by_key(|line| line.at)?.text)
    }

    /// Returns the most telling line, and the other lines that may be the real reason. Too many
    /// lines split one failure, but too few would let a known failure hide a new one.
    fn select(&self, end: Time) -> Vec<&Line> {
        // Among equal candidates, the last one wins.
        let streams = [&self.stdout, &self.stderr].into_iter();
        let lines =
            streams.flat_map(|it| it.fatal.iter().chain(&it.lines).map(move |line| (it, line)));
        let ranked = lines.filter_map(|(stream, line)| {
            let is_recent = line.at.plus(RECENT_WINDOW_US) >= end;
            let is_in_shutdown = line.at.plus(SHUTDOWN_WINDOW_US) >= end;
            let tier = match line.kind {
                Kind::GoPanic | Kind::MainException => 5,
                Kind::GoTest => 4,
                Kind::Error if is_recent => 3,
                Kind::Error if is_in_shutdown => 2,
                _ if is_recent => 1,
                _ => return None,
            };
            let is_stderr = std::ptr::eq(stream, &self.stderr);
            Some(((tier, line.kind, is_stderr), stream, line))
        });
        let Some((_, stream, line)) = ranked.max_by_key(|(rank, ..)| *rank) else {
            return Vec::from_iter(self.stderr.lines.back());
        };
        let all = stream.fatal.iter().chain(&stream.lines);
        match line.kind {
            Kind::GoTest => all.filter(|it| it.kind == Kind::GoTest).collect(),
            Kind::Error => {
                let later = self.stderr.last().filter(|it| it.at > line.at);
                let mut lines =
                    Vec::from_iter([Some(line), stream.last(), later].into_iter().flatten());
                lines.dedup_by(|one, other| std::ptr::eq(*one, *other));
                lines
            }
            _ => vec![line],
        }
    }
}

/// How strongly a line explains an exit.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Kind {
    /// A log line with one of [`MINOR_LEVELS`], or the exception that it reports.
    Minor,
    Plain,
    /// A line with one of [`ERROR_WORDS`], or the message of a Python traceback.
    Error,
    /// A failed Go test, with its last message.
    GoTest,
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
        let lowercase = line.to_lowercase();
        match line {
            _ if line.starts_with("panic: ") || line.starts_with("fatal error: ") => Kind::GoPanic,
            _ if line.starts_with("--- FAIL: ") => Kind::GoTest,
            _ if line.starts_with("Exception in thread \"main\"") => Kind::MainException,
            _ if level.is_some_and(|it| MINOR_LEVELS.contains(&it)) => Kind::Minor,
            _ if ERROR_WORDS.iter().any(|word| lowercase.contains(word)) => Kind::Error,
            _ => Kind::Plain,
        }
    }
}

fn is_rust_panic(line: &str) -> bool {
    line.starts_with("thread '") && line.contains(" panicked at ")
}

/// The last lines of stdout or stderr.
#[derive(Clone, Debug, Default)]
struct Stream {
    lines: VecDeque<Line>,
    /// The first lines that dropped out of `lines` although they decide the exit status.
    fatal: Vec<Line>,
    /// The best frame of the Python traceback that is being read, which precedes its message.
    traceback: Option<Frame>,
    /// Whether the next indented line is the source statement of `traceback`.
    awaits_statement: bool,
    /// The last message of the running Go test. With `-v`, it precedes the test's result.
    test_message: Option<String>,
}

/// A line of output, with the time at which it was printed.
#[derive(Clone, Debug)]
struct Line {
    at: Time,
    text: String,
    kind: Kind,
    /// The innermost application frame of the line's stack trace, or else its innermost frame. It
    /// distinguishes errors that have no message, such as two failed assertions.
    frame: Option<Frame>,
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
    fn last(&self) -> Option<&Line> {
        self.lines.iter().rfind(|it| it.kind > Kind::Minor)
    }

    fn push(&mut self, at: Time, line: &str) {
        let line = without_colors(&line.chars().take(CHARS_MAX).collect::<String>());
        let (text, is_indented) = (line.trim(), line.starts_with([' ', '\t']));
        // Skip the note about `RUST_BACKTRACE`, which ends every Rust panic and identifies nothing.
        if text.is_empty()
            || text.starts_with("note: run with")
            || self.continues_error(text)
            || is_indented && self.take_detail(text)
        {
            return;
        }
        let mut line = Line {
            at,
            text: text.into(),
            kind: Kind::of(text),
            frame: self.traceback.take(),
        };
        let starts_with_exception = text
            .split([' ', ':'])
            .next()
            .is_some_and(|it| it.contains('.') && it.ends_with("Exception"));
        let previous = self.lines.back().filter(|it| it.at == at).map(|it| it.kind);
        match line.kind {
            Kind::Minor | Kind::Plain if is_indented => return,
            Kind::GoTest => {
                line.text = text["--- ".len()..]
                    .split(" (")
                    .next()
                    .unwrap_or(text)
                    .into();
                line.text
                    .extend(self.test_message.iter().map(|it| format!(" at {it}")));
            }
            _ if line.frame.is_some() => line.kind = Kind::Error,
            // A logger prints its exception in the same write.
            Kind::Error if previous == Some(Kind::Minor) && starts_with_exception => {
                line.kind = Kind::Minor
            }
            _ if text.starts_with("=== RUN") => self.test_message = None,
            _ => {}
        }
        if self.lines.len() == LINES_MAX {
            let is_kept = |it: &Line| it.kind >= Kind::GoTest && self.fatal.len() < LINES_MAX;
            let dropped = self.lines.pop_front().filter(is_kept);
            self.fatal.extend(dropped);
        }
        self.lines.push_back(line);
    }

    /// Consumes a line if it continues a panic or is the cause of a Java exception, and returns
    /// whether it did.
    fn continues_error(&mut self, text: &str) -> bool {
        match self.lines.back_mut() {
            Some(line) if is_rust_panic(&line.text) && line.text.ends_with(':') => {
                line.text.extend([" ", text.trim_end_matches(':')]);
                true
            }
            Some(line) if text.starts_with("Caused by: ") && line.kind != Kind::Plain => {
                line.text = text.into();
                // The wrapper's frame remains only if the cause has no application frame.
                line.frame.iter_mut().for_each(|it| it.is_own = false);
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
        } else if let (Some(frame), Some(line)) = (Frame::of_jvm(text), self.lines.back_mut()) {
            // A Rust panic already names its source line.
            if !is_rust_panic(&line.text) {
                line.add_frame(frame);
            }
        } else if location.contains(".go:") && !location.contains(['/', ' ']) {
            match self.lines.back_mut().filter(|it| it.kind == Kind::GoTest) {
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

#[cfg(test)]
mod tests;
