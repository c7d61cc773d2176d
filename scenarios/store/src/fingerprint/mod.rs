//! Recomputes the fingerprints of failures that earlier releases stored, some without codes. A
//! fingerprint identifies a failure independently of the seed. A recomputed one equals the
//! fingerprint that this build gives the same failure.
//!
//! This is the only place where the message of a violation is parsed for a fingerprint. The
//! patterns in `messages.tsv` describe stored data and are independent of the current wording.

use crate::header::{CAUSE_REMARK, remark, remarks};
use regex::Regex;
use std::sync::{LazyLock, OnceLock};
use zabsim_types::cause::{Cause, Code, Diagnosis, LastOutput, without_copy_number};
use zabsim_types::fingerprint::{EnsemblePhase, Fingerprint};
use zabsim_types::run::{RunReport, Topic};
use zabsim_types::symptom::has_same_first_failure;
use zabsim_types::{Time, normalized};

/// The name of the check that reports a failed program. The fingerprint of such a failure depends
/// on the program's output as well as on the message.
pub const PROGRAM: &str = "program";

/// A line of `messages.tsv`, which recognizes one kind of stored violation message.
struct Pattern {
    /// The name of the check that reported the message.
    check: &'static str,
    /// The code that this build gives such a violation.
    code: &'static str,
    /// The regular expression that matches the message. Its named groups give the cause's fields. A
    /// group named `name__value` sets the field `name` to the constant `value`.
    source: &'static str,
    /// The compiled form of `source`, created on first use.
    compiled: OnceLock<Regex>,
}

static PATTERNS: LazyLock<Vec<Pattern>> = LazyLock::new(|| {
    let lines = include_str!("messages.tsv").lines();
    let pattern = |line: &'static str| {
        let (check, rest) = line.split_once('\t')?;
        let (code, source) = rest.split_once('\t')?;
        let compiled = OnceLock::new();
        Some(Pattern {
            check,
            code,
            source,
            compiled,
        })
    };
    lines.filter_map(pattern).collect()
});

impl Pattern {
    fn regex(&self) -> &Regex {
        let compile = || Regex::new(&format!("(?s)^(?:{})$", self.source));
        (self.compiled).get_or_init(|| compile().expect("a test compiles every pattern"))
    }

    /// Extracts the cause from `message`, or returns `None` if the pattern does not match.
    fn read(&self, message: &str) -> Option<Cause> {
        let groups = self.regex().captures(message)?;
        let mut found = Diagnosis::new(self.code.into(), String::new());
        for group in self.regex().capture_names().flatten() {
            let Some(text) = groups.name(group).map(|text| text.as_str()) else {
                continue;
            };
            let group = group.replace('_', "-");
            found = match (group.split_once("--"), &*group) {
                (Some((name, value)), _) => found.with(name, value),
                (_, "error") => found.with_error(text),
                // Stored messages escape quoted names as JSON does.
                (_, "claim") => found.with("claim", serde_json::from_str::<String>(text).ok()?),
                (_, name @ ("program" | "client" | "first" | "second")) => {
                    found.with(name, without_copy_number(text))
                }
                (_, name) => found.with(name, text),
            };
        }
        Some(found.cause)
    }
}

/// Recovers the code and fields of a violation of `check` from its stored message. Returns `None`
/// if the message is not recognized.
pub fn cause(check: &str, message: &str) -> Option<Cause> {
    let mut patterns = PATTERNS.iter().filter(|pattern| pattern.check == check);
    patterns.find_map(|pattern| pattern.read(message))
}

/// The current fingerprint of a failure in an old journal or summary. Returns `None` if the message
/// is not enough to compute it.
pub fn fingerprint_of_message(
    check: &str,
    message: &str,
    phase: EnsemblePhase,
) -> Option<Fingerprint> {
    let cause = cause(check, message).filter(|_| check != PROGRAM)?;
    Some(Fingerprint::of_cause(check, &cause, phase))
}

/// The current fingerprint of a stored cause, or `None` if `shape` is not one. An error that an
/// earlier release selected from a program's output may still differ from today's.
pub fn fingerprint_of_shape(
    check: &str,
    (shape, message): (&str, &str),
    phase: EnsemblePhase,
) -> Option<Fingerprint> {
    let mut cause = Cause::parse(shape)?;
    if cause.code == Code::ForbiddenLine
        && !cause.fields.contains_key("line")
        && let Some((_, rest)) = message.split_once(" printed ")
        && let Some((line, _)) = rest.rsplit_once(", which matches ")
    {
        cause = cause.with("line", normalized(line));
    }
    if check == PROGRAM {
        cause = with_current_error(cause);
    }
    Some(Fingerprint::of_cause(check, &cause, phase))
}

/// Normalizes the error of a failed program as this release does.
pub fn with_current_error(mut cause: Cause) -> Cause {
    if has_program_error(PROGRAM, &cause)
        && let Some(error) = cause.fields.get_mut("error")
    {
        *error = normalized(error);
    }
    cause
}

fn has_program_error(check: &str, cause: &Cause) -> bool {
    check == PROGRAM && [Code::Exited, Code::Killed, Code::Restarted].contains(&cause.code)
}

