//! The steps, messages and disk operations of a recording. A *recording* is the data for a run's
//! diagram. To bound memory, only a window of the run is kept. A *step* is a process's handling of
//! one input.
//!
//! While the run executes, each item keeps the index (`Place`) that it would have in a complete
//! recording. [`Window::finish`] renumbers the items that remain.

use crate::spec::limits::{Capture, StepWindow};
use std::collections::VecDeque;
use zabsim_types::Time;
use zabsim_types::recording::{DiskWork, Message, Place, Recording, Step, StepInput};

/// An undelivered message that was sent within this many microseconds of the window's end may still
/// be in flight. Such a message is omitted, so that it does not appear as lost.
const IN_FLIGHT_US: u64 = 100_000;

/// A list whose oldest items can be dropped without changing the indexes of the others.
#[derive(Debug)]
pub(super) struct Tail<T> {
    /// The number of items dropped from the front.
    dropped: Place,
    items: VecDeque<T>,
}

impl<T> Default for Tail<T> {
    fn default() -> Self {
        Tail {
            dropped: 0,
            items: VecDeque::new(),
        }
    }
}

impl<T> Tail<T> {
    /// The index that the next item will get.
    pub(super) fn end(&self) -> Place {
        self.dropped + self.items.len() as Place
    }

    /// Appends an item and returns its index.
    pub(super) fn push(&mut self, item: T) -> Place {
        self.items.push_back(item);
        self.end() - 1
    }

    pub(super) fn get(&self, index: Place) -> Option<&T> {
        self.items.get(self.position_of(index)? as usize)
    }

    pub(super) fn get_mut(&mut self, index: Place) -> Option<&mut T> {
        self.items.get_mut(self.position_of(index)? as usize)
    }

    /// Returns the item's position among the kept items, or `None` if it was dropped.
    pub(super) fn position_of(&self, index: Place) -> Option<Place> {
        index.checked_sub(self.dropped)
    }

    fn drop_while(&mut self, is_old: impl Fn(&T) -> bool) {
        while self.items.front().is_some_and(&is_old) {
            self.drop_first();
        }
    }

    fn drop_first(&mut self) {
        self.items.pop_front();
        self.dropped += 1;
    }
}

/// A sliding window over a run's steps. The window *closes*, and records nothing more, once it is
/// full and a quarter of its steps are later than the capture's focus time.
#[derive(Debug, Default)]
pub(super) struct Window {
    /// The maximum number of steps, and the focus time around which to keep them.
    pub(super) capture: Capture,
    pub(super) steps: Tail<Step>,
    pub(super) messages: Tail<Message>,
    pub(super) disk: Tail<DiskWork>,
    steps_after_focus: usize,
    /// Whether an event was ignored because the window was full.
    is_closed: bool,
}

impl Window {
    /// Whether to record an event at `at`. After the first `false`, the window stays closed.
    pub(super) fn admits(&mut self, at: Time) -> bool {
        let max = self.capture.steps_max;
        self.is_closed |= at > self.capture.focus
            && self.steps.items.len() >= max
            && self.steps_after_focus >= max / 4;
        !self.is_closed
    }

    pub(super) fn is_closed(&self) -> bool {
        self.is_closed
    }

    /// Appends a step and returns its index. If the window is full, drops the oldest step.
    pub(super) fn push_step(&mut self, step: Step) -> Place {
        self.steps_after_focus += usize::from(step.at > self.capture.focus);
        let index = self.steps.push(step);
        if self.steps.items.len() > self.capture.steps_max {
            self.steps.drop_first();
            // Drop the messages and disk operations that no remaining step refers to.
            let (first, since) = (self.steps.dropped, self.steps.items[0].at);
            self.messages.drop_while(|message| match message.received {
                Some(step) => step < first,
                None => message.sent_at < since,
            });
            self.disk
                .drop_while(|work| work.until.unwrap_or(work.since) < since);
        }
        index
    }

    /// Moves the items into `recording` and renumbers them. If the window does not cover the whole
    /// run, reports its bounds to the capture.
    pub(super) fn finish(self, recording: &mut Recording) {
        let time_range = self.steps.items.front().zip(self.steps.items.back());
        let time_range = time_range.map(|(first, last)| (first.at, last.at));
        let (from, until) = time_range.unwrap_or((Time::ZERO, Time::ZERO));
        if self.is_closed || self.steps.dropped > 0 {
            let window = Some(StepWindow { from, until });
            self.capture.update(|captured| captured.window = window);
        }
        let step_index = |index: Option<Place>| self.steps.position_of(index?);
        let mut message_indexes = Vec::with_capacity(self.messages.items.len());
        for mut message in self.messages.items {
            message_indexes.push(recording.messages.len() as Place);
            let is_kept = match message.received {
                Some(step) => self.steps.position_of(step).is_some(),
                None => !self.is_closed || message.sent_at.plus(IN_FLIGHT_US) < until,
            };
            if is_kept {
                message.sent = step_index(message.sent);
                message.received = step_index(message.received);
                recording.messages.push(message);
            }
        }
        recording.disk = self.disk.items.into();
        for work in &mut recording.disk {
            work.asked = self.steps.position_of(work.asked).unwrap_or(0);
        }
        for operation in &mut recording.operations {
            operation.asked = step_index(operation.asked);
            operation.ended = step_index(operation.ended);
        }
        recording.steps = self.steps.items.into();
        for step in &mut recording.steps {
            step.cause = step
                .cause
                .and_then(|cause| cause.checked_sub(self.steps.dropped));
            match &mut step.input {
                StepInput::Message(index) => {
                    *index = message_indexes[(*index - self.messages.dropped) as usize];
                }
                StepInput::Disk(index) => *index -= self.disk.dropped,
                _ => {}
            }
        }
    }
}
