//! Records of what happened in a run, for reports and for checks.

pub(crate) mod activity;
pub(crate) mod circumstances;
pub(crate) mod claims;
pub(crate) mod client_timeline;
pub(crate) mod committed_log;
pub(crate) mod coverage;
pub(crate) mod downtime;
pub(crate) mod hints;
pub(crate) mod holders;
pub(crate) mod operation_text;
pub(crate) mod recording;
pub(crate) mod redaction;
pub(crate) mod stored_waits;
pub(crate) mod test_record;
pub(crate) mod trace;
pub(crate) mod unchecked_locks;
pub(crate) mod unclaimed;
pub(crate) mod violation_writes;
pub(crate) mod waits;
