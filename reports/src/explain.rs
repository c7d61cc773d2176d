//! Explains a run in a few paragraphs: the violation, the guarantee that it breaks, the events
//! that led up to it, the state of the ensemble at that time, and the client operations that
//! contradict each other.

use crate::causes::{likely_cause, routine_reason};
use crate::fault_names::named;
use crate::hosts::lanes::client_name;
use crate::lead_up::{ClientHistory, LeadUp, decisive_ms, lead_up};
use crate::server_status::{ServerStatus, StateCursor};
use crate::text::unexercised_parts;
use crate::timeline::PREEMPTIONS_MAX;
use crate::violation::{
    cause, facts, failed_process, is_self_explanatory, sentence, timed_out, waits,
};
use crate::{leader_terms, visible};
use std::fmt::Write;
use zabsim_types::Time;
use zabsim_types::cause::Code;
use zabsim_types::facts::{Facts, writes_at};
use zabsim_types::recording::{Evidence, FaultSpan, Lane, Operation, Recording};
use zabsim_types::run::{CheckKind, RunReport, TimelineEntry, Topic, Verdict, Violation};
use zabsim_types::simplify::{format_operation, simplify};
use zabsim_types::stack_traces::names_error;
use zabsim_types::text::by_name;
use zabsim_types::timeline::TimelineEvent;

/// The maximum number of faults listed before a violation.
const FAULTS_MAX: usize = 3;

/// The time before a violation in which one of many preemptions is suspect, in microseconds.
const RACE_WINDOW_US: u64 = 1_000_000;

/// The maximum number of circumstances that are named.
const CIRCUMSTANCES_MAX: usize = 3;

/// The maximum length of a list of events, faults or program output lines.
const LINES_MAX: usize = 12;

/// Renders the explanation. `guarantee` states what the violated check verifies, and `writes`
/// describes the transactions that the violation mentions.
pub fn explain(
    report: &RunReport,
    recording: &Recording,
    guarantee: Option<&str>,
    writes: &[String],
) -> String {
    explain_with_history(
        report,
        recording,
        ClientHistory::default(),
        guarantee,
        writes,
    )
}

/// Like [`explain()`], but also uses `history` to describe znodes, stale reads and writes that took
/// effect without a response.
pub fn explain_with_history(
    report: &RunReport,
    recording: &Recording,
    history: ClientHistory<'_>,
    guarantee: Option<&str>,
    writes: &[String],
) -> String {
    let mut out = String::new();
    describe_scenario(report, &mut out);
    match &report.violation {
        Some(violation) if violation.check.kind == CheckKind::Program => {
            let violation_time = Time::from_ms(violation.at_ms);
            let routine = routine_reason(report);
            let message = routine
                .as_ref()
                .and_then(|it| violation.message.strip_suffix(&format!(": {it}")));
            let message = visible(&by_name(message.unwrap_or(&violation.message)));
            push_line(&mut out, &format!("At {violation_time}, {message}."));
            match routine {
                Some(_) => push_line(
                    &mut out,
                    "Its last output is the same as after an earlier start that succeeded.",
                ),
                None => list_last_output(report, violation, &mut out),
            }
            describe_circumstances(report, &mut out);
            describe_context(report, violation, recording, history, &mut out);
        }
        Some(violation) => {
            describe_violation(report, violation, &mut out);
            if let Some(guarantee) = guarantee {
                push_line(&mut out, &format!("Guarantee: {guarantee}"));
            }
            for write in writes {
                push_line(&mut out, &visible(write));
            }
            if let Some(cause) = likely_cause(report, violation) {
                push_line(&mut out, &format!("Likely cause: {}", visible(&cause)));
            }
            describe_circumstances(report, &mut out);
            describe_context(report, violation, recording, history, &mut out);
        }
        None if report.as_expected() => {
            out.push_str("All checks passed, and the run met the expectations of its scenario.\n");
            list_faults(recording, &mut out);
            list_leaders(report, recording, &mut out);
        }
        None => {
            let unmet = visible(&report.unmet.join("; "));
            push_line(
                &mut out,
                &format!(
                    "All checks passed, but the run did not meet the expectations of its scenario: {unmet}."
                ),
            );
            list_faults(recording, &mut out);
            list_leaders(report, recording, &mut out);
        }
    }
    if let Some(zxid) = explain_first_zxid(&out) {
        push_line(&mut out, &zxid);
    }
    let missed = unexercised_parts(report);
    if !missed.is_empty() {
        push_line(&mut out, "");
    }
    for missed in missed {
        push_line(&mut out, &visible(&missed));
    }
    out
}

