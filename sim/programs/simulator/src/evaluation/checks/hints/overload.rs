//! Detects a *metastable* overload, which sustains itself after its trigger has gone: the server is
//! slow, so clients time out, reconnect and repeat their requests, which keeps it slow (Bronson et
//! al., "Metastable Failures in Distributed Systems", HotOS 2021).

use super::bursts::usual_path;
use super::misuse::{Detected, Misuse};
use super::usage::Usage;
use std::collections::BTreeSet;
use zabsim_types::text::rounded_duration;
use zabsim_types::{Time, grouped};

/// The number of lost connections from which a program has not just worked off one backlog.
const LOSSES_MIN: usize = 2;

/// The factor by which the requests must exceed those in an equal time after the overload.
const FACTOR: usize = 3;

/// Examines each host in each of the `overloads`, in which no other fault was active.
/// `end` is the time at which the programs were stopped.
pub(super) fn detect<'a>(
    usages: &[Usage<'a>],
    overloads: &[(Time, Time)],
    end: Time,
) -> Detected<'a> {
    let mut detected = Detected::default();
    for &(from, until) in BTreeSet::from_iter(overloads) {
        detected.examined += 1;
        let half_us = until.since(from) / 2;
        let middle = from.plus(half_us);
        for (host, usage) in usages.iter().enumerate() {
            let losses = usage.reconnections.iter().map(|it| it.lost);
            let losses = Vec::from_iter(losses.filter(|it| from < *it && *it <= until));
            let index = |at: Time| usage.calls.partition_point(|call| call.at < at);
            let late = &usage.calls[index(middle)..index(until)];
            // The program completes its last attempt first.
            let usual_us = (end.since(until) / 2).max(1);
            let usual =
                (usage.calls.len() - index(until.plus(usual_us))) as u64 * half_us / usual_us;
            let usual = usual as usize;
            if losses.len() >= LOSSES_MIN
                && losses.last() >= Some(&middle)
                && late.len() > FACTOR * (usual + losses.len())
            {
                detected.misuses.push(Misuse {
                    host,
                    at: losses[0],
                    path: usual_path(late),
                    message: format!(
                        "keeps a slow server overloaded: in {} without another fault, it \
                         reconnects {} times and sends {} requests",
                        rounded_duration(2 * half_us),
                        losses.len(),
                        grouped((index(until) - index(from)) as u64)
                    ),
                });
            }
        }
    }
    detected
}
