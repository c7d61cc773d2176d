//! Renders a run as text: its verdict, timeline, checks and reproduction command.

use crate::detail::Detail;
use crate::reproduce::{seed, typed};
use crate::violation::{cause, failed_check_command, failed_process, sentence, timed_out, waits};
use crate::{downtime, timeline, visible};
use std::fmt::Write;
use zabsim_types::behavior::title;
use zabsim_types::cause::Code;
use zabsim_types::run::{
    CheckKind, CheckReport, HOLDERS_NOT_JUDGED, RunReport, TimelineEntry, Topic, Verdict,
    checks_holders,
};
use zabsim_types::{Time, counted, grouped};

/// The value of `Violation::check` for a `zabsim serve` run with an incomplete recording. Only part
/// of such a run was checked.
pub const RECORD: &str = "record";

/// Maximum number of a failed program's output lines shown with the verdict.
const LAST_LINES_MAX: usize = 8;

/// Renders the report, including a final newline.
pub fn render(report: &RunReport, detail: Detail<'_>) -> String {
    render_with(report, detail, matches!(detail, Detail::Short))
}

/// Renders the short report without its hints about `-v`, for commands that lack that flag.
pub fn render_without_hints(report: &RunReport) -> String {
    render_with(report, Detail::Short, false)
}

/// Renders the report. If `shows_hints` is set, it mentions `-v` where it omits something.
fn render_with(report: &RunReport, detail: Detail<'_>, shows_hints: bool) -> String {
    let mut out = String::new();
    write_heading(report, &mut out);
    write_outcome(report, &mut out);
    write_timeline(report, detail, shows_hints, &mut out);
    if matches!(detail, Detail::Full(_)) {
        if !report.reached.is_empty() {
            write_coverage(report, &mut out);
        }
        write_checks(report, &mut out);
    }
    write_summary(report, detail, shows_hints, &mut out);
    visible(&out)
}

/// Appends a formatted line to a string, which cannot fail.
macro_rules! line {
    ($out:expr) => { $out.push('\n') };
    ($out:expr, $($arg:tt)*) => {{ let _ = writeln!($out, $($arg)*); }};
}

fn write_heading(report: &RunReport, out: &mut String) {
    line!(out, "{}, seed {}", report.scenario, seed(&report.seed));
    if !report.about.is_empty() {
        line!(out, "  {}", report.about);
    }
    line!(
        out,
        "  {}, {}, {} of virtual time",
        counted(report.servers.into(), "server"),
        counted(report.clients.into(), "client"),
        format_seconds(report.virtual_ms)
    );
    line!(out);
}

fn write_timeline(report: &RunReport, detail: Detail<'_>, shows_hints: bool, out: &mut String) {
    if report.timeline.is_empty() {
        return;
    }
    line!(out, "Timeline");
    for text in timeline::lines(report, detail, shows_hints) {
        line!(out, "{text}");
    }
    line!(out);
}

fn write_coverage(report: &RunReport, out: &mut String) {
    line!(out, "Coverage marks");
    let width = report
        .reached
        .iter()
        .map(|r| r.mark.len())
        .max()
        .unwrap_or(0);
    for mark in &report.reached {
        line!(out, "  {:<width$}  {:>8}", mark.mark, grouped(mark.count));
    }
    line!(out);
}

fn write_checks(report: &RunReport, out: &mut String) {
    line!(out, "Checks");
    let all = &report.checks;
    let width = all.iter().map(|check| check.name.len()).max().unwrap_or(0);
    let status_of = |check: &CheckReport| match (check.ok, check.examined) {
        (false, _) => "FAILED",
        (true, 0) => "idle",
        (true, _) if report.has_warned(&check.name) => "warned",
        (true, _) => "ok",
    };
    for status in ["FAILED", "warned", "ok", "idle"] {
        for check in all.iter().filter(|check| status_of(check) == status) {
            let examined = grouped(check.examined);
            line!(
                out,
                "  {status:<6}  {:<width$}  {examined:>9}  {}",
                check.name,
                check.display_detail()
            );
        }
    }
    line!(out);
}

/// The column at which lists wrap.
const WIDTH: usize = 100;