/// Appends the most telling circumstances of an application's violation.
fn describe_circumstances(report: &RunReport, out: &mut String) {
    let texts = &report.circumstances.texts;
    if !texts.is_empty() {
        let texts = texts[..texts.len().min(CIRCUMSTANCES_MAX)].join("; ");
        push_line(out, &visible(&format!("Circumstances: {texts}.")));
    }
}

/// Explains the zxid notation with the first zxid in `text`, if there is one.
fn explain_first_zxid(text: &str) -> Option<String> {
    text.match_indices('⟨').find_map(|(at, _)| {
        let zxid = &text[at..=at + text[at..].find('⟩')? + '⟩'.len_utf8() - 1];
        let (epoch, number) = zxid['⟨'.len_utf8()..zxid.len() - '⟩'.len_utf8()].split_once(',')?;
        let (epoch, number): (u32, u32) = (epoch.parse().ok()?, number.parse().ok()?);
        Some(format!(
            "A zxid identifies a transaction: {zxid} is transaction {number} of epoch {epoch}."
        ))
    })
}

/// Appends the scenario's description, and notes if it is expected to fail.
fn describe_scenario(report: &RunReport, out: &mut String) {
    let expected = match report.verdict {
        _ if !report.as_expected() => None,
        Verdict::Fail => Some("fail"),
        Verdict::Stuck => Some("get stuck"),
        Verdict::Crashed => Some("crash"),
        _ => None,
    };
    if !report.about.is_empty() {
        push_line(out, &format!("  {}", visible(&report.about)));
    }
    if let Some(expected) = expected {
        push_line(out, &format!("  This scenario is expected to {expected}."));
    }
    push_line(out, "");
}

/// Lists the faults of a run without a violation.
fn list_faults(recording: &Recording, out: &mut String) {
    let faults = &recording.faults;
    if !faults.is_empty() {
        push_line(out, "\nInjected faults:");
    }
    // If the faults do not fit, reserve the last line for the count of the omitted ones.
    let shown = match faults.len() {
        few if few <= LINES_MAX => few,
        _ => LINES_MAX - 1,
    };
    for fault in &faults[..shown] {
        let until = match fault.until > fault.since {
            true => format!(", until {}", fault.until),
            false => String::new(),
        };
        push_line(
            out,
            &format!("  {} {}{until}", fault.since, visible(&fault.what)),
        );
    }
    if shown < faults.len() {
        push_line(out, &format!("  and {} more faults", faults.len() - shown));
    }
}

/// Lists each leader and why its term ended.
fn list_leaders(report: &RunReport, recording: &Recording, out: &mut String) {
    let terms = leader_terms::describe(report, recording);
    if !terms.is_empty() {
        push_line(out, "\nLeaders:");
    }
    for term in terms {
        push_line(out, &format!("  {}", visible(&term)));
    }
}

/// Appends a failed program's last output, which often shows why it exited. If a stack trace or
/// shutdown messages fill those lines, also appends the last error message before them.
fn list_last_output(report: &RunReport, violation: &Violation, out: &mut String) {
    let name = failed_process(report);
    let printed = report.timeline.iter().filter(|line| {
        let is_output = matches!(line.topic, Topic::Output | Topic::ErrorOutput);
        is_output
            && Some(line.who.as_str()) == name.as_deref()
            && line.at.as_ms() <= violation.at_ms
    });
    let printed: Vec<_> = printed.collect();
    let (earlier, last) = printed.split_at(printed.len().saturating_sub(LINES_MAX));
    let is_error = |line: &&&TimelineEntry| names_error(&line.text());
    let format =
        |line: &TimelineEntry| format!("  {:>10}  {}", line.at.to_string(), visible(&line.text()));
    if !last.iter().any(|line| is_error(&line))
        && let Some(error) = earlier.iter().rfind(is_error)
    {
        push_line(out, &format(error));
        push_line(out, &format!("  {:>10}", "…"));
    }
    for line in last {
        push_line(out, &format(line));
    }
}

fn push_line(out: &mut String, text: &str) {
    let _ = writeln!(out, "{text}");
}

