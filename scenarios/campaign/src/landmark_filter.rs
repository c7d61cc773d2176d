//! Keeps a worker process from reporting common states to its supervisor.
//!
//! A *landmark* is the first occurrence of an abstract state in a run. Most states occur in every
//! run, and sending all their landmarks would take a large part of the run's time.

use zabsim_collections::Lookup;
use zabsim_simulator::guide::Feedback;

/// The maximum number of runs in which a worker reports the same state.
const REPORTS_MAX: u8 = 24;

/// The filter clears its counts once it tracks this many states, which bounds its memory.
const STATES_MAX: usize = 1 << 20;

/// The number of reports of each state, by its hash.
#[derive(Default)]
pub(super) struct LandmarkFilter(Lookup<u64, u8>);

impl LandmarkFilter {
    /// Counts a run's landmarks, and drops those whose states this worker has already reported
    /// [`REPORTS_MAX`] times.
    pub(super) fn keep_rare(&mut self, feedback: &mut Feedback) {
        if self.0.len() >= STATES_MAX {
            self.0.clear();
        }
        feedback.landmarks.retain(|landmark| {
            let reports = self.0.entry(landmark.state).or_default();
            *reports = reports.saturating_add(1);
            *reports <= REPORTS_MAX
        });
        let mut names = std::mem::take(&mut feedback.disk_steps);
        let steps = feedback.landmarks.iter().filter(|it| it.is_disk_step());
        feedback
            .disk_steps
            .extend(steps.filter_map(|it| names.remove_entry(&it.site)));
    }
}
