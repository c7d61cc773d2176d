//! Resolves Compose files as `docker compose config` does, and translates them into the text of a
//! zabsim scenario.
//!
//! Each key of a Compose file or a manifest is translated, has no meaning in a simulation, is named
//! in a warning, or is an error. The keys under `x-zabsim` are not validated. The caller parses the
//! scenario, and uses [`Translation::origins`] to locate its errors in the Compose files.
//!
//! | Layer | Responsibility |
//! | --- | --- |
//! | `deferred` | Translates with references to variables, and resolves them later |
//! | `manifests` | Translates Kubernetes manifests, with the layers below |
//! | `scenario` | Builds the scenario and writes it as TOML |
//! | `zookeeper` | Recognizes ZooKeeper services and reads their configuration |
//! | `project` | Parses, interpolates and merges the files, and checks their fields |
//! | `running_server` | Reads the configuration of a ZooKeeper server that has run |
//! | `node` | The tree of values, each with its file and line |
//! | `reference` | References to values from the shell and env files |

mod deferred;
mod manifests;
mod node;
mod program_name;
mod project;
mod reference;
mod running_server;
mod scenario;
mod server_settings;
mod zookeeper;

use std::fmt;
use std::path::{Path, PathBuf};

pub use zabsim_images::HealthCheck;

pub use deferred::{Options, read_env_files, split_command, translate_with_references};
pub use manifests::{list_fields as kubernetes_fields, read_secrets};
pub use project::fields::{Class, Field};
pub use project::validation::list_fields as compose_fields;
pub use reference::{EnvFiles, Source, Variable, WORDS, placeholder};
pub use running_server::{RunningServer, RunningServers};
pub use scenario::{escape_braces, zookeeper_workload};
pub use zookeeper::settings::parse_number;

/// Supplies file contents, variables and images. The translation itself asks the file system only
/// whether a path exists, and whether it is a file or a directory.
pub trait Context {
    /// Reads a text file within a size limit, and decodes a byte order mark and UTF-16.
    fn read(&self, path: &Path) -> Result<String, zabsim_types::Error>;
    /// Returns a variable of the user's environment, or `None` if it is not set.
    fn variable(&self, name: &str) -> Option<String>;
    /// Describes an image, or returns `None` if it is unavailable. Called at most once per image.
    fn image(&self, reference: &str) -> Option<ImageFacts>;
    /// Returns an image's `USER`, or `None` if that is unknown.
    #[doc(hidden)]
    fn image_user(&self, _reference: &str) -> Option<String> {
        None
    }
}

/// The parts of an image's configuration that affect the translation.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ImageFacts {
    /// `ENTRYPOINT`, followed by `CMD`.
    pub command: Vec<String>,
    /// The names and values of `ENV`.
    pub environment: Vec<(String, String)>,
    /// `HEALTHCHECK`, or `None` if it is absent or disabled.
    pub health_check: Option<HealthCheck>,
}

/// The scenario for a set of Compose files.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Translation {
    /// The text of the scenario.
    pub toml: String,
    /// For each line of `toml`, the source file and its line, counted from 1, or 0 for a default.
    pub origins: Vec<(String, usize)>,
    /// The ways in which the simulation may differ from `docker compose up`.
    pub warnings: Vec<String>,
}

/// An invalid or unsupported part of a Compose file.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Error {
    /// The Compose file, or an environment file that it uses.
    pub file: String,
    /// The line, counted from 1, or 0 for the whole file.
    pub line: usize,
    /// The problem.
    pub message: zabsim_types::Error,
}

impl fmt::Display for Error {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        (self.message.clone().at_line(&self.file, self.line as u64)).fmt(out)
    }
}

impl std::error::Error for Error {}

type Result<T, E = Error> = std::result::Result<T, E>;

/// Returns all values, or else one error that lists every distinct problem.
fn all_or_errors<T>(results: impl IntoIterator<Item = Result<T>>) -> Result<Vec<T>> {
    let (mut values, mut errors) = (Vec::new(), Vec::new());
    for result in results {
        match result {
            Ok(value) => values.push(value),
            Err(error) if errors.contains(&error) => {}
            Err(error) => errors.push(error),
        }
    }
    let joined = errors.into_iter().reduce(|mut first, other| {
        first.message = zabsim_types::error!("{}\nerror: {other}", first.message);
        first
    });
    joined.map_or(Ok(values), Err)
}

/// Merges `files` like `docker compose -f A -f B`, and translates the result. A single file with a
/// default name, such as `compose.yaml`, is merged with its override file. The scenario contains
/// the values of variables, including secrets.
///
/// # Errors
/// The first unreadable file, invalid value or unsupported key.
pub fn translate(files: &[PathBuf], context: &dyn Context) -> Result<Translation, Error> {
    let project = project::Project::load(files, project::Inputs::new(context, ""))?;
    Ok(scenario::write(&scenario::build(&project)?, &project))
}
