//! Tries each fault at each *disk step*, as ALICE does (Pillai et al., OSDI 2014).
//!
//! A disk step is a site whose event is a disk operation. The site includes the previous operation
//! and the server's phase, which separates the steps of a snapshot, truncation or synchronization.

use crate::spec::limits::LandmarkEvent;
use std::collections::{BTreeMap, VecDeque};
use zabsim_random::Stream;
use zabsim_types::fault_coverage::{SiteCoverage, Trial};

/// A fault at a disk step.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum StepFault {
    /// The machine loses power and all unsynced writes.
    PowerLoss,
    /// The process is killed, and all unsynced writes survive.
    Kill,
    /// The machine loses power when the step has had time to complete.
    PowerLossAfter,
    /// The step fails once, together with any that are queued before it.
    Error,
    /// The disk is full.
    Full,
    /// The disk becomes slow, so other work overtakes the step.
    Delay,
}

impl StepFault {
    /// Returns the faults that can affect a step. Real processes only crash.
    pub(super) fn all_at(event: &LandmarkEvent, has_built_in_servers: bool) -> Vec<StepFault> {
        let own: &[StepFault] = match event {
            LandmarkEvent::Disk { op, .. } if has_built_in_servers => match op.as_str() {
                "list" | "read" => &[],
                "append" => &[Self::PowerLossAfter, Self::Full],
                _ => &[Self::PowerLossAfter, Self::Error, Self::Delay],
            },
            _ => &[Self::PowerLossAfter],
        };
        [&[Self::PowerLoss, Self::Kill], own].concat()
    }

    fn name(self) -> &'static str {
        match self {
            Self::PowerLoss => "power-loss",
            Self::Kill => "kill",
            Self::PowerLossAfter => "power-loss-after",
            Self::Error => "disk-error",
            Self::Full => "disk-full",
            Self::Delay => "slow-disk",
        }
    }
}

/// The hash of a disk step's site, and a fault to try there.
pub(super) type Pair = (u64, StepFault);

/// The disk steps that runs have reached.
#[derive(Default)]
pub(super) struct DiskSteps {
    /// The coverage of the process that this one resumes.
    pub(super) earlier: BTreeMap<String, SiteCoverage>,
    /// The coverage that has not been reported yet.
    pub(super) unreported: BTreeMap<String, SiteCoverage>,
    /// Each step's name and first seed, by its site. `None` for a program's unnamed step.
    known: BTreeMap<u64, Option<(String, u64)>>,
    untried: Vec<Pair>,
    /// The other pairs, starting with the least recently tried.
    tried: VecDeque<Pair>,
}

impl DiskSteps {
    /// Adds a step that the run with `seed` reached, unless it is known.
    pub(super) fn add(
        &mut self,
        site: u64,
        name: Option<&String>,
        faults: &[StepFault],
        seed: u64,
    ) {
        if self.known.contains_key(&site) {
            return;
        }
        self.known
            .insert(site, name.map(|name| (name.clone(), seed)));
        for &fault in faults {
            match name.and_then(|name| self.earlier.get(name)?.faults.get(fault.name())) {
                Some(Trial::Tried(_) | Trial::Failed(_)) => self.tried.push_back((site, fault)),
                Some(Trial::Untried) | None => self.untried.push((site, fault)),
            }
            self.record((site, fault), Trial::Untried);
        }
    }

    pub(super) fn has_untried(&self) -> bool {
        !self.untried.is_empty()
    }

    /// Returns the next pair to try. Untried pairs come in random order, so that shards differ.
    pub(super) fn next(&mut self, stream: &mut Stream) -> Option<Pair> {
        let pair = match self.untried.len() as u64 {
            0 => self.tried.pop_front()?,
            count => self.untried.swap_remove(stream.below(count) as usize),
        };
        self.tried.push_back(pair);
        Some(pair)
    }

    /// Adds the result of a pair to `unreported`.
    pub(super) fn record(&mut self, (site, fault): Pair, trial: Trial) {
        if let Some((name, first_seed)) = self.known[&site].clone() {
            let faults = BTreeMap::new();
            let row = self
                .unreported
                .entry(name)
                .or_insert(SiteCoverage { first_seed, faults });
            row.faults.insert(fault.name().into(), trial);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::BTreeSet;

    fn steps(earlier: BTreeMap<String, SiteCoverage>) -> DiskSteps {
        let mut steps = DiskSteps {
            earlier,
            ..DiskSteps::default()
        };
        let sync = LandmarkEvent::Disk {
            op: "sync".into(),
            file: None,
        };
        for site in [1, 2, 1, 3] {
            steps.add(
                site,
                Some(&format!("sync {site}")),
                &StepFault::all_at(&sync, true),
                1,
            );
        }
        steps
    }

    fn try_pairs(steps: &mut DiskSteps, count: usize) -> BTreeSet<Pair> {
        let mut stream = Stream::new(1, "test", 0);
        let pairs = BTreeSet::from_iter(std::iter::from_fn(|| steps.next(&mut stream)).take(count));
        pairs
            .iter()
            .for_each(|pair| steps.record(*pair, Trial::Tried(2)));
        pairs
    }

    #[test]
    fn no_pair_is_repeated_before_all_are_tried_even_after_a_resume() {
        let mut first = steps(BTreeMap::new());
        let before = try_pairs(&mut first, 6);
        let mut resumed = steps(first.unreported);
        assert!(resumed.has_untried());
        let all = &before | &try_pairs(&mut resumed, 9);
        assert_eq!((all.len(), resumed.has_untried()), (15, false));
        assert_eq!(try_pairs(&mut resumed, 15), all);
    }
}
