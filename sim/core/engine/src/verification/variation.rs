//! Builds variations of a failed run, which still expose its bug after the code has changed.
//!
//! A shrunk scenario is fragile: its faults last just long enough, and name the copy that happened
//! to lead. A variation therefore has another seed, stretches and shifts the faults, and moves them
//! to other copies. It adds no kind of fault, because the system may not promise to survive others.

use super::situation::{Condition, Situation};
use crate::faults::validate;
use crate::spec::renaming::{names_host, rename_hosts};
use crate::spec::{Action, Fault, FaultSelection, Plan, ProgramOutline, Trigger, streams};
use std::collections::BTreeSet;
use zabsim_random::Stream;

/// The percentages by which consecutive variations stretch time. Their number is prime, so that
/// each combines with each copy.
const STRETCHES: [u64; 11] = [100, 100, 150, 100, 200, 120, 100, 300, 135, 75, 600];

/// A shorter duration is on the scale of a request and not of a timeout, so it is not stretched.
const STRETCHED_US_MIN: u64 = 200_000;

/// The limits among which a variation chooses for the delay of its faults, in microseconds.
const DELAYS_US_MAX: [u64; 5] = [0, 0, 100_000, 2_000_000, 8_000_000];

/// The longest time by which a variation moves its faults earlier, in microseconds.
const ADVANCE_US_MAX: u64 = 4_000_000;

/// The time that some variations add, in microseconds. The shrinker ends a run as early as it can,
/// but a changed program may fail later.
const EXTENSION_US: u64 = 60_000_000;

/// The time that a variation adds for the events that faults wait for, in microseconds.
const PATIENCE_US: u64 = 10_000_000;

/// A run with a failure's programs.
#[derive(Clone, PartialEq)]
pub struct Variation {
    /// The plan, which lists its random faults.
    pub plan: Plan,
    /// The seed of the run.
    pub seed: u64,
    /// The faults that the run aims, in addition to those of the plan.
    pub aimed: Option<FaultSelection>,
}

/// A failed run, and the limits on its variations.
pub struct Original {
    /// The run itself.
    pub run: Variation,
    /// Its programs, with their current settings.
    pub programs: Vec<ProgramOutline>,
    /// Whether scripted faults must stay as they are, because expected results depend on them.
    pub keeps_scripted_faults: bool,
    /// Whether faults may last longer.
    pub may_stretch: bool,
}

impl Original {
    /// Returns the variation with this number. Number 0 is the failed run.
    pub(super) fn variation(&self, number: u64) -> Variation {
        let (mut out, other_seed) = (self.run.clone(), self.run.seed.wrapping_add(number));
        if number == 0 {
            return out;
        }
        // Some variations keep the seed, because the failure may need its timing.
        if number % 4 != 2 {
            out.seed = other_seed;
            out.plan
                .branching
                .points
                .retain(|_| number.is_multiple_of(4));
        }
        // The site of a listed preemption moves when the code changes.
        let mut faults = self.run.plan.faults.iter();
        out.plan.has_random_preemptions |=
            faults.any(|it| matches!(it.action, Action::Preempt { .. }));
        let mut varied = out.clone();
        vary_faults(&mut varied.plan, self, number);
        if number % 8 == 3 && !self.programs.is_empty() {
            varied.plan.safety_us += EXTENSION_US;
        }
        if validate(&varied.plan).is_ok() && varied != self.run {
            return varied;
        }
        out.seed = other_seed;
        out
    }

