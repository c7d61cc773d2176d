//! Produces a test's output: failure messages, saved runs, and warnings about what was not checked.

use super::assertions::{checks_no_client, source};
use super::seeds::{BRANCH_VARIABLE, SEED_VARIABLE, VERIFY_VARIABLE, env_var};
use std::cell::Cell;
use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::panic::Location;
use std::path::{Path, PathBuf};
use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Mutex, MutexGuard, OnceLock};
use zabsim_model::znode;
use zabsim_simulator::internal::account::{Account, ReportedWarnings, Rule, Warning, warnings_of};
use zabsim_simulator::internal::spec::limits::{Capture, HostActivity};
use zabsim_simulator::internal::{
    PICTURE, RunOutcome, divergence, parse_seed, short_seed, unchecked_lock,
};
use zabsim_types::internal::run::{RunReport, TimelineEntry, Verdict};
use zabsim_types::text::by_name;
use zabsim_types::visible::shown;

/// The file of a saved run with what a verification needs besides the report and the history.
pub(super) const TEST_FILE: &str = "test.json";

thread_local! {
    /// The number of reporters that this test has created.
    static CALLS: Cell<u32> = const { Cell::new(0) };
}

/// Selects the timeline entries that a failure message shows.
type Filter = Box<dyn Fn(&RunReport, &TimelineEntry) -> bool + Send + Sync>;

/// Reports the runs of one test.
pub(super) struct Reporter {
    /// The test's name, if it has one.
    test: Option<String>,
    /// The number of earlier calls that ran seeds in the same test.
    pub(super) call: u32,
    /// The call site in the test.
    location: &'static Location<'static>,
    /// The source file of the call site, read on first use. `None` if it cannot be found.
    source: OnceLock<Option<String>>,
    filter: Filter,
    /// Whether the warning about unchecked clients has been printed.
    has_warned: AtomicBool,
    /// The warnings of runs that have been printed.
    reported: Mutex<ReportedWarnings>,
    /// The inputs and effects of the programs in each failed run that has not been saved yet, by
    /// seed. They are saved with the run, so that a later run can be compared with them.
    unsaved_activity: Mutex<BTreeMap<u64, HostActivity>>,
    /// The value of [`BRANCH_VARIABLE`] for each derived run that is being reported, by seed.
    branches: Mutex<BTreeMap<u64, String>>,
}

/// A run that failed.
pub(super) struct Failure {
    pub(super) seed: u64,
    /// A one-line summary.
    pub(super) line: String,
    /// The full message, with the last events and the commands that reproduce and explain the run.
    pub(super) full: String,
}

/// The maximum number of timeline entries in a failure message.
const TIMELINE_LINES: usize = 20;

