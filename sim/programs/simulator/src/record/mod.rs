//! Summaries of what the programs of a run did, for reports and for checks.

pub(crate) mod activity;
pub(crate) mod circumstances;
pub(crate) mod downtime;
pub(crate) mod hints;
pub(crate) mod unclaimed;
