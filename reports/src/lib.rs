//! Renders runs and campaigns as text, HTML and export formats. The only inputs for a run are its
//! report, its recording (`zabsim_types::run`, `zabsim_types::recording`) and its
//! [`ClientHistory`], so saved and new runs render identically.
//!
//! | Output | Modules |
//! | --- | --- |
//! | Terminal | `text`, `timeline`, `full_timeline`, `explain`, `lead_up`, `campaign` |
//! | Browser | `page` (a run), `campaign/page`, `history`, `failover` |
//! | Other programs | `files` (a saved run), `campaign/junit`, `chrome`, `shiviz`, `sqlite` |
//!
//! - A saved run stores no events. To get a recording, the caller executes the run again. If that
//!   execution diverges from the original, the caller falls back to the stored files.
//! - Campaign measurements are counted in buckets of two significant digits
//!   (`zabsim_types::campaign::Spread`), so merging shards gives the same result in any order.
//! - Recovery time is measured at the clients, from a fault until a write issued after it is
//!   acknowledged. No single server's state shows whether the ensemble is available.
//! - Untrusted text is escaped, and its control characters are replaced ([`visible()`]). The
//!   content security policy of a campaign report also forbids scripts and network requests.
//! - The JSON schemas in `reports/schemas/` are maintained separately from the Rust types, and
//!   reject unknown keys. A test validates saved files against them.

mod campaign;
mod causes;
mod chrome;
mod detail;
mod downtime;
mod explain;
mod failover;
mod fault_names;
mod files;
mod full_timeline;
mod history;
mod hosts;
mod html_head;
mod lead_up;
mod leader_terms;

mod location;
mod page;
mod reproduce;
mod server_status;
mod shiviz;
mod sqlite;
#[cfg(test)]
mod test_recordings;
mod text;
mod timeline;
mod violation;

pub use campaign::{
    CampaignPage, campaign_page, campaign_page_with, junit, render_campaign,
    render_campaign_briefly, render_campaign_with,
};
pub use chrome::chrome_trace;
pub use detail::Detail;
pub use explain::{explain, explain_with_history};
pub use failover::{Scene, render_failover};
pub use files::{ExtraFile, RUN_BYTES_MAX, SaveError, Saved, overwrite_error, save, save_with};
pub use history::{Bar, HistoryPage, Tone, history_page};
pub use lead_up::ClientHistory;
pub use location::describe_bug;
pub use page::{RunPage, partial_run_page, run_page, run_page_with_warnings, trim_to_window};
pub use reproduce::{seed, typed};
pub use shiviz::{SHIVIZ_PARSER, shiviz};
pub use sqlite::{RunId, RunRow, Tables, ViolationRow, sqlite};
pub use text::{RECORD, render, render_without_hints};
pub use timeline::excerpt::timeline_excerpt;
pub use violation::{facts, failed_check_command, in_words, reason};

pub use zabsim_types::visible::{shown, visible};

/// The results of the last `zabsim bugs hunt`, as JSON.
pub const BUGS: &str = include_str!("../bugs.json");
