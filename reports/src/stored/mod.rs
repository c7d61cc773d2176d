//! Parses the messages of runs stored by earlier releases, which did not record a typed `Cause`.
//! The wording here is frozen and does not change with current messages.

mod mentions;
pub(crate) mod stuck;
mod summary;

pub(crate) use summary::summary;

use mentions::mentions;
use zabsim_types::cause::Cause;
use zabsim_types::facts::{ClaimName, Facts, Subject, Untyped, lacks_facts};
use zabsim_types::phrases;
use zabsim_types::run::{AboutParts, RunReport, Verdict};
use zabsim_types::text::quoted;
use zabsim_types::timeline::{HoldKind, TimelineEvent};

/// The phrase by which earlier releases reported processed queue elements in the detail of the
/// `at-least-once` check.
const PROCESSED: &str = " worked on";

/// Derives the typed data that a report lacks if an earlier release stored it. Call it once,
/// when the report is loaded.
pub fn upgrade(report: &mut RunReport) {
    match report.cause() {
        Some(cause) if lacks_facts(&cause) => {
            let facts = facts(report);
            for check in &mut report.checks {
                check.cause = check.cause.take().map(|cause| cause.about(&facts));
            }
        }
        Some(_) => {}
        None => report.inferred_cause = Some(cause(report)),
    }
    if report.about_parts.is_none() {
        report.about_parts = about_parts(report);
    }
    if report.noteworthy_checks.is_empty() {
        let queues = report.checks.iter().filter(|check| {
            let counts = |phrase: &&str| check.detail.contains(phrase);
            check.name == "at-least-once" && [PROCESSED, phrases::PROCESSED].iter().any(counts)
        });
        report.noteworthy_checks = queues.map(|check| check.name.clone()).collect();
    }
}

/// Splits `report.about` into the scenario's description and the injected bugs appended to it.
fn about_parts(report: &RunReport) -> Option<AboutParts> {
    let first = report.injected_bugs.first()?;
    // Runs saved by the first release have "Planted" instead of "Injected".
    let (marker, begin) = [" Injected: ", " Planted: "]
        .into_iter()
        .find_map(|marker| Some((marker, report.about.find(&format!("{marker}{first}, "))?)))?;
    let (scenario, bugs) = report.about.split_at(begin);
    let bugs = bugs.split(marker).skip(1);
    Some(AboutParts {
        scenario: scenario.to_owned(),
        bugs: bugs
            .map(|bug| bug.trim_end_matches('.').to_owned())
            .collect(),
    })
}

/// The paths, claims and zxids in the message of a stored run's violation.
fn facts(report: &RunReport) -> Facts {
    let message = report.violation.as_ref().map_or("", |found| &found.message);
    let mut facts = Facts::of(Untyped(message));
    // The text alone does not show where a name with spaces ends, so try the timeline's names.
    for entry in &report.timeline {
        let mut paths = match entry.event() {
            TimelineEvent::Held {
                kind: HoldKind::Claim,
                object,
                ..
            } => {
                if message.contains(&quoted(&object)) {
                    ClaimName(&object).add_to(&mut facts);
                }
                continue;
            }
            TimelineEvent::Held { object, .. } => vec![object],
            TimelineEvent::Operation { paths, .. } => paths,
            _ => continue,
        };
        paths.retain(|path| mentions(message, path));
        paths.add_to(&mut facts);
    }
    facts
}

/// Infers the cause of a stored run's violation from its message. Fills in only the parts that
/// reports use.
fn cause(report: &RunReport) -> Cause {
    let message = report.violation.as_ref().map_or("", |found| &found.message);
    let code = if message.starts_with("nobody holds ") {
        "vacant"
    } else if message.starts_with("the test panicked: ") {
        "test-panicked"
    } else if stuck::self_deadlock(message).is_some() {
        "waits-for-own-node"
    } else {
        "unknown"
    };
    let mut cause = Cause::new(code).about(facts(report));
    if let Some(violation) = report
        .violation
        .as_ref()
        .filter(|found| found.check == "program")
    {
        let name = violation.message.split(' ').next().unwrap_or_default();
        cause.context.insert("process".into(), name.into());
    }
    cause.with_presentation(|shown| {
        shown.summary = summary(message);
        let unmet = report.unmet.first();
        shown.unexpected = report.verdict != Verdict::Pass
            && unmet.is_some_and(|unmet| unmet.starts_with("the verdict is "));
        if report.verdict == Verdict::Stuck {
            shown.waiting = stuck::clients(message);
            shown.timed_out = stuck::is_timeout(message);
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tests::report;
    use zabsim_types::run::{TimelineEntry, Topic};
    use zabsim_types::timeline::HoldEnd;
    use zabsim_types::{Time, Zxid};

    /// A run whose violation names a zxid, a lock and a claim, but not the lock `/l-1`.
    fn report_with_names() -> RunReport {
        let mut report = report();
        let violation = report.violation.as_mut().expect("a violation");
        violation.message = "⟨1,7⟩ deleted /l-10/n while c1 held \"the cache\"".into();
        for (kind, object) in [(HoldKind::Lock, "/l-1"), (HoldKind::Claim, "the cache")] {
            let (object, end) = (object.into(), HoldEnd::EndOfRun);
            let event = TimelineEvent::Held { kind, object, end };
            report.timeline.push(TimelineEntry::new(
                Time::ZERO,
                "c1".into(),
                Topic::Turn,
                &event,
            ));
        }
        report
    }

    #[test]
    fn a_stored_run_gets_the_facts_of_its_message_and_keeps_its_fingerprint() {
        let mut with_code = report_with_names();
        with_code.set_cause(Cause::parse("[lost]").expect("a cause"));
        for mut report in [report_with_names(), with_code] {
            let fingerprint = report.fingerprint();
            upgrade(&mut report);
            assert_eq!(
                crate::violation::facts(&report),
                Facts::of((Zxid::new(1, 7), "/l-10/n", ClaimName("the cache")))
            );
            assert_eq!(report.fingerprint(), fingerprint);
        }
    }

    #[test]
    fn the_message_of_a_current_run_is_not_read() {
        let mut report = report_with_names();
        report.set_cause(Cause::new("lost"));
        let before = report.clone();
        upgrade(&mut report);
        assert_eq!(report, before);
        assert_eq!(crate::violation::facts(&report), Facts::default());
    }

    #[test]
    fn injected_bugs_are_split_from_the_description() {
        let mut report = report();
        assert_eq!(about_parts(&report), None);
        report.about += " Planted: fear#3, one. Planted: fear#34, setData accepts any version.";
        report.injected_bugs = vec!["fear#3".to_string(), "fear#34".to_string()];
        let parts = Some(AboutParts {
            scenario: "The leader dies.".into(),
            bugs: vec![
                "fear#3, one".into(),
                "fear#34, setData accepts any version".into(),
            ],
        });
        assert_eq!(about_parts(&report), parts);
        report.about = report.about.replace("Planted", "Injected");
        assert_eq!(about_parts(&report), parts);
    }
}
