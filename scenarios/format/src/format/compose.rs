//! Gives the translation of Compose files access to this machine's files, variables and images.

use super::BYTES_MAX;
use super::reader::{Base, FormatError};
use std::path::{Path, PathBuf};
use zabsim_compose::{
    Context, Error, ImageFacts, Options, RunningServers, translate_with_references,
};
use zabsim_simulator::image_configuration;
use zabsim_store::{has_extension, read_bounded};
use zabsim_types::redaction::is_credential;

/// Whether `path` is a Compose file, a file of Kubernetes manifests, or a directory of those.
pub fn is_deployment(path: &Path) -> bool {
    let is_yaml = |path: &Path| has_extension(path, "yaml") || has_extension(path, "yml");
    let mut entries = path.read_dir().into_iter().flatten().flatten();
    is_yaml(path) || entries.any(|it| is_yaml(&it.path()))
}

/// Translates the files of one project to a scenario. `next` has the manifests of an upgrade, if
/// any. `position` is the number of files that the scenario extends before the project.
pub(super) fn translate(
    [files, next]: [&[PathBuf]; 2],
    namespace: Option<&str>,
    servers: &RunningServers,
    position: usize,
) -> Result<Base, FormatError> {
    let key_suffix = match position {
        0 => String::new(),
        _ => format!("@{}", position + 1),
    };
    let options = Options {
        next,
        namespace,
        servers,
        key_suffix: &key_suffix,
        is_credential,
    };
    let translated = translate_with_references(files, &Machine, options);
    let translated = translated.map_err(
        |Error {
             file,
             line,
             message,
         }| FormatError {
            file,
            line,
            message,
        },
    )?;
    Ok(Base {
        file: files[0].display().to_string(),
        text: translated.toml,
        offset: 0,
        origins: translated.origins,
        warnings: translated.warnings,
    })
}

pub(super) struct Machine;

impl Context for Machine {
    fn read(&self, path: &Path) -> Result<String, zabsim_types::Error> {
        read_bounded(path, BYTES_MAX, "Compose file")
    }

    fn variable(&self, name: &str) -> Option<String> {
        std::env::var_os(name)?.into_string().ok()
    }

    fn image_user(&self, reference: &str) -> Option<String> {
        Some(image_configuration(reference)?.user)
    }

    fn image(&self, reference: &str) -> Option<ImageFacts> {
        let image = image_configuration(reference)?;
        Some(ImageFacts {
            command: [image.entrypoint, image.command].concat(),
            environment: image.environment,
            health_check: image.health_check,
        })
    }
}
