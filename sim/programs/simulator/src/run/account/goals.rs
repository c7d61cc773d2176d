//! Lists what a test of unmodified programs should exercise, and decides whether a run did.

use super::activity::activity_of;
use crate::evaluation::checks::properties::{PropertyCheck, property_checks};
use crate::evaluation::index::programs::ProgramEvents;
use crate::evaluation::unclaimed::Unclaimed;
use crate::spec::programs::{ClaimSpec, ProgramSpec};
use crate::spec::{ClaimOptions, Expectation, ProgramKind};
use std::collections::BTreeSet;
use zabsim_engine::account::{Activity, Gap, Severity};
use zabsim_engine::environment::external::RecordedInputs;
use zabsim_engine::spec::Plan;
use zabsim_engine::spec::WarningKind;
use zabsim_engine::spec::limits::Captured;
use zabsim_types::HistoryEvent;
use zabsim_types::cause::{Cause, Code};
use zabsim_types::run::RunReport;

/// The parts of a test that determine its goals.
#[derive(Clone, Copy)]
pub struct TestSetup<'a> {
    /// The programs.
    pub programs: &'a [ProgramSpec],
    /// Whether built-in clients run in addition to the programs.
    pub has_built_in_clients: bool,
    /// Whether the test has ZooKeeper servers.
    pub has_servers: bool,
    /// Whether the test asks for the profile without faults, and scripts none either.
    pub is_calm: bool,
    /// Whether the test has random or scripted faults, or requires some with `strict = true`.
    pub asks_for_faults: bool,
    /// Whether the test requires a connection with `strict = true`.
    pub asks_for_connection: bool,
    /// Whether the test has a requirement that is not a property of a program, such as `held`.
    pub has_requirements: bool,
}

/// Something that at least one run of a test should exercise.
#[derive(Clone, Debug)]
pub struct Goal {
    kind: Kind,
    /// The description of the goal, for the case that no run meets it.
    pub gap: Gap,
}

#[derive(Clone, Debug)]
enum Kind {
    /// The claim's `from` pattern matches.
    Claim(Box<ClaimSpec>),
    /// The claim of a test framework, which every run meets.
    OptionalClaim,
    /// The property examines something.
    Property(PropertyCheck),
    /// A test that may run forever connects, claims or exercises a property.
    Progress,
    /// A program connects to a server or a peer.
    Connection,
    /// Only the journals of earlier releases have missed this goal. Their runs inferred nothing.
    Released,
    /// A declared or inferred property examines something, or the checks see a client.
    AnyProperty,
    /// Like `AnyProperty`, for a test that requires only progress.
    SafetyProperty,
    /// A fault hits a running program.
    Fault,
    /// The run has no warning of this kind.
    NoWarning(WarningKind),
    /// Like `Progress`, for programs that must keep running and get the servers' addresses.
    Use,
    /// A write succeeds, if the programs send any and have no other result.
    Write,
    /// A built-in client gets a response.
    Operation,
}

