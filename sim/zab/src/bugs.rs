//! The rules of ZAB that an injected bug can break. The code that keeps a rule asks here whether it holds; without an injected
//! bug all of them do.

use crate::{Bug, InjectedBugs, PeerId, Zxid};
use std::collections::BTreeMap;

zabsim_bugs::breakable_rules! {
    // Election
    /// Votes are ordered by history first, and by id last.
    orders_votes_by_history unless VoteById;
    /// Of two votes of one epoch, the one with the higher zxid is better.
    compares_zxids_of_votes unless VoteIgnoresZxid;
    /// A server of weight 0 is no candidate.
    leader_needs_weight unless ZeroWeightLeader;
    /// Notifications are sent again until an election is over.
    repeats_notifications unless NotifyOnce;
    /// Votes of an established ensemble are the same if leader and epoch are.
    established_votes_match_by_leader unless CompareAllOfEstablishedVotes;
    /// After synchronization a vote carries the new epoch.
    updates_epoch_of_vote unless NoVoteEpochUpdate;
    /// A server follows only a leader that says itself that it leads.
    waits_for_word_of_leader unless SkipCheckLeader;
    /// A server's history is its durable log, which its tree catches up with before an election.
    votes_by_log unless VoteByTree;
    /// A server with a blank disk does not vote.
    blank_disk_has_no_vote unless BlankMayVote;

    // Discovery
    /// A new epoch is above every accepted one.
    raises_epoch unless EpochNotRaised;
    /// LEADERINFO leaves when the leader has the epoch on disk.
    proposes_durable_epoch unless EpochProposedBeforeDurable;
    /// ACKEPOCH leaves when the learner has the epoch on disk.
    promises_durable_epoch unless EpochPromisedBeforeDurable;
    /// A promise is written to disk when it is made.
    stores_accepted_epoch unless VolatileAcceptedEpoch;
    /// A learner refuses an epoch below the one that it has promised.
    refuses_lower_epoch unless LowerEpochAccepted;
    /// A promise that was made to another leader of the same epoch does not count.
    counts_only_new_promises unless CountMinusOneAckEpoch;
    /// A learner with a blank disk counts towards no quorum.
    ignores_blank_learners unless BlankPromiseCounts;
    /// Discovery ends with the promises of a quorum.
    needs_quorum_of_promises unless PromisesBelowQuorum;
    /// A leader that is not established drops a learner with a longer history.
    drops_learner_ahead unless StaleLeaderGoesOn;

    // Synchronization, at the leader
    /// Only a server that serves takes a snapshot.
    snapshots_only_while_serving unless SnapshotOnLeadEntry;
    /// A DIFF begins only at a transaction that the leader has.
    looks_up_tail_of_learner unless DiffWithoutMembershipCheck;
    /// No commit comes between choosing a learner's history and forwarding to it.
    synchronizes_in_one_step unless NonatomicDiffAndForward;
    /// TRUNC names the last transaction that both have.
    truncates_to_common_history unless TruncTooShort;
    /// A DIFF begins right behind what the learner has.
    sends_whole_diff unless DiffSkipsFirst;
    /// Outstanding proposals go to a learner without a COMMIT.
    leaves_outstanding_uncommitted unless SyncCommitsOutstanding;
    /// A snapshot for a learner is named by what the tree has applied.
    names_snapshot_by_tree unless SnapshotClaimsCommitted;
    /// Proposals are forwarded as soon as a learner's history is chosen.
    forwards_from_cut_on unless ForwardOnlyAfterNewLeaderAck;
    /// A leader is established when a quorum has its history.
    needs_quorum_to_establish unless EstablishedBelowQuorum;
    /// Only an established leader sends UPTODATE.
    sends_uptodate_when_established unless UptodateBeforeQuorum;

    // Synchronization, at the learner
    /// The leader's history goes to the log at NEWLEADER.
    logs_history_at_newleader unless LogSyncTxnsAtUptodate;
    /// currentEpoch is written when the history that it vouches for is durable.
    writes_history_before_epoch unless EpochBeforeHistory;
    /// currentEpoch is durable before NEWLEADER is acknowledged.
    writes_epoch_at_newleader unless CurrentEpochOnUptodate;
    /// NEWLEADER is acknowledged when the history is durable.
    acks_newleader_when_durable unless AckNewLeaderBeforeFsync;
    /// NEWLEADER is acknowledged when the committed history is applied.
    acks_newleader_when_applied unless ApplySyncTxnsAsync;
    /// No proposal is acknowledged before NEWLEADER is.
    acks_newleader_first unless ProposalAckBeforeNewLeaderAck;
    /// Proposals from before NEWLEADER can be committed after it.
    keeps_proposals_at_newleader unless DropUncommittedOnNewLeader;
    /// What comes between NEWLEADER and UPTODATE is logged.
    logs_proposals_before_uptodate unless CommitsBeforeUptodateNotLogged;
    /// Replayed transactions enter the committed log in memory.
    remembers_replayed_commits unless SkipCommittedLogOnSyncApply;
    /// A learner names as its history what has arrived, not what a DIFF announced.
    claims_only_what_arrived unless ClaimDiffUpFront;
    /// A tree from a SNAP that was never installed is replaced from disk.
    reloads_after_aborted_snap unless KeepTreeOnAbortedSnap;
    /// A learner serves when the commits of its synchronization are applied.
    serves_when_caught_up unless ServeBeforeSyncCommitsApplied;

    // Broadcast
    /// A follower acknowledges what is durable.
    acks_only_durable unless AckBeforeFsync;
    /// A leader counts itself for what is durable in its own log.
    counts_own_log_when_durable unless LeaderCountsUnsynced;
    /// An acknowledgement counts as long as its link lasts.
    forgets_acks_with_link unless AckOutlivesLink;
    /// A commit takes a quorum.
    needs_quorum_to_commit unless CommitBelowQuorum;
    /// Learners are told of every commit, in order.
    announces_every_commit unless CommitWithoutPredecessor;
    /// A follower applies a proposal after its COMMIT.
    applies_only_commits unless AppliesProposals;
    /// An epoch ends before its counter runs over.
    ends_epoch_at_last_counter unless NoRolloverGuard;
    /// A quorum sync is answered after a round of pings.
    proves_quorum_sync unless SyncUnproven;
    /// A leader steps down when it no longer hears a quorum.
    steps_down_without_quorum unless LeaderIgnoresLostQuorum;
    /// The answer to a ping shows that a learner is there.
    hears_pongs unless OnlyAcksAreHeard;

    // Storage
    /// A server stops when its log fails.
    stops_on_log_error unless LeaderSurvivesLogError;
    /// A fuzzy snapshot counts when the log is durable as far as it reaches.
    syncs_log_before_snapshot unless SnapshotBeforeLog;
    /// A snapshot is durable before it is renamed into place.
    syncs_snapshot_before_rename unless InstallWithoutFsync;
    /// A SNAP makes all older files dead.
    snap_replaces_log unless SnapKeepsLogTail;
    /// TRUNC deletes the snapshots beyond its cut, and goes no lower than the oldest one.
    trunc_deletes_later_snapshots unless TruncKeepsSnapshots;
    /// TRUNC cuts the log on disk.
    trunc_cuts_file unless TruncInMemoryAlone;
    /// After TRUNC, appends go to the cut.
    reopens_log_after_trunc unless KeepLogHandleOverTruncate;
    /// Logs are purged up to the oldest snapshot that is kept.
    keeps_logs_of_oldest_snapshot unless PurgeTooMuch;
    /// A start replays the log to its end.
    replays_whole_log unless ReplayStopsEarly;
    /// A start takes the epochs from their files.
    reads_epochs_from_files unless EpochFromLogAlone;
    /// A server starts though its log's epoch is above currentEpoch.
    boots_with_tail_above_epoch unless RefuseBootOfTailAboveEpoch;
}

