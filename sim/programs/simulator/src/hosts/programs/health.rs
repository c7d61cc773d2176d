//! Reads the results of a program's health check, and keeps the output of its last failure.

use super::Report;
use std::collections::VecDeque;
use zabsim_programs::{END_OF_FAILED_CHECK, END_OF_PROBE};

/// The number of last lines that are kept of a failure. They are whole, so that secrets in them
/// can be masked.
const LINES_MAX: usize = 3;

/// The output of one copy's health check.
#[derive(Default)]
pub(crate) struct HealthReader {
    /// The last lines of the result that is being read.
    lines: VecDeque<String>,
    last_failure: String,
}

impl HealthReader {
    /// Reads a line, and returns the result that it completes, if any.
    pub(super) fn read(&mut self, line: &str) -> Option<Report> {
        match line {
            END_OF_PROBE => return Some(Report::Ready),
            END_OF_FAILED_CHECK => {
                self.last_failure = Vec::from_iter(self.lines.drain(..)).join(" ");
                return Some(Report::CheckFailed);
            }
            _ if line.trim().is_empty() => {}
            _ => self.lines.push_back(line.into()),
        }
        if self.lines.len() > LINES_MAX {
            self.lines.pop_front();
        }
        None
    }

    /// Returns the end of the last failure's output, on one line.
    pub(crate) fn last_failure(&self) -> String {
        self.last_failure.clone()
    }
}
