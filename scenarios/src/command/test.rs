//! `zabsim test`: runs one pytest, JUnit or Go test, and prints events for its adapter.

mod events;
mod search;
mod seeds;

use super::scenario_setup::{remarks, select_servers};
use super::scenario_test::ScenarioTest;
use super::{Output, cores};
use events::{Message, Problem, Status, TestResult, VERSION};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::sync::mpsc::{RecvTimeoutError, channel};
use std::time::Duration;
use std::{io, thread};
use zabsim_campaign::stop::Stop;
use zabsim_driver::{Deadline, STACK_BYTES, Seeds, Variables};
use zabsim_simulator::remove_own_run_directories;
use zabsim_support::USAGE;
use zabsim_types::run::Verdict;

/// The longest time for which an interruption goes unnoticed.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// The longest time for which the command outlives its adapter.
const SHUTDOWN_LIMIT: Duration = Duration::from_secs(2);

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Run this scenario file
    scenario: PathBuf,
    /// Print this version of the event stream
    #[arg(long, value_name = "VERSION")]
    events: u32,
    /// Run these seeds, as in 1..20,42, unless ZABSIM_SEED or ZABSIM_SEEDS is set
    #[arg(long, value_name = "LIST", allow_hyphen_values = true)]
    seeds: String,
    /// Save a failure or a campaign below this directory
    #[arg(long, value_name = "DIR")]
    out: PathBuf,
    /// Execute this number of runs in parallel [default: one per core]
    #[arg(long, value_name = "N")]
    jobs: Option<NonZeroUsize>,
    /// Repeat the seeds with this scenario, whose hosts write code coverage to its directory
    #[arg(long, value_name = "FILE")]
    coverage: Option<PathBuf>,
    /// Start the time of ZABSIM_FOR only after the declared seeds
    #[arg(long)]
    finish_seeds: bool,
    /// Fail a run unless its hosts report that the test started
    #[arg(long)]
    hosts_report_progress: bool,
}

pub(super) fn test(arguments: &Arguments, output: &mut Output<'_>) -> u8 {
    let stop = stop_with_the_adapter(output);
    let mut send = |message: Message| {
        output.print_json(&serde_json::to_string(&message).expect("an event is valid JSON"));
    };
    let result = stop.and_then(|stop| run(arguments, &stop, &mut send));
    let result = result.unwrap_or_else(|problem| {
        send(Message::Error(problem));
        TestResult::default()
    });
    let code = match result.outcome {
        Status::Passed | Status::Skipped | Status::ExpectedFailure => 0,
        Status::Failed => 1,
        Status::Error => USAGE,
        Status::Interrupted => Verdict::Undecided.exit_code(),
    };
    send(Message::Result(result));
    code
}

/// Returns the flag that a signal or the end of stdin sets. Stdin ends even if the adapter is killed.
fn stop_with_the_adapter(output: &Output<'_>) -> Result<Stop, Problem> {
    let stop = output.stop().map_err(|it| Problem::Machine(it.into()))?;
    if output.is_binary {
        let stop = stop.clone();
        thread::spawn(move || {
            let _ = io::copy(&mut io::stdin(), &mut io::sink());
            stop.set();
            thread::sleep(SHUTDOWN_LIMIT);
            std::process::exit(Verdict::Undecided.exit_code().into());
        });
    }
    Ok(stop)
}

