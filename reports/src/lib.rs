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
mod compat;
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
#[doc(hidden)]
pub mod internal;
mod lead_up;
mod leader_terms;

mod location;
mod page;
mod reproduce;
mod server_status;
mod shiviz;
mod simplify;
mod sqlite;
mod stored;
#[cfg(test)]
mod test_recordings;
mod text;
mod timeline;
mod violation;

pub use compat::{
    RunPage, Saved, explain, explain_with_history, in_words, partial_run_page, reason, render,
    render_without_hints, run_page, save, save_with, timeline_excerpt, trim_recording,
};
pub use internal::{
    Bar, CampaignPage, ClientHistory, Detail, ExtraFile, HistoryPage, RECORD, RUN_BYTES_MAX, RunId,
    RunRow, SHIVIZ_PARSER, SaveError, Scene, Tables, Tone, ViolationRow, campaign_page,
    chrome_trace, history_page, junit, overwrite_error, render_campaign, render_failover, seed,
    shiviz, sqlite, typed, write_error_message,
};

pub use zabsim_types::visible::{shown, visible};

/// The results of the last `zabsim bugs hunt`, as JSON.
pub const BUGS: &str = include_str!("../bugs.json");

// Former names, kept for compatibility.
#[doc(hidden)]
pub use self::{
    ExtraFile as MoreFile, overwrite_error as obstacle, render_failover as change_of_leader,
    write_error_message as why_unwritten,
};
