//! Builds variations of a failing scenario, which still expose its bug after the code has changed.
//!
//! A shrunk scenario is fragile: its faults last just long enough, and name the copy that happened to
//! lead. A variation therefore has another seed, stretches and shifts the faults, and moves them to
//! other copies. It adds no fault, because the system may not promise to survive other kinds.

use super::hosts::rename_hosts;
use crate::internal::format::Scenario;
use zabsim_simulator::internal::spec::{Action, Fault, Trigger};
use zabsim_simulator::internal::{Stream, validate};
use zabsim_support::streams;

/// The percentages by which consecutive variations stretch time. Their number is prime, so that each
/// combines with each copy.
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

/// Returns the variation with this number, which includes its seed. Number 0 is the failed run.
/// Faults last longer only if `may_stretch` is set.
pub fn variation(failed: &Scenario, number: u64, may_stretch: bool) -> Scenario {
    let (mut out, seed) = (failed.clone(), failed.seed.unwrap_or(1));
    out.seed = Some(seed);
    if number == 0 {
        return out;
    }
    // Some variations keep the seed, because the failure may need its timing.
    if number % 4 != 2 {
        out.seed = Some(seed.wrapping_add(number));
        out.plan
            .branching
            .points
            .retain(|_| number.is_multiple_of(4));
    }
    // The site of a listed preemption moves when the code changes.
    let mut faults = failed.plan.faults.iter();
    out.plan.has_random_preemptions |= faults.any(|it| matches!(it.action, Action::Preempt { .. }));
    let percent = STRETCHES[number as usize % STRETCHES.len()];
    let mut varied = with_varied_faults(
        &out,
        number,
        if may_stretch {
            percent
        } else {
            percent.min(100)
        },
    );
    if number % 8 == 3 && !failed.programs.is_empty() {
        varied.plan.safety_us += EXTENSION_US;
    }
    if validate(&varied.plan).is_ok() && varied != *failed {
        return varied;
    }
    out.seed = Some(seed.wrapping_add(number));
    out
}

fn with_varied_faults(scenario: &Scenario, number: u64, percent: u64) -> Scenario {
    let mut out = scenario.clone();
    // Scripted operations and their expected results depend on the times of scripted faults.
    let has_operations = !(scenario.plan.ops.is_empty() && scenario.holds.is_empty());
    let is_varied = |fault: &Fault| fault.generated || !has_operations;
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
    let faults = scenario.plan.faults.iter().filter(|it| is_varied(it));
    let Some(first) = faults.filter_map(|it| it.trigger.start_time()).min() else {
        return out;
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
        let mut programs = scenario.programs.iter().map(|program| program.names());
        let rotated = programs.find_map(|names| {
            let position = names.iter().position(|it| it == name)?;
            Some(names[(position + rotation) % names.len()].clone())
        });
        rotated.or(Some(name.into()))
    };
    let mut end_us = moved(scenario.plan.safety_us).max(scenario.plan.safety_us);
    for fault in out.plan.faults.iter_mut().filter(|it| is_varied(it)) {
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
    out.plan.safety_us = end_us;
    out
}
