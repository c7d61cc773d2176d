//! Tests that need a complete run: of scripted claims and holds, of the `mixed` workload, and of
//! situations (the templates from which generated scenarios start).

mod claims;
mod holds;
mod mixed;
mod situations;
