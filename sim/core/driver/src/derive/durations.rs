//! Samples durations whose order of magnitude is unknown.

use zabsim_random::Stream;

/// Samples a duration from `min_us` to `max_us`, with the same weight for each power of two.
pub fn logarithmic_us(stream: &mut Stream, min_us: u64, max_us: u64) -> u64 {
    let (min_us, max_us) = (min_us.max(1), max_us.max(min_us).max(1));
    let doublings = u64::from((max_us / min_us).ilog2());
    let from_us = min_us << stream.range((0, doublings));
    stream.range((from_us, max_us.min(2 * from_us)))
}
