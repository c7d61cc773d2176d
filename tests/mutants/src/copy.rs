//! Builds a copy of the sources that contains all sampled mutants (small deliberate changes, for
//! mutation testing). The environment variable `ZABSIM_MUTANT` selects the active mutant at run
//! time, so one build is enough.

use crate::sites::{self, Change, Site};
use std::collections::{BTreeMap, BTreeSet};
use std::fs;
use std::hash::Hasher;
use std::path::{Path, PathBuf};
use std::process::Command;

/// One mutation in the copied sources.
pub struct Mutant {
    /// The 1-based value of `ZABSIM_MUTANT` that activates this mutant.
    pub number: u32,
    /// The mutated file, relative to the repository root.
    pub file: PathBuf,
    /// The location and kind of the mutation.
    pub site: Site,
}

/// The package name and source directory of each mutated crate.
const CRATES: [(&str, &str); 4] = [
    ("zab", "sim/core/zab/src"),
    ("zabsim-server", "sim/core/server/src"),
    ("zabsim-client", "sim/core/client/src"),
    ("zabsim-wire", "sim/programs/wire/src"),
];

/// The files and directories that are not mutated, because no generated scenario executes them.
/// `tests/results/coverage-exemptions.toml` gives the reasons.
const UNUSED_IN_SIMULATION: [&str; 7] = [
    "sim/core/zab/src/memory.rs",
    "sim/core/server/src/database/initial_state.rs",
    "sim/programs/wire/src/quorum.rs",
    "sim/programs/wire/src/sasl",
    "sim/programs/wire/src/sasl.rs",
    "sim/programs/wire/src/tap.rs",
    "sim/programs/wire/src/txn.rs",
];

/// Files with these names are not mutated, because they contain tests or define injected bugs.
const SKIPPED_FILE_NAMES: [&str; 3] = ["tests.rs", "test_support.rs", "bugs.rs"];

/// The source of the `mutant` function, which is appended to each mutated crate. The function tests
/// whether a mutant is active. With `ZABSIM_MUTANT=0`, none is active, and the function records
/// coverage by creating a file for each mutant that a run reaches.
const SWITCH_SOURCE: &str = r#"
/// Whether the mutant with this number is active.
pub(crate) fn mutant(number: u32) -> bool {
    use std::sync::{LazyLock, Once};
    static ACTIVE: LazyLock<Option<u32>> =
        LazyLock::new(|| std::env::var("ZABSIM_MUTANT").ok()?.parse().ok());
    static REACHED: [Once; NUMBERS] = [const { Once::new() }; NUMBERS];
    if *ACTIVE == Some(0) {
        REACHED[number as usize].call_once(|| {
            if let Ok(directory) = std::env::var("ZABSIM_MUTANTS_REACHED") {
                let _ = std::fs::write(format!("{directory}/{number}"), "");
            }
        });
    }
    *ACTIVE == Some(number)
}
"#;

/// Copies the files that git tracks in `from` to `to`, except for test data and pictures.
pub fn copy(from: &Path, to: &Path) -> Result<(), String> {
    let listed = Command::new("git")
        .args([
            "ls-files",
            "-z",
            "--",
            ".",
            ":!tests/data",
            ":!docs/pictures",
        ])
        .current_dir(from)
        .output()
        .map_err(|error| format!("cannot run git: {error}"))?;
    if !listed.status.success() {
        return Err(
            "git cannot list the source files\nhint: run this in a clone of the zabsim repository"
                .into(),
        );
    }
    for file in String::from_utf8_lossy(&listed.stdout).split('\0') {
        let source = from.join(file);
        let destination = to.join(file);
        // Crates reach some of their data directories through symbolic links.
        if let Ok(target) = fs::read_link(&source) {
            if !destination.is_symlink() {
                fs::create_dir_all(destination.parent().expect("the path has a parent"))
                    .and_then(|()| std::os::unix::fs::symlink(target, &destination))
                    .map_err(|error| format!("{}: {error}", destination.display()))?;
            }
            continue;
        }
        if file.is_empty() || !source.is_file() {
            continue;
        }
        let text = fs::read(&source).map_err(|error| format!("{file}: {error}"))?;
        // Keep the modification time of unchanged files, so that Cargo does not rebuild them.
        if fs::read(&destination).is_ok_and(|existing| existing == text) {
            continue;
        }
        let directory = destination.parent().expect("the path has a parent");
        let written = fs::create_dir_all(directory).and_then(|()| fs::write(&destination, text));
        written.map_err(|error| format!("{}: {error}", destination.display()))?;
    }
    Ok(())
}

