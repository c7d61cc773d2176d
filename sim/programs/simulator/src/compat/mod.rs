//! The released types and functions that the engine has replaced with its own.
//!
//! Each keeps its released path, shape and behavior, and converts to the engine's type on the way
//! in and out. The encodings that released accessors need exist only here. The engine never uses
//! this module.

pub mod ambient;
pub mod debugging;
pub(crate) mod directed;
mod ensemble;
mod faults;
pub(crate) mod functions;
pub(crate) mod live;
mod plan_type;
pub(crate) mod program;
pub(crate) mod run;
mod settings;
pub mod verification;

/// The plan of a run: its ensemble, clients and faults.
///
/// Times are in microseconds of virtual time since the start of the run, unless a name says
/// otherwise. If faults wait for a warm-up or for programs to become ready, their times count from
/// the end of that wait.
pub mod plan {
    pub use super::ensemble::{Ensemble, Environment, RealServerSettings};
    pub use super::faults::{EventPattern, Fault, ScriptedOp, Trigger};
    pub use super::plan_type::Plan;
    pub use crate::spec::{
        ClaimOptions, DeliberateExit, Expectation, HistorySpec, HostOptions, Poll, PollSource,
        ProgramKind, Readiness, Requirement, RestartPolicy, SecuritySettings, ViewedPart,
    };
    pub use zabsim_engine::internal::compat::action::Action;
    pub use zabsim_engine::internal::compat::target::Target;
    pub use zabsim_engine::internal::spec::{
        BranchPoint, Branching, ClientOptions, FileSource, FileSystem, Hint, HintLevel, HostTarget,
        ProgramFault, SEEDS_PER_COLD_RUN, SEEDS_PER_WARM_UP, STAGES, ServerProgram, Unsynced,
        WarmUp,
    };

    /// Limits on the time and memory that a run, or its recording and trace, can take.
    ///
    /// Input that exceeds a limit is rejected before the run starts. If a limit is reached only
    /// during the run, the run ends early and its verdict names the limit.
    pub mod limits {
        pub use crate::spec::{PATTERN_BYTES_MAX, PatternBudget, PatternError};
        pub use zabsim_engine::internal::spec::limits::{
            Capture, Captured, FLAP_CYCLES_MAX, HISTORY_LIMIT_CHECK, HISTORY_LIMIT_VARIABLE,
            HOST_ACTIONS_MAX, HostAction, HostActivity, HostDirectories, LANDMARKS_MAX, Landmark,
            LandmarkEvent, PROCESSES_MAX, Process, RANDOM_FAULT_TICKS_MAX, RESTART_US_MIN,
            StepWindow, TRACE_CHECKPOINT_EVENTS, address_space_mib, history_limit_mib,
            set_history_limit_mib,
        };
    }

    #[doc(hidden)]
    pub use self::{Environment as Climate, RealServerSettings as ForeignServer};

    #[doc(hidden)]
    pub mod action_table {
        pub use zabsim_engine::internal::compat::fields::KeyedField;
        pub use zabsim_engine::internal::spec::action_table::{Presence, Properties, Row};
    }

    #[doc(hidden)]
    pub mod fields {
        pub use zabsim_engine::internal::compat::fields::Field;
        pub use zabsim_engine::internal::spec::fields::{Integer, Unnamed};
    }

    #[doc(hidden)]
    pub mod settings {
        pub use crate::compat::ensemble::{Ensemble, Environment};
        pub use crate::compat::settings::{ENVIRONMENT, SETTINGS, Setting};
    }
}
