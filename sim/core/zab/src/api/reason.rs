//! Reasons why a peer steps down, rejects a message or stops.
//!
//! Code should match on the variants, because their texts are meant for people. Upper-case words
//! such as DIFF are the packet types of [`Message`](crate::Message). A *learner* is a follower or
//! an observer.

use std::fmt;
use std::ops::Deref;

/// Defines an enum with one fixed text per variant. `Display` prints the text, and `Debug` prints
/// it in quotes.
macro_rules! reasons {
    ($(#[$about:meta])* $name:ident { $($(#[$doc:meta])* $variant:ident $text:literal,)+ }) => {
        $(#[$about])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $($(#[$doc])* $variant,)+
        }

        impl $name {
            /// All variants, in declaration order.
            pub const ALL: &[$name] = &[$($name::$variant,)+];

            /// Returns the text for this reason, without a final period.
            pub const fn text(self) -> &'static str {
                match self {
                    $($name::$variant => $text,)+
                }
            }
        }

        impl Deref for $name {
            type Target = str;

            fn deref(&self) -> &str {
                self.text()
            }
        }

        impl fmt::Display for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                f.pad(self.text())
            }
        }

        impl fmt::Debug for $name {
            fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
                fmt::Debug::fmt(self.text(), f)
            }
        }
    };
}

reasons! {
    /// Why a peer stopped leading, following or observing.
    StepDownReason {
        /// The leader has committed the last zxid of its epoch.
        CounterUsedUp "the zxid counter is exhausted",
        /// The learner received an illegal message from its leader.
        IllegalMessage "the leader sent an illegal message",
        /// The learner's link to its leader broke.
        LinkBroke "the link to the leader broke",
        /// All of the learner's attempts to connect to its leader failed.
        LeaderUnreachable "the leader cannot be reached",
        /// The learner timed out waiting for a message from its leader.
        LeaderSilent "the leader timed out",
        /// The leader proposed an epoch below the learner's acceptedEpoch.
        EpochTooLow "the leader's epoch is lower than the accepted one",
        /// The learner's application could not load the snapshot that the leader sent.
        SnapshotRefused "the application cannot restore the leader's snapshot",
        /// A reconfiguration removed the learner's leader, which designated a successor.
        HandedOver "the leader transferred leadership",
        /// A reconfiguration changed the learner from follower to observer, or the reverse.
        NewRole "the new configuration gives it another role",
        /// A reconfiguration removed the leader from the voters.
        NoVoter "it is not a voter in the configuration that it activated",
        /// A learner reported an acceptedEpoch above the leader's epoch.
        HigherEpochAccepted "a learner has accepted a higher epoch",
        /// The leader could not establish its epoch, because one step exceeded `initLimit`.
        NoQuorumInTime "no quorum within initLimit",
        /// The leader and the followers that responded within `syncLimit` are not a quorum.
        QuorumLost "no quorum of synchronized followers",
    }
}

reasons! {
    /// Why a message is illegal in the receiver's phase.
    IllegalMessage {
        /// NEWLEADER has a different epoch than the preceding LEADERINFO.
        OtherEpoch "the epoch differs from the one in LEADERINFO",
        /// NEWLEADER arrived before all the commits that DIFF had announced.
        HistoryMissing "the DIFF ended before its announced zxid",
        /// The response to a `sync` does not match the learner's oldest pending `sync` request.
        UnknownBarrier "it does not match the next pending barrier",
        /// A learner received a message that its current stage does not allow.
        UnexpectedByLearner "not expected by a learner at this point",
        /// A leader received a message that the sender's current stage does not allow.
        UnexpectedFromLearner "not expected from a learner at this point",
        /// TRUNC would remove nothing, or names a zxid below the learner's oldest snapshot.
        NoSuchCut "the truncation point is not in this log",
        /// A snapshot chunk arrived without a preceding SNAP, or after the last chunk.
        NoSnapshotUnderWay "no snapshot is being sent",
        /// A proposal or commit arrived before DIFF, TRUNC or SNAP.
        BeforeSynchronization "before DIFF, TRUNC or SNAP",
        /// A proposal or commit arrived between SNAP and the snapshot's last chunk.
        InsideSnapshot "during a snapshot transfer",
        /// A follower received INFORM, which is meant for observers.
        InformToFollower "a follower expects PROPOSAL and COMMIT",
        /// An observer received PROPOSAL or COMMIT after NEWLEADER.
        ProposalToObserver "an observer expects INFORM",
        /// A proposal or commit is out of order, or leaves a gap in the history.
        NotNextInHistory "it does not continue this server's history",
    }
}

/// Why a peer stopped permanently. Each variant holds a text that states what was found, where, and
/// what was expected. Rewording a text changes the fingerprints of failures that quote it.
#[derive(Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum FatalReason {
    /// A disk operation failed.
    DiskFailed(String),
    /// Recovery found damage that a crash alone cannot explain.
    DiskRefused(String),
    /// The leader requested a truncation that this server's log cannot perform.
    CannotTruncate(String),
    /// The application cannot restore a snapshot from this server's own disk.
    CannotRestore(String),
    /// The highest possible epoch has already been accepted.
    NoEpochLeft(String),
}

impl Deref for FatalReason {
    type Target = str;

    fn deref(&self) -> &str {
        match self {
            FatalReason::DiskFailed(text)
            | FatalReason::DiskRefused(text)
            | FatalReason::CannotTruncate(text)
            | FatalReason::CannotRestore(text)
            | FatalReason::NoEpochLeft(text) => text,
        }
    }
}

impl fmt::Display for FatalReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.pad(self)
    }
}

impl fmt::Debug for FatalReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(&**self, f)
    }
}
