//! `zabsim bugs`: prints the catalog of injectable bugs. Its subcommands measure how quickly each
//! bug is detected, and maintain each bug's script. A *script* is a small scenario that exposes the
//! bug.

mod adopt;
mod check;
mod hunt;
mod mutants;

use super::Output;
use crate::bug_catalog::results::{FILE, Results};
use crate::bug_catalog::table;
use std::path::{Component, Path, PathBuf};
use zabsim_bugs::Bug;
use zabsim_format::format::bug_named;
use zabsim_store::read_bounded;
use zabsim_support::atomic_file::replace;
use zabsim_types::{Error, error};

#[derive(clap::Args)]
#[command(args_conflicts_with_subcommands = true)]
pub(super) struct Arguments {
    #[command(subcommand)]
    command: Option<Command>,
    /// Read the results from this file [default: tests/results/bugs.json if it exists, else the
    /// built-in results]
    #[arg(long, value_name = "FILE")]
    results: Option<PathBuf>,
    /// Print the table as Markdown
    #[arg(long)]
    markdown: bool,
    /// Write the table as Markdown between the two marker comments in this file
    #[arg(long, value_name = "FILE", conflicts_with = "markdown")]
    into: Option<PathBuf>,
}

#[derive(clap::Subcommand)]
enum Command {
    /// Measure how many seeds it takes to detect each bug, and record the results
    Hunt(hunt::Arguments),
    /// Shrink a run that detected a bug to a script that fails with most seeds
    Adopt(adopt::Arguments),
    /// Verify that each script fails the recorded check with its bug and passes without it
    Check(check::Arguments),
    /// Run mutation testing on the servers, client, recipes and codec, and list the surviving
    /// mutants (requires cargo and a clone of zabsim)
    Mutants(mutants::Arguments),
}

pub(super) fn bugs(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    match &arguments.command {
        Some(Command::Hunt(arguments)) => hunt::hunt(arguments, output),
        Some(Command::Adopt(arguments)) => adopt::adopt(arguments, output),
        Some(Command::Check(arguments)) => check::check(arguments, output),
        Some(Command::Mutants(arguments)) => mutants::mutants(arguments),
        None => print_catalog(arguments, output),
    }
}

fn print_catalog(arguments: &Arguments, output: &mut Output<'_>) -> Result<u8, Error> {
    let results = read_results(arguments.results.as_deref())?;
    if let Some(file) = &arguments.into {
        let named = |reason: Error| reason.within(file.display());
        let page = read_bounded(file, PAGE_BYTES_MAX, "page").map_err(named)?;
        let page = table::put_into(&page, &results, &path_to_root(file)).map_err(named)?;
        // Edit the target of a link, instead of replacing the link.
        replace(file.canonicalize().as_deref().unwrap_or(file), &page)?;
        output.print(&format!("Updated {}\n", file.display()));
    } else if arguments.markdown {
        output.print(&table::markdown(&results, ""));
    } else {
        output.print(&table::text(&results));
    }
    Ok(0)
}

/// Returns the relative path from the directory of `file` to the working directory, for use in
/// links: `../../` for `docs/reference/bugs.md`. Empty if `file` is absolute or contains `..`.
fn path_to_root(file: &Path) -> String {
    let directory = file.parent().unwrap_or(Path::new(""));
    let directories = directory
        .components()
        .filter(|part| *part != Component::CurDir);
    let parents: Option<String> = directories
        .map(|part| matches!(part, Component::Normal(_)).then_some("../"))
        .collect();
    parents.unwrap_or_default()
}

/// Maximum size of the page that `--into` updates.
const PAGE_BYTES_MAX: u64 = 8 << 20;

/// Reads the results from `named`, which must exist, or from the default location if it is `None`.
fn read_results(named: Option<&Path>) -> Result<Results, Error> {
    match named {
        Some(file) if !file.exists() => Err(error!("{}: no such file", file.display())
            .hint("omit --results to use the built-in results")),
        Some(file) => Results::read(file),
        None => Results::read(Path::new(FILE)),
    }
}

/// Resolves IDs and aliases to distinct bugs in catalog order. No names means all bugs.
fn resolve_names(names: &[String]) -> Result<Vec<Bug>, Error> {
    if names.is_empty() {
        return Ok(Bug::ALL.to_vec());
    }
    let named = names.iter().map(|name| bug_named(name));
    let mut bugs = named.collect::<Result<Vec<Bug>, Error>>()?;
    bugs.sort();
    bugs.dedup();
    Ok(bugs)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn path_to_root_leads_from_a_page_to_the_working_directory() {
        for (file, relative_path) in [
            ("README.md", ""),
            ("./README.md", ""),
            ("docs/bugs.md", "../"),
            ("./docs/deep/bugs.md", "../../"),
            ("../README.md", ""),
            ("/elsewhere/bugs.md", ""),
        ] {
            assert_eq!(path_to_root(Path::new(file)), relative_path, "{file}");
        }
    }
}
