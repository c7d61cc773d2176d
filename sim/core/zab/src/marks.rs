//! Coverage marks: rare code paths that a peer reports with [`Note::Mark`](crate::Note::Mark), so
//! that a campaign can list the paths that it never reached.

use crate::{Effect, Note};

/// The name and a one-sentence description of each coverage mark.
pub const MARKS: &[(&str, &str)] = &[
    (
        "ackepoch-minus-one",
        "A learner had already accepted the leader's epoch, so its ACKEPOCH did not count.",
    ),
    (
        "ahead-of-leader",
        "A leader that was not yet established rejected a learner with a newer history.",
    ),
    (
        "blank-join",
        "A server with a blank disk requested synchronization.",
    ),
    (
        "blank-proof",
        "An established leader confirmed its quorum before it counted a blank server.",
    ),
    (
        "blank-ready",
        "A blank server finished synchronizing and became eligible to vote.",
    ),
    (
        "commit-before-uptodate",
        "A COMMIT arrived between NEWLEADER and UPTODATE (ZOOKEEPER-4394).",
    ),
    (
        "config-outdone",
        "A leader rejected a learner that had a newer configuration.",
    ),
    (
        "config-proven",
        "A leader learned from a learner that the configuration in its log is committed.",
    ),
    (
        "configuration-learned",
        "A server received a newer configuration during an election.",
    ),
    (
        "disk-diff-not-needed",
        "A log read for a DIFF became unnecessary before it completed.",
    ),
    (
        "disk-diff-overtaken",
        "While a leader read a DIFF from disk, the next transactions were evicted from memory.",
    ),
    (
        "disk-diff-unavailable",
        "The log on disk could not serve a DIFF.",
    ),
    (
        "drain-abandoned-snapshot",
        "A server stopped leading or following while it was writing a snapshot.",
    ),
    (
        "drain-received-snapshot",
        "A learner stopped following while it was receiving the leader's snapshot.",
    ),
    (
        "drain-reload",
        "A server stopped leading or following, and discarded state that was only in memory \
         (ZOOKEEPER-3642).",
    ),
    (
        "drain-replayed-tail",
        "A server stopped leading or following, and applied its possibly uncommitted log tail \
         (ZOOKEEPER-2845).",
    ),
    (
        "drain-unfinished-truncation",
        "A learner stopped following while it was truncating its log.",
    ),
    (
        "election-better-vote",
        "A looking server adopted a better vote from its own round.",
    ),
    (
        "election-joined-established",
        "A looking server found an established leader and joined it.",
    ),
    (
        "election-late-riser-ignored",
        "During the finalize wait, a server ignored an equal or worse vote from another round.",
    ),
    (
        "election-old-round-ignored",
        "A vote from an earlier round was ignored.",
    ),
    (
        "election-outcome-heard",
        "A looking server received votes from servers that had already decided its round.",
    ),
    (
        "election-reconsidered",
        "A better vote arrived during the finalize wait.",
    ),
    (
        "election-round-taken-over",
        "A looking server adopted another server's round.",
    ),
    (
        "epoch-outdone",
        "A leader stepped down because a learner had accepted a higher epoch.",
    ),
    (
        "epoch-too-low",
        "A learner rejected a leader whose epoch was below its accepted epoch.",
    ),
    (
        "hand-over",
        "A reconfiguration removed the leader, and its designated successor took over without an \
         election.",
    ),
    (
        "leader-link-broke",
        "A learner lost its link to the leader after discovery had begun.",
    ),
    (
        "leader-lost-quorum",
        "An established leader stepped down because no quorum responded within syncLimit.",
    ),
    (
        "leader-never-established",
        "An elected leader stepped down because it had no quorum within initLimit.",
    ),
    (
        "leader-retired",
        "A leader activated a configuration that excludes it, and stopped committing.",
    ),
    (
        "leader-silent",
        "A learner timed out waiting for its leader.",
    ),
    (
        "leader-unreachable",
        "A learner could not connect to the leader that it had elected.",
    ),
    (
        "learner-behind",
        "A leader disconnected a learner that did not acknowledge a proposal within syncLimit.",
    ),
    (
        "learner-silent",
        "A leader disconnected a learner that did not respond or synchronize in time.",
    ),
    (
        "link-replaced",
        "A learner reconnected while its old link still appeared open.",
    ),
    (
        "new-role",
        "A reconfiguration turned a follower into an observer or the reverse, and it rejoined.",
    ),
    (
        "proposal-before-uptodate",
        "A proposal arrived between NEWLEADER and UPTODATE.",
    ),
    (
        "proposal-refused",
        "The state machine made a proposal while the peer could not accept one.",
    ),
    (
        "recovery-dead-generation",
        "Recovery found files of a database that a leader's snapshot had replaced.",
    ),
    (
        "recovery-history-ahead-of-epoch",
        "Recovery found a log from a later epoch than currentEpoch, after a crash between the two \
         writes.",
    ),
    (
        "recovery-older-snapshot",
        "The newest snapshot was invalid, so recovery used an older one and the log after it.",
    ),
    (
        "recovery-pending-configuration",
        "Recovery found a reconfiguration that may be uncommitted, so both configurations need a \
         quorum.",
    ),
    (
        "recovery-read-again",
        "Two reads of one file differed during recovery.",
    ),
    ("recovery-torn-tail", "Recovery truncated a torn log tail."),
    (
        "rollover",
        "A leader stepped down because the zxid counter was exhausted (ZOOKEEPER-1277).",
    ),
    (
        "snap-below-floor",
        "A learner received a snapshot because it could not truncate its log far enough.",
    ),
    (
        "snap-below-tail",
        "A learner installed a snapshot older than the tail of its own log (ZOOKEEPER-2832).",
    ),
    (
        "snap-crosses-epoch",
        "A learner received a snapshot because a truncation would have crossed an epoch.",
    ),
    (
        "snap-new-epoch-zxid",
        "A learner received a snapshot because it reported a zxid with counter 0 beyond the \
         leader's history.",
    ),
    ("snap-too-old", "A learner was too far behind for a DIFF."),
    (
        "snapshot-refused-by-application",
        "The state machine could not restore the leader's snapshot.",
    ),
    (
        "sync-amid-proposals",
        "A learner synchronized while proposals that it had to acknowledge were in flight.",
    ),
];

/// Reports that the coverage mark `name` was reached.
pub(crate) fn mark(name: &'static str, out: &mut Vec<Effect>) {
    debug_assert!(
        MARKS.iter().any(|(known, _)| *known == name),
        "no such mark: {name}"
    );
    out.push(Effect::Note(Note::Mark(name)));
}
