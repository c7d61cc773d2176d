//! The parts of a run's context that its hosts receive when they are created.

use super::{CheckpointUse, StartImages};
use crate::debugger::{Hold, HostVariable};

/// What the hosts of one execution can reuse from earlier runs, and a debugger's setting.
#[derive(Clone)]
pub(crate) struct HostResources {
    /// How the hosts begin. It can keep checkpoints alive, so drop it once the hosts exist.
    pub(crate) checkpoint_use: CheckpointUse,
    /// The cache that speeds up the hosts' starts, or `None` in a cold run.
    pub(crate) start_images: Option<StartImages>,
    /// A debugger's additional environment variable for one host, if any.
    pub(crate) variable: Option<HostVariable>,
    /// The line or request at which a debugger stops a thread, if any.
    pub(crate) hold: Option<Hold>,
}
