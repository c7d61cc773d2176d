//! Evaluates a scenario's expectations against a finished run.
//!
//! No expectation is skipped silently. Each one is met, missed, or reported as not evaluated. A
//! missed or unevaluated expectation makes the run fail, so a run with the verdict `pass` has met
//! every expectation.

use super::claim_checks::RunTiming;
use super::queue_duplicates::{Processed, processed};
use super::subjects::{missed_subjects, subjects_of};
use super::{claim_checks, downtime_limits, unmet_expectations};
use zabsim_format::format::{Expect, FaultOutcome, HoldOutcome, Scenario, wrong_outcomes};
use zabsim_format::library::{BUG_SCRIPTS, LIBRARY};
use zabsim_model::holders::vacancy;
use zabsim_simulator::{
    Examiner, ProgramEnd, ProgramEvent, ProgramSpec, RunOutcome, fault_free_period, remove_accepted,
};
use zabsim_types::cause::{Code, Diagnosis};
use zabsim_types::downtime::Subject;
use zabsim_types::facts::facts_of;
use zabsim_types::phrases::PROCESSED;
use zabsim_types::run::{CheckKind, CheckReport, Class, Finding, RunReport, Verdict};
use zabsim_types::text::quoted;
use zabsim_types::{Time, diagnosis};
use zabsim_workloads::Script;

/// Maximum number of problems in one message. `RunReport::unmet` lists all missed expectations.
const LISTED_MAX: usize = 8;

/// The problems and notes collected while evaluating a run's expectations.
#[derive(Default)]
struct Problems {
    /// Expectations that the run contradicts.
    wrong: Vec<Diagnosis>,
    /// Expectations whose situation never occurred in the run, or that could not be evaluated.
    unexercised: Vec<Diagnosis>,
    /// Remarks that do not change the verdict.
    notes: Vec<String>,
}

/// The scenario that a run is evaluated against.
pub(super) struct Expectations<'a> {
    /// The scenario as the user wrote it.
    scenario: &'a Scenario,
    /// The scenario with this seed's random choices.
    generated: &'a Scenario,
    /// The scripted clients' records of their holds and claims during the run.
    script: &'a Script,
    /// Whether a violation, a panic or a limit stopped the run before its planned end.
    ended_early: bool,
    /// The programs' fault-free period, or `None` if the run stopped before it could be evaluated.
    fault_free: Option<(Time, Time)>,
}

impl Problems {
    /// Records that an expectation could not be evaluated. `key` identifies it in fingerprints, and
    /// `what` names it in the message.
    fn not_evaluated(&mut self, key: &str, what: &str, reason: &str) {
        let found = diagnosis!(NotEvaluated, "{what} was not evaluated: {reason}");
        self.unexercised.push(found.with("key", key));
    }

    /// Stores the problems in the report. An unmet expectation makes a passing run fail.
    fn write_to(self, outcome: &mut RunOutcome, expected: Verdict) {
        let (check, decisive) = match self.wrong.is_empty() {
            true => (CheckKind::NotExercised, &self.unexercised),
            false => (CheckKind::Expectation, &self.wrong),
        };
        let report = &mut outcome.report;
        let all = self.wrong.iter().chain(&self.unexercised);
        report.unmet.extend(all.map(|found| found.message.clone()));
        let (has_passed, end) = (report.verdict == Verdict::Pass, report.virtual_ms);
        let finding = decisive.first().filter(|_| has_passed).map(|first| {
            let causes = decisive.iter().map(|found| found.cause.clone());
            let mut first = first.clone().map_message(|_| join(&report.unmet));
            first.cause = first.cause.with_other_causes(causes);
            Finding::new(check, Class::Expectation, Time::from_ms(end), first)
        });
        outcome.decide(Vec::from_iter(finding), expected);
        if !self.notes.is_empty() {
            let notes = CheckReport::passed(CheckKind::NotExercised, 0, join(&self.notes));
            outcome.report.checks.push(notes);
        }
    }
}

/// Joins the problems into one message that lists at most `LISTED_MAX` of them.
fn join(problems: &[String]) -> String {
    match problems.split_at_checked(LISTED_MAX) {
        Some((first, rest @ [_, ..])) => format!("{}; and {} more", first.join("; "), rest.len()),
        _ => problems.join("; "),
    }
}

/// The reason why an expectation could not be evaluated if the run stopped before its planned end.
const ENDED_EARLY: &str = "the run ended early";

impl<'a> Expectations<'a> {
    /// Prepares the evaluation of a run whose programs' properties have not been checked yet.
    pub(super) fn new(
        scenario: &'a Scenario,
        generated: &'a Scenario,
        script: &'a Script,
        outcome: &RunOutcome,
    ) -> Self {
        let (report, programs) = (&outcome.report, &generated.programs);
        let end_us = generated.clients_start_us() + generated.plan.safety_us;
        let is_halted = (report.check(CheckKind::Liveness))
            .is_some_and(|check| check.examined == 0)
            || report.virtual_ms < end_us / 1_000;
        let fault_free = (outcome.inputs.as_ref())
            .and_then(|inputs| fault_free_period(programs, &generated.expect.held, inputs));
        Expectations {
            scenario,
            generated,
            script,
            ended_early: report.verdict != Verdict::Pass && is_halted
                || !programs.is_empty() && fault_free.is_none(),
            fault_free,
        }
    }

