//! Debugs a saved run that has *hosts*, the simulated machines of programs and real servers.
//!
//! The run is executed twice. The *stop* is the virtual time that the user wants to examine. The
//! first execution, the *survey*, verifies that the whole run reproduces, and records the trace
//! hash at the stop. The second execution must reach the stop with the same hash. It then passes
//! control to a *tool*, such as gdb or a stack dump, and is discarded afterward.

mod command;
mod console;
mod gdb;
mod java_agent;
mod java_bridge;
mod pdb;
mod survey;
mod target;
mod tool;

use super::Arguments;
use crate::command::Output;
use crate::command::saved_run::{Rerun, SavedRun};
use console::Console;
use std::sync::{Arc, Mutex, PoisonError};
use survey::{Stop, Survey};
use target::Target;
use tool::{Next, Tool};
use zabsim_runner::host_files::dump_stacks;
use zabsim_runner::run::{commands, shell_word};
use zabsim_simulator::RunContext;
use zabsim_simulator::debugger::{Debugger, HostState, HostVariable, StoppedRun};
use zabsim_types::run::Verdict;
use zabsim_types::{Error, Time, error};

/// Examines `saved` with the tool that `arguments` select, and returns the exit code.
pub(super) fn debug(
    saved: &SavedRun,
    arguments: &Arguments,
    output: &mut Output<'_>,
) -> Result<u8, Error> {
    let scenario = saved.pinned_scenario();
    if let Some(note) = scenario.plan.relocation.note() {
        output.note(&note);
    }
    scenario.check_resolved(commands::resolve)?;
    let is_java = arguments.jdb || arguments.jdwp.is_some();
    let is_for_one_host =
        is_java || arguments.gdb || arguments.pdb || !arguments.command.is_empty();
    let host = target::select_host(&saved.scenario, arguments.host.as_deref(), is_for_one_host)?;
    let target = host.clone().map(|host| Target::new(host, arguments.pid));
    let (console, messages) = Console::new(output.is_binary);
    let tool = select_tool(arguments, target.clone(), console.clone())?;

    let stop = match survey::survey(saved, arguments.at.map(Time), host.as_deref())? {
        Survey::Reproduced(stop) => stop,
        Survey::Diverged(reason) => return Ok(report_divergence(arguments, &reason, output)),
    };
    let variable = match &target {
        Some(target) if is_java => Some(java_agent::variable(target, &stop.processes)),
        _ => None,
    };
    // A JUnit host already loads the agent, and even an additional variable can change its run.
    let variable = variable.filter(|agent| {
        let mut programs = scenario.programs.iter();
        !programs.any(|it| it.names().contains(&agent.host) && it.run.contains(&agent.value))
    });
    let session = Arc::new(Mutex::new(Session {
        tool,
        console,
        stop,
        host,
        has_agent: variable.is_some(),
        state: State::Approaching,
    }));
    let rerun = std::thread::scope(|scope| {
        let execution = scope.spawn(|| execute(saved, &session, variable));
        console::forward(&messages, output, || execution.is_finished());
        execution.join()
    });
    let rerun = rerun.unwrap_or_else(|panic| std::panic::resume_unwind(panic));

    let mut session = session.lock().unwrap_or_else(PoisonError::into_inner);
    match std::mem::replace(&mut session.state, State::Diverged) {
        State::Ended(result) => result,
        State::Approaching | State::Diverged => {
            let reason = format!("two executions differed before {}", session.stop.at);
            Ok(report_divergence(arguments, &reason, output))
        }
        State::Attached => {
            output.note(&describe_end(&rerun));
            session.tool.finish()
        }
    }
}

/// Creates the tool that the arguments select. `target` is `None` only for the stacks of all hosts.
fn select_tool(
    arguments: &Arguments,
    target: Option<Target>,
    console: Console,
) -> Result<Box<dyn Tool>, Error> {
    let words = arguments.command.clone();
    Ok(match target {
        Some(target) if arguments.gdb => Box::new(gdb::Gdb::new(target, words, &console)?),
        Some(target) if arguments.jdb || arguments.jdwp.is_some() => {
            let (port, jdb) = (arguments.jdwp.unwrap_or(0), arguments.jdb.then_some(words));
            Box::new(java_bridge::Bridge::new(target, port, jdb, console)?)
        }
        Some(target) if arguments.pdb => Box::new(pdb::Pdb::new(target, console)),
        Some(target) if !words.is_empty() => {
            Box::new(command::Command::new(target, words, console))
        }
        target => Box::new(Stacks { target, console }),
    })
}

