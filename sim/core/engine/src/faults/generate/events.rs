//! Generators for event-triggered faults. They fire between the steps of an election, a
//! synchronization or a commit. A random time rarely falls in those windows, yet most real
//! ZooKeeper bugs occur there.
//!
//! For an event that is not a message, `Target::Sender` is the server where the event occurred. A
//! *millitick* is a thousandth of ZooKeeper's `tickTime`.

use super::generator::{
    Generator, crash_action, disk_pattern, isolation, note_pattern, on_event, reset_action,
    send_pattern,
};
use crate::spec::{Action, EventPattern, Target, Trigger, Unsynced};

/// The messages of the discovery and synchronization phases. `NEWLEADER` is listed twice so that it
/// is picked twice as often.
const SYNC_MESSAGES: [&str; 11] = [
    "FOLLOWERINFO",
    "LEADERINFO",
    "ACKEPOCH",
    "DIFF",
    "TRUNC",
    "SNAP",
    "SNAPCHUNK",
    "NEWLEADER",
    "NEWLEADER",
    "ACKNEWLEADER",
    "UPTODATE",
];

/// The messages of the broadcast phase.
const BROADCAST_MESSAGES: [&str; 5] = ["PROPOSAL", "ACK", "COMMIT", "REQUEST", "PING"];

/// Disk operations that a server must complete before it may report data as durable, as (operation,
/// file prefix, maximum number of occurrences before the fault fires).
const DISK_STEPS: [(&str, &str, u64); 9] = [
    ("append", "log.", 60),
    ("sync", "log.", 60),
    ("replace", "acceptedEpoch", 2),
    ("replace", "currentEpoch", 3),
    ("truncate", "log.", 1),
    ("append", "snapshot.", 4),
    ("sync", "snapshot.", 1),
    ("rename", "snapshot.", 2),
    ("delete", "log.", 1),
];

/// Notes (named server events) that mark a state transition, each with the maximum number of
/// occurrences before the fault fires.
const TRANSITION_NOTES: [(&str, u64); 8] = [
    ("established", 1),
    ("learner-up-to-date", 3),
    ("sync-chosen", 3),
    ("accepted-epoch", 4),
    ("snapshot-installed", 1),
    ("truncated", 1),
    ("recovered", 2),
    ("committed", 80),
];

/// Samples a message type. Also returns the maximum number of occurrences before the fault fires.
fn sample_message(g: &mut Generator<'_>) -> (String, u64) {
    if g.stream.per_mille(700) {
        ((*g.stream.pick(&SYNC_MESSAGES)).into(), 4)
    } else {
        ((*g.stream.pick(&BROADCAST_MESSAGES)).into(), 200)
    }
}

fn receive_pattern(message: &str) -> EventPattern {
    EventPattern::Receive {
        message: message.into(),
        from: None,
        to: None,
    }
}

/// Crashes a server at a protocol event, or a few effects (such as sends and disk writes) later.
/// The target is the server where the event occurred. Only that server is in the middle of a step,
/// so only it can crash between two effects.
pub(super) fn crash_at_effect(g: &mut Generator<'_>) {
    let (event, max, target) = match g.stream.below(4) {
        0 => {
            let (message, max) = sample_message(g);
            (send_pattern(&message), max, Target::Sender)
        }
        1 => {
            let (message, max) = sample_message(g);
            (receive_pattern(&message), max, Target::Receiver)
        }
        2 => {
            let &(op, file, max) = g.stream.pick(&DISK_STEPS);
            (disk_pattern(op, file), max, Target::Sender)
        }
        _ => {
            let &(note, max) = g.stream.pick(&TRANSITION_NOTES);
            (note_pattern(note), max, Target::Sender)
        }
    };
    let after_effects = g.stream.below(6) as u32;
    let any = [
        Unsynced::Drawn,
        Unsynced::Drawn,
        Unsynced::Lost,
        Unsynced::Kept,
        Unsynced::Torn,
    ];
    let unsynced = *g.stream.pick(&any);
    let down = g.duration_from_milliticks(300, 5_000);
    let (at, trigger) = g.sample_trigger(event, max);
    let crash = crash_action(target, after_effects, unsynced);
    g.inject_on(at, trigger, crash, Some(down));
}

/// The notes emitted during a reconfiguration. A repeated entry is picked more often.
const RECONFIG_NOTES: [&str; 5] = [
    "configuration-pending",
    "configuration-pending",
    "configuration-active",
    "leader-retired",
    "blank-ready",
];

