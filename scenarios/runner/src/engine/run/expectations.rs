//! Evaluates a scenario's expectations against a finished run, and settles the run's verdict.
//!
//! No expectation is skipped silently. Each one is met, missed, or reported as not evaluated. A
//! missed or unevaluated expectation makes the run fail, so a run with the verdict `pass` has met
//! every expectation.

use super::claim_checks::RunTiming;
use super::queue_duplicates::{Processed, processed};
use super::subjects::{missed_subjects, subjects_of};
use super::{claim_checks, downtime_limits, unmet_expectations};
use zabsim_format::internal::format::{
    Expect, FaultOutcome, HoldOutcome, Scenario, wrong_outcomes,
};
use zabsim_format::internal::library::{BUG_SCRIPTS, LIBRARY};
use zabsim_model::holders::vacancy;
use zabsim_simulator::internal::RunCircumstances;
use zabsim_simulator::internal::{
    ExternalInput, NOT_EXERCISED, ProgramEnd, ProgramEvent, ProgramSpec, RunOutcome,
    add_application_downtime, check_properties, check_required_holders, fault_free_period,
};
use zabsim_types::Time;
use zabsim_types::cause::Diagnosis;
use zabsim_types::diagnosis;
use zabsim_types::internal::downtime::Subject;
use zabsim_types::internal::facts::facts_of;
use zabsim_types::internal::run::{CheckReport, RunReport, Verdict};
use zabsim_types::phrases::PROCESSED;
use zabsim_types::text::quoted;
use zabsim_workloads::Script;

/// The value of `Violation::check` if the run's outcome contradicts an expectation.
pub const EXPECTATION: &str = "expectation";

/// Maximum number of findings in one message. `RunReport::unmet` lists all missed expectations.
const LISTED_MAX: usize = 8;

/// The problems and notes collected while evaluating a run's expectations.
#[derive(Default)]
struct Findings {
    /// Expectations that the run contradicts.
    wrong: Vec<Diagnosis>,
    /// Expectations whose situation never occurred in the run, or that could not be evaluated.
    unexercised: Vec<Diagnosis>,
    /// Remarks that do not change the verdict.
    notes: Vec<String>,
}

/// A run and the scenario that it is evaluated against.
struct Run<'a> {
    /// The scenario as the user wrote it.
    scenario: &'a Scenario,
    /// The scenario with this seed's random choices.
    generated: &'a Scenario,
    /// The scripted clients' records of their holds and claims during the run.
    script: &'a Script,
}

/// Sets the verdict, `as_expected` and `unmet` of the outcome's report.
pub(super) fn evaluate(
    scenario: &Scenario,
    generated: &Scenario,
    script: &Script,
    outcome: &mut RunOutcome,
) {
    let run = Run {
        scenario,
        generated,
        script,
    };
    let expect = &scenario.expect;
    let mut findings = Findings::default();
    let ended_early = run.ended_early(outcome);
    check_properties(&generated.programs, outcome);
    check_required_holders(&generated.programs, &[], outcome);
    if outcome.report.verdict == Verdict::Pass || outcome.report.verdict == expect.verdict {
        run.check_holders(outcome, ended_early, &mut findings);
    }
    run.explain_deadlock(outcome);
    let log = outcome.log.as_ref();
    let processed = log.map(|log| processed(&outcome.history, log));
    let processed = processed.unwrap_or_default();
    describe_queues(&processed, &mut outcome.report);
    measure_downtime(scenario, generated, outcome);

    let verdict = outcome.report.verdict;
    if verdict != expect.verdict {
        if let Some(cause) = outcome.report.cause() {
            let cause = cause.with_presentation(|shown| shown.unexpected = true);
            outcome.report.set_cause(cause);
        }
        findings = Findings::default();
        findings.wrong.push(match verdict {
            Verdict::Pass => diagnosis!(
                "wrong-verdict",
                "no check was violated, expected the verdict {}",
                expect.verdict.word()
            )
            .with("expected", expect.verdict.word()),
            _ => diagnosis!(
                "wrong-verdict",
                "the verdict is {}, expected {}",
                verdict.word(),
                expect.verdict.word()
            )
            .with("expected", expect.verdict.word()),
        });
    }
    let is_evaluated = verdict == Verdict::Pass || verdict == expect.verdict;
    if is_evaluated {
        run.check_events(outcome, &mut findings);
        run.check_coverage(outcome, &mut findings);
        run.check_final_state(outcome, ended_early, &processed, &mut findings);
        run.check_downtime(&outcome.report, ended_early, &mut findings);
        let subjects = subjects_of(scenario);
        let missed = missed_subjects(&subjects, &outcome.report, &outcome.history);
        // Add a note for each part of the scenario that the run did not exercise. Skip the faults,
        // because `RunReport::untriggered` already lists them.
        let missed = missed.into_iter().map(|index| &subjects[index]);
        let missed = missed.filter(|subject| subject.fault().is_none());
        let notes = missed.map(|subject| subject.complaint().to_string());
        findings.notes.extend(notes);
    } else if let keys @ [_, ..] = &configured_kinds(expect)[..] {
        let keys = keys.join(", ");
        let note = format!("expectations skipped because the run had already failed: {keys}");
        findings.notes.push(note);
    }
    let may_trigger = |label: &String| expect.faults.get(label) != Some(&FaultOutcome::Never);
    outcome.report.untriggered.retain(may_trigger);
    findings.write_to(&mut outcome.report);
}

