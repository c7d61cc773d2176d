//! Generates the random faults of a seed before the run, in the same form as scripted faults.
//!
//! Faults are injected only in the first part of a run, called the *safety phase*. The generator
//! divides that phase into alternating fault-free periods and *bursts*. Faults fire during a burst
//! and end soon after it. Bursts make faults overlap, which most bugs require. The fault-free
//! periods let clients make progress.
//!
//! A [`Template`] describes one kind of fault. For each template, the generator first decides
//! whether the seed enables it. Enabling only some templates finds more bugs than enabling all
//! (Groce et al., "Swarm Testing", ISSTA 2012). The generator then decides in which bursts an
//! enabled template fires, and samples each fault's time, target and duration. Each template has
//! its own random streams, so no template affects another.
//!
//! A *profile* sets the length of the bursts and the probabilities of faults. Durations scale with
//! the *tick*, which is ZooKeeper's `tickTime`. A *millitick* is a thousandth of a tick.

mod clients;
mod cloud;
mod events;
mod generator;
mod hosts;
mod multi_step;
mod programs;
mod races;
mod templates;

use crate::spec::limits::RANDOM_FAULT_TICKS_MAX;
use crate::spec::{Fault, Plan, ProgramOutline, streams};
use generator::{FaultBurst, GeneratedFault, Generator};
use templates::{KINDS, Template};
use xxhash_rust::xxh3::xxh3_64;
use zabsim_collections::CompactSort;
use zabsim_random::Stream;
use zabsim_types::RANDOM_PREFIX;

/// The names of the random fault profiles, each with a one-sentence description.
pub const PROFILES: &[(&str, &str)] = &[
    ("calm", "No faults."),
    (
        "standard",
        "Bursts of faults with fault-free periods in between. Each seed uses about half of the \
         fault kinds. With programs, faults are aimed at what they do.",
    ),
    (
        "swarm",
        "More and longer bursts, with faults during elections and synchronization.",
    ),
    (
        "any",
        "The seed also selects the number, length and intensity of the bursts, from none to far \
         more than `swarm`.",
    ),
];

/// The burst lengths and fault probabilities of a profile.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct FaultRates {
    /// The minimum and maximum length of the fault-free period between two bursts.
    gap_ticks: (u64, u64),
    /// The minimum and maximum length of a burst.
    burst_ticks: (u64, u64),
    /// Scales each template's probability of being enabled for a seed, in percent.
    enable_scale_percent: u32,
    /// Scales each enabled template's probability of firing in a burst, in percent.
    fire_scale_percent: u32,
    /// Replaces `fire_scale_percent` for the templates whose faults wait for a protocol event.
    event_fire_scale_percent: u32,
}

/// The rates of the `standard` profile.
const STANDARD: FaultRates = FaultRates {
    gap_ticks: (7, 14),
    burst_ticks: (5, 10),
    enable_scale_percent: 100,
    fire_scale_percent: 75,
    event_fire_scale_percent: 50,
};

/// The rates of the `swarm` profile.
const SWARM: FaultRates = FaultRates {
    gap_ticks: (5, 10),
    burst_ticks: (8, 16),
    enable_scale_percent: 100,
    fire_scale_percent: 200,
    event_fire_scale_percent: 450,
};

/// The range from which the `any` profile samples the shortest gap between bursts.
const ANY_GAP_TICKS: (u64, u64) = (2, 12);

/// Returns the time before which no seed of `profile` generates a fault for `plan`, in
/// microseconds.
pub fn fault_free_start_us(profile: &str, plan: &Plan) -> u64 {
    let ticks = match profile {
        "standard" => STANDARD.gap_ticks.0,
        "swarm" => SWARM.gap_ticks.0,
        "any" => ANY_GAP_TICKS.0,
        _ => return plan.safety_us,
    };
    ticks * u64::from(plan.ensemble.tick_ms) * 1_000
}

/// Samples the rates of the `any` profile. Faults may be rare but simultaneous, frequent and
/// overlapping, mostly event-triggered, or absent. Each mix finds bugs that the others miss.
fn sample_rates(seed: u64) -> FaultRates {
    let mut stream = Stream::new(seed, streams::NEMESIS_RATES, 0);
    let gap = stream.range(ANY_GAP_TICKS);
    let burst = stream.range((3, 18));
    FaultRates {
        gap_ticks: (gap, gap * 2),
        burst_ticks: (burst, burst * 2),
        enable_scale_percent: *stream.pick(&[20, 50, 80, 100, 110]),
        fire_scale_percent: *stream.pick(&[30, 100, 150, 200, 300]),
        event_fire_scale_percent: *stream.pick(&[0, 100, 300, 450, 800]),
    }
}

/// Generates the random faults of a plan's servers and simulated clients. The result depends on the
/// seed, the profile, and the plan's ensemble, clients and duration. The faults are valid for the
/// plan, sorted by time and labeled `random-KIND-BURST`.
///
/// # Panics
/// If the profile is not in [`PROFILES`], or the plan lasts more than [`RANDOM_FAULT_TICKS_MAX`].
pub fn generate_faults(seed: u64, profile: &str, plan: &Plan) -> Vec<Fault> {
    let templates = if plan.ensemble.servers() == 0 {
        &[]
    } else {
        KINDS
    };
    generate(seed, profile, plan, &[], templates)
}

