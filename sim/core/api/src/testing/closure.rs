//! Executes the closure of `simulate` or `check`, and checks the deadlines of its claims.

use std::sync::atomic::AtomicBool;
use std::sync::atomic::Ordering::Relaxed;
use zabsim_driver::cargo::Execution;
use zabsim_engine::directed::sim::Sim;
use zabsim_engine::directed::{LocalBody, ProcessFaults, TestCode, run_test};
use zabsim_engine::environment::executor::{BoxFuture, is_inside_runtime};
use zabsim_engine::record::vacancy::first_vacancy;
use zabsim_engine::run::{RunOptions, RunOutcome};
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
}

impl<'a> Closure<'a> {
    /// Prepares the runs of a test with these deadlines and this profile of random faults.
    #[track_caller]
    pub(super) fn new(held: &'a [RequiredHolder], profile: &str) -> Closure<'a> {
        assert!(
            !is_inside_runtime(),
            "zabsim cannot run inside another simulation, because it starts madsim itself\n\
             hint: use #[test] and a plain `fn` instead of #[madsim::test]"
        );
        Closure {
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
            let options = RunOptions {
                capture: capture.unwrap_or_default(),
                record,
                ..RunOptions::default()
            };
            let faults = run.aimed.map(|selection| ProcessFaults {
                selection,
                replaces_faults: self.replaces_faults,
            });
            let mut outcome = run_test(code, &run.plan, run.seed, faults, options);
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