/// Appends `label` and a comma-separated list, wrapped with a hanging indent.
pub(crate) fn wrapped_list(label: &str, items: impl Iterator<Item = String>, out: &mut String) {
    let mut line = String::new();
    let mut label = label;
    let width = label.len().max(6);
    let mut push_line = |line: &str| line!(out, "  {:<width$}  {line}", std::mem::take(&mut label));
    for item in items {
        // Reserve 12 columns for the indentation, a short label and the separators.
        if !line.is_empty() && line.len() + item.len() + 12 > WIDTH {
            push_line(&format!("{line},"));
            line.clear();
        }
        if !line.is_empty() {
            line += ", ";
        }
        line += &item;
    }
    if !line.is_empty() {
        push_line(&line);
    }
}

/// Appends the closing lines: the downtime, what was checked, the skipped faults and the
/// reproduction command. The full report adds the ensemble's statistics, the trace hash and the
/// speed.
fn write_summary(report: &RunReport, detail: Detail<'_>, shows_hints: bool, out: &mut String) {
    let mut label = "Downtime";
    for text in downtime::lines(&report.downtime) {
        line!(out, "{:<9}  {text}", std::mem::take(&mut label));
    }
    line!(out, "Checked    {}", check_summary(report, shows_hints));
    for refused in skipped_faults(report) {
        line!(out, "Skipped    {refused}");
    }
    let queues = report
        .check(CheckKind::AtLeastOnce)
        .filter(|check| check.ok);
    if let Some(queues) = queues.filter(|check| report.noteworthy_checks.contains(&check.name)) {
        line!(out, "Queues     {} {}", queues.examined, queues.detail);
    }
    if matches!(detail, Detail::Full(_)) {
        line!(
            out,
            "Ensemble   {} established, {} applied{}",
            counted(report.elections.into(), "leader"),
            counted(report.faults.len() as u64, "fault"),
            match report.refused.len() {
                0 => String::new(),
                refused => format!(", {refused} skipped"),
            }
        );
        line!(
            out,
            "Trace      {} ({} events)",
            report.trace_hash,
            grouped(report.events)
        );
        line!(out, "Speed      {}", describe_speed(report));
    }
    if !report.credentials_in.is_empty() {
        let files = report.credentials_in.join(", ");
        line!(
            out,
            "Secrets    remain in {files}, because a replay needs them"
        );
    }
    line!(out, "Reproduce  {}", typed(&report.reproduce));
}

/// Summarizes the client operations and the number of checks that examined anything.
fn check_summary(report: &RunReport, shows_hints: bool) -> String {
    let ops = report.client_ops;
    let breakdown: Vec<String> = [(ops.failed, "failed"), (ops.unknown, "without a response")]
        .into_iter()
        .filter(|(count, _)| *count > 0)
        .map(|(count, what)| format!("{} {what}", grouped(count)))
        .collect();
    let breakdown = match breakdown.is_empty() {
        true => String::new(),
        false => format!(" ({})", breakdown.join(", ")),
    };
    let examined = report.checks.iter().filter(|check| check.examined > 0);
    let hint = if shows_hints { "; -v lists them" } else { "" };
    let checks = counted(examined.count() as u64, "check");
    if report.servers == 0 {
        return format!("the programs, by {checks}{hint}");
    }
    format!(
        "{} of {}{breakdown}, by {checks}{hint}",
        counted(ops.ok + ops.failed + ops.unknown, "operation"),
        counted(report.clients.into(), "client"),
    )
}

/// Appends the verdict and its reasons, which precede the timeline.
fn write_outcome(report: &RunReport, out: &mut String) {
    line!(out, "Verdict    {}", describe_verdict(report));
    if let Some(behavior) = &report.behavior {
        line!(out, "Bug        {}", title(behavior, None));
    }
    match &report.violation {
        Some(violation) if report.verdict == Verdict::Stuck => {
            if let Some(timed_out) = timed_out(report) {
                line!(out, "Timed out  {timed_out}");
            }
            let mut label = "Reason";
            for part in waits(report, &violation.message) {
                line!(out, "{:<9}  {part}", std::mem::take(&mut label));
            }
        }
        // Skip this violation, because the `Unmet` lines below have the same text.
        Some(_) if fails_by_expectation(report) => {}
        Some(violation) => line!(
            out,
            "Violation  {} at {}: {}",
            violation.check,
            Time::from_ms(violation.at_ms),
            sentence(report, violation)
        ),
        None => {}
    }
    let mut label = "Output";
    for entry in failed_program_output(report) {
        line!(
            out,
            "{:<9}  {} {}",
            std::mem::take(&mut label),
            entry.who,
            entry.text()
        );
    }
    if !report.untriggered.is_empty() {
        let labels = report.untriggered.join(", ");
        line!(out, "Missing    never triggered: {labels}; {UNTESTED}");
    }
    let checks = report.checks.iter();
    let checks = checks.map(|check| (&*check.name, check.examined));
    if report.inputs.is_some() && !checks_holders(checks) {
        line!(out, "Holders    {HOLDERS_NOT_JUDGED}");
    }
    for unmet in unmet(report) {
        line!(out, "Unmet      {unmet}");
    }
    for accepted in accepted(report) {
        line!(out, "Accepted   {accepted}");
    }
    for warning in warnings(report) {
        line!(out, "Warning    {warning}");
    }
    for note in notes(report) {
        line!(out, "Note       {note}");
    }
    line!(out);
}

