//! Generators for multi-step faults. Each step is harmless alone, but together they create a rare
//! state. Examples are a deposed leader that still receives requests, and a client that moves to
//! another server as it receives a watch notification.
//!
//! A *millitick* is a thousandth of ZooKeeper's `tickTime`. The label suffixes of the steps, such
//! as `later`, key random streams and must not change.

use super::generator::{
    Generator, crash_action, isolation, move_action, note_pattern, on_event, random_client,
    reset_action,
};
use crate::spec::{Action, EventPattern, Target, Unsynced};

/// Returns a target for the followers from position `from` to position `to`, inclusive. Positions
/// start at 1 and follow ID order.
fn followers(from: u8, to: u8) -> Target {
    Target::Several((from..=to).map(Target::Follower).collect())
}

/// Returns a pattern that matches the watch notifications of `client`.
fn notified(client: u32) -> EventPattern {
    let client = Some(client);
    EventPattern::Notified { client }
}

/// Moves a client to another server just as it receives a watch notification. The client has not
/// sent its next request yet, and further notifications may be in flight.
pub(super) fn move_on_notification(g: &mut Generator<'_>) {
    let Some(clients) = random_client(g) else {
        return;
    };
    let at = g.start_time();
    let mut nth = 0;
    for suffix in ["first", "second", "third", "fourth"] {
        nth += g.sample_nth(3);
        let to = g.stream.per_mille(300).then_some(Target::Random(1));
        let trigger = on_event(notified(clients[0]), nth, at, None);
        g.add_step(at, suffix, trigger, move_action(clients.clone(), to), None);
    }
}

/// Isolates the leader, alone or with one client. The other servers restart or have their clocks
/// jump, so they elect a new leader long before the old one steps down. The remaining clients are
/// cut off during that election, and then move to the new leader while the old one still serves.
/// Each of these clients moves again at its first watch notification, possibly to the old leader.
pub(super) fn deposed_leader(g: &mut Generator<'_>) {
    let learners = g.plan.ensemble.voters.saturating_sub(1);
    let clients = g.plan.clients;
    if learners < 2 || clients < 2 {
        return;
    }
    let one = 1 + g.stream.below(u64::from(clients)) as u32;
    let stays = g.stream.per_mille(500);
    let others: Vec<u32> = (1..=clients)
        .filter(|client| !stays || *client != one)
        .collect();
    let cut_after_us = g.duration_from_milliticks(200, 1_000);
    let lasts = cut_after_us + 300_000 + g.duration_from_milliticks(500, 2_500);
    let clients = others.clone();
    let at = g.inject(Action::ClientCut { clients }, Some(lasts));
    if stays {
        let stay = move_action(vec![one], Some(Target::Leader));
        g.add_delayed_step(at, "stay", 0, stay, None);
    }

    let (cut, lasts) = (isolation(Target::Leader), g.beyond_sync_limit());
    g.add_delayed_step(at, "cut", cut_after_us, cut, Some(lasts));

    let delay_us = cut_after_us + g.duration_from_milliticks(20, 200);
    let limit = u64::from(g.plan.ensemble.sync_limit) * 1_000;
    let target = followers(1, learners);
    let (force_election, lasts) = match g.stream.per_mille(700) {
        true => {
            let by_us = g.duration_from_milliticks(limit, limit + 1_000);
            (Action::ClockJump { target, by_us }, None)
        }
        false => {
            let down = g.duration_from_milliticks(50, 500);
            (crash_action(target, 0, Unsynced::Drawn), Some(down))
        }
    };
    g.add_delayed_step(at, "anew", delay_us, force_election, lasts);

    let at = at + delay_us;
    let after_cut = Some(format!("{}-cut", g.label));
    let established = on_event(note_pattern("established"), 1, at, after_cut);
    let move_onward = move_action(others.clone(), Some(Target::Sender));
    g.add_step(at, "go-on", established, move_onward, None);
    for client in others {
        let trigger = on_event(notified(client), 1, at, Some(format!("{}-go-on", g.label)));
        let back = move_action(vec![client], None);
        g.add_step(at, &format!("back-{client}"), trigger, back, None);
    }
}

