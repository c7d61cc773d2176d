//! Recognizes a confirmed bug without a full continuation, which costs as much as several runs.
//!
//! A correct program with a long backoff looks the same at that point. The run is therefore only
//! *suspected* to fail, and the caller must not present it as evidence.

use super::comparison::{Comparison, has_error};
use super::control::Control;
use super::suspicion::{Suspicion, patience_us};
use crate::evaluation::Evaluation;
use crate::evaluation::accept::losses;
use crate::evaluation::behavior::Examination;
use crate::evaluation::behavior::departures::Dumps;
use crate::evaluation::checks::recovery::{finding_of, root_failure};
use zabsim_engine::internal::run::RunOutcome;
use zabsim_engine::internal::spec::{Continuation, HintLevel, Inference};
use zabsim_types::internal::run::Verdict;

impl Comparison<'_> {
    fn knows_bugs(&self) -> bool {
        !self.executor.options.context.confirmed_bugs.is_empty()
    }

    /// Returns the final stacks of a run that may show a confirmed bug. The run still has its
    /// processes, so no control run can be executed yet.
    pub(in crate::run) fn dump_if_suspect(&self, outcome: &RunOutcome) -> Option<Dumps> {
        (self.knows_bugs() && outcome.report.verdict() == Verdict::Pass).then_some(())?;
        let control = Control::new(&self.executor, 0).known_state()?;
        self.seen
            .final_suspicion(&self.required(control.properties))?;
        Evaluation::of(outcome).processes.dump()
    }

    /// Returns `found` with the losses of `suspicion`, if those show a confirmed bug. `dumps` has the
    /// final stacks of `outcome`. If the suspicion skips faults, replaces `outcome` by such a run.
    pub(super) fn recognize(
        &self,
        mut suspicion: Suspicion,
        found: &Inference,
        outcome: &mut RunOutcome,
        dumps: Option<&Dumps>,
    ) -> Option<Inference> {
        let has_stacks = dumps.is_some() || suspicion.skips_faults;
        (self.knows_bugs() && has_stacks && suspicion.threads.is_none()).then_some(())?;
        let mut found = found.clone();
        self.settle(&mut suspicion, &mut found).ok()?;
        (suspicion.patience_us() == patience_us(HintLevel::Error)).then_some(())?;
        if !suspicion.skips_faults {
            found.losses = self.seen.losses(&suspicion);
            return self.if_confirmed(found, outcome, outcome, dumps?);
        }
        let (healed, seen) = self.execute_continuation(&suspicion, 0, &mut found).ok()?;
        found.losses = seen.losses(&suspicion);
        found.continuation = Some(Continuation {
            skips_faults_from: Some(suspicion.at),
            end: seen.end,
        });
        let is_lost = has_error(&found.losses) && self.must_recover(&healed);
        let dumps = is_lost.then(|| Evaluation::of(&healed).processes.dump())??;
        let found = self.if_confirmed(found, outcome, &healed, &dumps)?;
        *outcome = healed;
        Some(found)
    }

    /// Completes `found` if its losses in the run `examined` have a confirmed behavior, and the
    /// scenario of the `ordinary` run accepts none of them.
    fn if_confirmed(
        &self,
        mut found: Inference,
        ordinary: &RunOutcome,
        examined: &RunOutcome,
        dumps: &Dumps,
    ) -> Option<Inference> {
        let (evaluation, inputs) = (Evaluation::of(examined), examined.inputs.as_ref()?);
        let finding = finding_of(
            root_failure(&found.losses)?,
            &found,
            inputs,
            &evaluation.index,
        );
        let mut examination = Examination::new(&evaluation, examined);
        let habits = self.habits_in(patience_us(HintLevel::Error))?;
        let departures = examination.find_departures(dumps, &habits);
        examination.departures = &departures;
        let behavior = examination.behavior(&finding)?;
        let entries = &ordinary.report.accepted;
        let accepted = losses::remove_accepted(&mut found.losses, examined, &departures, entries);
        let confirmed = &self.executor.options.context.confirmed_bugs;
        (!behavior.is_weak && accepted.is_empty() && confirmed.contains(&behavior.text))
            .then_some(())?;
        Some(Inference {
            departures: Some(departures),
            is_suspected: true,
            ..found
        })
    }
}
