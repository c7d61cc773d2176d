//! One call of `simulate`, `check` or `run`: passes the test to the driver, and translates its
//! events.

use super::call::{self, SavedFailure, env_var};
use super::exercise::Exercise;
use super::reporter::{Address, Failure, Reporter, describe_violation, summary};
use super::{branch, determinism, evidence, regressions, requests, shrinking, store, verify};
use std::panic::{Location, resume_unwind};
use std::path::Path;
use std::sync::Arc;
use zabsim_driver::cargo::{Case, Code, REQUEST_VARIABLE, Record, Run, Runs, Script};
use zabsim_driver::{
    Derivable, Event, Options, Reason, RunResult, SEED_VARIABLE, Selection, SetOutcome, Subject,
    Summary, Variables, cores, outputs,
};
use zabsim_engine::run::RunOutcome;
use zabsim_types::visible::shown;
use zabsim_types::{Error, counted, error};

/// A test and the user's choices.
pub struct Session<'a> {
    /// The test without its script.
    pub test: Case,
    /// The faults that replace the random ones, if any.
    pub script: Option<&'a Script>,
    /// Prepares a run of the test's code.
    pub code: Code<'a>,
    /// Whether a gap in what the runs exercised fails the test.
    pub is_strict: bool,
    /// Whether the test asks for one run at a time.
    pub is_sequential: bool,
    /// The environment variables that select the seeds.
    pub variables: Variables,
}

