//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::deadline::{Deadline, parse_time_limit};
pub use crate::error::Error;
pub use crate::groups::{Group, Groups};
pub use crate::host_lines::{HostOutput, Skip};
pub use crate::pool::{Job, Worker, cores, in_order, map};
pub use crate::result::{Failure, Outcome, Reason, RunResult};
pub use crate::seeds::{
    SEED_VARIABLE, Seeds, Selection, VERIFY_VARIABLE, Variables, parse_open_range,
};
pub use crate::set::{Event, Options, Purpose, Test, run_set};
pub use crate::tally::{SetOutcome, Summary, Tally};
