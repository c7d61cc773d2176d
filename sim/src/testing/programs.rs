//! Configures and runs tests of unmodified programs against a simulated ensemble.

use super::child_process::{
    CALL_COUNT, HOLDS, NAME, PROCESS, Process, RELEASES, SERVERS, run_process, this_test,
};
mod guide;
mod hosts;
mod properties;

use super::reporter::Reporter;
use super::search::search;
use super::seeds::{Seeds, choose_seeds, env_var, has_overrides};
use super::verify::SavedFailure;
use super::{Setup, ensemble};
use guide::{Branch, Guide};
use std::error::Error;
use std::future::Future;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;
use zabsim_simulator::internal::account::{
    Account, Goal, Rule, TestSetup, check_restarts, missed_goals, warnings_of_programs,
};
use zabsim_simulator::internal::spec::limits::{PROCESSES_MAX, PatternBudget, RESTART_US_MIN};
use zabsim_simulator::internal::spec::secrets::Secrets;
use zabsim_simulator::internal::spec::{FaultSelection, Plan, aims_faults};
use zabsim_simulator::internal::verification::Variation;
use zabsim_simulator::internal::{
    COPIES_MAX, ClaimSpec, ProgramRun, ProgramSpec, RequiredHolder, check_properties,
    check_required_holders, run_with_programs,
};
use zabsim_simulator::internal::{
    Lapse, fault_free_start_us, generate_host_faults, validate_host_targets, validate_programs,
};
use zabsim_simulator::internal::{RunContext, RunOptions, RunOutcome, ambient, generate_faults};
use zabsim_types::Time;
use zabsim_types::internal::run::{RunReport, TimelineEntry, Topic, Verdict};

/// Starts configuring a test of unmodified programs.
///
/// The programs can be written in any language, or be [processes](Programs::processes) that run the
/// test's own code. They run in virtual time, once for each seed, while zabsim injects random
/// faults into servers and programs. The test fails if a program fails, a check fails, or two
/// [claims](Programs::claims) overlap.
///
/// The defaults are three servers, 100 seeds and 60 s of `standard` faults. Programs require
/// x86-64 Linux with glibc.
///
/// ```no_run
/// use std::time::Duration;
///
/// zabsim::programs()
///     .start("leader", 3, ["target/debug/leader", "{servers}", "{name}"])
///     .claims("leadership", " leads$", " steps down$")
///     .held("leadership", Duration::from_secs(30))
///     .run();
/// ```
pub fn programs() -> Programs {
    ensemble(3)
        .faults("standard", Duration::from_secs(60))
        .programs()
}

impl Setup {
    /// Starts configuring a test of unmodified programs on this ensemble. See [`programs()`].
    pub fn programs(self) -> Programs {
        Programs {
            setup: self,
            specs: Vec::new(),
            held: Vec::new(),
            patterns: PatternBudget::default(),
            seeds: (1..=100).collect(),
            is_strict: false,
        }
    }
}

/// A test of unmodified programs. Create one with [`programs()`].
///
/// Methods that configure a program apply to the one that was added last, and panic if there is
/// none.
#[derive(Clone, Debug)]
#[must_use = "the test does nothing until `run` is called"]
pub struct Programs {
    setup: Setup,
    specs: Vec<ProgramSpec>,
    /// The resources that must have a holder after the faults end.
    held: Vec<RequiredHolder>,
    /// Tracks the total size of this test's regular expressions, which is limited.
    patterns: PatternBudget,
    seeds: Vec<u64>,
    is_strict: bool,
}

