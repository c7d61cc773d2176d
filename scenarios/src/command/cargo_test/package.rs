//! Runs one test of the current workspace through Cargo.
//!
//! A record is untrusted. It can only select among the packages, targets and features that Cargo
//! reports for the working directory.

use serde::de::DeserializeOwned;
use serde_json::Value;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::{env, fs};
use zabsim_driver::cargo::{
    REQUEST_FILE, REQUEST_VARIABLE, RESPONSE_FILE, Record, Request, Task, TestCall,
};
use zabsim_types::{Error, error};

/// Makes proptest run only the inputs in its regressions file.
const NO_NEW_INPUTS: (&str, &str) = ("PROPTEST_CASES", "0");
/// Lets proptest shrink those inputs. Its default limit is a multiple of the number of new inputs.
const SHRINKING: (&str, &str) = ("PROPTEST_MAX_SHRINK_ITERS", "100000");
/// Makes proptest neither read nor write that file.
const NO_PERSISTENCE: (&str, &str) = ("PROPTEST_DISABLE_FAILURE_PERSISTENCE", "1");

/// The number of lines that an error quotes from each of Cargo's streams.
const QUOTED_LINES: usize = 30;

/// The source of the inputs with which a test calls zabsim.
#[derive(Clone, Copy, PartialEq)]
pub(super) enum Inputs {
    /// The test computes them, so the failed call has the same number as before.
    Generated,
    /// proptest has stored the failing inputs, which make this number of calls. Any of those can be
    /// the first one that failed.
    Persisted(u32),
}

impl Inputs {
    /// Returns `record` with each numbering that its calls can have now.
    pub(super) fn candidates(self, record: &Record) -> Vec<Record> {
        let Inputs::Persisted(calls) = self else {
            return vec![record.clone()];
        };
        let first = record
            .test
            .failed_calls
            .iter()
            .fold(record.test.call, |min, it| min.min(*it));
        let moved_to = |start| {
            let mut record = record.clone();
            for call in record
                .test
                .failed_calls
                .iter_mut()
                .chain([&mut record.test.call])
            {
                *call = (*call - first).saturating_add(start);
            }
            record
        };
        (0..calls).map(moved_to).collect()
    }
}

/// The reason why a request has no result.
pub(super) enum Refusal {
    /// The test never made the call of the record.
    NotReached(Error),
    /// Any other problem.
    Failed(Error),
}

impl From<Refusal> for Error {
    fn from((Refusal::NotReached(error) | Refusal::Failed(error)): Refusal) -> Error {
        error
    }
}

/// A member of the workspace.
pub(super) struct Package {
    pub(super) directory: PathBuf,
    /// The arguments with which Cargo runs the test.
    arguments: Vec<String>,
}

fn cargo() -> Command {
    Command::new(env::var_os("CARGO").unwrap_or("cargo".into()))
}

fn execute(command: &mut Command) -> Result<Output, Error> {
    command
        .stdin(Stdio::null())
        .output()
        .map_err(|error| error!("cannot start cargo: {error}").hint("add it to the PATH"))
}

fn last_lines(bytes: &[u8]) -> String {
    let text = String::from_utf8_lossy(bytes);
    let lines = Vec::from_iter(
        text.lines()
            .filter(|it| !it.is_empty())
            .map(|it| format!("  | {it}\n")),
    );
    lines[lines.len().saturating_sub(QUOTED_LINES)..].concat()
}

fn items(array: &Value) -> impl Iterator<Item = &Value> {
    array.as_array().into_iter().flatten()
}

