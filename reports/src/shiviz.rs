//! Exports a run for [ShiViz](https://bestchai.bitbucket.io/shiviz/), which displays the
//! happens-before relation. The log starts with [`SHIVIZ_PARSER`] and an empty execution delimiter.
//! Each event then has two lines: its description, and its host with a vector clock.
//!
//! The log has the servers' messages, role changes and faults, but no heartbeats. A long run is cut
//! to the last events before its violation or its end.

use crate::visible;
use std::collections::BTreeMap;
use std::fmt::Write;
use zabsim_types::Time;
use zabsim_types::recording::{Lane, Liveness, Recording, StepInput};

/// The regular expression with which ShiViz parses the log. It is the log's first line.
pub const SHIVIZ_PARSER: &str = r"(?<event>.*)\n(?<host>\S*) (?<clock>{.*})";

/// The maximum number of exported events. ShiViz becomes slow with more.
const EVENTS_MAX: usize = 2_000;

/// The message types that the export omits.
const HEARTBEATS: [&str; 2] = ["PING", "PONG"];

/// An event on one server.
struct Event {
    at: Time,
    lane: Lane,
    what: String,
    /// The index of the event's step. `None` for role changes, faults and other events without one.
    step: Option<usize>,
    /// If the event receives a message, the index of the step that sent it.
    sending_step: Option<usize>,
}

/// Renders the recording as a ShiViz log.
pub fn shiviz(recording: &Recording) -> String {
    let until = recording
        .violation
        .as_ref()
        .map_or(recording.end, |violation| {
            // A violation's time is rounded down to a millisecond, so include every event in that
            // millisecond.
            Time::from_ms(violation.at_ms + 1)
        });
    let mut events = server_events(recording);
    events.retain(|event| event.at <= until);
    let events = events.split_off(events.len().saturating_sub(EVENTS_MAX));
    let mut out = format!("{SHIVIZ_PARSER}\n\n");
    // Track the vector clock of each server, and of each step that may have sent a message.
    let mut clocks: BTreeMap<Lane, BTreeMap<Lane, u64>> = BTreeMap::new();
    let mut step_clocks: BTreeMap<usize, BTreeMap<Lane, u64>> = BTreeMap::new();
    for event in &events {
        let clock = clocks.entry(event.lane).or_default();
        if let Some(sent) = event.sending_step
            && let Some(sender_clock) = step_clocks.get(&sent)
        {
            for (lane, time) in sender_clock {
                let counter = clock.entry(*lane).or_default();
                *counter = (*counter).max(*time);
            }
        }
        *clock.entry(event.lane).or_default() += 1;
        if let Some(step) = event.step {
            step_clocks.insert(step, clock.clone());
        }
        let times: Vec<String> = clock
            .iter()
            .map(|(lane, time)| format!("\"{lane}\":{time}"))
            .collect();
        // Start the description with the time, never with untrusted text, so that ShiViz cannot
        // mistake the line for a vector clock.
        let _ = writeln!(out, "{} {}", event.at, event.what);
        let _ = writeln!(out, "{} {{{}}}", event.lane, times.join(","));
    }
    out
}

/// Returns the server events in time order.
fn server_events(recording: &Recording) -> Vec<Event> {
    let mut events = message_events(recording);
    let local = |at, lane, what| Event {
        at,
        lane,
        what,
        step: None,
        sending_step: None,
    };
    events.extend(recording.roles.iter().map(|role| {
        let suffix = if role.established {
            ", established"
        } else {
            ""
        };
        let what = format!(
            "is {} in epoch {} ({}{suffix})",
            role.state, role.epoch, role.phase
        );
        local(role.at, Lane::Server(role.server), what)
    }));
    for liveness in recording
        .lives
        .iter()
        .filter(|liveness| is_server(liveness.lane))
    {
        let what = match liveness.state {
            Liveness::Up => "runs",
            Liveness::Paused => "is paused",
            Liveness::Down => "is down",
        };
        events.push(local(liveness.at, liveness.lane, what.to_string()));
    }
    for fault in &recording.faults {
        let lanes = fault.lanes.iter().filter(|lane| is_server(**lane));
        let what = format!("fault ({}): {}", fault.kind, one_line(&fault.what));
        events.extend(lanes.map(|lane| local(fault.since, *lane, what.clone())));
    }
    // The sort is stable. Simultaneous steps therefore keep their order, and precede the role
    // changes and other events of the same time.
    events.sort_by_key(|event| event.at);
    events
}

/// Returns the steps that sent or received a message between servers.
fn message_events(recording: &Recording) -> Vec<Event> {
    let mut sends: BTreeMap<usize, Vec<String>> = BTreeMap::new();
    let server_messages = recording.messages.iter().filter(|message| {
        is_server(message.from)
            && is_server(message.to)
            && !HEARTBEATS.contains(&message.kind.as_ref())
    });
    for message in server_messages {
        if let Some(step) = message.sent {
            let text = format!("{} to {}", message.kind, message.to);
            sends.entry(step as usize).or_default().push(text);
        }
        if let Some(step) = message.received {
            sends.entry(step as usize).or_default();
        }
    }
    let event = |(index, sent): (usize, Vec<String>)| {
        let step = recording.steps.get(index)?;
        let mut what = Vec::new();
        let mut sending_step = None;
        if let StepInput::Message(message) = &step.input
            && let Some(message) = recording.messages.get(*message as usize)
            && is_server(message.from)
        {
            sending_step = message.sent.map(|step| step as usize);
            what.push(format!(
                "receives {} from {}: {}",
                message.kind,
                message.from,
                one_line(&message.text)
            ));
        }
        if !sent.is_empty() {
            what.push(format!("sends {}", sent.join(", ")));
        }
        Some(Event {
            at: step.at,
            lane: step.lane,
            what: what.join("; "),
            step: Some(index),
            sending_step,
        })
    };
    sends.into_iter().filter_map(event).collect()
}

fn is_server(lane: Lane) -> bool {
    matches!(lane, Lane::Server(_))
}

/// Replaces control characters and newlines, because each event's description must fit on one line.
fn one_line(text: &str) -> String {
    visible(text).replace('\n', "␊")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_recordings::handshake;

    #[test]
    fn receiving_a_message_merges_vector_clocks() {
        let log = shiviz(&handshake());
        insta::assert_snapshot!(log);
    }
}
