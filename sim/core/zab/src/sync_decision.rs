//! Chooses how a leader synchronizes a learner, as a pure function (`LearnerHandler.syncFollower`
//! and `queueCommittedProposals`). DIFF sends the missing transactions, TRUNC truncates the
//! learner's log, and SNAP sends a full snapshot.
//!
//! The inputs are the last zxid in the learner's durable log and the leader's in-memory committed
//! history. ⟨e,c⟩ is the zxid with epoch e and counter c. A zxid is *known* if it is in the
//! leader's history.
//!
//! | Learner's last zxid | Decision |
//! | --- | --- |
//! | equal to the leader's | empty DIFF |
//! | above the leader's, and not ⟨e,0⟩ | TRUNC to the leader's |
//! | in the in-memory range, and known or ⟨e,0⟩ | DIFF |
//! | in that range, but unknown | TRUNC then DIFF; SNAP if the TRUNC would cross an epoch |
//! | below that range | as above if the on-disk log reaches it, otherwise SNAP |
//! | anything else | SNAP |
//!
//! **Look up the zxid instead of comparing ranges** (ZOOKEEPER-1154). A server may return with
//! ⟨1,4⟩, which no other server has and which falls between the leader's ⟨1,3⟩ and ⟨2,1⟩. A range
//! check would send it the later transactions and let it keep ⟨1,4⟩.
//!
//! **⟨e,0⟩ is not a transaction.** Differs from ZooKeeper, whose servers may report it as their
//! last zxid. This crate always reports the end of the log. A peer that reports ⟨e,0⟩ has the whole
//! history before epoch e. A DIFF is then correct if ⟨e,0⟩ is in the leader's range. A TRUNC to or
//! from ⟨e,0⟩ is never correct.
//!
//! **A learner cannot truncate below its oldest snapshot** (ZOOKEEPER-4837). Differs from
//! ZooKeeper: the learner reports that snapshot's zxid as its *floor*, and receives a SNAP instead
//! of a TRUNC below the floor.
//!
//! **TRUNC then DIFF.** ZooKeeper sends SNAP if the leader's next transaction has a different epoch
//! from the learner's last. Zxids have no gaps within an epoch, so that rule covers every unknown
//! zxid in the range, and TRUNC then DIFF would never happen.
//!
//! However, TRUNC then DIFF is safe whenever the learner has the transaction to truncate to. If the
//! learner's last zxid is in epoch k, then k was established. The leader's history therefore
//! contains k's initial history, and agrees with the learner's history up to their last common
//! transaction in k. So this module allows a TRUNC that *stays within* epoch k, and uses SNAP
//! otherwise.

use crate::Zxid;

/// The part of the leader's committed history that is in memory.
pub(crate) struct Committed<'a> {
    /// The zxid that precedes the first transaction in memory.
    pub(crate) base: Zxid,
    /// The last committed zxid.
    pub(crate) last: Zxid,
    /// Returns the highest committed zxid at or below its argument, which must be at least `base`.
    pub(crate) floor_of: &'a dyn Fn(Zxid) -> Zxid,
}

/// How to synchronize a learner.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum Decision {
    /// The learner already has the committed history.
    EmptyDiff,
    /// Send the transactions after the learner's last.
    Diff,
    /// Truncate the learner's log to `to`.
    Trunc { to: Zxid },
    /// Truncate the learner's log to `to`, then send the transactions after it.
    TruncDiff { to: Zxid },
    /// The in-memory log does not reach back far enough. Read the on-disk log and decide again.
    ReadDisk,
    /// Send a full snapshot.
    Snap(SnapReason),
}

/// Why a learner needs a snapshot. Each reason has a coverage mark.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(crate) enum SnapReason {
    /// The learner's last zxid precedes the available log.
    TooOld,
    /// The truncation point is below the learner's oldest snapshot.
    BelowFloor,
    /// The truncation would cross an epoch boundary.
    CrossesEpoch,
    /// The learner reported an ⟨e,0⟩ above the leader's history.
    NewEpochAhead,
}

impl SnapReason {
    /// Returns the name of this reason's coverage mark.
    pub(crate) const fn mark(self) -> &'static str {
        match self {
            SnapReason::TooOld => "snap-too-old",
            SnapReason::BelowFloor => "snap-below-floor",
            SnapReason::CrossesEpoch => "snap-crosses-epoch",
            SnapReason::NewEpochAhead => "snap-new-epoch-zxid",
        }
    }
}

