//! The failures of Cargo tests. Only the test can execute one, so each command runs that test with
//! a request (`zabsim_driver::cargo`).

mod description;
mod package;

use super::Output;
use package::{Inputs, Package, Refusal};
use serde::de::DeserializeOwned;
use std::path::{Path, PathBuf};
use zabsim_driver::Verified;
use zabsim_driver::cargo::{
    Description, MINIMAL_FILE, REGRESSIONS, Record, Request, RunResponse, SCRIPT_FILE, Task,
};
use zabsim_format::format::{BYTES_MAX, Scenario};
use zabsim_simulator::divergence;
use zabsim_store::{has_extension, read_bounded};
use zabsim_types::{Error, error};

const INPUT_HINT: &str =
    "restore the test's input; under proptest, keep the regressions file that it wrote";

/// A failure, and the package that has its test.
pub(super) struct CargoFailure {
    /// The file that was named, or else the run's own script.
    pub(super) file: PathBuf,
    pub(super) record: Record,
    /// The record of the shrunk script, or else the same record.
    pub(super) smallest: Record,
    package: Package,
    inputs: Inputs,
}

pub(super) fn read_record(file: &Path) -> Result<Record, Error> {
    read_bounded(file, BYTES_MAX, "script")
        .and_then(|it| Record::parse(&it))
        .map_err(|error| error.within(file.display()))
}

/// Returns a path that also works in the test's working directory.
pub(super) fn absolute(path: &Path) -> Result<String, Error> {
    let absolute = std::path::absolute(path)
        .ok()
        .and_then(|it| it.to_str().map(String::from));
    absolute.ok_or_else(|| error!("invalid path {path:?}").hint("use a path in UTF-8"))
}

/// Fails if one of the `options` is set. Each is a flag that has no meaning for a Cargo test.
pub(super) fn reject(options: &[(&str, bool)]) -> Result<(), Error> {
    match options.iter().find(|it| it.1) {
        Some((flag, _)) => Err(error!("{flag} does not apply to a Cargo test")
            .hint("omit it, and change the test instead")),
        None => Ok(()),
    }
}

impl CargoFailure {
    /// Loads a saved run or a record, and builds its test. Returns `None` if `path` has no record.
    pub(super) fn open(
        path: &Path,
        output: &mut Output<'_>,
    ) -> Result<Option<CargoFailure>, Error> {
        let file = match (path.is_dir(), has_extension(path, "json")) {
            (true, _) => path.join(SCRIPT_FILE),
            (false, true) => path.with_file_name(SCRIPT_FILE),
            (false, false) => path.into(),
        };
        let is_run = file != path;
        let is_record = || match is_run {
            true => file.with_file_name("test.json").exists(),
            false => read_bounded(path, BYTES_MAX, "script").is_ok_and(|it| Record::is_record(&it)),
        };
        if !file.is_file() || !is_record() {
            return Ok(None);
        }
        let (record, minimal) = (read_record(&file)?, file.with_file_name(MINIMAL_FILE));
        let mut smallest = if file.ends_with(SCRIPT_FILE) && minimal.exists() {
            read_record(&minimal)?
        } else {
            record.clone()
        };
        (smallest.test, smallest.aimed) = (record.test.clone(), None);
        let package = Package::find(&record.test).map_err(|error| error.within(file.display()))?;
        output.progress(&format!(
            "building and running the test {} of {}",
            record.test.name, record.test.package
        ));
        let inputs = package.inputs(&record)?;
        if inputs != Inputs::Generated {
            output
                .note("the result holds only if proptest's regressions file has the failing input");
        }
        Ok(Some(CargoFailure {
            file,
            record,
            smallest,
            package,
            inputs,
        }))
    }

    /// Returns the directory whose records the package's tests run.
    pub(super) fn regressions(&self) -> PathBuf {
        let (directory, here) = (
            self.package.directory.join(REGRESSIONS),
            std::env::current_dir().unwrap_or_default(),
        );
        directory.strip_prefix(here).unwrap_or(&directory).into()
    }

    /// Sends `request` for each input that may be the failing one, and returns at least one
    /// response. Each comes with the record that leads to its input.
    fn ask_each<T: DeserializeOwned>(&self, request: &Request) -> Result<Vec<(Record, T)>, Error> {
        let (mut responses, mut problem) = (Vec::new(), String::new());
        for record in self.inputs.candidates(&request.record) {
            let request = Request {
                record,
                ..request.clone()
            };
            match self.package.ask(&request, self.inputs) {
                Ok(response) => responses.push((request.record, response)),
                // The other inputs prove nothing if this one was the failing one.
                Err(Refusal::Failed(reason)) if request.task == Task::Verify => return Err(reason),
                Err(reason) => problem = Error::from(reason).to_string(),
            }
        }
        if responses.is_empty() {
            Err(problem.into())
        } else {
            Ok(responses)
        }
    }

    /// Sends a request whose record comes from [`Self::run`].
    pub(super) fn ask<T: DeserializeOwned>(&self, request: &Request) -> Result<T, Error> {
        Ok(self.package.ask(request, self.inputs)?)
    }

    /// Runs `record` once. Prefers an input with this trace hash, and then one with the failure.
    pub(super) fn run(
        &self,
        record: &Record,
        trace_hash: &str,
    ) -> Result<(Record, RunResponse), Error> {
        let hosts = Some(self.file.with_file_name(divergence::FILE)).filter(|it| it.is_file());
        let request = Request {
            file: hosts.map_or(Ok(String::new()), |it| absolute(&it))?,
            ..Request::new(Task::Run, record)
        };
        let mut responses = self.ask_each::<RunResponse>(&request)?;
        responses.sort_by_key(|(_, run)| (run.trace_hash != trace_hash, run.violation.is_none()));
        Ok(responses.swap_remove(0))
    }

    /// Like [`Self::run`] for the smallest record, which must still fail.
    pub(super) fn reproduce(&self) -> Result<(Record, RunResponse), Error> {
        Some(self.run(&self.smallest, "")?)
            .filter(|(_, run)| run.violation.is_some())
            .ok_or_else(|| {
                error!(
                    "{}: the test does not reproduce this failure",
                    self.file.display()
                )
                .hint("use the code and the input that failed, or check a fix with `zabsim verify`")
            })
    }

    /// Sends a request to verify the fix, and returns the worst result of the inputs.
    pub(super) fn verify(&self, request: &Request) -> Result<Verified, Error> {
        if self.inputs == Inputs::Generated {
            let trace_hash = || self.run(&self.smallest, "").map(|(_, run)| run.trace_hash);
            let first = trace_hash()?;
            if trace_hash()? != first || trace_hash()? != first {
                return Err(error!(
                    "{}: the test differs in each execution, so a pass would prove nothing",
                    self.file.display()
                )
                .hint(INPUT_HINT));
            }
        }
        let mut responses = self.ask_each::<Verified>(request)?;
        responses.sort_by_key(|(_, result)| std::cmp::Reverse(result.severity()));
        Ok(responses.swap_remove(0).1)
    }

    /// Returns the run with this trace hash as a scenario, and the directory in which it runs.
    pub(super) fn scenario(&self, trace_hash: &str) -> Result<(Scenario, &Path), Error> {
        let record = match self.inputs {
            Inputs::Generated => self.record.clone(),
            Inputs::Persisted(_) => self.run(&self.record, trace_hash)?.0,
        };
        let response = self.ask(&Request::new(Task::Describe, &record))?;
        Ok((
            description::scenario(Description(response))?,
            &self.package.directory,
        ))
    }
}
