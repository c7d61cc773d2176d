//! The parts from which other crates of zabsim build their tests. Any release can change them.

pub use crate::testing::SetupInternals;
pub use crate::testing::session::{Session, or_fail};

/// The parts from which `zabsim-bridge` runs services that open their own connections.
pub mod process {
    pub use crate::testing::logging::is_application_event;
    pub use zabsim_engine::directed::extension::{
        current_client, current_process_name, process_without_session,
    };
}

pub mod branch {
    pub use crate::testing::branch::{follow, text};
}

pub mod call {
    pub use crate::testing::call::{begin, env_var};
}
