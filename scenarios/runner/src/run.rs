//! Runs one scenario with one seed: generates the plan, builds the client programs, runs the
//! simulator and evaluates the scenario's expectations.

pub mod checklist;
pub(crate) mod claim_checks;
pub mod commands;
pub(crate) mod contradiction;
mod downtime_limits;
pub(crate) mod expectations;
#[cfg(test)]
mod fingerprint_tests;
pub mod inputs;
pub mod leak_confirmation;
pub(crate) mod queue_duplicates;
mod remaining_credentials;
pub mod subjects;
pub(crate) mod unmet_expectations;
pub mod znodes;

/// Re-exports fingerprints, which identify a failure independently of the seed that found it.
pub mod fingerprint {
    pub use zabsim_types::fingerprint::{EnsemblePhase, Fingerprint};
}

use crate::version::build;
use expectations::Expectations;
use std::collections::BTreeMap;
use std::ffi::OsStr;
use std::io::Write;
use std::path::Path;
use std::sync::Arc;
use zabsim_driver::outputs::{self, Kind};
use zabsim_format::corpus::Corpus;
use zabsim_format::format::Scenario;
use zabsim_model::{CommittedLog, Options, Start, write_history};
use zabsim_reports::{SaveError, Saved, save_with};
use zabsim_simulator::recovery::{Basis, Clients, run_for_comparison};
use zabsim_simulator::spec::limits::Captured;
use zabsim_simulator::spec::{Plan, ServerProgram, WarmUp};
use zabsim_simulator::{
    ExternalSettings, ExtraRuns, Live, Program, RecordedInputs, Redaction, Requirements,
    RunCircumstances, RunContext, RunOptions, Runtime, Trace, conclude, seed_text,
};
use zabsim_store::has_extension;
use zabsim_types::HistoryEvent;
use zabsim_types::recording::Recording;
use zabsim_types::run::{AboutParts, CheckKind, RunReport, Verdict};
use zabsim_workloads as workload;
use znodes::znodes_after;

/// The results of a completed run.
pub struct Finished {
    /// The verdict, timeline and statistics, as saved in `run.json`.
    pub report: RunReport,
    /// The client history.
    pub history: Vec<HistoryEvent>,
    /// The facts about the servers and the end of the run that were passed to the history checks.
    pub options: Options,
    /// The committed transactions. `None` if the servers' log is not available.
    pub log: Option<CommittedLog>,
    /// Every simulator event. `None` unless [`RunSettings::keep_trace`] was set.
    pub trace: Option<Trace>,
    /// The recording for diagrams and reports. `None` unless [`RunSettings::record`] was set.
    pub recording: Option<Recording>,
    /// The output files of programs and the logs of real servers, by file name.
    pub files: BTreeMap<String, Vec<u8>>,
    /// The recorded input from external clients or programs. `None` if the run had neither.
    pub inputs: Option<RecordedInputs>,
    /// The concrete scenario generated for this seed.
    pub generated: Scenario,
    /// The data that the context's capture left out or collected.
    pub captured: Captured,
    /// The events from which the circumstances of a violation are derived.
    pub circumstances: Arc<RunCircumstances>,
    /// The cache with the run's rehearsal, which another execution of it needs too.
    pub extra_runs: ExtraRuns,
    /// The secrets that were removed from the other fields.
    pub redaction: Redaction,
}

impl Finished {
    /// Takes the report of the run whose recorded inputs this run has reproduced, if those are
    /// masked. Only the original run could check properties against the real output, and only its
    /// trace has the values that were masked after it.
    pub fn restore_verdict(&mut self, original: &RunReport) {
        let is_masked = (self.inputs.as_ref()).is_some_and(RecordedInputs::masks_secrets);
        if is_masked && counts(&self.report) == counts(original) {
            self.report = original.clone();
            self.report.redact(&self.redaction.redactor);
            if let Some(recording) = &mut self.recording {
                recording.violation = self.report.violation.clone();
            }
        }
    }

