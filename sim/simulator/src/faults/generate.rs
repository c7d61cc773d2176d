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
mod hosts;
mod multi_step;
mod programs;
mod races;
mod templates;

use crate::spec::limits::RANDOM_FAULT_TICKS_MAX;
use crate::spec::programs::ProgramSpec;
use crate::spec::streams;
use crate::spec::{Action, EventPattern, Fault, Plan, RestartPolicy, Target, Trigger, Unsynced};
use templates::{KINDS, Template};
use xxhash_rust::xxh3::xxh3_64;
use zabsim_collections::CompactSort;
use zabsim_machine::internal::Stream;
use zabsim_types::internal::RANDOM_PREFIX;
use zabsim_types::{ServerId, Time};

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
    programs: &[ProgramSpec],
) -> Vec<Fault> {
    let unprotected = programs.iter().filter(|program| !program.host.protected);
    let restarting = unprotected.clone().filter(|program| {
        let policy = program.host.restart_on;
        program.restart_us.is_some()
            && matches!(policy, RestartPolicy::Failure | RestartPolicy::Always)
    });
    let restarting: Vec<String> = restarting.flat_map(ProgramSpec::names).collect();
    let unprotected: Vec<String> = unprotected.flat_map(ProgramSpec::names).collect();
    let mut faults = generate_program_faults(seed, profile, plan, &unprotected);
    faults.retain(|fault| plan.ensemble.servers() > 0 || !fault.action.needs_servers());
    let all = ProgramSpec::all_names(programs);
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

/// A fault with its position in the result.
struct GeneratedFault {
    /// The time by which the faults are sorted. This is only an estimate if the fault waits for an
    /// event or for another fault.
    sort_time_us: u64,
    fault: Fault,
}

/// A period in which faults fire, in microseconds of virtual time.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct FaultBurst {
    /// The position of the burst in the run, starting at 1.
    number: u64,
    start_us: u64,
    end_us: u64,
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
            out: &mut *out,
        };
        (template.generate)(&mut generator);
    }
}

/// The context in which one template generates its fault for one burst. A complex fault consists of
/// several *steps*, each of which is a [`Fault`] of its own.
struct Generator<'a> {
    stream: Stream,
    plan: &'a Plan,
    /// The names of the unmodified programs. Empty unless program faults are being generated.
    programs: &'a [String],
    burst: FaultBurst,
    /// The label of the fault's first step. Later steps append a suffix to it.
    label: String,
    /// The faults that all templates have generated so far.
    out: &'a mut Vec<GeneratedFault>,
}

