//! Parses an image's configuration file.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;

use crate::error::{Error, Result, quote};

/// An image's defaults for running a container. No string contains a NUL byte.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Config {
    /// The arguments that precede `command` (`ENTRYPOINT`).
    pub entrypoint: Vec<String>,
    /// The default command, or the entrypoint's default arguments (`CMD`).
    pub command: Vec<String>,
    /// The names and values of the environment variables, in the image's order.
    pub environment: Vec<(String, String)>,
    /// `USER` or `USER:GROUP`, as names or numbers. Empty if the image sets none.
    pub user: String,
    /// The initial working directory. Empty if the image sets none.
    pub working_directory: String,
    /// The name or number of the signal that stops the container. `None` means SIGTERM.
    pub stop_signal: Option<String>,
    /// The paths of the volumes, sorted.
    pub volumes: Vec<String>,
    /// The health check, or `None` if the image has none or disables it.
    pub health_check: Option<HealthCheck>,
}

/// An image's `HEALTHCHECK`. `None` in a field selects the runtime's default.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct HealthCheck {
    /// The program and its arguments. For `CMD-SHELL`, the program is the image's shell.
    pub command: Vec<String>,
    /// The time between checks, in microseconds.
    pub interval_us: Option<u64>,
    /// The time after which a check fails, in microseconds.
    pub timeout_us: Option<u64>,
    /// The initial period in which failures do not count, in microseconds.
    pub start_period_us: Option<u64>,
    /// The number of consecutive failures that make the container unhealthy.
    pub retries: Option<u32>,
}

/// The configuration file. Fields are optional because Go writes empty collections as `null`.
#[derive(Deserialize)]
pub(crate) struct ConfigFile {
    pub os: Option<String>,
    pub architecture: Option<String>,
    pub rootfs: Option<RootFs>,
    config: Option<Settings>,
}

#[derive(Deserialize)]
pub(crate) struct RootFs {
    pub diff_ids: Option<Vec<String>>,
}

#[derive(Default, Deserialize)]
#[serde(rename_all = "PascalCase")]
struct Settings {
    entrypoint: Option<Vec<String>>,
    cmd: Option<Vec<String>>,
    env: Option<Vec<String>>,
    user: Option<String>,
    working_dir: Option<String>,
    stop_signal: Option<String>,
    volumes: Option<BTreeMap<String, IgnoredAny>>,
    shell: Option<Vec<String>>,
    healthcheck: Option<HealthSettings>,
}

/// Durations are in nanoseconds, and zero selects the default.
#[derive(Deserialize)]
#[serde(rename_all = "PascalCase")]
struct HealthSettings {
    test: Option<Vec<String>>,
    interval: Option<u64>,
    timeout: Option<u64>,
    start_period: Option<u64>,
    retries: Option<u32>,
}

impl ConfigFile {
    pub fn parse(json: &[u8]) -> Result<Self> {
        serde_json::from_slice(json)
            .map_err(|error| Error::invalid(format!("invalid configuration: {error}")))
    }

    pub fn into_config(self) -> Result<Config> {
        let settings = self.config.unwrap_or_default();
        let variables = settings
            .env
            .iter()
            .flatten()
            .filter_map(|text| text.split_once('='));
        let health_check = settings
            .healthcheck
            .map(|check| check.convert(settings.shell));
        let config = Config {
            entrypoint: settings.entrypoint.unwrap_or_default(),
            command: settings.cmd.unwrap_or_default(),
            environment: variables
                .map(|(name, value)| (name.into(), value.into()))
                .collect(),
            user: settings.user.unwrap_or_default(),
            working_directory: settings.working_dir.unwrap_or_default(),
            stop_signal: settings.stop_signal.filter(|signal| !signal.is_empty()),
            volumes: settings.volumes.unwrap_or_default().into_keys().collect(),
            health_check: health_check.transpose()?.flatten(),
        };
        if let Some(text) = config.strings().find(|text| text.contains('\0')) {
            return Err(Error::invalid(format!(
                "the setting {} contains a NUL byte",
                quote(text)
            )));
        }
        Ok(config)
    }
}

impl Config {
    fn strings(&self) -> impl Iterator<Item = &String> {
        [&self.entrypoint, &self.command, &self.volumes]
            .into_iter()
            .flatten()
            .chain([&self.user, &self.working_directory])
            .chain(&self.stop_signal)
            .chain(
                self.environment
                    .iter()
                    .flat_map(|(name, value)| [name, value]),
            )
            .chain(self.health_check.iter().flat_map(|check| &check.command))
    }
}

impl HealthSettings {
    fn convert(self, shell: Option<Vec<String>>) -> Result<Option<HealthCheck>> {
        let test = self.test.unwrap_or_default();
        let Some((kind, arguments)) = test.split_first() else {
            return Ok(None);
        };
        let mut command = match (kind.as_str(), arguments) {
            ("NONE", _) => return Ok(None),
            ("CMD", [_, ..]) => Vec::new(),
            ("CMD-SHELL", [_, ..]) => shell
                .filter(|shell| !shell.is_empty())
                .unwrap_or_else(|| vec!["/bin/sh".into(), "-c".into()]),
            _ => return Err(Error::invalid(format!("invalid health check {test:?}"))),
        };
        command.extend_from_slice(arguments);
        let to_us = |ns: Option<u64>| ns.filter(|&ns| ns > 0).map(|ns| ns.div_ceil(1000));
        Ok(Some(HealthCheck {
            command,
            interval_us: to_us(self.interval),
            timeout_us: to_us(self.timeout),
            start_period_us: to_us(self.start_period),
            retries: self.retries.filter(|&retries| retries > 0),
        }))
    }
}
