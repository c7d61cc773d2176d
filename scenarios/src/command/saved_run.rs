//! Loads a saved run from `run.json` or its directory.
//!
//! A saved run may come from an untrusted source. Unless its [`Execution`] allows it, nothing that
//! the run names is started, and no file outside its directory is read.
//!
//! Details that the files do not store are recovered by simulating the run again. Another build may
//! produce a different run from the same scenario and seed, or may produce the same run with a
//! different trace hash. [`SavedRun::rerun`] distinguishes these cases by comparing the client
//! histories. If the run differs, commands show the stored data and print a remark.

pub(super) mod excerpt;

use super::Output;
use std::collections::{BTreeMap, BTreeSet};
use std::fs::File;
use std::path::{Path, PathBuf};
use zabsim_campaign::{JOURNAL, MINIMAL, WHY};
use zabsim_format::format::{BYTES_MAX, Scenario};
use zabsim_model::{Options, znode};
use zabsim_reports::RUN_BYTES_MAX;
use zabsim_runner::run::znodes::znodes;
use zabsim_runner::run::{
    Finished, InputSource, RunSettings, commands, counts, inputs, run_as, shell_word,
};
use zabsim_runner::version::build;
use zabsim_runner::{divergence, saved_recording};
use zabsim_simulator::recovery::Basis;
use zabsim_simulator::spec::limits::{Capture, Captured, HISTORY_LIMIT_VARIABLE, StepWindow};
use zabsim_simulator::spec::{prepare_new_runs, prepare_replay};
use zabsim_simulator::{
    PICTURE, RecordedInputs, RunContext, parse_seed, recording_of_saved_run, short_seed,
};
use zabsim_store::read_bounded;
use zabsim_support::require_contained;
use zabsim_types::behavior::Location;
use zabsim_types::recording::Recording;
use zabsim_types::run::{CheckKind, RunReport};
use zabsim_types::{Error, ProcessId, SessionId, Time, Zxid, error};

/// The `scenario_toml` of a run that a test saved through `zabsim::check`.
const TEST_SCENARIO: &str = "";

// Whether a command may execute the commands that a saved run names. A doc comment would become
// part of the help.
#[derive(clap::Args, Clone, Copy)]
pub(super) struct Execution {
    /// Start the run's real servers again to recover details that were not saved. This executes the
    /// commands in its scenario, so use it only for a run that you trust
    #[arg(long)]
    execute: bool,
}

impl Execution {
    pub(super) const ALLOWED: Execution = Execution { execute: true };
    pub(super) const FORBIDDEN: Execution = Execution { execute: false };
}

/// The files that commands read from a saved run.
const FILES: [&str; 7] = [
    Location::FILE,
    "run.json",
    HISTORY,
    inputs::FILE,
    saved_recording::FILE,
    PICTURE,
    MINIMAL,
];

const HISTORY: &str = "history.jsonl";

/// A run loaded from disk.
pub(super) struct SavedRun {
    /// The path of `run.json`.
    pub(super) file: PathBuf,
    pub(super) report: RunReport,
    /// The scenario as written, before its random parts were generated. If the run may be executed,
    /// its paths lead to the current checkout.
    pub(super) scenario: Scenario,
    /// The scenario for a replay, in which programs see the paths of the saved run.
    replayed: Scenario,
    pub(super) seed: u64,
    /// The recorded input from external clients or programs. `None` if the run had neither.
    pub(super) inputs: Option<RecordedInputs>,
    execution: Execution,
}

/// The result of executing a saved run again.
pub(super) enum Rerun {
    /// The new run matches the saved one.
    Reproduced {
        finished: Box<Finished>,
        by: Evidence,
    },
    /// The new run differs from the saved one.
    Diverged {
        finished: Box<Finished>,
        /// A message that names the difference and the two builds.
        reason: String,
    },
}

/// The evidence that a run reproduced.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Evidence {
    /// The trace hashes are equal, so the runs are identical.
    TraceHash,
    /// The client histories are equal, including times. The hashes differ because another build may
    /// compute them differently.
    History,
    /// The counters are equal, and no history was saved.
    Counts,
}

/// A saved run prepared for display.
pub(super) struct Reopened {
    /// The reproduced run, or else the data in its files.
    pub(super) finished: Finished,
    /// A message for the user if the run diverged.
    pub(super) remark: Option<String>,
}

impl SavedRun {
    /// Whether external clients took part. If so, the run can be replayed but not shrunk.
    pub(super) fn has_external_clients(&self) -> bool {
        self.inputs.is_some() && self.scenario.programs.is_empty()
    }

