//! Templates for the random faults that treat programs as a cluster of machines.

use super::clients::beyond_session_timeout;
use super::templates::{Template, timed};
use super::{Generator, crash_of};
use crate::plan::{Action, HostTarget, Target, Unsynced};

/// The faults of the network between hosts. `program-cut` is the opposite of `host-isolate`: it
/// separates a program from ZooKeeper but not from its peers.
pub(super) const NETWORK: &[Template] = &[
    timed("host-isolate", 500, 300, isolate),
    timed("host-partition", 500, 300, partition),
    timed("host-one-way", 350, 200, one_way),
    timed("host-reset", 400, 300, reset),
    timed("host-delay", 400, 250, delay),
    timed("host-bandwidth", 250, 200, bandwidth),
    timed("host-datagram-loss", 400, 250, datagram_loss),
];

/// The faults of hosts that are not protected.
pub(super) const MACHINE: &[Template] = &[
    timed("host-crash", 500, 300, |g| {
        let target = one(g);
        power_loss(g, target);
    }),
    timed("host-outage", 450, 250, |g| {
        power_loss(g, several(g.programs))
    }),
    timed("host-restart", 300, 200, restart),
    timed("host-slow-disk", 350, 250, slow_disk),
    timed("host-clock-drift", 250, 200, clock_drift),
];

/// The faults after which a correct program may exit, so that they require a restart policy.
pub(super) const DISK_ERRORS: &[Template] = &[
    timed("host-fsync-error", 200, 200, |g| {
        let target = one(g);
        g.inject(Action::FsyncError { target }, None);
    }),
    timed("host-disk-full", 200, 200, |g| {
        let target = one(g);
        lasting(g, Action::DiskFull { target });
    }),
];

fn named(name: &str) -> Target {
    HostTarget::Program(name.to_string()).into()
}

fn one(g: &mut Generator<'_>) -> Target {
    named(g.stream.pick(g.programs).as_str())
}

fn several(names: &[String]) -> Target {
    Target::Several(names.iter().map(|name| named(name)).collect())
}

/// Adds a fault that is either too short for most timeouts or longer than a session.
fn lasting(g: &mut Generator<'_>, action: Action) {
    let lasts_us = if g.stream.per_mille(400) {
        g.short_duration()
    } else {
        beyond_session_timeout(g)
    };
    g.inject(action, Some(lasts_us));
}

/// Splits the programs into two random groups, of which the first is not larger.
fn split(g: &mut Generator<'_>) -> Vec<Vec<Target>> {
    let mut first: Vec<Target> = g.programs.iter().map(|name| named(name)).collect();
    g.stream.shuffle(&mut first);
    let second = first.split_off(1 + g.stream.below(g.programs.len() as u64 / 2) as usize);
    vec![first, second]
}

/// Separates programs from their peers, while all of them still reach ZooKeeper.
fn isolate(g: &mut Generator<'_>) {
    let groups = split(g);
    lasting(g, Action::Partition { groups });
}

/// Separates some programs from everything else, sometimes together with a server.
fn partition(g: &mut Generator<'_>) {
    let mut groups = split(g);
    groups[1] = vec![Target::Rest];
    if g.servers() > 1 && g.stream.per_mille(400) {
        groups[0].push(g.server());
    }
    lasting(g, Action::Partition { groups });
}

fn one_way(g: &mut Generator<'_>) {
    let mut ends = [one(g), HostTarget::Programs.into()];
    g.stream.shuffle(&mut ends);
    let [from, to] = ends;
    lasting(g, Action::OneWay { from, to });
}

fn reset(g: &mut Generator<'_>) {
    let (between, and, half_open) = (one(g), HostTarget::Programs.into(), g.stream.per_mille(300));
    g.inject(
        Action::Reset {
            between,
            and,
            half_open,
        },
        None,
    );
}

fn delay(g: &mut Generator<'_>) {
    let (between, and, max_us) = (one(g), HostTarget::Programs.into(), g.duration(100, 2_000));
    lasting(
        g,
        Action::Delay {
            between,
            and,
            extra_us: (max_us / 10, max_us),
        },
    );
}

fn bandwidth(g: &mut Generator<'_>) {
    let (between, and) = (one(g), HostTarget::Programs.into());
    let bytes_per_s = *g.stream.pick(&[100_000, 1_000_000]);
    lasting(
        g,
        Action::Bandwidth {
            between,
            and,
            bytes_per_s,
        },
    );
}

fn datagram_loss(g: &mut Generator<'_>) {
    let [lost_per_mille, repeated_per_mille] =
        [400, 200].map(|max| g.stream.range((10, max)) as u32);
    lasting(
        g,
        Action::ElectionLoss {
            lost_per_mille,
            repeated_per_mille,
        },
    );
}

fn power_loss(g: &mut Generator<'_>, target: Target) {
    let unsynced = *g
        .stream
        .pick(&[Unsynced::Drawn, Unsynced::Lost, Unsynced::Torn]);
    lasting(g, crash_of(target, 0, unsynced));
}

fn restart(g: &mut Generator<'_>) {
    let target = if g.stream.per_mille(300) {
        several(g.programs)
    } else {
        one(g)
    };
    g.inject(Action::Restart { target }, None);
}

fn slow_disk(g: &mut Generator<'_>) {
    let (target, max_us) = (one(g), g.duration(20, 1_000));
    lasting(
        g,
        Action::SlowDisk {
            target,
            extra_us: (max_us / 10, max_us),
        },
    );
}

/// Stays within twice what NTP corrects, because leases rightly assume a bounded drift.
fn clock_drift(g: &mut Generator<'_>) {
    let (target, ppm) = (one(g), *g.stream.pick(&[-1_000, -200, 200, 1_000]));
    lasting(g, Action::ClockDrift { target, ppm });
}
