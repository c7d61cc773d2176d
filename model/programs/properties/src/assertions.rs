//! Reads and checks the JSON lines that the Antithesis SDKs write to their local output file.
//!
//! An SDK may declare its assertions at startup, in records whose `hit` field is false. Each
//! process then reports at least the first pass and the first failure of each assertion.

use crate::evaluation::{EXCERPT_CHARS_MAX, Evaluation, excerpt};
use crate::observed::Observed;
use regex::{Captures, Regex};
use serde::Deserialize;
use serde::de::DeserializeOwned;
use serde_json::Value;
use std::collections::BTreeMap;
use std::sync::LazyLock;
use zabsim_types::cause::{Code, Diagnosis, digest};
use zabsim_types::diagnosis;
use zabsim_types::text::short;

/// Maximum number of distinct assertions in a run.
const ASSERTIONS_MAX: usize = 5_000;

/// Maximum number of characters of an assertion's details or location in a message.
const DETAILS_MAX: usize = 500;

/// The message of an assertion that the Go SDK makes about its own build. It is ignored, because
/// only the Antithesis platform needs cgo.
const GO_BUILD_CHECK: &str = "Go application under test compiled with CGO enabled";

/// One line of SDK output. Both fields are `None` for the records that this check ignores, such as
/// version records and custom events.
#[derive(Deserialize)]
struct Record {
    antithesis_assert: Option<Assertion>,
    antithesis_setup: Option<Setup>,
}

/// The record that an SDK's `setup_complete` writes.
#[derive(Deserialize)]
struct Setup {
    status: String,
}

/// The declaration or one evaluation of an assertion.
#[derive(Deserialize)]
struct Assertion {
    assert_type: AssertType,
    message: String,
    /// Whether the assertion was evaluated, as opposed to only declared.
    hit: bool,
    /// Whether some run should evaluate the assertion. False for `unreachable` and
    /// `always_or_unreachable`.
    must_hit: bool,
    /// The value of the asserted condition. Meaningful only if `hit` is set.
    condition: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum AssertType {
    Always,
    Sometimes,
    Reachability,
}

/// Parses a line of JSON, also accepting the bare `NaN` and `Infinity` that Python writes.
fn parse<T: DeserializeOwned>(line: &str) -> serde_json::Result<T> {
    static STRING_OR_NON_FINITE: LazyLock<Regex> = LazyLock::new(|| {
        Regex::new(r#""(?:[^"\\]|\\.)*"?|(-?Infinity|NaN)"#).expect("the pattern is valid")
    });
    let line = line.trim_start_matches('\u{feff}');
    serde_json::from_str(line).or_else(|_| {
        let quote_number = |token: &Captures<'_>| match token.get(1) {
            Some(number) => format!("\"{}\"", number.as_str()),
            None => token[0].to_string(),
        };
        serde_json::from_str(&STRING_OR_NON_FINITE.replace_all(line, quote_number))
    })
}

/// Builds an assertion's name from its kind and message. A long message is truncated, and a digest
/// then distinguishes messages that have the same beginning.
fn assertion_name(kind: &str, message: &str) -> String {
    let name = format!("{kind} {}", excerpt(message));
    match message.chars().count() > EXCERPT_CHARS_MAX {
        true => format!("{name} #{}", digest([message])),
        false => name,
    }
}

/// Whether `line` is the result of an SDK's `setup_complete`.
pub fn is_setup_complete(line: &str) -> bool {
    let setup = parse::<Record>(line)
        .ok()
        .and_then(|record| record.antithesis_setup);
    setup.is_some_and(|setup| setup.status == "complete")
}

/// Checks all assertions. Also returns the coverage marks: for each assertion that some run should
/// reach, the number of times that this run covered it, which may be zero.
pub fn check(run: &Observed<'_>) -> (Evaluation, BTreeMap<String, u64>) {
    let (mut marks, mut failed) = (BTreeMap::new(), BTreeMap::new());
    let (mut examined, mut invalid) = (0, None);
    let (mut beyond_limit, mut repeats) = (None, Vec::new());
    for line in run
        .assertions
        .iter()
        .filter(|line| !line.text.trim_start_matches('\u{feff}').trim().is_empty())
    {
        let who = &run.author(line).name;
        let assertion = match parse::<Record>(&line.text).map(|record| record.antithesis_assert) {
            Ok(Some(assertion)) if assertion.message != GO_BUILD_CHECK => assertion,
            Ok(_) => continue,
            Err(_) if line.is_cut => continue,
            Err(error) => {
                let (text, error) = (excerpt(&line.text), short(error.to_string(), DETAILS_MAX));
                let found = diagnosis!(
                    Unreadable,
                    "{who} wrote the invalid SDK record {text}: {error}"
                )
                .about_host(who);
                invalid = Some((line.at, found));
                break;
            }
        };
        examined += usize::from(assertion.hit);
        let (kind, is_covered, is_violated) = match assertion.assert_type {
            AssertType::Always => ("always", true, !assertion.condition),
            AssertType::Sometimes => ("sometimes", assertion.condition, false),
            AssertType::Reachability if assertion.must_hit => ("reachable", true, false),
            AssertType::Reachability => ("unreachable", false, true),
        };
        let name = assertion_name(kind, &assertion.message);
        if assertion.hit && is_violated {
            let found = (line.at, describe_failure(who, &name, &line.text));
            match failed.contains_key(&name) {
                true => repeats.push(found),
                false => _ = failed.insert(name.clone(), found),
            }
        }
        if assertion.must_hit {
            *marks.entry(name).or_default() += u64::from(assertion.hit && is_covered);
        }
        if marks.len().max(failed.len()) > ASSERTIONS_MAX {
            let found = diagnosis!(
                TooManyAssertions,
                "{who} exceeds the limit of {ASSERTIONS_MAX} distinct assertions; move varying \
                 values from messages to details"
            )
            .about_host(who);
            beyond_limit = Some((line.at, found));
            marks.clear();
            break;
        }
    }
    let evaluation = Evaluation::new(examined, "assertion results that SDKs reported");
    let evaluation = evaluation
        .failing(failed.into_values().chain(invalid))
        .repeating(repeats);
    match beyond_limit {
        Some((at, found)) => (evaluation.undecided(at, found), marks),
        None => (evaluation, marks),
    }
}

/// Describes a failed assertion. The source location appears only in the message and not in the
/// failure's fingerprint, because the location changes when the program is edited.
fn describe_failure(who: &str, name: &str, line: &str) -> Diagnosis {
    let record: Value = parse(line).unwrap_or_default();
    let assertion = &record["antithesis_assert"];
    let (location, details) = (&assertion["location"], &assertion["details"]);
    let mut message = format!("{who} failed the assertion {name}");
    if let (Some(file), Some(number)) = (location["file"].as_str(), location["begin_line"].as_u64())
        && !file.is_empty()
    {
        message += &format!(
            " at {}:{number}",
            short(file.escape_debug().to_string(), DETAILS_MAX)
        );
    }
    if record.is_null() {
        message += &format!("; record: {}", short(line.to_string(), DETAILS_MAX));
    } else if !details.is_null() {
        message += &format!("; details: {}", short(details.to_string(), DETAILS_MAX));
    }
    Diagnosis::new(Code::AssertionFailed, message)
        .about_host(who)
        .with("assertion", name.replace('"', ""))
}
