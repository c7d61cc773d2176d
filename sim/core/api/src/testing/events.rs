//! Selects the events that a failure's message shows: those of the hosts that the violation
//! concerns and the faults, up to the violation.

use zabsim_types::Time;
use zabsim_types::facts::facts_of;
use zabsim_types::run::{RunReport, TimelineEntry, Topic};
use zabsim_types::text::by_name;
use zabsim_types::timeline::TimelineEvent;

/// The maximum number of events in a failure's message.
const EVENTS_MAX: usize = 20;

/// The number of the latest faults that are shown, however many events follow them.
const FAULTS_MIN: usize = 3;

/// Returns a line for each event. `programs` has the names of the unmodified programs.
pub(super) fn leading_to_failure(report: &RunReport, programs: &[String]) -> Vec<String> {
    let cause = report.cause().unwrap_or_default();
    // A missed deadline is noticed long after its cause, and any host may have that cause.
    let (end, mut subjects) = match (cause.progress_at, &report.violation) {
        (Some(progress), _) if programs.is_empty() => (progress, Vec::new()),
        (_, Some(violation)) => {
            let hosts = facts_of(&cause).hosts.iter();
            (
                Time::from_ms(violation.at_ms),
                Vec::from_iter(hosts.map(|name| by_name(name))),
            )
        }
        (_, None) => (Time(u64::MAX), Vec::new()),
    };
    if subjects.is_empty() {
        subjects = programs.into();
    }
    let is_shown = |entry: &&TimelineEntry| is_relevant(entry, &subjects);
    let mut relevant = Vec::from_iter(report.timeline.iter().filter(is_shown));
    let earlier = relevant.partition_point(|entry| entry.at.as_ms() <= end.as_ms());
    // The fault that has prevented all further progress can follow the last progress.
    let is_stalled = cause.progress_at == Some(end);
    relevant.truncate(earlier + if is_stalled { EVENTS_MAX / 2 } else { 0 });
    let selected = select(&relevant, &subjects);
    // The last timestamp is the widest.
    let time_width = selected
        .last()
        .map_or(0, |entry| entry.at.to_string().len());
    let name_width = selected
        .iter()
        .map(|entry| entry.who.len())
        .fold(3, usize::max);
    let line = |entry: &&TimelineEntry| {
        let (at, what) = (entry.at.to_string(), entry.short_text());
        format!("  {at:>time_width$} {:<name_width$} {what}", entry.who)
    };
    // Each client of a process reports its crash.
    let mut lines = Vec::from_iter(selected.iter().map(line));
    lines.dedup();
    lines
}

/// Whether `entry` can help to explain a violation of the `subjects`. Without subjects, the
/// violation may concern any server or client.
fn is_relevant(entry: &TimelineEntry, subjects: &[String]) -> bool {
    let is_own = subjects.is_empty() || subjects.contains(&entry.who);
    match entry.topic {
        Topic::Fault | Topic::FaultOver | Topic::Violation | Topic::Leader => true,
        // Recovery is routine, and so is acquiring a resource without a claim.
        Topic::Recovery => false,
        Topic::Turn => is_own && entry.is_claim(),
        // A run has hundreds of random preemptions. The shrunk script keeps those that matter.
        _ if entry
            .preemption()
            .is_some_and(|preemption| preemption.random.is_some()) =>
        {
            false
        }
        Topic::Output if is_harness_output(entry) => false,
        _ => is_own || expired_owner(entry).is_some_and(|owner| subjects.contains(&owner)),
    }
}

/// Returns the owner of the session that a leader expires in `entry`, if any.
fn expired_owner(entry: &TimelineEntry) -> Option<String> {
    match entry.event() {
        TimelineEvent::LeaderExpiredSession { owner, .. } => owner,
        _ => None,
    }
}

/// Whether Rust's test harness printed the line in a child process.
fn is_harness_output(entry: &TimelineEntry) -> bool {
    ["prints: ", "prints: running 1 test"]
        .iter()
        .any(|suffix| entry.text().ends_with(suffix))
}

/// Returns the latest faults and the last claim of each subject, filled up with the latest events.
fn select<'a>(relevant: &[&'a TimelineEntry], subjects: &[String]) -> Vec<&'a TimelineEntry> {
    let latest = || (0..relevant.len()).rev();
    let faults = latest().filter(|index| relevant[*index].topic == Topic::Fault);
    let claims = subjects.iter().filter_map(|subject| {
        latest().find(|index| relevant[*index].is_claim() && relevant[*index].who == *subject)
    });
    let mut selected = Vec::new();
    for index in faults.take(FAULTS_MIN).chain(claims).chain(latest()) {
        if selected.len() < EVENTS_MAX && !selected.contains(&index) {
            selected.push(index);
        }
    }
    selected.sort_unstable();
    selected.into_iter().map(|index| relevant[index]).collect()
}
