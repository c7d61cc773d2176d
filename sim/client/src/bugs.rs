//! The rules of the client and its recipes that an injected bug can break. The code that keeps a rule asks here whether it holds; without an injected
//! bug all of them do.

zabsim_bugs::breakable_rules! {
    // The session
    /// Notifications count towards what a client has seen.
    counts_zxids_of_events unless EventsNotCounted;
    /// Watches are set again on each connection.
    sets_watches_again unless WatchesForgotten;
    /// Watches are set again relative to the last reply.
    sets_watches_from_last_reply unless RelativeIsSeen;

    // Locks and elections
    /// After a lost create, only a node of the present session is taken for one's own.
    adopts_only_own_node unless AdoptFoundNode;
    /// A node whose creation went unanswered is looked for and deleted.
    deletes_node_of_lost_create unless NoBackgroundDelete;
    /// The deletion of a contender's node is repeated until it is answered.
    repeats_lost_delete unless NoRetryOnCleanup;
    /// An acquisition that fails deletes its node.
    deletes_node_on_failure unless NoCleanupOnRetryFailure;
    /// Sequence numbers are compared as numbers.
    sorts_sequences_as_numbers unless SortByString;
    /// Contenders are ordered by their sequence numbers, not by their names.
    sorts_by_sequence_alone unless SortByFullName;
    /// A contender leaves no watch on a predecessor that is gone.
    watches_only_existing_predecessor unless ExistsWatchOnPredecessor;
    /// A contender that is woken looks at the line again.
    looks_again_when_woken unless WatchFiredMeansHeld;
    /// Each hold has a token of its own.
    gives_each_hold_a_token unless TokenReused;
    /// A holder without a connection is no longer sure.
    doubts_holds_when_disconnected unless HoldsThroughDisconnection;
    /// A fenced resource refuses tokens below the greatest that it has seen.
    refuses_stale_tokens unless ResourceIgnoresFence;
    /// A reader waits for every writer before it.
    reader_waits_for_all_writers unless ReaderAsksNeighbour;
    /// A writer waits for readers, too.
    writer_waits_for_readers unless WriterPassesReaders;
    /// A semaphore admits as many clients as it has permits.
    keeps_to_permits unless OnePermitMore;
    /// A client that only tries a semaphore stands in line as all others.
    tries_permit_in_line unless PermitsCountedFirst;
    /// A reentrant lock is free after its last release.
    last_release_frees_lock unless InnerFreesOuter;
    /// A client that asks for a lock back waits until it is given back.
    waits_after_revocation unless AskedMeansFree;
    /// Several locks are taken in the order of their paths.
    takes_locks_in_order unless LocksTakenAsNamed;

    // Queues and counters
    /// Elements are ordered by their sequence numbers.
    orders_elements_by_sequence unless ElementsByName;
    /// An element is the client's whose deletion succeeded.
    takes_only_what_it_deleted unless LateTakerHasIt;
    /// Ranks are compared as numbers.
    sorts_ranks_as_numbers unless RanksAsText;
    /// Elements of one rank are ordered by their sequence numbers.
    orders_equal_ranks_by_sequence unless EqualsByName;
    /// An element that is claimed is left alone.
    skips_claimed_elements unless ClaimsNotLooked;
    /// An element stays until the work on it is done.
    removes_element_when_done unless DoneWhenClaimed;
    /// A counter is set at the version that was read.
    sets_counter_by_version unless CounterSetBlindly;
    /// After a lost answer a client finds out whether it has added.
    looks_up_lost_addition unless CounterAddsAgain;
    /// A block of numbers whose answer was lost is not used.
    gives_up_lost_block unless LostBlockIsOwn;
    /// A block of numbers ends before the next one begins.
    keeps_blocks_apart unless BlocksOverlap;

    // Barriers and transactions
    /// A client that is woken at a double barrier looks whether all have come.
    counts_again_when_woken unless WokenGoesOn;
    /// Clients behind a double barrier do not count for its next round.
    counts_only_those_outside unless ThoseInsideWait;
    /// A client leaves a double barrier when all are through.
    leaves_with_all unless OneIsThrough;
    /// A client at a barrier syncs before it looks.
    syncs_before_barrier unless GateSeenFromAfar;
    /// A client passes a barrier when it has seen that open.
    passes_only_open_barrier unless AnyNewsOpens;
    /// Setting or removing a barrier is repeated after a lost answer.
    repeats_lost_barrier_change unless TurnedInDoubt;
    /// A transaction commits only with the votes of all.
    commits_with_all_votes unless SilenceIsConsent;
    /// A client that gives up learns the outcome from the service.
    aborts_through_service unless AbortsAlone;

    // Caches and groups
    /// A cache reads again after a lost connection.
    reads_again_after_reconnect unless NotReadAgain;
    /// A cache syncs before it reads in a new session.
    syncs_in_new_session unless ViewBeginsAnywhere;
    /// A node cache returns the value that it was told of.
    returns_newest_value unless OneValueBehind;
    /// A node that was created anew is newer, whatever its version.
    accepts_recreated_node unless OldVersionIsOld;
    /// A member creates a node of its own.
    joins_with_own_node unless NamesakeIsOwn;
    /// A member has left when its node is gone.
    leaves_by_deleting unless LeavesInWordsOnly;
    /// A member's places on the ring depend on its name alone.
    places_members_by_name unless RingByPlace;
    /// Keys are assigned by the ring.
    routes_by_ring unless KeysByRemainder;
}
