//! Checks the directory of a saved run for files that saving must not replace.

use std::fs;
use std::path::Path;
use zabsim_driver::outputs::{self, Kind, Refusal};

/// The files that saving can write or remove, apart from the [`NUMBERED_FILES`]. Readers of the run
/// would also take another tool's file with one of these names for a part of it.
const FILES: [&str; 11] = [
    "run.json",
    "history.jsonl",
    "scenario.toml",
    "trace.txt",
    "origin.json",
    "bytecode.bin",
    "commands.json",
    "hosts.json",
    "inputs.jsonl",
    "recording.json.gz",
    "location.json",
];

/// The text before and after the number in the names of servers' logs and applications' databases.
const NUMBERED_FILES: [(&str, &str); 2] = [("s", ".log"), ("superset-", ".sqlite")];

/// Fails if saving a run to `dir` could replace a file that zabsim must keep. `has_hosts` is set
/// for a run with programs or real servers.
pub fn require_replaceable(dir: &Path, has_hosts: bool) -> Result<(), Refusal> {
    if !dir.is_dir() {
        return outputs::require_replaceable_tree(dir);
    }
    let entries = fs::read_dir(dir).into_iter().flatten().flatten();
    let names = entries.filter_map(|entry| entry.file_name().into_string().ok());
    let numbered = Vec::from_iter(names.filter(|name| is_numbered(name)));
    for name in FILES.into_iter().chain(numbered.iter().map(String::as_str)) {
        outputs::require_replaceable(&dir.join(name), Kind::Part)?;
    }
    match has_hosts {
        true => outputs::require_replaceable_tree(&dir.join("hosts")),
        false => Ok(()),
    }
}

fn is_numbered(name: &str) -> bool {
    NUMBERED_FILES.iter().any(|(prefix, suffix)| {
        let number = name
            .strip_prefix(prefix)
            .and_then(|rest| rest.strip_suffix(suffix));
        number.is_some_and(|number| number.parse::<u32>().is_ok())
    })
}
