//! The supervisor's inputs and effects.

use zabsim_types::Time;
use zabsim_types::machine::{ProgramEnd, Unsynced};

/// The index of a unit, in the order of the policies.
pub type UnitId = usize;

/// The progress of the run at the time of an input.
#[derive(Clone, Copy, Debug)]
pub struct Progress {
    /// The virtual time.
    pub now: Time,
    /// Whether the faults have begun, so that the run no longer waits for any unit to be ready.
    pub have_faults_begun: bool,
    /// Whether any fault has taken effect so far.
    pub has_fault_fired: bool,
    /// Whether all faults have ended.
    pub have_faults_ended: bool,
}

/// An event or a command for the supervisor.
#[derive(PartialEq, Debug)]
pub enum Input {
    /// Starts the units that wait for no other program, except the checks.
    Begin,
    /// A deadline of the unit may be due.
    Timer(UnitId),
    /// The files for an [`Effect::Launch`] are in place.
    Prepared(UnitId),
    /// The command of an [`Effect::Launch`] has started.
    Launched(UnitId),
    /// The unit has shown a sign of readiness, such as a successful health check. It counts only
    /// while the program is running.
    Ready(UnitId),
    /// The unit's health check has failed.
    CheckFailed(UnitId),
    /// The platform stops the running unit because it seems broken. That counts as a failure.
    Condemn(UnitId),
    /// The unit's liveness probe has succeeded.
    Alive(UnitId),
    /// The unit's sign of readiness has disappeared.
    Unready(UnitId),
    /// The unit's command has ended, or could not start.
    Exited(UnitId, ProgramEnd),
    /// Cancels the restart of a unit that cannot start, unless its platform has a backoff.
    Abandon(UnitId),
    /// A fault kills the unit, which stays down until [`Input::Recover`].
    Crash(UnitId, Unsynced),
    /// The faults that crashed the unit have ended.
    Recover(UnitId),
    /// The unit loses its files, so that its next start sets it up again.
    Wipe(UnitId),
    /// Adds a unit to a rolling restart.
    QueueRestart {
        /// The unit to restart.
        unit: UnitId,
        /// The ID of the rolling restart.
        id: u32,
        /// Whether the unit restarts with its upgraded version. `None` keeps its version.
        upgrades: Option<bool>,
        /// The number of the restart's units that may be unready at a time.
        at_once: u32,
    },
    /// Advances the rolling restarts. A timer does that too.
    ContinueRestarts,
    /// All faults have ended.
    EndFaults,
    /// Keeps the failures before this time from counting toward a crash loop. A restarted service
    /// may refuse to run until its previous session has expired, as Kafka does.
    ExcuseFailuresUntil(Time),
    /// The time allowed for recovery has passed, so the services that are not ready are overdue, as
    /// are the units whose last health check failed.
    EndRecovery,
    /// Stops the workloads for good, if a check will follow.
    StopWorkloads,
    /// Starts the checks.
    StartChecks,
    /// The response to an [`Effect::Resume`].
    Resume(UnitId, Continuation),
}

/// Something that the caller must do or record for a unit.
#[derive(PartialEq, Debug)]
pub enum Effect {
    /// The unit has a new deadline.
    SetTimer,
    /// The unit starts.
    Starting,
    /// Start the unit's next command. Respond with [`Input::Prepared`] and [`Input::Launched`], or
    /// with [`Input::Exited`] as soon as that fails.
    Launch,
    /// The setup command has succeeded.
    SetUp,
    /// The unit has become ready by an [`Input::Ready`].
    Ready,
    /// The health check of a ready unit has failed as often in a row as its policy allows.
    Unhealthy,
    /// The health check of an unhealthy unit has succeeded.
    Healthy,
    /// All units have been ready, so the faults can begin.
    AllReady,
    /// The unit has failed to become ready, so the faults can never begin.
    NeverReady,
    /// Use the upgraded version for the next start if this is `true`, and otherwise the original.
    SelectVersion(bool),
    /// Send the stop signal, and set the timer for the kill.
    Terminate,
    /// End the unit's processes. Its machine loses power too, unless this is `Kept`.
    Kill(Unsynced),
    /// The platform may start the unit on another machine.
    ReleaseMachine,
    /// The program has ended, and will restart.
    Stopped(ProgramEnd),
    /// The program has ended permanently.
    Ended(ProgramEnd),
    /// The unit has stopped, and will not restart after all.
    Abandoned,
    /// Respond with [`Input::Resume`].
    Resume(Continuation),
}

/// The rest of a transition, which depends on the results of its earlier effects.
#[derive(PartialEq, Debug)]
pub struct Continuation(pub(super) Next);

#[derive(PartialEq, Debug)]
pub(super) enum Next {
    CheckStartTimeout,
    ContinueRestarts,
    FinishExit(ProgramEnd),
    FinishCrash,
    BecomeReady,
    UnblockDependents,
    FailStartup,
}
