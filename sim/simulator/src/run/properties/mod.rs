//! Checks the application properties of a finished run, and adds them to its report. It uses only
//! recorded inputs, so it gives the same result for a run that is replayed without its programs.

mod observe;

use crate::plan::programs::{ProgramSpec, regex};
use crate::plan::{HostOptions, ProgramKind};
use crate::run::RunOutcome;
use std::collections::BTreeMap;
use zabsim_properties::history::Model;
use zabsim_properties::{Evaluation, Expectation, HistorySpec, assertions, expectations};
use zabsim_types::run::{CheckReport, Reached, RunReport, TimelineEntry, Topic, Verdict};
use zabsim_types::timeline::TimelineEvent;

/// A property that a scenario or a test declares.
enum Property<'a> {
    /// A program's name, and one of its expectations.
    Expectation(&'a str, &'a Expectation),
    /// A model, and the programs whose histories are merged for it.
    History(&'a HistorySpec, Vec<&'a str>),
    /// The name of a program of the kind `check`.
    CheckCommand(&'a str),
    Holders,
    FencingTokens,
}

/// Lists the properties that the programs declare, each with the unique name of its check.
fn declared_properties<'a>(
    programs: &'a [ProgramSpec],
    hosts: &'a [HostOptions],
) -> Vec<(String, Property<'a>)> {
    let mut all = Vec::new();
    let mut histories: Vec<(&HistorySpec, Vec<&str>)> = Vec::new();
    for (ProgramSpec { name, .. }, host) in programs.iter().zip(hosts) {
        for expectation in &host.expectations {
            all.push((
                format!("{}:{name}", expectation.kind()),
                Property::Expectation(name, expectation),
            ));
        }
        if host.kind == Some(ProgramKind::Check) {
            all.push((format!("check:{name}"), Property::CheckCommand(name)));
        }
        if let Some(spec) = &host.history {
            match histories.iter_mut().find(|(known, _)| *known == spec) {
                Some((_, writers)) => writers.push(name),
                None => histories.push((spec, vec![name])),
            }
        }
    }
    for (spec, writers) in histories {
        all.push((
            format!("history:{}", spec.model),
            Property::History(spec, writers),
        ));
    }
    let claims = || hosts.iter().flat_map(|host| &host.claims);
    if claims().any(|claim| claim.allows_overlap()) {
        all.push(("holders".into(), Property::Holders));
    }
    if claims().any(|claim| claim.fencing) {
        all.push(("fencing-tokens".into(), Property::FencingTokens));
    }
    let mut uses: BTreeMap<String, u32> = BTreeMap::new();
    for (name, _) in &mut all {
        let number = uses.entry(name.clone()).or_default();
        *number += 1;
        if *number > 1 {
            *name += &format!(":{number}");
        }
    }
    all
}

/// The check of a declared property. If it examines nothing in any run, the test is ineffective.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PropertyCheck {
    name: String,
    hint: &'static str,
}

impl PropertyCheck {
    /// Lists the checks of the properties that `programs` declare. It omits `never_prints`, because
    /// a silent program satisfies that.
    pub fn all(programs: &[ProgramSpec]) -> Vec<PropertyCheck> {
        let hosts: Vec<_> = programs.iter().map(ProgramSpec::host).collect();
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
        let all = declared_properties(programs, &hosts)
            .into_iter()
            .filter(|(_, property)| {
                !matches!(
                    property,
                    Property::Expectation(_, Expectation::NeverPrints(_))
                )
            });
        all.map(|(name, property)| PropertyCheck {
            name,
            hint: hint(property),
        })
        .collect()
    }

    /// Returns the name under which it appears in a report's checks.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Whether the check examined nothing in the reported run.
    pub fn is_idle(&self, report: &RunReport) -> bool {
        !report
            .checks
            .iter()
            .any(|check| check.name == self.name && check.examined > 0)
    }

    /// Returns the one-line message for a check that examined nothing.
    pub fn complaint(&self) -> String {
        format!("the property {} examined nothing: {}", self.name, self.hint)
    }
}