    /// Adds the unmet expectations to the outcome.
    pub(super) fn check(&self, outcome: &mut RunOutcome, examiner: Examiner<'_>) {
        let (expect, mut problems) = (&self.scenario.expect, Problems::default());
        let is_evaluated =
            |report: &RunReport| [Verdict::Pass, expect.verdict].contains(&report.verdict);
        if is_evaluated(&outcome.report) {
            self.check_holders(outcome, &mut problems, examiner);
        }
        self.explain_deadlock(outcome);
        let log = outcome.log.as_ref();
        let processed = log.map(|log| processed(&outcome.history, log));
        let processed = processed.unwrap_or_default();
        describe_queues(&processed, &mut outcome.report);

        if outcome.report.verdict != expect.verdict {
            let expected = expect.verdict.word();
            let message = (outcome.report.mark_unexpected(expect.verdict)).unwrap_or_else(|| {
                format!("no check was violated, expected the verdict {expected}")
            });
            problems = Problems::default();
            (problems.wrong)
                .push(Diagnosis::new(Code::WrongVerdict, message).with("expected", expected));
        }
        if is_evaluated(&outcome.report) {
            self.check_events(outcome, &mut problems);
            self.check_coverage(outcome, &mut problems);
            self.check_final_state(outcome, &processed, &mut problems);
            self.check_downtime(&outcome.report, &mut problems);
            let subjects = subjects_of(self.scenario);
            let missed = missed_subjects(&subjects, &outcome.report, &outcome.history);
            // Add a note for each part of the scenario that the run did not exercise. Skip the
            // faults, because `RunReport::untriggered` already lists them.
            let missed = missed.into_iter().map(|index| &subjects[index]);
            let missed = missed.filter(|subject| subject.fault().is_none());
            (problems.notes).extend(missed.map(|subject| subject.complaint().to_string()));
        } else if let keys @ [_, ..] = &configured_kinds(expect)[..] {
            let keys = keys.join(", ");
            let note = format!("expectations skipped because the run had already failed: {keys}");
            problems.notes.push(note);
        }
        let may_trigger = |label: &String| expect.faults.get(label) != Some(&FaultOutcome::Never);
        outcome.report.untriggered.retain(may_trigger);
        problems.write_to(outcome, expect.verdict);
    }

