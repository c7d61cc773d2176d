//! Summarizes a run's timeline on about one screen, for the terminal and the HTML report.
//!
//! Similar events that happen close together share a line. If the timeline is still too long, the
//! least important topics are replaced by counts. An entry's importance is called its *rank*, and
//! rank 0 is the most important. Entries are ranked and merged by their typed events, not by their
//! text.

pub(crate) mod excerpt;
mod merged_line;
#[cfg(test)]
mod tests;

use crate::detail::Detail;
use crate::fault_names::named;
use crate::full_timeline::full_timeline;
use crate::violation::facts;
use merged_line::{Line, SUBJECT_MAX};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::facts::Facts;
use zabsim_types::run::{RunReport, TimelineEntry, Topic, fault_description};
use zabsim_types::timeline::TimelineEvent;
use zabsim_types::{Time, counted, grouped};

/// The maximum number of lines in the short timeline.
const LINES_MAX: usize = 40;

/// Similar events within this interval, in microseconds, share a line.
const MERGE_WINDOW_US: u64 = 500_000;

/// The maximum number of fenced writes that are listed individually. A write is *fenced* if a
/// resource rejects it for its stale fencing token.
const FENCED_WRITES_MAX: usize = 3;

/// The maximum number of random preemptions, and of scripted ones, that are listed individually.
pub(crate) const PREEMPTIONS_MAX: usize = 6;

/// Renders the timeline without its title. The short form ends at the violation, if there is one.
/// If `shows_hints` is set, it mentions `-v` where it omits something.
pub(crate) fn lines(report: &RunReport, detail: Detail<'_>, shows_hints: bool) -> Vec<String> {
    let ShortTimeline {
        lines,
        remarks,
        omitted_counts,
    } = match detail {
        Detail::Full(recording) => return full_timeline(&report.timeline, recording),
        Detail::Short => short_timeline(report),
    };
    let mut lines = align_columns(&lines);
    lines.extend(remarks.iter().map(|remark| format!("  {remark}")));
    if !omitted_counts.is_empty() {
        let hint = if shows_hints { "; -v shows all" } else { "" };
        lines.push(format!("  not shown: {omitted_counts}{hint}"));
    } else if shows_hints
        && !remarks.is_empty()
        && let Some(last) = lines.last_mut()
    {
        last.push_str("; -v shows them");
    }
    lines
}

/// The short timeline.
pub(crate) struct ShortTimeline {
    pub(crate) lines: Vec<ShortLine>,
    /// Notes about omitted events.
    pub(crate) remarks: Vec<String>,
    /// Counts of omitted events, such as `2 sessions, 6 acquisitions`. Empty if none were omitted.
    pub(crate) omitted_counts: String,
}

/// A rendered line of the short timeline.
pub(crate) struct ShortLine {
    pub(crate) at: Time,
    pub(crate) who: String,
    pub(crate) topic: Topic,
    pub(crate) what: String,
}

/// A timeline entry with its decoded event and its rank.
struct RankedEntry<'a> {
    entry: &'a TimelineEntry,
    event: TimelineEvent,
    /// The entry's importance, from 0 (highest) to [`RANK_MAX`]. `None` if the entry is never shown
    /// or counted.
    rank: Option<u8>,
    /// The text to display. `None` uses the event's default text.
    text: Option<String>,
    /// Whether the entry is part of a mass reopen. See [`promote_mass_reopens`].
    is_mass_reopen: bool,
}

/// Summarizes the timeline up to the violation.
pub(crate) fn short_timeline(report: &RunReport) -> ShortTimeline {
    let (entries, violation) = (&*report.timeline, report.violation.as_ref());
    let end = violation.and_then(|violation| {
        let at = Time::from_ms(violation.at_ms);
        let is_end = |entry: &TimelineEntry| entry.topic == Topic::Violation && entry.at >= at;
        entries.iter().position(is_end)
    });
    let (entries, later) = entries.split_at(end.map_or(entries.len(), |end| end + 1));
    let mut items = rank_entries(entries);
    let fenced_writes = hide_frequent_fenced_writes(&mut items);
    let preemptions = hide_frequent_preemptions(&mut items, violation.is_some());
    hide_quick_elections(&mut items);
    rank_connection_losses(&mut items);
    promote_mass_reopens(&mut items);
    mention_skipped_epochs(&mut items);
    // If some lock acquisitions or operations relate to the violation, omit the unrelated
    // acquisitions, which have the rank `RANK_MAX`.
    let has_related = violation.is_some() && promote_related(&mut items, &facts(report));
    let mut builder = Builder::default();
    for rank_max in (0..=RANK_MAX - u8::from(has_related)).rev() {
        builder = Builder::build(&items, rank_max);
        if builder.lines.len() <= LINES_MAX {
            break;
        }
    }
    if let Some(count) = fenced_writes {
        let count = grouped(count as u64);
        builder.remarks.push(format!(
            "{count} writes with stale fencing tokens were rejected"
        ));
    }
    if preemptions > 0 {
        let count = counted(preemptions as u64, "preemption");
        builder.remarks.push(format!("{count} of threads"));
    }
    let later = later
        .iter()
        .filter(|entry| !is_peer_connection(entry))
        .count();
    if later > 0 {
        let more = counted(later as u64, "event");
        builder.remarks.push(format!("{more} after the violation"));
    }
    builder.into_short_timeline(report)
}

