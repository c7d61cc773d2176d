//! Saves failed runs below `target/zabsim`, and reads the regressions of a package.

use super::call::{env_var, output_directory};
use std::fs::{self, File};
use std::io::{self, BufWriter, Write};
use std::path::{Path, PathBuf};
use zabsim_driver::cargo::{Case, MINIMAL_FILE, REGRESSIONS, Record, SCRIPT_FILE, TestCall};
use zabsim_driver::outputs::{self, Kind};
use zabsim_engine::record::recording::PICTURE;
use zabsim_engine::run::RunOutcome;
use zabsim_guarantees::history_file;
use zabsim_types::behavior::Location;
use zabsim_types::run::RunReport;
use zabsim_types::{Error, error};

/// The file of a saved run with what `ZABSIM_VERIFY` needs besides the report and the history.
pub(super) const TEST_FILE: &str = "test.json";

pub(super) fn name_of(test: &TestCall) -> &str {
    if test.name.is_empty() {
        "a test"
    } else {
        &test.name
    }
}

/// Returns the directory for a failed run, or `None` outside Cargo's target directory. `run` is its
/// seed or the name of its regression.
pub(super) fn directory(test: &TestCall, run: &str) -> Option<PathBuf> {
    let mut target = output_directory()?.parent()?.to_owned();
    // nextest deletes the directory into which it has extracted an archive.
    if target
        .iter()
        .any(|part| part.to_string_lossy().starts_with("nextest-archive-"))
    {
        target = Path::new(&env_var("CARGO_MANIFEST_DIR")?).join("target");
    }
    let name = name_of(test)
        .replace("::", "-")
        .replace([' ', '/', '\\'], "-");
    // Tests of several executables can have the same name. The first one keeps it unqualified.
    let (owners, owner) = (
        target.join("tmp/zabsim-names"),
        format!("{}-{}-", test.package, test.target),
    );
    let created = fs::create_dir_all(&owners).and_then(|()| File::create_new(owners.join(&name)));
    let _ = created.and_then(|mut file| file.write_all(owner.as_bytes()));
    // The package is empty if the executable was started without Cargo.
    let includes = |full: &str, part: &str| part.starts_with('-') && full.ends_with(part);
    let is_taken = fs::read_to_string(owners.join(&name))
        .is_ok_and(|it| it != owner && !includes(&it, &owner) && !includes(&owner, &it));
    let prefix = if is_taken { &owner } else { "" };
    Some(target.join("zabsim").join(format!("{prefix}{name}-{run}")))
}

pub(super) fn read_record(file: &Path) -> Result<Record, Error> {
    let text = fs::read_to_string(file).map_err(Error::from);
    text.and_then(|it| Record::parse(&it))
        .map_err(|error| error.within(file.display()))
}

/// Returns the adopted regressions of the test's function, in the order of their files.
pub(super) fn regressions(test: &TestCall) -> Result<Vec<(PathBuf, Record)>, Error> {
    let mut all = all_regressions()?;
    all.retain(|(_, record)| record.test.has_same_test(test));
    Ok(all)
}

/// Returns the adopted regressions of the package, in the order of their files.
pub(super) fn all_regressions() -> Result<Vec<(PathBuf, Record)>, Error> {
    let directory = Path::new(&env_var("CARGO_MANIFEST_DIR").unwrap_or_default()).join(REGRESSIONS);
    let entries = match fs::read_dir(&directory) {
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        entries => entries.map_err(|error| error!("{}: {error}", directory.display()))?,
    };
    let mut found = Vec::<(PathBuf, Record)>::new();
    for file in entries.flatten().map(|it| it.path()) {
        if file.extension().is_some_and(|it| it == "toml") {
            let record = read_record(&file)
                .map_err(|error| error.hint("restore or delete this regression"))?;
            found.insert(
                found.partition_point(|(other, _)| *other < file),
                (file, record),
            );
        }
    }
    Ok(found)
}

/// Whether the run in `location` has the trace hash of `outcome`. `None` if there is no run.
fn is_same_run(location: &Path, outcome: &RunOutcome) -> Option<bool> {
    let saved: serde_json::Value = fs::read_to_string(location.join("run.json"))
        .ok()?
        .parse()
        .ok()?;
    Some(saved["trace_hash"] == outcome.report.trace_hash)
}