/// Describes the first violation that each `[[accept]]` entry has covered.
pub(crate) fn accepted(report: &RunReport) -> impl Iterator<Item = String> {
    report.accepted.iter().filter_map(|it| {
        let (first, reason) = (it.first.as_ref()?, &it.entry.reason);
        let (at, message) = (Time::from_ms(first.at_ms), first.message.lines().next()?);
        let more = (it.violations > 1).then(|| format!(", and {} more", it.violations - 1));
        Some(format!(
            "{} at {at}{}: {message} ({reason})",
            first.check,
            more.unwrap_or_default()
        ))
    })
}

/// Whether the run failed only because it missed expectations, which `report.unmet` lists.
fn fails_by_expectation(report: &RunReport) -> bool {
    (report.violates(CheckKind::Expectation) || report.violates(CheckKind::NotExercised))
        && unmet(report).next().is_some()
}

/// Describes the parts of the scenario that the run did not exercise.
fn notes(report: &RunReport) -> impl Iterator<Item = &String> {
    let checks = report.checks.iter();
    let notes = checks.filter(|check| check.name.kind == CheckKind::NotExercised && check.ok);
    notes.map(|check| &check.detail)
}

/// Returns the last lines that a failed program printed.
fn failed_program_output(report: &RunReport) -> Vec<&TimelineEntry> {
    let Some(violation) = report
        .violation
        .as_ref()
        .filter(|_| report.violates(CheckKind::Program))
    else {
        return Vec::new();
    };
    let name = failed_process(report);
    let entries = report.timeline.iter().rev().filter(|entry| {
        matches!(entry.topic, Topic::Output | Topic::ErrorOutput)
            && name.as_ref() == Some(&entry.who)
            && entry.at.as_ms() <= violation.at_ms
    });
    let mut entries = Vec::from_iter(entries.take(LAST_LINES_MAX));
    entries.reverse();
    entries
}

/// The warning for untriggered faults, without which a passing verdict would be misleading.
const UNTESTED: &str = "that part of the scenario was not tested";

/// Describes the untriggered faults, skipped faults and other unexercised parts of the scenario.
pub(crate) fn unexercised_parts(report: &RunReport) -> Vec<String> {
    let labels = report.untriggered.join(", ");
    let missed = (!labels.is_empty()).then(|| format!("Never triggered: {labels}; {UNTESTED}."));
    let refused = skipped_faults(report).into_iter();
    let refused = refused.map(|refused| format!("Skipped: {refused}."));
    let notes = notes(report).map(|note| format!("Note: {note}."));
    let warnings = warnings(report)
        .into_iter()
        .map(|warning| format!("Warning: {warning}."));
    missed
        .into_iter()
        .chain(accepted(report).map(|it| format!("Accepted: {it}.")))
        .chain(refused)
        .chain(warnings)
        .chain(notes)
        .collect()
}

/// Returns each distinct warning with the hosts that it concerns.
fn warnings(report: &RunReport) -> Vec<String> {
    let mut hosts = std::collections::BTreeMap::<String, Vec<&str>>::new();
    for entry in report
        .timeline
        .iter()
        .filter(|entry| entry.topic == Topic::Process)
    {
        if let zabsim_types::timeline::TimelineEvent::Warning { summary } = entry.event() {
            hosts.entry(summary).or_default().push(&entry.who);
        }
    }
    hosts
        .iter()
        .map(|(warning, hosts)| match hosts.join(", ") {
            none if none.is_empty() => warning.clone(),
            names => format!("{names}: {warning}"),
        })
        .collect()
}

/// The maximum number of skipped faults that are listed individually.
const SKIPPED_FAULTS_MAX: usize = 5;

