//! Finds the reason in the last lines that a failed program printed, so that different crashes of
//! one program get different fingerprints while the same crash gets the same one in every seed.

mod stream;

use super::normalization::normalized;
use crate::Time;
use stream::{Kind, Line, Stream};

/// The maximum age of a *recent* line, measured at the program's end. Recent lines are searched for
/// the error first.
const RECENT_WINDOW_US: u64 = 1_000_000;

/// The maximum age of a line that is searched if no recent line names an error. A program may take
/// this long to shut down after it has printed its error.
const SHUTDOWN_WINDOW_US: u64 = 10_000_000;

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
        let lines = self
            .select(end)
            .into_iter()
            .map(|line| line.text.clone() + &line.details);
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
                Kind::Test => 4,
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
            Kind::Test => all.filter(|it| it.kind == Kind::Test).collect(),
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

#[cfg(test)]
mod tests;
