//! Finds the error in the last lines that a failed program printed, so that different crashes of
//! one program get different fingerprints while the same crash gets the same one in every seed.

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

    /// The normalized error of a program that ended at `end`. It is empty if the program printed no
    /// candidate line.
    ///
    /// The error consists of the last line that names an error and the last line of the same
    /// stream. Recent lines are preferred to older ones, and within each age range stderr is
    /// preferred to stdout. If no line names an error, the error is the last recent line, or else
    /// the last line of stderr.
    pub fn error(&self, end: Time) -> String {
        let streams = [&self.stderr, &self.stdout];
        let find_error = |window_us| {
            streams.iter().find_map(|stream| {
                let lines = stream.recent(end, window_us);
                let at = lines.iter().rposition(|line| names_error(line))?;
                Some(match &lines[at..] {
                    [error, .., last] => format!("{error} | {last}"),
                    _ => lines[at].clone(),
                })
            })
        };
        find_error(RECENT_WINDOW_US)
            .or_else(|| find_error(SHUTDOWN_WINDOW_US))
            .or_else(|| {
                streams
                    .iter()
                    .find_map(|stream| stream.recent(end, RECENT_WINDOW_US).pop())
            })
            .or_else(|| self.stderr.lines.back().map(Line::normalized))
            .unwrap_or_default()
    }
}

/// The last lines of stdout or stderr.
#[derive(Clone, Debug, Default)]
struct Stream {
    lines: VecDeque<Line>,
    /// The innermost frame of the Python traceback that is being read. Python prints the traceback
    /// before the error message.
    traceback: Option<String>,
}

/// A line of output, with the time at which it was printed.
#[derive(Clone, Debug)]
struct Line {
    at: Time,
    text: String,
    /// The innermost stack frame, if the line has a stack trace. It distinguishes errors that have
    /// no message, such as two failed assertions.
    frame: Option<String>,
}

impl Line {
    fn normalized(&self) -> String {
        match &self.frame {
            Some(frame) => normalized(&format!("{} @ {frame}", self.text)),
            None => normalized(&self.text),
        }
    }
}

impl Stream {
    fn push(&mut self, at: Time, line: &str) {
        let text: String = line.trim().chars().take(CHARS_MAX).collect();
        // Skip the note about `RUST_BACKTRACE`, which ends every Rust panic and identifies nothing.
        if text.is_empty() || text.starts_with("note: run with") {
            return;
        }
        if line.starts_with([' ', '\t']) && (self.take_frame(&text) || !names_error(&text)) {
            return;
        }
        if self.lines.len() == LINES_MAX {
            self.lines.pop_front();
        }
        let frame = self.traceback.take();
        self.lines.push_back(Line { at, text, frame });
    }

    /// Consumes an indented line if it is part of a stack trace, and returns whether it was.
    fn take_frame(&mut self, text: &str) -> bool {
        if text.starts_with("File \"") {
            let function = text.rsplit_once(", in ").map_or("", |(_, name)| name);
            self.traceback = Some(function.to_owned());
        } else if let Some(frame) = &mut self.traceback {
            // Python prints the source statement below each frame. Keep only the statement's first
            // line. A colon in `frame` shows that this line is already there.
            if !frame.contains(':') {
                *frame = format!("{frame}: {text}");
            }
        } else if let Some(frame) = text.strip_prefix("at ") {
            // The JVM and Node.js print the innermost frame first.
            if let Some(line) = self.lines.back_mut() {
                line.frame.get_or_insert_with(|| frame.to_owned());
            }
        } else {
            // Go's frames start with a path, and Rust's with an index.
            let index = text.split_once(": ").map(|(index, _)| index.parse::<u32>());
            return text.starts_with('/') || matches!(index, Some(Ok(_)));
        }
        true
    }

    /// The normalized lines that are at most `window_us` old at `end`.
    fn recent(&self, end: Time, window_us: u64) -> Vec<String> {
        let recent = self
            .lines
            .iter()
            .filter(|line| line.at.plus(window_us) >= end);
        recent.map(Line::normalized).collect()
    }
}

