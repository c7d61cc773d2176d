//! Types that the engine's crates share, and that no release has frozen.

pub mod acceptance;
pub mod access;
pub mod api_log;
pub mod committed_log;
pub mod facts;
pub mod fault_coverage;
pub mod insights;
pub(crate) mod numbers;
mod report_redaction;
pub mod seed_cycles;
pub mod sequential_names;
pub mod symptom;
pub mod write_error;
