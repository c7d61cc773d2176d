//! Templates for random faults: the frequency and the generator of each kind. Each seed enables
//! some kinds. A *burst* is a period in which faults overlap, and an enabled kind may fire once in
//! each burst. A *millitick* is a thousandth of ZooKeeper's `tickTime`.

use super::generator::{
    Generator, crash_action, disk_pattern, move_action, note_pattern, random_client, reset_action,
};
use super::{clients, events, multi_step, races};
use crate::spec::{Action, EventPattern, Target, Trigger, Unsynced};
use zabsim_types::{ServerId, Time};

/// The template for one kind of random fault.
pub(super) struct Template {
    /// The name in fault labels. It also keys the random streams, so it must never change.
    pub(super) name: &'static str,
    /// Probability that the kind is enabled for a seed, per 1,000.
    pub(super) enable_per_mille: u32,
    /// Probability that an enabled kind fires in a burst, per 1,000.
    pub(super) fire_per_mille: u32,
    /// Whether the fault is triggered by an event, or aims at an equally short window.
    pub(super) waits_for_event: bool,
    /// Generates one fault.
    pub(super) generate: fn(&mut Generator<'_>),
}

/// Creates the template of a fault that fires at a random time. Both probabilities are per 1,000.
pub(super) const fn timed(
    name: &'static str,
    enable_per_mille: u32,
    fire_per_mille: u32,
    generate: fn(&mut Generator<'_>),
) -> Template {
    Template {
        name,
        enable_per_mille,
        fire_per_mille,
        waits_for_event: false,
        generate,
    }
}

/// Creates the template of an event-triggered fault. Both probabilities are per 1,000.
const fn on_event(
    name: &'static str,
    enable_per_mille: u32,
    fire_per_mille: u32,
    generate: fn(&mut Generator<'_>),
) -> Template {
    Template {
        waits_for_event: true,
        ..timed(name, enable_per_mille, fire_per_mille, generate)
    }
}

/// All templates for servers and simulated clients. The numbers are the probabilities, per 1,000,
/// that a seed enables the kind and that it fires in a burst. Faults that cause elections are
/// frequent. Faults that stop the whole ensemble or damage a disk are rare.
pub(super) const KINDS: &[Template] = &[
    timed("crash", 900, 550, |g| crash(g, Unsynced::Drawn)),
    timed("crash-lost-tail", 450, 180, |g| crash(g, Unsynced::Lost)),
    timed("crash-kept-tail", 450, 180, |g| crash(g, Unsynced::Kept)),
    timed("crash-torn-tail", 450, 180, |g| crash(g, Unsynced::Torn)),
    timed("crash-in-recovery", 450, 160, crash_in_recovery),
    timed("crash-quorum", 350, 110, crash_quorum),
    timed("rolling-restart", 300, 90, rolling_restart),
    timed("pause", 600, 260, pause),
    timed("partition", 700, 320, partition),
    timed("bridge", 400, 140, bridge),
    timed("one-way", 500, 170, one_way),
    timed("flap", 400, 150, flap),
    timed("reset", 500, 250, |g| reset(g, false)),
    timed("half-open", 450, 180, |g| reset(g, true)),
    timed("delay", 500, 250, delay),
    timed("stall", 450, 180, stall),
    timed("bandwidth", 400, 160, bandwidth),
    timed("election-loss", 500, 300, election_loss),
    timed("slow-disk", 500, 250, slow_disk),
    timed("fsync-error", 450, 150, fsync_error),
    timed("disk-error-once", 400, 130, disk_error_once),
    timed("disk-full", 400, 130, disk_full),
    timed("wipe", 400, 120, wipe),
    timed("bit-rot", 400, 120, bit_rot),
    timed("bad-read", 400, 130, bad_read),
    timed("clock-jump", 450, 180, clock_jump),
    timed("clock-drift", 450, 180, clock_drift),
    timed("slow-stage", 500, 220, slow_stage),
    timed("client-crash", 450, 150, clients::client_crash),
    timed("client-pause", 500, 200, clients::client_pause),
    timed("client-move", 500, 220, clients::client_move),
    timed("reconnect-storm", 400, 130, clients::reconnect_storm),
    timed("client-cut", 450, 180, clients::client_cut),
    timed("client-duplicate", 450, 200, clients::client_duplicate),
    timed("fuzzy-snapshot", 500, 350, fuzzy_snapshot),
    timed("late-joiner", 400, 150, late_joiner),
    timed("move-around-stall", 450, 200, move_around_stall),
    timed("slow-leader", 350, 120, slow_leader),
    timed("back-amid-expiry", 400, 200, races::reconnect_during_expiry),
    timed("news-for-deposed", 350, 150, races::move_to_deposed_leader),
    on_event("crash-at-effect", 500, 180, events::crash_at_effect),
    on_event("cut-in-sync", 400, 120, events::cut_in_sync),
    on_event("cut-in-rare-sync", 400, 150, events::cut_in_rare_sync),
    on_event("pause-in-sync", 300, 90, events::pause_in_sync),
    on_event("disk-error-in-sync", 300, 80, events::disk_error_in_sync),
    on_event("fault-in-reconfig", 700, 300, events::fault_in_reconfig),
    on_event("move-amid-request", 350, 100, races::move_during_request),
    on_event("cut-behind-snapshot", 350, 100, races::cut_after_snapshot),
    on_event("tail-of-one", 300, 80, races::unreplicated_tail),
    on_event("epoch-half-told", 450, 200, races::partly_announced_epoch),
    on_event("move-on-news", 400, 120, multi_step::move_on_notification),
    on_event("deposed-leader", 500, 110, multi_step::deposed_leader),
    on_event("back-with-less", 350, 90, multi_step::truncate_acknowledged),
    on_event("late-to-lead", 400, 90, multi_step::pause_election_winner),
];

/// Samples a downtime in microseconds. `None` leaves the restart to the supervisor, which restarts
/// stopped servers automatically.
fn downtime(g: &mut Generator<'_>) -> Option<u64> {
    match g.stream.below(3) {
        0 => None,
        1 => Some(g.short_duration()),
        _ => Some(g.duration_from_milliticks(1_000, 7_000)),
    }
}

fn crash(g: &mut Generator<'_>, unsynced: Unsynced) {
    // Favor the leader, because the main purpose of a crash is to cause an election.
    let leader = g.stream.per_mille(450);
    let target = if leader {
        Target::Leader
    } else {
        g.random_server()
    };
    let lasts = downtime(g);
    g.inject(crash_action(target, 0, unsynced), lasts);
}

/// Crashes a server, then crashes it again during recovery, which must be restartable at any point.
fn crash_in_recovery(g: &mut Generator<'_>) {
    let (server, down) = (g.random_server_id(), g.duration_from_milliticks(200, 2_000));
    let crash = crash_action(Target::Server(server), 0, Unsynced::Drawn);
    let at = g.inject(crash, Some(down));
    let ops = ["read", "list"];
    let event = EventPattern::Disk {
        op: (*g.stream.pick(&ops)).into(),
        file: None,
        at: Some(Target::Server(server)),
    };
    let nth = if matches!(&event, EventPattern::Disk { op, .. } if op == "list") {
        1
    } else {
        g.sample_nth(4)
    };
    let trigger = g.after_first_step(at, event, nth);
    let again = g.short_duration();
    let crash = crash_action(Target::Sender, 0, Unsynced::Drawn);
    g.add_step(at, "again", trigger, crash, Some(again));
}

/// Crashes a majority of the voters, or all servers, at the same time.
fn crash_quorum(g: &mut Generator<'_>) {
    let target = if g.stream.per_mille(600) {
        Target::Majority
    } else {
        Target::All
    };
    let all = [
        Unsynced::Drawn,
        Unsynced::Drawn,
        Unsynced::Lost,
        Unsynced::Torn,
    ];
    let unsynced = *g.stream.pick(&all);
    let down = g.duration_from_milliticks(500, 4_000);
    g.inject(crash_action(target, 0, unsynced), Some(down));
}

fn rolling_restart(g: &mut Generator<'_>) {
    let gap_us = g.duration_from_milliticks(1_000, 3_000);
    let waits = false;
    g.inject(Action::RollingRestart { gap_us, waits }, None);
}

fn pause(g: &mut Generator<'_>) {
    let (target, lasts) = (g.random_server(), g.any_duration());
    g.inject(Action::Pause { target }, Some(lasts));
}

fn partition(g: &mut Generator<'_>) {
    if g.servers() < 2 {
        return;
    }
    let two = |a, b| vec![vec![a], vec![b]];
    let several = 1 + g.stream.below(u64::from(g.servers() - 1)) as u8;
    let groups = match g.stream.below(7) {
        0..=2 => two(Target::Leader, Target::Rest),
        3 => two(Target::Minority, Target::Majority),
        4 => two(Target::AnyFollower, Target::Rest),
        5 if g.servers() > 2 => {
            let one = || vec![Target::Random(1)];
            vec![one(), one(), vec![Target::Rest]]
        }
        _ => two(Target::Random(several), Target::Rest),
    };
    let lasts = g.any_duration();
    g.inject(Action::Partition { groups }, Some(lasts));
}

/// Partitions the servers into two halves and one server that reaches both.
fn bridge(g: &mut Generator<'_>) {
    if g.servers() < 3 {
        return;
    }
    let mut servers: Vec<Target> = (1..=g.servers())
        .map(|id| Target::Server(ServerId(id)))
        .collect();
    g.stream.shuffle(&mut servers);
    let bridge = servers.remove(0);
    let (left, right) = servers.split_at(servers.len() / 2);
    let groups = [left, right].map(|half| [std::slice::from_ref(&bridge), half].concat());
    let lasts = g.beyond_sync_limit();
    g.inject(
        Action::Partition {
            groups: groups.into(),
        },
        Some(lasts),
    );
}

fn one_way(g: &mut Generator<'_>) {
    if g.servers() < 2 {
        return;
    }
    let (from, to) = match g.stream.below(4) {
        0 => (Target::Leader, Target::All),
        1 => (Target::Leader, Target::AnyFollower),
        2 => (Target::AnyFollower, Target::Leader),
        _ => (Target::Random(1), Target::All),
    };
    let lasts = g.any_duration();
    g.inject(Action::OneWay { from, to }, Some(lasts));
}

/// Samples the ends of links, or returns `None` if there is only one server.
fn link_ends(g: &mut Generator<'_>) -> Option<(Target, Target)> {
    (g.servers() > 1).then(|| g.random_link_ends())
}

/// Makes links go down and up repeatedly.
fn flap(g: &mut Generator<'_>) {
    let Some((between, and)) = link_ends(g) else {
        return;
    };
    let (down_us, up_us) = (
        g.duration_from_milliticks(20, 600),
        g.duration_from_milliticks(100, 1_500),
    );
    let lasts = g.duration_from_milliticks(2_000, 6_000);
    let action = Action::Flap {
        between,
        and,
        down_us,
        up_us,
    };
    g.inject(action, Some(lasts));
}

/// Resets the connections between servers. If `half_open` is set, only one end is notified.
fn reset(g: &mut Generator<'_>, half_open: bool) {
    let Some((between, and)) = link_ends(g) else {
        return;
    };
    g.inject(reset_action(between, and, half_open), None);
}

fn delay(g: &mut Generator<'_>) {
    let Some((between, and)) = link_ends(g) else {
        return;
    };
    let min = g.stream.below(5_000);
    let extra_us = (min, min + g.duration_from_milliticks(10, 600));
    let lasts = g.duration_from_milliticks(1_000, 5_000);
    let action = Action::Delay {
        between,
        and,
        extra_us,
    };
    g.inject(action, Some(lasts));
}

/// Holds the traffic between servers without breaking their connections.
fn stall(g: &mut Generator<'_>) {
    let Some((between, and)) = link_ends(g) else {
        return;
    };
    let lasts = g.any_duration();
    g.inject(Action::Stall { between, and }, Some(lasts));
}

fn bandwidth(g: &mut Generator<'_>) {
    let Some((between, and)) = link_ends(g) else {
        return;
    };
    let bytes_per_s = g.stream.range((20_000, 500_000));
    let lasts = g.duration_from_milliticks(2_000, 6_000);
    let action = Action::Bandwidth {
        between,
        and,
        bytes_per_s,
    };
    g.inject(action, Some(lasts));
}

/// Drops and duplicates election messages for the whole burst, so that the loss overlaps the
/// elections that other faults cause.
fn election_loss(g: &mut Generator<'_>) {
    let action = Action::ElectionLoss {
        lost_per_mille: g.stream.range((100, 600)) as u32,
        repeated_per_mille: g.stream.below(300) as u32,
    };
    let (from, to) = (g.burst.start_us, g.burst.end_us);
    g.inject_at(from, action, Some(to - from));
}

fn slow_disk(g: &mut Generator<'_>) {
    let target = g.random_server();
    let min = g.stream.below(5_000);
    let extra_us = (min, min + g.duration_from_milliticks(10, 400));
    let lasts = g.duration_from_milliticks(1_000, 6_000);
    g.inject(Action::SlowDisk { target, extra_us }, Some(lasts));
}

fn fsync_error(g: &mut Generator<'_>) {
    let target = g.random_server();
    g.inject(Action::FsyncError { target }, None);
}

fn disk_error_once(g: &mut Generator<'_>) {
    let target = g.random_server();
    g.inject(Action::DiskErrorOnce { target }, None);
}

fn disk_full(g: &mut Generator<'_>) {
    let (target, lasts) = (g.random_server(), g.duration_from_milliticks(500, 4_000));
    g.inject(Action::DiskFull { target }, Some(lasts));
}

/// Whether the ensemble can survive the loss of durable data on any voter. With one or two voters
/// it cannot, so the damage budget would refuse every such fault.
fn can_survive_damage(g: &Generator<'_>) -> bool {
    g.plan.ensemble.voters > 2
}

/// Replaces a server's disk with an empty one.
fn wipe(g: &mut Generator<'_>) {
    if !can_survive_damage(g) {
        return;
    }
    let (target, down) = (g.random_server(), g.short_duration());
    g.inject(Action::Wipe { target }, Some(down));
}

/// Flips a bit on the disk of a crashed server. The server may refuse to start, so its disk is
/// replaced later, as an operator would do.
fn bit_rot(g: &mut Generator<'_>) {
    if !can_survive_damage(g) {
        return;
    }
    let server = Target::Server(g.random_server_id());
    let down = g.duration_from_milliticks(1_500, 3_000);
    let crash = crash_action(server.clone(), 0, Unsynced::Drawn);
    let at = g.start_time();
    let first = format!("{}-down", g.label);
    g.push(at, first.clone(), Trigger::At(Time(at)), crash, Some(down));

    let files = [
        None,
        Some("log."),
        Some("log."),
        Some("snapshot."),
        Some("acceptedEpoch"),
        Some("currentEpoch"),
    ];
    let file = g.stream.pick(&files).map(String::from);
    let delay_us = g.duration_from_milliticks(100, 1_000);
    let after = |delay_us| Trigger::After {
        label: first.clone(),
        delay_us,
    };
    let rot = Action::BitRot {
        target: server.clone(),
        file,
    };
    g.inject_on(at + delay_us, after(delay_us), rot, None);

    let delay_us = down + g.duration_from_milliticks(3_000, 6_000);
    let (wipe, down) = (Action::Wipe { target: server }, g.short_duration());
    g.add_step(at + delay_us, "replaced", after(delay_us), wipe, Some(down));
}

/// Crashes a server and corrupts one disk read during its recovery.
fn bad_read(g: &mut Generator<'_>) {
    if !can_survive_damage(g) {
        return;
    }
    let server = Target::Server(g.random_server_id());
    let down = g.duration_from_milliticks(600, 2_000);
    let crash = crash_action(server.clone(), 0, Unsynced::Drawn);
    let at = g.start_time();
    let first = format!("{}-down", g.label);
    g.push(at, first.clone(), Trigger::At(Time(at)), crash, Some(down));
    let delay_us = g.duration_from_milliticks(100, 500);
    let after = Trigger::After {
        label: first,
        delay_us,
    };
    g.inject_on(
        at + delay_us,
        after,
        Action::BadRead { target: server },
        None,
    );
}

/// Moves a clock ahead slightly, like an NTP step, or far enough to expire every timeout.
fn clock_jump(g: &mut Generator<'_>) {
    let target = g.random_server();
    let by_us = if g.stream.per_mille(600) {
        g.duration_from_milliticks(20, 2_000)
    } else {
        g.duration_from_milliticks(4_000, 40_000)
    };
    g.inject(Action::ClockJump { target, by_us }, None);
}

fn clock_drift(g: &mut Generator<'_>) {
    let target = g.random_server();
    let drift = g.stream.range((500, 200_000)) as i32;
    let ppm = if g.stream.per_mille(500) {
        drift
    } else {
        -drift
    };
    let lasts = g.duration_from_milliticks(3_000, 10_000);
    g.inject(Action::ClockDrift { target, ppm }, Some(lasts));
}

/// Delays one stage of a server's request pipeline.
fn slow_stage(g: &mut Generator<'_>) {
    let target = g.random_server();
    let stage = (*g.stream.pick(&["prepare", "apply", "apply", "snapshot"])).into();
    let min = g.stream.below(2_000);
    let extra_us = (min, min + g.duration_from_milliticks(4, 200));
    let lasts = g.duration_from_milliticks(1_000, 6_000);
    let action = Action::SlowStage {
        target,
        stage,
        extra_us,
    };
    g.inject(action, Some(lasts));
}

/// Slows down snapshots so that the tree changes while they are written. A server then crashes just
/// before or after it completes a snapshot, and recovers from its files.
fn fuzzy_snapshot(g: &mut Generator<'_>) {
    let everywhere = g.stream.per_mille(700);
    let target = if everywhere {
        Target::All
    } else {
        g.random_server()
    };
    // Include short delays, during which the tree changes only a few times. With many changes, a
    // later change can hide one that the snapshot missed.
    let min = g.duration_from_milliticks(1, 60);
    let extra_us = (min, min + g.duration_from_milliticks(1, 200));
    let lasts = g.duration_from_milliticks(2_000, 8_000);
    let stage = "snapshot".into();
    let slow = Action::SlowStage {
        target,
        stage,
        extra_us,
    };
    let at = g.inject(slow, Some(lasts));
    let event = match g.stream.per_mille(700) {
        true => note_pattern("snapshot-taken"),
        false => disk_pattern("rename", "snapshot."),
    };
    let nth = g.sample_nth(4);
    let trigger = g.after_first_step(at, event, nth);
    let after_effects = g.stream.below(6) as u32;
    let unsynced = *g
        .stream
        .pick(&[Unsynced::Drawn, Unsynced::Lost, Unsynced::Kept]);
    let crash = crash_action(Target::Sender, after_effects, unsynced);
    let down = downtime(g);
    g.add_step(at, "down", trigger, crash, down);
}

/// Keeps a follower down until it lags far behind. The follower restarts while the leader's tree
/// lags the committed log, or while the leader slowly serializes a tree that is still changing.
fn late_joiner(g: &mut Generator<'_>) {
    if g.servers() < 2 {
        return;
    }
    let down = g.duration_from_milliticks(2_000, 9_000);
    let crash = crash_action(Target::AnyFollower, 0, Unsynced::Drawn);
    let at = g.inject(crash, Some(down));
    let before = g.duration_from_milliticks(0, 1_000);
    let delay_us = down.saturating_sub(before);
    let min = g.duration_from_milliticks(2, 50);
    let slow = Action::SlowStage {
        target: Target::Leader,
        stage: (*g.stream.pick(&["apply", "snapshot"])).into(),
        extra_us: (min, min + g.duration_from_milliticks(2, 150)),
    };
    let lasts = g.duration_from_milliticks(1_000, 4_000);
    g.add_delayed_step(at, "lag", delay_us, slow, Some(lasts));
}

/// Stalls the link between a server and the leader for less than syncLimit. Meanwhile, clients
/// move. A client that moves to that server has seen newer state than the server has. A client that
/// moves away leaves stalled requests behind.
fn move_around_stall(g: &mut Generator<'_>) {
    if g.servers() < 2 || g.plan.clients == 0 {
        return;
    }
    let server = Target::Server(g.random_server_id());
    let limit = u64::from(g.plan.ensemble.sync_limit) * 1_000;
    let lasts = g.duration_from_milliticks(300, limit * 3 / 4);
    let stall = Action::Stall {
        between: server.clone(),
        and: Target::Leader,
    };
    let at = g.inject(stall, Some(lasts));
    let delay_us = g.stream.range((1_000, lasts * 2 / 3 + 1_000));
    let to = match g.stream.below(3) {
        0 => Some(server),
        1 => Some(Target::Leader),
        _ => None,
    };
    let clients = match g.stream.per_mille(600) {
        true => Vec::new(),
        false => random_client(g).unwrap_or_default(),
    };
    g.add_delayed_step(at, "move", delay_us, move_action(clients, to), None);
}

/// Isolates a leader whose clock is slow, so that it still leads after the others elect a new one.
fn slow_leader(g: &mut Generator<'_>) {
    if g.servers() >= 3 {
        multi_step::isolate_slow_leader(g, (100_000, 200_000), 150);
    }
}