impl Reporter {
    /// Creates the reporter for the calling test.
    #[expect(
        clippy::disallowed_methods,
        reason = "the harness names the thread after the test; no run reads it"
    )]
    #[track_caller]
    pub(super) fn of_this_test(
        filter: impl Fn(&RunReport, &TimelineEntry) -> bool + Send + Sync + 'static,
    ) -> Reporter {
        let thread = std::thread::current();
        let name = thread.name().filter(|name| *name != "main");
        Reporter {
            test: name.map(String::from),
            call: CALLS.replace(CALLS.get() + 1),
            location: Location::caller(),
            source: OnceLock::new(),
            filter: Box::new(filter),
            has_warned: AtomicBool::new(false),
            reported: Mutex::default(),
            unsaved_activity: Mutex::default(),
            branches: Mutex::default(),
        }
    }

    pub(super) fn name(&self) -> &str {
        self.test.as_deref().unwrap_or("a test")
    }

    /// Saves a failed run and builds its messages.
    pub(super) fn failure(&self, outcome: &RunOutcome, seed: u64) -> Failure {
        let test = self
            .test
            .as_ref()
            .map_or(String::new(), |name| format!(" {name}"));
        let (shown_seed, branch) = (short_seed(seed), self.branch_assignment(seed));
        let command = format!("{SEED_VARIABLE}={shown_seed}{branch} cargo test{test}");
        let location = self.run_directory(seed);
        let mut failure = self.describe(outcome, seed, &command, location.as_deref());
        if location.is_some_and(|it| it.join(TEST_FILE).exists()) {
            failure.full += &format!("\nverify a fix with: {}", self.verify_command(seed));
        }
        failure
    }

    /// Saves a failed variation inside the failure of `seed`, and returns its message.
    pub(super) fn failed_variation(&self, outcome: &RunOutcome, seed: u64) -> String {
        let location = self.run_directory(seed).map(|it| it.join("variation"));
        let failure = self.describe(
            outcome,
            seed,
            &self.verify_command(seed),
            location.as_deref(),
        );
        format!("a variation of {}", failure.full)
    }

    fn verify_command(&self, seed: u64) -> String {
        let test = self
            .test
            .as_ref()
            .map_or(String::new(), |name| format!(" {name} -- --exact"));
        format!("{VERIFY_VARIABLE}={} cargo test{test}", short_seed(seed))
    }

    /// Saves a failed run in `location`, and builds its messages. `command` reproduces it.
    fn describe(
        &self,
        outcome: &RunOutcome,
        seed: u64,
        command: &str,
        location: Option<&Path>,
    ) -> Failure {
        let report = &outcome.report;
        let is_test_panic = report
            .cause()
            .is_some_and(|cause| cause.code == "test-panicked");
        let condensed = report
            .cause()
            .and_then(|cause| cause.presentation().condensed);
        let (word, violation) = match &report.violation {
            // A failed assertion is an ordinary failure, not a crash of the simulator.
            Some(violation) if is_test_panic => (Verdict::Fail.word(), violation.message.clone()),
            Some(violation) => (
                report.verdict.word(),
                format!(
                    "{}: {}",
                    violation.check,
                    by_name(condensed.as_ref().unwrap_or(&violation.message))
                ),
            ),
            None => (report.verdict.word(), "no check failed".to_string()),
        };
        let timeline = report.timeline.iter();
        let timeline: Vec<_> = timeline
            .filter(|line| (self.filter)(report, line))
            .collect();
        let tail = timeline.len().saturating_sub(TIMELINE_LINES);
        let timeline = &timeline[tail..];
        // The last timestamp is the widest.
        let width = timeline
            .last()
            .map_or(0, |entry| entry.at.to_string().len());
        let timeline: Vec<String> = timeline
            .iter()
            .map(|entry| {
                let what = entry.short_text();
                let at = entry.at.to_string();
                format!("  {at:>width$} {:<3} {what}", entry.who)
            })
            .collect();
        let (run, shown_seed) = (self.run_name(seed), short_seed(seed));
        let mut full = format!(
            "seed {shown_seed}: {word}\n{violation}\nlast events:\n{}\nreproduce with: {command}",
            timeline.join("\n"),
        );
        match location.map(|it| self.save(it, outcome, seed, command)) {
            None => {}
            Some(Ok(location)) => {
                let location = location.display();
                full += &format!("\nexplain with: zabsim explain {location}");
                full += &format!("\nHTML report: zabsim report {location} --out run.html");
            }
            Some(Err(problem)) => full += &format!("\ncannot save the run: {problem}"),
        }
        let message = violation.lines().next().unwrap_or_default();
        Failure {
            seed,
            line: format!("{run}: {message}"),
            full,
        }
    }

    /// Executes a run with programs. If the run fails, keeps a record of what the programs did. If
    /// `ZABSIM_SEED` selects the seed of a saved run and this run differs, prints the differences.
    pub(super) fn run_with_hosts(
        &self,
        seed: u64,
        branch: Option<String>,
        run: impl FnOnce(Capture) -> RunOutcome,
    ) -> RunOutcome {
        self.branches().extend(branch.map(|it| (seed, it)));
        let mut outcome = run(Capture::default().host_activity());
        let activity = std::mem::take(&mut outcome.captured.host_activity);
        if env_var(SEED_VARIABLE).is_some()
            && let Some(problem) = self.explain_divergence(seed, &outcome.report, &activity)
        {
            self.warn(problem.trim_end());
        }
        if outcome.report.verdict != Verdict::Pass {
            let unsaved = self.unsaved_activity.lock();
            unsaved
                .expect("the mutex is not poisoned")
                .insert(seed, activity);
        }
        outcome
    }

    /// Returns ` ZABSIM_BRANCH='…'` for a derived run, and otherwise an empty string.
    fn branch_assignment(&self, seed: u64) -> String {
        let assign = |value| format!(" {BRANCH_VARIABLE}='{value}'");
        self.branches()
            .get(&seed)
            .cloned()
            .map(assign)
            .unwrap_or_default()
    }

    /// Names a run by all that reproduces it.
    fn run_name(&self, seed: u64) -> String {
        let branch = self.branch_assignment(seed);
        let with = if branch.is_empty() { "" } else { " with" };
        format!("seed {}{with}{branch}", short_seed(seed))
    }

    fn branches(&self) -> MutexGuard<'_, BTreeMap<u64, String>> {
        self.branches.lock().expect("the mutex is not poisoned")
    }

    /// Removes and returns the activity that [`Self::run_with_hosts`] kept for `seed`.
    pub(super) fn take_activity(&self, seed: u64) -> Option<HostActivity> {
        self.branches().remove(&seed);
        let unsaved = self.unsaved_activity.lock();
        unsaved.expect("the mutex is not poisoned").remove(&seed)
    }

    /// Describes how a run differs from the saved run of the same seed. Returns `None` if their
    /// trace hashes are equal, or if no saved run can be read.
    fn explain_divergence(
        &self,
        seed: u64,
        report: &RunReport,
        activity: &HostActivity,
    ) -> Option<String> {
        let location = self.run_directory(seed)?;
        let read = |name| fs::read_to_string(location.join(name)).ok();
        let saved: RunReport = serde_json::from_str(&read("run.json")?).ok()?;
        if saved.trace_hash == report.trace_hash {
            return None;
        }
        let changes = divergence::compare(&read(divergence::FILE)?, activity).ok()?;
        Some(format!(
            "this run differs from the one saved in {}\n{changes}",
            relative_to_working_dir(&location).display()
        ))
    }

    /// Returns the directory in `target/zabsim` for a failed run. Returns `None` if the executable
    /// is not in Cargo's target directory, as for a doctest.
    pub(super) fn run_directory(&self, seed: u64) -> Option<PathBuf> {
        let program = std::env::current_exe().ok()?;
        let deps_dir = program.parent().filter(|dir| dir.ends_with("deps"))?;
        let target_dir = deps_dir.parent()?.parent()?;
        let name = self
            .name()
            .replace("::", "-")
            .replace([' ', '/', '\\'], "-");
        Some(
            target_dir
                .join("zabsim")
                .join(format!("{name}-{}", short_seed(seed))),
        )
    }

    /// Saves a run in `location`, and returns the path to display.
    fn save(
        &self,
        location: &Path,
        outcome: &RunOutcome,
        seed: u64,
        command: &str,
    ) -> io::Result<PathBuf> {
        let report = RunReport {
            scenario: self.name().to_string(),
            about: "A test".to_string(),
            reproduce: command.to_string(),
            ..outcome.report.clone()
        };
        let branch = self.branches().get(&seed).cloned();
        save_into(location, &report, outcome, self.take_activity(seed))?;
        let aims = outcome.inputs.iter().flat_map(|it| it.aims());
        let aims = Vec::from_iter(aims.map(|(_, aim)| aim));
        let test =
            serde_json::json!({ "schema": 1, "call": self.call, "aims": aims, "branch": branch });
        fs::write(location.join(TEST_FILE), test.to_string())?;
        Ok(relative_to_working_dir(location))
    }

    /// Prints the number of runs of a search that passed. `--show-output` displays it.
    #[expect(clippy::print_stdout, reason = "it belongs to the test's output")]
    pub(super) fn passed(&self, runs: u64) {
        println!("{runs} runs passed");
    }

    /// Prints a summary of a passing run, and warns once about anything that it left unchecked.
    #[expect(clippy::print_stdout, reason = "it belongs to the test's output")]
    pub(super) fn passed_run(&self, outcome: &RunOutcome) {
        println!("{}", summary(outcome));
        self.warn_once(outcome);
    }

    /// Prints the warnings of the run of `seed` that no earlier run had.
    pub(super) fn warn_of_run(&self, seed: u64, warnings: Vec<Warning>) {
        let mut reported = self.reported.lock().expect("the mutex is not poisoned");
        for warning in warnings.iter().filter(|warning| reported.insert(warning)) {
            let (run, message) = (self.run_name(seed), shown(&warning.message));
            self.warn(&format!("warning: {run}: {message}"));
        }
    }

    /// Prints what the runs exercised, and the warnings about what they left untested.
    ///
    /// # Panics
    /// If `rule` makes one of those an error.
    #[expect(clippy::print_stdout, reason = "it belongs to the test's output")]
    #[track_caller]
    pub(super) fn conclude(&self, account: &Account, rule: Rule) {
        print!("{}", account.summary().unwrap_or_default());
        let conclusion = account.conclude(rule);
        for warning in &conclusion.warnings {
            self.warn(&format!("warning: {}", shown(warning)));
        }
        let errors = conclusion.errors;
        assert!(errors.is_empty(), "{}", shown(&errors.join("\n")));
    }

    /// Prints a passing run's hints and what it left unchecked. Each warning appears once per test.
    pub(super) fn warn_once(&self, outcome: &RunOutcome) {
        let (report, inputs) = (&outcome.report, outcome.inputs.as_ref());
        let seed = parse_seed(&report.seed).unwrap_or_default();
        self.warn_of_run(seed, warnings_of(report, inputs));
        // Skip this warning for runs with external inputs, such as unmodified programs, because
        // their assertions are not in the test's source.
        if outcome.inputs.is_none()
            && !self.has_warned.load(Ordering::Relaxed)
            && let Some(what) = self.unchecked(outcome)
        {
            self.has_warned.store(true, Ordering::Relaxed);
            self.warn(&what);
        }
    }

    /// Prints a warning to stderr, bypassing the output capture of the test harness.
    pub(super) fn warn(&self, warning: &str) {
        let _ = writeln!(io::stderr(), "zabsim: {}: {warning}", self.name());
    }

    /// Returns a warning if a passing run used what looks like a lock without claiming it, or
    /// checked nothing about its clients.
    fn unchecked(&self, outcome: &RunOutcome) -> Option<String> {
        if let Some(lock) = unchecked_lock(&outcome.report, &outcome.history) {
            return Some(format!(
                "{lock} looks like a lock, but mutual exclusion was not checked\n\
                 hint: call `client.claim(\"{lock}\")` while a client holds it"
            ));
        }
        let source = self
            .source
            .get_or_init(|| source(self.location))
            .as_deref()?;
        checks_no_client(source, &outcome.history).then(|| {
            format!(
                "only the servers were checked, because {} has no assertion and no client made \
                 a claim",
                self.location.file()
            )
        })
    }
}

