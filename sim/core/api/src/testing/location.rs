//! Finds the line of a test's own code at which it failed, for `zabsim explain` and the report.

use std::path::Path;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::run::overlaps::holder_at_fault;
use zabsim_guarantees::holders::terms;
use zabsim_types::HistoryKind;
use zabsim_types::behavior::Location;
use zabsim_types::facts::facts_of;
use zabsim_types::stack::{Frame, Stack};

/// Returns the line of a panic or an error, or the claim of the holder at fault.
pub(super) fn of(outcome: &RunOutcome) -> Option<Location> {
    let (step, mut frame) = of_claim(outcome).or_else(|| of_error(outcome))?;
    // The compiler names a file relative to the workspace, and a test runs in its package.
    let package = std::env::current_dir().ok()?;
    let mut files = package
        .ancestors()
        .map(|directory| directory.join(&frame.file));
    let is_source = Path::new(&frame.file)
        .extension()
        .is_some_and(|extension| extension == "rs");
    if let Some(text) =
        files.find_map(|file| is_source.then(|| std::fs::read_to_string(file).ok())?)
    {
        frame.set_source(&outcome.redaction.redactor.source(&text));
    }
    let stack = Stack {
        error: None,
        frames: vec![frame],
    };
    Some(Location {
        step,
        stacks: vec![stack],
        interrupted: None,
    })
}

fn frame_at(file: &str, line: u32) -> Frame {
    Frame {
        file: file.into(),
        line,
        ..Frame::default()
    }
}

fn of_claim(outcome: &RunOutcome) -> Option<(String, Frame)> {
    let (violation, cause) = (outcome.report.violation.as_ref()?, outcome.report.cause()?);
    let facts = facts_of(&cause);
    let (what, who) = match holder_at_fault(outcome).map(|(event, _)| &event.kind) {
        Some(HistoryKind::Claim(claim)) => (&*claim.what, &*claim.who),
        _ => (&**facts.claims.first()?, &**facts.hosts.first()?),
    };
    let mut own = terms(&outcome.history, what).into_iter();
    let term = own.rfind(|term| term.who == who && term.from.as_ms() <= violation.at_ms)?;
    let mut places = outcome.test.claim_places.iter();
    let (_, _, place) = places.rfind(|(at, name, _)| *at <= term.from && **name == *what)?;
    let step = format!("{who} claimed {what} at {}", term.from);
    Some((step, frame_at(place.file(), place.line())))
}

/// The field `error` of a panic or a returned error ends with `(FILE:LINE)`.
fn of_error(outcome: &RunOutcome) -> Option<(String, Frame)> {
    let cause = outcome.report.cause()?;
    let (_, place) = cause
        .fields
        .get("error")?
        .strip_suffix(')')?
        .rsplit_once(" (")?;
    let (file, line) = place.rsplit_once(':')?;
    Some((
        "the test failed here".into(),
        frame_at(file, line.parse().ok()?),
    ))
}
