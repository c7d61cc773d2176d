//! Lists every bug that can be injected, and defines the types that describe a bug.
//!
//! A row of the table has a bug's ID, alias, component, kind, affected releases, title and the
//! properties that the bug breaks. An optional `formerly` gives an earlier alias, and an optional
//! `in` names the scenario in which to search for the bug. Keep the order of the rows, because
//! reports list bugs in that order.

use std::fmt;

/// The part of the system that contains a bug.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
#[expect(missing_docs, reason = "the variant names are self-explanatory")]
pub enum Component {
    Election,
    Discovery,
    Synchronization,
    Broadcast,
    Recovery,
    Service,
    Client,
    Recipe,
    Application,
}

impl Component {
    /// Returns the component's name in lowercase.
    pub const fn name(self) -> &'static str {
        match self {
            Component::Election => "election",
            Component::Discovery => "discovery",
            Component::Synchronization => "synchronization",
            Component::Broadcast => "broadcast",
            Component::Recovery => "recovery",
            Component::Service => "service",
            Component::Client => "client",
            Component::Recipe => "recipe",
            Component::Application => "application",
        }
    }
}

/// A bug's origin.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Kind {
    /// Described in an issue tracker or a paper, or guarded against in the real code.
    Documented,
    /// A mutation of the protocol or of a recipe that has not been reported as a real bug.
    Feared,
    /// A common programming mistake in a recipe or an application. The general-purpose `swarm`
    /// scenario does not generate the workloads that expose these bugs, so each bug names its own
    /// scenario.
    Slip,
}

/// A bug's entry in the catalog.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Entry {
    /// The bug's ID in an issue tracker, such as `ZOOKEEPER-4646` or `kazoo#732`. A bug without an
    /// issue has an ID of the form `category#name` or `category#number`.
    pub id: &'static str,
    /// A short, hyphenated name for what the code does wrong.
    pub alias: &'static str,
    /// The component that contains the bug.
    pub room: Component,
    /// The bug's origin.
    pub kind: Kind,
    /// The affected releases. Empty for a bug that has not been reported.
    pub affected: &'static str,
    /// A one-line description.
    pub title: &'static str,
    /// The properties that the bug can violate.
    pub breaks: &'static str,
}

/// Defines [`Bug`] and its lookup methods from the rows of the table.
macro_rules! catalog {
    ($($bug:ident: $id:literal, $alias:literal $(formerly $former:literal)?,
        $component:ident, $kind:ident,
        $affected:literal, $title:literal, $breaks:literal $(in $scenario:literal)?;)+) => {
        /// A bug that can be injected.
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug)]
        pub enum Bug {
            $(#[doc = concat!($id, ": ", $title, ".")] $bug,)+
        }

        impl Bug {
            /// All bugs, in catalog order.
            pub const ALL: &[Bug] = &[$(Bug::$bug,)+];

            /// Returns the bug's entry in the catalog.
            pub const fn entry(self) -> &'static Entry {
                match self {
                    $(Bug::$bug => &Entry {
                        id: $id,
                        alias: $alias,
                        room: Component::$component,
                        kind: Kind::$kind,
                        affected: $affected,
                        title: $title,
                        breaks: $breaks,
                    },)+
                }
            }

            /// Returns the scenario in which to search for this bug, or `None` if the general
            /// `swarm` scenario covers it.
            pub const fn home(self) -> Option<&'static str> {
                match self {
                    $($(Bug::$bug => Some($scenario),)?)+
                    _ => None,
                }
            }

            /// Returns the alias from an earlier release, if the bug was renamed.
            const fn former_alias(self) -> Option<&'static str> {
                match self {
                    $($(Bug::$bug => Some($former),)?)+
                    _ => None,
                }
            }
        }
    };
}

/// Formats the bug's ID.
impl fmt::Display for Bug {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.entry().id)
    }
}

impl Bug {
    /// Returns the bug with this ID (ignoring case), alias or former alias, if there is one.
    pub fn by_name(name: &str) -> Option<Bug> {
        Bug::ALL.iter().copied().find(|bug| {
            let Entry { id, alias, .. } = bug.entry();
            id.eq_ignore_ascii_case(name) || *alias == name || bug.former_alias() == Some(name)
        })
    }
}

