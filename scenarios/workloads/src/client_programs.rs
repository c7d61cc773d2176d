//! Builds the client programs of the engine's plan.

use super::{
    ClaimKeys, ClientSettings, ExternalResources, Hold, HoldRecord, Recipe, Script, Workload,
    WorkloadKind, claims, holds, reconfiguration, run_client,
};
use claims::ClaimingOp;
use holds::{HoldSlots, ScriptedHold};
use std::collections::BTreeMap;
use zabsim_client::join;
use zabsim_client::recipes::fenced::FencedResource;
use zabsim_simulator::Program;
use zabsim_simulator::spec::Plan;

/// Enables reconfiguration in the plan if one of the workloads needs it.
pub fn allowed(workloads: &[Workload], plan: Plan) -> Plan {
    match has_operator(workloads) {
        true => with_operator(workloads, plan).reconfigurable(),
        false => plan,
    }
}

/// Configures the super user in the plan if a workload reconfigures the ensemble and the plan has
/// no super user yet.
pub fn with_operator(workloads: &[Workload], mut plan: Plan) -> Plan {
    if has_operator(workloads) {
        let operator = || zabsim_model::reference::digest(reconfiguration::OPERATOR).into();
        plan.ensemble
            .rules
            .super_digest
            .get_or_insert_with(operator);
    }
    plan
}

/// Whether a workload reconfigures the ensemble.
fn has_operator(workloads: &[Workload]) -> bool {
    workloads.iter().any(|w| w.kind == WorkloadKind::Members)
}

/// Builds the program of each client, in order. The programs also begin and release the claims in
/// `op_claims`, which is keyed by the index of an explicit operation in the plan.
pub fn scripted_programs(
    workloads: &[Workload],
    holds: &[Hold],
    plan: &Plan,
    op_claims: &BTreeMap<usize, ClaimKeys>,
) -> (Vec<Program>, Script) {
    let script = Script {
        holds: holds.iter().map(|_| HoldRecord::default()).collect(),
        ..Script::default()
    };
    // Keyed by path, so that all holders of a lock write to the same resource.
    let mut resources: BTreeMap<String, FencedResource> = BTreeMap::new();
    let mut resource = |path: String| {
        let new = || FencedResource::new(path.as_str());
        resources.entry(path.clone()).or_insert_with(new).clone()
    };
    let external = workloads.iter().map(|workload| ExternalResources {
        output_files: script.left.clone(),
        ..ExternalResources::of(workload, &mut resource)
    });
    let external: Vec<ExternalResources> = external.collect();
    let scripted_holds = holds
        .iter()
        .zip(&script.holds)
        .map(|(hold, hold_record)| ScriptedHold {
            hold: hold.clone(),
            resource: resource(hold.path.clone()),
            record: hold_record.clone(),
        });
    let mut scripted_holds: Vec<ScriptedHold> = scripted_holds.collect();
    let settings = ClientSettings {
        servers: plan.ensemble.servers(),
        bugs: plan.bugs,
        is_varied: plan.client_options.varied,
    };
    let programs = (1..=plan.clients)
        .map(|client| {
            let client_holds = scripted_holds.extract_if(.., |next| next.hold.client == client);
            let (claim_holds, recipe_holds): (Vec<_>, Vec<_>) =
                client_holds.partition(|next| next.hold.recipe == Recipe::Claim);
            let hold_slots: HoldSlots = recipe_holds.into_iter().map(Some).collect();
            let claiming_ops: Vec<_> =
                claims::claiming_ops_of_client(plan, op_claims, client).collect();
            let scripted_claims = script.beliefs.clone();
            let client_workloads: Vec<_> = workloads
                .iter()
                .zip(&external)
                .filter(|(workload, _)| {
                    workload.clients.is_empty() || workload.clients.contains(&client)
                })
                .map(|(workload, external)| (workload.clone(), external.clone()))
                .collect();
            let program: Program = Box::new(move |context| {
                let (client, client_number) = (context.client.clone(), context.process.0);
                let claiming_ops = claiming_ops.into_iter().map(|(op, keys)| ClaimingOp {
                    op,
                    keys,
                    watch: context.scripted_op(op),
                });
                let claiming_ops: Vec<ClaimingOp> = claiming_ops.collect();
                let sessions = run_client(context, client_workloads, settings, hold_slots);
                if claim_holds.is_empty() && claiming_ops.is_empty() {
                    return Box::pin(sessions);
                }
                Box::pin(async move {
                    let claim_holds = holds::claim_all(&client, claim_holds);
                    let claiming_ops =
                        claims::run_claims(&client, client_number, claiming_ops, scripted_claims);
                    join(sessions, join(claim_holds, claiming_ops)).await;
                })
            });
            program
        })
        .collect();
    (programs, script)
}