/// Decodes each entry's event and assigns its initial rank.
fn rank_entries(entries: &[TimelineEntry]) -> Vec<RankedEntry<'_>> {
    let item = |index: usize| {
        let entry = &entries[index];
        let event = entry.event();
        let rank = match event {
            TimelineEvent::Restarted => topic_rank(Topic::Death),
            _ => topic_rank(entry.topic),
        };
        let is_fault_end = entry.topic == Topic::FaultOver;
        let is_shown = entry.topic != Topic::Recovery
            && !is_peer_connection(entry)
            && !matches!(event, TimelineEvent::Instrumented { .. });
        let text = match &event {
            TimelineEvent::FaultInjected { label, .. } => {
                Some(named(label, &entry.short_text())).filter(|it| *it != entry.short_text())
            }
            _ => is_fault_end.then(|| fault_description(entry, &entries[..index])),
        };
        RankedEntry {
            entry,
            event,
            rank: is_shown.then_some(rank),
            text,
            is_mass_reopen: false,
        }
    };
    (0..entries.len()).map(item).collect()
}

/// Whether the entry is about connections between programs, which only the host view shows.
fn is_peer_connection(entry: &TimelineEntry) -> bool {
    entry.topic == Topic::Connection
        && matches!(entry.event(), TimelineEvent::PeerConnections { .. })
}