/// Describes the scripted faults that the simulator skipped, with the reasons.
fn skipped_faults(report: &RunReport) -> Vec<String> {
    let refused = report.refused.iter();
    let scripted = refused.filter(|refused| !refused.generated);
    let mut lines: Vec<String> = scripted
        .map(|refused| {
            let at = Time::from_ms(refused.at_ms);
            format!(
                "{} ({}) at {at}: {}",
                refused.fault, refused.kind, refused.reason
            )
        })
        .collect();
    if lines.len() > SKIPPED_FAULTS_MAX {
        let more = lines.split_off(SKIPPED_FAULTS_MAX).len();
        lines.push(format!("and {more} more"));
    }
    lines
}

/// Returns the unmet expectations, except for an unexpected failure, which the verdict line shows.
fn unmet(report: &RunReport) -> impl Iterator<Item = &String> {
    let is_unexpected = cause(report).presentation().unexpected;
    report.unmet.iter().skip(usize::from(is_unexpected))
}

/// Returns the text of the `Verdict` line, including whether the scenario expects that verdict.
fn describe_verdict(report: &RunReport) -> String {
    let liveness = report.check(CheckKind::Liveness);
    let unchecked_liveness =
        liveness.filter(|check| report.verdict == Verdict::Pass && check.examined == 0);
    let is_program_failure = report.violates(CheckKind::Program);
    let is_vacant = cause(report).code == Code::Vacant;
    if fails_by_expectation(report) {
        return "FAIL: the run is not what this scenario expects".to_string();
    }
    let headline = match report.verdict {
        Verdict::Crashed if failed_check_command(report).is_some() => {
            "FAIL: a check command failed"
        }
        Verdict::Crashed if cause(report).code == Code::FailsWithoutFaults => {
            "CRASHED: a program fails even without faults"
        }
        Verdict::Crashed if is_program_failure => "CRASHED: a program failed",
        Verdict::Stuck if is_program_failure => "STUCK: a program stopped making progress",
        Verdict::Stuck if is_vacant => "STUCK: a required claim has no holder",
        Verdict::Pass if accepted(report).next().is_some() => "pass: every violation is accepted",
        Verdict::Pass if unchecked_liveness.is_some() => "pass: nothing was violated",
        Verdict::Pass => "pass: nothing was violated, and every client finished",
        Verdict::Fail => "FAIL: a guarantee was violated",
        Verdict::Stuck => "STUCK: the run did not finish",
        Verdict::Diverged => "DIVERGED: the same seed produced a different run",
        Verdict::Crashed => "CRASHED: the system under test panicked",
        Verdict::Undecided if report.violates(CheckKind::Record) => {
            "undecided: the recorded part passed, and the rest was not checked"
        }
        Verdict::Undecided if report.machine_problem().is_some() => {
            "undecided: a problem of this machine stopped the run"
        }
        Verdict::Undecided if report.violates(CheckKind::Limitation) => {
            "undecided: a limitation of zabsim stopped the run"
        }
        Verdict::Undecided if cause(report).code == Code::RecoveryUnchecked => {
            "undecided: the recovery could not be checked"
        }
        Verdict::Undecided => "undecided: a check reached its effort limit",
    };
    let mut text = if report.as_expected() && report.verdict != Verdict::Pass {
        format!("{headline} (as this scenario expects)")
    } else if unmet(report).next().is_some() {
        format!("{headline}; but that is not what this scenario expects")
    } else {
        headline.to_string()
    };
    if let Some(liveness) = unchecked_liveness {
        text += &format!("; liveness was {}", liveness.detail);
    }
    text
}

/// Describes the simulation speed, the only output that differs between two runs of a seed.
fn describe_speed(report: &RunReport) -> String {
    let wall_ms = report.wall_ms.max(0.001);
    format!(
        "{:.1} ms for {}: {:.0} times real time, {:.0} events/s, {:.0} % in checks",
        report.wall_ms,
        format_seconds(report.virtual_ms),
        report.virtual_ms as f64 / wall_ms,
        report.events as f64 / wall_ms * 1_000.0,
        report.checks_share * 100.0
    )
}

/// Formats a run's virtual time, always in seconds with one decimal.
fn format_seconds(ms: u64) -> String {
    format!("{}.{} s", ms / 1_000, ms % 1_000 / 100)
}

#[cfg(test)]
pub(crate) mod tests {
    use super::*;
    use zabsim_types::Time;
    use zabsim_types::recording::Recording;
    use zabsim_types::run::*;

