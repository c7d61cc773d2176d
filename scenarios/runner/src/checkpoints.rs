//! Executes a run with the checkpoints of one of the driver's workers.

use zabsim_driver::{Reuse, Worker};
use zabsim_simulator::{Checkpoints, RunContext};

/// Calls `run`, which must execute one simulation with the context. Calls it again if that
/// simulation did not match the checkpoint that it tried.
pub fn execute_on<T>(worker: &Worker, run: impl FnMut(RunContext) -> T) -> T {
    let checkpoints = worker.cache(|reuse| match reuse {
        Reuse::Nothing => None,
        Reuse::LatestCheckpoint => Some(Checkpoints::new(1)),
        Reuse::CheckpointTree => Some(Checkpoints::tree(1)),
    });
    let result = RunContext::with_checkpoints(checkpoints.as_ref(), run);
    if let Some(checkpoints) = checkpoints {
        worker.record_checkpoint_use(checkpoints.was_used(), checkpoints.take_refusal());
    }
    result
}