/// Returns `location` relative to the working directory, or unchanged if it is outside that
/// directory.
fn relative_to_working_dir(location: &Path) -> PathBuf {
    let here = std::env::current_dir().ok();
    let short = here.and_then(|here| location.strip_prefix(here).ok().map(Path::to_path_buf));
    short.unwrap_or_else(|| location.to_path_buf())
}

/// Writes the run's files to the directory `location`, replacing its contents.
fn save_into(
    location: &Path,
    report: &RunReport,
    outcome: &RunOutcome,
    activity: Option<HostActivity>,
) -> io::Result<()> {
    // Remove the files that an earlier build saved, because they belong to a different run.
    if location.exists() {
        fs::remove_dir_all(location)?;
    }
    fs::create_dir_all(location)?;
    if let Some(json) = activity.and_then(divergence::to_json) {
        fs::write(location.join(divergence::FILE), json)?;
    }
    let mut file = BufWriter::new(File::create(location.join("history.jsonl"))?);
    znode::write(
        &mut file,
        &outcome.options,
        &outcome.history,
        outcome.log.as_ref(),
    )?;
    file.flush()?;
    if let Some(recording) = &outcome.recording {
        let mut file = BufWriter::new(File::create(location.join(PICTURE))?);
        serde_json::to_writer(&mut file, recording)?;
        file.flush()?;
    }
    let mut file = BufWriter::new(File::create(location.join("run.json"))?);
    serde_json::to_writer_pretty(&mut file, report)?;
    file.flush()
}

