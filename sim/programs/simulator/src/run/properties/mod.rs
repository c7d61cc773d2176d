//! Checks the application properties of a finished run, and adds the results to the run's report.
//!
//! A *property* is a requirement that a scenario or a test places on its programs. Each property
//! appears in the report as one named *check*. A *check command* is one kind of property: a program
//! with `kind = "check"`, which runs at the end to verify the final state.
//!
//! This module reads only recorded data, so a replay without the programs gives the same results,
//! unless a property depends on a masked secret.

mod acceptance;
mod masking;
mod observe;

use crate::record::circumstances::RunCircumstances;
use crate::run::machine;
use crate::spec::ProgramKind;
use crate::spec::programs::{ProgramSpec, regex};
use acceptance::remove_accepted;
use std::collections::BTreeMap;
use zabsim_engine::internal::environment::external::RecordedInputs;
use zabsim_engine::internal::record::redaction::Redaction;
use zabsim_engine::internal::run::RunOutcome;
use zabsim_properties::history::Model;
use zabsim_properties::internal::sanitizers;
use zabsim_properties::{Evaluation, Expectation, HistorySpec, assertions, expectations};
use zabsim_types::internal::run::{CheckReport, Reached, RunReport, TimelineEntry, Topic, Verdict};
use zabsim_types::timeline::TimelineEvent;

/// A property that a scenario or a test declares.
enum Property<'a> {
    /// A requirement on a program's output or on ZooKeeper's tree, as (program name, requirement).
    Expectation(&'a str, &'a Expectation),
    /// The operations that programs logged must satisfy a consistency model. The fields are the
    /// model and the names of the programs. Their operations are merged into one history.
    History(&'a HistorySpec, Vec<&'a str>),
    /// The check command with this program name must succeed.
    CheckCommand(&'a str),
    /// The concurrent holders of a claimed resource must stay within the allowed number and modes.
    Holders,
    /// The fencing tokens of a claimed resource must increase from one holder to the next.
    FencingTokens,
}

/// Lists the properties that the programs declare, as (check name, property). A repeated name gets
/// the suffix `:2`, `:3` and so on.
fn declared_properties(programs: &[ProgramSpec]) -> Vec<(String, Property<'_>)> {
    let mut properties = Vec::new();
    let mut histories: Vec<(&HistorySpec, Vec<&str>)> = Vec::new();
    for ProgramSpec { name, host, .. } in programs {
        for expectation in &host.expectations {
            properties.push((
                format!("{}:{name}", expectation.kind()),
                Property::Expectation(name, expectation),
            ));
        }
        if host.kind == Some(ProgramKind::Check) {
            properties.push((format!("check:{name}"), Property::CheckCommand(name)));
        }
        if let Some(spec) = &host.history {
            match histories.iter_mut().find(|(existing, _)| *existing == spec) {
                Some((_, program_names)) => program_names.push(name),
                None => histories.push((spec, vec![name])),
            }
        }
    }
    for (spec, program_names) in histories {
        properties.push((
            format!("history:{}", spec.model),
            Property::History(spec, program_names),
        ));
    }
    let claims = || programs.iter().flat_map(|program| &program.host.claims);
    if claims().any(|claim| claim.allows_overlap()) {
        properties.push(("holders".into(), Property::Holders));
    }
    if claims().any(|claim| claim.fencing) {
        properties.push(("fencing-tokens".into(), Property::FencingTokens));
    }
    let mut name_counts: BTreeMap<String, u32> = BTreeMap::new();
    for (name, _) in &mut properties {
        let number = name_counts.entry(name.clone()).or_default();
        *number += 1;
        if *number > 1 {
            *name += &format!(":{number}");
        }
    }
    properties
}

/// Identifies a declared property's check in run reports. Callers use it to detect a property that
/// passed every run only because there was no data to examine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PropertyCheck {
    name: String,
    /// The likely cause or fix, which is shown if the check examined nothing.
    hint: &'static str,
}

