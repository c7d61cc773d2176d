//! Takes a campaign through its stages: it opens the journal, executes the runs, writes the results
//! and shrinks the failures.

use super::files::Directory;
use super::progress::NewFailure;
use super::results::CampaignEnd;
use super::worker_process::WorkerConfig;
use super::{Campaign, CampaignOptions, Stop};
use std::io::Write;
use zabsim_types::{Error, error};

/// Runs a campaign until it is complete or a signal stops it, and writes its results. Progress
/// messages go to `log`. Unless `has_checkpoints` is set, every run starts its real processes.
pub fn run_campaign(
    options: &CampaignOptions,
    has_checkpoints: bool,
    log: &mut dyn Write,
) -> Result<CampaignEnd, Error> {
    let mode = Mode::of(options, has_checkpoints);
    run_with(options, mode, log, &mut |_| {}).map(|(ended, _)| ended)
}

/// Like [`run_campaign`], for a caller that handles the signals and prints events instead of a log.
/// `on_failure` receives each distinct failure when it is found.
pub fn run_for_test(
    options: &CampaignOptions,
    hosts_report_progress: bool,
    stop: &Stop,
    on_failure: &mut dyn FnMut(&NewFailure),
) -> Result<CampaignEnd, Error> {
    let mode = Mode {
        stop: Some(stop),
        hosts_report_progress,
        ..Mode::of(options, true)
    };
    run_with(options, mode, &mut std::io::sink(), on_failure).map(|(ended, _)| ended)
}

/// The settings that [`CampaignOptions`] has no fields for.
#[derive(Clone, Copy)]
pub(super) struct Mode<'a> {
    /// Whether runs with real processes may continue from a checkpoint.
    pub(super) has_checkpoints: bool,
    /// Whether a new campaign is guided. A resumed one keeps its setting.
    pub(super) is_guided: bool,
    /// The [`Header::hosts_report_progress`](super::Header) of a new campaign.
    pub(super) hosts_report_progress: bool,
    /// The flag that stops the campaign. With `None`, the campaign installs signal handlers.
    pub(super) stop: Option<&'a Stop>,
}

impl Mode<'_> {
    fn of(options: &CampaignOptions, has_checkpoints: bool) -> Self {
        let is_guided = options.seeds.is_none_or(|seeds| seeds.last == u64::MAX);
        Mode {
            has_checkpoints,
            is_guided,
            hosts_report_progress: false,
            stop: None,
        }
    }
}

/// Implements [`run_campaign`], and also returns the campaign's final state.
pub(super) fn run_with(
    options: &CampaignOptions,
    mode: Mode<'_>,
    log: &mut dyn Write,
    on_failure: &mut dyn FnMut(&NewFailure),
) -> Result<(CampaignEnd, Campaign), Error> {
    let dir = match &options.out {
        // `--resume` requires an existing campaign, unless the options specify both a shard and
        // scenarios. The exception is for CI jobs, which pass `--resume` on their first attempt as
        // well as on a retry.
        Some(path)
            if options.resume && (options.shard.is_none() || options.scenarios.is_none()) =>
        {
            Directory::open_existing(path)?
        }
        Some(path) => Directory::open(path)?,
        None => Directory::numbered(options.resume)?,
    };
    let mut campaign = match Campaign::open(options, mode, &dir) {
        Ok((campaign, damaged)) => {
            for line in damaged {
                let _ = writeln!(log, "warning: {line}");
            }
            campaign
        }
        Err(reason) => {
            dir.remove_if_new();
            return Err(reason);
        }
    };
    let stop = mode.stop.cloned().map_or_else(Stop::on_signals, Ok)?;
    let corpus = campaign.corpus.as_ref();
    let config = WorkerConfig {
        scenarios: campaign.spec.scenarios.clone(),
        corpus: corpus.map(|corpus| corpus.dir().to_path_buf()),
        jobs: options.jobs,
        watchdog: options.watchdog,
        memory_mib: options.memory_mib,
        test_failures: options.plants.clone(),
        has_checkpoints: mode.has_checkpoints,
        hosts_report_progress: campaign.spec.hosts_report_progress,
    };
    let finished_remark = campaign.already_finished_remark(options);
    if options.resume && finished_remark.is_none() {
        campaign.spec.check_programs()?;
        let programs = &campaign.totals.findings.programs;
        if let Some(changes) = programs.changes(&campaign.spec.scenarios) {
            return Err(error!("cannot resume: {changes}")
                .hint("restore them, or start a new campaign with another --out"));
        }
        campaign.remove_corpus_additions(&dir)?;
    }
    let broken = campaign
        .execute_runs(&dir.path, options, &config, &stop, log, on_failure)
        .err()
        .map(|error| error.to_string());
    let cut_short = campaign.early_end_reason(options, &stop, broken.as_deref());
    // Write the summary even after an error, so that the results so far are not lost.
    let mut ended = campaign.write_results(&dir, &config, &stop, cut_short);
    ended.broken = broken.or(ended.broken);
    ended.remarks.append(&mut campaign.warnings);
    ended
        .remarks
        .extend(ended.results.warnings.untested.clone());
    ended.remarks.extend(finished_remark);
    if ended.results.summary.cut_short.is_none() && ended.broken.is_none() {
        ended.remarks.extend(
            campaign
                .add_to_corpus(&dir)
                .err()
                .map(|error| error.to_string()),
        );
    }
    if !stop.is_set() && ended.broken.is_none() {
        let time = options.shrink_for;
        ended.broken = campaign
            .shrink_failures(&mut ended, &config, &stop, time, log)
            .err()
            .map(|error| error.to_string());
    }
    Ok((ended, campaign))
}
