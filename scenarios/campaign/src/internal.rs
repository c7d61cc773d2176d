//! The functions that take the engine's types, for zabsim's other crates. Any release can change
//! them.

pub use crate::extras::Extras;
pub use crate::files::require_contained_campaign;
pub use crate::groups::saved_run_dir;
pub use crate::insights::{read_insights, render_summary, shown_summary};
pub use crate::journal::read_with_extras;
pub use crate::merge::merge_with_insights;
pub use crate::resume::stored_scenarios;
pub use crate::run_metrics::measure;
pub use crate::search::engine::{remove_passed_search, search_campaign};
pub use crate::spec::parse_scenario;
pub use crate::warnings::Warnings;
pub use crate::worker::failure;
