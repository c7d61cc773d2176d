//! Chooses random preemptions, by delay injection at a few sites (as in Li et al., "Efficient
//! Scalable Thread-Safety-Violation Detection", SOSP 2019).
//!
//! For each *period* of one second, the seed selects a scale for the delays and a number of sites.
//! Short delays leave room for many sites. The delays of a period have a budget, so that they
//! cannot make a correct program miss a timeout.
//!
//! A selected site delays only a few passes. Each selection halves its chance of another, so a long
//! run does not keep paying for the same sites. *Hot* sites, which threads pass frequently, back off
//! twice as fast, because ordinary use exposes their races.
//!
//! A *large* program has more sites than a run can try. Each period then has a *focus*, a fraction
//! of the classes, because a race that needs several preemptions is usually within one.

use crate::preload::kernel::preemption::Selection;
use crate::preload::kernel::preemption::sites::{Choice, Place, SiteIndex};
use crate::preload::kernel::random::Random;
use crate::preload::prelude::*;
use crate::protocol::{Preemption, ScriptedPreemption};

const PERIOD_NS: u64 = SECOND;
/// The maximum number of preemptions in a period.
const PREEMPTIONS_MAX: u64 = 96;
/// The percentage of a period's budget for sites that were reached before. The rest is reserved for
/// code that runs for the first time, such as error handling.
const KNOWN_SITES_PERCENT: u64 = 70;
/// The number of passes after which a selected site is disarmed, and counts as hot.
const PASSES_MAX: u32 = 10;
/// The total weight of reached sites from which a program is large.
const LARGE_WEIGHT_MIN: u64 = 600;
/// The weight that a program is assumed to have in addition to its reached sites.
const WEIGHT_MIN: u64 = 24;
/// The weight of a site in a group that several threads use is multiplied by this.
const SHARED_FACTOR: u64 = 3;

/// The parameters that depend on the size of the program.
struct Tuning {
    /// The time after which other sites are selected. It divides `PERIOD_NS`.
    selection_ns: u64,
    /// The possible scales, as (budget divided by the longest delay, number of sites to select).
    scales: [(u64, u64); 4],
    /// One group in this many is in the focus.
    focus_divisor: u64,
    /// A selected site preempts this many of four passes.
    quarters: u64,
    /// The maximum number of passes that a selected site preempts.
    preemptions_max: u32,
}

const SMALL: Tuning = Tuning {
    selection_ns: PERIOD_NS / 5,
    scales: [(256, 48), (128, 40), (48, 24), (6, 8)],
    focus_divisor: 1,
    quarters: 2,
    preemptions_max: 3,
};

/// The delays are longer, because the other thread of a race usually waits for the network.
const LARGE: Tuning = Tuning {
    selection_ns: PERIOD_NS,
    scales: [(64, 96), (12, 32), (6, 20), (3, 12)],
    focus_divisor: 3,
    quarters: 3,
    preemptions_max: 1,
};

impl Selection {
    /// Returns the longest delay, and the expected number of selected sites.
    fn scale(&self, tuning: &Tuning) -> (u64, u64) {
        let (divisor, site_count) = tuning.scales[(self.key >> 32) as usize % tuning.scales.len()];
        (self.budget_ns / divisor, site_count)
    }
}

impl Task {
    /// Starts random preemptions, whose delays total at most `budget_ns` in each period. A budget
    /// of 0 ends them.
    pub fn set_preemption_budget(&mut self, budget_ns: u64) {
        self.preemptions.selection = (budget_ns > 0).then_some(Selection {
            origin_ns: self.now,
            selected_ns: None,
            key: 0,
            budget_ns,
            spent: (0, 0),
        });
        for index in 0..self.preemptions.sites.len() {
            self.preemptions.sites[index].choice = None;
        }
        self.rearm_sites();
    }

    /// Makes the next call to [`Task::update_selection`] choose again, because the seed has
    /// changed.
    pub fn discard_selection(&mut self) {
        if let Some(selection) = &mut self.preemptions.selection {
            selection.selected_ns = None;
        }
    }