impl Programs {
    /// Adds `copies` instances of a command.
    ///
    /// The command is executed without a shell. In its arguments, `{servers}` expands to the
    /// connection string and `{name}` to the instance's name, such as `leader-1`. An integration
    /// test can locate a binary of its package with `env!("CARGO_BIN_EXE_leader")`.
    ///
    /// # Panics
    /// If `name` is not a valid host name, or `copies` is 0 or above the limit.
    pub fn start<S: Into<String>>(
        mut self,
        name: &str,
        copies: u32,
        command: impl IntoIterator<Item = S>,
    ) -> Programs {
        assert!(
            (1..=COPIES_MAX).contains(&copies),
            "invalid number of copies of {name}: {copies}\nhint: use 1 to {COPIES_MAX}"
        );
        self.specs.push(ProgramSpec {
            name: String::new(),
            run: command.into_iter().map(Into::into).collect(),
            copies,
            environment: Vec::new(),
            restart_us: None,
            claims: Vec::new(),
            host: Default::default(),
        });
        self.named(name)
    }

    /// Adds `copies` processes that run `code` on a tokio runtime, named `process-1` and so on.
    ///
    /// Each copy is a separate OS process that can be killed, paused or partitioned. The processes
    /// share no memory. The test fails if any of them returns an error.
    ///
    /// Each process executes the test binary again, so any code in the test before this call also
    /// runs in each process.
    ///
    /// ```no_run
    /// # struct Elector;
    /// # impl Elector {
    /// #     async fn connect(_: &str) -> std::io::Result<Elector> { Ok(Elector) }
    /// #     async fn campaign(&self, _: &str) -> std::io::Result<()> { Ok(()) }
    /// # }
    /// # async fn work() {}
    /// zabsim::programs()
    ///     .processes(3, |me| async move {
    ///         let elector = Elector::connect(&me.servers()).await?;
    ///         loop {
    ///             elector.campaign(&me.name()).await?;
    ///             let _claim = me.claim("leadership");
    ///             work().await;
    ///         }
    ///     })
    ///     .run();
    /// ```
    ///
    /// # Panics
    /// If `copies` is 0 or above the limit.
    pub fn processes<F, Fut>(self, copies: u32, code: F) -> Programs
    where
        F: FnOnce(Process) -> Fut,
        Fut: Future<Output = Result<(), Box<dyn Error + Send + Sync>>>,
    {
        let call_index = CALL_COUNT.replace(CALL_COUNT.get() + 1);
        if env_var(PROCESS)
            .is_some_and(|parent_call_index| parent_call_index == call_index.to_string())
        {
            run_process(code);
        }
        let claims = ClaimSpec {
            what: None,
            from: format!("^{HOLDS} (?<what>.+)$"),
            until: Some(format!("^{RELEASES} (?<what>.+)$")),
            lapse: None,
            grace_us: None,
            within_us: None,
        };
        let mut programs = self
            .start("process", copies, this_test())
            .environment(PROCESS, &call_index.to_string())
            .environment(SERVERS, "{servers}")
            .environment(NAME, "{name}");
        programs.last().claims.push(claims);
        programs.claim_options(|options| options.framework = true)
    }

    /// Returns the program that was added last.
    fn last(&mut self) -> &mut ProgramSpec {
        let last = self.specs.last_mut();
        last.expect("no program to configure: call `start` or `processes` first")
    }

    /// Renames the program. This is required if a test calls [`processes`](Self::processes) twice.
    ///
    /// # Panics
    /// If `name` is not a valid host name.
    pub fn named(mut self, name: &str) -> Programs {
        if let Err(problem) = ProgramSpec::check_name(name) {
            panic!("invalid program name \"{name}\": {problem}");
        }
        self.last().name = name.to_string();
        self
    }

    /// Sets an environment variable, with the same placeholders as in [`start`](Self::start).
    /// Programs do not inherit the test's full environment.
    pub fn environment(mut self, name: &str, value: &str) -> Programs {
        let variable = (name.to_string(), value.to_string());
        self.last().environment.push(variable);
        self
    }

    /// Restarts the program after the given delay if it fails, as a supervisor would. By default, a
    /// failing program fails the test.
    ///
    /// Use at least 100 ms, as a scenario file requires. A shorter delay is applied with a warning,
    /// because a program that fails immediately would restart thousands of times.
    pub fn restart(mut self, after: Duration) -> Programs {
        self.last().restart_us = Some(Time::micros(after));
        self
    }

