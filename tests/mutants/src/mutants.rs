//! Mutation testing. Makes small changes (mutants) to the built-in servers, the client, the recipes
//! and the wire codec, searches for a failure of each, and lists the mutants that no check detects.

mod copy;
mod hunt;
mod sites;

use clap::Parser;
use copy::Mutant;
use hunt::{Hunt, Outcome};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use std::sync::{Mutex, mpsc};
use std::thread;

/// Find gaps in the checks by testing random mutants of the simulated system.
#[derive(Parser)]
struct Arguments {
    /// Sample the mutants with this seed.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Test this number of mutants.
    #[arg(long, default_value_t = 60)]
    changes: usize,
    /// Execute at most this number of runs per mutant.
    #[arg(long, default_value_t = 2_000)]
    seeds: u64,
    /// Test only the mutants with these numbers.
    #[arg(long, value_delimiter = ',')]
    only: Vec<u32>,
    /// Build zabsim with this Cargo profile.
    #[arg(long, default_value = "release")]
    profile: String,
}

fn main() -> ExitCode {
    match run(&Arguments::parse()) {
        Ok(()) => ExitCode::SUCCESS,
        Err(message) => {
            eprintln!("error: {message}");
            ExitCode::FAILURE
        }
    }
}

/// Samples and builds the mutants, tests each of them, and prints the results and the score.
fn run(arguments: &Arguments) -> Result<(), String> {
    let root = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let root = root.canonicalize().map_err(|error| error.to_string())?;
    let work_dir = root.join("target/mutants");
    let (sources, target, out) = (
        work_dir.join("sources"),
        work_dir.join("target"),
        work_dir.join("runs"),
    );
    copy::copy(&root, &sources)?;
    // Sample extra mutants, because some will not compile.
    let sample_size = arguments.changes + arguments.changes / 4;
    let mut mutants = copy::sample(&root, arguments.seed, sample_size)?;
    // Remove the mutants that do not compile, until the copy compiles.
    loop {
        copy::copy(&root, &sources)?;
        copy::apply(&sources, &mutants)?;
        if !copy::drop_broken(&sources, &target, &mut mutants)? {
            break;
        }
    }
    let zabsim = build(&sources, &target, &arguments.profile)?;
    mutants.truncate(arguments.changes);
    mutants.retain(|it| arguments.only.is_empty() || arguments.only.contains(&it.number));
    let hunt = Hunt::begin(zabsim, out, arguments.seeds)?;
    println!("{}", hunt.describe_baseline());
    print_score(&test_all(&hunt, &mutants)?)
}

/// Tests one mutant on each core, and prints each outcome as soon as it is known.
fn test_all(hunt: &Hunt, mutants: &[Mutant]) -> Result<Vec<Outcome>, String> {
    let remaining = Mutex::new(mutants.iter());
    let (sender, receiver) = mpsc::channel();
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, usize::from) {
            let (remaining, sender) = (&remaining, sender.clone());
            scope.spawn(move || {
                let next = || remaining.lock().expect("no thread panics").next();
                std::iter::from_fn(next)
                    .try_for_each(|mutant| sender.send((mutant, hunt.test_mutant(mutant))).ok())
            });
        }
        drop(sender);
        let print = |(mutant, outcome): (&Mutant, Result<Outcome, String>)| {
            let (Mutant { number, file, site }, outcome) = (mutant, outcome?);
            let (file, description) = (file.display(), site.change.description());
            println!(
                "{number:>3}  {file}:{}  {description}  {outcome}",
                site.line
            );
            Ok(outcome)
        };
        receiver.into_iter().map(print).collect()
    })
}

/// Prints the totals. Fails if a search found a failure that its mutant did not cause.
fn print_score(outcomes: &[Outcome]) -> Result<(), String> {
    let (mut caught, mut harmless, mut missed, mut unrelated) = (0, 0, 0, 0);
    for outcome in outcomes {
        match outcome {
            Outcome::Caught { .. } => caught += 1,
            Outcome::Harmless => harmless += 1,
            Outcome::NeverReached | Outcome::Survived => missed += 1,
            Outcome::UnrelatedFailure { .. } => unrelated += 1,
        }
    }
    let score = 100 * caught / (caught + missed).max(1);
    println!("{caught} caught, {missed} missed, {harmless} harmless: mutation score {score} %");
    match unrelated {
        0 => Ok(()),
        _ => Err(
            "a search found a failure that occurs without its mutant too\n\
                  hint: fix that bug or false alarm first"
                .into(),
        ),
    }
}

/// Builds the mutated sources and returns the path of the `zabsim` binary.
fn build(sources: &Path, target: &Path, profile: &str) -> Result<PathBuf, String> {
    let built = Command::new("cargo")
        .args(["build", "--bin", "zabsim", "--profile", profile])
        // Mutants cause many warnings, so print one line for each.
        .args(["--message-format", "short"])
        .current_dir(sources)
        .env("CARGO_TARGET_DIR", target)
        .status()
        .map_err(|error| format!("cannot run cargo: {error}"))?;
    let directory = match profile {
        "dev" => "debug",
        other => other,
    };
    match built.success() {
        true => Ok(target.join(directory).join("zabsim")),
        false => Err(format!("the copy in {} cannot be built", sources.display())),
    }
}
