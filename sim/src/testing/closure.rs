//! Executes the closure of `check`, and checks the deadlines of its claims.

use std::sync::atomic::{AtomicBool, Ordering::Relaxed};
use std::sync::{Arc, OnceLock};
use zabsim_driver::internal::cargo::Execution;
use zabsim_model::holders::{calm, vacancy};
use zabsim_simulator::internal::verification::Variation;
use zabsim_simulator::internal::{
    BoxFuture, DirectedTest, RequiredHolder, RunOptions, RunOutcome, Sim, ambient, run_test,
};
use zabsim_types::Time;
use zabsim_types::internal::run::Verdict;

/// The state that the runs of a closure share.
pub(super) struct Closure<'a> {
    /// Each deadline, and whether some run had a fault-free period that was long enough for it.
    held: Vec<(&'a RequiredHolder, AtomicBool)>,
    has_run: AtomicBool,
}

impl<'a> Closure<'a> {
    pub(super) fn new(held: &'a [RequiredHolder]) -> Closure<'a> {
        Closure {
            held: held.iter().map(|it| (it, false.into())).collect(),
            has_run: false.into(),
        }
    }

    /// Calls `test`, and returns the execution of its future.
    pub(super) fn prepare(
        &self,
        run: Variation,
        test: Box<dyn FnOnce(Sim) -> BoxFuture + '_>,
    ) -> Execution<'_> {
        let end = Arc::new(OnceLock::new());
        let test = DirectedTest::by(|sim| {
            let (body, end) = (test(sim.clone()), end.clone());
            async move {
                body.await;
                end.get_or_init(|| sim.now());
            }
        });
        Box::new(move |capture, record| {
            let mut context = ambient::context();
            context.capture = capture.unwrap_or(context.capture);
            let options = RunOptions {
                record,
                context,
                ..RunOptions::default()
            };
            let mut outcome = run_test(test, &run.plan, run.seed, options);
            self.check_holders(&mut outcome, end.get().copied().unwrap_or_default());
            outcome
        })
    }

    /// Fails a run in which a resource had no holder for too long before the test returned at `end`.
    fn check_holders(&self, outcome: &mut RunOutcome, end: Time) {
        self.has_run.store(true, Relaxed);
        for (held, was_checked) in &self.held {
            let periods = calm(
                outcome
                    .options
                    .staleness
                    .as_ref()
                    .map_or(&[], |it| &it.unrest),
                end,
            );
            was_checked.fetch_or(
                periods.iter().any(|it| it.1.since(it.0) >= held.within_us),
                Relaxed,
            );
            if outcome.report.verdict == Verdict::Pass
                && let Some(found) = vacancy(&outcome.history, &held.what, held.within_us, &periods)
            {
                outcome.report.record_violation_with(
                    "no-holder",
                    found.due,
                    found.diagnosis(),
                    Verdict::Fail,
                );
                outcome.report.as_expected = false;
                if let Some(recording) = &mut outcome.recording {
                    recording.violation.clone_from(&outcome.report.violation);
                }
            }
        }
    }

    /// Fails if there were runs, but none could check one of the deadlines.
    pub(super) fn require_checked(&self) -> Result<(), String> {
        match self.held.iter().find(|it| !it.1.load(Relaxed)) {
            Some((held, _)) if self.has_run.load(Relaxed) => Err(format!(
                "the deadline of {:?} was not checked, because no fault-free period was that long\n\
                 hint: let the test run longer after its faults, or pass a shorter time to `held`",
                held.what
            )),
            _ => Ok(()),
        }
    }
}
