//! Reads the `config` of a conformance case: the lines of `zoo.cfg` and the JVM options in which
//! the recorded server differed from the usual one.

use super::compare::Mismatch;
use super::read::Case;
use crate::reference::Settings;
use serde_json::Value;
use zabsim_types::access::AccessControl;

/// The digest of `super:test`, the super user of the recorded servers.
const SUPER_DIGEST: &str = "super:D/InIHSb7yEEbrWz8b9l71RjZJU=";

/// The recorded server's settings, from a case's release and `config`.
///
/// Returns an error if the configuration has a setting that [`Settings`] cannot express.
pub fn recorded_settings(case: &Case) -> Result<Settings, Mismatch> {
    match recorded_configuration(case)? {
        (settings, AccessControl::ZOOKEEPER) => Ok(settings),
        _ => Err(Mismatch::new(
            "config",
            "the default access control",
            "an unsupported setting",
        )),
    }
}

/// Like [`recorded_settings`], and also returns the access control settings.
pub fn recorded_configuration(case: &Case) -> Result<(Settings, AccessControl), Mismatch> {
    let mut settings = Settings {
        super_digest: Some(SUPER_DIGEST.into()),
        ..Settings::of_releases(vec![case.release])
    };
    let mut access = AccessControl::ZOOKEEPER;
    let sections = case.config.as_ref().and_then(Value::as_object);
    for (section, options) in sections.into_iter().flatten() {
        for option in options.as_array().into_iter().flatten() {
            let line = option.as_str().unwrap_or_default();
            let line = line.strip_prefix("-Dzookeeper.").unwrap_or(line);
            match line.split_once('=').unwrap_or_default() {
                ("enforceQuota", "true") => settings.enforce_quota = true,
                ("reconfigEnabled", "true") => settings.reconfig_enabled = true,
                ("extendedTypesEnabled", "false") => settings.extended_types = false,
                (key, value) if access.configure(key, value) => {}
                _ => {
                    let at = format!("config.{section}");
                    return Err(Mismatch::new(&at, option, "an unsupported setting"));
                }
            }
        }
    }
    Ok((settings, access))
}
