//! Selects the events of each program that a violation concerns: its claim, session expiry, lost
//! connection, faults, crash and last output. Also selects the failover closest to those events.
//!
//! Such a program is a [`Subject`]. Its *pivot* is the time around which its events are selected,
//! usually the time of the violation.

use super::calls::Call;
use super::facts::{Facts, Rank};
use super::run::{Run, distance, is_failure, program_lane};
use super::subjects::Subject;
use crate::fault_names::named;
use crate::hosts::focus::AFTERMATH_US;
use std::collections::BTreeMap;
use std::ops::RangeInclusive;
use zabsim_types::Time;
use zabsim_types::committed_log::TxnKind;
use zabsim_types::recording::Lane;
use zabsim_types::run::{CheckKind, TimelineEntry, Topic};
use zabsim_types::stack_traces::names_error;
use zabsim_types::text::{quoted, rounded_duration};
use zabsim_types::timeline::TimelineEvent;

/// The maximum number of znodes named for an expired session.
const NODES_MAX: usize = 2;

/// Adds the events of `subjects`.
pub(super) fn add(run: &Run<'_>, subjects: &[Subject<'_>], facts: &mut Facts) {
    for subject in subjects {
        let lane = program_lane(subject.host);
        add_claim(run, subject, facts);
        let before_expiry = add_expiry(run, subject, facts);
        let lost = before_expiry.or_else(|| add_lost_connection(run, subject, facts));
        if let Some(lost) = lost {
            add_fault(run, lane, lost, Rank::Key, facts);
            add_failover(run, lost, facts);
        }
        let period = subject.since..=subject.pivot;
        add_fault_during(run, lane, period, Rank::Related, facts);
        add_crash(run, subject, facts);
        add_output(run, subject, facts);
        add_refusal(run, subject, facts);
    }
    if let Some(first) = subjects.first() {
        add_failover(run, first.pivot, facts);
    }
}

fn add_claim(run: &Run<'_>, subject: &Subject<'_>, facts: &mut Facts) {
    let Some(claim) = subject.claim else {
        return;
    };
    let (name, object) = (subject.name, quoted(&claim.object));
    facts.event(Rank::Key, claim.since, format!("{name} claims {object}"));
    if claim.until < run.recording.end.min(run.at) {
        facts.event(
            Rank::Key,
            claim.until,
            format!("{name}'s claim on {object} ends"),
        );
    }
}

/// Adds the expiry that is closest to the subject's pivot, with the znodes that it deleted. Returns
/// the time of that expiry or of the end of the session's last connection, whichever is earlier.
/// Returns `None` if there is no such expiry.
fn add_expiry(run: &Run<'_>, subject: &Subject<'_>, facts: &mut Facts) -> Option<Time> {
    let (name, sessions) = (subject.name, &run.hosts[subject.host].sessions);
    let expiries = sessions.iter().filter_map(|session| {
        let expired = session
            .expired
            .filter(|at| (subject.earliest()..=run.at).contains(at))?;
        let last = session.connections.last()?;
        // If the session's last connection ended before `subject.since`, its expiry matters only if
        // it deleted znodes.
        let matters = last.until >= subject.since || !deleted_nodes(run, &session.id).is_empty();
        matters.then_some((session, last, expired))
    });
    let (session, last, expired) = expiries.min_by_key(|(_, last, expired)| {
        distance(subject.pivot, last.until.min(*expired), *expired)
    })?;
    if last.until < run.recording.end {
        let text = format!("{name} loses its connection to {}", last.server);
        facts.event(Rank::Related, last.until, text);
    }
    add_session_end(run, name, &session.id, expired, facts);
    if let Some(noticed) = session.noticed {
        facts.event(
            Rank::Related,
            noticed,
            format!("{name} learns that its session expired"),
        );
    }
    let mut later = sessions.iter();
    if let Some(next) = later.find(|next| next.connections[0].since > last.since) {
        let text = format!("{name} opens the new session {}", next.id);
        facts.event(Rank::Related, next.connections[0].since, text);
    }
    Some(last.until.min(expired))
}

/// Adds the expiry of the session `id` of the program `name`.
pub(super) fn add_session_end(run: &Run<'_>, name: &str, id: &str, at: Time, facts: &mut Facts) {
    let delay = match Time::from_ms(run.violation.at_ms).since(Time::from_ms(at.as_ms())) {
        us @ 1..AFTERMATH_US => format!(" {} before the violation", rounded_duration(us)),
        _ => String::new(),
    };
    let deleted = deleted_nodes(run, id);
    facts.event(
        Rank::Key,
        at,
        format!("{name}'s session {id} expires{delay}{deleted}"),
    );
}