    /// Loads the run at `path`, which is a `run.json` file or its directory.
    pub(super) fn read(path: &Path, execution: Execution) -> Result<SavedRun, Error> {
        let file = match path.is_dir() {
            true => path.join("run.json"),
            false => path.to_path_buf(),
        };
        if lacks_report(path) {
            let (name, dir) = (path.display(), shell_word(path));
            let scenario = shell_word(path.join("scenario.toml"));
            return Err(error!(
                "{name} has no report, because the run hung or aborted its process (see {WHY})"
            )
            .hint(format!(
                "reproduce it with `zabsim run {scenario}`, or shrink it with `zabsim \
                 shrink {dir}`"
            )));
        }
        reject_campaign(path)?;
        if !execution.execute {
            require_contained(file.parent().unwrap_or(Path::new("")), &FILES)?;
        }
        let report = zabsim_store::run::read(&file)?;
        let name = file.display();
        let toml = match report.scenario_toml.as_str() {
            TEST_SCENARIO => format!("name = \"test\"\nservers = {}", report.servers.max(1)),
            toml => toml.to_string(),
        };
        let mut scenario = Scenario::parse_saved(&format!("{name} (its scenario)"), &toml)
            .map_err(|error| match report.version == build() {
                true => error.to_string(),
                false => format!("{error}\nnote: the run was {}", describe_builds(&report)),
            })?;
        if report.latest_zookeeper.is_none() {
            scenario.use_former_servers();
        }
        // Use the run's own copy of the tree, because the original may have changed.
        let history = file.with_file_name(HISTORY);
        if scenario.tree.is_some() && history.exists() {
            scenario.tree = Some(history.to_string_lossy().into_owned());
        }
        if execution.execute || history.exists() {
            scenario.load_tree()?;
        }
        let seed = parse_seed(&report.seed).map_err(|reason| reason.within(&name))?;
        let inputs = match report.inputs {
            // A test saves no inputs, because only that test can execute the run again.
            Some(_) if report.scenario_toml == TEST_SCENARIO => None,
            Some(count) => {
                let file = file.with_file_name(inputs::FILE);
                let (inputs, schema) = inputs::read_with_schema(&file, count)?;
                if schema == 1 {
                    scenario.use_former_rules(&toml);
                }
                Some(inputs)
            }
            None => None,
        };
        let mut replayed = scenario.clone();
        if execution.execute && scenario.has_processes() {
            let relocation = divergence::relocation(&file)?;
            prepare_replay(&relocation, &mut replayed.plan, &mut replayed.programs);
            prepare_new_runs(&relocation, &mut scenario.plan, &mut scenario.programs);
            scenario.relocate_variables(&relocation);
            replayed.variables.clone_from(&scenario.variables);
            scenario.resolve()?;
        }
        Ok(SavedRun {
            replayed,
            inputs,
            execution,
            file,
            report,
            scenario,
            seed,
        })
    }

    /// Whether reproducing the run requires `--execute`, because it would start a process or read a
    /// file outside the run's directory.
    pub(super) fn needs_execution(&self) -> bool {
        let scenario = &self.scenario;
        !self.execution.execute
            && (scenario.plan.ensemble.real_servers.is_some()
                || !scenario.programs.is_empty() && self.inputs.is_none()
                || scenario.tree.is_some() && !self.history_file().exists())
    }

    /// The scenario, with the `PATH` and tool variables that its processes had in the saved run.
    pub(super) fn pinned_scenario(&self) -> Scenario {
        commands::pinned(&self.replayed, &self.file.with_file_name(commands::FILE))
    }

    /// Executes the run again and compares the results. Replays the recorded external input unless
    /// `options.input` is set.
    pub(super) fn rerun(&self, options: RunSettings<'_>) -> Rerun {
        let recorded = || self.inputs.clone().map(InputSource::Recorded);
        let is_recorded = options.input.is_none();
        let options = RunSettings {
            input: options.input.or_else(recorded),
            is_unmasked: !self.is_from_this_build()
                && self.inputs.as_ref().is_some_and(|it| !it.masks_secrets()),
            basis: (self.inputs.as_ref()).map_or(Basis::Control, Basis::of_saved),
            ..options
        };
        // Pinning examines the executables, which a replay of recorded input does not need.
        let scenario = match self.execution.execute {
            true => self.pinned_scenario(),
            false => self.scenario.clone(),
        };
        let finished = run_as(&scenario, &self.report.scenario, self.seed, options);
        let mut finished = Box::new(finished);
        if is_recorded {
            finished.restore_verdict(&self.report);
        }
        // Restore the saved scenario text. The rerun's text also has the environment variables that
        // `pinned_scenario` added, which describe this machine and not the scenario.
        if self.scenario.has_processes() {
            finished
                .report
                .scenario_toml
                .clone_from(&self.report.scenario_toml);
        }
        let by = match self.compare(&finished) {
            Ok(by) => by,
            Err(reason) => {
                return Rerun::Diverged {
                    finished,
                    reason: reason.to_string(),
                };
            }
        };
        // Keep the identifiers of the saved run, because campaign journals refer to them.
        let (saved, current) = (&self.report, &mut finished.report);
        current.reproduce.clone_from(&saved.reproduce);
        current.trace_hash.clone_from(&saved.trace_hash);
        current.version.clone_from(&saved.version);
        current.credentials_in.clone_from(&saved.credentials_in);
        Rerun::Reproduced { finished, by }
    }

