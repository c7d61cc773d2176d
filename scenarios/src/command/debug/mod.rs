//! `zabsim debug`: executes a saved run up to a virtual time, and examines its hosts there.

#[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod hosted;

use super::Output;
use super::cargo_test::{CargoFailure, absolute};
use super::saved_run::{Execution, SavedRun};
use std::ffi::OsString;
use std::path::PathBuf;
use zabsim_format::format::time_span_us;
use zabsim_runner::run::shell_word;
use zabsim_types::{Error, Time, error};

const AFTER_HELP: &str = "\
Examples:
  zabsim debug saved
  zabsim debug saved --at 12.5s --host db-1 -- psql -c 'select * from jobs'
  zabsim debug saved --at 12s --host worker-2 --pdb
  zabsim debug saved --host s1 --gdb -- -batch -ex 'thread apply all bt'

Exits with the exit code of COMMAND or of the debugger, with 2 for invalid usage, and with 4 if the
saved run does not reproduce.";

#[derive(clap::Args)]
#[command(after_help = AFTER_HELP, group = clap::ArgGroup::new("tool"))]
pub(super) struct Arguments {
    /// Debug this saved run (run.json or its directory)
    run: PathBuf,
    /// Stop at this virtual time, as in 12.5s [default: just before the violation, or the end]
    #[arg(long, value_name = "TIME", value_parser = time_span_us)]
    at: Option<u64>,
    /// Debug this real server or copy of a program, as in s1 or worker-2 [default: the only host,
    /// or all hosts for --stacks]
    #[arg(long, value_name = "NAME")]
    host: Option<String>,
    /// Print the stacks of all threads. This is the default
    #[arg(long, group = "tool", conflicts_with_all = ["command", "pid"])]
    stacks: bool,
    /// Attach gdb
    #[arg(long, group = "tool")]
    gdb: bool,
    /// Attach jdb to a JVM
    #[arg(long, group = "tool")]
    jdb: bool,
    /// Wait for a Java debugger, such as an IDE, on this port of 127.0.0.1. Use 0 for any port
    #[arg(long, group = "tool", value_name = "PORT", conflicts_with = "command")]
    jdwp: Option<u16>,
    /// Attach pdb to CPython 3.9 or newer
    #[arg(long, group = "tool", conflicts_with = "command")]
    pdb: bool,
    /// Attach to this process of the host, as --stacks numbers them [default: the first that suits
    /// the debugger]
    #[arg(long, value_name = "N", requires = "tool")]
    pid: Option<i32>,
    /// Run this command inside the host. With --gdb or --jdb, pass these arguments to the debugger
    #[arg(last = true)]
    command: Vec<OsString>,
}

/// Runs `zabsim debug`, and returns the exit code.
pub(super) fn debug(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let mut saved = SavedRun::read(&arguments.run, Execution::ALLOWED)?;
    saved.warn_of_real_writes(output);
    if saved.is_from_test() && saved.report.inputs.is_some() {
        if let Some(failure) = CargoFailure::open(&saved.file, output)? {
            let (scenario, directory) = failure.scenario(&saved.report.trace_hash)?;
            saved.set_scenario(scenario);
            // Cargo runs a test in its package's directory, and the programs' paths may rely on that.
            saved.file = absolute(&saved.file)?.into();
            std::env::set_current_dir(directory)
                .map_err(|error| error!("{}: {error}", directory.display()))?;
        }
        saved.require_scenario()?;
    }
    if !saved.scenario.has_processes() {
        let run = shell_word(&arguments.run);
        return Err(error!(
            "{} has no processes to debug, because it ran no program and no real server",
            arguments.run.display()
        )
        .hint(format!(
            "examine built-in servers with `zabsim explain {run}` or `zabsim report {run}`"
        )));
    }
    let end = Time::from_ms(saved.report.virtual_ms);
    if let Some(at) = arguments.at.map(Time).filter(|at| *at > end) {
        return Err(error!("--at {at} is after the end of the run")
            .hint(format!("choose a time up to {end}")));
    }
    #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
    return hosted::debug(&saved, arguments, output);
    #[cfg(not(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu")))]
    {
        let _ = output;
        Err(
            error!("programs and real servers require x86-64 Linux with glibc")
                .hint("debug the run on the machine that saved it"),
        )
    }
}