    /// Declares a claim on the resource `what`. The program holds the resource from when it prints
    /// a line that matches `from`, until it prints a line that matches `until` or exits. The test
    /// fails if two programs hold the resource at the same time.
    ///
    /// # Panics
    /// If a pattern is invalid, or the patterns of this test exceed the limits on their size.
    pub fn claims(self, what: &str, from: &str, until: &str) -> Programs {
        self.add_claim(what, from, Some(until))
    }

    fn add_claim(mut self, what: &str, from: &str, until: Option<&str>) -> Programs {
        for pattern in std::iter::once(from).chain(until) {
            if let Err(problem) = self.patterns.admit(pattern) {
                panic!("invalid pattern for the claim \"{what}\": {problem}");
            }
        }
        self.last().claims.push(ClaimSpec {
            what: Some(what.to_string()),
            from: from.to_string(),
            until: until.map(String::from),
            lapse: None,
            grace_us: None,
            within_us: None,
        });
        self
    }

    /// Makes the last claim a lease, which expires after `lasts` unless the program claims it
    /// again.
    pub fn lease(self, lasts: Duration) -> Programs {
        self.lapse(Lapse::AfterUs(Time::micros(lasts)))
    }

    /// Makes the last claim end with the program's session, whether or not the program notices.
    pub fn with_session(self) -> Programs {
        self.lapse(Lapse::WithSession)
    }

    /// Sets the condition that ends the last claim without a release.
    fn lapse(mut self, lapse: Lapse) -> Programs {
        let claim = self.last().claims.last_mut();
        claim
            .expect("no claim to configure: call `claims` first")
            .lapse = Some(lapse);
        self
    }

    /// Requires some program to hold `what` within the given time after the last fault has ended.
    pub fn held(mut self, what: &str, within: Duration) -> Programs {
        self.held.push(RequiredHolder {
            what: what.to_string(),
            within_us: Time::micros(within),
        });
        self
    }

    /// Sets the [profile](crate::PROFILES) of random faults, and the virtual duration for which
    /// they are injected.
    pub fn faults(mut self, profile: &str, during: Duration) -> Programs {
        self.setup = self.setup.faults(profile, during);
        self
    }

    /// Sets the seeds. The default is `1..=100`.
    pub fn seeds(mut self, seeds: impl IntoIterator<Item = u64>) -> Programs {
        self.seeds = seeds.into_iter().collect();
        self
    }

    /// Fails the test, instead of warning, if its programs never connect, have no property or meet
    /// no fault, or if a [restart](Self::restart) hides a failure.
    pub fn strict(mut self) -> Programs {
        self.is_strict = true;
        self
    }

    /// Runs the test once for each seed, on all CPUs. [Environment variables](crate::testing#seeds)
    /// can override the seeds.
    ///
    /// # Panics
    ///
    /// If a run does not pass. The message has the first failing seed, its last events and the
    /// command that reproduces it. This method also panics if a pattern of
    /// [`claims`](Self::claims) never matches, a property never examines anything, or the
    /// [`processes`](Self::processes) never connect, claim or finish. With `ZABSIM_SEED`, these
    /// give only a warning.
    #[track_caller]
    pub fn run(self) {
        // A child process executes the test from the start. If it gets here, a later `processes`
        // call started it, so it must skip this run to reach that call.
        if env_var(PROCESS).is_some() {
            return;
        }
        self.run_seeds(choose_seeds(self.seeds.iter().copied()));
    }

