//! Samples from a sequence of unknown length.

use zabsim_random::Stream;

/// Selects some of a sequence of sites whose length is unknown. A site is selected with a
/// probability of its weight in the total, which includes a starting value and all earlier sites.
pub(super) struct Odds(pub(super) u64);

impl Odds {
    pub(super) fn selects(&mut self, weight: u64, stream: &mut Stream) -> bool {
        self.0 += weight;
        stream.below(self.0) < weight
    }
}
