//! Executes the seeds of a test's code as a set.

use super::case::{Case, Code};
use super::guide;
use crate::SetError;
use crate::pool::Job;
use crate::result::RunResult;
use crate::seeds::Selection;
use crate::set::{Event, Options, Purpose, Test, run_set};
use crate::tally::Summary;
use std::cell::{Cell, RefCell};
use std::ops::ControlFlow::Continue;
use std::sync::Arc;
use zabsim_engine::account::warnings_of;
use zabsim_engine::guide::{Choice, Feedback, Planner};
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::limits::Capture;

/// A finished run.
pub struct Run {
    /// Its seed and faults.
    pub case: Arc<Case>,
    /// Its report and history.
    pub outcome: RunOutcome,
    /// The way in which the guide derived it, if it did.
    pub choice: Option<Choice>,
    feedback: Cell<Feedback>,
}

/// The runs of one test.
pub struct Runs<'a> {
    test: &'a Case,
    code: Code<'a>,

    planner: Option<RefCell<Planner<Arc<Case>>>>,
    /// The latest failure, which the set may confirm.
    failed: Cell<Option<(Option<Choice>, Arc<Case>)>>,
}

impl<'a> Runs<'a> {
    /// Prepares the runs of `test`. With a `guide_seed`, earlier runs guide later ones.
    pub fn new(test: &'a Case, code: Code<'a>, guide_seed: Option<u64>) -> Runs<'a> {
        Runs {
            test,
            code,
            planner: guide_seed
                .and_then(|seed| guide::planner(test, seed))
                .map(RefCell::new),
            failed: Cell::new(None),
        }
    }

    /// Runs the selected seeds, and passes each event to `report`.
    pub fn execute(
        &self,
        selection: &Selection,
        options: Options,
        report: &mut dyn FnMut(Event<'_, Run>),
    ) -> Result<Summary, SetError> {
        run_set(self, selection, options, &mut |mut event| {
            match &mut event {
                Event::Run(result, run) => self.learn(result, run),
                Event::Failure(_, run) => self.add_recording(run),
            }
            report(event);
            Continue(())
        })
    }

    fn learn(&self, result: &RunResult, run: &Run) {
        if result.failure().is_some() {
            self.failed.set(Some((run.choice, run.case.clone())));
        }
        if let Some(planner) = &self.planner {
            planner
                .borrow_mut()
                .learn(result.seed, run.choice, run.feedback.take(), || {
                    Some(run.case.clone())
                });
        }
    }

    /// Records the run of a single seed only after it has failed, because recording is slow.
    fn add_recording(&self, run: &mut Run) {
        if run.outcome.recording.is_none() && self.test.test_programs().is_none() {
            let recorded = (self.code)(run.case.variation())(None, true);
            let (first, second) = (&run.outcome.report, &recorded.report);
            if (&first.trace_hash, first.verdict) == (&second.trace_hash, second.verdict) {
                run.outcome = recorded;
            }
        }
    }

    fn choose(&self, seed: u64) -> (Option<Choice>, Arc<Case>) {
        let derive = |chosen| guide::derive(self.test, chosen, seed);
        let (choice, case) = self
            .planner
            .as_ref()
            .and_then(|it| it.borrow_mut().plan(derive))
            .unzip();
        (
            choice,
            case.unwrap_or_else(|| Arc::new(self.test.generate(seed))),
        )
    }
}

impl Test for Runs<'_> {
    type Run = Run;

    fn prepare(&self, seed: u64, purpose: Purpose) -> Job<'_, (RunResult, Run)> {
        let has_programs = self.test.test_programs().is_some();
        let failed = (purpose == Purpose::Report)
            .then(|| self.failed.take())
            .flatten();
        let records = failed.is_some() && !has_programs;
        let (choice, case) = failed.unwrap_or_else(|| self.choose(seed));
        let mut capture = has_programs.then(|| Capture::default().host_activity());
        if self.planner.is_some() {
            capture = Some(
                capture
                    .unwrap_or_default()
                    .landmarks(self.test.fault_free_us()),
            );
        }
        let execute = (self.code)(case.variation());
        Box::new(move |_| {
            let mut outcome = execute(capture, records);
            let result = evaluate(&case, &outcome);
            let feedback = Feedback::take(
                &mut outcome.captured,
                outcome.report.events,
                result.failure().is_none(),
            )
            .into();
            (
                result,
                Run {
                    case,
                    outcome,
                    choice,
                    feedback,
                },
            )
        })
    }
}

fn evaluate(case: &Case, outcome: &RunOutcome) -> RunResult {
    let (report, inputs) = (&outcome.report, outcome.inputs.as_ref());
    let mut result = RunResult::of(case.seed, report, inputs, false);
    match case.test_programs() {
        Some(programs) => programs.assess(
            case.programs_run(&case.variation().plan, outcome),
            &mut result,
        ),
        None => result.warnings = warnings_of(report, inputs),
    }
    result
}
