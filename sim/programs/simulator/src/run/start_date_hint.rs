//! Warns if a certificate was rejected because the run's wall clock is before its validity period.
//!
//! The warning is added after the run, so it does not affect the trace hash.

use regex::bytes::Regex;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use zabsim_engine::internal::environment::external::{ExternalInput, ProgramEvent, RecordedInputs};
use zabsim_engine::internal::environment::host_event::HostEvent;
use zabsim_engine::internal::spec::Date;
use zabsim_types::Time;
use zabsim_types::internal::run::{RunReport, TimelineEntry, Topic};
use zabsim_types::timeline::TimelineEvent;

/// Matches the errors of OpenSSL, GnuTLS, Go, Java, Node.js and rustls.
static NOT_YET_VALID: LazyLock<Regex> = LazyLock::new(|| {
    let pattern = "(?i-u)cert.*not.?(yet.?(valid|activated)|valid.?yet)\
        |CertPathValidatorException: validity check failed";
    Regex::new(pattern).expect("the pattern is valid")
});

/// Adds the warning to `report` if a program or a server reported such a certificate.
pub(super) fn add_to_report(
    report: &mut RunReport,
    start: Date,
    inputs: Option<&RecordedInputs>,
    server_logs: &BTreeMap<String, Vec<u8>>,
) {
    let inputs = inputs.iter().flat_map(|recorded| &recorded.inputs);
    let lines = inputs.filter_map(|(_, input)| match input {
        ExternalInput::Program(
            _,
            ProgramEvent::Prints(line)
            | ProgramEvent::PrintsError(line)
            | ProgramEvent::Host(HostEvent::Warning(line)),
        ) => Some(line.as_bytes()),
        _ => None,
    });
    let mut texts = lines.chain(server_logs.values().map(Vec::as_slice));
    if texts.any(|text| NOT_YET_VALID.is_match(text)) {
        let summary = format!(
            "a certificate is not valid on the simulated wall clock, which starts at {start}; set \
             `start_date` in the scenario to a date on which it is valid"
        );
        let at = report.timeline.last().map_or(Time::ZERO, |entry| entry.at);
        let warning = TimelineEvent::Warning { summary };
        report.timeline.push(TimelineEntry::new(
            at,
            "zabsim".to_string(),
            Topic::Process,
            &warning,
        ));
    }
}
