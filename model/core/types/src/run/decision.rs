//! Decides the verdict of a run from the *findings* of its checks.
//!
//! [`RunReport::decide`] is the only function that can set the verdict:
//!
//! ```compile_fail,E0616
//! use zabsim_types::run::{RunReport, Verdict};
//! RunReport::default().verdict = Verdict::Fail;
//! ```
//!
//! The finding that a run reports determines its fingerprint, so a change of precedence makes known
//! failures look new.

use super::check_id::{CheckId, CheckKind};
use super::timeline::TimelineEvent;
use super::{RunReport, TimelineEntry, Topic, Verdict, Violation};
use crate::Time;
use crate::cause::Code;
use crate::cause::{Cause, Diagnosis};
use std::collections::BTreeSet;

/// The detail of a check whose violations were all accepted.
pub const ONLY_ACCEPTED: &str = "only accepted violations";

/// The kinds of findings, in order of precedence. An earlier one can explain a later one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Class {
    /// The real machine disturbed the run, so no other finding can be trusted.
    Machine,
    /// A server, a client or a check panicked.
    Panic,
    /// An invariant or a guarantee to clients was violated.
    Safety,
    /// zabsim could not simulate the run to its end.
    Limitation,
    /// The servers or the clients did not recover after the faults.
    Stuck,
    /// A program failed, deadlocked, or was not ready in time.
    Exit,
    /// A check could not decide.
    Incomplete,
    /// A program misused ZooKeeper, and its scenario makes that hint an error.
    Misuse,
    /// A program failed, and a restart hid that.
    HiddenExit,
    /// A property of an application was violated.
    Property,
    /// A claim had no holder in time after the faults.
    Vacancy,
    /// A scenario's `held` or `as_holder_of` was violated.
    Claim,
    /// Another expectation of a scenario was not met.
    Expectation,
    /// Something that holds without faults did not hold again after them.
    Recovery,
}

/// How a finding relates to the others of its class.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Role {
    /// It is independent of them.
    Alone,
    /// It is part of the fingerprint of any other joint one, so that a known failure cannot hide it.
    Joint,
    /// It repeats or follows from an earlier one of its check, and counts only if none remains, or
    /// if it shows another bug.
    Repeat,
}

/// A problem that a check has found in a run.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Finding {
    /// The check.
    pub check: CheckId,
    /// The precedence.
    pub class: Class,
    /// The verdict of a run that reports this finding.
    pub verdict: Verdict,
    /// The time at which the problem became certain.
    pub at: Time,
    /// The cause and the message.
    pub diagnosis: Diagnosis,
    /// The relation to other findings.
    pub role: Role,
}

impl Finding {
    /// Creates an independent finding with the usual verdict of its class.
    pub fn new(check: impl Into<CheckId>, class: Class, at: Time, diagnosis: Diagnosis) -> Finding {
        let verdict = match class {
            Class::Machine | Class::Limitation | Class::Incomplete => Verdict::Undecided,
            Class::Panic | Class::Exit | Class::HiddenExit => Verdict::Crashed,
            Class::Stuck => Verdict::Stuck,
            _ => Verdict::Fail,
        };
        Finding {
            check: check.into(),
            class,
            verdict,
            at,
            diagnosis,
            role: Role::Alone,
        }
    }

    /// Creates a finding from the result of a released check.
    pub fn of(class: Class, violation: impl Into<Violation>, cause: Cause) -> Finding {
        let Violation {
            check,
            at_ms,
            message,
        } = violation.into();
        let diagnosis = Diagnosis { cause, message };
        Finding::new(check, class, Time::from_ms(at_ms), diagnosis)
    }

    /// Whether the finding is about the application, and not about the servers or the simulator.
    pub fn is_applications(&self) -> bool {
        self.class > Class::Incomplete || self.check.is_applications()
    }

    /// Returns the finding as a report stores it.
    pub fn violation(&self) -> Violation {
        Violation {
            check: self.check.clone(),
            at_ms: self.at.as_ms(),
            message: self.diagnosis.message.clone(),
        }
    }

    /// Removes the proven findings that `accept` covers. The first remaining one of a check is no
    /// repeat.
    pub fn filter(
        findings: Vec<Finding>,
        mut accept: impl FnMut(&Finding) -> bool,
    ) -> Vec<Finding> {
        let (mut kept, mut violated) = (Vec::new(), BTreeSet::new());
        for mut finding in findings {
            let is_proven = finding.verdict != Verdict::Undecided;
            if is_proven && accept(&finding) {
                continue;
            }
            let is_first = !is_proven || violated.insert(finding.check.clone());
            if is_first && finding.role == Role::Repeat {
                finding.role = match is_proven && finding.class == Class::Property {
                    true => Role::Joint,
                    false => Role::Alone,
                };
            }
            kept.push(finding);
        }
        kept
    }

