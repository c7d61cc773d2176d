//! Attaches Python's debugger. `attach_pdb.py` runs in a new thread of the process, so the run is
//! unchanged until the stop. Virtual time is frozen while the debugger waits for a command.

use super::command::Stdin;
use super::console::{Console, Message};
use super::target::Target;
use super::tool::{Next, Tool, failed};
use std::io;
use zabsim_simulator::debugger::StoppedRun;
use zabsim_simulator::debugger::programs::{Channel, Inspector, Language};
use zabsim_types::{Error, error};

/// The byte with which `attach_pdb.py` reports that the user has quit.
const QUIT: u8 = 0;

/// The tool that attaches pdb.
pub(super) struct Pdb {
    target: Target,
    console: Console,
    /// The debugger's input and output, or `None` before the first stop.
    channels: Option<(Stdin, Channel)>,
    /// Whether the debugger has prompted for a command. If it ends before that, the exit code is 1.
    has_prompted: bool,
}

/// The result of one exchange with the debugger.
enum Progress {
    /// The debugger has new input or buffer space, so the host must run again ([`Target::step`]).
    NeedsStep,
    /// The debugger does not wait for a command.
    Running,
    /// The debugger has ended with this exit code.
    Ended(u8),
}

impl Pdb {
    pub(super) fn new(target: Target, console: Console) -> Pdb {
        Pdb {
            target,
            console,
            channels: None,
            has_prompted: false,
        }
    }

    /// Prints the debugger's output, and passes it a command if it waits for one.
    fn exchange(&mut self, mut inspector: Inspector<'_>) -> io::Result<Progress> {
        let (stdin, output) = self.channels.as_mut().expect("the debugger is attached");
        let (mut bytes, is_closed) = inspector.read(*output)?;
        let has_quit = bytes.pop_if(|byte| *byte == QUIT).is_some();
        let has_read = !bytes.is_empty();
        if has_read {
            self.console.send(Message::Stdout(bytes));
        }
        if has_quit || is_closed {
            return Ok(Progress::Ended(u8::from(!self.has_prompted)));
        }
        let has_supplied = stdin.supply(&mut inspector, &self.console)?;
        self.has_prompted |= has_supplied;
        Ok(match has_read || has_supplied {
            true => Progress::NeedsStep,
            false => Progress::Running,
        })
    }
}

impl Tool for Pdb {
    fn attach(&mut self, run: &mut dyn StoppedRun) -> Result<Next, Error> {
        let process = (self.target).process(run, "Python process", |process| {
            process.language == Language::Python
        })?;
        let started =
            (self.target.inspect(run)?).run_python(process.pid, include_str!("attach_pdb.py"));
        let [input, output] = started.map_err(|error| {
            error!("cannot start pdb in process {}: {error}", process.pid)
                .hint("pdb needs a dynamically linked CPython that has finished starting")
        })?;
        self.channels = Some((Stdin::new(input), output));
        self.target.step(run);
        self.resume(run)
    }

    fn resume(&mut self, run: &mut dyn StoppedRun) -> Result<Next, Error> {
        while let Some(inspector) = self.target.try_inspect(run) {
            match self
                .exchange(inspector)
                .map_err(failed("communicate with pdb"))?
            {
                Progress::NeedsStep => self.target.step(run),
                Progress::Running => return Ok(Next::after_next_event(run)),
                Progress::Ended(code) => return Ok(Next::Exit(code)),
            }
        }
        let (host, now) = (&self.target.host, run.now());
        (self.console).remark(format!("note: the program of {host} ended at about {now}"));
        Ok(Next::Exit(0))
    }
}
