//! Assembles a program's writes into lines, matches them, and reports those that matter. That
//! includes the SDK assertions, operations and poll results in its tapped files (`taps.rs`).

use super::taps::log_streams;
use super::{Instance, Report, Tap};
use crate::hosts::Hosts;
use crate::spec::{Expectation, Readiness};
use zabsim_engine::environment::external::ProgramEvent;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::faults::aimed::Site;
use zabsim_engine::spec::WarningKind;
use zabsim_engine::spec::lines::{is_progress_report, plain_line, without_escapes};
use zabsim_machine::HostId;
use zabsim_properties::assertions::is_setup_complete;
use zabsim_properties::{LINE_IDLE_US, sanitizers};
use zabsim_types::Time;

/// The number of a program's standard error stream.
pub(crate) const STDERR: u32 = 2;

/// A longer line is matched in pieces of about this many bytes.
const LINE_BYTES_MAX: usize = 4 << 20;

/// The number of bytes that consecutive pieces share, so that no short match is split.
const OVERLAP_BYTES: usize = 1 << 10;

/// Maximum total number of lines of assertions, operations and poll results from one copy of a
/// program.
const TAPPED_LINES_MAX: usize = 500_000;

/// Maximum total size of those lines, in bytes.
const TAPPED_BYTES_MAX: usize = 64 << 20;

/// Decodes UTF-8. Invalid bytes are decoded as Latin-1 instead of being replaced, so that different
/// values stay different.
fn decode_history(bytes: &[u8]) -> String {
    let mut text = String::new();
    for chunk in bytes.utf8_chunks() {
        text += chunk.valid();
        text.extend(chunk.invalid().iter().copied().map(char::from));
    }
    text
}

/// Whether `bytes` can be decoded without waiting for the rest of a UTF-8 character. Text with an
/// invalid byte can, because it is decoded as Latin-1.
fn ends_with_whole_character(bytes: &[u8]) -> bool {
    !str::from_utf8(bytes).is_err_and(|error| error.error_len().is_none())
}

/// The event for a printed line.
fn printed(is_error: bool, line: String) -> ProgramEvent {
    match is_error {
        true => ProgramEvent::PrintsError(line),
        false => ProgramEvent::Prints(line),
    }
}

impl Instance {
    /// Adds a part of a write, and returns the line that it completes, if any. `bytes` has no
    /// newline, except possibly at its end.
    pub(crate) fn assemble_line(
        &mut self,
        now: Time,
        stream: u32,
        bytes: &[u8],
    ) -> Option<Vec<u8>> {
        let tap = Tap::of(stream, &self.options);
        let is_complete: fn(&[u8]) -> bool = match tap {
            // Do not wait for a newline, because a history entry needs the time of its own write.
            Some(Tap::History) => ends_with_whole_character,
            Some(_) => |bytes| bytes.ends_with(b"\n"),
            None => |bytes| bytes.ends_with(b"\n") || bytes.len() > LINE_BYTES_MAX,
        };
        let text = self.line_buffers.append(now, stream, bytes, is_complete)?;
        if tap.is_none() && !text.ends_with(b"\n") {
            let overlap = &text[text.len() - OVERLAP_BYTES..];
            self.line_buffers.append(now, stream, overlap, is_complete);
        }
        Some(text)
    }

    /// Matches a line against the patterns that claim a resource, and reports it unless the filter
    /// omits it. If the program `is_starting`, the line can also signal readiness.
    pub(crate) fn read_line(
        &mut self,
        now: Time,
        stream: u32,
        bytes: Vec<u8>,
        is_starting: bool,
    ) -> Vec<Report> {
        if let Some(tap) = Tap::of(stream, &self.options) {
            let mut reports = self.read_tapped_text(tap, &bytes, is_starting);
            reports.insert(0, Report::Line(bytes));
            return reports;
        }
        let (is_error, line) = (stream == STDERR, String::from_utf8_lossy(&bytes));
        let line = line.trim_end_matches(['\n', '\r']);
        let is_own = is_error || !is_progress_report(line);
        let claims = if is_own {
            self.claims.read(line)
        } else {
            Vec::new()
        };
        let ready_line = self.ready_line.as_ref().filter(|_| is_starting && is_own);
        let is_ready = ready_line.is_some_and(|pattern| pattern.is_match(&plain_line(line)));
        let tool_failure = sanitizers::limitation(&without_escapes(line));
        let has_effect = is_ready || !claims.is_empty() || tool_failure.is_some();
        if !self.output_filter.admits(now, is_error, line, has_effect) {
            return Vec::new();
        }
        let event = printed(is_error, line.to_owned());
        let mut reports = vec![Report::Line(bytes), event.into()];
        for event in claims {
            let site = match &event {
                ProgramEvent::Claims { what, .. } => Some(Site::of_claim(what)),
                _ => None,
            };
            reports.push(event.into());
            reports.extend(site.map(Report::Site));
        }
        reports.extend(is_ready.then_some(Report::Ready));
        if let Some(reason) = tool_failure {
            reports.push(Report::Limitation(reason));
        } else if self.output_filter.is_exhausted() {
            let reason = "its claims and expectations match more than 64 MiB or 500000 lines";
            reports.push(Report::Limitation(reason.into()));
        }
        reports
    }