/// The origin of a set's faults.
#[derive(Clone, Copy, PartialEq)]
enum Source<'a> {
    Seeds,
    /// This value of `ZABSIM_BRANCH`.
    Branch(&'a str),
    /// This adopted file.
    Regression(&'a Path),
}

/// Returns the value, or fails the test with the error.
#[track_caller]
pub fn or_fail<T>(result: Result<T, impl std::fmt::Display>) -> T {
    match result {
        Ok(value) => value,
        Err(message) => panic!("{message}"),
    }
}

/// Returns `test` with the faults of `script`, if there is one.
pub(super) fn scripted(test: &Case, script: Option<&Script>) -> Result<Case, Error> {
    script
        .map_or(Ok(test.clone()), |it| test.with_script(it))
        .map_err(|error| error!("invalid script: {error}"))
}

/// How often a failed seed is repeated. A failure that needs one order of a `HashMap` can easily
/// recur once by chance.
const FAILURE_REPETITIONS: usize = 6;

/// How often a seed that behaved differently among concurrent runs is repeated alone.
const SUSPECT_REPETITIONS: usize = 20;

/// The result of a set in which no run has failed reproducibly.
enum Attempt {
    Finished(Box<Summary>),
    /// This run behaved differently alone, so concurrent runs may share state.
    Disturbed(Box<(Arc<Case>, Address)>),
}

fn not_reproducible(address: &Address, difference: &str) -> Error {
    error!(
        "{}: fail\n{}\nreproduce with: {}",
        address.name,
        shown(difference),
        address.command
    )
}

impl Session<'_> {
    /// Runs the `declared` seeds, or what the environment selects instead. Panics on a failure.
    #[track_caller]
    pub fn run(&self, declared: &mut dyn Iterator<Item = u64>, warnings: &[String]) {
        let reporter = Reporter::new(call::begin(Location::caller()), Location::caller());
        warnings.iter().for_each(|it| reporter.warn(it));
        let result = self.dispatch(&reporter, declared);
        if let (Err(message), true) = (&result, reporter.has_repeated_failure.get()) {
            // The caller has caught the same failure before. proptest does so while it shrinks an
            // input, and prints the last message itself.
            resume_unwind(Box::new(message.to_string()));
        }
        or_fail(result);
        call::end();
    }

    fn options(&self) -> Options {
        let is_search = self.variables.is_search();
        Options {
            threads: if self.is_sequential { 1 } else { cores() },
            keeps_going: is_search,
            saves_failures: true,
            is_strict: self.is_strict,
        }
    }

    pub(super) fn dispatch(
        &self,
        reporter: &Reporter,
        declared: &mut dyn Iterator<Item = u64>,
    ) -> Result<(), Error> {
        if let Some(directory) = std::env::var_os(REQUEST_VARIABLE) {
            return requests::respond(
                directory.as_ref(),
                &reporter.test,
                &self.test,
                self.code,
                self.options(),
            );
        }
        let mut test = scripted(&self.test, self.script)?;
        if let Some(seed) = self.variables.verify {
            return verify::verify(
                reporter,
                (seed, declared),
                &test,
                self.code,
                self.options().threads,
            );
        }
        let branch = env_var(branch::VARIABLE);
        if let Some(text) = &branch {
            test = self.on_branch(reporter, &test, text).map_err(|it| {
                it.hint("copy the whole command that the failure printed, or paste its script")
            })?;
        }
        let first = self.script.and_then(|it| it.seed);
        let mut selection = self.variables.select(|| match self.variables.is_search() {
            true => (1..=u64::MAX).into(),
            false => first
                .into_iter()
                .chain(declared.filter(|it| Some(*it) != first))
                .collect(),
        });
        // A loop, such as proptest's, reaches a call many times. They all share one time limit.
        selection.deadline = call::shared_deadline(&reporter.test, selection.deadline);
        if self.variables.is_guided() && test.with_processes().is_aimed() && !test.is_aimed() {
            let probe = test.generate(selection.seeds.iter().next().unwrap_or_default());
            if self.execute(&probe, false).test.has_replaced_faults {
                test = test.with_processes();
            }
        }
        if self.variables.seed.is_none() {
            self.run_regressions(reporter)?;
        }
        let source = branch.as_deref().map_or(Source::Seeds, Source::Branch);
        let summary = self.run_set(reporter, &test, &selection, source)?;
        match &summary.outcome {
            // Rust's test harness cannot skip a test that has started.
            SetOutcome::Skipped(skip) => {
                reporter.warn(&format!("every run was skipped: {}", shown(&skip.reason)))
            }
            SetOutcome::Passed if self.variables.is_search() => {
                let noun = if summary.runs == 1 { "run" } else { "runs" };
                reporter.print(&format!("{} {noun} passed", summary.runs))
            }
            _ => {}
        }
        summary.account.summary().inspect(|it| reporter.print(it));
        match &summary.conclusion.errors[..] {
            [] if self.variables.seed.is_some() => Ok(()),
            [] => regressions::require_tests(reporter, &|record| self.reproduces(record)),
            errors => Err(shown(&errors.join("\n")).to_string().into()),
        }
    }

    /// Whether the script of another test's `record` gives its failure in this test.
    fn reproduces(&self, record: &Record) -> bool {
        self.test.with_script(&record.script).is_ok_and(|case| {
            let failure = case.failure(&self.execute(&case, false));
            failure.is_some_and(|failure| record.describes(&failure))
        })
    }

    fn on_branch(&self, reporter: &Reporter, test: &Case, text: &str) -> Result<Case, Error> {
        let variable = branch::VARIABLE;
        let seed = self
            .variables
            .seed
            .ok_or(error!("{variable} requires {SEED_VARIABLE}"))?;
        let saved = reporter.address(seed, None).directory.unwrap_or_default();
        let case = branch::follow(test, &reporter.test, text, &saved)
            .map_err(|error| error!("invalid {variable}: {error}"))?;
        for target in case.goals.iter().map(|it| &it.target) {
            if !case
                .programs()
                .iter()
                .any(|program| program.matches_name(target))
            {
                reporter.warn(&format!(
                    "warning: {variable} names the unknown program {target:?}"
                ));
            }
        }
        Ok(case)
    }

    pub(super) fn run_regressions(&self, reporter: &Reporter) -> Result<(), Error> {
        for (file, case) in regressions::select(&reporter.test, &self.test)? {
            let selection = Selection::chosen(case.seed..=case.seed);
            let result = self.run_set(reporter, &case, &selection, Source::Regression(&file));
            result.map_err(|error| error!("the regression {} fails\n{error}", file.display()))?;
        }
        Ok(())
    }

    /// Runs a set. If a run fails, the error lists the distinct failures, and has the first in full.
    fn run_set(
        &self,
        reporter: &Reporter,
        test: &Case,
        selection: &Selection,
        source: Source<'_>,
    ) -> Result<Summary, Error> {
        let repeats = !matches!(source, Source::Regression(_)) && call::must_repeat(&reporter.test);
        let run = |options| self.try_set(reporter, test, selection, (source, repeats), options);
        let sequential = Options {
            threads: 1,
            ..self.options()
        };
        let (case, address) = match run(self.options())? {
            Attempt::Finished(summary) => return Ok(*summary),
            Attempt::Disturbed(suspect) => *suspect,
        };
        // A seed that is not deterministic looks the same, but must not get another chance.
        let alone = self.execute(&case, false);
        if let Some(difference) = self.instability(&case, &alone) {
            return Err(not_reproducible(&address, &difference));
        }
        match run(sequential)? {
            Attempt::Finished(summary) => Ok(*summary),
            Attempt::Disturbed(_) => unreachable!("sequential runs do not disturb each other"),
        }
    }

    /// Implements [`Self::run_set`], and executes the first seed twice if `repeats` is set.
    fn try_set(
        &self,
        reporter: &Reporter,
        test: &Case,
        selection: &Selection,
        (source, repeats): (Source<'_>, bool),
        options: Options,
    ) -> Result<Attempt, Error> {
        let is_closure = test.test_programs().is_none();
        let has_several = selection.seeds.iter().nth(1).is_some();
        let may_interfere =
            is_closure && options.threads > 1 && has_several && !options.keeps_going;
        let mut suspect = None;
        let is_regression = matches!(source, Source::Regression(_));
        let guide_seed = selection
            .seeds
            .iter()
            .next()
            .filter(|_| self.variables.is_guided() && !is_regression);
        let (mut lines, mut first, mut exercise) = (Vec::new(), None, Exercise::default());
        let mut repeated = None;
        let mut on_event = |event: Event<'_, Run>| match event {
            Event::Run(result, run) => {
                self.report_run(reporter, result, run, source);
                if is_closure && result.failure().is_none() {
                    exercise.add(&run.case, &run.outcome);
                    if repeats && repeated.is_none() {
                        repeated = Some((
                            run.case.clone(),
                            run.outcome.clone(),
                            source.address(reporter, run),
                        ));
                    }
                }
            }
            Event::Failure(result, run) => {
                let address = source.address(reporter, &run);
                let known = address
                    .directory
                    .as_ref()
                    .and_then(|it| store::shrunk_before(it, &run.outcome));
                let reason = result
                    .failure()
                    .filter(|it| it.reason != Reason::Violation)
                    .map(|it| &*it.summary);
                let difference = (0..FAILURE_REPETITIONS)
                    .filter(|_| is_closure && first.is_none())
                    .find_map(|_| self.repeat(&run.case, &run.outcome));
                if may_interfere && (reason.is_some() || difference.is_some()) {
                    return suspect = Some((run.case.clone(), address));
                }
                let command = address.command.clone();
                let mut failure = reporter.failure(&run.case, &run.outcome, address, reason);
                if self.variables.is_search() {
                    // The harness would hold the message back until the test ends, hours later.
                    reporter.warn(&format!("{}\nreproduce with: {command}", failure.line));
                }
                lines.push((result.seed, failure.line.clone()));
                if first.is_some() {
                    return;
                }
                let is_random = test.profile().is_some() || matches!(source, Source::Branch(_));
                let (script, threads) = (known.map(|record| record.script), options.threads);
                let shrunk = (is_random && reason.is_none() && difference.is_none())
                    .then(|| {
                        shrinking::shrunk(
                            &reporter.test,
                            &run,
                            script,
                            self.code,
                            threads,
                            selection.deadline,
                        )
                    })
                    .flatten();
                if let Some(difference) = difference {
                    failure.evidence += &format!("\nerror: {}", shown(&difference));
                } else if is_closure && reason.is_some() {
                    failure.evidence += &format!("\n{}", determinism::HINTS);
                } else if is_closure
                    && let Some(evidence) =
                        self.final_evidence(reporter, &run.case, shrunk.as_ref())
                {
                    failure.evidence = evidence;
                }
                let mut message = failure.message();
                if failure.saved.is_some() && !is_regression {
                    let command = reporter.verify_command(run.case.seed);
                    message += &format!("\nverify a fix with: {command}");
                }
                message.extend(
                    shrunk.map(|record| shrinking::report(&record, failure.saved.as_deref())),
                );
                replace_repeated(reporter, result, failure);
                first = Some(message);
            }
        };
        // The closure shortens the lifetime of the code to that of `test`.
        let summary = Runs::new(test, &|run| (self.code)(run), guide_seed)
            .execute(selection, options, &mut on_event)
            .map_err(|it| it.to_string())?;
        if let Some(suspect) = suspect {
            return Ok(Attempt::Disturbed(suspect.into()));
        }
        for warning in summary
            .conclusion
            .warnings
            .iter()
            .filter(|_| !is_regression)
        {
            reporter.warn(&format!("warning: {}", shown(warning)));
        }
        let Some(message) = first else {
            if let Some((case, outcome, address)) = repeated
                && let Some(difference) = self.repeat(&case, &outcome)
            {
                if may_interfere {
                    return Ok(Attempt::Disturbed((case, address).into()));
                }
                // The first execution in a process also initializes the lazy statics, which may take
                // random numbers from it.
                let later = self.execute(&case, false);
                if later.report.violation.is_some() || self.instability(&case, &later).is_some() {
                    return Err(not_reproducible(&address, &difference));
                }
            }
            if !is_regression {
                reporter.report_exercise(&exercise, self.variables.seed.is_none())?;
            }
            return Ok(Attempt::Finished(summary.into()));
        };
        match self.variables.is_search() {
            true => Err(error!("{}\n\n{message}", list_failures(&summary, &lines))),
            false => Err(message.into()),
        }
    }

    /// Executes `case` once, outside any set.
    fn execute(&self, case: &Case, is_recorded: bool) -> RunOutcome {
        (self.code)(case.variation())(None, is_recorded)
    }

    /// Like [`Self::repeat`], with enough executions to clear a seed that has differed once.
    fn instability(&self, case: &Case, outcome: &RunOutcome) -> Option<String> {
        (0..SUSPECT_REPETITIONS).find_map(|_| self.repeat(case, outcome))
    }

    /// Executes `case` again, and describes how that differs from its `outcome`, if it does.
    fn repeat(&self, case: &Case, outcome: &RunOutcome) -> Option<String> {
        let mut again = self.execute(case, false);
        determinism::difference(outcome, &again)?;
        // Only a recorded run has the places of the test's code, but it may equal the first by chance.
        let recorded = self.execute(case, true);
        if determinism::difference(outcome, &recorded).is_some() {
            again = recorded;
        }
        // Only a failed run is masked, and a difference must show no secret.
        let mut first = outcome.clone();
        [&mut first, &mut again]
            .into_iter()
            .filter(|run| run.report.violation.is_none())
            .for_each(RunOutcome::redact);
        determinism::difference(&first, &again)
    }

    /// Executes the failed `case`, or its `shrunk` form, for the last time, and returns what led to
    /// its violation. `None` if it passes.
    fn final_evidence(
        &self,
        reporter: &Reporter,
        case: &Case,
        shrunk: Option<&Record>,
    ) -> Option<String> {
        let case = shrunk
            .map_or(Ok(case.clone()), |record| case.with_script(&record.script))
            .ok()?;
        reporter.print("zabsim: the output below is that of the failing execution");
        let outcome = self.execute(&case, true);
        outcome.report.violation.as_ref()?;
        let (_, violation) = describe_violation(&outcome.report);
        let heading = shrunk.map(|_| format!("\nwith the shrunk faults: {}", shown(&violation)));
        Some(heading.unwrap_or_default() + &evidence::of(&outcome, &[]))
    }

    fn report_run(&self, reporter: &Reporter, result: &RunResult, run: &Run, source: Source<'_>) {
        for warning in &result.warnings {
            let name = source.address(reporter, run).name;
            reporter.warn(&format!("warning: {name}: {}", shown(&warning.message)));
        }
        if self.variables.seed.is_some()
            && let Some(saved) = source.address(reporter, run).directory
            && let Some(changes) = store::explain_divergence(&saved, &run.case, &run.outcome)
        {
            reporter.warn(changes.trim_end());
        }
        if self.test.test_programs().is_none() && result.failure().is_none() {
            if !self.variables.is_search() {
                reporter.print(&summary(&run.outcome));
            }
            reporter.warn_if_unchecked(&run.outcome);
        }
    }
}

