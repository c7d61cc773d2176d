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
use crate::evaluation::checks::recovery::finding_of;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::{Continuation, HintLevel, Inference, Loss};
use zabsim_types::redaction::is_same_text;
use zabsim_types::run::Verdict;

impl Comparison<'_> {
    fn knows_bugs(&self) -> bool {
        !self.executor.options.context.confirmed_bugs.is_empty()
    }

    /// Returns the final stacks of a run that may show a confirmed bug. The run still has its
    /// processes, so no control run can be executed yet.
    pub(in crate::run) fn dump_if_suspect(&self, outcome: &RunOutcome) -> Option<Dumps> {
        (self.knows_bugs() && outcome.report.verdict == Verdict::Pass).then_some(())?;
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
            killed: None,
        });
        let is_lost = has_error(&found.losses) && self.must_recover(&healed);
        let dumps = is_lost.then(|| Evaluation::of(&healed).processes.dump())??;
        let found = self.if_confirmed(found, outcome, &healed, &dumps)?;
        *outcome = healed;
        Some(found)
    }

    /// Completes `found` if each of its losses in the run `examined` has a confirmed behavior, and
    /// the scenario of the `ordinary` run accepts none of them.
    fn if_confirmed(
        &self,
        mut found: Inference,
        ordinary: &RunOutcome,
        examined: &RunOutcome,
        dumps: &Dumps,
    ) -> Option<Inference> {
        let (evaluation, inputs) = (Evaluation::of(examined), examined.inputs.as_ref()?);
        let mut examination = Examination::new(&evaluation, examined);
        let habits = self.habits_in(patience_us(HintLevel::Error))?;
        let departures = examination.find_departures(dumps, &habits);
        examination.departures = &departures;
        let confirmed = &self.executor.options.context.confirmed_bugs;
        let is_confirmed = |loss: &Loss| {
            let finding = finding_of(loss, &found, inputs, &evaluation.index);
            (examination.behavior(&finding)).is_some_and(|behavior| {
                !behavior.is_weak
                    && confirmed
                        .iter()
                        .any(|text| is_same_text(text, &behavior.text))
            })
        };
        // If the first host recovered in a continuation, another one would fail the run.
        let errors = (found.losses.iter()).filter(|loss| loss.property.level == HintLevel::Error);
        let mut parts = errors.flat_map(by_host);
        (has_error(&found.losses) && parts.all(|part| is_confirmed(&part))).then_some(())?;
        let entries = &ordinary.report.accepted;
        let accepted = losses::remove_accepted(&mut found.losses, examined, &departures, entries);
        accepted.is_empty().then_some(())?;
        Some(Inference {
            departures: Some(departures),
            is_suspected: true,
            ..found
        })
    }
}

/// Divides a loss into one for each affected host.
fn by_host(loss: &Loss) -> Vec<Loss> {
    let part = |host: &String| Loss {
        hosts: vec![host.clone()],
        ..loss.clone()
    };
    match loss.hosts.is_empty() {
        true => vec![loss.clone()],
        false => loss.hosts.iter().map(part).collect(),
    }
}
