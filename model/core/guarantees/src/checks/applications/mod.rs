//! Checks of applications built on ZooKeeper: workflows, pipelines, search clusters and service
//! discovery.

pub(crate) mod configuration_forward;
pub(crate) mod dependencies_first;
pub(crate) mod documents;
pub(crate) mod effective_once;
pub(crate) mod every_due_run;
pub(crate) mod exactly_once;
pub(crate) mod fair_share;
pub(crate) mod live_traffic;
pub(crate) mod rollout;
pub(crate) mod workflows;
