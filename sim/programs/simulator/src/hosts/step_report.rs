//! The result of one step of a host's processes.

use zabsim_programs::files::FileEvent;
use zabsim_programs::{Action, Event, Output, Step};

/// Everything that the processes reported in one step.
#[derive(Clone)]
pub(super) struct StepReport {
    pub(super) step: Step,
    pub(super) events: Vec<(u64, Event)>,
    pub(super) actions: Vec<Action>,
}

/// Whether `event` reports a change to a file, inside the host or outside.
pub(super) fn changes_file(event: &Event) -> bool {
    use Event::{File, WroteOutside, WroteShared};
    matches!(
        event,
        File { .. } | WroteOutside { .. } | WroteShared { .. }
    )
}

impl StepReport {
    /// Estimates the memory that a copy of the report takes.
    pub(super) fn memory_bytes(&self) -> u64 {
        let sent = self.step.outputs.iter().map(|(_, output)| match output {
            Output::Send { bytes, .. } | Output::Text { bytes, .. } => bytes.len(),
            _ => 0,
        });
        let overwritten = self.events.iter().map(|(_, event)| match event {
            Event::File {
                event: FileEvent::Wrote { old, .. } | FileEvent::Resized { old, .. },
            } => old.len(),
            _ => 0,
        });
        let entries = sent
            .chain(overwritten)
            .map(|bytes| bytes + size_of::<Event>());
        (2 * size_of::<Self>() + entries.sum::<usize>()) as u64
    }

    /// Sets all timestamps in the report to `time_ns`.
    pub(super) fn move_to(&mut self, time_ns: u64) {
        let outputs = self.step.outputs.iter_mut().map(|(time, _)| time);
        let events = self.events.iter_mut().map(|(time, _)| time);
        let actions = self.actions.iter_mut().map(|action| &mut action.time);
        let times = outputs.chain(events).chain(actions);
        (times.chain([&mut self.step.now])).for_each(|time| *time = time_ns);
    }
}