    /// Validates the configuration and runs the seeds. Panics in the same cases as [`Self::run`].
    #[track_caller]
    pub(super) fn run_seeds(&self, wanted: Seeds) {
        assert!(
            !self.specs.is_empty(),
            "no programs to run\nhint: add one with `start` or `processes`"
        );
        let names = ProgramSpec::all_names(&self.specs);
        assert!(
            names.len() <= PROCESSES_MAX,
            "the programs and their copies exceed the limit of {PROCESSES_MAX} processes"
        );
        for (index, name) in names.iter().enumerate() {
            let is_new = !names[..index].contains(name);
            assert!(
                is_new,
                "duplicate program name \"{name}\"\nhint: rename one with `named`"
            );
        }
        if let Err(error) = validate_programs(&self.specs) {
            panic!("{error}");
        }
        for fault in &self.setup.plan.faults {
            if let Err(error) = validate_host_targets(&fault.action, &self.specs) {
                panic!("{}: {error}", fault.label);
            }
        }
        if let Err(error) = ProgramSpec::check_all(&self.specs) {
            panic!("{error}");
        }
        let reporter =
            Reporter::of_this_test(move |report, line| is_relevant(&names, report, line));
        for warning in self.specs.iter().filter_map(short_restart_warning) {
            reporter.warn(&warning);
        }
        let setup = self.test_setup();
        let goals = [setup.declared_goals(), setup.implied_goals()].concat();
        let account = Mutex::new(Account::default());
        let guide = self.guide(&wanted);
        let faults_from_us = fault_free_start_us(&self.setup.profile, &self.setup.plan);
        let run_branch = |seed, branch: &Branch| {
            let outcome = reporter.run_with_hosts(seed, branch.text(), |mut capture| {
                if guide.is_some() {
                    capture = capture.landmarks(faults_from_us);
                }
                self.execute(seed, branch, RunContext::default().capturing(capture))
            });
            let (report, inputs) = (&outcome.report, outcome.inputs.as_ref());
            reporter.warn_of_run(seed, warnings_of_programs(report, &outcome.history, inputs));
            let of_run = self.account(&goals, seed, &outcome);
            let mut account = account.lock().expect("the mutex is not poisoned");
            account.merge(of_run);
            outcome
        };
        let selected = Branch::selected();
        for target in selected.goals.iter().map(|it| &it.target) {
            if !self
                .specs
                .iter()
                .any(|it| it.name == *target || it.names().contains(target))
            {
                reporter.warn(&format!(
                    "warning: ZABSIM_BRANCH names the unknown program {target:?}"
                ));
            }
        }
        let run = |seed| match &guide {
            Some(guide) => guide.run(seed, |branch| run_branch(seed, branch)),
            None => run_branch(seed, &selected),
        };
        match wanted {
            Seeds::List(seeds) => {
                if let Some((seed, outcome)) = Programs::first_failure(&seeds, &run) {
                    panic!("{}", reporter.failure(&outcome, seed).full);
                }
            }
            Seeds::Search { seeds, time } => {
                let run = &run;
                search(seeds, time, &reporter, |seed| Box::new(move || run(seed)));
            }
            Seeds::Verify(seed) => return self.verify(seed, &reporter),
        }
        let account = account.into_inner().expect("the mutex is not poisoned");
        let rule = Rule {
            is_strict: self.is_strict,
            has_all_seeds: !has_overrides(),
        };
        reporter.conclude(&account, rule);
    }

    /// Verifies the fix of the failure that was saved for `seed`.
    #[track_caller]
    fn verify(&self, seed: u64, reporter: &Reporter) {
        let (saved, mut plan) = (SavedFailure::load(reporter, seed), self.plan(seed));
        if let Some(text) = &saved.branch {
            let branch =
                Branch::parse(text).unwrap_or_else(|it| panic!("invalid saved branch: {it}"));
            plan.branching.points = branch.points;
        }
        let goals = &self.test_setup().declared_goals();
        saved.verify(reporter, plan, &self.specs, |variation| {
            Box::new(move || {
                let (setup, plan) = (self.test_setup(), variation.plan.clone());
                let mut outcome = self.execute_plan(variation, RunContext::default());
                let run = (&outcome.report, &outcome.history[..]);
                let activity = setup.activity(&plan, run, outcome.inputs.as_ref());
                // A pass does not count if a property examined nothing.
                outcome.report.as_expected &=
                    missed_goals(goals.iter(), run, activity.as_ref()).is_empty();
                outcome
            })
        });
    }

