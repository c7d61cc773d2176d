//! The released functions that take the released [`Plan`].

use crate::internal as engine;
use crate::{ClaimKeys, Hold, Left, Script, Workload};
use std::collections::BTreeMap;
use zabsim_simulator::Program;
use zabsim_simulator::plan::Plan;
use zabsim_types::internal::released::Released;

/// Enables reconfiguration in the plan if one of the workloads needs it.
pub fn allowed(workloads: &[Workload], plan: Plan) -> Plan {
    Plan::from_engine(&engine::allowed(workloads, plan.to_engine()))
}

/// Configures the super user in the plan if a workload reconfigures the ensemble and the plan has
/// no super user yet.
pub fn with_operator(workloads: &[Workload], plan: Plan) -> Plan {
    Plan::from_engine(&engine::with_operator(workloads, plan.to_engine()))
}

/// Builds the program of each client, in order, and returns a handle to their output files.
pub fn programs(workloads: &[Workload], holds: &[Hold], plan: &Plan) -> (Vec<Program>, Left) {
    let (programs, script) = scripted_programs(workloads, holds, plan, &BTreeMap::new());
    (programs, script.left)
}

/// Like [`programs`], but the programs also begin and release the claims in `op_claims`. That map
/// is keyed by the index of an explicit operation in the plan.
pub fn scripted_programs(
    workloads: &[Workload],
    holds: &[Hold],
    plan: &Plan,
    op_claims: &BTreeMap<usize, ClaimKeys>,
) -> (Vec<Program>, Script) {
    engine::scripted_programs(workloads, holds, &plan.to_engine(), op_claims)
}
