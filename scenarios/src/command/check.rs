//! `zabsim check`: checks recorded histories for consistency.
//!
//! The first line of a file selects the checker: `znodes` for ZooKeeper histories, and `objects`
//! for all others. Both checkers print a summary of the input, then search for an order of
//! operations that explains it, and then print the verdict. The search may be slow.

mod hints;
mod html;
mod model;
mod objects;
mod znodes;

use super::Output;
use super::input::Input;
use serde_json::{Value, json};
use std::path::{Path, PathBuf};
use zabsim_driver::outputs::{self, Kind};
use zabsim_model::intake::InputError;
use zabsim_model::intake::bind::Object;
use zabsim_model::intake::locks::CountingLock;
use zabsim_types::run::Verdict;
use zabsim_types::{Error, error};

#[derive(clap::Args)]
#[command(after_help = after_help())]
pub(super) struct Arguments {
    /// Check these history files or saved-run directories; `-` reads stdin
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Select the model [default: inferred from the history]
    #[arg(long, value_parser = model_names())]
    model: Option<String>,
    /// Set the number of permits for --model semaphore or ownerless-semaphore
    #[arg(long, value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    permits: Option<u32>,
    /// Set the initial state: a value for a register (default nil), or a map such as `{0 10, 1 10}`
    /// for a bank or multi-register (default: inferred from the first reads)
    #[arg(long, value_name = "VALUE", allow_hyphen_values = true)]
    initial: Option<String>,
    /// Ignore the transaction log of a saved run and reconstruct one from the responses
    #[arg(long)]
    without_log: bool,
    /// Print the results as one JSON object
    #[arg(long)]
    json: bool,
    /// Merge all files into one history, ordered by time
    #[arg(long)]
    together: bool,
    /// Write an HTML report with a diagram of the counterexample
    #[arg(long, value_name = "FILE")]
    html: Option<PathBuf>,
    /// Limit the search to N steps per history [default: 200000000, or 2000000 for znodes]
    #[arg(long, value_name = "N")]
    effort: Option<u64>,
}

/// The file names that are tried, in this order, if an argument is a directory.
const HISTORY_FILE_NAMES: [&str; 4] = [
    "history.jsonl",
    "history.edn",
    "history.json",
    "history.txt",
];

/// Returns the values that `--model` accepts.
fn model_names() -> Vec<&'static str> {
    let others = Object::ALL.map(Object::name);
    let locks = CountingLock::all(1).map(CountingLock::name);
    std::iter::once(znodes::MODEL)
        .chain(others)
        .chain(locks)
        .collect()
}

/// Returns the text that `--help` prints after the options.
fn after_help() -> String {
    let mut text = "\
Input formats (plain or gzip):
  Jepsen      history.edn, history.json, history.txt or jepsen.log, including Elle transactions
  Porcupine   key-value logs, or JSON operations with start and end times
  CSV         a header such as process,type,f,value, and one row per entry
  etcd        operations.json from the robustness tests; the clients' files form one history
  znodes      ZooKeeper histories from `zabsim record`, `zabsim run --out` or your own recorder
              (see docs/reference/history-format.md)

Models and their operations:
"
    .to_owned();
    text.push_str(&model::table("  "));
    text.push_str(
        "
  znode                the ZooKeeper API, including sessions, watches and ephemeral nodes

Exit codes:
  0  every history is linearizable, or for znodes satisfies ZooKeeper's guarantees
  1  a history has a violation
  2  invalid arguments, or a history cannot be read
  6  undecided: the search reached a limit, or the verdict depends on unknown outcomes
With several files, 2 takes precedence over 1, and 1 over 6.",
    );
    text
}

/// The result for one history.
struct Checked {
    verdict: Verdict,
    /// The result as `--json` prints it.
    json: Value,
    /// The HTML report. `None` without `--html`.
    page: Option<String>,
}

