//! The stdout and stderr of a command. All text is sanitized, because it may quote user input.
//!
//! A command cannot observe that a stream is a closed pipe, as in `zabsim check … | head`. It
//! therefore finishes its work, writes its files and exits with its usual code.

use std::fmt;
use std::io::{self, Write};
use zabsim_campaign::stop::Stop;
use zabsim_types::visible::{shown, visible_json};
use zabsim_types::{Error, error};

/// The output streams of a command: the process's own, or a test's buffers.
pub struct Output<'a> {
    /// Receives the command's results (stdout).
    pub out: &'a mut dyn Write,
    /// Receives errors, progress and remarks (stderr).
    pub err: &'a mut dyn Write,
    /// The first error from writing to `out`, such as a full disk. A broken pipe does not count.
    pub(super) write_error: Option<std::io::Error>,
    /// Whether this process is the `zabsim` binary, which may spawn itself as a worker and install
    /// signal handlers. False if a library user or a test calls the command.
    pub(super) is_binary: bool,
    /// The command as a user types it, such as `zabsim bugs hunt`.
    pub(super) command: String,
}

impl<'a> Output<'a> {
    /// Creates an output that writes results to `out` and diagnostics to `err`.
    pub fn new(out: &'a mut dyn Write, err: &'a mut dyn Write) -> Output<'a> {
        Output {
            out,
            err,
            write_error: None,
            is_binary: false,
            command: "zabsim".to_string(),
        }
    }

    /// Returns the stop flag for a long-running command. Signals set it only in the `zabsim`
    /// binary.
    pub(super) fn stop(&self) -> Result<Stop, Error> {
        match self.is_binary {
            true => Stop::on_signals(),
            false => Ok(Stop::default()),
        }
    }

    /// Like [`Self::stop`], for a command that needs worker processes. Fails in a library.
    pub(super) fn stop_for_workers(&self) -> Result<Stop, Error> {
        match self.is_binary {
            true => Stop::on_signals(),
            false => Err(error!(
                "this command starts worker processes, so it cannot be called as a library"
            )
            .hint("run the `zabsim` executable")),
        }
    }

    /// Prints text with terminal control sequences and CI workflow commands neutralized.
    pub(super) fn print(&mut self, text: &str) {
        self.write_bytes(shown(text).as_bytes());
    }

    /// Prints a line of JSON with invisible characters escaped.
    pub(super) fn print_json(&mut self, json: &str) {
        self.write_bytes((visible_json(json) + "\n").as_bytes());
    }

    /// Writes bytes without sanitizing them, which is safe only if stdout is not a terminal.
    pub(super) fn write_bytes(&mut self, bytes: &[u8]) {
        if let Err(error) = self.out.write_all(bytes).and_then(|()| self.out.flush())
            && error.kind() != io::ErrorKind::BrokenPipe
        {
            self.write_error.get_or_insert(error);
        }
    }

    /// Returns a writer for progress messages, which it sanitizes with [`shown()`].
    pub(super) fn log(&mut self) -> Log<'_> {
        Log(&mut *self.err)
    }

    /// Prints an error. If it has no hint, adds one that points to the command's help.
    pub(super) fn error(&mut self, error: impl Into<Error>) {
        let Error { message, hint, .. } = error.into();
        let hint = hint.unwrap_or_else(|| format!("see `{} --help`", self.command));
        self.progress(&format!(
            "error: {}\nhint: {}",
            message.trim_end(),
            hint.trim_end()
        ));
    }

    /// Prints a problem that does not stop the command.
    pub(super) fn warning(&mut self, text: &str) {
        self.progress(&format!("warning: {text}"));
    }

    /// Prints information that requires no action.
    pub(super) fn note(&mut self, text: &str) {
        self.progress(&format!("note: {text}"));
    }

    /// Prints a line to stderr without a prefix.
    pub(super) fn progress(&mut self, text: &str) {
        let _ = writeln!(self.log(), "{text}");
    }
}

/// A writer that neutralizes terminal control sequences and CI workflow commands.
pub(super) struct Log<'a>(&'a mut dyn Write);

impl Write for Log<'_> {
    fn write(&mut self, text: &[u8]) -> io::Result<usize> {
        let shown = shown(&String::from_utf8_lossy(text));
        // There is no other stream on which to report a failure.
        let _ = self.0.write_all(shown.as_bytes());
        Ok(text.len())
    }

    /// Formats the whole message first, because the sanitizer must see where each line starts.
    fn write_fmt(&mut self, text: fmt::Arguments<'_>) -> io::Result<()> {
        self.write_all(text.to_string().as_bytes())
    }

    fn flush(&mut self) -> io::Result<()> {
        let _ = self.0.flush();
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A user-supplied name cannot inject a CI workflow command, even if it is formatted in pieces.
    #[test]
    fn remarks_cannot_inject_ci_commands() {
        let mut err = Vec::new();
        let name = "a\n::error::b\u{1b}[31m";
        writeln!(Log(&mut err), "{name}: run {}", 3).expect("writing to a Vec cannot fail");
        let text = String::from_utf8(err).expect("valid UTF-8");
        assert_eq!(text, "a\n∷error::b␛[31m: run 3\n");
    }
}
