//! Tests that need a complete run. They cover scripted claims and holds, the `mixed` workload and
//! situations. A *situation* is a template from which generated scenarios start.

mod claims;
mod holds;
mod mixed;
mod situations;