    fn tuning(&self) -> &'static Tuning {
        match self.preemptions.sites.reached_weight {
            ..LARGE_WEIGHT_MIN => &SMALL,
            _ => &LARGE,
        }
    }

    /// Selects other sites if that is due. Call it at the start of a step, because a scripted
    /// preemption can arm a site only then.
    pub fn update_selection(&mut self) {
        let (now, seed, tuning) = (self.now, self.setup.seed, self.tuning());
        let Some(selection) = &mut self.preemptions.selection else {
            return;
        };
        let due_ns = (now - selection.origin_ns) / tuning.selection_ns * tuning.selection_ns;
        match selection.selected_ns {
            Some(last_ns) if due_ns <= last_ns => return,
            Some(last_ns) if due_ns / PERIOD_NS == last_ns / PERIOD_NS => {}
            _ => selection.spent = (0, 0),
        }
        (selection.selected_ns, selection.key) = (Some(due_ns), Random::mix(!seed, due_ns));
        self.preemptions.round += 1;
        for index in 0..self.preemptions.sites.len() {
            if self.preemptions.sites[index].is_reached {
                self.sample_site(index, false);
                self.update_arming(index);
            }
        }
    }

    /// Decides whether a site that has just been reached for the first time is selected.
    pub(super) fn select_new_site(&mut self, index: SiteIndex) {
        self.sample_site(index, true);
    }

    fn sample_site(&mut self, index: SiteIndex, is_new: bool) {
        let (sites, Some(selection)) = (&self.preemptions.sites, &self.preemptions.selection)
        else {
            return;
        };
        let (site, tuning) = (&sites[index], self.tuning());
        let group = sites.group(site);
        let mut odds = site.weight as u64 * selection.scale(tuning).1;
        odds *= if group.is_shared { SHARED_FACTOR } else { 1 };
        if !site.is_call() {
            let is_in_focus =
                Random::mix(selection.key, site.group).is_multiple_of(tuning.focus_divisor);
            odds *= if is_in_focus { tuning.focus_divisor } else { 0 };
        }
        let total = ((sites.reached_weight + WEIGHT_MIN) * (1 + group.hot_sites / 2))
            << site.trials.min(16);
        // Leave out some sites, so that the seeds of a small program differ.
        let thirds_max = if site.is_call() { 1 } else { 2 };
        let is_selected =
            Random::mix(selection.key, site.id) % (3 * total) < (3 * odds).min(thirds_max * total);
        let armed_ns = if is_new {
            selection.origin_ns
        } else {
            self.now
        };
        self.preemptions.sites[index].choice = is_selected.then_some(Choice {
            armed_ns,
            passes: 0,
            passes_left: PASSES_MAX,
            preemptions: 0,
            is_new,
        });
    }

    /// Counts a pass of a site if it is selected, and decides whether it preempts the thread.
    pub(super) fn random_at(&mut self, index: SiteIndex) -> Option<Preemption> {
        let choice = self.preemptions.sites[index].choice?;
        let (now, has_rival, tuning) = (self.now, self.has_rival(), self.tuning());
        let preemptions = &mut self.preemptions;
        let (site, selection) = (
            &mut preemptions.sites[index],
            preemptions.selection.as_mut()?,
        );
        let hash = Random::mix(selection.key ^ site.id, choice.passes.into());
        // Use whole microseconds, which a scenario can express.
        let max_us = (selection.scale(tuning).0 / 1_000).max(1);
        let duration_ns = (max_us - (hash >> 8) % max_us * 7 / 8) * 1_000;
        let percent = if choice.is_new {
            100
        } else {
            KNOWN_SITES_PERCENT
        };
        let spent = (selection.spent.0 + duration_ns, selection.spent.1 + 1);
        let preempts = hash % 4 < tuning.quarters
            && choice.preemptions < tuning.preemptions_max
            && spent.0 <= selection.budget_ns * percent / 100
            && spent.1 <= PREEMPTIONS_MAX * percent / 100
            && has_rival;
        site.trials += u64::from(preempts && choice.preemptions == 0);
        // A system call enters the shim anyway, so its site can wait for a rival.
        let passes_left = choice.passes_left - u32::from(has_rival || !site.is_call());
        site.choice = (passes_left > 0).then_some(Choice {
            passes: choice.passes + 1,
            passes_left,
            preemptions: choice.preemptions + u32::from(preempts),
            ..choice
        });
        let thread = match &site.place {
            Place::Call { thread, .. } => Some(thread.clone()),
            _ => None,
        };
        if site.choice.is_none() {
            preemptions.sites.mark_hot(index);
        }
        if !preempts {
            return None;
        }
        selection.spent = spent;
        Some(Preemption {
            script: ScriptedPreemption {
                id: 0,
                site: None,
                thread,
                skip: choice.passes,
                duration_ns,
            },
            is_random: true,
            armed_for_ns: now - choice.armed_ns,
            thread: String::new(),
            location: String::new(),
        })
    }

    /// Whether the program has another thread with which the running thread can race.
    fn has_rival(&self) -> bool {
        let mut others = self.threads.iter().filter(|(tid, _)| **tid != self.tid);
        others.any(|(tid, thread)| {
            !matches!(thread.wait, Wait::Child | Wait::Vfork) && !self.is_runtime_thread(*tid)
        })
    }
}
