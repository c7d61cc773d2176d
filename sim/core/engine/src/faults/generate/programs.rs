//! Templates for random faults of unmodified programs. Each template has its own random streams, so
//! adding a program to a scenario does not change the faults of servers and simulated clients.
//!
//! A *millitick* is a thousandth of ZooKeeper's `tickTime`.

use super::clients::{beyond_session_timeout, near_session_timeout};
use super::generator::Generator;
use super::templates::{Template, timed};
use crate::spec::{Action, ProgramFault};

/// All program fault templates. The numbers are the probabilities, per 1,000, that a seed enables
/// the fault and that it fires in a burst of faults. Faults that expire a session without the
/// program's knowledge are frequent, because programs must handle that case.
pub(super) const KINDS: &[Template] = &[
    timed("program-crash", 600, 400, crash),
    timed("program-pause", 700, 450, |g| {
        inject_lasting(g, ProgramFault::Pause)
    }),
    timed("program-cut", 700, 450, |g| {
        inject_lasting(g, ProgramFault::Cut)
    }),
    timed("program-reset", 600, 450, |g| {
        inject_instantaneous(g, ProgramFault::Reset)
    }),
    timed("program-delay", 450, 250, delay),
    timed("program-stall", 450, 300, |g| {
        inject_lasting(g, ProgramFault::Stall)
    }),
    timed("program-clock-jump", 400, 200, clock_jump),
    timed("program-expire", 350, 200, |g| {
        inject_instantaneous(g, ProgramFault::Expire)
    }),
];

/// Adds a fault for one random program, or occasionally for all of them.
fn inject(g: &mut Generator<'_>, fault: ProgramFault, lasts_us: Option<u64>) {
    let programs = match g.stream.per_mille(120) {
        true => g.programs.to_vec(),
        false => vec![g.stream.pick(g.programs).clone()],
    };
    g.inject(Action::Program { programs, fault }, lasts_us);
}

fn inject_instantaneous(g: &mut Generator<'_>, fault: ProgramFault) {
    inject(g, fault, None);
}

/// Adds a fault that is shorter than, close to, or longer than the scenario's session timeout. A
/// program may request a different timeout, so some faults also outlast the longest timeout that
/// servers grant (20 ticks).
fn inject_lasting(g: &mut Generator<'_>, fault: ProgramFault) {
    let lasts = match g.stream.below(5) {
        0 => g.short_duration(),
        1 => near_session_timeout(g),
        2 | 3 => beyond_session_timeout(g),
        _ => g.duration_from_milliticks(20_500, 24_000),
    };
    inject(g, fault, Some(lasts));
}

fn crash(g: &mut Generator<'_>) {
    // Usually restart before the session expires, while the old ephemeral nodes still exist.
    let lasts = match g.stream.below(3) {
        0 => beyond_session_timeout(g),
        _ => g.duration_from_milliticks(200, 4_000),
    };
    inject(g, ProgramFault::Crash, Some(lasts));
}

/// Adds latency to a program's connections.
fn delay(g: &mut Generator<'_>) {
    let max = g.duration_from_milliticks(100, 2_000);
    let extra_us = (max / 10, max);
    let lasts = g.duration_from_milliticks(2_000, 12_000);
    inject(g, ProgramFault::Delay { extra_us }, Some(lasts));
}

/// Moves a program's wall clock ahead by a second, an hour or a day.
fn clock_jump(g: &mut Generator<'_>) {
    let by_us = *g.stream.pick(&[1_000_000, 3_600_000_000, 86_400_000_000]);
    let lasts = g.duration_from_milliticks(1_000, 12_000);
    inject(g, ProgramFault::ClockJump { by_us }, Some(lasts));
}
