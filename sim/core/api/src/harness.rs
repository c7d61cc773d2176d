//! The parts from which the `zabsim` crate builds its tests of programs. Any release can change them.

pub use crate::testing::SetupInternals;
pub use crate::testing::session::{Session, or_fail};

pub mod branch {
    pub use crate::testing::branch::{follow, text};
}

pub mod call {
    pub use crate::testing::call::{begin, env_var};
}
