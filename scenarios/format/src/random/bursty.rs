//! Generates *bursty* scenarios: bursts of explicit operations on an irregular tree, with idle
//! periods in between.
//!
//! The workloads keep a few flat, regularly named nodes busy until the end. That hides bugs that need
//! deep subtrees, names that are prefixes of each other, or equal or large values. It also hides
//! missing timers and messages, because the next request makes up for them. Here, each burst
//! coincides with a fault or with the servers' own work: a snapshot, a sweep or a session's expiry.
//!
//! The ensemble, the workloads, the faults and the [`Shape`] of the requests are independent choices,
//! so that every combination occurs.

use super::shape::Shape;
use super::{focused, generate_scenario, incidents, logarithmic_us};
use crate::format::Scenario;
use std::collections::BTreeSet;
use zabsim_simulator::Stream;
use zabsim_simulator::spec::{Ensemble, ScriptedOp, Trigger};
use zabsim_support::streams;
use zabsim_types::{Acl, AddWatchMode, CreateMode, Op, Time, ZPath};

/// Generates the bursty scenario of `seed`, on the basis of the focused one.
pub(crate) fn generate(subject: &Scenario, seed: u64) -> Scenario {
    let mut scenario = focused::generate(subject, seed);
    let mut stream = Stream::new(seed, streams::SWARM_BURSTY, 0);
    mix_with_general(&mut scenario, (subject, seed), &mut stream);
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
    let mut tree = Tree {
        shape: Shape::sample(&mut stream),
        stream,
        nodes: BTreeSet::new(),
        latest: String::new(),
    };
    let (mut at_us, mut client, mut bursts) = (0, 1, Vec::new());
    for start_us in bursts_us {
        at_us = at_us.max(start_us);
        let first = plan.ops.len();
        let gap_us_max = *tree.stream.pick(&[200, 5_000, 40_000]);
        let count = tree.shape.sample_burst(&mut tree.stream);
        // A long burst must arrive faster than the servers handle it.
        let gap_us_max = gap_us_max.min(1_000_000 / count);
        for _ in 0..count {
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
    scenario
}

/// Replaces some parts of a focused `scenario` with those of the seed's general one, or removes them.
fn mix_with_general(
    scenario: &mut Scenario,
    (subject, seed): (&Scenario, u64),
    stream: &mut Stream,
) {
    let plan = &mut scenario.plan;
    if stream.per_mille(250) {
        // The general scenario's own operations would have to add its joiners.
        plan.ensemble = Ensemble {
            tick_ms: plan.ensemble.tick_ms,
            joiners: 0,
            upgrade_local_sessions: true,
            ..generate_scenario(subject, seed).plan.ensemble
        };
    }
    if stream.per_mille(100) {
        plan.clients = stream.range((5, 16)) as u32;
    }
    if stream.per_mille(700) {
        scenario.workloads.clear();
    }
}

/// Samples operations that mostly succeed.
struct Tree {
    stream: Stream,
    shape: Shape,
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
            _ if self.stream.per_mille(self.shape.descent_per_mille) => {}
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
                ops: (0..self.stream.range((2, self.shape.multi_max)))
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
        let value = self.shape.sample_value(&mut self.stream);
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
        if exists
            && (self.stream.per_mille(300) || path.matches('/').count() >= self.shape.depth_max)
        {
            return Op::SetData {
                path: path.into(),
                data,
                version,
            };
        }
        if exists || path.is_empty() {
            path = format!("{path}/{}", self.stream.pick(&self.shape.names));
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
    use crate::{Family, library};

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

    #[test]
    fn each_usual_limit_is_sometimes_exceeded_together_with_each_other_choice() {
        let subject = library::find("swarm").expect("a library scenario");
        let generated = Vec::from_iter((0..1_500).map(|seed| generate(&subject, seed)));
        fn has_op(scenario: &Scenario, is_wanted: fn(&Op) -> bool) -> bool {
            scenario.plan.ops.iter().any(|it| is_wanted(&it.op))
        }
        let extremes: [fn(&Scenario) -> bool; 5] = [
            |it| it.plan.ops.len() > 1_000,
            |it| {
                has_op(it, |op| {
                    op.path().is_some_and(|it| it.matches('/').count() > 8)
                })
            },
            |it| has_op(it, |op| op.path().is_some_and(|it| it.len() > 300)),
            |it| has_op(it, |op| matches!(op, Op::Multi { ops } if ops.len() > 20)),
            |it| {
                has_op(
                    it,
                    |op| matches!(op, Op::Create { data: Some(it), .. } if it.len() > 0xffff),
                )
            },
        ];
        let others: [fn(&Scenario) -> bool; 3] = [
            |it| !it.workloads.is_empty(),
            |it| it.plan.ensemble.servers() > 3,
            |it| it.random.is_some(),
        ];
        for (row, extreme) in extremes.iter().enumerate() {
            for (column, other) in others.iter().enumerate() {
                assert!(
                    generated.iter().any(|it| extreme(it) && other(it)),
                    "{row} {column}"
                );
            }
        }
    }
}
