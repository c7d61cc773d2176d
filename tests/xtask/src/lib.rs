//! `cargo xtask`: the single entry point for zabsim's development tasks.
//!
//! Each task is a script that stays next to the files it uses. This crate lists the tasks and runs
//! one with the caller's arguments and working directory. It exits with the script's exit code.
//! The crate has no dependencies, so it compiles in a second.

#[cfg(all(test, target_os = "linux"))]
mod steps_tests;
mod tasks;

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::{Command, ExitCode};
use tasks::{EXAMPLE_TABLE, GROUPS, Task};

/// Exit code for invalid usage.
const USAGE: u8 = 2;

/// Runs the task named by the first argument, and passes the other arguments to it.
pub fn run(mut arguments: impl Iterator<Item = OsString>) -> ExitCode {
    let name = arguments.next().unwrap_or_else(|| "--help".into());
    if ["--help", "-h", "help"].iter().any(|flag| name == *flag) {
        print!("{}", help());
        return ExitCode::SUCCESS;
    }
    let Some(task) = tasks().find(|task| name == task.name) else {
        eprintln!("error: unknown task {name:?}\nhint: `cargo xtask --help` lists the tasks");
        return ExitCode::from(USAGE);
    };
    let arguments: Vec<OsString> = arguments.collect();
    let script = root().join(task.script);
    if arguments.first().is_some_and(|first| first == "--help") {
        let source = std::fs::read_to_string(&script).unwrap_or_default();
        // A script that has an argument parser prints its own help. Other scripts would ignore
        // `--help` and run.
        if !source.contains("parse_args()") {
            println!("{}", header(&source));
            return ExitCode::SUCCESS;
        }
    }
    let suite = (task.script == EXAMPLE_TABLE).then_some(task.name);
    match command(&script).args(suite).args(arguments).status() {
        Ok(status) => {
            let code = status.code().and_then(|code| u8::try_from(code).ok());
            code.map_or(ExitCode::FAILURE, ExitCode::from)
        }
        Err(error) => {
            eprintln!("error: cannot run {}: {error}", script.display());
            eprintln!("hint: tasks need bash and Python 3.15 or newer on the PATH");
            ExitCode::from(USAGE)
        }
    }
}

fn tasks() -> impl Iterator<Item = &'static Task> {
    GROUPS.iter().flat_map(|(_, tasks)| *tasks)
}

/// Returns the root directory of the repository.
fn root() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("../..")
}

/// Returns a command for `script` without the variables that `cargo run` sets for this package.
/// Build scripts watch some of them, so a nested Cargo would rebuild its dependencies.
fn command(script: &Path) -> Command {
    let mut command = Command::new(script);
    for (name, _) in std::env::vars_os() {
        let text = name.to_string_lossy();
        if text.starts_with("CARGO_PKG_") || text.starts_with("CARGO_MANIFEST_") {
            command.env_remove(&name);
        }
    }
    command
}

fn help() -> String {
    let width = tasks().map(|task| task.name.len()).max().unwrap_or(0);
    let mut text = String::from(
        "Run a development task. `cargo xtask TASK --help` describes its arguments.\n\n\
         Usage: cargo xtask TASK [ARGUMENTS]\n",
    );
    for (title, tasks) in GROUPS {
        text += &format!("\n{title}:\n");
        for task in *tasks {
            text += &format!("  {:width$}  {}\n", task.name, task.summary);
        }
    }
    text
}

/// Returns the comment or docstring that follows the first line of a script.
fn header(source: &str) -> String {
    if let Some(docstring) = source.split("\"\"\"").nth(1) {
        return docstring.trim().to_string();
    }
    let lines = source.lines().skip(1);
    let comment = lines.map_while(|line| line.strip_prefix('#'));
    let text: Vec<&str> = comment
        .map(|line| line.strip_prefix(' ').unwrap_or(line))
        .collect();
    text.join("\n")
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;
    use std::collections::BTreeSet;
    use std::os::unix::fs::PermissionsExt;

    /// Scripts that need no task, because `clients NAME` or the setup of an example runs them.
    const SUBTASKS: [&str; 5] = [
        "examples/jar",
        "tests/clients/junit",
        "tests/clients/latch",
        "tests/clients/pytest",
        "tests/clients/security",
    ];

    /// Adds the executable files below `directory` to `found`, as paths relative to the root.
    fn executables(directory: &Path, found: &mut BTreeSet<PathBuf>) {
        for entry in std::fs::read_dir(root().join(directory)).unwrap() {
            let entry = entry.unwrap();
            let (path, metadata) = (directory.join(entry.file_name()), entry.metadata().unwrap());
            if metadata.is_dir()
                && !["target", "data", "images"]
                    .iter()
                    .any(|it| path.ends_with(it))
            {
                executables(&path, found);
            } else if metadata.is_file() && metadata.permissions().mode() & 0o100 != 0 {
                found.insert(path);
            }
        }
    }

    #[test]
    fn every_script_in_the_repository_is_a_task() {
        let mut found = BTreeSet::new();
        for directory in ".ci docs examples model reports scenarios sim tests".split(' ') {
            executables(Path::new(directory), &mut found);
        }
        let scripts = tasks().map(|task| task.script).chain(SUBTASKS);
        let listed: BTreeSet<PathBuf> = scripts.map(PathBuf::from).collect();
        let unmatched: Vec<_> = found.symmetric_difference(&listed).collect();
        assert!(unmatched.is_empty(), "update tasks.rs: {unmatched:?}");
    }

    #[test]
    fn every_task_has_a_unique_name_and_a_description() {
        let mut names = BTreeSet::new();
        for task in tasks() {
            assert!(names.insert(task.name), "{} is listed twice", task.name);
            let source = std::fs::read_to_string(root().join(task.script)).unwrap();
            assert!(!header(&source).is_empty(), "{} has no header", task.script);
        }
    }
}