    /// Returns options that execute the scenario's programs instead of replaying their input.
    pub(super) fn with_programs(&self, context: RunContext) -> RunSettings<'static> {
        RunSettings {
            context,
            input: (!self.scenario.programs.is_empty()).then_some(InputSource::Programs),
            ..RunSettings::default()
        }
    }

    /// Warns if the run's programs change real files only because an earlier release saved it. Call
    /// it before executing them, or before storing their scenario elsewhere.
    pub(super) fn warn_of_real_writes(&self, output: &mut Output<'_>) {
        let as_written = Scenario::parse_saved("", &self.report.scenario_toml);
        let written = as_written.iter().flat_map(|scenario| &scenario.programs);
        let mut pairs = written.zip(&self.scenario.programs);
        if pairs.any(|(written, read)| written.host.copy_on_write && !read.host.copy_on_write) {
            output.warning(&format!(
                "an earlier release saved this run, so its programs can change real files, as with \
                 `copy_on_write = false`\nhint: to use private copies, run `zabsim run {}`",
                shell_word(self.file.with_file_name("scenario.toml"))
            ));
        }
    }

    /// Returns the run of the shrunk scenario next to this run, if that violates the same check.
    /// Returns `None` if it would need to start a process or to read another file.
    pub(super) fn shrunk(&self) -> Option<SavedRun> {
        let file = self.file.with_file_name(MINIMAL);
        let (name, text) = (
            file.to_str()?,
            read_bounded(&file, BYTES_MAX, "scenario").ok()?,
        );
        let scenario = Scenario::parse_saved(name, &text).ok()?;
        let seed =
            (scenario.seed).filter(|_| !scenario.has_processes() && scenario.tree.is_none())?;
        let report = run_as(&scenario, name, seed, RunSettings::default()).report;
        let is_same = report.violation.as_ref()?.check == self.report.violation.as_ref()?.check;
        is_same.then(|| SavedRun {
            file: self.file.clone(),
            report,
            replayed: scenario.clone(),
            scenario,
            seed,
            inputs: None,
            execution: self.execution,
        })
    }

    /// Whether a test saved the run through `zabsim::check`. Only that test can reproduce it.
    pub(super) fn is_from_test(&self) -> bool {
        self.report.scenario_toml == TEST_SCENARIO
    }

    /// Gives the run of a test the scenario that the test has described.
    pub(super) fn set_scenario(&mut self, scenario: Scenario) {
        self.report.scenario_toml = scenario.to_toml();
        (self.replayed, self.scenario) = (scenario.clone(), scenario);
    }

    /// Fails if the run came from a test. Call it for a run that does not record its test.
    pub(super) fn require_scenario(&self) -> Result<(), Error> {
        match self.is_from_test() {
            true => Err(error!(
                "{}: this run was saved by a test of an earlier release, and has no script\n\
                 hint: reproduce it by running the test: {}\n\
                 hint: to verify a fix, run that test with ZABSIM_VERIFY={} instead",
                self.file.display(),
                self.report.reproduce,
                short_seed(self.seed)
            )),
            false => Ok(()),
        }
    }

    /// Reproduces the run for display, falling back to the data in its files.
    pub(super) fn reopen(&self, options: RunSettings<'_>) -> Reopened {
        if self.is_from_test() || self.needs_execution() {
            return self.load_from_files(None);
        }
        match self.rerun(options) {
            Rerun::Reproduced { finished, .. } => Reopened {
                finished: *finished,
                remark: None,
            },
            Rerun::Diverged { reason, finished } => {
                // Free the diverged run's memory before loading the saved history.
                drop(finished);
                self.load_from_files(Some(format!("{reason}. Showing the saved data instead")))
            }
        }
    }

    /// Whether this build saved the run.
    pub(super) fn is_from_this_build(&self) -> bool {
        self.report.version == build()
    }

    /// Returns the evidence that `finished` reproduces the saved run, or a description of the
    /// difference.
    fn compare(&self, finished: &Finished) -> Result<Evidence, Error> {
        let (saved, current) = (&self.report, &finished.report);
        if saved.trace_hash == current.trace_hash {
            return Ok(Evidence::TraceHash);
        }
        let is_cut_short = |report: &RunReport| report.violates(CheckKind::HistoryLimit);
        if is_cut_short(saved) || is_cut_short(current) {
            return Err(error!(
                "the history limit ends the run at a different point now; set \
                 {HISTORY_LIMIT_VARIABLE} to the value that it was saved with"
            ));
        }
        let hashes = format!(
            "trace hash {}, saved {}",
            current.trace_hash, saved.trace_hash
        );
        if self.is_from_this_build() {
            return Err(error!(
                "the run diverged ({hashes}), although this build saved it"
            ));
        }
        let builds = describe_builds(&self.report);
        let other =
            format!("{builds}, which produces a different run from the same scenario and seed");
        // Compare the counters too, because the client history may be short or empty.
        let counts = || match counts(saved) == counts(current) {
            true => Ok(()),
            false => Err(error!(
                "{other}: {} events, saved {}",
                current.events, saved.events
            )),
        };
        if !self.history_file().exists() {
            return counts().map(|()| Evidence::Counts);
        }
        let history = self.history().map_err(|reason| {
            error!(
                "{builds}: their trace hashes differ, and the clients' histories cannot be \
                 compared: {reason}"
            )
        })?;
        let mut text = Vec::new();
        let written = znode::write(
            &mut text,
            &finished.options,
            &finished.history,
            finished.log.as_ref(),
        );
        written.map_err(|error| error.to_string())?;
        let again = znode::read(text.as_slice(), &mut |_| {}).map_err(|fault| fault.to_string())?;
        match first_difference(&history.events, &again.events) {
            None => counts().map(|()| Evidence::History),
            Some(at) => {
                let time = history.events.get(at).or(again.events.get(at));
                let time = time.map_or(String::new(), |event| format!(", at {}", event.time));
                Err(error!(
                    "{other}: the client histories first differ at event {}{time}",
                    at + 1
                ))
            }
        }
    }

    fn history_file(&self) -> PathBuf {
        self.file.with_file_name(HISTORY)
    }

    /// Reads the client history and the transaction log from `history.jsonl`.
    fn history(&self) -> Result<znode::Recording, Error> {
        let file = self.history_file();
        let file_error = |reason: &dyn std::fmt::Display| format!("{}: {reason}", file.display());
        let opened = File::open(&file).map_err(|error| file_error(&error))?;
        znode::read(opened, &mut |_| {})
            .map_err(|fault| file_error(&fault))
            .map_err(Error::from)
    }

    /// Reruns the run and records at most `events_max` events around `focus`. Also returns the
    /// recorded window, unless it is the whole run.
    pub(super) fn recorded(
        &self,
        events_max: usize,
        focus: Time,
    ) -> (Reopened, Option<StepWindow>) {
        let options = RunSettings {
            record: true,
            context: RunContext::default().capturing(Capture::default().steps(events_max, focus)),
            ..RunSettings::default()
        };
        let reopened = self.reopen(options);
        let window = reopened.finished.captured.window;
        (reopened, window)
    }

    /// Reads the saved recording and the period that its steps cover. A test saves its recording
    /// uncompressed, in another file.
    fn saved_recording(&self) -> Result<Option<(Recording, Option<StepWindow>)>, Error> {
        if !self.is_from_test() {
            return saved_recording::read(
                &self.file.with_file_name(saved_recording::FILE),
                &self.report,
            );
        }
        let text = read_bounded(&self.file.with_file_name(PICTURE), RUN_BYTES_MAX, "picture").ok();
        Ok(text.and_then(|text| Some((serde_json::from_str(&text).ok()?, None))))
    }

    /// Reconstructs the run from its files. `remark` explains why it was not reproduced, and is
    /// appended to the description.
    fn load_from_files(&self, remark: Option<String>) -> Reopened {
        let (saved, remark) = match self.saved_recording() {
            Ok(None) if self.needs_execution() => {
                let reason = "the run has no recording, so only its timeline and history are shown. \
                    If you trust it, pass --execute to run its commands again";
                (None, Some(reason.to_string()))
            }
            Ok(saved) => (saved, remark),
            Err(reason) => (None, remark.or(Some(reason.to_string()))),
        };
        let (history, log, settings) = match self.history() {
            Ok(read) => (read.events, read.log, read.settings),
            // `run.json` alone is enough for a partial report.
            Err(_) => (Vec::new(), None, None),
        };
        let mut report = self.report.clone();
        if let Some(remark) = &remark {
            report.about = format!("{} ({remark}.)", report.about);
        }
        let mut captured = Captured::default();
        let mut recording;
        (recording, captured.window) =
            saved.unwrap_or_else(|| (recording_of_saved_run(&report, &history), None));
        if let Some(log) = log.as_ref().filter(|_| recording.znodes.is_empty()) {
            recording.znodes = znodes(log);
        }
        let finished = Finished {
            report,
            history,
            options: Options {
                settings: settings.unwrap_or_default(),
                ..Options::default()
            },
            log,
            trace: None,
            recording: Some(recording),
            files: BTreeMap::new(),
            generated: self.scenario.clone(),
            inputs: self.inputs.clone(),
            captured,
            circumstances: Default::default(),
            extra_runs: Default::default(),
            redaction: Default::default(),
        };
        let remark = remark.map(|remark| format!("{}: {remark}", self.file.display()));
        Reopened { finished, remark }
    }
}

