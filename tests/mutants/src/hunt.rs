//! Tests each mutant with a campaign of the scenario `swarm`, and classifies the result.
//!
//! - A *mutant* is a small deliberate change to the server code.
//! - A *campaign* runs a scenario with many seeds.
//! - The *baseline* is the campaign with no mutant active.
//! - A run's *trace hash* is a hash of all its events.

use crate::copy::Mutant;
use serde_json::Value;
use std::collections::BTreeMap;
use std::fs;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};

/// The result of testing one mutant.
pub enum Outcome {
    /// `check` detected the mutant. `seed` is the lowest seed that failed.
    Caught { seed: u64, check: String },
    /// Runs reached the mutant, but all trace hashes equal the baseline's.
    Harmless,
    /// No run reached the mutated code.
    NeverReached,
    /// The mutant changed some runs, but no check failed.
    Survived,
}

/// The value of `ZABSIM_MUTANT` that activates no mutant.
const BASELINE: u32 = 0;

/// The results of one campaign.
struct Runs {
    /// The trace hash of each seed.
    hashes: BTreeMap<u64, String>,
    /// The lowest failing seed and its violated check, if any.
    failure: Option<(u64, String)>,
}

/// A build that contains the mutants, and its baseline trace hashes.
pub struct Hunt {
    /// The binary that contains the mutants.
    zabsim: PathBuf,
    /// The directory for the campaigns' results.
    out: PathBuf,
    /// The number of seeds per campaign.
    seeds: u64,
    /// The trace hash of each seed with no mutant active.
    baseline: BTreeMap<u64, String>,
}

impl Hunt {
    /// Runs the baseline campaign, which must pass. It also records which mutants are reachable.
    pub fn begin(zabsim: PathBuf, out: PathBuf, seeds: u64) -> Result<Hunt, String> {
        let _ = fs::remove_dir_all(&out);
        let mut hunt = Hunt {
            zabsim,
            out,
            seeds,
            baseline: BTreeMap::new(),
        };
        let made = fs::create_dir_all(hunt.reached_dir());
        made.map_err(|error| format!("{}: {error}", hunt.out.display()))?;
        let runs = hunt.campaign(BASELINE)?;
        if let Some((seed, check)) = runs.failure {
            return Err(format!("seed {seed} fails without a mutant: {check}"));
        }
        hunt.baseline = runs.hashes;
        Ok(hunt)
    }

    /// Tests one mutant.
    pub fn test_mutant(&self, mutant: &Mutant) -> Result<Outcome, String> {
        // A run with an active mutant is identical to the baseline's run until it reaches the
        // mutated code. If no baseline run reached that code, the campaign would show no
        // difference, so skip it.
        if !self.reached_dir().join(mutant.number.to_string()).exists() {
            return Ok(Outcome::NeverReached);
        }
        let runs = self.campaign(mutant.number)?;
        Ok(match runs.failure {
            Some((seed, check)) => Outcome::Caught { seed, check },
            None if runs.hashes == self.baseline => Outcome::Harmless,
            None => Outcome::Survived,
        })
    }

    /// Returns the directory in which the baseline creates a file for each mutant that it reaches.
    fn reached_dir(&self) -> PathBuf {
        self.out.join("reached")
    }

    /// Runs a campaign with mutant `number` active, or with none if `number` is [`BASELINE`].
    fn campaign(&self, number: u32) -> Result<Runs, String> {
        let directory = self.out.join(number.to_string());
        let status = Command::new(&self.zabsim)
            .args(["campaign", "swarm", "--fail-fast", "--no-shrink"])
            .args(["--watchdog", "30s", "--seeds"])
            .arg(format!("1..{}", self.seeds))
            .arg("--out")
            .arg(&directory)
            .env("ZABSIM_MUTANT", number.to_string())
            .env("ZABSIM_MUTANTS_REACHED", self.reached_dir())
            .stdout(Stdio::null())
            .stderr(Stdio::null())
            .status()
            .map_err(|error| format!("cannot run {}: {error}", self.zabsim.display()))?;
        let runs = read_journal(&directory.join("campaign.jsonl"))
            .map_err(|error| format!("the campaign ended with {status}: {error}"))?;
        let run_count = runs.hashes.len() as u64;
        match runs.failure.is_some() || run_count == self.seeds {
            true => Ok(runs),
            false => Err(format!(
                "the campaign in {} ended with {status} after {run_count} of {} runs",
                directory.display(),
                self.seeds
            )),
        }
    }
}

/// Reads the trace hashes and the first failure from a campaign's `campaign.jsonl`.
fn read_journal(journal: &Path) -> Result<Runs, String> {
    let text = fs::read_to_string(journal);
    let text = text.map_err(|error| format!("{}: {error}", journal.display()))?;
    let (mut hashes, mut failure) = (BTreeMap::new(), None);
    for line in text.lines() {
        let Ok(line) = serde_json::from_str::<Value>(line) else {
            continue;
        };
        let run = &line["run"];
        let seed = run["seed"]
            .as_str()
            .and_then(|seed| seed.strip_prefix("0x"));
        let Some(seed) = seed.and_then(|seed| u64::from_str_radix(seed, 16).ok()) else {
            continue;
        };
        hashes.insert(seed, run["hash"].to_string());
        if run["verdict"] != "pass" && failure.as_ref().is_none_or(|(first, _)| seed < *first) {
            let check = run["failure"]["check"].as_str().unwrap_or("a lost worker");
            failure = Some((seed, check.to_string()));
        }
    }
    Ok(Runs { hashes, failure })
}
