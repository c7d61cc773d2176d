//! Injects a second fault that exposes the damage of the first.
//!
//! After an expiry or a restart, the follow-up loses one request of the recovery, or its reply. A
//! more severe one would start the recovery again, and so hide that it has failed.
//!
//! A clock jump ends by setting the clock back, which postpones every deadline on the wall clock.
//! That matters only while the host waits in vain, so the follow-up silences its peers first.

use super::kinds::AimedKind;
use super::odds::Odds;
use super::site::{Class, Site};
use super::usage::Usage;
use crate::spec::streams;
use std::ops::Range;
use zabsim_random::Stream;

/// The probability that a fault gets its follow-up.
const FOLLOW_PER_MILLE: u32 = 750;

const RECOVERY_KINDS: [&str; 2] = ["lose-request", "lose-reply"];

const SILENCING_KINDS: [&str; 2] = ["expire", "isolate"];

/// The pending follow-up of a run.
pub(super) struct FollowUp {
    stream: Stream,
    /// The odds of the recovery's requests, or `None` if no follow-up is pending.
    odds: Option<Odds>,
    /// The copy whose clock is ahead, and the kind and the possible start times of its silence.
    silence: Option<(usize, &'static AimedKind, Range<u64>)>,
}

impl FollowUp {
    pub(super) fn new(seed: u64) -> FollowUp {
        FollowUp {
            stream: Stream::new(seed, streams::AIMED_FAULTS, 1),
            odds: None,
            silence: None,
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
        self.pick(usage.kinds(copy, site.class), &RECOVERY_KINDS)
    }

    /// Decides whether the peers of `copy`, whose clock has jumped, fall silent at `start_us`. If
    /// so, returns the times from then until the clock is set back.
    pub(super) fn plan_silence(
        &mut self,
        usage: &Usage,
        copy: usize,
        start_us: u64,
        timeout_us: u64,
    ) -> Option<Range<u64>> {
        self.stream.per_mille(FOLLOW_PER_MILLE).then_some(())?;
        let kind = self.pick(usage.kinds(copy, Class::Timed), &SILENCING_KINDS)?;
        // A client gives up after two thirds of its timeout.
        let times_us = start_us..start_us + 1 + self.stream.below(timeout_us * 2 / 3 + 1);
        self.silence = Some((copy, kind, times_us.clone()));
        Some(times_us)
    }

    /// Returns the copy and the kind of the silence, if it is due.
    pub(super) fn take_silence(&mut self, now_us: u64) -> Option<(usize, &'static AimedKind)> {
        let (copy, kind, _) = self.silence.take_if(|it| it.2.contains(&now_us))?;
        Some((copy, kind))
    }

    /// Samples one of `kinds` that has one of the `names`.
    fn pick(
        &mut self,
        kinds: impl Iterator<Item = &'static AimedKind>,
        names: &[&str],
    ) -> Option<&'static AimedKind> {
        let kinds = Vec::from_iter(kinds.filter(|kind| names.contains(&kind.name)));
        (!kinds.is_empty()).then(|| *self.stream.pick(&kinds))
    }
}