/// Generates all faults for `programs` and for the simulated machines on which they run. The result
/// has the faults of [`generate_program_faults`], plus machine, disk and network faults, and
/// those of the plan's platform.
///
/// # Panics
/// Panics under the same conditions as [`generate_faults`].
pub fn generate_host_faults(
    seed: u64,
    profile: &str,
    plan: &Plan,
    programs: &[ProgramOutline],
) -> Vec<Fault> {
    let unprotected = programs.iter().filter(|program| !program.is_protected);
    let restarting =
        ProgramOutline::all_names(unprotected.clone().filter(|program| program.restarts));
    let unprotected = ProgramOutline::all_names(unprotected);
    let mut faults = generate_program_faults(seed, profile, plan, &unprotected);
    faults.retain(|fault| plan.ensemble.servers() > 0 || !fault.action.needs_servers());
    let all = ProgramOutline::all_names(programs);
    // A network fault needs a host at each end.
    if all.len() >= 2 {
        faults.extend(generate(seed, profile, plan, &all, hosts::NETWORK));
    }
    if !unprotected.is_empty() {
        faults.extend(generate(seed, profile, plan, &unprotected, hosts::MACHINE));
    }
    // A disk error may make a program exit, so only programs that restart get one.
    if !restarting.is_empty() {
        faults.extend(generate(
            seed,
            profile,
            plan,
            &restarting,
            hosts::DISK_ERRORS,
        ));
    }
    let has_processes = !all.is_empty() || plan.ensemble.real_servers.is_some();
    if has_processes && plan.deployment.has_dns() {
        faults.extend(generate(seed, profile, plan, &all, cloud::NETWORK));
    }
    let can_move = !unprotected.is_empty() || plan.ensemble.servers() > 0;
    if has_processes && can_move && plan.deployment.has_pods() {
        faults.extend(generate(seed, profile, plan, &unprotected, cloud::PODS));
    }
    if plan.ensemble.has_pods() {
        faults.extend(generate(seed, profile, plan, &[], cloud::CONTROLLERS));
    }
    faults
}

/// Generates faults for the named unmodified programs. The faults are valid, are sorted by time,
/// and fall in the same bursts as those of [`generate_faults`].
///
/// # Panics
/// Panics under the same conditions as [`generate_faults`].
pub fn generate_program_faults(
    seed: u64,
    profile: &str,
    plan: &Plan,
    programs: &[String],
) -> Vec<Fault> {
    match programs {
        [] => Vec::new(),
        _ => generate(seed, profile, plan, programs, programs::KINDS),
    }
}

/// Generates faults from `templates`, sorted by time. `programs` names the programs that the
/// templates may target.
fn generate(
    seed: u64,
    profile: &str,
    plan: &Plan,
    programs: &[String],
    templates: &[Template],
) -> Vec<Fault> {
    let rates = match profile {
        "calm" => return Vec::new(),
        "standard" => STANDARD,
        "swarm" => SWARM,
        "any" => sample_rates(seed),
        other => {
            panic!("unknown fault profile `{other}`; expected calm, standard, swarm or any")
        }
    };
    let bursts = bursts(seed, &rates, plan);
    let mut faults = Vec::new();
    for template in templates {
        generate_from_template(seed, template, &rates, plan, programs, &bursts, &mut faults);
    }
    faults.compact_sort_by_key(|generated: &GeneratedFault| generated.sort_time_us);
    faults
        .into_iter()
        .map(|generated| generated.fault)
        .collect()
}

/// Generates the bursts. The last one ends within the safety phase, so that the run observes its
/// effects before all faults are undone.
fn bursts(seed: u64, rates: &FaultRates, plan: &Plan) -> Vec<FaultBurst> {
    let mut stream = Stream::new(seed, streams::NEMESIS_BURSTS, 0);
    let tick = u64::from(plan.ensemble.tick_ms) * 1_000;
    assert!(
        plan.safety_us <= RANDOM_FAULT_TICKS_MAX * tick,
        "the duration exceeds the limit for random faults, {RANDOM_FAULT_TICKS_MAX} ticks"
    );
    let mut bursts = Vec::new();
    let mut previous_end_us = 0;
    for number in 1.. {
        let start_us = previous_end_us + stream.range(rates.gap_ticks) * tick;
        let end_us = start_us + stream.range(rates.burst_ticks) * tick;
        if end_us > plan.safety_us {
            break;
        }
        bursts.push(FaultBurst {
            number,
            start_us,
            end_us,
        });
        previous_end_us = end_us;
    }
    bursts
}

/// Appends the faults of one template to `out`, if the seed enables that template.
fn generate_from_template(
    seed: u64,
    template: &Template,
    rates: &FaultRates,
    plan: &Plan,
    programs: &[String],
    bursts: &[FaultBurst],
    out: &mut Vec<GeneratedFault>,
) {
    let name_hash = xxh3_64(template.name.as_bytes());
    let fire_scale_percent = if template.waits_for_event {
        rates.event_fire_scale_percent
    } else {
        rates.fire_scale_percent
    };
    let enable_per_mille = template.enable_per_mille * rates.enable_scale_percent / 100;
    if !Stream::new(seed, streams::NEMESIS_SWARM, name_hash).per_mille(enable_per_mille) {
        return;
    }
    for &burst in bursts {
        let mut stream = Stream::new(
            seed,
            streams::NEMESIS_FAULTS,
            name_hash.wrapping_add(burst.number),
        );
        if !stream.per_mille(template.fire_per_mille * fire_scale_percent / 100) {
            continue;
        }
        let mut generator = Generator {
            stream,
            plan,
            programs,
            burst,
            label: format!("{RANDOM_PREFIX}{}-{}", template.name, burst.number),
            aim: super::aimed::aimed_kind(template.name),
            out: &mut *out,
        };
        (template.generate)(&mut generator);
    }
}