/// Lists the checks of the properties that `programs` declare. The list omits `never_prints`
/// expectations, because a correct program may print nothing and so give them no lines to
/// examine.
pub fn property_checks(programs: &[ProgramSpec]) -> Vec<PropertyCheck> {
    let hint = |property| match property {
        Property::History(..) => "append operations, including reads, to $ZABSIM_HISTORY",
        Property::CheckCommand(_) => "the run ended before the command finished",
        Property::Expectation(_, Expectation::Znode { .. }) => {
            "it needs ZooKeeper servers that use ZAB"
        }
        Property::Expectation(_, Expectation::View { .. }) => {
            "it needs ZooKeeper, and a running copy whose output matches"
        }
        _ => "compare its patterns with the program's output",
    };
    let properties = declared_properties(programs)
        .into_iter()
        .filter(|(_, property)| {
            !matches!(
                property,
                Property::Expectation(_, Expectation::NeverPrints(_))
            )
        });
    properties
        .map(|(name, property)| PropertyCheck {
            name,
            hint: hint(property),
        })
        .collect()
}

impl PropertyCheck {
    /// Returns the name of this check in [`RunReport::checks`].
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the one-line message for a check that examined nothing.
    pub fn complaint(&self) -> String {
        format!("the property {} examined nothing: {}", self.name, self.hint)
    }
}

/// Checks the declared properties of `programs`, and the assertions that they reported through an
/// Antithesis SDK. Appends the results to `outcome.report`, so call it only once for each run.
///
/// # Panics
/// Panics if [`validate_programs`](crate::validate_programs) fails for `programs`.
pub fn check_properties(programs: &[ProgramSpec], outcome: &mut RunOutcome) {
    let circumstances = &RunCircumstances::of_outcome(outcome);
    let Some(inputs) = outcome.inputs.as_ref().filter(|_| !programs.is_empty()) else {
        return;
    };
    let mut found = evaluate_masked(programs, inputs, outcome);
    let report = &mut outcome.report;
    for (name, result) in &mut found.results {
        remove_accepted(name, result, report, circumstances);
    }
    if let Some(entry) = found.warning {
        let at = report.timeline.partition_point(|line| line.at <= entry.at);
        report.timeline.insert(at, entry);
    }
    report.reached.append(&mut found.reached);
    add_results(report, &found.results);
    mark_failed_command(report);
}

/// The results that the properties and assertions add to a report.
struct Findings {
    /// The name and the result of each check.
    results: Vec<(String, Evaluation)>,
    /// The coverage marks of the assertions.
    reached: Vec<Reached>,
    warning: Option<TimelineEntry>,
}

/// Like [`evaluate`], on the programs' real output. The results contain no secrets.
fn evaluate_masked(
    programs: &[ProgramSpec],
    inputs: &RecordedInputs,
    outcome: &RunOutcome,
) -> Findings {
    let (redaction, nothing) = (&outcome.redaction, Redaction::default());
    let evaluate = |restored| evaluate(programs, inputs, outcome, restored);
    let mut found = evaluate(redaction);
    if !redaction.mask().is_empty() {
        let has_failed = found.results.iter().any(|(_, it)| !it.failures.is_empty());
        let masked = (has_failed && redaction.has_originals()).then(|| evaluate(&nothing).results);
        masking::remove_secrets(&mut found.results, masked.as_deref(), redaction.mask());
    }
    found
}

/// Evaluates the properties and assertions on `inputs`, after undoing the masking of `restored`.
fn evaluate(
    programs: &[ProgramSpec],
    inputs: &RecordedInputs,
    outcome: &RunOutcome,
    restored: &Redaction,
) -> Findings {
    let needs_output = programs.iter().any(|it| !it.host.expectations.is_empty());
    let (mut run, claim_events) = observe::observe(inputs, outcome, restored, needs_output);

    let jobs = programs
        .iter()
        .map(|program| (program, &program.host))
        .filter(|(_, host)| matches!(host.kind, Some(ProgramKind::Job | ProgramKind::Workload)));
    run.jobs = jobs.map(|(program, _)| program.name.clone()).collect();
    let checks = programs
        .iter()
        .filter(|it| it.host.kind == Some(ProgramKind::Check));
    run.checks = checks.map(|it| it.name.clone()).collect();
    let claims = observe::claim_periods(&run, claim_events, programs, &outcome.history);
    let evaluate = |property| match property {
        Property::Expectation(program, expectation) => {
            expectations::check(&run, program, expectation, regex)
        }
        Property::History(spec, program_names) => Model::new(spec)
            .expect("validate_programs should have rejected an invalid model")
            .check(&run, &program_names),
        Property::Holders => claims.check_holders(&outcome.options.unaware),
        Property::FencingTokens => claims.check_tokens(&outcome.options.unaware),
        Property::CheckCommand(program) => {
            let finished = run
                .instances
                .iter()
                .filter(|copy| copy.program == program && copy.exited_at.is_some());
            Evaluation::new(finished.count(), "finished commands")
        }
    };
    let declared = declared_properties(programs).into_iter();
    let mut results: Vec<_> = declared
        .map(|(name, property)| (name, evaluate(property)))
        .collect();
    results.extend(sanitizers::check(&run).map(|found| (sanitizers::CHECK.into(), found)));
    let (mut reached, mut warning) = (Vec::new(), None);
    if !run.assertions.is_empty() {
        let (evaluation, marks) = assertions::check(&run);
        if evaluation.examined == 0 && evaluation.failures.is_empty() {
            let summary =
                "loaded an assertion SDK, but no program evaluated an assertion".to_string();
            warning = Some(TimelineEntry::new(
                run.end,
                run.author(&run.assertions[0]).name.clone(),
                Topic::Process,
                &TimelineEvent::Warning { summary },
            ));
        }
        results.push(("assertions".into(), evaluation));
        reached.extend(
            marks
                .into_iter()
                .map(|(mark, count)| Reached { mark, count }),
        );
    }
    Findings {
        results,
        reached,
        warning,
    }
}

