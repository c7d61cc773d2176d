//! *Subjects* are the parts of a scenario that a run may fail to exercise: scripted faults,
//! operations, holds, claims and application properties.
//!
//! A run *misses* a subject if it does not exercise that subject. If a single run misses a subject,
//! the report only gets a note, because random faults can legitimately prevent the subject. If
//! every run of a series of seeds misses a subject, the series fails, because the scenario does not
//! test what it describes.

use std::collections::{BTreeMap, BTreeSet};
use zabsim_format::format::{FaultOutcome, Scenario};
use zabsim_simulator::account::{Gap, Goal, TestSetup, missed_goals};
use zabsim_simulator::spec::{Action, Fault};
use zabsim_types::cause::{Cause, Code};
use zabsim_types::run::RunReport;
use zabsim_types::text::{self, quoted};
use zabsim_types::{CallId, HistoryEvent, HistoryKind, RecipeStep, Time};
use zabsim_workloads::{Hold, Recipe};

/// A part of a scenario that a run should exercise.
#[derive(Clone, Debug)]
pub struct Subject {
    kind: Kind,
    /// The message to report if the subject was not exercised.
    complaint: String,
}

/// The kind of a subject, with the data that identifies the subject in a run.
#[derive(Clone, Debug)]
enum Kind {
    /// A scripted fault, by its label.
    Fault(String),
    /// An `[[op]]`, by its ID in the history.
    Op(CallId),
    /// A `[[hold]]`, in which a client holds a lock, a leadership or a claim for some time.
    Hold(Hold),
    /// The name of a resource that at least one `[[op]]` claims, and the operations that join the
    /// queue for that resource (`in_turn`). Joining the queue also counts as exercising the claim.
    ClaimedResource(String, Vec<CallId>),
    /// A claim pattern or a property of a program.
    Program(Box<Goal>),
}

/// Lists the subjects of a scenario. Campaign journals refer to them by index, so new kinds
/// belong at the end.
pub fn subjects_of(scenario: &Scenario) -> Vec<Subject> {
    let mut all = Vec::new();
    let mut add = |kind, complaint| all.push(Subject { kind, complaint });
    for fault in &scenario.plan.faults {
        let label = &fault.label;
        let is_forbidden = scenario.expect.faults.get(label) == Some(&FaultOutcome::Never);
        if !is_forbidden && !fault.generated {
            let complaint = format!("fault {} was never triggered", quoted(label));
            add(Kind::Fault(label.clone()), complaint);
        }
    }
    for (index, op) in scenario.plan.ops.iter().enumerate() {
        let complaint = format!(
            "op-{} (client {}, {}) was never issued: its client had crashed, its trigger did \
                 not fire, or the run ended first",
            index + 1,
            op.client,
            text::op(&op.op)
        );
        add(Kind::Op(scenario.plan.op_call(index)), complaint);
    }
    for (index, hold) in scenario.holds.iter().enumerate() {
        let complaint = format!(
            "hold-{} (client {}, {} {}) was never requested: its client had crashed or was \
                 busy, or the run ended first",
            index + 1,
            hold.client,
            hold.recipe.word(),
            hold.path
        );
        add(Kind::Hold(hold.clone()), complaint);
    }
    let mut names: BTreeMap<&String, Vec<CallId>> = BTreeMap::new();
    for (op, op_claim) in &scenario.op_claims {
        if let Some(claim) = &op_claim.claims {
            let queued = claim.in_turn.then(|| scenario.plan.op_call(*op));
            names.entry(&claim.what).or_default().extend(queued);
        }
    }
    for (name, queued) in names {
        let complaint = format!("no client ever claimed {}", quoted(name));
        add(Kind::ClaimedResource(name.clone(), queued), complaint);
    }
    for goal in test_setup(scenario).declared_goals() {
        let complaint = goal.gap.problem.clone();
        add(Kind::Program(Box::new(goal)), complaint);
    }
    all
}

impl Subject {
    /// Returns the one-line message to report if this subject was not exercised.
    pub fn complaint(&self) -> &str {
        &self.complaint
    }

    /// Returns the code and fields that identify the subject, independently of the message's
    /// wording.
    pub fn cause(&self) -> Cause {
        match &self.kind {
            Kind::Fault(label) => Cause::new(Code::FaultNotTriggered).with("fault", label),
            Kind::Op(call) => Cause::new(Code::OpNotIssued).with("call", call.0),
            Kind::Hold(hold) => Cause::new(Code::HoldNotRequested)
                .with("path", &hold.path)
                .with("client", hold.client)
                .with("at-us", hold.at_us),
            Kind::ClaimedResource(name, _) => Cause::new(Code::NeverClaimed).with("claim", name),
            Kind::Program(goal) => goal.gap.cause.clone(),
        }
    }

