//! Loads scenarios from the built-in library or from files.

use super::format::{BYTES_MAX, FormatError, Scenario, is_deployment};
use std::ffi::OsStr;
use std::path::Path;
use zabsim_support::suggest::did_you_mean;
use zabsim_types::error;

use zabsim_store::read_bounded;

/// The built-in scenarios, sorted by name.
pub static LIBRARY: &[Entry] = include!(concat!(env!("OUT_DIR"), "/library.rs"));

/// Name and TOML text of each script that exposes an injected bug, sorted by name.
#[doc(hidden)]
pub static BUG_SCRIPTS: &[(&str, &str)] = include!(concat!(env!("OUT_DIR"), "/bugs.rs"));

/// The name of the fully generated scenario, in which the seed determines everything. Campaigns and
/// bug hunts use it by default.
pub const GENERATOR: &str = "swarm";

/// A scenario in the built-in library.
pub struct Entry {
    /// The file name without `.toml`.
    pub name: &'static str,
    /// The TOML text.
    pub text: &'static str,
}

impl Entry {
    /// The file name that errors show for this entry.
    pub(crate) fn file(&self) -> String {
        format!("scenarios/library/{}.toml", self.name)
    }
}

/// Parses a library scenario. Tests verify that this succeeds for every entry.
pub fn parse(entry: &Entry) -> Result<Scenario, FormatError> {
    Scenario::parse(&entry.file(), entry.text)
}

/// Loads the library scenario `name`, or else the file with that path.
pub fn find(name: &str) -> Result<Scenario, FormatError> {
    find_named(name.as_ref())
}

/// Like [`find`], but accepts a path that is not valid UTF-8.
pub fn find_named(name: &OsStr) -> Result<Scenario, FormatError> {
    let (file, text) = text(name)?;
    Scenario::parse(&file, &text)
}

/// Returns the display name and the text of a scenario file.
fn read_file(path: &Path) -> Result<(String, String), FormatError> {
    let file = path.to_string_lossy().into_owned();
    let text = match zabsim_datadir::is_server_data(path) {
        true => Err(error!("this is a ZooKeeper server's data, not a scenario")
            .hint("examine it with `zabsim inspect`, or name it in a scenario's `tree` key")),
        false if is_deployment(path) => {
            let name = path.file_name().map(|it| it.to_string_lossy());
            let name = name.unwrap_or_else(|| format!("{{here}}/{file}").into());
            Ok(format!("extends = {}", zabsim_types::text::quoted(&name)))
        }
        false => read_bounded(path, BYTES_MAX, "scenario"),
    };
    match text {
        Ok(text) => Ok((file, text)),
        Err(message) => Err(FormatError {
            file,
            line: 0,
            message,
        }),
    }
}

/// Returns the display name and the TOML text of a library scenario or file.
pub fn text(name: &OsStr) -> Result<(String, String), FormatError> {
    if let Some(entry) = LIBRARY.iter().find(|entry| entry.name == name) {
        return Ok((entry.file(), entry.text.to_string()));
    }
    let path = Path::new(name);
    let looks_like_a_file =
        path.extension().is_some() || path.components().count() > 1 || path.exists();
    if !looks_like_a_file {
        return Err(unknown_scenario(&name.to_string_lossy()));
    }
    read_file(path)
}

fn unknown_scenario(name: &str) -> FormatError {
    let hint = match did_you_mean(name, LIBRARY.iter().map(|entry| entry.name)) {
        hint if hint.is_empty() => "\nhint: run `zabsim list scenarios`".into(),
        hint => hint,
    };
    let (file, what) = match name {
        "" => ("run", "the scenario's name is empty"),
        name => (name, "no such scenario or file"),
    };
    FormatError {
        file: file.into(),
        line: 0,
        message: error!("{what}{hint}"),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_library_scenario_is_valid_and_named_after_its_file() {
        assert!(
            LIBRARY.len() >= 31,
            "20 scenarios and 11 schedules of real bugs, found {}",
            LIBRARY.len()
        );
        for entry in LIBRARY {
            let scenario = parse(entry).unwrap_or_else(|error| panic!("{error}"));
            assert_eq!(scenario.plan.name, entry.name);
            assert!(
                scenario.plan.about.ends_with('.'),
                "{}: `about` is a sentence",
                entry.name
            );
        }
    }

    #[test]
    fn library_scenarios_round_trip() {
        for entry in LIBRARY {
            let scenario = parse(entry).unwrap_or_else(|error| panic!("{error}"));
            let generated = scenario.generate(7);
            for scenario in [scenario, generated] {
                let text = scenario.to_toml();
                let again = Scenario::parse("again", &text)
                    .unwrap_or_else(|error| panic!("{error}\n{text}"));
                assert_eq!(again, scenario, "{text}");
            }
        }
    }

    #[test]
    fn an_unknown_name_gets_a_hint() {
        let error = find("leader-crahs")
            .expect_err("no such scenario")
            .to_string();
        assert!(
            error.contains("did you mean") && error.contains("leader-crash"),
            "{error}"
        );
        let error = find("no/such/file.toml")
            .expect_err("no such file")
            .to_string();
        assert!(error.contains("cannot read it"), "{error}");
    }
}
