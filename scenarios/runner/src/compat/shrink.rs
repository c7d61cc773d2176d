//! Reduces a failing scenario to a minimal one that fails in the same way.

pub(super) mod runner;

pub use crate::engine::shrink::{
    BUDGET, CAUSE_REMARK, NotShrunk, Origin, SEEDS, State, comment, header_fingerprint, is_final,
    is_minimal, remarks,
};
pub use runner::{Attempt, FailingRun, Runner, Threads, attempt};

use crate::engine::shrink as engine;
use engine::output_file::ExistingFile;
use runner::Adapter;
use std::path::{Path, PathBuf};
use zabsim_format::format::Scenario;
use zabsim_types::fingerprint::Fingerprint;
use zabsim_types::internal::released::{Released, all_to_engine, expect_exactly};
use zabsim_types::run::Violation;

/// The failing run to shrink, and the resources for the search.
#[derive(Clone, Copy)]
pub struct Request<'a> {
    /// The scenario that failed.
    pub scenario: &'a Scenario,
    /// The scenario's name or path as the user gave it.
    pub named: &'a str,
    /// The seed with which the scenario failed.
    pub seed: u64,
    /// The maximum number of runs.
    pub budget: u64,
    /// Executes the runs. Its parallelism does not affect the result.
    pub hands: &'a dyn Runner,
}

/// The smallest failing scenario found so far.
#[derive(Clone, Debug)]
pub struct Shrunk {
    /// The shrunk scenario. It includes its seed, so it reproduces the failure by itself.
    pub scenario: Scenario,
    /// The seed with which the shrunk scenario fails.
    pub seed: u64,
    /// The fingerprint shared by the original failure and the shrunk one.
    pub fingerprint: Fingerprint,
    /// The violation in the shrunk scenario's run.
    pub violation: Violation,
    /// The run that shrinking started from.
    pub origin: Origin,
    /// The number of runs used so far.
    pub runs: u64,
    /// Whether the search has finished, and why.
    pub state: State,
}

impl Released for Shrunk {
    type Engine = engine::Shrunk;

    fn to_engine(&self) -> engine::Shrunk {
        engine::Shrunk {
            bug: None,
            scenario: self.scenario.to_engine(),
            seed: self.seed,
            fingerprint: self.fingerprint.clone(),
            violation: self.violation.clone().into(),
            origin: self.origin.clone(),
            runs: self.runs,
            situation: Default::default(),
            state: self.state,
        }
    }

    fn from_engine(engine: &engine::Shrunk) -> Shrunk {
        Shrunk {
            scenario: expect_exactly(&engine.scenario),
            seed: engine.seed,
            fingerprint: engine.fingerprint.clone(),
            violation: engine.violation.clone().into(),
            origin: engine.origin.clone(),
            runs: engine.runs,
            state: engine.state,
        }
    }
}

impl Shrunk {
    /// Verifies that the scenario also fails without a checkpoint, as `zabsim run` executes it.
    pub fn verify_without_checkpoint(&self, runner: &dyn Runner) -> Result<(), String> {
        self.to_engine().verify_without_checkpoint(&Adapter(runner))
    }

    /// Verifies that the scenario violates `check`, which the original run violated.
    ///
    /// [`shrink`] reduces whichever failure its first run shows. That failure can differ from the
    /// original one, for example if the run exceeds a time limit or starts other executables.
    pub fn verify_check(&self, check: &str) -> Result<(), String> {
        self.to_engine().verify_check(check)
    }
}

/// Shrinks a failing run. Calls `on_improved` with the initial scenario and with each improvement,
/// and stops early if that callback returns false.
pub fn shrink(
    request: &Request<'_>,
    on_improved: &mut dyn FnMut(&Shrunk) -> bool,
) -> Result<Shrunk, NotShrunk> {
    let request = engine::Request {
        scenario: &request.scenario.to_engine(),
        named: request.named,
        seed: request.seed,
        budget: request.budget,
        runner: &Adapter(request.hands),
    };
    let shrunk = engine::shrink(&request, &mut |best| {
        on_improved(&Shrunk::from_engine(best))
    })?;
    Ok(Shrunk::from_engine(&shrunk))
}

/// Returns the first candidate that fails with `seed` and the fingerprint `target`.
pub fn first_failing<'a>(
    candidates: &'a [Scenario],
    seed: u64,
    target: &Fingerprint,
    runner: &dyn Runner,
) -> Option<&'a Scenario> {
    let converted = all_to_engine(candidates);
    let found = engine::first_failing(&converted, seed, target, &Adapter(runner))?;
    let index = converted.iter().position(|it| std::ptr::eq(it, found))?;
    Some(&candidates[index])
}

/// Renders the scenario file. The scenario expects the verdict `pass`, so that the file serves as a
/// regression test once the bug is fixed.
pub fn text(shrunk: &Shrunk) -> String {
    engine::text(&shrunk.to_engine())
}

/// Returns the default name of a shrunk scenario: the check and a prefix of the fingerprint.
pub fn name(shrunk: &Shrunk) -> String {
    engine::name(&shrunk.to_engine())
}

/// Describes the size of a scenario, as in `3 servers, 1 client, 2 operations, 1 fault, 500 ms`.
pub fn sizes(scenario: &Scenario) -> String {
    engine::sizes(&scenario.to_engine())
}

/// The file that holds the best shrunk scenario so far.
pub struct Kept<'a> {
    file: PathBuf,
    runner: &'a dyn Runner,
    /// `None` until the first call of [`Kept::put`] examines the file.
    existing: Option<ExistingFile>,
}

impl<'a> Kept<'a> {
    /// Uses `file`, which need not exist. `runner` verifies that an existing file still fails.
    pub fn new(file: &Path, runner: &'a dyn Runner) -> Kept<'a> {
        Kept {
            file: file.to_path_buf(),
            runner,
            existing: None,
        }
    }

    /// Writes `shrunk` unless an earlier search left a better scenario. Returns whether it was
    /// written.
    pub fn put(&mut self, shrunk: &Shrunk) -> Result<bool, String> {
        let runner = Adapter(self.runner);
        let mut kept = engine::Kept::new(&self.file, &runner);
        kept.existing = self.existing;
        let result = kept.put(&shrunk.to_engine());
        self.existing = kept.existing;
        result
    }
}

// Former names.
#[doc(hidden)]
pub use self::{
    Attempt as Tried, FailingRun as Shown, Runner as Hands, header_fingerprint as said_fingerprint,
};
