//! Generates a whole scenario from a seed: the ensemble, timeouts, links, disks, clients and
//! workloads. Faults come from a profile afterwards, as for any scenario
//! ([`zabsim_simulator::generate_faults`]). The result is an ordinary scenario that can be written
//! to a file.
//!
//! This is *swarm testing* (Groce et al., ISSTA 2012): most seeds omit most features, because a
//! feature that is always present can mask bugs. Each part of the scenario has its own random
//! stream, so adding a choice to one part does not change the other parts. The generator does not
//! use a property-testing library, because a library update could change which run a seed produces.
//!
//! Every generated scenario must be survivable. Timeouts exceed link delays so that a healed
//! ensemble can elect a leader, and sessions last several ticks so that clients can finish.

use super::format::{Expect, Scenario};
use std::collections::BTreeMap;
use zabsim_simulator::Stream;
use zabsim_simulator::plan::{Ensemble, Environment, Plan, ScriptedOp, Trigger};
use zabsim_support::streams;
use zabsim_types::{Acl, CreateMode, Op, OpKind, ServerId, SyncMode, Time};
use zabsim_workloads::{MIXED, Workload, WorkloadKind};

/// Generates the ensemble, environment, clients and workloads for `seed`. Everything else, such as
/// the name, fault profile and expectations, comes from `scenario`.
pub(super) fn generate_scenario(scenario: &Scenario, seed: u64) -> Scenario {
    let part = |purpose| Stream::new(seed, purpose, 0);
    let ensemble = sample_ensemble(&mut part(streams::SWARM_ENSEMBLE));
    let climate = sample_environment(&mut part(streams::SWARM_CLIMATE), &ensemble);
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
    let mut generator = OpGenerator {
        stream: part(streams::SWARM_OPERATIONS),
        clients,
        safety_us,
        ops: Vec::new(),
    };
    let mut ensemble = ensemble;
    ensemble.foreign.clone_from(&scenario.plan.ensemble.foreign);
    if ensemble.foreign.is_some() && ensemble.voters == 1 && ensemble.servers() > 1 {
        // ZooKeeper refuses to start if there is one voter and there are other servers.
        ensemble.voters = 2;
    }
    generator.schedule_all(&mut ensemble);
    let ops = generator.ops;
    let expect = Expect {
        outcomes: vec![Vec::new(); ops.len()],
        ..scenario.expect.clone()
    };
    Scenario {
        plan: Plan {
            ensemble,
            climate,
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
        whole: false,
        ..scenario.clone()
    }
}

/// Samples a value from `(weight, value)` pairs.
fn sample_weighted(stream: &mut Stream, choices: &[(u64, u32)]) -> u32 {
    let total_weight = choices.iter().map(|(weight, _)| weight).sum();
    let mut point = stream.below(total_weight);
    for (weight, value) in choices {
        if point < *weight {
            return *value;
        }
        point -= weight;
    }
    unreachable!("a number below the sum of the weights")
}

/// Samples the ensemble's size, timeouts, limits, optional features and quorum rules.
fn sample_ensemble(stream: &mut Stream) -> Ensemble {
    let voters = [(1, 1), (2, 2), (8, 3), (2, 4), (5, 5), (1, 6), (1, 7)];
    let voters = sample_weighted(stream, &voters) as u8;
    let observers = sample_weighted(stream, &[(7, 0), (2, 1), (1, 2)]) as u8;
    let mut ensemble = Ensemble {
        observers,
        tick_ms: *stream.pick(&[200, 500, 500, 500, 1_000]),
        init_limit: stream.range((6, 15)) as u32,
        sync_limit: stream.range((3, 8)) as u32,
        sweep_interval_ms: *stream.pick(&[2_000, 5_000, 60_000]),
        ..Ensemble::of(voters)
    };
    sample_limits(&mut ensemble, stream);
    ensemble.local_sessions = stream.per_mille(150);
    ensemble.upgrade_local_sessions = !(ensemble.local_sessions && stream.per_mille(300));
    ensemble.read_only_mode = stream.per_mille(150);
    ensemble.rules.extended_types = !stream.per_mille(120);
    ensemble.rules.enforce_quota = stream.per_mille(150);
    if stream.per_mille(80) {
        // Roll the epoch over every few seconds. With shorter epochs, elections would take up the
        // whole run.
        ensemble.counter_max = stream.range((400, 2_000)) as u32;
    }
    let servers: Vec<ServerId> = (1..=voters).map(ServerId).collect();
    match stream.below(10) {
        0 if voters > 2 => ensemble.weights = sample_weights(stream, &servers),
        1 if voters > 3 => {
            let size = 1 + stream.below(3) as usize;
            ensemble.groups = servers.chunks(size).map(<[ServerId]>::to_vec).collect();
        }
        2..=4 => ensemble.joiners = 1 + stream.below(2) as u8,
        _ => {}
    }
    if stream.per_mille(100) {
        // Make sequence numbers overflow after a few children.
        ensemble.rules.first_sequence = i32::MAX - stream.below(12) as i32;
    }
    ensemble
}

/// Generates explicit operations that workloads do not cover, because they are rare or need the
/// super user.
struct OpGenerator {
    stream: Stream,
    /// The number of clients.
    clients: u32,
    /// The length of the fault period, in which all operations are scheduled.
    safety_us: u64,
    ops: Vec<ScriptedOp>,
}

/// The super user's credentials.
const SUPER: &str = "super:test";
/// The hash of `SUPER`, with which the servers are configured.
const SUPER_DIGEST: &str = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=";

/// The time of the first authentication, in microseconds.
const FIRST_AUTH_US: u64 = 1_000_000;

/// How long before a privileged request the client authenticates, in microseconds.
const AUTH_LEAD_US: u64 = 200_000;

impl OpGenerator {
    /// Schedules the reconfigurations, authentication and quotas. Configures the super user in
    /// `ensemble` if any of these operations needs one.
    fn schedule_all(&mut self, ensemble: &mut Ensemble) {
        let has_joiners = ensemble.joiners > 0;
        if has_joiners || self.stream.per_mille(100) {
            ensemble.rules.super_digest = Some(SUPER_DIGEST.into());
        }
        if has_joiners {
            self.schedule_reconfigurations(ensemble);
        } else if ensemble.rules.super_digest.is_some() {
            let (client, at_us) = (self.random_client(), self.random_time_us());
            self.authenticate(client, at_us);
        }
        if ensemble.rules.enforce_quota || self.stream.per_mille(80) {
            self.schedule_quotas();
        }
    }

    fn random_client(&mut self) -> u32 {
        1 + self.stream.below(u64::from(self.clients)) as u32
    }

    fn random_time_us(&mut self) -> u64 {
        self.stream.range((2_000_000, self.safety_us))
    }

    fn schedule(&mut self, client: u32, at_us: u64, op: Op) {
        let at = Trigger::At(Time(at_us));
        self.ops.push(ScriptedOp { client, at, op });
    }

    fn authenticate(&mut self, client: u32, at_us: u64) {
        let (scheme, auth) = ("digest".into(), SUPER.into());
        self.schedule(client, at_us, Op::AddAuth { scheme, auth });
    }

    /// Schedules a few reconfigurations, which may overlap and may fail.
    fn schedule_reconfigurations(&mut self, ensemble: &Ensemble) {
        let client = self.random_client();
        // Authenticate once before any fault, so that the client's identity is known. Authenticate
        // again before each request, because the client's session may have ended in the meantime.
        self.authenticate(client, FIRST_AUTH_US);
        for _ in 0..1 + self.stream.below(5) {
            let at_us = self.random_time_us();
            self.authenticate(client, at_us - AUTH_LEAD_US);
            let op = self.random_reconfiguration(ensemble);
            self.schedule(client, at_us, op);
        }
    }

    /// Generates a request that adds a server, removes one, does both, or replaces all members.
    fn random_reconfiguration(&mut self, ensemble: &Ensemble) -> Op {
        let all = ensemble.servers();
        let line = |server: u32, stream: &mut Stream| {
            let role = match stream.per_mille(800) {
                true => "participant",
                false => "observer",
            };
            format!("server.{server}=s{server}:2888:3888:{role};2181")
        };
        let stream = &mut self.stream;
        let any_server = |stream: &mut Stream| 1 + stream.below(u64::from(all)) as u32;
        // Prefer a server that is not a member yet.
        let server_to_add = |stream: &mut Stream| match stream.per_mille(700) {
            true => all - stream.below(u64::from(ensemble.joiners)) as u32,
            false => any_server(stream),
        };
        let (mut joining, mut leaving, mut new_members) = (None, None, None);
        match stream.below(4) {
            0 | 1 => {
                let server = server_to_add(stream);
                joining = Some(line(server, stream).into());
                leaving = stream
                    .per_mille(300)
                    .then(|| any_server(stream).to_string().into());
            }
            2 => leaving = Some(any_server(stream).to_string().into()),
            _ => {
                let mut members: Vec<u32> = (1..=all).collect();
                stream.shuffle(&mut members);
                members.truncate(1 + stream.below(u64::from(all)) as usize);
                let lines: Vec<String> = members.into_iter().map(|s| line(s, stream)).collect();
                new_members = Some(lines.join(",").into());
            }
        }
        Op::Reconfig {
            joining,
            leaving,
            new_members,
            from_config: -1,
        }
    }

    /// Sets quotas on the mixed workload's nodes. Some are low enough to be exceeded.
    fn schedule_quotas(&mut self) {
        let (client, at_us) = (self.random_client(), self.random_time_us() / 2);
        let limits = if self.stream.per_mille(500) {
            "count=-1,bytes=-1=;byteHardLimit=40;countHardLimit=12"
        } else {
            "count=10,bytes=100"
        };
        let create = |path: &str, data: &str| Op::Create {
            path: path.into(),
            data: Some(data.as_bytes().to_vec().into()),
            mode: CreateMode::Persistent,
            with_stat: false,
            acl: Acl::OPEN,
        };
        let subtree = *self.stream.pick(&["mixed", "mixed/seq"]);
        let quota_path = format!("/zookeeper/quota/{subtree}");
        self.schedule(client, at_us, create("/zookeeper/quota/mixed", ""));
        if subtree != "mixed" {
            self.schedule(client, at_us, create(&quota_path, ""));
        }
        self.schedule(
            client,
            at_us,
            create(&format!("{quota_path}/zookeeper_limits"), limits),
        );
        self.schedule(
            client,
            at_us,
            create(&format!("{quota_path}/zookeeper_stats"), "count=0,bytes=0"),
        );
        let later_us = self.stream.range((at_us, self.safety_us));
        let path = format!("{quota_path}/zookeeper_stats").into();
        self.schedule(client, later_us, Op::GetData { path, watch: false });
    }
}

/// Regenerates the link, disk and clock settings.
pub(crate) fn regenerate_environment(scenario: &mut Scenario, stream: &mut Stream) {
    scenario.plan.climate = sample_environment(stream, &scenario.plan.ensemble);
}

/// Regenerates the snapshot and log limits.
pub(crate) fn regenerate_limits(scenario: &mut Scenario, stream: &mut Stream) {
    sample_limits(&mut scenario.plan.ensemble, stream);
}

/// Samples snapshot and log limits. Most are small, so that snapshots and log truncation happen
/// often.
fn sample_limits(ensemble: &mut Ensemble, stream: &mut Stream) {
    ensemble.snap_count = *stream.pick(&[10, 30, 100, 400, 100_000]);
    ensemble.commit_log_count = *stream.pick(&[5, 20, 100, 500]);
    ensemble.disk_diff_bytes_max = *stream.pick(&[0, 4_000, 1 << 20, 1 << 20]);
    ensemble.snapshot_chunk_nodes = *stream.pick(&[2, 2, 8, 64]);
}

/// Samples a weight from 0 to 3 for each server, with at least one positive weight.
fn sample_weights(stream: &mut Stream, servers: &[ServerId]) -> BTreeMap<ServerId, u32> {
    let mut weights: BTreeMap<ServerId, u32> = servers
        .iter()
        .map(|server| {
            (
                *server,
                sample_weighted(stream, &[(1, 0), (4, 1), (2, 2), (1, 3)]),
            )
        })
        .collect();
    weights.insert(*stream.pick(servers), 2);
    weights
}

/// Samples the link and disk latencies, the restart delay and the clock errors.
fn sample_environment(stream: &mut Stream, ensemble: &Ensemble) -> Environment {
    // A round trip must take far less than a tick, because leaders and learners time out after a
    // few ticks.
    let one_way_us_max = u64::from(ensemble.tick_ms) * 1_000 / 20;
    let capped = |(min, max): (u64, u64)| (min.min(one_way_us_max), max.min(one_way_us_max));
    Environment {
        link_us: capped(*stream.pick(&[(50, 200), (200, 1_000), (200, 20_000), (5_000, 40_000)])),
        client_link_us: *stream.pick(&[(1_000, 3_000), (1_000, 10_000), (5_000, 30_000)]),
        fsync_us: capped(*stream.pick(&[(0, 100), (500, 3_000), (500, 3_000), (2_000, 30_000)])),
        // Slow disk reads let a server's state change while a read is in progress.
        read_us: *stream.pick(&[(200, 2_000), (200, 2_000), (2_000, 80_000)]),
        stage_us: *stream.pick(&[(0, 0), (0, 200), (0, 200), (0, 4_000)]),
        restart_us: *stream.pick(&[(100_000, 500_000), (500_000, 3_000_000)]),
        clock_offset_us_max: *stream.pick(&[0, 500_000, 20_000_000]),
        clock_drift_ppm_max: *stream.pick(&[0, 200, 10_000]),
    }
}

/// Samples one to three kinds of workload, and occasionally five.
fn sample_workloads(stream: &mut Stream, clients: u32, tick_us: u64) -> Vec<Workload> {
    let mut kinds = WorkloadKind::DRAWN.to_vec();
    stream.shuffle(&mut kinds);
    let count = sample_weighted(stream, &[(4, 1), (5, 2), (3, 3), (1, 5)]) as usize;
    kinds.truncate(count);
    // Lengthen the pauses, so that several workloads together add no more load than one.
    let slowdown = count as u64 * u64::from(clients).div_ceil(2);
    let sample_workload = |kind| {
        let think_us = *stream.pick(&[(0, 30_000), (20_000, 150_000), (100_000, 600_000)]);
        let has_single_client = stream.per_mille(150);
        let clients = match has_single_client {
            true => vec![1 + stream.below(u64::from(clients)) as u32],
            false => Vec::new(),
        };
        let ops = match kind {
            WorkloadKind::Mixed if stream.per_mille(600) => sample_op_kinds(stream),
            _ => Vec::new(),
        };
        Workload {
            kind,
            ops,
            keys: *stream.pick(&[1, 2, 4, 12, 40]),
            clients,
            think_us: (think_us.0 * slowdown, think_us.1 * slowdown),
            is_open: false,
            // The longest holds overlap faults and session expiry, but still let every waiter
            // acquire the lock within the recovery time limit.
            hold_us: *stream.pick(&[
                (1_000, 50_000),
                (50_000, 500_000),
                (0, 2_000),
                (tick_us, 7 * tick_us),
            ]),
            sync: *stream.pick(&[SyncMode::Quorum, SyncMode::Quorum, SyncMode::Leader]),
        }
    };
    kinds.into_iter().map(sample_workload).collect()
}

/// The operations of a read-only client.
const READS: [OpKind; 4] = [
    OpKind::Sync,
    OpKind::GetData,
    OpKind::Exists,
    OpKind::GetChildren,
];

/// Sometimes makes a subset of the clients issue only reads. Such clients never block on a write,
/// so they keep using a server that can no longer commit.
fn add_read_only_clients(stream: &mut Stream, clients: u32, workloads: &mut Vec<Workload>) {
    let has_readers = stream.per_mille(400);
    let (readers, others): (Vec<u32>, Vec<u32>) =
        (1..=clients).partition(|_| has_readers && stream.per_mille(500));
    if readers.is_empty() || others.is_empty() {
        return;
    }
    for workload in workloads.iter_mut().filter(|w| w.clients.is_empty()) {
        workload.clients.clone_from(&others);
    }
    workloads.push(Workload {
        clients: readers,
        ops: READS.to_vec(),
        think_us: *stream.pick(&[(0, 10_000), (5_000, 80_000)]),
        ..Workload::of(WorkloadKind::Mixed)
    });
}

/// Selects about half of the mixed workload's operations. `create` is always included, because the
/// other operations need existing nodes.
fn sample_op_kinds(stream: &mut Stream) -> Vec<OpKind> {
    let all = MIXED.iter().map(|(_, kind)| *kind);
    // Authentication is always included too, because the workload already issues it only rarely.
    let always = |kind: &OpKind| matches!(kind, OpKind::Create | OpKind::AddAuth);
    all.filter(|kind| always(kind) || stream.per_mille(500))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{library, situations};
    use std::collections::BTreeSet;

    fn swarm(seed: u64) -> Scenario {
        library::find("swarm")
            .expect("a library scenario")
            .draw(seed)
    }

    fn is_situation(generated: &Scenario) -> bool {
        let about = &generated.plan.about;
        situations::all().iter().any(|one| one.plan.about == *about)
    }

    #[test]
    fn generated_scenarios_are_valid_and_round_trip() {
        for seed in 0..300 {
            let generated = swarm(seed);
            zabsim_simulator::validate(&generated.plan)
                .unwrap_or_else(|reason| panic!("{seed}: {reason}"));
            assert_eq!((generated.whole, &generated.random), (false, &None));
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
        let program = zabsim_simulator::plan::ServerProgram::Command(Vec::new());
        real.plan.ensemble.foreign = Some(zabsim_simulator::plan::RealServerSettings::new(program));
        for seed in 1..=300 {
            let ensemble = generate_scenario(&real, seed).plan.ensemble;
            assert!(ensemble.voters > 1 || ensemble.servers() == 1, "{seed}");
        }
    }

    /// Every feature occurs with some seeds, and most seeds omit most features.
    #[test]
    fn each_feature_occurs_in_its_share_of_seeds() {
        let generated = (0..)
            .map(swarm)
            .filter(|generated| !is_situation(generated));
        let generated: Vec<Scenario> = generated.take(300).collect();
        let voters: BTreeSet<u8> = generated.iter().map(|s| s.plan.ensemble.voters).collect();
        assert_eq!(voters, (1..=7).collect());
        let kinds = generated
            .iter()
            .flat_map(|s| &s.workloads)
            .map(|w| w.kind.name());
        let kinds: BTreeSet<&str> = kinds.collect();
        assert_eq!(kinds.len(), WorkloadKind::DRAWN.len());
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