/// Names the build that saved the run and the current build.
fn describe_builds(report: &RunReport) -> String {
    format!(
        "saved by zabsim {}, and this is {}",
        report.version,
        build()
    )
}

/// Returns the first index at which the slices differ or one of them ends. `None` if they are
/// equal.
pub(super) fn first_difference<T: PartialEq>(one: &[T], other: &[T]) -> Option<usize> {
    let same = one
        .iter()
        .zip(other)
        .take_while(|(one, other)| one == other);
    let same = same.count();
    (same < one.len().max(other.len())).then_some(same)
}

/// Whether `dir` holds a run without a report, because the run hung or aborted its process.
pub(super) fn lacks_report(dir: &Path) -> bool {
    dir.join(WHY).exists() && !dir.join("run.json").exists()
}

/// Fails if `dir` is a campaign's directory, with a message that points to its saved runs.
pub(super) fn reject_campaign(dir: &Path) -> Result<(), Error> {
    if !dir.join(JOURNAL).exists() {
        return Ok(());
    }
    let name = dir.display();
    Err(error!("{name} is a campaign directory")
        .hint(format!("pass one of the saved runs in {name}/failures/")))
}

/// Returns the recording of a run from [`SavedRun::recorded`].
pub(super) fn recording_of(finished: &Finished) -> Result<&Recording, Error> {
    let recording = finished.recording.as_ref();
    recording.ok_or_else(|| "the run has no recording".into())
}

