//! The rules of the service that an injected bug can break. The code that keeps a rule asks here whether it holds; without an injected
//! bug all of them do.

zab::breakable_rules! {
    // Sessions
    /// A session whose end is prepared can ask for nothing more.
    refuses_closing_session unless NoClosingFlagInPrep;
    /// A session that is being closed stays so, whatever is heard of it.
    closing_is_final unless TouchRevivesClosing;
    /// A new leader gives each session its full timeout.
    grants_full_timeout_at_takeover unless SessionsEndWithLeader;
    /// A session belongs to its newest connection.
    moves_owner_on_reattach unless ReattachKeepsOwner;
    /// Requests from a connection that a session has left are refused.
    refuses_former_connection unless IgnoreOwner;
    /// A server refuses a client that has seen a newer state.
    refuses_client_from_future unless AcceptClientFromFuture;
    /// A session goes on at a server when that has applied its earlier writes.
    applies_writes_before_reattach unless MovesBeforeItsWrites;
    /// The end of a session names all of its ephemeral nodes.
    deletes_all_ephemerals unless EphemeralOutlivesSession;

    // Preparing transactions
    /// setData needs the permission to write.
    checks_acl_on_write unless AclNotChecked;
    /// setData needs the expected version.
    checks_version_on_write unless VersionNotChecked;
    /// A sequence number counts the creations below a node.
    numbers_by_creations unless SequenceFromChildren;
    /// A failed multi leaves nothing behind.
    rolls_back_failed_multi unless MultiNotRolledBack;
    /// A container that never had a child stays.
    keeps_unused_container unless ContainerSweptEarly;
    /// A check outside of a multi is no transaction.
    answers_lone_check_locally unless CheckAsTransaction;
    /// An epoch ends before its counter runs over.
    ends_epoch_at_last_counter unless NoRolloverGuard;
    /// Servers read records of any length from one another.
    reads_records_of_any_length unless LongRecordUnread;

    // The tree and its snapshots
    /// The deletion of a child changes its parent's pzxid.
    delete_sets_pzxid unless PzxidNotOnDelete;
    /// A replayed deletion changes the parent though the node is gone already.
    replayed_delete_updates_parent unless ReplayOverwritesParent;
    /// A creation sets its parent's count to what the leader said.
    create_carries_parent_cversion unless CreateWithoutParentCversion;
    /// The end of a session deletes the nodes that its transaction lists.
    close_deletes_listed_ephemerals unless CloseSessionRecomputes;
    /// A snapshot has every ACL that its nodes use.
    snapshot_has_acls_of_its_nodes unless AclTableBeforeNodes;
    /// A snapshot has the table of sessions.
    snapshot_has_sessions unless SnapshotWithoutSessions;
    /// A snapshot is named by what the tree has applied.
    names_snapshot_by_tree unless SnapshotClaimsCommitted;

    // Answers and watches
    /// A learner serves when the commits of its synchronization are applied.
    serves_when_caught_up unless ServeBeforeSyncCommitsApplied;
    /// A read waits for what its client asked for earlier.
    answers_in_order unless ReadsOvertake;
    /// A reply's header names what is applied.
    reply_names_applied_state unless ReplyZxidIsLastProposed;
    /// A notification leaves before the reply to its change.
    notifies_before_reply unless WatchAfterReply;
    /// Each change of a multi fires watches.
    every_change_fires_watches unless WatchLostOnMulti;
    /// checkWatches finds no watch that has fired.
    denies_fired_watch unless FiredWatchIsThere;
}
