//! Configures and runs tests of unmodified programs against a simulated ensemble.

use super::child_process::{
    CALL_COUNT, HOLDS, NAME, PROCESS, Process, RELEASES, SERVERS, run_process, this_test,
};
mod attachment;
mod hosts;
mod properties;
#[cfg(test)]
mod session_tests;

use super::{Setup, ensemble};
use attachment::Attachment;
use std::error::Error;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;
use zabsim_core::harness::call::env_var;
use zabsim_core::harness::{Session, SetupInternals, or_fail};
use zabsim_driver::Variables;
use zabsim_driver::cargo::{Case, Execution, TestPrograms};
use zabsim_simulator::recovery::{Basis, Clients, run_for_comparison};
use zabsim_simulator::spec::PatternBudget;
use zabsim_simulator::spec::limits::{PROCESSES_MAX, RESTART_US_MIN};
use zabsim_simulator::spec::secrets::Secrets;
use zabsim_simulator::verification::Variation;
use zabsim_simulator::{
    COPIES_MAX, ClaimSpec, ExtraRuns, Lapse, ProgramRun, ProgramSpec, Requirements, RunContext,
    RunOptions, RunOutcome, conclude, validate_host_targets, validate_programs,
};
use zabsim_types::Time;
use zabsim_types::circumstances::Acceptance;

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
            patterns: PatternBudget::default(),
            seeds: (1..=100).collect(),
            strict: None,
            accepted: Vec::new(),
            extra_runs: ExtraRuns::default(),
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
    accepted: Vec<Acceptance>,
    extra_runs: ExtraRuns,
    /// Tracks the total size of this test's regular expressions, which is limited.
    patterns: PatternBudget,
    seeds: Vec<u64>,
    /// Like the key of a scenario.
    strict: Option<bool>,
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
        self.last_claim().lapse = Some(lapse);
        self
    }

    fn last_claim(&mut self) -> &mut ClaimSpec {
        let claim = self.last().claims.last_mut();
        claim.expect("no claim to configure: call `claims` first")
    }

    /// Sets the time in which the program must release the last claim after a pause, or after it
    /// learns of its session's expiry. The default is 100 ms. After [`processes`](Self::processes),
    /// it applies to all their claims.
    pub fn grace(mut self, grace: Duration) -> Programs {
        self.last_claim().grace_us = Some(Time::micros(grace));
        self
    }

    /// Replaces the random faults with those of `script`. See [`Setup::script`].
    #[track_caller]
    pub fn script(mut self, script: &str) -> Programs {
        self.setup = self.setup.script(script);
        self
    }

    /// Requires some program to hold `what` within the given time after the last fault has ended.
    pub fn held(mut self, what: &str, within: Duration) -> Programs {
        self.setup = self.setup.held(what, within);
        self
    }

    /// Sets the [profile](crate::PROFILES) of random faults, and the virtual duration for which
    /// they are injected.
    ///
    /// # Panics
    ///
    /// If the profile is unknown.
    #[track_caller]
    pub fn faults(mut self, profile: &str, during: Duration) -> Programs {
        self.setup = self.setup.faults(profile, during);
        self
    }

    /// Sets the seeds. The default is `1..=100`.
    pub fn seeds(mut self, seeds: impl IntoIterator<Item = u64>) -> Programs {
        self.seeds = seeds.into_iter().collect();
        self
    }

    /// Only warns if the programs cannot connect or meet no fault, if a [restart](Self::restart)
    /// hides a failure, or if their recovery cannot be checked.
    pub fn lenient(mut self) -> Programs {
        self.strict = Some(false);
        self
    }

    /// Fails the test even if its programs never try to connect, or if it has no faults.
    pub fn strict(mut self) -> Programs {
        self.strict = Some(true);
        self
    }

    /// Runs the test once for each seed, on all CPUs. [Environment variables](crate::testing#seeds)
    /// can override the seeds.
    ///
    /// # Panics
    ///
    /// If a run does not pass. The message has the first failing seed, the events that led to it
    /// and the command that reproduces it. This method also panics if a pattern of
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
        self.run_with(or_fail(Variables::read()));
    }

    /// Validates the configuration and runs the seeds. Panics in the same cases as [`Self::run`].
    #[track_caller]
    fn run_with(&self, variables: Variables) {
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
        for fault in &self.setup.0.plan().faults {
            if let Err(error) = validate_host_targets(&fault.action, &self.specs, false) {
                panic!("{}: {error}", fault.label);
            }
        }
        if let Err(error) = ProgramSpec::check_all(&self.specs) {
            panic!("{error}");
        }
        let session = Session {
            test: self.case(),
            script: self.setup.0.parsed_script(),
            code: &|run| self.prepare(run),
            is_strict: self.strict != Some(false),
            is_sequential: self.setup.0.is_sequential(),
            variables,
        };
        let warnings = Vec::from_iter(self.specs.iter().filter_map(short_restart_warning));
        session.run(&mut self.seeds.iter().copied(), &warnings);
    }

    /// Runs the test with one seed, and returns the outcome instead of panicking on a failure.
    pub fn outcome(&self, seed: u64) -> crate::RunOutcome {
        self.execute(
            self.setup.0.run_of(seed, self.attachment()),
            RunContext::default(),
        )
    }

    /// Returns the programs as the driver sees them, or `None` if there are none.
    fn attachment(&self) -> Option<Arc<dyn TestPrograms>> {
        (!self.specs.is_empty()).then(|| {
            Arc::new(Attachment {
                programs: self.specs.clone(),
                is_explicitly_strict: self.strict == Some(true),
            }) as _
        })
    }

    /// Returns the test without its script.
    fn case(&self) -> Case {
        self.setup.0.case(self.attachment())
    }

    fn prepare(&self, run: Variation) -> Execution<'_> {
        Box::new(|capture, _| {
            self.execute(
                run,
                RunContext::default().capturing(capture.unwrap_or_default()),
            )
        })
    }

    fn execute(&self, variation: Variation, mut context: RunContext) -> RunOutcome {
        let Variation { plan, seed, aimed } = variation;
        let servers = plan.ensemble.real_servers.as_ref();
        context.secrets = Some(Secrets::default().into_mask(&self.specs, servers));
        context.accepted.clone_from(&self.accepted);
        context.claims = self
            .specs
            .iter()
            .flat_map(|spec| spec.claims.clone())
            .collect();
        context.extra_runs = self.extra_runs.clone();
        let options = RunOptions {
            context,
            ..RunOptions::default()
        };
        let run = ProgramRun {
            programs: self.specs.clone(),
            held: self.setup.0.required_holders(),
            aimed,
            may_end_early: true,
        };
        let clients = (Vec::new(), Clients::NONE);
        let (mut outcome, comparison) =
            run_for_comparison(&plan, seed, clients, options, run, Basis::Control);
        let required = Requirements {
            programs: &self.specs,
            plan: Some(&plan),
            held: self.setup.0.required_holders(),
            is_strict: self.strict != Some(false),
            is_explicitly_strict: self.strict == Some(true),
            ..Requirements::default()
        };
        conclude(&required, comparison, &mut outcome, |_, _| {});
        outcome.redact();
        outcome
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
            let search = Variables {
                seeds: Some(1..=2),
                ..Variables::default()
            };
            for wanted in [Variables::default(), search] {
                let case = format!("{command:?}, within: {within}, {wanted:?}");
                let found = panics::caught(AssertUnwindSafe(|| {
                    let mut test = programs()
                        .faults("calm", Duration::from_secs(2))
                        .start("leader", 1, command.iter().copied())
                        .claims("office", "^leads$", "^led$");
                    if within {
                        test = test.held("office", Duration::from_secs(5));
                    }
                    test.seeds([1, 2]).run_with(wanted);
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