/// Adds the downtime of the claims and services to the outcome's report.
pub(super) fn measure_downtime(
    scenario: &Scenario,
    generated: &Scenario,
    outcome: &mut RunOutcome,
) {
    let limited = Vec::from_iter(scenario.expect.downtime_us.keys().map(String::as_str));
    let recorded = (&outcome.history[..], outcome.inputs.as_ref());
    add_application_downtime(&mut outcome.report, recorded, &generated.programs, &limited);
}

impl Findings {
    /// Records that an expectation could not be evaluated. `key` identifies it in fingerprints, and
    /// `what` names it in the message.
    fn not_evaluated(&mut self, key: &str, what: &str, reason: &str) {
        let finding = diagnosis!("not-evaluated", "{what} was not evaluated: {reason}");
        self.unexercised.push(finding.with("key", key));
    }

    /// Stores the findings in the report. An unmet expectation makes a passing run fail.
    fn write_to(mut self, report: &mut RunReport) {
        let (check, decisive) = match self.wrong.is_empty() {
            true => (NOT_EXERCISED, &self.unexercised),
            false => (EXPECTATION, &self.wrong),
        };
        let first = decisive.first().cloned().map(|mut first| {
            let causes = decisive.iter().map(|found| found.cause.clone());
            first.cause = first.cause.with_other_causes(causes);
            first
        });
        self.wrong.append(&mut self.unexercised);
        report.unmet = self.wrong.into_iter().map(|found| found.message).collect();
        report.as_expected = report.unmet.is_empty();
        if let Some(first) = first.filter(|_| report.verdict == Verdict::Pass) {
            let (end, message) = (
                Time::from_ms(report.virtual_ms),
                format_findings(&report.unmet),
            );
            report.record_violation_with(check, end, first.map_message(|_| message), Verdict::Fail);
        }
        if !self.notes.is_empty() {
            report.checks.push(CheckReport {
                name: NOT_EXERCISED.to_string(),
                ok: true,
                examined: 0,
                detail: format_findings(&self.notes),
                cause: None,
            });
        }
    }
}

/// Joins the findings into one message that lists at most `LISTED_MAX` of them.
fn format_findings(findings: &[String]) -> String {
    match findings.split_at_checked(LISTED_MAX) {
        Some((first, rest @ [_, ..])) => format!("{}; and {} more", first.join("; "), rest.len()),
        _ => findings.join("; "),
    }
}

/// The reason why an expectation could not be evaluated if the run stopped before its planned end.
const ENDED_EARLY: &str = "the run ended early";