impl TestSetup<'_> {
    /// Lists the goals that the programs declare: their claim patterns, then their properties.
    pub fn declared_goals(&self) -> Vec<Goal> {
        let mut goals = Vec::new();
        let mut add = |kind, cause, problem| {
            let gap = Gap::of_declared(cause, problem);
            goals.push(Goal { kind, gap });
        };
        let mut patterns = BTreeSet::new();
        for (claim, options) in self.programs.iter().flat_map(claims_of) {
            if patterns.insert((&claim.from, &claim.what))
                && let Some(problem) = Unclaimed::new([claim]).complaint()
            {
                let cause = Cause::new(Code::PatternNeverMatched)
                    .with("from", &claim.from)
                    .with("claim", claim.what.as_deref().unwrap_or_default());
                let kind = match options.framework {
                    true => Kind::OptionalClaim,
                    false => Kind::Claim(Box::new(claim.clone())),
                };
                add(kind, cause, problem);
            }
        }
        for check in property_checks(self.programs) {
            let cause = Cause::new(Code::NothingExamined).with("property", check.name());
            let problem = check.complaint();
            add(Kind::Property(check), cause, problem);
        }
        goals
    }

    /// Lists the goals that any test has, without declaring them.
    pub fn implied_goals(&self) -> Vec<Goal> {
        let mut goals = Vec::new();
        let names_servers = |program: &ProgramSpec| {
            let mut words =
                (program.run.iter()).chain(program.environment.iter().map(|(_, value)| value));
            words.any(|word| word.contains("{servers}"))
        };
        let mut add = |kind: Kind, code, problem: &str, hint: &str| {
            let gap = Gap {
                cause: match kind {
                    Kind::NoWarning(_) => Cause::new(code).with("problem", problem),
                    _ => Cause::new(code),
                },
                problem: problem.to_string(),
                hint: hint.to_string(),
                severity: match kind {
                    Kind::Progress => Severity::Error,
                    Kind::SafetyProperty => Severity::Note,
                    Kind::Connection if !self.asks_for_connection => Severity::Note,
                    Kind::Fault if !self.asks_for_faults => Severity::Note,
                    Kind::AnyProperty if !self.asks_for_faults || self.is_calm => Severity::Note,
                    _ => Severity::Warning,
                },
                depends_on_seed: !self.asks_for_connection
                    || !matches!(kind, Kind::Progress | Kind::Connection),
            };
            goals.push(Goal { kind, gap });
        };
        if self.programs.is_empty() {
            if self.has_built_in_clients {
                add(
                    Kind::Operation,
                    Code::NoOperation,
                    "no client got a response, so no operation was checked",
                    "add a [[workload]] or an [[op]], or set `clients = 0` to check only the servers",
                );
            }
            return goals;
        }
        // A program that must finish or become ready is tested even if it connects to nothing.
        let has_target = |it: &ProgramSpec| it.host.kind.is_some() || it.host.ready.is_some();
        let has_other_test = self.has_built_in_clients || self.has_requirements;
        if self.has_servers && !has_other_test && !self.programs.iter().any(has_target) {
            add(
                Kind::Progress,
                Code::NoProgress,
                "no host connected, made a claim or finished, so nothing was tested",
                "use the connection string that zabsim provides, or test without servers",
            );
        }
        if self.has_servers {
            add(
                Kind::Connection,
                Code::NoConnection,
                "no program connected to ZooKeeper or to another host",
                "use the connection string that zabsim provides, or test without servers",
            );
        }
        let has_property = self.has_requirements || self.programs.iter().any(declares_property);
        if !has_property {
            add(
                Kind::Released,
                Code::NoProperty,
                "no property of the programs was checked, only that they did not crash",
                "add a claim or an expectation (docs/guides/properties.md), or make them jobs",
            );
        }
        if !self.is_calm {
            add(
                Kind::Fault,
                Code::NoFault,
                "no fault was injected while the tested programs were running",
                "keep them running longer, add faults, or choose the fault profile \"calm\"",
            );
        }
        let has_safety = self.has_requirements || self.programs.iter().any(declares_safety);
        if !has_property || !has_safety && !self.is_calm {
            add(
                match has_property {
                    true => Kind::SafetyProperty,
                    false => Kind::AnyProperty,
                },
                Code::NoProperty,
                "no safety property was checked, only that the programs did not crash or stay broken",
                "add a claim, a history or a check command (docs/guides/properties.md)",
            );
        }
        add(
            Kind::Write,
            Code::NoOperation,
            "ZooKeeper rejected every write of the programs",
            "see the errors with `zabsim run -v`, and create the parents of their nodes",
        );
        if self.has_servers
            && !has_other_test
            && self.programs.iter().any(has_target)
            && self.programs.iter().any(names_servers)
        {
            add(
                Kind::Use,
                Code::NoProgress,
                "no program used the servers' addresses that it got, made a claim or finished",
                "see what the programs wait for with `zabsim run -v`, or test without servers",
            );
        }
        for kind in WarningKind::DOUBTS {
            let (problem, hint) = kind.doubt().expect("only doubts are listed");
            add(Kind::NoWarning(kind), Code::Doubt, problem, hint);
        }
        goals
    }

    /// Examines a run. `plan` has its generated faults. Returns `None` if it had no programs.
    pub fn activity(
        &self,
        plan: &Plan,
        run @ (report, _): (&RunReport, &[HistoryEvent]),
        inputs: Option<&RecordedInputs>,
        captured: &Captured,
    ) -> Option<Activity> {
        let inputs = inputs.filter(|_| !self.programs.is_empty())?;
        // A test function that must finish is the test. The other programs only support it.
        let is_test = |program: &ProgramSpec| {
            claims_of(program).any(|(_, options)| options.framework)
                && program.host.kind == Some(ProgramKind::Job)
        };
        let has_test = self.programs.iter().any(is_test);
        let is_tested = |program: &ProgramSpec| !has_test || is_test(program);
        let events = ProgramEvents::of(self.programs, plan, report, inputs);
        let mut activity = activity_of(&events, is_tested, run);
        activity.warnings.clone_from(&captured.warnings);
        let has_skipped_fault = report.refused.iter().any(|refused| !refused.generated);
        (activity.warnings).extend(has_skipped_fault.then_some(WarningKind::IdleFault));
        let has_unknown_name = !captured.unknown_names.is_empty();
        (activity.warnings).extend(has_unknown_name.then_some(WarningKind::Unreachable));
        if !activity.connected.is_empty() || !self.has_servers {
            activity.warnings.remove(&WarningKind::Unreachable);
        }
        Some(activity)
    }
}

