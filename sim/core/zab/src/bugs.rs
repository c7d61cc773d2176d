//! The rules of ZAB that an injected bug can break. An *injected bug* is a deliberate defect that a
//! run can enable, in order to test that the checks detect it.
//!
//! The code that implements a rule first checks here whether the rule is enabled. Without injected
//! bugs, all rules are enabled. Each entry has the form `rule unless Bug`, and names the bug that
//! disables the rule.
//!
//! Upper-case words such as NEWLEADER are the packet types of [`Message`](crate::Message). A
//! *learner* is a follower or an observer, and a *blank* disk is one that is new or was wiped.

use crate::{InjectedBugs, PeerId, Zxid};
use std::hash::{Hash, Hasher};
use zabsim_bugs::Bug;
use zabsim_collections::SortedMap;

zabsim_bugs::breakable_rules! {
    // Election
    /// Votes are ranked by history first and by server ID last.
    orders_votes_by_history unless VoteById;
    /// Within one epoch, the vote with the higher zxid wins.
    compares_zxids_of_votes unless VoteIgnoresZxid;
    /// A server with weight 0 cannot be elected.
    leader_needs_weight unless ZeroWeightLeader;
    /// Notifications are resent until the election ends.
    resends_notifications unless NotifyOnce;
    /// Votes from an established ensemble match if their leader and epoch match.
    established_votes_match_by_leader unless CompareAllOfEstablishedVotes;
    /// After synchronization a vote carries the new epoch.
    updates_epoch_of_vote unless NoVoteEpochUpdate;
    /// A server joins a leader only after the leader itself reports that it is leading.
    requires_leader_confirmation unless SkipCheckLeader;
    /// A server votes with its durable log, and applies that whole log before an election.
    votes_by_log unless VoteByTree;
    /// A server with a blank disk does not vote.
    blank_disk_has_no_vote unless BlankMayVote;
    /// The finalize wait does not depend on the voters outside the quorum.
    elects_without_missing_voters unless ElectionAwaitsAll;

    // Discovery
    /// A new epoch is higher than every accepted epoch.
    raises_epoch unless EpochNotRaised;
    /// The leader sends LEADERINFO only after the epoch is durable.
    proposes_durable_epoch unless EpochProposedBeforeDurable;
    /// A learner sends ACKEPOCH only after the epoch is durable.
    promises_durable_epoch unless EpochPromisedBeforeDurable;
    /// acceptedEpoch is written to disk whenever it changes.
    stores_accepted_epoch unless VolatileAcceptedEpoch;
    /// A learner rejects an epoch lower than its acceptedEpoch.
    refuses_lower_epoch unless LowerEpochAccepted;
    /// An ACKEPOCH for an epoch that the learner had already accepted does not count.
    counts_only_new_promises unless CountMinusOneAckEpoch;
    /// A learner with a blank disk counts toward no quorum.
    ignores_blank_learners unless BlankPromiseCounts;
    /// Discovery ends only after a quorum has sent ACKEPOCH.
    needs_quorum_of_promises unless PromisesBelowQuorum;
    /// A leader that is not yet established drops a learner whose history is ahead of its own.
    drops_learner_ahead unless StaleLeaderGoesOn;
    /// A learner's new link replaces its old one.
    replaces_old_link unless OldLinkKept;

    // Synchronization, on the leader
    /// A server takes snapshots only while it is serving.
    snapshots_only_while_serving unless SnapshotOnLeadEntry;
    /// A DIFF starts only from a transaction that the leader has.
    looks_up_tail_of_learner unless DiffWithoutMembershipCheck;
    /// Choosing a learner's history and starting to forward proposals to it are one atomic step.
    synchronizes_in_one_step unless NonatomicDiffAndForward;
    /// TRUNC names the last transaction that the leader and the learner share.
    truncates_to_common_history unless TruncTooShort;
    /// A DIFF starts immediately after the learner's last transaction.
    sends_whole_diff unless DiffSkipsFirst;
    /// Outstanding proposals are sent to a learner without a COMMIT.
    leaves_outstanding_uncommitted unless SyncCommitsOutstanding;
    /// A snapshot for a learner is labeled with the last applied zxid.
    names_snapshot_by_tree unless SnapshotClaimsCommitted;
    /// Proposals are forwarded as soon as a learner's history is chosen.
    forwards_from_sync_point unless ForwardOnlyAfterNewLeaderAck;
    /// A leader becomes established only after a quorum has its history.
    needs_quorum_to_establish unless EstablishedBelowQuorum;
    /// Only an established leader sends UPTODATE.
    sends_uptodate_when_established unless UptodateBeforeQuorum;

    // Synchronization, on the learner
    /// The leader's history is logged at NEWLEADER.
    logs_history_at_newleader unless LogSyncTxnsAtUptodate;
    /// currentEpoch is written only after that epoch's initial history is durable.
    writes_history_before_epoch unless EpochBeforeHistory;
    /// currentEpoch is durable before NEWLEADER is acknowledged.
    writes_epoch_at_newleader unless CurrentEpochOnUptodate;
    /// NEWLEADER is acknowledged only after the history is durable.
    acks_newleader_when_durable unless AckNewLeaderBeforeFsync;
    /// NEWLEADER is acknowledged only after the committed history is applied.
    acks_newleader_when_applied unless ApplySyncTxnsAsync;
    /// No proposal is acknowledged before NEWLEADER is.
    acks_newleader_first unless ProposalAckBeforeNewLeaderAck;
    /// Proposals received before NEWLEADER can be committed after it.
    keeps_proposals_at_newleader unless DropUncommittedOnNewLeader;
    /// Proposals received between NEWLEADER and UPTODATE are logged.
    logs_proposals_before_uptodate unless CommitsBeforeUptodateNotLogged;
    /// Replayed transactions are added to the in-memory committed log.
    remembers_replayed_commits unless SkipCommittedLogOnSyncApply;
    /// A learner reports the history that it has received, not the history that a DIFF announced.
    claims_only_what_arrived unless ClaimDiffUpFront;
    /// State restored from a SNAP that never reached the disk is discarded and reloaded.
    reloads_after_aborted_snap unless KeepTreeOnAbortedSnap;
    /// A learner serves only after applying the commits received during synchronization.
    serves_when_caught_up unless ServeBeforeSyncCommitsApplied;

    // Broadcast
    /// A follower acknowledges only durable transactions.
    acks_only_durable unless AckBeforeFsync;
    /// A leader counts itself only for transactions that are durable in its own log.
    counts_own_log_when_durable unless LeaderCountsUnsynced;
    /// A learner's acknowledgments are discarded when its link closes.
    forgets_acks_with_link unless AckOutlivesLink;
    /// A commit requires a quorum.
    needs_quorum_to_commit unless CommitBelowQuorum;
    /// Learners receive every commit, in order.
    announces_every_commit unless CommitWithoutPredecessor;
    /// A follower applies a proposal only after its COMMIT.
    applies_only_commits unless AppliesProposals;
    /// An epoch ends before its counter overflows.
    ends_epoch_at_last_counter unless NoRolloverGuard;
    /// A quorum sync completes only after a quorum has answered a new ping.
    proves_quorum_sync unless SyncUnproven;
    /// A leader steps down when it loses contact with a quorum.
    steps_down_without_quorum unless LeaderIgnoresLostQuorum;
    /// A ping response counts as a sign that the learner is alive.
    counts_pongs_as_activity unless OnlyAcksAreHeard;
    /// A serving learner gives up on a silent leader after `syncLimit`.
    serves_with_sync_limit unless InitLimitKept;
    /// A commit does not wait for the followers outside the quorum.
    commits_without_slow_followers unless CommitAwaitsAll;

    // Storage
    /// A server stops when a log write fails.
    stops_on_log_error unless LeaderSurvivesLogError;
    /// A fuzzy snapshot becomes valid only after every transaction that it may reflect is durable
    /// in the log.
    syncs_log_before_snapshot unless SnapshotBeforeLog;
    /// A snapshot is durable before it is renamed into place.
    syncs_snapshot_before_rename unless InstallWithoutFsync;
    /// A SNAP makes all older log segments and snapshots obsolete.
    snap_replaces_log unless SnapKeepsLogTail;
    /// TRUNC deletes snapshots past the truncation point, and never goes below the oldest snapshot.
    trunc_deletes_later_snapshots unless TruncKeepsSnapshots;
    /// TRUNC truncates the log on disk.
    trunc_truncates_file unless TruncInMemoryAlone;
    /// After TRUNC, appends continue from the truncation point.
    reopens_log_after_trunc unless KeepLogHandleOverTruncate;
    /// Purging keeps the log segments that the oldest retained snapshot needs.
    keeps_logs_of_oldest_snapshot unless PurgeTooMuch;
    /// Recovery replays the whole log.
    replays_whole_log unless ReplayStopsEarly;
    /// Recovery reads the epochs from their files.
    reads_epochs_from_files unless EpochFromLogAlone;
    /// A server boots even if the epoch of its last transaction is higher than currentEpoch.
    boots_with_tail_above_epoch unless RefuseBootOfTailAboveEpoch;
}

