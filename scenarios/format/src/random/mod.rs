//! Generates a whole scenario from a seed: the ensemble, timeouts, links, disks, clients and
//! workloads. Faults come from a profile afterwards, as for any scenario
//! ([`zabsim_simulator::generate_faults`]). The result is an ordinary scenario that can
//! be written to a file.
//!
//! This is *swarm testing* (Groce et al., ISSTA 2012): most seeds omit most features, because a
//! feature that is always present can mask bugs. Each part of the scenario has its own random
//! stream, so adding a choice to one part does not change the other parts. The generator does not
//! use a property-testing library, because a library update could change which run a seed produces.
//!
//! Every generated scenario must be survivable. Timeouts exceed link delays so that a healed
//! ensemble can elect a leader, and sessions last several ticks so that clients can finish.

pub(crate) mod bursty;
mod ensemble;
pub(crate) mod focused;
mod incidents;
mod operations;
mod shape;
mod workloads;

use super::format::{Expect, Scenario};
use ensemble::{sample_ensemble, sample_environment, sample_limits};
use workloads::{add_read_only_clients, sample_recipes, sample_workloads};
use zabsim_driver::logarithmic_us;
use zabsim_simulator::spec::{Action, ClientOptions, Fault, Plan, Trigger};
use zabsim_simulator::{RANDOM_PREFIX, Stream};
use zabsim_support::streams;
use zabsim_types::Time;

/// The minimum number of clients in a scenario with recipes. For example, a double barrier and an
/// atomic commitment each need three participants.
const RECIPE_CLIENTS_MIN: u32 = 3;

/// Generates the ensemble, environment, clients and workloads for `seed`. Everything else, such as
/// the name, fault profile and expectations, comes from `scenario`.
pub(super) fn generate_scenario(scenario: &Scenario, seed: u64) -> Scenario {
    let part = |purpose| Stream::new(seed, purpose, 0);
    let ensemble = sample_ensemble(&mut part(streams::SWARM_ENSEMBLE));
    let environment = sample_environment(&mut part(streams::SWARM_CLIMATE), &ensemble);
    let mut stream = part(streams::SWARM_RUN);
    // The fault period lasts 30 to 90 ticks. The duration is clamped to limit the run's cost.
    let tick_us = u64::from(ensemble.tick_ms) * 1_000;
    let safety_us = (stream.range((30, 90)) * tick_us).clamp(10_000_000, 40_000_000);
    let clients = 1 + stream.below(6) as u32;
    let session_timeout_ms = ensemble.tick_ms * stream.range((5, 20)) as u32;
    // `leave_broken` keeps some servers down after the fault period, and chooses them from the
    // initial configuration. A *joiner* is a server that is added later, which changes the
    // configuration. `leave_broken` is therefore never combined with joiners.
    let leave_broken = stream.per_mille(150) && ensemble.joiners == 0;
    let is_read_only = |_: &u32| stream.per_mille(500);
    let read_only_clients = match ensemble.read_only_mode {
        true => (1..=clients).filter(is_read_only).collect(),
        false => Vec::new(),
    };
    let mut workloads = sample_workloads(&mut part(streams::SWARM_WORKLOADS), clients, tick_us);
    add_read_only_clients(&mut part(streams::SWARM_READERS), clients, &mut workloads);
    let mut ensemble = ensemble;
    ensemble
        .real_servers
        .clone_from(&scenario.plan.ensemble.real_servers);
    if ensemble.real_servers.is_some() && ensemble.voters == 1 && ensemble.servers() > 1 {
        // ZooKeeper refuses to start if there is one voter and there are other servers.
        ensemble.voters = 2;
    }
    let stream = part(streams::SWARM_OPERATIONS);
    let ops = operations::sample_ops(stream, clients, safety_us, &mut ensemble);
    let expect = Expect {
        outcomes: vec![Vec::new(); ops.len()],
        ..scenario.expect.clone()
    };
    let mut generated = Scenario {
        plan: Plan {
            ensemble,
            environment,
            clients,
            session_timeout_ms,
            safety_us,
            leave_broken,
            read_only_clients,
            ops,
            ..scenario.plan.clone()
        },
        workloads,
        holds: Vec::new(),
        expect,
        generate_all: false,
        ..scenario.clone()
    };
    // Add recipes and client options only for built-in servers. Several recipes and the option
    // `varied_clients` use `SyncMode::Quorum`, which real servers lack.
    if generated.plan.ensemble.real_servers.is_none() {
        add_recipes(&mut generated, &mut part(streams::SWARM_RECIPES));
        if scenario.has_random_faults() {
            add_expiries(&mut generated.plan, &mut part(streams::SWARM_EXPIRIES));
        }
        let options = sample_client_options(&mut part(streams::SWARM_CLIENTS));
        generated.plan.client_options = options;
    }
    generated
}