fn claims_of(program: &ProgramSpec) -> impl Iterator<Item = (&ClaimSpec, &ClaimOptions)> {
    let claims = program.claims.iter().enumerate();
    claims.map(|(index, claim)| (claim, program.host.claim(index)))
}

fn declares_property(program: &ProgramSpec) -> bool {
    let host = &program.host;
    host.kind.is_some_and(|it| it != ProgramKind::Workload)
        || host.history.is_some()
        || !host.expectations.is_empty()
        || claims_of(program).any(|(_, options)| !options.framework)
}

/// Whether the program has a property that a wrong result would violate, and not only a missing one.
fn declares_safety(program: &ProgramSpec) -> bool {
    let host = &program.host;
    let is_progress = |it: &_| matches!(it, Expectation::Prints { .. } | Expectation::Znode { .. });
    matches!(host.kind, Some(ProgramKind::Job | ProgramKind::Check))
        || host.history.is_some()
        || !host.expectations.iter().all(is_progress)
        || claims_of(program).any(|(_, options)| !options.framework)
}

/// Returns the `goals` that a run missed. Only the implied goals need its `activity`.
pub fn missed_goals<'a>(
    goals: impl Iterator<Item = &'a Goal> + Clone,
    (report, history): (&RunReport, &[HistoryEvent]),
    activity: Option<&Activity>,
) -> Vec<&'a Goal> {
    let mut unclaimed = Unclaimed::new(goals.clone().filter_map(|goal| match &goal.kind {
        Kind::Claim(claim) => Some(&**claim),
        _ => None,
    }));
    unclaimed.see(history);
    let is_missed = |goal: &&Goal| match (&goal.kind, activity) {
        (Kind::Claim(claim), _) => unclaimed.contains(claim),
        (Kind::Property(check), _) => !report.has_examined(check.name()),
        (Kind::Operation, _) => report.client_ops.answered() == 0,
        (Kind::OptionalClaim | Kind::Released, _) | (_, None) => false,
        (Kind::Progress | Kind::Use, Some(seen)) => {
            seen.connected.is_empty() && !seen.has_examined() && !seen.has_finished
        }
        (Kind::Connection, Some(seen)) => seen.connected.is_empty(),
        (Kind::AnyProperty, Some(seen)) => {
            !seen.has_examined()
                && !seen.has_operations
                && seen.connected.is_empty()
                && seen.inferred.is_empty()
        }
        (Kind::SafetyProperty, Some(seen)) => {
            !seen.has_claims_or_assertions() && !seen.has_operations
        }
        (Kind::NoWarning(kind), Some(seen)) => seen.warnings.contains(kind),
        (Kind::Write, Some(seen)) => {
            seen.has_only_rejected_writes && !seen.has_examined() && !seen.has_finished
        }
        (Kind::Fault, Some(seen)) => seen.faults.is_empty(),
    };
    goals.filter(is_missed).collect()
}