/// State that is read only by the code that implements injected bugs.
#[derive(Clone, Default)]
pub(crate) struct BugState {
    /// The last zxid that a DIFF announced, whether or not the transaction arrived.
    pub(crate) claimed: Zxid,
    /// The last transaction that was accepted without being logged.
    pub(crate) unlogged: Zxid,
    /// The last acknowledgment from each peer, kept even after its link closes.
    pub(crate) acks: SortedMap<PeerId, Zxid>,
}

impl BugState {
    /// Hashes the fields that are read if `bugs` are injected.
    pub(crate) fn hash_for(&self, bugs: InjectedBugs, state: &mut impl Hasher) {
        let BugState {
            claimed,
            unlogged,
            acks,
        } = self;
        let claimed = bugs.contains(Bug::ClaimDiffUpFront).then_some(claimed);
        let acks = bugs.contains(Bug::AckOutlivesLink).then_some(acks);
        (claimed, unlogged, acks).hash(state);
    }
}

/// The injected bugs that leave gaps in a history. ZooKeeper does not detect such gaps, so gap
/// detection must be off for these bugs to cause their real symptoms.
const BUGS_THAT_LEAVE_GAPS: InjectedBugs = InjectedBugs::from_bugs(&[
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

/// Whether a peer checks that each transaction names the previous one as its predecessor. The check
/// is off if an injected bug leaves gaps. Differs from ZooKeeper, whose transactions do not name
/// their predecessors.
pub(crate) fn rejects_gaps(bugs: InjectedBugs) -> bool {
    !bugs.has_any(BUGS_THAT_LEAVE_GAPS)
}
