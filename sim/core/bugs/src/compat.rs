//! The released [`Bug`] enum and the methods that use it. Programs can match on that enum
//! exhaustively, so it lists only the bugs of release 0efd9edc. Scenarios and the command can
//! inject later bugs by name.

use crate::{Entry, InjectedBugs, table};
use std::fmt;

macro_rules! released_bugs {
    ($($bug:ident)+) => {
        /// A bug that can be injected.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        pub enum Bug {
            $(/// [`Bug::entry`] describes this bug.
            $bug,)+
        }

        impl Bug {
            /// All variants, in catalog order.
            pub const ALL: &[Bug] = &[$(Bug::$bug,)+];

            const fn to_engine(self) -> table::Bug {
                match self {
                    $(Bug::$bug => table::Bug::$bug,)+
                }
            }
        }
    };
}

released_bugs! {
    LogSyncTxnsAtUptodate AckNewLeaderBeforeFsync EpochBeforeHistory ApplySyncTxnsAsync
    ProposalAckBeforeNewLeaderAck DropUncommittedOnNewLeader SkipCommittedLogOnSyncApply VoteByTree
    SnapshotClaimsCommitted KeepTreeOnAbortedSnap SnapKeepsLogTail SnapshotOnLeadEntry
    TruncKeepsSnapshots DiffWithoutMembershipCheck KeepLogHandleOverTruncate NonatomicDiffAndForward
    ServeBeforeSyncCommitsApplied CommitsBeforeUptodateNotLogged VolatileAcceptedEpoch
    CurrentEpochOnUptodate CountMinusOneAckEpoch EpochFromLogAlone RefuseBootOfTailAboveEpoch
    BlankMayVote NoRolloverGuard LeaderSurvivesLogError CompareAllOfEstablishedVotes
    NoVoteEpochUpdate SkipCheckLeader ZeroWeightLeader ForwardOnlyAfterNewLeaderAck
    CommitWithoutPredecessor NoClosingFlagInPrep TouchRevivesClosing ClaimDiffUpFront
    CloseSessionRecomputes ReplayOverwritesParent CreateWithoutParentCversion AclTableBeforeNodes
    CheckAsTransaction LongRecordUnread ReattachKeepsOwner IgnoreOwner ReplyZxidIsLastProposed
    AcceptClientFromFuture AdoptFoundNode NoBackgroundDelete ResourceIgnoresFence NoRetryOnCleanup
    SortByString ExistsWatchOnPredecessor NoCleanupOnRetryFailure SortByFullName VoteById
    VoteIgnoresZxid NotifyOnce EpochNotRaised EpochProposedBeforeDurable EpochPromisedBeforeDurable
    LowerEpochAccepted PromisesBelowQuorum BlankPromiseCounts StaleLeaderGoesOn
    EstablishedBelowQuorum TruncTooShort DiffSkipsFirst SyncCommitsOutstanding UptodateBeforeQuorum
    SnapshotWithoutSessions TruncInMemoryAlone AckBeforeFsync LeaderCountsUnsynced CommitBelowQuorum
    AckOutlivesLink AppliesProposals LeaderIgnoresLostQuorum SyncUnproven ReplayStopsEarly
    PurgeTooMuch SnapshotBeforeLog InstallWithoutFsync MultiNotRolledBack SequenceFromChildren
    EphemeralOutlivesSession WatchAfterReply WatchLostOnMulti VersionNotChecked PzxidNotOnDelete
    AclNotChecked ContainerSweptEarly EventsNotCounted WatchesForgotten RelativeIsSeen TokenReused
    HoldsThroughDisconnection WatchFiredMeansHeld SessionsEndWithLeader ReadsOvertake
    FiredWatchIsThere MovesBeforeItsWrites OnlyAcksAreHeard ReaderAsksNeighbour WriterPassesReaders
    OnePermitMore PermitsCountedFirst LateTakerHasIt ElementsByName CounterSetBlindly
    CounterAddsAgain DoneWhenClaimed ClaimsNotLooked WokenGoesOn OneIsThrough ThoseInsideWait
    NotReadAgain ViewBeginsAnywhere RingByPlace KeysByRemainder RanksAsText EqualsByName
    LostBlockIsOwn BlocksOverlap SilenceIsConsent AbortsAlone InnerFreesOuter AskedMeansFree
    GateSeenFromAfar AnyNewsOpens TurnedInDoubt LeavesInWordsOnly NamesakeIsOwn OneValueBehind
    OldVersionIsOld TaskDoneAgain OneDependencyWillDo SchedulesFromNowOn PlansByMemory
    QueuedInWordsOnly ScheduleNotRead VersionsNotCompared AcknowledgedFirst ShardsByRemainder
    OrphansWait CheckpointApart BatchWrittenAgain CallsByMemory HealthNotRead ReleaseSkipped
    RowsWrittenBlindly DeletedRowsStay RowsBeforeAnswers BeginsWithTheNewest LocksTakenAsNamed
}

impl Bug {
    /// Returns the bug's entry in the catalog.
    pub const fn entry(self) -> &'static Entry {
        self.to_engine().entry()
    }

    /// Returns the scenario in which to search for this bug, or `None` if the general `swarm`
    /// scenario covers it.
    pub const fn home(self) -> Option<&'static str> {
        self.to_engine().home()
    }

    /// Returns the variant with this ID (ignoring case), alias or former alias, if there is one.
    pub fn by_name(name: &str) -> Option<Bug> {
        let named = table::Bug::by_name(name)?;
        Bug::ALL
            .iter()
            .copied()
            .find(|bug| bug.to_engine() == named)
    }
}

/// Formats the bug's ID.
impl fmt::Display for Bug {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.to_engine().fmt(f)
    }
}

impl InjectedBugs {
    /// Returns the set of `bugs`, or the empty set without the `injected-bugs` feature. Store the
    /// result in a constant and pass it to [`InjectedBugs::has_any`] to test for many bugs in one
    /// operation.
    pub const fn of(bugs: &[Bug]) -> InjectedBugs {
        let (mut set, mut at) = (InjectedBugs::NONE, 0);
        while at < bugs.len() {
            set = set.with(bugs[at].to_engine());
            at += 1;
        }
        set
    }

    /// Returns this set with `bug` added.
    #[cfg(feature = "injected-bugs")]
    #[must_use]
    pub const fn and(self, bug: Bug) -> InjectedBugs {
        self.with(bug.to_engine())
    }

    /// Whether `bug` is injected. If so, also records it in [`reached_bugs`](crate::reached_bugs).
    /// Use this in the code that implements the bug.
    pub fn has(self, bug: Bug) -> bool {
        self.reach(bug.to_engine())
    }

    /// Whether `bug` is injected, without recording it as reached.
    pub const fn holds(self, bug: Bug) -> bool {
        self.contains(bug.to_engine())
    }

    /// Iterates over the injected bugs that are variants of [`Bug`], in catalog order.
    pub fn iter(self) -> impl Iterator<Item = Bug> {
        Bug::ALL.iter().copied().filter(move |bug| self.holds(*bug))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn released_bugs_keep_their_discriminants_and_names() {
        for bug in Bug::ALL {
            assert_eq!(*bug as usize, bug.to_engine() as usize);
            assert_eq!(Bug::by_name(&bug.to_string()), Some(*bug));
            let injected: Vec<Bug> = InjectedBugs::of(&[*bug]).iter().collect();
            assert_eq!(injected == [*bug], cfg!(feature = "injected-bugs"));
        }
    }
}