/// Describes the violation. A stuck run gets one line per waiting client or server.
fn describe_violation(report: &RunReport, violation: &Violation, out: &mut String) {
    let violation_time = Time::from_ms(violation.at_ms);
    let message = violation.message.trim_end_matches('.');
    let text = visible(sentence(report, violation).trim_end_matches('.'));
    match report.verdict {
        Verdict::Crashed if cause(report).code == Code::TestPanicked => {
            push_line(out, &format!("At {violation_time}, {text}."));
        }
        Verdict::Crashed => push_line(
            out,
            &format!("At {violation_time}, a process panicked: {text}."),
        ),
        Verdict::Stuck => {
            let stuck = match timed_out(report) {
                Some(timed_out) => format!("The run was stuck and timed out {timed_out}."),
                None => format!("At {violation_time}, the run was stuck."),
            };
            push_line(out, &stuck);
            for line in waits(report, &visible(message)) {
                push_line(out, &format!("  {line}"));
            }
        }
        _ => push_line(
            out,
            &format!(
                "At {violation_time}, `{}` was violated: {text}.",
                violation.check
            ),
        ),
    }
}

/// Describes the state of the run at the violation: server roles, cut links, recent faults, lock
/// holders and the client operations involved.
fn describe_context(
    report: &RunReport,
    violation: &Violation,
    recording: &Recording,
    history: ClientHistory<'_>,
    out: &mut String,
) {
    let violation = &Violation {
        at_ms: violation
            .at_ms
            .max(decisive_ms(report, recording, history).unwrap_or(0)),
        ..violation.clone()
    };
    let LeadUp {
        text,
        hosts,
        faults,
    } = lead_up(report, violation, recording, history);
    *out += &text;
    // A violation's time is rounded down to a millisecond, so include every event in that
    // millisecond.
    let at = Time::from_ms(violation.at_ms + 1);
    push_line(out, "");
    if recording.roles.is_empty() {
        // zabsim records the roles by executing a saved run again. They are missing if that
        // execution diverged from the original, so fall back to the stored timeline.
        // Without servers, the lead-up already has the events that matter.
        if report.servers > 0 || text.is_empty() {
            list_preceding_events(report, at, out);
        }
    } else {
        let mut cursor = StateCursor::new(recording);
        cursor.advance_to(at);
        push_line(out, &describe_ensemble(&cursor));
    }
    if let Some(cut) = cut_links(recording, at) {
        push_line(out, &cut);
    }
    if faults.is_empty() && !hosts.is_empty() && recording.faults.iter().any(|it| it.since <= at) {
        push_line(
            out,
            &visible(&format!("No fault reached {} directly.", hosts.join(", "))),
        );
    }
    match faults.is_empty() {
        true => list_recent_faults(recording, at, out),
        false => list_relevant_faults(&hosts, &faults, at, out),
    }
    list_preemptions(report, &hosts, (at, !faults.is_empty()), out);
    // `evidence` lists the conflicting client events that a check found. It already includes the
    // holders and writes, so list those separately only if it is empty.
    if recording.evidence.is_empty() {
        let facts = facts(report);
        if report.verdict != Verdict::Stuck {
            list_holders(recording, &facts, at, out);
        }
        let writes = writes_at(recording, &facts.zxids);
        if !writes.is_empty() {
            push_line(out, "\nWrites involved:");
        }
        for (number, write) in writes.into_iter().enumerate() {
            let write = &recording.operations[write as usize];
            let description = describe_operation(write, "");
            let client = client_name(recording, write.client);
            let line = format!("  ({}) {client}: {description}", number + 1);
            push_line(out, &visible(&line));
        }
    } else {
        let what = match violation.check.limits_holders() {
            true => "These events must not overlap:",
            false => "These client observations contradict each other:",
        };
        push_line(out, &format!("\n{what}"));
        for (index, evidence) in recording.evidence.iter().enumerate() {
            push_line(
                out,
                &format!(
                    "  ({}) {}",
                    index + 1,
                    describe_evidence(evidence, recording, report)
                ),
            );
        }
        let reason = recording.contradiction.as_ref();
        let reason = reason.filter(|_| !is_self_explanatory(report));
        if let Some(reason) = reason.filter(|reason| **reason != violation.message) {
            push_line(out, &format!("Reason: {}.", visible(&simplify(reason))));
        }
    }
}

/// Appends the last timeline entries up to `at`, except for those that other sections cover.
fn list_preceding_events(report: &RunReport, at: Time, out: &mut String) {
    let lines = report.timeline.iter();
    let lines = lines.filter(|line| {
        let is_shown_elsewhere =
            matches!(line.topic, Topic::Turn | Topic::Fault | Topic::Violation)
                || matches!(
                    line.event(),
                    TimelineEvent::Preempted(_) | TimelineEvent::Instrumented { .. }
                );
        line.at <= at && (!is_shown_elsewhere || line.is_claim())
    });
    let lines: Vec<_> = lines.collect();
    push_line(out, "Preceding events:");
    for line in &lines[lines.len().saturating_sub(LINES_MAX)..] {
        let who = if line.who.is_empty() { "--" } else { &line.who };
        let line = format!("  {} {who} {}", line.at, line.text());
        push_line(out, &visible(&line));
    }
}

