//! Opens saved runs. The first releases did not record a typed `Cause`, so their messages are parsed.
//! The wording here is frozen and does not change with current messages.

mod mentions;
pub mod stuck;
mod summary;

pub use summary::summary;

use crate::read_bounded;
use mentions::mentions;
use std::path::Path;
use zabsim_histories::intake::json;
use zabsim_types::cause::{Cause, Code};
use zabsim_types::facts::{ClaimName, Facts, Subject, Untyped, lacks_facts};
use zabsim_types::run::RUN_SCHEMA;
use zabsim_types::run::{AboutParts, RunReport, Verdict};
use zabsim_types::text::quoted;
use zabsim_types::timeline::{HoldKind, TimelineEvent};
use zabsim_types::{Error, error, phrases};

/// The phrase by which earlier releases reported processed queue elements in the detail of the
/// `at-least-once` check.
const PROCESSED: &str = " worked on";

/// The maximum size of a `run.json` that is written or read. A busy ten-minute run has about 7 MB.
pub const RUN_BYTES_MAX: u64 = 256 << 20;

/// Reads the `run.json` of any release.
pub fn read(file: &Path) -> Result<RunReport, Error> {
    let name = file.display();
    let text =
        read_bounded(file, RUN_BYTES_MAX, "saved run").map_err(|reason| reason.within(&name))?;
    let value = json::document(&text).map_err(|error| {
        let cut = if error.is_eof() {
            " (the file seems truncated)"
        } else {
            ""
        };
        format!("{name}:{}: not a saved run{cut}: {error}", error.line())
    })?;
    match value.get("schema").and_then(serde_json::Value::as_u64) {
        Some(schema) if schema == u64::from(RUN_SCHEMA) => {}
        Some(schema) => {
            return Err(error!(
                "{name}: saved with schema {schema}; this build reads schema {RUN_SCHEMA}"
            )
            .hint("open it with the version of zabsim that saved it"));
        }
        None => return Err(error!("{name}: not a saved run: it has no `schema`")),
    }
    let mut report = serde_json::from_value(value)
        .map_err(|error| error!("{name}: not a saved run: {error}"))?;
    upgrade(&mut report);
    Ok(report)
}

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
        Code::Vacant
    } else if message.starts_with("the test panicked: ") {
        Code::TestPanicked
    } else if stuck::self_deadlock(message).is_some() {
        Code::WaitsForOwnNode
    } else {
        Code::Unknown
    };
    let mut cause = Cause::new(code).about(facts(report));
    if let Some(violation) = report
        .violation
        .as_ref()
        .filter(|found| found.check == "program")
    {
        let name = violation.message.split(' ').next().unwrap_or_default();
        cause.process = Some(name.into());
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
