//! Saves a run to a directory, either completely or not at all. Each file is written under a
//! temporary name and synced, and then all are renamed. An error restores the previous contents.

use std::collections::BTreeMap;
use std::fs::{self, File};
use std::io::{self, BufWriter, Seek, Write};
use std::path::{Path, PathBuf};
use zabsim_types::run::RunReport;
use zabsim_types::write_error;

pub use zabsim_store::run::RUN_BYTES_MAX;

/// Why a run could not be saved.
#[derive(Debug)]
pub struct SaveError {
    /// The file or directory that could not be written.
    pub path: PathBuf,
    /// The underlying I/O error.
    pub source: io::Error,
}

impl std::fmt::Display for SaveError {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            f,
            "cannot write {}: {}; nothing was left behind",
            self.path.display(),
            write_error::describe(&self.source)
        )
    }
}

impl std::error::Error for SaveError {
    fn source(&self) -> Option<&(dyn std::error::Error + 'static)> {
        Some(&self.source)
    }
}

/// The contents that [`save`] writes.
pub struct Saved<'a> {
    /// The contents of `run.json`.
    pub report: &'a RunReport,
    /// Writes `history.jsonl`.
    pub history: &'a dyn Fn(&mut dyn Write) -> io::Result<()>,
    /// The contents of `scenario.toml`: the concrete scenario for this seed.
    pub scenario: &'a str,
    /// The contents of `trace.txt`, if the run recorded a trace.
    pub trace: Option<&'a str>,
    /// The output files of the run's programs, by name.
    pub files: &'a BTreeMap<String, Vec<u8>>,
}

/// The names of a saved run's files.
const RUN_FILE_NAMES: [&str; 4] = ["run.json", "history.jsonl", "scenario.toml", "trace.txt"];

/// Returns an error message if saving into `dir` would overwrite an unrelated file or a different
/// run. A reproducible run with the same scenario and seed may be overwritten.
pub fn overwrite_error(dir: &Path, scenario: &str, seed: &str) -> Option<String> {
    let existing = RUN_FILE_NAMES.iter().map(|name| dir.join(name));
    let existing: Vec<PathBuf> = existing.filter(|path| path.is_file()).collect();
    let first = existing.first()?.display();
    let dir = dir.display();
    match read_earlier_run(&existing[0]) {
        None => Some(format!(
            "{first} already exists and is not part of a saved run"
        )),
        Some(earlier) if earlier.has_external_clients => Some(format!(
            "{dir} contains a recording of external clients, which cannot be recreated"
        )),
        Some(earlier) if earlier.scenario == scenario && earlier.seed == seed => None,
        Some(EarlierRun { scenario, seed, .. }) => Some(format!(
            "{dir} contains a different run ({scenario}, seed {})",
            crate::reproduce::seed(&seed)
        )),
    }
}

/// The identity of the run in an existing `run.json`.
struct EarlierRun {
    scenario: String,
    seed: String,
    /// Whether external clients took part. If so, the scenario alone cannot reproduce the run.
    has_external_clients: bool,
}

/// Reads the identity of the run in `file`. Returns `None` if `file` is not a readable `run.json`.
fn read_earlier_run(file: &Path) -> Option<EarlierRun> {
    let run: serde_json::Value = serde_json::from_reader(File::open(file).ok()?).ok()?;
    run.get("schema")?.as_u64()?;
    let text = |key: &str| run.get(key)?.as_str().map(String::from);
    let inputs = run.get("inputs").and_then(serde_json::Value::as_u64);
    let has_programs = text("scenario_toml").is_some_and(|toml| toml.contains("[[program]]"));
    Some(EarlierRun {
        scenario: text("scenario")?,
        seed: text("seed")?,
        has_external_clients: inputs.is_some_and(|inputs| inputs > 0) && !has_programs,
    })
}

/// Writes a run into `dir`, creating the directory or replacing an earlier run. Returns the paths
/// of the files. Fails if `run.json` exceeds [`RUN_BYTES_MAX`], because zabsim refuses to load a
/// larger file.
pub fn save(dir: &Path, run: &Saved<'_>) -> Result<Vec<PathBuf>, SaveError> {
    save_with(dir, run, &[])
}

/// The name of an additional file, and a function that writes its contents.
pub type ExtraFile<'a> = (&'a str, &'a dyn Fn(&mut dyn Write) -> io::Result<()>);

