//! Reasons why a peer steps down, rejects a message or stops.
//!
//! Code should match on the variants, because the message texts are meant for people. Upper-case
//! words such as DIFF are the packet types of [`Message`](crate::Message).

use std::fmt;
use std::ops::Deref;

/// Defines an enum with one fixed message per variant. `Debug` prints the message in quotes.
macro_rules! reasons {
    ($(#[$about:meta])* $name:ident { $($variant:ident $message:literal,)+ }) => {
        $(#[$about])*
        #[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
        pub enum $name {
            $(#[doc = concat!($message, ".")] $variant,)+
        }

        impl $name {
            /// All variants, in declaration order.
            pub const ALL: &[$name] = &[$($name::$variant,)+];

            /// Returns the message, without a final period.
            pub const fn text(self) -> &'static str {
                match self {
                    $($name::$variant => $message,)+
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
        CounterUsedUp "the zxid counter is exhausted",
        IllegalMessage "the leader sent an illegal message",
        LinkBroke "the link to the leader broke",
        LeaderUnreachable "the leader cannot be reached",
        LeaderSilent "the leader timed out",
        EpochTooLow "the leader's epoch is lower than the accepted one",
        SnapshotRefused "the application cannot restore the leader's snapshot",
        HandedOver "the leader transferred leadership",
        NewRole "the new configuration gives it another role",
        NoVoter "it is not a voter in the configuration that it activated",
        HigherEpochAccepted "a learner has accepted a higher epoch",
        NoQuorumInTime "no quorum within initLimit",
        QuorumLost "no quorum of synchronized followers",
    }
}

reasons! {
    /// Why a message is illegal in the receiver's phase.
    IllegalMessage {
        OtherEpoch "the epoch differs from the one in LEADERINFO",
        HistoryMissing "the DIFF ended before its announced zxid",
        UnknownBarrier "it does not match the next pending barrier",
        UnexpectedByLearner "not expected by a learner at this point",
        UnexpectedFromLearner "not expected from a learner at this point",
        NoSuchCut "the truncation point is not in this log",
        NoSnapshotUnderWay "no snapshot is being sent",
        BeforeSynchronization "before DIFF, TRUNC or SNAP",
        InsideSnapshot "during a snapshot transfer",
        InformToFollower "a follower expects PROPOSAL and COMMIT",
        ProposalToObserver "an observer expects INFORM",
        NotNextInHistory "it does not continue this server's history",
    }
}

/// Why a peer stopped permanently. Each variant holds a message that states what was found, where,
/// and what was expected. Rewording a message changes the fingerprints of failures that quote it.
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
