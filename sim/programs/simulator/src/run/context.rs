//! The resources of one execution of a run, which are not part of its plan.

use super::extra_runs::ExtraRuns;
use crate::checkpoints::Checkpoints;
use crate::debugger::Debugger;
use crate::evaluation::behavior::SourceLines;
use crate::hosts::StartImages;
use crate::spec::programs::ClaimSpec;
use crate::spec::secrets::Mask;
use std::collections::BTreeSet;
use zabsim_engine::environment::starting_tree::StartingTree;
use zabsim_engine::spec::limits::Capture;
use zabsim_types::circumstances::Acceptance;

/// How one execution is observed and accelerated, and the data that it starts from.
#[derive(Default)]
pub struct RunContext {
    /// The bounds on the recording and the trace, and the other data to collect.
    pub capture: Capture,
    /// The debugger that stops the run, if any.
    pub debugger: Option<Debugger>,
    /// The tree that the built-in servers start with. `None` means an empty tree.
    pub starting_tree: Option<StartingTree>,
    /// The secrets to keep out of the results. With `None`, even `digest` passwords are recorded.
    pub secrets: Option<Mask>,
    /// A problem of the real machine that keeps the processes from starting, if there is one.
    pub machine_problem: Option<String>,
    /// The violations that do not fail a run with programs.
    pub accepted: Vec<Acceptance>,
    /// The claims that the programs declare, which a replay needs too.
    pub claims: Vec<ClaimSpec>,
    /// Reads the statement at which a program has failed. With `None`, no source file is read.
    pub source_lines: Option<SourceLines>,
    /// The cache of the set to which the run belongs. With a new one, the run repeats its controls.
    pub extra_runs: ExtraRuns,
    /// The behaviors whose failures to recover need no continuation. A run with one of them is only
    /// suspected to fail.
    pub confirmed_bugs: BTreeSet<String>,
    /// Not public, because an execution with checkpoints may have to be repeated.
    pub(crate) checkpoints: Option<Checkpoints>,
    /// The start images of an execution that supports another one, and may have no checkpoints.
    pub(crate) start_images: Option<StartImages>,
}

impl RunContext {
    /// Returns the start images that the execution may use. Their runs share one directory, so a
    /// run that keeps its files uses none.
    pub(crate) fn start_images(&self) -> Option<StartImages> {
        let cached = self.checkpoints.as_ref().map(Checkpoints::start_images);
        let images = cached.or_else(|| self.start_images.clone());
        images.filter(|_| !self.capture.keeps_host_directories)
    }

    /// Whether the scenario accepts no violation that could end a run early. A lost item never
    /// does.
    pub(super) fn fails_at_every_violation(&self) -> bool {
        (self.accepted.iter()).all(|entry| !entry.explained_by.is_empty())
    }

    /// Sets the capture.
    #[must_use]
    pub fn capturing(self, capture: Capture) -> RunContext {
        RunContext { capture, ..self }
    }

    /// Sets the debugger.
    #[must_use]
    pub fn debugging(self, debugger: Debugger) -> RunContext {
        RunContext {
            debugger: Some(debugger),
            ..self
        }
    }

    /// Calls `run` with a context that uses `checkpoints`, if there are any. `run` must execute one
    /// simulation, and is called again if that simulation did not match the checkpoint it tried.
    pub fn with_checkpoints<T>(
        checkpoints: Option<&Checkpoints>,
        mut run: impl FnMut(RunContext) -> T,
    ) -> T {
        let mut execute = || {
            run(RunContext {
                checkpoints: checkpoints.cloned(),
                ..RunContext::default()
            })
        };
        match checkpoints {
            Some(checkpoints) => checkpoints.until_matched(execute),
            None => execute(),
        }
    }
}