/// Describes the leader and the states of the other servers.
fn describe_ensemble(cursor: &StateCursor<'_>) -> String {
    let servers_where = |wanted: &dyn Fn(&ServerStatus<'_>) -> bool| -> Vec<String> {
        let servers = cursor.servers.iter();
        servers
            .filter(|(_, status)| wanted(status))
            .map(|(id, _)| id.to_string())
            .collect()
    };
    let leaders = cursor.servers.iter().filter(|(_, status)| status.leads());
    let leaders: Vec<String> = leaders
        .filter_map(|(id, status)| {
            Some(format!(
                "{id} led epoch {} (since {})",
                status.role?.epoch, status.role?.at
            ))
        })
        .collect();
    let mut text = match leaders.len() {
        0 => "There was no leader at that time".to_string(),
        _ => leaders.join(", and ") + " at that time",
    };
    for state in [
        "elected",
        "following",
        "observing",
        "joining",
        "looking",
        "starting",
        "paused",
        "down",
    ] {
        let who = servers_where(&|status| status.state_name() == state);
        if !who.is_empty() {
            let _ = write!(text, "; {state}: {}", who.join(" "));
        }
    }
    text + "."
}

/// Lists the links that were cut at `at`, if any.
fn cut_links(recording: &Recording, at: Time) -> Option<String> {
    let cuts = recording
        .cuts
        .iter()
        .filter(|cut| cut.since <= at && at < cut.until);
    let mut links: Vec<(Lane, Lane)> = cuts.map(|cut| (cut.from, cut.to)).collect();
    // A program has one client for each session, so let its first client represent it.
    for lane in links.iter_mut().flat_map(|(from, to)| [from, to]) {
        let mut programs = recording.programs.iter();
        if let Lane::Client(client) = lane
            && let Some(program) = programs.find(|program| program.clients.contains(client))
        {
            *client = program.clients[0];
        }
    }
    links.sort_unstable();
    links.dedup();
    let name = |lane: &Lane| match lane {
        Lane::Client(client) => visible(&client_name(recording, *client)),
        _ => lane.to_string(),
    };
    // Show a link that is cut in both directions only once.
    let is_cut_both_ways = |from: Lane, to: Lane| links.contains(&(to, from));
    let text: Vec<String> = links
        .iter()
        .filter(|(from, to)| !is_cut_both_ways(*from, *to) || from < to)
        .map(|(from, to)| match is_cut_both_ways(*from, *to) {
            true => format!("{} ↔ {}", name(from), name(to)),
            false => format!("{} → {}", name(from), name(to)),
        })
        .collect();
    (!text.is_empty()).then(|| format!("Links cut: {}.", text.join(", ")))
}

/// Lists the last of the `faults` that reached `hosts` by `at`.
fn list_relevant_faults(hosts: &[String], faults: &[FaultSpan], at: Time, out: &mut String) {
    push_line(
        out,
        &visible(&format!("Faults that reached {}:", hosts.join(", "))),
    );
    let omitted = faults.len().saturating_sub(LINES_MAX);
    if omitted > 0 {
        push_line(out, &format!("  {omitted} earlier, and then"));
    }
    for FaultSpan {
        since,
        until,
        what,
        label,
        ..
    } in &faults[omitted..]
    {
        let end = match *until {
            until if until > at => ", still active".into(),
            until if until > *since => format!(", until {until}"),
            _ => String::new(),
        };
        let what = named(label, what);
        push_line(out, &visible(&format!("  {since} {what}{end} ({label})")));
    }
}