/// Returns the shrunk record in `location`, if it belongs to the same run.
pub(super) fn shrunk_before(location: &Path, outcome: &RunOutcome) -> Option<Record> {
    read_record(&location.join(MINIMAL_FILE))
        .ok()
        .filter(|_| is_same_run(location, outcome) == Some(true))
}

/// Describes how the programs of a run differ from those of the run in `location`, if they do.
pub(super) fn explain_divergence(
    location: &Path,
    case: &Case,
    outcome: &RunOutcome,
) -> Option<String> {
    let programs = case.test_programs()?;
    let saved = fs::read_to_string(location.join(programs.activity_file())).ok();
    let saved = saved.filter(|_| is_same_run(location, outcome) == Some(false))?;
    let changes = programs.compare_activity(&saved, outcome)?;
    Some(format!(
        "this run differs from the one saved in {}\n{changes}",
        relative_to_working_dir(location).display()
    ))
}

/// Saves a run in `location`. `command` reproduces it, with this value of `ZABSIM_BRANCH`.
pub(super) fn save(
    location: &Path,
    case: &Case,
    record: &Record,
    outcome: &RunOutcome,
    command: &str,
    branch: Option<&str>,
) -> io::Result<()> {
    let mut report = outcome.report.clone();
    report.scenario = name_of(&record.test).to_string();
    (report.about, report.reproduce) = ("A test".to_string(), command.to_string());
    save_into(location, &report, outcome)?;
    if let Some(programs) = case.test_programs()
        && let Some(activity) = programs.activity(outcome)
    {
        save_file(location, programs.activity_file(), |file| {
            file.write_all(&activity)
        })?;
    }
    if let Some(code) = super::location::of(outcome) {
        save_file(location, Location::FILE, |file| {
            Ok(serde_json::to_writer(file, &code)?)
        })?;
    }
    let (call, aims) = (record.test.call, Case::aims(outcome));
    let mut test = serde_json::json!({ "schema": 1, "call": call, "aims": aims, "branch": branch });
    if outcome.test.has_replaced_faults {
        test["replaced_faults"] = true.into();
    }
    save_file(location, TEST_FILE, |file| write!(file, "{test}"))?;
    save_file(location, SCRIPT_FILE, |file| write!(file, "{record}"))
}

/// Returns `location` relative to the working directory, or unchanged if it is outside that
/// directory.
pub(super) fn relative_to_working_dir(location: &Path) -> PathBuf {
    let here = std::env::current_dir().ok();
    let short = here.and_then(|here| location.strip_prefix(here).ok().map(Path::to_path_buf));
    short.unwrap_or_else(|| location.to_path_buf())
}

/// Writes the run's files to the directory `location`, in place of an earlier run.
fn save_into(location: &Path, report: &RunReport, outcome: &RunOutcome) -> io::Result<()> {
    // Remove the files that an earlier build saved, because they belong to a different run.
    outputs::remove_tree(location);
    fs::create_dir_all(location)?;
    save_file(location, "history.jsonl", |file| {
        history_file::write(
            file,
            &outcome.options,
            &outcome.history,
            outcome.log.as_ref(),
        )
    })?;
    if let Some(recording) = &outcome.recording {
        save_file(location, PICTURE, |file| {
            Ok(serde_json::to_writer(file, recording)?)
        })?;
    }
    save_file(location, "run.json", |file| {
        Ok(serde_json::to_writer_pretty(file, report)?)
    })
}

/// Writes one file of the run in `location`.
fn save_file(
    location: &Path,
    name: &str,
    fill: impl FnOnce(&mut BufWriter<File>) -> io::Result<()>,
) -> io::Result<()> {
    let create = |temporary: &Path| {
        let mut file = BufWriter::new(File::create_new(temporary)?);
        fill(&mut file)?;
        file.flush()
    };
    outputs::write_with(&location.join(name), Kind::Part, |temporary| {
        create(temporary).map_err(Error::from)
    })
    .map_err(io::Error::other)
}
