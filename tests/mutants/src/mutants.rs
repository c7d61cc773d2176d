//! Mutation testing for the built-in servers. Makes small changes (mutants) to the server code,
//! runs many seeds against each, and lists the mutants that no check detects.

mod copy;
mod hunt;
mod sites;

use clap::Parser;
use hunt::{Hunt, Outcome};
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};

/// Find gaps in the checks by testing random mutants of the server code.
#[derive(Parser)]
struct Arguments {
    /// Sample the mutants with this seed.
    #[arg(long, default_value_t = 1)]
    seed: u64,
    /// Test this number of mutants.
    #[arg(long, default_value_t = 60)]
    changes: usize,
    /// Run at most this number of seeds per mutant.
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
        copy::apply(&root, &sources, &mutants)?;
        if !copy::drop_broken(&sources, &target, &mut mutants)? {
            break;
        }
    }
    let zabsim = build(&sources, &target, &arguments.profile)?;
    mutants.truncate(arguments.changes);
    let hunt = Hunt::begin(zabsim, out, arguments.seeds)?;
    let (mut caught, mut harmless, mut missed) = (0, 0, 0);
    let wanted = |mutant: &&copy::Mutant| {
        arguments.only.is_empty() || arguments.only.contains(&mutant.number)
    };
    for mutant in mutants.iter().filter(wanted) {
        let outcome = hunt.test_mutant(mutant)?;
        let result = match &outcome {
            Outcome::Caught { seed, check } => format!("caught by {check}, seed {seed}"),
            Outcome::Harmless => "harmless: every run is the same".into(),
            Outcome::NeverReached => "NEVER REACHED".into(),
            Outcome::Survived => "SURVIVED".into(),
        };
        match outcome {
            Outcome::Caught { .. } => caught += 1,
            Outcome::Harmless => harmless += 1,
            Outcome::NeverReached | Outcome::Survived => missed += 1,
        }
        let (file, site) = (mutant.file.display(), &mutant.site);
        let description = site.change.description();
        println!(
            "{:>3}  {file}:{}  {description}  {result}",
            mutant.number, site.line
        );
    }
    let score = 100 * caught / (caught + missed).max(1);
    println!("{caught} caught, {missed} missed, {harmless} harmless: mutation score {score} %");
    Ok(())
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