    /// Returns the report of a failed run with 60 timeline entries, one skipped fault and one
    /// untriggered fault.
    pub(crate) fn report() -> RunReport {
        let mut report = RunReport::default();
        report.schema = RUN_SCHEMA;
        report.version = "0.1.0".into();
        report.scenario = "leader-crash".into();
        report.about = "The leader dies.".into();
        report.seed = "0x0000000000000007".into();
        report.unmet = vec!["the verdict is fail, expected pass".into()];
        report.trace_hash = "00000000deadbeef".into();
        report.events = 1_234_567;
        report.virtual_ms = 31_250;
        report.wall_ms = 20.0;
        report.checks_share = 0.25;
        report.history_share = 0.05;
        report.servers = 3;
        report.clients = 1;
        report.client_ops = ClientOps {
            ok: 1_000,
            failed: 3,
            unknown: 1,
        };
        report.elections = 2;
        report.faults = vec![FaultRecord {
            at_ms: 5_000,
            kind: "crash".into(),
            what: "s3 (leader)".into(),
        }];
        report.refused = vec![RefusalRecord {
            at_ms: 5_500,
            fault: "too much".into(),
            kind: "wipe".into(),
            reason: "s1: would leave no quorum".into(),
            generated: false,
        }];
        report.untriggered = vec!["late".into()];
        report.reached = vec![Reached {
            mark: "sync-snap".into(),
            count: 2,
        }];
        report.timeline = (0..60)
            .map(|i| {
                TimelineEntry::from_stored_text(
                    Time::from_ms(i * 500),
                    "s1".into(),
                    match i % 6 {
                        0 => Topic::Fault,
                        1 => Topic::Leader,
                        _ => Topic::Recovery,
                    },
                    format!("event {i}"),
                )
            })
            .collect();
        report.checks = vec![
            CheckReport {
                name: "agreement".into(),
                ok: false,
                examined: 12,
                detail: "s1 and s2 differ".into(),
                cause: None,
            },
            CheckReport {
                name: "multi-atomicity".into(),
                ok: true,
                examined: 0,
                detail: String::new(),
                cause: None,
            },
        ]
        .into_iter()
        .chain((1..=12).map(|n| CheckReport {
            name: format!("check-{n}").into(),
            ok: true,
            examined: n * 1_000,
            detail: "things".into(),
            cause: None,
        }))
        .collect();
        report.violation = Some(Violation {
            check: "agreement".into(),
            at_ms: 6_100,
            message: "s1 and s2 differ".into(),
        });
        report.reproduce =
            "cargo run --release -- run leader-crash --seed 0x0000000000000007".into();
        load_with_verdict(&mut report, Verdict::Fail, false);
        report
    }

    /// Returns [`report`] with this verdict, and without its timeline and checks.
    pub(crate) fn without_events(verdict: Verdict) -> RunReport {
        let mut report = report();
        load_with_verdict(&mut report, verdict, false);
        report.timeline.clear();
        report.checks.clear();
        report.violation.take_if(|_| verdict == Verdict::Pass);
        report
    }

    /// Replaces `report` as if it had been saved with this verdict.
    pub(crate) fn load_with_verdict(report: &mut RunReport, verdict: Verdict, as_expected: bool) {
        let timeline = std::mem::take(&mut report.timeline);
        let mut stored = serde_json::json!(report);
        stored["verdict"] = serde_json::json!(verdict);
        stored["as_expected"] = as_expected.into();
        *report = serde_json::from_value(stored).unwrap();
        report.timeline = timeline;
    }

    #[test]
    fn a_failing_run_shows_its_verdict_and_timeline() {
        let mut report = report();
        zabsim_store::run::upgrade(&mut report);
        insta::assert_snapshot!(render(&report, Detail::Short));
    }

    #[test]
    fn external_clients_without_claims_get_a_warning() {
        let mut report = report();
        let has_warning =
            |report: &RunReport| render(report, Detail::Short).contains(HOLDERS_NOT_JUDGED);
        assert!(!has_warning(&report), "the run has no external clients");
        report.inputs = Some(3);
        assert!(has_warning(&report));
        report.checks[1].name = "one-holder".into();
        assert!(has_warning(&report), "one-holder examined no claim");
        report.checks[1].examined = 1;
        assert!(!has_warning(&report));
    }

    #[test]
    fn the_full_report_omits_nothing() {
        let text = render(&report(), Detail::Full(&Recording::default()));
        for i in 0..60 {
            assert!(
                text.contains(&format!("event {i}\n")),
                "event {i} is missing"
            );
        }
        assert!(text.contains("multi-atomicity"));
        assert!(text.contains("sync-snap"));
    }
}
