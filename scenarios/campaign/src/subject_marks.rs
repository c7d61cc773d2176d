//! Records in the journal which parts of a scenario a run did not exercise. Such a part, for
//! example a fault or an operation, is called a *subject*. If a run missed entry N of its
//! [`Checklist`], its journal line has the pseudo coverage mark `not-exercised-N`.

use zabsim_format::internal::format::Scenario;
use zabsim_runner::internal::run::Finished;
use zabsim_runner::internal::run::checklist::Checklist;
use zabsim_simulator::internal::NOT_EXERCISED;

/// The maximum number of subject marks. The journal stores the index of a mark in 16 bits. Any
/// further subjects share the last mark.
const MARKS_MAX: usize = 60_000;

/// Returns the names of the subject marks. A journal's header lists them after the simulator's
/// marks.
pub(super) fn mark_names(scenarios: impl Iterator<Item = Scenario>) -> Vec<String> {
    let max_subjects = scenarios.map(|one| Checklist::of(&one).gaps().len()).max();
    let indices = 0..max_subjects.unwrap_or(0).min(MARKS_MAX);
    indices
        .map(|index| format!("{NOT_EXERCISED}-{index}"))
        .collect()
}

/// Whether a mark stands for a missed subject rather than for a code path.
pub fn is_subject_mark(name: &str) -> bool {
    name.starts_with(NOT_EXERCISED)
}

/// Returns a run's marks for its missed subjects. `first` is the index of `not-exercised-0`.
pub(super) fn marks(checklist: &Checklist, finished: &Finished, first: usize) -> Vec<(u16, u64)> {
    let missed = checklist.missed(finished).into_iter();
    let mut marks: Vec<(u16, u64)> = missed
        .map(|index| ((first + index.min(MARKS_MAX - 1)) as u16, 1))
        .collect();
    marks.dedup();
    marks
}