/// Crashes or isolates a server during a reconfiguration: before a second server logs the change,
/// while only one of the old and new quorums has acknowledged it, or while the new members take
/// over.
pub(super) fn fault_in_reconfig(g: &mut Generator<'_>) {
    if g.plan.ensemble.joiners == 0 {
        return;
    }
    let note = *g.stream.pick(&RECONFIG_NOTES);
    let (at, trigger) = g.sample_trigger(note_pattern(note), 4);
    let target = match g.stream.per_mille(500) {
        true => Target::Sender,
        false => Target::Leader,
    };
    let (after_effects, lasts) = (g.stream.below(4) as u32, g.any_duration());
    let action = match g.stream.below(3) {
        0 | 1 => crash_action(target, after_effects, Unsynced::Drawn),
        _ => isolation(target),
    };
    g.inject_on(at, trigger, action, Some(lasts));
}

/// Breaks the link between leader and learner during synchronization, for example between TRUNC and
/// NEWLEADER, between snapshot chunks, or before an acknowledgment arrives.
pub(super) fn cut_in_sync(g: &mut Generator<'_>) {
    if g.servers() < 2 {
        return;
    }
    let message = *g.stream.pick(&SYNC_MESSAGES);
    let (at, trigger) = g.sample_trigger(send_pattern(message), 4);
    let (sender, receiver) = (Target::Sender, Target::Receiver);
    let lasts = g.any_duration();
    let action = match g.stream.below(5) {
        0 => reset_action(sender, receiver, g.stream.per_mille(300)),
        1 => Action::OneWay {
            from: sender,
            to: receiver,
        },
        2 => Action::OneWay {
            from: receiver,
            to: sender,
        },
        3 => Action::Stall {
            between: sender,
            and: receiver,
        },
        _ => Action::Partition {
            groups: vec![vec![sender], vec![receiver]],
        },
    };
    let lasts = action.lasts().then_some(lasts);
    g.inject_on(at, trigger, action, lasts);
}

/// The coverage marks (named code paths) of the rare synchronization modes, each of which has its
/// own race windows. A repeated entry is picked more often.
const RARE_SYNCS: [&str; 5] = [
    "sync-trunc",
    "sync-trunc-diff",
    "sync-trunc-diff",
    "sync-diff-from-disk",
    "snap-too-old",
];

/// Breaks the link a few messages into a rare synchronization mode, then restarts a learner so that
/// it recovers from the partial state.
pub(super) fn cut_in_rare_sync(g: &mut Generator<'_>) {
    if g.servers() < 2 {
        return;
    }
    let at = g.start_time();
    let chosen = note_pattern(g.stream.pick::<&str>(&RARE_SYNCS));
    g.inject_on(at, on_event(chosen, 1, at, None), Action::Mark, None);
    let (message, max) = *g
        .stream
        .pick(&[("PROPOSAL", 6), ("NEWLEADER", 1), ("UPTODATE", 1)]);
    let nth = g.sample_nth(max);
    let during_sync = g.after_first_step(at, send_pattern(message), nth);
    let reset = reset_action(Target::Sender, Target::Receiver, g.stream.per_mille(200));
    g.add_step(at, "cut", during_sync, reset, None);
    let delay_us = g.duration_from_milliticks(100, 5_000);
    let again = Trigger::After {
        label: format!("{}-cut", g.label),
        delay_us,
    };
    let crash = crash_action(Target::AnyFollower, 0, Unsynced::Drawn);
    let down = g.short_duration();
    g.add_step(at + delay_us, "again", again, crash, Some(down));
}

/// Pauses one side during synchronization, until shortly before or after the other side times out.
pub(super) fn pause_in_sync(g: &mut Generator<'_>) {
    if g.servers() < 2 {
        return;
    }
    let message = *g.stream.pick(&SYNC_MESSAGES);
    let (at, trigger) = g.sample_trigger(receive_pattern(message), 4);
    let target = if g.stream.per_mille(700) {
        Target::Receiver
    } else {
        Target::Sender
    };
    let lasts = g.any_duration();
    g.inject_on(at, trigger, Action::Pause { target }, Some(lasts));
}

/// Fails, fills or slows a disk at one of the operations in `DISK_STEPS`.
pub(super) fn disk_error_in_sync(g: &mut Generator<'_>) {
    let &(op, file, max) = g.stream.pick(&DISK_STEPS);
    let (at, trigger) = g.sample_trigger(disk_pattern(op, file), max);
    let target = Target::Sender;
    let lasts = g.any_duration();
    let slow = g.duration_from_milliticks(20, 800);
    let (action, lasts) = match g.stream.below(3) {
        0 if g.stream.per_mille(500) => (Action::DiskErrorOnce { target }, None),
        0 => (Action::FsyncError { target }, None),
        1 => (Action::DiskFull { target }, Some(lasts)),
        _ => (
            Action::SlowDisk {
                target,
                extra_us: (slow / 2, slow),
            },
            Some(lasts),
        ),
    };
    g.inject_on(at, trigger, action, lasts);
}