impl Source<'_> {
    fn address(self, reporter: &Reporter, run: &Run) -> Address {
        let seed = run.case.seed;
        match self {
            Source::Seeds => reporter.address(seed, run.choice.map(|_| branch::text(&run.case))),
            Source::Branch(text) => reporter.address(seed, Some(text.replace('\'', "\\u0027"))),
            Source::Regression(file) => Address {
                command: reporter.command(),
                directory: store::directory(
                    &reporter.test,
                    &format!(
                        "regression-{}",
                        file.file_stem().unwrap_or_default().display()
                    ),
                ),
                ..reporter.address(seed, None)
            },
        }
    }
}

/// If an earlier call at the same location has violated the same check, deletes its saved run, and
/// tells the reporter that `failure` is a repetition.
fn replace_repeated(reporter: &Reporter, result: &RunResult, failure: Failure) {
    let check = result
        .failure()
        .map(|found| found.fingerprint.check.clone())
        .unwrap_or_default();
    let saved = SavedFailure {
        check: check.clone(),
        directory: failure.saved.clone(),
    };
    let Some(previous) =
        call::replace_failure(&reporter.test, saved).filter(|earlier| earlier.check == check)
    else {
        return;
    };
    if let Some(directory) = previous
        .directory
        .filter(|old| Some(old) != failure.saved.as_ref())
    {
        // A run that cannot be deleted only takes space.
        outputs::remove_tree(&directory);
    }
    reporter.has_repeated_failure.set(true);
}

/// Lists a search's distinct failures, given the seed and a line for each.
fn list_failures(summary: &Summary, lines: &[(u64, String)]) -> String {
    let failures = counted(lines.len() as u64, "distinct failure");
    let mut text = format!("{failures} in {} runs:", summary.runs);
    for (seed, line) in lines {
        let group = summary
            .failures
            .all()
            .find(|it| it.representative() == seed && it.runs > 1);
        text += &format!("\n{line}");
        text.extend(group.map(|it| format!(" ({} runs)", it.runs)));
    }
    text
}

#[cfg(test)]
mod tests;
