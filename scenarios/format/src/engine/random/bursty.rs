//! Generates *bursty* scenarios: bursts of explicit operations on an irregular tree, with idle
//! periods in between.
//!
//! The workloads keep a few flat, regularly named nodes busy until the end. That hides bugs that need
//! deep subtrees, names that are prefixes of each other, or equal or large values. It also hides
//! missing timers and messages, because the next request makes up for them. Here, each burst
//! coincides with a fault or with the servers' own work: a snapshot, a sweep or a session's expiry.

use super::{focused, incidents, logarithmic_us};
use crate::engine::format::Scenario;
use std::collections::BTreeSet;
use zabsim_simulator::internal::Stream;
use zabsim_simulator::internal::spec::{ScriptedOp, Trigger};
use zabsim_support::streams;
use zabsim_types::{Acl, AddWatchMode, CreateMode, Op, Time, ZPath};

/// The names of nodes. Some are prefixes of others, sort on either side of `/`, differ only in
/// letter case, or look like the names that servers generate.
const NAMES: [&str; 12] = [
    "a",
    "a",
    "ab",
    "a.b",
    "a0",
    "A",
    "b",
    "a b",
    "é",
    "...",
    "zookeeper2",
    "a0000000001",
];

/// The sizes of values in bytes, around the limits of short length fields.
const VALUE_BYTES: [(u64, usize); 6] = [(8, 0), (40, 1), (8, 7), (2, 128), (2, 256), (1, 4_097)];

/// The sizes in some runs, with which a few unsynced records span several disk sectors.
const LARGE_VALUE_BYTES: [(u64, usize); 3] = [(1, 1), (2, 400), (1, 1_100)];

/// The maximum number of components of a path.
const DEPTH_MAX: usize = 5;

/// Generates the bursty scenario of `seed`, on the ensemble and the faults of the focused one.
pub(crate) fn generate(subject: &Scenario, seed: u64) -> Scenario {
    let mut scenario = focused::generate(subject, seed);
    let mut stream = Stream::new(seed, streams::SWARM_BURSTY, 0);
    let plan = &mut scenario.plan;
    let session_us = u64::from(plan.session_timeout_ms) * 1_000;
    plan.ensemble.sweep_interval_ms = *stream.pick(&[20, 200, 2_000]);
    plan.leave_broken = stream.per_mille(300);
    // A short burst must be able to exceed the servers' limits.
    if stream.per_mille(300) {
        plan.ensemble.rules.outstanding_max = stream.range((1, 4)) as u32;
    }
    if stream.per_mille(300) {
        plan.ensemble.snap_count = stream.range((2, 8)) as u32;
    }
    let has_incidents = stream.per_mille(500);
    plan.faults.retain(|it| {
        !it.generated
            || !has_incidents && stream.per_mille(if it.lasts_us.is_some() { 400 } else { 100 })
    });
    let mut bursts_us = vec![stream.range((0, session_us))];
    for fault in plan.faults.iter_mut().filter(|it| it.generated) {
        if let Trigger::At(at) = &mut fault.trigger {
            at.0 *= 2;
            let moments_us = [0, 0, fault.lasts_us.unwrap_or(0), session_us];
            bursts_us.push((at.0 + stream.pick(&moments_us)).saturating_sub(stream.below(50_000)));
        }
    }
    bursts_us.push(stream.range((session_us, 2 * plan.safety_us)));
    if has_incidents {
        bursts_us.extend((1..=2 * plan.safety_us / session_us).map(|it| it * session_us));
    }
    bursts_us.sort_unstable();
    // The last fault can outlast all requests, so that the servers must recover while idle.
    if let Some(last) = plan
        .faults
        .iter_mut()
        .rfind(|it| it.generated && it.lasts_us.is_some())
        && stream.per_mille(400)
    {
        last.lasts_us = Some(2 * plan.safety_us + 3 * session_us);
    }
    let names = Vec::from_iter((0..stream.range((2, 4))).map(|_| *stream.pick(&NAMES)));
    let mut tree = Tree {
        value_bytes: match stream.per_mille(250) {
            true => &LARGE_VALUE_BYTES,
            false => &VALUE_BYTES,
        },
        stream,
        names,
        nodes: BTreeSet::new(),
        latest: String::new(),
    };
    let (mut at_us, mut client, mut bursts) = (0, 1, Vec::new());
    for start_us in bursts_us {
        at_us = at_us.max(start_us);
        let first = plan.ops.len();
        let gap_us_max = *tree.stream.pick(&[200, 5_000, 40_000]);
        for _ in 0..tree.stream.range((1, 30)) {
            if tree.stream.per_mille(250) {
                client = 1 + tree.stream.below(plan.clients.into()) as u32;
            }
            at_us += logarithmic_us(&mut tree.stream, 10, gap_us_max);
            plan.ops.push(ScriptedOp {
                client,
                at: Trigger::At(Time(at_us)),
                op: tree.sample_op(),
            });
        }
        bursts.push(first..plan.ops.len());
    }
    if has_incidents {
        incidents::add(plan, &bursts, &mut tree.stream);
    }
    let starts_us = plan
        .faults
        .iter()
        .filter_map(|it| Some(it.trigger.start_time()?.0));
    let last_us = starts_us.fold(at_us.max(2 * plan.safety_us), u64::max);
    plan.safety_us = last_us + tree.stream.range((1, 3 * session_us));
    scenario.expect.outcomes = vec![Vec::new(); plan.ops.len()];
    scenario.workloads.clear();
    scenario
}