/// Returns the one-sentence description of the violated check, if any.
pub(super) fn violated_guarantee(report: &RunReport) -> Option<&'static str> {
    let violation = report.violation.as_ref()?;
    let mut checks = zabsim_simulator::checks().into_iter();
    checks.find_map(|(name, about)| (name == violation.check.family()).then_some(about))
}

/// The maximum number of transactions described for a violation.
const WRITES_MAX: usize = 3;

/// Describes the transactions that the violation names. Client writes that got a response are
/// skipped, which leaves session transactions, writes without a response, and uncommitted
/// proposals.
pub(super) fn describe_writes(finished: &Finished) -> Vec<String> {
    let Some(recording) = &finished.recording else {
        return Vec::new();
    };
    let zxids = zabsim_reports::facts(&finished.report).zxids;
    let writes = recording.operations.iter().filter(|op| op.kind.is_update());
    let known: BTreeSet<Option<Zxid>> = writes.map(|write| write.zxid).collect();
    let clients: BTreeMap<SessionId, ProcessId> = (recording.connections.iter())
        .map(|connection| (connection.session, connection.client))
        .collect();
    let named = |zxid: Zxid| match known.contains(&Some(zxid)) {
        true => None,
        false => zxids.iter().position(|named| *named == zxid),
    };
    let mut descriptions = BTreeMap::new();
    for txn in finished.log.iter().flat_map(|log| &log.txns) {
        if let Some(place) = named(txn.zxid) {
            let who = clients.get(&txn.session);
            let who = who.map_or(String::new(), |client| {
                format!(", requested by c{}", client.0)
            });
            descriptions.insert(place, format!("{}: {}{who}.", txn.zxid, txn.what));
        }
    }
    for proposal in (recording.messages.iter()).filter(|message| message.kind == "PROPOSAL") {
        if let Some(zxid) = proposal.zxid
            && let Some(place) = named(zxid)
        {
            let uncommitted = || format!("Proposed but never committed: {}.", proposal.text);
            descriptions.entry(place).or_insert_with(uncommitted);
        }
    }
    descriptions.into_values().take(WRITES_MAX).collect()
}
