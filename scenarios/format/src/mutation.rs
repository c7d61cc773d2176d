//! Derives a new scenario by mutating a corpus entry or a situation. The result runs in place of a
//! fully generated scenario.
//!
//! A *corpus entry* is a stored scenario that reached a rarely hit coverage mark (see `corpus.rs`).
//! A *situation* is a hand-written scenario that reaches a rare state (see `situations.rs`).
//!
//! Call `begin`, `mutate` and `finish`, in that order.

use super::edit::remove::without_faults;
use super::format::{Expect, Scenario};
use super::random;
use std::collections::{BTreeMap, BTreeSet};
use xxhash_rust::xxh3::xxh3_64;
use zabsim_driver::edit::faults_of_seed;
use zabsim_simulator::spec::renaming::rename_hosts;
use zabsim_simulator::spec::{Action, Fault, Trigger};
use zabsim_simulator::{ProgramSpec, Stream, validate_fault_hosts};
use zabsim_types::Time;

/// The maximum number of faults copied from another scenario in one mutation, excluding their
/// dependencies.
const COPIED_FAULTS_MAX: u64 = 3;
/// The maximum number of faults in a mutated scenario. More would only add noise.
const FAULTS_MAX: usize = 400;

/// Returns a copy of `base` to mutate. The copy will run in place of `scenario`, so it takes that
/// scenario's programs and its choice of built-in or real servers.
pub(super) fn begin(base: &Scenario, scenario: &Scenario) -> Scenario {
    let mut out = base.clone();
    out.programs.clone_from(&scenario.programs);
    out.variables.clone_from(&scenario.variables);
    let servers = &scenario.plan.ensemble.real_servers;
    out.plan.ensemble.real_servers.clone_from(servers);
    out
}

/// Samples the number of mutations for a scenario that reached a rare state. The number is small,
/// so that the mutated scenario is likely to reach that state too.
pub(super) fn sample_count(stream: &mut Stream) -> u64 {
    1 + stream.below(4)
}

/// Applies `count` random mutations to `out`. Each mutation removes faults, changes a fault's
/// timing, adds new faults, copies faults from one of the scenarios in `donors`, or regenerates the
/// environment or limits.
pub(super) fn mutate(
    mut out: Scenario,
    donors: &[&Scenario],
    count: u64,
    stream: &mut Stream,
) -> Scenario {
    for number in 0..count {
        let mut changed = out.clone();
        mutate_once(&mut changed, donors, number, stream);
        // Discard a mutation that makes the scenario invalid.
        if changed.plan.faults.len() <= FAULTS_MAX
            && zabsim_simulator::validate(&changed.plan).is_ok()
        {
            out = changed;
        }
    }
    out
}

/// Gives the mutated scenario `out` the name, injected bugs and expectations of `scenario`, in
/// whose place it runs.
pub(super) fn finish(mut out: Scenario, scenario: &Scenario, seed: u64) -> Scenario {
    out.plan.name.clone_from(&scenario.plan.name);
    out.plan.about.clone_from(&scenario.plan.about);
    retarget_programs(&mut out);
    out.plan.bugs = scenario.plan.bugs;
    out.expect = Expect {
        outcomes: vec![Vec::new(); out.plan.ops.len()],
        holds: BTreeMap::new(),
        faults: BTreeMap::new(),
        ..scenario.expect.clone()
    };
    out.seed = Some(seed);
    out
}

/// Applies one random mutation. `number` identifies it in the labels of any added faults.
fn mutate_once(out: &mut Scenario, donors: &[&Scenario], number: u64, stream: &mut Stream) {
    let tick_us = u64::from(out.plan.ensemble.tick_ms) * 1_000;
    let faults = out.plan.faults.len() as u64;
    match stream.below(9) {
        0 if faults > 0 => {
            let first = stream.below(faults) as usize;
            let count = 1 + stream.below(4) as usize;
            *out = without_faults(out, first..(first + count).min(faults as usize));
        }
        1..=3 if faults > 0 => {
            let fault = stream.below(faults) as usize;
            mutate_fault(&mut out.plan.faults[fault], tick_us, stream);
        }
        4 | 5 => {
            let generated = faults_of_seed(out, "any", stream.next_u64());
            copy_faults(out, &generated, number, stream);
        }
        6 => {
            let other = stream.pick(donors).plan.faults.clone();
            copy_faults(out, &other, number, stream);
        }
        7 => random::regenerate_environment(out, stream),
        _ => random::regenerate_limits(out, stream),
    }
}

