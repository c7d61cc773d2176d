//! `zabsim shrink`: reduces a failing run to a minimal scenario. The output file always holds the
//! best result so far, so an interruption loses nothing.

use super::cargo_test::{self, CargoFailure};
use super::saved_run::{Execution, Rerun, SavedRun, lacks_report};
use super::scenario_setup::select_servers;
use super::{Output, cores, options};
use std::ffi::OsString;
use std::path::{Path, PathBuf};
use zabsim_campaign::{MINIMAL, ShrinkRuns, Stop};
use zabsim_driver::cargo::{self, Task};
use zabsim_driver::outputs::{self, Kind};
use zabsim_format::format::{BYTES_MAX, Scenario};
use zabsim_format::library;
use zabsim_reports::in_words;
use zabsim_runner::run::{display_seed, shell_word};
use zabsim_runner::shrink::{
    self, BUDGET, Kept, Request, Runner, Shrunk, State, Threads, is_partly_shrunk, sizes,
};
use zabsim_simulator::seed_text;
use zabsim_simulator::spec::limits::address_space_mib;
use zabsim_store::fingerprint as stored;
use zabsim_types::{Error, error};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Shrink this saved run (run.json or its directory), library scenario or scenario file
    #[arg(value_name = "RUN")]
    run: OsString,
    /// Use this seed if RUN is a scenario [default: the scenario's seed, else 1]
    #[arg(long, value_name = "N")]
    seed: Option<String>,
    /// Run real ZooKeeper servers if RUN is a scenario, given as an unpacked release directory, a
    /// version or a class path
    #[arg(long, value_name = "PATH")]
    zookeeper: Option<String>,
    /// Add a warm-up if RUN is a scenario, to shrink a campaign's run that had one
    #[arg(long)]
    warm_up: bool,
    /// Try at most this number of runs
    #[arg(
        long,
        value_name = "RUNS",
        default_value_t = BUDGET,
        value_parser = clap::value_parser!(u64).range(1..)
    )]
    budget: u64,
    /// Execute this number of runs in parallel, which does not affect the result [default: one per
    /// core]
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u16).range(1..=256))]
    jobs: Option<u16>,
    /// Count a run of programs or real servers as hung after this wall-clock time [default: 10m]
    #[arg(long, value_name = "TIME")]
    watchdog: Option<String>,
    /// Start programs and real servers for every run, instead of continuing from a checkpoint
    #[arg(long)]
    cold: bool,
    /// Write to this file [default: minimal.toml next to run.json, or ./NAME-SEED-minimal.toml]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Start again if the output file has a shrunk scenario, and overwrite it if the result is
    /// smaller or fails differently
    #[arg(long)]
    force: bool,
}

/// The failing run to shrink, and the default output file.
struct Failure {
    scenario: Scenario,
    /// The scenario's name or path, for messages.
    named: String,
    seed: u64,
    /// The check that the saved run violated. `None` if there is no saved report, or if it has no
    /// violation.
    check: Option<String>,
    /// The output file to use without `--out`.
    file: PathBuf,
}

impl Failure {
    /// Continues from the output file, if shrinking a saved run has left it unfinished. Returns
    /// `None` otherwise.
    fn resume(&mut self) -> Option<()> {
        let text = zabsim_store::read_bounded(&self.file, BYTES_MAX, "scenario").ok();
        let text = text.filter(|it| self.check.is_some() && is_partly_shrunk(it))?;
        let scenario = Scenario::parse(&self.file.to_string_lossy(), &text).ok()?;
        (self.seed, self.scenario) = (scenario.seed?, scenario);
        Some(())
    }
}

pub(super) fn shrink(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let watchdog = (arguments.watchdog.as_deref())
        .map(|text| options::positive_duration("--watchdog", text))
        .transpose()?;
    if let Some(failure) = CargoFailure::open(arguments.run.as_ref(), output)? {
        return shrink_test(&failure, arguments, output);
    }
    let mut failure = load_failure(arguments, output)?;
    if arguments.force || arguments.out.is_some() || failure.resume().is_none() {
        require_new(arguments.out.as_ref().unwrap_or(&failure.file), arguments)?;
    }
    let file = arguments.out.as_ref().unwrap_or(&failure.file);
    outputs::require_replaceable(file, Kind::Shrunk)?;
    let threads = arguments.jobs.map_or_else(cores, usize::from);
    // A library caller has no `zabsim` binary to spawn as a worker, so use threads.
    if !output.is_binary {
        let runner = Threads(threads, Default::default());
        return shrink_with(&failure, file, arguments.budget, &runner, output);
    }
    let stop = Stop::on_signals()?;
    let mut shrink_runs = ShrinkRuns::with_workers(threads, address_space_mib(), &stop);
    if let Some(watchdog) = watchdog {
        shrink_runs = shrink_runs.with_watchdog(watchdog);
    }
    if arguments.cold {
        shrink_runs = shrink_runs.without_checkpoints();
    }
    let done = shrink_with(&failure, file, arguments.budget, &shrink_runs, output);
    match shrink_runs.broken() {
        Some(reason) => Err(reason.to_string().into()),
        None => done,
    }
}

