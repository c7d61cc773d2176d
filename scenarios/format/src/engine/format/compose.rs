//! Gives the translation of Compose files access to this machine's files, variables and images.

use super::BYTES_MAX;
use super::reader::{Base, FormatError};
use crate::engine::text_file::{has_extension, read_bounded};
use std::path::{Path, PathBuf};
use zabsim_compose::internal::translate_with_references;
use zabsim_compose::{Context, Error, ImageFacts};
use zabsim_simulator::internal::image_configuration;
use zabsim_simulator::internal::spec::secrets::is_credential;

pub(crate) fn is_compose_file(path: &Path) -> bool {
    has_extension(path, "yaml") || has_extension(path, "yml")
}

/// Translates the files of one project to a scenario. `position` is the number of files that the
/// scenario extends before it.
pub(super) fn translate(files: &[PathBuf], position: usize) -> Result<Base, FormatError> {
    let key_suffix = match position {
        0 => String::new(),
        _ => format!("@{}", position + 1),
    };
    let translated = translate_with_references(files, &Machine, &key_suffix, is_credential);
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
    fn read(&self, path: &Path) -> Result<String, String> {
        read_bounded(path, BYTES_MAX, "Compose file")
    }

    fn variable(&self, name: &str) -> Option<String> {
        std::env::var_os(name)?.into_string().ok()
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
