//! The section of a campaign's HTML report that shows sites against faults.

use crate::visible;
use maud::{Html, html};
use std::collections::{BTreeMap, BTreeSet};
use zabsim_types::fault_coverage::{FaultCoverage, SiteCoverage, Trial};

/// A program with more sites than this starts collapsed.
const EXPANDED_SITES_MAX: usize = 30;

/// Renders one table for each program, and one for the servers' disk steps.
pub(super) fn section(coverage: &FaultCoverage) -> Html {
    html! {
        @if let Some(summary) = coverage.summary() {
            h2 { "Sites and faults" }
            p { "The campaign " (summary) "." }
            @if let Some(omission) = coverage.omission() {
                p { "It did not try " (omission) "." }
            }
            p.soft {
                span.trial.pass { "●" } " tried, " span.trial.fail { "✕" } " tried in a run that failed, "
                span.trial.stuck { "○" } " not yet tried. A run has several faults, so shrink a failure to find its cause. "
                "Point at a cell to see its seed."
            }
            @for (program, sites) in &coverage.0 {
                details open[sites.len() <= EXPANDED_SITES_MAX] {
                    summary.theirs { (visible(program)) }
                    div.wide { (table(sites)) }
                }
            }
        }
    }
}

fn table(sites: &BTreeMap<String, SiteCoverage>) -> Html {
    let kinds = BTreeSet::from_iter(sites.values().flat_map(|site| site.faults.keys()));
    html! {
        table.trials {
            tr { th { "Site" } @for kind in &kinds { th { span { (visible(kind)) } } } }
            @for (name, site) in sites {
                tr {
                    td.theirs title={ "first reached with seed " (site.first_seed) } { (visible(name)) }
                    @for kind in &kinds {
                        @match site.faults.get(*kind) {
                            Some(Trial::Failed(seed)) => td.trial.fail title={ "seed " (seed) " failed" } { "✕" },
                            Some(Trial::Tried(seed)) => td.trial.pass title={ "tried with seed " (seed) } { "●" },
                            Some(Trial::Untried) => td.trial.stuck title="not yet tried" { "○" },
                            None => td {},
                        }
                    }
                }
            }
        }
    }
}
