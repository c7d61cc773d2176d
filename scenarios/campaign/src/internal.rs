//! The functions that take the engine's types, for zabsim's other crates. Any release can change
//! them.

pub use crate::baseline::Baseline;
pub use crate::failed_runs::saved_run_dir;
pub use crate::files::require_contained_campaign;
pub use crate::header_index::HeaderIndex;
pub use crate::journal::{Entry, read as read_journal};
pub use crate::lifecycle::{run_campaign, run_for_test};
pub use crate::merge::merge as merge_campaigns;
pub use crate::progress::NewFailure;
pub use crate::record::{FailureRecord, RunRecord};
pub use crate::results::{
    CampaignEnd, Results, Warnings, read_after, read_insights, shown_summary,
};
pub use crate::resume::stored_scenarios;
pub use crate::run_metrics::{Metrics, measure};
pub use crate::search::engine::{remove_passed_search, search_campaign};
pub use crate::spec::parse_scenario;
pub use crate::worker::serve_sharing;
