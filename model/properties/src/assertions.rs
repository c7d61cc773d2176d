//! Reads and checks the JSON lines that the Antithesis SDKs write to their local output file.
//!
//! An SDK may declare its assertions at startup (`hit` is false). It then reports at least the
//! first pass and the first failure of each one in each process.

use crate::evaluation::{Evaluation, excerpt};
use crate::observed::Observed;
use serde::Deserialize;
use serde_json::Value;
use std::collections::BTreeMap;
use zabsim_types::cause::Diagnosis;
use zabsim_types::diagnosis;
use zabsim_types::text::short;

/// Maximum number of distinct assertions in a run.
const ASSERTIONS_MAX: usize = 5_000;

/// Maximum number of characters of an assertion's details or location in a message.
const DETAILS_MAX: usize = 500;

/// The Go SDK's assertion about its own build. Only the Antithesis platform needs cgo.
const GO_BUILD_CHECK: &str = "Go application under test compiled with CGO enabled";

/// A line of output. Version records, guidance and custom events have neither field.
#[derive(Deserialize)]
struct Record {
    antithesis_assert: Option<Assertion>,
    antithesis_setup: Option<Setup>,
}

#[derive(Deserialize)]
struct Setup {
    status: String,
}

#[derive(Deserialize)]
struct Assertion {
    assert_type: AssertType,
    message: String,
    hit: bool,
    must_hit: bool,
    condition: bool,
}

#[derive(Deserialize)]
#[serde(rename_all = "lowercase")]
enum AssertType {
    Always,
    Sometimes,
    Reachability,
}

fn parse(line: &str) -> serde_json::Result<Record> {
    let line = line.trim_start_matches('\u{feff}');
    serde_json::from_str(line).or_else(|error| {
        // Python writes non-finite numbers in details as bare words, which JSON does not allow.
        let finite = line.replace("NaN", "0").replace("Infinity", "0");
        serde_json::from_str(&finite).map_err(|_| error)
    })
}

/// Whether `line` is the result of an SDK's `setup_complete`.
pub fn is_setup_complete(line: &str) -> bool {
    let setup = parse(line).ok().and_then(|record| record.antithesis_setup);
    setup.is_some_and(|setup| setup.status == "complete")
}

/// Checks all assertions. Also returns the coverage marks with their numbers of hits, which
/// include zero.
pub fn check(run: &Observed<'_>) -> (Evaluation, BTreeMap<String, u64>) {
    let (mut marks, mut failed) = (BTreeMap::new(), BTreeMap::new());
    let (mut examined, mut invalid) = (0, None);
    for line in run
        .assertions
        .iter()
        .filter(|line| !line.text.trim().is_empty())
    {
        let who = &run.author(line).name;
        let assertion = match parse(&line.text).map(|record| record.antithesis_assert) {
            Ok(Some(assertion)) if assertion.message != GO_BUILD_CHECK => assertion,
            Ok(_) => continue,
            Err(error) => {
                let (text, error) = (excerpt(&line.text), short(error.to_string(), DETAILS_MAX));
                let found = diagnosis!(
                    "unreadable",
                    "{who} wrote the invalid SDK record {text}: {error}"
                );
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
        let name = format!("{kind} {}", excerpt(&assertion.message));
        if assertion.hit && is_violated {
            failed
                .entry(name.clone())
                .or_insert_with(|| (line.at, failure(who, &name, &line.text)));
        }
        if assertion.must_hit {
            *marks.entry(name).or_default() += u64::from(assertion.hit && is_covered);
        }
        if marks.len().max(failed.len()) > ASSERTIONS_MAX {
            let found = diagnosis!(
                "too-many-assertions",
                "{who} exceeds the limit of {ASSERTIONS_MAX} distinct assertions; move varying \
                 values from messages to details"
            );
            invalid = Some((line.at, found));
            marks.clear();
            break;
        }
    }
    let evaluation = Evaluation::new(examined, "assertion results that SDKs reported");
    (
        evaluation.failing(failed.into_values().chain(invalid)),
        marks,
    )
}

/// Describes a failed assertion. The fingerprint omits its location, which changes with the code.
fn failure(who: &str, name: &str, line: &str) -> Diagnosis {
    let record: Value = serde_json::from_str(line).unwrap_or_default();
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
    Diagnosis::new("assertion-failed", message).with("assertion", name.replace('"', ""))
}
