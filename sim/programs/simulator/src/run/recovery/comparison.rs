//! Compares a run with its control runs, and confirms each suspicion with a continuation.

use super::control::Control;
use super::control::unchecked;
use super::execution::{Executor, Schedule};
use super::observation::Observation;
use super::requirements;
use super::suspicion::{Suspicion, patience_us};
use super::takeover;
use crate::evaluation::Evaluation;
use crate::evaluation::accept::losses;
use crate::evaluation::behavior::departures::{Dumps, Habits};
use crate::evaluation::final_state::Examiner;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::Blocker;
use zabsim_engine::spec::{
    Continuation, HintLevel, Inference, InferredProperty, Loss, Omission, Signal,
};
use zabsim_types::run::Verdict;
use zabsim_types::seed_cycles;

/// The length of the continuation that rules out most slow recoveries, in microseconds.
const PROBE_US: u64 = 60_000_000;

/// The shortest time for which a program must run before a run is compared, in microseconds. If all
/// exit sooner, none is left to recover, and a control run could cost far more than the run itself.
const LIFETIME_US_MIN: u64 = 5_000_000;

/// The pending comparison of a run with its control runs.
pub struct Comparison<'a> {
    pub(super) executor: Executor<'a>,
    pub(super) seed: u64,
    pub(super) seen: Observation,
    /// Without this, lost output, an early exit and a blocker give only a warning.
    pub(in crate::run) is_strict: bool,
}

