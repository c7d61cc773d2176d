//! Places faults in the middle of a scenario's bursts of operations.
//!
//! A fault at a random time usually finds the servers' queues empty. An *incident* fires while a
//! burst is in flight, so that requests are throttled, unsynced or uncommitted.

use super::logarithmic_us;
use std::ops::Range;
use zabsim_simulator::spec::{Action, Fault, Plan, Target, Trigger, Unsynced};
use zabsim_simulator::{RANDOM_PREFIX, Stream};
use zabsim_types::ServerId;

#[derive(Clone, Copy)]
enum Incident {
    PowerLoss,
    /// The leader keeps logging requests that it cannot commit.
    LeaderIsolation,
    /// All servers lose their quorum, while their clients stay connected.
    QuorumLoss,
    Disconnection,
    Expiry,
}

/// Adds an incident to most of `bursts`, which are ranges of the plan's operations.
pub(super) fn add(plan: &mut Plan, bursts: &[Range<usize>], stream: &mut Stream) {
    use Incident::*;
    let all = [
        PowerLoss,
        Disconnection,
        Expiry,
        LeaderIsolation,
        QuorumLoss,
    ];
    let possible = if plan.ensemble.voters > 1 {
        &all
    } else {
        &all[..3]
    };
    let enabled = [(); 2].map(|()| *stream.pick(possible));
    let session_us = u64::from(plan.session_timeout_ms) * 1_000;
    let mut recovered_us = 0;
    for burst in bursts {
        let op = stream.pick(&plan.ops[burst.clone()]);
        let Some(sent) = op.at.start_time().filter(|it| it.0 > recovered_us) else {
            continue;
        };
        let environment = &plan.environment;
        let at = sent.plus(
            stream.range(environment.client_link_us)
                + stream.range((0, 2 * environment.fsync_us.1)),
        );
        let clients = vec![op.client];
        let outage_us = Some(stream.range((session_us / 2, 3 * session_us)));
        let (action, lasts_us) = match stream.pick(&enabled) {
            PowerLoss => {
                let crash = Action::Crash {
                    target: stream.pick(&[Target::All, Target::Leader]).clone(),
                    after_effects: 0,
                    unsynced: Unsynced::Drawn,
                };
                (crash, Some(logarithmic_us(stream, 10_000, session_us)))
            }
            LeaderIsolation => {
                let groups = vec![vec![Target::Leader], vec![Target::Rest]];
                (Action::Partition { groups }, outage_us)
            }
            QuorumLoss => {
                let groups =
                    (1..=plan.ensemble.voters).map(|id| vec![Target::Server(ServerId(id))]);
                (
                    Action::Partition {
                        groups: groups.collect(),
                    },
                    outage_us,
                )
            }
            Disconnection => (Action::ClientMove { clients, to: None }, None),
            Expiry => (Action::ClientExpire { clients }, None),
        };
        recovered_us = at.0 + lasts_us.unwrap_or(0);
        plan.faults.push(Fault {
            label: format!("{RANDOM_PREFIX}incident-{}", burst.start),
            trigger: Trigger::At(at),
            action,
            lasts_us,
            generated: true,
            aim: None,
        });
    }
}