    /// Returns the finding that a run reports. Within a class, a proven one comes first, then the
    /// earliest if they are properties, and otherwise the first in the list.
    pub fn decisive(findings: &[Finding]) -> Option<&Finding> {
        let rank = |finding: &&Finding| {
            let at = (finding.class == Class::Property).then_some(finding.at);
            (finding.class, finding.verdict == Verdict::Undecided, at)
        };
        let findings = findings
            .iter()
            .filter(|finding| finding.role != Role::Repeat);
        let first = findings.clone().min_by_key(rank)?;
        let better = findings.filter(|finding| finding.explains(first));
        better.min_by_key(rank).or(Some(first))
    }

    /// Whether this finding is reported instead of `other`, although its class comes later.
    fn explains(&self, other: &Finding) -> bool {
        let is_proven_property = self.class == Class::Property && self.verdict == Verdict::Fail;
        is_proven_property
            && match other.check.kind {
                // A program often exits because of the violation that it has just reported.
                CheckKind::Program => self.at.as_ms() <= other.at.as_ms(),
                // The programs may have been stopped before they could meet their expectations.
                CheckKind::Limitation => {
                    self.check.kind == CheckKind::Sanitizers && other.class != Class::Machine
                }
                _ => other.verdict == Verdict::Undecided,
            }
    }

    /// Returns the cause with a digest of the other joint findings. Of a check of the programs'
    /// output, only the first counts.
    fn joint_cause(&self, findings: &[Finding]) -> Cause {
        let mut seen = BTreeSet::new();
        let joint = findings.iter().filter(|other| {
            let kind = other.check.kind;
            (self.role, other.role, self.class) == (Role::Joint, Role::Joint, other.class)
                && (seen.insert(&other.check)
                    || !matches!(kind, CheckKind::NeverPrints | CheckKind::Sanitizers))
        });
        let causes = joint.map(|other| match other.diagnosis.cause.clone() {
            cause if other.check == self.check => cause,
            cause => cause.with("check", &other.check),
        });
        self.diagnosis.cause.clone().with_other_causes(causes)
    }
}

impl RunReport {
    /// Whether the run had the expected verdict, and met its scenario's other expectations.
    pub fn as_expected(&self) -> bool {
        self.as_expected
    }

    /// Returns the class of the run's violation, or `None` if it has none or was read from a file.
    pub fn class(&self) -> Option<Class> {
        Finding::decisive(&self.findings).map(|finding| finding.class)
    }

    /// If the verdict is not `expected`, notes that in the violation's cause, and describes it.
    pub fn mark_unexpected(&mut self, expected: Verdict) -> Option<String> {
        let cause = self.cause().filter(|_| self.verdict != expected)?;
        self.set_cause(cause.with_presentation(|shown| shown.unexpected = true));
        let (verdict, expected) = (self.verdict.word(), expected.word());
        Some(format!("the verdict is {verdict}, expected {expected}"))
    }

    /// Returns the problem of the real machine that left the run undecided, if any.
    pub fn machine_problem(&self) -> Option<&str> {
        let violation = self.violation.as_ref()?;
        (self.verdict == Verdict::Undecided && self.cause()?.code == Code::MachineProblem)
            .then_some(&violation.message)
    }

    /// Returns the run's violation, followed by the application's other failures. The list can have
    /// duplicates. A report that was read from a file has only its violation.
    pub fn failures(&self) -> Vec<Finding> {
        let others = (self.findings.iter())
            .filter(|finding| finding.role != Role::Repeat && finding.is_applications());
        let first = self.cause().and(self.reported());
        first.into_iter().chain(others.cloned()).collect()
    }

    /// Returns the findings of all checks. A report that was read from a file has none.
    pub fn findings(&self) -> &[Finding] {
        &self.findings
    }

    /// Makes the finding with this index a failure of its own, even if it is a repeat. With a
    /// `bug`, it also gets a symptom of its own.
    pub fn set_apart(&mut self, index: usize, bug: Option<String>) {
        let finding = &mut self.findings[index];
        (finding.diagnosis.cause.fields).extend(bug.map(|id| ("bug".into(), id)));
        if finding.role == Role::Repeat {
            finding.role = Role::Alone;
        }
    }

    /// Returns the stored violation as a finding that precedes any other, unless that explains it.
    fn reported(&self) -> Option<Finding> {
        let class = match self.machine_problem() {
            Some(_) => Class::Machine,
            None => Class::Panic,
        };
        let cause = self.cause().unwrap_or_default();
        let mut finding = Finding::of(class, self.violation.clone()?, cause);
        finding.verdict = self.verdict;
        Some(finding)
    }

