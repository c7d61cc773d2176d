//! The released types and functions that the engine has replaced with its own.
//!
//! Each keeps its released path, shape and behavior, and converts to the engine's type on the way
//! in and out. The encodings that released accessors need exist only here. The engine never uses
//! this module.

mod action;
pub mod ambient;
pub mod debugging;
mod ensemble;
mod faults;
mod fields;
pub(crate) mod functions;
pub(crate) mod inputs;
pub(crate) mod live;
mod plan_type;
pub(crate) mod program;
pub(crate) mod run;
mod settings;
mod target;

/// The plan of a run: its ensemble, clients and faults.
///
/// Times are in microseconds of virtual time since the start of the run, unless a name says
/// otherwise. If faults wait for a warm-up or for programs to become ready, their times count from
/// the end of that wait.
pub mod plan {
    pub use super::action::Action;
    pub use super::ensemble::{Ensemble, Environment, RealServerSettings};
    pub use super::faults::{EventPattern, Fault, ScriptedOp, Trigger};
    pub use super::plan_type::Plan;
    pub use super::target::Target;
    pub use crate::spec::{
        BranchPoint, Branching, ClaimOptions, ClientOptions, DeliberateExit, Expectation,
        FileSource, FileSystem, Hint, HintLevel, HistorySpec, HostOptions, HostTarget, Poll,
        PollSource, ProgramFault, ProgramKind, Readiness, Requirement, RestartPolicy,
        SEEDS_PER_COLD_RUN, SEEDS_PER_WARM_UP, STAGES, SecuritySettings, ServerProgram, Unsynced,
        ViewedPart, WarmUp, limits,
    };

    #[doc(hidden)]
    pub use self::{Environment as Climate, RealServerSettings as ForeignServer};

    #[doc(hidden)]
    pub mod action_table {
        pub use crate::compat::fields::KeyedField;
        pub use crate::spec::action_table::{Presence, Properties, Row};
    }

    #[doc(hidden)]
    pub mod fields {
        pub use crate::compat::fields::Field;
        pub use crate::spec::fields::{Integer, Unnamed};
    }

    #[doc(hidden)]
    pub mod settings {
        pub use crate::compat::ensemble::{Ensemble, Environment};
        pub use crate::compat::settings::{ENVIRONMENT, SETTINGS, Setting};
    }
}
