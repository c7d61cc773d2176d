//! Runs a user's command inside a host, and connects it to zabsim's stdin, stdout and stderr.
//!
//! The whole simulation advances while the command waits for a timer or for another host, and is
//! frozen while the command waits for stdin.

use super::console::{Console, Message};
use super::target::Target;
use super::tool::{Next, Tool, failed};
use std::ffi::OsString;
use std::io;
use std::sync::mpsc::{Receiver, TryRecvError};
use zabsim_simulator::debugger::StoppedRun;
use zabsim_simulator::debugger::programs::{Channel, Demand, Inspector};
use zabsim_types::Error;

/// Passes zabsim's stdin to a [`Channel`] into the host. It passes one line at a time, and only
/// when the program waits for input.
pub(super) struct Stdin {
    /// The channel, or `None` once it is closed.
    channel: Option<Channel>,
    /// The lines of stdin, or `None` until the program first asks for one.
    lines: Option<Receiver<Vec<u8>>>,
}

impl Stdin {
    pub(super) fn new(channel: Channel) -> Stdin {
        let (channel, lines) = (Some(channel), None);
        Stdin { channel, lines }
    }

    /// Passes the next line or the end of the input to the program, and returns whether it passed
    /// either. If a thread of the program waits only for this channel, blocks until the user enters
    /// a line.
    pub(super) fn supply(
        &mut self,
        inspector: &mut Inspector<'_>,
        console: &Console,
    ) -> io::Result<bool> {
        let Some(channel) = self.channel else {
            return Ok(false);
        };
        let demand = inspector.demand(channel)?;
        if demand == Demand::None {
            return Ok(false);
        }
        let lines = self.lines.get_or_insert_with(|| console.read_lines());
        let line = match demand {
            Demand::Blocked => lines.recv().or(Err(TryRecvError::Disconnected)),
            _ => lines.try_recv(),
        };
        match line {
            Ok(line) => inspector.write(channel, &line)?,
            Err(TryRecvError::Empty) => return Ok(false),
            Err(TryRecvError::Disconnected) => {
                self.channel = None;
                inspector.close(channel)?;
            }
        }
        Ok(true)
    }
}

/// The tool that runs a command.
pub(super) struct Command {
    target: Target,
    /// The executable and its arguments.
    words: Vec<OsString>,
    console: Console,
}

impl Command {
    pub(super) fn new(target: Target, words: Vec<OsString>, console: Console) -> Command {
        Command {
            target,
            words,
            console,
        }
    }
}

impl Tool for Command {
    fn attach(&mut self, run: &mut dyn StoppedRun) -> Result<Next, Error> {
        let Command {
            target,
            words,
            console,
        } = self;
        // Fail with a helpful error if the host is not running.
        target.processes(run)?;
        let words: Vec<&[u8]> = words.iter().map(|word| word.as_encoded_bytes()).collect();
        let spawned = target.inspect(run)?.spawn(&words);
        let spawned = spawned.map_err(failed("start the command"))?;
        let (start, mut stdin) = (run.now(), Stdin::new(spawned.stdin));
        // Relays the command's input and output. Returns the exit code if the command has exited,
        // and whether the host must run again (`Target::step`) to react.
        let mut exchange = |mut inspector: Inspector<'_>| -> io::Result<(Option<u8>, bool)> {
            let (status, has_exited) = inspector.read(spawned.status)?;
            let (out, err) = (
                inspector.read(spawned.stdout)?.0,
                inspector.read(spawned.stderr)?.0,
            );
            // Reading may have unblocked a command that filled a pipe.
            let has_read = !out.is_empty() || !err.is_empty();
            if has_read {
                console.send(Message::Stdout(out));
                console.send(Message::Stderr(err));
            }
            if has_exited || !status.is_empty() {
                let code = String::from_utf8_lossy(&status).trim().parse();
                return Ok((Some(code.unwrap_or(u8::MAX)), false));
            }
            Ok((None, has_read || stdin.supply(&mut inspector, console)?))
        };
        let code = target.wait_for(run, "the command to exit", |target, run| {
            loop {
                match exchange(target.inspect(run)?).map_err(failed("run the command"))? {
                    (None, true) => target.step(run),
                    (code, _) => return Ok(code),
                }
            }
        })?;
        if run.now() > start {
            let end = run.now();
            console.remark(format!("note: the command ran until {end} of virtual time"));
        }
        Ok(Next::Exit(code))
    }
}