/// Returns a clause that names the znodes deleted with the session `id`, or an empty string if
/// there are none.
fn deleted_nodes(run: &Run<'_>, id: &str) -> String {
    let nodes = run.recording.znodes.iter().filter(|node| {
        let txn = node.deleted.and_then(|zxid| run.history.txn(zxid));
        txn.is_some_and(|txn| txn.what == TxnKind::CloseSession && txn.session.to_string() == id)
    });
    let paths: Vec<&str> = nodes.map(|node| &*node.path).collect();
    let named = paths[..paths.len().min(NODES_MAX)].join(" and ");
    match paths.len() {
        0 => String::new(),
        1..=NODES_MAX => format!(", which deletes {named}"),
        count => format!(", which deletes {count} znodes, including {named}"),
    }
}

/// Adds the lost connection that is closest to the subject's pivot, and returns its time.
fn add_lost_connection(run: &Run<'_>, subject: &Subject<'_>, facts: &mut Facts) -> Option<Time> {
    let entries = || entries_of(run, subject).filter(|entry| entry.topic == Topic::Connection);
    let losses = entries().filter(|entry| {
        // The end of the run closes every connection.
        (subject.since..run.programs_end()).contains(&entry.at)
            && matches!(entry.event(), TimelineEvent::ConnectionLost { .. })
    });
    let lost = losses.min_by_key(|entry| entry.at.0.abs_diff(subject.pivot.0))?;
    let back = entries().find(|entry| {
        entry.at >= lost.at && matches!(entry.event(), TimelineEvent::Reconnected { .. })
    });
    for entry in [lost].into_iter().chain(back) {
        facts.event(Rank::Related, entry.at, describe(entry));
    }
    Some(lost.at)
}

/// Like [`add_fault_during`], for the [`AFTERMATH_US`] microseconds up to `time`.
pub(super) fn add_fault(run: &Run<'_>, lane: Lane, time: Time, rank: Rank, facts: &mut Facts) {
    let since = Time(time.0.saturating_sub(AFTERMATH_US));
    add_fault_during(run, lane, since..=time, rank, facts);
}

/// Adds the last fault that was active on the process `lane` during `period`. If there is a tie,
/// adds two faults.
pub(super) fn add_fault_during(
    run: &Run<'_>,
    lane: Lane,
    period: RangeInclusive<Time>,
    rank: Rank,
    facts: &mut Facts,
) {
    let (since, time) = period.into_inner();
    let faults =
        run.recording.faults.iter().filter(|fault| {
            fault.since <= time && fault.until >= since && run.targets(fault, lane)
        });
    let faults: Vec<_> = faults.collect();
    let Some(closest) = faults.iter().map(|fault| time.since(fault.until)).min() else {
        return;
    };
    // Several faults can be active at once, and the recording does not show which one mattered.
    let faults = faults
        .iter()
        .rev()
        .filter(|fault| time.since(fault.until) == closest);
    for fault in faults.take(2) {
        let end = match fault.until {
            until if until == fault.since => String::new(),
            until if until > run.at => ", still active at the violation".into(),
            until => format!(", until {until}"),
        };
        let what = named(&fault.label, &fault.what);
        facts.fault(rank, fault.since, &format!("{what}{end}"));
    }
}

/// Adds the failover that was in progress at `time` or had just ended, if there is one.
fn add_failover(run: &Run<'_>, time: Time, facts: &mut Facts) {
    let failover = run.terms.windows(2).rev().find_map(|pair| {
        let (old, new) = (pair[0], pair[1]);
        let began = old.until.map_or(new.since, |until| until.min(new.since));
        let is_near = began <= time && time.since(new.since) <= AFTERMATH_US / 2;
        is_near.then_some((old, new, began))
    });
    if let Some((old, new, began)) = failover {
        let end = match new.since <= run.at {
            true => format!("{} leads from {}", new.server, new.since),
            false => "there is no new leader before the violation".into(),
        };
        let text = format!("ZooKeeper loses its leader {}; {end}", old.server);
        facts.event(Rank::Background, began, text);
    }
}

