//! Writes the shrinker's best scenario to a file. If the file already has a smaller scenario that
//! reproduces the same failure, the file is left unchanged.

use super::comments::{MINIMAL, UNFINISHED};
use super::{Attempt, Runner, Shrunk, State, header_fingerprint, remarks, text};
use std::path::{Path, PathBuf};
use zabsim_driver::outputs::{self, Kind};
use zabsim_format::format::{BYTES_MAX, Scenario};
use zabsim_store::fingerprint::legacy_header_describes;
use zabsim_store::read_bounded;
use zabsim_types::Error;

/// The size of a scenario. Sizes are compared field by field. Workloads come first because one
/// workload outweighs any list of explicit operations.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Size {
    workloads: usize,
    /// The total number of holds, servers, clients, operations and faults.
    other_parts: usize,
    fault_period_us: u64,
}

/// The result that an earlier search left in the output file.
#[derive(Clone, Copy)]
pub(crate) enum ExistingFile {
    /// The file may be overwritten. It is missing, does not reproduce the failure, or was written
    /// by the current search.
    Replaceable,
    /// The file has a scenario of this size that reproduces the failure.
    Reproduces(Size),
}

/// The file that holds the best shrunk scenario so far.
pub struct Kept<'a> {
    file: PathBuf,
    runner: &'a dyn Runner,
    /// `None` until the first call of [`Kept::put`] examines the file.
    pub(crate) existing: Option<ExistingFile>,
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
    pub fn put(&mut self, shrunk: &Shrunk) -> Result<bool, Error> {
        let (file, runner) = (&self.file, self.runner);
        let existing = *self.existing.get_or_insert_with(|| {
            existing_size(file, shrunk, runner)
                .map_or(ExistingFile::Replaceable, ExistingFile::Reproduces)
        });
        let new = size(&shrunk.scenario);
        let is_better = match existing {
            ExistingFile::Replaceable => true,
            // For equal sizes, prefer the result of a finished search.
            ExistingFile::Reproduces(old) => {
                new < old || new == old && shrunk.state != State::UnderWay
            }
        };
        if is_better {
            outputs::write(file, Kind::Shrunk, text(shrunk))?;
            self.existing = Some(ExistingFile::Replaceable);
        }
        Ok(is_better)
    }
}

fn size(scenario: &Scenario) -> Size {
    let plan = &scenario.plan;
    let other_parts = scenario.holds.len()
        + plan.ensemble.servers() as usize
        + plan.clients as usize
        + plan.ops.len()
        + plan.faults.len();
    Size {
        workloads: scenario.workloads.len(),
        other_parts,
        fault_period_us: plan.safety_us,
    }
}

/// Returns the size of the scenario in `file` if that scenario fails with the same fingerprint as
/// `shrunk`. Otherwise returns `None`.
fn existing_size(file: &Path, shrunk: &Shrunk, runner: &dyn Runner) -> Option<Size> {
    let existing = read_bounded(file, BYTES_MAX, "scenario").ok()?;
    if header_fingerprint(&existing) != Some(&shrunk.fingerprint.id())
        && !legacy_header_describes(&existing, &shrunk.fingerprint)
    {
        return None;
    }
    let scenario = Scenario::parse("there", &existing).ok()?;
    let seed = scenario.seed?;
    match runner.attempt(0, &scenario, seed, Some(&shrunk.fingerprint)) {
        Attempt::Shows(_) => Some(size(&scenario)),
        Attempt::Otherwise(_) | Attempt::NoRun => None,
    }
}

/// Whether `file` was written by a search that finished, so that another search would add nothing.
pub fn is_final(file: &Path) -> bool {
    let existing = read_bounded(file, BYTES_MAX, "scenario").unwrap_or_default();
    !existing.is_empty() && !has_comment(&existing, UNFINISHED)
}

/// Whether the comments in `file` state that its scenario is 1-minimal.
pub fn is_minimal(file: &Path) -> bool {
    let existing = read_bounded(file, BYTES_MAX, "scenario").unwrap_or_default();
    has_comment(&existing, MINIMAL)
}

/// Whether shrinking wrote `scenario`, and ended before it was 1-minimal.
pub fn is_partly_shrunk(scenario: &str) -> bool {
    header_fingerprint(scenario).is_some() && !has_comment(scenario, MINIMAL)
}

/// Whether one of the leading comments of `scenario` starts with `prefix`.
fn has_comment(scenario: &str, prefix: &str) -> bool {
    let mut comments = remarks(scenario).filter_map(|line| line.strip_prefix("# "));
    comments.any(|comment| comment.starts_with(prefix))
}
