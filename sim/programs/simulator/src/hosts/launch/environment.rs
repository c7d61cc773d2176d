//! The environment variables that programs and real servers inherit from the user's shell.
//!
//! Processes inherit only what selects their tools: `PATH`, `JAVA_HOME`, `VIRTUAL_ENV` and
//! `CONDA_PREFIX`. A scenario that sets `PATH` itself inherits nothing, so its runs do not depend
//! on the shell at all.

use std::env;
use std::path::{Path, PathBuf};
use std::process::{Command, Stdio};
use std::sync::OnceLock;

/// Searched after the user's `PATH`, so that scripts always find the system's tools.
pub(crate) const SYSTEM_PATH: &str = "/usr/local/bin:/usr/bin:/bin";

/// Variables other than `PATH` by which wrapper scripts select an interpreter.
const INHERITED: [&str; 3] = ["CONDA_PREFIX", "JAVA_HOME", "VIRTUAL_ENV"];

/// Returns the variables that a process inherits. `explicit` lists the variables that the scenario
/// sets for the process.
pub(crate) fn inherited(explicit: &[(String, String)]) -> &'static [(String, String)] {
    static VARIABLES: OnceLock<Vec<(String, String)>> = OnceLock::new();
    match explicit.iter().any(|(name, _)| name == "PATH") {
        true => &[],
        false => VARIABLES.get_or_init(read_variables),
    }
}

/// Reads the inherited variables, including `PATH`, from zabsim's own environment.
fn read_variables() -> Vec<(String, String)> {
    let read = |name: &str| Some((name.to_string(), env::var_os(name)?.into_string().ok()?));
    let mut variables: Vec<_> = INHERITED.into_iter().filter_map(read).collect();
    variables.push(("PATH".to_string(), search_path()));
    variables
}

/// Returns the user's `PATH`, followed by Java's and the system's directories. Duplicates and
/// missing directories are removed. All entries are absolute, because a process starts in its own
/// directory.
fn search_path() -> String {
    let here = env::current_dir().unwrap_or_default();
    let user_path = env::var_os("PATH").unwrap_or_default();
    let java = env::var_os("JAVA_HOME").map(|home| Path::new(&home).join("bin"));
    let entries = env::split_paths(&user_path)
        .map(|entry| here.join(entry))
        .flat_map(|entry| resolve_pyenv_shims(&entry).unwrap_or_else(|| vec![entry]))
        .chain(java.map(|entry| here.join(entry)))
        .chain(env::split_paths(SYSTEM_PATH));
    let mut directories: Vec<String> = Vec::new();
    for entry in entries.filter(|entry| entry.is_dir()) {
        if let Some(text) = entry.components().as_path().to_str()
            && !text.contains(':')
            && !directories.iter().any(|known| known == text)
        {
            directories.push(text.to_string());
        }
    }
    directories.join(":")
}

/// Returns the `bin` directories of the Python versions that pyenv selects. Returns `None` if
/// `directory` is not pyenv's `shims` directory, or if pyenv fails.
///
/// Inside the simulator, a pyenv shim would select a different version, because it would see
/// neither the user's working directory nor `PYENV_VERSION`.
fn resolve_pyenv_shims(directory: &Path) -> Option<Vec<PathBuf>> {
    let root = directory
        .parent()
        .filter(|_| directory.ends_with("shims"))?;
    let is_pyenv_root = env::var_os("PYENV_ROOT").is_some_and(|named| Path::new(&named) == root);
    if !is_pyenv_root && !root.ends_with(".pyenv") {
        return None;
    }
    // If a package manager installed pyenv, the command is on `PATH` instead of in pyenv's root.
    let own = root.join("bin/pyenv");
    let output = Command::new(if own.is_file() {
        own.as_path()
    } else {
        Path::new("pyenv")
    })
    .arg("prefix")
    .env("PYENV_ROOT", root)
    .stdin(Stdio::null())
    .output()
    .ok()
    .filter(|output| output.status.success())?;
    let prefixes = String::from_utf8(output.stdout).ok()?;
    // Skip the version `system`. Its prefix is outside pyenv's root, and the rest of `PATH` finds
    // it.
    let versions = env::split_paths(prefixes.trim_end()).filter(|prefix| prefix.starts_with(root));
    Some(versions.map(|prefix| prefix.join("bin")).collect())
}
