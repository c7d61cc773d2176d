//! Passes the programs' output to `programs/output.rs` line by line, because a line's reports can
//! make its program ready or halt the run.

use super::Driver;
use crate::hosts::programs::{STDERR, Tap};
use zabsim_engine::environment::external::ProgramEnd;
use zabsim_machine::{HostId, supervisor};

impl Driver<'_> {
    /// Handles a write to an output stream.
    pub(super) fn program_writes(&mut self, host: HostId, stream: u32, bytes: &[u8]) {
        let tap = Tap::of(stream, &self.instance(host).options);
        let is_tapped = tap.is_some();
        // The results of health checks are not kept, so they need no limit.
        if tap.is_some_and(|it| it != Tap::Health)
            && let Some(limitation) = self.instance(host).count_tapped_text(bytes)
        {
            return self.report(host, limitation);
        }
        // The first line may continue an earlier write, and the last one may be unfinished.
        let after = |newline: Option<usize>| newline.map_or(0, |at| at + 1);
        let (lines, last) = bytes.split_at(after(memchr::memrchr(b'\n', bytes)));
        let (first, mut lines) = lines.split_at(after(memchr::memchr(b'\n', lines)));
        self.buffer_output(host, stream, first);
        let filter = &self.instance(host).output_filter;
        if let Some(mut text) = filter.as_ordinary(lines).filter(|_| !is_tapped) {
            while !text.is_empty() {
                let filter = &mut self.instance(host).output_filter;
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
        if bytes.is_empty() || self.simulator.control.limitation().is_some() {
            return;
        }
        let now = self.simulator.now;
        if let Some(line) = self.instance(host).assemble_line(now, stream, bytes) {
            let reports = self.hosts().read_line(now, host, stream, line);
            self.report_all(host, reports);
        }
    }

    /// Handles a program's exit. Its unfinished lines count as complete, unless a `restart` fault
    /// was stopping the program.
    pub(super) fn flush_output_and_exit(&mut self, host: HostId, end: ProgramEnd) {
        let now = self.simulator.now;
        if !self.hosts().supervised(host).is_stopping() {
            for (stream, written_at, line) in self.instance(host).line_buffers.take_unfinished() {
                let (idle_us, text) = (now.since(written_at), String::from_utf8_lossy(&line));
                let mut reports =
                    Vec::from_iter(self.instance(host).check_unfinished_claim(idle_us, &text));
                reports.extend(self.hosts().read_line(now, host, stream, line));
                self.report_all(host, reports);
            }
        }
        if !self.hosts().supervised(host).is_stopping() && self.finish_init_container(host, &end) {
            self.handle_gateway_inputs(host);
            return self.launch_supervised(host);
        }
        if end == ProgramEnd::Exited(0) {
            self.instance(host).end_deadlock();
        }
        self.supervise(supervisor::Input::Exited(
            host - self.simulator.servers.len(),
            end,
        ));
    }
}
