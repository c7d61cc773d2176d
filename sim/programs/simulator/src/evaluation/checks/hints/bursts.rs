//! Detects bursts of requests after reconnections. After a failover all clients reconnect together,
//! so their bursts add up while the ensemble is still recovering.

use super::misuse::{Detected, Misuse};
use super::usage::Usage;
use crate::evaluation::index::activity::{Call, path_shape};
use std::collections::BTreeMap;
use zabsim_types::text::rounded_duration;
use zabsim_types::{Time, grouped};

/// The time after a connection in which requests belong to its burst, in microseconds.
const WINDOW_US: u64 = 3_000_000;

/// The smallest number of requests in a burst.
const REQUESTS_MIN: usize = 500;

/// The factor by which a burst must exceed the program's other traffic.
const FACTOR: usize = 10;

/// Examines each host since its last start.
pub(super) fn detect<'a>(usages: &[Usage<'a>]) -> Detected<'a> {
    let mut detected = Detected::default();
    for (host, usage) in usages.iter().enumerate() {
        detected.examined += usage.reconnections.len() as u64;
        let bursts = bursts(usage);
        let Some(largest) = bursts.iter().max_by_key(|it| it.len()) else {
            continue;
        };
        let (first, last) = (largest[0], largest[largest.len() - 1]);
        detected.misuses.push(Misuse {
            host,
            at: first.at,
            path: usual_path(largest),
            message: format!(
                "sends a burst of up to {} requests in {} after {} of its {} reconnections",
                grouped(largest.len() as u64),
                rounded_duration(last.at.since(first.at).max(1_000)),
                bursts.len(),
                usage.reconnections.len()
            ),
        });
    }
    detected
}

/// Returns the calls of each burst.
fn bursts<'a, 'b>(usage: &'a Usage<'b>) -> Vec<&'a [&'b Call<'b>]> {
    let (calls, reconnections) = (&usage.calls, &usage.reconnections);
    let index = |at: Time| calls.partition_point(|call| call.at < at);
    // Every program may load its data when it starts.
    let started = usage.since.unwrap_or(Time::ZERO).plus(WINDOW_US);
    let (mut windows, mut others, mut from) = (Vec::new(), Vec::new(), index(started));
    for (position, reconnection) in reconnections.iter().enumerate() {
        let next = reconnections.get(position + 1).map(|it| it.at);
        let until = (next.into_iter()).fold(reconnection.at.plus(WINDOW_US), Time::min);
        let window = index(reconnection.at)..index(until);
        others.extend(
            calls[from.min(window.start)..window.start]
                .iter()
                .map(|call| call.at),
        );
        from = from.max(window.end);
        // A program that was busy when it lost its connection only resumes its work.
        let last_second = Time(reconnection.lost.0.saturating_sub(1_000_000));
        let before = index(reconnection.lost.plus(1)) - index(last_second);
        if reconnection.lost >= started && window.len() >= REQUESTS_MIN.max(FACTOR * before) {
            windows.push(&calls[window]);
        }
    }
    others.extend(calls[from..].iter().map(|call| call.at));
    let count_from =
        |(first, at): (usize, &Time)| others.partition_point(|it| *it < at.plus(WINDOW_US)) - first;
    let busiest = others.iter().enumerate().map(count_from).max().unwrap_or(0);
    windows.retain(|window| window.len() >= FACTOR * busiest);
    windows
}

/// Returns a path of the shape that most of `calls` name.
pub(super) fn usual_path<'a>(calls: &[&Call<'a>]) -> &'a str {
    let mut shapes = BTreeMap::new();
    for path in calls
        .iter()
        .flat_map(|call| call.ops())
        .filter_map(|op| op.path())
    {
        shapes.entry(path_shape(path)).or_insert((0, &**path)).0 += 1;
    }
    shapes.into_values().max().map_or("/", |(_, path)| path)
}