    /// Returns a guide if the faults are aimed and the seeds have no end.
    fn guide(&self, wanted: &Seeds) -> Option<Guide> {
        let Seeds::Search { seeds, .. } = wanted else {
            return None;
        };
        let is_guided = *seeds.end() == u64::MAX && aims_faults(&self.setup.profile, &self.specs);
        is_guided.then(|| Guide::new(*seeds.start()))
    }

    /// Returns the parts of the test that determine what its runs should exercise.
    fn test_setup(&self) -> TestSetup<'_> {
        TestSetup {
            programs: &self.specs,
            has_built_in_clients: false,
            has_servers: self.setup.plan.ensemble.servers() > 0,
            is_calm: self.setup.profile == "calm" && self.setup.plan.faults.is_empty(),
            has_requirements: !self.held.is_empty(),
        }
    }

    /// Returns the account of the run of `seed`.
    fn account(&self, goals: &[Goal], seed: u64, outcome: &RunOutcome) -> Account {
        let (run, inputs) = (
            (&outcome.report, &outcome.history[..]),
            outcome.inputs.as_ref(),
        );
        let activity = self.test_setup().activity(&self.plan(seed), run, inputs);
        let missed = missed_goals(goals.iter(), run, activity.as_ref());
        let gaps = missed.iter().map(|goal| goal.gap.clone()).collect();
        Account::of_run(&outcome.report, activity.as_ref(), gaps)
            .with_coverage(&outcome.captured.fault_coverage)
    }

    /// Returns the plan with the random faults of `seed`, unless the run aims them.
    fn plan(&self, seed: u64) -> Plan {
        let (profile, mut plan) = (&self.setup.profile, self.setup.plan.clone());
        if aims_faults(profile, &self.specs) {
            return plan;
        }
        let program_faults = generate_host_faults(seed, profile, &plan, &self.specs);
        plan.faults.extend(generate_faults(seed, profile, &plan));
        plan.faults.extend(program_faults);
        plan
    }

    /// Runs the test with one seed, and returns the outcome instead of panicking on a failure.
    pub fn outcome(&self, seed: u64) -> crate::RunOutcome {
        self.execute(seed, &Branch::default(), ambient::context())
            .into()
    }

    fn execute(&self, seed: u64, branch: &Branch, context: RunContext) -> RunOutcome {
        let mut plan = self.plan(seed);
        plan.branching.points.clone_from(&branch.points);
        let aimed = aims_faults(&self.setup.profile, &self.specs).then(|| FaultSelection {
            goals: branch.goals.clone(),
            ..FaultSelection::default()
        });
        self.execute_plan(Variation { plan, seed, aimed }, context)
    }

    fn execute_plan(&self, variation: Variation, mut context: RunContext) -> RunOutcome {
        let Variation { plan, seed, aimed } = variation;
        let servers = plan.ensemble.real_servers.as_ref();
        context.secrets = Some(Secrets::default().into_mask(&self.specs, servers));
        let options = RunOptions {
            context,
            ..RunOptions::default()
        };
        let run = ProgramRun {
            programs: self.specs.clone(),
            held: &self.held,
            aimed,
            may_end_early: true,
        };
        let mut outcome = run_with_programs(&plan, seed, Vec::new(), options, run);
        check_restarts(&self.specs, &plan, self.is_strict, &mut outcome);
        check_properties(&self.specs, &mut outcome);
        check_required_holders(&self.specs, &self.held, &mut outcome);
        outcome
    }

    /// Runs the seeds concurrently, and returns the first seed in the list whose run does not pass.
    fn first_failure(
        seeds: &[u64],
        run: &(dyn Fn(u64) -> RunOutcome + Sync),
    ) -> Option<(u64, Box<RunOutcome>)> {
        let next = AtomicUsize::new(0);
        let failed: Mutex<Option<(usize, u64, Box<RunOutcome>)>> = Mutex::new(None);
        let threads = std::thread::available_parallelism().map_or(1, |cores| cores.get());
        std::thread::scope(|scope| {
            for _ in 0..threads.min(seeds.len()) {
                scope.spawn(|| {
                    loop {
                        let index = next.fetch_add(1, Ordering::Relaxed);
                        let Some(seed) = seeds.get(index) else {
                            return;
                        };
                        let outcome = run(*seed);
                        if outcome.report.verdict == Verdict::Pass {
                            continue;
                        }
                        // Start no more seeds. Only the list's first failure is reported, and all
                        // earlier seeds have already started.
                        next.store(seeds.len(), Ordering::Relaxed);
                        let mut failed = failed.lock().expect("the mutex is not poisoned");
                        let first = failed.take().filter(|(first, ..)| *first < index);
                        *failed = first.or(Some((index, *seed, Box::new(outcome))));
                        return;
                    }
                });
            }
        });
        let failed = failed.into_inner().expect("the mutex is not poisoned");
        failed.map(|(_, seed, outcome)| (seed, outcome))
    }
}

