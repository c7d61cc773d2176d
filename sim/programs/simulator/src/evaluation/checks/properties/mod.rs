//! Checks the application properties of a finished run.
//!
//! A *property* is a requirement that a scenario or a test places on its programs. Each property
//! appears in the report as one named *check*. A *check command* is one kind of property: a program
//! with `kind = "check"`, which runs at the end to verify the final state.
//!
//! A replay without the programs gives the same results, unless a property depends on a masked
//! secret.

mod masking;
mod observe;

use crate::evaluation::check::{Check, Results, Run, Warning};
use crate::spec::ProgramKind;
use crate::spec::programs::{ProgramSpec, regex};
use std::collections::BTreeMap;
use std::iter::repeat;
use zabsim_engine::environment::external::RecordedInputs;
use zabsim_engine::record::redaction::Redaction;
use zabsim_engine::run::RunOutcome;
use zabsim_engine::spec::WarningKind;
use zabsim_properties::history::Model;
use zabsim_properties::{
    Evaluation, Expectation, HistorySpec, assertions, expectations, sanitizers,
};
use zabsim_types::run::{CheckId, CheckKind, CheckReport, Class, Finding, Reached, Role};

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

/// Lists the properties that the programs declare, with their checks. A repeated name gets
/// the suffix `:2`, `:3` and so on.
fn declared_properties(programs: &[ProgramSpec]) -> Vec<(CheckId, Property<'_>)> {
    let mut properties = Vec::new();
    let mut histories: Vec<(&HistorySpec, Vec<&str>)> = Vec::new();
    for ProgramSpec { name, host, .. } in programs {
        for expectation in &host.expectations {
            properties.push((
                CheckId::from(expectation.kind()).about(name),
                Property::Expectation(name, expectation),
            ));
        }
        if host.kind == Some(ProgramKind::Check) {
            let check = CheckId::from(CheckKind::Command).about(name);
            properties.push((check, Property::CheckCommand(name)));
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
            CheckId::from(CheckKind::History).about(&spec.model),
            Property::History(spec, program_names),
        ));
    }
    let claims = || programs.iter().flat_map(|program| &program.host.claims);
    if claims().any(|claim| claim.allows_overlap()) {
        properties.push((CheckKind::Holders.into(), Property::Holders));
    }
    if claims().any(|claim| claim.fencing) {
        properties.push((CheckKind::FencingTokens.into(), Property::FencingTokens));
    }
    let mut name_counts: BTreeMap<CheckId, u32> = BTreeMap::new();
    for (name, _) in &mut properties {
        let number = name_counts.entry(name.clone()).or_default();
        *number += 1;
        if *number > 1 {
            *name = name.clone().about(number);
        }
    }
    properties
}

/// Identifies a declared property's check in run reports. Callers use it to detect a property that
/// passed every run only because there was no data to examine.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PropertyCheck {
    pub(crate) name: CheckId,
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
    /// Returns the name of this check in a report.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the one-line message for a check that examined nothing.
    pub fn complaint(&self) -> String {
        format!("the property {} examined nothing: {}", self.name, self.hint)
    }
}

/// Checks the declared properties, and the assertions that programs reported through an Antithesis
/// SDK.
pub(crate) const CHECK: Check = Check {
    properties: zabsim_properties::CHECKS,
    run,
};

fn run(run: &Run<'_>) -> Results {
    let (programs, outcome) = (run.required.programs, run.outcome);
    let Some(inputs) = outcome.inputs.as_ref().filter(|_| !programs.is_empty()) else {
        return Results::default();
    };
    let (redaction, nothing) = (&outcome.redaction, Redaction::default());
    let evaluate = |restored| evaluate(programs, inputs, outcome, restored);
    let (mut evaluations, mut results) = evaluate(redaction);
    if !redaction.mask().is_empty() {
        let has_failed = evaluations
            .iter()
            .any(|(_, found)| !found.failures.is_empty());
        let masked = (has_failed && redaction.has_originals()).then(|| evaluate(&nothing));
        let masked = masked.as_ref().map(|(evaluations, _)| &evaluations[..]);
        masking::remove_secrets(&mut evaluations, masked, redaction.mask());
    }
    // A failed check command is reported as a program's failure, which includes its last output.
    let failed_program =
        (outcome.report.cause()).and_then(|mut cause| cause.fields.remove("program"));
    for (check, evaluation) in evaluations {
        let first = evaluation.failures.first();
        let is_failed_command =
            check.kind == CheckKind::Command && check.subject() == failed_program.as_deref();
        let detail = first.map_or(&evaluation.detail, |first| &first.diagnosis.message);
        results.entries.push(CheckReport {
            ok: first.is_none() && !is_failed_command,
            ..CheckReport::passed(check.clone(), evaluation.examined, detail)
        });
        let joint = evaluation.failures.into_iter().zip(repeat(Role::Joint));
        let repeats = evaluation.repeats.into_iter().zip(repeat(Role::Repeat));
        for (failure, role) in joint.chain(repeats) {
            let (at, found) = (failure.at, failure.diagnosis);
            let mut finding = Finding::new(check.clone(), Class::Property, at, found);
            (finding.verdict, finding.role) = (failure.verdict, role);
            results.findings.push(finding);
        }
    }
    results
}

/// Evaluates the properties and assertions on `inputs`, after undoing the masking of `restored`.
/// Also returns the marks and warnings of the assertions.
fn evaluate(
    programs: &[ProgramSpec],
    inputs: &RecordedInputs,
    outcome: &RunOutcome,
    restored: &Redaction,
) -> (Vec<(CheckId, Evaluation)>, Results) {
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
    let mut all = Vec::from_iter(declared.map(|(check, property)| (check, evaluate(property))));
    all.extend(sanitizers::check(&run).map(|found| (CheckKind::Sanitizers.into(), found)));
    let mut results = Results::default();
    if let Some(first) = run.assertions.first() {
        let (evaluation, marks) = assertions::check(&run);
        // A program that declares another property may link the SDK for a different mode.
        let is_only_property = declared_properties(programs).is_empty();
        if is_only_property && evaluation.examined == 0 && evaluation.failures.is_empty() {
            let summary = "loaded an assertion SDK, but no program evaluated an assertion".into();
            (results.warnings).push(Warning::new(
                WarningKind::IdleSdk,
                run.end,
                &run.author(first).name,
                summary,
            ));
        }
        all.push((CheckKind::Assertions.into(), evaluation));
        (results.reached).extend(
            marks
                .into_iter()
                .map(|(mark, count)| Reached { mark, count }),
        );
    }
    (all, results)
}