    /// Whether the run seems to have one of the context's confirmed bugs. It may still recover.
    pub fn is_suspected(&self) -> bool {
        let found = self.inputs.as_ref().and_then(RecordedInputs::inference);
        found.is_some_and(|found| found.is_suspected)
    }

    /// Saves the run to `dir`, including its trace if one was kept.
    pub fn save(&self, dir: &Path) -> Result<(), SaveError> {
        let mut own_files = self.files.keys().map(|name| dir.join(name));
        super::run_directory::require_replaceable(dir, false)
            .and_then(|()| {
                own_files.try_for_each(|file| outputs::require_replaceable(&file, Kind::Part))
            })
            .map_err(|refusal| SaveError {
                source: std::io::Error::other(format!(
                    "it {}, so move or delete it",
                    refusal.reason()
                )),
                path: refusal.path,
            })?;
        let trace = self.trace.as_ref().map(|trace| trace.to_string());
        let loaded = self.generated.load_tree().ok().flatten();
        let tree = loaded.as_ref().map(|loaded| &**loaded.start.tree());
        let access = self.generated.plan.ensemble.access_control();
        let saved = Saved {
            report: &self.report,
            history: &|out| {
                write_history(
                    Start { tree, access },
                    out,
                    &self.options,
                    &self.history,
                    self.log.as_ref(),
                )
            },
            scenario: &self.generated.to_toml(),
            trace: trace.as_deref(),
            files: &self.files,
        };
        let inputs = self.inputs.as_ref();
        let write = inputs.map(|inputs| move |out: &mut dyn Write| inputs::write(out, inputs));
        let inputs = write.as_ref().map(|write| (inputs::FILE, write as _));
        for file in save_with(dir, &saved, inputs.as_slice())? {
            // The run is complete without its marks. At worst, a later save refuses to replace it.
            let _ = outputs::mark(&file);
        }
        Ok(())
    }
}

/// Runs `scenario` with `seed`. `named` is the name or path that the user gave, which appears in
/// the command that reproduces the run. `keep_trace` keeps every simulator event in
/// [`Finished::trace`].
pub fn run_scenario(scenario: &Scenario, named: &str, seed: u64, keep_trace: bool) -> Finished {
    let options = RunSettings {
        keep_trace,
        ..RunSettings::default()
    };
    run_as(scenario, named, seed, options)
}

/// Builds the client programs of a generated scenario, in client order. `plan` must be the result
/// of [`allowed`](workload::allowed) for the scenario's workloads and plan.
///
/// Also returns a guard. Keep the guard alive until the run ends, because dropping it releases the
/// resources that the clients still claim to hold.
pub fn programs_of(generated: &Scenario, plan: &Plan) -> (Vec<Program>, impl Sized + use<>) {
    workload::scripted_programs(
        &generated.workloads,
        &generated.holds,
        plan,
        &generated.op_claims,
    )
}

/// The source of a run's external input, which is any input that the seed does not generate.
pub enum InputSource {
    /// Execute the scenario's programs. This is also the default.
    Programs,
    /// Replay the input recorded in an earlier run.
    Recorded(RecordedInputs),
    /// Let the function supply external clients while the run is in progress.
    Live(ExternalSettings, Drive),
}

/// Feeds external clients into a live run. The run ends when the function returns.
pub(crate) type Drive = Box<dyn FnOnce(Live<'_>) + Send>;

/// Options for [`run_as`].
#[derive(Default)]
pub struct RunSettings<'a> {
    /// Whether to keep every simulator event in [`Finished::trace`].
    pub keep_trace: bool,
    /// Whether to record [`Finished::recording`] for diagrams and reports.
    pub record: bool,
    /// Stored scenarios that reached new coverage. The seed may select one of them to mutate.
    /// `None` generates the scenario from the seed alone.
    pub corpus: Option<&'a Corpus>,
    /// Programs that replace the workloads of the first clients, one per client.
    pub replacements: Vec<Program>,
    /// The source of external input. `None` executes the scenario's programs, if it has any.
    pub input: Option<InputSource>,
    /// The resources of this execution. The scenario's `tree` replaces its starting tree.
    pub context: RunContext,
    /// Whether to record secrets as they are, which reproduces a run of an earlier release.
    pub is_unmasked: bool,
    /// Whether the caller only adds a run that passes to a journal. The timeline, history and
    /// inputs of such a run keep their secrets, which saves time.
    pub only_counts_pass: bool,
    /// Where a run that executes programs gets its inferred properties.
    pub basis: Basis,
}