impl Generator<'_> {
    fn tick_us(&self) -> u64 {
        u64::from(self.plan.ensemble.tick_ms) * 1_000
    }

    /// Returns the number of servers in the ensemble.
    fn servers(&self) -> u8 {
        self.plan.ensemble.servers() as u8
    }

    /// Samples a duration between `min` and `max` milliticks, and returns it in microseconds.
    fn duration_from_milliticks(&mut self, min: u64, max: u64) -> u64 {
        let tick = self.tick_us();
        self.stream
            .range((tick * min / 1_000, tick * max / 1_000))
            .max(1)
    }

    /// Samples a duration that is too short to trigger a timeout.
    fn short_duration(&mut self) -> u64 {
        self.duration_from_milliticks(200, 2_000)
    }

    /// Samples a duration that exceeds `syncLimit`, ZooKeeper's timeout between a leader and its
    /// followers.
    fn beyond_sync_limit(&mut self) -> u64 {
        let limit = u64::from(self.plan.ensemble.sync_limit) * 1_000;
        self.duration_from_milliticks(limit + 500, limit + 3_000)
    }

    /// Samples either a short duration or one that exceeds `syncLimit`.
    fn any_duration(&mut self) -> u64 {
        if self.stream.per_mille(400) {
            self.short_duration()
        } else {
            self.beyond_sync_limit()
        }
    }

    /// Samples a time in the first two thirds of the burst.
    fn start_time(&mut self) -> u64 {
        let length = self.burst.end_us - self.burst.start_us;
        self.burst.start_us + self.stream.below(length * 2 / 3 + 1)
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

    /// Samples two targets. A network fault affects the links between them.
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
        let at_us = self.start_time();
        self.inject_at(at_us, action, lasts_us);
        at_us
    }

    /// Adds a fault at the time `at_us`.
    fn inject_at(&mut self, at_us: u64, action: Action, lasts_us: Option<u64>) {
        self.inject_on(at_us, Trigger::At(Time(at_us)), action, lasts_us);
    }

    /// Adds a fault with a trigger that cannot fire before the time `at_us`.
    fn inject_on(&mut self, at_us: u64, trigger: Trigger, action: Action, lasts_us: Option<u64>) {
        self.push(at_us, self.label.clone(), trigger, action, lasts_us);
    }

    /// Samples a start time in microseconds, and a trigger for one of the first `max` matching
    /// events after that time.
    fn sample_trigger(&mut self, event: EventPattern, max: u64) -> (u64, Trigger) {
        let at_us = self.start_time();
        (at_us, on_event(event, self.sample_nth(max), at_us, None))
    }

    /// Samples an occurrence from 1 to `max`.
    fn sample_nth(&mut self, max: u64) -> u32 {
        1 + self.stream.below(max) as u32
    }

    /// Returns a trigger for the `nth` matching event after this fault's first step. Events before
    /// the time `at_us` do not count.
    fn after_first_step(&self, at_us: u64, event: EventPattern, nth: u32) -> Trigger {
        on_event(event, nth, at_us, Some(self.label.clone()))
    }

    /// Adds a step that fires `delay_us` after the first one, which is due at the time `at_us`.
    fn add_delayed_step(
        &mut self,
        at_us: u64,
        suffix: &str,
        delay_us: u64,
        action: Action,
        lasts_us: Option<u64>,
    ) {
        let label = self.label.clone();
        let trigger = Trigger::After { label, delay_us };
        self.add_step(at_us + delay_us, suffix, trigger, action, lasts_us);
    }

    /// Adds a further step to this fault. The step's label ends with `suffix`.
    fn add_step(
        &mut self,
        sort_time_us: u64,
        suffix: &str,
        trigger: Trigger,
        action: Action,
        lasts_us: Option<u64>,
    ) {
        let label = format!("{}-{suffix}", self.label);
        self.push(sort_time_us, label, trigger, action, lasts_us);
    }

    /// Adds a fault with the given label and trigger.
    fn push(
        &mut self,
        sort_time_us: u64,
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
            generated: true,
        };
        self.out.push(GeneratedFault {
            sort_time_us,
            fault,
        });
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

/// Returns a partition that separates `target` from all other servers.
fn isolation(target: Target) -> Action {
    let groups = vec![vec![target], vec![Target::Rest]];
    Action::Partition { groups }
}

/// Returns a reset of connections. If `half_open` is set, only one end is notified.
fn reset_action(between: Target, and: Target, half_open: bool) -> Action {
    Action::Reset {
        between,
        and,
        half_open,
    }
}

/// Returns a move of `clients` to the server `to`, or to any other if that is `None`. An empty list
/// moves all clients.
fn move_action(clients: Vec<u32>, to: Option<Target>) -> Action {
    Action::ClientMove { clients, to }
}

/// Returns a trigger for the `nth` matching event. Counting starts at the time `at_us`, but not
/// before the fault labeled `after` has fired.
fn on_event(event: EventPattern, nth: u32, at_us: u64, after: Option<String>) -> Trigger {
    Trigger::On {
        event,
        nth,
        not_before: Time(at_us),
        after,
    }
}

/// Returns a pattern that matches the named note (server event) on any server.
fn note_pattern(note: &str) -> EventPattern {
    let note = note.into();
    EventPattern::Note { note, at: None }
}

/// Returns a pattern that matches the sending of the named message between any servers.
fn send_pattern(message: &str) -> EventPattern {
    EventPattern::Send {
        message: message.into(),
        from: None,
        to: None,
    }
}

/// Returns a pattern that matches the operation `op` on a file with this prefix, on any server.
fn disk_pattern(op: &str, file: &str) -> EventPattern {
    let (op, file) = (op.into(), Some(file.into()));
    EventPattern::Disk { op, file, at: None }
}

/// Returns a list with one random client number, or `None` if the plan has no clients.
fn random_client(g: &mut Generator<'_>) -> Option<Vec<u32>> {
    (g.plan.clients > 0).then(|| vec![1 + g.stream.below(u64::from(g.plan.clients)) as u32])
}
