//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::cause::normalization::{normalized, without_list_items};
pub use crate::engine::numbers::{counted, grouped};
pub use crate::engine::{
    acceptance, access, api_log, committed_log, facts, fault_coverage, insights, released,
    seed_cycles, sequential_names, symptom, write_error,
};
pub use crate::fault_labels::{
    RANDOM_PREFIX, aim_label, first_part, implies_generated, kind_in_label,
};
pub use crate::report::{behavior, circumstances, downtime, stack};

/// The engine's report of a run.
pub mod run {
    pub use crate::report::*;
}

/// Program exits, file systems and the effects of faults on a simulated machine.
pub mod machine {
    pub use crate::machine::*;
}

/// Recognizes the exceptions, panics and stack traces that programs print.
pub mod stack_traces {
    pub use crate::stack_traces::*;
}

/// Masks secrets.
pub mod redaction {
    pub use crate::redaction::*;
}
