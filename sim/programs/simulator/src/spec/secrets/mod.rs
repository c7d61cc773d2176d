//! The secrets that a run's processes receive, and how to remove them from text.
//!
//! A value is a secret if the scenario declares it as one, or if its name suggests a credential.

mod encodings;
mod recognize;
#[cfg(test)]
mod tests;

pub use zabsim_engine::spec::mask::Mask;

use super::programs::ProgramSpec;
use std::collections::BTreeMap;
use zabsim_engine::spec::{FileSource, ProcessSettings, RealServerSettings};
use zabsim_types::redaction::{is_credential, is_setting};

/// A shorter value is not masked, because it would match ordinary text.
const VALUE_BYTES_MIN: usize = 4;
/// The same limit for a line or an item of a secret.
const PART_BYTES_MIN: usize = 8;

/// The values to keep out of a run's results.
#[derive(Default)]
pub struct Secrets {
    /// The name that replaces each value.
    names: BTreeMap<String, String>,
}

impl Secrets {
    /// Adds a value that is a secret, whatever its name. Output is masked line by line, and
    /// programs often print one part of a value, so this also adds the parts.
    pub fn declare(&mut self, name: &str, value: &str) {
        let mut add = |value: &str, bytes_min| {
            if value.trim().len() >= bytes_min {
                self.names
                    .entry(value.trim().into())
                    .or_insert_with(|| name.into());
            }
        };
        if value.trim().contains('\n') {
            value.lines().for_each(|line| add(line, PART_BYTES_MIN));
        } else {
            add(value, VALUE_BYTES_MIN);
            // As in `first,second`, `user:password` and `Bearer token`.
            let items = value
                .trim()
                .split(',')
                .filter_map(|it| it.rsplit([':', ' ']).next());
            items.for_each(|item| add(item, PART_BYTES_MIN));
        }
        recognize::embedded(value, true).for_each(|(_, setting)| add(setting, PART_BYTES_MIN));
        self.scan(value);
    }

    /// Adds a variable's value if its name suggests a credential, or else the credentials in it.
    pub fn examine(&mut self, name: &str, value: &str) {
        match is_credential(name) && !is_setting(value) && !value.contains("{variable:") {
            true => self.declare(name, value),
            false => self.scan(value),
        }
    }

    /// Adds the credentials in a configuration file or a command line.
    pub fn scan(&mut self, text: &str) {
        for (name, value) in
            recognize::embedded(text, false).filter(|it| it.1.len() >= VALUE_BYTES_MIN)
        {
            self.names
                .entry(value.into())
                .or_insert_with(|| name.into());
        }
    }

    /// Adds the credentials in the variables, commands and inline files of the processes, and
    /// returns the mask for all secrets.
    pub fn into_mask(
        mut self,
        programs: &[ProgramSpec],
        servers: Option<&RealServerSettings>,
    ) -> Mask {
        for program in programs {
            for version in (1..=program.copies).flat_map(|copy| program.versions(copy)) {
                version.containers().for_each(|it| self.examine_process(it));
            }
            for command in program
                .host
                .poll_commands()
                .iter()
                .chain([&program.host.setup])
            {
                self.scan(&command.join(" "));
            }
        }
        if let Some(servers) = servers {
            servers
                .all_versions()
                .iter()
                .flat_map(ProcessSettings::containers)
                .for_each(|it| self.examine_process(it));
            servers
                .configuration
                .iter()
                .for_each(|(name, value)| self.examine(name, value));
        }
        // Every report shows a program's name, such as `postgres`, so masking it would hide nothing.
        self.names
            .retain(|value, _| programs.iter().all(|it| it.name != *value));
        encodings::mask_of(self.names)
    }

    fn examine_process(&mut self, settings: &ProcessSettings) {
        let unescaped = |text: &str| text.replace("{lbrace}", "{");
        for (name, value) in &settings.environment {
            self.examine(name, &unescaped(value));
        }
        for command in [&settings.entrypoint, &settings.run].into_iter().flatten() {
            self.scan(&unescaped(&command.join(" ")));
        }
        for (_, source) in &settings.files {
            if let FileSource::Text(text) = source {
                self.scan(&unescaped(text));
            }
        }
    }
}