/// Checks the assertions and the declared properties of `programs`. Call it once for each run.
///
/// # Panics
/// Panics if [`validate_programs`](crate::validate_programs) fails for `programs`.
pub fn check_properties(programs: &[ProgramSpec], outcome: &mut RunOutcome) {
    let Some(inputs) = outcome.inputs.as_ref().filter(|_| !programs.is_empty()) else {
        return;
    };
    let hosts: Vec<_> = programs.iter().map(ProgramSpec::host).collect();
    let needs_output = hosts.iter().any(|host| !host.expectations.is_empty());
    let (mut run, claim_events) = observe::observe(inputs, outcome, needs_output);
    let jobs = programs
        .iter()
        .zip(&hosts)
        .filter(|(_, host)| host.kind == Some(ProgramKind::Job));
    run.jobs = jobs.map(|(program, _)| program.name.clone()).collect();
    let claims = observe::claim_periods(&run, claim_events, (programs, &hosts), &outcome.history);
    let evaluate = |property| match property {
        Property::Expectation(program, expectation) => {
            expectations::check(&run, program, expectation, regex)
        }
        Property::History(spec, writers) => Model::new(spec)
            .expect("the model was validated")
            .check(&run, &writers),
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
    let declared = declared_properties(programs, &hosts).into_iter();
    let mut results: Vec<_> = declared
        .map(|(name, property)| (name, evaluate(property)))
        .collect();
    if !run.assertions.is_empty() {
        let (evaluation, marks) = assertions::check(&run);
        if evaluation.examined == 0 && evaluation.failures.is_empty() {
            let summary =
                "loaded an assertion SDK, but no program evaluated an assertion".to_string();
            let warning = TimelineEvent::Warning { summary };
            let entry = TimelineEntry::new(
                run.end,
                run.author(&run.assertions[0]).name.clone(),
                Topic::Process,
                &warning,
            );
            let timeline = &mut outcome.report.timeline;
            timeline.insert(timeline.partition_point(|line| line.at <= entry.at), entry);
        }
        results.push(("assertions".into(), evaluation));
        outcome.report.reached.extend(
            marks
                .into_iter()
                .map(|(mark, count)| Reached { mark, count }),
        );
    }
    add_results(&mut outcome.report, &results);
    mark_failed_command(&mut outcome.report);
}

/// Marks the check of a failed check command as failed. The violation itself is reported as a
/// program failure, so that it includes the command's last output.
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

/// Adds each result to the report's checks. The earliest failure becomes the run's violation,
/// unless an existing violation takes precedence.
fn add_results(report: &mut RunReport, results: &[(String, Evaluation)]) {
    report.checks.extend(results.iter().map(|(name, result)| {
        CheckReport {
            name: name.clone(),
            ok: result.failures.is_empty(),
            examined: result.examined,
            detail: (result.failures.first())
                .map_or(&result.detail, |first| &first.diagnosis.message)
                .clone(),
        }
    }));
    let failures = results
        .iter()
        .flat_map(|(name, result)| result.failures.iter().map(move |failure| (name, failure)));
    let first = failures
        .clone()
        .min_by_key(|(_, failure)| (failure.verdict != Verdict::Fail, failure.at));
    let Some((name, first)) = first else { return };
    let takes_precedence = match (&report.violation, first.verdict) {
        (None, _) => true,
        // The programs were stopped before they could meet their expectations.
        (Some(known), _) if known.check == zabsim_types::run::LIMITATION => false,
        // A program often exits because of the violation that it has just reported.
        (Some(known), Verdict::Fail) if known.check == "program" => first.at.as_ms() <= known.at_ms,
        (Some(_), verdict) => verdict == Verdict::Fail && report.verdict == Verdict::Undecided,
    };
    if takes_precedence {
        let mut found = first.diagnosis.clone();
        let others = failures.map(|(other, failure)| match failure.diagnosis.cause.clone() {
            cause if other == name => cause,
            cause => cause.with("check", other),
        });
        found.cause = found.cause.together_with(others);
        report.blame_with(name, first.at, found, first.verdict);
        report.as_expected = false;
    }
}
