//! The file format of a Cargo test's failure: a script, and a table that names the test.
//!
//! A record can come from anywhere. It holds names, and never a path or a command.

use super::script::Script;
use crate::shrink::FailingRun;
use crate::syntax::reader::{FormatError, Table, Value, read_script};
use serde_json::json;
use std::fmt;
use zabsim_engine::verification::Situation;
use zabsim_types::cause::Cause;
use zabsim_types::redaction::is_same_text;
use zabsim_types::symptom::essential;
use zabsim_types::text::quoted;
use zabsim_types::{Error, error};

/// The record of a saved run.
pub const SCRIPT_FILE: &str = "script.toml";
/// The shrunk record of a saved run.
pub const MINIMAL_FILE: &str = "minimal.toml";
/// The directory of a package with the records that its tests must pass.
pub const REGRESSIONS: &str = "zabsim-regressions";

const SCHEMA: u32 = 1;

/// One call of `check` or `run` in a test. A name is empty if it is unknown.
#[derive(Clone)]
pub struct TestCall {
    /// The name of the package.
    pub package: String,
    /// The crate name of the test's executable.
    pub target: String,
    /// The path of the test function.
    pub name: String,
    /// The name of Cargo's output directory, such as `debug`.
    pub profile: String,
    /// The enabled features of the package, or `None` if they are unknown.
    pub features: Option<Vec<String>>,
    /// The number of earlier calls in the test.
    pub call: u32,
    /// The index of the call's source location, among those that the test has reached.
    pub location: u32,
    /// The earlier calls that panicked. They determine how proptest has shrunk the input.
    pub failed_calls: Vec<u32>,
    /// The text from which `strategy::check` generates its input again. `None` for other calls.
    pub input: Option<String>,
}

impl TestCall {
    /// Whether both calls belong to the same test function of a package.
    pub fn has_same_test(&self, other: &TestCall) -> bool {
        self.target == other.target && self.name == other.name
    }
}

/// A failure, and all that is needed to run it again.
#[derive(Clone)]
pub struct Record {
    /// The call that failed.
    pub test: TestCall,
    /// The faults of the run.
    pub script: Script,
    /// The shape of the failure's fingerprint.
    pub cause: String,
    /// The text of the behavior that identifies a program's bug, if there is one.
    pub behavior: Option<String>,
    /// The conditions under which the run failed.
    pub situation: Situation,
    /// The value of `ZABSIM_BRANCH`, if the run aimed its faults. An exact replay must aim them
    /// again, because a failed run that lists them can end at a slightly different time.
    pub aimed: Option<String>,
}

impl Record {
    /// Describes a run. `failure` is `None` if it violated no check.
    pub fn new(test: &TestCall, script: Script, failure: Option<&FailingRun>) -> Record {
        Record {
            test: test.clone(),
            aimed: None,
            behavior: failure.and_then(|run| run.bug.clone()),
            script,
            cause: failure
                .map(|it| it.fingerprint.shape.clone())
                .unwrap_or_default(),
            situation: failure.map(|it| it.situation.clone()).unwrap_or_default(),
        }
    }

    /// Whether `failure` has the recorded cause.
    pub fn describes(&self, failure: &FailingRun) -> bool {
        let cause =
            |shape: &str| Cause::parse(shape).map_or(shape.to_owned(), |it| essential(it).shape());
        let behaviors = self.behavior.as_ref().zip(failure.bug.as_ref());
        is_same_text(&cause(&self.cause), &cause(&failure.fingerprint.shape))
            || behaviors.is_some_and(|(own, other)| is_same_text(own, other))
    }

    /// Whether `text` is meant as a record, and not as a scenario.
    pub fn is_record(text: &str) -> bool {
        let has_own_keys =
            |top: Table<'_>| Ok(top.has("test") && !top.has("program") && !top.has("server"));
        read_script(text, has_own_keys) == Ok(true)
    }

    /// Parses the text that `Display` writes.
    pub fn parse(text: &str) -> Result<Record, Error> {
        read_script(text, Record::read)
    }