    /// Reads a line of SDK output or of a probe's result, or a write to the history.
    fn read_tapped_text(&mut self, tap: Tap, bytes: &[u8], is_starting: bool) -> Vec<Report> {
        self.tapped.0 += usize::from(tap != Tap::Health);
        let line = String::from_utf8_lossy(bytes)
            .trim_end_matches(['\n', '\r'])
            .to_string();
        match tap {
            Tap::Assertions => {
                let is_ready = is_starting
                    && self.options.ready == Some(Readiness::Sdk)
                    && is_setup_complete(&line);
                let mut reports = vec![HostEvent::Assertion(line).into()];
                reports.extend(is_ready.then_some(Report::Ready));
                reports
            }
            Tap::History => vec![HostEvent::Operation(decode_history(bytes)).into()],
            Tap::Health => Vec::from_iter(self.health.read(&line)),
            Tap::Poll(claim) => {
                let events = self.claims.read_polled(claim, &line);
                events.into_iter().map(Report::from).collect()
            }
        }
    }

    /// Counts a write to a tapped file, and returns a limitation if it exceeds a limit.
    pub(crate) fn count_tapped_text(&mut self, text: &[u8]) -> Option<Report> {
        let (lines, bytes) = &mut self.tapped;
        *bytes += text.len();
        let all_lines = *lines + memchr::memchr_iter(b'\n', text).count().max(1);
        let is_within = all_lines <= TAPPED_LINES_MAX && *bytes <= TAPPED_BYTES_MAX;
        (!is_within).then(|| {
            Report::Limitation(format!(
                "its assertions, history and polls exceed the limit of {} MiB or \
                 {TAPPED_LINES_MAX} lines",
                TAPPED_BYTES_MAX >> 20
            ))
        })
    }

    /// Reports how many lines were omitted since the program started, and the last of its lines.
    pub(crate) fn take_omitted_lines(&mut self) -> Vec<Report> {
        let mut reports = Vec::new();
        let (lines, last) = self.output_filter.take_omitted();
        if lines > 0 || !last.is_empty() {
            let note = format!(
                "{} printed {lines} more lines, which were matched but not kept; its last {} \
                 lines follow",
                self.name,
                last.len()
            );
            reports.push(Report::Note(note));
        }
        for (is_error, line) in last {
            reports.push(printed(is_error, line).into());
        }
        reports
    }

    /// Reports the unfinished lines of a program that is being stopped. Given the time of a line's
    /// last write, `may_continue` returns whether the program might have continued that line.
    pub(crate) fn take_unfinished_lines(
        &mut self,
        now: Time,
        may_continue: impl Fn(Time) -> bool,
    ) -> Vec<Report> {
        let mut reports = self.take_omitted_lines();
        for (stream, written_at, bytes) in self.line_buffers.take_unfinished() {
            let text = String::from_utf8_lossy(&bytes).into_owned();
            let is_cut = may_continue(written_at);
            let event = match Tap::of(stream, &self.options) {
                Some(Tap::Assertions) if is_cut => HostEvent::CutAssertion(text),
                Some(Tap::Assertions) => HostEvent::Assertion(text),
                Some(Tap::History) => HostEvent::Operation(text),
                Some(Tap::Poll(_) | Tap::Health) => continue,
                None => {
                    reports.extend(self.check_unfinished_claim(now.since(written_at), &text));
                    HostEvent::UnfinishedLine { text, is_cut }
                }
            };
            reports.push(event.into());
        }
        reports
    }

    /// Warns if a line that has been unfinished for `idle_us` would have claimed a resource. Such a
    /// claim was not checked, because a claim starts only when its line is complete.
    pub(crate) fn check_unfinished_claim(&self, idle_us: u64, line: &str) -> Option<Report> {
        let warning = "a claim was not checked, because its line has no newline";
        (idle_us >= LINE_IDLE_US && self.claims.starts_claim(line))
            .then(|| Report::Warning(WarningKind::UnfinishedClaim, warning.into()))
    }

    /// Reports the unfinished lines at the end of the run, and warns if expected output is missing.
    pub(crate) fn finish_output(&mut self, now: Time, has_process: bool) -> Vec<Report> {
        let mut reports = self.take_unfinished_lines(now, |at| now.since(at) < LINE_IDLE_US);
        let (name, options) = (&self.name, &self.options);
        let forbids_line = |expectation| matches!(expectation, &Expectation::NeverPrints(_));
        if has_process
            && self.line_buffers.is_unused()
            && options.expectations.iter().any(forbids_line)
        {
            let reason = "`never_prints` cannot see output that is not flushed";
            reports.push(Report::Warning(
                WarningKind::Silence,
                format!("{name} printed nothing; {reason}"),
            ));
        }
        for (stream, path) in log_streams(options) {
            if !self.line_buffers.was_written(stream) {
                reports.push(Report::Warning(
                    WarningKind::Silence,
                    format!("wrote nothing to its log file {path}"),
                ));
            }
        }
        reports
    }
}

impl Hosts {
    /// Calls [`Instance::read_line`] for the program on `host`.
    pub(crate) fn read_line(
        &mut self,
        now: Time,
        host: HostId,
        stream: u32,
        bytes: Vec<u8>,
    ) -> Vec<Report> {
        let is_starting = self.supervised(host).is_starting();
        self.instance(host)
            .read_line(now, stream, bytes, is_starting)
    }
}
