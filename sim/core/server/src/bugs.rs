//! The rules of the server that an injected bug can break.
//!
//! Each entry `rule unless Bug;` defines a method `rule()` that returns true unless `Bug` is
//! injected. The code that implements a rule calls that method, and behaves incorrectly if it
//! returns false.

zab::breakable_rules! {
    // Sessions
    /// Once the leader has prepared a session's close, that session's later requests fail.
    refuses_closing_session unless NoClosingFlagInPrep;
    /// Activity does not revive a closing session.
    closing_is_final unless TouchRevivesClosing;
    /// A new leader gives each session its full timeout.
    grants_full_timeout_at_takeover unless SessionsEndWithLeader;
    /// A session belongs to its newest connection.
    moves_owner_on_reattach unless ReattachKeepsOwner;
    /// Requests from a connection that a session has left are refused.
    refuses_former_connection unless IgnoreOwner;
    /// A server refuses a client that has seen a later zxid than the server's.
    refuses_client_from_future unless AcceptClientFromFuture;
    /// A session reattaches to a server only after that server has applied the session's earlier
    /// writes.
    applies_writes_before_reattach unless MovesBeforeItsWrites;
    /// A closeSession transaction lists all of the session's ephemeral nodes.
    deletes_all_ephemerals unless EphemeralOutlivesSession;
    /// A session's timeout is within the configured bounds.
    clamps_timeout unless TimeoutNotClamped;
    /// A server closes a new connection if it is at its limit.
    enforces_connection_limit unless OneConnectionMore;

    // Preparing transactions
    /// setData requires the WRITE permission.
    checks_acl_on_write unless AclNotChecked;
    /// setData checks the expected version.
    checks_version_on_write unless VersionNotChecked;
    /// A sequence number counts all children ever created under the parent, not the current
    /// children.
    numbers_by_creations unless SequenceFromChildren;
    /// A failed multi has no effect on later requests.
    rolls_back_failed_multi unless MultiNotRolledBack;
    /// The leader does not remove a container that never had a child.
    keeps_unused_container unless ContainerSweptEarly;
    /// A check outside a multi does not become a transaction.
    answers_lone_check_locally unless CheckAsTransaction;
    /// An epoch ends before its zxid counter overflows.
    ends_epoch_at_last_counter unless NoRolloverGuard;
    /// Servers read records of any length from one another.
    reads_records_of_any_length unless LongRecordUnread;

    // The tree and its snapshots
    /// The deletion of a child changes its parent's pzxid.
    delete_sets_pzxid unless PzxidNotOnDelete;
    /// A replayed delete updates the parent even if the node is already gone.
    replayed_delete_updates_parent unless ReplayOverwritesParent;
    /// A create sets the parent's child counter to the value in the transaction.
    create_carries_parent_cversion unless CreateWithoutParentCversion;
    /// The end of a session deletes the nodes that its transaction lists.
    close_deletes_listed_ephemerals unless CloseSessionRecomputes;
    /// A snapshot has every ACL that its nodes use.
    snapshot_has_acls_of_its_nodes unless AclTableBeforeNodes;
    /// A snapshot includes the session table.
    snapshot_has_sessions unless SnapshotWithoutSessions;
    /// A snapshot is named after the last applied zxid.
    names_snapshot_by_tree unless SnapshotClaimsCommitted;

    // Replies and watches
    /// A learner serves clients only after applying the commits from synchronization.
    serves_when_caught_up unless ServeBeforeSyncCommitsApplied;
    /// A read waits for the earlier requests on its connection.
    answers_in_order unless ReadsOvertake;
    /// A reply's header carries the last applied zxid.
    reply_names_applied_state unless ReplyZxidIsLastProposed;
    /// A watch event is sent before the reply to the write that triggered the event.
    notifies_before_reply unless WatchAfterReply;
    /// A watch event is sent even if its connection has no pending request.
    flushes_notifications unless NotificationNotFlushed;
    /// Each change of a multi fires watches.
    every_change_fires_watches unless WatchLostOnMulti;
    /// checkWatches does not report a watch that has already fired.
    denies_fired_watch unless FiredWatchIsThere;
}
