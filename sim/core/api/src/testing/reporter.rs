//! Produces a test's output: failure messages, and warnings about what was not checked.

use super::assertions::{checks_no_client, has_assertion, source};
use super::exercise::Exercise;
use super::{branch, call, command, evidence, location, store};
use std::borrow::Cow;
use std::cell::{Cell, OnceCell};
use std::io::{self, Write};
use std::panic::Location;
use std::path::PathBuf;
use zabsim_driver::cargo::{Case, Record, TestCall};
use zabsim_driver::{Derivable, SEED_VARIABLE, Subject, VERIFY_VARIABLE};
use zabsim_engine::record::unchecked_locks::unchecked_lock;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::ProgramOutline;
use zabsim_engine::spec::seed::{parse_seed, short_seed};
use zabsim_types::behavior::title;
use zabsim_types::cause::Code;
use zabsim_types::run::{RunReport, Verdict};
use zabsim_types::text::by_name;
use zabsim_types::visible::shown;
use zabsim_types::{Error, counted};

/// Reports the runs of one call.
pub(super) struct Reporter {
    pub(super) test: TestCall,
    /// The call site in the test.
    location: &'static Location<'static>,
    /// The source file of the call site, read on first use. `None` if it cannot be found.
    source: OnceCell<Option<String>>,
    /// Whether the warning about unchecked clients has been printed.
    has_warned: Cell<bool>,
    /// Whether the call's failure repeats that of an earlier call.
    pub(super) has_repeated_failure: Cell<bool>,
}

/// The ways to find a run again.
pub(super) struct Address {
    /// The seed and the branch, for messages.
    pub(super) name: String,
    /// The value of `ZABSIM_BRANCH` for a derived run.
    pub(super) branch: Option<String>,
    /// The command that reproduces the run.
    pub(super) command: String,
    /// The directory in which to save it, if there is one.
    pub(super) directory: Option<PathBuf>,
}

/// The messages about a failed run.
pub(super) struct Failure {
    /// A one-line summary.
    pub(super) line: String,
    /// The seed, the violation and the bug.
    heading: String,
    /// The events and the code that led to the violation.
    pub(super) evidence: String,
    /// The commands that reproduce and explain the run.
    commands: String,
    /// The directory of the run, if it was saved.
    pub(super) saved: Option<PathBuf>,
}

impl Failure {
    pub(super) fn message(&self) -> String {
        [&*self.heading, &self.evidence, &self.commands].concat()
    }
}

impl Reporter {
    pub(super) fn new(test: TestCall, location: &'static Location<'static>) -> Reporter {
        Reporter {
            test,
            location,
            source: OnceCell::new(),
            has_warned: Cell::new(false),
            has_repeated_failure: Cell::new(false),
        }
    }

    /// Returns the command that runs exactly this test.
    pub(super) fn command(&self) -> String {
        command::of(&self.test)
    }

    pub(super) fn verify_command(&self, seed: u64) -> String {
        format!("{VERIFY_VARIABLE}={} {}", short_seed(seed), self.command())
    }

    pub(super) fn address(&self, seed: u64, branch: Option<String>) -> Address {
        let seed = short_seed(seed);
        let (with, assignment) = match &branch {
            Some(text) => (" with", format!(" {}='{text}'", branch::VARIABLE)),
            None => Default::default(),
        };
        Address {
            name: format!("seed {seed}{with}{assignment}"),
            command: format!("{SEED_VARIABLE}={seed}{assignment} {}", self.command()),
            directory: store::directory(&self.test, &seed),
            branch,
        }
    }

