//! No lost wakeup: at the end of a run, no client is still waiting for a lock or leadership that it
//! has won. The check applies only if the run ended with a fault-free period
//! (`Options::quiet_end`).
//!
//! Each waiting client has an ephemeral *contender* node. If any client is waiting, the owner of
//! the oldest contender must hold the lock or be disconnected. A disconnected owner is exempt
//! because a crashed or partitioned client keeps its place until its session expires. If a
//! connected owner is still waiting, it missed its wakeup. If the owner has stopped or given up,
//! its node is an orphan that blocks all other clients until the session ends.
//!
//! Source: ZooKeeper's recipes (watch the next lower node, and recheck when it fires). CURATOR-45,
//! CURATOR-79 and kazoo #732 report orphaned nodes. The kazoo commit 4a2dce8 concerns a watch that
//! was set too late.

use super::claims::{ContenderIndex, Recipe};
use crate::checks::replay::history::NEVER;
use crate::checks::{Check, Evidence, Finding, Skipped};
use zabsim_collections::Lookup;
use zabsim_types::{HistoryKind, ProcessId, RecipeStep, SessionChange, SessionId, diagnosis};

pub(crate) const CHECK: Check = Check {
    name: "no-lost-wakeup",
    about: "Once the run is quiescent, no client is still waiting for a lock or leadership that \
            is available to it.",
    run,
};

/// The last state that a client reported for a lock or election.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum ClientState {
    /// The client is waiting for a lock or for leadership.
    Waiting(Recipe),
    /// The client holds the lock or is the leader.
    Holding,
    /// The client released or lost the lock, or resigned as leader.
    Stopped,
}

fn run(evidence: &Evidence<'_>) -> Result<Finding, Skipped> {
    if !evidence.options.quiet_end {
        return Err(Skipped::NotQuiescent);
    }
    let replay = evidence.completed_replay()?;
    let history = &evidence.history;
    // The clients' final states for each lock or election, keyed by its path and its object index.
    let mut states: Lookup<(&str, u32), Lookup<ProcessId, ClientState>> = Lookup::new();
    let mut owners: Lookup<SessionId, ProcessId> = Lookup::new();
    let mut connected: Lookup<ProcessId, bool> = Lookup::new();
    for (_, event) in history.notifications() {
        if let HistoryKind::Session { change } = &event.kind {
            match change {
                SessionChange::Connected { .. } => {
                    owners.insert(event.session, event.process);
                    connected.insert(event.process, true)
                }
                SessionChange::WatchesSet { .. } | SessionChange::WatchesNamed(_) => None,
                _ => connected.insert(event.process, false),
            };
        }
    }
    // The last state of each client for each object.
    let mut final_states: Lookup<(u32, u32), ClientState> = Lookup::default();
    for record in &history.recipes {
        let state = match record.step {
            RecipeStep::LockWanted => ClientState::Waiting(Recipe::Lock),
            RecipeStep::ElectionEntered => ClientState::Waiting(Recipe::Election),
            RecipeStep::LockAcquired { .. } | RecipeStep::LeaderElected { .. } => {
                ClientState::Holding
            }
            RecipeStep::LockReleased { .. }
            | RecipeStep::LockLost { .. }
            | RecipeStep::LeaderResigned { .. } => ClientState::Stopped,
            _ => continue,
        };
        final_states.insert((record.object, record.client), state);
    }
    for ((object, client), state) in final_states.into_any_order() {
        let client_states = states
            .entry((history.objects[object as usize], object))
            .or_default();
        client_states.insert(history.clients()[client as usize], state);
    }
    let contenders = ContenderIndex::new(history, replay);
    let end = history.time(NEVER);
    let mut finding = evidence.finding();
    for ((object, object_index), states) in states.in_order() {
        let is_waiting = |state: &ClientState| matches!(state, ClientState::Waiting(_));
        let waiting = states
            .in_any_order()
            .filter(|(_, state)| is_waiting(state))
            .count();
        finding.examined += waiting as u64;
        let Some(oldest) = contenders
            .oldest_remaining(*object_index)
            .filter(|_| waiting > 0)
        else {
            continue;
        };
        let owner = owners.get(&oldest.owner);
        let state = owner.and_then(|owner| states.get(owner));
        // Skip a node that existed before the log if its owner has reported no step for this
        // object. That owner may be gone, or may have held the lock from the start.
        if state.is_none() && replay.starting.precedes_log(oldest.created) {
            continue;
        }
        if owner.is_some_and(|owner| connected.get(owner) == Some(&false)) {
            continue;
        }
        let client = owner.map_or("an unknown client".to_owned(), |owner| {
            format!("client {}", owner.0)
        });
        match state {
            Some(ClientState::Holding) => {}
            Some(ClientState::Waiting(recipe)) => finding.fail(end, || {
                let (path, verb) = (&oldest.path, recipe.verb());
                diagnosis!(
                    FirstWaiterNotWoken,
                    "{client} is still waiting for {object}, although its node {path} is first: \
                     it was never woken, and no client {verb} {object}"
                )
                .about((owner, object, path))
                .with("recipe", recipe.code())
            }),
            _ => finding.fail(end, || {
                let path = &oldest.path;
                diagnosis!(
                    BlockedByAbandonedNode,
                    "{waiting} clients waiting for {object} are blocked by {path}, which {client} \
                     abandoned"
                )
                .about((object, path, owner))
                .with("owner", if owner.is_some() { "known" } else { "unknown" })
            }),
        }
    }
    Ok(finding.with_detail("clients still waiting at the end".into()))
}

#[cfg(test)]
mod tests {
    use crate::checks::testing::{
        TestEnsemble, create, delete, ephemeral_sequential, list, report,
    };
    use zabsim_types::RecipeStep;

    const NAME: &str = "no-lost-wakeup";

    #[test]
    fn an_unwoken_first_waiter_or_an_orphaned_node_is_a_violation() {
        let mut ensemble = TestEnsemble::new(2, 1);
        ensemble.execute(1, create("/lock"));
        let token = ensemble.execute(1, ephemeral_sequential("/lock/x-"));
        ensemble.execute(2, ephemeral_sequential("/lock/x-"));
        ensemble.step(2, "/lock", RecipeStep::LockWanted);
        ensemble.execute(1, list("/lock"));
        ensemble.step(1, "/lock", RecipeStep::LockAcquired { token });
        let mut held = ensemble.clone().finish();
        assert_eq!(report(&held, NAME).examined, 0);
        held.options.quiet_end = true;
        assert!(report(&held, NAME).ok());
        ensemble.step(1, "/lock", RecipeStep::LockReleased { token });
        let mut orphan = ensemble.clone().finish();
        orphan.options.quiet_end = true;
        assert!(report(&orphan, NAME).detail.contains("abandoned"));
        ensemble.execute(1, delete("/lock/x-0000000000"));
        let mut lost = ensemble.finish();
        lost.options.quiet_end = true;
        assert!(report(&lost, NAME).detail.contains("it was never woken"));
    }
}
