//! Templates and generators for the random faults of a cloud network: failures of DNS, middleboxes
//! that drop idle connections, and pods that are rescheduled. `hosts.rs` describes the columns of a
//! template.

use super::clients::beyond_session_timeout;
use super::generator::Generator;
use super::hosts::{inject_lasting, random_program};
use super::templates::{Template, timed};
use crate::spec::{Action, HostTarget, Target};

/// Faults of every platform that has DNS. They need a program or a real server.
pub(super) const NETWORK: &[Template] = &[
    timed("dns-unreachable", 400, 250, |g| {
        let action = dns(resolvers(g), "unreachable", (0, 0));
        inject_lasting(g, action);
    }),
    timed("dns-slow", 400, 250, |g| {
        let max_us = g.duration_from_milliticks(500, 12_000);
        let action = dns(resolvers(g), "slow", (max_us / 10, max_us));
        inject_lasting(g, action);
    }),
    timed("drop-idle", 400, 250, drop_idle),
];

/// Faults of pods. They need a server, or a program that is not `protected`.
pub(super) const PODS: &[Template] = &[
    timed("pod-reschedule", 400, 250, |g| {
        let target = random_host(g, true);
        inject_lasting(g, Action::NewAddress { target });
    }),
    timed("dns-missing", 300, 200, |g| {
        let target = random_host(g, true);
        inject_lasting(g, Action::DnsMissing { target });
    }),
    timed("dns-stale", 400, 250, reschedule_with_stale_dns),
];

/// The voluntary disruptions of servers that are pods from a manifest.
pub(super) const CONTROLLERS: &[Template] = &[
    timed("rollout", 600, 400, |g| {
        let target = HostTarget::Servers.into();
        g.inject(Action::Rollout { target }, None);
    }),
    timed("eviction", 600, 400, |g| {
        let target = HostTarget::Servers.into();
        g.inject(Action::Evict { target }, None);
    }),
];

fn dns(target: Target, mode: &str, extra_us: (u64, u64)) -> Action {
    Action::Dns {
        target,
        mode: mode.to_string(),
        extra_us,
    }
}

/// Samples a program or a server. Built-in servers count only if `allows_built_in` is set.
fn random_host(g: &mut Generator<'_>, allows_built_in: bool) -> Target {
    let ensemble = &g.plan.ensemble;
    let has_servers =
        ensemble.servers() > 0 && (allows_built_in || ensemble.real_servers.is_some());
    match has_servers && (g.programs.is_empty() || g.stream.per_mille(500)) {
        true => g.random_server(),
        false => random_program(g),
    }
}

/// Samples the hosts that a fault affects: one of them, or all.
fn resolvers(g: &mut Generator<'_>) -> Target {
    match g.stream.per_mille(500) {
        true => Target::All,
        false => random_host(g, false),
    }
}

/// Drops idle connections. Real middleboxes wait for minutes, which most runs do not last, so the
/// timeout is a few ticks.
fn drop_idle(g: &mut Generator<'_>) {
    let idle_us = g.duration_from_milliticks(4_000, 12_000);
    let action = Action::DropIdle {
        target: resolvers(g),
        idle_us,
        resets: g.stream.per_mille(300),
    };
    let lasts_us = idle_us + beyond_session_timeout(g);
    g.inject(action, Some(lasts_us));
}

/// Moves a host while DNS is stale, so that its name still resolves to the old address after the
/// restart.
fn reschedule_with_stale_dns(g: &mut Generator<'_>) {
    let (down_us, stale_us) = (g.short_duration(), beyond_session_timeout(g));
    let at_us = g.inject(dns(Target::All, "stale", (0, 0)), Some(down_us + stale_us));
    let target = random_host(g, true);
    let action = Action::NewAddress { target };
    g.add_delayed_step(at_us, "move", 1_000, action, Some(down_us));
}
