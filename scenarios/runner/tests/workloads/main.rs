//! Tests that need a complete run. They cover scripted claims and holds, the `mixed` workload,
//! client options and situations. A *situation* is a template from which generated scenarios start.

mod claims;
mod client_options;
mod holds;
mod mixed;
mod situations;
