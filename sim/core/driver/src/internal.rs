//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::deadline::{Deadline, parse_time_limit};
pub use crate::derive::{Derivable, Moves, logarithmic_us};
pub use crate::error::Error;
pub use crate::groups::{Example, Group, Groups};
pub use crate::host_lines::{HostOutput, Remarks, Skip};
pub use crate::pool::{Job, Reuse, STACK_BYTES, Worker, cores, in_order, map};
pub use crate::result::{Failure, Outcome, Reason, RunResult};
pub use crate::seeds::{
    SEED_VARIABLE, Seeds, Selection, VERIFY_VARIABLE, Variables, parse_open_range,
};
pub use crate::set::{Event, Options, Purpose, Test, run_set};
pub use crate::subject::Subject;
pub use crate::symptoms::{Behaviors, Symptom, Symptoms, fingerprint_of};
pub use crate::tally::{SetOutcome, Summary, Tally};
pub use crate::verify::{Verified, VerifiedText, other_seeds, run_other_faults, run_variations};

pub mod cargo {
    pub use crate::cargo::*;
}

pub mod edit {
    pub use crate::edit::*;
}

pub mod outputs {
    pub use crate::outputs::*;
}

pub mod shrink {
    pub use crate::shrink::*;
}

pub mod syntax {
    pub use crate::syntax::*;
}