    /// Evaluates `held`, `within` and `as_holder_of`. If the run has passed so far, the first
    /// violation sets its verdict. If the run has already failed as expected, a violation with a
    /// different verdict counts as an unmet expectation.
    fn check_holders(
        &self,
        outcome: &mut RunOutcome,
        problems: &mut Problems,
        examiner: Examiner<'_>,
    ) {
        let (generated, ended_early) = (self.generated, self.ended_early);
        let within: Vec<_> = generated
            .programs
            .iter()
            .flat_map(ProgramSpec::held)
            .collect();
        if ended_early {
            for held in generated.expect.held.iter().chain(&within) {
                let what = format!("the holder of {}", quoted(&held.what));
                problems.not_evaluated("held", &what, ENDED_EARLY);
            }
        }
        let staleness = outcome.options.staleness.as_ref();
        let disruptions = staleness.map_or(&[][..], |staleness| &staleness.unrest);
        let programs_end = self.fault_free.map_or(Time::ZERO, |(_, end)| end);
        let entries = outcome.report.timeline.iter();
        let preemptions = entries.filter_map(|it| Some((it.at, it.preemption()?.duration_us)));
        let preemptions = Vec::from_iter(preemptions);
        let timing = (!ended_early).then_some(RunTiming {
            preemptions: &preemptions,
            disruptions,
            programs_end,
        });
        let (mut found, unchecked) =
            claim_checks::check_claims(generated, &outcome.history, timing);
        problems.unexercised.extend(unchecked);
        found.sort_by_key(|finding| finding.at);
        let end = Time::from_ms(outcome.report.virtual_ms);
        found
            .iter_mut()
            .for_each(|finding| finding.at = finding.at.min(end));
        let (found, verdict) = (
            remove_accepted(outcome, found, examiner),
            outcome.report.verdict,
        );
        if verdict == Verdict::Pass {
            return outcome.decide(found, self.scenario.expect.verdict);
        }
        let others = found
            .into_iter()
            .filter(|finding| finding.verdict != verdict);
        (problems.wrong).extend(others.map(|finding| finding.diagnosis));
        if verdict != Verdict::Fail && !ended_early {
            let (history, periods) = (&outcome.history, self.fault_free.as_slice());
            let vacancies = (within.iter())
                .filter_map(|held| vacancy(history, &held.what, held.within_us, periods));
            problems.wrong.extend(vacancies.map(|gap| gap.diagnosis()));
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
    fn check_events(&self, outcome: &RunOutcome, problems: &mut Problems) {
        let (expect, plan) = (&self.scenario.expect, &self.generated.plan);
        let (holds, hold_records) = (&self.scenario.holds, &self.script.holds);
        let wrong = &mut problems.wrong;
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
    fn check_coverage(&self, outcome: &RunOutcome, problems: &mut Problems) {
        let (expect, report) = (&self.scenario.expect, &outcome.report);
        // A program that zabsim cannot run must not satisfy `verdict = "crashed"`.
        let mut events = outcome.inputs.iter().flat_map(|inputs| inputs.events());
        let unrunnable = events.find_map(|recorded| match recorded.event {
            ProgramEvent::Ends(ProgramEnd::Failed(reason)) => Some(reason),
            _ => None,
        });
        if let Some(reason) = unrunnable {
            problems.not_evaluated("verdict", "`verdict`", &format!("a program {reason}"));
        }
        problems
            .unexercised
            .extend(unmet_expectations::untriggered_faults(expect, report));

        let is_real = self.scenario.plan.ensemble.real_servers.is_some();
        let is_reached = |mark: &&String| {
            let mut reached = report.reached.iter();
            reached.any(|reached| reached.mark == **mark && reached.count > 0)
        };
        let has_examined = |name: &&String| {
            let mut checks = report.checks.iter();
            checks.any(|check| check.name.family() == *name && check.examined > 0)
        };
        let marks = expect.reach.iter().filter(|mark| !is_reached(mark));
        let checks = expect.examine.iter().filter(|name| !has_examined(name));
        if !is_real {
            let marks = marks.map(|mark| {
                diagnosis!(MarkNotReached, "`{mark}` was not reached").with("mark", mark)
            });
            let checks = checks.map(|check| {
                diagnosis!(CheckIdle, "the check `{check}` examined nothing").with("check", check)
            });
            problems.unexercised.extend(marks.chain(checks));
            return;
        }
        let names: Vec<&str> = marks.chain(checks).map(String::as_str).collect();
        if names.is_empty() {
            return;
        }
        let found = diagnosis!(
            NotReportedByRealServers,
            "`{}` in `reach` or `examine` was not evaluated: real servers do not report their \
             internal state",
            names.join("`, `")
        );
        match has_shipped_coverage_keys(self.scenario) {
            true => problems.notes.push(found.message),
            false => problems.unexercised.push(found),
        }
    }

    /// Evaluates `downtime` and `expired_sessions`.
    fn check_downtime(&self, report: &RunReport, problems: &mut Problems) {
        let (expect, downtime) = (&self.scenario.expect, &report.downtime);
        (problems.wrong).extend(downtime_limits::exceeded(expect, downtime));
        if self.ended_early && (!expect.downtime_us.is_empty() || expect.expired_sessions.is_some())
        {
            return problems.not_evaluated("downtime", "the downtime", ENDED_EARLY);
        }
        for name in downtime_limits::unmeasured(expect, downtime) {
            let reason = match name == Subject::Ensemble.name() {
                true => "zabsim observed no leader",
                false => "no program has that name, and no client held such a claim",
            };
            let what = format!("the downtime of {}", quoted(name));
            problems.not_evaluated("downtime", &what, reason);
        }
    }

    /// Evaluates the expectations that only a complete run can confirm.
    fn check_final_state(
        &self,
        outcome: &RunOutcome,
        processed: &Processed,
        problems: &mut Problems,
    ) {
        let expect = &self.scenario.expect;
        if self.ended_early {
            for (label, outcome) in &expect.faults {
                if *outcome == FaultOutcome::Never {
                    problems.not_evaluated("fault", &format!("`expect` of `{label}`"), ENDED_EARLY);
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
                    problems.not_evaluated(
                        "hold",
                        &format!("`expect` of hold-{}", index + 1),
                        ENDED_EARLY,
                    );
                }
            }
        }
        let log = match &outcome.log {
            _ if self.ended_early => Err(ENDED_EARLY),
            None => Err("the run has no committed log"),
            Some(log) => Ok(log),
        };
        match log {
            Ok(log) => (problems.wrong).extend(unmet_expectations::wrong_final_nodes(
                expect,
                &outcome.history,
                outcome.starting_tree.as_deref(),
                log,
            )),
            Err(reason) if !expect.tree.is_empty() => {
                problems.not_evaluated("tree", "`tree`", reason)
            }
            Err(_) => {}
        }
        if expect.worked_on_once {
            let (key, what) = ("worked_on_once", "`processed_once`");
            match log {
                Err(reason) => problems.not_evaluated(key, what, reason),
                Ok(_) if processed.elements == 0 => {
                    problems.not_evaluated(key, what, "no client processed a queue element");
                }
                Ok(_) => problems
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
    if processed.elements > 0 && report.check(CheckKind::AtLeastOnce).is_some() {
        let (count, twice) = (processed.elements, processed.twice.len());
        let detail = format!("elements removed; {count}{PROCESSED}, {twice} of them twice");
        report.note(CheckKind::AtLeastOnce.into(), &detail);
    }
}