/// Lists the last faults that started by `at`, and marks those that are still active.
fn list_recent_faults(recording: &Recording, at: Time, out: &mut String) {
    let before: Vec<_> = recording
        .faults
        .iter()
        .filter(|fault| fault.since <= at)
        .collect();
    // A check command runs long after the fault whose damage it finds.
    let count = if recording.programs.is_empty() {
        FAULTS_MAX
    } else {
        LINES_MAX
    };
    // A fault such as an eviction can wait, and act long after those that followed it.
    let (earlier, last) = before.split_at(before.len().saturating_sub(count));
    let waited = earlier.iter().rfind(|fault| fault.until > at);
    let last = Vec::from_iter(waited.into_iter().chain(last));
    if !last.is_empty() {
        push_line(out, "Most recent faults:");
    }
    for fault in last {
        let suffix = match fault.until {
            until if until > at => " (still active)".into(),
            until if until > fault.since && !recording.programs.is_empty() => {
                format!(", until {until}")
            }
            _ => String::new(),
        };
        push_line(
            out,
            &format!("  {} {}{suffix}", fault.since, visible(&fault.what)),
        );
    }
}

/// Lists the last preemptions before `at`. Of many, only those on `hosts` count, if any are given, and
/// none is listed if a fault has reached those hosts.
fn list_preemptions(
    report: &RunReport,
    hosts: &[String],
    (at, has_faults): (Time, bool),
    out: &mut String,
) {
    let entries = report.timeline.iter().filter(|entry| entry.at <= at);
    let mut all = Vec::from_iter(entries.filter_map(|entry| Some((entry, entry.preemption()?))));
    if all.len() > PREEMPTIONS_MAX && !hosts.is_empty() {
        all.retain(|(entry, _)| hosts.contains(&entry.who));
    }
    let omitted = all.len().saturating_sub(PREEMPTIONS_MAX);
    match omitted {
        _ if all.is_empty() => {}
        0 => push_line(out, "Preempted threads:"),
        // Long before the violation, the last preemptions are no more suspect than the others.
        _ if has_faults
            || all
                .iter()
                .all(|(entry, _)| at.since(entry.at) > RACE_WINDOW_US) =>
        {
            let count = all.len();
            let text = format!(
                "Threads were preempted {count} times (`zabsim shrink` finds those that matter)."
            );
            return push_line(out, &text);
        }
        _ => {
            let count = format!("The last {PREEMPTIONS_MAX} of {} preemptions", all.len());
            push_line(
                out,
                &format!("{count} (`zabsim shrink` finds those that matter):"),
            );
        }
    }
    for (entry, preemption) in &all[omitted..] {
        let line = format!("  {} {} {preemption}", entry.at, entry.who);
        push_line(out, &visible(&line));
    }
}

/// Lists the clients that assumed they held a resource named in the violation.
fn list_holders(recording: &Recording, facts: &Facts, at: Time, out: &mut String) {
    let holds = recording.holds.iter().filter(|hold| {
        hold.since <= at
            && hold.until.is_none_or(|until| at <= until)
            && facts.concerns(&hold.object)
    });
    for hold in holds {
        let verb = match hold.is_term {
            true => "led",
            false => "held",
        };
        push_line(
            out,
            &format!(
                "c{} assumed that it {verb} {} (fencing token {}, since {}).",
                hold.client.0,
                visible(&hold.object),
                hold.token,
                hold.since
            ),
        );
    }
}

/// Describes one of the client events that demonstrate the violation, starting with the client's
/// name.
fn describe_evidence(evidence: &Evidence, recording: &Recording, report: &RunReport) -> String {
    let operation = evidence
        .operation
        .and_then(|index| recording.operations.get(index as usize));
    let text = match operation {
        Some(operation) => describe_operation(operation, &owner_suffix(operation, report)),
        None => format!("{} ({})", describe_step(evidence), evidence.at),
    };
    visible(&format!(
        "{}: {text}",
        client_name(recording, evidence.client)
    ))
}

/// Describes an item of evidence that is not a ZooKeeper operation, such as a lock acquisition.
/// Omits the client's name.
pub(crate) fn describe_step(evidence: &Evidence) -> String {
    let text = by_name(&format_operation(&evidence.text));
    let client_prefix = format!("c{} ", evidence.client.0);
    text.strip_prefix(&client_prefix)
        .unwrap_or(&text)
        .to_string()
}

/// Returns ", owned by …" if `operation` deleted another holder's node, or else an empty string.
fn owner_suffix(operation: &Operation, report: &RunReport) -> String {
    let client = format!("c{}", operation.client.0);
    let lines = report.timeline.iter();
    let mut lines = lines.filter(|line| line.at == operation.since && line.who == client);
    let owner = lines.find_map(|line| match line.event() {
        TimelineEvent::DeletedHoldersNode { owner, .. } => Some(owner),
        _ => None,
    });
    owner.map_or_else(String::new, |owner| format!(", owned by {owner}"))
}

