//! Executes the closure of `simulate` or `check`, and checks the deadlines of its claims.

use super::cores::Core;
use super::logging::{self, Log};
use super::{call, command, sharing, store};
use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use zabsim_driver::SEED_VARIABLE;
use zabsim_driver::cargo::Execution;
use zabsim_engine::directed::sim::Sim;
use zabsim_engine::directed::sim::is_in_simulation;
use zabsim_engine::directed::{LocalBody, ProcessFaults, TestCode, run_test};
use zabsim_engine::environment::executor::{BoxFuture, is_inside_runtime};
use zabsim_engine::record::vacancy::first_vacancy;
use zabsim_engine::run::{RunOptions, RunOutcome, Watchdog};
use zabsim_engine::spec::seed::short_seed;
use zabsim_engine::spec::{AIMED_PROFILE, RequiredHolder};
use zabsim_engine::verification::Variation;
use zabsim_guarantees::holders::calm;
use zabsim_types::run::{CheckKind, Class, Finding, Verdict};
use zabsim_types::{Error, error};

/// The state that the runs of a closure share.
pub(super) struct Closure<'a> {
    /// Each deadline, and whether some run had a fault-free period that was long enough for it.
    held: Vec<(&'a RequiredHolder, AtomicBool)>,
    has_run: AtomicBool,
    /// Whether the faults that are aimed at processes replace the generated ones.
    replaces_faults: bool,
    /// The name of the test, and the command that runs it.
    test: (String, String),
    /// Whether zabsim takes the `tracing` events. Otherwise they go to the test's own subscriber.
    collects_events: bool,
    /// Whether the code of another simulation has started this one.
    is_nested: bool,
}

/// The variables of madsim's own tests that would change a run, each with its replacement.
const MADSIM_VARIABLES: [(&str, &str); 5] = [
    ("MADSIM_TEST_SEED", "set ZABSIM_SEED"),
    ("MADSIM_TEST_NUM", "set ZABSIM_SEEDS"),
    ("MADSIM_TEST_TIME_LIMIT", "use `sim.timeout`"),
    (
        "MADSIM_TEST_CONFIG",
        "call `NetSim::current().update_config` in the test",
    ),
    (
        "MADSIM_ALLOW_SYSTEM_THREAD",
        "test code that needs threads with `programs()`",
    ),
];

impl<'a> Closure<'a> {
    /// Prepares the runs of a test with these deadlines and this profile of random faults.
    #[track_caller]
    pub(super) fn new(held: &'a [RequiredHolder], profile: &str) -> Closure<'a> {
        assert!(
            !is_inside_runtime(),
            "zabsim cannot run inside another simulation, because it starts madsim itself\n\
             hint: use #[test] and a plain `fn` instead of #[madsim::test]"
        );
        for (name, replacement) in MADSIM_VARIABLES.into_iter().filter(|_| cfg!(madsim)) {
            let is_unset = call::env_var(name).is_none();
            assert!(
                is_unset,
                "{name} does not apply to a zabsim test\nhint: unset it, and {replacement}"
            );
        }
        let test = call::identify();
        Closure {
            test: (store::name_of(&test).into(), command::of(&test)),
            is_nested: is_in_simulation(),
            collects_events: call::env_var("RUST_LOG").is_none(),
            held: held.iter().map(|it| (it, false.into())).collect(),
            has_run: false.into(),
            replaces_faults: profile == AIMED_PROFILE,
        }
    }

    /// Calls `test`, and returns the execution of its future.
    pub(super) fn prepare(
        &self,
        run: Variation,
        test: Box<dyn FnOnce(Sim) -> BoxFuture + '_>,
    ) -> Execution<'_> {
        let code = TestCode::create(&run.plan, run.seed, test);
        self.execution(run, code)
    }

    /// Returns the execution that calls `create` on the run's own thread.
    pub(super) fn prepare_local<'b>(
        &'b self,
        run: Variation,
        create: &'b (dyn Fn(Sim) -> LocalBody + Sync),
    ) -> Execution<'b> {
        self.execution(run, TestCode::Local(create))
    }

    fn execution<'b>(&'b self, run: Variation, code: TestCode<'b>) -> Execution<'b> {
        Box::new(move |capture, record| {
            let ((name, command), seed) = (&self.test, short_seed(run.seed));
            let watchdog = Watchdog::new(
                format!("{name}: seed {seed}"),
                format!("{SEED_VARIABLE}={seed} {command}"),
            );
            let (log, is_first) = (Log::default(), AtomicBool::new(true));
            let logged;
            let code = match code {
                TestCode::Local(create) if self.collects_events => {
                    // A control run creates the body again.
                    logged = |sim| {
                        logging::install(
                            (record && is_first.swap(false, Relaxed)).then(|| log.clone()),
                        );
                        create(sim)
                    };
                    TestCode::Local(&logged)
                }
                code => code,
            };
            let options = RunOptions {
                capture: capture.unwrap_or_default(),
                record,
                watchdog: Some(watchdog),
                ..RunOptions::default()
            };
            let faults = run.aimed.map(|selection| ProcessFaults {
                selection,
                replaces_faults: self.replaces_faults,
            });
            // A simulation inside another one uses the core of the outer run.
            let _core = (!self.is_nested).then(Core::acquire);
            let mut outcome = run_test(code, &run.plan, run.seed, faults, options);
            outcome.test.events = log.take();
            if let (Verdict::Pass, Some(found)) = (
                outcome.report.verdict,
                sharing::first_excess(&outcome, &run.plan),
            ) {
                outcome.decide(vec![found], Verdict::Pass);
            }
            self.check_holders(&mut outcome);
            // A run that passes is neither saved nor printed.
            if outcome.report.verdict != Verdict::Pass {
                outcome.redact();
            }
            outcome
        })
    }

    /// Fails a run in which a resource had no holder for too long before the test ended.
    fn check_holders(&self, outcome: &mut RunOutcome) {
        let end = outcome.test.end;
        self.has_run.store(true, Relaxed);
        let staleness = outcome.options.staleness.as_ref();
        let periods = calm(staleness.map_or(&[], |staleness| &staleness.unrest), end);
        for (held, was_checked) in &self.held {
            let result = first_vacancy(held, &outcome.history, &periods, &[]);
            was_checked.fetch_or(result.is_ok(), Relaxed);
            if let (Verdict::Pass, Ok(Some(gap))) = (outcome.report.verdict, result) {
                let found = Finding::new(
                    CheckKind::NoHolder,
                    Class::Vacancy,
                    gap.due,
                    gap.diagnosis(),
                );
                outcome.decide(vec![found], Verdict::Pass);
            }
        }
    }

    /// Fails if there were runs, but none could check one of the deadlines.
    pub(super) fn require_checked(&self) -> Result<(), Error> {
        match self.held.iter().find(|it| !it.1.load(Relaxed)) {
            Some((held, _)) if self.has_run.load(Relaxed) => Err(error!(
                "the deadline of {:?} was not checked, because no fault-free period was that long",
                held.what
            )
            .hint("let the test run longer after its faults, or pass a shorter time to `held`")),
            _ => Ok(()),
        }
    }
}
