//! Makes a scenario that fails with one seed fail with nearly all, by pinning its random choices.
//!
//! A shrunk run may depend on what its seed chose: the order of two messages, a client's server, or
//! the loss of unsynced data. A *draft* is a copy of the scenario in which these choices are
//! sampled once and stored as fixed values. The interleaving then depends on the times of the
//! scripted events, so each draft also shifts those times to try a different interleaving. If a
//! draft fails with one seed, it fails with nearly all.

use zabsim_format::format::Scenario;
use zabsim_simulator::Stream;
use zabsim_simulator::spec::{Action, Fault, Plan, Target, Trigger, Unsynced};
use zabsim_support::streams;
use zabsim_types::{ServerId, Time};

/// The number of drafts generated for a scenario.
const DRAFTS: u64 = 500;

/// The possible times for moving clients to their servers, in microseconds: one before the first
/// election ends and one after.
const CLIENT_MOVE_TIMES_US: [u64; 2] = [1_000, 700_000];

/// Returns the valid drafts of a scenario. The result is deterministic.
pub(super) fn drafts(scenario: &Scenario) -> Vec<Scenario> {
    let drafts = (0..DRAFTS).map(|number| draft(scenario, number));
    drafts
        .filter(|draft| zabsim_simulator::validate(&draft.plan).is_ok())
        .collect()
}

/// Returns one draft of the scenario. `number` is the seed of its random choices.
fn draft(scenario: &Scenario, number: u64) -> Scenario {
    let mut out = scenario.clone();
    let mut stream = Stream::new(number, streams::DRAFTS_OF_SCRIPTS, 0);
    pin_delays(&mut out.plan, &mut stream);
    jitter_times(&mut out.plan, &mut stream);
    pin_unsynced_data(&mut out.plan, &mut stream);
    pin_client_servers(&mut out.plan, &mut stream);
    out
}

/// Narrows each delay range to one value. Sometimes also removes clock skew and the randomness in
/// snapshot timing.
fn pin_delays(plan: &mut Plan, stream: &mut Stream) {
    let environment = &mut plan.environment;
    for range in environment.ranges_mut() {
        let delay = stream.range(*range);
        *range = (delay, delay);
    }
    if stream.per_mille(700) {
        (
            environment.clock_offset_us_max,
            environment.clock_drift_ppm_max,
        ) = (0, 0);
    }
    if stream.per_mille(400) {
        plan.ensemble.snap_count = *stream.pick(&[1, 2, 100_000]);
    }
}

/// Delays each scripted event by a random amount, with one upper bound for all of them.
fn jitter_times(plan: &mut Plan, stream: &mut Stream) {
    let max_us = *stream.pick(&[0, 300, 3_000, 30_000, 300_000]);
    let faults = plan.faults.iter_mut().map(|fault| &mut fault.trigger);
    let ops = plan.ops.iter_mut().map(|op| &mut op.at);
    for trigger in faults.chain(ops) {
        match trigger {
            Trigger::At(at) => at.0 += stream.range((0, max_us)),
            Trigger::After { delay_us, .. } => *delay_us += stream.range((0, max_us)),
            Trigger::On { .. } => {}
        }
    }
    plan.safety_us += max_us;
}

/// Decides in advance whether each crash loses or keeps its unsynced data.
fn pin_unsynced_data(plan: &mut Plan, stream: &mut Stream) {
    for fault in &mut plan.faults {
        if let Action::Crash { unsynced, .. } = &mut fault.action
            && *unsynced == Unsynced::Drawn
        {
            *unsynced = *stream.pick(&[Unsynced::Lost, Unsynced::Kept]);
        }
    }
}

/// Moves each client to a fixed server at the start.
fn pin_client_servers(plan: &mut Plan, stream: &mut Stream) {
    let servers = plan.ensemble.servers();
    let at = Time(*stream.pick(&CLIENT_MOVE_TIMES_US));
    for client in 1..=plan.clients {
        let server = ServerId(1 + stream.below(u64::from(servers)) as u8);
        plan.faults.push(Fault {
            label: format!("place-of-{client}"),
            trigger: Trigger::At(at),
            action: Action::ClientMove {
                clients: vec![client],
                to: Some(Target::Server(server)),
            },
            lasts_us: None,
            generated: false,
            aim: None,
        });
    }
}
