//! Stops injecting faults and ends the run early when its history reaches the size limit, so that
//! the run does not exhaust memory.

use crate::simulator::Observer;
use crate::simulator::faults::Faults;
use crate::simulator::recorder::Recorder;
use crate::simulator::recorder::record_size;
use crate::spec::limits::{HISTORY_LIMIT_VARIABLE, history_limit_mib};
use zabsim_types::run::{CheckKind, Class, Finding, Topic};
use zabsim_types::{Time, diagnosis};

/// The estimated size of a run's history and timeline.
#[derive(Debug)]
pub(super) struct HistorySize {
    limit_mib: u32,
    /// The estimated size so far, as the data would be saved.
    bytes: u64,
    /// The numbers of history events and of timeline entries that `bytes` includes.
    counted: (usize, usize),
    /// The time at which `bytes` reached the limit, or `None` if it is still below the limit.
    limit_reached_at: Option<Time>,
}

impl HistorySize {
    pub(in crate::simulator) fn new() -> HistorySize {
        HistorySize {
            limit_mib: history_limit_mib(),
            bytes: 0,
            counted: (0, 0),
            limit_reached_at: None,
        }
    }
}

impl Recorder {
    /// Whether the history has reached the limit while faults are still being injected. The run
    /// must then move on to its final phases.
    pub(crate) fn is_history_full(&self, faults: &Faults) -> bool {
        self.history_size.limit_reached_at.is_some() && !faults.are_healed()
    }

    /// Returns the reason why the run is undecided if it reached the limit, and otherwise `None`.
    pub(crate) fn history_limit_violation(&self) -> Option<Finding> {
        let at = self.history_size.limit_reached_at?;
        let found = diagnosis!(
            HistoryLimit,
            "the history reached its limit of {} MiB, so the run ended early; no check failed \
             until then. Run more seeds with a shorter duration, or raise {HISTORY_LIMIT_VARIABLE}",
            self.history_size.limit_mib
        );
        let check = CheckKind::HistoryLimit;
        Some(Finding::new(check, Class::Incomplete, at, found))
    }
}

impl Observer<'_> {
    /// Adds the newest history and timeline entries to the size estimate. External clients are not
    /// counted, because they have their own limit. Runs driven by a test are exempt, because the
    /// test decides when they end.
    #[inline]
    pub(in crate::simulator) fn count_history(&mut self) {
        let lengths = (
            self.recorder.records.history.len(),
            self.recorder.records.timeline.len(),
        );
        if lengths == self.recorder.history_size.counted
            || self.faults.are_healed()
            || !self.recorder.is_recording
            || self.clients.has_test_driver()
        {
            return;
        }
        let size = &mut self.recorder.history_size;
        let (events, entries) = std::mem::replace(&mut size.counted, lengths);
        let new = self.recorder.records.history[events..].iter();
        let own = new.filter(|event| (1..=self.plan.clients).contains(&event.process.0));
        size.bytes += own.map(record_size::of_history_event).sum::<u64>();
        if !self.clients.accept_external() {
            size.bytes += record_size::EVENT_BYTES * (lengths.1 - entries) as u64;
        }
        let mib = size.limit_mib;
        if size.bytes >> 20 >= u64::from(mib) && size.limit_reached_at.is_none() {
            size.limit_reached_at = Some(self.now);
            let what = format!("the history reaches its limit of {mib} MiB; the run ends early");
            self.recorder.log_text(self.now, Topic::Phase, "", what);
        }
    }
}
