//! Network faults: partitions, resets, delays, bandwidth limits and message loss. An *injection* is
//! one firing of a fault. The effects of injections are cumulative, and each injection undoes only
//! its own part. Each handler returns a description of its effect, or `None` if it had no target.

use super::targets::{
    FIRST_CLIENT_HOST, client_of_host, format_range, has_path, paths_between, to_indexes,
};
use super::{FaultContext, Undo};
use crate::environment::host_event::{CloudFault, Impairment, NetworkOrder};
use crate::environment::network::Node;
use crate::simulator::Injector;
use crate::spec::Target;
use std::collections::BTreeSet;

/// The state of *flapping* links, which go down and up repeatedly.
#[derive(Debug)]
pub(super) struct Flap {
    paths: Vec<(Node, Node)>,
    /// How long the links are down in each cycle.
    down_us: u64,
    /// How long the links are up in each cycle.
    up_us: u64,
    /// Whether the links are down now.
    down: bool,
}

impl Injector<'_> {
    /// Blocks the paths between all hosts that have no group in common. The DNS
    /// server is in the group that has `rest`. Without such a group, every host still reaches it.
    pub(super) fn partition(
        &mut self,
        context: FaultContext,
        groups: &[Vec<Target>],
    ) -> Option<String> {
        let resolved =
            self.faults
                .nemesis
                .resolve_groups(context.fault, groups, self.servers, context.ends);
        let mut sets: Vec<BTreeSet<usize>> = resolved
            .into_iter()
            .map(|group| to_indexes(group).into_iter().collect())
            .collect();
        let mut named = BTreeSet::new();
        // Add the programs to the groups. Resolve `rest` last, because it selects only the programs
        // that no other target has named.
        for is_rest in [false, true] {
            for (group, set) in groups.iter().zip(&mut sets) {
                for target in group
                    .iter()
                    .filter(|target| (**target == Target::Rest) == is_rest)
                {
                    let programs = self.resolve_programs(context, target, &named);
                    set.extend(programs.iter().map(|program| self.servers.len() + program));
                    named.extend(programs);
                }
            }
        }
        // `rest` includes the other built-in clients only if the partition names one.
        let mut clients = BTreeSet::new();
        for (group, set) in groups.iter().zip(&mut sets) {
            for host in group
                .iter()
                .flat_map(|target| self.resolve_client_hosts(context, target))
            {
                set.insert(host);
                clients.insert(host);
            }
        }
        let rest = groups
            .iter()
            .position(|group| group.contains(&Target::Rest));
        if let Some(rest) = rest.filter(|_| !clients.is_empty()) {
            let hosts = self
                .built_in_clients()
                .map(|client| FIRST_CLIENT_HOST + client);
            sets[rest].extend(hosts.filter(|host| !clients.contains(host)));
        }
        let together = |a, b| sets.iter().any(|set| set.contains(&a) && set.contains(&b));
        let all: BTreeSet<usize> = sets.iter().flatten().copied().collect();
        let mut paths = Vec::new();
        for &a in &all {
            for &b in &all {
                if has_path(a, b, self.servers.len()) && !together(a, b) {
                    paths.push((a as Node, b as Node));
                }
            }
        }
        self.block_all(context, &paths);
        if self.plan.deployment.has_dns()
            && let Some(rest) = rest
            && !paths.is_empty()
        {
            let cut_off = Vec::from_iter(
                all.difference(&sets[rest])
                    .copied()
                    .filter(|host| client_of_host(*host).is_none()),
            );
            self.apply_cloud_fault(context, &cut_off, CloudFault::DnsUnreachable);
        }
        let description: Vec<String> = sets
            .iter()
            .map(|set| self.target_hosts(context, &set.iter().copied().collect::<Vec<_>>()))
            .collect();
        (!paths.is_empty()).then(|| format!("cuts {}", description.join(" | ")))
    }

    /// Blocks the paths from `from` to `to`, and leaves the opposite direction open.
    pub(super) fn cut_one_way(
        &mut self,
        context: FaultContext,
        from: &Target,
        to: &Target,
    ) -> Option<String> {
        let (from, to) = self.resolve_ends(context, from, to);
        let paths = paths_between(&from, &to);
        self.block_all(context, &paths);
        let description = format!(
            "cuts {} → {}",
            self.target_hosts(context, &from),
            self.target_hosts(context, &to)
        );
        (!paths.is_empty()).then_some(description)
    }

    /// Blocks `paths` until the injection ends.
    pub(super) fn block_all(&mut self, context: FaultContext, paths: &[(Node, Node)]) {
        for (from, to) in self.impair(context, paths, Impairment::Block) {
            self.net.block(from, to);
            self.faults.undo_later(context, Undo::Unblock(from, to));
        }
    }

    /// Starts to alternate links between down for `down_us` and up for `up_us`.
    pub(super) fn flap(
        &mut self,
        context: FaultContext,
        (between, and): (&Target, &Target),
        (down_us, up_us): (u64, u64),
    ) -> Option<String> {
        let (paths, description) = self.resolve_paths(context, between, and)?;
        self.faults.injections[context.injection].flap = Some(Flap {
            paths,
            down_us,
            up_us,
            down: false,
        });
        self.flap_once(context.injection);
        Some(format!("flaps {description}"))
    }

    /// Toggles flapping links and schedules the next toggle.
    pub(super) fn flap_once(&mut self, injection: usize) {
        let Some(mut flap) = self.faults.injections[injection].flap.take() else {
            return;
        };
        flap.down = !flap.down;
        match flap.down {
            true => self.impair_hosts(injection as u32, &flap.paths, Impairment::Block),
            false => self.restore_hosts(injection as u32),
        }
        for (from, to) in self.built_in_paths(&flap.paths) {
            match flap.down {
                true => self.net.block(from, to),
                false => self.net.unblock(self.queue, self.now, from, to),
            }
        }
        let next = if flap.down { flap.down_us } else { flap.up_us };
        self.continue_after(injection, super::NextStep::Flap, next.max(1));
        self.faults.injections[injection].flap = Some(flap);
    }

    /// Ends a flap and leaves its links up.
    pub(super) fn end_flap(&mut self, injection: u32, flap: &Flap) {
        if flap.down {
            self.restore_hosts(injection);
            for (from, to) in self.built_in_paths(&flap.paths) {
                self.net.unblock(self.queue, self.now, from, to);
            }
        }
    }

    /// Resets the connections between two targets. If `half_open` is set, only the `between` side
    /// is notified.
    pub(super) fn reset(
        &mut self,
        context: FaultContext,
        between: &Target,
        and: &Target,
        half_open: bool,
    ) -> Option<String> {
        let (from, to) = self.resolve_ends(context, between, and);
        let (mut broken, servers) = (0, self.servers.len());
        for &a in &from {
            for &b in to.iter().filter(|&&b| has_path(a, b, servers)) {
                broken += self.reset_pair(a, b, half_open);
            }
        }
        let verb = if half_open { "half-opens" } else { "resets" };
        let links = if broken == 1 { "link" } else { "links" };
        let (from, to) = (
            self.target_hosts(context, &from),
            self.target_hosts(context, &to),
        );
        (broken > 0).then(|| format!("{verb} {broken} {links} {from} – {to}"))
    }

    /// Makes the connection attempts of programs and real servers in `from` fail immediately.
    pub(super) fn reject(
        &mut self,
        context: FaultContext,
        (from, to): (&Target, &Target),
        is_unreachable: bool,
    ) -> Option<String> {
        let (mut from, to) = self.resolve_ends(context, from, to);
        if self.plan.ensemble.real_servers.is_none() {
            from.retain(|host| *host >= self.servers.len());
        }
        let paths = paths_between(&from, &to);
        self.impair(context, &paths, Impairment::Reject { is_unreachable });
        let (from, to) = (
            self.target_hosts(context, &from),
            self.target_hosts(context, &to),
        );
        let reason = if is_unreachable {
            " as unreachable"
        } else {
            ""
        };
        (!paths.is_empty()).then(|| format!("rejects new connections {from} → {to}{reason}"))
    }

    /// Adds latency from the range `extra_us` in both directions between two targets.
    pub(super) fn delay(
        &mut self,
        context: FaultContext,
        between: &Target,
        and: &Target,
        extra_us: (u64, u64),
    ) -> Option<String> {
        let (paths, description) = self.resolve_paths(context, between, and)?;
        for (from, to) in self.impair(context, &paths, Impairment::Delay(extra_us)) {
            self.net.delay(context.injection as u32, from, to, extra_us);
        }
        self.faults.undo_later(context, Undo::ClearDelays);
        Some(format!(
            "delays {description} by {}",
            format_range(extra_us)
        ))
    }

    /// Holds all traffic between two targets until the injection ends.
    pub(super) fn stall(
        &mut self,
        context: FaultContext,
        between: &Target,
        and: &Target,
    ) -> Option<String> {
        let (paths, description) = self.resolve_paths(context, between, and)?;
        for (from, to) in self.impair(context, &paths, Impairment::Stall) {
            self.net.stall(from, to);
            self.faults.undo_later(context, Undo::Unstall(from, to));
        }
        Some(format!("stalls {description}"))
    }

    pub(super) fn limit_bandwidth(
        &mut self,
        context: FaultContext,
        between: &Target,
        and: &Target,
        bytes_per_s: u64,
    ) -> Option<String> {
        let (paths, description) = self.resolve_paths(context, between, and)?;
        for (from, to) in self.impair(context, &paths, Impairment::Bandwidth(bytes_per_s)) {
            self.net
                .limit(context.injection as u32, from, to, bytes_per_s);
        }
        self.faults.undo_later(context, Undo::ClearDelays);
        Some(format!("limits {description} to {bytes_per_s} bytes/s"))
    }

    /// Drops and duplicates election messages, and also the programs' UDP datagrams.
    pub(super) fn drop_election_messages(
        &mut self,
        context: FaultContext,
        lost_per_mille: u32,
        repeated_per_mille: u32,
    ) -> Option<String> {
        self.net
            .set_election_loss(context.injection as u32, lost_per_mille, repeated_per_mille);
        self.order_network(NetworkOrder::DisturbDatagrams {
            injection: context.injection as u32,
            lost: lost_per_mille,
            duplicated: repeated_per_mille,
        });
        self.faults.undo_later(context, Undo::RestoreHostPaths);
        let what = if self.clients.programs().is_empty() {
            "election messages"
        } else {
            "datagrams"
        };
        self.faults.undo_later(context, Undo::ClearDelays);
        Some(format!(
            "drops {lost_per_mille} and duplicates {repeated_per_mille} of every 1000 {what}"
        ))
    }
}