    /// Saves a failed run, and builds its messages. `reason` replaces the run's own violation.
    pub(super) fn failure(
        &self,
        case: &Case,
        outcome: &RunOutcome,
        address: Address,
        reason: Option<&str>,
    ) -> Failure {
        // A run that has failed for another `reason` has not been masked yet.
        let mut outcome = Cow::Borrowed(outcome);
        if outcome.report.verdict == Verdict::Pass {
            outcome.to_mut().redact();
        }
        let outcome = &*outcome;
        let (report, names) = (&outcome.report, ProgramOutline::all_names(&case.programs()));
        let (word, violation) = match reason {
            Some(reason) => (Verdict::Fail.word(), reason.into()),
            None => describe_violation(report),
        };
        let (seed, command) = (short_seed(case.seed), &address.command);
        let heading = format!(
            "seed {seed}: {word}\n{}{}{}",
            shown(&violation),
            shown(&reason.map_or_else(|| describe_bug(outcome), |_| String::new())),
            evidence::hint(outcome)
                .map(|hint| format!("\nhint: {hint}"))
                .unwrap_or_default(),
        );
        let mut commands = format!("\nreproduce with: {command}");
        let script = case.listed(outcome).script();
        let mut record = Record::new(&self.test, script, case.failure(outcome).as_ref());
        let aimed = match outcome.test.has_replaced_faults {
            true => &case.with_processes(),
            false => case,
        };
        record.aimed = aimed.is_aimed().then(|| branch::text(aimed));
        let mut saved = None;
        if let Some(location) = &address.directory {
            match store::save(
                location,
                case,
                &record,
                outcome,
                command,
                address.branch.as_deref(),
            ) {
                Ok(()) => {
                    let location = saved
                        .insert(store::relative_to_working_dir(location))
                        .display();
                    commands += &format!("\nexplain with: zabsim explain {location}");
                    commands += &format!("\nHTML report: zabsim report {location} --out run.html");
                }
                Err(problem) => commands += &format!("\ncannot save the run: {problem}"),
            }
        }
        let line = format!(
            "{}: {}",
            address.name,
            shown(violation.lines().next().unwrap_or_default())
        );
        Failure {
            line,
            heading,
            evidence: evidence::of(outcome, &names),
            commands,
            saved,
        }
    }

    /// Prints text that `--show-output` displays.
    #[expect(clippy::print_stdout, reason = "it belongs to the test's output")]
    pub(super) fn print(&self, text: &str) {
        println!("{}", text.trim_end());
    }

    /// Warns once about what a passing run of the test's own clients left unchecked.
    pub(super) fn warn_if_unchecked(&self, outcome: &RunOutcome) {
        if !self.has_warned.get()
            && let Some(what) = self.unchecked(outcome)
        {
            self.has_warned.set(true);
            self.warn_once(&what);
        }
    }

    /// Fails if a part of the test has not been exercised. If the runs are not `all_seeds` of the
    /// test, that is only a warning.
    pub(super) fn report_exercise(
        &self,
        exercise: &Exercise,
        all_seeds: bool,
    ) -> Result<(), Error> {
        exercise.require_names()?;
        let gaps = exercise.gaps(&|| self.source().is_some_and(has_assertion));
        let (errors, warnings): (Vec<_>, Vec<_>) = gaps
            .into_iter()
            .partition(|gap| all_seeds && !gap.depends_on_seed);
        for warning in warnings {
            self.warn_once(&format!("warning: {}", shown(&warning.text)));
        }
        let errors = Vec::from_iter(
            errors
                .iter()
                .map(|gap| format!("undecided: {}", shown(&gap.text))),
        );
        if errors.is_empty() {
            Ok(())
        } else {
            Err(errors.join("\n").into())
        }
    }

    fn source(&self) -> Option<&str> {
        self.source.get_or_init(|| source(self.location)).as_deref()
    }

    /// Like [`Self::warn`], unless an earlier call of the test had the same warning.
    fn warn_once(&self, warning: &str) {
        if call::is_new_warning(warning) {
            self.warn(warning);
        }
    }

    /// Prints a warning to stderr, bypassing the output capture of the test harness.
    pub(super) fn warn(&self, warning: &str) {
        let _ = writeln!(
            io::stderr(),
            "zabsim: {}: {warning}",
            store::name_of(&self.test)
        );
    }

    /// Returns a warning if a passing run used what looks like a lock without claiming it, or
    /// checked nothing about its clients. A model of its own counts as a check of both.
    fn unchecked(&self, outcome: &RunOutcome) -> Option<String> {
        if !outcome.test.checks.is_empty() {
            return None;
        }
        if let Some(lock) = unchecked_lock(&outcome.report, &outcome.history) {
            let lock = outcome.redaction.redactor.text(&lock);
            return Some(format!(
                "{lock} looks like a lock, but mutual exclusion was not checked\n\
                 hint: call `client.claim(\"{lock}\")` while a client holds it"
            ));
        }
        checks_no_client(self.source()?, &outcome.history).then(|| {
            format!(
                "only the servers were checked, because {} has no assertion and no client made \
                 a claim",
                self.location.file()
            )
        })
    }
}