impl Run<'_> {
    /// Whether a violation, a panic or a limit stopped the run before its planned end.
    fn ended_early(&self, outcome: &RunOutcome) -> bool {
        let report = &outcome.report;
        let liveness = report.checks.iter().find(|check| check.name == "liveness");
        let end_us = self.generated.clients_start_us() + self.generated.plan.safety_us;
        let is_halted =
            liveness.is_some_and(|check| check.examined == 0) || report.virtual_ms < end_us / 1_000;
        let has_programs = !self.generated.programs.is_empty();
        (report.verdict != Verdict::Pass && is_halted)
            || (has_programs && self.fault_free_period(outcome).is_none())
    }

    /// Returns the start and end of the programs' fault-free period, or `None` if the run stopped
    /// before that period could be evaluated.
    fn fault_free_period(&self, outcome: &RunOutcome) -> Option<(Time, Time)> {
        let (programs, held) = (&self.generated.programs, &self.generated.expect.held);
        fault_free_period(programs, held, outcome.inputs.as_ref()?)
    }

    /// Evaluates `held`, `within` and `as_holder_of`. If the run has passed so far, the first
    /// violation sets its verdict. If the run has already failed as expected, a violation with a
    /// different verdict counts as an unmet expectation.
    fn check_holders(&self, outcome: &mut RunOutcome, ended_early: bool, findings: &mut Findings) {
        let circumstances = &RunCircumstances::of_outcome(outcome);
        let generated = self.generated;
        let within: Vec<_> = generated
            .programs
            .iter()
            .flat_map(ProgramSpec::held)
            .collect();
        let fault_free = self.fault_free_period(outcome);
        if ended_early {
            for held in generated.expect.held.iter().chain(&within) {
                let what = format!("the holder of {}", quoted(&held.what));
                findings.not_evaluated("held", &what, ENDED_EARLY);
            }
        }
        let (history, report) = (&outcome.history, &mut outcome.report);
        let staleness = outcome.options.staleness.as_ref();
        let disruptions = staleness.map_or(&[][..], |staleness| &staleness.unrest);
        let programs_end = fault_free.map_or(Time::ZERO, |(_, end)| end);
        let entries = report.timeline.iter();
        let preemptions = entries.filter_map(|it| Some((it.at, it.preemption()?.duration_us)));
        let preemptions = Vec::from_iter(preemptions);
        let timing = (!ended_early).then_some(RunTiming {
            preemptions: &preemptions,
            disruptions,
            programs_end,
        });
        let (mut found, unchecked) = claim_checks::check_claims(generated, history, timing);
        found.retain(|it| {
            it.verdict != Verdict::Fail
                || !circumstances.accept(report, "one-holder", it.at, &it.diagnosis)
        });
        findings.unexercised.extend(unchecked);
        if report.verdict == Verdict::Pass {
            let check = |verdict| match verdict {
                Verdict::Stuck => "liveness",
                _ => "one-holder",
            };
            if let Some(first) = found.iter().min_by_key(|violation| violation.at) {
                let at = first.at.min(Time::from_ms(report.virtual_ms));
                report.record_violation_with(
                    check(first.verdict),
                    at,
                    first.diagnosis.clone(),
                    first.verdict,
                );
                let all = found
                    .into_iter()
                    .map(|it| (check(it.verdict).into(), it.diagnosis));
                report.set_failures(all.collect());
            }
            return;
        }
        let others = found
            .into_iter()
            .filter(|violation| violation.verdict != report.verdict);
        findings
            .wrong
            .extend(others.map(|violation| violation.diagnosis));
        if report.verdict != Verdict::Fail && !ended_early {
            let vacancies = within.iter().filter_map(|held| {
                vacancy(history, &held.what, held.within_us, fault_free.as_slice())
            });
            findings.wrong.extend(vacancies.map(|gap| gap.diagnosis()));
        }
    }

    /// If the run is stuck because a client waits behind its own lock node, adds that explanation
    /// to the violation.
    fn explain_deadlock(&self, outcome: &mut RunOutcome) {
        let report = &mut outcome.report;
        let original = report.cause().unwrap_or_default();
        let stuck = original.presentation();
        let (Verdict::Stuck, Some(violation), Some(log)) =
            (report.verdict, &mut report.violation, &outcome.log)
        else {
            return;
        };
        let waiting = self.script.beliefs.waiting();
        if let Some(reason) =
            claim_checks::waits_for_itself(&waiting, self.generated, &outcome.history, log)
        {
            let deadlocked = reason.cause.presentation().waiting;
            // If the original message is about the same client, the explanation replaces it.
            violation.message = match (deadlocked.first(), stuck.waiting.first()) {
                (Some(one), Some(other)) if one.who == other.who => reason.message,
                _ => format!("{}; {}", reason.message, violation.message),
            };
            let mut checks = report.checks.iter_mut();
            if let Some(check) = checks.find(|check| check.name == violation.check) {
                check.detail.clone_from(&violation.message);
            }
            let cause = reason.cause.about(facts_of(&original));
            report.set_cause(cause.with_presentation(|shown| *shown = stuck));
        }
    }

    /// Evaluates the `expect` keys of faults, operations and holds.
    fn check_events(&self, outcome: &RunOutcome, findings: &mut Findings) {
        let (expect, plan) = (&self.scenario.expect, &self.generated.plan);
        let (holds, hold_records) = (&self.scenario.holds, &self.script.holds);
        let wrong = &mut findings.wrong;
        wrong.extend(unmet_expectations::forbidden_faults(
            expect,
            plan,
            &outcome.report,
        ));
        wrong.extend(wrong_outcomes(plan, &expect.outcomes, &outcome.history));
        wrong.extend(unmet_expectations::wrong_hold_outcomes(
            expect,
            holds,
            hold_records,
        ));
    }

    /// Evaluates the expectations that the run exercised something: that programs could start,
    /// triggers fired, coverage marks were reached (`reach`) and checks had input (`examine`).
    fn check_coverage(&self, outcome: &RunOutcome, findings: &mut Findings) {
        let (expect, report) = (&self.scenario.expect, &outcome.report);
        // A program that zabsim cannot run must not satisfy `verdict = "crashed"`.
        let mut inputs = outcome.inputs.iter().flat_map(|inputs| &inputs.inputs);
        let unrunnable = inputs.find_map(|(_, input)| match input {
            ExternalInput::Program(_, ProgramEvent::Ends(ProgramEnd::Failed(reason))) => {
                Some(reason)
            }
            _ => None,
        });
        if let Some(reason) = unrunnable {
            findings.not_evaluated("verdict", "`verdict`", &format!("a program {reason}"));
        }
        findings
            .unexercised
            .extend(unmet_expectations::untriggered_faults(expect, report));

        let is_real = self.scenario.plan.ensemble.real_servers.is_some();
        let is_reached = |mark: &&String| {
            let mut reached = report.reached.iter();
            reached.any(|reached| reached.mark == **mark && reached.count > 0)
        };
        let has_examined = |name: &&String| {
            let mut checks = report.checks.iter();
            checks.any(|check| {
                check.name.split(':').next() == Some(name.as_str()) && check.examined > 0
            })
        };
        let marks = expect.reach.iter().filter(|mark| !is_reached(mark));
        let checks = expect.examine.iter().filter(|name| !has_examined(name));
        if !is_real {
            let marks = marks.map(|mark| {
                diagnosis!("mark-not-reached", "`{mark}` was not reached").with("mark", mark)
            });
            let checks = checks.map(|check| {
                diagnosis!("check-idle", "the check `{check}` examined nothing")
                    .with("check", check)
            });
            findings.unexercised.extend(marks.chain(checks));
            return;
        }
        let names: Vec<&str> = marks.chain(checks).map(String::as_str).collect();
        if names.is_empty() {
            return;
        }
        let finding = diagnosis!(
            "not-reported-by-real-servers",
            "`{}` in `reach` or `examine` was not evaluated: real servers do not report their \
             internal state",
            names.join("`, `")
        );
        match has_shipped_coverage_keys(self.scenario) {
            true => findings.notes.push(finding.message),
            false => findings.unexercised.push(finding),
        }
    }

    /// Evaluates `downtime` and `expired_sessions`.
    fn check_downtime(&self, report: &RunReport, ended_early: bool, findings: &mut Findings) {
        let (expect, downtime) = (&self.scenario.expect, &report.downtime);
        (findings.wrong).extend(downtime_limits::exceeded(expect, downtime));
        if ended_early && (!expect.downtime_us.is_empty() || expect.expired_sessions.is_some()) {
            return findings.not_evaluated("downtime", "the downtime", ENDED_EARLY);
        }
        for name in downtime_limits::unmeasured(expect, downtime) {
            let reason = match name == Subject::Ensemble.name() {
                true => "zabsim observed no leader",
                false => "no program has that name, and no client held such a claim",
            };
            let what = format!("the downtime of {}", quoted(name));
            findings.not_evaluated("downtime", &what, reason);
        }
    }

    /// Evaluates the expectations that only a complete run can confirm.
    fn check_final_state(
        &self,
        outcome: &RunOutcome,
        ended_early: bool,
        processed: &Processed,
        findings: &mut Findings,
    ) {
        let expect = &self.scenario.expect;
        if ended_early {
            for (label, outcome) in &expect.faults {
                if *outcome == FaultOutcome::Never {
                    findings.not_evaluated("fault", &format!("`expect` of `{label}`"), ENDED_EARLY);
                }
            }
            for (index, allowed) in &expect.holds {
                // If the run ended before a hold was complete, the hold appears as interrupted or
                // never granted. An `expect` that allows either outcome could then be met by
                // accident, so report it as not evaluated.
                let spans = self
                    .script
                    .holds
                    .get(*index)
                    .map(|hold_record| hold_record.spans());
                let is_complete = spans.is_some_and(|spans| spans.is_complete);
                if !is_complete && *allowed != [HoldOutcome::Held] {
                    findings.not_evaluated(
                        "hold",
                        &format!("`expect` of hold-{}", index + 1),
                        ENDED_EARLY,
                    );
                }
            }
        }
        let log = match &outcome.log {
            _ if ended_early => Err(ENDED_EARLY),
            None => Err("the run has no committed log"),
            Some(log) => Ok(log),
        };
        match log {
            Ok(log) => (findings.wrong).extend(unmet_expectations::wrong_final_nodes(
                expect,
                &outcome.history,
                outcome.starting_tree.as_deref(),
                log,
            )),
            Err(reason) if !expect.tree.is_empty() => {
                findings.not_evaluated("tree", "`tree`", reason)
            }
            Err(_) => {}
        }
        if expect.worked_on_once {
            let (key, what) = ("worked_on_once", "`processed_once`");
            match log {
                Err(reason) => findings.not_evaluated(key, what, reason),
                Ok(_) if processed.elements == 0 => {
                    findings.not_evaluated(key, what, "no client processed a queue element");
                }
                Ok(_) => findings
                    .wrong
                    .extend(unmet_expectations::duplicate_elements(expect, processed)),
            }
        }
    }
}

