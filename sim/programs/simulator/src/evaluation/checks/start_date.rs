//! Warns if a certificate was rejected because the run's wall clock is before its validity period.
//!
//! The warning is added after the run, so it does not affect the trace hash.

use crate::evaluation::check::{Check, Results, Run, Warning};
use regex::bytes::Regex;
use std::sync::LazyLock;
use zabsim_engine::environment::external::ProgramEvent;
use zabsim_engine::environment::host_event::HostEvent;
use zabsim_engine::spec::Date;
use zabsim_engine::spec::WarningKind;
use zabsim_types::Time;

/// Matches the errors of OpenSSL, GnuTLS, Go, Java, Node.js and rustls.
static NOT_YET_VALID: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = "(?i-u)cert.*not.?(yet.?(valid|activated)|valid.?yet)\
        |CertPathValidatorException: validity check failed";
    Regex::new(pattern).expect("the pattern is valid")
});

pub(super) const CHECK: Check = Check {
    properties: &[],
    run,
};

fn run(run: &Run<'_>) -> Results {
    let lines = run.events().filter_map(|recorded| match recorded.event {
        ProgramEvent::Host(HostEvent::Warning(line)) => Some(&**line),
        _ => recorded.line(),
    });
    let logs = run.outcome.server_logs.values().map(Vec::as_slice);
    let mut results = Results::default();
    if (lines.map(str::as_bytes).chain(logs)).any(|text| NOT_YET_VALID.is_match(text)) {
        let start = run.required.plan.and_then(|plan| plan.start_date);
        let summary = format!(
            "a certificate is not valid on the simulated wall clock, which starts at {}; set \
             `start_date` in the scenario to a date on which it is valid",
            start.unwrap_or(Date::DEFAULT)
        );
        let last = run.outcome.report.timeline.last();
        let at = last.map_or(Time::ZERO, |entry| entry.at);
        results.warnings.push(Warning::new(
            WarningKind::Explanation,
            at,
            "zabsim",
            summary,
        ));
    }
    results
}
