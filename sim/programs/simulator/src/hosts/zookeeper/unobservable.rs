//! Rejects server settings that hide the committed log from zabsim, which would otherwise report
//! false violations. With `zab = false`, zabsim does not observe the log.

use zabsim_engine::spec::RealServerSettings;
use zabsim_types::{Error, error};

/// The rejected settings, as (name, value, what the setting prevents zabsim from doing).
const UNOBSERVABLE: [(&str, &str, &str); 3] = [
    ("sslQuorum", "true", "decode the packets between servers"),
    (
        "portUnification",
        "true",
        "decode the packets between servers",
    ),
    ("forceSync", "no", "see when a transaction is logged"),
];

/// Fails if the servers use ZAB and have a setting from `UNOBSERVABLE`, either in their
/// `configuration` or as a Java system property in their environment.
pub(super) fn check_settings(servers: &RealServerSettings) -> Result<(), Error> {
    let is_set = |name: &str, value: &str| {
        (servers.property(name)).is_some_and(|it| it.eq_ignore_ascii_case(value))
    };
    match (UNOBSERVABLE.iter()).find(|(name, value, _)| servers.speaks_zab && is_set(name, value)) {
        Some((name, value, prevented)) => Err(error!(
            "with {name}={value}, zabsim cannot {prevented}"
        )
        .hint("remove the setting, or set `zab = false` in [server] to check only the responses")),
        None => Ok(()),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use zabsim_engine::spec::ServerProgram;

    fn servers_with(name: &str, value: &str) -> RealServerSettings {
        let mut servers = RealServerSettings::new(ServerProgram::ZooKeeper("3.9.5".into()));
        servers.configuration.insert(name.into(), value.into());
        servers
    }

    #[test]
    fn an_unobservable_setting_is_rejected_by_name_unless_zab_is_off() {
        for (name, value) in [
            ("sslQuorum", "True"),
            ("portUnification", "true"),
            ("forceSync", "no"),
        ] {
            let mut servers = servers_with(name, value);
            let error = check_settings(&servers).expect_err(name);
            assert!(
                error.to_string().starts_with(&format!("with {name}=")),
                "{error}"
            );
            servers.speaks_zab = false;
            assert_eq!(check_settings(&servers), Ok(()));
        }
    }

    #[test]
    fn a_system_property_counts_like_a_configuration_line() {
        let mut servers = servers_with("sslQuorum", "false");
        assert_eq!(check_settings(&servers), Ok(()));
        let options = "-Xss1m -Dzookeeper.forceSync=no";
        servers
            .environment
            .push(("JDK_JAVA_OPTIONS".into(), options.into()));
        assert!(check_settings(&servers).is_err());
    }
}
