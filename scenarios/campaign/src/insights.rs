//! Computes and stores the results of a campaign that its summary has no fields for.
//!
//! `insights.json` is derived from the journal, like the summary. `coverage.json` has the faults
//! that the campaign tried at its sites and disk steps, which the journal does not have.

use super::extras::Extras;
use super::journal::RunLine;
use super::run_metrics::CLAIMS_MAX;
use serde::Serialize;
use serde::de::DeserializeOwned;
use std::collections::BTreeMap;
use std::path::Path;
use zabsim_format::internal::library::read_bounded;
use zabsim_reports::internal::{junit, render_campaign_with, typed};
use zabsim_support::atomic_file::replace;
use zabsim_support::internal::require_contained;
use zabsim_types::campaign::Summary;
use zabsim_types::internal::fault_coverage::FaultCoverage;
use zabsim_types::internal::insights::Insights;
use zabsim_types::internal::run::Verdict;
use zabsim_types::visible::visible_json;

pub(super) const COVERAGE: &str = "coverage.json";
pub(super) const INSIGHTS: &str = "insights.json";

/// The maximum size of each file, in bytes.
const BYTES_MAX: u64 = 64 << 20;

/// Aggregates the [`Extras`] of runs, independently of their order.
#[derive(Clone, Debug, Default)]
pub(super) struct InsightTotals {
    partial: Insights,
    /// The earliest campaign time at which each state was reached, in milliseconds.
    first_reached_ms: BTreeMap<u32, u64>,
    /// The campaign time at which the last run finished, in milliseconds.
    end_ms: u64,
}

impl InsightTotals {
    pub(super) fn add(&mut self, line: &RunLine, extras: &Extras) {
        self.end_ms = self.end_ms.max(line.at_ms);
        for state in &extras.new_states {
            let first_ms = self.first_reached_ms.entry(*state).or_insert(u64::MAX);
            *first_ms = line.at_ms.min(*first_ms);
        }
        let Insights {
            strategies,
            downtime_ms,
            ..
        } = &mut self.partial;
        if let Some(derived) = extras.derived {
            let (runs, failed) = strategies
                .entry(derived.strategy.name().into())
                .or_default();
            *runs += 1;
            *failed += u64::from(line.failure.is_some());
        }
        for (what, ms) in &extras.downtime_ms {
            downtime_ms.entry(what.clone()).or_default().add(*ms);
            if downtime_ms.len() > CLAIMS_MAX {
                downtime_ms.pop_last();
            }
        }
    }

    /// Returns the insights of the runs, which belong to the campaigns in `dirs`.
    pub(super) fn finish<'a>(
        &self,
        dirs: impl IntoIterator<Item = &'a Path>,
    ) -> Result<Insights, String> {
        let mut insights = self.partial.clone();
        let times_ms = self.first_reached_ms.values();
        insights.states = times_ms.len() as u64;
        insights.late_states = times_ms.filter(|ms| **ms > self.end_ms / 4 * 3).count() as u64;
        for dir in dirs {
            insights.coverage.merge(read(dir, COVERAGE)?);
        }
        Ok(insights)
    }
}

/// Returns a program's name in the coverage. Programs of different scenarios can have the same name.
pub(super) fn program_key(program: &str, scenario: &str) -> String {
    format!("{program} in {scenario}")
}

/// Reads a file of the campaign in `dir`. A missing file has the default value.
pub(super) fn read<T: DeserializeOwned + Default>(dir: &Path, name: &str) -> Result<T, String> {
    let file = dir.join(name);
    if !file.exists() {
        return Ok(T::default());
    }
    require_contained(dir, &[name])?;
    let text = read_bounded(&file, BYTES_MAX, "table of results");
    let parsed = text.and_then(|text| serde_json::from_str(&text).map_err(|it| it.to_string()));
    parsed.map_err(|reason| format!("{}: {reason}\nhint: delete this file", file.display()))
}

/// Writes a file of the campaign in `dir`, unless it would have the default value.
pub(super) fn write<T: Serialize + Default + PartialEq>(
    dir: &Path,
    name: &str,
    value: &T,
) -> Result<(), String> {
    if *value == T::default() {
        return Ok(());
    }
    let json = serde_json::to_string(value).map_err(|error| error.to_string())?;
    replace(&dir.join(name), &(visible_json(&json) + "\n"))
}

/// Reads the stored insights of the campaign in `dir`.
pub fn read_insights(dir: &Path) -> Result<Insights, String> {
    let coverage = read(dir, COVERAGE)?;
    Ok(Insights {
        coverage,
        ..read(dir, INSIGHTS)?
    })
}

pub(super) fn write_insights(dir: &Path, insights: &Insights) -> Result<(), String> {
    write(dir, COVERAGE, &insights.coverage)?;
    write(dir, INSIGHTS, insights)
}

/// Adds `more` to `stored`, which is the coverage of the campaign in `dir`, and stores any change.
pub(super) fn add_coverage(
    dir: &Path,
    stored: &mut FaultCoverage,
    mut more: FaultCoverage,
) -> Result<(), String> {
    more.merge(stored.clone());
    if more != *stored {
        write(dir, COVERAGE, &more)?;
        *stored = more;
    }
    Ok(())
}

/// Returns the summary to show. A campaign that aims at programs keeps only their own marks,
/// because those of zabsim's servers say nothing about an application. A failed check command
/// appears as a failed property, although its verdict and exit code are those of a crashed program.
pub fn shown_summary(summary: &Summary, insights: &Insights) -> Summary {
    let mut shown = summary.clone();
    for failure in &mut shown.failures {
        let details = insights.failures.get(&failure.fingerprint);
        if let Some(property) = details.and_then(|it| it.property.clone())
            && let Some(runs) = shown.verdicts.get_mut(&failure.verdict)
        {
            *runs = runs.saturating_sub(failure.runs);
            (failure.check, failure.verdict) = (property, Verdict::Fail.word().into());
            *shown.verdicts.entry(failure.verdict.clone()).or_default() += failure.runs;
        }
    }
    shown.verdicts.retain(|_, runs| *runs > 0);
    if insights.coverage.has_programs() {
        for (mark, _) in zabsim_simulator::internal::marks() {
            shown.probes.remove(mark);
            shown.never_reached.retain(|it| it != mark);
        }
    }
    shown
}

/// Renders a campaign's results as text.
pub fn render_summary(summary: &Summary, insights: &Insights) -> String {
    render_campaign_with(&shown_summary(summary, insights), insights)
}

/// Renders a campaign's results as JUnit XML.
pub(super) fn render_junit(summary: &Summary, insights: &Insights) -> Result<String, String> {
    let mut shown = shown_summary(summary, insights);
    for failure in &mut shown.failures {
        for other in insights.unlisted_failures(summary, failure) {
            let (message, command) = (&other.message, typed(&other.run.reproduce));
            failure.message += &format!("\nTogether with: {message} ({command})");
        }
    }
    junit(&shown)
}