    /// Returns a run that aims the same kinds of faults at the same programs, instead of listing
    /// them. Returns `None` unless all the `gone` conditions belong to aimed partitions, because
    /// the effect of other faults depends on their site.
    pub(super) fn aimed_again(&self, gone: &Situation) -> Option<Variation> {
        let (mut out, mut selection) = (self.run.clone(), FaultSelection::default());
        let aimed = Vec::from_iter(out.plan.faults.extract_if(.., |fault| fault.aim.is_some()));
        let partitions = aimed
            .iter()
            .filter(|it| matches!(it.action, Action::Partition { .. }));
        // A new fault may last longer than the one that it replaces.
        if !self.may_stretch
            || gone.is_empty()
            || !gone.is_subset(&partitions.map(Condition::of_fault).collect())
        {
            return None;
        }
        let was_hit = |name: &String| aimed.iter().any(|it| names_host(it, name));
        let programs = self
            .programs
            .iter()
            .filter(|it| was_hit(&it.name) || it.copies.iter().any(was_hit));
        selection.targets.included = programs.map(|it| it.name.clone()).collect();
        // An empty list would allow every program, including those that must not fail.
        if selection.targets.included.is_empty() {
            return None;
        }
        let kinds = BTreeSet::from_iter(aimed.iter().filter_map(|fault| fault.aim));
        selection.kinds.included = kinds.into_iter().map(String::from).collect();
        selection.failures_max = u32::try_from(aimed.len()).ok();
        out.aimed = Some(selection);
        out.plan.branching.points.clear();
        out.plan.safety_us = out.plan.safety_us.max(EXTENSION_US);
        validate(&out.plan).is_ok().then_some(out)
    }
}

fn vary_faults(plan: &mut Plan, original: &Original, number: u64) {
    let is_varied = |fault: &Fault| fault.generated || !original.keeps_scripted_faults;
    let percent_max = if original.may_stretch { u64::MAX } else { 100 };
    let percent = STRETCHES[number as usize % STRETCHES.len()].min(percent_max);
    let mut stream = Stream::new(number, streams::VERIFICATION, 0);
    let stretch = |us: u64| {
        if us < STRETCHED_US_MIN {
            us
        } else {
            us.saturating_mul(percent) / 100
        }
    };
    let delay_us_max = *stream.pick(&DELAYS_US_MAX);
    let delay_us = stream.range((0, delay_us_max));
    let faults = plan.faults.iter().filter(|it| is_varied(it));
    let Some(first) = faults.filter_map(|it| it.trigger.start_time()).min() else {
        return;
    };
    let start_us = match number % 5 {
        3 => stream.range((first.0.saturating_sub(ADVANCE_US_MAX), first.0)),
        _ => first.0 + delay_us,
    };
    let moved = |at_us: u64| start_us + stretch(at_us.saturating_sub(first.0));
    let rotation = if stream.per_mille(400) {
        0
    } else {
        number as usize
    };
    let rotate = |name: &str| {
        let mut programs = original.programs.iter().map(|program| &program.copies);
        let rotated = programs.find_map(|names| {
            let position = names.iter().position(|it| it == name)?;
            Some(names[(position + rotation) % names.len()].clone())
        });
        rotated.or(Some(name.into()))
    };
    let mut end_us = moved(plan.safety_us).max(plan.safety_us);
    for fault in plan.faults.iter_mut().filter(|it| is_varied(it)) {
        rename_hosts(fault, &rotate);
        fault.lasts_us = fault.lasts_us.map(stretch);
        let waits_until_us = match &mut fault.trigger {
            Trigger::At(at) => {
                at.0 = moved(at.0);
                at.0
            }
            Trigger::After { delay_us, .. } => {
                *delay_us = stretch(*delay_us);
                0
            }
            Trigger::On {
                nth, not_before, ..
            } => {
                *nth = *stream.pick(&[*nth, *nth, *nth, 1, nth.saturating_add(1)]);
                // The event may belong to the startup, which a delay would miss.
                not_before.0 = if not_before.0 < STRETCHED_US_MIN {
                    not_before.0
                } else {
                    moved(not_before.0)
                };
                not_before.0 + PATIENCE_US
            }
        };
        end_us = end_us.max(waits_until_us + fault.lasts_us.unwrap_or(0));
    }
    plan.safety_us = end_us;
}
