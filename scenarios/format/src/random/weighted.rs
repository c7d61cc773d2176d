//! Weighted random choice.

use zabsim_simulator::Stream;

/// Samples a value from `(weight, value)` pairs.
pub(super) fn sample_weighted(stream: &mut Stream, choices: &[(u64, u32)]) -> u32 {
    let total_weight = choices.iter().map(|(weight, _)| weight).sum();
    let mut point = stream.below(total_weight);
    for (weight, value) in choices {
        if point < *weight {
            return *value;
        }
        point -= weight;
    }
    unreachable!("a number below the sum of the weights")
}