/// Describes an operation, its result and its time span. `remark` is inserted between the request
/// and the result.
fn describe_operation(operation: &Operation, remark: &str) -> String {
    let when = match operation.until {
        Some(until) => operation.since.until(until),
        None => format!("{}, no response", operation.since),
    };
    let zxid = operation
        .zxid
        .map_or(String::new(), |zxid| format!(" at {zxid}"));
    format!(
        "{}{remark} → {}{zxid} ({when})",
        format_operation(&operation.text),
        operation.answer
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A passing verdict must not suggest that an untriggered fault was tested.
    #[test]
    fn untriggered_faults_are_reported() {
        let mut report = crate::text::tests::report();
        let text = |report: &RunReport| explain(report, &Recording::default(), None, &[]);
        let missed = "\nNever triggered: late; that part of the scenario was not tested.\n\
                      Skipped: too much (wipe) at 5.500s: s1: would leave no quorum.\n";
        assert!(text(&report).ends_with(missed), "{}", text(&report));
        report.violation = None;
        crate::text::tests::load_with_verdict(&mut report, Verdict::Fail, true);
        assert!(text(&report).ends_with(missed), "{}", text(&report));
        report.untriggered.clear();
        report.refused.clear();
        assert!(!text(&report).contains("triggered"));
    }

    /// A passing verdict is meaningful only together with the faults that the run survived.
    #[test]
    fn a_passing_run_lists_its_faults() {
        let mut report = crate::text::tests::report();
        report.violation = None;
        crate::text::tests::load_with_verdict(&mut report, Verdict::Fail, true);
        let mut recording = Recording::default();
        let fault = |ms, until, what: &str| zabsim_types::recording::FaultSpan {
            label: "fault-1".to_string(),
            kind: "pause".into(),
            what: what.to_string(),
            lanes: Vec::new(),
            since: Time::from_ms(ms),
            until: Time::from_ms(until),
        };
        recording.faults = vec![
            fault(4_000, 10_000, "pauses c1"),
            fault(12_000, 12_000, "crashes s1"),
        ];
        let text = explain(&report, &recording, None, &[]);
        let fault_list =
            "\nInjected faults:\n  4.000s pauses c1, until 10.000s\n  12.000s crashes s1\n";
        assert!(text.contains(fault_list), "{text}");
        recording.faults = vec![fault(4_000, 4_000, "crashes s1"); 30];
        let text = explain(&report, &recording, None, &[]);
        assert!(text.contains("\n  and 19 more faults\n"), "{text}");
    }

    /// The reader may not have seen the scenario, and would otherwise mistake the failure for a
    /// bug.
    #[test]
    fn an_expected_failure_is_marked_as_expected() {
        let mut report = crate::text::tests::report();
        let assert_starts_with = |report: &RunReport, prefix: &str| {
            let text = explain(report, &Recording::default(), None, &[]);
            assert!(text.starts_with(prefix), "{text}");
        };
        assert_starts_with(&report, "  The leader dies.\n\nAt ");
        crate::text::tests::load_with_verdict(&mut report, Verdict::Fail, true);
        let expected = "  The leader dies.\n  This scenario is expected to fail.\n\nAt ";
        assert_starts_with(&report, expected);
    }

    #[test]
    fn the_first_zxid_is_explained() {
        let text = explain_first_zxid("c4: set, version 1 at ⟨1,67⟩ (0.371s), ⟨1,68⟩");
        let what = "A zxid identifies a transaction: ⟨1,67⟩ is transaction 67 of epoch 1.";
        assert_eq!(text.as_deref(), Some(what));
        assert_eq!(explain_first_zxid("⟨no⟩ and ⟨"), None);
    }

    #[test]
    fn a_stuck_run_has_one_line_per_waiter() {
        let violation = Violation {
            check: "liveness".into(),
            at_ms: 7_000,
            message: "no leader is established (2 of 3: s1 s2); s1 waits for votes (apply queue 0, clients 0); \
                      s2 waits for votes (apply queue 0, clients 3); s3 is down"
                .to_string(),
        };
        let mut out = String::new();
        let mut report = crate::text::tests::report();
        crate::text::tests::load_with_verdict(&mut report, Verdict::Stuck, false);
        describe_violation(&report, &violation, &mut out);
        let lines: Vec<&str> = out.lines().collect();
        assert_eq!(
            lines,
            [
                "At 7.000s, the run was stuck.",
                "  no leader is established (2 of 3: s1 s2)",
                "  s1 waits for votes",
                "  s2 waits for votes (clients 3)",
                "  s3 is down",
            ]
        );
    }
}
