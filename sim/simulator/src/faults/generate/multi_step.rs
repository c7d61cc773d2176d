//! Generators for multi-step faults. Each step is harmless alone, but together they create a rare
//! state. Examples are a deposed leader that still receives requests, and a client that moves to
//! another server as it receives a watch notification.
//!
//! A *millitick* is a thousandth of ZooKeeper's `tickTime`. The label suffixes of the steps, such
//! as `later`, key random streams and must not change.

use super::{Generator, crash_action, random_client};
use crate::spec::{Action, EventPattern, Target, Trigger, Unsynced};
use zabsim_types::Time;

/// Returns a trigger that fires `delay_us` after this fault's first step.
fn after(g: &Generator<'_>, delay_us: u64) -> Trigger {
    Trigger::After {
        label: g.label.clone(),
        delay_us,
    }
}

/// Returns a target for the followers from position `from` to position `to`, inclusive. Positions
/// start at 1 and follow ID order.
fn followers(from: u8, to: u8) -> Target {
    Target::Several((from..=to).map(Target::Follower).collect())
}

/// Returns a trigger for the client's `nth` watch notification. Counting starts at the time `at`,
/// but not before the fault labeled `after` has fired.
fn on_notification(client: u32, nth: u32, at: u64, after: Option<String>) -> Trigger {
    Trigger::On {
        event: EventPattern::Notified {
            client: Some(client),
        },
        nth,
        not_before: Time(at),
        after,
    }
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
        nth += 1 + g.stream.below(3) as u32;
        let to = g.stream.per_mille(300).then_some(Target::Random(1));
        let clients = clients.clone();
        let on_notification = on_notification(clients[0], nth, at, None);
        g.add_step(
            at,
            suffix,
            on_notification,
            Action::ClientMove { clients, to },
            None,
        );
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
        let (clients, to) = (vec![one], Some(Target::Leader));
        let trigger = after(g, 0);
        g.add_step(
            at,
            "stay",
            trigger,
            Action::ClientMove { clients, to },
            None,
        );
    }

    let cut = Action::Partition {
        groups: vec![vec![Target::Leader], vec![Target::Rest]],
    };
    let (trigger, lasts) = (after(g, cut_after_us), g.beyond_sync_limit());
    g.add_step(at + cut_after_us, "cut", trigger, cut, Some(lasts));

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
    let trigger = after(g, delay_us);
    g.add_step(at + delay_us, "anew", trigger, force_election, lasts);

    let established = Trigger::On {
        event: EventPattern::Note {
            note: "established".into(),
            at: None,
        },
        nth: 1,
        not_before: Time(at + delay_us),
        after: Some(format!("{}-cut", g.label)),
    };
    let clients = others.clone();
    let to = Some(Target::Sender);
    let move_onward = Action::ClientMove { clients, to };
    g.add_step(at + delay_us, "go-on", established, move_onward, None);
    for client in others {
        let on_notification =
            on_notification(client, 1, at + delay_us, Some(format!("{}-go-on", g.label)));
        let (clients, to) = (vec![client], None);
        let back = Action::ClientMove { clients, to };
        g.add_step(
            at + delay_us,
            &format!("back-{client}"),
            on_notification,
            back,
            None,
        );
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
    let trigger = after(g, 0);
    let others = followers(fast_followers + 1, voters - 1);
    g.add_step(
        at,
        "later",
        trigger,
        slow(others, fsync_delay_us * 2),
        Some(lasts),
    );
    let mut delay_us = fsync_delay_us;
    for suffix in ["back", "back-again", "back-once-more"] {
        delay_us += g.duration_from_milliticks(300, 1_500);
        let reset = Action::Reset {
            between: Target::Leader,
            and: followers(1, fast_followers),
            half_open: false,
        };
        let trigger = after(g, delay_us);
        g.add_step(at + delay_us, suffix, trigger, reset, None);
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
    let reset = || Action::Reset {
        between: Target::Leader,
        and: Target::All,
        half_open: false,
    };
    let crash = || crash_action(followers(1, voters - 2), 0, Unsynced::Drawn);
    let at = g.inject(reset(), None);
    // Adds a step that fires `delay_us` after the first one.
    let then = |g: &mut Generator<'_>, suffix: &str, delay_us: u64, action, lasts| {
        let trigger = after(g, delay_us);
        g.add_step(at + delay_us, suffix, trigger, action, lasts);
    };
    let votes = Action::ElectionLoss {
        lost_per_mille: g.stream.below(100) as u32,
        repeated_per_mille: g.stream.range((500, 950)) as u32,
    };
    let lasts = g.duration_from_milliticks(8_000, 14_000);
    then(g, "votes", 0, votes, Some(lasts));

    // With equal histories the highest ID wins, so pick the last follower. A vote is final after
    // 200 ms, so pause the winner before then.
    let winner = Target::Follower(voters - 1);
    let pause_after_us = g.stream.range((10_000, 190_000));
    let pause_us = 600_000 + g.duration_from_milliticks(3_000, 5_000);
    let cut = Action::Partition {
        groups: vec![vec![winner.clone()], vec![Target::Rest]],
    };
    then(g, "cut", pause_after_us, cut, Some(pause_us - 1_000));
    let pause = Action::Pause { target: winner };
    then(g, "stops", pause_after_us, pause, Some(pause_us));

    let (delay_us, down) = (
        200_000 + g.duration_from_milliticks(500, 2_000),
        g.duration_from_milliticks(100, 500),
    );
    then(g, "others-anew", delay_us, crash(), Some(down));

    let delay_us = pause_after_us + pause_us + g.duration_from_milliticks(100, 1_000);
    then(g, "lost", delay_us, reset(), None);
    let down = g.duration_from_milliticks(2_000, 5_000);
    then(g, "others-gone", delay_us + 1_000, crash(), Some(down));
}