/// Like [`run_scenario`], with options.
///
/// # Panics
/// Panics if [`Scenario::load_tree`] fails.
pub fn run_as(
    scenario: &Scenario,
    named: &str,
    seed: u64,
    run_options: RunSettings<'_>,
) -> Finished {
    let RunSettings {
        keep_trace,
        record,
        corpus,
        replacements,
        mut input,
        mut context,
        is_unmasked,
        only_counts_pass,
        basis,
    } = run_options;
    let mut generated = match corpus {
        Some(corpus) => scenario.generate_with_corpus(corpus, seed),
        None => scenario.generate(seed),
    };
    // Earlier releases aimed no faults, and their saved runs need the faults that they had.
    if matches!(&input, Some(InputSource::Recorded(inputs)) if !inputs.aims_faults()) {
        generated.list_bursts(seed);
    }
    let loaded = (scenario.load_tree()).unwrap_or_else(|reason| panic!("{reason}"));
    generated.tree.clone_from(&scenario.tree);
    if let Some(loaded) = &loaded {
        context.starting_tree = Some(loaded.start.clone());
    }
    generated.plan = workload::allowed(&generated.workloads, generated.plan);
    let (mut holds, start_us) = (generated.holds.clone(), generated.clients_start_us());
    holds.iter_mut().for_each(|hold| hold.at_us += start_us);
    let (mut clients, script) = workload::scripted_programs(
        &generated.workloads,
        &holds,
        &generated.plan,
        &generated.op_claims,
    );
    for (slot, program) in clients.iter_mut().zip(replacements) {
        *slot = program;
    }
    let has_real_servers = generated.plan.ensemble.real_servers.is_some();
    // Real servers need the passwords that were kept out of the recorded inputs.
    input.take_if(|it| {
        has_real_servers && matches!(it, InputSource::Recorded(it) if it.masks_secrets())
    });
    // A replay without real processes must not examine the files that its scenario names.
    let is_simulated = matches!(input, Some(InputSource::Recorded(_))) && !has_real_servers;
    let resolved = (generated.has_processes() && !is_simulated).then(|| generated.resolve());
    context.machine_problem = resolved
        .as_ref()
        .and_then(|result| result.as_ref().err().map(ToString::to_string));
    let (resolved, secrets) = resolved.and_then(Result::ok).unzip();
    context.source_lines = (resolved.as_ref().zip(secrets.clone()))
        .map(|(resolved, secrets)| crate::sources::lines(&resolved.programs, named, secrets));
    context.secrets = secrets.filter(|_| !is_unmasked);
    context.accepted.clone_from(&scenario.accepted);
    let extra_runs = context.extra_runs.clone();
    // A run that expects a failure passes only with a confirmed one.
    context
        .confirmed_bugs
        .retain(|_| scenario.expect.verdict == Verdict::Pass);
    context.claims = generated
        .programs
        .iter()
        .flat_map(|program| program.claims.clone())
        .collect();
    let resolved = resolved.as_ref().unwrap_or(&generated);
    let options = RunOptions {
        keep_trace,
        record,
        // Do not use the madsim runtime. Workloads take time and randomness only from the
        // simulator, so they are deterministic without madsim, which adds about 5% overhead.
        runtime: Runtime::Bare,
        context,
    };
    let plan = &resolved.plan;
    let new_clients = |plan: &Plan| {
        let (workloads, claims) = (&generated.workloads, &generated.op_claims);
        let (clients, script) = workload::scripted_programs(workloads, &holds, plan, claims);
        (clients, Box::new(script) as _)
    };
    let new_clients = Clients {
        create: &new_clients,
        definition: &(
            &generated.workloads,
            &holds,
            &generated.op_claims,
            &generated.tree,
        ),
    };
    let mut comparison = None;
    let mut outcome = match input {
        None | Some(InputSource::Programs) if generated.programs.is_empty() => {
            zabsim_simulator::run(plan, seed, clients, options)
        }
        None | Some(InputSource::Programs) => {
            let run = zabsim_simulator::ProgramRun {
                programs: resolved.programs.clone(),
                held: &generated.expect.held,
                aimed: (generated.aims_faults()).then(|| generated.fault_selection.clone()),
                // A scenario that expects a failure may also expect what follows it.
                may_end_early: scenario.expect.verdict == Verdict::Pass,
            };
            let outcome;
            (outcome, comparison) =
                run_for_comparison(plan, seed, (clients, new_clients), options, run, basis);
            outcome
        }
        Some(InputSource::Recorded(inputs)) => {
            zabsim_simulator::run_recorded(plan, seed, clients, options, inputs)
        }
        Some(InputSource::Live(settings, drive)) => {
            zabsim_simulator::run_live(plan, seed, clients, options, settings, drive)
        }
    };
    let required = Requirements {
        programs: &resolved.programs,
        plan: Some(plan),
        held: &[],
        is_strict: scenario.is_strict(),
        is_explicitly_strict: scenario.strict == Some(true),
        verdict: scenario.expect.verdict,
        measured: Vec::from_iter(scenario.expect.downtime_us.keys().map(String::as_str)),
    };
    let expectations = Expectations::new(scenario, resolved, &script, &outcome);
    let circumstances = conclude(&required, comparison, &mut outcome, |outcome, examiner| {
        expectations.check(outcome, examiner)
    });
    if let Some(recording) = &mut outcome.recording {
        let znodes = |log| znodes_after(outcome.starting_tree.as_deref(), log, |_| false);
        recording.znodes = outcome.log.as_ref().map(znodes).unwrap_or_default();
    }
    // Built-in clients and servers have no secrets of their own.
    if outcome.inputs.is_some() || has_real_servers || loaded.is_some() {
        match only_counts_pass && outcome.report.violation.is_none() && outcome.report.as_expected()
        {
            true => outcome.redact_summary(),
            false => {
                let sources =
                    crate::sources::of_failure(&outcome.report, &resolved.programs, named);
                outcome.redact_with_sources(&sources);
            }
        }
    }
    let mut report = outcome.report;
    let is_applications = !report.circumstances.is_empty();
    let is_from_file = report.violation.is_some() && has_extension(Path::new(named), "toml");
    report.scenario_file = (is_applications || is_from_file).then(|| named.into());
    report.seed = seed_text(seed);
    report.version = build();
    // Take the `--warm-up` option from the original scenario. The generated plan does not show that
    // option, because generation fixes the warm-up's seed, or drops the warm-up for some seeds.
    let mut described = generated.plan.clone();
    described.branching.clone_from(&scenario.plan.branching);
    let added = added_to(&described);
    report.reproduce = reproduce(named, &report.seed, corpus.map(Corpus::dir), &added);
    let bugs = generated.plan.bugs.members();
    let bugs = Vec::from_iter(bugs.map(|bug| format!("{bug}, {}", bug.entry().title)));
    if !bugs.is_empty() {
        let scenario = report.about.clone();
        report
            .about
            .extend(bugs.iter().map(|bug| format!(" Injected: {bug}.")));
        report.about_parts = Some(AboutParts { scenario, bugs });
    }
    // If a corpus was used, store the generated scenario instead of the original, so that the run
    // reproduces without the corpus.
    report.scenario_toml = match corpus {
        Some(_) => generated.to_toml(),
        None => scenario.to_toml(),
    };
    let mut recording = outcome.recording;
    let is_unmet =
        report.violates(CheckKind::Expectation) || report.violates(CheckKind::NotExercised);
    if let (Some(recording), Verdict::Fail) = (&mut recording, report.verdict)
        && !is_unmet
        && !is_applications
    {
        let (history, log) = (&outcome.history, outcome.log.as_ref());
        contradiction::add_evidence(recording, &|out| {
            let tree = loaded.as_ref().map(|loaded| &**loaded.start.tree());
            let access = generated.plan.ensemble.access_control();
            write_history(Start { tree, access }, out, &outcome.options, history, log)
        });
    }
    let mut files = script.left.take();
    files.append(&mut outcome.server_logs);
    if !is_simulated {
        files.extend(commands::to_json(resolved).map(|json| (commands::FILE.to_string(), json)));
    }
    Finished {
        report,
        history: outcome.history,
        options: outcome.options,
        log: outcome.log,
        trace: outcome.trace,
        recording,
        files,
        inputs: outcome.inputs,
        generated,
        captured: outcome.captured,
        circumstances,
        extra_runs,
        redaction: outcome.redaction,
    }
}

