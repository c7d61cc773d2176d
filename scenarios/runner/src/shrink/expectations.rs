//! Selects and removes the expectations of a scenario that is being shrunk.

use crate::run::fingerprint::Fingerprint;
use std::ops::Range;
use zabsim_format::format::{Expect, FaultOutcome, Scenario};
use zabsim_types::run::CheckKind;

/// Returns the scenario `generated` without the expectations that a smaller scenario need not meet.
///
/// Always keeps `held` (the resources that must have a holder), because it configures a check that
/// may be the one that failed. If the failing check is `expectation`, also keeps what the scenario
/// expects of the run's results. The search later removes those expectations that the failure does
/// not need.
pub(super) fn keep_relevant(generated: &Scenario, failure: &Fingerprint) -> Scenario {
    let mut expect = Expect {
        outcomes: vec![Vec::new(); generated.plan.ops.len()],
        held: generated.expect.held.clone(),
        ..Expect::default()
    };
    if failure.kind() == CheckKind::Expectation {
        expect = Expect {
            reach: Vec::new(),
            examine: Vec::new(),
            every_trigger: false,
            ..generated.expect.clone()
        };
        (expect.faults).retain(|_, outcome| *outcome == FaultOutcome::Never);
    }
    Scenario {
        expect,
        ..generated.clone()
    }
}

/// Counts the expectations that [`without`] can remove.
pub(super) fn count(scenario: &Scenario) -> usize {
    let expect = &scenario.expect;
    let outcomes = expect.outcomes.iter().filter(|allowed| !allowed.is_empty());
    outcomes.count()
        + expect.tree.len()
        + expect.holds.len()
        + expect.faults.len()
        + usize::from(expect.worked_on_once)
        + expect.downtime_us.len()
        + usize::from(expect.expired_sessions.is_some())
}

/// Removes the expectations in a range of `0..count(scenario)`.
pub(super) fn without(scenario: &Scenario, range: Range<usize>) -> Scenario {
    let mut out = scenario.clone();
    let mut indices = 0..;
    let mut keep_next = || indices.next().is_some_and(|index| !range.contains(&index));
    let expect = &mut out.expect;
    for allowed in &mut expect.outcomes {
        if !allowed.is_empty() && !keep_next() {
            allowed.clear();
        }
    }
    expect.tree.retain(|_, _| keep_next());
    expect.holds.retain(|_, _| keep_next());
    expect.faults.retain(|_, _| keep_next());
    expect.worked_on_once = expect.worked_on_once && keep_next();
    expect.downtime_us.retain(|_, _| keep_next());
    expect.expired_sessions.take_if(|_| !keep_next());
    out
}