/// If the run failed because a check command failed, marks that command's entry in `report.checks`
/// as failed. The run's violation remains an ordinary program failure, because that kind of
/// violation includes the command's last output.
fn mark_failed_command(report: &mut RunReport) {
    if let Some(program) = report
        .cause()
        .and_then(|mut cause| cause.fields.remove("program"))
    {
        let name = format!("check:{program}");
        report
            .checks
            .iter_mut()
            .for_each(|check| check.ok &= check.name != name);
    }
}

/// Adds `results`, given as (check name, evaluation), to the report's checks.
///
/// A report has only one violation. The candidate is the earliest failure with the verdict `Fail`,
/// or else the earliest failure with any verdict. The candidate becomes the run's violation unless
/// the report already has a violation that takes precedence.
fn add_results(report: &mut RunReport, results: &[(String, Evaluation)]) {
    report.checks.extend(results.iter().map(|(name, result)| {
        CheckReport {
            name: name.clone(),
            ok: result.failures.is_empty(),
            examined: result.examined,
            detail: (result.failures.first())
                .map_or(&result.detail, |first| &first.diagnosis.message)
                .clone(),
            cause: None,
        }
    }));
    let failures = results
        .iter()
        .flat_map(|(name, result)| result.failures.iter().map(move |failure| (name, failure)));
    let first = failures
        .clone()
        .min_by_key(|(_, failure)| (failure.verdict != Verdict::Fail, failure.at));
    let Some((name, first)) = first else { return };
    let mut all = report.failures();
    all.extend(
        failures
            .clone()
            .map(|(name, it)| (name.clone(), it.diagnosis.clone())),
    );
    let becomes_violation = match (&report.violation, first.verdict) {
        (None, _) => true,
        // If the existing violation is a limitation of zabsim, keep it. The limitation stopped the
        // programs before they could meet their expectations. A sanitizer's report is a bug even
        // then.
        (Some(existing), _) if existing.check == zabsim_types::internal::run::LIMITATION => {
            name == sanitizers::CHECK && machine::problem_of(report).is_none()
        }
        // A program often exits because of the violation that it has just reported. A property
        // failure therefore replaces a program failure, unless the program failed first.
        (Some(existing), Verdict::Fail) if existing.check == "program" => {
            first.at.as_ms() <= existing.at_ms
        }
        (Some(_), verdict) => verdict == Verdict::Fail && report.verdict == Verdict::Undecided,
    };
    if becomes_violation {
        let mut diagnosis = first.diagnosis.clone();
        // Only the first forbidden line or sanitizer report enters the fingerprint.
        let failures = results.iter().flat_map(|(name, result)| {
            let is_output = name == sanitizers::CHECK || name.starts_with("never-prints:");
            let count = if is_output { 1 } else { usize::MAX };
            result.failures.iter().take(count).map(move |it| (name, it))
        });
        let all_causes =
            failures.map(
                |(check_name, failure)| match failure.diagnosis.cause.clone() {
                    cause if check_name == name => cause,
                    cause => cause.with("check", check_name),
                },
            );
        diagnosis.cause = diagnosis.cause.with_other_causes(all_causes);
        report.record_violation_with(name, first.at, diagnosis, first.verdict);
        report.as_expected = false;
    }
    report.set_failures(all);
}