/// Returns a warning if the program's restart delay is below the minimum for scenario files.
fn short_restart_warning(spec: &ProgramSpec) -> Option<String> {
    let delay_us = spec.restart_us.filter(|us| *us < RESTART_US_MIN)?;
    Some(format!(
        "{} restarts after only {:?}, so a crash loop can make the test very slow\n\
         hint: pass at least {:?} to `restart`",
        spec.name,
        Duration::from_micros(delay_us),
        Duration::from_micros(RESTART_US_MIN)
    ))
}

/// Whether a failure message shows the timeline entry `line`. The entry must concern one of the
/// programs in `names`, and must not be later than the failure. Entries about holding a resource
/// (`Topic::Hold`) and the output of Rust's test harness are omitted.
fn is_relevant(names: &[String], report: &RunReport, line: &TimelineEntry) -> bool {
    let end_ms = report.violation.as_ref().map(|found| found.at_ms);
    let is_before = end_ms.is_none_or(|end_ms| line.at.as_ms() <= end_ms);
    let is_harness_output = ["prints: ", "prints: running 1 test"]
        .iter()
        .any(|suffix| line.text().ends_with(suffix));
    let concerns = |name: &String| line.who == *name || line.text().contains(name.as_str());
    is_before && line.topic != Topic::Hold && !is_harness_output && names.iter().any(concerns)
}

#[cfg(all(test, target_os = "linux", target_arch = "x86_64", target_env = "gnu"))]
mod tests {
    use super::*;
    use std::panic::AssertUnwindSafe;
    use std::thread::sleep;
    use zabsim_simulator::panics;

    #[test]
    fn a_short_restart_delay_is_kept_and_causes_a_warning() {
        let warning = |ms: u64| {
            let test = programs().start("app", 1, ["true"]);
            let test = test.restart(Duration::from_millis(ms));
            assert_eq!(test.specs[0].restart_us, Some(ms * 1_000));
            short_restart_warning(&test.specs[0])
        };
        assert_eq!(warning(100), None);
        let short = warning(99).expect("the delay is below the minimum");
        assert!(short.starts_with("app restarts after only 99ms"), "{short}");
    }

    /// Returns a test of two processes. Each sleeps for its entry of `begin`, in seconds, and then
    /// holds the claim for two seconds.
    fn claim_leadership(begin: [u64; 2]) -> Programs {
        programs()
            .faults("calm", Duration::from_secs(10))
            .seeds(7..=8)
            .processes(2, move |me| async move {
                let is_second = me.name() == "process-2";
                sleep(Duration::from_secs(begin[usize::from(is_second)]));
                let leadership = me.claim("office");
                sleep(Duration::from_secs(2));
                drop(leadership);
                Ok(())
            })
    }

