//! The rules of the client and its recipes that an injected bug can break.
//!
//! Each entry `rule unless Bug;` defines a method `rule()` that returns true unless `Bug` is
//! injected. The code that implements a rule calls that method, and behaves incorrectly if it
//! returns false.
//!
//! A *contender* is a client that is queued for a lock or an election. A *hold* is one period of
//! owning the lock or the leadership.

zabsim_bugs::breakable_rules! {
    // The session
    /// Watch events advance the client's last seen zxid.
    counts_zxids_of_events unless EventsNotCounted;
    /// Watches are re-registered on each connection.
    reregisters_watches unless WatchesForgotten;
    /// Watches are re-registered relative to the zxid of the last reply.
    sets_watches_from_last_reply unless RelativeIsSeen;
    /// In-flight requests fail with their connection.
    fails_in_flight_requests unless InFlightForgotten;
    /// Queued requests wait for the next connection.
    keeps_queued_requests unless QueuedFailOnReconnect;
    /// A request that was sent but got no reply has an unknown outcome.
    reports_sent_requests unless LostReportedUnsent;
    /// Credentials are sent again on each connection.
    resends_credentials unless CredentialsNotResent;
    /// A client that reaches no server declares its session expired.
    expires_without_server unless NeverExpiresAlone;
    /// A connection attempt gets only its server's share of the session timeout.
    divides_connect_timeout unless ConnectTimeoutUndivided;

    // Locks and elections
    /// After a create's reply is lost, a contender adopts only a node of the current session.
    adopts_only_own_node unless AdoptFoundNode;
    /// If a create's reply is lost, the cleanup searches for the node and deletes it.
    deletes_node_of_lost_create unless NoBackgroundDelete;
    /// The deletion of a contender's node is retried until it gets a reply.
    retries_lost_delete unless NoRetryOnCleanup;
    /// A failed acquisition deletes its node.
    deletes_node_on_failure unless NoCleanupOnRetryFailure;
    /// Sequence numbers are compared as numbers.
    sorts_sequences_as_numbers unless SortByString;
    /// Contenders are ordered by sequence number, not by name.
    sorts_by_sequence_alone unless SortByFullName;
    /// A contender leaves no watch on a deleted predecessor.
    watches_only_existing_predecessor unless ExistsWatchOnPredecessor;
    /// A contender lists the queue again after its watch fires.
    relists_when_woken unless WatchFiredMeansHeld;
    /// Each hold has a unique fencing token.
    gives_each_hold_a_token unless TokenReused;
    /// A hold becomes uncertain when the connection breaks.
    suspends_holds_when_disconnected unless HoldsThroughDisconnection;
    /// `is_certain` is false while the client is disconnected.
    reports_uncertain_holds unless CertainWhileDisconnected;
    /// The loss of a hold wakes the tasks that await it.
    signals_loss unless LossNotSignaled;
    /// A hold becomes certain again when its session reattaches.
    regains_holds unless HoldNotRegained;
    /// A contender watches its nearest predecessor.
    watches_nearest_predecessor unless WatchesHolder;
    /// A reader waits for an earlier writer that is itself waiting.
    reader_yields_to_waiting_writer unless ReadersJoinReaders;
    /// Only one client at a time waits for a permit.
    awaits_permit_alone unless AllAwaitPermit;
    /// A waiter for a permit checks the listing that sets its watch.
    checks_permits_with_watch unless PermitWatchedLate;
    /// `try_acquire` grants every free permit.
    grants_last_permit unless LastPermitRefused;
    /// A canceled wait for a permit deletes its node.
    deletes_node_of_canceled_permit unless CanceledPermitStays;
    /// The holder of a reentrant lock reacquires it without queuing.
    shares_reentrant_hold unless ReentrantQueuesTwice;
    /// A fenced resource rejects tokens below the highest that it has seen.
    refuses_stale_tokens unless ResourceIgnoresFence;
    /// A reader waits for every earlier writer.
    reader_waits_for_all_writers unless ReaderAsksNeighbour;
    /// A writer also waits for earlier readers.
    writer_waits_for_readers unless WriterPassesReaders;
    /// A semaphore admits no more clients than it has permits.
    enforces_permit_limit unless OnePermitMore;
    /// A semaphore's `try_acquire` queues like any other acquisition.
    queues_for_permit unless PermitsCountedFirst;
    /// A reentrant lock is freed only by its last release.
    last_release_frees_lock unless InnerFreesOuter;
    /// A client that requests revocation still waits for the holder to release the lock.
    waits_after_revocation unless AskedMeansFree;
    /// Multiple locks are acquired in path order.
    takes_locks_in_order unless LocksTakenAsNamed;

    // Queues and counters
    /// Queue items are ordered by sequence number.
    orders_elements_by_sequence unless ElementsByName;
    /// A consumer takes an item only if its own delete succeeded.
    takes_only_what_it_deleted unless LateTakerHasIt;
    /// A consumer waits only on the watch of a listing that was empty.
    checks_items_with_watch unless QueueWatchedLate;
    /// Ranks are compared as numbers.
    sorts_ranks_as_numbers unless RanksAsText;
    /// Items of equal rank are ordered by sequence number.
    orders_equal_ranks_by_sequence unless EqualsByName;
    /// A consumer skips items that are already claimed.
    skips_claimed_elements unless ClaimsNotLooked;
    /// A claimed item stays in the queue until its work is done.
    removes_element_when_done unless DoneWhenClaimed;
    /// A counter update is conditional on the version that was read.
    sets_counter_by_version unless CounterSetBlindly;
    /// After a lost reply, a client checks whether its addition took effect before retrying.
    looks_up_lost_addition unless CounterAddsAgain;
    /// A block of IDs is not used if its allocation is in doubt.
    skips_lost_block unless LostBlockIsOwn;
    /// Blocks of IDs do not overlap.
    keeps_blocks_apart unless BlocksOverlap;
    /// A generator allocates exactly one block at a time.
    allocates_one_block unless IdsPrefetched;
    /// A put whose reply was lost is not sent again.
    puts_once unless PutRetried;
    /// An addition whose outcome is unknown is reported as such.
    reports_unknown_addition unless LostAdditionReportedFailed;

    // Barriers and transactions
    /// A client woken at a double barrier checks that it was admitted.
    rechecks_when_woken unless WokenGoesOn;
    /// Clients inside a double barrier do not count toward its next round.
    counts_only_waiting_clients unless ThoseInsideWait;
    /// A client leaves a double barrier only after all clients of its round have finished.
    waits_for_all_to_leave unless OneIsThrough;
    /// A client syncs before it reads a barrier.
    syncs_before_barrier unless GateSeenFromAfar;
    /// A client passes a barrier only after observing its removal.
    passes_only_open_barrier unless AnyNewsOpens;
    /// Setting or removing a barrier is retried after a lost reply.
    retries_lost_barrier_change unless TurnedInDoubt;
    /// After a lost reply, a client reads the barrier before it writes again.
    changes_barrier_once unless BarrierWrittenAgain;
    /// A waiter passes a barrier that was removed and set again.
    notices_brief_removal unless BriefRemovalMissed;
    /// Any client that sees all votes commits the transaction.
    waiter_commits unless WaitsForCommitter;
    /// A transaction commits only if every participant voted yes.
    commits_with_all_votes unless SilenceIsConsent;
    /// A participant that gives up reads the outcome from ZooKeeper.
    aborts_through_service unless AbortsAlone;

    // Caches and groups
    /// A cache rereads its nodes after reconnecting.
    rereads_after_reconnect unless NotReadAgain;
    /// A cache syncs before it reads in a new session.
    syncs_in_new_session unless ViewBeginsAnywhere;
    /// A node cache returns the latest value that it has read.
    returns_newest_value unless OneValueBehind;
    /// A recreated node counts as newer, whatever its version.
    accepts_recreated_node unless OldVersionIsOld;
    /// A group member creates its own node instead of adopting one with the same name.
    joins_with_own_node unless NamesakeIsOwn;
    /// A member leaves by deleting its node.
    leaves_by_deleting unless LeavesInWordsOnly;
    /// A member's points on the hash ring depend only on its name.
    places_members_by_name unless RingByPlace;
    /// Keys are assigned by the hash ring.
    routes_by_ring unless KeysByRemainder;
}