/// What a server believes only under an injected bug.
#[derive(Default)]
pub(crate) struct BugState {
    /// History that was announced, and may never have come.
    pub(crate) claimed: Zxid,
    /// Transactions up to here were never handed to the log.
    pub(crate) unlogged: Zxid,
    /// Acknowledgements of links that may be gone.
    pub(crate) acks: BTreeMap<PeerId, Zxid>,
}

/// The bugs that leave holes in a history, and do their harm only where nobody looks for them.
const LEAVING_GAPS: InjectedBugs = InjectedBugs::of(&[
    Bug::SkipCommittedLogOnSyncApply,
    Bug::VoteByTree,
    Bug::KeepTreeOnAbortedSnap,
    Bug::SnapshotOnLeadEntry,
    Bug::TruncKeepsSnapshots,
    Bug::DiffWithoutMembershipCheck,
    Bug::NonatomicDiffAndForward,
    Bug::CommitsBeforeUptodateNotLogged,
    Bug::EpochFromLogAlone,
    Bug::NoRolloverGuard,
    Bug::ForwardOnlyAfterNewLeaderAck,
    Bug::ClaimDiffUpFront,
    Bug::TruncTooShort,
    Bug::DiffSkipsFirst,
    Bug::TruncInMemoryAlone,
]);

/// Whether holes in a history are looked for. ZooKeeper knows no chain of predecessors: that is **BASE**.
pub(crate) fn rejects_gaps(bugs: InjectedBugs) -> bool {
    !bugs.has_any(LEAVING_GAPS)
}