    #[test]
    #[should_panic(expected = "no claim was held")]
    fn a_pattern_that_never_matches_fails_the_test() {
        crate::programs()
            .start("leader", 2, ["echo", "I lead"])
            .claims("office", "^I leed", "^I go")
            .faults("calm", Duration::from_secs(2))
            .seeds(1..=2)
            .run();
    }

    /// Runs each case with a list of seeds and with a seed search.
    #[test]
    fn claims_are_evaluated_with_own_seeds_and_in_a_search() {
        let keeps_leading = "echo leads; sleep 99";
        for (command, within, failure) in [
            (&["sh", "-c", keeps_leading][..], false, None),
            (&["sh", "-c", keeps_leading], true, None),
            (&["true"], false, Some("no claim was held")),
            (&["true"], true, Some("every program had exited")),
            (&["echo", "leads"], true, Some("every program had exited")),
            (&["sleep", "99"], false, Some("no claim was held")),
            (&["sleep", "99"], true, Some("; it was never held")),
            (&["/no/such/program"], false, Some("/no/such/program")),
            (&["/no/such/program"], true, Some("/no/such/program")),
        ] {
            let search = Seeds::Search {
                seeds: 1..=2,
                time: None,
            };
            for wanted in [Seeds::List(vec![1, 2]), search] {
                let case = format!("{command:?}, within: {within}, {wanted:?}");
                let found = panics::caught(AssertUnwindSafe(|| {
                    let mut test = programs()
                        .faults("calm", Duration::from_secs(2))
                        .start("leader", 1, command.iter().copied())
                        .claims("office", "^leads$", "^led$");
                    if within {
                        test = test.held("office", Duration::from_secs(5));
                    }
                    test.run_seeds(wanted);
                }));
                match (found, failure) {
                    (Ok(()), None) => {}
                    (Err(found), Some(part)) if found.contains(part) => {}
                    (found, _) => panic!("{case}: {found:?}"),
                }
            }
        }
    }

    #[test]
    fn processes_of_a_test_may_not_have_overlapping_claims() {
        claim_leadership([1, 5]).run();
        let message = panics::caught(AssertUnwindSafe(|| claim_leadership([1, 2]).run()));
        let message = message.expect_err("the claims overlap");
        for part in [
            "seed 7: fail",
            "process-1 and process-2 both hold \"office\" from 2.",
            "process-2 prints: holds office",
            "reproduce with: ZABSIM_SEED=7 cargo test \
             testing::programs::tests::processes_of_a_test_may",
        ] {
            assert!(message.contains(part), "{part}: {message}");
        }
    }

    #[test]
    fn a_programs_output_and_exit_code_are_checked() {
        let shell = |script: &str| {
            let test = programs().faults("calm", Duration::from_secs(5)).seeds([1]);
            test.start("worker", 1, ["sh", "-c", script])
        };
        let failure = |test: Programs| panics::caught(AssertUnwindSafe(|| test.run()));
        shell("exit 0").run();
        let message =
            failure(shell("echo no luck; exit 3")).expect_err("a nonzero exit code fails the test");
        assert!(
            message.contains("worker failed with exit code 3"),
            "{message}"
        );
        assert!(message.contains("no luck"), "{message}");
        let leads = |script: &str| {
            let test = shell(script).claims("office", "^leads$", "^led$");
            failure(test.held("office", Duration::from_secs(9)))
        };
        assert_eq!(leads("echo leads; while :; do sleep 9; done"), Ok(()));
        let message = leads("echo leads; sleep 3; echo led; while :; do sleep 9; done");
        let message = message.expect_err("the claim has no holder at the end");
        assert!(
            message.contains("no client holds \"office\" from 5."),
            "{message}"
        );
    }
}
