//! Drives a simulation through the safety phase, the heal and the liveness phase.

use crate::simulator::{Ending, NOTIFY_TICKS_MAX, Simulator, TURN_US_MAX};
use crate::spec::Plan;
use crate::spec::settings::LIMIT_TICKS_MAX;
use zabsim_types::{Time, diagnosis};
use zabsim_types::{run::Topic, timeline::TimelineEvent};

/// The number of ticks within which an ensemble must serve again after all faults end.
const LIVENESS_TICKS: u64 = 60;

/// The longest timeout that [`LIVENESS_TICKS`] allows for, in ticks.
const USUAL_TIMEOUT_TICKS: u64 = 20;

/// Runs the safety phase for its planned duration, and then the remaining phases.
pub(super) fn run_phases(simulator: &mut Simulator) -> Ending {
    simulator.run_until(
        simulator
            .branches
            .clients_start()
            .plus(simulator.plan.safety_us),
    );
    while let turns @ 1.. = simulator
        .faults
        .pending_turns(&simulator.plan, simulator.hosts.as_deref())
    {
        let deadline = simulator.now.plus(TURN_US_MAX);
        if !run_while(simulator, deadline, 1_000_000, |it| {
            it.faults.pending_turns(&it.plan, it.hosts.as_deref()) == turns
        }) {
            break;
        }
    }
    finish(simulator)
}

/// Runs the phases that follow the safety phase, and returns how the run ended.
pub fn finish(simulator: &mut Simulator) -> Ending {
    if let Some(ending) = simulator.control.early_ending() {
        return ending;
    }
    // The driver of a run with external clients may have healed the faults already.
    if !simulator.faults.are_healed() {
        simulator.heal();
    }
    match settle(simulator) {
        Ending::Finished { .. }
            if let Some(program) = simulator.servers.backend().final_reads() =>
        {
            let serving = simulator
                .servers
                .iter()
                .filter(|server| !server.stays_broken);
            for id in Vec::from_iter(serving.map(|server| server.id)) {
                let client = simulator.client_context().new_client_of(vec![id]);
                let event = TimelineEvent::FinalReads {
                    client: simulator.clients[client].name(),
                };
                (simulator.recorder).log_event(simulator.now, Topic::Phase, id, &event);
                simulator.start_program(client, program());
            }
            settle(simulator)
        }
        // A run that was cut short by the history limit is not stuck. Its clients may be waiting
        // for scripted operations whose time the run never reached.
        Ending::Stuck(_) if simulator.recorder.history_limit_violation().is_some() => {
            Ending::LivenessWaived("the run ended early at the history limit".to_string())
        }
        ending => ending,
    }
}

/// Waits for the clients to finish and then for the servers to converge. Call it after all faults
/// have been healed.
fn settle(simulator: &mut Simulator) -> Ending {
    let tick_us = u64::from(simulator.plan.ensemble.tick_ms) * 1_000;
    let limit_us =
        (LIVENESS_TICKS + NOTIFY_TICKS_MAX) * tick_us + long_timeouts_us(&simulator.plan);
    let deadline = (simulator.now).plus(
        limit_us.max(
            simulator
                .servers
                .pod_recovery_us(simulator.hosts.as_deref()),
        ),
    );
    if !run_while(simulator, deadline, tick_us / 2, |simulator| {
        !simulator.inspector().all_finished()
    }) && let Some(problem) = simulator.inspector().diagnose_stuck()
    {
        let ending = match simulator.faults.blocked_reconfiguration(&simulator.servers) {
            Some(reason) => Ending::LivenessWaived(reason),
            None => Ending::Stuck(problem),
        };
        return simulator.control.early_ending().unwrap_or(ending);
    }
    // Let in-flight messages arrive and the servers catch up.
    let deadline = deadline.plus(LIVENESS_TICKS * tick_us);
    // A client that has finished may still be connected, and the checks expect its watch events.
    let settled = run_while(simulator, deadline, tick_us / 2, |simulator| {
        let mut servers = 0..simulator.servers.len() as u32;
        !simulator
            .clients
            .has_settled(&simulator.plan, &simulator.servers)
            || servers.any(|server| simulator.net.has_notification_in_flight(server))
    }) || simulator
        .clients
        .has_settled(&simulator.plan, &simulator.servers);
    if let Some(ending) = simulator.control.early_ending() {
        return ending;
    }
    if !settled {
        let found = diagnosis!(
            ServersDisagree,
            "all clients finished, but the servers did not converge"
        );
        let found = found.with_presentation(|presentation| presentation.timed_out = true);
        return Ending::Stuck(simulator.servers.with_server_waits(found));
    }
    Ending::Finished {
        all_returned: simulator
            .clients
            .iter()
            .all(|client| !client.runs_program()),
    }
}

/// Returns the additional time that recovery may take because the plan's timeouts are unusually
/// long, in microseconds. A server can wait twice: for a lost peer, and then for a new one.
fn long_timeouts_us(plan: &Plan) -> u64 {
    let ensemble = &plan.ensemble;
    let tick_us = u64::from(ensemble.tick_ms) * 1_000;
    let limit_us = |key: &str, ticks: u32| {
        let configured = ensemble.configured_number(key);
        u64::from(configured.unwrap_or(ticks).min(LIMIT_TICKS_MAX)) * tick_us
    };
    let session_us = u64::from(ensemble.granted_timeout_ms(plan.session_timeout_ms)) * 1_000;
    let timeouts_us = [
        limit_us("initLimit", ensemble.init_limit),
        limit_us("syncLimit", ensemble.sync_limit),
        session_us,
    ];
    timeouts_us
        .iter()
        .map(|us| 2 * us.saturating_sub(USUAL_TIMEOUT_TICKS * tick_us))
        .sum()
}

/// Advances by `step_us` at a time while `unfinished` holds. Returns `true` once it no longer
/// holds, or `false` if the run reaches the deadline or halts first.
fn run_while(
    simulator: &mut Simulator,
    deadline: Time,
    step_us: u64,
    unfinished: impl Fn(&mut Simulator) -> bool,
) -> bool {
    while unfinished(simulator) {
        if simulator.control.is_halted() || simulator.now >= deadline {
            return false;
        }
        simulator.run_until(simulator.now.plus(step_us));
    }
    true
}
