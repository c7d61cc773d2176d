//! `zabsim bugs mutants`: mutation testing of the simulated system. Delegates to `tests/mutants`,
//! which needs the sources and a compiler.

use std::path::Path;
use std::process::Command;
use zabsim_types::{Error, error};

/// The Cargo manifest of the mutation tester, relative to the repository root.
const MANIFEST: &str = "tests/mutants/Cargo.toml";

#[derive(clap::Args)]
pub(super) struct Arguments {
    /// Sample the mutants with this seed
    #[arg(long, value_name = "N", default_value_t = 1)]
    seed: u64,
    /// Generate this number of mutants
    #[arg(
        long,
        value_name = "N",
        default_value_t = 60,
        value_parser = clap::value_parser!(u32).range(1..=1_000)
    )]
    mutants: u32,
    /// Search `swarm` with at most this number of runs per mutant
    #[arg(
        long,
        value_name = "N",
        default_value_t = 2_000,
        value_parser = clap::value_parser!(u64).range(1..)
    )]
    seeds: u64,
    /// Test only the mutants with these numbers
    #[arg(long, value_name = "N,…", value_delimiter = ',')]
    only: Vec<u32>,
    /// Build the mutants with this Cargo profile (`dev` builds faster but runs slower)
    #[arg(long, value_name = "NAME", default_value = "release")]
    profile: String,
}

pub(super) fn mutants(arguments: &Arguments) -> Result<u8, Error> {
    if !Path::new(MANIFEST).exists() {
        return Err(error!("cannot find {MANIFEST}").hint(
            "this command mutates zabsim's sources, so run it in the root of a zabsim clone",
        ));
    }
    let mut cargo = Command::new("cargo");
    cargo
        .args(["run", "--quiet", "--manifest-path", MANIFEST])
        .args(["--example", "mutants", "--"])
        .arg(format!("--seed={}", arguments.seed))
        .arg(format!("--changes={}", arguments.mutants))
        .arg(format!("--seeds={}", arguments.seeds))
        .arg(format!("--profile={}", arguments.profile))
        .args(arguments.only.iter().map(|only| format!("--only={only}")));
    match cargo.status() {
        Ok(status) if status.success() => Ok(0),
        Ok(status) => {
            Err(error!("mutation testing failed ({status})").hint("see cargo's output above"))
        }
        Err(error) => Err(error!("cannot run cargo: {error}").hint("install a Rust toolchain")),
    }
}
