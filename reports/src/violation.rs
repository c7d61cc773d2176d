//! Describes a run's violation for reports. The descriptions prefer the violation's typed `Cause`,
//! and fall back to its message.

use zabsim_store::run as stored;
use zabsim_types::Time;
use zabsim_types::cause::{Cause, Code};
use zabsim_types::facts::{Facts, facts_of};
use zabsim_types::phrases::CLAUSE_SEPARATOR;
use zabsim_types::run::{CheckKind, RunReport, Topic, Verdict, Violation};
use zabsim_types::simplify::simplify;
use zabsim_types::timeline::TimelineEvent;

/// Returns the run's cause, or a reconstruction if an earlier release stored the run.
pub(crate) fn cause(report: &RunReport) -> Cause {
    let inferred = || report.inferred_cause.clone();
    report.cause().or_else(inferred).unwrap_or_default()
}

/// The paths, zxids and other values that the run's violation names. Empty if it has none.
pub fn facts(report: &RunReport) -> Facts {
    facts_of(&cause(report)).clone()
}

/// Describes the run's violation in a sentence.
pub(crate) fn sentence(report: &RunReport, violation: &Violation) -> String {
    let summary = cause(report).presentation().summary;
    summary.unwrap_or_else(|| simplify(&violation.message))
}

/// Whether [`sentence`] explains the violation fully. If so, reports omit the history checker's
/// explanation.
pub(crate) fn is_self_explanatory(report: &RunReport) -> bool {
    cause(report).presentation().summary.is_some()
}

/// Returns the name of the process that violated the `program` check.
pub(crate) fn failed_process(report: &RunReport) -> Option<String> {
    cause(report).process
}

/// Returns the name of the violated property, if the run failed because a check command did.
pub fn failed_check_command(report: &RunReport) -> Option<&str> {
    let mut failed = report.checks.iter().filter(|it| !it.ok);
    let check = failed.find(|check| check.name.kind == CheckKind::Command)?;
    (report.verdict == Verdict::Crashed).then_some(&check.name)
}

/// Returns the lines that explain a stuck run.
pub(crate) fn waits(report: &RunReport, message: &str) -> Vec<String> {
    match report.cause() {
        Some(_) => message.split(CLAUSE_SEPARATOR).map(simplify).collect(),
        None => stored::stuck::waits(message),
    }
}

/// Describes when a stuck run timed out. Returns `None` if it ended for another reason.
pub(crate) fn timed_out(report: &RunReport) -> Option<String> {
    let stuck = report.violation.as_ref();
    let stuck = stuck.filter(|_| cause(report).presentation().timed_out)?;
    let healed = report
        .timeline
        .iter()
        .find(|line| line.topic == Topic::Phase && line.event() == TimelineEvent::FaultsEnded)?;
    let at = Time::from_ms(stuck.at_ms);
    let timeout_s = at.since(healed.at) / 1_000_000;
    Some(format!("at {at}, {timeout_s} s after the last fault"))
}

/// Formats a violation's message when the run's report is not available. It accepts the wording of
/// every release.
pub(crate) fn format_message(message: &str) -> String {
    stored::summary(message).unwrap_or_else(|| simplify(message))
}

/// Describes a violation in one line.
pub fn in_words(violation: &Violation) -> String {
    let message = &violation.message;
    match violation.check.kind == CheckKind::Liveness && stored::stuck::has_stored_wording(message)
    {
        true => stored::stuck::waits(message).join(CLAUSE_SEPARATOR),
        false => format_message(message),
    }
}

/// Describes in one line why a run did not meet its expectations.
pub fn reason(report: &RunReport) -> String {
    match &report.violation {
        Some(violation) if report.verdict == Verdict::Stuck => {
            let cause = cause(report);
            let waiting = cause.presentation().waiting;
            let Some(first) = waiting
                .first()
                .filter(|_| cause.code != Code::WaitsForOwnNode)
            else {
                return waits(report, &violation.message).swap_remove(0);
            };
            let others = match waiting.len() - 1 {
                0 => String::new(),
                1 => "; 1 other client is waiting".to_string(),
                more => format!("; {more} other clients are waiting"),
            };
            format!("{} {}{others}", first.who, first.what)
        }
        Some(violation) => {
            let check = failed_check_command(report).unwrap_or(&violation.check);
            format!("{check}: {}", sentence(report, violation))
        }
        None => report.unmet.join("; "),
    }
}

#[cfg(test)]
mod stored_tests;

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_types::run::TimelineEntry;

    /// The summary must fit on one line, because `zabsim run` prints one line per seed.
    #[test]
    fn a_stuck_run_is_summarized_in_one_line() {
        let mut report = crate::text::tests::report();
        crate::text::tests::load_with_verdict(&mut report, Verdict::Stuck, false);
        let violation = report.violation.as_mut().expect("a violation");
        violation.message = "c5 has not come to its end since the world healed at 20.000s: it has waited to hold /l since 8.547s; \
                             c1 has had it since 7.295s; it is connected to s3; c6 has not come to its end since the world healed at 20.000s: \
                             its program waits; the servers: s1 waits for nothing: it serves (apply queue 0)"
            .to_string();
        stored::upgrade(&mut report);
        let output = reason(&report);
        assert!(
            output.starts_with("c5 has waited to hold /l since 8.547s"),
            "{output}"
        );
        let violation = report.violation.as_mut().expect("a violation");
        violation.message =
            "no leader is established (2 of 3: s1 s2); s1 waits for votes; s3 is down".to_string();
        stored::upgrade(&mut report);
        assert_eq!(reason(&report), "no leader is established (2 of 3: s1 s2)");
    }

    #[test]
    fn a_stuck_run_reports_its_timeout() {
        let mut report = crate::text::tests::report();
        crate::text::tests::load_with_verdict(&mut report, Verdict::Stuck, false);
        report.timeline = vec![TimelineEntry::new(
            Time::from_ms(20_000),
            String::new(),
            Topic::Phase,
            &TimelineEvent::FaultsEnded,
        )];
        report.violation = Some(Violation {
            check: "liveness".into(),
            at_ms: 65_000,
            message: "c5 has not come to its end since the world healed at 20.000s".to_string(),
        });
        stored::upgrade(&mut report);
        assert_eq!(
            timed_out(&report).as_deref(),
            Some("at 65.000s, 45 s after the last fault")
        );
        // A livelock is not a timeout.
        let endless = "time stands still: 1000000 events at 65.000s".to_string();
        report.violation.as_mut().expect("a violation").message = endless;
        stored::upgrade(&mut report);
        assert_eq!(timed_out(&report), None);
    }
}