/// The tool that prints the stacks of one host, or of all hosts if `target` is `None`.
struct Stacks {
    target: Option<Target>,
    console: Console,
}

impl Tool for Stacks {
    fn attach(&mut self, run: &mut dyn StoppedRun) -> Result<Next, Error> {
        if let Some(target) = &mut self.target {
            // Fail with a helpful error if the host is not running.
            target.processes(run)?;
        }
        let only = self.target.as_ref().map(|target| target.host.as_str());
        self.console.print(dump_stacks(run, only));
        Ok(Next::Exit(0))
    }
}

/// The state of the second execution. The run's thread and the command's thread share it.
struct Session {
    tool: Box<dyn Tool>,
    console: Console,
    /// The first stop, as the survey observed it.
    stop: Stop,
    /// The selected host, or `None` for all hosts.
    host: Option<String>,
    /// Whether the JVMs of the host load a debugging agent. The agent may change the run.
    has_agent: bool,
    state: State,
}

/// The progress of the second execution.
enum State {
    /// The run has not reached the first stop.
    Approaching,
    /// The run reached the first stop with the wrong trace hash.
    Diverged,
    /// The run continues under the tool.
    Attached,
    /// The tool has finished, with an exit code or an error.
    Ended(Result<u8, Error>),
}

impl Session {
    /// Handles a stop, and returns the time of the next one or `None` to abandon the run.
    fn on_stop(&mut self, run: &mut dyn StoppedRun) -> Option<Time> {
        let next = match self.state {
            State::Approaching if !self.confirm(run) => {
                self.state = State::Diverged;
                return None;
            }
            State::Approaching => self.tool.attach(run),
            _ => self.tool.resume(run),
        };
        let (state, stop_at) = match next {
            Ok(Next::StopAt(at)) => (State::Attached, Some(at.max(run.now().plus(1)))),
            Ok(Next::Exit(code)) => (State::Ended(Ok(code)), None),
            Err(error) => (State::Ended(Err(error)), None),
        };
        self.state = state;
        stop_at
    }

    /// Prints whether the run so far matches the survey. Returns `false` if it differs and no Java
    /// debugging agent explains the difference.
    fn confirm(&self, run: &dyn StoppedRun) -> bool {
        let (at, is_same) = (self.stop.at, run.trace_hash() == self.stop.trace_hash);
        if is_same {
            let text =
                format!("note: stopped at {at}; the run so far is identical to the saved one");
            self.console.remark(text);
        } else if self.has_agent {
            self.console.remark(format!(
                "warning: stopped at {at}, but the run differs from the saved one, because the JVM \
                 had to load its debugging agent at startup\n\
                 hint: the failure may not occur; --stacks shows the saved run exactly"
            ));
        }
        if let Some(host) = &self.host
            && run.hosts().contains(&(host.clone(), HostState::Paused))
        {
            self.console.remark(format!(
                "note: {host} is paused, so it runs commands and debuggers only after the pause"
            ));
        }
        is_same || self.has_agent
    }
}

/// Executes the run under the session's tool. `variable` is the environment variable that loads the
/// Java debugging agent, if the tool needs it.
fn execute(
    saved: &SavedRun,
    session: &Arc<Mutex<Session>>,
    variable: Option<HostVariable>,
) -> Rerun {
    let stop_at = session
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .stop
        .at;
    let session = Arc::clone(session);
    let on_stop = move |run: &mut dyn StoppedRun| {
        let mut session = session.lock().unwrap_or_else(PoisonError::into_inner);
        session.on_stop(run)
    };
    let mut debugger = Debugger::new(stop_at, Box::new(on_stop));
    debugger.variable = variable;
    saved.rerun(saved.with_programs(RunContext::default().debugging(debugger)))
}

/// Describes the end of a run that continued under a debugger.
fn describe_end(rerun: &Rerun) -> String {
    let (report, comparison) = match rerun {
        Rerun::Reproduced { finished, .. } => (&finished.report, "exactly as the saved run did"),
        Rerun::Diverged { finished, .. } => (&finished.report, "but differs from the saved run"),
    };
    let (end, verdict) = (Time::from_ms(report.virtual_ms), report.verdict.word());
    format!("the run ended at {end} with the verdict {verdict}, {comparison}")
}

/// Prints the error for a run that does not reproduce, and returns the exit code.
fn report_divergence(arguments: &Arguments, reason: &str, output: &mut Output<'_>) -> u8 {
    output.error(
        error!("cannot debug {}: {reason}", arguments.run.display()).hint(format!(
            "`zabsim replay {}` shows what differs",
            shell_word(&arguments.run)
        )),
    );
    Verdict::Diverged.exit_code()
}