fn names_error(line: &str) -> bool {
    let line = line.to_lowercase();
    ERROR_WORDS.iter().any(|word| line.contains(word))
}

/// The line without colors, directories, numbers, times and IDs.
fn normalized(line: &str) -> String {
    // Remove the ANSI escape sequences, each of which ends at its first letter.
    let mut parts = line.split("\x1b[");
    let mut plain = parts.next().unwrap_or_default().to_owned();
    for part in parts {
        let text = part.split_once(|c: char| c.is_ascii_alphabetic());
        plain.push_str(text.map_or("", |(_, text)| text));
    }
    let is_token = |c: char| c.is_alphanumeric() || "-_/".contains(c);
    let mut out = String::new();
    for piece in plain.split_inclusive(|c| !is_token(c)) {
        let (token, delimiter) = piece.split_at(piece.trim_end_matches(|c| !is_token(c)).len());
        // Keep only the last component of a path. A period ends a token, so `/home/a/.venv/b`
        // counts as two paths.
        let token = match token.starts_with('/') {
            true => token.rsplit('/').next().unwrap_or(token),
            false => token,
        };
        // Keep a name such as `Utf8Error`, although it contains a digit.
        let is_type_name = token.starts_with(char::is_uppercase)
            && token.chars().all(char::is_alphanumeric)
            && token.contains(char::is_lowercase);
        match token.contains(|c: char| c.is_ascii_digit()) && !is_type_name {
            true => out.push('#'),
            false => out.push_str(token),
        }
        out.push_str(delimiter);
    }
    out.split_whitespace().collect::<Vec<_>>().join(" ")
}

/// The name of a program or client without its trailing number: `app` for `app-2`, `client` for
/// `client 3`.
pub fn without_copy_number(name: &str) -> &str {
    let stem = name.trim_end_matches(|c: char| c.is_ascii_digit());
    match stem.len() < name.len() {
        true => stem.strip_suffix(['-', ' ']).unwrap_or(stem),
        false => name,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn error(stderr: &str) -> String {
        let mut output = LastOutput::default();
        for line in stderr.lines() {
            output.stderr(Time::ZERO, line);
        }
        output.error(Time::ZERO)
    }

    #[test]
    fn the_error_is_found_in_the_stack_traces_of_common_languages() {
        for (stderr, expected) in [
            (
                "Traceback (most recent call last):\n  File \"a.py\", line 3, in f\n    x[k]\n    ~^^^\nKeyError: 'owner'",
                "KeyError: 'owner' @ f: x[k]",
            ),
            (
                "Exception in thread \"main\" java.io.IOException: full\n\tat A.main(A.java:3)",
                "Exception in thread \"main\" java.io.IOException: full @ A.main(A.java:#)",
            ),
            (
                "thread 'main' panicked at a.rs:3:5:\nno owner\nnote: run with `RUST_BACKTRACE=1`",
                "thread 'main' panicked at a.rs:#:#: | no owner",
            ),
            (
                "panic: no owner\n\ngoroutine 1 [running]:\nmain.main()\n\t/src/a.go:5",
                "panic: no owner | main.main()",
            ),
            ("starting\nno owner", "no owner"),
            ("", ""),
        ] {
            assert_eq!(error(stderr), expected);
        }
    }

    #[test]
    fn what_varies_between_seeds_is_removed() {
        assert_eq!(
            error("12:00:01 \x1b[31mUtf8Error\x1b[0m: session 0x1a at /tmp/a1/lock-0007"),
            error("9:13:59 Utf8Error: session 0x2ffb at /var/b/lock-0012")
        );
        assert_ne!(error("Utf8Error"), error("Base64Error"));
    }

    #[test]
    fn an_old_warning_does_not_hide_a_recent_error_on_stdout() {
        let mut output = LastOutput::default();
        output.stderr(Time::ZERO, "deprecated option");
        output.stdout(Time::from_ms(5_000), "FATAL no owner");
        assert_eq!(output.error(Time::from_ms(5_000)), "FATAL no owner");
        assert_eq!(output.error(Time::from_ms(16_000)), "deprecated option");
    }
}