    /// Describes the subject for the case that no run exercises it.
    pub(crate) fn gap(&self) -> Gap {
        Gap::of_declared(self.cause(), self.complaint.clone())
    }

    /// Returns the fault's label, or `None` if this subject is not a fault.
    pub fn fault(&self) -> Option<&str> {
        match &self.kind {
            Kind::Fault(label) => Some(label),
            _ => None,
        }
    }
}

/// Returns the indices, in ascending order, of the subjects that a run did not exercise.
pub fn missed_subjects(
    all: &[Subject],
    report: &RunReport,
    history: &[HistoryEvent],
) -> Vec<usize> {
    if all.is_empty() {
        return Vec::new();
    }
    let seen = HistoryIndex::of(history);
    let untriggered: BTreeSet<&String> = report.untriggered.iter().collect();
    let goals = all.iter().filter_map(|subject| match &subject.kind {
        Kind::Program(goal) => Some(&**goal),
        _ => None,
    });
    let missed_goals = missed_goals(goals, (report, history), None);
    let is_missed = |subject: &Subject| match &subject.kind {
        Kind::Fault(label) => untriggered.contains(label),
        Kind::Program(goal) => missed_goals.iter().any(|it| it.gap == goal.gap),
        Kind::Op(call) => !seen.calls.contains(call),
        Kind::Hold(hold) if hold.recipe == Recipe::Claim => {
            !seen.claims.contains(&(hold.path.as_str(), hold.client))
        }
        Kind::Hold(hold) => {
            let last = seen.requests.get(&(hold.path.as_str(), hold.client));
            last.is_none_or(|at| at.0 < hold.at_us)
        }
        Kind::ClaimedResource(name, queued) => {
            let name = name.as_str();
            let mut claims = seen.claims.range((name, 0)..=(name, u32::MAX));
            claims.next().is_none() && !queued.iter().any(|call| seen.succeeded.contains(call))
        }
    };
    (0..all.len()).filter(|at| is_missed(&all[*at])).collect()
}

/// Returns the parts of `scenario` that determine the goals of its programs.
pub(crate) fn test_setup(scenario: &Scenario) -> TestSetup<'_> {
    let (plan, expect) = (&scenario.plan, &scenario.expect);
    let is_fault = |fault: &Fault| !matches!(fault.action, Action::Mark | Action::Heal);
    let (has_script, is_explicit) = (
        plan.faults.iter().any(is_fault),
        scenario.strict == Some(true),
    );
    TestSetup {
        programs: &scenario.programs,
        has_built_in_clients: plan.clients > 0,
        has_servers: plan.ensemble.servers() > 0,
        is_calm: scenario.random.as_deref() == Some("calm") && !has_script,
        // A script may be meant for the built-in clients.
        asks_for_faults: has_script && plan.clients == 0
            || scenario.has_random_faults()
            || is_explicit,
        asks_for_connection: is_explicit,
        has_requirements: !expect.held.is_empty() || !expect.tree.is_empty(),
    }
}

/// The calls, claims and lock requests in a history, indexed for lookup.
#[derive(Default)]
struct HistoryIndex<'a> {
    /// The calls that were invoked.
    calls: BTreeSet<CallId>,
    /// The calls that succeeded.
    succeeded: BTreeSet<CallId>,
    /// Claimed names, each with the claiming client.
    claims: BTreeSet<(&'a str, u32)>,
    /// When each client last requested each lock or entered each election.
    requests: BTreeMap<(&'a str, u32), Time>,
}

impl<'a> HistoryIndex<'a> {
    fn of(history: &'a [HistoryEvent]) -> HistoryIndex<'a> {
        let mut seen = HistoryIndex::default();
        for event in history {
            let client = event.process.0;
            match &event.kind {
                HistoryKind::Invoke { id, .. } => {
                    seen.calls.insert(*id);
                }
                HistoryKind::Ok { id, .. } => {
                    seen.succeeded.insert(*id);
                }
                HistoryKind::Claim(claim) if claim.held => {
                    seen.claims.insert((&*claim.what, client));
                }
                HistoryKind::Recipe(recipe)
                    if matches!(
                        recipe.step,
                        RecipeStep::LockWanted | RecipeStep::ElectionEntered
                    ) =>
                {
                    seen.requests.insert((&*recipe.object, client), event.time);
                }
                _ => {}
            }
        }
        seen
    }
}
