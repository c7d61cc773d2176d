//! Generates *focused* scenarios: a few seconds of one workload on a small ensemble, in which
//! clients lose their connections many times.
//!
//! The client and each recipe have recovery code for every request whose response can be lost, and
//! further code for a second loss during that recovery. Other generated scenarios spend most of
//! their events on the servers, and disturb a client only a few times. A focused run is much
//! cheaper, so a campaign can afford many for each workload.

use super::ensemble::{sample_environment, sample_limits};
use super::workloads::sample_single_workload;
use super::{RECIPE_CLIENTS_MIN, logarithmic_us};
use crate::format::{Expect, Scenario};
use zabsim_simulator::spec::{
    Action, ClientOptions, Ensemble, Fault, Plan, STAGES, Target, Trigger, Unsynced,
};
use zabsim_simulator::{RANDOM_PREFIX, Stream};
use zabsim_support::streams;
use zabsim_types::Time;

/// ZooKeeper's `tickTime`. It is short, so that sessions can expire within the run.
const TICK_MS: u32 = 200;
const TICK_US: u64 = TICK_MS as u64 * 1_000;

/// The time of the first fault. Clients have usually opened their sessions by then.
const FIRST_FAULT_US: u64 = 3 * TICK_US;

/// Generates the focused scenario of `seed`. The name, injected bugs and expectations come from
/// `subject`.
pub(crate) fn generate(subject: &Scenario, seed: u64) -> Scenario {
    let mut stream = Stream::new(seed, streams::SWARM_FOCUSED, 0);
    let ensemble = sample_small_ensemble(&mut stream);
    let mut plan = Plan {
        environment: sample_environment(&mut stream, &ensemble),
        ensemble,
        clients: RECIPE_CLIENTS_MIN + stream.below(2) as u32,
        session_timeout_ms: TICK_MS * stream.range((5, 10)) as u32,
        safety_us: TICK_US * stream.range((15, 35)),
        leave_broken: false,
        read_only_clients: Vec::new(),
        ops: Vec::new(),
        ..subject.plan.clone()
    };
    let mut options = ClientOptions::default();
    (options.wire, options.varied) = (stream.per_mille(500), stream.per_mille(750));
    plan.client_options = options;
    let workload = sample_single_workload(&mut stream, plan.clients, TICK_US);
    let faults = sample_faults(&plan, &mut stream);
    plan.faults.extend(faults);
    Scenario {
        plan,
        workloads: vec![workload],
        holds: Vec::new(),
        expect: Expect {
            outcomes: Vec::new(),
            ..subject.expect.clone()
        },
        generate_all: false,
        // Only one run in four keeps the subject's fault profile, because the profile's faults
        // would keep the ensemble unavailable for much of such a short run.
        random: subject.random.clone().filter(|_| stream.per_mille(250)),
        ..subject.clone()
    }
}

/// Samples one or three voters, with the features that change what clients see.
fn sample_small_ensemble(stream: &mut Stream) -> Ensemble {
    let voters = stream.pick_weighted(&[(1, 1), (3, 3)]);
    let mut ensemble = Ensemble {
        tick_ms: TICK_MS,
        sync_limit: stream.range((3, 5)) as u32,
        sweep_interval_ms: 2_000,
        read_only_mode: stream.per_mille(300),
        local_sessions: stream.per_mille(100),
        upgrade_local_sessions: true,
        ..Ensemble::of(voters)
    };
    sample_limits(&mut ensemble, stream);
    ensemble
}

/// A way to disturb clients.
#[derive(Clone, Copy)]
enum Disturbance {
    /// Breaks a client's connection, which loses its requests and responses in flight.
    Move,
    /// Delays a client's messages, so that other clients act between two of its requests.
    Delay,
    Cut,
    Pause,
    Expire,
    Duplicate,
    /// Restarts a server.
    Crash,
    /// Isolates a server from its peers, while its clients stay connected.
    Isolate,
    /// Slows one stage of a server, so that it lags or its snapshots are fuzzy.
    Lag,
}

/// The disturbances other than `Move`, with their weights. A seed enables about half of them.
const OPTIONAL_DISTURBANCES: [(u64, Disturbance); 8] = [
    (3, Disturbance::Delay),
    (2, Disturbance::Cut),
    (2, Disturbance::Pause),
    (1, Disturbance::Expire),
    (1, Disturbance::Duplicate),
    (1, Disturbance::Crash),
    (1, Disturbance::Isolate),
    (2, Disturbance::Lag),
];

/// Samples a series of faults. Most follow the previous one closely and hit the same client, so
/// that they interrupt its recovery.
fn sample_faults(plan: &Plan, stream: &mut Stream) -> Vec<Fault> {
    let mut enabled = vec![(12, Disturbance::Move)];
    enabled.extend(
        OPTIONAL_DISTURBANCES
            .iter()
            .filter(|_| stream.per_mille(500)),
    );
    let gap_us_max = TICK_US * *stream.pick(&[2, 4, 8]);
    let (mut faults, mut at_us, mut client) = (Vec::new(), FIRST_FAULT_US, 1);
    while at_us < plan.safety_us {
        if stream.per_mille(300) {
            client = 1 + stream.below(plan.clients.into()) as u32;
        }
        let disturbance = stream.pick_weighted(&enabled);
        let (action, lasts_us) = sample_action(disturbance, client, plan, stream);
        faults.push(Fault {
            label: format!("{RANDOM_PREFIX}focused-{}", faults.len() + 1),
            trigger: Trigger::At(Time(at_us)),
            action,
            lasts_us,
            generated: true,
            aim: None,
        });
        at_us += logarithmic_us(stream, 2_000, gap_us_max);
    }
    faults
}

/// Samples the action of a disturbance, and its duration in microseconds if it has one.
fn sample_action(
    disturbance: Disturbance,
    client: u32,
    plan: &Plan,
    stream: &mut Stream,
) -> (Action, Option<u64>) {
    let session_us = u64::from(plan.session_timeout_ms) * 1_000;
    // About one in six of these durations exceeds the session timeout.
    let lasts_us = Some(logarithmic_us(stream, session_us / 32, 2 * session_us));
    let extra_us = (1_000, logarithmic_us(stream, 4_000, TICK_US / 2));
    let (clients, target) = (vec![client], Target::Random(1));
    match disturbance {
        Disturbance::Delay => (Action::ClientDelay { clients, extra_us }, lasts_us),
        Disturbance::Cut => (Action::ClientCut { clients }, lasts_us),
        Disturbance::Pause => (Action::ClientPause { clients }, lasts_us),
        Disturbance::Expire => (Action::ClientExpire { clients }, None),
        Disturbance::Duplicate => (Action::ClientDuplicate { clients }, None),
        Disturbance::Crash => {
            let crash = Action::Crash {
                target,
                after_effects: 0,
                unsynced: Unsynced::Drawn,
            };
            (crash, lasts_us)
        }
        Disturbance::Isolate if plan.ensemble.voters > 1 => {
            let groups = vec![vec![target], vec![Target::Rest]];
            let lasts_us = stream.range((session_us / 2, 2 * session_us));
            (Action::Partition { groups }, Some(lasts_us))
        }
        Disturbance::Lag => {
            let slow_stage = Action::SlowStage {
                target,
                stage: stream.pick(&STAGES).to_string(),
                extra_us,
            };
            (slow_stage, lasts_us)
        }
        Disturbance::Move | Disturbance::Isolate => {
            (Action::ClientMove { clients, to: None }, None)
        }
    }
}