impl Comparison<'_> {
    /// Records the inferred properties of a run that has passed its other checks, and their losses.
    /// Replaces `outcome` if a continuation fails. `dumps` comes from [`Self::dump_if_suspect`].
    pub(in crate::run) fn compare(&self, outcome: &mut RunOutcome, dumps: Option<&Dumps>) {
        if requirements::requires_recovery(&self.executor, outcome)
            && self.seen.lifetime_us() >= LIFETIME_US_MIN
        {
            let mut found = Inference::default();
            match self.try_to_compare(&mut found, outcome, dumps) {
                Ok(()) => {}
                Err(blocker) if self.is_strict => found.blocker = Some(blocker),
                Err(blocker) => found.obstacle = blocker.message.lines().next().map(String::from),
            }
            let lost = found.losses.iter().map(|loss| loss.property.name());
            for name in lost.chain(found.accepted.iter().map(|loss| loss.property.clone())) {
                found.unchecked.remove(&name);
            }
            let earlier = outcome
                .inference()
                .and_then(|earlier| earlier.departures.clone());
            found.departures = earlier.filter(|_| !found.has_failed()).or(found.departures);
            outcome.set_inference(found);
        }
    }

    /// Returns what the programs do without faults, in a run that is a little longer than this one.
    pub(in crate::run) fn habits(&self) -> Option<Habits> {
        self.habits_in(1)
    }

    pub(super) fn habits_in(&self, extension_us: u64) -> Option<Habits> {
        let control = Control::new(&self.executor, extension_us);
        Some(control.steady_state().ok()?.habits)
    }

    /// Returns those of `properties` that the scenario requires, at its levels.
    pub(super) fn required(&self, properties: Vec<InferredProperty>) -> Vec<InferredProperty> {
        let Executor { programs, held, .. } = &self.executor;
        let mut properties = self.with_levels(properties);
        properties.retain(|property| !requirements::is_declared(property, programs, held));
        properties
    }

    /// Like [`Self::required`], but keeps those that the scenario declares itself.
    pub(super) fn with_levels(
        &self,
        mut properties: Vec<InferredProperty>,
    ) -> Vec<InferredProperty> {
        requirements::apply_settings(&mut properties, &self.executor.programs, self.is_strict);
        properties
    }

    /// Returns those of `properties` that can confirm `suspicion`. A declared deadline applies only
    /// after the faults, so it does not replace a takeover.
    fn required_for(
        &self,
        suspicion: &Suspicion,
        properties: Vec<InferredProperty>,
    ) -> Vec<InferredProperty> {
        match suspicion.is_takeover {
            true => self.with_levels(properties),
            false => self.required(properties),
        }
    }

    fn try_to_compare(
        &self,
        found: &mut Inference,
        outcome: &mut RunOutcome,
        dumps: Option<&Dumps>,
    ) -> Result<(), Blocker> {
        if let Some(name) = requirements::lost_program(&self.executor, outcome) {
            found.obstacle = Some(format!(
                "recovery was not checked, because an accepted failure ended {name}; \
                 set `restart` to check it"
            ));
            return Ok(());
        }
        let control = Control::new(&self.executor, 0).steady_state()?;
        found.properties = self.required(control.properties.clone());
        mark_unobserved(found, &self.seen);
        let at_the_end = self.seen.final_suspicion(&found.properties);
        let suspects = at_the_end
            .iter()
            .flat_map(|suspicion| &suspicion.properties);
        (found.unchecked).extend(suspects.map(|suspect| (suspect.name(), Omission::NotContinued)));
        let hidden = self.seen.hidden_suspicion(&found.properties);
        for suspicion in at_the_end.into_iter().chain(hidden) {
            match self.recognize(suspicion.clone(), found, outcome, dumps) {
                Some(suspected) => *found = suspected,
                None => self.pursue(suspicion, found, outcome)?,
            }
            if found.has_failed() {
                return Ok(());
            }
        }
        let known = found.properties.clone();
        for suspect in [Self::suspect_failing_work, Self::suspect_work_of_threads] {
            if let Some(suspicion) = suspect(self, &control, &known)? {
                self.pursue(suspicion, found, outcome)?;
            }
            if found.has_failed() {
                return Ok(());
            }
        }
        let roles = match seed_cycles::requires_takeover(self.seed) {
            true => self.with_levels(control.properties.clone()),
            false => Vec::new(),
        };
        for suspicion in takeover::suspicions(&self.executor, &control, roles, self.seen.origin) {
            self.pursue(suspicion, found, outcome)?;
            if found.has_failed() {
                break;
            }
        }
        Ok(())
    }

    /// Adds the suspects that are really lost to `found`. If one fails the run, replaces `outcome` by
    /// the continuation that shows it.
    fn pursue(
        &self,
        mut suspicion: Suspicion,
        found: &mut Inference,
        outcome: &mut RunOutcome,
    ) -> Result<(), Blocker> {
        let Some((continued, seen)) = self.confirm(&mut suspicion, found)? else {
            return Ok(());
        };
        let must_recover = match suspicion.is_takeover {
            true => seen.killed.is_some(),
            false => self.must_recover(&continued),
        };
        if !must_recover {
            return Ok(());
        }
        let mut losses = seen.losses(&suspicion);
        // Rare work can be absent by chance, so the thread must still be lost too.
        if let Some(threads) = &suspicion.threads {
            let programs = seen.programs_with_damaged_threads(threads);
            losses.retain(|loss| {
                loss.property
                    .programs
                    .iter()
                    .any(|name| programs.contains(name))
            });
        }
        let examiner = Examiner {
            habits: Some(&|| self.habits_in(patience_us(HintLevel::Error))),
        };
        let departures = has_error(&losses)
            .then(|| examiner.departures(&continued))
            .flatten();
        Evaluation::of(&continued).processes.release();
        let (known, entries) = (
            departures.as_deref().unwrap_or_default(),
            &outcome.report.accepted,
        );
        (found.accepted).extend(losses::remove_accepted(
            &mut losses,
            &continued,
            known,
            entries,
        ));
        if has_error(&losses) || suspicion.is_broken_by(&continued) {
            found.departures = departures;
            found.losses = losses;
            found.continuation = Some(Continuation {
                skips_faults_from: suspicion.skips_faults.then_some(suspicion.at),
                end: seen.end,
                killed: seen.killed.map(|(_, copy)| copy),
            });
            if suspicion.skips_faults {
                mark_unobserved(found, &seen);
            }
            *outcome = continued;
        } else {
            found.losses.extend(losses);
        }
        Ok(())
    }

    /// Whether a continuation must recover. Its skipped faults may include the one that undoes an
    /// upgrade.
    pub(super) fn must_recover(&self, continued: &RunOutcome) -> bool {
        requirements::requires_recovery(&self.executor, continued)
            && requirements::lost_program(&self.executor, continued).is_none()
    }

    /// Keeps the suspects that the long control run confirms, and returns the full continuation.
    /// Returns `None` if no suspect remains before that.
    fn confirm(
        &self,
        suspicion: &mut Suspicion,
        found: &mut Inference,
    ) -> Result<Option<(RunOutcome, Observation)>, Blocker> {
        let control = Control::new(&self.executor, suspicion.patience_us());
        // If the control run is known, the probe is needed only if that changes the suspects. The
        // report would otherwise depend on the runs that came before.
        let known =
            (control.known_state()).map(|state| self.required_for(suspicion, state.properties));
        let is_settled = |lasting: &Vec<InferredProperty>| {
            let mut restricted = suspicion.clone();
            restricted.restrict_to(lasting, Vec::new());
            let is_kept =
                |suspect| (restricted.properties.iter()).any(|other| are_alike(suspect, other));
            suspicion.completions(lasting).is_empty() && suspicion.properties.iter().all(is_kept)
        };
        if !known.as_ref().is_some_and(is_settled) {
            let probe = self.execute_continuation(suspicion, PROBE_US, found);
            if let Ok((continued, seen)) = probe {
                if suspicion.is_broken_by(&continued) {
                    return Ok(Some((continued, seen)));
                }
                if seen.losses(suspicion).is_empty() {
                    return Ok(None);
                }
            }
        }
        let limit_us = self.settle(suspicion, found)?;
        if suspicion.properties.is_empty() {
            return Ok(None);
        }
        self.execute_continuation(suspicion, limit_us, found)
            .map(Some)
    }

    /// Keeps the suspects that a long control run shows too. Returns how long that run has continued,
    /// in microseconds.
    pub(super) fn settle(
        &self,
        suspicion: &mut Suspicion,
        found: &mut Inference,
    ) -> Result<u64, Blocker> {
        let mut limit_us = suspicion.patience_us();
        self.restrict(suspicion, &Control::new(&self.executor, limit_us), found)?;
        // The long run can raise a level, for example because it sees a rare notification recur.
        if suspicion.patience_us() > limit_us {
            limit_us = suspicion.patience_us();
            self.restrict(suspicion, &Control::new(&self.executor, limit_us), found)?;
        }
        Ok(limit_us)
    }

    /// Keeps the suspects that the long run `control` shows too.
    fn restrict(
        &self,
        suspicion: &mut Suspicion,
        control: &Control<'_>,
        found: &mut Inference,
    ) -> Result<(), Blocker> {
        let lasting = control.steady_state()?.properties;
        let jobs = lasting.iter().filter(|it| it.signal == Signal::Completion);
        let jobs = jobs.map(|job| job.subject.clone()).collect();
        let lasting = self.required_for(suspicion, lasting);
        for (name, omission) in suspicion.restrict_to(&lasting, jobs) {
            found
                .unchecked
                .entry(name)
                .and_modify(|known| *known = omission);
        }
        // A report must not state more than was required.
        for suspect in suspicion.properties.iter().filter(|_| !suspicion.is_rare) {
            let mut listed = found.properties.iter_mut();
            if let Some(listed) = listed.find(|listed| listed.name() == suspect.name())
                && !are_alike(listed, suspect)
            {
                listed.clone_from(suspect);
            }
        }
        Ok(())
    }

    /// Continues the run, and records which suspects were observed to hold again.
    pub(super) fn execute_continuation(
        &self,
        suspicion: &Suspicion,
        limit_us: u64,
        found: &mut Inference,
    ) -> Result<(RunOutcome, Observation), Blocker> {
        let schedule = Schedule::Continuation {
            suspicion: suspicion.clone(),
            limit_us,
        };
        let (outcome, seen) = (self.executor).execute(self.executor.plan, self.seed, schedule);
        let report = &outcome.report;
        let Some(seen) = seen.filter(|_| report.verdict != Verdict::Undecided) else {
            return Err(unchecked(format!(
                "{} may be lost, but the run cannot continue for long enough to confirm that: {}",
                suspicion.properties[0].name(),
                (report.violation.as_ref()).map_or("it ends early", |it| &it.message)
            )));
        };
        for suspect in suspicion
            .properties
            .iter()
            .filter(|_| !suspicion.skips_faults)
        {
            if seen.has_held_after(suspect, suspicion.at) {
                found.unchecked.remove(&suspect.name());
            } else if let Some(excuse) = seen.excuse(suspect, suspicion) {
                found
                    .unchecked
                    .entry(suspect.name())
                    .and_modify(|known| *known = excuse);
            }
        }
        Ok((outcome, seen))
    }
}

/// Whether one of `losses` fails the run.
pub(super) fn has_error(losses: &[Loss]) -> bool {
    losses
        .iter()
        .any(|loss| loss.property.level == HintLevel::Error)
}

/// Whether two properties require the same, apart from their timing.
fn are_alike(one: &InferredProperty, other: &InferredProperty) -> bool {
    let demands = |property: &InferredProperty| {
        (
            property.name(),
            property.count,
            property.is_by_copy(),
            property.needs_node,
        )
    };
    demands(one) == demands(other)
}

/// Marks exactly those properties as unchecked that `seen` does not show after its faults.
fn mark_unobserved(found: &mut Inference, seen: &Observation) {
    let properties = found.properties.iter();
    let unobserved = properties
        .filter(|property| !seen.has_held_after(property, seen.start_of_recovery(seen.healed)));
    found.unchecked = unobserved
        .map(|property| (property.name(), Omission::NotDue))
        .collect();
}
