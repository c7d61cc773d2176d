//! The functions that take the engine's types, for zabsim's other crates. Any release can change
//! them.

pub use crate::coverage::{read_coverage, render_summary, shown_summary};
pub use crate::files::require_contained_campaign;
pub use crate::resume::stored_scenarios;
pub use crate::run_metrics::measure;
pub use crate::spec::parse_scenario;
pub use crate::warnings::Warnings;
pub use crate::worker::failure;
