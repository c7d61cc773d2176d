//! Sets `ZABSIM_COMMIT` to identify the source of this build, because a seed reproduces a run only
//! with the same source.

#![expect(
    clippy::disallowed_methods,
    reason = "the build script reads Cargo's variables, which no run depends on"
)]

use fnv::FnvHasher;
use std::hash::Hasher;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::{env, fs};

fn main() {
    let root = env::var("CARGO_MANIFEST_DIR").expect("Cargo sets CARGO_MANIFEST_DIR");
    let root = Path::new(&root);
    let commit = match root.join(PACKAGE_MARKER).exists() {
        true => package_source(root),
        false => workspace_source(root.ancestors().nth(2).expect("a workspace")),
    };
    println!("cargo::rustc-env=ZABSIM_COMMIT={commit}");
}

/// The paths that can affect a run: all compiled sources and their manifests.
const SOURCES: [&str; 6] = [
    "Cargo.lock",
    "Cargo.toml",
    "model",
    "scenarios",
    "sim",
    "reports",
];

/// The extensions of code, manifests and embedded data. The assets of HTML reports are omitted
/// because they affect neither runs nor fingerprints.
const EXTENSIONS: [&str; 5] = ["rs", "toml", "lock", "sql", "tsv"];

/// The file that `cargo package` adds next to the manifest.
const PACKAGE_MARKER: &str = "Cargo.toml.orig";

/// Identifies the source of a packaged crate by the commit that Cargo recorded in the package. That
/// commit also identifies the other zabsim crates, because their versions are pinned exactly.
fn package_source(package: &Path) -> String {
    let mut files = Vec::new();
    collect_sources(package, &mut files);
    files.sort();
    let info = fs::read_to_string(package.join(".cargo_vcs_info.json")).unwrap_or_default();
    let after = |key: &str| {
        info.split_once(key)
            .map(|(_, value)| value.trim_start_matches([':', ' ']))
    };
    let commit = after("\"sha1\"").and_then(|value| value.split('"').nth(1));
    let is_dirty = after("\"dirty\"").is_some_and(|value| value.starts_with("true"));
    source_id(commit, !is_dirty, || hash(package, &files))
}

/// Returns the value of `ZABSIM_COMMIT`: the commit, or `unknown` if there is none. A hash of the
/// sources is appended unless the sources match the commit.
fn source_id(commit: Option<&str>, is_clean: bool, hash: impl Fn() -> u64) -> String {
    match commit {
        Some(commit) if is_clean => commit.to_string(),
        Some(commit) => format!("{commit}+{:016x}", hash()),
        None => format!("unknown+{:016x}", hash()),
    }
}

/// Identifies the sources of a checkout.
fn workspace_source(workspace: &Path) -> String {
    let mut files = Vec::new();
    for name in SOURCES {
        collect_sources(&workspace.join(name), &mut files);
    }
    files.sort();
    // Watch files rather than directories, so that editing a test does not trigger a rebuild. A new
    // source file still triggers a rebuild, because the file that declares its module changes too.
    for file in &files {
        println!("cargo::rerun-if-changed={}", file.display());
    }
    let git = |arguments: &[&str]| {
        let mut git = Command::new("git");
        let output = git.current_dir(workspace).args(arguments).output().ok()?;
        let text = String::from_utf8(output.stdout).ok()?;
        output.status.success().then(|| text.trim().to_string())
    };
    // Debug builds use only the hash, so that committing does not trigger a rebuild.
    if env::var("PROFILE").is_ok_and(|profile| profile == "debug") {
        return source_id(None, false, || hash(workspace, &files));
    }
    // Rerun this script when `HEAD` moves. The reflog changes with every commit and checkout.
    if let Some(log) = git(&["rev-parse", "--git-path", "logs/HEAD"]) {
        println!("cargo::rerun-if-changed={}", workspace.join(log).display());
    }
    // If the sources are an untracked copy inside another repository, that repository's commits do
    // not identify them.
    let is_tracked = git(&["ls-files", "--error-unmatch", "Cargo.toml"]).is_some();
    let head = git(&["rev-parse", "HEAD"]).filter(|_| is_tracked);
    let mut status = vec!["status", "--porcelain", "--untracked-files=all", "--"];
    status.extend(SOURCES);
    let is_clean = git(&status).is_some_and(|changes| changes.is_empty());
    source_id(head.as_deref(), is_clean, || hash(workspace, &files))
}

/// Collects the source files under `path`, except tests and benchmarks, which cannot affect a run.
fn collect_sources(path: &Path, files: &mut Vec<PathBuf>) {
    if path.is_symlink() {
        return;
    }
    if path.is_dir() {
        if path.ends_with("tests") || path.ends_with("benches") {
            return;
        }
        let entries = fs::read_dir(path).expect("the source is readable");
        for entry in entries {
            collect_sources(&entry.expect("the directory is readable").path(), files);
        }
    } else if path
        .extension()
        .is_some_and(|extension| EXTENSIONS.iter().any(|known| extension == *known))
    {
        files.push(path.to_path_buf());
    }
}

/// FNV-1a of the files' names and contents.
fn hash(workspace: &Path, files: &[PathBuf]) -> u64 {
    let mut hasher = FnvHasher::default();
    for file in files {
        let name = file.strip_prefix(workspace).unwrap_or(file);
        let content = fs::read(file).expect("the source is readable");
        let name = name.to_string_lossy();
        hasher.write(&[name.as_bytes(), &content, &[]].join(&0));
    }
    hasher.finish()
}

// `tests/build_script.rs` runs these tests.
#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn embedded_data_counts_as_source() {
        let runner = Path::new(env!("CARGO_MANIFEST_DIR"));
        let mut files = Vec::new();
        collect_sources(&runner.join("../store/src"), &mut files);
        collect_sources(&runner.join("../workloads/src"), &mut files);
        for name in ["superset/tables.sql", "fingerprint/messages.tsv"] {
            assert!(files.iter().any(|file| file.ends_with(name)), "{name}");
        }
    }
}
