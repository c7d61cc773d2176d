//! Collects a real server's output across restarts. The output is not part of the run's trace,
//! because it contains machine-specific paths and would change the trace hash.

use std::io::Write;
use zabsim_engine::spec::lines::without_escapes;
use zabsim_properties::{Failure, Instance, Observed, sanitizers};
use zabsim_types::Time;
use zabsim_types::stack_traces::{caused_by, frame_text, is_jvm_exception};

/// Maximum number of output bytes kept per server.
const LOG_BYTES_MAX: usize = 16 << 20;

/// The output of one server, and the last message that it printed.
#[derive(Debug, Default)]
pub(crate) struct ServerOutput {
    /// The output, with each line prefixed by its virtual time.
    log: Vec<u8>,
    /// The last line that was not part of a stack trace. It may explain an exit.
    line: String,
    /// The time and text of the Java exception that accompanied the last message, if any.
    cause: Option<(Time, String)>,
    /// The lines of the first reports of a sanitizer, each with its time.
    report: Vec<(Time, String)>,
    selector: sanitizers::Selector,
}

/// An exception counts as the cause of a message for at most this many microseconds.
const CAUSE_AGE_US_MAX: u64 = 100_000;

impl ServerOutput {
    /// Adds a line to the log, and updates the last message or its cause.
    pub(crate) fn append(&mut self, now: Time, line: &[u8]) {
        let line = String::from_utf8_lossy(line);
        if self.log.len() < LOG_BYTES_MAX {
            let _ = writeln!(self.log, "{now} {}", line.trim_end());
            if self.log.len() >= LOG_BYTES_MAX {
                let _ = writeln!(
                    self.log,
                    "no more than {} MiB are kept",
                    LOG_BYTES_MAX >> 20
                );
            }
        }
        let plain = without_escapes(line.trim_end());
        if self.selector.keeps(&plain) {
            self.report.push((now, plain.into_owned()));
        }
        let line = line.trim();
        if let Some(cause) = caused_by(line) {
            self.cause = Some((now, cause.to_string()));
        } else if is_jvm_exception(line) && !self.line.is_empty() {
            self.cause = Some((now, line.to_string()));
        } else if !line.is_empty() && frame_text(line).is_none() && !line.starts_with("... ") {
            self.line = line.to_string();
            self.cause
                .take_if(|(at, _)| at.plus(CAUSE_AGE_US_MAX) < now);
        }
    }

    /// Clears the last message at a restart, because it cannot explain the next exit.
    pub(crate) fn restart(&mut self) {
        (self.line, self.cause) = (String::new(), None);
    }

    /// Returns the last message and its cause, as a possible reason for an exit.
    pub(crate) fn last(&self) -> String {
        match &self.cause {
            Some((_, cause)) => format!("{}, because of {cause}", self.line),
            None => self.line.clone(),
        }
    }

    /// The first bug that a sanitizer has reported in the server `name`, if any.
    pub(crate) fn sanitizer_failure(&self, name: &str) -> Option<Failure> {
        let mut run = Observed::default();
        run.instances
            .push(Instance::new(name.into(), "server".into()));
        let lines = self.report.iter();
        run.output = lines
            .map(|(at, line)| run.line(*at, 0, line.clone()))
            .collect();
        sanitizers::check(&run)?.failures.pop()
    }

    pub(crate) fn take_log(&mut self) -> Vec<u8> {
        std::mem::take(&mut self.log)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_cause_of_a_stack_trace_is_reported() {
        let mut output = ServerOutput::default();
        let lines = [
            "java.lang.RuntimeException: Unable to run quorum server",
            "\tat org.apache.zookeeper.server.quorum.QuorumPeer.run(QuorumPeer.java:1509)",
            "Caused by: java.io.IOException: Unsupported Txn with type=%d13",
            "\t... 4 more",
            "",
        ];
        for line in lines {
            output.append(Time::ZERO, line.as_bytes());
        }
        let expected = "java.lang.RuntimeException: Unable to run quorum server, because of java.io.IOException: Unsupported Txn with type=%d13";
        assert_eq!(output.last(), expected);
    }

    #[test]
    fn a_recent_exception_explains_the_next_message() {
        let mut output = ServerOutput::default();
        output.append(Time::ZERO, b"Unexpected exception");
        output.append(Time::ZERO, b"java.lang.IllegalStateException: out of order");
        output.append(Time(1), b"Exiting JVM");
        let expected = "Exiting JVM, because of java.lang.IllegalStateException: out of order";
        assert_eq!(output.last(), expected);
        output.append(Time(1_000_000), b"Exiting JVM");
        assert_eq!(output.last(), "Exiting JVM");
        output.append(Time(2_000_000), b"Error: of a program in Rust");
        assert_eq!(output.last(), "Error: of a program in Rust");
    }

    #[test]
    fn the_log_spans_restarts_and_is_bounded() {
        let mut output = ServerOutput::default();
        output.append(Time(1_500_000), b"first\n");
        output.restart();
        assert_eq!(output.last(), "");
        for _ in 0..3 {
            output.append(Time(2_000_000), &vec![b'x'; LOG_BYTES_MAX / 2]);
        }
        let log = output.take_log();
        assert!(log.starts_with(b"1.500s first\n2.000s xx"));
        assert!(log.ends_with(b"x\nno more than 16 MiB are kept\n"));
        assert!(log.len() < LOG_BYTES_MAX + 100);
    }
}