/// Samples operations that mostly succeed.
struct Tree {
    stream: Stream,
    names: Vec<&'static str>,
    /// The sizes of values in bytes, with their weights.
    value_bytes: &'static [(u64, usize)],
    /// The nodes that would exist if all operations had succeeded.
    nodes: BTreeSet<String>,
    /// The path of the latest operation. Empty for the root.
    latest: String,
}

impl Tree {
    /// Samples a path, preferably the latest one or its parent. It is empty for the root.
    fn nearby_path(&mut self) -> String {
        let any = self.stream.below(self.nodes.len() as u64 + 1) as usize;
        match self.stream.below(4) {
            0 => self.latest.truncate(self.latest.rfind('/').unwrap_or(0)),
            1 => {}
            _ => self.latest = self.nodes.iter().nth(any).cloned().unwrap_or_default(),
        }
        self.latest.clone()
    }

    fn sample_op(&mut self) -> Op {
        let kind = self.stream.below(20);
        if kind < 11 {
            return self.sample_write();
        }
        let path = ZPath::from(
            Some(self.nearby_path())
                .filter(|it| !it.is_empty())
                .unwrap_or("/".into()),
        );
        let watch = self.stream.per_mille(600);
        match kind {
            11 | 12 => Op::Multi {
                ops: (0..self.stream.range((2, 5)))
                    .map(|_| self.sample_write())
                    .collect(),
            },
            13 | 14 => Op::GetData { path, watch },
            15 => Op::Exists { path, watch },
            16 => Op::GetChildren {
                path,
                watch,
                with_stat: true,
            },
            17 => Op::GetAllChildrenNumber { path },
            18 => Op::GetEphemerals { prefix: path },
            _ => Op::AddWatch {
                path,
                mode: *self
                    .stream
                    .pick(&[AddWatchMode::Persistent, AddWatchMode::PersistentRecursive]),
            },
        }
    }

    fn sample_write(&mut self) -> Op {
        let mut path = self.nearby_path();
        let value = vec![*self.stream.pick(b"xy"); self.stream.pick_weighted(self.value_bytes)];
        let (data, version) = (
            Some(value.into()),
            *self.stream.pick(&[-1, -1, -1, -1, 0, 1]),
        );
        let exists = self.nodes.contains(&path);
        let is_leaf = !self
            .nodes
            .iter()
            .any(|it| it.starts_with(&format!("{path}/")));
        if exists && self.stream.per_mille(if is_leaf { 400 } else { 50 }) {
            self.nodes.retain(|it| !is_leaf || *it != path);
            return Op::Delete {
                path: path.into(),
                version,
            };
        }
        if exists && (self.stream.per_mille(300) || path.matches('/').count() >= DEPTH_MAX) {
            return Op::SetData {
                path: path.into(),
                data,
                version,
            };
        }
        if exists || path.is_empty() {
            path = format!("{path}/{}", self.stream.pick(&self.names));
        }
        let ttl_ms = logarithmic_us(&mut self.stream, 1_000, 2_000_000) as i64 / 1_000;
        let mode = self.stream.pick_weighted(&[
            (8, CreateMode::Persistent),
            (3, CreateMode::Container),
            (2, CreateMode::PersistentWithTtl { ttl_ms }),
            (2, CreateMode::Ephemeral),
            (1, CreateMode::EphemeralSequential),
        ]);
        if mode != CreateMode::EphemeralSequential {
            self.nodes.insert(path.clone());
            self.latest.clone_from(&path);
        }
        Op::Create {
            path: path.into(),
            data,
            mode,
            with_stat: mode.replies_with_stat(),
            acl: Acl::OPEN,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::engine::{Family, library};

    #[test]
    fn bursty_scenarios_round_trip_and_have_deep_trees_and_idle_periods() {
        let subject = library::find("swarm").expect("a library scenario");
        let (mut deep, mut idle) = (0, 0);
        for seed in 0..100 {
            let generated = subject.generate_from(Family::Bursty, seed);
            let parsed = Scenario::parse("bursty", &generated.to_toml());
            assert!(parsed.expect("a valid scenario") == generated, "{seed}");
            let (ops, timeout_ms) = (&generated.plan.ops, generated.plan.session_timeout_ms);
            let times = Vec::from_iter(ops.iter().filter_map(|it| it.at.start_time()));
            idle += u32::from(
                times
                    .windows(2)
                    .any(|it| it[1].since(it[0]) / 1_000 > timeout_ms.into()),
            );
            deep += u32::from(
                ops.iter()
                    .filter_map(|it| it.op.path())
                    .any(|it| it.matches('/').count() > 3),
            );
        }
        assert!(deep > 50 && idle > 50, "{deep} deep, {idle} idle");
    }
}