    fn read(top: Table<'_>) -> Result<Record, FormatError> {
        let table = top.require("test")?.table("[test]")?;
        if count(&table.require("schema")?)? != SCHEMA {
            return Err(
                table.error(error!("another version of zabsim wrote it").hint("upgrade zabsim"))
            );
        }
        let situation = table.require("situation")?;
        let record = Record {
            test: TestCall {
                package: name(&table.require("package")?)?,
                target: name(&table.require("target")?)?,
                name: name(&table.require("name")?)?,
                profile: name(&table.require("profile")?)?,
                features: (table.has("features")).then_some(table.list("features", name)?),
                call: count(&table.require("call")?)?,
                location: count(&table.require("location")?)?,
                failed_calls: table.list("failed_calls", count)?,
                input: table.optional("input", Value::string)?,
            },
            aimed: table.optional("aimed", Value::string)?,
            behavior: table.optional("behavior", Value::string)?,
            cause: table.require("cause")?.string()?,
            situation: serde_json::from_str(situation.str()?)
                .map_err(|error| situation.error(format!("invalid `situation`: {error}")))?,
            script: Script::read(top)?,
        };
        table.finish().map(|()| record)
    }
}

fn count(value: &Value<'_>) -> Result<u32, FormatError> {
    value.int(0, u32::MAX.into())
}

/// Reads a name that no command can mistake for an option.
fn name(value: &Value<'_>) -> Result<String, FormatError> {
    let name = value.string()?;
    match name.starts_with('-') || name.contains(char::is_control) {
        true => Err(value.error(format!("invalid name {}", quoted(&name)))),
        false => Ok(name),
    }
}

impl fmt::Display for Record {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let test = &self.test;
        writeln!(f, "{}\n[test]\nschema = {SCHEMA}", self.script)?;
        for (key, value) in [
            ("package", &test.package),
            ("target", &test.target),
            ("name", &test.name),
            ("profile", &test.profile),
            ("cause", &self.cause),
            ("situation", &json!(self.situation).to_string()),
        ] {
            writeln!(f, "{key} = {}", quoted(value))?;
        }
        if let Some(branch) = &self.aimed {
            writeln!(f, "aimed = {}", quoted(branch))?;
        }
        if let Some(behavior) = &self.behavior {
            writeln!(f, "behavior = {}", quoted(behavior))?;
        }
        if let Some(input) = &test.input {
            writeln!(f, "input = {}", quoted(input))?;
        }
        if let Some(features) = &test.features {
            writeln!(f, "features = {}", json!(features))?;
        }
        writeln!(f, "call = {}\nlocation = {}", test.call, test.location)?;
        writeln!(f, "failed_calls = {:?}", test.failed_calls)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn record() -> Record {
        let test = TestCall {
            package: "locks".into(),
            target: "the_lock".into(),
            name: "tests::restart".into(),
            profile: "debug".into(),
            features: Some(Vec::new()),
            call: 3,
            location: 1,
            failed_calls: vec![0, 2],
            input: Some("a \"quoted\"\ninput".into()),
        };
        Record::new(&test, Script::parse("seed = 7").expect("a script"), None)
    }

    #[test]
    fn unknown_features_differ_from_none() {
        for features in [None, Some(Vec::new()), Some(vec!["tls".to_string()])] {
            let mut record = record();
            record.test.features.clone_from(&features);
            let parsed = Record::parse(&record.to_string()).expect("a record");
            assert_eq!(parsed.test.features, features);
            assert_eq!(parsed.to_string(), record.to_string());
        }
    }

    #[test]
    fn a_name_cannot_be_an_option_of_cargo() {
        let mut record = record();
        record.test.profile = "--config=x".into();
        let error = Record::parse(&record.to_string()).err().expect("an error");
        assert!(
            error.to_string().contains("invalid name \"--config=x\""),
            "{error}"
        );
    }

    #[test]
    fn a_request_survives_its_file_unless_the_version_differs() {
        use crate::cargo::{Request, Task};
        let mut json = Request::new(Task::Verify, &record()).to_json();
        let parsed = Request::parse(&json.to_string()).expect("a request");
        assert_eq!(parsed.to_json(), json);
        json["version"] = 2.into();
        assert!(Request::parse(&json.to_string()).is_none());
    }
}