pub(super) fn check(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let initial = arguments.initial.as_deref().map(objects::parse_initial);
    let initial = initial.transpose()?;
    let model = model::Model::from_arguments(arguments.model.as_deref(), arguments.permits)?;
    let files = arguments.files.iter();
    let files = files
        .map(|file| history_in(file))
        .collect::<Result<Vec<_>, _>>()?;
    let histories = group_into_histories(&files, arguments.together);
    if let Some(page) = &arguments.html {
        if histories.len() > 1 {
            return Err(error!("--html accepts only one history")
                .hint("pass one file, or combine the files with --together"));
        }
        outputs::require_replaceable(page, Kind::Html)?;
    }
    let (mut code, mut printed) = (0, Vec::new());
    for files in histories {
        let opened: Result<Vec<Input>, Error> =
            files.iter().map(|file| Input::open(file)).collect();
        let done = opened.and_then(|mut inputs| {
            let is_znodes = match arguments.model.as_deref() {
                Some(model) => model == znodes::MODEL,
                None => inputs.iter().any(znodes::is_znode_history),
            };
            match (is_znodes, inputs.len()) {
                (true, 1) => znodes::check(inputs.remove(0), arguments, output),
                (true, _) => Err(error!(
                    "{}: --together does not apply to ZooKeeper histories",
                    inputs[0].name()
                )
                .hint("omit it to check each file separately")),
                (false, _) => objects::check(inputs, arguments, model, initial.as_ref(), output),
            }
        });
        match done {
            Ok(checked) => {
                code = worse_exit_code(code, checked.verdict.exit_code());
                printed.push(checked.json);
                if let (Some(page), Some(out)) = (checked.page, &arguments.html) {
                    outputs::write(out, Kind::Html, page)?;
                    if !arguments.json {
                        output.print(&format!("  Report written to {}\n", out.display()));
                    }
                }
            }
            Err(reason) => {
                output.error(reason.clone());
                code = super::USAGE;
                let file = files[0].to_string_lossy();
                printed.push(
                    json!({ "file": file, "verdict": "error", "detail": reason.to_string() }),
                );
            }
        }
    }
    if arguments.json {
        output.print_json(&json!({ "files": printed }).to_string());
    }
    Ok(code)
}

/// If `file` is a directory with a history file, returns that file. Otherwise returns `file`.
fn history_in(file: &Path) -> Result<PathBuf, Error> {
    zabsim_support::require_contained(file, &HISTORY_FILE_NAMES)?;
    let mut within = HISTORY_FILE_NAMES.iter().map(|name| file.join(name));
    let found = within.find(|history| history.is_file());
    Ok(found.unwrap_or_else(|| file.to_path_buf()))
}

/// Groups files into histories. Each file is its own history, except with `--together` and for
/// etcd's `client-N/operations.json` files.
fn group_into_histories(files: &[PathBuf], together: bool) -> Vec<Vec<&Path>> {
    let files = files.iter().map(PathBuf::as_path);
    if together {
        return vec![files.collect()];
    }
    /// The directory of the etcd test run that `file` belongs to.
    fn run_of(file: &Path) -> Option<&Path> {
        let client = file.parent()?;
        let is_client_dir = client.file_name()?.to_str()?.starts_with("client-");
        (is_client_dir && file.file_name()? == "operations.json").then(|| client.parent())?
    }
    let mut histories: Vec<Vec<&Path>> = Vec::new();
    for file in files {
        let run = run_of(file);
        let is_same = |group: &&mut Vec<&Path>| {
            run.is_some() && run_of(group[0]) == run && !group.contains(&file)
        };
        match histories.iter_mut().find(is_same) {
            Some(group) => group.push(file),
            None => histories.push(vec![file]),
        }
    }
    histories
}

/// Combines exit codes: an error outranks a violation, which outranks an undecided result.
fn worse_exit_code(one: u8, other: u8) -> u8 {
    let rank = |code: &u8| match code {
        0 => 0,
        6 => 1,
        1 => 2,
        _ => 3,
    };
    std::cmp::max_by_key(one, other, rank)
}

/// Returns a function that formats an input error with the file `name` and the line.
fn at(name: &str) -> impl Fn(InputError) -> String + Copy {
    move |input_error| input_error.in_file(name).to_string()
}

/// The wall clock, used only to report the duration of a check.
#[expect(
    clippy::disallowed_methods,
    reason = "the duration of a check does not affect its result"
)]
fn now() -> std::time::Instant {
    std::time::Instant::now()
}

/// The number of input bytes between progress messages.
const PROGRESS_BYTES: u64 = 64 << 20;

/// Reports progress while a large file is read.
struct Progress<'o, 'w> {
    name: String,
    /// The number of multiples of [`PROGRESS_BYTES`] reported so far.
    intervals_reported: u64,
    output: &'o mut Output<'w>,
}

impl<'o, 'w> Progress<'o, 'w> {
    fn new(name: &str, output: &'o mut Output<'w>) -> Progress<'o, 'w> {
        Progress {
            name: name.to_owned(),
            intervals_reported: 0,
            output,
        }
    }

    /// Records that `bytes` bytes have been read in total.
    fn read(&mut self, bytes: u64) {
        if bytes / PROGRESS_BYTES > self.intervals_reported {
            self.intervals_reported = bytes / PROGRESS_BYTES;
            let text = format!("{}: {} MiB read so far", self.name, bytes >> 20);
            self.output.progress(&text);
        }
    }

    /// Announces the search if the file was large enough for progress messages.
    fn done(self) {
        if self.intervals_reported > 0 {
            let text = format!("{}: finished reading; searching", self.name);
            self.output.progress(&text);
        }
    }
}
