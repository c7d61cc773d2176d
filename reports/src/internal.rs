//! The interface for zabsim's other crates, with the engine's types. Any release can change it.

pub use crate::campaign::{
    CampaignPage, campaign_page, campaign_page_with, junit, render_campaign,
    render_campaign_briefly, render_campaign_with,
};
pub use crate::chrome::chrome_trace;
pub use crate::detail::Detail;
pub use crate::explain::{explain, explain_with_history};
pub use crate::failover::{Scene, render_failover};
pub use crate::files::{
    ExtraFile, RUN_BYTES_MAX, SaveError, Saved, overwrite_error, save, save_with,
    write_error_message,
};
pub use crate::history::{Bar, HistoryPage, Tone, history_page};
pub use crate::lead_up::ClientHistory;
pub use crate::location::describe_bug;
pub use crate::page::{
    RunPage, partial_run_page, run_page, run_page_with_warnings, trim_to_window,
};
pub use crate::reproduce::{seed, typed};
pub use crate::shiviz::{SHIVIZ_PARSER, shiviz};
pub use crate::sqlite::{RunId, RunRow, Tables, ViolationRow, sqlite};
pub use crate::stored::upgrade;
pub use crate::text::{RECORD, render, render_without_hints};
pub use crate::timeline::excerpt::timeline_excerpt;
pub use crate::violation::{facts, failed_check_command, in_words, reason};
pub use zabsim_types::visible::{shown, visible};

pub use crate::BUGS;
