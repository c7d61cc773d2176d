//! Removes parts of a scenario, with everything that refers to them.

use crate::compat::scenario::Scenario;
use crate::engine::edit::remove as engine;
use std::ops::Range;
use zabsim_simulator::plan::Plan;
use zabsim_types::internal::released::{Released, expect_exactly};

/// Returns the scenario without the faults at these indices.
pub fn without_faults(scenario: &Scenario, indices: Range<usize>) -> Scenario {
    expect_exactly(&engine::without_faults(&scenario.to_engine(), indices))
}

/// Returns the scenario without the explicit operations at these indices.
pub fn without_ops(scenario: &Scenario, indices: Range<usize>) -> Scenario {
    expect_exactly(&engine::without_ops(&scenario.to_engine(), indices))
}

/// Returns the scenario without the holds at these indices. A *hold* (`[[hold]]`) is one scripted
/// use of a lock, an election or a claim.
pub fn without_holds(scenario: &Scenario, indices: Range<usize>) -> Scenario {
    expect_exactly(&engine::without_holds(&scenario.to_engine(), indices))
}

/// Like [`without_ops`], but also lowers `nth` in each fault that waits for the nth occurrence of
/// an event. Fewer operations cause fewer events, so `nth` is reduced in proportion. Returns the
/// original scenario if no `nth` decreases.
pub fn without_ops_and_events(scenario: &Scenario, indices: Range<usize>) -> Scenario {
    expect_exactly(&engine::without_ops_and_events(
        &scenario.to_engine(),
        indices,
    ))
}

/// Returns the scenario without the clients at these 0-based indices, and renumbers the rest.
pub fn without_clients(scenario: &Scenario, indices: Range<usize>) -> Scenario {
    expect_exactly(&engine::without_clients(&scenario.to_engine(), indices))
}

/// Reassigns one client's operations and holds to another client. `pair` is an index into all
/// `(from, to)` pairs of clients. The scenario is unchanged unless `to < from`. Returns `None`
/// after the last pair.
pub fn with_client_reassigned(scenario: &Scenario, pair: usize) -> Option<Scenario> {
    expect_exactly(&engine::with_client_reassigned(&scenario.to_engine(), pair))
}

/// Returns the shrinking candidate number `at`, in which one program has fewer copies. There are
/// three candidates per program: one copy, half of the copies, and one copy fewer. Returns
/// `Some(None)` if this candidate should be skipped, and `None` after the last program.
pub fn with_fewer_copies(scenario: &Scenario, at: usize) -> Option<Option<Scenario>> {
    expect_exactly(&engine::with_fewer_copies(&scenario.to_engine(), at))
}

/// Returns the scenario without the workload at index `at`.
pub fn without_workload(scenario: &Scenario, at: usize) -> Scenario {
    expect_exactly(&engine::without_workload(&scenario.to_engine(), at))
}

/// Returns the scenario without its last joiner, or `None` if it has no joiners. A *joiner* is a
/// server that is not in the initial configuration.
pub fn with_fewer_joiners(scenario: &Scenario) -> Option<Scenario> {
    expect_exactly(&engine::with_fewer_joiners(&scenario.to_engine()))
}

/// Returns the scenario with this number of voters and observers. Targets that no longer exist are
/// mapped to remaining servers.
pub fn with_servers(scenario: &Scenario, servers: (u8, u8)) -> Scenario {
    expect_exactly(&engine::with_servers(&scenario.to_engine(), servers))
}

/// Returns the smaller ensemble sizes to try as `(voters, observers)`, smallest first.
pub fn fewer_servers(plan: &Plan) -> Vec<(u8, u8)> {
    engine::fewer_servers(&plan.to_engine())
}
