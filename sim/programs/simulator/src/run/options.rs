//! The options of one execution of a run that may have hosts.

use super::context::RunContext;
use zabsim_engine::run::Runtime;

/// Options that control how a plan runs and what is kept.
#[derive(Default)]
pub struct RunOptions {
    /// The async runtime for client programs.
    pub runtime: Runtime,
    /// Whether to keep the readable trace. The trace hash is always computed.
    pub keep_trace: bool,
    /// Whether to record the run's diagram.
    pub record: bool,
    /// The resources of this execution.
    pub context: RunContext,
}

impl RunOptions {
    /// Returns the same options without the debugger and the checkpoints, which serve one execution.
    pub(super) fn for_another_execution(&self) -> RunOptions {
        let context = RunContext {
            capture: self.context.capture.clone(),
            debugger: None,
            starting_tree: self.context.starting_tree.clone(),
            secrets: self.context.secrets.clone(),
            machine_problem: self.context.machine_problem.clone(),
            accepted: self.context.accepted.clone(),
            claims: self.context.claims.clone(),
            source_lines: self.context.source_lines.clone(),
            extra_runs: self.context.extra_runs.clone(),
            confirmed_bugs: self.context.confirmed_bugs.clone(),
            checkpoints: None,
            start_images: self.context.start_images(),
        };
        RunOptions { context, ..*self }
    }
}