/// The current fingerprint of a saved run of any version. Returns `None` if the run did not fail,
/// or if its report is not enough to compute the fingerprint.
pub fn fingerprint_of_report(report: &RunReport) -> Option<Fingerprint> {
    let stored = report.fingerprint()?;
    let violation = report.violation.as_ref()?;
    if let Some(mut cause) = report.cause() {
        // Releases that recorded no `reason` selected a program's error by other rules.
        if has_program_error(&stored.check, &cause) && cause.reason.is_none() {
            let error = cause
                .process
                .as_ref()
                .and_then(|name| program_error(report, name, violation.at_ms));
            cause.fields.extend(error.map(|it| ("error".into(), it)));
        } else if cause.code != Code::ForbiddenLine {
            return Some(stored);
        }
        return fingerprint_of_shape(
            &stored.check,
            (&cause.shape(), &violation.message),
            stored.phase,
        );
    }
    let mut cause = cause(&violation.check, &violation.message)?;
    if violation.check == PROGRAM {
        let (name, _) = violation.message.split_once(' ')?;
        cause = cause.with("error", program_error(report, name, violation.at_ms)?);
    }
    Some(Fingerprint::of_cause(&stored.check, &cause, stored.phase))
}

/// Whether a run of this build fails in the same way as a saved run. If the saved run's fingerprint
/// cannot be recomputed, only the checks are compared.
pub fn has_same_failure(saved: &RunReport, now: &RunReport) -> bool {
    let now = now.fingerprint();
    match fingerprint_of_report(saved) {
        Some(saved) => now.is_some_and(|now| now.is_same(&saved)),
        None => saved.fingerprint().map(|saved| saved.check) == now.map(|now| now.check),
    }
}

/// Whether `scenario` is the text of an old shrunk scenario whose header comments describe the
/// failure with this fingerprint.
///
/// The header comments abbreviate the violation's message. If that message is not recognized, only
/// the names of the checks are compared.
pub fn legacy_header_describes(scenario: &str, fingerprint: &Fingerprint) -> bool {
    static OLD_HEADER: LazyLock<Regex> = LazyLock::new(|| {
        let pattern = concat!(
            r"^# Shows (?:a violation of |a run that told nothing of itself \()([a-z-]+)",
            r"[^:]*: (.*)\.$"
        );
        Regex::new(pattern).expect("a valid pattern")
    });
    let code = Cause::parse(&fingerprint.shape).map(|cause| cause.code);
    if let Some(shape) = remark(scenario, CAUSE_REMARK) {
        // Earlier releases included the phase, and selected a program's error by other rules.
        let old = Cause::parse(shape).filter(|cause| {
            has_program_error(&fingerprint.check, cause) || cause.code == Code::ForbiddenLine
        });
        let labeled = Fingerprint {
            shape: shape.into(),
            ..fingerprint.clone()
        };
        return fingerprint.ignores_phase()
            && (has_same_first_failure(&labeled, fingerprint) || old.map(|it| it.code) == code);
    }
    let Some(shows) = remarks(scenario).find_map(|line| OLD_HEADER.captures(line)) else {
        return false;
    };
    shows[1] == fingerprint.check
        && cause(&shows[1], &shows[2]).is_none_or(|old| Some(old.code) == code)
}

/// Recovers from the timeline the error that the program `name` printed before it failed at
/// `at_ms`. Returns `None` if the timeline lacks the program's exit or has truncated the error.
fn program_error(report: &RunReport, name: &str, at_ms: u64) -> Option<String> {
    let mut output = LastOutput::default();
    let mut end: Option<Time> = None;
    for line in report.timeline.iter().filter(|line| line.who == name) {
        match line.topic {
            Topic::Output => output.stdout(line.at, line.text().strip_prefix("prints: ")?),
            Topic::ErrorOutput => output.stderr(line.at, line.text().strip_prefix("stderr: ")?),
            Topic::Process if line.text() == "starts" => output = LastOutput::default(),
            Topic::Process if line.at.as_ms() == at_ms => {
                end = Some(line.at);
                break;
            }
            _ => {}
        }
    }
    Some(output.error(end?)).filter(|error| !error.contains('…'))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_pattern_compiles() {
        let lines = include_str!("messages.tsv").lines();
        assert_eq!(
            PATTERNS.len(),
            lines.filter(|line| !line.starts_with('#')).count()
        );
        for pattern in &*PATTERNS {
            pattern.regex();
        }
    }

    /// Each line of `samples.tsv` has a check, the cause that the check reports now, and a message
    /// in the stored wording.
    #[test]
    fn stored_messages_map_to_the_causes_that_checks_report() {
        let is_wrong = |line: &&str| {
            let [check, shape, message] = line.split('\t').collect::<Vec<_>>()[..] else {
                return true;
            };
            cause(check, message).is_none_or(|cause| cause.shape() != shape)
        };
        let wrong: Vec<&str> = include_str!("samples.tsv")
            .lines()
            .filter(is_wrong)
            .collect();
        assert!(wrong.is_empty(), "{}", wrong.join("\n"));
    }

    #[test]
    fn a_message_that_lacks_a_field_or_is_unknown_has_no_fingerprint() {
        let of = |check, message| fingerprint_of_message(check, message, EnsemblePhase::Broadcast);
        assert_eq!(of(PROGRAM, "app has failed, with exit code 1"), None);
        assert_eq!(of("one-holder", "something else"), None);
        assert!(of("watchdog", "no end after 60s by the wall clock").is_some());
    }
}
