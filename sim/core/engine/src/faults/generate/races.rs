//! Generators for faults that widen a race window and then trigger the competing event. For
//! example, a client moves to another server while its request is in flight, or a session sends a
//! heartbeat while it is being expired.
//!
//! A *millitick* is a thousandth of ZooKeeper's `tickTime`. For an event that is not a message,
//! `Target::Sender` is the server where the event occurred. A client move with an empty list of
//! clients moves all of them. The label suffixes of the steps, such as `amid`, key random streams
//! and must not change.

use super::generator::{
    Generator, crash_action, move_action, note_pattern, on_event, reset_action, send_pattern,
};
use super::multi_step::isolate_slow_leader;
use crate::spec::{Action, EventPattern, Target, Unsynced};

/// Stalls a learner's forwarded requests on their way to the leader. The clients then move to
/// another server and complete newer requests before the old ones arrive.
pub(super) fn move_during_request(g: &mut Generator<'_>) {
    if g.servers() < 2 || g.plan.clients == 0 {
        return;
    }
    let (at, trigger) = g.sample_trigger(send_pattern("REQUEST"), 20);
    let limit = u64::from(g.plan.ensemble.sync_limit) * 1_000;
    let lasts = g.duration_from_milliticks(500, limit * 3 / 4);
    let stall = Action::Stall {
        between: Target::Sender,
        and: Target::Receiver,
    };
    g.inject_on(at, trigger, stall, Some(lasts));
    let delay_us = g.duration_from_milliticks(5, 300);
    let to = g.stream.per_mille(600).then_some(Target::Leader);
    g.add_delayed_step(at, "move", delay_us, move_action(Vec::new(), to), None);
}

/// Silences a client until its session is declared expired, and lets it return before the expiry
/// commits. Slow disks or blocked acknowledgments delay the commit.
pub(super) fn reconnect_during_expiry(g: &mut Generator<'_>) {
    if g.plan.clients == 0 {
        return;
    }
    let one = 1 + g.stream.below(u64::from(g.plan.clients)) as u32;
    let clients = match g.stream.per_mille(500) {
        true => (1..=g.plan.clients).collect(),
        false => vec![one],
    };
    // The session timeout runs from the last heartbeat, which may be well before the fault. The
    // silence can therefore be shorter than the timeout.
    let session = g
        .plan
        .ensemble
        .targeted_timeout_us(g.plan.session_timeout_ms);
    let silent = session * 5 / 6 + g.duration_from_milliticks(0, 4_000);
    let silence = match g.stream.per_mille(750) {
        true => Action::ClientPause { clients },
        false => Action::ClientCut { clients },
    };
    let at = g.inject(silence, Some(silent));
    let trigger = g.after_first_step(at, note_pattern("session-expiring"), 1);
    let (min, lasts) = (
        g.duration_from_milliticks(500, 2_000),
        g.duration_from_milliticks(2_000, 5_000),
    );
    let slow = match g.stream.per_mille(700) || g.servers() < 2 {
        true => Action::SlowDisk {
            target: Target::All,
            extra_us: (min, min + 2 * g.tick_us()),
        },
        false => Action::OneWay {
            from: Target::All,
            to: Target::Sender,
        },
    };
    g.add_step(at, "slow", trigger, slow, Some(lasts));
}

/// Isolates a leader whose clock is slow. After the others elect a new leader, clients that have
/// seen newer state move to the old one.
pub(super) fn move_to_deposed_leader(g: &mut Generator<'_>) {
    if g.servers() < 3 || g.plan.clients == 0 {
        return;
    }
    let at = isolate_slow_leader(g, (150_000, 450_000), 200);
    let event = EventPattern::Send {
        message: "PING".into(),
        from: Some(Target::Deposed),
        to: None,
    };
    let nth = g.sample_nth(8);
    let trigger = g.after_first_step(at, event, nth);
    let action = move_action(Vec::new(), Some(Target::Sender));
    g.add_step(at, "news", trigger, action, None);
}

/// Resets a learner's link after the learner has loaded the leader's snapshot but before the
/// snapshot is durable. Then crashes and restarts the next learner that becomes up to date.
pub(super) fn cut_after_snapshot(g: &mut Generator<'_>) {
    if g.servers() < 2 {
        return;
    }
    let event = EventPattern::Disk {
        op: "append".into(),
        file: Some("snapshot.".into()),
        at: Some(Target::Learner),
    };
    let (at, trigger) = g.sample_trigger(event, 3);
    let reset = reset_action(Target::Sender, Target::All, false);
    g.inject_on(at, trigger, reset, None);
    let trigger = g.after_first_step(at, note_pattern("learner-up-to-date"), 1);
    let crash = crash_action(Target::Receiver, 0, Unsynced::Drawn);
    let down = g.short_duration();
    g.add_step(at, "down", trigger, crash, Some(down));
}

/// Crashes all followers as the leader sends a proposal, so that only the leader logs it. The
/// followers restart and elect the same leader. That leader crashes during synchronization,
/// possibly together with a follower that it has already synchronized. The remaining servers
/// continue without the proposal.
pub(super) fn unreplicated_tail(g: &mut Generator<'_>) {
    let voters = g.plan.ensemble.voters;
    if voters < 3 {
        return;
    }
    let (at, trigger) = g.sample_trigger(send_pattern("PROPOSAL"), 20);
    let followers = Target::Several((1..voters).map(Target::Follower).collect());
    let down = g.duration_from_milliticks(300, 4_000);
    let crash = crash_action(followers, 0, Unsynced::Lost);
    g.inject_on(at, trigger, crash, Some(down));
    let (message, target) = match g.stream.below(4) {
        0 => ("DIFF", Target::Sender),
        1 => ("NEWLEADER", Target::Sender),
        2 => ("ACKNEWLEADER", Target::Receiver),
        _ => {
            let both = vec![Target::Sender, Target::Receiver];
            ("ACKNEWLEADER", Target::Several(both))
        }
    };
    let trigger = g.after_first_step(at, send_pattern(message), 1);
    let after_effects = g.stream.below(2) as u32;
    let crash = crash_action(target, after_effects, Unsynced::Drawn);
    let down = g.duration_from_milliticks(3_000, 9_000);
    g.add_step(at, "amid", trigger, crash, Some(down));
}

/// Crashes a prospective leader after it has sent its epoch to only some learners. The next leader
/// may choose the same epoch, which those learners have already accepted. A learner also gets a
/// slow disk.
pub(super) fn partly_announced_epoch(g: &mut Generator<'_>) {
    if g.plan.ensemble.voters < 3 {
        return;
    }
    let at = g.start_time();
    let event = send_pattern("LEADERINFO");
    let trigger = on_event(event.clone(), 1, at, None);
    let after_effects = 1 + g.stream.below(2) as u32;
    let crash = crash_action(Target::Sender, after_effects, Unsynced::Drawn);
    let down = g.duration_from_milliticks(2_000, 8_000);
    g.inject_on(at, trigger, crash, Some(down));
    let nth = g.sample_nth(3);
    let trigger = g.after_first_step(at, event, nth);
    let (min, lasts) = (
        g.duration_from_milliticks(100, 500),
        g.duration_from_milliticks(1_000, 3_000),
    );
    let slow = Action::SlowDisk {
        target: Target::Receiver,
        extra_us: (min, min + g.tick_us()),
    };
    g.add_step(at, "slow", trigger, slow, Some(lasts));
}
