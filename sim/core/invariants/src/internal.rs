//! Items that are public only for zabsim's other crates. Any release can change them.

pub use crate::health::Conditions;
pub use crate::progress_events::ProgressEvent;
pub use crate::timely_reconnect::Search;
pub use crate::timing::Timing;
pub use crate::verdicts::check_reports;
