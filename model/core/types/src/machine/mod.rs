//! The terms in which scenarios, faults and recorded inputs describe a simulated machine.

mod exit;
mod faults;
mod file_system;

pub use exit::ProgramEnd;
pub use faults::{Impairment, Unsynced};
pub use file_system::FileSystem;
