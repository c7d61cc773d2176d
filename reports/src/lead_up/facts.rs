//! Collects the facts of an explanation, and renders the most important ones as inert text.

use crate::visible;
use std::collections::BTreeSet;
use zabsim_types::Time;
use zabsim_types::text::short;

/// The maximum number of events shown.
const EVENTS_MAX: usize = 16;

/// The maximum number of lines that describe the state at the violation.
const STATES_MAX: usize = 8;

/// The maximum length of a fact, in characters.
const CHARS_MAX: usize = 280;

/// The importance of an event. If there are too many events, those of a later rank are omitted.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Rank {
    /// An event that changed which client holds a resource or which data a client sees, or the
    /// fault that preceded such an event.
    Key,
    /// Another event of a host that the violation concerns.
    Related,
    /// Background, such as a failover.
    Background,
}

/// One line of the timeline.
struct Event {
    rank: Rank,
    at: Time,
    /// Orders the events that have the same time.
    order: usize,
    text: String,
}

/// The facts collected so far.
pub(super) struct Facts {
    violation: Time,
    events: Vec<Event>,
    states: Vec<String>,
}

impl Facts {
    /// Creates a collection that ignores events after `violation`.
    pub(super) fn until(violation: Time) -> Facts {
        Facts {
            violation,
            events: Vec::new(),
            states: Vec::new(),
        }
    }

    /// Adds an event. Events with the same time appear in the order in which they were added.
    pub(super) fn event(&mut self, rank: Rank, at: Time, text: String) {
        let order = self.events.len() + 1;
        self.push(Event {
            rank,
            at,
            order,
            text,
        });
    }

    /// Adds a fault, which precedes the other events with the same time.
    pub(super) fn fault(&mut self, rank: Rank, at: Time, description: &str) {
        let text = format!("fault: {description}");
        self.push(Event {
            rank,
            at,
            order: 0,
            text,
        });
    }

    fn push(&mut self, event: Event) {
        if event.at <= self.violation {
            self.events.push(event);
        }
    }

    /// Adds a statement about the time of the violation.
    pub(super) fn state(&mut self, text: String) {
        if !self.states.contains(&text) {
            self.states.push(text);
        }
    }

    /// Renders the events in time order without duplicates, and then the states. `request` is the
    /// time that they describe, if that is not the violation's.
    pub(super) fn render(mut self, request: Option<Time>) -> String {
        let (subject, moment) = match request {
            Some(at) => ("the decisive request", format!("After that request ({at})")),
            None => ("it", "At the violation".into()),
        };
        let mut seen = BTreeSet::new();
        self.events.sort_by_key(|event| event.rank);
        self.events
            .retain(|event| seen.insert((event.at, event.text.clone())));
        self.events.truncate(EVENTS_MAX);
        self.events.sort_by_key(|event| (event.at, event.order));
        let mut out = String::new();
        if !self.events.is_empty() {
            out += &format!("\nLeading up to {subject} (selected events):\n");
        }
        for Event { at, text, .. } in self.events {
            out += &format!("  {:>8}  {}\n", at.to_string(), one_line(text));
        }
        if !self.states.is_empty() {
            out += &format!("\n{moment}:\n");
        }
        for text in self.states.into_iter().take(STATES_MAX) {
            out += &format!("  {}\n", one_line(text));
        }
        out
    }
}

/// Truncates `text` and escapes it, so that a program cannot forge a line or control the terminal.
fn one_line(text: String) -> String {
    visible(&short(text, CHARS_MAX)).replace('\n', "␊")
}
