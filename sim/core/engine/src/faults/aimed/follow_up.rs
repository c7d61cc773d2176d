//! Follows an expiry or a restart with a fault in the code that recovers from it.
//!
//! The fault loses one request of the recovery, or its reply. A more severe one would start the
//! recovery again, and so hide that it has failed.

use super::kinds::AimedKind;
use super::odds::Odds;
use super::site::Site;
use super::usage::Usage;
use crate::spec::streams;
use zabsim_random::internal::Stream;

/// The probability that a fault is followed up, if it ends a session or a process.
const FOLLOW_PER_MILLE: u32 = 750;

const KINDS: [&str; 2] = ["lose-request", "lose-reply"];

/// The pending follow-up of a run.
pub(super) struct FollowUp {
    stream: Stream,
    /// The odds of the recovery's requests, or `None` if no follow-up is pending.
    odds: Option<Odds>,
}

impl FollowUp {
    pub(super) fn new(seed: u64) -> FollowUp {
        FollowUp {
            stream: Stream::new(seed, streams::AIMED_FAULTS, 1),
            odds: None,
        }
    }

    /// Decides whether to disturb the recovery from a fault that ends a session or a process.
    pub(super) fn await_recovery(&mut self) {
        // Some recoveries have one request, and others dozens.
        let odds = Odds(*self.stream.pick(&[0, 2, 8]));
        self.odds = self.stream.per_mille(FOLLOW_PER_MILLE).then_some(odds);
    }

    /// Returns the kind to inject at the `site` that `copy` has just reached, if any.
    pub(super) fn choose(
        &mut self,
        usage: &Usage,
        copy: usize,
        site: &Site,
    ) -> Option<&'static AimedKind> {
        usage.copies[copy].first_in?;
        let is_selected = self
            .odds
            .as_mut()?
            .selects(site.class.weight(), &mut self.stream);
        is_selected.then(|| self.odds = None)?;
        let kinds = usage
            .kinds(copy, site.class)
            .filter(|kind| KINDS.contains(&kind.name));
        let kinds = Vec::from_iter(kinds);
        (!kinds.is_empty()).then(|| *self.stream.pick(&kinds))
    }
}
