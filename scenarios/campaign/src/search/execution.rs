//! Runs a search as a campaign, and derives the search's summary and files from the journal.

use super::{SearchFailure, SearchOptions, SearchSummary, Strategy};
use crate::failed_runs::FIRST_FAILURES_KEPT;
use crate::files::{Directory, JOURNAL, PASSED_CAMPAIGN_FILES};
use crate::journal::{Entry, read_stored};
use crate::lifecycle::{Mode, run_with};
use crate::results::CampaignEnd;
use crate::spec::parse_scenario;
use crate::{Campaign, CampaignOptions, Seeds, guide};
use std::collections::BTreeMap;
use std::fs;
use std::io::Write;
use std::path::Path;
use zabsim_driver::outputs::{self, Kind};
use zabsim_simulator::parse_seed;
use zabsim_types::{Error, error};

/// The subdirectory with the scenarios of each failure's first runs.
const FAILED_RUNS: &str = "failed-runs";

/// The warning for a search that had nothing to derive runs from.
const NO_STATES: &str = "no run reached a state at which the search could inject a fault\n\
    hint: increase `duration`";

/// Implements [`search`](super::search), and also returns the campaign's results.
pub fn search_campaign(
    options: &SearchOptions,
    log: &mut dyn Write,
) -> Result<(SearchSummary, CampaignEnd), Error> {
    guide::check_subject(&options.scenario.name, &parse_scenario(&options.scenario)?)?;
    remove_passed_search(&options.out);
    let first = options.first_seed;
    let further = options.runs_max.unwrap_or(u64::MAX).saturating_sub(1);
    // A range without an end would get a default time limit.
    let last = first.saturating_add(further).min(u64::MAX - 1).max(first);
    let campaign_options = CampaignOptions {
        scenarios: Some(vec![options.scenario.clone()]),
        seeds: Some(Seeds { first, last }),
        shard: None,
        recheck_per_mille: None,
        corpus: None,
        duration: options.duration,
        jobs: options.jobs,
        out: Some(options.out.clone()),
        resume: false,
        fail_fast: options.fail_fast,
        watchdog: options.watchdog,
        memory_mib: options.memory_mib,
        shrink_for: options.shrink_for,
        plants: Vec::new(),
    };
    let mode = Mode {
        has_checkpoints: options.has_checkpoints,
        is_guided: true,
        hosts_report_progress: false,
        stop: None,
    };
    let (mut ended, campaign) = run_with(&campaign_options, mode, log, &mut |_| {})?;
    let mut summary = summarize(&campaign, &ended)?;
    let has_failed_fast = options.fail_fast && !summary.failures.is_empty();
    summary.is_interrupted = ended.results.summary.cut_short.is_some() && !has_failed_fast;
    match ended.broken.take() {
        Some(reason) if summary.failures.is_empty() => return Err(reason.into()),
        // Report the failures even after an error.
        reason => ended.remarks.extend(reason),
    }
    if summary.failures.is_empty() && summary.states == 0 {
        ended.remarks.push(NO_STATES.to_string());
    }
    Ok((summary, ended))
}

/// Removes the files of a search in `dir` that has ended without a failure, so that the next search
/// can use the directory.
pub fn remove_passed_search(dir: &Path) {
    let is_passed_search = read_stored(&dir.join(JOURNAL), |line| match line {
        // Only a search is guided although its seeds have an end.
        Entry::Header(spec) if spec.is_guided && spec.seeds.last < u64::MAX => Ok(()),
        Entry::Run(run) if run.failure.is_none() => Ok(()),
        _ => Err(String::new().into()),
    });
    if is_passed_search.is_ok_and(|it| it.bytes > 0 && it.damaged.is_empty())
        // The final slash follows a link to the directory.
        && outputs::require_replaceable_tree(&dir.join("")).is_ok()
        && let Ok(_lock) = Directory::open(dir)
    {
        for name in PASSED_CAMPAIGN_FILES.into_iter().chain([outputs::MANIFEST]) {
            outputs::remove(&dir.join(name), Kind::Part);
        }
    }
}

/// Builds the summary, and writes the scenarios of the failed runs under their released names.
fn summarize(campaign: &Campaign, ended: &CampaignEnd) -> Result<SearchSummary, Error> {
    let dir = &ended.dir;
    let write_scenario = |to: &Path, derived_file: Option<String>, seed| {
        let text = match derived_file.map(|file| dir.join(file)) {
            Some(file) => fs::read_to_string(&file)
                .map_err(|error| error!("cannot read {}: {error}", file.display()))?,
            None => campaign
                .generate(&campaign.spec.scenarios[0], seed)?
                .to_toml(),
        };
        outputs::write_if_missing(to, text)
    };
    let mut summary = SearchSummary {
        wall_ms: ended.results.summary.wall_ms,
        sites: campaign.sites,
        ..SearchSummary::default()
    };
    // For each fingerprint, the number of its runs, and the position and the strategy of the first.
    let mut found = BTreeMap::new();
    let fingerprints = campaign.totals.failed.fingerprints();
    read_stored(&dir.join(JOURNAL), |line| {
        let Entry::Run(run) = line else { return Ok(()) };
        let strategy = run.derived.map_or(Strategy::Generate, |it| it.strategy);
        summary.count_run(strategy, run.new.states.len() as u64, &run);
        summary.states += run.new.states.len();
        let identity = run.failure.as_ref().map(|failure| failure.symptoms().first);
        let Some(fingerprint) = identity.and_then(|identity| fingerprints.get(&*identity)) else {
            return Ok(());
        };
        let (runs, _) = found
            .entry(fingerprint.clone())
            .or_insert((0, (summary.runs, strategy)));
        *runs += 1;
        if *runs <= FIRST_FAILURES_KEPT {
            let _ = fs::create_dir(dir.join(FAILED_RUNS));
            let file = format!("{FAILED_RUNS}/{fingerprint}-{runs}.toml");
            write_scenario(&dir.join(file), run.derived.map(|it| it.file()), run.seed)?;
        }
        Ok(())
    })?;
    let saved_runs = campaign.totals.to_save();
    for failure in ended.results.summary.failures.iter().cloned() {
        let Some(run) = failure.seeds.first() else {
            continue;
        };
        let seed = parse_seed(&run.seed)?;
        let saved = saved_runs.iter().find(|it| it.seed == seed);
        let scenario = dir.join(format!("{}.toml", failure.fingerprint));
        write_scenario(
            &scenario,
            saved.and_then(|it| it.derived_file.clone()),
            seed,
        )?;
        // A part of the scenario that no run exercised is a failure without a failed run.
        let first = found.get(&*failure.fingerprint).map(|(_, first)| *first);
        let (found_after_runs, found_by) = first.unwrap_or((summary.runs, Strategy::Generate));
        summary.failures.push(SearchFailure {
            fingerprint: failure.fingerprint,
            check: failure.check,
            verdict: failure.verdict,
            message: failure.message,
            events: run.events,
            runs: failure.runs,
            found_after_runs,
            found_by,
            scenario,
            saved: failure
                .saved
                .filter(|_| run.events > 0)
                .map(|it| dir.join(it)),
            minimal: failure.minimal.map(|it| dir.join(it)),
        });
    }
    summary.failures.sort_by_key(|it| it.found_after_runs);
    Ok(summary)
}