/// Slows the leader's disk, and some followers' disks even more, so that only the fast followers
/// have logged the latest proposals. The fast followers' links are then reset repeatedly, so that
/// the transactions they acknowledged are truncated and sent again.
pub(super) fn truncate_acknowledged(g: &mut Generator<'_>) {
    let voters = g.plan.ensemble.voters;
    if voters < 3 {
        return;
    }
    let fast_followers = voters / 2;
    let at = g.start_time();
    let fsync_delay_us = g.duration_from_milliticks(300, 1_000);
    let lasts = g.duration_from_milliticks(4_000, 8_000);
    let slow = |target, min: u64| Action::SlowDisk {
        target,
        extra_us: (min, min * 3 / 2),
    };
    g.inject_at(at, slow(Target::Leader, fsync_delay_us), Some(lasts));
    let others = slow(
        followers(fast_followers + 1, voters - 1),
        fsync_delay_us * 2,
    );
    g.add_delayed_step(at, "later", 0, others, Some(lasts));
    let mut delay_us = fsync_delay_us;
    for suffix in ["back", "back-again", "back-once-more"] {
        delay_us += g.duration_from_milliticks(300, 1_500);
        let reset = reset_action(Target::Leader, followers(1, fast_followers), false);
        g.add_delayed_step(at, suffix, delay_us, reset, None);
    }
}

/// Pauses a voter after it wins an election but before it learns the result. The others elect
/// another leader. The paused voter then resumes and tries to lead with a stale history. Finally,
/// the other leader loses its followers and starts an election while old election messages are
/// still arriving.
pub(super) fn pause_election_winner(g: &mut Generator<'_>) {
    let voters = g.plan.ensemble.voters;
    if voters < 3 {
        return;
    }
    let reset = || reset_action(Target::Leader, Target::All, false);
    let crash = || crash_action(followers(1, voters - 2), 0, Unsynced::Drawn);
    let at = g.inject(reset(), None);
    let votes = Action::ElectionLoss {
        lost_per_mille: g.stream.below(100) as u32,
        repeated_per_mille: g.stream.range((500, 950)) as u32,
    };
    let lasts = g.duration_from_milliticks(8_000, 14_000);
    g.add_delayed_step(at, "votes", 0, votes, Some(lasts));

    // With equal histories the highest ID wins, so pick the last follower. A vote is final after
    // 200 ms, so pause the winner before then.
    let winner = Target::Follower(voters - 1);
    let pause_after_us = g.stream.range((10_000, 190_000));
    let pause_us = 600_000 + g.duration_from_milliticks(3_000, 5_000);
    let cut = isolation(winner.clone());
    g.add_delayed_step(at, "cut", pause_after_us, cut, Some(pause_us - 1_000));
    let pause = Action::Pause { target: winner };
    g.add_delayed_step(at, "stops", pause_after_us, pause, Some(pause_us));

    let (delay_us, down) = (
        200_000 + g.duration_from_milliticks(500, 2_000),
        g.duration_from_milliticks(100, 500),
    );
    g.add_delayed_step(at, "others-anew", delay_us, crash(), Some(down));

    let delay_us = pause_after_us + pause_us + g.duration_from_milliticks(100, 1_000);
    g.add_delayed_step(at, "lost", delay_us, reset(), None);
    let down = g.duration_from_milliticks(2_000, 5_000);
    g.add_delayed_step(at, "others-gone", delay_us + 1_000, crash(), Some(down));
}

/// Slows the leader's clock by a rate from the range `ppm`, and isolates it for `percent` of a time
/// that exceeds `syncLimit`. Returns the time of the first step, in microseconds.
pub(super) fn isolate_slow_leader(g: &mut Generator<'_>, ppm: (u64, u64), percent: u64) -> u64 {
    let drift = Action::ClockDrift {
        target: Target::Leader,
        ppm: -(g.stream.range(ppm) as i32),
    };
    let cut = g.beyond_sync_limit() * percent / 100;
    let at = g.inject(drift, Some(cut + g.tick_us()));
    let delay_us = g.duration_from_milliticks(50, 500);
    g.add_delayed_step(at, "cut", delay_us, isolation(Target::Leader), Some(cut));
    at
}