impl Package {
    pub(super) fn find(test: &TestCall) -> Result<Package, Error> {
        let output = execute(cargo().args(["metadata", "--no-deps", "--format-version=1"]))?;
        let metadata: Value = serde_json::from_slice(&output.stdout).unwrap_or_default();
        let options =
            |package| Vec::from_iter(items(package).filter_map(|it| target_option(it, test)));
        // A test that was started without Cargo does not know its package.
        let mut packages = items(&metadata["packages"])
            .filter(|it| test.package.is_empty() || it["name"] == test.package);
        let Some(package) = packages.find(|it| !options(&it["targets"]).is_empty()) else {
            return Err(error!(
                "the current workspace has no package {:?} with the target {:?}\n{}",
                test.package,
                test.target,
                last_lines(&output.stderr).trim_end()
            )
            .hint("run this command in the project of the test"));
        };
        let [name, manifest] =
            ["name", "manifest_path"].map(|key| package[key].as_str().unwrap_or_default());
        let mut arguments = vec![
            "test".into(),
            "--no-fail-fast".into(),
            format!("--manifest-path={manifest}"),
            format!("--package={name}"),
        ];
        arguments.extend(options(&package["targets"]));
        if !matches!(&*test.profile, "" | "debug") {
            arguments.push(format!("--profile={}", test.profile));
        }
        if let Some(features) = &test.features {
            // A fix may have removed a feature.
            let known = features
                .iter()
                .filter(|it| package["features"].get(it).is_some());
            arguments.extend(known.map(|it| format!("--features={it}")));
            arguments.push("--no-default-features".into());
        }
        if !test.name.is_empty() {
            arguments.extend(["--", "--exact", "--include-ignored", &test.name].map(String::from));
        }
        Ok(Package {
            directory: Path::new(manifest).with_file_name(""),
            arguments,
        })
    }

    /// Finds out whether proptest has stored inputs for the test.
    pub(super) fn inputs(&self, record: &Record) -> Result<Inputs, Error> {
        let count = |variables: &[_]| {
            let (response, _) = self.send(&Request::new(Task::Count, record), variables)?;
            Ok::<_, Error>(response["calls"].as_u64().unwrap_or(0) as u32)
        };
        Ok(match count(&[NO_NEW_INPUTS])? {
            calls if calls > 0 && calls > count(&[NO_NEW_INPUTS, NO_PERSISTENCE])? => {
                Inputs::Persisted(calls)
            }
            _ => Inputs::Generated,
        })
    }

    /// Returns the test's response. Fails if there is none, whatever Cargo's exit code is.
    pub(super) fn ask<T: DeserializeOwned>(
        &self,
        request: &Request,
        inputs: Inputs,
    ) -> Result<T, Refusal> {
        let variable = if inputs == Inputs::Generated {
            NO_PERSISTENCE
        } else {
            NO_NEW_INPUTS
        };
        let (response, output) = self
            .send(request, &[variable, SHRINKING])
            .map_err(Refusal::Failed)?;
        match response["error"].as_str() {
            Some(problem) => Err(Refusal::Failed(problem.into())),
            None if response.is_object() => serde_json::from_value(response).map_err(|error| {
                Refusal::Failed(
                    error!("invalid response of the test: {error}")
                        .hint("use the test's version of zabsim"),
                )
            }),
            None => {
                let printed = last_lines(&output.stderr) + &last_lines(&output.stdout);
                let name = &request.record.test.name;
                let message =
                    format!("the test {name:?} did not run the simulation that failed\n{printed}");
                let hint =
                    "check that it compiles, and has the same name, inputs and version of zabsim";
                Err(Refusal::NotReached(
                    Error::from(message.trim_end()).hint(hint),
                ))
            }
        }
    }

    /// Runs the test. Returns its response, which is null if there is none, and Cargo's output.
    fn send(
        &self,
        request: &Request,
        variables: &[(&str, &str)],
    ) -> Result<(Value, Output), Error> {
        let failed = |error| error!("cannot write a temporary file: {error}").hint("check TMPDIR");
        let mut builder = tempfile::Builder::new();
        #[cfg(unix)]
        builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(0o700));
        let directory = builder
            .prefix("zabsim-request-")
            .tempdir()
            .map_err(failed)?;
        fs::write(
            directory.path().join(REQUEST_FILE),
            request.to_json().to_string(),
        )
        .map_err(failed)?;
        let output = execute(
            cargo()
                .args(&self.arguments)
                .env(REQUEST_VARIABLE, directory.path())
                .envs(variables.iter().copied()),
        )?;
        let response = fs::read(directory.path().join(RESPONSE_FILE)).unwrap_or_default();
        Ok((
            serde_json::from_slice(&response).unwrap_or_default(),
            output,
        ))
    }
}

/// Returns the option that selects `target`, if it has the test's crate name.
fn target_option(target: &Value, test: &TestCall) -> Option<String> {
    let name = target["name"]
        .as_str()
        .filter(|it| it.replace('-', "_") == test.target)?;
    Some(match target["kind"][0].as_str()? {
        kind @ ("test" | "bin" | "bench" | "example") => format!("--{kind}={name}"),
        _ => "--lib".into(),
    })
}