/// Samples up to `count` non-overlapping mutants, round-robin over the files for even coverage.
pub fn sample(root: &Path, seed: u64, count: usize) -> Result<Vec<Mutant>, String> {
    let mut by_file: BTreeMap<PathBuf, Vec<Site>> = BTreeMap::new();
    for (_, directory) in CRATES {
        for file in rust_files(&root.join(directory)) {
            let text = fs::read_to_string(&file).map_err(|error| error.to_string())?;
            let name = file
                .strip_prefix(root)
                .expect("the file is under the root")
                .to_path_buf();
            if UNUSED_IN_SIMULATION.iter().any(|it| name.starts_with(it)) {
                continue;
            }
            let found = sites::find(&text);
            let mut found = found.map_err(|error| format!("{}: {error}", name.display()))?;
            found.sort_by_key(|site| {
                let key = format!("{seed} {} {}", name.display(), site.bytes.start);
                (hash(&key), site.bytes.end)
            });
            by_file.insert(name, found);
        }
    }
    let mut files: Vec<PathBuf> = by_file.keys().cloned().collect();
    files.sort_by_key(|name| hash(&format!("{seed} {}", name.display())));
    let mut sampled: Vec<Mutant> = Vec::new();
    while sampled.len() < count && by_file.values().any(|left| !left.is_empty()) {
        for file in &files {
            let left = by_file.get_mut(file).expect("every file has an entry");
            while let Some(site) = left.pop() {
                let others = sampled.iter().filter(|mutant| mutant.file == *file);
                let mut others = others.map(|mutant| &mutant.site.bytes);
                if others.any(|other| other.start < site.bytes.end && site.bytes.start < other.end)
                {
                    continue;
                }
                let (number, file) = (sampled.len() as u32 + 1, file.clone());
                sampled.push(Mutant { number, file, site });
                break;
            }
            if sampled.len() == count {
                break;
            }
        }
    }
    Ok(sampled)
}

/// Inserts the mutants and the `mutant` function into the fresh copy in `to`.
pub fn apply(to: &Path, mutants: &[Mutant]) -> Result<(), String> {
    let files: BTreeSet<&PathBuf> = mutants.iter().map(|mutant| &mutant.file).collect();
    for file in files {
        let mut text = fs::read_to_string(to.join(file)).map_err(|error| error.to_string())?;
        let mut file_mutants: Vec<&Mutant> = mutants.iter().filter(|m| m.file == *file).collect();
        file_mutants.sort_by_key(|mutant| std::cmp::Reverse(mutant.site.bytes.start));
        for Mutant { number, site, .. } in file_mutants {
            let before = &text[site.bytes.clone()];
            let after = match &site.change {
                Change::Replace { by, .. } => {
                    format!("(if crate::mutant({number}) {{ {by} }} else {{ {before} }})")
                }
                Change::Delete => format!("if !crate::mutant({number}) {{ {before} }}"),
            };
            text.replace_range(site.bytes.clone(), &after);
        }
        fs::write(to.join(file), text).map_err(|error| error.to_string())?;
    }
    let numbers = mutants.last().map_or(0, |last| last.number) + 1;
    let switch = SWITCH_SOURCE.replace("NUMBERS", &numbers.to_string());
    for (_, directory) in CRATES {
        let root = to.join(directory).join("lib.rs");
        let text = fs::read_to_string(&root).map_err(|error| error.to_string())?;
        fs::write(&root, text + &switch).map_err(|error| error.to_string())?;
    }
    Ok(())
}

/// Runs `cargo check` on the copied sources in `to`, and removes the mutants that cause compiler
/// errors from `mutants`. Returns whether it removed any.
pub fn drop_broken(to: &Path, target: &Path, mutants: &mut Vec<Mutant>) -> Result<bool, String> {
    let checked = Command::new("cargo")
        .args(["check", "--keep-going", "--message-format=json"])
        .args(CRATES.iter().flat_map(|(package, _)| ["-p", package]))
        .current_dir(to)
        .env("CARGO_TARGET_DIR", target)
        .output()
        .map_err(|error| format!("cannot run cargo: {error}"))?;
    let before = mutants.len();
    for line in String::from_utf8_lossy(&checked.stdout).lines() {
        let Ok(message) = serde_json::from_str::<serde_json::Value>(line) else {
            continue;
        };
        if message["message"]["level"] != "error" {
            continue;
        }
        let spans = message["message"]["spans"].as_array();
        for span in spans.into_iter().flatten() {
            let file = span["file_name"].as_str().unwrap_or_default();
            let at = span["byte_start"].as_u64().unwrap_or_default() as usize;
            let text = fs::read_to_string(to.join(file)).unwrap_or_default();
            // Attribute the error to the closest preceding mutant.
            let number = text[..at.min(text.len())]
                .rsplit_once("mutant(")
                .and_then(|(_, rest)| rest.split(')').next())
                .and_then(|number| number.parse::<u32>().ok());
            mutants.retain(|mutant| Some(mutant.number) != number);
        }
    }
    match (checked.status.success(), mutants.len() < before) {
        (false, false) => Err(format!(
            "the copy in {} does not compile:\n{}",
            to.display(),
            String::from_utf8_lossy(&checked.stderr)
        )),
        (_, dropped) => Ok(dropped),
    }
}

/// Returns the Rust files under `directory`, sorted, except for tests and injected bugs.
fn rust_files(directory: &Path) -> Vec<PathBuf> {
    let mut files = Vec::new();
    for entry in fs::read_dir(directory).into_iter().flatten().flatten() {
        let path = entry.path();
        let name = path.file_name().unwrap_or_default().to_string_lossy();
        if path.is_dir() && name != "tests" {
            files.extend(rust_files(&path));
        } else if name.ends_with(".rs") && !SKIPPED_FILE_NAMES.contains(&&*name) {
            files.push(path);
        }
    }
    files.sort();
    files
}

/// Returns the 64-bit FNV-1a hash of `text`.
fn hash(text: &str) -> u64 {
    let mut hasher = fnv::FnvHasher::default();
    hasher.write(text.as_bytes());
    hasher.finish()
}