fn require_new(file: &Path, arguments: &Arguments) -> Result<(), Error> {
    outputs::require_new(file, Kind::Shrunk, arguments.force, "file with --out")
}

/// Continues to shrink the smallest script of a Cargo test, and by default replaces that script.
fn shrink_test(
    failure: &CargoFailure,
    arguments: &Arguments,
    output: &mut Output<'_>,
) -> Result<u8, Error> {
    cargo_test::reject(&[
        ("--seed", arguments.seed.is_some()),
        ("--zookeeper", arguments.zookeeper.is_some()),
        ("--warm-up", arguments.warm_up),
        ("--watchdog", arguments.watchdog.is_some()),
    ])?;
    let file = match &arguments.out {
        Some(file) => require_new(file, arguments).map(|()| file.clone())?,
        None if failure.file.ends_with(cargo::SCRIPT_FILE) => failure.file.with_file_name(MINIMAL),
        None => require_new(&failure.file, arguments).map(|()| failure.file.clone())?,
    };
    outputs::require_replaceable(&file, Kind::Shrunk)?;
    let result: cargo::ShrinkResponse = failure.ask(&cargo::Request {
        file: cargo_test::absolute(&file)?,
        runs: arguments.budget,
        threads: arguments.jobs.map(usize::from),
        ..cargo::Request::new(Task::Shrink, &failure.reproduce()?.0)
    })?;
    let script = cargo_test::read_record(&file)?.script;
    let size = |script: &cargo::Script| match script.faults.len() {
        1 => "1 fault".into(),
        count => format!("{count} faults"),
    };
    let state = if result.minimal {
        State::Minimal
    } else {
        State::Spent
    };
    output.print(&format!(
        "Fails      {}\n\
         From       {}\n\
         To         {} ({}, {} runs)\n\
         Fingerprint {}\n\
         Saved      {}\n\
         Reproduce  paste this before `.simulate(`, `.check(` or `.run(`:\n{}\n",
        result.violation,
        size(&failure.record.script),
        size(&script),
        describe(state),
        result.runs,
        result.fingerprint,
        file.display(),
        script.to_rust(),
    ));
    Ok(0)
}

/// Shrinks `failure` within `budget` runs, saves each improvement to `file` and prints a summary.
fn shrink_with(
    failure: &Failure,
    file: &Path,
    budget: u64,
    runner: &dyn Runner,
    output: &mut Output<'_>,
) -> Result<u8, Error> {
    let request = Request {
        scenario: &failure.scenario,
        named: &failure.named,
        seed: failure.seed,
        budget,
        runner,
    };
    let mut kept = Kept::new(file, runner);
    let mut error = None;
    let mut progress_log = ProgressLog::default();
    let shrunk = shrink::shrink(&request, &mut |best| {
        progress_log.report(best, budget, output);
        let check = failure.check.as_ref();
        let verified = check.map_or(Ok(()), |check| best.verify_check(check));
        error = verified.and_then(|()| kept.put(best)).err();
        error.is_none()
    });
    let shrunk = shrunk.map_err(|reason| {
        let seed = display_seed(failure.seed);
        format!("{}, seed {seed}: {reason}", failure.named)
    })?;
    if let Some(reason) = error {
        return Err(reason);
    }
    shrunk.verify_without_checkpoint(runner)?;
    let is_saved = kept.put(&shrunk)?;
    output.print(&format_summary(&shrunk, file, is_saved));
    Ok(0)
}

fn describe(state: State) -> &'static str {
    match state {
        State::Minimal => "1-minimal",
        State::Spent => "may not be minimal; raise --budget to continue",
        State::UnderWay => "interrupted; best result so far",
    }
}