/// Sometimes adds recipes or applications, in addition to the other workloads or in their place.
fn add_recipes(scenario: &mut Scenario, stream: &mut Stream) {
    if !stream.per_mille(400) {
        return;
    }
    let plan = &mut scenario.plan;
    plan.clients = plan.clients.max(RECIPE_CLIENTS_MIN);
    // Most recipes create ephemeral nodes, which a local session can do only if it is upgraded.
    plan.ensemble.upgrade_local_sessions = true;
    // Sometimes let all clients use read-only servers (an empty list means all clients). This
    // exercises each recipe's code for a server that rejects writes.
    if stream.per_mille(250) {
        plan.ensemble.read_only_mode = true;
        plan.read_only_clients.clear();
    }
    if stream.per_mille(500) {
        scenario.workloads.clear();
    }
    let tick_us = u64::from(plan.ensemble.tick_ms) * 1_000;
    let recipes = sample_recipes(stream, plan.clients, tick_us);
    scenario.workloads.extend(recipes);
}

/// Sometimes expires a few sessions while they are in use, which no fault profile does.
fn add_expiries(plan: &mut Plan, stream: &mut Stream) {
    if !stream.per_mille(150) {
        return;
    }
    for number in 1..=stream.range((1, 5)) {
        let clients = vec![1 + stream.below(plan.clients.into()) as u32];
        plan.faults.push(Fault {
            label: format!("{RANDOM_PREFIX}client-expire-{number}"),
            trigger: Trigger::At(Time(stream.range((1_000_000, plan.safety_us)))),
            action: Action::ClientExpire { clients },
            lasts_us: None,
            generated: true,
            aim: None,
        });
    }
}

fn sample_client_options(stream: &mut Stream) -> ClientOptions {
    let mut options = ClientOptions::default();
    options.wire = stream.per_mille(500);
    options.varied = stream.per_mille(450);
    options
}

/// Regenerates whether the clients use the wire codec and vary their behavior.
pub(crate) fn regenerate_client_options(scenario: &mut Scenario, stream: &mut Stream) {
    scenario.plan.client_options = sample_client_options(stream);
}

/// Regenerates the link, disk and clock settings.
pub(crate) fn regenerate_environment(scenario: &mut Scenario, stream: &mut Stream) {
    scenario.plan.environment = sample_environment(stream, &scenario.plan.ensemble);
}