    /// Adds `findings` to those of earlier calls, and sets the verdict, the violation and whether
    /// the run went as `expected`. Set `unmet` first.
    pub fn decide(&mut self, findings: Vec<Finding>, expected: Verdict) {
        for finding in &findings {
            if finding.verdict != Verdict::Undecided {
                self.mark_violated(&finding.check, &finding.diagnosis.message);
            }
        }
        let mut all = std::mem::take(&mut self.findings);
        // A report that was loaded or converted has a verdict, but no findings.
        if all.is_empty() {
            all.extend(self.reported());
        }
        let previous = Finding::decisive(&all).cloned();
        all.extend(findings);
        if let Some(finding) =
            Finding::decisive(&all).filter(|finding| Some(*finding) != previous.as_ref())
        {
            // The simulator's findings have only a millisecond, and must follow its events.
            if finding.class > Class::Incomplete {
                self.add_violation_entry(&finding.check, finding.at);
            } else if finding.verdict == Verdict::Fail {
                let end = Time::from_ms(finding.at.as_ms()).plus(999);
                self.add_violation_entry(&finding.check, end);
            }
            (self.decided.verdict, self.violation) = (finding.verdict, Some(finding.violation()));
            for check in &mut self.checks {
                check.cause = None;
                if check.name == finding.check && finding.class > Class::Incomplete {
                    check.examined = check.examined.max(1);
                    check.detail.clone_from(&finding.diagnosis.message);
                }
            }
            self.set_cause(finding.joint_cause(&all));
        }
        self.findings = all;
        self.as_expected =
            self.verdict == expected && self.unmet.is_empty() && self.machine_problem().is_none();
    }

    /// Records an expectation that the run did not meet, without changing its verdict.
    pub fn add_unmet(&mut self, expectation: String) {
        self.unmet.push(expectation);
        self.decide(Vec::new(), self.verdict);
    }

    /// Marks the entry of `check` as failed, if it has one that has passed so far.
    pub(crate) fn mark_violated(&mut self, check: &CheckId, message: &str) {
        let known = self.checks.iter_mut().find(|known| known.name == *check);
        if let Some(known) = known.filter(|known| known.ok) {
            (known.ok, known.examined) = (false, known.examined.max(1));
            known.detail = message.into();
        }
    }

    pub(crate) fn add_violation_entry(&mut self, check: &str, at: Time) {
        let (who, check) = (String::new(), check.into());
        let event = TimelineEvent::Violated { check };
        self.add_entry(TimelineEntry::new(at, who, Topic::Violation, &event));
    }

    /// Inserts an entry into the timeline, after the others of its time.
    pub fn add_entry(&mut self, entry: TimelineEntry) {
        let index = self.timeline.partition_point(|other| other.at <= entry.at);
        self.timeline.insert(index, entry);
    }
}

#[cfg(test)]
mod tests {
    use super::Class::*;
    use super::*;

    fn found(check: &str, class: Class, at_ms: u64) -> Finding {
        let code = match class {
            Machine => "machine-problem".into(),
            _ => format!("at-{at_ms}"),
        };
        let diagnosis = Diagnosis::new((*code).into(), check.into());
        Finding::new(check, class, Time::from_ms(at_ms), diagnosis)
    }

    fn with_role(role: Role, finding: Finding) -> Finding {
        Finding { role, ..finding }
    }

    fn decided(batches: &[&[Finding]]) -> RunReport {
        let mut report = RunReport::default();
        for batch in batches {
            report.decide(batch.to_vec(), Verdict::Pass);
        }
        report
    }

    /// The order in which the two findings arrive must not matter.
    #[track_caller]
    fn assert_wins(winner: &Finding, loser: &Finding) {
        let (one, other) = ([winner.clone()], [loser.clone()]);
        let both = [loser.clone(), winner.clone()];
        for batches in [&[&one[..], &other][..], &[&other, &one], &[&both]] {
            let report = decided(batches);
            assert_eq!(report.violation, Some(winner.violation()), "{loser:?}");
            assert_eq!(report.verdict, winner.verdict);
            assert_eq!(report.cause().unwrap().code, winner.diagnosis.cause.code);
            assert!(!report.as_expected());
        }
    }

