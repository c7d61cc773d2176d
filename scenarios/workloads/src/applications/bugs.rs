//! The application rules that an injected bug can break. Application code calls these functions to
//! decide whether to follow a rule. Without an injected bug, every rule applies.

zabsim_bugs::breakable_rules! {
    // Workflows
    /// A new scheduler plans the runs that became due before it was elected.
    catches_up_on_due_runs unless SchedulesFromNowOn;
    /// A workflow runs only at the times in its schedule.
    follows_schedules unless ScheduleNotRead;
    /// A run is planned together with a check of the configuration's version.
    plans_by_current_configuration unless PlansByMemory;
    /// A task starts when all of its dependencies are done.
    waits_for_all_dependencies unless OneDependencyWillDo;
    /// A task is marked as queued only after it has been queued.
    queues_before_marking unless QueuedInWordsOnly;
    /// A task that has taken effect is not executed again.
    skips_effective_task unless TaskDoneAgain;

    // The search cluster
    /// The shards of a lost node are reassigned immediately.
    reassigns_lost_shards unless OrphansWait;
    /// Rebalancing moves as few shards as possible.
    moves_few_shards unless ShardsByRemainder;
    /// A change is removed from its queue only after it is stored.
    stores_before_removing unless AcknowledgedFirst;
    /// An older change does not replace a newer document.
    compares_document_versions unless VersionsNotCompared;

    // Pipelines
    /// A new worker resumes at the checkpoint.
    resumes_at_checkpoint unless BeginsWithTheNewest;
    /// The results and the checkpoint are written in one transaction.
    writes_checkpoint_with_results unless CheckpointApart;
    /// A worker reads the checkpoint again after a lost response.
    rereads_after_lost_answer unless BatchWrittenAgain;

    // Service discovery
    /// A caller refreshes a stale list of instances before it uses the list.
    calls_only_recently_seen unless CallsByMemory;
    /// Only instances that report being ready are called.
    calls_only_ready unless HealthNotRead;
    /// A release that is published during an installation is installed next.
    installs_each_release unless ReleaseSkipped;

    // Tables
    /// An `UPDATE` is conditional on the version of its row.
    updates_by_version unless RowsWrittenBlindly;
    /// A row shows a write only after ZooKeeper has acknowledged it.
    shows_only_answered_writes unless RowsBeforeAnswers;
    /// The row of a deleted node is removed.
    drops_deleted_rows unless DeletedRowsStay;
}