/// Returns the word for a run's verdict, and the description of its violation.
pub(super) fn describe_violation(report: &RunReport) -> (&'static str, String) {
    let (Some(violation), cause) = (&report.violation, report.cause().unwrap_or_default()) else {
        return (report.verdict.word(), "no check failed".into());
    };
    // A failed assertion is an ordinary failure, not a crash of the simulator.
    if cause.code == Code::TestPanicked {
        return (Verdict::Fail.word(), violation.message.clone());
    }
    let condensed = cause.presentation().condensed;
    let message = by_name(condensed.as_ref().unwrap_or(&violation.message));
    (
        report.verdict.word(),
        format!("{}: {message}", violation.check),
    )
}

/// Returns the lines with the behavior, the code and the remedy of a run's bug, each after a newline.
fn describe_bug(outcome: &RunOutcome) -> String {
    let lines = outcome.report.behavior.as_ref().map(|behavior| {
        let remedy = behavior
            .remedy
            .as_ref()
            .map(|text| format!("\nhint: {text}"));
        let title = title(behavior, location::of(outcome).as_ref());
        format!("\nbug: {title}{}", remedy.unwrap_or_default())
    });
    lines.unwrap_or_default()
}

/// Summarizes what was checked in a passing run.
pub(super) fn summary(outcome: &RunOutcome) -> String {
    let report = &outcome.report;
    let ops = report.client_ops;
    let examined = report.checks.iter().filter(|check| check.examined > 0);
    format!(
        "seed {}: {} of {}, verified by {} checks",
        short_seed(parse_seed(&report.seed).unwrap_or_default()),
        counted(ops.ok + ops.failed + ops.unknown, "operation"),
        counted(report.clients.into(), "client"),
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
    fn the_timeline_shows_a_crash_and_the_restart() {
        let outcome = ensemble(3).outcome(1, |sim| async move {
            sim.crash_leader().await;
            sim.sleep(std::time::Duration::from_secs(30)).await;
        });
        let timeline = outcome.report.timeline.iter();
        use zabsim_types::run::Topic;
        let entries = timeline.filter(|line| {
            line.topic == Topic::Death
                || line.event() == zabsim_types::timeline::TimelineEvent::Restarted
        });
        let entries: Vec<_> = entries.map(|line| (&line.who, line.topic)).collect();
        let [(crashed, Topic::Death), (restarted, Topic::Process)] = entries[..] else {
            panic!("{entries:?}");
        };
        assert_eq!(crashed, restarted);
    }

    #[test]
    fn a_failure_has_no_credential() {
        let outcome = ensemble(3).outcome(1, |sim| async move {
            let (client, url) = (sim.connect().await, "pg://app:qzMarker@db");
            let _ = client
                .create("/settings", url, CreateMode::Persistent)
                .await;
            let _held = client.claim("qzMarker");
            assert!(url.is_empty(), "no route to {url}");
        });
        let history = format!("{:?}", outcome.history);
        let results = format!("{history} {:?}", outcome.report);
        assert!(history.contains("***password***") && !results.contains("qzMarker"));
    }

    #[test]
    fn an_unclaimed_lock_is_detected() {
        let unchecked = |mode, claims| {
            let outcome = ensemble(3).outcome(1, move |sim| contend_for_node(sim, mode, claims));
            assert_eq!(outcome.report.verdict.word(), "pass");
            unchecked_lock(&outcome.report, &outcome.history)
        };
        assert_eq!(
            unchecked(CreateMode::Ephemeral, false).as_deref(),
            Some("/office")
        );
        assert_eq!(unchecked(CreateMode::Ephemeral, true), None);
        assert_eq!(
            unchecked(CreateMode::EphemeralSequential, false).as_deref(),
            Some("/")
        );
        // Persistent nodes do not suggest a lock.
        assert_eq!(unchecked(CreateMode::PersistentSequential, false), None);
    }
}
