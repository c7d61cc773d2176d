//! `zabsim merge`: combines the results of several campaigns or shards.

use super::Output;
use super::campaign::exit_code;
use std::io::Write;
use std::path::PathBuf;
use zabsim_campaign::{Baseline, Results, journal_in, merge_campaigns};
use zabsim_types::Error;

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Merge these campaign directories or campaign.jsonl files, in any order. Duplicate runs count
    /// once
    #[arg(required = true, value_name = "DIR")]
    dirs: Vec<PathBuf>,
    /// Write the merged campaign to this directory
    #[arg(long, value_name = "DIR")]
    out: Option<PathBuf>,
    /// Mark failures as new unless they occurred in this earlier campaign (repeatable)
    #[arg(long, value_name = "DIR")]
    after: Vec<PathBuf>,
    /// Exit with 0 if every failure also occurred in a campaign named by --after, unless a scenario
    /// or a part of one went untested
    #[arg(long, requires = "after")]
    allow_known: bool,
    /// Exit with 2 after writing the results if a shard is missing or unfinished
    #[arg(long)]
    require_complete: bool,
    /// Print the whole summary, as in summary.txt
    #[arg(short, long)]
    verbose: bool,
    /// Print the summary as a single JSON object
    #[arg(long)]
    json: bool,
}

pub(super) fn merge(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let baseline = Baseline::read(&arguments.after)?;
    let out = arguments.out.as_deref();
    // A shard that never started has no journal. That must not cost the results of the others.
    let has_journal = |it: &PathBuf| it.is_file() || journal_in(it).exists();
    let may_skip = arguments.require_complete && arguments.dirs.iter().any(has_journal);
    let (inputs, skipped): (Vec<_>, Vec<_>) =
        (arguments.dirs.iter().cloned()).partition(|it| !may_skip || has_journal(it));
    let (mut results, remarks) = merge_campaigns(&inputs, out)?;
    let notes = match baseline {
        Some(baseline) => baseline.mark(&mut results, out)?,
        None => String::new(),
    };
    for remark in &remarks {
        output.warning(remark);
    }
    let Results {
        summary, warnings, ..
    } = &results;
    if arguments.json {
        let json = serde_json::to_string(&results.summary).map_err(|error| error.to_string())?;
        output.print_json(&json);
        let _ = write!(output.log(), "{notes}");
    } else {
        output.print(&(results.render_for(out, arguments.verbose || out.is_none()) + &notes));
        if let Some(dir) = &arguments.out {
            output.print(&format!("\nWritten to {}\n", dir.display()));
        }
    }
    let code = exit_code(summary, arguments.allow_known.then_some(warnings), output);
    let skipped = skipped
        .iter()
        .map(|it| format!("{} has no campaign", it.display()));
    let gaps = Vec::from_iter(summary.cut_short.iter().cloned().chain(skipped)).join("; ");
    if !gaps.is_empty() {
        let problem = format!(
            "the results are incomplete: {gaps}\n\
             hint: pass every shard, and finish a stopped one with `zabsim campaign --resume`"
        );
        if arguments.require_complete {
            return Err(problem.into());
        }
        output.warning(&problem);
    }
    Ok(code)
}
