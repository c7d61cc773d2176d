//! The interface of the *tools* that examine a run, such as gdb or a stack dump, and helpers for
//! external debuggers. A *stop* is a virtual time at which the simulator passes control to the
//! tool.

use std::io;
use std::process::{Child, Command, Stdio};
use zabsim_simulator::debugger::StoppedRun;
use zabsim_types::{Error, Time, error};

/// The action that follows a stop, as the tool decides.
pub(super) enum Next {
    /// The run continues, and stops again at this time.
    StopAt(Time),
    /// The run is abandoned, and the command exits with this code.
    Exit(u8),
}

impl Next {
    /// Continues the run until the time of its next event.
    pub(super) fn after_next_event(run: &dyn StoppedRun) -> Next {
        Next::StopAt(run.next_event_at().unwrap_or(Time(u64::MAX)))
    }
}

/// A way to examine a run. Virtual time is frozen while a method blocks.
pub(super) trait Tool: Send {
    /// Handles the first stop.
    fn attach(&mut self, run: &mut dyn StoppedRun) -> Result<Next, Error>;

    /// Handles a stop that the tool has requested with [`Next::StopAt`].
    fn resume(&mut self, _run: &mut dyn StoppedRun) -> Result<Next, Error> {
        Ok(Next::Exit(0))
    }

    /// Returns the exit code after the run has reached its end with the tool still attached.
    fn finish(&mut self) -> Result<u8, Error> {
        Ok(0)
    }
}

/// Checks that the debugger `name` can be started. `package` names the software that provides it.
pub(super) fn require(name: &str, version_flag: &str, package: &str) -> Result<(), Error> {
    let mut command = Command::new(name);
    command.arg(version_flag).stdin(Stdio::null());
    command.output().map(drop).map_err(|error| {
        error!("cannot start {name}: {error}")
            .hint(format!("install {package}, and add it to PATH"))
    })
}

/// Waits for a debugger to exit, and returns its exit code.
pub(super) fn wait_for_exit(debugger: &mut Child) -> Result<u8, Error> {
    let status = debugger.wait().map_err(failed("wait for the debugger"))?;
    Ok(status.code().map_or(1, |code| code as u8))
}

/// Returns a function that describes an I/O error as a failure to do `action`.
pub(super) fn failed(action: &str) -> impl Fn(io::Error) -> String + '_ {
    move |error| format!("cannot {action}: {error}")
}
