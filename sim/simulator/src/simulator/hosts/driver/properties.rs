//! Records the programs' output for the properties that are checked after the run: printed lines,
//! SDK assertions, operation histories and poll results. All but the printed lines come from
//! *tapped* files, whose writes the simulator receives as output streams. This module also starts
//! the *check commands*, which are programs that verify the final state.

use crate::environment::external::ProgramEnd;
use crate::environment::host_event::HostEvent;
use crate::simulator::Simulator;
use crate::simulator::hosts::programs::{Phase, START_TIMEOUT_US, Tap, Unit, log_streams};
use crate::spec::{Expectation, ProgramKind, Readiness};
use zabsim_machine::internal::HostId;
use zabsim_properties::LINE_IDLE_US;
use zabsim_properties::assertions::is_setup_complete;
use zabsim_types::Time;

/// Maximum total number of lines of assertions, operations and poll results from one copy of a
/// program.
const TAPPED_LINES_MAX: usize = 500_000;
/// Maximum total size of those lines, in bytes.
const TAPPED_BYTES_MAX: usize = 64 << 20;

/// Whether the program is a check command.
fn is_check(unit: &Unit) -> bool {
    unit.options.kind == Some(ProgramKind::Check)
}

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

impl Simulator {
    /// Handles a program's exit. Its unfinished lines count as complete, unless a `restart` fault
    /// was stopping the program.
    pub(super) fn flush_output_and_exit(&mut self, host: HostId, end: ProgramEnd) {
        if !matches!(self.unit(host).phase, Phase::Stopping(_)) {
            for (stream, written_at, bytes) in self.unit(host).line_buffers.take_unfinished() {
                self.warn_of_unfinished_claim(host, written_at, &String::from_utf8_lossy(&bytes));
                self.program_prints(host, stream, &bytes);
            }
        }
        self.program_exited(host, end);
    }

    /// Records the unfinished lines at the end of the run, and warns if expected output is missing.
    pub(super) fn finish_output(&mut self, host: HostId) {
        let now = self.now;
        self.record_unfinished_lines(host, |written_at| now.since(written_at) < LINE_IDLE_US);
        let options = self.unit(host).options.clone();
        let name = self.hosts().names[host].clone();
        let unit = self.unit(host);
        let forbids_line = |expectation| matches!(expectation, &Expectation::NeverPrints(_));
        if unit.has_process()
            && unit.line_buffers.is_unused()
            && options.expectations.iter().any(forbids_line)
        {
            let reason = "`never_prints` cannot see output that is not flushed";
            self.warn(host, format!("{name} printed nothing; {reason}"));
        }
        for (stream, path) in log_streams(&options) {
            if !self.unit(host).line_buffers.was_written(stream) {
                self.warn(host, format!("wrote nothing to its log file {path}"));
            }
        }
    }

    /// Records the unfinished lines of a program that is being stopped. Given the time of a line's
    /// last write, `may_continue` returns whether the program might have continued that line.
    pub(super) fn record_unfinished_lines(
        &mut self,
        host: HostId,
        may_continue: impl Fn(Time) -> bool,
    ) {
        self.record_omitted_lines(host);
        for (stream, written_at, bytes) in self.unit(host).line_buffers.take_unfinished() {
            let text = String::from_utf8_lossy(&bytes).into_owned();
            let is_cut = may_continue(written_at);
            let event = match Tap::of(stream, &self.unit(host).options) {
                Some(Tap::Assertions) if is_cut => HostEvent::CutAssertion(text),
                Some(Tap::Assertions) => HostEvent::Assertion(text),
                Some(Tap::History) => HostEvent::Operation(text),
                Some(Tap::Poll(_) | Tap::Health) => continue,
                None => {
                    self.warn_of_unfinished_claim(host, written_at, &text);
                    HostEvent::UnfinishedLine { text, is_cut }
                }
            };
            self.report(host, event);
        }
    }

    /// Warns if an unfinished line would have claimed a resource. Such a claim was not checked,
    /// because a claim starts only when its line is complete.
    fn warn_of_unfinished_claim(&mut self, host: HostId, written_at: Time, line: &str) {
        if self.now.since(written_at) >= LINE_IDLE_US && self.unit(host).claims.starts_claim(line) {
            self.warn(
                host,
                "a claim was not checked, because its line has no newline".into(),
            );
        }
    }

    /// Counts a write to a tapped file, and returns whether it is within the limits. If not, halts
    /// the run.
    pub(super) fn admit_tapped_text(&mut self, host: HostId, text: &[u8]) -> bool {
        let (lines, bytes) = &mut self.unit(host).tapped;
        *bytes += text.len();
        let all_lines = *lines + memchr::memchr_iter(b'\n', text).count().max(1);
        let is_within = all_lines <= TAPPED_LINES_MAX && *bytes <= TAPPED_BYTES_MAX;
        if !is_within {
            let reason = format!(
                "its assertions, history and polls exceed the limit of {} MiB or \
                 {TAPPED_LINES_MAX} lines",
                TAPPED_BYTES_MAX >> 20
            );
            self.report_limitation(host, reason);
        }
        is_within
    }

    /// Records a line of SDK output or of a poll result, or a write to the history.
    pub(super) fn record_tapped_text(&mut self, host: HostId, tap: Tap, bytes: &[u8]) {
        let unit = self.unit(host);
        unit.tapped.0 += 1;
        let line = String::from_utf8_lossy(bytes)
            .trim_end_matches(['\n', '\r'])
            .to_string();
        match tap {
            Tap::Assertions => {
                let is_awaited =
                    unit.phase == Phase::Running && unit.options.ready == Some(Readiness::Sdk);
                let is_ready = is_awaited && !unit.is_ready && is_setup_complete(&line);
                self.report(host, HostEvent::Assertion(line));
                if is_ready {
                    self.on_program_ready(host);
                }
            }
            Tap::History => self.report(host, HostEvent::Operation(decode_history(bytes))),
            Tap::Health if line != zabsim_programs::END_OF_PROBE => unit.health_output = line,
            Tap::Health if unit.phase == Phase::Running => self.on_program_ready(host),
            Tap::Health => {}
            Tap::Poll(claim) => {
                for event in unit.claims.read_polled(claim, &line) {
                    self.report(host, event);
                }
            }
        }
    }

    /// Starts the check commands, and returns the time by which all of them must have finished.
    pub(crate) fn start_checks(&mut self) -> Time {
        let (now, mut timeout_us) = (self.now, 0);
        if self.has_running_checks() {
            for host in self.program_hosts() {
                let unit = self.unit(host);
                if is_check(unit) {
                    unit.phase = Phase::Backoff(now);
                    timeout_us =
                        timeout_us.max(unit.options.start_timeout_us.unwrap_or(START_TIMEOUT_US));
                    self.schedule_host(host);
                }
            }
        }
        now.plus(timeout_us)
    }

    /// Whether a check command is running or will run.
    pub(crate) fn has_running_checks(&self) -> bool {
        let mut units = self.hosts.iter().flat_map(|hosts| &hosts.programs.units);
        self.has_live_programs() && units.any(|unit| is_check(unit) && unit.phase != Phase::Exited)
    }
}
