//! Checks of the imitated applications: workflows, pipelines, search clusters and service
//! discovery.

mod configuration_forward;
mod dependencies_first;
mod documents;
mod effective_once;
mod every_due_run;
mod exactly_once;
mod fair_share;
mod live_traffic;
mod rollout;
#[cfg(test)]
mod testing;
#[cfg(test)]
mod tests;
mod workflows;

use crate::checks::Check;

/// The checks, in the order in which they are run and reported.
pub const CHECKS: &[Check] = &[
    effective_once::CHECK,
    dependencies_first::CHECK,
    every_due_run::CHECK,
    configuration_forward::CHECK,
    documents::CHECK,
    fair_share::CHECK,
    exactly_once::CHECK,
    live_traffic::CHECK,
    rollout::CHECK,
];
