//! Lists the warnings about a run of programs.
//!
//! A warning must not stand in for a verdict. If zabsim has seen something go wrong, return a
//! finding. If the user asked for something that did not happen, make it a [doubt](WarningKind::doubt).
//! Any other variant states why the verdict is right regardless.

/// The reason for a warning about a run.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum WarningKind {
    /// A scripted fault was skipped, or found nothing to act on.
    IdleFault,
    /// A program has loaded an assertion SDK, but evaluated no assertion and declares no other property.
    IdleSdk,
    /// A line that would start a claim has no newline.
    UnfinishedClaim,
    /// Every connection to some address has failed. That is a doubt only if none succeeded, because
    /// programs probe optional peers.
    Unreachable,
    /// It adds detail to a failure that the run reports anyway.
    Explanation,
    /// The servers or the platform have reacted as real ones do, and the checks see the result. An
    /// example is a clamped session timeout.
    Reaction,
    /// A system call behaves differently from Linux, or threads have fewer preemptions. The checks
    /// apply to what the program then did.
    Simulation,
    /// A program uses real files, because its scenario asks for that.
    RealFiles,
    /// A program or its log was silent, as a correct one can be.
    Silence,
    /// A hint about load or style, which breaks no promise of the application.
    Hint,
    /// The scenario allows this, with `strict = false`, `hints` or `[[accept]]`.
    Allowed,
    /// A program has exited without its connection and has recovered, which many do by design.
    Restart,
    /// A watch that never fires without faults was not set again. A wait at startup looks the same.
    IdleWatch,
}

impl WarningKind {
    /// The kinds that leave a set undecided if all its runs have them. Campaign journals refer to
    /// them by position, so new ones belong at the end.
    pub const DOUBTS: [WarningKind; 4] = [
        Self::IdleFault,
        Self::IdleSdk,
        Self::UnfinishedClaim,
        Self::Unreachable,
    ];

    /// Returns the problem and the remedy for a set of which every run has this warning, or `None`
    /// if its verdict is right regardless.
    pub fn doubt(self) -> Option<(&'static str, &'static str)> {
        use WarningKind::*;
        match self {
            IdleFault => Some((
                "a scripted fault had no effect",
                "correct or remove the fault that the warning names",
            )),
            IdleSdk => Some((
                "no assertion of the SDK was evaluated",
                "make the programs reach their assertions",
            )),
            UnfinishedClaim => Some((
                "a claim was not checked",
                "end the claim's line with a newline",
            )),
            Unreachable => Some((
                "every connection of the programs failed",
                "correct the address that the warning names",
            )),
            Explanation | Reaction | Simulation | RealFiles | Silence | Hint | Allowed
            | Restart | IdleWatch => None,
        }
    }
}
