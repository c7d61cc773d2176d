//! Records of what happened in a run, for reports and for checks.

pub(crate) mod claims;
pub(crate) mod client_timeline;
pub mod committed_log;
pub(crate) mod coverage;
pub mod downtime;
pub(crate) mod holders;
pub mod operation_text;
pub mod recording;
pub mod redaction;
pub mod test_record;
pub mod trace;
pub mod unchecked_locks;
pub mod vacancy;
pub(crate) mod violation_writes;
pub(crate) mod waits;
