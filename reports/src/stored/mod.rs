//! Parses the messages of runs stored by earlier releases, which did not record a typed `Cause`.
//! The wording here is frozen and does not change with current messages.

pub(crate) mod stuck;
mod summary;

pub(crate) use summary::summary;

use zabsim_types::cause::Cause;
use zabsim_types::internal::run::{RunReport, Verdict};

/// The phrase by which earlier releases reported processed queue elements in the detail of the
/// `at-least-once` check.
pub(crate) const PROCESSED: &str = " worked on";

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
    Cause::new(code).with_presentation(|shown| {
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