/// Mutates a fault's time, event count, delay, duration or crash point.
fn mutate_fault(fault: &mut Fault, tick_us: u64, stream: &mut Stream) {
    // Multiplies a duration by a random factor from 1/4 to 4.
    let scale = |us: u64, stream: &mut Stream| us * *stream.pick(&[1, 2, 3, 6, 8, 16]) / 4;
    match (&mut fault.trigger, stream.below(3)) {
        (Trigger::At(at), 0 | 1) => {
            let shift_us = stream.range((0, 10)) * tick_us / 2;
            at.0 = match stream.per_mille(500) {
                true => at.0 + shift_us,
                false => at.0.saturating_sub(shift_us).max(1_000),
            };
        }
        (Trigger::On { nth, .. }, 0) => *nth = 1 + stream.below(u64::from(*nth) * 2) as u32,
        (Trigger::On { not_before, .. }, 1) => *not_before = Time(scale(not_before.0, stream)),
        (Trigger::After { delay_us, .. }, 0 | 1) => *delay_us = scale(*delay_us, stream),
        _ => match (&mut fault.action, &mut fault.lasts_us) {
            (Action::Crash { after_effects, .. }, _) if stream.per_mille(500) => {
                *after_effects = stream.below(8) as u32;
            }
            (_, Some(duration_us)) => *duration_us = scale(*duration_us, stream).max(1_000),
            _ => {}
        },
    }
}

/// Copies a few randomly chosen faults from `from`, together with the faults that their triggers
/// depend on. `number` identifies the mutation in the new labels.
fn copy_faults(out: &mut Scenario, from: &[Fault], number: u64, stream: &mut Stream) {
    if from.is_empty() {
        return;
    }
    let mut labels: BTreeMap<String, String> = BTreeMap::new();
    for _ in 0..1 + stream.below(COPIED_FAULTS_MAX) {
        let mut chain = vec![stream.pick(from)];
        while let Some(before) = chain[chain.len() - 1].trigger.predecessor() {
            let Some(fault) = from.iter().find(|fault| fault.label == before) else {
                return;
            };
            chain.push(fault);
        }
        for fault in chain.into_iter().rev() {
            if labels.contains_key(&fault.label) {
                continue;
            }
            // Label the copy as a random fault, with the number of the mutation that added it.
            let base_label = fault
                .label
                .trim_start_matches(zabsim_simulator::RANDOM_PREFIX);
            let mut label = format!("{}{base_label}-g{number}", zabsim_simulator::RANDOM_PREFIX);
            while out.plan.faults.iter().any(|fault| fault.label == label) {
                label.push('x');
            }
            labels.insert(fault.label.clone(), label.clone());
            let mut fault = Fault {
                label,
                generated: true,
                ..fault.clone()
            };
            if let Some(label) = fault.trigger.predecessor_mut() {
                label.clone_from(&labels[label.as_str()]);
            }
            out.plan.faults.push(fault);
        }
    }
}

/// Redirects each fault that names a missing program to one of the scenario's programs. Removes the
/// faults that are still invalid, for example because the scenario has no programs.
fn retarget_programs(out: &mut Scenario) {
    let all = ProgramSpec::all_names(&out.programs);
    let rename = |name: &str| match out
        .programs
        .iter()
        .any(|program| program.matches_name(name))
    {
        true => Some(name.to_string()),
        false => {
            Some(all[xxh3_64(name.as_bytes()).checked_rem(all.len() as u64)? as usize].clone())
        }
    };
    for fault in out.plan.faults.iter_mut().filter(|_| !all.is_empty()) {
        rename_hosts(fault, &rename);
        if let Action::Program { programs, .. } = &mut fault.action {
            let mut seen = BTreeSet::new();
            programs.retain(|name| seen.insert(name.clone()));
        }
    }
    let (programs, has_clients) = (out.programs.clone(), out.plan.clients > 0);
    let is_invalid = |fault: &Fault| {
        all.is_empty()
            && matches!(&fault.action, Action::Program { programs, .. } if programs.is_empty())
            || validate_fault_hosts(fault, &programs, has_clients).is_err()
    };
    while let Some(at) = out.plan.faults.iter().position(is_invalid) {
        *out = without_faults(out, at..at + 1);
    }
}