/// Regenerates the snapshot and log limits.
pub(crate) fn regenerate_limits(scenario: &mut Scenario, stream: &mut Stream) {
    sample_limits(&mut scenario.plan.ensemble, stream);
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Family, library};
    use std::collections::BTreeSet;
    use zabsim_workloads::WorkloadKind;

    fn swarm(seed: u64) -> Scenario {
        library::find("swarm")
            .expect("a library scenario")
            .generate(seed)
    }

    #[test]
    fn generated_scenarios_are_valid_and_round_trip() {
        for seed in 0..300 {
            let generated = swarm(seed);
            zabsim_simulator::validate(&generated.plan)
                .unwrap_or_else(|reason| panic!("{seed}: {reason}"));
            assert_eq!((generated.generate_all, &generated.random), (false, &None));
            let text = generated.to_toml();
            let again = Scenario::parse("drawn", &text);
            assert_eq!(
                again.unwrap_or_else(|reason| panic!("{reason}\n{text}")),
                generated
            );
        }
    }

    #[test]
    fn real_ensembles_never_have_a_single_voter_with_other_servers() {
        let mut real = swarm(1);
        let program = zabsim_simulator::spec::ServerProgram::Command(Vec::new());
        real.plan.ensemble.real_servers =
            Some(zabsim_simulator::spec::RealServerSettings::new(program));
        for seed in 1..=300 {
            let ensemble = generate_scenario(&real, seed).plan.ensemble;
            assert!(ensemble.voters > 1 || ensemble.servers() == 1, "{seed}");
        }
    }

    #[test]
    fn focused_scenarios_are_short_and_cover_each_workload() {
        let subject = library::find("swarm").expect("a library scenario");
        let mut kinds = BTreeSet::new();
        for seed in 0..300 {
            let generated = subject.generate_from(Family::Focused, seed);
            assert_eq!(
                zabsim_simulator::validate(&generated.plan),
                Ok(()),
                "{seed}"
            );
            assert!(generated.plan.safety_us <= 7_000_000, "{seed}");
            assert!(!generated.plan.faults.is_empty(), "{seed}");
            kinds.extend(generated.workloads.iter().map(|it| it.kind.name()));
        }
        let mut expected = WorkloadKind::ALL.to_vec();
        expected.retain(|kind| !workloads::is_unsurvivable(*kind));
        expected.retain(|kind| *kind != WorkloadKind::Members);
        assert_eq!(kinds, expected.iter().map(|kind| kind.name()).collect());
    }

    /// Every feature occurs with some seeds, and most seeds omit most features.
    #[test]
    fn each_feature_occurs_in_its_share_of_seeds() {
        let subject = library::find("swarm").expect("a library scenario");
        let general = |seed| subject.generate_from(Family::General, seed);
        let generated: Vec<Scenario> = (0..300).map(general).collect();
        let voters: BTreeSet<u8> = generated.iter().map(|s| s.plan.ensemble.voters).collect();
        assert_eq!(voters, (1..=7).collect());
        let kinds = generated
            .iter()
            .flat_map(|s| &s.workloads)
            .map(|w| w.kind.name());
        let kinds: BTreeSet<&str> = kinds.collect();
        let correct = WorkloadKind::ALL.iter();
        let correct = correct.filter(|kind| !workloads::is_unsurvivable(**kind));
        assert_eq!(kinds, correct.map(|kind| kind.name()).collect());
        let share = |of: fn(&Scenario) -> bool| generated.iter().filter(|s| of(s)).count();
        for (what, min, max, of) in [
            (
                "observers",
                40,
                150,
                (|s| s.plan.ensemble.observers > 0) as fn(&Scenario) -> bool,
            ),
            ("weights", 8, 60, |s| !s.plan.ensemble.weights.is_empty()),
            ("groups", 3, 40, |s| !s.plan.ensemble.groups.is_empty()),
            ("a short epoch", 8, 60, |s| {
                s.plan.ensemble.counter_max < u32::MAX
            }),
            ("no faults", 1, 80, |s| s.plan.faults.is_empty()),
            ("one kind of workload", 50, 150, |s| s.workloads.len() == 1),
            ("the wire codec", 100, 200, |s| s.plan.client_options.wire),
            ("varied clients", 90, 180, |s| s.plan.client_options.varied),
            ("joiners", 40, 130, |s| s.plan.ensemble.joiners > 0),
            ("no upgrade", 4, 40, |s| {
                !s.plan.ensemble.upgrade_local_sessions
            }),
            ("no TTL nodes", 15, 70, |s| {
                !s.plan.ensemble.rules.extended_types
            }),
            ("enforced quotas", 20, 80, |s| {
                s.plan.ensemble.rules.enforce_quota
            }),
            ("a super user", 60, 180, |s| {
                s.plan.ensemble.rules.super_digest.is_some()
            }),
            ("some operations only", 50, 180, |s| {
                s.workloads.iter().any(|w| !w.ops.is_empty())
            }),
            ("a fault that waits for a reconfiguration", 4, 100, |s| {
                s.plan.faults.iter().any(|f| f.label.contains("reconfig"))
            }),
        ] {
            let found = share(of);
            assert!((min..=max).contains(&found), "{what}: {found} of 300");
        }
    }
}