/// Summarizes what was checked in a passing run.
fn summary(outcome: &RunOutcome) -> String {
    let report = &outcome.report;
    let ops = report.client_ops;
    let examined = report.checks.iter().filter(|check| check.examined > 0);
    format!(
        "seed {}: {} operations of {} clients, verified by {} checks",
        short_seed(parse_seed(&report.seed).unwrap_or_default()),
        ops.ok + ops.failed + ops.unknown,
        report.clients,
        examined.count()
    )
}

#[cfg(test)]
mod tests {
    use super::super::{Sim, ensemble};
    use super::*;
    use zabsim_client::Client;
    use zabsim_types::CreateMode;

    async fn create_with_retry(client: &Client, mode: CreateMode) {
        while client.create("/office", "", mode).await.is_err() {
            client.sleep(std::time::Duration::from_millis(100)).await;
        }
    }

    /// Two clients create the same node, one after the other. If `claims` is set, the first client
    /// makes a claim while it owns the node.
    async fn contend_for_node(sim: Sim, mode: CreateMode, claims: bool) {
        let (one, two) = (sim.connect().await, sim.connect().await);
        create_with_retry(&one, mode).await;
        let held = claims.then(|| one.claim("office"));
        let second = sim.spawn(async move { create_with_retry(&two, mode).await });
        sim.sleep(std::time::Duration::from_secs(1)).await;
        drop(held);
        one.close().await.expect("the session closes");
        second.await;
    }

