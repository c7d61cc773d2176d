//! Attaches gdb to a native process of a host. The run stays frozen until gdb first continues the
//! process. After that, the simulator waits for the process whenever gdb has stopped it.

use super::console::Console;
use super::target::Target;
use super::tool::{Next, Tool, failed, require, wait_for_exit};
use std::ffi::OsString;
use std::fs;
use std::path::Path;
use std::process::{Child, Command};
use std::time::Duration;
use zabsim_runner::run::shell_word;
use zabsim_simulator::debugger::StoppedRun;
use zabsim_simulator::debugger::programs::{Process, SHIM_FILE_NAME, shim};
use zabsim_types::Error;

/// The interval at which zabsim checks whether gdb has exited, in microseconds of virtual time.
const CHECK_INTERVAL_US: u64 = 10_000;

/// The executables that usually only start the program of interest.
const SHELLS: [&str; 3] = ["sh", "bash", "dash"];

/// The tool that attaches gdb.
pub(super) struct Gdb {
    target: Target,
    /// The user's arguments for gdb.
    arguments: Vec<OsString>,
    /// Whether zabsim may install a signal handler.
    handles_signals: bool,
    /// Holds a copy of the shim for gdb, and the marker file that gdb creates once it has attached.
    directory: tempfile::TempDir,
    /// The gdb process, or `None` before the first stop.
    child: Option<Child>,
}

impl Gdb {
    pub(super) fn new(
        target: Target,
        arguments: Vec<OsString>,
        console: &Console,
    ) -> Result<Gdb, Error> {
        require("gdb", "--version", "gdb")?;
        let directory = tempfile::tempdir().map_err(failed("create a temporary directory"))?;
        let copy = directory.path().join(SHIM_FILE_NAME);
        fs::write(copy, shim()).map_err(failed("write a temporary file"))?;
        Ok(Gdb {
            target,
            arguments,
            handles_signals: console.is_binary,
            directory,
            child: None,
        })
    }

    /// Returns the command that attaches gdb to `process`, and then creates the file `attached`.
    fn command(&self, process: &Process, attached: &Path) -> Command {
        let directory = self.directory.path();
        let mut gdb = Command::new("gdb");
        // The shim uses these signals to intercept system calls, `rdtsc` and `cpuid`.
        gdb.args(["-q", "-iex", "handle SIGSYS SIGSEGV nostop noprint pass"]);
        gdb.args(["-iex", "set print thread-events off"]);
        // libthread_db would report the simulated thread IDs, which Linux does not know.
        gdb.args(["-iex", "set libthread-db-search-path /dev/null"]);
        // The path from which the process loaded the shim is valid only inside that process. Make
        // gdb find the copy with the same file name instead.
        gdb.args([
            "-iex",
            &format!("set solib-search-path {}", directory.display()),
        ]);
        gdb.args(["-p", &process.native_id.to_string()]);
        // If the shim loaded the executable, gdb finds only the dynamic linker's symbols by itself.
        // Add the symbols of the shim and of the executable.
        if let Some((bias, start)) = process.load_bias.zip(process.shim_address) {
            let shim = directory.join(SHIM_FILE_NAME);
            for (file, offset) in [(&shim, start), (&process.executable, bias)] {
                let add = format!("add-symbol-file {} -o {offset:#x}", shell_word(file));
                gdb.args(["-ex", &format!("with confirm off -- {add}")]);
            }
        }
        gdb.args(["-ex", &format!("shell : > {}", shell_word(attached))]);
        gdb.args(&self.arguments);
        gdb
    }

    /// Returns gdb's exit code, or `None` if it is still running.
    fn exit_code(&mut self) -> Result<Option<u8>, Error> {
        let child = self.child.as_mut().expect("gdb has started");
        let status = child.try_wait().map_err(failed("wait for gdb"))?;
        status.map(|_| wait_for_exit(child)).transpose()
    }
}

/// Whether a tracer such as gdb has attached to a process and lets it run. `native_id` is the
/// process ID on the real machine, not the simulated one.
fn is_traced_and_running(native_id: i32) -> bool {
    let status = fs::read_to_string(format!("/proc/{native_id}/status")).unwrap_or_default();
    !status.contains("\nTracerPid:\t0\n") && !status.contains("\nState:\tt")
}

impl Tool for Gdb {
    fn attach(&mut self, run: &mut dyn StoppedRun) -> Result<Next, Error> {
        // Skip shells, unless the user selected a process or the host has only shells.
        let is_shell = |process: &Process| SHELLS.iter().any(|it| process.executable.ends_with(it));
        let takes_any = self.target.has_pid() || self.target.processes(run)?.iter().all(is_shell);
        let process = (self.target).process(run, "process", |it| takes_any || !is_shell(it))?;
        let allowed = self.target.inspect(run)?.allow_tracing(process.pid);
        allowed.map_err(failed("let gdb attach"))?;
        // Ctrl-C must interrupt the program under gdb, and not end zabsim.
        if self.handles_signals {
            let ignored =
                signal_hook::flag::register(signal_hook::consts::SIGINT, std::sync::Arc::default());
            ignored.map_err(failed("handle Ctrl-C"))?;
        }
        let attached = self.directory.path().join("attached");
        let started = self.command(&process, &attached).spawn();
        self.child = Some(started.map_err(failed("start gdb"))?);
        // Keep the run frozen until gdb has attached and continued the process.
        while !(attached.exists() && is_traced_and_running(process.native_id)) {
            if let Some(code) = self.exit_code()? {
                return Ok(Next::Exit(code));
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        self.resume(run)
    }

    fn resume(&mut self, run: &mut dyn StoppedRun) -> Result<Next, Error> {
        let next = Next::StopAt(run.now().plus(CHECK_INTERVAL_US));
        Ok(self.exit_code()?.map_or(next, Next::Exit))
    }

    fn finish(&mut self) -> Result<u8, Error> {
        self.child.as_mut().map_or(Ok(0), wait_for_exit)
    }
}