catalog! {
    LogSyncTxnsAtUptodate: "ZOOKEEPER-3911", "log-sync-txns-at-uptodate", Synchronization, Documented,
        "from 3.4.10 and 3.5.3; fixed in 3.5.10, 3.6.3, 3.7.0", "transactions of a DIFF are logged only after UPTODATE", "durability";
    AckNewLeaderBeforeFsync: "ZOOKEEPER-4646", "ack-newleader-before-fsync", Synchronization, Documented,
        "fixed in 3.9.2 and 3.9.3", "NEWLEADER is acknowledged while the log write is queued", "durability";
    EpochBeforeHistory: "ZOOKEEPER-4643", "epoch-before-history", Synchronization, Documented,
        "3.7.1, 3.8.0; fixed in 3.9.2 and 3.9.3", "currentEpoch is written before the epoch's history is durable", "initial history integrity";
    ApplySyncTxnsAsync: "ZOOKEEPER-3023", "apply-sync-txns-async", Synchronization, Documented,
        "before 3.9.3", "NEWLEADER is acknowledged before the committed history is applied", "commit consistency";
    ProposalAckBeforeNewLeaderAck: "ZOOKEEPER-4685", "proposal-ack-before-newleader-ack", Synchronization, Documented,
        "open", "the ACK of a proposal is sent before the ACK of NEWLEADER", "legal messages, liveness";
    DropUncommittedOnNewLeader: "ZOOKEEPER-4394", "drop-uncommitted-on-newleader", Synchronization, Documented,
        "fixed in 3.9.3", "a COMMIT between NEWLEADER and UPTODATE finds nothing to commit", "legal messages, liveness";
    SkipCommittedLogOnSyncApply: "ZOOKEEPER-4925", "skip-committedlog-on-sync-apply", Synchronization, Documented,
        "3.9.3; fixed in 3.9.4", "synchronized transactions are missing from the committed log", "total order, prefix consistency";
    VoteByTree: "ZOOKEEPER-2845", "vote-by-tree", Synchronization, Documented,
        "from 3.4.10 and 3.5.3; fixed in 3.4.12, 3.5.4, 3.6.0", "the tree retained across a role change lags behind the log", "prefix consistency";
    SnapshotClaimsCommitted: "ZOOKEEPER-3104", "enqueue-newleader-before-snapshot", Synchronization, Documented,
        "fixed in 3.5.5, 3.6.0", "a snapshot for a learner is labeled with a zxid that it does not contain", "durability";
    KeepTreeOnAbortedSnap: "ZOOKEEPER-3642", "keep-tree-on-aborted-snap", Synchronization, Documented,
        "fixed in 3.5.10, 3.6.3, 3.7.0", "the state of a SNAP that was never installed stays in memory", "durability";
    SnapKeepsLogTail: "ZOOKEEPER-2832", "snap-keeps-log-tail", Synchronization, Documented,
        "reported on 3.4.9; open", "a SNAP leaves the learner's longer log on disk", "prefix consistency";
    SnapshotOnLeadEntry: "ZOOKEEPER-1558", "snapshot-on-lead-entry", Recovery, Documented,
        "fixed in 3.4.6", "a leader without a quorum takes a snapshot of uncommitted state, which no TRUNC removes", "prefix consistency";
    TruncKeepsSnapshots: "ZOOKEEPER-4837", "trunc-keeps-snapshots", Recovery, Documented,
        "3.9.2; open", "TRUNC keeps a snapshot that is newer than the truncation point", "same state, ephemeral owners";
    DiffWithoutMembershipCheck: "ZOOKEEPER-1154", "diff-without-membership-check", Synchronization, Documented,
        "fixed in 3.3.4, 3.4.0", "a diverged tail within the range of the leader's log is not truncated", "agreement";
    KeepLogHandleOverTruncate: "ZOOKEEPER-1489", "keep-log-handle-over-truncate", Recovery, Documented,
        "fixed in 3.3.6, 3.4.4", "records are appended beyond the hole that TRUNC left", "durability";
    NonatomicDiffAndForward: "ZOOKEEPER-962", "nonatomic-diff-and-forward", Synchronization, Documented,
        "fixed in 3.3.3", "a learner misses a commit made after its history is chosen and before \
             forwarding starts", "total order";
    ServeBeforeSyncCommitsApplied: "ZOOKEEPER-2807", "serve-before-sync-commits-applied", Synchronization, Documented,
        "open", "a learner serves before the commits of its synchronization are applied", "order of watches and replies";
    CommitsBeforeUptodateNotLogged: "ZOOKEEPER-1264", "apply-post-newleader-commits-without-logging", Synchronization, Documented,
        "fixed in 3.3.4, 3.4.0", "commits between NEWLEADER and UPTODATE reach the tree and not the log", "durability";
    VolatileAcceptedEpoch: "ZOOKEEPER-335", "volatile-accepted-epoch", Discovery, Documented,
        "before 3.4.0", "the accepted epoch is not persisted", "leadership, integrity";
    CurrentEpochOnUptodate: "ZOOKEEPER-1282", "set-current-epoch-on-uptodate", Synchronization, Documented,
        "fixed in 3.4.0", "currentEpoch is written at UPTODATE", "initial history integrity";
    CountMinusOneAckEpoch: "zab#ackepoch", "count-minus-one-ackepoch", Discovery, Documented,
        "none: a rule in ZooKeeper's source", "an ACKEPOCH counts although the learner accepted that epoch from another leader", "leadership";
    EpochFromLogAlone: "ZOOKEEPER-582", "epoch-from-log-ignores-snapshot", Recovery, Documented,
        "fixed in 3.1.2, 3.2.2", "the epoch is taken from the log, though the snapshot is newer", "order of zxids";
    RefuseBootOfTailAboveEpoch: "ZOOKEEPER-1653", "refuse-boot-if-tail-epoch-above-current", Recovery, Documented,
        "fixed in 3.4.6; in part in 3.5.8, 3.6.0", "a server that crashed between writing its history and its epoch cannot restart", "liveness";
    BlankMayVote: "ZOOKEEPER-2325", "empty-disk-may-vote", Election, Documented,
        "fixed in 3.6.0", "a server with a wiped disk votes", "durability";
    NoRolloverGuard: "ZOOKEEPER-1277", "no-rollover-guard", Broadcast, Documented,
        "fixed in 3.3.5, 3.4.4", "the zxid counter overflows into the epoch", "leadership, primary order";
    LeaderSurvivesLogError: "ZOOKEEPER-2247", "leader-survives-log-error", Broadcast, Documented,
        "fixed in 3.4.9, 3.5.3", "a leader keeps sending pings after its log fails", "liveness";
    CompareAllOfEstablishedVotes: "ZOOKEEPER-1732", "compare-all-fields-for-established-votes", Election, Documented,
        "fixed in 3.4.6, 3.5.0", "votes of an established ensemble are compared by zxid and round", "liveness";
    NoVoteEpochUpdate: "ZOOKEEPER-1805", "no-vote-epoch-update", Election, Documented,
        "fixed in 3.4.6, 3.5.0", "the votes of followers keep the epoch from before the election", "liveness";
    SkipCheckLeader: "ZOOKEEPER-480", "skip-check-leader", Election, Documented,
        "fixed in 2009", "peers follow a leader that does not respond", "liveness";
    ZeroWeightLeader: "ZOOKEEPER-498", "allow-zero-weight-leader", Election, Documented,
        "fixed in 2009", "a server with weight 0 is proposed as leader", "liveness";
    ForwardOnlyAfterNewLeaderAck: "zab-tla#1", "forward-only-after-newleader-ack", Synchronization, Documented,
        "none: the TLA+ specification of the protocol", "proposals between the synchronization point and ACK(NEWLEADER) are not forwarded", "prefix consistency";
    CommitWithoutPredecessor: "zab#commit-order", "commit-on-quorum-ignoring-predecessor", Broadcast, Documented,
        "none: a rule in ZooKeeper's source", "a transaction is committed before its predecessor", "total order, legal messages";
    NoClosingFlagInPrep: "ZOOKEEPER-1208", "no-closing-flag-in-prep", Service, Documented,
        "fixed in 3.3.4, 3.4.0", "a session creates an ephemeral node after its closeSession is prepared", "ephemeral owners";
    TouchRevivesClosing: "ZOOKEEPER-1496", "touch-revives-closing", Service, Documented,
        "fixed in 3.4.4", "a session that is being closed is revived", "ephemeral owners";
    ClaimDiffUpFront: "ZOOKEEPER-2355", "set-last-processed-at-diff-header", Synchronization, Documented,
        "fixed in 3.4.11, 3.5.4", "a learner whose link breaks during a DIFF reports the whole DIFF as received", "prefix consistency";
    CloseSessionRecomputes: "ZOOKEEPER-3145", "close-session-recomputes-ephemerals", Service, Documented,
        "fixed in 3.6.0", "replaying a closeSession deletes nodes that a fuzzy snapshot already has", "same state, watches";
    ReplayOverwritesParent: "ZOOKEEPER-3125", "replay-overwrites-pzxid-cversion", Service, Documented,
        "fixed in 3.5.5, 3.6.0", "replay over a fuzzy snapshot moves pzxid and cversion backward", "Stat, sequence";
    CreateWithoutParentCversion: "ZOOKEEPER-1046", "create-txn-without-parent-cversion", Service, Documented,
        "fixed in 3.3.4, 3.4.0", "a sequence number is reused after a restart", "sequence";
    AclTableBeforeNodes: "ZOOKEEPER-3306", "acl-table-before-nodes", Service, Documented,
        "fixed in 3.6.0", "a fuzzy snapshot lacks an access control list that a node in it uses", "same state";
    CheckAsTransaction: "ZOOKEEPER-2623", "check-op-as-txn", Service, Documented,
        "fixed in 3.8.5, 3.9.3", "a check outside a multi is replicated and then fails when it is applied", "replies";
    LongRecordUnread: "ZOOKEEPER-4306", "long-record-unread", Service, Documented,
        "open", "servers cannot read the closeSession of a session with too many ephemeral nodes", "liveness" in "many-ephemerals";
    ReattachKeepsOwner: "ZOOKEEPER-710", "reattach-keeps-owner", Service, Documented,
        "fixed in 2010", "the new server of a moved session rejects it permanently", "liveness";
    IgnoreOwner: "ZOOKEEPER-417", "ignore-owner", Service, Documented,
        "fixed in 2009", "a write sent through a session's previous server is applied after newer writes", "session order";
    ReplyZxidIsLastProposed: "ZOOKEEPER-1412", "reply-zxid-is-last-proposed", Service, Documented,
        "fixed in 3.3.5, 3.4.4", "a reply header carries the last proposed zxid instead of the last applied one", "watches";
    AcceptClientFromFuture: "zab#single-image", "accept-client-from-future", Service, Documented,
        "none: a rule in ZooKeeper's source", "a server accepts a client that has seen newer state", "session order";
    AdoptFoundNode: "CURATOR-498", "adopt-found-node-without-session-check", Recipe, Documented,
        "fixed in 4.1.1, 4.2.0", "a protected create adopts the node of its own expired session", "mutual exclusion";
    NoBackgroundDelete: "CURATOR-45", "no-background-delete-on-failed-create", Recipe, Documented,
        "fixed in 2.3.0", "a create whose reply was lost is never cleaned up", "liveness";
    ResourceIgnoresFence: "CURATOR-537", "resource-ignores-fence", Recipe, Documented,
        "open: by design", "a resource accepts writes of an earlier holder", "fencing";
    NoRetryOnCleanup: "kazoo#732", "no-retry-on-cleanup", Recipe, Documented,
        "fixed in February 2025", "a failure to delete a contender's node is ignored", "liveness";
    SortByString: "kazoo#730", "sort-by-string", Recipe, Documented,
        "fixed in October 2023", "sequence numbers are sorted as text, even after they overflow", "mutual exclusion, liveness";
    ExistsWatchOnPredecessor: "kazoo#4a2dce8", "exists-watch-on-predecessor", Recipe, Documented,
        "fixed by that commit", "a contender waits for the creation of a predecessor that is gone", "liveness";
    NoCleanupOnRetryFailure: "kazoo#a96b1e4", "no-cleanup-on-retry-failure", Recipe, Documented,
        "fixed by that commit", "an acquisition that fails leaves its node behind", "liveness";
    SortByFullName: "ZOOKEEPER-2931", "sort-by-full-name", Recipe, Documented,
        "fixed in 3.4.12, 3.5.4", "contenders are ordered by session id instead of age", "mutual exclusion, fairness";
    VoteById: "fear#1", "vote-by-id-first", Election, Feared,
        "", "votes are ordered by server ID before history", "liveness";
    VoteIgnoresZxid: "fear#2", "vote-ignores-zxid", Election, Feared,
        "", "the vote order ignores zxids", "liveness";
    NotifyOnce: "fear#3", "notify-once", Election, Feared,
        "", "lost notifications are not retransmitted", "liveness";
    EpochNotRaised: "fear#4", "epoch-not-raised", Discovery, Feared,
        "", "a leader reuses the highest accepted epoch instead of incrementing it", "leadership";
    EpochProposedBeforeDurable: "fear#5", "epoch-proposed-before-durable", Discovery, Feared,
        "", "LEADERINFO is sent before the leader's epoch is durable", "durability";
    EpochPromisedBeforeDurable: "fear#6", "epoch-promised-before-durable", Discovery, Feared,
        "", "ACKEPOCH is sent before the learner's epoch is durable", "durability";
    LowerEpochAccepted: "fear#7", "lower-epoch-accepted", Discovery, Feared,
        "", "a learner follows a leader whose epoch is below its accepted epoch", "leadership";
    PromisesBelowQuorum: "fear#8", "promises-below-quorum", Discovery, Feared,
        "", "ACKEPOCH from half of the voters counts as a quorum", "leadership";
    BlankPromiseCounts: "fear#9", "blank-promise-counts", Discovery, Feared,
        "", "a server without data counts toward a quorum", "durability";
    StaleLeaderGoesOn: "fear#10", "stale-leader-goes-on", Discovery, Feared,
        "", "a leader accepts learners whose history is longer than its own", "durability";
    EstablishedBelowQuorum: "fear#11", "established-below-quorum", Synchronization, Feared,
        "", "a leader serves when half of the voters have its history", "leadership, durability";
    TruncTooShort: "fear#12", "trunc-one-short", Synchronization, Feared,
        "", "TRUNC leaves one transaction too many", "prefix consistency";
    DiffSkipsFirst: "fear#13", "diff-skips-first", Synchronization, Feared,
        "", "a DIFF begins one transaction late", "total order";
    SyncCommitsOutstanding: "fear#14", "sync-commits-outstanding", Synchronization, Feared,
        "", "a leader sends outstanding proposals to a learner as committed", "agreement";
    UptodateBeforeQuorum: "fear#15", "uptodate-before-quorum", Synchronization, Feared,
        "", "a learner serves before a quorum has the history", "durability";
    SnapshotWithoutSessions: "fear#16", "snapshot-without-sessions", Synchronization, Feared,
        "", "a snapshot has no session table", "same state";
    TruncInMemoryAlone: "fear#17", "trunc-in-memory-alone", Recovery, Feared,
        "", "TRUNC does not truncate the log on disk", "prefix consistency";
    AckBeforeFsync: "fear#18", "ack-before-fsync", Broadcast, Feared,
        "", "a follower acknowledges a write before its fsync", "durability";
    LeaderCountsUnsynced: "fear#19", "leader-counts-unsynced", Broadcast, Feared,
        "", "a leader counts itself before its own fsync", "durability";
    CommitBelowQuorum: "fear#20", "commit-below-quorum", Broadcast, Feared,
        "", "half of the voters are enough for a commit", "durability";
    AckOutlivesLink: "fear#21", "ack-outlives-link", Broadcast, Feared,
        "", "an ACK still counts after its link breaks, although the record may be truncated", "durability";
    AppliesProposals: "fear#22", "applies-proposals", Broadcast, Feared,
        "", "a follower applies proposals before they are committed", "commit consistency";
    LeaderIgnoresLostQuorum: "fear#23", "leader-ignores-lost-quorum", Broadcast, Feared,
        "", "a leader keeps serving after it loses its quorum", "liveness";
    SyncUnproven: "fear#24", "sync-unproven", Broadcast, Feared,
        "", "a quorum sync completes without contacting a quorum", "freshness";
    ReplayStopsEarly: "fear#25", "replay-stops-early", Recovery, Feared,
        "", "the last record of the log is not replayed", "durability";
    PurgeTooMuch: "fear#26", "purge-too-much", Recovery, Feared,
        "", "logs that an older snapshot needs are purged", "durability";
    SnapshotBeforeLog: "fear#27", "snapshot-before-log", Recovery, Feared,
        "", "a fuzzy snapshot becomes valid before the log that it needs is synced", "same state";
    InstallWithoutFsync: "fear#28", "install-without-fsync", Recovery, Feared,
        "", "a snapshot is renamed into place without an fsync", "durability";
    MultiNotRolledBack: "fear#29", "multi-not-rolled-back", Service, Feared,
        "", "a failed multi leaves changes behind that the next request sees", "atomicity";
    SequenceFromChildren: "fear#30", "sequence-from-children", Service, Feared,
        "", "a sequence number is the number of children", "sequence";
    EphemeralOutlivesSession: "fear#31", "ephemeral-outlives-session", Service, Feared,
        "", "closing a session leaves its last ephemeral node behind", "ephemeral owners";
    WatchAfterReply: "fear#32", "watch-after-reply", Service, Feared,
        "", "a watch fires after the reply to the change", "order of watches and replies";
    WatchLostOnMulti: "fear#33", "watch-lost-on-multi", Service, Feared,
        "", "only the first change of a multi fires watches", "watches";
    VersionNotChecked: "fear#34", "version-not-checked", Service, Feared,
        "", "setData accepts any version", "replies";
    PzxidNotOnDelete: "fear#35", "pzxid-not-on-delete", Service, Feared,
        "", "the deletion of a child does not change the parent's pzxid", "Stat";
    AclNotChecked: "fear#36", "acl-not-checked", Service, Feared,
        "", "a client without permission can write", "replies";
    ContainerSweptEarly: "fear#37", "container-swept-early", Service, Feared,
        "", "a container that never had a child is removed", "unexplained changes";
    EventsNotCounted: "fear#38", "events-not-counted", Client, Feared,
        "", "a client that changes servers forgets the zxids of events", "session order";
    WatchesForgotten: "fear#39", "watches-forgotten", Client, Feared,
        "", "watches are not restored after a reconnect", "watches";
    RelativeIsSeen: "fear#40", "watches-reset-from-last-event" formerly "relative-is-seen", Client, Feared,
        "", "watches are restored relative to the last event instead of the last reply", "watches";
    TokenReused: "fear#41", "token-reused", Recipe, Feared,
        "", "a client reuses the fencing token of its first acquisition", "fencing";
    HoldsThroughDisconnection: "fear#42", "holds-through-disconnection", Recipe, Feared,
        "", "a disconnected client assumes that it still holds the lock", "mutual exclusion";
    WatchFiredMeansHeld: "fear#43", "watch-fired-means-held", Recipe, Feared,
        "", "a client that is woken assumes that it holds the lock", "mutual exclusion";
    SessionsEndWithLeader: "fear#44", "sessions-end-with-leader", Service, Feared,
        "", "a new leader expires sessions after one tick instead of their timeout", "sessions";
    ReadsOvertake: "fear#45", "reads-overtake", Service, Feared,
        "", "a read overtakes earlier requests of the same client", "order of replies";
    FiredWatchIsThere: "fear#46", "fired-watch-is-there", Service, Feared,
        "", "a watch that has fired is reported as still set", "watches";
    MovesBeforeItsWrites: "fear#47", "moves-before-its-writes", Service, Feared,
        "", "a session resumes on a server that has not applied its earlier writes", "session order";
    OnlyAcksAreHeard: "fear#48", "only-acks-are-heard", Broadcast, Feared,
        "", "a leader disconnects idle learners that have nothing to acknowledge", "calm";
    ReaderAsksNeighbour: "slip#1", "reader-asks-neighbour", Recipe, Slip,
        "", "a reader behind a waiting reader gets the lock", "k-exclusion" in "read-write-lock";
    WriterPassesReaders: "slip#2", "writer-passes-readers", Recipe, Slip,
        "", "a writer waits only for other writers", "k-exclusion" in "read-write-lock";
    OnePermitMore: "slip#3", "semaphore-admits-one-too-many" formerly "one-permit-more", Recipe, Slip,
        "", "a semaphore admits one client too many", "k-exclusion" in "semaphore";
    PermitsCountedFirst: "kazoo#213", "permits-counted-first", Recipe, Slip,
        "reported in June 2014", "a non-blocking acquire counts the permits and takes one without the lock", "k-exclusion" in "semaphore";
    LateTakerHasIt: "slip#4", "lost-delete-race-returns-item" formerly "late-taker-has-it", Recipe, Slip,
        "", "a client that loses the race to delete an element still returns it", "queue order" in "queue";
    ElementsByName: "slip#5", "elements-by-name", Recipe, Slip,
        "", "the elements of a queue are sorted by their names, GUID first", "queue order" in "queue";
    CounterSetBlindly: "slip#6", "counter-set-blindly", Recipe, Slip,
        "", "a counter is set without comparing its version", "lost updates" in "counter";
    CounterAddsAgain: "slip#7", "counter-adds-again", Recipe, Slip,
        "", "an addition is retried after a lost response", "lost updates" in "counter";
    DoneWhenClaimed: "slip#8", "removed-on-claim" formerly "done-when-claimed", Recipe, Slip,
        "", "an element is removed when work on it begins", "at least once" in "locking-queue";
    ClaimsNotLooked: "slip#9", "claims-not-looked-at", Recipe, Slip,
        "", "a client claims an element that another one has claimed", "k-exclusion" in "locking-queue";
    WokenGoesOn: "Curator#1290", "woken-goes-on", Recipe, Slip,
        "reported in 2026", "a client that is woken at a barrier enters although others are missing", "barrier" in "barrier";
    OneIsThrough: "CURATOR-233", "leave-waits-for-one" formerly "one-is-through", Recipe, Slip,
        "reported in 2015", "a client that leaves a barrier waits for only one of the others", "barrier" in "barrier";
    ThoseInsideWait: "slip#10", "barrier-counts-leavers" formerly "those-inside-wait", Recipe, Slip,
        "", "clients still inside a barrier count as waiting for the next round", "barrier" in "barrier";
    NotReadAgain: "slip#11", "no-refresh-after-reconnect" formerly "not-read-again", Recipe, Slip,
        "", "a cache is not refreshed after a lost connection", "convergence" in "mirror";
    ViewBeginsAnywhere: "slip#12", "cache-accepts-older-state" formerly "view-begins-anywhere", Recipe, Slip,
        "", "a cache accepts older state in a new session", "convergence" in "mirror-local-sessions";
    RingByPlace: "slip#13", "ring-by-place", Recipe, Slip,
        "", "a member's keys depend on its position in the list", "monotone hashing" in "group";
    KeysByRemainder: "slip#14", "keys-by-remainder", Recipe, Slip,
        "", "keys are assigned by modulo hashing", "monotone hashing" in "group";
    RanksAsText: "slip#15", "ranks-as-text", Recipe, Slip,
        "", "ranks are sorted as text: 10 comes before 9", "queue order" in "priority-queue";
    EqualsByName: "slip#16", "equals-by-name", Recipe, Slip,
        "", "elements of the same rank are sorted by their names, GUID first", "queue order" in "priority-queue";
    LostBlockIsOwn: "slip#17", "lost-reply-reuses-id-block" formerly "lost-block-is-own", Recipe, Slip,
        "", "after a lost response, a client assumes that it owns the latest block of IDs", "unique numbers" in "numbers";
    BlocksOverlap: "slip#18", "blocks-overlap", Recipe, Slip,
        "", "a block's last number is the first of the next", "unique numbers" in "numbers";
    SilenceIsConsent: "slip#19", "commits-before-all-votes" formerly "silence-is-consent", Recipe, Slip,
        "", "a transaction commits before all participants have voted", "atomic commitment" in "commitment";
    AbortsAlone: "slip#20", "aborts-alone", Recipe, Slip,
        "", "a client that times out assumes that the transaction is aborted", "atomic commitment" in "commitment";
    InnerFreesOuter: "slip#21", "reentrant-unlock-releases-all" formerly "inner-frees-outer", Recipe, Slip,
        "", "a lock that was taken twice is free after one release", "mutual exclusion" in "reentrant-lock";
    AskedMeansFree: "slip#22", "revocation-request-takes-lock" formerly "asked-means-free", Recipe, Slip,
        "", "a client that requested the lock assumes that it holds it", "mutual exclusion" in "reentrant-lock";
    GateSeenFromAfar: "slip#23", "barrier-reads-stale-server" formerly "gate-seen-from-afar", Recipe, Slip,
        "", "a client at a barrier trusts a lagging server", "gate" in "gate";
    AnyNewsOpens: "slip#24", "barrier-opens-on-any-event" formerly "any-news-opens", Recipe, Slip,
        "", "a client waiting at a barrier proceeds on any watch event", "gate" in "gate";
    TurnedInDoubt: "slip#25", "close-assumed-after-lost-reply" formerly "turned-in-doubt", Recipe, Slip,
        "", "after a lost response, a client assumes that it set the barrier", "gate" in "gate";
    LeavesInWordsOnly: "slip#26", "leave-reported-before-delete" formerly "leaves-in-words-only", Recipe, Slip,
        "", "a member reports that it has left before its node is deleted", "membership" in "group";
    NamesakeIsOwn: "slip#27", "adopts-foreign-member-node" formerly "namesake-is-own", Recipe, Slip,
        "", "a member adopts another member's node that has the same name", "membership" in "group";
    OneValueBehind: "slip#28", "config-lags-one-version" formerly "one-value-behind", Recipe, Slip,
        "", "a client notified of a new configuration uses the previous one", "convergence" in "settings";
    OldVersionIsOld: "slip#29", "recreated-config-ignored" formerly "old-version-is-old", Recipe, Slip,
        "", "a configuration that was deleted and recreated is ignored because its version is \
             lower", "convergence" in "settings";
    TaskDoneAgain: "workflow#1", "task-done-again", Application, Slip,
        "", "a task is taken over without checking whether it has taken effect", "effective once" in "airflow";
    OneDependencyWillDo: "workflow#2", "one-dependency-will-do", Application, Slip,
        "", "a task starts when one of its dependencies is done", "dependencies first" in "airflow";
    SchedulesFromNowOn: "workflow#3", "schedules-from-now-on", Application, Slip,
        "", "a new scheduler skips runs that were due before its election", "every due run" in "airflow-scheduler-dies";
    PlansByMemory: "workflow#4", "plans-by-memory", Application, Slip,
        "", "a run is planned with a cached configuration", "configuration forward" in "airflow-worker-pause";
    QueuedInWordsOnly: "workflow#5", "queued-in-words-only", Application, Slip,
        "", "a task is marked as queued before it is enqueued", "liveness" in "airflow";
    ScheduleNotRead: "workflow#6", "schedule-not-read", Application, Slip,
        "", "schedules are ignored: every workflow runs every second", "every due run" in "airflow";
    VersionsNotCompared: "search#1", "versions-not-compared", Application, Slip,
        "", "a document is changed without comparing its version", "documents" in "elasticsearch";
    AcknowledgedFirst: "search#2", "acknowledged-first", Application, Slip,
        "", "a change is removed from its queue before it is stored", "documents" in "elasticsearch-node-dies";
    ShardsByRemainder: "search#3", "shards-by-remainder", Application, Slip,
        "", "shards are assigned by modulo hashing", "fair share" in "elasticsearch";
    OrphansWait: "search#4", "shards-reassigned-only-on-join" formerly "orphans-wait", Application, Slip,
        "", "the shards of a lost node are reassigned only when a new one joins", "liveness" in "elasticsearch";
    CheckpointApart: "pipeline#1", "checkpoint-apart", Application, Slip,
        "", "results are written before the checkpoint, not with it", "exactly once" in "beam";
    BatchWrittenAgain: "pipeline#2", "batch-written-again", Application, Slip,
        "", "a batch is written again after a lost response", "exactly once" in "beam";
    CallsByMemory: "discovery#1", "calls-by-memory", Application, Slip,
        "", "a partitioned client keeps calling its cached instances", "live traffic" in "discovery-cut-off";
    HealthNotRead: "discovery#2", "health-not-read", Application, Slip,
        "", "the published health of an instance is ignored", "live traffic" in "discovery";
    ReleaseSkipped: "discovery#3", "release-skipped", Application, Slip,
        "", "a release that is published during an installation counts as installed", "rollout" in "discovery";
    RowsWrittenBlindly: "sql#1", "rows-written-blindly", Application, Slip,
        "", "an UPDATE ignores the node's version", "lost updates" in "superset";
    DeletedRowsStay: "sql#2", "deleted-rows-stay", Application, Slip,
        "", "the row of a deleted node stays", "convergence" in "superset";
    RowsBeforeAnswers: "sql#3", "rows-before-answers", Application, Slip,
        "", "a row shows a write before ZooKeeper has committed it", "convergence" in "superset";
    BeginsWithTheNewest: "pipeline#3", "begins-with-the-newest", Application, Slip,
        "", "the next worker of a pipeline begins with the newest element", "exactly once" in "beam";
    LocksTakenAsNamed: "slip#30", "locks-taken-as-named", Recipe, Slip,
        "", "multiple locks are acquired in the caller's order instead of a global order", "freedom from deadlock" in "multi-lock";
    TimeoutNotClamped: "fear#49", "timeout-not-clamped", Service, Feared,
        "", "a server grants any session timeout", "session timeout bounds" in "client-limits";
    OneConnectionMore: "fear#50", "one-connection-too-many", Service, Feared,
        "", "a server accepts one connection more than its limit", "connection limit" in "client-limits";
    InFlightForgotten: "fear#51", "in-flight-requests-forgotten", Client, Feared,
        "", "in-flight requests do not fail with their connection", "client session";
    QueuedFailOnReconnect: "fear#52", "queued-requests-fail", Client, Feared,
        "", "a failed connection attempt fails the queued requests", "client session";
    LostReportedUnsent: "fear#53", "lost-request-reported-unsent", Client, Feared,
        "", "a request without a response is reported as unsent", "client session";
    CredentialsNotResent: "fear#54", "credentials-not-resent", Client, Feared,
        "", "a new connection is not authenticated", "permissions";
    NeverExpiresAlone: "fear#55", "client-never-expires", Client, Feared,
        "", "a client without a server keeps its session", "client session";
    CertainWhileDisconnected: "slip#31", "certain-while-disconnected", Recipe, Slip,
        "", "`is_certain` is true until the session ends", "hold status" in "lock-holder-pause";
    LossNotSignaled: "slip#32", "loss-not-signaled", Recipe, Slip,
        "", "a disconnection does not wake the callers of `lost`", "hold status" in "reentrant-lock";
    HoldNotRegained: "slip#33", "term-ends-on-reattach", Recipe, Slip,
        "", "a leader that reattaches stays uncertain", "hold status" in "varied-recipes";
    ReentrantQueuesTwice: "slip#34", "reentrant-lock-queues-twice", Recipe, Slip,
        "", "a holder that reacquires its lock joins the queue", "reentrancy" in "reentrant-lock";
    WatchesHolder: "slip#35", "contenders-watch-the-holder", Recipe, Slip,
        "", "every contender watches the first one", "no herd effect" in "lock-holder-pause";
    AllAwaitPermit: "slip#36", "release-wakes-all-waiters", Recipe, Slip,
        "", "all clients wait for a permit concurrently", "no herd effect" in "semaphore";
    ReadersJoinReaders: "slip#37", "readers-starve-writer", Recipe, Slip,
        "", "a reader passes a waiting writer", "fairness" in "read-write-lock";
    LastPermitRefused: "slip#38", "last-permit-refused", Recipe, Slip,
        "", "`try_acquire` refuses the last free permit", "fairness" in "semaphore";
    CanceledPermitStays: "slip#39", "canceled-permit-leaks", Recipe, Slip,
        "", "a canceled wait for a permit keeps its node", "no leaked nodes" in "varied-recipes";
    PutRetried: "slip#40", "lost-put-retried", Recipe, Slip,
        "", "a put is sent again after a lost response", "no duplicates" in "queue";
    BarrierWrittenAgain: "slip#41", "barrier-written-again", Recipe, Slip,
        "", "a barrier change is sent again, unconditionally, after a lost response", "at most one write" in "varied-recipes";
    LostAdditionReportedFailed: "slip#42", "unknown-addition-reported-failed", Recipe, Slip,
        "", "an addition with an unknown outcome is reported as failed", "unknown outcomes" in "counter";
    BriefRemovalMissed: "slip#43", "brief-removal-missed", Recipe, Slip,
        "", "a waiter ignores a barrier that was removed and set again", "no needless wait" in "gate";
    WaitsForCommitter: "slip#44", "waits-for-last-voter", Recipe, Slip,
        "", "only the last voter commits", "no blocking" in "commitment";
    IdsPrefetched: "slip#45", "ids-prefetched", Recipe, Slip,
        "", "a generator allocates one more ID than its block size", "increasing IDs" in "varied-recipes";
    ElectionAwaitsAll: "fear#56", "election-waits-for-all", Election, Feared,
        "", "an election waits for a missing voter until the longest backoff", "progress";
    OldLinkKept: "fear#57", "old-link-blocks-learner", Discovery, Feared,
        "", "a leader refuses a learner until its previous link times out", "progress";
    InitLimitKept: "fear#58", "learner-keeps-init-limit", Broadcast, Feared,
        "", "a serving learner waits initLimit for a silent leader", "progress";
    CommitAwaitsAll: "fear#59", "commit-waits-for-all", Broadcast, Feared,
        "", "a commit waits for every connected follower", "progress";
    NotificationNotFlushed: "fear#60", "notification-not-flushed", Service, Feared,
        "", "a watch event waits for the client's next request or ping", "progress";
    ConnectTimeoutUndivided: "fear#61", "connect-timeout-undivided", Client, Feared,
        "", "one connection attempt may take the whole session timeout", "progress";
    PermitWatchedLate: "slip#46", "permit-watched-late", Recipe, Slip,
        "", "a waiter misses a permit that is freed before it sets its watch", "progress" in "semaphore";
    QueueWatchedLate: "slip#47", "queue-watched-late", Recipe, Slip,
        "", "a consumer misses an item that is added before it sets its watch", "progress" in "queue";
}