/// Hides the fenced writes if there are too many to list, because they are routine under faults.
/// Returns their number, or `None` if they stay visible.
fn hide_frequent_fenced_writes(items: &mut [RankedEntry<'_>]) -> Option<usize> {
    let fenced = items
        .iter_mut()
        .filter(|item| matches!(item.event, TimelineEvent::WriteFenced { .. }));
    let mut fenced: Vec<_> = fenced.collect();
    (fenced.len() > FENCED_WRITES_MAX).then(|| {
        fenced.iter_mut().for_each(|item| item.rank = None);
        fenced.len()
    })
}

/// Hides the preemptions if there are too many to list, and the random ones of a run without a
/// violation. Returns the number that it hides.
fn hide_frequent_preemptions(items: &mut [RankedEntry<'_>], has_violation: bool) -> usize {
    let all = items.iter_mut().filter_map(|item| match &item.event {
        TimelineEvent::Preempted(it) => Some((it.random.is_some(), &mut item.rank)),
        _ => None,
    });
    let (mut hidden, scripted): (Vec<_>, Vec<_>) = all.partition(|(is_random, _)| *is_random);
    if has_violation && hidden.len() <= PREEMPTIONS_MAX {
        hidden.clear();
    }
    hidden.extend(scripted.into_iter().skip(PREEMPTIONS_MAX));
    hidden.iter_mut().for_each(|(_, rank)| **rank = None);
    hidden.len()
}

/// Hides an election win if the winner is established as leader right afterwards.
fn hide_quick_elections(items: &mut [RankedEntry<'_>]) {
    let mut leads_at: BTreeMap<&str, Time> = BTreeMap::new();
    for item in items.iter_mut().rev() {
        let TimelineEntry { at, who, topic, .. } = item.entry;
        if *topic == Topic::Leader {
            leads_at.insert(who, *at);
        } else if item.event == TimelineEvent::Elected
            && leads_at
                .get(&**who)
                .is_some_and(|leads| leads.since(*at) <= MERGE_WINDOW_US)
        {
            item.rank = None;
        }
    }
}

/// Raises the importance of each connection loss from which the client never recovers.
///
/// Hides a temporary loss if a `check` request outside a multi caused it. Workloads send those
/// requests on purpose, and the loss could be mistaken for the cause of a violation.
fn rank_connection_losses(items: &mut [RankedEntry<'_>]) {
    let mut disconnected: BTreeMap<&str, usize> = BTreeMap::new();
    for index in 0..items.len() {
        let TimelineEntry { who, topic, .. } = items[index].entry;
        if !matches!(
            topic,
            Topic::Connection | Topic::Session | Topic::Expiry | Topic::Death
        ) || is_peer_connection(items[index].entry)
        {
            continue;
        }
        let loss = disconnected.remove(&**who);
        if let Some(loss) = loss
            && matches!(
                items[loss].event,
                TimelineEvent::ConnectionLost {
                    lone_check: true,
                    ..
                }
            )
        {
            items[loss].rank = None;
            if matches!(items[index].event, TimelineEvent::Reconnected { .. }) {
                items[index].rank = None;
            }
        }
        if matches!(items[index].event, TimelineEvent::ConnectionLost { .. }) {
            disconnected.insert(who, index);
        }
    }
    for index in disconnected.into_values() {
        items[index].rank = Some(topic_rank(Topic::Expiry));
    }
}

/// Raises the importance of mass reopens. In a *mass reopen*, several clients replace their expired
/// sessions at about the same time.
fn promote_mass_reopens(items: &mut [RankedEntry<'_>]) {
    let mut expired = BTreeSet::new();
    let mut reopens = Vec::new();
    for item in items {
        let entry = item.entry;
        let is_new = matches!(
            item.event,
            TimelineEvent::SessionOpened { first: false, .. }
        );
        if entry.topic == Topic::Expiry {
            expired.insert(&entry.who);
        } else if is_new && expired.remove(&entry.who) {
            reopens.push(item);
        }
    }
    let groups = reopens.chunk_by_mut(|a, b| b.entry.at.since(a.entry.at) <= MERGE_WINDOW_US);
    for item in groups.filter(|group| group.len() > 1).flatten() {
        (item.rank, item.is_mass_reopen) = (Some(topic_rank(Topic::Expiry)), true);
    }
}

/// Adds a note to a new leader's entry if epochs were skipped since the previous leader.
fn mention_skipped_epochs(items: &mut [RankedEntry<'_>]) {
    let mut last = None;
    for item in items {
        let TimelineEvent::LeaderEstablished { epoch } = item.event else {
            continue;
        };
        let skipped = last.and_then(|last| epochs_between(last, epoch));
        item.text = skipped.map(|epochs| format!("{}; {epochs} had no leader", item.event));
        last = last.max(Some(epoch));
    }
}

/// Gives the highest importance to the last acquisitions and operations whose path or claim the
/// violation concerns. Returns whether there are any.
fn promote_related(items: &mut [RankedEntry<'_>], facts: &Facts) -> bool {
    let is_named = |name: &String| name != "/" && facts.concerns(name);
    let related = items.iter_mut().rev().filter(|item| match &item.event {
        TimelineEvent::Held { object, .. } => is_named(object),
        TimelineEvent::Operation { paths, .. } => paths.iter().any(is_named),
        _ => false,
    });
    let mut has_any = false;
    for item in related.take(RELATED_MAX) {
        (item.rank, has_any) = (Some(0), true);
    }
    has_any
}

/// Names the epochs strictly between `last` and `next`, such as `epochs 3 to 5`, if there are any.
pub(crate) fn epochs_between(last: u32, next: u32) -> Option<String> {
    match next.saturating_sub(last) {
        0 | 1 => None,
        2 => Some(format!("epoch {}", last + 1)),
        _ => Some(format!("epochs {} to {}", last + 1, next - 1)),
    }
}

/// The number of entries related to the violation that are always shown.
const RELATED_MAX: usize = 6;

/// The importance of a topic, from 0 (highest) to [`RANK_MAX`].
fn topic_rank(topic: Topic) -> u8 {
    match topic {
        Topic::Phase
        | Topic::Fault
        | Topic::Mark
        | Topic::Leader
        | Topic::Process
        | Topic::Violation => 0,
        Topic::Operation | Topic::Expiry | Topic::RecipeLoss => 1,
        Topic::Death | Topic::Role | Topic::Connection | Topic::Output => 2,
        Topic::Session | Topic::Refused | Topic::ErrorOutput => 3,
        Topic::FaultOver | Topic::Recovery => 4,
        Topic::Turn => RANK_MAX,
    }
}

/// The rank of the least important topic.
const RANK_MAX: u8 = 5;

/// Formats a count of omitted events with this topic.
fn format_omitted_count(topic: Topic, count: usize) -> String {
    let [one, many] = match topic {
        Topic::Phase => ["phase change", "phase changes"],
        Topic::Violation => ["violation", "violations"],
        Topic::Fault => ["fault", "faults"],
        Topic::Mark => ["script mark", "script marks"],
        Topic::Refused => ["skipped fault", "skipped faults"],
        Topic::FaultOver => ["fault end", "fault ends"],
        Topic::Leader => ["leader", "leaders"],
        Topic::Role => ["role change", "role changes"],
        Topic::Process => ["process start or stop", "process starts and stops"],
        Topic::Death => ["crash", "crashes"],
        Topic::Expiry => ["session expiry", "session expiries"],
        Topic::Recovery => ["recovery step", "recovery steps"],
        Topic::Session => ["session", "sessions"],
        Topic::Connection => ["connection", "connections"],
        Topic::Operation => ["operation", "operations"],
        Topic::RecipeLoss => ["lost lock or leadership", "lost locks or leaderships"],
        Topic::Turn => ["acquisition", "acquisitions"],
        Topic::Output => ["line of output", "lines of output"],
        Topic::ErrorOutput => ["line of error output", "lines of error output"],
    };
    let what = if count == 1 { one } else { many };
    format!("{} {what}", grouped(count as u64))
}

/// A short timeline under construction.
#[derive(Default)]
struct Builder {
    lines: Vec<Line>,
    /// The number of omitted events, by topic.
    omitted_counts: BTreeMap<Topic, usize>,
    /// Notes about omitted events.
    remarks: Vec<String>,
}

impl Builder {
    /// Includes the items up to `rank_max`, and only counts the others.
    fn build(items: &[RankedEntry<'_>], rank_max: u8) -> Builder {
        let mut builder = Builder::default();
        for item in items {
            match item.rank {
                Some(rank) if rank <= rank_max => builder.add(Line::from_item(item)),
                Some(_) => *builder.omitted_counts.entry(item.entry.topic).or_default() += 1,
                None => {}
            }
        }
        builder
    }

    /// Merges `new` into a recent similar line, or appends it.
    fn add(&mut self, mut new: Line) {
        // If `new` cannot merge, skip the search for a similar line. That search would be slow for
        // a program's output, which can have thousands of lines at the same virtual time.
        if !new.can_merge() {
            return self.lines.push(new);
        }
        self.drop_misleading_duration(&mut new);
        // Merging moves an event up to an earlier line. Never move the event past another event of
        // the same process, or past a possible cause: a fault, a phase change or a new leader.
        let recent = self.lines.iter_mut().rev();
        let mut recent = recent.take_while(|line| {
            !matches!(line.topic, Topic::Fault | Topic::Phase | Topic::Leader)
                && new.at.since(line.at) <= MERGE_WINDOW_US
        });
        let last = recent.find(|line| line.can_absorb(&new) || line.who.contains(&new.who[0]));
        match last.filter(|line| line.can_absorb(&new)) {
            Some(line) => line.merge(new),
            None => self.lines.push(new),
        }
    }

    /// Removes the downtime from the reconnect `new` if the client's connection loss was merged
    /// into another client's line. That line shows only the time of the first loss, so the downtime
    /// would not match the displayed times.
    fn drop_misleading_duration(&self, new: &mut Line) {
        let (
            who,
            TimelineEvent::Reconnected {
                after_us: after @ Some(_),
                ..
            },
        ) = (&new.who[0], &mut new.events[0])
        else {
            return;
        };
        let loss = self.lines.iter().rev().find(|line| {
            matches!(line.events[0], TimelineEvent::ConnectionLost { .. }) && line.who.contains(who)
        });
        if loss.is_some_and(|loss| loss.who[0] != *who) {
            *after = None;
        }
    }

    /// Renders the lines. If there are still too many, omits those in the middle.
    fn into_short_timeline(mut self, report: &RunReport) -> ShortTimeline {
        if self.lines.len() > LINES_MAX {
            let middle = LINES_MAX / 2..self.lines.len() - LINES_MAX / 2;
            for line in self.lines.drain(middle) {
                *self.omitted_counts.entry(line.topic).or_default() += line.who.len();
            }
        }
        let omitted_counts: Vec<String> = self
            .omitted_counts
            .iter()
            .map(|(&topic, &count)| format_omitted_count(topic, count))
            .collect();
        let lines = self.lines.iter().map(|line| ShortLine {
            at: line.at,
            who: line.subject(report),
            topic: line.topic,
            what: line.description(report),
        });
        ShortTimeline {
            lines: lines.collect(),
            remarks: self.remarks,
            omitted_counts: omitted_counts.join(", "),
        }
    }
}

/// Formats each line as three aligned columns: time, subject and event.
fn align_columns(lines: &[ShortLine]) -> Vec<String> {
    let width = lines.iter().map(|line| line.who.chars().count());
    let width = width.max().unwrap_or(0).min(SUBJECT_MAX);
    lines
        .iter()
        .map(|line| {
            let ShortLine { at, who, what, .. } = line;
            format!("  {:>10}  {who:<width$}  {what}", at.to_string())
        })
        .collect()
}
