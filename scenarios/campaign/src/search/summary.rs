//! The results of a search, and their text.

use super::Strategy;
use crate::record::RunRecord;
use crate::seeds::hex;
use serde::Serialize;
use std::fmt;
use std::path::PathBuf;
use zabsim_reports::shown;
use zabsim_runner::run::shell_word;
use zabsim_types::counted;
use zabsim_types::text::rounded_duration;

/// The results of a search.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize)]
#[non_exhaustive]
pub struct SearchSummary {
    /// The number of finished runs.
    pub runs: u64,
    /// The wall-clock time of the runs in milliseconds, without saving and shrinking.
    pub wall_ms: u64,
    /// The number of distinct states that the runs reached. A *state* is a kind of event in a
    /// context, such as the roles of the other servers.
    pub states: usize,
    /// The number of distinct sites, which are the kinds of events in those states.
    pub sites: usize,
    /// A combination of the runs' trace hashes that ignores their order. Two searches with the same
    /// value executed the same runs.
    #[serde(with = "hex")]
    pub trace_hash: u64,
    /// The totals of each strategy that had a run.
    pub strategies: Vec<StrategyTotals>,
    /// The distinct failures, in the order of their discovery.
    pub failures: Vec<SearchFailure>,
    /// Whether a signal or an error ended the search before its limit.
    pub is_interrupted: bool,
}

/// The results of one strategy's runs.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[non_exhaustive]
pub struct StrategyTotals {
    /// The strategy.
    pub strategy: Strategy,
    /// The number of its runs.
    pub runs: u64,
    /// The number of states that its runs were the first to reach.
    pub new_states: u64,
    /// The number of its runs that failed.
    pub failed_runs: u64,
}

/// The runs that failed with one fingerprint. The one with the fewest events represents them.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
#[non_exhaustive]
pub struct SearchFailure {
    /// The ID of the fingerprint.
    pub fingerprint: String,
    /// The name of the check that failed.
    pub check: String,
    /// The verdict of the representative run, or `hung`.
    pub verdict: String,
    /// The violation message of the representative run.
    pub message: String,
    /// The number of events of the representative run. It is 0 if that run hung or aborted.
    pub events: u64,
    /// The number of runs with this fingerprint.
    pub runs: u64,
    /// The number of runs that the search had finished when it found the failure.
    pub found_after_runs: u64,
    /// The strategy of the first run that failed.
    pub found_by: Strategy,
    /// The scenario of the representative run, including its seed.
    pub scenario: PathBuf,
    /// The directory of the saved run, or `None` if it was not saved.
    pub saved: Option<PathBuf>,
    /// The shrunk scenario, or `None` if there is none.
    pub minimal: Option<PathBuf>,
}

impl SearchSummary {
    /// Counts a run of `strategy` that was the first to reach `new_states` states.
    pub(super) fn count_run(&mut self, strategy: Strategy, new_states: u64, line: &RunRecord) {
        let all = &mut self.strategies;
        let position = all.binary_search_by_key(&(strategy as u8), |it| it.strategy as u8);
        let position = position.unwrap_or_else(|position| {
            let empty = StrategyTotals {
                strategy,
                runs: 0,
                new_states: 0,
                failed_runs: 0,
            };
            all.insert(position, empty);
            position
        });
        all[position].runs += 1;
        all[position].new_states += new_states;
        all[position].failed_runs += u64::from(line.failure.is_some());
        // A run that hung or aborted has no trace hash, and counts as 1.
        let trace_hash = u64::from_str_radix(&line.hash, 16).unwrap_or(1);
        self.trace_hash = self.trace_hash.wrapping_add(trace_hash);
        self.runs += 1;
    }

    /// Returns the totals in one line.
    fn status(&self) -> String {
        format!(
            "{} in {}: {} at {}; {}",
            counted(self.runs, "run"),
            rounded_duration(self.wall_ms * 1_000),
            counted(self.states as u64, "state"),
            counted(self.sites as u64, "site"),
            counted(self.failures.len() as u64, "distinct failure"),
        )
    }
}

impl fmt::Display for SearchSummary {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}", self.status())?;
        if self.is_interrupted {
            writeln!(f, "The search was interrupted.")?;
        }
        writeln!(f, "\nStrategy       Runs  New states  Failed runs")?;
        for it in &self.strategies {
            let (name, runs, new, failed) =
                (it.strategy.name(), it.runs, it.new_states, it.failed_runs);
            writeln!(f, "{name:<9} {runs:>9} {new:>11} {failed:>12}")?;
        }
        self.failures.iter().try_for_each(|it| write!(f, "\n{it}"))
    }
}

impl fmt::Display for SearchFailure {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(
            f,
            "{} ({}) in {}, first in run {}, by {}",
            self.check,
            self.verdict,
            counted(self.runs, "run"),
            self.found_after_runs,
            self.found_by.name()
        )?;
        writeln!(f, "{}", shown(&format!("  {}", self.message)))?;
        let file = self.minimal.as_ref().unwrap_or(&self.scenario);
        writeln!(f, "  Reproduce: zabsim run {}", shell_word(file))?;
        let mut saved = self.saved.iter().map(shell_word);
        saved.try_for_each(|dir| writeln!(f, "  Explain:   zabsim explain {dir}"))
    }
}
