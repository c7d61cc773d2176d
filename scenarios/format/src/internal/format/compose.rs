//! Gives the translation of Compose files access to this machine's files, variables and images.

use super::BYTES_MAX;
use super::reader::{Base, FormatError};
use crate::internal::text_file::{has_extension, read_bounded};
use std::path::{Path, PathBuf};
use zabsim_compose::{Context, Error, ImageFacts};
use zabsim_simulator::internal::image_configuration;

pub(crate) fn is_compose_file(path: &Path) -> bool {
    has_extension(path, "yaml") || has_extension(path, "yml")
}

/// Translates the files of one project to a scenario.
pub(super) fn translate(files: &[PathBuf]) -> Result<Base, FormatError> {
    let translated = zabsim_compose::translate(files, &Machine);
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

struct Machine;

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
