//! The results of a campaign, and the files that present them.
//!
//! The files are only output. Reports display them, but `--resume` and `merge` compute the results
//! from the journal again.

use super::files::{COVERAGE, INSIGHTS, JUNIT, SUMMARY, SUMMARY_TEXT, WARNINGS, read_table};
use super::findings::is_default;
use super::record::SUSPECTED;
use serde::{Deserialize, Serialize};
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use zabsim_driver::outputs::{self, Kind};
use zabsim_reports::{junit, render_campaign_briefly, render_campaign_with, typed};
use zabsim_runner::run::shell_word;
use zabsim_types::Error;
use zabsim_types::insights::{FailureCause, Insights};
use zabsim_types::run::Verdict;
use zabsim_types::summary::Summary;
use zabsim_types::visible::{shown, visible_json};

/// Everything that a campaign or a merge has found.
#[derive(Clone, Debug)]
pub struct Results {
    /// The verdicts, failures and totals.
    pub summary: Summary,
    /// The coverage, the downtime and the details of failures.
    pub insights: Insights,
    /// The problems that are not failures.
    pub warnings: Warnings,
}

/// The state in which a campaign ended.
#[derive(Clone, Debug)]
pub struct CampaignEnd {
    /// The results, which are also written to `dir`.
    pub results: Results,
    /// The campaign's directory.
    pub dir: PathBuf,
    /// Warnings and notes for the user.
    pub remarks: Vec<String>,
    /// The error that ended the campaign early, if any. The summary still covers the runs before
    /// it.
    pub broken: Option<String>,
}

/// The warnings of a campaign.
#[derive(Clone, PartialEq, Debug, Default, Serialize, Deserialize)]
pub struct Warnings {
    /// The warnings about what the runs of a scenario skipped or left untested.
    pub(super) untested: Vec<String>,
    /// The scenarios that tested nothing, each with the reason.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub untested_scenarios: Vec<String>,
    /// The hints and host warnings, each with the scenario and seed of a run that had it.
    pub(super) runs: BTreeSet<String>,
}

impl Warnings {
    /// Reads the warnings that were written with the summary in `dir`.
    pub fn read(dir: &Path) -> Result<Warnings, Error> {
        read_table(dir, WARNINGS)
    }

    /// Returns all warnings. Each may have several lines.
    pub fn messages(&self) -> Vec<String> {
        let of_scenarios = self.untested_scenarios.iter().chain(&self.untested);
        of_scenarios.chain(&self.runs).cloned().collect()
    }
}

/// Reads the insights that were written with the summary in `dir`.
pub fn read_insights(dir: &Path) -> Result<Insights, Error> {
    Ok(Insights {
        coverage: read_table(dir, COVERAGE)?,
        ..read_table(dir, INSIGHTS)?
    })
}

impl Results {
    /// Renders the results as text, without the warnings.
    pub fn render(&self) -> String {
        render_campaign_with(
            &shown_summary(&self.summary, &self.insights),
            &self.insights,
        )
    }

    /// Renders the results for a terminal: in full if `is_verbose`, and otherwise mainly the failures.
    pub fn render_for(&self, dir: Option<&Path>, is_verbose: bool) -> String {
        let (summary, dir) = (
            shown_summary(&self.summary, &self.insights),
            dir.map(shell_word),
        );
        match is_verbose {
            true => self.render(),
            false => render_campaign_briefly(&summary, &self.insights, dir.as_deref()),
        }
    }

    /// Writes the files in `dir`, each atomically. `summary.txt` ends with `notes` and the warnings.
    pub(super) fn write(&self, dir: &Path, notes: &str) -> Result<(), Error> {
        let Results {
            summary,
            insights,
            warnings,
        } = self;
        let coverage = &insights.coverage;
        for (name, is_empty, json) in [
            (
                WARNINGS,
                is_default(warnings),
                serde_json::to_string_pretty(warnings),
            ),
            (
                COVERAGE,
                is_default(coverage),
                serde_json::to_string(coverage),
            ),
            (
                INSIGHTS,
                is_default(insights),
                serde_json::to_string(insights),
            ),
            (SUMMARY, false, serde_json::to_string_pretty(summary)),
        ] {
            let (file, json) = (dir.join(name), json.map_err(|error| error.to_string())?);
            if !is_empty || file.exists() {
                outputs::write(&file, Kind::Part, visible_json(&json) + "\n")?;
            }
        }
        let warnings = warnings.messages().into_iter();
        let notes = warnings.fold(notes.to_owned(), |text, it| {
            text + "\nwarning: " + &it + "\n"
        });
        outputs::write(
            &dir.join(SUMMARY_TEXT),
            Kind::Part,
            self.render() + &shown(&notes),
        )?;
        outputs::write(
            &dir.join(JUNIT),
            Kind::Part,
            render_junit(summary, insights)?,
        )
    }
}

/// Returns the summary to show, with one failure for each cause. A campaign of programs keeps only
/// their own marks, because those of zabsim's servers say nothing about an application. A failed check
/// command appears as a failed property, although its verdict and exit code are those of a crash.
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
    shown
        .verdicts
        .insert(SUSPECTED.into(), insights.suspected.values().sum());
    shown.verdicts.retain(|_, runs| *runs > 0);
    if insights.coverage.has_programs() || !insights.properties.is_empty() {
        for (mark, _) in zabsim_simulator::marks() {
            shown.probes.remove(mark);
            shown.never_reached.retain(|it| it != mark);
        }
    }
    insights.by_cause(shown)
}

/// Renders a campaign's results as JUnit XML.
fn render_junit(summary: &Summary, insights: &Insights) -> Result<String, Error> {
    let mut shown = shown_summary(summary, insights);
    for failure in &mut shown.failures {
        let cause = insights.cause_of(failure);
        let trigger = cause.and_then(|cause| cause.circumstance.clone());
        if let Some(title) = cause.and_then(FailureCause::title) {
            failure.message = format!("{title}\n{}", failure.message);
        }
        (failure.message).extend(trigger.map(|text| format!("\nTrigger: {text}")));
        for other in insights.unlisted_failures(summary, failure) {
            let (message, command) = (&other.message, typed(&other.run.reproduce));
            failure.message += &format!("\nTogether with: {message} ({command})");
        }
    }
    junit(&shown)
}
