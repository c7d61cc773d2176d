//! `zabsim report`: writes an HTML report or an export of a saved run or a campaign. The path
//! determines which of the two is read.

mod campaign;
mod page;
mod run;
mod sqlite_export;

use super::Output;
use super::saved_run::{Execution, SavedRun, lacks_report};
use std::num::NonZeroUsize;
use std::path::{Component, Path, PathBuf};
use zabsim_campaign::{SUMMARY, journal_in, require_contained_campaign};
use zabsim_driver::outputs::{self, Kind};
use zabsim_format::format::time_span_us;
use zabsim_reports::Scene;
use zabsim_store::has_extension;
use zabsim_types::{Error, error};

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Read this saved run (run.json), campaign (summary.json or campaign.jsonl), or the directory
    /// of either
    path: PathBuf,
    /// Select the output format
    #[arg(long, value_enum, default_value_t = Format::Html)]
    format: Format,
    /// Write to this file [default: report.html or the format's equivalent, in the input's
    /// directory]
    #[arg(long, value_name = "FILE")]
    out: Option<PathBuf>,
    /// Select the phase of the failover that --format svg shows: write, election, discovery,
    /// synchronization or return
    #[arg(
        long,
        value_name = "PHASE",
        value_parser = parse_phase,
        default_value = "election"
    )]
    phase: Scene,
    /// Show the events around this virtual time if the run is too long to show in full [default:
    /// the violation, or the first failover or fault]
    #[arg(long, value_name = "TIME", value_parser = time_span_us)]
    around: Option<u64>,
    /// Show at most this many events of a run [default: 250000, or 1000000 for sqlite]
    #[arg(long, value_name = "N")]
    max_events: Option<NonZeroUsize>,
    #[command(flatten)]
    execution: Execution,
}

fn parse_phase(name: &str) -> Result<Scene, Error> {
    let mut parts = Scene::ALL.into_iter();
    let part = parts.find(|part| part.name() == name);
    part.ok_or_else(|| {
        let names = Scene::ALL.map(Scene::name).join(", ");
        error!("unknown phase; expected one of {names}")
    })
}

/// The output formats.
#[derive(Clone, Copy, PartialEq, Eq, Debug, clap::ValueEnum)]
pub(super) enum Format {
    /// Write a self-contained HTML report that works offline
    Html,
    /// Write a SQLite database of runs, violations, probes, waits, operations, znodes and events,
    /// with views for common queries
    Sqlite,
    /// Write a trace for Perfetto (ui.perfetto.dev) or Chrome's trace viewer (runs only)
    Chrome,
    /// Write a log file for ShiViz, which shows the happens-before relation (runs only)
    Shiviz,
    /// Write a diagram of the first failover (runs only)
    Svg,
}

impl Format {
    /// The default output file name.
    fn file(self) -> &'static str {
        match self {
            Format::Html => "report.html",
            Format::Sqlite => "report.sqlite",
            Format::Chrome => "trace.json",
            Format::Shiviz => "shiviz.log",
            Format::Svg => "leader.svg",
        }
    }

    fn kind(self) -> Kind {
        match self {
            Format::Html => Kind::Html,
            Format::Sqlite => Kind::Sqlite,
            Format::Chrome => Kind::Chrome,
            Format::Shiviz => Kind::Shiviz,
            Format::Svg => Kind::Svg,
        }
    }
}

/// The input of a report.
enum Source {
    Run(Box<SavedRun>),
    /// The path of a campaign's journal.
    Campaign(PathBuf),
}

pub(super) fn report(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let Arguments {
        path, format, out, ..
    } = arguments;
    let campaign_dir = match path.is_dir() {
        true => path,
        false => parent_dir(path),
    };
    let out = out
        .clone()
        .unwrap_or_else(|| campaign_dir.join(format.file()));
    // Fail before doing any work.
    outputs::require_replaceable(&out, format.kind())?;
    let source = identify_source(path, arguments.execution)?;
    let mut remarks = Vec::new();
    outputs::write_with(&out, format.kind(), |file| match &source {
        Source::Run(saved) => {
            remarks.extend(run::write(saved, arguments, file)?);
            Ok(())
        }
        Source::Campaign(journal) => {
            require_contained_campaign(parent_dir(journal))?;
            remarks = campaign::write(journal, *format, file, arguments.execution)?;
            Ok(())
        }
    })?;
    remarks.iter().for_each(|remark| output.warning(remark));
    output.print(&format!("Written to {}\n", out.display()));
    Ok(0)
}

/// Returns the directory of `file`, or `.` for a bare file name.
fn parent_dir(file: &Path) -> &Path {
    let dir = file.parent().filter(|dir| !dir.as_os_str().is_empty());
    dir.unwrap_or(Path::new("."))
}

/// Resolves `named`, a path from a campaign's summary, relative to `campaign_dir`. Returns `None`
/// if the path could lead outside `campaign_dir`, because a summary from an untrusted source may
/// name any file.
fn resolve_within(campaign_dir: &Path, named: &str) -> Option<PathBuf> {
    let mut parts = Path::new(named).components();
    let is_below = parts.all(|part| matches!(part, Component::Normal(_)));
    // `require_contained_campaign` has checked the links in this directory only.
    (is_below && Path::new(named).starts_with("failures")).then(|| campaign_dir.join(named))
}

/// Determines whether `path` is a saved run or a campaign.
fn identify_source(path: &Path, execution: Execution) -> Result<Source, Error> {
    let saved = || Ok(Source::Run(Box::new(SavedRun::read(path, execution)?)));
    if !path.is_dir() {
        let is_journal = has_extension(path, "jsonl");
        return match path.file_name() {
            Some(name) if name == SUMMARY => Ok(Source::Campaign(journal_in(parent_dir(path)))),
            _ if is_journal => Ok(Source::Campaign(path.to_path_buf())),
            _ => saved(),
        };
    }
    let contains = |name: &str| path.join(name).exists();
    let journal = journal_in(path);
    match (contains("run.json"), journal.exists() || contains(SUMMARY)) {
        (true, false) => saved(),
        (false, true) => Ok(Source::Campaign(journal)),
        (true, true) => Err(
            error!("{} contains both a run and a campaign", path.display()).hint(format!(
                "pass {0}/run.json or {0}/{SUMMARY}",
                path.display()
            )),
        ),
        // The run hung or aborted, so it has no report. `SavedRun::read` fails with a message that
        // explains what to do.
        (false, false) if lacks_report(path) => saved(),
        (false, false) => Err(error!(
            "{} contains neither a saved run (run.json) nor a campaign ({SUMMARY})",
            path.display()
        )
        .hint("pass the --out directory of `zabsim run` or `zabsim campaign`")),
    }
}
