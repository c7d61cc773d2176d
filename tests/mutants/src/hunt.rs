//! Tests each mutant with `zabsim search`, and classifies the result.
//!
//! Each search has one worker, so it is deterministic. The *baseline* is the search with no mutant
//! active. A mutant's search equals the baseline until the mutant first changes a run.

use crate::copy::Mutant;
use serde_json::Value;
use std::fmt;
use std::fs;
use std::path::PathBuf;
use std::process::{Command, Stdio};

/// The result of testing one mutant.
pub enum Outcome {
    /// `check` detected the mutant in the run with this 1-based number.
    Caught { run: u64, check: String },
    /// Runs reached the mutant, but all trace hashes equal the baseline's.
    Harmless,
    /// No run reached the mutated code.
    NeverReached,
    /// The mutant changed some runs, but no check failed.
    Survived,
    /// The search found this scenario, which fails without the mutant too.
    UnrelatedFailure { scenario: String },
}

impl fmt::Display for Outcome {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Outcome::Caught { run, check } => write!(f, "caught by {check}, run {run}"),
            Outcome::Harmless => write!(f, "harmless: every run is the same"),
            Outcome::NeverReached => write!(f, "NEVER REACHED"),
            Outcome::Survived => write!(f, "SURVIVED"),
            Outcome::UnrelatedFailure { scenario } => write!(f, "UNRELATED FAILURE: {scenario}"),
        }
    }
}

/// The value of `ZABSIM_MUTANT` that activates no mutant.
const BASELINE: u32 = 0;

/// The results of one search.
#[derive(Default)]
struct Search {
    /// The combined trace hash of all runs.
    trace_hash: String,
    wall_ms: u64,
    failure: Option<Failure>,
}

/// The failure that ended a search.
struct Failure {
    /// The 1-based number of the run.
    run: u64,
    check: String,
    /// The path of the scenario file that reproduces the failure.
    scenario: String,
}

/// A build that contains the mutants, and its baseline.
pub struct Hunt {
    /// The binary that contains the mutants.
    zabsim: PathBuf,
    /// The directory for the searches' results.
    out: PathBuf,
    /// The maximum number of runs per search.
    runs: u64,
    baseline: Search,
}

impl Hunt {
    /// Runs the baseline search, which must pass. It also records which mutants are reachable.
    pub fn begin(zabsim: PathBuf, out: PathBuf, runs: u64) -> Result<Hunt, String> {
        let _ = fs::remove_dir_all(&out);
        let mut hunt = Hunt {
            zabsim,
            out,
            runs,
            baseline: Search::default(),
        };
        let created = fs::create_dir_all(hunt.reached_dir());
        created.map_err(|error| format!("{}: {error}", hunt.out.display()))?;
        hunt.baseline = hunt.search(BASELINE)?;
        match &hunt.baseline.failure {
            Some(it) => Err(format!(
                "{} fails without a mutant: {}",
                it.scenario, it.check
            )),
            None => Ok(hunt),
        }
    }

    /// Returns a line with the baseline's number of runs and its duration.
    pub fn describe_baseline(&self) -> String {
        let (runs, seconds) = (self.runs, self.baseline.wall_ms / 1_000);
        format!("Without a mutant, {runs} runs pass in {seconds} s on one core.")
    }

    /// Tests one mutant.
    pub fn test_mutant(&self, mutant: &Mutant) -> Result<Outcome, String> {
        // If the baseline never reached the mutated code, this search would only repeat it.
        if !self.reached_dir().join(mutant.number.to_string()).exists() {
            return Ok(Outcome::NeverReached);
        }
        let search = self.search(mutant.number)?;
        Ok(match search.failure {
            Some(Failure { scenario, .. }) if !self.passes_without_mutant(&scenario)? => {
                Outcome::UnrelatedFailure { scenario }
            }
            Some(Failure { run, check, .. }) => Outcome::Caught { run, check },
            None if search.trace_hash == self.baseline.trace_hash => Outcome::Harmless,
            None => Outcome::Survived,
        })
    }

    /// Returns the directory in which the baseline creates a file for each mutant that it reaches.
    fn reached_dir(&self) -> PathBuf {
        self.out.join("reached")
    }

    /// Searches with mutant `number` active, or with none if `number` is [`BASELINE`].
    fn search(&self, number: u32) -> Result<Search, String> {
        let directory = self.out.join(number.to_string());
        let output = Command::new(&self.zabsim)
            .args(["search", "--jobs=1", "--fail-fast", "--no-shrink", "--json"])
            .args(["--watchdog=30s", &format!("--runs={}", self.runs), "--out"])
            .arg(&directory)
            .env("ZABSIM_MUTANT", number.to_string())
            .env("ZABSIM_MUTANTS_REACHED", self.reached_dir())
            .output()
            .map_err(|error| format!("cannot run {}: {error}", self.zabsim.display()))?;
        let summary = serde_json::from_slice(&output.stdout).ok();
        summary.and_then(read_summary).ok_or_else(|| {
            let (directory, status) = (directory.display(), output.status);
            let messages = String::from_utf8_lossy(&output.stderr);
            format!("the search in {directory} ended early with {status}:\n{messages}")
        })
    }

    fn passes_without_mutant(&self, scenario: &str) -> Result<bool, String> {
        let status = Command::new(&self.zabsim)
            .args(["run", scenario])
            .env_remove("ZABSIM_MUTANT")
            .current_dir(&self.out)
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .status()
            .map_err(|error| format!("cannot run {}: {error}", self.zabsim.display()))?;
        Ok(status.success())
    }
}

/// Reads the output of `zabsim search --json`. Returns `None` if the search did not finish.
fn read_summary(summary: Value) -> Option<Search> {
    if summary["is_interrupted"].as_bool()? {
        return None;
    }
    let failure = match summary["failures"].get(0) {
        Some(failure) => Some(Failure {
            run: failure["found_after_runs"].as_u64()?,
            check: failure["check"].as_str()?.to_string(),
            scenario: failure["scenario"].as_str()?.to_string(),
        }),
        None => None,
    };
    Some(Search {
        trace_hash: summary["trace_hash"].as_str()?.to_string(),
        wall_ms: summary["wall_ms"].as_u64()?,
        failure,
    })
}
