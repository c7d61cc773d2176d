//! Assembles the programs' writes into lines, matches them, and records those that matter.

use crate::environment::external::{ExternalInput, ProgramEvent};
use crate::faults::aimed::Site;
use crate::simulator::Simulator;
use crate::simulator::hosts::programs::Tap;
use crate::spec::programs::without_escapes;
use zabsim_machine::internal::HostId;
use zabsim_properties::internal::sanitizers;

/// The number of a program's standard error stream.
const STDERR: u32 = 2;

/// A longer line is matched in pieces of about this many bytes.
const LINE_BYTES_MAX: usize = 4 << 20;
/// The number of bytes that consecutive pieces share, so that no short match is split.
const OVERLAP_BYTES: usize = 1 << 10;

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

impl Simulator {
    /// Handles a write to an output stream.
    pub(super) fn program_writes(&mut self, host: HostId, stream: u32, bytes: &[u8]) {
        let is_tapped = Tap::of(stream, &self.unit(host).options).is_some();
        if is_tapped && !self.admit_tapped_text(host, bytes) {
            return;
        }
        // The first line may continue an earlier write, and the last one may be unfinished.
        let after = |newline: Option<usize>| newline.map_or(0, |at| at + 1);
        let (lines, last) = bytes.split_at(after(memchr::memrchr(b'\n', bytes)));
        let (first, mut lines) = lines.split_at(after(memchr::memchr(b'\n', lines)));
        self.buffer_output(host, stream, first);
        let filter = &self.unit(host).output_filter;
        if let Some(mut text) = filter.as_ordinary(lines).filter(|_| !is_tapped) {
            while !text.is_empty() {
                let filter = &mut self.unit(host).output_filter;
                let rest = filter.omit_unmatched(stream == STDERR, text);
                let (matched, rest) = rest.split_at(after(rest.find('\n')));
                self.buffer_output(host, stream, matched.as_bytes());
                text = rest;
            }
            lines = &[];
        }
        for piece in lines.split_inclusive(|byte| *byte == b'\n').chain([last]) {
            self.buffer_output(host, stream, piece);
        }
    }

    /// Handles a part of a write. `bytes` has no newline, except possibly at its end.
    fn buffer_output(&mut self, host: HostId, stream: u32, bytes: &[u8]) {
        if bytes.is_empty() || self.control.limitation().is_some() {
            return;
        }
        let (now, unit) = (self.now, self.unit(host));
        let tap = Tap::of(stream, &unit.options);
        let is_complete: fn(&[u8]) -> bool = match tap {
            // Do not wait for a newline, because a history entry needs the time of its own write.
            Some(Tap::History) => ends_with_whole_character,
            Some(_) => |bytes| bytes.ends_with(b"\n"),
            None => |bytes| bytes.ends_with(b"\n") || bytes.len() > LINE_BYTES_MAX,
        };
        let Some(text) = unit.line_buffers.append(now, stream, bytes, is_complete) else {
            return;
        };
        if tap.is_none() && !text.ends_with(b"\n") {
            let overlap = &text[text.len() - OVERLAP_BYTES..];
            unit.line_buffers.append(now, stream, overlap, is_complete);
        }
        self.program_prints(host, stream, &text);
    }

    /// Handles a line of output: matches it against the patterns that claim a resource or signal
    /// readiness, and records it unless the filter omits it. Text from a tapped file (see
    /// `properties.rs`) is passed to `record_tapped_text` instead.
    pub(super) fn program_prints(&mut self, host: HostId, stream: u32, bytes: &[u8]) {
        let unit = self.unit(host);
        if let Some(tap) = Tap::of(stream, &unit.options) {
            self.observe_line_landmark(host, bytes);
            return self.record_tapped_text(host, tap, bytes);
        }
        let (now, is_error, unit) = (self.now, stream == STDERR, self.unit(host));
        let line = String::from_utf8_lossy(bytes);
        let line = line.trim_end_matches(['\n', '\r']);
        let (claims, is_ready) = (unit.claims.read(line), unit.is_ready_line(line));
        let tool_failure = sanitizers::limitation(&without_escapes(line));
        let has_effect = is_ready || !claims.is_empty() || tool_failure.is_some();
        if !unit.output_filter.admits(now, is_error, line, has_effect) {
            return;
        }
        let is_exhausted = unit.output_filter.is_exhausted();
        self.observe_line_landmark(host, bytes);
        for event in std::iter::once(printed(is_error, line.to_owned())).chain(claims) {
            let site = match &event {
                ProgramEvent::Claims { what, .. } => Some(Site::of_claim(what)),
                _ => None,
            };
            self.report(host, event);
            self.at_site(host, site, |_| ());
        }
        if is_ready {
            self.on_program_ready(host);
        }
        if let Some(reason) = tool_failure {
            self.report_limitation(host, reason);
        } else if is_exhausted {
            let reason = "its claims and expectations match more than 64 MiB or 500000 lines";
            self.report_limitation(host, reason.into());
        }
    }

    /// Records how many lines were omitted since the program started, and the last of its lines.
    pub(super) fn record_omitted_lines(&mut self, host: HostId) {
        let (lines, last) = self.unit(host).output_filter.take_omitted();
        if lines > 0 || !last.is_empty() {
            let note = format!(
                "{} printed {lines} more lines, which were matched but not kept; its last {} \
                 lines follow",
                self.hosts().names[host],
                last.len()
            );
            self.submit_input(ExternalInput::Note(note));
        }
        for (is_error, line) in last {
            self.report(host, printed(is_error, line));
        }
    }
}