    #[test]
    fn each_class_precedes_the_later_ones() {
        let table = [
            ("limitation", Machine, Verdict::Undecided),
            ("panic", Panic, Verdict::Crashed),
            ("durability", Safety, Verdict::Fail),
            ("limitation", Limitation, Verdict::Undecided),
            ("liveness", Stuck, Verdict::Stuck),
            ("program", Exit, Verdict::Crashed),
            ("history-limit", Incomplete, Verdict::Undecided),
            ("herd", Misuse, Verdict::Fail),
            ("program", HiddenExit, Verdict::Crashed),
            ("prints:app", Property, Verdict::Fail),
            ("no-holder", Vacancy, Verdict::Fail),
            ("one-holder", Claim, Verdict::Fail),
            ("expectation", Expectation, Verdict::Fail),
            ("lost-watch", Recovery, Verdict::Fail),
        ];
        for (index, (check, class, verdict)) in (0..).zip(table) {
            let earlier = found(check, class, index);
            assert_eq!(earlier.verdict, verdict);
            for (at_ms, (check, later, _)) in (0..).zip(table).skip(index as usize + 1) {
                match (class, later) {
                    (Incomplete, Property) => assert_wins(&found(check, later, at_ms), &earlier),
                    _ => assert_wins(&earlier, &found(check, later, at_ms)),
                }
            }
        }
    }

    #[test]
    fn a_proven_property_can_explain_an_earlier_class() {
        let property = found("assertions", Property, 5);
        assert_wins(&property, &found("program", Exit, 5));
        assert_wins(&property, &found("program", HiddenExit, 6));
        assert_wins(&found("program", Exit, 4), &property);
        assert_wins(&property, &found("view:app", Property, 6));
        let undecided = Finding {
            verdict: Verdict::Undecided,
            ..found("history:register", Property, 1)
        };
        assert_wins(&property, &undecided);
        assert_wins(&found("program", Exit, 9), &undecided);
        let sanitizer = found("sanitizers", Property, 7);
        assert_wins(&sanitizer, &found("limitation", Limitation, 1));
        assert_wins(&found("limitation", Machine, 9), &sanitizer);
    }

    #[test]
    fn joint_findings_change_the_fingerprint() {
        let joint = |check, at_ms| with_role(Role::Joint, found(check, Property, at_ms));
        let fingerprint = |findings: &[Finding]| decided(&[findings]).fingerprint();
        let line = joint("never-prints:app", 1);
        let alone = fingerprint(std::slice::from_ref(&line));
        assert_ne!(fingerprint(&[line.clone(), joint("view:app", 2)]), alone);
        let second_line = joint("never-prints:app", 2);
        assert_eq!(fingerprint(&[line.clone(), second_line]), alone);
        assert_eq!(fingerprint(&[line, found("view:app", Property, 2)]), alone);
    }

    #[test]
    fn a_repeat_counts_only_after_the_first_is_accepted() {
        let repeat = |at_ms| with_role(Role::Repeat, found("items:app", Property, at_ms));
        let mut undecided = found("history:register", Property, 0);
        undecided.verdict = Verdict::Undecided;
        let all = vec![
            undecided,
            found("items:app", Property, 1),
            repeat(2),
            repeat(3),
        ];
        for (accepted_ms, expected) in [(0, &[0, 1][..]), (1, &[0, 2]), (2, &[0, 3]), (3, &[0])] {
            let kept = Finding::filter(all.clone(), |found| found.at.as_ms() <= accepted_ms);
            let counted = kept.iter().filter(|found| found.role != Role::Repeat);
            let times = Vec::from_iter(counted.map(|found| found.at.as_ms()));
            assert_eq!(times, expected);
        }
    }

    #[test]
    fn a_run_is_as_expected_only_with_nothing_unmet() {
        let mut report = decided(&[&[found("liveness", Stuck, 1)]]);
        report.decide(Vec::new(), Verdict::Stuck);
        assert!(report.as_expected());
        report.add_unmet("a mark was not reached".into());
        assert!(!report.as_expected());
        let mut disturbed = RunReport::default();
        disturbed.decide(vec![found("limitation", Machine, 1)], Verdict::Undecided);
        assert!(!disturbed.as_expected());
    }

    #[test]
    fn a_violated_property_has_examined_something() {
        let mut report = RunReport::default();
        let mut entry = crate::run::CheckReport::passed("prints:app", 0, "lines");
        entry.ok = false;
        report.checks.push(entry);
        report.decide(vec![found("prints:app", Property, 1)], Verdict::Fail);
        assert!(report.has_examined("prints:app"));
    }

    #[test]
    fn a_loaded_report_keeps_its_violation() {
        let stored = serde_json::to_string(&decided(&[&[found("program", Exit, 3)]])).unwrap();
        for (at_ms, check) in [(4, "program"), (2, "assertions")] {
            let mut report: RunReport = serde_json::from_str(&stored).unwrap();
            report.decide(vec![found("assertions", Property, at_ms)], Verdict::Pass);
            assert_eq!(report.violation.unwrap().check, check);
        }
    }
}