/// Chooses the synchronization for a learner whose log ends at `last` and cannot be truncated below
/// `floor`. `may_read_disk` allows a DIFF from the on-disk log.
pub(crate) fn decide(
    last: Zxid,
    floor: Zxid,
    committed: &Committed<'_>,
    may_read_disk: bool,
) -> Decision {
    if last == committed.last {
        Decision::EmptyDiff
    } else if last > committed.last {
        if is_new_epoch(last) {
            return Decision::Snap(SnapReason::NewEpochAhead);
        }
        trunc_or_snap(
            committed.last,
            floor,
            Decision::Trunc { to: committed.last },
        )
    } else if last >= committed.base {
        let common = (committed.floor_of)(last);
        assert!(committed.base <= common);
        decide_within(last, floor, common)
    } else if may_read_disk {
        Decision::ReadDisk
    } else {
        Decision::Snap(SnapReason::TooOld)
    }
}

/// Decides for a learner whose `last` is within the available log, in memory or on disk. `common`
/// is the leader's highest zxid at or below `last`.
pub(crate) fn decide_within(last: Zxid, floor: Zxid, common: Zxid) -> Decision {
    assert!(common <= last);
    if common == last || is_new_epoch(last) {
        Decision::Diff
    } else if common.epoch() != last.epoch() {
        Decision::Snap(SnapReason::CrossesEpoch)
    } else {
        trunc_or_snap(common, floor, Decision::TruncDiff { to: common })
    }
}

/// Whether `zxid` is an ⟨e,0⟩, which denotes the start of an epoch and not a transaction.
fn is_new_epoch(zxid: Zxid) -> bool {
    zxid.counter() == 0 && zxid != Zxid::ZERO
}

/// Returns `decision` if the learner can truncate to `to`, or SNAP if `to` is below its `floor`.
fn trunc_or_snap(to: Zxid, floor: Zxid, decision: Decision) -> Decision {
    if to >= floor {
        decision
    } else {
        Decision::Snap(SnapReason::BelowFloor)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::Epoch;

    /// Returns the zxid ⟨`epoch`,`counter`⟩.
    fn z(epoch: u32, counter: u32) -> Zxid {
        Zxid::new(Epoch(epoch), counter)
    }

    /// Decides for a leader with base ⟨1,2⟩ and with ⟨1,3⟩ to ⟨1,5⟩, ⟨3,1⟩ and ⟨3,2⟩ in memory.
    fn decision_for(last: Zxid, floor: Zxid) -> Decision {
        let own = [z(1, 2), z(1, 3), z(1, 4), z(1, 5), z(3, 1), z(3, 2)];
        let floor_of = |zxid: Zxid| {
            *own.iter()
                .rfind(|own| **own <= zxid)
                .expect("the zxid is not below the base")
        };
        let committed = Committed {
            base: own[0],
            last: own[5],
            floor_of: &floor_of,
        };
        decide(last, floor, &committed, true)
    }

    #[test]
    fn an_up_to_date_learner_gets_an_empty_diff() {
        assert_eq!(decision_for(z(3, 2), Zxid::ZERO), Decision::EmptyDiff);
    }

    #[test]
    fn known_zxid_at_or_after_the_base_gets_a_diff() {
        assert_eq!(decision_for(z(3, 1), Zxid::ZERO), Decision::Diff);
        assert_eq!(decision_for(z(1, 2), Zxid::ZERO), Decision::Diff);
    }

    #[test]
    fn tail_beyond_the_leader_is_truncated() {
        assert_eq!(
            decision_for(z(3, 4), Zxid::ZERO),
            Decision::Trunc { to: z(3, 2) }
        );
        assert_eq!(
            decision_for(z(4, 1), z(3, 2)),
            Decision::Trunc { to: z(3, 2) }
        );
    }

    #[test]
    fn unknown_zxid_in_range_gets_trunc_and_diff() {
        let decision = Decision::TruncDiff { to: z(1, 5) };
        assert_eq!(decision_for(z(1, 9), Zxid::ZERO), decision);
    }

    #[test]
    fn trunc_never_crosses_an_epoch() {
        let decision = Decision::Snap(SnapReason::CrossesEpoch);
        assert_eq!(decision_for(z(2, 1), Zxid::ZERO), decision);
    }

    #[test]
    fn trunc_below_the_oldest_snapshot_becomes_snap() {
        let decision = Decision::Snap(SnapReason::BelowFloor);
        assert_eq!(decision_for(z(1, 9), z(1, 6)), decision);
        assert_eq!(decision_for(z(3, 4), z(3, 3)), decision);
    }

    #[test]
    fn zxid_with_counter_zero_is_not_a_transaction() {
        assert_eq!(decision_for(z(2, 0), Zxid::ZERO), Decision::Diff);
        assert_eq!(decision_for(z(3, 0), Zxid::ZERO), Decision::Diff);
        let decision = Decision::Snap(SnapReason::NewEpochAhead);
        assert_eq!(decision_for(z(4, 0), Zxid::ZERO), decision);
    }

    #[test]
    fn zxid_below_the_base_needs_the_on_disk_log() {
        assert_eq!(decision_for(z(1, 1), Zxid::ZERO), Decision::ReadDisk);
        assert_eq!(decision_for(Zxid::ZERO, Zxid::ZERO), Decision::ReadDisk);
    }
}
