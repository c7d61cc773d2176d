//! `zabsim conform`: replays cases against the reference model, a simulated ensemble or external
//! servers, and prints the differences. A *case* is a sequence of requests and responses that was
//! recorded from a real ZooKeeper server.

use super::input::Input;
use super::{Output, USAGE};
use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use zabsim_live::conformance::{OnEnsemble, OnServers, Placement, RealServers, run_on_ensemble};
use zabsim_model::conformance::{Case, Outcome, Request, parse_each, run_on_model};
use zabsim_model::intake::InputError;
use zabsim_model::intake::source::Source;
use zabsim_types::{Error, Op, error};

#[derive(clap::Args)]
#[command(after_help = "\
Each differing step is printed with its expected and actual result, followed by a summary.
Invalid cases are reported and skipped.

Exit codes:
  0  every replayed case matches
  1  at least one case differs
  2  invalid usage, an invalid file or case, or no case could be replayed with --to")]
pub(super) struct Arguments {
    /// Read recorded cases from these JSON Lines files, plain or gzipped (`-` for stdin)
    #[arg(required = true, value_name = "FILE")]
    files: Vec<PathBuf>,
    /// Test the reference model or a simulated three-server ensemble. The ensemble skips cases that
    /// need a standalone server
    #[arg(long, value_enum, default_value_t = Target::Model)]
    on: Target,
    /// Test these real or ZooKeeper-compatible servers instead. They must be empty, and all their
    /// data is deleted between cases
    #[arg(
        long = "to",
        value_name = "HOST:PORT,…",
        value_delimiter = ',',
        conflicts_with = "on"
    )]
    to: Vec<String>,
    /// Run this shell command to reset the servers' database for cases that need fresh servers
    /// (requires --to)
    #[arg(long, value_name = "COMMAND", requires = "to")]
    reset_command: Option<String>,
}

/// The implementation that the cases are replayed against.
#[derive(Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
enum Target {
    Model,
    Ensemble,
}

/// Maximum size of a case file, about a hundred times the size of all recorded cases.
const BYTES_MAX: u64 = 64 << 20;
/// A fixed seed, so that results on the ensemble are reproducible.
const SEED: u64 = 1;

/// Totals of the cases replayed so far.
#[derive(Default)]
struct Totals {
    /// The number of steps in all replayed cases.
    steps: usize,
    /// The number of cases whose responses all match the recorded ones.
    agree: usize,
    /// The number of cases with at least one differing response.
    differ: usize,
    /// The number of cases skipped because they need a standalone server.
    standalone_only: usize,
    /// The number of cases skipped on real servers, by reason.
    skipped: BTreeMap<&'static str, usize>,
}

pub(super) fn conform(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    // Read all files first, so that an invalid file fails before any partial report is printed.
    let (mut cases, mut errors) = (Vec::new(), Vec::new());
    for file in &arguments.files {
        let read = read(file)?;
        cases.extend(read.cases);
        errors.extend(read.errors);
    }
    let mut totals = Totals::default();
    let servers = match arguments.to.as_slice() {
        [] => None,
        to => Some(RealServers::at(
            to.to_vec(),
            arguments.reset_command.clone(),
        )?),
    };
    if let Some(servers) = &servers {
        if let Some(remark) = servers.remark() {
            output.warning(remark);
        }
        // Run the cases that send a `check` outside a multi after all others, because such a
        // request can leave an older server unusable.
        cases.sort_by_key(has_bare_check);
    }
    for case in &cases {
        if let Some(servers) = &servers {
            let text = match servers.play(case)? {
                OnServers::Played(outcome) => totals.add_case(case, &outcome),
                OnServers::LeftOut(reason) => {
                    *totals.skipped.entry(reason).or_default() += 1;
                    String::new()
                }
            };
            output.print(&text);
            continue;
        }
        let text = match arguments.on {
            Target::Model => totals.add_case(case, &run_on_model(case)),
            Target::Ensemble => match run_on_ensemble(case, Placement::Apart, SEED) {
                OnEnsemble::Played(outcome) => totals.add_case(case, &outcome),
                OnEnsemble::StandaloneOnly => {
                    totals.standalone_only += 1;
                    String::new()
                }
                OnEnsemble::Unplayable(reason) => {
                    errors.push(format!("case {}: {reason}", case.id));
                    String::new()
                }
            },
        };
        output.print(&text);
    }
    let cleanup_error = servers.and_then(|servers| servers.leave().err());
    if let Some(reason) = cleanup_error {
        output.warning(&format!(
            "cannot delete the nodes of the last case: {reason}"
        ));
    }
    output.print(&totals.summary(cases.len(), arguments.on));
    for input_error in &errors {
        output.error(format!("skipped a case: {input_error}"));
    }
    if !arguments.to.is_empty() && totals.agree + totals.differ == 0 {
        output.error(
            error!("no case was replayed, so nothing was compared")
                .hint("the summary lists why cases were skipped"),
        );
        return Ok(USAGE);
    }
    Ok(match errors.is_empty() {
        true => u8::from(totals.differ > 0),
        false => USAGE,
    })
}

