//! Generates the random faults of a seed before the run, in the same form as scripted faults.
//!
//! The safety phase, the part of a run in which faults are injected, is first divided into
//! alternating fault-free periods and *bursts*. Faults fire during bursts and end soon after.
//! Clients therefore make progress in between, and faults overlap, which most bugs require.
//!
//! Each kind of fault then decides whether it is enabled for the seed, whether it fires in each
//! burst, and its time, target and duration. It uses random streams keyed by its own name, so no
//! kind or fault affects another. Enabling only some kinds per seed finds more bugs than enabling
//! all (Groce et al., "Swarm Testing", ISSTA 2012). Durations scale with the tick.

mod clients;
mod events;
mod hosts;
mod multi_step;
mod programs;
mod races;
mod templates;

use super::RANDOM_PREFIX;
use crate::plan::limits::RANDOM_FAULT_TICKS_MAX;
use crate::plan::programs::ProgramSpec;
use crate::plan::random::Stream;
use crate::plan::streams;
use crate::plan::{Action, Fault, Plan, RestartPolicy, Target, Trigger, Unsynced};
use templates::{KINDS, Template};
use xxhash_rust::xxh3::xxh3_64;
use zabsim_collections::CompactSort;
use zabsim_types::{ServerId, Time};

/// The names of the random fault profiles, each with a one-sentence description.
pub const PROFILES: &[(&str, &str)] = &[
    ("calm", "No faults."),
    (
        "standard",
        "Bursts of faults with fault-free periods in between. Each seed uses about half of the \
         fault kinds.",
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

/// The intensity of a profile. Lengths are ranges in ticks.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct FaultRates {
    /// The minimum and maximum length of the fault-free period between two bursts.
    gap_ticks: (u64, u64),
    /// The minimum and maximum length of a burst.
    burst_ticks: (u64, u64),
    /// Scales each kind's probability of being enabled for a seed, in percent.
    seed_percent: u32,
    /// Scales each enabled kind's probability of firing in a burst, in percent.
    burst_percent: u32,
    /// Replaces `burst_percent` for event-triggered faults.
    event_percent: u32,
}

/// The rates of the `standard` profile.
const STANDARD: FaultRates = FaultRates {
    gap_ticks: (7, 14),
    burst_ticks: (5, 10),
    seed_percent: 100,
    burst_percent: 75,
    event_percent: 50,
};

/// The rates of the `swarm` profile.
const SWARM: FaultRates = FaultRates {
    gap_ticks: (5, 10),
    burst_ticks: (8, 16),
    seed_percent: 100,
    burst_percent: 200,
    event_percent: 450,
};

/// Samples the rates of the `any` profile. Faults may be rare but simultaneous, frequent and
/// overlapping, mostly event-triggered, or absent. Each mix finds bugs that the others miss.
fn any_rates(seed: u64) -> FaultRates {
    let mut stream = Stream::new(seed, streams::NEMESIS_RATES, 0);
    let gap = stream.range((2, 12));
    let burst = stream.range((3, 18));
    FaultRates {
        gap_ticks: (gap, gap * 2),
        burst_ticks: (burst, burst * 2),
        seed_percent: *stream.pick(&[20, 50, 80, 100, 110]),
        burst_percent: *stream.pick(&[30, 100, 150, 200, 300]),
        event_percent: *stream.pick(&[0, 100, 300, 450, 800]),
    }
}

/// Generates the random faults of a plan's servers and simulated clients. The result depends on the
/// seed, the profile, and the plan's ensemble, clients and duration. The faults are valid for the
/// plan, sorted by time and labeled `random-KIND-BURST`.
///
/// # Panics
/// If the profile is not in [`PROFILES`], or the plan lasts more than [`RANDOM_FAULT_TICKS_MAX`].
pub fn generate_faults(seed: u64, profile: &str, plan: &Plan) -> Vec<Fault> {
    let kinds = if plan.ensemble.servers() == 0 {
        &[]
    } else {
        KINDS
    };
    generate(seed, profile, plan, &[], kinds)
}

/// Generates all faults for the hosts (simulated machines) of `programs`: the result of
/// [`generate_program_faults`], plus machine, disk and network faults.
///
/// # Panics
/// Panics under the same conditions as [`generate_faults`].
pub fn generate_host_faults(
    seed: u64,
    profile: &str,
    plan: &Plan,
    programs: &[ProgramSpec],
) -> Vec<Fault> {
    let exposed = programs.iter().filter(|program| !program.host().protected);
    let supervised = exposed.clone().filter(|program| {
        let policy = program.host().restart_on;
        program.restart_us.is_some()
            && matches!(policy, RestartPolicy::Failure | RestartPolicy::Always)
    });
    let supervised: Vec<String> = supervised.flat_map(ProgramSpec::names).collect();
    let exposed: Vec<String> = exposed.flat_map(ProgramSpec::names).collect();
    let mut faults = generate_program_faults(seed, profile, plan, &exposed);
    faults.retain(|fault| plan.ensemble.servers() > 0 || !fault.action.needs_servers());
    // Each entry has the eligible hosts, the number of them that the faults need, and the fault
    // templates. `exposed` hosts are not protected from machine faults, and `supervised` ones also
    // restart after a failure.
    for (names, min_hosts, kinds) in [
        (ProgramSpec::all_names(programs), 2, hosts::NETWORK),
        (exposed, 1, hosts::MACHINE),
        (supervised, 1, hosts::DISK_ERRORS),
    ] {
        if names.len() >= min_hosts {
            faults.extend(generate(seed, profile, plan, &names, kinds));
        }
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

/// Generates faults from the templates in `kinds`, sorted by time. `programs` names the programs
/// that the templates may target.
fn generate(
    seed: u64,
    profile: &str,
    plan: &Plan,
    programs: &[String],
    kinds: &[Template],
) -> Vec<Fault> {
    let rates = match profile {
        "calm" => return Vec::new(),
        "standard" => STANDARD,
        "swarm" => SWARM,
        "any" => any_rates(seed),
        other => {
            panic!("unknown fault profile `{other}`; expected calm, standard, swarm or any")
        }
    };
    let bursts = bursts(seed, &rates, plan);
    let mut faults = Vec::new();
    for template in kinds {
        let targets = (plan, programs);
        generate_kind(seed, template, &rates, targets, &bursts, &mut faults);
    }
    faults.compact_sort_by_key(|(at, _)| *at);
    faults.into_iter().map(|(_, fault)| fault).collect()
}

/// A period in which faults fire, in microseconds of virtual time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct FaultBurst {
    /// The position of the burst in the run, starting at 1.
    number: u64,
    from: u64,
    to: u64,
}

/// Generates the bursts. The last one ends within the safety phase, so that its effects are
/// observed before the final heal.
fn bursts(seed: u64, rates: &FaultRates, plan: &Plan) -> Vec<FaultBurst> {
    let mut stream = Stream::new(seed, streams::NEMESIS_BURSTS, 0);
    let tick = u64::from(plan.ensemble.tick_ms) * 1_000;
    assert!(
        plan.safety_us <= RANDOM_FAULT_TICKS_MAX * tick,
        "the duration exceeds the limit for random faults, {RANDOM_FAULT_TICKS_MAX} ticks"
    );
    let mut bursts = Vec::new();
    let mut now = 0;
    for number in 1.. {
        let from = now + stream.range(rates.gap_ticks) * tick;
        let to = from + stream.range(rates.burst_ticks) * tick;
        if to > plan.safety_us {
            break;
        }
        bursts.push(FaultBurst { number, from, to });
        now = to;
    }
    bursts
}

/// Appends the faults of one template to `out`, if the seed enables that template.
fn generate_kind(
    seed: u64,
    template: &Template,
    rates: &FaultRates,
    (plan, programs): (&Plan, &[String]),
    bursts: &[FaultBurst],
    out: &mut Vec<(u64, Fault)>,
) {
    let name = xxh3_64(template.name.as_bytes());
    let boost = if template.waits_for_event {
        rates.event_percent
    } else {
        rates.burst_percent
    };
    let in_seed = template.in_seed_per_mille * rates.seed_percent / 100;
    if !Stream::new(seed, streams::NEMESIS_SWARM, name).per_mille(in_seed) {
        return;
    }
    for &burst in bursts {
        let mut stream = Stream::new(
            seed,
            streams::NEMESIS_FAULTS,
            name.wrapping_add(burst.number),
        );
        if !stream.per_mille(template.in_burst_per_mille * boost / 100) {
            continue;
        }
        let mut generator = Generator {
            stream,
            plan,
            programs,
            burst,
            label: format!("{RANDOM_PREFIX}{}-{}", template.name, burst.number),
            out: &mut *out,
        };
        (template.generate)(&mut generator);
    }
}

/// The context for generating one fault of one kind in one burst.
struct Generator<'a> {
    stream: Stream,
    plan: &'a Plan,
    /// The names of the unmodified programs. Empty unless program faults are being generated.
    programs: &'a [String],
    burst: FaultBurst,
    /// The label of the fault's first step. Later steps append a suffix to it.
    label: String,
    /// The generated faults, each with the time in microseconds by which it is sorted.
    out: &'a mut Vec<(u64, Fault)>,
}

impl Generator<'_> {
    fn tick_us(&self) -> u64 {
        u64::from(self.plan.ensemble.tick_ms) * 1_000
    }

    /// Returns the number of servers in the ensemble.
    fn servers(&self) -> u8 {
        self.plan.ensemble.servers() as u8
    }

    /// Samples a duration in microseconds from a range given in thousandths of a tick.
    fn duration(&mut self, min_permille: u64, max_permille: u64) -> u64 {
        let tick = self.tick_us();
        self.stream
            .range((tick * min_permille / 1_000, tick * max_permille / 1_000))
            .max(1)
    }

    /// Samples a duration that is too short to trigger a timeout.
    fn short_duration(&mut self) -> u64 {
        self.duration(200, 2_000)
    }

    /// Samples a duration longer than syncLimit.
    fn beyond_sync_limit(&mut self) -> u64 {
        let limit = u64::from(self.plan.ensemble.sync_limit) * 1_000;
        self.duration(limit + 500, limit + 3_000)
    }

    /// Samples either a brief duration or one longer than syncLimit.
    fn any_duration(&mut self) -> u64 {
        if self.stream.per_mille(400) {
            self.short_duration()
        } else {
            self.beyond_sync_limit()
        }
    }

    /// Samples a time in the first two thirds of the burst.
    fn start_time(&mut self) -> u64 {
        let length = self.burst.to - self.burst.from;
        self.burst.from + self.stream.below(length * 2 / 3 + 1)
    }

    /// Samples a server target, biased toward the leader because it does the most work.
    fn random_server(&mut self) -> Target {
        match self.stream.below(10) {
            0..=4 => Target::Leader,
            5 | 6 if self.servers() > 1 => Target::AnyFollower,
            7 | 8 => Target::Server(self.random_server_id()),
            _ => Target::Random(1),
        }
    }

    fn random_server_id(&mut self) -> ServerId {
        let servers = self.servers();
        ServerId(1 + self.stream.below(u64::from(servers)) as u8)
    }

    /// Samples the two ends of one or more links.
    fn random_link_ends(&mut self) -> (Target, Target) {
        match self.stream.below(4) {
            0 => (Target::Leader, Target::AnyFollower),
            1 => (Target::Leader, Target::All),
            2 => (Target::Random(1), Target::All),
            _ => (Target::Random(1), Target::Random(1)),
        }
    }

    /// Adds a fault at a random time in the burst, and returns that time in microseconds.
    fn inject(&mut self, action: Action, lasts_us: Option<u64>) -> u64 {
        let at = self.start_time();
        self.inject_at(at, action, lasts_us);
        at
    }

    /// Adds a fault at the time `at`, in microseconds.
    fn inject_at(&mut self, at: u64, action: Action, lasts_us: Option<u64>) {
        let label = self.label.clone();
        self.push(at, label, Trigger::At(Time(at)), action, lasts_us);
    }

    /// Adds a further step of this fault, labeled with `suffix`. `at` determines its sort position.
    fn add_step(
        &mut self,
        at: u64,
        suffix: &str,
        trigger: Trigger,
        action: Action,
        lasts_us: Option<u64>,
    ) {
        let label = format!("{}-{suffix}", self.label);
        self.push(at, label, trigger, action, lasts_us);
    }

    /// Adds a fault with the given label and trigger. `at` determines only its sort position.
    fn push(
        &mut self,
        at: u64,
        label: String,
        trigger: Trigger,
        action: Action,
        lasts_us: Option<u64>,
    ) {
        let fault = Fault {
            label,
            trigger,
            action,
            lasts_us,
        };
        self.out.push((at, fault));
    }
}

/// Returns a crash of `target` that happens after the server has performed `after_effects` more
/// effects, such as sends and disk writes. `unsynced` selects which unsynced writes survive. With
/// `Unsynced::Drawn`, the outcome is random.
fn crash_action(target: Target, after_effects: u32, unsynced: Unsynced) -> Action {
    Action::Crash {
        target,
        after_effects,
        unsynced,
    }
}

/// Returns a list with one random client number, or `None` if the plan has no clients.
fn random_client(g: &mut Generator<'_>) -> Option<Vec<u32>> {
    (g.plan.clients > 0).then(|| vec![1 + g.stream.below(u64::from(g.plan.clients)) as u32])
}
