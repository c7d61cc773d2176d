//! Templates and generators for random faults in the network, machines and disks of unmodified
//! programs. Each `timed` template lists a name, the probability that a seed enables the fault, the
//! probability that it fires in a burst of faults (both per 1,000), and a generator.
//!
//! A *millitick* is a thousandth of ZooKeeper's `tickTime`.

use super::clients::beyond_session_timeout;

use super::generator::{Generator, crash_action, reset_action};
use super::templates::{Template, timed};
use crate::spec::{Action, HostTarget, Target, Unsynced};

/// Faults in the network between hosts. `host-isolate` separates a program from its peers but not
/// from ZooKeeper. `program-cut` in `programs.rs` does the opposite.
pub(super) const NETWORK: &[Template] = &[
    timed("host-isolate", 500, 300, isolate),
    timed("host-partition", 500, 300, partition),
    timed("host-one-way", 350, 200, one_way),
    timed("host-reset", 400, 300, reset),
    timed("host-delay", 400, 250, delay),
    timed("host-bandwidth", 250, 200, bandwidth),
    timed("host-datagram-loss", 400, 250, datagram_loss),
];

/// Machine faults. They skip the hosts that the scenario marks as `protected`.
pub(super) const MACHINE: &[Template] = &[
    timed("host-crash", 500, 300, |g| {
        let target = random_program(g);
        power_loss(g, target);
    }),
    timed("host-outage", 450, 250, |g| {
        power_loss(g, program_targets(g.programs))
    }),
    timed("host-restart", 300, 200, restart),
    timed("host-slow-disk", 350, 250, slow_disk),
    timed("host-clock-drift", 250, 200, clock_drift),
];

/// Disk faults that may make a correct program exit. They apply only to programs that restart after
/// a failure.
pub(super) const DISK_ERRORS: &[Template] = &[
    timed("host-fsync-error", 200, 200, |g| {
        let target = random_program(g);
        g.inject(Action::FsyncError { target }, None);
    }),
    timed("host-disk-full", 200, 200, |g| {
        let target = random_program(g);
        inject_lasting(g, Action::DiskFull { target });
    }),
];

fn program_target(name: &str) -> Target {
    HostTarget::Program(name.to_string()).into()
}

pub(super) fn random_program(g: &mut Generator<'_>) -> Target {
    program_target(g.stream.pick(g.programs).as_str())
}

fn program_targets(names: &[String]) -> Target {
    Target::Several(names.iter().map(|name| program_target(name)).collect())
}

/// Adds a fault that is either too short for most timeouts or longer than the session timeout.
pub(super) fn inject_lasting(g: &mut Generator<'_>, action: Action) {
    let lasts_us = if g.stream.per_mille(400) {
        g.short_duration()
    } else {
        beyond_session_timeout(g)
    };
    g.inject(action, Some(lasts_us));
}

/// Splits the programs into two random groups. The first has at most half of them.
fn split(g: &mut Generator<'_>) -> Vec<Vec<Target>> {
    let mut first: Vec<Target> = g.programs.iter().map(|name| program_target(name)).collect();
    g.stream.shuffle(&mut first);
    let second = first.split_off(1 + g.stream.below(g.programs.len() as u64 / 2) as usize);
    vec![first, second]
}

/// Separates programs from their peers, while all of them still reach ZooKeeper.
fn isolate(g: &mut Generator<'_>) {
    let groups = split(g);
    inject_lasting(g, Action::Partition { groups });
}

/// Separates some programs from everything else, sometimes together with a server.
fn partition(g: &mut Generator<'_>) {
    let mut groups = split(g);
    groups[1] = vec![Target::Rest];
    if g.servers() > 1 && g.stream.per_mille(400) {
        groups[0].push(g.random_server());
    }
    inject_lasting(g, Action::Partition { groups });
}

/// Blocks one direction of the traffic between a random program and the other programs.
fn one_way(g: &mut Generator<'_>) {
    let mut ends = [random_program(g), HostTarget::Programs.into()];
    g.stream.shuffle(&mut ends);
    let [from, to] = ends;
    inject_lasting(g, Action::OneWay { from, to });
}

/// Resets the connections between a random program and the other programs.
fn reset(g: &mut Generator<'_>) {
    let (between, half_open) = (random_program(g), g.stream.per_mille(300));
    let reset = reset_action(between, HostTarget::Programs.into(), half_open);
    g.inject(reset, None);
}

fn delay(g: &mut Generator<'_>) {
    let (between, and, max_us) = (
        random_program(g),
        HostTarget::Programs.into(),
        g.duration_from_milliticks(100, 2_000),
    );
    inject_lasting(
        g,
        Action::Delay {
            between,
            and,
            extra_us: (max_us / 10, max_us),
        },
    );
}

fn bandwidth(g: &mut Generator<'_>) {
    let (between, and) = (random_program(g), HostTarget::Programs.into());
    let bytes_per_s = *g.stream.pick(&[100_000, 1_000_000]);
    inject_lasting(
        g,
        Action::Bandwidth {
            between,
            and,
            bytes_per_s,
        },
    );
}

/// Drops and duplicates datagrams. `Action::ElectionLoss` applies to the programs' UDP traffic too.
fn datagram_loss(g: &mut Generator<'_>) {
    let [lost_per_mille, repeated_per_mille] =
        [400, 200].map(|max| g.stream.range((10, max)) as u32);
    inject_lasting(
        g,
        Action::ElectionLoss {
            lost_per_mille,
            repeated_per_mille,
        },
    );
}

/// Crashes the machines of `target`, which may lose unsynced writes.
fn power_loss(g: &mut Generator<'_>, target: Target) {
    let unsynced = *g
        .stream
        .pick(&[Unsynced::Drawn, Unsynced::Lost, Unsynced::Torn]);
    inject_lasting(g, crash_action(target, 0, unsynced));
}

/// Restarts one random program, or sometimes all of them, one at a time.
fn restart(g: &mut Generator<'_>) {
    let target = if g.stream.per_mille(300) {
        program_targets(g.programs)
    } else {
        random_program(g)
    };
    g.inject(Action::Restart { target }, None);
}

fn slow_disk(g: &mut Generator<'_>) {
    let (target, max_us) = (random_program(g), g.duration_from_milliticks(20, 1_000));
    inject_lasting(
        g,
        Action::SlowDisk {
            target,
            extra_us: (max_us / 10, max_us),
        },
    );
}

/// Adds clock drift of at most 1,000 ppm, which is twice NTP's correction limit. A larger drift
/// could break a correct program, because leases assume bounded drift.
fn clock_drift(g: &mut Generator<'_>) {
    let (target, ppm) = (
        random_program(g),
        *g.stream.pick(&[-1_000, -200, 200, 1_000]),
    );
    inject_lasting(g, Action::ClockDrift { target, ppm });
}
