//! Gives the debugging tools (see `tool.rs`) access to the terminal. A tool runs on the
//! simulation's thread, but the thread of the `zabsim debug` command owns stdout and stderr. A tool
//! therefore sends its output to that thread.

use crate::command::Output;
use std::io::{self, BufRead, IsTerminal, Write};
use std::sync::mpsc::{self, Receiver, Sender};
use std::time::Duration;
use zabsim_types::visible::expand_tabs;

/// Output of a tool.
pub(super) enum Message {
    /// Text for stdout.
    Text(String),
    /// A line for stderr.
    Remark(String),
    /// Bytes that a process in a host wrote to its stdout.
    Stdout(Vec<u8>),
    /// Bytes that a process in a host wrote to its stderr.
    Stderr(Vec<u8>),
}

/// A message, and a sender that is dropped once the message is printed.
type Envelope = (Message, Sender<()>);

/// A tool's handle to the terminal.
#[derive(Clone)]
pub(super) struct Console {
    messages: Sender<Envelope>,
    /// Whether this process is the `zabsim` binary, which may read stdin and handle signals.
    pub(super) is_binary: bool,
}

impl Console {
    /// Returns the handle, and the receiver to pass to [`forward`].
    pub(super) fn new(is_binary: bool) -> (Console, Receiver<Envelope>) {
        let (messages, receiver) = mpsc::channel();
        (
            Console {
                messages,
                is_binary,
            },
            receiver,
        )
    }

    /// Prints a message and waits until it is written, so that it precedes a debugger's output.
    pub(super) fn send(&self, message: Message) {
        let (sender, printed) = mpsc::channel();
        if self.messages.send((message, sender)).is_ok() {
            let _ = printed.recv();
        }
    }

    /// Prints `text` to stdout.
    pub(super) fn print(&self, text: String) {
        self.send(Message::Text(text));
    }

    /// Prints `line` to stderr.
    pub(super) fn remark(&self, line: String) {
        self.send(Message::Remark(line));
    }

    /// Starts reading stdin. The receiver gets each line, and disconnects at the end of the input.
    pub(super) fn read_lines(&self) -> Receiver<Vec<u8>> {
        let (sender, lines) = mpsc::sync_channel(0);
        if self.is_binary {
            std::thread::spawn(move || {
                let mut line = Vec::new();
                while let Ok(1..) = io::stdin().lock().read_until(b'\n', &mut line)
                    && sender.send(std::mem::take(&mut line)).is_ok()
                {}
            });
        }
        lines
    }
}

/// Prints the tools' messages until `is_finished` returns true.
///
/// Everything that reaches a terminal is sanitized. A redirected stdout gets a process's bytes
/// unchanged, so that `-- cat FILE > copy` works.
pub(super) fn forward(
    messages: &Receiver<Envelope>,
    output: &mut Output<'_>,
    is_finished: impl Fn() -> bool,
) {
    let is_redirected = output.is_binary && !io::stdout().is_terminal();
    while !is_finished() {
        let Ok((message, _printed)) = messages.recv_timeout(Duration::from_millis(10)) else {
            continue;
        };
        match message {
            Message::Text(text) => output.print(&text),
            Message::Remark(line) => output.progress(&line),
            Message::Stdout(bytes) if is_redirected => output.write_bytes(&bytes),
            Message::Stdout(bytes) => output.print(&text_of(&bytes)),
            Message::Stderr(bytes) => _ = write!(output.log(), "{}", text_of(&bytes)),
        }
    }
}

/// Decodes a process's output for a terminal.
fn text_of(bytes: &[u8]) -> String {
    expand_tabs(&String::from_utf8_lossy(bytes))
}