/// Returns the counters of a run, such as its numbers of events and elections. If the counters of
/// two runs differ, one run does not reproduce the other.
pub fn counts(report: &RunReport) -> impl PartialEq + use<> {
    let faults: Vec<u64> = report.faults.iter().map(|fault| fault.at_ms).collect();
    (
        (report.events, report.virtual_ms, report.elections),
        (report.client_ops, faults),
    )
}

/// Formats a seed for messages, as reports do. JSON and file names use [`seed_text`] instead.
pub fn display_seed(seed: u64) -> String {
    zabsim_reports::seed(&seed_text(seed))
}

/// Returns the command that reproduces a run. `named` is the scenario's name or path, and `added`
/// holds the further options that [`added_to`] returns.
pub fn reproduce(named: &str, seed: &str, corpus: Option<&Path>, added: &str) -> String {
    let named = shell_word(named);
    let mut command = format!("cargo run --release -- run {named} --seed {seed}");
    if let Some(dir) = corpus {
        command += &format!(" --corpus {}", shell_word(dir));
    }
    command + added
}

/// Returns the `--bug`, `--zookeeper` and `--warm-up` options that reproduce `plan`, each with a
/// leading space. They are needed because these settings may have come from the command line rather
/// than from the scenario file.
pub fn added_to(plan: &Plan) -> String {
    let mut options = String::new();
    for bug in plan.bugs.members() {
        options += &format!(" --bug {}", shell_word(bug.to_string()));
    }
    let servers = plan
        .ensemble
        .real_servers
        .as_ref()
        .map(|real| &real.program);
    if let Some(ServerProgram::ZooKeeper(release)) = servers {
        options += &format!(" --zookeeper {}", shell_word(release));
    }
    if plan.branching.warm_up == Some(WarmUp::default()) {
        options += " --warm-up";
    }
    options
}

/// Quotes `word` for a POSIX shell if necessary. A name that is not valid UTF-8 uses `$'…'` with
/// hexadecimal escapes.
pub fn shell_word(word: impl AsRef<OsStr>) -> String {
    let word = word.as_ref();
    match word.to_str().map(shlex::try_quote) {
        Some(Ok(quoted)) => quoted.into_owned(),
        _ => format!("$'{}'", word.as_encoded_bytes().escape_ascii()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn paths_are_shell_quoted_when_needed() {
        for (word, quoted) in [
            ("leader-crash", "leader-crash"),
            ("../a/b_c.toml", "../a/b_c.toml"),
            ("my scenario.toml", "'my scenario.toml'"),
            ("it's.toml", "\"it's.toml\""),
            ("$HOME", "'$HOME'"),
            ("", "''"),
        ] {
            assert_eq!(shell_word(word), quoted);
        }
        #[cfg(unix)]
        {
            use std::os::unix::ffi::OsStrExt;
            let name = OsStr::from_bytes(b"it's \xff1");
            assert_eq!(shell_word(name), r"$'it\'s \xff1'");
        }
    }
}
