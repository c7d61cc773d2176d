//! Shrinks a failure before the test reports it.
//!
//! proptest catches the failure, and calls the test with many smaller inputs. All calls of a test
//! therefore share the time limits, and each first tries the script of the previous one.

use std::cell::Cell;
use std::path::Path;
use std::time::Duration;
use zabsim_driver::Deadline;
use zabsim_driver::cargo::{Code, Limits, MINIMAL_FILE, Record, Run, Script, TestCall, shrink};
use zabsim_driver::outputs::{self, Kind};
use zabsim_types::counted;

/// The maximum number of runs for a test's first failure.
const FIRST_RUNS: u64 = 400;
/// The maximum number of runs for each later failure.
const LATER_RUNS: u64 = 60;
/// The limit on wall-clock time.
const TIME: Duration = Duration::from_secs(60);
/// The limit on wall-clock time once a script is short.
const TIME_IF_SHORT: Duration = Duration::from_secs(10);
/// The maximum number of faults in a message.
const PRINTED_FAULTS_MAX: usize = 12;

thread_local! {
    /// The limits and the result of this test's latest shrinking.
    static LATEST: Cell<Option<(Limits, Script)>> = const { Cell::new(None) };
}

/// Shrinks a failed run, unless the `known` script has the same failure. Returns `None` if no check
/// failed. Stops at the `deadline` of a search.
pub(super) fn shrunk(
    test: &TestCall,
    run: &Run,
    known: Option<Script>,
    code: Code<'_>,
    threads: usize,
    deadline: Deadline,
) -> Option<Record> {
    let failure = run.case.failure(&run.outcome)?;
    let within =
        |time: Duration| Deadline::after(Some(deadline.left().map_or(time, |left| left.min(time))));
    let (limits, latest) = LATEST.take().unzip();
    let limits = match limits {
        Some(limits) => Limits {
            runs: LATER_RUNS,
            threads,
            ..limits
        },
        None => Limits {
            runs: FIRST_RUNS,
            threads,
            deadline: within(TIME),
            deadline_if_short: within(TIME_IF_SHORT),
        },
    };
    let reused = known.or(latest).and_then(|script| {
        let case = run.case.with_script(&script).ok()?;
        let found = case.failure(&code(case.variation())(None, false))?;
        found.matches(&failure.fingerprint).then_some((case, found))
    });
    let (case, failure) = reused.unwrap_or_else(|| {
        let listed = run.case.listed(&run.outcome);
        let best = shrink(&listed, &failure, code, limits, &mut |_| true);
        (best.case, best.failure)
    });
    LATEST.set(Some((limits, case.script())));
    Some(Record::new(test, case.script(), Some(&failure)))
}

/// Adds a shrunk record to the `saved` run, and returns the lines for the failure's message.
pub(super) fn report(record: &Record, saved: Option<&Path>) -> String {
    let count = record.script.faults.len();
    let mut text = format!("\nshrunk to {}", counted(count as u64, "fault"));
    if count == 0 {
        text += ", so the failure needs none";
    }
    if count <= PRINTED_FAULTS_MAX {
        // A pasted script cannot select a generated input.
        let advice = match record.test.input {
            None => "; to reproduce, paste this before `.simulate(`, `.check(` or `.run(`",
            Some(_) => "",
        };
        text += &format!("{advice}:\n{}", record.script.to_rust());
    }
    if let Some(saved) = saved {
        if let Err(problem) =
            outputs::write(&saved.join(MINIMAL_FILE), Kind::Shrunk, record.to_string())
        {
            text += &format!("\ncannot save the script: {problem}");
        }
        text += &format!("\nshrink further with: zabsim shrink {}", saved.display());
        text += &format!(
            "\nkeep it as a regression: zabsim adopt {}",
            saved.display()
        );
    }
    text
}
