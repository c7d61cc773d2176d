//! Decides whether zabsim may replace or remove an existing file.

use super::manifest::{Listing, Manifest};
use super::parent;
use super::signatures::{self, Kind, read_head};
use serde::Deserialize;
use std::path::{Path, PathBuf};
use zabsim_types::{Error, error};

/// The maximum size of a `run.json`.
const RUN_BYTES_MAX: u64 = 256 << 20;

/// The length of the start of `inputs.jsonl` that has the session timeouts.
const SETTINGS_BYTES_MAX: u64 = 1 << 10;

/// The reason why zabsim keeps a file.
#[derive(Clone, Debug)]
pub struct Refusal {
    /// The file or directory that is in the way.
    pub path: PathBuf,
    obstacle: Obstacle,
}

#[derive(Clone, Copy, Debug)]
enum Obstacle {
    /// The path has something other than this output of zabsim.
    Foreign(&'static str),
    Link,
    Device,
    Changed,
    FailedRecording,
}

impl Refusal {
    pub(super) fn of_non_directory(path: &Path) -> Refusal {
        Refusal {
            path: path.into(),
            obstacle: match path.is_symlink() {
                true => Obstacle::Link,
                false => Obstacle::Foreign("a directory"),
            },
        }
    }

    /// Describes the problem as the rest of a sentence that starts with the path.
    pub fn reason(&self) -> String {
        match self.obstacle {
            Obstacle::Foreign(noun) => {
                format!("already exists and is not {noun} that zabsim wrote")
            }
            Obstacle::Link => "already exists as a symbolic link".into(),
            Obstacle::Device => "is a device".into(),
            Obstacle::Changed => "was changed after zabsim wrote it".into(),
            Obstacle::FailedRecording => {
                "has a failed recording of external clients, which cannot be recreated".into()
            }
        }
    }
}

impl std::fmt::Display for Refusal {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        Error::from(self.clone()).fmt(out)
    }
}

impl From<Refusal> for Error {
    fn from(refusal: Refusal) -> Error {
        let hint = match refusal.obstacle {
            Obstacle::Device => "write the output to a regular file",
            _ => "move or delete it, or write the output elsewhere",
        };
        error!("{} {}", refusal.path.display(), refusal.reason()).hint(hint)
    }
}

impl From<Refusal> for String {
    fn from(refusal: Refusal) -> String {
        refusal.to_string()
    }
}

/// Succeeds if `file` is missing, or if zabsim wrote it and may replace it with an output of
/// `kind`. `None` stands for any kind. `manifest` belongs to the file's directory.
pub(super) fn decide(file: &Path, kind: Option<Kind>, manifest: &Manifest) -> Result<(), Refusal> {
    let refuse = |path: &Path, obstacle| {
        let path = path.into();
        Err(Refusal { path, obstacle })
    };
    if let (Some(Kind::Part), Some(impostor)) = (kind, &manifest.impostor) {
        return refuse(impostor, Obstacle::Foreign(Kind::Part.noun()));
    }
    let foreign = Obstacle::Foreign(kind.unwrap_or(Kind::Part).noun());
    let bytes = match file.symlink_metadata() {
        // The write reports a path that cannot be reached.
        Err(_) => return Ok(()),
        Ok(metadata) if !metadata.is_file() && parent(file) == Path::new("/dev") => {
            return refuse(file, Obstacle::Device);
        }
        Ok(metadata) if metadata.is_symlink() => return refuse(file, Obstacle::Link),
        Ok(metadata) if !metadata.is_file() => return refuse(file, foreign),
        Ok(metadata) => metadata.len(),
    };
    let may_be_part = matches!(kind, None | Some(Kind::Part));
    match manifest.look_up(file, bytes) {
        Listing::Changed if may_be_part => return refuse(file, Obstacle::Changed),
        Listing::Unchanged if may_be_part => {}
        _ if signatures::recognizes(file, kind) => {}
        _ => return refuse(file, foreign),
    }
    match may_be_part && has_failed_recording(parent(file)) {
        true => refuse(&file.with_file_name("run.json"), Obstacle::FailedRecording),
        false => Ok(()),
    }
}

/// Whether `directory` has a failed run that depends on the input of external clients.
fn has_failed_recording(directory: &Path) -> bool {
    #[derive(Deserialize)]
    struct Run {
        verdict: String,
        inputs: Option<u64>,
        scenario_toml: String,
    }
    // Only `serve` limits the session timeouts, so this avoids parsing the report of other runs.
    let settings = read_head(&directory.join("inputs.jsonl"), SETTINGS_BYTES_MAX);
    if !settings.is_some_and(|settings| settings.contains(r#""session_timeout_ms":["#)) {
        return false;
    }
    let text = read_head(&directory.join("run.json"), RUN_BYTES_MAX).unwrap_or_default();
    serde_json::from_str::<Run>(&text).is_ok_and(|run| {
        run.verdict != "pass" && run.inputs > Some(0) && !run.scenario_toml.contains("[[program]]")
    })
}
