//! Parses the messages of runs stored by earlier releases, which did not record a typed `Cause`.
//! The wording here is frozen and does not change with current messages.

mod mentions;
pub(crate) mod stuck;
mod summary;

pub(crate) use summary::summary;

use mentions::mentions;
use zabsim_types::cause::Cause;
use zabsim_types::internal::facts::{ClaimName, Facts, Subject, Untyped, lacks_facts};
use zabsim_types::internal::run::{RunReport, Verdict};
use zabsim_types::text::quoted;
use zabsim_types::timeline::{HoldKind, TimelineEvent};

/// The phrase by which earlier releases reported processed queue elements in the detail of the
/// `at-least-once` check.
pub(crate) const PROCESSED: &str = " worked on";

/// Derives the typed data that a report lacks if an earlier release stored it, or if it was
/// converted from the released type. Call it once, when the report is loaded.
pub fn upgrade(report: &mut RunReport) {
    if report.cause().is_some_and(|cause| lacks_facts(&cause)) {
        let facts = facts(report);
        for check in &mut report.checks {
            check.cause = check.cause.take().map(|cause| cause.about(&facts));
        }
    }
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
pub(crate) fn cause(report: &RunReport) -> Cause {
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