/// Like [`save`], and also streams additional files, which may be too large for memory.
pub fn save_with(
    dir: &Path,
    run: &Saved<'_>,
    extra_files: &[ExtraFile<'_>],
) -> Result<Vec<PathBuf>, SaveError> {
    save_bounded(dir, run, extra_files, RUN_BYTES_MAX)
}

/// Like [`save_with`], with an explicit size limit for `run.json`.
fn save_bounded(
    dir: &Path,
    run: &Saved<'_>,
    extra_files: &[ExtraFile<'_>],
    run_bytes_max: u64,
) -> Result<Vec<PathBuf>, SaveError> {
    let created = missing_directories(dir);
    let mut staged = StagedFiles::default();
    let saved = fs::create_dir_all(dir)
        .map_err(|source| SaveError {
            path: dir.into(),
            source,
        })
        .and_then(|()| stage_all_files(dir, run, extra_files, run_bytes_max, &mut staged))
        .and_then(|()| staged.put_in_place());
    match saved {
        Ok(()) => {
            staged.remove_backups();
            Ok(staged.files.into_iter().map(|file| file.path).collect())
        }
        Err(error) => {
            staged.undo();
            for dir in &created {
                let _ = fs::remove_dir(dir);
            }
            Err(error)
        }
    }
}

/// Returns the directories that must be created for `dir` to exist, deepest first.
fn missing_directories(dir: &Path) -> Vec<PathBuf> {
    let ancestors = dir.ancestors().take_while(|path| !path.exists());
    ancestors
        .filter(|path| !path.as_os_str().is_empty())
        .map(Path::to_path_buf)
        .collect()
}

/// The staged files of one save. Replaced files are kept as backups until all renames succeed.
#[derive(Default)]
struct StagedFiles {
    files: Vec<StagedFile>,
    /// Files of an earlier run that are removed without a replacement.
    outdated: Vec<StagedFile>,
}

/// A file that is written under a temporary name and then renamed to `path`.
struct StagedFile {
    path: PathBuf,
    /// The temporary path that is written first.
    temporary: PathBuf,
    /// The backup path of the file that is replaced.
    backup: PathBuf,
    /// Whether `temporary` has been renamed to `path`.
    in_place: bool,
    /// Whether an earlier file at `path` has been renamed to `backup`.
    backed_up: bool,
}

/// Returns the path of a hidden file in `dir` that does not exist.
fn unused_path(dir: &Path, name: &str, extension: &str) -> PathBuf {
    let process = std::process::id();
    let mut paths =
        (0..u32::MAX).map(|number| dir.join(format!(".{name}.{process}-{number}.{extension}")));
    let unused = paths.find(|path| path.symlink_metadata().is_err());
    unused.expect("a directory has fewer entries")
}

impl StagedFile {
    fn new(dir: &Path, name: &str) -> StagedFile {
        StagedFile {
            path: dir.join(name),
            temporary: unused_path(dir, name, "part"),
            backup: unused_path(dir, name, "earlier"),
            in_place: false,
            backed_up: false,
        }
    }

    fn error(&self, source: io::Error) -> SaveError {
        SaveError {
            path: self.path.clone(),
            source,
        }
    }

    /// Moves an existing regular file to its backup path. Anything else there is left untouched.
    fn back_up(&mut self) -> Result<(), SaveError> {
        if self.path.is_file() {
            fs::rename(&self.path, &self.backup).map_err(|source| self.error(source))?;
            self.backed_up = true;
        }
        Ok(())
    }

    fn put_in_place(&mut self) -> Result<(), SaveError> {
        self.back_up()?;
        fs::rename(&self.temporary, &self.path).map_err(|source| self.error(source))?;
        self.in_place = true;
        Ok(())
    }

    /// Restores the previous file. Ignores errors, because the caller reports the original one.
    fn undo(&self) {
        let written = if self.in_place {
            &self.path
        } else {
            &self.temporary
        };
        let _ = fs::remove_file(written);
        if self.backed_up {
            let _ = fs::rename(&self.backup, &self.path);
        }
    }
}

impl StagedFiles {
    /// Renames `scenario.toml` last, because a resumed campaign treats a directory with that file
    /// as a complete run.
    fn put_in_place(&mut self) -> Result<(), SaveError> {
        self.outdated.iter_mut().try_for_each(StagedFile::back_up)?;
        let (last, others): (Vec<_>, Vec<_>) =
            (self.files.iter_mut()).partition(|file| file.path.ends_with("scenario.toml"));
        (others.into_iter().chain(last)).try_for_each(StagedFile::put_in_place)
    }

    fn remove_backups(&self) {
        let all = self.files.iter().chain(&self.outdated);
        for staged_file in all.filter(|staged_file| staged_file.backed_up) {
            let _ = fs::remove_file(&staged_file.backup);
        }
    }

    fn undo(&self) {
        self.files
            .iter()
            .chain(&self.outdated)
            .for_each(StagedFile::undo);
    }
}

/// Writes each of the run's files under its temporary name, and adds it to `staged`.
fn stage_all_files(
    dir: &Path,
    run: &Saved<'_>,
    extra_files: &[ExtraFile<'_>],
    run_bytes_max: u64,
    staged: &mut StagedFiles,
) -> Result<(), SaveError> {
    stage_file(dir, "run.json", staged, |out| {
        serde_json::to_writer_pretty(&mut *out, run.report)?;
        out.write_all(b"\n")?;
        let bytes = out.stream_position()?;
        if bytes > run_bytes_max {
            let reason =
                format!("the report has {bytes} bytes, which exceeds the limit of {run_bytes_max}");
            return Err(io::Error::new(io::ErrorKind::FileTooLarge, reason));
        }
        Ok(())
    })?;
    stage_file(dir, "history.jsonl", staged, |out| (run.history)(out))?;
    stage_file(dir, "scenario.toml", staged, |out| {
        out.write_all(run.scenario.as_bytes())
    })?;
    for (name, bytes) in run.files {
        stage_file(dir, name, staged, |out| out.write_all(bytes))?;
    }
    for (name, write) in extra_files {
        stage_file(dir, name, staged, |out| write(out))?;
    }
    match run.trace {
        Some(trace) => stage_file(dir, "trace.txt", staged, |out| {
            out.write_all(trace.as_bytes())
        }),
        None => {
            // Remove an earlier run's trace, which would be mistaken for this one's.
            staged.outdated.push(StagedFile::new(dir, "trace.txt"));
            Ok(())
        }
    }
}

/// Writes one file under its temporary name and syncs it. `fill` writes the contents.
fn stage_file(
    dir: &Path,
    name: &str,
    staged: &mut StagedFiles,
    fill: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> Result<(), SaveError> {
    let staged_file = StagedFile::new(dir, name);
    let file =
        File::create_new(&staged_file.temporary).map_err(|source| staged_file.error(source))?;
    let path = staged_file.path.clone();
    staged.files.push(staged_file);
    let mut out = BufWriter::new(file);
    fill(&mut out)
        .and_then(|()| out.into_inner().map_err(|e| e.into_error()))
        .and_then(|file| file.sync_all())
        .map_err(|source| SaveError { path, source })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::text::tests::report;

    static NO_PROGRAM_FILES: BTreeMap<String, Vec<u8>> = BTreeMap::new();

    fn saved(report: &RunReport) -> Saved<'_> {
        Saved {
            report,
            history: &|out| out.write_all(b"{}\n"),
            scenario: "name = \"x\"\n",
            trace: None,
            files: &NO_PROGRAM_FILES,
        }
    }

    #[cfg(unix)]
    #[test]
    fn the_size_limit_of_the_operating_system_suggests_ulimit() {
        const EFBIG: i32 = 27;
        let reason = write_error::describe(&io::Error::from_raw_os_error(EFBIG)).to_string();
        assert!(reason.contains("ulimit"), "{reason}");
    }

    #[test]
    fn the_scenario_appears_only_after_all_other_files() {
        let temp = tempfile::tempdir().expect("a temporary directory");
        let (report, mut staged) = (report(), StagedFiles::default());
        let extra_files: [ExtraFile<'_>; 1] = [("inputs.jsonl", &|_| Ok(()))];
        stage_all_files(
            temp.path(),
            &saved(&report),
            &extra_files,
            u64::MAX,
            &mut staged,
        )
        .expect("a writable directory");
        // Stop the renames at the last staged file, as a kill would.
        fs::remove_file(&staged.files[3].temporary).expect("the file was staged");
        staged.put_in_place().expect_err("a staged file is missing");
        assert!(temp.path().join("run.json").exists());
        assert!(!temp.path().join("scenario.toml").exists());
    }

    #[test]
    fn a_failed_rename_restores_the_earlier_files() {
        let temp = tempfile::tempdir().expect("a temporary directory");
        let earlier = temp.path().join("run.json");
        fs::write(&earlier, "earlier").expect("a writable directory");
        // A file cannot replace a directory.
        fs::create_dir(temp.path().join("scenario.toml")).expect("a writable directory");
        save(temp.path(), &saved(&report())).expect_err("the last rename fails");
        assert_eq!(fs::read_to_string(earlier).expect("a file"), "earlier");
        assert_eq!(fs::read_dir(temp.path()).expect("a directory").count(), 2);
    }

    #[test]
    fn an_oversized_run_is_not_saved() {
        let temp = tempfile::tempdir().expect("a temporary directory");
        let dir = temp.path().join("out");
        let report = report();
        save_bounded(&dir, &saved(&report), &[], RUN_BYTES_MAX).expect("below the limit");
        let bytes = fs::metadata(dir.join("run.json"))
            .expect("run.json was saved")
            .len();
        fs::remove_dir_all(&dir).expect("a removable directory");

        let error = save_bounded(&dir, &saved(&report), &[], bytes - 1)
            .expect_err("one byte too many")
            .to_string();
        let expected = format!("{bytes} bytes, which exceeds the limit of {}", bytes - 1);
        assert!(error.contains(&expected), "{error}");
        assert!(!error.contains("ulimit"), "{error}");
        assert!(!dir.exists(), "something was left behind");
        save_bounded(&dir, &saved(&report), &[], bytes).expect("exactly at the limit");
    }
}