    #[test]
    #[ignore = "runs as a child process of the next test"]
    fn a_program_searches_its_input() {
        let input = env_var("INPUT").expect("the parent sets INPUT");
        crate::programs()
            .without_zookeeper()
            .faults("calm", std::time::Duration::from_secs(1))
            .start("app", 1, ["grep", "new", &input])
            .run();
    }

    #[test]
    #[cfg(all(target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
    fn reproducing_a_saved_run_names_the_changed_file() {
        let program = std::env::current_exe().expect("the test has a path");
        let input = program.with_extension("input");
        let test = "testing::reporter::tests::a_program_searches_its_input";
        let warnings_with = |contents: &str| {
            fs::write(&input, contents).expect("the directory is writable");
            let output = std::process::Command::new(&program)
                .args(["--exact", "--ignored", test])
                .env(SEED_VARIABLE, "1")
                .env("INPUT", &input)
                .output()
                .expect("the test starts");
            assert_eq!(output.status.success(), contents == "new", "{output:?}");
            String::from_utf8_lossy(&output.stderr).into_owned()
        };
        warnings_with("old");
        assert!(!warnings_with("old").contains("differs"));
        let warnings = warnings_with("new");
        for part in [
            &format!("changed file: {input:?}"),
            "difference on host app",
        ] {
            assert!(warnings.contains(part), "{part}: {warnings}");
        }
    }

    #[test]
    fn the_timeline_shows_a_crash_and_the_restart() {
        let outcome = ensemble(3).outcome(1, |sim| async move {
            sim.crash_leader().await;
            sim.sleep(std::time::Duration::from_secs(30)).await;
        });
        let timeline = outcome.report.timeline.iter();
        use zabsim_types::run::Topic;
        let entries = timeline.filter(|line| {
            line.topic == Topic::Death || line.what == zabsim_types::run::STARTS_AGAIN
        });
        let entries: Vec<_> = entries.map(|line| (&line.who, line.topic)).collect();
        let [(crashed, Topic::Death), (restarted, Topic::Process)] = entries[..] else {
            panic!("{entries:?}");
        };
        assert_eq!(crashed, restarted);
    }

    #[test]
    fn an_unclaimed_lock_is_detected() {
        let unchecked_lock = |mode, claims| {
            let outcome = ensemble(3).outcome(1, move |sim| contend_for_node(sim, mode, claims));
            assert_eq!(outcome.report.verdict.word(), "pass");
            crate::unchecked_lock(&outcome.report, &outcome.history)
        };
        assert_eq!(
            unchecked_lock(CreateMode::Ephemeral, false).as_deref(),
            Some("/office")
        );
        assert_eq!(unchecked_lock(CreateMode::Ephemeral, true), None);
        assert_eq!(
            unchecked_lock(CreateMode::EphemeralSequential, false).as_deref(),
            Some("/")
        );
        // Persistent nodes do not suggest a lock.
        assert_eq!(
            unchecked_lock(CreateMode::PersistentSequential, false),
            None
        );
    }
}
