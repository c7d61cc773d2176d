//! Builds the record of a run from the driver's result.

use super::findings::program_key;
use super::record::{FailureRecord, RunRecord, SKIPPED, SUSPECTED, shortened};
use super::run_metrics::measure;
use zabsim_driver::{Failure, Outcome, RunResult};
use zabsim_reports::failed_check_command;
use zabsim_runner::run::Finished;
use zabsim_runner::run::checklist::Checklist;
use zabsim_simulator::account::{accepted_uses, covered_bugs, property_statuses};
use zabsim_simulator::has_failed_at_startup;
use zabsim_types::behavior::Behavior;
use zabsim_types::insights::PropertyStatus;
use zabsim_types::run::Verdict;

/// Returns the record of a run, and moves the run's fault coverage into it. `marks` are the names
/// in the journal's header.
pub(super) fn record(
    result: &RunResult,
    finished: &mut Finished,
    checklist: &Checklist,
    marks: &[&str],
) -> RunRecord {
    let report = &finished.report;
    let mut record = RunRecord {
        seed: result.seed,
        verdict: report.verdict.word().into(),
        hash: report.trace_hash.clone(),
        events: report.events,
        virtual_ms: report.virtual_ms,
        wall_ms: report.wall_ms as u64,
        ..RunRecord::default()
    };
    record.failure = match &result.outcome {
        Outcome::Passed => None,
        // A skipped run has tested nothing, so it adds no coverage or warnings.
        Outcome::Skipped(skip) => {
            (record.verdict, record.skip) = (SKIPPED.into(), Some(shortened(&skip.reason)));
            return record;
        }
        Outcome::Failed(_) if finished.is_suspected() => {
            (record.verdict, record.suspected) = (SUSPECTED.into(), report.bug().map(String::from));
            None
        }
        Outcome::Failed(it) if !report.as_expected() => Some(violation(it, finished)),
        Outcome::Failed(it) => {
            record.verdict = Verdict::Fail.word().into();
            Some(FailureRecord::new(
                it.fingerprint.clone(),
                shortened(&it.summary),
            ))
        }
        // The worker reports the machine's problem instead of this record.
        Outcome::Disturbed(_) => Some(FailureRecord::of(report)),
    };
    record.measures = measure(finished);
    let assertions = &mut record.measures.assertions;
    for reached in &report.reached {
        match marks.iter().position(|it| *it == reached.mark) {
            Some(index) => record.marks.push((index as u16, reached.count)),
            None => _ = assertions.insert(reached.mark.clone(), reached.count),
        }
    }
    let programs = &finished.generated.programs;
    if let Some(inputs) = finished.inputs.as_ref().filter(|_| !programs.is_empty()) {
        record.properties = property_statuses(programs, report, inputs);
        for status in record.properties.values_mut() {
            if record.suspected.is_some() && *status == PropertyStatus::Failed {
                *status =
                    PropertyStatus::Unchecked("the run was only suspected of a known bug".into());
            }
        }
        record.accepted = accepted_uses(report);
        record.covered_bugs = covered_bugs(report);
    }
    if record.has_passed() {
        record.circumstances = finished.circumstances.hashes();
    }
    record.missed = checklist.missed(finished);
    record.downtime.clone_from(&report.downtime);
    record.new.warnings.clone_from(&result.warnings);
    record.new.remarks.clone_from(&result.remarks);
    for (program, sites) in std::mem::take(&mut finished.captured.fault_coverage.0) {
        let key = program_key(&program, &report.scenario);
        record.new.coverage.0.insert(key, sites);
    }
    record
}

/// Describes a failure that the run's report shows.
fn violation(failure: &Failure, finished: &Finished) -> FailureRecord {
    let Finished {
        generated,
        report,
        history,
        inputs,
        ..
    } = finished;
    let mut record = FailureRecord::of(report);
    if !generated.programs.is_empty() {
        record.property = failed_check_command(report).map(String::from);
        record.others.clone_from(&failure.others);
        record.circumstances.clone_from(&report.circumstances);
        record.behavior = report.behavior.as_ref().map(Behavior::without_site);
        record.other_behaviors.clone_from(&report.other_behaviors);
        record.at_startup = inputs.as_ref().is_some_and(|it| {
            has_failed_at_startup(&generated.programs, &generated.plan, (report, history), it)
        });
    }
    record
}