/// Whether a case sends a `check` outside a multi. ZooKeeper before 3.9.3 cannot read its
/// transaction log past such a request.
fn has_bare_check(case: &Case) -> bool {
    let mut requests = case.requests();
    requests.any(|request| matches!(request, Request::Op(Op::Check { .. })))
}

/// The valid cases of a file, and an error message for each invalid one.
struct CaseFile {
    cases: Vec<Case>,
    errors: Vec<String>,
}

/// Reads a plain or gzipped case file. Fails if it contains no valid case.
fn read(file: &Path) -> Result<CaseFile, Error> {
    let input = Input::open(file)?;
    let name = input.name();
    let at = |input_error: InputError| input_error.in_file(&name);
    let mut source = Source::of_json_lines(input.into_read()).map_err(at)?;
    let mut text = String::new();
    while let Some(line) = source.take_line().map_err(at)? {
        text.push_str(&line);
        text.push('\n');
        if source.read() > BYTES_MAX {
            return Err(error!(
                "{name}: the file exceeds the limit of {} MiB",
                BYTES_MAX >> 20
            )
            .hint("split it into several files"));
        }
    }
    let (mut cases, mut errors) = (Vec::new(), Vec::new());
    for case in parse_each(&text) {
        match case {
            Ok(case) => cases.push(case),
            Err(input_error) => errors.push(at(input_error)),
        }
    }
    match (cases.is_empty(), errors.first()) {
        (false, _) => Ok(CaseFile {
            cases,
            errors: errors.iter().map(Error::to_string).collect(),
        }),
        (true, Some(input_error)) => Err(input_error.clone()),
        (true, None) => Err(error!("{name}: the file contains no cases")
            .hint("pass a JSON Lines file with one recorded case per line")),
    }
}

impl Totals {
    /// Counts a replayed case and returns its differences as text, which is empty if there are
    /// none.
    fn add_case(&mut self, case: &Case, outcome: &Outcome) -> String {
        self.steps += outcome.steps;
        if outcome.agrees() {
            self.agree += 1;
            return String::new();
        }
        self.differ += 1;
        let mut text = format!("{}: {}\n", case.id, case.title);
        for difference in &outcome.differences {
            let mismatch = &difference.mismatch;
            text.push_str(&format!(
                "  step {} ({}): {}\n    expected {}\n    got      {}\n",
                difference.step, difference.what, mismatch.at, mismatch.expected, mismatch.got
            ));
        }
        text
    }

    /// Formats the totals. `cases` is the number of valid cases, including skipped ones.
    fn summary(&self, cases: usize, on: Target) -> String {
        let Totals {
            steps,
            agree,
            differ,
            standalone_only,
            skipped,
        } = self;
        let mut line = format!("{cases} cases, {steps} steps: {agree} agree, {differ} differ");
        for (reason, cases) in skipped {
            line.push_str(&format!("\n  {cases} skipped: {reason}"));
        }
        if on == Target::Ensemble {
            line.push_str(&format!(
                ", {standalone_only} skipped (standalone server only)"
            ));
        }
        line.push('\n');
        line
    }
}
