//! Finds the leaders' terms in a recording, and describes why each ended.

use crate::timeline::epochs_between;
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::recording::{Lane, Liveness, Recording};
use zabsim_types::run::{RunReport, Topic};
use zabsim_types::text::rounded_duration;
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{ServerId, Time};

/// The period in which a server was an established leader.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) struct Term {
    pub(crate) server: ServerId,
    pub(crate) epoch: u32,
    pub(crate) since: Time,
    /// The time at which the leader stepped down or crashed, or `None` if it led until the end of
    /// the run.
    pub(crate) until: Option<Time>,
    /// Whether the term ended because the leader crashed.
    pub(crate) crashed: bool,
}

/// Returns the terms of a run, sorted by start time.
pub(crate) fn terms(recording: &Recording) -> Vec<Term> {
    let is_established_leader = |index: usize| {
        let role = &recording.roles[index];
        role.established && role.state == "leading"
    };
    let mut terms: Vec<Term> = Vec::new();
    for (index, role) in recording.roles.iter().enumerate() {
        let last = terms.iter().rev().find(|term| term.server == role.server);
        let continues = last.is_some_and(|last| {
            last.epoch == role.epoch && last.until.is_none_or(|until| role.at < until)
        });
        if !is_established_leader(index) || continues {
            continue;
        }
        let mut later = (index + 1..recording.roles.len())
            .filter(|later| recording.roles[*later].server == role.server);
        let step_down = later.find(|later| !is_established_leader(*later));
        let step_down = step_down.map(|step_down| recording.roles[step_down].at);
        let mut liveness_spans = recording.lives.iter();
        let crash = liveness_spans.find(|liveness| {
            liveness.lane == Lane::Server(role.server)
                && liveness.state == Liveness::Down
                && liveness.at >= role.at
        });
        let crash = crash.map(|liveness| liveness.at);
        terms.push(Term {
            server: role.server,
            epoch: role.epoch,
            since: role.at,
            until: step_down.into_iter().chain(crash).min(),
            crashed: crash
                .is_some_and(|crash| step_down.is_none_or(|step_down| crash <= step_down)),
        });
    }
    terms.sort_by_key(|term| term.since);
    terms
}

/// The end of a server's term.
#[derive(Clone, Copy)]
struct TermEnd {
    server: ServerId,
    until: Time,
}

/// Describes each term in one line: the leader, the period and why it ended.
pub(crate) fn describe(report: &RunReport, recording: &Recording) -> Vec<String> {
    let terms = terms(recording);
    let mut lines = Vec::new();
    let mut previous: Option<TermEnd> = None;
    let mut epoch = terms.first().map_or(0, |term| term.epoch);
    for term in &terms {
        lines.extend(skipped_epochs(epoch, term.epoch, recording));
        epoch = epoch.max(term.epoch);
        let after = match previous {
            Some(TermEnd { until, .. }) if until.as_ms() < term.since.as_ms() => {
                format!(
                    ", after {} without a leader",
                    rounded_duration(term.since.since(until))
                )
            }
            Some(TermEnd { server, until }) if until > term.since => {
                format!(", while {server} still acted as leader")
            }
            _ => String::new(),
        };
        let end = match term.until {
            None => "until the end of the run".to_string(),
            Some(until) => format!("until {until}, when it {}", end_reason(report, term, until)),
        };
        lines.push(format!(
            "epoch {}: {} led from {}{after}, {end}",
            term.epoch, term.server, term.since
        ));
        let ended = term.until.map(|until| TermEnd {
            server: term.server,
            until,
        });
        previous = [previous, ended]
            .into_iter()
            .flatten()
            .max_by_key(|end| end.until);
    }
    lines
}

/// Describes the epochs strictly between `last` and `next`, in which no leader was established.
/// Returns `None` if there are no such epochs.
fn skipped_epochs(last: u32, next: u32, recording: &Recording) -> Option<String> {
    let epochs = epochs_between(last, next)?;
    let between = (recording.roles.iter())
        .filter(|role| role.state == "leading" && last < role.epoch && role.epoch < next);
    // Count only an epoch's first leader. A newly elected server reports the epoch on its disk
    // until it has chosen a new one, so the winners of later elections may report the same epoch.
    let mut first_leaders = BTreeMap::new();
    between.for_each(|role| {
        first_leaders.entry(role.epoch).or_insert(role.server);
    });
    let servers: BTreeSet<ServerId> = first_leaders.into_values().collect();
    let servers: Vec<String> = servers.iter().map(ToString::to_string).collect();
    Some(match servers.as_slice() {
        [] => format!("{epochs}: no leader"),
        [one] => format!("{epochs}: {one} was elected, but no quorum acknowledged it"),
        several => {
            let several = several.join(" ");
            format!("{epochs}: {several} were elected, but no quorum acknowledged them")
        }
    })
}

/// Describes why a term ended, as a phrase that follows "when it".
fn end_reason(report: &RunReport, term: &Term, until: Time) -> String {
    if term.crashed {
        return "crashed".to_string();
    }
    let name = term.server.to_string();
    let entry = report
        .timeline
        .iter()
        .find(|line| line.topic == Topic::Role && line.at == until && line.who == name);
    match entry.map(|line| line.event()) {
        Some(TimelineEvent::SteppedDown { reason }) => format!("stepped down: {reason}"),
        _ => "stepped down".to_string(),
    }
}
