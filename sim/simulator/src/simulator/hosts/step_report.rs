//! The result of one step of a host's processes.

use zabsim_programs::{Action, Event, Step};

/// Everything that the processes reported in one step.
#[derive(Clone)]
pub(super) struct StepReport {
    pub(super) step: Step,
    pub(super) events: Vec<(u64, Event)>,
    pub(super) actions: Vec<Action>,
}

impl StepReport {
    /// Sets all timestamps in the report to `time_ns`.
    pub(super) fn move_to(&mut self, time_ns: u64) {
        let outputs = self.step.outputs.iter_mut().map(|(time, _)| time);
        let events = self.events.iter_mut().map(|(time, _)| time);
        let actions = self.actions.iter_mut().map(|action| &mut action.time);
        let times = outputs.chain(events).chain(actions);
        (times.chain([&mut self.step.now])).for_each(|time| *time = time_ns);
    }
}