fn run(
    arguments: &Arguments,
    stop: &Stop,
    send: &mut dyn FnMut(Message),
) -> Result<TestResult, Problem> {
    let zabsim = env!("CARGO_PKG_VERSION");
    if arguments.events != VERSION {
        let text = format!(
            "the test's zabsim package needs version {} of the event stream, but the command \
             {zabsim} has version {VERSION}\n\
             hint: upgrade the zabsim command to the version of the package",
            arguments.events
        );
        return Err(Problem::Version(text.into()));
    }
    let variables = Variables::read();
    let time_limit = variables.as_ref().ok().and_then(|it| it.time_limit);
    let time_limit_ms = time_limit.map(|it| it.as_millis() as u64);
    send(Message::Start {
        version: VERSION,
        zabsim,
        time_limit_ms,
    });
    let variables = variables?;
    let declared = Seeds::parse(&arguments.seeds).map_err(|it| Problem::Usage(it.into()))?;
    let defers_deadline = arguments.finish_seeds && variables.seeds.is_none();
    let is_guided = variables.is_guided() && time_limit.is_some();
    let mut selection = variables.select_before_search(declared, defers_deadline);
    let test = load(arguments, &arguments.scenario)?;
    let coverage = arguments
        .coverage
        .as_ref()
        .map(|file| load_instrumented(arguments, file))
        .transpose()?;
    let warnings = test.scenario.warnings.0.iter().cloned();
    warnings
        .chain(remarks(&test.scenario))
        .for_each(|it| send(Message::warning(it)));
    // The declared seeds end soon, so an early message would only repeat the result.
    let send = &mut |message| match message {
        Message::Found { .. } if !variables.is_search() => {}
        message => send(message),
    };
    let mut result = until_stopped(stop, send, {
        let (test, selection, out) = (test.clone(), selection.clone(), arguments.out.clone());
        move |send| seeds::run(&test, coverage.as_ref(), &selection, &out, send)
    })?;
    if defers_deadline {
        selection.deadline = Deadline::after(time_limit);
    }
    if is_guided
        && result.outcome == Status::Passed
        && let Some(left) = selection.deadline.left().filter(|it| it.as_millis() > 0)
    {
        let first = selection
            .seeds
            .iter()
            .max()
            .map_or(1, |it| it.wrapping_add(1));
        let out = arguments.out.join("campaign");
        search::run(&test, (first, left), &out, stop, &mut result, send)
            .map_err(|it| Problem::Machine(it.into()))?;
        if result.outcome == Status::Passed && stop.is_set() {
            result.outcome = Status::Interrupted;
        }
    }
    Ok(result)
}

fn load(arguments: &Arguments, file: &Path) -> Result<ScenarioTest, Problem> {
    let survey = super::survey::survey(file.as_os_str(), &mut |_| {});
    let mut scenario = survey.map_err(|it| Problem::Usage(it.into()))?.scenario;
    select_servers(&mut scenario, None).map_err(|it| Problem::Usage(it.into()))?;
    let threads = arguments.jobs.map_or_else(cores, NonZeroUsize::get);
    Ok(ScenarioTest {
        hosts_report_progress: arguments.hosts_report_progress,
        ..ScenarioTest::new(scenario, file.display().to_string(), threads)
    })
}

/// Loads the scenario that measures coverage. Its hosts leave their data in its directory.
fn load_instrumented(arguments: &Arguments, file: &Path) -> Result<ScenarioTest, Problem> {
    let mut test = load(arguments, file)?;
    let file = file.canonicalize().ok();
    test.scenario.plan.relocation.results = file.and_then(|file| file.parent().map(Path::to_owned));
    Ok(test)
}

/// Calls `work` on another thread, and forwards its events. A run cannot be canceled, so an
/// interruption abandons that thread, whose processes end with this one.
fn until_stopped(
    stop: &Stop,
    send: &mut dyn FnMut(Message),
    work: impl FnOnce(&dyn Fn(Message)) -> Result<TestResult, Problem> + Send + 'static,
) -> Result<TestResult, Problem> {
    let ((sender, messages), mut runs) = (channel(), 0);
    let builder = thread::Builder::new().stack_size(STACK_BYTES);
    let spawned = builder.spawn(move || work(&|it| _ = sender.send(it)));
    let worker =
        spawned.map_err(|it| Problem::Machine(format!("cannot start a thread: {it}").into()))?;
    loop {
        match messages.recv_timeout(POLL_INTERVAL) {
            _ if stop.is_set() => {
                remove_own_run_directories();
                return Ok(TestResult {
                    outcome: Status::Interrupted,
                    runs,
                    ..TestResult::default()
                });
            }
            Ok(message) => {
                runs += u64::from(matches!(message, Message::Run { .. }));
                send(message);
            }
            Err(RecvTimeoutError::Timeout) => {}
            Err(RecvTimeoutError::Disconnected) => {
                let text = "zabsim panicked\nhint: report this bug, with the command's stderr";
                return worker.join().map_err(|_| Problem::Internal(text.into()))?;
            }
        }
    }
}