/// Whether `reach` and `examine` come from a scenario that ships with zabsim. These keys describe
/// the built-in servers, and a user cannot remove them when running that scenario on real servers
/// with `--zookeeper`. An unmet `reach` or `examine` then causes only a note instead of a failure.
fn has_shipped_coverage_keys(scenario: &Scenario) -> bool {
    let library = LIBRARY.iter().map(|entry| (entry.name, entry.text));
    let shipped = library.chain(BUG_SCRIPTS.iter().copied());
    let (name, expect) = (&scenario.plan.name, &scenario.expect);
    shipped
        .filter(|(shipped, _)| shipped == name)
        .filter_map(|(name, text)| Scenario::parse(name, text).ok())
        .any(|shipped| {
            shipped.expect.reach == expect.reach && shipped.expect.examine == expect.examine
        })
}

/// Names the kinds of expectations that a scenario has, apart from the verdict.
fn configured_kinds(expect: &Expect) -> Vec<&'static str> {
    // The pattern has no `..`, so that a new kind of expectation causes a compile error here.
    let Expect {
        verdict: _,
        reach,
        examine,
        every_trigger,
        outcomes,
        holds,
        faults,
        held,
        tree,
        worked_on_once,
        downtime_us,
        expired_sessions,
    } = expect;
    let has_outcomes = outcomes.iter().any(|allowed| !allowed.is_empty());
    let kinds = [
        ("`reach`", !reach.is_empty()),
        ("`examine`", !examine.is_empty()),
        ("`every_trigger`", *every_trigger),
        ("`held`", !held.is_empty()),
        ("`tree`", !tree.is_empty()),
        ("`processed_once`", *worked_on_once),
        ("`downtime`", !downtime_us.is_empty()),
        ("`expired_sessions`", expired_sessions.is_some()),
        ("`expect` of operations", has_outcomes),
        ("`expect` of holds", !holds.is_empty()),
        ("`expect` of faults", !faults.is_empty()),
    ];
    let kinds = kinds.into_iter().filter(|(_, is_set)| *is_set);
    kinds.map(|(name, _)| name).collect()
}

/// Adds the numbers of processed and twice-processed queue elements to the detail of the
/// `at-least-once` check.
fn describe_queues(processed: &Processed, report: &mut RunReport) {
    let mut checks = report.checks.iter_mut();
    let queues = checks.find(|check| check.name == "at-least-once" && check.ok);
    if let Some(check) = queues.filter(|_| processed.elements > 0) {
        check.detail = format!(
            "elements removed; {}{PROCESSED}, {} of them twice",
            processed.elements,
            processed.twice.len()
        );
        report.noteworthy_checks.push(check.name.clone());
    }
}
