//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::checks::reconstruction::{
    accepts, allows_release_3_4, diagnose, name_changes, without_cause,
};
pub use crate::checks::replay::call::stat_of;
pub use crate::checks::replay::effects::is_result;
pub use crate::checks::replay::permissions::{could_return, write_with_permissions};
pub use crate::checks::service::linearizable_writes::describe_call;
pub use crate::checks::{all_overlaps, diagnose_run, first_overlap};
pub use crate::committed_log::{life_of, sequence_of};
pub use crate::reference::acl::is_known_scheme;
pub use crate::reference::model::Mark;
pub use crate::reference::service::{makes_ephemeral, service_with_access};
pub use crate::reference::start::Start;
pub use crate::reference::tree::Fnv;
pub use crate::reference::watches::watch_of;

/// Journaling and state digests of the reference model.
pub mod backtracking {
    pub use crate::reference::backtracking::*;
}

/// The indexed form of a history, which the checks share.
pub mod history {
    pub use crate::checks::replay::history::{Call, History, Outcome, Step};
}

/// The lines of a saved run's `history.jsonl`, and its writer.
pub mod history_file {
    pub use crate::history_file::*;
}
