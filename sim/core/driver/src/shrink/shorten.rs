//! Builds candidates that shorten a scenario: its total duration, the gaps between events and the
//! durations of faults. A function that builds a candidate returns `None` if it cannot shorten
//! anything.

use crate::edit::{each_duration, each_time, without_faults};
use crate::subject::Subject;
use zabsim_engine::spec::Trigger;

/// Lower bound for halving a duration. Anything shorter is on the scale of simulated latency.
const DURATION_MIN_US: u64 = 1_000;

/// The units that times are rounded down to, coarsest first.
const ROUND_US: [u64; 4] = [1_000_000, 100_000, 10_000, 1_000];

/// Ends the fault period at `end_us` and removes everything scheduled later.
pub fn truncate_at<S: Subject>(scenario: &S, end_us: u64) -> Option<S> {
    let end_us = end_us.max(DURATION_MIN_US);
    if end_us >= scenario.plan().safety_us {
        return None;
    }
    let mut out = scenario.clone();
    let is_late = |trigger: &Trigger| match trigger {
        Trigger::At(at) => at.0 > end_us,
        _ => false,
    };
    while let Some(at) = out.plan().faults.iter().position(|f| is_late(&f.trigger)) {
        out = without_faults(&out, at..at + 1);
    }
    out.forget_after(end_us);
    out.keep_ops(&|_, op| !is_late(&op.at));
    out.plan_mut().safety_us = end_us;
    Some(out)
}

/// Halves every scheduled time.
pub fn halve_all_times<S: Subject>(scenario: &S) -> Option<S> {
    let mut out = scenario.clone();
    each_time(&mut out, &mut |at| *at /= 2);
    (out.plan().safety_us >= DURATION_MIN_US).then_some(out)
}

/// Returns the distinct scheduled times in microseconds, in ascending order.
pub fn scheduled_times<S: Subject>(scenario: &S) -> Vec<u64> {
    let mut points = Vec::new();
    each_time(&mut scenario.clone(), &mut |at| points.push(*at));
    points.sort_unstable();
    points.dedup();
    points
}

/// Halves the gap before entry `point` of [`scheduled_times`]. All later events move earlier by the
/// same amount.
pub fn halve_gap<S: Subject>(scenario: &S, point: usize) -> Option<S> {
    let points = scheduled_times(scenario);
    let at = *points.get(point)?;
    let before = match point {
        0 => 0,
        _ => points[point - 1],
    };
    let gap_us = (at - before) / 2;
    if gap_us < DURATION_MIN_US {
        return None;
    }
    let mut out = scenario.clone();
    each_time(&mut out, &mut |time| {
        if *time >= at {
            *time -= gap_us;
        }
    });
    Some(out)
}

/// Counts the durations that [`halve_duration`] can select.
pub fn duration_count<S: Subject>(scenario: &S) -> usize {
    let mut count = 0;
    each_duration(&mut scenario.clone(), &mut |_| count += 1);
    count
}

/// Halves the duration with index `selected`.
pub fn halve_duration<S: Subject>(scenario: &S, selected: usize) -> Option<S> {
    let mut out = scenario.clone();
    let (mut index, mut is_shorter) = (0, false);
    each_duration(&mut out, &mut |ends| {
        if index == selected && ends.iter().any(|end| **end >= 2 * DURATION_MIN_US) {
            is_shorter = true;
            ends.iter_mut().for_each(|end| **end /= 2);
        }
        index += 1;
    });
    is_shorter.then_some(out)
}

/// Counts the candidates that [`round_down`] can select.
pub fn rounding_count<S: Subject>(scenario: &S) -> usize {
    let mut times = 0;
    each_time(&mut scenario.clone(), &mut |_| times += 1);
    (times + duration_count(scenario)) * ROUND_US.len()
}

/// Rounds one time or duration down. `selected` is an index below the count that [`rounding_count`]
/// returns, and determines both the value to round and the unit in `ROUND_US`.
pub fn round_down<S: Subject>(scenario: &S, selected: usize) -> Option<S> {
    let (selected, unit) = (
        selected / ROUND_US.len(),
        ROUND_US[selected % ROUND_US.len()],
    );
    let mut out = scenario.clone();
    let (mut index, mut is_rounder) = (0, false);
    let mut round = |ends: &mut [&mut u64]| {
        if index == selected {
            // Only the finest unit may round a value down to zero.
            let is_large = |end: &u64| *end >= unit || unit == DURATION_MIN_US;
            for end in ends.iter_mut().filter(|end| is_large(end)) {
                is_rounder |= !end.is_multiple_of(unit);
                **end -= **end % unit;
            }
        }
        index += 1;
    };
    each_time(&mut out, &mut |time| round(&mut [time]));
    each_duration(&mut out, &mut round);
    is_rounder.then_some(out)
}
