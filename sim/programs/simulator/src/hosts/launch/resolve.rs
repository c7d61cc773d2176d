//! Determines which executable a command starts, before any process runs.

use super::environment::{SYSTEM_PATH, inherited};
use super::placeholders::expand;
use std::env;
use std::fs::File;
use std::io::Read;
use std::path::{Path, PathBuf};
use zabsim_programs::{Error, check_limits, find_command};
use zabsim_types::error;
use zabsim_types::text::quoted;

/// Resolves the command `name` to an executable. For a script, also checks that its interpreter
/// exists. `explicit` has the environment variables that the scenario sets, which can override
/// `PATH`. `owner` names the process in errors.
pub(crate) fn resolve(
    owner: &str,
    name: &str,
    explicit: &[(String, String)],
    placeholders: &[(&str, String)],
) -> Result<PathBuf, zabsim_types::Error> {
    check_limits().map_err(|error| {
        error!("{owner} cannot start: {error}")
            .hint("raise the hard limit of your shell, service or container")
    })?;
    let mut variables = inherited(explicit).iter().chain(explicit);
    let search_path = variables.rfind(|(name, _)| name == "PATH");
    let search_path = expand(
        search_path.map_or(SYSTEM_PATH, |(_, value)| value),
        placeholders,
    );
    let (name, here) = (
        expand(name, placeholders),
        env::current_dir().unwrap_or_default(),
    );
    let explain = |owner: &str, name: &str, error| {
        match error {
        Error::Missing(..) => error!(
                "{owner} cannot start: {} is not found on PATH ({search_path})",
                quoted(name)
            ).hint("install it, activate its environment, or specify its path"),
        Error::Start(path, error) if error.kind() == std::io::ErrorKind::NotFound => {
            error!("{owner} cannot start: {} is not found", path.escape_debug()).hint("there is no such file; install or build it, or run zabsim in the directory that the path starts from")
        }
        Error::Unfit(reason) => error!("{owner} cannot start: {reason}").hint("build it for x86-64 Linux"),
        error => error!("{owner}: {}", error.to_string().escape_debug()).hint("specify an executable file, or make this one executable with chmod +x"),
    }
    };
    let find = |owner: &str, name: &str| {
        find_command(name, &search_path, &here).map_err(|error| explain(owner, name, error))
    };
    let file = find(owner, &name)?;
    if let Some(interpreter) = interpreter(&file) {
        find(
            &format!("{owner} (the #! line of {})", quoted(&name)),
            &interpreter,
        )?;
    }
    Ok(file)
}

/// Returns the interpreter in a script's `#!` line. For `/usr/bin/env NAME`, it returns `NAME`.
fn interpreter(script: &Path) -> Option<String> {
    // Linux reads at most 256 bytes of a `#!` line.
    let mut start = Vec::new();
    File::open(script)
        .ok()?
        .take(256)
        .read_to_end(&mut start)
        .ok()?;
    let line = start
        .strip_prefix(b"#!")?
        .split(|byte| *byte == b'\n')
        .next()?;
    let argv: Vec<&str> = str::from_utf8(line)
        .ok()?
        .split([' ', '\t'])
        .filter(|word| !word.is_empty())
        .collect();
    match argv[..] {
        [env, name] if env.ends_with("/env") && !name.starts_with('-') => Some(name.to_string()),
        [path, ..] if path.starts_with('/') => Some(path.to_string()),
        _ => None,
    }
}
