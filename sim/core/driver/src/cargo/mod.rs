//! Runs, guides, shrinks and verifies tests whose system is code instead of a scenario file.
//!
//! Only a test's own process can execute that code. A failure is therefore stored as a [`Record`],
//! and the `zabsim` command sends a [`Request`] to the test that the record names.

mod case;
mod guide;
mod programs;
mod record;
mod request;
mod runs;
mod script;
mod shrinking;
mod verifying;

pub use crate::syntax::accept::parse_accepted;
pub use case::{Case, Code, Execution};
pub use programs::{ProgramsRun, TestPrograms};
pub use record::{MINIMAL_FILE, REGRESSIONS, Record, SCRIPT_FILE, TestCall};
pub use request::{
    Description, REQUEST_FILE, REQUEST_VARIABLE, RESPONSE_FILE, Request, RunResponse,
    ShrinkResponse, Task,
};
pub use runs::{Run, Runs};
pub use script::Script;
pub use shrinking::{Limits, Shrunk, shrink};
pub use verifying::{Effort, verify};