/// Adds the subject's failure that is closest to its pivot, among those before the violation.
fn add_crash(run: &Run<'_>, subject: &Subject<'_>, facts: &mut Facts) {
    let failures = entries_of(run, subject).filter(|entry| {
        (entry.at >= subject.since || run.is_about_data())
            && entry.at.as_ms() < run.violation.at_ms
            && is_failure(entry)
    });
    let Some(failure) = failures.min_by_key(|entry| entry.at.0.abs_diff(subject.pivot.0)) else {
        return;
    };
    // The host's other entry at that time is the effect of a power loss on its disk.
    let at_failure = |it: &&TimelineEntry| it.at == failure.at && it.topic == Topic::Process;
    let rank = if run.is_about_data() {
        Rank::Key
    } else {
        Rank::Related
    };
    let is_unfollowed = run.is_about_data() && run.last_change.is_none();
    let mut calls = run.calls_of(subject.host).filter(|_| is_unfollowed);
    if let Some(call) = calls.rfind(|it| it.since <= failure.at && it.request.is_update()) {
        add_call(run, call, rank, facts);
    }
    for entry in entries_of(run, subject).filter(at_failure) {
        facts.event(rank, entry.at, describe(entry));
    }
}

/// Adds the reason why the servers reject the subject, if it has seen a later zxid than they have.
fn add_refusal(run: &Run<'_>, subject: &Subject<'_>, facts: &mut Facts) {
    let mut connections = run.hosts[subject.host]
        .sessions
        .iter()
        .flat_map(|it| &it.connections);
    let is_connected =
        connections.any(|it| it.until.as_ms() >= run.at.min(run.programs_end()).as_ms());
    let has_refused = run
        .report
        .reached
        .iter()
        .any(|it| it.mark == "refused-from-future");
    let seen = run.calls_of(subject.host).filter_map(|it| it.zxid).max();
    let states = run.recording.states.iter().filter(|it| it.at <= run.at);
    let latest = BTreeMap::from_iter(states.map(|it| (it.server, it.state.committed)));
    if let Some((seen, latest)) = seen.zip(latest.into_values().max())
        && has_refused
        && !is_connected
        && seen > latest
    {
        facts.state(format!(
            "The servers refuse {}, because it has seen zxid {seen}, which is later than their \
             {latest}. After servers lose data, a client must create a new ZooKeeper handle.",
            subject.name
        ));
    }
}

/// Adds the subject's last error message and its last line of output.
fn add_output(run: &Run<'_>, subject: &Subject<'_>, facts: &mut Facts) {
    // If the violation is this program's failure, `explain` already prints the output.
    let process = run.cause.process.as_ref();
    if run.violation.check.kind == CheckKind::Program
        && process.is_some_and(|name| name == subject.name)
    {
        return;
    }
    // The output after a lost item is about other items.
    let until = if run.has_lost_item() {
        subject.pivot
    } else {
        run.at
    };
    let lines = |topics: &'static [Topic]| {
        let entries = entries_of(run, subject).rev();
        entries.filter(move |entry| {
            topics.contains(&entry.topic) && (subject.recent..=until).contains(&entry.at)
        })
    };
    let both = &[Topic::Output, Topic::ErrorOutput];
    let error = lines(both).find(|entry| names_error(&entry.text()));
    let last = lines(&[Topic::Output])
        .next()
        .or_else(|| lines(both).next());
    // Skip a last line that was printed as the claim began or ended, because the claim is already
    // listed.
    let is_claim = |at| {
        subject
            .claim
            .is_some_and(|claim| at == claim.since || at == claim.until)
    };
    for entry in error
        .into_iter()
        .chain(last.filter(|last| !is_claim(last.at)))
    {
        facts.event(Rank::Related, entry.at, describe(entry));
    }
}

/// The subject's timeline entries up to the violation.
fn entries_of<'a>(
    run: &'a Run<'_>,
    subject: &'a Subject<'_>,
) -> impl DoubleEndedIterator<Item = &'a TimelineEntry> {
    let (name, at) = (subject.name, run.at);
    let entries = run.report.timeline.iter();
    entries.filter(move |entry| entry.who == name && entry.at <= at)
}

pub(super) fn describe(entry: &TimelineEntry) -> String {
    format!("{} {}", entry.who, entry.short_text())
}

/// Adds a request and its outcome, at the time when the request began.
pub(super) fn add_call(run: &Run<'_>, call: &Call<'_>, rank: Rank, facts: &mut Facts) {
    let text = format!("{}: {}", run.name(call.client), call.describe());
    facts.event(rank, call.since, text);
}