/// Formats the result. `is_saved` is false if `file` was kept because it has a smaller scenario.
fn format_summary(shrunk: &Shrunk, file: &Path, is_saved: bool) -> String {
    let violation = &shrunk.violation;
    let minimal = describe(shrunk.state);
    let saved = match is_saved {
        true => "Saved      ",
        false => "Not saved  the existing file is smaller and has the same failure: ",
    };
    format!(
        "Fails      {}{}: {}\n\
         From       {}\n\
         To         {} ({minimal}, {} runs)\n\
         Fingerprint {}\n\
         {saved}{}\n\
         Reproduce  zabsim run {}\n",
        violation.check,
        match shrunk.fingerprint.ignores_phase() {
            true => String::new(),
            false => format!(", {}", shrunk.fingerprint.phase.word()),
        },
        in_words(violation),
        shrunk.origin.size,
        sizes(&shrunk.scenario),
        shrunk.runs,
        shrunk.fingerprint.id(),
        file.display(),
        shell_word(file),
    )
}

/// Loads the scenario or saved run, and checks that a saved failure reproduces.
fn load_failure(arguments: &Arguments, output: &mut Output<'_>) -> Result<Failure, Error> {
    let path = Path::new(&arguments.run);
    if !path.is_dir() && !zabsim_store::has_extension(path, "json") {
        let mut scenario = super::survey::load(&arguments.run, output)?;
        select_servers(&mut scenario, arguments.zookeeper.as_deref())?;
        if arguments.warm_up {
            scenario.add_warm_up(None);
        }
        let seed = options::seed(arguments.seed.as_deref(), &scenario)?;
        let file = format!("{}-{}-{MINIMAL}", scenario.plan.name, seed_text(seed));
        return Ok(Failure {
            file: file.replace('/', "-").into(),
            scenario,
            named: arguments.run.to_string_lossy().into_owned(),
            seed,
            check: None,
        });
    }
    if arguments.seed.is_some() {
        return Err(
            error!("{} is a saved run, which has its own seed", path.display())
                .hint("omit --seed, or pass a scenario"),
        );
    }
    if arguments.zookeeper.is_some() {
        return Err(error!(
            "{} is a saved run, which has its own servers",
            path.display()
        )
        .hint("omit --zookeeper, or pass a scenario"));
    }
    if arguments.warm_up {
        return Err(error!(
            "{} is a saved run, which has its own scenario",
            path.display()
        )
        .hint("omit --warm-up, or pass a scenario"));
    }
    if lacks_report(path) {
        let file = path.join("scenario.toml");
        let name = file.display().to_string();
        let scenario = library::find_named(file.as_os_str()).map_err(|error| error.to_string())?;
        let seed = scenario.seed.ok_or(
            error!("{name} has no seed").hint("pass that file as the scenario, with --seed"),
        )?;
        return Ok(Failure {
            named: scenario.plan.name.clone(),
            scenario,
            seed,
            check: None,
            file: path.join(MINIMAL),
        });
    }
    let run = SavedRun::read(path, Execution::ALLOWED)?;
    run.warn_of_real_writes(output);
    run.require_scenario()?;
    if run.has_external_clients() {
        return Err(error!(
            "{}: cannot shrink a run with external clients",
            run.file.display()
        )
        .hint(format!(
            "`zabsim explain {}` describes the failure",
            shell_word(path)
        )));
    }
    // A run that another build saved may diverge on this build. That is acceptable if the run still
    // fails in the same way.
    if let Rerun::Diverged { finished, reason } = run.rerun(run.with_programs(Default::default()))
        && (run.is_from_this_build() || !stored::has_same_failure(&run.report, &finished.report))
    {
        return Err(error!(
            "{}: cannot reproduce the saved failure: {reason}",
            run.file.display()
        )
        .hint("shrink it with the build that saved it"));
    }
    Ok(Failure {
        named: run.report.scenario.clone(),
        scenario: run.scenario,
        seed: run.seed,
        check: run
            .report
            .fingerprint()
            .map(|fingerprint| fingerprint.check),
        file: run.file.with_file_name(MINIMAL),
    })
}

/// Rate-limits progress messages.
#[derive(Default)]
struct ProgressLog {
    /// The next message is printed only once this number of runs has been reached.
    next_report_run: u64,
    /// The scenario size in the last message.
    last_sizes: String,
}

/// The minimum number of runs between two progress messages.
const RUNS_PER_LINE: u64 = 50;

impl ProgressLog {
    fn report(&mut self, best: &Shrunk, budget: u64, output: &mut Output<'_>) {
        let sizes = sizes(&best.scenario);
        if best.runs < self.next_report_run || sizes == self.last_sizes {
            return;
        }
        self.next_report_run = best.runs + RUNS_PER_LINE;
        output.progress(&format!("run {} of at most {budget}: {}", best.runs, sizes));
        self.last_sizes = sizes;
    }
}
